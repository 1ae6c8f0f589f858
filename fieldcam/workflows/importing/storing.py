"""Storage of an import's accepted passes in the journal, and the summary of their scans."""

from collections import Counter
from collections.abc import Iterable
from datetime import date

from fieldcam._util.text import escape_surrogates
from fieldcam.errors import CorruptResultError
from fieldcam.season.commands.counts import enter_count
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.storage.journal import events
from fieldcam.storage.journal.season import Capture
from fieldcam.storage.store.captures import read_result_file, save_file
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.storage.store.store import Store
from fieldcam.types import Status
from fieldcam.workflows.importing.candidates import TIME_SEPARATOR, NewPass
from fieldcam.workflows.importing.requests import ImportedScan


def save_files(store: Store, new: NewPass, names: Iterable[str]) -> dict[str, events.StoredFile]:
    """Durably save some files of a pass, which also repairs corrupted copies of them."""
    paths = map(new.cache.locate, names)
    return {path.name: save_file(store.objects, path.read_bytes(), path.suffix) for path in paths}


def store_pass(store: Store, new: NewPass, is_size_measured: bool) -> None:
    """Store a pass with its results. Call this in a transaction. Its block and visit may be new."""
    store.space.check()
    files = save_files(store, new, {*new.found.names, *filter(None, [new.calibration])})
    block = store.ensure_block(events.BlockCreated(new.block))
    visit = store.ensure_visit(block, new.day)
    season = store.load_season(block)
    scan = season.get_scan(new.tag_id, new.day)
    earlier_views = len(scan.captures)
    # The logical time is different for each pass that this device stores.
    pass_id = max(device.logical_time for device in store.journal.list_devices().values())
    pass_id = max(pass_id, season.entries[-1].logical_time)  # That may be of this transaction.
    keys = []
    for index, (shot, origin) in enumerate(zip(new.found.shots, new.origins, strict=True)):
        source = escape_surrogates(str(origin.path.absolute()))
        frame = None
        if shot.video is not None:
            source += f"{TIME_SEPARATOR}{shot.time_s:.2f}"
            loop = files.get(new.found.loop or "")
            frame = events.VideoFrame(shot.video, shot.attitude_deg, shot.loop_frame, loop)
        taken = events.Captured(
            visit,
            files[shot.left],
            files[shot.right],
            new.files[index].exposure,
            new.tag_id,
            origin.view or earlier_views + index + 1,
            calibration=files.get(new.calibration or ""),
            source=source,
            pass_id=None if frame is None else pass_id,
            frame=frame,
            is_followed=frame is not None,
            tag_size_mm=new.tag_size_mm if is_size_measured else None,
        )
        keys.append(store.append(taken))
    for key, name in zip(keys, new.results, strict=False):  # A phone's pass has only one.
        result = read_result_file(new.cache.locate(name))
        store.save_result(key, result, result.decoded.timing_ms.get("total", 0.0))
    if new.is_filmed:
        store.append(events.PassRecorded(block, tuple(keys), new.found.is_complete))


def exclude_pass(store: Store, block: str, new: NewPass) -> None:
    """Record that an unstored pass is excluded, so that later imports into the block skip it."""
    key = store.ensure_block(events.BlockCreated(block))
    for footage in new.footage:
        if footage not in store.load_season(key).left_out:
            store.append(events.PassExcluded(key, (), events.Exclusion.WITHDRAWN, footage))


def conclude_scan(
    store: Store, block: str, tag_id: int, day: date, accepts_confirm: bool, is_bare: bool
) -> ImportedScan:
    """Store a person's answers about an imported scan, and return its summary.

    `accepts_confirm` keeps the photos that have a warning. `is_bare` applies only if the scan found
    no fruit.
    """
    key = store.ensure_block(events.BlockCreated(block))
    visit = OpenVisit(store, store.ensure_visit(key, day))
    warned = [
        view for view in visit.now.season.get_scan(tag_id, day).views if view.has_unseen_warning
    ]
    if accepts_confirm and warned:
        store.append(*(events.Kept(view.id) for view in warned))
    if is_bare and visit.now.load_list(tag_id).is_empty:
        enter_count(visit, tag_id, day, 0)
    season = visit.now.season
    scan = season.get_scan(tag_id, day)
    fruitlet_list = season.load_list(tag_id, day)
    left_out = Counter[str]()
    texts: dict[object, str] = {}
    for capture in scan.captures:
        if capture.id not in fruitlet_list.used:
            text = _explain_left_out(season, capture)
            # The texts of one flaw differ in their figures, so the first stands for all.
            cause = capture.result.reasons if capture.result and capture.is_flawed else text
            left_out[texts.setdefault(cause, text)] += 1
    unaccepted = (
        capture.result
        for capture in scan.views
        if capture.result and capture.has_unseen_warning and capture.id in fruitlet_list.used
    )
    reasons = [
        reason for result in unaccepted for reason in season.load_result(result).verdict.reasons
    ]
    question = reasons[0].text if reasons else ""
    return ImportedScan(
        block,
        day,
        tag_id,
        fruitlet_list,
        season.load_state(tag_id, day),
        len(scan.captures),
        left_out,
        question,
    )


def _explain_left_out(season: StoredSeason, capture: Capture) -> str:
    """Return why a capture is not one of the views that its fruitlet list is made from."""
    if capture.result is None:
        return "It is not analyzed. Run `fieldcam recover`."
    try:
        verdict = season.load_result(capture.result).verdict
    except CorruptResultError as error:
        return str(error)
    if verdict.status is Status.RETAKE:
        return " ".join(reason.text for reason in verdict.reasons)
    if capture.tag_id is None or capture not in season.get_scan(capture.tag_id, capture.day).active:
        return "The operator set it aside."
    if capture.has_unseen_warning:
        return f"{verdict.reasons[0].text} To use it anyway, add --accept-confirm."
    return "It repeats another photo, does not show the same fruitlets, or was replaced."
