"""One season from its seed to its checks."""

from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from datetime import date, timedelta
from pathlib import Path
from tempfile import TemporaryDirectory
from unittest.mock import Mock

import pytest
from support.factories.clusters import Pose
from support.sync import Office
from support.walks.stored import SteppingClock, StoredWalk, forget_caches

from fieldcam.storage.journal.entries import Statement
from fieldcam.storage.journal.events import BlockCreated, SettingChanged, TagAssigned, Unsprayed
from fieldcam.types import Setting
from fieldcam.vision.providers import PROVIDERS_VARIABLE
from seasons.checks import check_folder, check_forecast, read_lists, read_table
from seasons.crews import FilmingCrew, WalkingCrew
from seasons.equipment import GPU, OrchardPhone, OrchardRecorder, Scene
from seasons.mixups import Mixups
from seasons.orchard import (
    BLOOM_CLUSTERS,
    CLEAR_CROP_RATIOS,
    FOREIGN_TAG,
    Behavior,
    Equipment,
    Expected,
    Orchard,
    TrackerError,
)
from seasons.stick import Stick
from seasons.supervision import correct_at_office
from seasons.thinning_trial import run_trial
from seasons.upgrade import Upgrade


@dataclass(frozen=True, slots=True)
class SeasonResult:
    """What a season that kept all invariants adds to the statistics of a range of seeds."""

    has_advice: bool
    """Whether it got advice, which was right, for any of its targets."""
    hard_scans: int
    """The scans of the clusters that are hard to track."""
    errors: Mapping[TrackerError, int]
    """The number of those scans with each kind of error."""


def check_season(seed: int) -> SeasonResult:
    """Run a season, and check it against what hung on the trees.

    Raises:
        AssertionError: If an invariant is broken. Any error has the seed and the story as a note.
    """
    orchard = Orchard(seed)
    try:
        with ExitStack() as stack:
            folder = Path(stack.enter_context(TemporaryDirectory()))
            patch = stack.enter_context(pytest.MonkeyPatch.context())
            crews = _equip(orchard, folder, patch)
            for crew in crews:
                stack.callback(crew.quit)
            stick, upgrade = Stick(orchard, folder, patch), Upgrade(orchard, patch)
            return _run(orchard, crews, folder, stick, upgrade)
    except Exception as error:
        error.add_note("\n".join([f"The story of seed {seed}:", *orchard.story]))
        raise


def _equip(
    orchard: Orchard, folder: Path, patch: pytest.MonkeyPatch
) -> Sequence[WalkingCrew | FilmingCrew]:
    patch.setenv(PROVIDERS_VARIABLE, GPU)
    patch.setattr("fieldcam.workflows.walk.shutter.now", SteppingClock())
    patch.setattr("fieldcam._util.system.measure_free_memory_bytes", lambda: 0)
    # These threads follow the wall clock. The checks update the tables themselves.
    patch.setattr("fieldcam.workflows.walk.live_walk.BackgroundTables", _save_lists_at_once)
    patch.setattr("fieldcam.workflows.walk.live_walk.BackgroundVerifier", Mock())
    if orchard.equipment is not Equipment.WALK:
        is_phone = orchard.equipment is Equipment.PHONE
        camera = OrchardPhone(folder) if is_phone else OrchardRecorder(folder)
        camera.install(patch)
        return [FilmingCrew(orchard, camera)]
    photos: dict[str, tuple[Scene, Pose]] = {}
    names = ["ann", "bob"] if Behavior.TWO_CREWS in orchard.behaviors else ["ann"]
    return [WalkingCrew(orchard, folder / name, photos) for name in names]


def _save_lists_at_once(store, notify):
    return Mock(update=lambda block: store.save_lists(store.load_season(block)))


def _run(
    orchard: Orchard,
    crews: Sequence[WalkingCrew | FilmingCrew],
    folder: Path,
    stick: Stick,
    upgrade: Upgrade,
) -> SeasonResult:
    with crews[0].laptop.opened() as store:
        block = StoredWalk(store, tags=tuple(orchard.clusters)).block
        target = orchard.target or None
        store.append(SettingChanged(block, Setting.BLOOM_CLUSTERS_PER_TREE, BLOOM_CLUSTERS))
        store.append(SettingChanged(block, Setting.TARGET_FRUIT_PER_TREE, target))
    mixups = Mixups(orchard)
    for crew in crews:
        with crew.laptop.opened() as store:
            mixups.prepare(store)
            store.append(TagAssigned(store.ensure_block(BlockCreated("South")), FOREIGN_TAG))
    for day in orchard.visits:
        upgrade.today = day
        _work(orchard, crews, day, list(orchard.clusters), stick, mixups)
        left = [tag for tag in orchard.clusters if orchard.get_expected(tag, day) is Expected.TO_DO]
        if left and orchard.happens(Behavior.NEXT_DAY, 0.7):
            upgrade.today = next_day = day + timedelta(days=1)
            _work(orchard, crews, next_day, left, stick, mixups)

    with crews[0].laptop.opened() as store:  # The forecast asks for the last spray.
        store.append(Unsprayed(block))
    _sync(crews, stick)

    office = Office(folder / "office")
    laptops = [crew.laptop for crew in crews]
    office.admit(*laptops)
    stick.ingest(office, laptops)
    forget_caches()
    with office.opened() as store:
        table = check_folder(orchard, store)
        mixups.check(store)
        has_advice = check_forecast(orchard, store)
        for crop_ratio in CLEAR_CROP_RATIOS if orchard.is_large else ():
            orchard.target = orchard.compute_crop_load() / crop_ratio
            orchard.story.append(f"The office sets the target to {orchard.target:.0f}")
            store.append(SettingChanged(block, Setting.TARGET_FRUIT_PER_TREE, orchard.target))
            has_advice |= check_forecast(orchard, store)
    for crew in crews:
        with crew.laptop.opened() as store:
            assert read_table(store) == table, f"5: {crew.laptop.path.name} differs from the office"

    correct_at_office(orchard, laptops, office, stick)

    def sync() -> None:
        _sync(crews, stick)
        stick.ingest(office, laptops)

    run_trial(orchard, laptops, office, sync, folder)
    hard_scans = sum(orchard.is_hard(tag_id) for tag_id, _ in {*table, *orchard.expected})
    errors = {error: len(scans) for error, scans in orchard.errors.items()}
    return SeasonResult(has_advice, hard_scans, errors)


def _work(
    orchard: Orchard,
    crews: Sequence[WalkingCrew | FilmingCrew],
    day: date,
    tags: list[int],
    stick: Stick,
    mixups: Mixups,
) -> None:
    """Let the crews share some clusters for a day, sync in the evening, and check the result."""
    crews = orchard.rng.sample(crews, len(crews))  # So they continue each other's clusters.
    for index, crew in enumerate(crews):
        crew.day = day
        if isinstance(crew, WalkingCrew):
            mixups.begin_day(crew, tags[index :: len(crews)])
        crew.visit(tags[index :: len(crews)])
        is_measured = orchard.get_expected(tags[0], day) is Expected.MEASURED
        if index and isinstance(crew, WalkingCrew) and is_measured and orchard.rng.random() < 0.5:
            crew.repeat_other_crew(tags[0])
        crew.end_day()
    if len(crews) > 1:
        has_typo = len(tags) > 1 and orchard.happens(Behavior.TYPO, 0.8)
        mistyped = crews[1].mistype(tags[1]) if has_typo else None
        _sync(crews, stick)
        if mistyped is not None:
            crews[0].enter_on_sheet(tags[1], *mistyped)
        crews[0].answer_after_sync(tags[0])
    crews[0].work_at_office()
    if len(crews) > 1:
        _sync(crews, stick)
    else:
        stick.sync(crews[0].laptop)
    with crews[0].laptop.opened() as store:
        check_folder(orchard, store)


def _sync(crews: Sequence[WalkingCrew | FilmingCrew], stick: Stick) -> None:
    for crew in crews:
        stick.sync(crew.laptop)
    for crew in crews:
        with crew.laptop.opened() as store:
            before = store.choose_season("North")
        stick.pull(crew.laptop)
        with crew.laptop.opened() as store:
            after = store.choose_season("North")
        known = {entry.id for entry in before.entries}
        new = [entry for entry in after.entries if entry.id not in known]
        located = (after.locate(Statement(event, entry)) for entry in new for event in entry.events)
        changed = {about.tag_id for about in located if about is not None}
        changed |= {after.captures[key].tag_id for key in after.captures.keys() - before.captures}
        for tag_id in before.clusters.keys() - changed:
            assert read_lists(after, tag_id) == read_lists(before, tag_id), "6: a sync"
