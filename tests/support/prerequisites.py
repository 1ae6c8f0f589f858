"""Skipping tests whose prerequisites a fresh machine does not have."""

import os
from typing import NoReturn

import pytest


def skip_unless_required(reason: str) -> NoReturn:
    """Skip the current test, or fail it if `FIELDCAM_REQUIRE_PREREQUISITES` is set.

    `.ci/run` sets the variable after it has installed everything. The generic `CI` variable is not
    used, because other people's CI services set it too.
    """
    if os.environ.get("FIELDCAM_REQUIRE_PREREQUISITES"):
        pytest.fail(reason)
    pytest.skip(reason)
