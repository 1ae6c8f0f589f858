"""A phone's clip is read alike however few of its photos fit the memory."""

from pathlib import Path

import pytest
from support.recordings import read_frames, write_video

from fieldcam.storage.store.folder import Objects
from fieldcam.types import TAG_SIZE_MM
from fieldcam.types.videos import VideoContents
from fieldcam.worker import clips


@pytest.mark.integration
def test_photos_that_wait_on_the_disk_give_the_same_views(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    lefts = (each[:, :1440].copy() for each in read_frames(first=8, count=36))
    video = write_video(tmp_path / "clip.avi", lefts)
    *_, in_memory = clips.read_clip(video, "", Objects(tmp_path), TAG_SIZE_MM)
    monkeypatch.setattr(clips, "MAX_HELD_BYTES", 5 << 20)
    *_, on_disk = clips.read_clip(video, "", Objects(tmp_path), TAG_SIZE_MM)
    assert isinstance(in_memory, VideoContents) and len(in_memory.passes[0].shots) > 3
    assert on_disk == in_memory
