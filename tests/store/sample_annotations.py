"""A helper that fills a store with every kind of annotation, correction and undo."""

from datetime import date

from support.factories.results import encoded, made_fruitlet, make_analysis_result
from support.walks.stored import FIRST_DAY, StoredWalk

from fieldcam.store.captures import build_result_row
from fieldcam.store.connection import fetch_rows
from fieldcam.store.rows.annotations import (
    FruitletMark,
    Note,
    Skip,
    TagCorrection,
    TargetCorrection,
    Undo,
)
from fieldcam.store.rows.base import Row
from fieldcam.store.rows.fruit import (
    CaliperAbsence,
    CaliperedCluster,
    CaliperIdentity,
    CaliperSize,
    FruitletLabel,
    ManualFruitlet,
    ManualMatch,
    MissingFruitlet,
)
from fieldcam.store.rows.orchard import (
    BlockDetails,
    BlockMerge,
    BlockName,
    BlockSetting,
    DeviceName,
    Route,
    Spray,
    Tree,
    TreeRename,
)
from fieldcam.store.rows.walk import AccuracyCheck, CapturePosition, VisitDay
from fieldcam.types import (
    Answer,
    EntryId,
    MarkKind,
    Reason,
    ReasonCode,
    Setting,
    Status,
    Verdict,
)
from fieldcam.types.accuracy import AccuracyOutcome

HOSTILE = "'; DROP TABLE entry; --\0\t\\N \N{GREEN APPLE}"


def get_result_id(walk: StoredWalk, capture: EntryId) -> EntryId:
    found = fetch_rows(
        walk.store.database, "SELECT result FROM current_capture WHERE id = ?", capture
    )
    return str(found[0]["result"])


def add_every_annotation(walk: StoredWalk) -> None:
    """Add every kind of annotation twice, then undo some and redo some of those."""
    store, first, later = walk.store, walk.visit(), walk.visit(4)
    one, two = walk.accept(first, 11), walk.accept(later, 11, fruitlets=4)
    other = walk.accept(first, 12)
    walk.take(later, 21)
    shown, again = get_result_id(walk, one), get_result_id(walk, two)
    tree = fetch_rows(store.database, "SELECT id FROM tree ORDER BY rowid")[0]["id"]
    target = Setting.TARGET_FRUIT_PER_TREE
    trees = store.append(*(Tree(walk.block, label) for label in ("old", "new")))
    reported: list[Row] = [
        BlockDetails(walk.block, "Home", "Gala", 2025),
        BlockDetails(walk.block, HOSTILE, "Fuji", 2026),
        Route(walk.block, (12, 11)),
        Route(walk.block, (21, 11, 12)),
        BlockSetting(walk.block, target, 80.0),
        BlockSetting(walk.block, target, 90.0),
        BlockSetting(walk.block, target, 70.0, tree),
        BlockSetting(walk.block, target, 60.0, tree),
        Spray(walk.block, FIRST_DAY, "6-BA"),
        Spray(walk.block, date(2026, 5, 24), "NAA", "10 ppm"),
        CapturePosition(one, 42.2531234, -72.3601234, 2.5, 0.4),
        VisitDay(later, date(2026, 5, 26)),
        VisitDay(later, date(2026, 5, 25)),
        Skip(first, 21),
        Skip(first, 22),
        FruitletMark.on_fruitlet(MarkKind.NOT_A_FRUITLET, shown, 1),
        FruitletMark.on_fruitlet(MarkKind.FALLEN, shown, 2),
        FruitletMark(MarkKind.ADDED_BY_HAND, shown, count=2),
        FruitletMark(MarkKind.HIDDEN, visit=later, tag_id=11),
        ManualFruitlet.from_fruitlet(one, 0, made_fruitlet(0, (221.0, 101.0), 8.0)),
        ManualFruitlet.from_fruitlet(one, 1, made_fruitlet(0, (100.0, 150.0), None)),
        CaliperAbsence(later, 12, "1", Answer.FALLEN),
        CaliperAbsence(later, 12, "2", Answer.HIDDEN),
        CaliperedCluster(later, 12),
        CaliperedCluster(first, 22),
        TagCorrection(other, 22),
        TagCorrection(other, 21),
        TargetCorrection(again, 0),
        TargetCorrection(again, 1),
        Note(HOSTILE, one),
        Note("Windy."),
        DeviceName(store.identity.device, "Crew 1"),
        DeviceName(store.identity.device, "Crew 2"),
        CaliperSize(walk.block, 11, FIRST_DAY, "fl1", 9.1),
        CaliperSize(walk.block, 11, FIRST_DAY, "fl1", 9.2),
        CaliperIdentity(shown, 0, "fl1"),
        CaliperIdentity(shown, 3, "fl1"),
        CaliperIdentity(shown, 3, "fl2"),
        ManualMatch(shown, 0, again, 1),
        ManualMatch(again, 1, shown, 2),
        ManualMatch(shown, 4, again),
        MissingFruitlet(later, 11, shown, 4, Answer.FALLEN),
        MissingFruitlet(later, 11, shown, 3, Answer.HIDDEN),
        *(FruitletLabel(shown, fruitlet, "series", fruitlet + 1) for fruitlet in range(4)),
        *(BlockName(walk.block, name) for name in ("Hill", "North")),
        *(BlockMerge(walk.block, None) for _ in range(2)),
        *(TreeRename(*trees) for _ in range(2)),
        *(AccuracyCheck("a.yml", outcome, 20.0, 12, 0.4, 0.9) for outcome in AccuracyOutcome),
    ]
    written = [store.append(annotation)[0] for annotation in reported]
    for undone in written[1::4]:
        store.undo(undone)
    for redone in written[1::8]:
        store.append(Undo(redone, undone=False))
    walk.read(one, 11, fruitlets=3)
    blurred = Verdict(Status.RETAKE, (Reason(ReasonCode.BLURRED, "The capture is blurred."),))
    undecided = encoded(make_analysis_result(verdict=blurred))
    store.append(build_result_row(walk.take(first, 22).key, undecided, 400.0))
