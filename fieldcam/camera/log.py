"""The log of all camera drivers: their settings, their condition and their errors."""

import logging
from collections.abc import Iterator
from contextlib import contextmanager
from logging.handlers import RotatingFileHandler
from pathlib import Path

FILE_NAME = "camera.log"
LOGGER_NAME = "fieldcam.camera"
MAX_LOG_BYTES = 1 << 20


class _QuietHandler(RotatingFileHandler):
    """A handler that does not print errors, such as a full disk, over the UI."""

    def handleError(self, record: logging.LogRecord) -> None:  # noqa: N802
        """Ignore the error, since a lost log line is harmless."""


@contextmanager
def camera_log(folder: Path) -> Iterator[None]:
    """Log what the drivers report to a rotating `camera.log` in a folder."""
    folder.mkdir(parents=True, exist_ok=True)
    handler = _QuietHandler(folder / FILE_NAME, maxBytes=MAX_LOG_BYTES, backupCount=1, delay=True)
    handler.setFormatter(logging.Formatter("%(asctime)s %(levelname)s %(message)s"))
    logger = logging.getLogger(LOGGER_NAME)
    level = logger.level
    logger.propagate = False
    logger.setLevel(logging.INFO)
    logger.addHandler(handler)
    try:
        yield
    finally:
        logger.removeHandler(handler)
        logger.setLevel(level)
        logger.propagate = True
        handler.close()
