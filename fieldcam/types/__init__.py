"""Immutable values that the packages pass to each other, and their serialization.

Read `results.py` first, for one stereo pair, and then `fruitlet_lists.py`, for one scan.
"""

from fieldcam.types.blocks import (
    PAUSE_S,
    Action,
    Answer,
    ClusterTime,
    DataKind,
    EntryId,
    PlannedRoute,
    PlannedStop,
    ScanState,
    Setting,
    SprayRecord,
    Stop,
    VisitTimes,
    WalkRoute,
    is_pause,
)
from fieldcam.types.fruitlet_lists import DetectionRef
from fieldcam.types.fruitlets import (
    BlockRecord,
    ClusterCount,
    FruitletRecord,
    Presence,
    Sighting,
    SizeSource,
    TableCells,
    normalize_fruit_name,
    parse_fruit_number,
)
from fieldcam.types.images import (
    BoolMask,
    Calibration,
    DisparityWindow,
    Ellipse,
    Exposure,
    FloatMap,
    Floats,
    ImageU8,
    Mask,
    PixelFormat,
    Points,
    Preview,
    RawPair,
    Region,
    SavedCapture,
    SideBySideFrame,
    StereoPair,
    WorkingRange,
)
from fieldcam.types.results import (
    HIGHEST_TAG_ID,
    RESULT_SCHEMA_VERSION,
    TAG_SIZE_MM,
    UNTAGGED_ID,
    AnalysisResult,
    Detection,
    Expectation,
    Flag,
    Instance,
    Matcher,
    Method,
    Reason,
    ReasonCode,
    Settings,
    Status,
    TagPose,
    Verdict,
    cluster_name,
)
