"""Immutable domain types shared by all packages, and their serialization.

Import the domain types from this package. The messages between a walk and its screens have short,
generic names, so import those from `commands`, `events` and `state`.
"""

from fieldcam.values.blocks import BlockSummary, DayCorrection, SprayRecord, VisitSummary
from fieldcam.values.durations import PAUSE_S, ClusterTime, VisitTimes, is_pause
from fieldcam.values.fruitlets import (
    BlankMeaning,
    BlockRecord,
    FruitletRecord,
    Presence,
    Sighting,
    SizeSource,
    normalize_fruit_name,
)
from fieldcam.values.journal import Action, Answer, DataKind, EntryId, MarkKind, Setting
from fieldcam.values.pictures import (
    BoolMask,
    Calibration,
    FloatMap,
    Floats,
    ImageU8,
    PixelFormat,
    Points,
    RawPair,
    SavedCapture,
    StereoPair,
)
from fieldcam.values.positions import GeoPoint, GpsStatus, Position, TreeLocation
from fieldcam.values.reading import (
    BEST_RANGE_MM,
    FARTHEST_MM,
    FIRST_UNTAGGED_ID,
    HIGHEST_TAG_ID,
    NEAREST_MM,
    RESULT_SCHEMA_VERSION,
    TAG_SIZE_MM,
    AnalysisResult,
    Expectation,
    Flag,
    Fruitlet,
    Instance,
    Matcher,
    Method,
    Settings,
    TagPose,
    cluster_name,
    cluster_number,
    is_untagged,
)
from fieldcam.values.records import (
    ActiveAnnotation,
    CaptureRecord,
    ClusterMark,
    FruitletRef,
    FruitletSummary,
    LastCamera,
    MatchAnnotation,
    ResultSummary,
    ReviewedCapture,
    index_to_letters,
)
from fieldcam.values.route import (
    OPEN_STATES,
    SETTLED_STATES,
    TAKEN_STATES,
    ClusterState,
    PlannedRoute,
    PlannedStop,
    Progress,
    Stop,
    WalkRoute,
)
from fieldcam.values.shapes import DisparityWindow, Ellipse, Mask, Region
from fieldcam.values.verdicts import Reason, ReasonCode, Status, Verdict
