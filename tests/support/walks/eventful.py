"""A block with every kind of event."""

from datetime import date

from fieldcam.storage.journal import events as e
from fieldcam.types import Answer, EntryId, Flag, Presence, ReasonCode, Setting, Status
from fieldcam.types.accuracy import AccuracyOutcome
from fieldcam.types.stored_lists import (
    Author,
    Confirmation,
    Link,
    Outline,
    StoredList,
    StoredRow,
)
from fieldcam.types.warps import PixelWarp
from support.factories.results import encoded, made_fruitlet, to_pixel
from support.walks.live import make_walk_result
from support.walks.stored import FIRST_DAY, StoredWalk, make_target

HOSTILE = "'; DROP TABLE journal; --\0\t\\N \N{GREEN APPLE}"


def build_later_list(earlier: EntryId, view: EntryId) -> StoredList:
    """Return a second visit's list, with the statements that only such a list can hold."""

    def link(number: int) -> Link:
        pixel = to_pixel(make_target(number)[-1].center_px)
        return Link(number, ((earlier, pixel),), 1.0, Author.PERSON)

    return StoredList(
        views=(view,),
        rows=(
            StoredRow(1, ((view, (100, 100)),), is_accepted=True),
            StoredRow(2, ((view, (130, 100)),), link=link(2)),
            StoredRow(3, link=link(3), made_by=Author.PERSON),
            StoredRow(4, link=link(4), made_by=Author.PERSON, presence=Presence.FALLEN),
        ),
        unlisted=((view, (160, 100)), (view, (100, 74))),
        confirmation=Confirmation.COMPLETE,
        counted=3,
        same_cluster=((earlier, (100, 100)), (view, (100, 100))),
    )


def add_every_kind(walk: StoredWalk) -> None:
    """Store two visits with at least one event of each kind that is still in force."""
    store, block, first, later = walk.store, walk.block, walk.visit(), walk.visit(4)
    one, two = walk.accept(first, 11), walk.accept(later, 11, fruitlets=4)
    other, failed, blurred = walk.accept(first, 12), walk.take(later, 21), walk.take(first, 22)
    flawed = make_walk_result(22, 3, Status.RETAKE, ReasonCode.BLURRED)
    store.save_result(blurred.key, encoded(flawed), 400.0)
    again = store.save_result(other, encoded(make_walk_result(12, 4)), 400.0, is_comparison=True)
    calibration = store.save_calibration(b"a calibration")
    rows = (StoredRow(1, ((other, (130, 100)),), made_by=Author.PERSON),)
    checked = StoredList(
        (other,), rows, (StoredRow(2, ((other, (100, 100)),)),), confirmation=Confirmation.COMPLETE
    )
    for event in (
        e.SignedIn(),
        e.DeviceNamed(store.identity.device, "Crew 1"),
        e.DeviceRetired("3f1c-9a02-77be-8d41-c5e0-12ab", 7),
        e.WalkOpened(block, later),
        e.AccuracyChecked(calibration.name, AccuracyOutcome.PASS, 20.0, 12, 0.4, 0.9),
        e.BlockDescribed(block, "'; DROP TABLE journal; --", "Fuji", 2026),
        e.BlockDated(block, 2025),
        e.BlockRenamed(block, "North"),
        e.BlockMerged(block, None),
        e.RoutePlanned(block, (21, 11, 12, 22)),
        e.SettingChanged(block, Setting.TARGET_FRUIT_PER_TREE, 90.0),
        e.SettingChanged(block, Setting.BLOOM_CLUSTERS_PER_TREE, 70.0, "tree 1"),
        e.TreeTreated(block, "tree 1", replicate="A"),
        e.TableImported(block, "north.csv"),
        e.Unsprayed(block),
        e.Sprayed(block, FIRST_DAY, "NAA", "10 ppm"),
        e.VisitRedated(later, date(2026, 5, 26)),
        e.Moved(later, 21),
        e.Refiled(later, (store.append(e.Moved(first, 22)),)),
        e.BlockConfirmed(later, 21),
        e.DateConfirmed(first, 11),
        e.VisitNoted(first, "Windy."),
        e.Skipped(first, 21),
        e.Missing(later, 11, number=1, earlier=((one, (130, 74)),), answer=Answer.FALLEN),
        e.Counted(first, 11, 5),
        e.Calipered(later, 12, number=1, diameter_mm=14.0),
        e.CalipersFinished(later, 12),
        e.AnalysisFailure(failed.key, "AnalysisError", "The analysis crashed."),
        e.ResultChosen(other, again.file.name),
        e.TagCorrected(other, 12),
        e.PhotoNoted(one, HOSTILE),
        e.ListStored(first, 12, checked, "confirmed 1 fruitlet"),
        e.ListStored(later, 11, build_later_list(one, two), "confirmed 3 fruitlets"),
        e.PassRecorded(walk.block, (one, two), is_complete=True),
        e.PassExcluded(walk.block, (walk.accept(later, 23),), e.Exclusion.WITHDRAWN),
    ):
        store.append(event)
    warp = PixelWarp((640, 480), ((4.0, -3.0),) + ((0.0, 0.0),) * 35)
    corrected = store.save_result(
        blurred.key, encoded(flawed), 400.0, is_comparison=True, correction=calibration.name
    )
    fruit = made_fruitlet(0, (100.0, 130.0), 7.0, flags=(Flag.MANUAL,))
    outline = Outline(blurred.key, fruit)
    outlined = StoredList((blurred.key,), (StoredRow(1, ((blurred.key, (100, 130)),), outline),))
    store.append(e.ListStored(first, 22, outlined, "fruitlet 1 marked on the photo"))
    store.append(e.Remeasured(blurred.key, outline.key, fruit, calibration.name))
    store.append(e.Recalibrated(blurred.key, calibration, corrected.file.name, warp))
    store.append(e.Undone(store.append(e.Skipped(later, 22))))
    store.save_lists(walk.season, [12])
