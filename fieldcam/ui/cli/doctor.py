"""`fieldcam doctor`: checks of everything that a walk needs."""

from __future__ import annotations

import os
import platform
import shutil
from collections.abc import Callable, Iterable, Iterator
from contextlib import closing
from dataclasses import asdict, replace
from importlib import import_module
from pathlib import Path
from time import perf_counter, sleep
from typing import TYPE_CHECKING
from uuid import uuid4

from fieldcam._util import system
from fieldcam._util.atomic import to_storage_error, write_durably
from fieldcam._util.command_line import Json
from fieldcam._util.cores import count_walk_threads
from fieldcam._util.crash_log import as_fieldcam_error
from fieldcam._util.paths import find_existing_ancestor
from fieldcam._util.text import format_count, sanitize
from fieldcam._version import __version__
from fieldcam.errors import FieldcamError, UsbLibraryError
from fieldcam.storage.store.folder import check_not_in_cloud, resolve_data_path
from fieldcam.types import Calibration
from fieldcam.types.accuracy import AccuracyOutcome
from fieldcam.ui.cli.camera.devices import SLOW_LINK_HINT, SPEED_LABELS
from fieldcam.ui.cli.checks import MAX_VIEW_S, Check, Health, format_checks, judge_camera
from fieldcam.ui.cli.console import emit_either
from fieldcam.ui.cli.options import DataFolder
from fieldcam.vision.model_registry import Models, find_models, verify_model
from fieldcam.vision.providers import format_provider

if TYPE_CHECKING:
    from fieldcam.camera.usb3vision.devices import AttachedCamera
    from fieldcam.camera.uvc.devices import UvcDevice

MIN_FREE_GB = 3.0
"""A day's walk of 70 clusters takes about 2 GB of raw images."""
SUPPORTED_MACHINES = (
    ("Linux", "x86_64"),
    ("Linux", "aarch64"),
    ("Windows", "AMD64"),
    ("Darwin", "arm64"),
)


def doctor(*, as_json: Json = False, data: DataFolder = None) -> None:
    """Check that this machine is ready for a walk."""
    checks = list(run_checks(resolve_data_path(data)))
    healthy = all(check.health is not Health.BAD for check in checks)
    document = {"ok": healthy, "checks": [asdict(check) for check in checks]}
    emit_either(as_json, document, format_checks(checks))


def run_checks(data: Path) -> Iterator[Check]:
    """Run all checks, the quick ones first. One that raises an error is reported as bad."""
    checks: dict[str, Callable[[], Iterable[Check]]] = {
        "machine": lambda: [_check_machine()],
        "libraries": _check_libraries,
        "clock": lambda: [check_clock()],
        "data folder": lambda: [check_data_folder(data)],
        "disk": lambda: [_check_free_space(data)],
        "networks": lambda: _check_networks(data),
        "calibration": lambda: _check_calibration_and_accuracy(data),
        "camera": lambda: check_cameras(data) if system.IS_LINUX else [],
        "genicam": lambda: check_genicam() if system.IS_LINUX else [],
        "terminal": lambda: [check_terminal()],
        "sound": lambda: [check_sound()],
        "sleep": lambda: [check_sleep()],
    }
    for name, run_check in checks.items():
        try:
            yield from run_check()
        except Exception as error:  # The other rows may explain it.
            yield Check(name, Health.BAD, str(as_fieldcam_error(error)))


def _check_machine() -> Check:
    """Report the software versions, with a warning for an unsupported kind of machine."""
    text = f"fieldcam {__version__}, Python {platform.python_version()}, {platform.platform()}"
    known = (platform.system(), platform.machine()) in SUPPORTED_MACHINES
    return Check("machine", Health.GOOD if known else Health.WARNING, text)


def _check_libraries() -> Iterator[Check]:
    """Load the compiled libraries that no other row needs, or raise the loader's error."""
    for module in ("av", "matplotlib", "scipy.optimize"):
        import_module(module)
    yield Check("libraries", Health.GOOD, "PyAV, Matplotlib and SciPy can be loaded")


def check_clock() -> Check:
    """Check that the system date is plausible."""
    from fieldcam.storage.store.store import now
    from fieldcam.workflows.walk.setup import format_clock_warning, to_visit_date

    day = to_visit_date(now())
    warning = format_clock_warning(day, ())
    return Check("clock", Health.WARNING if warning else Health.GOOD, warning or f"today is {day}")


def check_terminal() -> Check:
    """Say how to check lists, and name the remedies for the terminals that garble the app."""
    text = "check lists on the phone's page, or in a terminal with sixel or kitty graphics."
    if "STY" in os.environ:
        text += " GNU screen drops the colors unless you unset COLORTERM."
        return Check("terminal", Health.WARNING, text)
    text += " If rows overflow, set the terminal's ambiguous characters to narrow."
    return Check("terminal", Health.GOOD, text)


def check_sound() -> Check:
    """Play the tune of a finished cluster, unless `FIELDCAM_SOUND` turns tones off."""
    from fieldcam.ui.terminal import sound
    from fieldcam.ui.views.band import Tune

    if (choice := os.environ.get(sound.VARIABLE)) in ("none", "bell"):
        return Check("sound", Health.GOOD, f"{sound.VARIABLE} is {choice}")
    with closing(sound.Output(sound.SPEAKERS)) as output:
        if not output.play(sound.synthesize(Tune.DONE)):
            text = "no sound device works. Connect one; on Linux, also join the group audio."
            return Check("sound", Health.WARNING, text)
        sleep(0.5)
    speech = "" if sound.find_voice() else " Install espeak-ng for speech."
    return Check("sound", Health.GOOD, f"played three notes ({output.speakers[0][-1]}).{speech}")


def check_sleep() -> Check:
    """Check that a walk can keep the computer and its screen awake."""
    from fieldcam.ui.terminal.awake import MAY_SLEEP, inhibit_idle

    with inhibit_idle() as is_held:
        if is_held:
            return Check("sleep", Health.GOOD, "a walk keeps the computer awake")
    return Check("sleep", Health.WARNING, MAY_SLEEP)


def check_data_folder(data: Path) -> Check:
    """Check that the data folder supports durable files and a database."""
    from fieldcam.storage.store.connection import check_disk
    from fieldcam.storage.store.folder import check_ownership, read_data_kind

    probe = data / f".probe-{uuid4().hex}"
    started = perf_counter()
    try:
        check_not_in_cloud(data)
        read_data_kind(data)  # This refuses the folder of another version.
        check_ownership(data)
        write_durably(probe, b"fieldcam")
        probe.unlink()
        took_ms = (perf_counter() - started) * 1000
        check_disk(data)
    except (FieldcamError, OSError) as error:
        return Check("data folder", Health.BAD, str(error))
    return Check("data folder", Health.GOOD, f"{data}: a durable write takes {took_ms:.0f} ms")


def _check_free_space(data: Path) -> Check:
    """Report the free disk space for the data folder, with a warning if it is low."""
    try:
        free_gb = shutil.disk_usage(find_existing_ancestor(data)).free / 1e9
    except OSError as error:
        raise to_storage_error(data, error) from error
    health = Health.GOOD if free_gb >= MIN_FREE_GB else Health.WARNING
    return Check("disk", health, f"{free_gb:.1f} GB free")


def _check_networks(data: Path) -> Iterator[Check]:
    """Verify the hashes of the data folder's networks and try them, or raise ModelError."""
    models = find_models(data)
    for model in models.files:
        verify_model(model)
    yield Check("networks", Health.GOOD, f"intact. {models.notice}")
    yield from _run_self_test(models)


def _run_self_test(models: Models) -> Iterator[Check]:
    """Report each network's execution provider, and time the analysis of a sample pair.

    The second of two runs is timed, because the first loads the networks.
    """
    from fieldcam.vision.provider_selection import load_pipeline
    from fieldcam.vision.self_test import SAMPLE_CAMERA, SAMPLE_TAG_ID, load_sample_pair

    pair = load_sample_pair()
    problems: list[str] = []
    try:
        threads = count_walk_threads()
        pipeline = load_pipeline(models, threads, problems.append)
        pipeline.analyze(pair, SAMPLE_CAMERA)
        started_s = perf_counter()
        result = pipeline.analyze(pair, SAMPLE_CAMERA)
    except FieldcamError as error:
        yield Check("self-test", Health.BAD, str(error))
        return
    took_s = perf_counter() - started_s
    chosen = (f"{name} on {format_provider(used)}" for name, used in result.providers.items())
    health = Health.WARNING if problems else Health.GOOD
    yield Check("providers", health, ", ".join(chosen))
    for problem in problems:
        yield Check("fallback", Health.WARNING, problem)
    if result.tag is None or result.tag.id != SAMPLE_TAG_ID:
        yield Check("self-test", Health.BAD, "the tag in the sample pair was not detected")
        return
    text = f"a pair with {format_count(len(result.target), 'fruitlet')} took {took_s:.2f} s"
    health = Health.GOOD if took_s <= MAX_VIEW_S and result.target else Health.WARNING
    yield Check("self-test", health, f"{text} on {format_count(threads, 'thread')}")


def _check_calibration_and_accuracy(data: Path) -> Iterator[Check]:
    yield (calibration := check_calibration(data))
    if calibration.health is Health.GOOD:
        yield check_accuracy(data)


def check_calibration(data: Path) -> Check:
    """Check that the data folder has a current calibration and that it can be loaded."""
    from fieldcam.vision.calibration.formats.readers import load_camera
    from fieldcam.vision.calibration.history import find_current_calibration
    from fieldcam.vision.calibration.rig import NO_RANGE_WARNING

    try:
        path = find_current_calibration(data)
        if path is None:
            return Check(
                "calibration", Health.WARNING, ("not calibrated yet; run `fieldcam calibrate`")
            )
        found = load_camera(path)
    except FieldcamError as error:
        return Check("calibration", Health.BAD, str(error))
    camera, remark = (
        (found, ", for images that are already rectified")
        if isinstance(found, Calibration)
        else (found.rectified, "")
    )
    numbers = f"baseline {camera.baseline_mm:.2f} mm, focal length {camera.focal_px:.1f} px"
    if not camera.has_working_range:
        text = f"{path.parent.name}: {numbers}{remark}. {NO_RANGE_WARNING}"
        return Check("calibration", Health.WARNING, text)
    numbers += f", working range {camera.working_range.label}"
    return Check("calibration", Health.GOOD, f"{path.parent.name}: {numbers}{remark}")


def check_accuracy(data: Path) -> Check:
    """Report the result of `fieldcam check-accuracy` for the current calibration."""
    from fieldcam.storage.store.folder import CALIBRATION_SUFFIX, find_database
    from fieldcam.storage.store.store import open_read_only
    from fieldcam.vision.calibration.history import find_current_calibration

    found = None
    try:
        if (path := find_current_calibration(data)) is not None and find_database(data).exists():
            with open_read_only(data) as store:
                name = store.objects.compute_name(path.read_bytes(), CALIBRATION_SUFFIX)
                found = store.load_catalog().find_accuracy_check(name)
    except (FieldcamError, OSError) as error:
        return Check("accuracy", Health.WARNING, str(error))
    if found is None:
        return Check("accuracy", Health.WARNING, "not checked yet; run `fieldcam check-accuracy`")
    health = {AccuracyOutcome.PASS: Health.GOOD, AccuracyOutcome.FAIL: Health.BAD}
    return Check("accuracy", health.get(found.outcome, Health.WARNING), found.label)


def check_cameras(data: Path | None = None) -> Iterator[Check]:
    """Check each attached camera, and try the one that a walk would use."""
    from fieldcam.workflows.camera_check import check_camera

    attached = list(_check_attached(data))
    if not attached:
        text = "none attached; libusb works (see `fieldcam camera probe` for details)"
        yield Check("camera", Health.WARNING, text)
        return
    trial = check_camera(data)
    for check in attached:
        if check.health is Health.GOOD and trial.errors:
            yield replace(check, health=Health.BAD)
        else:
            yield check
    known = {check.text for check in attached}
    yield from (check for check in judge_camera(trial) if check.text not in known)


def _check_attached(data: Path | None) -> Iterator[Check]:
    from fieldcam.camera.usb3vision.devices import list_cameras
    from fieldcam.camera.uvc.devices import find_missing_link, list_devices

    uvc = [device for device in list_devices() if device.is_stereo or device.error is not None]
    yield from (_check_uvc(device, data) for device in uvc)
    if (missing_link := find_missing_link()) is not None:
        yield Check("camera", Health.BAD, str(missing_link))
    try:
        yield from map(_check_camera, list_cameras())
    except UsbLibraryError as error:
        yield Check("camera", Health.WARNING, str(error))


def check_genicam() -> Iterator[Check]:
    """Yield a warning with the reason if the library that USB3 Vision cameras need won't load."""
    from fieldcam.camera.genapi.library import start_evaluator

    try:
        start_evaluator().close()
    except FieldcamError as error:
        yield Check("genicam", Health.WARNING, str(error))


def _check_uvc(device: UvcDevice, data: Path | None) -> Check:
    """Rate a UVC camera as bad if a walk could not use it, and warn if it is coarse or busy."""
    from fieldcam.camera.discovery import choose_calibrated_mode

    if device.error is not None:
        return Check("camera", Health.BAD, str(device.error))
    try:
        mode = choose_calibrated_mode(device, data)
    except FieldcamError as error:
        return Check("camera", Health.BAD, str(error))
    busy = f"Another program is using {device.name}." if device.is_busy else ""
    if warning := device.format_warning(mode) or busy:
        return Check("camera", Health.WARNING, warning)
    return Check("camera", Health.GOOD, f"{device.name} {device.serial}: {mode.label}")


def _check_camera(camera: AttachedCamera) -> Check:
    """Rate a camera as bad if inaccessible, a warning if not on USB 3, or else good."""
    if camera.error is not None:
        return Check("camera", Health.BAD, str(camera.error))
    name = sanitize(f"{camera.names.model} {camera.names.serial}".strip() or camera.port)
    if not camera.speed.is_usb3:
        return Check(
            "camera", Health.WARNING, f"{name}: {SPEED_LABELS[camera.speed]}; {SLOW_LINK_HINT}"
        )
    return Check("camera", Health.GOOD, f"{name}: {SPEED_LABELS[camera.speed]}")
