"""The entry point of the subprocess that decodes imported videos.

The subprocess imports the module of the function that it is asked to run, so this one is small.
"""

import gc
from collections.abc import Iterator
from pathlib import Path

from fieldcam._util import system


def run_generator(
    name: str, path: Path, arguments: tuple[object, ...], memory_bytes: int
) -> Iterator[object]:
    """Limit this process's memory, and run the generator `name` of `clips.py` on a video."""
    system.limit_resources(memory_bytes)
    # PyAV's objects refer to each other, so only the collector frees the last video's 200 MB of
    # frames. It counts objects and not bytes, and may not run before the limit is reached.
    gc.collect()
    from fieldcam.worker import clips  # The parent must not load PyAV.

    yield from getattr(clips, name)(path, *arguments)
