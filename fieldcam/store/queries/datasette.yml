# What datasette shows of an office's database: `fieldcam office datasette` prints it for one.
title: fieldcam
description_html: >-
  Fruitlets by camera. Rows are only added, so that whoever asks wants the views: their names end
  in <code>_now</code> and give the last word. The questions below are asked of them.
tables:
  block_now: {description: "Blocks: one variety of one orchard in one season."}
  visit_now: {description: "Walks of a block, with their day as it was last corrected."}
  capture_now:
    description: >-
      Pictures: what became of each (accept, retake, discard, or nothing yet), the tag that it
      counts for, and the reading that counts.
  fruitlet_now:
    description: >-
      Fruitlets of each picture's reading, with marks and corrections applied; in_target is 1 for
      those of the tagged cluster, living 0 for those fallen or struck out.
  count_now: {description: "How many living fruitlets of its cluster each picture shows."}
  caliper_size_now: {description: "Sizes by caliper, as last measured."}
  entry: {description: "Who wrote each row, when, and on which device."}
queries:
  walks:
    title: What was walked
    description: Each visit of each block, the newest first.
    sql: |-
      SELECT block.name AS block, visit.day,
        count(DISTINCT CASE capture.action WHEN 'accept' THEN capture.tag_id END) AS clusters,
        count(*) AS pictures,
        sum(capture.action IS 'retake' OR replaced.id IS NOT NULL) AS taken_again,
        sum(capture.action IS NULL AND capture.reading IS NOT NULL AND replaced.id IS NULL)
          AS to_decide,
        sum(capture.reading IS NULL) AS not_read,
        min(capture.taken_at) AS first_picture, max(capture.taken_at) AS last_picture
      FROM capture_now AS capture
      JOIN visit_now AS visit ON visit.id = capture.visit
      JOIN block_now AS block ON block.id = visit.block
      LEFT JOIN (SELECT DISTINCT retake_of AS id FROM capture) AS replaced
        ON replaced.id = capture.id
      WHERE capture.action IS NOT 'discard'
      GROUP BY visit.id ORDER BY visit.day DESC, block.name
  sizes:
    title: Sizes of a block
    description: >-
      Each living fruitlet of the tagged clusters in each accepted picture. `fieldcam export csv`
      gives the same to a spreadsheet, `fieldcam growth` follows fruitlets from day to day.
    sql: |-
      SELECT visit.day, tree.label AS tree, capture.tag_id AS tag, capture.view,
        fruitlet.fruitlet, round(fruitlet.diameter_mm, 2) AS diameter_mm,
        round(fruitlet.sd_mm, 2) AS sd_mm
      FROM block_now AS block
      JOIN visit_now AS visit ON visit.block = block.id
      JOIN capture_now AS capture ON capture.visit = visit.id AND capture.action = 'accept'
      JOIN fruitlet_now AS fruitlet ON fruitlet.reading = capture.reading
      LEFT JOIN cluster_now AS cluster
        ON cluster.block = block.id AND cluster.tag_id = capture.tag_id
      LEFT JOIN tree ON tree.id = cluster.tree
      WHERE block.name = :block AND fruitlet.in_target AND fruitlet.living
      ORDER BY visit.day, capture.tag_id, capture.view, fruitlet.fruitlet
  means:
    title: Mean size by day and tree
    description: Of accepted pictures; a fruitlet that two pictures show counts twice.
    sql: |-
      SELECT visit.day, tree.label AS tree, count(DISTINCT capture.tag_id) AS clusters,
        count(fruitlet.diameter_mm) AS sizes, round(avg(fruitlet.diameter_mm), 2) AS mean_mm
      FROM block_now AS block
      JOIN visit_now AS visit ON visit.block = block.id
      JOIN capture_now AS capture ON capture.visit = visit.id AND capture.action = 'accept'
      JOIN fruitlet_now AS fruitlet ON fruitlet.reading = capture.reading
      LEFT JOIN cluster_now AS cluster
        ON cluster.block = block.id AND cluster.tag_id = capture.tag_id
      LEFT JOIN tree ON tree.id = cluster.tree
      WHERE block.name = :block AND fruitlet.in_target AND fruitlet.living
      GROUP BY visit.day, tree.label ORDER BY visit.day, tree.label
  undecided:
    title: Pictures that wait for a decision
    description: They were read, and nobody accepted them or wanted them again.
    sql: |-
      SELECT block.name AS block, visit.day, capture.tag_id AS tag, capture.view, reading.status,
        reading.reasons, capture.id AS picture
      FROM capture_now AS capture
      JOIN reading ON reading.id = capture.reading
      JOIN visit_now AS visit ON visit.id = capture.visit
      JOIN block_now AS block ON block.id = visit.block
      WHERE capture.action IS NULL
      ORDER BY visit.day DESC, block.name, capture.tag_id
  reasons:
    title: Why pictures were no ACCEPT
    description: For each block and day, how often each reason came; too many tell of the camera.
    sql: |-
      SELECT block.name AS block, visit.day, reason.value AS reason, count(*) AS pictures
      FROM capture_now AS capture
      JOIN reading ON reading.id = capture.reading
      JOIN json_each(reading.reasons) AS reason
      JOIN visit_now AS visit ON visit.id = capture.visit
      JOIN block_now AS block ON block.id = visit.block
      GROUP BY visit.id, reason.value ORDER BY visit.day DESC, block.name, pictures DESC
  devices:
    title: Who brought what
    description: Each laptop, by what it wrote last.
    sql: |-
      SELECT coalesce(named.name, device.name) AS device, count(*) AS rows,
        sum(entry.kind = 'capture') AS pictures, max(entry.at_utc) AS last_row_utc
      FROM entry JOIN device ON device.id = entry.device
      LEFT JOIN device_name_now AS named ON named.device = device.id
      GROUP BY device.id ORDER BY last_row_utc DESC
  notes:
    title: Notes
    description: What crews wrote down, the newest first.
    sql: |-
      SELECT entry.at_utc, operator.name AS who, block.name AS block, visit.day,
        capture.tag_id AS tag, note.text
      FROM note_now AS note
      JOIN entry ON entry.id = note.id
      LEFT JOIN operator ON operator.id = entry.who
      LEFT JOIN capture_now AS capture ON capture.id = note.subject
      LEFT JOIN visit_now AS visit ON visit.id = capture.visit
      LEFT JOIN block_now AS block ON block.id = visit.block
      ORDER BY entry.turn DESC
