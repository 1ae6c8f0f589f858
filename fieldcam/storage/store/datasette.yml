# What Datasette shows of an office's database: `fieldcam office datasette` prints it for one.
title: fieldcam
description_html: >-
  Fruitlet sizes from a stereo camera. Start with <code>fruitlets</code>, which has the sizes and
  growth rates that the screens show and the forecast uses.
tables:
  fruitlets: {description: "One row per fruitlet and visit, with the operator's corrections applied."}
  detections: {description: "One row per fruit in one stereo pair. Those with a number are on the list."}
  captures: {description: "One row per stereo pair, with its verdict and the operator's decision."}
  visits: {description: "One row per block and day."}
  corrections: {description: "What the operators stated, by whom, when and why."}
  journal: {description: "The events as JSON. All other tables are derived from them."}
  devices: {hidden: true}
  files: {hidden: true}
  ingested_logs: {hidden: true}
  lists: {hidden: true}
  progress: {hidden: true}
queries:
  sizes:
    title: Sizes of a block
    description: Each fruitlet that was sized, on each visit.
    sql: |-
      SELECT date, tree, tag, number, round(diameter_mm, 2) AS diameter_mm,
        round(sd_mm, 2) AS sd_mm, round(rate_mm_per_day, 2) AS rate_mm_per_day
      FROM fruitlets WHERE block = :block AND state = 'sized' ORDER BY date, tag, number
  means:
    title: Mean size and growth by day and tree
    description: Each fruitlet counts once.
    sql: |-
      SELECT date, tree, count(DISTINCT tag) AS clusters, count(diameter_mm) AS sizes,
        round(avg(diameter_mm), 2) AS mean_mm, round(avg(rate_mm_per_day), 2) AS mean_mm_per_day
      FROM fruitlets WHERE block = :block GROUP BY date, tree ORDER BY date, tree
  undecided:
    title: Captures awaiting a decision
    description: They were analyzed, but their scan was never finished.
    sql: |-
      SELECT block, date, tag, view, verdict, reasons, capture FROM captures
      WHERE decision IS NULL AND verdict IS NOT NULL ORDER BY date DESC, block, tag
  reasons:
    title: Reasons for CONFIRM and RETAKE
    description: Counts by block and day. A frequent reason may point to a camera problem.
    sql: |-
      SELECT block, date, reasons, count(*) AS captures FROM captures WHERE reasons <> ''
      GROUP BY block_id, date, reasons ORDER BY date DESC, block, captures DESC
  crews:
    title: Crews
    description: Each operator's captures, by day.
    sql: |-
      SELECT date, block, operator, count(*) AS captures, max(taken_at) AS last_capture
      FROM captures GROUP BY block_id, date, operator ORDER BY date DESC, block
  notes:
    title: Notes
    description: Notes by the crews, newest first.
    sql: |-
      SELECT at, operator, block, date, tag, text FROM corrections
      WHERE kind IN ('PhotoNoted', 'VisitNoted') ORDER BY at DESC
