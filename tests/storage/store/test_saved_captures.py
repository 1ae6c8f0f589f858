"""A pair that was reported as saved is on disk, complete and unchanged."""

from dataclasses import fields, replace
from datetime import timedelta
from pathlib import Path

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st
from support.walks.stored import START, raw_pair, save

from fieldcam.errors import ImageReadError, StorageError
from fieldcam.formats.images_raw import decode_raw, encode_raw
from fieldcam.storage.store.captures import load_raw
from fieldcam.storage.store.folder import LOG_NAME, open_data_folder, resolve_data_path
from fieldcam.storage.store.store import open_store
from fieldcam.types import DataKind, ImageU8, PixelFormat, RawPair


@pytest.mark.parametrize(
    ("shape", "pixel_format"),
    [((6, 8), PixelFormat.BAYER_RG8), ((6, 8, 3), PixelFormat.RGB8)],
)
def test_saved_pair_round_trips(
    tmp_path: Path, shape: tuple[int, ...], pixel_format: PixelFormat
) -> None:
    taken_at = START + timedelta(milliseconds=250)
    raw = replace(raw_pair(shape=shape), taken_at=taken_at, pixel_format=pixel_format)
    with open_store(tmp_path, DataKind.FIELD) as store:
        back = load_raw(save(store, raw))
    for field in fields(RawPair):
        np.testing.assert_array_equal(getattr(back, field.name), getattr(raw, field.name))


def test_identical_images_are_deduplicated(tmp_path: Path) -> None:
    with open_store(tmp_path, DataKind.FIELD) as store:
        first, second = save(store, raw_pair()), save(store, raw_pair())
    assert first.left == second.left
    assert first.key != second.key
    assert len(list((tmp_path / "objects").rglob("*.pgm"))) == 2


def test_simulated_and_real_captures_do_not_mix(tmp_path: Path) -> None:
    field, demo = tmp_path / "field", tmp_path / "demo"
    with open_store(field, DataKind.FIELD) as store, pytest.raises(StorageError):
        save(store, raw_pair(simulated=True))
    with pytest.raises(StorageError):
        open_store(field, DataKind.SIMULATED)
    with open_store(demo, DataKind.SIMULATED) as store, pytest.raises(StorageError):
        save(store, raw_pair())


def test_event_is_written_after_the_images(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    written: list[tuple[str, int]] = []
    rename = Path.replace

    with open_store(tmp_path, DataKind.FIELD) as store:

        def remember(self: Path, target: Path) -> Path:
            known = (tmp_path / LOG_NAME).read_text().count("Captured")
            written.append((target.suffix, known))
            return rename(self, target)

        monkeypatch.setattr(Path, "replace", remember)
        save(store, raw_pair())
    assert written == [(".pgm", 0), (".pgm", 0)]


@pytest.mark.parametrize("text", ["", "{}", "[]", '{"kind": "other"}'])
def test_a_corrupt_marker_is_rejected(tmp_path: Path, text: str) -> None:
    (tmp_path / "fieldcam-data.json").write_text(text)
    with pytest.raises(StorageError):
        open_data_folder(tmp_path, DataKind.FIELD)


def test_data_folder_location(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "xdg"))
    monkeypatch.delenv("FIELDCAM_DATA", raising=False)
    assert resolve_data_path(None) == tmp_path / "xdg/fieldcam"
    assert resolve_data_path(None, DataKind.SIMULATED) == tmp_path / "xdg/fieldcam-demo"
    monkeypatch.setenv("FIELDCAM_DATA", str(tmp_path / "row"))
    assert resolve_data_path(None) == tmp_path / "row"
    assert resolve_data_path(None, DataKind.SIMULATED) == tmp_path / "row-demo"
    assert resolve_data_path(tmp_path / "option") == tmp_path / "option"


def test_missing_capture_files_raise_a_storage_error(tmp_path: Path) -> None:
    with open_store(tmp_path, DataKind.FIELD) as store:
        saved = save(store, raw_pair())
    saved.right.unlink()
    with pytest.raises(StorageError):
        load_raw(saved)


@given(
    st.tuples(st.integers(1, 9), st.integers(1, 9), st.booleans()),
    st.integers(0, 2**32 - 1),
)
def test_raw_images_round_trip(size: tuple[int, int, bool], seed: int) -> None:
    height, width, color = size
    shape = (height, width, 3) if color else (height, width)
    image: ImageU8 = np.random.default_rng(seed).integers(0, 256, shape).astype(np.uint8)
    np.testing.assert_array_equal(decode_raw(encode_raw(image), "image"), image)


@given(st.binary(max_size=40), st.integers(0, 60))
def test_fuzz_raw_images_decode_or_give_clean_error(noise: bytes, cut: int) -> None:
    whole = encode_raw(np.zeros((5, 7), np.uint8))
    for content in (noise, whole[:cut] + noise[:1], b"P5\n" + noise):
        try:
            image = decode_raw(content, "image")
        except ImageReadError as error:
            assert "image" in error.message
        else:
            assert image.dtype == np.uint8


def test_a_corrupt_copy_is_not_read(tmp_path: Path) -> None:
    with open_store(tmp_path, DataKind.FIELD) as store:
        saved = save(store, raw_pair())
        content = bytearray(saved.right.read_bytes())
        content[-1] ^= 1
        saved.right.write_bytes(content)
        with pytest.raises(ImageReadError, match="right image of this photo is corrupted"):
            load_raw(saved)
        save(store, raw_pair())
        load_raw(saved)
