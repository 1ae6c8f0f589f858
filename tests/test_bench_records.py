"""`make bench` fails for a figure that is over a third worse than its record."""

import pytest
from benchmarks.records import RECORDED_PACE_S, RECORDS, report


@pytest.mark.parametrize("name", RECORDS)
def test_figure_passes_up_to_a_third_above_its_record(name: str) -> None:
    recorded = RECORDS[name].value
    assert report({name: 1.3 * recorded}, RECORDED_PACE_S)
    assert not report({name: 1.35 * recorded, "unrecorded": 1e9}, RECORDED_PACE_S)


def test_slower_computer_may_take_longer_but_not_more_memory() -> None:
    twice = {name: 2 * each.value for name, each in RECORDS.items()}
    time, memory = "last view to verdict", "peak memory of all processes"
    assert report({time: twice[time]}, 2 * RECORDED_PACE_S)
    assert not report({memory: twice[memory]}, 2 * RECORDED_PACE_S)
