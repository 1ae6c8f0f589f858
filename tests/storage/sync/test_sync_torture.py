"""A short version of the sync test in `make test-torture`."""

import pytest
from hypothesis import settings
from hypothesis.stateful import run_state_machine_as_test
from torture.sync_faults import SyncMachine

pytestmark = pytest.mark.integration


def test_sync_loses_nothing() -> None:
    few = settings(max_examples=3, stateful_step_count=10, deadline=None, derandomize=True)
    run_state_machine_as_test(SyncMachine, settings=few)
