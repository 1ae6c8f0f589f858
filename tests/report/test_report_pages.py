"""Report layout: no clipping on a phone, and no orphaned headings in print."""

import re
import shutil
import subprocess
from pathlib import Path

import pytest
from support.evaluated_block import FOUND, render_comparison
from support.factories.blocks import Measuring, measured_block

from export.evaluate.paper.page import render_evaluation_page
from export.simulator.plan import BlockPlan
from fieldcam.growth.crop import CropPlan
from fieldcam.growth.report import compute_growth_report
from fieldcam.report.growth_page import render_forecast_page
from fieldcam.report.page import bullet_list, element, figure, section, table
from fieldcam.report.summary import summarize_forecast
from fieldcam.types import SizeSource

PHONE_PX = 390
CHROMIUM = shutil.which("chromium") or ""
MEASURED = """<script>
onload = () => {
  const page = document.querySelector("iframe").contentDocument;
  const cut = [...page.querySelectorAll("body *")].filter(each =>
    each.scrollWidth > each.clientWidth + 1 && getComputedStyle(each).overflowX == "auto"
    || each.getBoundingClientRect().right > %d + 1);
  document.title = "cut: " + cut.map(each => each.outerHTML.slice(0, 60)).join(" | ");
}
</script>"""


def growth() -> str:
    record = measured_block(BlockPlan.plan(5, 12), Measuring(SizeSource.CALIPERS, (0, 4, 8)), 1)
    return render_forecast_page(summarize_forecast(compute_growth_report(record)))


def browsed(page: Path, *options: str) -> str:
    command = [CHROMIUM, "--headless", "--no-sandbox", "--disable-gpu", *options, page.as_uri()]
    return subprocess.run(command, capture_output=True, text=True, check=True, timeout=60).stdout


def test_headings_are_not_orphaned() -> None:
    rows = table(["a", "b", "c", "d"], [["1", "2", "3", "4"]], "<<<<")
    drawn = figure(element("svg", ""), "says")
    for first, kept in ((drawn, True), (element("p", "it"), True), (rows, False)):
        made = section("Sizes", first, bullet_list(["more"]))
        start, _, rest = made.partition("</div>\n")
        assert ("<h2>Sizes</h2>" in start, first in start) == (True, kept)
        assert "more" in rest


def test_wide_tables_label_each_cell_on_a_phone() -> None:
    wide = table(["a", "b", "c", "<d>"], [["1", "2", "3", "4"]], "<<<>")
    assert 'class="wide folding"' in wide
    assert '<td class="number" data-name="&lt;d&gt;">4</td>' in wide
    assert "folding" not in table(["", ""], [["1", "2"]], "<>")


@pytest.mark.integration
def test_fruit_fates_use_consistent_terms() -> None:
    for page in (growth(), render_comparison(), render_evaluation_page([FOUND])):
        phrase = re.sub(r"<style>.*</style>", "", page, flags=re.DOTALL)
        assert not re.search(r"persist|abscis(?!sion\))", phrase, re.IGNORECASE)


@pytest.mark.browser
@pytest.mark.parametrize("name", ["growth", "comparison", "evaluation"])
def test_nothing_is_clipped_on_a_phone(tmp_path: Path, name: str) -> None:
    if name == "growth":
        page = growth()
    elif name == "comparison":
        page = render_comparison()
    else:
        page = render_evaluation_page([FOUND])
    (tmp_path / "page.html").write_text(page, encoding="utf-8")
    frame = tmp_path / "frame.html"
    frame.write_text(
        f'<iframe src="page.html" width="{PHONE_PX}" height="4000"></iframe>{MEASURED % PHONE_PX}'
    )
    text = browsed(frame, "--allow-file-access-from-files", "--dump-dom")
    assert re.search(r"<title>(.*)</title>", text, re.DOTALL)
    assert "<title>cut: </title>" in text


@pytest.mark.browser
def test_the_forecast_of_fifty_clusters_prints_on_one_page(tmp_path: Path) -> None:
    record = measured_block(BlockPlan.plan(5, 50), Measuring(SizeSource.CAMERA, (0, 4, 8)), 1)
    found = compute_growth_report(record, plan=CropPlan(70, 100, 14))
    page, printed = tmp_path / "page.html", tmp_path / "page.pdf"
    page.write_text(
        render_forecast_page(summarize_forecast(found, simulated=True)),
        encoding="utf-8",
    )
    browsed(page, f"--print-to-pdf={printed}")
    assert re.findall(rb"/Count (\d+)", printed.read_bytes()) == [b"1"]
