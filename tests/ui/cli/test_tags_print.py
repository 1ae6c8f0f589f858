"""Printed tags decode correctly, are upright and have the requested size."""

import json
import re
from pathlib import Path

import numpy as np
import pytest

from fieldcam.errors import ExitCode, InputError
from fieldcam.report.printables import (
    MARGIN_MM,
    POINTS_PER_MM,
    RULER_HEIGHT_MM,
    Paper,
    PaperSheet,
    Rectangle,
    SheetLayout,
    encode_pdf,
    make_tag_sheets,
)
from fieldcam.types import TAG_SIZE_MM, Floats, ImageU8, TagPose
from fieldcam.ui.cli import main
from fieldcam.vision.tags import detect_tags

PX_PER_MM = 6
RECTANGLE = re.compile(rb"([\d.]+) ([\d.]+) ([\d.]+) ([\d.]+) re\n")


def rasterize(rectangles: list[Rectangle], paper: Paper) -> ImageU8:
    """Rasterize the rectangles as a printer with PX_PER_MM would."""
    width, height = (round(side * PX_PER_MM) for side in paper.value)
    image = np.full((height, width), 255, np.uint8)
    for box in rectangles:
        x0, x1 = box.x_mm * PX_PER_MM, (box.x_mm + box.width_mm) * PX_PER_MM
        y0, y1 = box.y_mm * PX_PER_MM, (box.y_mm + box.height_mm) * PX_PER_MM
        image[round(height - y1) : round(height - y0), round(x0) : round(x1)] = 0
    return image


def pages(document: bytes) -> list[list[Rectangle]]:
    """Return the rectangles on each page of a PDF."""
    streams = re.findall(rb"stream\n(.*?)\nendstream", document, re.DOTALL)
    return [[Rectangle(*map(float, found)) for found in RECTANGLE.findall(s)] for s in streams]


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
    document = encode_pdf(make_tag_sheets(dict.fromkeys(range(40, 40 + count), ""), layout), paper)
    found = [tag for page in pages(document) for tag in detect_tags(rasterize(page, paper))]
    assert sorted(tag.id for tag in found) == list(range(40, 40 + count))
    for tag in found:
        np.testing.assert_allclose(sides_px(tag) / PX_PER_MM, size_mm, atol=0.25)
        turned = np.array(tag.corners_px) - tag.center_px
        assert [(x > 0, y > 0) for x, y in turned] == [
            (False, True), (True, True), (True, False), (False, False)
        ]  # fmt: skip


def test_numbers_are_below_their_tags() -> None:
    layout = SheetLayout(Paper.A4, TAG_SIZE_MM)
    (sheet,) = make_tag_sheets(dict.fromkeys(range(7, 7 + 3), ""), layout)
    image = rasterize(list(sheet.rectangles), Paper.A4)
    labels = {line.text: line for line in sheet.texts if line.height_mm == 4.0}
    tags = detect_tags(image)
    assert {tag.id for tag in tags} == {7, 8, 9}
    for tag in tags:
        label = labels[str(tag.id)]
        x_mm, from_top_mm = (np.array(tag.center_px) + 0.5) / PX_PER_MM
        below_mm = (Paper.A4.value[1] - from_top_mm) - label.y_mm
        assert label.x_mm == pytest.approx(x_mm, abs=2)
        assert TAG_SIZE_MM / 2 < below_mm - label.height_mm < TAG_SIZE_MM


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
    (sheet,) = make_tag_sheets(dict.fromkeys(range(1), ""), SheetLayout(Paper.LETTER, TAG_SIZE_MM))
    low = [box for box in sheet.rectangles if box.y_mm < MARGIN_MM + RULER_HEIGHT_MM / 2]
    ticks = sorted(box.x_mm + box.width_mm / 2 for box in low if box.width_mm < 1)
    np.testing.assert_allclose(ticks, MARGIN_MM + np.arange(101))
    (line,) = [box for box in low if box.width_mm >= 1]
    assert (line.x_mm, line.width_mm) == (MARGIN_MM, 100)
    shown = {text.text for text in sheet.texts}
    assert {"0", "50", "100"} <= shown


@pytest.mark.parametrize("paper", list(Paper))
def test_pdf_has_valid_cross_reference_table(paper: Paper) -> None:
    layout = SheetLayout(paper, TAG_SIZE_MM)
    document = encode_pdf(
        make_tag_sheets(dict.fromkeys(range(2 * layout.per_page + 1), ""), layout), paper
    )
    assert document.startswith(b"%PDF-1.4\n") and document.endswith(b"%%EOF\n")
    assert document.count(b"/Type /Page ") == 3 and b"/Count 3 " in document
    assert b"/PrintScaling /None" in document
    boxes = re.findall(rb"/MediaBox \[0 0 ([\d.]+) ([\d.]+)\]", document)
    assert len(boxes) == 3
    for box in boxes:
        np.testing.assert_allclose([float(v) / POINTS_PER_MM for v in box], paper.value, atol=1e-3)
    table = int(document.split(b"startxref\n")[1].split()[0])
    lines = document[table:].split(b"\n")
    assert lines[0] == b"xref"
    size = int(lines[1].split()[1])
    for number, line in enumerate(lines[3 : 2 + size], 1):
        assert len(line) == 19 and line.endswith(b" 00000 n ")
        assert document[int(line[:10]) :].startswith(b"%d 0 obj\n" % number)
    for length, stream in re.findall(
        rb"/Length (\d+) >>\nstream\n(.*?)\nendstream", document, re.DOTALL
    ):
        assert int(length) == len(stream)


@pytest.mark.parametrize(("cards", "crosses"), [(1, 4), (3, 8), (4, 10), (5, 12), (12, 20)])
def test_cut_marks_are_only_at_cards(cards: int, crosses: int) -> None:
    layout = SheetLayout(Paper.A4, TAG_SIZE_MM)
    assert layout.grid[0] == 4
    (sheet,) = make_tag_sheets(dict.fromkeys(range(cards), ""), layout)
    centers = {
        (round(box.x_mm + box.width_mm / 2, 3), round(box.y_mm + box.height_mm / 2, 3))
        for box in sheet.rectangles
        if 3.0 in (box.width_mm, box.height_mm)
    }
    width, height = layout.card_mm
    corners = {
        (round(x_mm + across * width, 3), round(y_mm + up * height, 3))
        for x_mm, y_mm in map(layout.corner_mm, range(cards))
        for across in (0, 1)
        for up in (0, 1)
    }
    assert centers == corners and len(centers) == crosses


def test_text_cannot_break_out_of_its_string() -> None:
    from fieldcam.report.printables import Text

    sheet = PaperSheet((), (Text(1, 1, 3, "a) Tj (b\\"),))
    assert rb"(a\) Tj \(b\\) Tj ET" in encode_pdf([sheet], Paper.A4)


@pytest.mark.parametrize("size_mm", [1.0, 4.9, 150.0, 1e9])
def test_size_too_large_for_paper_is_rejected(size_mm: float) -> None:
    with pytest.raises(InputError, match="cannot be printed"):
        make_tag_sheets(dict.fromkeys(range(1), ""), SheetLayout(Paper.A4, size_mm))


@pytest.mark.parametrize("command", [("tags-print",), ("calibrate", "--print-board")])
def test_default_sheet_fits_both_papers(tmp_path: Path, command: tuple[str, ...]) -> None:
    out = tmp_path / "sheet.pdf"
    assert main([*command, str(out)]) == ExitCode.OK
    box = re.search(rb"/MediaBox \[0 0 ([\d.]+) ([\d.]+)\]", out.read_bytes())
    assert box is not None
    size_mm = np.array([float(side) for side in box.groups()]) / POINTS_PER_MM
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
        "tags_per_page": 20,
    }
    assert out.read_bytes().startswith(b"%PDF-1.4")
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
