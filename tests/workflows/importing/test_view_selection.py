"""The subprocess that decodes all videos of an import."""

from contextlib import closing
from pathlib import Path

import numpy as np
import psutil
import pytest
from support.recordings import write_video

from fieldcam.workflows.importing.view_selection import Decoder

pytestmark = pytest.mark.integration


def test_decoder_lets_go_of_each_video_before_the_next(tmp_path: Path) -> None:
    frames = np.zeros((3, 48, 64, 3), np.uint8)
    paths = [write_video(tmp_path / f"{index}.avi", frames) for index in range(6)]
    others = set(psutil.Process().children(recursive=True))
    with closing(Decoder()) as decoder:
        for path in paths:
            decoder.open_video(path, is_phone=True)
        children = set(psutil.Process().children(recursive=True)) - others
        still_open = {Path(each.path) for child in children for each in child.open_files()}
    assert still_open.isdisjoint(paths[:-1])
