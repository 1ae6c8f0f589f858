"""What strangers send to the server is told in a file, not on the operator's terminal."""

import logging
from contextlib import suppress
from logging.handlers import RotatingFileHandler
from pathlib import Path

MAX_LOG_BYTES = 1 << 20
_LIBRARY_LOGGERS = ("aiohttp", "asyncio", "textual")


def redirect_logs(data: Path) -> None:
    """Send library logs to the data folder's serve.log, or discard them if it is unwritable.

    This keeps requests from strangers off the operator's terminal.
    """
    handler: logging.Handler = logging.NullHandler()
    with suppress(OSError):
        if data.is_dir():
            (data / "logs").mkdir(exist_ok=True)
            file = data / "logs" / "serve.log"
            handler = RotatingFileHandler(file, maxBytes=MAX_LOG_BYTES, backupCount=1)
            handler.setFormatter(logging.Formatter("%(asctime)s %(name)s %(message)s"))
    for name in _LIBRARY_LOGGERS:
        logger = logging.getLogger(name)
        logger.addHandler(handler)
        logger.propagate = False
