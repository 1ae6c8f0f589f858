"""The codecs, orientations and dates of phones' files, and damaged recordings."""

import time
from collections.abc import Callable, Iterator
from datetime import date, datetime
from fractions import Fraction
from pathlib import Path

import av
import cv2
import numpy as np
import pytest
from av.stream import Disposition
from support.phones import encode, flag_rotation

from fieldcam.errors import VideoError
from fieldcam.formats.video import HLG, PQ, VideoReader
from fieldcam.formats.video_dates import APPLE_DATE, SAMSUNG_ZONE, find_recording_time
from fieldcam.types import ImageU8

PATCHES = [[(40, 90, 50), (200, 200, 200)], [(20, 20, 20), (120, 120, 120)]]
CHART = np.array(PATCHES, np.uint8).repeat(64, axis=0).repeat(96, axis=1)
"""Four patches in BGR order."""


def read_images(reader: VideoReader) -> list[tuple[float, ImageU8]]:
    return [(each.time_s, each.small[0]) for each in reader.iter_bursts(1)]


def assert_shows(path: Path, bgr: ImageU8) -> None:
    images = read_images(VideoReader(path, is_phone=True))
    assert len(images) == 3
    assert np.abs(images[0][1][..., ::-1] - bgr.astype(int)).mean() < 3


@pytest.mark.parametrize(
    ("name", "codec", "pixel_format"),
    [
        ("a.mp4", "libx264", "yuv420p"),
        ("a.flv", "libx264", "yuv420p"),
        ("a.mov", "libx265", "yuv420p10le"),
        ("a.mp4", "libsvtav1", "yuv420p"),
    ],
)
def test_codec_is_read(tmp_path: Path, name: str, codec: str, pixel_format: str) -> None:
    assert_shows(encode(tmp_path / name, [CHART] * 3, codec, pixel_format), CHART)


@pytest.mark.parametrize("quarter_turns", [1, 2, 3])
def test_phones_frames_are_turned_upright(tmp_path: Path, quarter_turns: int) -> None:
    flag_rotation(encode(tmp_path / "a.mp4", [np.rot90(CHART, quarter_turns)] * 3), quarter_turns)
    assert_shows(tmp_path / "a.mp4", CHART)


def test_pixels_that_are_not_square_are_made_so(tmp_path: Path) -> None:
    with av.open(tmp_path / "a.mp4", "w") as container:
        stream = container.add_stream("libx264", 30)
        stream.cctx.width, stream.cctx.height = 144, 108
        stream.cctx.sample_aspect_ratio = Fraction(4, 3)
        frame = av.VideoFrame.from_ndarray(np.zeros((108, 144, 3), np.uint8))
        frame.pts = 0
        container.mux([*stream.encode(frame), *stream.encode()])
    assert VideoReader(tmp_path / "a.mp4", is_phone=True).info.frame_px == (192, 108)


def test_4k_is_reduced_to_1080p(tmp_path: Path) -> None:
    large = np.asarray(cv2.resize(CHART, (3840, 2160)), np.uint8)
    reader = VideoReader(encode(tmp_path / "a.mp4", [large]), is_phone=True)
    assert reader.info.frame_px == (1920, 1080)


@pytest.mark.parametrize(("transfer", "gray", "white"), [(HLG, 0.38, 0.75), (PQ, 0.38, 0.58)])
def test_hdr_gets_the_usual_gray_and_white(
    tmp_path: Path, transfer: int, gray: float, white: float
) -> None:
    """The levels of a gray card and of white paper are those of ITU-R BT.2408."""
    levels = np.repeat([round(255 * gray), round(255 * white)], 64).astype(np.uint8)
    with av.open(tmp_path / "a.mov", "w") as container:
        options = {"x265-params": f"log-level=none:bframes=0:transfer={transfer}:colorprim=9"}
        stream = container.add_stream("libx265", 30, options)
        stream.cctx.width = stream.cctx.height = 128
        stream.cctx.pix_fmt = "yuv420p10le"
        frame = av.VideoFrame.from_ndarray(np.tile(levels[:, None, None], (1, 128, 3)))
        frame.pts = 0
        container.mux([*stream.encode(frame), *stream.encode()])
    ((_, image),) = read_images(VideoReader(tmp_path / "a.mov", is_phone=True))
    assert 100 < image[30, 30, 1] < 125 and 220 < image[100, 30, 1] < 245


def test_recordings_that_were_joined_lose_no_frame(tmp_path: Path) -> None:
    part = encode(tmp_path / "part.ts", [CHART] * 12).read_bytes()
    (tmp_path / "a.ts").write_bytes(2 * part)
    times_s = [time_s for time_s, _ in read_images(VideoReader(tmp_path / "a.ts"))]
    assert times_s == pytest.approx([k / 8 for k in range(24)])


def write_pan(path: Path, codec: str, damage: Callable[[bytes], bytes] = bytes) -> Path:
    """Write 32 frames that pan across a texture. `damage` changes the data of the eleventh."""
    noise = np.random.default_rng(0).integers(0, 256, (32, 80, 3), dtype=np.uint8)
    texture = np.asarray(cv2.resize(noise, (320, 128)), np.uint8)
    groups = "keyint=8:scenecut=0:open-gop=1:log-level=none"
    options = {"libx264": {"x264-params": groups}, "libx265": {"x265-params": groups}}
    with av.open(path, "w") as container:
        stream = container.add_stream(codec, 8, options.get(codec))
        stream.cctx.width = stream.cctx.height = 128
        stream.cctx.pix_fmt = "yuvj420p" if codec == "mjpeg" else "yuv420p"
        packets = []
        for index in range(32):
            image = texture[:, 5 * index : 5 * index + 128] // (1 + index % 2)
            frame = av.VideoFrame.from_ndarray(image)
            frame.pts = index
            packets += stream.encode(frame)
        for index, packet in enumerate([*packets, *stream.encode()]):
            copy = av.Packet(damage(bytes(packet)) if index == 10 else bytes(packet))
            for name in "stream", "time_base", "pts", "dts", "is_keyframe":
                setattr(copy, name, stream if name == "stream" else getattr(packet, name))
            container.mux(copy)
    return path


@pytest.mark.integration
@pytest.mark.parametrize(
    ("codec", "damage"),
    [
        ("mjpeg", lambda data: data[:1000] + data[1064:]),
        ("libx264", lambda data: data[:500] + bytes(64) + data[564:]),
        ("libx265", lambda data: data[:500] + bytes(64) + data[564:]),
        ("libx264", lambda data: data[:500]),
    ],
    ids=["lost bytes", "zeros in H.264", "zeros in HEVC", "lost end"],
)
def test_damaged_frames_are_left_out_and_reported(
    tmp_path: Path, codec: str, damage: Callable[[bytes], bytes]
) -> None:
    intact = VideoReader(write_pan(tmp_path / "intact.mov", codec))
    expected = dict(read_images(intact))
    assert len(expected) == 32 and not intact.is_damaged
    damaged = VideoReader(write_pan(tmp_path / "damaged.mov", codec, damage))
    images = dict(read_images(damaged))
    assert all(np.array_equal(image, expected[time_s]) for time_s, image in images.items())
    assert damaged.is_damaged and images.keys() >= {0, *list(expected)[-8:]}


def test_mp4_without_an_index_needs_a_repair_tool(tmp_path: Path) -> None:
    content = encode(tmp_path / "a.mp4", [CHART] * 12).read_bytes()
    (tmp_path / "a.mp4").write_bytes(content[: content.rindex(b"moov") - 4])
    with pytest.raises(VideoError, match="repair tool"):
        VideoReader(tmp_path / "a.mp4")


@pytest.fixture
def west_coast() -> Iterator[None]:
    if not hasattr(time, "tzset"):
        pytest.skip("This system cannot change its time zone.")
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("TZ", "PDT7")
        time.tzset()
        yield
    time.tzset()


UTC_TIME = {"creation_time": "2026-05-21T22:14:03.000000Z"}


@pytest.mark.usefixtures("west_coast")
@pytest.mark.parametrize(
    ("metadata", "name", "expected"),
    [
        (UTC_TIME | {APPLE_DATE: "2026-05-22T10:14:03+1200"}, "a.mov", "2026-05-22T10:14:03+12:00"),
        (UTC_TIME | {SAMSUNG_ZONE: "+1200"}, "a.mp4", "2026-05-22T10:14:03+12:00"),
        (UTC_TIME, "a.mp4", "2026-05-21T15:14:03-07:00"),
        (UTC_TIME, "VID_20260521_221403.mp4", "2026-05-21T22:14:03-07:00"),
        (UTC_TIME, "PXL_20260521_221403123.mp4", "2026-05-21T15:14:03-07:00"),
        (UTC_TIME, "Copy of PXL_20260521_221403123.mp4", "2026-05-21T15:14:03-07:00"),
        (UTC_TIME, "20260521_221403000_iOS.mp4", "2026-05-21T15:14:03-07:00"),
        (UTC_TIME, "export 2026-05-28 08-00-00.mp4", "2026-05-21T15:14:03-07:00"),
        ({}, "2026-05-21 09-14-03.mkv", "2026-05-21T09:14:03-07:00"),
        ({}, "walk 2026-05-21.mkv", "2026-05-21T12:00:00-07:00"),
        ({"creation_time": "1970-01-01T00:00:00Z"}, "20261399.mp4", None),
    ],
)
def test_local_time_comes_from_the_best_source(
    metadata: dict[str, str], name: str, expected: str | None
) -> None:
    found, _ = find_recording_time(metadata, name)
    assert (found and found.isoformat()) == expected


@pytest.mark.usefixtures("west_coast")
@pytest.mark.parametrize(
    ("clock", "is_named", "days"),
    [("0914", True, [21]), ("0130", True, [20]), ("0914", False, [21, 21]), ("1800", False, [21])],
)
def test_daylight_settles_whether_a_time_is_in_utc(
    clock: str, is_named: bool, days: list[int]
) -> None:
    metadata = {"creation_time": f"2026-05-21T{clock[:2]}:{clock[2:]}:00Z"}
    found = find_recording_time(metadata, f"clip_20260521_{clock}00.mp4" if is_named else "a.mp4")
    assert [each.day for each in found if each] == days


def test_apples_date_is_read_from_the_file(tmp_path: Path) -> None:
    metadata = UTC_TIME | {APPLE_DATE: "2026-05-22T10:14:03+1200"}
    options = {"movflags": "use_metadata_tags"}
    clip = encode(tmp_path / "a.mov", [CHART], metadata=metadata, options=options)
    recorded_at = VideoReader(clip).info.recorded_at
    assert isinstance(recorded_at, datetime) and recorded_at.date() == date(2026, 5, 22)


def test_a_title_that_is_not_utf8_does_not_hide_the_date(tmp_path: Path) -> None:
    metadata = {"title": "Sud-Hang", APPLE_DATE: "2026-05-22T10:14:03+1200"}
    options = {"movflags": "use_metadata_tags"}
    clip = encode(tmp_path / "a.mov", [CHART], metadata=metadata, options=options)
    content = clip.read_bytes()
    assert b"Sud-Hang" in content
    clip.write_bytes(content.replace(b"Sud-Hang", "Süd-Hang".encode("latin-1")))
    assert VideoReader(clip, is_phone=True).info.recorded_at.date() == date(2026, 5, 22)


@pytest.mark.parametrize("key_every", [4, 1000])
def test_samples_cover_the_whole_video_however_rare_its_key_frames(
    tmp_path: Path, key_every: int
) -> None:
    with av.open(tmp_path / "a.mp4", "w") as container:
        stream = container.add_stream("libx264", 8, {"g": str(key_every), "sc_threshold": "0"})
        stream.cctx.width = stream.cctx.height = 64
        for index in range(80):
            frame = av.VideoFrame.from_ndarray(np.full((64, 64, 3), 3 * index, np.uint8))
            frame.pts = index
            container.mux(stream.encode(frame))
        container.mux(stream.encode())
    samples = VideoReader(tmp_path / "a.mp4", is_phone=True, sample_s=1).iter_samples(1, 1)
    assert [each.mean() / 24 for each in samples] == pytest.approx(range(10), abs=0.2)


def test_cover_picture_is_not_taken_for_the_video(tmp_path: Path) -> None:
    path = tmp_path / "a.mp4"
    with av.open(encode(tmp_path / "plain.mp4", [CHART] * 3)) as plain, av.open(path, "w") as out:
        video = out.add_stream_from_template(plain.streams.video[0])
        cover = out.add_stream("mjpeg")
        cover.cctx.width = cover.cctx.height = 16
        cover.cctx.pix_fmt = "yuvj420p"
        cover.disposition = Disposition.attached_pic
        out.mux(cover.encode(av.VideoFrame(16, 16, "yuvj420p")))
        for packet in filter(lambda each: each.size, plain.demux()):
            packet.stream = video
            out.mux(packet)
    # The metadata goes before the track, which makes the picture the first stream.
    content = path.read_bytes()
    track, metadata = (content.rindex(box) - 4 for box in (b"trak", b"udta"))
    path.write_bytes(content[:track] + content[metadata:] + content[track:metadata])
    assert_shows(path, CHART)
