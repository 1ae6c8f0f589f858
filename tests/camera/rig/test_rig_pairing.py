"""Pairing of left and right frames, and the clock fit that it relies on."""

import random
from collections.abc import Sequence
from dataclasses import replace
from datetime import UTC, datetime

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from fieldcam.camera.rig.pairing import PAIRINGS, FramePair, SideFrame, to_raw_pair
from fieldcam.camera.rig.settings import StereoLayout
from fieldcam.camera.usb3vision.bootstrap import ClockSample, fit_clock
from fieldcam.errors import PairMismatchError, UnsupportedCameraError
from fieldcam.types import ImageU8, PixelFormat

SECOND_NS = 1_000_000_000
PERIOD_NS = 33_000_000
HOST_EPOCH_NS = 5_000 * SECOND_NS


def half(
    block_id: int,
    host_time_ns: int | None = None,
    *,
    shape: tuple[int, ...] = (4, 8),
    pixel_format: PixelFormat = PixelFormat.BAYER_RG8,
) -> SideFrame:
    return SideFrame(np.zeros(shape, np.uint8), pixel_format, block_id, 10 * block_id, host_time_ns)


class Twin:
    """A triggered camera with its own clock."""

    def __init__(self, offset_ns: int, drift: float) -> None:
        self.offset_ns, self.drift = offset_ns, drift

    def time_ns(self, host_ns: int) -> int:
        elapsed_ns = host_ns - HOST_EPOCH_NS
        return self.offset_ns + elapsed_ns + round(elapsed_ns * self.drift)

    def sample(self, host_ns: int, chance: random.Random) -> ClockSample:
        """Return a clock sample latched at a random moment during the request."""
        before, after = chance.randrange(1, 2_000_000), chance.randrange(1, 2_000_000)
        center_ns, spread_ns = host_ns + (after - before) // 2, (after + before) // 2
        return ClockSample(self.time_ns(host_ns), center_ns, spread_ns)

    def samples(self, count: int, chance: random.Random) -> list[ClockSample]:
        return [self.sample(HOST_EPOCH_NS + s * SECOND_NS, chance) for s in range(count)]


twins = st.builds(Twin, st.integers(0, 2**62), st.floats(-1e-4, 1e-4))
chances = st.randoms(use_true_random=False)


@given(twins, twins, st.integers(0, 600), st.integers(-3, 3), chances)
def test_frames_are_paired_by_timestamp_not_block_id(
    left: Twin, right: Twin, trigger: int, apart: int, chance: random.Random
) -> None:
    halves = []
    for twin, ordinal in ((left, trigger), (right, trigger + apart)):
        at_ns = twin.time_ns(HOST_EPOCH_NS + ordinal * PERIOD_NS)
        clock = fit_clock(twin.samples(20, chance))
        halves.append([half(chance.randrange(9), clock.to_host_ns(at_ns))])
    pair = PAIRINGS[StereoLayout.TWO_DEVICES]().pair(halves)
    assert (pair is not None) == (apart == 0)


def test_without_a_clock_block_ids_realign_after_a_loss() -> None:
    pairing = PAIRINGS[StereoLayout.TWO_DEVICES]()

    def paired(left: int, right: int) -> bool:
        return pairing.pair([[half(left, 5)], [half(right)]]) is not None

    assert [paired(5, 9), paired(6, 10), paired(7, 10), paired(8, 12)] == [True, True, False, True]
    pairing.restart()
    assert paired(9, 12)


@given(twins, twins, st.integers(5, 600), st.integers(-3, 3))
def test_without_a_latch_timestamps_check_a_photo_after_previews(
    left: Twin, right: Twin, trigger: int, apart: int
) -> None:
    def expose(twin: Twin, ordinal: int, block_id: int) -> list[SideFrame]:
        time_ns = twin.time_ns(HOST_EPOCH_NS + ordinal * PERIOD_NS)
        return [replace(half(block_id), device_time_ns=time_ns)]

    pairing = PAIRINGS[StereoLayout.TWO_DEVICES]()
    assert pairing.pair([expose(left, 1, 1), expose(right, 1, 1)]) is not None
    pairing.forget_block_ids()
    pair = pairing.pair([expose(left, trigger, 9), expose(right, trigger + apart, 2)])
    assert (pair is not None) == (apart == 0)


@pytest.mark.parametrize("first", [0, 1])
@pytest.mark.parametrize(
    ("received", "expected"),
    [
        ([(0, 1), (2, 3)], [0, 2]),
        ([(0, 1), (3, 4), (5, 6), (7, 8)], [0, None, 4, 6]),
        ([(0, 1), (2, 4), (5, 6)], [0, None, 4]),
        ([(0, 1), (3, 5), (6, 7)], [0, None, 6]),
    ],
    ids=["whole", "a left one lost", "a right one lost", "two lost"],
)
def test_alternating_blocks_pair_only_with_their_neighbor(
    first: int, received: Sequence[tuple[int, int]], expected: list[int | None]
) -> None:
    pairing = PAIRINGS[StereoLayout.ALTERNATING]()
    pairs = [pairing.pair([[half(first + place) for place in places]]) for places in received]
    found = [None if pair is None else pair.left.block_id - first for pair in pairs]
    assert found == expected
    assert all(p is None or p.right.block_id == p.left.block_id + 1 for p in pairs)


@given(twins, chances, st.integers(1, 30), st.integers(0, 600))
def test_fitted_clock_gives_host_time_within_milliseconds(
    twin: Twin, chance: random.Random, count: int, later_s: int
) -> None:
    at_ns = HOST_EPOCH_NS + (count - 1) * SECOND_NS
    clock = fit_clock(twin.samples(count, chance))
    assert abs(clock.to_host_ns(twin.time_ns(at_ns)) - at_ns) < 5_000_000
    later_ns = at_ns + later_s * SECOND_NS
    error_ns = abs(clock.to_host_ns(twin.time_ns(later_ns)) - later_ns)
    assert error_ns < 5_000_000 + later_s * 3e-4 * 1e9


def test_observed_drift_is_kept() -> None:
    drift = 5e-5
    samples = [ClockSample(s * 10**9, round(s * 10**9 * (1 + drift)), 20_000) for s in range(21)]
    at_ns = fit_clock(samples).to_host_ns(600 * 10**9)
    assert abs(at_ns - 600 * 10**9 * (1 + drift)) < 1_000_000


def test_close_samples_do_not_estimate_drift() -> None:
    samples = [ClockSample(0, 0, 1_000_000), ClockSample(10**9, 10**9 + 900_000, 1_000_000)]
    assert abs(fit_clock(samples).to_host_ns(600 * 10**9) - 600 * 10**9) < 1_000_000


def test_slow_latch_has_low_weight() -> None:
    sure = [ClockSample(10**9 * s, 7 + 10**9 * s, 50_000) for s in range(5)]
    slow = ClockSample(5 * 10**9, 7 + 5 * 10**9 + 40_000_000, 40_000_000)
    at_ns = fit_clock([*sure, slow]).to_host_ns(5 * 10**9)
    assert abs(at_ns - 5 * 10**9 - 7) < 100_000


@pytest.mark.parametrize(
    ("layout", "axis", "shape"),
    [(StereoLayout.SIDE_BY_SIDE, 1, (6, 8)), (StereoLayout.STACKED, 0, (8, 6))],
)
def test_side_by_side_image_is_split_without_a_copy(
    layout: StereoLayout, axis: int, shape: tuple[int, int]
) -> None:
    image: ImageU8 = np.arange(48, dtype=np.uint8).reshape(shape)
    both = PAIRINGS[layout]().pair([[SideFrame(image, PixelFormat.BAYER_RG8, 3, 99, None)]])
    assert both is not None
    joined = np.concatenate((both.left.image, both.right.image), axis)
    np.testing.assert_array_equal(joined, image)
    assert both.left.image.shape == both.right.image.shape
    assert np.shares_memory(both.right.image, image)
    assert (both.right.block_id, both.right.device_time_ns) == (3, 99)


@pytest.mark.parametrize(
    ("width", "pixel_format", "fits"),
    [
        (8, PixelFormat.BAYER_RG8, True),
        (6, PixelFormat.BAYER_RG8, False),
        (6, PixelFormat.MONO8, True),
        (7, PixelFormat.MONO8, False),
    ],
)
def test_image_is_split_only_if_halves_have_the_same_phase(
    width: int, pixel_format: PixelFormat, fits: bool
) -> None:
    received = [[half(0, shape=(4, width), pixel_format=pixel_format)]]
    pairing = PAIRINGS[StereoLayout.SIDE_BY_SIDE]()
    if fits:
        assert pairing.pair(received) is not None
    else:
        with pytest.raises(UnsupportedCameraError, match="split into a stereo pair"):
            pairing.pair(received)


def test_pair_converts_to_the_stored_type() -> None:
    pair = FramePair(half(1), half(2))
    raw = to_raw_pair(pair, datetime.now(UTC), ("A", "B"), 4)
    assert raw.left is pair.left.image
    assert (raw.left_timestamp_ns, raw.right_timestamp_ns) == (10, 20)
    assert (raw.left_serial, raw.right_serial, raw.trigger_ordinal) == ("A", "B", 4)
    assert raw.pixel_format is PixelFormat.BAYER_RG8


@pytest.mark.parametrize("other", [half(0, shape=(4, 9)), half(0, pixel_format=PixelFormat.MONO8)])
def test_mismatched_frames_are_not_a_pair(other: SideFrame) -> None:
    with pytest.raises(PairMismatchError):
        to_raw_pair(FramePair(half(0), other), datetime.now(UTC), ("A", "B"), 0)
