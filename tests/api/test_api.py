"""The public API, its doctests, the example scripts and the README's Python example."""

import doctest
import json
import re
import runpy
import subprocess
import sys
from collections.abc import Callable
from contextlib import chdir
from datetime import date, datetime, timedelta
from pathlib import Path
from shutil import copytree
from typing import Any

import numpy as np
import pytest
from support.cli import Capture, run
from support.recordings import WalkedDemo
from support.walks.grown import grown_field

import fieldcam
from fieldcam.api import clusters, data_folders, forecasts, pairs
from fieldcam.formats.images import read_image
from fieldcam.vision.pipeline import Pipeline

ROOT = Path(__file__).parents[2]
PAIR = ("left.png", "right.png", "camera.yml")


@pytest.fixture(scope="module", autouse=True)
def fresh_networks() -> None:
    """Override the per-test fixture, so that this module loads the networks only once."""
    pairs._loaded_pipeline.clear()  # noqa: SLF001


@pytest.fixture(scope="module")
def sample_folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("samples")
    (folder / "season").mkdir()  # This keeps the script from measuring it, which takes seconds.
    with chdir(folder):
        runpy.run_path(str(ROOT / "examples" / "make_sample_data.py"))
    return folder


@pytest.fixture(scope="module")
def sample_season(sample_folder: Path, walked_demo: WalkedDemo) -> None:
    """Fill the sample folder's season."""
    copytree(walked_demo.folder, sample_folder / "season", dirs_exist_ok=True)


@pytest.fixture
def samples(sample_folder: Path, monkeypatch: pytest.MonkeyPatch, own_folders: None) -> Path:
    """The sample folder as the working directory."""
    monkeypatch.chdir(sample_folder)
    monkeypatch.setenv("MPLBACKEND", "agg")
    return sample_folder


def test_importing_the_package_loads_no_large_library() -> None:
    script = "import sys, fieldcam; assert 'size' in dir(fieldcam); print(*sys.modules)"
    done = subprocess.run(
        [sys.executable, "-c", script], capture_output=True, text=True, check=True
    )
    assert not {"numpy", "cv2", "scipy", "onnxruntime", "textual"} & set(done.stdout.split())


def test_every_public_name_resolves() -> None:
    assert all(callable(getattr(fieldcam, name)) for name in fieldcam.__all__)
    assert not hasattr(fieldcam, "no_such_name")


@pytest.mark.usefixtures("samples", "sample_season")
@pytest.mark.integration
def test_doctests() -> None:
    for module in pairs, clusters, forecasts, data_folders:
        failed, attempted = doctest.testmod(module)
        assert failed == 0 and attempted > 0


@pytest.mark.parametrize(
    ("script", "printed"),
    [
        ("size_pair", "Fruitlet"),
        ("scan_cluster", "3 views"),
        ("forecast_from_calipers", "fruit/tree"),
        ("season_data_frame", "2026-05-25"),
    ],
)
@pytest.mark.usefixtures("samples", "sample_season")
@pytest.mark.integration
def test_example_script(capsys: Capture, script: str, printed: str) -> None:
    runpy.run_path(str(ROOT / "examples" / f"{script}.py"))
    assert printed in capsys.readouterr().out


@pytest.mark.integration
@pytest.mark.usefixtures("samples")
def test_paper_example_has_the_sizes_of_the_paper_method_and_a_forecast() -> None:
    names = runpy.run_path(str(ROOT / "examples/paper_pipeline.py"))
    expected = fieldcam.size(*PAIR, method="paper").analysis
    assert expected.tag is not None
    ((first,), _) = names["views"][expected.tag.id].values()
    sizes_mm = [fruit.diameter_mm for fruit in expected.target]
    assert sizes_mm and [fruit.diameter_mm for fruit in first.result.target] == sizes_mm
    # The fastest of the demo's fruitlets grow by about 0.7 mm/day.
    assert 0.3 < names["forecast"].reference.rate_mm_per_day < 0.8
    assert (names["forecast"].clusters, round(names["forecast"].set_pct)) == (2, 100)


@pytest.mark.integration
@pytest.mark.usefixtures("samples", "sample_season")
@pytest.mark.parametrize("page", ["README.md", "docs/reference/python-api.md"])
def test_example_in_the_docs(capsys: Capture, page: str) -> None:
    (code,) = re.findall(r"```python\n(.*?)```", (ROOT / page).read_text("utf-8"), re.DOTALL)
    exec(code, {})
    printed = capsys.readouterr().out
    assert printed.startswith("accept") and "<Forecast" in printed


@pytest.mark.integration
@pytest.mark.usefixtures("samples")
def test_paths_arrays_and_the_command_give_the_same_sizes(
    capsys: Capture, monkeypatch: pytest.MonkeyPatch
) -> None:
    left, right, calibration = PAIR
    from_paths = fieldcam.size(*PAIR)
    monkeypatch.delattr(Pipeline, "from_models")  # The networks must not be loaded again.
    from_arrays = fieldcam.size(read_image(Path(left)), read_image(Path(right)), calibration)
    printed = run(capsys, "size", left, right, "--calibration", calibration, "--json")[1]
    documents = [from_paths.to_dict(), from_arrays.to_dict(), json.loads(printed)]
    first, *others = (each | {"timing_ms": None} for each in documents)
    assert others == [first, first]
    assert len(from_paths.to_records()) == len(from_paths.fruitlets) > 0
    assert "<img" in from_paths._repr_html_()


@pytest.mark.integration
@pytest.mark.usefixtures("samples")
def test_points_match_the_command(capsys: Capture) -> None:
    plain = fieldcam.size(*PAIR)
    fruit, tag = max(plain.analysis.target, key=lambda f: f.visible_fraction), plain.analysis.tag
    assert tag is not None and "points" not in plain.to_dict()
    result = fieldcam.size(*PAIR, points=np.array([fruit.center_px, tag.center_px]))
    on_fruit, on_tag = result.fruitlets_at_points
    assert on_fruit is not None and on_fruit.flags == ("manual",) and on_tag is None
    options = [f"--point={x},{y}" for x, y in result.points_px]
    printed = run(capsys, "size", *PAIR[:2], "--calibration", PAIR[2], "--json", *options)[1]
    assert json.loads(printed)["fruitlets"] == result.to_dict()["fruitlets"]
    assert [each["fruitlet"] for each in json.loads(printed)["points"]] == [on_fruit.id, None]


@pytest.mark.integration
@pytest.mark.usefixtures("samples")
def test_spans_match_the_command_and_the_outline(capsys: Capture) -> None:
    fruit = max(fieldcam.size(*PAIR).analysis.target, key=lambda f: f.visible_fraction)
    assert fruit.outline is not None
    span = fruit.outline.points_px(4)[1::2].ravel().tolist()
    result = fieldcam.size(*PAIR, spans=[span])
    (spanned,) = result.fruitlets_at_spans
    assert spanned is not None and (spanned.id, spanned.flags) == (fruit.id, ("manual",))
    assert spanned.diameter_mm == pytest.approx(fruit.diameter_mm, rel=0.02)
    command = "size", *PAIR[:2], "--calibration", PAIR[2], "--json", "--span"
    printed = json.loads(run(capsys, *command, ",".join(map(str, span)))[1])
    assert printed["fruitlets"] == result.to_dict()["fruitlets"]
    assert printed["spans"] == [{"span_px": span, "fruitlet": fruit.id}]
    for invalid in ("1,2", "1,2,3,x", "700,500,1440,500"):
        assert run(capsys, *command, invalid)[0] == 2


@pytest.mark.integration
@pytest.mark.usefixtures("samples")
@pytest.mark.parametrize(
    "points", [(700, 500), [(1, 2, 3)], "700,500", 7, [(float("nan"), 1)], [(1440, 5)], [(5, -1)]]
)
def test_invalid_points_are_input_errors(points: Any) -> None:
    with pytest.raises(fieldcam.InputError):
        fieldcam.size(*PAIR, points=points)


@pytest.mark.usefixtures("samples", "sample_season")
@pytest.mark.integration
def test_flags_and_callbacks_of_the_wrong_type_are_input_errors() -> None:
    text: Any = "False"
    with pytest.raises(fieldcam.InputError):
        fieldcam.size(*PAIR, untagged=text)
    with fieldcam.open("season") as data, pytest.raises(fieldcam.InputError):
        data.block().forecast(progress=text)


@pytest.mark.integration
@pytest.mark.usefixtures("samples")
def test_forecasts_match_the_command(capsys: Capture, tmp_path: Path) -> None:
    table = fieldcam.read_calipers("gala.csv").forecast(bloom_clusters=70, target=110, sprayed=[])
    options = ("--calipers", "gala.csv", "--bloom-clusters", 70, "--target", 110, "--json")
    assert table.to_dict() == json.loads(run(capsys, "forecast", *options, "--sprayed", "none")[1])
    folder = grown_field(tmp_path / "field")
    with fieldcam.open(folder) as data:
        block = data.block("North")
        stored = block.forecast()
    assert stored.to_dict() == json.loads(run(capsys, "--data", folder, "forecast", "--json")[1])
    assert "THIN AGAIN" in table._repr_html_()
    assert "NO RECOMMENDATION" in stored._repr_html_()
    with pytest.raises(fieldcam.InputError, match="closed"):
        block.forecast()


@pytest.mark.usefixtures("samples")
def test_dates_and_numbers_may_have_any_usual_type() -> None:
    calipers = fieldcam.read_calipers(Path("gala.csv"))
    first, last = map(date.fromisoformat, Path("gala.csv").read_text().split()[0].split(",")[-2:])
    forecast = calipers.forecast(
        bloom_clusters=float(np.int64(70)),
        target=10,
        start=first,
        end=datetime(last.year, last.month, last.day, 9),
        sprayed=str(first - timedelta(days=1)),
    )
    document = forecast.to_dict()
    assert (document["days"], document["recommendation"]["cause"]) == (4, "spray_pending")


def size_with(**changes: object) -> object:
    arguments: dict[str, Any] = dict(zip(("left", "right", "calibration"), PAIR, strict=True))
    return fieldcam.size(**arguments | changes)


def forecast_with(**arguments: Any) -> object:
    return fieldcam.read_calipers("gala.csv").forecast(**arguments)


@pytest.mark.parametrize(
    ("call", "named"),
    [
        (lambda: size_with(left=None), "left"),
        (lambda: size_with(left="absent.png"), "absent.png"),
        (lambda: size_with(left=np.zeros((8, 8, 3))), "float64"),
        (lambda: size_with(right=np.zeros((8, 8, 4), np.uint8)), r"\(8, 8, 4\)"),
        (lambda: size_with(right=np.zeros((8, 9), np.uint8)), "9 x 8"),
        (lambda: size_with(calibration={}), "calibration"),
        (lambda: size_with(stereo="best"), "sgbm"),
        (lambda: size_with(tag=1.5), "tag"),
        (lambda: size_with(tag=1, untagged=True), "untagged"),
        (lambda: size_with(tag_size_mm=float("nan")), "tag_size_mm"),
        (lambda: fieldcam.read_calipers("gala.csv", blank="gone"), "unmeasured"),
        (lambda: forecast_with(bloom_clusters=-1), "bloom_clusters"),
        (lambda: forecast_with(target="110"), "target"),
        (lambda: forecast_with(start="May"), "start"),
        (lambda: forecast_with(per_cm2=6), "trunk"),
        (lambda: fieldcam.open("absent"), "absent"),
    ],
)
@pytest.mark.usefixtures("samples")
def test_bad_arguments_are_named(call: Callable[[], object], named: str) -> None:
    with pytest.raises(fieldcam.FieldcamError, match=named):
        call()
