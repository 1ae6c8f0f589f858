-- The database is append-only. Every row has an entry here that says when, where and by whom it was
-- written; the table named by `kind` holds its content under the same ID.
CREATE TABLE entry (
    id TEXT PRIMARY KEY,
    kind TEXT NOT NULL,
    device TEXT NOT NULL REFERENCES device (id) DEFERRABLE INITIALLY DEFERRED,
    seq INTEGER NOT NULL CHECK (seq > 0),  -- numbers the device's rows without gaps

    logical_time INTEGER NOT NULL,  -- Lamport clock: larger than in any row that the device knew
    operator TEXT REFERENCES operator (id) DEFERRABLE INITIALLY DEFERRED,
    reason TEXT,  -- free text, or one of the codes in EntryReason
    at_utc TEXT NOT NULL,
    utc_offset_min INTEGER NOT NULL,
    boot TEXT NOT NULL,  -- boot_ns is comparable only within one boot
    boot_ns INTEGER NOT NULL,
    vector_clock TEXT,  -- JSON: the last seq of each other device that this one had
    checksum TEXT,  -- SHA-256 of this entry and its row
    signature TEXT,  -- the signer's public key and its Ed25519 signature of the checksum
    UNIQUE (device, seq)
) STRICT;
CREATE INDEX entry_logical_time ON entry (logical_time);

-- One installation of fieldcam.
CREATE TABLE device (
    id TEXT PRIMARY KEY REFERENCES entry (id),
    machine TEXT NOT NULL,  -- a hash of the machine ID
    name TEXT NOT NULL
) STRICT;

-- The device that this file belongs to. It is never synced.
CREATE TABLE local_device (
    device TEXT NOT NULL REFERENCES device (id),
    origin TEXT  -- identifies the machine and the files, to detect a copy
) STRICT;

CREATE TABLE operator (
    id TEXT PRIMARY KEY REFERENCES entry (id),
    name TEXT NOT NULL
) STRICT;

-- One variety of one orchard in one season.
CREATE TABLE block (
    id TEXT PRIMARY KEY REFERENCES entry (id),
    name TEXT NOT NULL,
    orchard TEXT NOT NULL,
    variety TEXT NOT NULL,
    season INTEGER NOT NULL
) STRICT;

CREATE TABLE tree (
    id TEXT PRIMARY KEY REFERENCES entry (id),
    block TEXT NOT NULL REFERENCES block (id),
    label TEXT NOT NULL
) STRICT;
CREATE INDEX tree_block ON tree (block);

-- The tree that a tag hangs on.
CREATE TABLE cluster (
    id TEXT PRIMARY KEY REFERENCES entry (id),
    block TEXT NOT NULL REFERENCES block (id),
    tag_id INTEGER NOT NULL,
    tree TEXT REFERENCES tree (id)
) STRICT;
CREATE INDEX cluster_tag ON cluster (block, tag_id);

-- The order in which the tags of a block are visited.
CREATE TABLE route (
    id TEXT PRIMARY KEY REFERENCES entry (id),
    block TEXT NOT NULL REFERENCES block (id),
    tag_ids TEXT NOT NULL CHECK (json_type(tag_ids) = 'array')
) STRICT;
CREATE INDEX route_block ON route (block);

-- A number, such as a bloom count or a target, for a block or one of its trees.
CREATE TABLE block_setting (
    id TEXT PRIMARY KEY REFERENCES entry (id),
    block TEXT NOT NULL REFERENCES block (id),
    tree TEXT REFERENCES tree (id),
    name TEXT NOT NULL,
    value REAL NOT NULL
) STRICT;
CREATE INDEX block_setting_block ON block_setting (block);

CREATE TABLE spray (
    id TEXT PRIMARY KEY REFERENCES entry (id),
    block TEXT NOT NULL REFERENCES block (id),
    sprayed_on TEXT NOT NULL,
    product TEXT NOT NULL,
    rate TEXT NOT NULL
) STRICT;
CREATE INDEX spray_block ON spray (block);

-- One day of measuring a block.
CREATE TABLE visit (
    id TEXT PRIMARY KEY REFERENCES entry (id),
    block TEXT NOT NULL REFERENCES block (id),
    day TEXT NOT NULL
) STRICT;
CREATE INDEX visit_block ON visit (block, day);

-- One stereo pair.
CREATE TABLE capture (
    id TEXT PRIMARY KEY REFERENCES entry (id),
    visit TEXT REFERENCES visit (id),
    tag_expected INTEGER,
    view INTEGER NOT NULL CHECK (view > 0),
    retake_of TEXT REFERENCES capture (id),
    left_file TEXT NOT NULL,  -- SHA-256 and extension of a file under objects/
    right_file TEXT NOT NULL,
    left_bytes INTEGER NOT NULL,
    right_bytes INTEGER NOT NULL,
    pixel_format TEXT NOT NULL,
    taken_at TEXT NOT NULL,
    left_timestamp_ns INTEGER NOT NULL,
    right_timestamp_ns INTEGER NOT NULL,
    left_serial TEXT NOT NULL,
    right_serial TEXT NOT NULL,
    trigger_ordinal INTEGER NOT NULL,
    simulated INTEGER NOT NULL CHECK (simulated IN (0, 1)),
    source TEXT,
    calibration TEXT  -- a file under objects/; NULL means the camera's current calibration
) STRICT;
CREATE INDEX capture_visit ON capture (visit);
CREATE INDEX capture_left ON capture (left_file, right_file);
CREATE INDEX capture_tag_expected ON capture (tag_expected);
CREATE INDEX capture_right ON capture (right_file);

-- A stored file that no capture refers to: a calibration, or a single image left by a crash.
CREATE TABLE object_file (
    id TEXT PRIMARY KEY REFERENCES entry (id),
    file TEXT NOT NULL,
    bytes INTEGER NOT NULL,
    role TEXT NOT NULL
) STRICT;
CREATE INDEX object_file_file ON object_file (file);

-- The analysis result of a capture. A capture can have several; the latest active one counts.
CREATE TABLE result (
    id TEXT PRIMARY KEY REFERENCES entry (id),
    capture TEXT NOT NULL REFERENCES capture (id),
    schema_version INTEGER NOT NULL,
    tag_read INTEGER,
    status TEXT NOT NULL,
    reasons TEXT NOT NULL CHECK (json_type(reasons) = 'array'),
    target_count INTEGER NOT NULL,
    sizes TEXT NOT NULL CHECK (json_type(sizes) = 'array'),
    models TEXT NOT NULL CHECK (json_type(models) = 'object'),
    method TEXT NOT NULL,
    stereo TEXT NOT NULL,
    software_version TEXT NOT NULL,
    duration_ms REAL NOT NULL,
    document TEXT NOT NULL,  -- large, so it comes after the columns that are read often
    sha256 TEXT  -- the checksum of the other columns
) STRICT;
CREATE INDEX result_capture ON result (capture);
CREATE INDEX result_tag_read ON result (tag_read, capture);

-- An analysis that produced no result.
CREATE TABLE analysis_failure (
    id TEXT PRIMARY KEY REFERENCES entry (id),
    capture TEXT NOT NULL REFERENCES capture (id),
    cause TEXT NOT NULL,
    message TEXT NOT NULL
) STRICT;
CREATE INDEX analysis_failure_capture ON analysis_failure (capture);

-- The operator's decision on a capture: accept, retake or discard.
CREATE TABLE decision (
    id TEXT PRIMARY KEY REFERENCES entry (id),
    capture TEXT NOT NULL REFERENCES capture (id),
    action TEXT NOT NULL,
    answer TEXT
) STRICT;
CREATE INDEX decision_capture ON decision (capture);

-- A cluster that was left out on a visit.
CREATE TABLE skip (
    id TEXT PRIMARY KEY REFERENCES entry (id),
    visit TEXT NOT NULL REFERENCES visit (id),
    tag_id INTEGER NOT NULL
) STRICT;
CREATE INDEX skip_visit ON skip (visit, tag_id);

-- An annotation on a fruitlet of a result, or on fruitlets that no capture of a visit shows.
CREATE TABLE fruitlet_mark (
    id TEXT PRIMARY KEY REFERENCES entry (id),
    mark TEXT NOT NULL,
    result TEXT REFERENCES result (id),
    fruitlet INTEGER,
    visit TEXT REFERENCES visit (id),
    tag_id INTEGER,
    count INTEGER NOT NULL CHECK (count > 0),
    x_px REAL,
    y_px REAL,
    diameter_mm REAL,
    CHECK ((result IS NOT NULL) <> (visit IS NOT NULL AND tag_id IS NOT NULL)),
    CHECK (fruitlet IS NULL OR (result IS NOT NULL AND count = 1))
) STRICT;
CREATE INDEX fruitlet_mark_result ON fruitlet_mark (result, fruitlet);
CREATE INDEX fruitlet_mark_visit ON fruitlet_mark (visit, tag_id);

-- The tag that a capture really shows.
CREATE TABLE tag_correction (
    id TEXT PRIMARY KEY REFERENCES entry (id),
    capture TEXT NOT NULL REFERENCES capture (id),
    tag_id INTEGER NOT NULL
) STRICT;
CREATE INDEX tag_correction_capture ON tag_correction (capture);
CREATE INDEX tag_correction_tag ON tag_correction (tag_id, capture);

-- Which cluster of a result is the tagged one.
CREATE TABLE target_correction (
    id TEXT PRIMARY KEY REFERENCES entry (id),
    result TEXT NOT NULL REFERENCES result (id),
    cluster INTEGER NOT NULL
) STRICT;
CREATE INDEX target_correction_result ON target_correction (result);

CREATE TABLE note (
    id TEXT PRIMARY KEY REFERENCES entry (id),
    subject TEXT REFERENCES entry (id),
    text TEXT NOT NULL
) STRICT;
CREATE INDEX note_subject ON note (subject);

-- Something whose time is worth keeping, such as a shutter press.
CREATE TABLE event (
    id TEXT PRIMARY KEY REFERENCES entry (id),
    event TEXT NOT NULL,
    visit TEXT REFERENCES visit (id),
    capture TEXT REFERENCES capture (id),
    tag_id INTEGER,
    tree TEXT REFERENCES tree (id)
) STRICT;
CREATE INDEX event_visit ON event (visit);
CREATE INDEX event_capture ON event (capture);

-- Revokes an entry without changing it; undone = 0 activates it again.
CREATE TABLE undo (
    id TEXT PRIMARY KEY REFERENCES entry (id),
    target TEXT NOT NULL REFERENCES entry (id),
    undone INTEGER NOT NULL CHECK (undone IN (0, 1))
) STRICT;
CREATE INDEX undo_target ON undo (target);

-- A correction of a block's orchard, variety and season.
CREATE TABLE block_correction (
    id TEXT PRIMARY KEY REFERENCES entry (id),
    block TEXT NOT NULL REFERENCES block (id),
    orchard TEXT NOT NULL,
    variety TEXT NOT NULL,
    season INTEGER NOT NULL
) STRICT;
CREATE INDEX block_correction_block ON block_correction (block);

-- A diameter measured with calipers.
CREATE TABLE caliper_size (
    id TEXT PRIMARY KEY REFERENCES entry (id),
    block TEXT NOT NULL REFERENCES block (id),
    tag_id INTEGER NOT NULL,
    day TEXT NOT NULL,
    fruit TEXT NOT NULL CHECK (fruit <> ''),
    diameter_mm REAL NOT NULL CHECK (diameter_mm > 0),
    source TEXT
) STRICT;
CREATE INDEX caliper_size_fruit ON caliper_size (block, tag_id, day, fruit);

-- The name that a fruitlet of a result has in caliper tables.
CREATE TABLE fruitlet_name (
    id TEXT PRIMARY KEY REFERENCES entry (id),
    result TEXT NOT NULL REFERENCES result (id),
    fruitlet INTEGER NOT NULL,
    fruit TEXT NOT NULL CHECK (fruit <> '')
) STRICT;
CREATE INDEX fruitlet_name_result ON fruitlet_name (result);

-- The operator's statement that fruitlets in two results are the same one.
CREATE TABLE fruitlet_match (
    id TEXT PRIMARY KEY REFERENCES entry (id),
    one_result TEXT NOT NULL REFERENCES result (id),
    one_fruitlet INTEGER NOT NULL,
    other_result TEXT NOT NULL REFERENCES result (id),
    other_fruitlet INTEGER,  -- NULL means that the other result does not show it
    CHECK (one_result <> other_result)
) STRICT;
CREATE INDEX fruitlet_match_one ON fruitlet_match (one_result, other_result);
CREATE INDEX fruitlet_match_other ON fruitlet_match (other_result, one_result);

-- A correction of a visit's date, for example after a wrong system clock.
CREATE TABLE visit_correction (
    id TEXT PRIMARY KEY REFERENCES entry (id),
    visit TEXT NOT NULL REFERENCES visit (id),
    day TEXT NOT NULL
) STRICT;
CREATE INDEX visit_correction_visit ON visit_correction (visit);

-- Whether a fruitlet of an earlier result has fallen or was occluded on a visit.
CREATE TABLE missing_fruitlet (
    id TEXT PRIMARY KEY REFERENCES entry (id),
    visit TEXT NOT NULL REFERENCES visit (id),
    tag_id INTEGER NOT NULL,
    result TEXT NOT NULL REFERENCES result (id),
    fruitlet INTEGER NOT NULL,
    answer TEXT NOT NULL
) STRICT;
CREATE INDEX missing_fruitlet_visit ON missing_fruitlet (visit, tag_id);
CREATE INDEX missing_fruitlet_result ON missing_fruitlet (result, fruitlet);

-- The office's name for a laptop. Only named laptops are ingested.
CREATE TABLE device_name (
    id TEXT PRIMARY KEY REFERENCES entry (id),
    device TEXT NOT NULL,  -- no foreign key, because the device's own rows arrive later
    name TEXT NOT NULL CHECK (name <> '')
) STRICT;

-- The sync logs that were ingested completely. It is never synced.
CREATE TABLE ingested_log (path TEXT PRIMARY KEY) STRICT;

-- The blocks that version 0.1.0 merged. It is never synced, and no longer grows.
CREATE TABLE block_alias (
    block TEXT PRIMARY KEY REFERENCES block (id),
    canonical TEXT NOT NULL REFERENCES block (id)
) STRICT;

CREATE TABLE block_name (
    id TEXT PRIMARY KEY REFERENCES entry (id),
    block TEXT NOT NULL REFERENCES block (id),
    name TEXT NOT NULL
) STRICT;

CREATE TABLE block_merge (
    id TEXT PRIMARY KEY REFERENCES entry (id),
    block TEXT NOT NULL REFERENCES block (id),
    target TEXT REFERENCES block (id)  -- NULL keeps the block apart from all others
) STRICT;

CREATE TABLE tree_rename (
    id TEXT PRIMARY KEY REFERENCES entry (id),
    tree TEXT NOT NULL REFERENCES tree (id),
    successor TEXT NOT NULL REFERENCES tree (id)
) STRICT;

-- The block that stands for each block, which is usually itself. It is derived and never synced.
CREATE TABLE block_group (block TEXT PRIMARY KEY, canonical TEXT NOT NULL) STRICT;
CREATE INDEX block_group_canonical ON block_group (canonical, block);

-- How much of a row's count another crew reported too. It is derived and never synced.
CREATE TABLE duplicate (id TEXT PRIMARY KEY, count INTEGER NOT NULL) STRICT;

-- Where a capture was taken, according to GPS.
CREATE TABLE position (
    id TEXT PRIMARY KEY REFERENCES entry (id),
    capture TEXT NOT NULL REFERENCES capture (id),
    latitude_deg REAL NOT NULL CHECK (latitude_deg BETWEEN -90 AND 90),
    longitude_deg REAL NOT NULL CHECK (longitude_deg BETWEEN -180 AND 180),
    accuracy_m REAL NOT NULL CHECK (accuracy_m > 0),
    age_s REAL NOT NULL CHECK (age_s >= 0)
) STRICT;
CREATE INDEX position_capture ON position (capture);

-- A fruitlet that the operator pointed at. It belongs to the capture, so it outlives reprocessing.
CREATE TABLE manual_fruitlet (
    id TEXT PRIMARY KEY REFERENCES entry (id),
    capture TEXT NOT NULL REFERENCES capture (id),
    fruitlet INTEGER NOT NULL,
    x_px REAL NOT NULL,  -- the center in the rectified left image
    y_px REAL NOT NULL,
    reach_px REAL NOT NULL CHECK (reach_px > 0),  -- it replaces detections centered this close
    area_px INTEGER NOT NULL,
    diameter_mm REAL CHECK (diameter_mm > 0),
    sd_mm REAL,
    details TEXT NOT NULL  -- the fruitlet with its mask, as in a result's document
) STRICT;
CREATE INDEX manual_fruitlet_capture ON manual_fruitlet (capture);

-- A fruitlet that has no caliper size on a visit, because it has fallen or was not found.
CREATE TABLE caliper_absence (
    id TEXT PRIMARY KEY REFERENCES entry (id),
    visit TEXT NOT NULL REFERENCES visit (id),
    tag_id INTEGER NOT NULL,
    fruit TEXT NOT NULL CHECK (fruit <> ''),
    answer TEXT NOT NULL
) STRICT;
CREATE INDEX caliper_absence_visit ON caliper_absence (visit, tag_id, fruit);

-- The result of `fieldcam check-accuracy` for a calibration. Sizes are never corrected with it.
CREATE TABLE accuracy_check (
    id TEXT PRIMARY KEY REFERENCES entry (id),
    calibration TEXT NOT NULL,  -- a file under objects/, as in capture.calibration
    outcome TEXT NOT NULL,  -- pass, fail or inconclusive
    diameter_mm REAL NOT NULL,
    measurements INTEGER NOT NULL,
    bias_pct REAL NOT NULL,
    sd_pct REAL
) STRICT;
CREATE INDEX accuracy_check_calibration ON accuracy_check (calibration);

-- A cluster whose fruitlets were all measured with calipers on a visit.
CREATE TABLE calipered_cluster (
    id TEXT PRIMARY KEY REFERENCES entry (id),
    visit TEXT NOT NULL REFERENCES visit (id),
    tag_id INTEGER NOT NULL
) STRICT;
CREATE INDEX calipered_cluster_visit ON calipered_cluster (visit, tag_id);

-- The number that a detection had when its scan was finished.
CREATE TABLE fruitlet_label (
    id TEXT PRIMARY KEY REFERENCES entry (id),
    result TEXT NOT NULL REFERENCES result (id),
    fruitlet INTEGER NOT NULL,
    series TEXT NOT NULL,  -- crews who each begin a cluster offline number it in different series
    number INTEGER NOT NULL CHECK (number > 0)
) STRICT;
CREATE INDEX fruitlet_label_result ON fruitlet_label (result);

-- The numbers that version 0.3.0 showed, which count as labels. It is never synced.
CREATE TABLE inherited_number (
    result TEXT NOT NULL,
    fruitlet INTEGER NOT NULL,
    number INTEGER NOT NULL,
    PRIMARY KEY (result, fruitlet)
) STRICT;
