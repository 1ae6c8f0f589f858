"""Choosing the views of videos, which depends only on their frames and on the planned route.

A stereo camera's views are chosen by the walk's own state machine, as if the video were live. A
phone's are chosen in `worker/clips.py`, from all of a video's frames at once.
"""

from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

import msgspec

from fieldcam._util.subprocesses import FunctionProcess
from fieldcam.camera.autocapture.machine import (
    CaptureMachine,
    MoveTo,
    PassEnded,
    PhotoRole,
    TakePhoto,
)
from fieldcam.camera.recording import (
    CRASHES,
    MEMORY_BYTES,
    TIMEOUT_S,
    RecordedCamera,
    explain_crash,
)
from fieldcam.types import Settings, WalkRoute
from fieldcam.types.aiming import Guide, PreviewResult, compute_bearing, measure_angle_deg
from fieldcam.types.fruitlet_lists import FruitletList
from fieldcam.types.state import WorkerConfig
from fieldcam.types.videos import (
    PREVIEWS_PER_S,
    FoundPass,
    Shot,
    VideoContents,
    make_trajectory_point,
)
from fieldcam.worker.decoder import run_generator
from fieldcam.worker.previews import PreviewProcess
from fieldcam.workflows.importing.cache import Cache
from fieldcam.workflows.importing.files import (
    Video,
    check_phone_frames,
    check_stereo_frames,
    hash_video,
)

MAX_SHORTFALL_S = 1.5
"""A video that ends this long before its stated duration is truncated."""
MIN_LOOP_S = 2.0
MAX_STEP_DEG, MAX_STEP_PARALLAX = 20.0, 0.02
"""The largest plausible angle, and parallax in image widths, between consecutive previews."""
NO_PASS_REASONS = {
    Guide.FOREIGN_TAG: "is not on the block's route",
    Guide.CLOSER: "is too far from the camera",
    Guide.FARTHER: "is too near the camera",
    Guide.OTHER_TAG: "was not aimed at steadily",
}
MIRRORED = "It is mirrored. Turn off mirroring where you film, or flip the video."
PHONE_MISSED = (
    "No tag stayed near the center. Circle each cluster at 20 to 30 cm, with all of"
    " its tag in the frame."
)
STEREO_MISSED = (
    "No tag was near the center of the left half. Check that it is the left camera's. Aim at each"
    " tag for a second, and then circle its cluster."
)


class Decoder:
    """A subprocess that decodes videos. The thread that first uses it must outlive its use."""

    def __init__(self) -> None:
        self._process: FunctionProcess | None = None

    def run(self, function: str, path: Path, *arguments: object) -> Iterator[Any]:
        """Run a generator of `worker/clips.py` on a video, or raise VideoError."""
        self._process = self._process or FunctionProcess()
        time_s = 0.0
        try:
            for item in self._process.iterate(
                run_generator, function, path, arguments, MEMORY_BYTES, timeout_s=TIMEOUT_S
            ):
                time_s = item if isinstance(item, float) else time_s
                yield item
        except CRASHES as error:
            self.close()
            raise explain_crash(path, time_s) from error

    def open_video(self, path: Path, is_phone: bool) -> Video:
        """Read a video's metadata and checksum, or raise VideoError."""
        sha256 = hash_video(path)
        return Video(path, next(self.run("read_info", path, is_phone)), sha256)

    def close(self) -> None:
        """End the subprocess. The next video starts another."""
        if self._process is not None:
            self._process.close()
        self._process = None


@dataclass(frozen=True, slots=True)
class PassExtractor:
    """A reader that finds the passes in videos and extracts their views. Not thread-safe."""

    cache: Cache
    is_phone: bool
    calibration: Path | None
    tag_size_mm: float
    route: WalkRoute
    """With every cluster still to do."""
    on_progress: Callable[[Video, float], None]
    """Receives the time of each frame that is looked at. It may raise to stop the reading."""
    decoder: Decoder = field(default_factory=Decoder)

    def read(self, parts: Sequence[Video]) -> list[VideoContents]:
        """Find the passes in each file of one recording. A phone's recording has one file.

        Raises:
            InputError: If it shows a tag but does not fit the camera, or it crashes the decoder.
        """
        calibration = self.calibration and self.calibration.read_bytes()
        key = [video.sha256 for video in parts], calibration, self.tag_size_mm, self.route
        with suppress(msgspec.DecodeError):
            known = msgspec.json.decode(self.cache.get(key) or b"", type=list[VideoContents])
            names = (
                name
                for contents in known
                for found_pass in contents.passes
                for name in found_pass.names
            )
            if all(map(self.cache.has, names)):
                return known

        is_mirrored = self._find_any_tag(parts)
        if is_mirrored is None:
            part_contents = [VideoContents() for _ in parts]
        else:
            part_contents = (
                self._read_phone_video(parts[0])
                if self.is_phone
                else self._read_stereo_recording(parts)
            )
            for video, contents in zip(parts, part_contents, strict=True):
                is_idle = not any(
                    contents.passes or contents.flaws or contents.notes
                    for contents in part_contents
                )
                if is_idle or not contents.has_tag:
                    contents.notes += self._explain_no_pass(video, contents, is_mirrored)
                contents.notes += _explain_damage(video, contents)
        self.cache.put(key, msgspec.json.encode(part_contents))
        return part_contents

    def _find_any_tag(self, parts: Sequence[Video]) -> bool | None:
        """Return whether the first tag that some samples show is mirrored, or None if none does."""
        for video in parts:
            for is_upright, is_mirrored in self.decoder.run(
                "sample_tags", video.path, self.is_phone
            ):
                self.on_progress(video, 0.0)
                if is_upright or is_mirrored:
                    return bool(is_mirrored)
        return None

    def _read_phone_video(self, video: Video) -> list[VideoContents]:
        check_phone_frames(video.path, video.info)
        arguments = video.sha256, self.cache.objects, self.tag_size_mm
        for item in self.decoder.run("read_clip", video.path, *arguments):
            if isinstance(item, float):
                self.on_progress(video, item)
        return [item]

    def _read_stereo_recording(self, parts: Sequence[Video]) -> list[VideoContents]:
        """Find a stereo recording's passes by replaying it through the capture state machine."""
        for video in parts:
            check_stereo_frames(video.path, video.info, self.calibration)
        config = WorkerConfig(self.calibration, Settings(tag_size_mm=self.tag_size_mm))
        with closing(PreviewProcess(config)) as previews:
            player = _StereoPlayback(self, previews)
            part_contents = list(map(player.play, parts))
        passed = {found_pass.tag_id for contents in part_contents for found_pass in contents.passes}
        for contents, guides in zip(part_contents, player.guides, strict=True):
            for tag_id in sorted(guides.keys() - passed):
                why = NO_PASS_REASONS[guides[tag_id]]
                contents.notes.append(f"Tag {tag_id} has no loop, because it {why}.")
        return part_contents

    def _explain_no_pass(
        self, video: Video, contents: VideoContents, is_mirrored: bool
    ) -> list[str]:
        if is_mirrored and not contents.has_tag:  # A tag also shows through its card from behind.
            return [MIRRORED]
        if self.is_phone and (length_s := video.info.duration_s or contents.end_s) < MIN_LOOP_S:
            return [f"It lasts only {length_s:.1f} seconds. Film a loop in the normal video mode."]
        return [PHONE_MISSED if self.is_phone else STEREO_MISSED]


def _explain_damage(video: Video, contents: VideoContents) -> list[str]:
    duration_s = video.info.duration_s
    if duration_s is not None and duration_s - contents.end_s > MAX_SHORTFALL_S:
        return [
            f"The video breaks off after {contents.end_s:.0f} of its {duration_s:.0f} seconds. Copy"
            " it again and import it again to add the rest."
        ]
    if contents.is_damaged:
        return [
            "The video is damaged, and the damaged frames were left out. If a cluster is missing,"
            " copy the video again and import it again."
        ]
    if duration_s is None:
        return [
            f"The video was not closed properly, and ends after {contents.end_s:.0f} seconds. Check"
            " that no cluster is missing."
        ]
    return []


class _StereoPlayback:
    """One run of the walk's state machine through the parts of a stereo recording."""

    def __init__(self, reader: PassExtractor, previews: PreviewProcess) -> None:
        self.guides: list[dict[int, Guide]] = []
        """For each part, the last guide while the camera pointed at each tag."""
        self._reader = reader
        self._previews = previews
        self._machine: CaptureMachine | None = None
        self._tag_id: int | None = None
        self._passes: list[FoundPass] = []
        """Those of the part in which the last pass began."""
        self._last = PreviewResult()
        self._offset_s = 0.0

    def play(self, video: Video) -> VideoContents:
        """Replay the next file and return its passes. The last may continue in the next file."""
        contents = VideoContents()
        self.guides.append({})
        previews: dict[float, PreviewResult] = {}
        with RecordedCamera(video.path, video.start_on(None)) as camera:
            while (preview := camera.preview(0)) is not None:
                seen = self._previews.analyze(preview, None)
                if self._machine is None or not (previews or _is_continuous(self._last, seen)):
                    self._machine = self._start_machine()
                self._last = seen
                previews[preview.time_s] = seen
                self._reader.on_progress(video, preview.time_s)
                cue = self._machine.on_preview(seen, self._offset_s + preview.time_s)
                if cue and seen.aimed and cue.guide in NO_PASS_REASONS:
                    self.guides[-1][seen.aimed.id] = cue.guide
                self._execute(self._machine, camera, video, contents)
            contents.is_damaged = camera.is_damaged()
        contents.has_tag = any(preview.tags for preview in previews.values())
        contents.end_s = max(previews, default=0.0)
        self._offset_s += contents.end_s + 1 / PREVIEWS_PER_S
        contents.passes[:] = [
            _add_trajectory(found_pass, previews) for found_pass in contents.passes
        ]
        return contents

    def _start_machine(self) -> CaptureMachine:
        self._tag_id = None
        machine = CaptureMachine(self._reader.route)
        machine.on_camera_changed(is_ready=True)
        machine.set_live(True)
        return machine

    def _execute(
        self, machine: CaptureMachine, camera: RecordedCamera, video: Video, contents: VideoContents
    ) -> None:
        """Carry out the machine's orders after a preview."""
        route = self._reader.route
        for order in machine.pop_orders():
            match order:
                case TakePhoto(int(tag_id)):
                    if machine.role is PhotoRole.STARTS_PASS:
                        self._passes = contents.passes
                        self._passes.append(FoundPass(tag_id, (), is_complete=False))
                    frame = camera.capture(0)
                    name = self._reader.cache.save(frame.content, frame.suffix)
                    shot = Shot(name, name, frame.pixel_format, video.sha256, frame.time_s)
                    last = self._passes.pop()
                    machine.on_photo_finished(is_saved=True)
                    # The video may end before the pass does. A photo ends only a full pass.
                    is_complete = not machine.is_pass_incomplete
                    shots = *last.shots, shot
                    self._passes.append(replace(last, shots=shots, is_complete=is_complete))
                case MoveTo(tag_id):
                    self._tag_id = tag_id
                    machine.on_walk_changed(route, tag_id, FruitletList(), frozenset())
                case PassEnded(tag_id, is_complete=True):
                    # A recording gets no feedback, so take no more views of this cluster.
                    machine.on_walk_changed(route, tag_id, FruitletList(), frozenset([tag_id]))
        if machine.subject != self._tag_id:
            machine.on_walk_changed(route, self._tag_id, FruitletList(), frozenset())


def _is_continuous(before: PreviewResult, seen: PreviewResult) -> bool:
    """Return whether the first preview of a file may be the one after the last of another."""
    tag = before.aimed and seen.find_tag(before.aimed.id)
    if before.aimed is None or tag is None:
        return seen.motion is not None and seen.motion.parallax <= MAX_STEP_PARALLAX
    return measure_angle_deg(compute_bearing(before.aimed), compute_bearing(tag)) <= MAX_STEP_DEG


def _add_trajectory(found_pass: FoundPass, previews: dict[float, PreviewResult]) -> FoundPass:
    """Add the tag's image trajectory to a pass, from a second before it to a second after."""
    first_s = found_pass.shots[0].time_s - 1
    last_s = found_pass.shots[-1].time_s + 1
    tags = {
        t: seen.find_tag(found_pass.tag_id)
        for t, seen in previews.items()
        if first_s <= t <= last_s
    }
    return replace(
        found_pass, trail=tuple(make_trajectory_point(t, tag) for t, tag in tags.items() if tag)
    )
