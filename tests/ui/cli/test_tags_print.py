"""Printed tags decode correctly, are upright and have the requested size."""

import json
from pathlib import Path

import numpy as np
import pytest
from pypdfium2 import PdfDocument
from support.pdf import POINTS_PER_MM, render_pages

from fieldcam.errors import ExitCode, InputError
from fieldcam.report.printables import (
    MARGIN_MM,
    RULER_HEIGHT_MM,
    Paper,
    SheetLayout,
    make_tag_sheets,
)
from fieldcam.types import TAG_SIZE_MM, Floats, TagPose
from fieldcam.ui.cli import main
from fieldcam.vision.tags import detect_tags

PX_PER_MM = 6


def sides_px(tag: TagPose) -> Floats:
    corners = np.array(tag.corners_px)
    return np.asarray(np.hypot(*(corners - np.roll(corners, 1, axis=0)).T))


@pytest.mark.integration
@pytest.mark.parametrize(
    ("paper", "size_mm"), [(Paper.A4, TAG_SIZE_MM), (Paper.LETTER, 20.0), (Paper.A4, 100.0)]
)
def test_every_tag_decodes_at_its_size(paper: Paper, size_mm: float) -> None:
    layout = SheetLayout(paper, size_mm)
    count = layout.per_page + 1
    document = make_tag_sheets(dict.fromkeys(range(40, 40 + count), ""), layout)
    found = [tag for page in render_pages(document, PX_PER_MM) for tag in detect_tags(page)]
    assert sorted(tag.id for tag in found) == list(range(40, 40 + count))
    for tag in found:
        np.testing.assert_allclose(sides_px(tag) / PX_PER_MM, size_mm, atol=0.25)
        turned = np.array(tag.corners_px) - tag.center_px
        assert [(x > 0, y > 0) for x, y in turned] == [
            (False, True), (True, True), (True, False), (False, False)
        ]  # fmt: skip


def test_numbers_are_below_their_tags() -> None:
    document = make_tag_sheets(dict.fromkeys((7, 8, 9), ""), SheetLayout(Paper.A4, TAG_SIZE_MM))
    tags = detect_tags(*render_pages(document, PX_PER_MM))
    assert {tag.id for tag in tags} == {7, 8, 9}
    text = PdfDocument(document)[0].get_textpage()
    for tag in tags:
        x_mm, from_top_mm = np.array(tag.center_px) / PX_PER_MM
        edge_mm = Paper.A4.value[1] - from_top_mm - TAG_SIZE_MM / 2
        below_mm = np.array([x_mm - 2, edge_mm - TAG_SIZE_MM / 2, x_mm + 2, edge_mm])
        assert text.get_text_bounded(*below_mm * POINTS_PER_MM).strip() == str(tag.id)


def test_tags_are_within_margins_and_have_white_border() -> None:
    for paper, size_mm in ((Paper.A4, TAG_SIZE_MM), (Paper.LETTER, 5.0), (Paper.LETTER, 127.0)):
        layout = SheetLayout(paper, size_mm)
        columns, _ = layout.grid
        for place in range(layout.per_page):
            x_mm, y_mm = layout.corner_mm(place)
            assert x_mm >= MARGIN_MM and y_mm >= MARGIN_MM + RULER_HEIGHT_MM - 1e-9
            assert x_mm + layout.card_mm[0] <= paper.value[0] - MARGIN_MM + 1e-9
        assert columns >= 1
        assert layout.card_mm[0] == pytest.approx(size_mm * 12 / 8)


def test_the_ruler_is_100_mm_long() -> None:
    document = make_tag_sheets({0: ""}, SheetLayout(Paper.LETTER, TAG_SIZE_MM))
    (page,) = render_pages(document, px_per_mm=10)
    is_dark = page[-round(10 * (MARGIN_MM + 6))] < 200
    ticks_mm = np.flatnonzero(is_dark[1:] & ~is_dark[:-1]) / 10
    np.testing.assert_allclose(ticks_mm, MARGIN_MM + np.arange(101), atol=0.25)
    assert b"/PrintScaling /None" in document


@pytest.mark.parametrize("size_mm", [1.0, 4.9, 150.0, 1e9])
def test_size_too_large_for_paper_is_rejected(size_mm: float) -> None:
    with pytest.raises(InputError, match="cannot be printed"):
        make_tag_sheets(dict.fromkeys(range(1), ""), SheetLayout(Paper.A4, size_mm))


@pytest.mark.parametrize("command", [("tags-print",), ("calibrate", "--print-board")])
def test_default_sheet_fits_both_papers(tmp_path: Path, command: tuple[str, ...]) -> None:
    out = tmp_path / "sheet.pdf"
    assert main([*command, str(out)]) == ExitCode.OK
    size_mm = np.array(PdfDocument(out.read_bytes()).get_page_size(0)) / POINTS_PER_MM
    assert (size_mm < np.minimum(Paper.A4.value, Paper.LETTER.value) + 0.01).all()


def test_command_reports_the_written_file(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    out = tmp_path / "tags.pdf"
    options = ["--first", "17", "--count", "25", "--paper", "letter"]
    assert main(["tags-print", str(out), *options, "--json"]) == ExitCode.OK
    document = json.loads(capsys.readouterr().out)
    assert document == {
        "file": str(out),
        "first": 17,
        "last": 41,
        "tag_size_mm": TAG_SIZE_MM,
        "paper": "letter",
        "pages": 2,
        "tags_per_page": 16,
    }
    assert len(PdfDocument(out.read_bytes())) == 2
    assert main(["tags-print", str(out)]) == ExitCode.OK
    assert "tags 0-69" in capsys.readouterr().out


@pytest.mark.parametrize(
    "argv",
    [
        [],
        ["out.png"],
        ["nowhere/out.pdf"],
        ["out.pdf", "--first", "587"],
        ["out.pdf", "--first", "580", "--count", "8"],
        ["out.pdf", "--count", "0"],
        ["out.pdf", "--tag-size-mm", "-3"],
        ["out.pdf", "--tag-size-mm", "300"],
        ["out.pdf", "--paper", "a9"],
    ],
    ids=" ".join,
)
def test_wrong_usage_gives_one_line_error(
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
    argv: list[str],
) -> None:
    monkeypatch.chdir(tmp_path)
    assert main(["tags-print", *argv]) == ExitCode.BAD_INPUT
    out, err = capsys.readouterr()
    errors = [line for line in err.splitlines() if not line.startswith("Warning: ")]
    assert out == "" and len(errors) == 1
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize(
    ("caption", "printed"), [("Łąka Třešeň", "Łąka Třešeň"), ("Сад 2", "Сад 2"), ("东 3", "? 3")]
)
def test_caption_keeps_the_letters_that_the_font_has(caption: str, printed: str) -> None:
    document = make_tag_sheets({7: caption}, SheetLayout(Paper.A4, TAG_SIZE_MM, caption_mm=3.5))
    assert printed in PdfDocument(document)[0].get_textpage().get_text_range()


@pytest.mark.parametrize(("tree", "is_told"), [("東1", True), ("Żółta 1", False)])
def test_letters_that_cannot_be_printed_are_reported(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], tree: str, is_told: bool
) -> None:
    route = tmp_path / "route.csv"
    route.write_text(f"tree,tag\n{tree},1\n", encoding="utf-8")
    options = ["--block", "North", "--data", str(tmp_path / "data")]
    assert main(["route", "import", str(route), *options]) == ExitCode.OK
    assert main(["tags-print", str(tmp_path / "tags.pdf"), *options]) == ExitCode.OK
    assert ("lacks some letters" in capsys.readouterr().err) == is_told
