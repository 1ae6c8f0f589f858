# What datasette shows of an office's database: `fieldcam office datasette` prints it for one.
title: fieldcam
description_html: >-
  Fruitlet sizes from a stereo camera. Start with the views <code>measurements</code>,
  <code>captures</code> and <code>visits</code>. The tables are append-only; the views named
  <code>current_*</code> apply corrections and undo.
tables:
  measurements: {description: "One row per fruitlet of the tagged cluster in each accepted capture or caliper measurement."}
  captures: {description: "One row per stereo pair, with its verdict and the operator's decision."}
  visits: {description: "One row per block and day."}
  current_block: {description: "Blocks: one variety of one orchard in one season."}
  current_visit: {description: "Visits of a block, with corrected dates."}
  current_capture: {description: "Captures, with their decision, tag and active result."}
  current_fruitlet:
    description: >-
      The fruitlets of each active result, with annotations applied. in_target is 1 for the tagged
      cluster; living is 0 for a fruitlet marked as fallen or as not a fruitlet.
  current_count: {description: "The number of living fruitlets in each capture's tagged cluster."}
  current_caliper_size: {description: "The latest caliper size of each fruitlet and day."}
  entry: {description: "Who wrote each row, when, and on which device."}
queries:
  walks:
    title: Visits
    description: Each visit of each block, newest first.
    sql: |-
      SELECT block.name AS block, visit.day,
        count(DISTINCT CASE capture.action WHEN 'accept' THEN capture.tag_id END) AS clusters,
        count(*) AS captures,
        sum(capture.action IS 'retake' OR replaced.id IS NOT NULL) AS taken_again,
        sum(capture.action IS NULL AND capture.result IS NOT NULL AND replaced.id IS NULL)
          AS to_decide,
        sum(capture.result IS NULL) AS not_read,
        min(capture.taken_at) AS first_capture, max(capture.taken_at) AS last_capture
      FROM current_capture AS capture
      JOIN current_visit AS visit ON visit.id = capture.visit
      JOIN current_block AS block ON block.id = visit.block
      LEFT JOIN (SELECT DISTINCT retake_of AS id FROM capture) AS replaced
        ON replaced.id = capture.id
      WHERE capture.action IS NOT 'discard'
      GROUP BY visit.id ORDER BY visit.day DESC, block.name
  sizes:
    title: Sizes of a block
    description: >-
      Each living fruitlet of the tagged clusters in each accepted capture. `fieldcam export csv`
      writes the same data to a spreadsheet, and `fieldcam growth` tracks fruitlets between visits.
    sql: |-
      SELECT visit.day, tree.label AS tree, capture.tag_id AS tag, capture.view,
        fruitlet.fruitlet, round(fruitlet.diameter_mm, 2) AS diameter_mm,
        round(fruitlet.sd_mm, 2) AS sd_mm
      FROM current_block AS block
      JOIN current_visit AS visit ON visit.block = block.id
      JOIN current_capture AS capture ON capture.visit = visit.id AND capture.action = 'accept'
      JOIN current_fruitlet AS fruitlet ON fruitlet.result = capture.result
      LEFT JOIN current_cluster AS cluster
        ON cluster.block = block.id AND cluster.tag_id = capture.tag_id
      LEFT JOIN tree ON tree.id = cluster.tree
      WHERE block.name = :block AND fruitlet.in_target AND fruitlet.living
      ORDER BY visit.day, capture.tag_id, capture.view, fruitlet.fruitlet
  means:
    title: Mean size by day and tree
    description: From accepted captures. A fruitlet in two captures counts twice.
    sql: |-
      SELECT visit.day, tree.label AS tree, count(DISTINCT capture.tag_id) AS clusters,
        count(fruitlet.diameter_mm) AS sizes, round(avg(fruitlet.diameter_mm), 2) AS mean_mm
      FROM current_block AS block
      JOIN current_visit AS visit ON visit.block = block.id
      JOIN current_capture AS capture ON capture.visit = visit.id AND capture.action = 'accept'
      JOIN current_fruitlet AS fruitlet ON fruitlet.result = capture.result
      LEFT JOIN current_cluster AS cluster
        ON cluster.block = block.id AND cluster.tag_id = capture.tag_id
      LEFT JOIN tree ON tree.id = cluster.tree
      WHERE block.name = :block AND fruitlet.in_target AND fruitlet.living
      GROUP BY visit.day, tree.label ORDER BY visit.day, tree.label
  undecided:
    title: Captures awaiting a decision
    description: They were analyzed, but neither accepted nor retaken.
    sql: |-
      SELECT block.name AS block, visit.day, capture.tag_id AS tag, capture.view, result.status,
        result.reasons, capture.id AS capture
      FROM current_capture AS capture
      JOIN result ON result.id = capture.result
      JOIN current_visit AS visit ON visit.id = capture.visit
      JOIN current_block AS block ON block.id = visit.block
      WHERE capture.action IS NULL
      ORDER BY visit.day DESC, block.name, capture.tag_id
  reasons:
    title: Reasons for CONFIRM and RETAKE
    description: Counts by block and day. A frequent reason may point to a camera problem.
    sql: |-
      SELECT block.name AS block, visit.day, reason.value AS reason, count(*) AS captures
      FROM current_capture AS capture
      JOIN result ON result.id = capture.result
      JOIN json_each(result.reasons) AS reason
      JOIN current_visit AS visit ON visit.id = capture.visit
      JOIN current_block AS block ON block.id = visit.block
      GROUP BY visit.id, reason.value ORDER BY visit.day DESC, block.name, captures DESC
  devices:
    title: Devices
    description: Each laptop, most recently active first.
    sql: |-
      SELECT coalesce(named.name, device.name) AS device, count(*) AS rows,
        sum(entry.kind = 'capture') AS captures, max(entry.at_utc) AS last_row_utc
      FROM entry JOIN device ON device.id = entry.device
      LEFT JOIN current_device_name AS named ON named.device = device.id
      GROUP BY device.id ORDER BY last_row_utc DESC
  notes:
    title: Notes
    description: Notes by the crews, newest first.
    sql: |-
      SELECT entry.at_utc, operator.name AS operator, block.name AS block, visit.day,
        capture.tag_id AS tag, note.text
      FROM current_note AS note
      JOIN entry ON entry.id = note.id
      LEFT JOIN operator ON operator.id = entry.operator
      LEFT JOIN current_capture AS capture ON capture.id = note.subject
      LEFT JOIN current_visit AS visit ON visit.id = capture.visit
      LEFT JOIN current_block AS block ON block.id = visit.block
      ORDER BY entry.logical_time DESC
