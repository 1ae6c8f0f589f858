"""`fieldcam reprocess` reports which results are active, and can be reverted."""

import json
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import pytest
from support.cli import Capture, assert_one_line_error, run
from support.walks.reanalyzed import SMALLER_MM, calibrated_field, threads

from fieldcam.errors import ExitCode
from fieldcam.types.state import WorkerConfig
from fieldcam.worker.batch import Pool


@pytest.fixture
def field(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    @contextmanager
    def pool_of_threads(setup: WorkerConfig, size: int, log: Path) -> Iterator[Pool]:
        with ThreadPoolExecutor(size) as executor:
            yield threads(executor)

    monkeypatch.setattr("fieldcam.worker.batch.local_pool", pool_of_threads)
    return calibrated_field(tmp_path / "field")


def smallest_mm(capsys: Capture, field: Path) -> float:
    """Return the smallest first-day diameter in the forecast."""
    code, out, _ = run(capsys, "forecast", "--data", field, "--json")
    assert code == ExitCode.OK
    sizes_mm = (fruitlet["sizes_mm"].get("2026-05-21") for fruitlet in json.loads(out)["fruitlets"])
    return float(min(filter(None, sizes_mm)))


@pytest.mark.integration
def test_forecast_changes_only_after_activation(capsys: Capture, field: Path) -> None:
    before = smallest_mm(capsys, field)
    code, out, _ = run(capsys, "reprocess", "--data", field, "--workers", 2)
    assert code == ExitCode.OK
    assert out.startswith("4 photos: 4 analyzed now, 0 earlier, 0 failed.\n")
    assert "results are stored but inactive, so growth and the screens are unchanged. Run" in out
    (sized,) = [line.split()[2:] for line in out.splitlines() if "fruitlets sized" in line]
    assert sized == ["16", "12"]
    assert "4 fruitlet lists would change." in out and "4 to 3" in out
    assert "by hand is missing from the new result:" in out
    assert smallest_mm(capsys, field) == before

    code, out, _ = run(capsys, "reprocess", "--data", field, "--use")
    assert out.startswith("4 photos: 0 analyzed now, 4 earlier, 0 failed.\n")
    assert "The new results are now active for growth and all screens." in out
    assert smallest_mm(capsys, field) == pytest.approx(before - SMALLER_MM)

    _, out, _ = run(capsys, "reprocess", "--data", field)
    assert out.startswith("4 photos: 0 analyzed now, 4 earlier, 0 failed.\n")
    assert (
        "These results are already" in out and "new results are stored but inactive, so" not in out
    )

    code, out, _ = run(capsys, "reprocess", "--data", field, "--back")
    assert "The original results from walks and imports are active again" in out
    assert smallest_mm(capsys, field) == before
    _, out, _ = run(capsys, "reprocess", "--data", field, "--back")
    assert out == "The original results from walks and imports are already active.\n"


@pytest.mark.integration
def test_json_matches_text(capsys: Capture, field: Path) -> None:
    _, out, _ = run(capsys, "reprocess", "--data", field, "--block", "North", "--json")
    found = json.loads(out)
    assert (found["captures"], found["analyzed"], found["problems"]) == (4, 4, [])
    assert (found["before"]["sized"], found["after"]["sized"]) == (16, 12)
    assert (found["in_use"], found["changed"], len(found["unmatched"])) == (False, 0, 4)
    proposed = found["lists"]
    sizes = [(len(each["before"]["sizes_mm"]), len(each["after"]["sizes_mm"])) for each in proposed]
    assert sizes == [(4, 3)] * 4
    _, out, _ = run(capsys, "reprocess", "--data", field, "--use", "--json")
    found = json.loads(out)
    assert (found["in_use"], found["changed"], len(found["unmatched"])) == (True, 4, 4)
    assert found["lists"] == proposed
    _, out, _ = run(capsys, "reprocess", "--data", field, "--back", "--json")
    assert json.loads(out) == {
        "changed": 4,
        "unmatched": [],
    }


@pytest.mark.integration
@pytest.mark.parametrize(
    ("options", "code"),
    [
        (("--models", "nowhere"), ExitCode.BAD_INPUT),
        (("--block", "South"), ExitCode.BAD_INPUT),
        (("--use", "--back"), ExitCode.BAD_INPUT),
        (("--workers", "0"), ExitCode.BAD_INPUT),
    ],
)
def test_unknown_names_give_one_line_error(
    capsys: Capture, field: Path, options: tuple[str, ...], code: ExitCode
) -> None:
    assert_one_line_error(*run(capsys, "reprocess", "--data", field, *options), code)


def test_data_folder_must_exist(capsys: Capture, tmp_path: Path) -> None:
    found = run(capsys, "reprocess", "--data", tmp_path / "none")
    assert_one_line_error(*found, ExitCode.STORAGE)
    assert not (tmp_path / "none").exists()
