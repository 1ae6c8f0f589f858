"""Tables as people keep them give the same record as the clean table, or a message."""

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from datetime import date
from functools import partial
from pathlib import Path
from random import Random

import pytest
from openpyxl import Workbook

from fieldcam.errors import InputError
from fieldcam.formats.spreadsheets.calipers import CaliperTable, read_calipers
from fieldcam.formats.spreadsheets.ledger import Omission
from fieldcam.formats.spreadsheets.routes import read_route

FIRST, SECOND = date(2026, 5, 14), date(2026, 5, 18)
Size = float | str
Series = list[tuple[int, tuple[Size, ...]]]
"""Each fruitlet's cluster, and its size or state on each visit."""


def grow_fruitlets(seed: int = 0) -> Series:
    """Return 40 clusters in which the king comes first, and the laterals in no order."""
    random = Random(seed)
    series: Series = []
    for cluster in range(1, 41):
        for place in range(random.randint(3, 6)):
            first_mm = random.gauss(7.2 if place else 8.8, 0.7)
            growth_mm = random.gauss(3.2, 0.6) if random.random() < 0.4 else random.gauss(0.4, 0.3)
            later: Size = "fallen" if random.random() < 0.1 else round(first_mm + growth_mm, 1)
            series.append((cluster, (round(first_mm, 1), later)))
    return series


SERIES = grow_fruitlets()


def get_tree(cluster: int) -> int:
    return (cluster - 1) // 8 + 1


def list_sizes(series: Series, cluster: int, visit: int) -> list[Size]:
    return [sizes[visit] for tag, sizes in series if tag == cluster]


def make_form() -> list[list[object]]:
    """Return a form's rows, header first, with one for each cluster and visit."""
    rows: list[list[object]] = [["Date", "Tree", "Cluster", "King", "L1", "L2", "L3", "L4", "L5"]]
    for visit, day in enumerate((FIRST, SECOND)):
        for cluster in range(1, 41):
            sizes = [*list_sizes(SERIES, cluster, visit), "", "", ""][:6]
            rows.append([day, get_tree(cluster), cluster, *sizes])
    return rows


def read(folder: Path, rows: Iterable[Sequence[object]], **roles: str) -> CaliperTable:
    path = folder / "gala.csv"
    path.write_text("\n".join(";".join(map(str, row)) for row in rows), encoding="utf-8")
    return read_calipers(path, roles={part.replace("_", " "): k for part, k in roles.items()})


def list_series(table: CaliperTable) -> Series:
    """Return the fruitlets that were read, in an order that does not depend on their names."""
    series = (
        (fruit.tag_id, tuple(seen.diameter_mm or str(seen.presence) for _, seen in fruit.seen_on))
        for fruit in table.record.fruitlets
    )
    return sorted(series, key=str)


def assert_is_clean(table: CaliperTable) -> None:
    assert table.record.visits == (FIRST, SECOND)
    assert list_series(table) == sorted(SERIES, key=str)
    assert table.stated.alternatives == ()


@pytest.mark.parametrize(
    "written",
    [
        "2026/05/{} 9:03:11 AM EST",
        "2026/05/{} 11:53:11 PM NZDT",
        "2026/05/{} 9:03:11 vorm. MESZ",
        "2026/05/{} 9:03:11 a.\N{NO-BREAK SPACE}m. GMT\N{MINUS SIGN}5",
        "5/{}/2026 21:03 Pacific Daylight Time",
        "May {}, 2026 at 9:03 PM CDT",
        "2026-05-{} 21:03:11 America/New_York",
        "2026-05-{}T21:03:11-05:00[America/Chicago]",
        "Thu May {} 2026 21:03:11 GMT-0400 (Eastern Daylight Time)",
        "Thu May {} 21:03:11 EDT 2026",
    ],
)
def test_time_with_any_zone_is_on_the_day_as_written(tmp_path: Path, written: str) -> None:
    header, *rows = make_form()
    stamped = [[written.replace("{}", str(day)[-2:]), *rest] for day, *rest in rows]
    assert_is_clean(read(tmp_path, [["Timestamp", *header[1:]], *stamped]))


@pytest.mark.parametrize(
    ("written", "expected"),
    [
        ("A1,A1,a1,A2,A 2,A2,Tree 3,3", "A1,A1,A1,A2,A2,A2,3,3"),
        ("A1,a1,A1,A-02,A2", "A1,A1,A1,A2,A2"),
        ("T1,1,#1,tree no. 2,2", "1,1,1,2,2"),
        ("2-1,2.1,Row 2 Tree 1", "2-1,2-1,2-1"),
        ("1-11,11-1,111,S1,T1,1,1+", "1-11,11-1,111,S1,T1,1,1+"),
    ],
)
def test_route_has_one_tree_for_similar_spellings(
    tmp_path: Path, written: str, expected: str
) -> None:
    lines = [f"{tree},{tag}" for tag, tree in enumerate(written.split(","))]
    (tmp_path / "route.csv").write_text("\n".join(["tree,tag", *lines]))
    route = read_route(tmp_path / "route.csv")
    assert ",".join(stop.tree for stop in route.stops) == expected
    assert bool(route.notes) == (written != expected)


def test_tree_that_is_spelled_differently_on_each_visit_keeps_its_clusters(tmp_path: Path) -> None:
    header, *rows = make_form()
    spelled = [[day, f"Tree {tree}" if day == SECOND else tree, *rest] for day, tree, *rest in rows]
    table = read(tmp_path, [header, *spelled])
    assert_is_clean(table)
    assert set(table.record.tree_of.values()) == set("12345")


def make_wide(series: Series = SERIES) -> list[list[object]]:
    """Return the rows, header first, of a table with a column for each visit and no names."""
    rows = ([get_tree(cluster), cluster, *sizes] for cluster, sizes in series)
    return [["Tree", "Cluster", FIRST, SECOND], *map(list[object], rows)]


def make_numbered() -> list[list[object]]:
    header, *rows = make_wide()
    numbered = [[*row[:2], number, *row[2:]] for number, row in enumerate(rows, start=1)]
    return [[*header[:2], "Fruit", *header[2:]], *numbered]


@pytest.mark.parametrize(
    "footer",
    [
        ["Total;;170;1237.3;1449.4"],
        ["Total;40;170;1237.3;1449.4"],
        ["Grand total:;40;;1237.3;1449.4", "Checked by Ann"],
        ["Average;20.5;3;7.6;9.1", "MIN;1;1;5.5;5.9", "Max;40;6;10.2;13.9"],
    ],
)
def test_summary_with_numbers_of_clusters_is_left_out(tmp_path: Path, footer: list[str]) -> None:
    assert_is_clean(read(tmp_path, [*make_numbered(), *([line] for line in footer)]))


def test_summaries_are_left_out_wherever_they_are_labeled(tmp_path: Path) -> None:
    header, *rows = make_form()
    rows.insert(8, [FIRST, "Tree 1 mean", 8, 8.8, 7.1, 7.3, 7.2, 7.0, 7.4])
    rows.insert(41, ["Count", 5, 40, 40, 40, 40, 31, 19, 8])
    assert_is_clean(read(tmp_path, [header, *rows]))
    margin = [["", *row] for row in make_form()]
    assert_is_clean(read(tmp_path, [*margin, ["Total", 2, 5, 40, 80, 80, 80, 62, 38, 16]]))


def test_tree_with_the_name_of_a_summary_is_read(tmp_path: Path) -> None:
    rows = [["Max" if tree == 5 else tree, *rest] for tree, *rest in make_numbered()]
    assert_is_clean(read(tmp_path, rows))
    first = next(k for k, row in enumerate(rows) if row[0] == "Max")
    merged = [["", *rest] for _, *rest in rows[first + 1 :]]
    assert_is_clean(read(tmp_path, [*rows[: first + 1], *merged]))


def make_late_form(heading: str, stamp: str = "Timestamp") -> list[list[object]]:
    """Return a form whose second visit was submitted three days after the date in it."""
    header, *rows = make_form()
    late = {FIRST: "5/14/2026 19:04:11", SECOND: "5/21/2026 19:04:11"}
    stamped = ([late[FIRST if row[0] == FIRST else SECOND], *row] for row in rows)
    return [[stamp, heading, *header[1:]], *stamped]


@pytest.mark.parametrize(
    "heading",
    [
        "Date of measurement",
        "Measured on",
        "Sampling date (mm/dd/yyyy)",
        "When were the fruitlets measured?",
        "survey_date",
        "Today's date",
    ],
)
@pytest.mark.parametrize("stamp", ["Timestamp", "Completion time", "Date entered", "today"])
def test_date_of_the_visit_beats_that_of_the_entry(
    tmp_path: Path, heading: str, stamp: str
) -> None:
    assert_is_clean(read(tmp_path, make_late_form(heading, stamp)))


@pytest.mark.parametrize("stamp", ["Timestamp", "Date"])
def test_unknown_column_with_other_dates_needs_a_role(tmp_path: Path, stamp: str) -> None:
    rows = make_late_form("Messtag", stamp)
    with pytest.raises(InputError, match="line 42: column Messtag has '2026-05-18', but column"):
        read(tmp_path, rows)
    assert read(tmp_path, rows, column_Messtag="ignore").record.visits[1] == date(2026, 5, 21)
    ignored = {f"column_{stamp}": "ignore"}
    assert_is_clean(read(tmp_path, rows, column_Messtag="date", **ignored))


@pytest.mark.parametrize("heading", ["Date (if applicable)", "Date of last measurement"])
def test_timestamp_never_beats_other_dates_unasked(tmp_path: Path, heading: str) -> None:
    with pytest.raises(InputError, match="Which is the visit"):
        read(tmp_path, make_late_form(heading))


def test_dates_that_agree_or_are_of_another_event_need_no_role(tmp_path: Path) -> None:
    header, *rows = make_form()
    more = [
        ["5/14/26", "2026-05-18", "2026-05-01", *row]
        if row[0] == FIRST
        else ["5/18/26", "2026-05-22", "2026-05-01", *row]
        for row in rows
    ]
    assert_is_clean(read(tmp_path, [["Datum", "Next visit", "Vollblüte", *header], *more]))


def test_timestamp_does_not_beat_the_title_of_its_sheet(tmp_path: Path) -> None:
    header, *rows = ([stamp, *rest] for stamp, _, *rest in make_late_form(""))
    book = Workbook()
    for title, part in (("May 14", rows[:40]), ("May 18", rows[40:])):
        sheet = book.create_sheet(title)
        for row in (header, *part):
            sheet.append(row)
    book.save(path := tmp_path / "gala 2026.xlsx")
    with pytest.raises(InputError, match="sheet May 18: column Timestamp has other dates"):
        read_calipers(path)
    assert_is_clean(read_calipers(path, roles={"column Timestamp": "ignore"}))


@pytest.mark.parametrize(
    "headings",
    [
        "Temperature (C);Duration (in seconds);_gps_latitude;_gps_precision;Username",
        "Air °C;Time spent;Lat;Long;Recorded by",
        "Humidity;Minutes;Altitude (m);Accuracy;Email Address",
    ],
)
@pytest.mark.parametrize("make_rows", [make_form, make_numbered])
def test_circumstances_of_a_visit_are_only_noted(
    tmp_path: Path, headings: str, make_rows: Callable[[], list[list[object]]]
) -> None:
    header, *rows = make_rows()
    random = Random(1)
    for number, row in enumerate(rows):
        row += [round(random.uniform(5, 25), 1) for _ in range(4)]
        row.append("ann" if number % 40 < 20 else "bo")
    table = read(tmp_path, [[*header, headings], *rows])
    assert_is_clean(table)
    assert table.summary is not None
    assert [part.reason for part in table.summary.left_out] == [Omission.NOTES]


@pytest.mark.parametrize("heading", ["Lat", "Observer 2", "Size at 20 degrees", "Fruitlets"])
def test_sizes_under_a_similar_heading_still_need_a_role(tmp_path: Path, heading: str) -> None:
    header, *rows = make_form()
    with pytest.raises(InputError, match="may be sizes"):
        read(tmp_path, [[*header, heading], *([*row, row[3]] for row in rows)])


@pytest.mark.parametrize("heading", ["Number of fruitlets", "# fruit", "How many are left?"])
def test_count_of_fruitlets_matters_only_if_it_differs_from_the_sizes(
    tmp_path: Path, heading: str
) -> None:
    header, *rows = make_form()
    for row in rows:
        row.append(sum(isinstance(cell, float) for cell in row))
    assert_is_clean(read(tmp_path, [[*header, heading], *rows]))
    assert_is_clean(read(tmp_path, [[*header, heading], *([*k[:-1], f"{k[-1]}.0"] for k in rows)]))
    rows[50][-1] = 9
    assert read(tmp_path, [[*header, heading], *rows]).stated.alternatives


def make_long(series: Series = SERIES) -> list[list[object]]:
    rows: list[list[object]] = [["date", "tree", "cluster", "diameter"]]
    for visit, day in enumerate((FIRST, SECOND)):
        rows += [[day, get_tree(cluster), cluster, sizes[visit]] for cluster, sizes in series]
    return rows


def rearrange(series: Series, arrange: Callable[[list[Size]], list[Size]]) -> Series:
    """Return the table of a crew that lists each visit's sizes in an order of its own."""
    arranged: Series = []
    for cluster in range(1, 41):
        columns = (arrange(list_sizes(series, cluster, visit)) for visit in (0, 1))
        arranged += [(cluster, sizes) for sizes in zip(*columns, strict=True)]
    return arranged


def sort_sizes(sizes: list[Size], sign: int = -1) -> list[Size]:
    return sorted(sizes, key=lambda size: 99 if isinstance(size, str) else sign * size)


def shuffle_laterals(sizes: list[Size]) -> list[Size]:
    return [sizes[0], *Random(str(sizes)).sample(sizes[1:], len(sizes) - 1)]


def leave_unmeasured(text: str) -> Series:
    """Return the fruitlets with `text` for every 13th size of the second visit."""
    return [
        (cluster, (first, later if k % 13 or later == "fallen" else text))
        for k, (cluster, (first, later)) in enumerate(SERIES)
    ]


LAYOUTS = pytest.mark.parametrize("layout", [make_wide, make_long])
Layout = Callable[[Series], list[list[object]]]


@LAYOUTS
@pytest.mark.parametrize("text", ["not measured", "?", "99", "", "NA"])
def test_unnamed_fruitlet_keeps_its_place(tmp_path: Path, layout: Layout, text: str) -> None:
    table = read(tmp_path, layout(leave_unmeasured(text)))
    assert list_series(table) == sorted(leave_unmeasured("not_seen"), key=str)
    assert table.record.is_numbered


def test_row_is_one_fruitlet_without_any_gap(tmp_path: Path) -> None:
    series = [fruitlet for fruitlet in SERIES if "fallen" not in fruitlet[1]]
    header, *rows = make_wide(series)
    assert list_series(read(tmp_path, [header, *rows])) == sorted(series, key=str)
    coded = [[*header, "Side"], *([*row, "NS"[k % 2]] for k, row in enumerate(rows))]
    assert list_series(read(tmp_path, coded, fruit_numbers="ignore")) == sorted(series, key=str)


@LAYOUTS
@pytest.mark.parametrize("arrange", [sort_sizes, partial(sort_sizes, sign=1), shuffle_laterals])
def test_sizes_in_an_order_of_their_own_are_matched_by_rank(
    tmp_path: Path, layout: Layout, arrange: Callable[[list[Size]], list[Size]]
) -> None:
    table = read(tmp_path, layout(rearrange(SERIES, arrange)))
    assert list_series(table) == sorted(rearrange(SERIES, sort_sizes), key=str)
    assert not table.record.is_numbered


@LAYOUTS
@pytest.mark.parametrize("text", ["not measured", "99", ""])
def test_sizes_beside_an_unmeasured_one_get_no_partners_by_rank(
    tmp_path: Path, layout: Layout, text: str
) -> None:
    series = leave_unmeasured(text)
    gapped = {cluster for cluster, sizes in series if text in sizes}
    table = read(tmp_path, layout(rearrange(series, sort_sizes)))
    ranked = rearrange(SERIES, sort_sizes)
    rated = [fruit for fruit in list_series(table) if list(map(type, fruit[1])) == [float] * 2]
    assert rated == sorted(
        (k for k in ranked if k[0] not in gapped and k[1][1] != "fallen"), key=str
    )
    assert len(table.record.fruitlets) == len(SERIES)


@LAYOUTS
@pytest.mark.parametrize("paste", ["after", "at the end", "sorted", "overlap"])
def test_repeated_rows_of_unnamed_fruitlets_are_named(
    tmp_path: Path, layout: Layout, paste: str
) -> None:
    counts = Counter(cluster for cluster, _ in SERIES)
    cluster = next(tag for tag in counts if counts[tag] == (5 if paste == "overlap" else 3))
    series = [*SERIES, *[fruitlet for fruitlet in SERIES if fruitlet[0] == cluster][-3:]]
    if paste != "at the end":
        series.sort(key=lambda fruitlet: str(fruitlet) if paste == "sorted" else str(fruitlet[0]))
    with pytest.raises(
        InputError, match=rf"line \d+, .* sizes of cluster {cluster} on .* repeated"
    ):
        read(tmp_path, layout(series))


@LAYOUTS
def test_rows_that_often_repeat_the_one_above_are_refused(tmp_path: Path, layout: Layout) -> None:
    firsts = {cluster: sizes for cluster, sizes in reversed(SERIES) if cluster % 2}
    series = sorted([*firsts.items(), *SERIES], key=lambda fruitlet: fruitlet[0])
    with pytest.raises(InputError, match="this fruitlet repeats the sizes of the one above"):
        read(tmp_path, layout(series))


@pytest.mark.parametrize(
    ("heading", "texts", "source"),
    [
        ("Measured by", ["Camera"], "camera"),
        ("measured_by", ["stereo camera", ""], "camera"),
        ("Instrument", ["CAMERA"], "camera"),
        ("Sizing method", ["Phone video"], "phone"),
        ("Measured by", ["Cameron"], "calipers"),
        ("Device", ["phone"], "calipers"),
    ],
)
def test_instrument_is_read_as_people_name_it(
    tmp_path: Path, heading: str, texts: list[str], source: str
) -> None:
    header, *rows = make_form()
    named = ([*row, texts[min(k, len(texts) - 1)]] for k, row in enumerate(rows))
    table = read(tmp_path, [[*header, heading], *named])
    assert_is_clean(table)
    assert table.record.source == source


@pytest.mark.parametrize("step_mm", [0.1, 0.5, 1.0])
def test_sizes_that_repeat_by_chance_are_read(tmp_path: Path, step_mm: float) -> None:
    for seed in range(3):
        series: Series = [
            (tag, tuple(k if isinstance(k, str) else round(k / step_mm) * step_mm for k in sizes))
            for tag, sizes in grow_fruitlets(seed)
        ]
        assert len(read(tmp_path, make_long(series)).record.fruitlets) == len(series)


def test_total_of_a_route_is_no_tree(tmp_path: Path) -> None:
    (tmp_path / "route.csv").write_text("tree,tag\n1,11\n1,12\n2,13\n2,14\nTotal,4")
    route = read_route(tmp_path / "route.csv")
    assert [stop.tree for stop in route.stops] == ["1", "1", "2", "2"]
    assert route.notes == ("route.csv, line 6 is a total, and was left out.",)
