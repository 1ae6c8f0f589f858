"""The columns of a trial's plan, in routes and caliper tables alike.

Plans have many names for the same things. These functions leave one column for the treatment, and
at most one each for the replicate and the plot.
"""

import re
from collections.abc import Hashable, Sequence
from dataclasses import replace
from itertools import pairwise, permutations

from fieldcam._util.text import fold_name
from fieldcam.formats.spreadsheets.columns import CLUSTER
from fieldcam.formats.spreadsheets.headers import (
    PLOT,
    REPLICATE,
    TREATMENT_DETAIL,
    TREE,
    UNKNOWN_WORDS,
    HeadedTable,
    list_place_columns,
)
from fieldcam.formats.spreadsheets.patterns import MAX_CODES, is_function
from fieldcam.formats.spreadsheets.rows import find_summary_rows
from fieldcam.formats.spreadsheets.sheets import normalize_label
from fieldcam.types.blocks import fold_replicate

MAX_REPLICATES = 12
_TREATMENT = re.compile(
    r"(?:(?:spray|thinning)_)?(?:treatments?|trt|tmt|treat|thinner)\.?(?:_?(?:name|id|code))?"
)
_RATE = re.compile(
    r"(?:(?:spray|application|product)_)?(?:rate|dose|dosage|conc\.?|concentration|ppm|timing)"
    r"(?!.*day)(?:[_(\[].*)?"
)
_PLOT = re.compile(r"plot\.?(?:_?(?:name|id|code))?")
_CODE = re.compile(r"(?:t|trt)?[ ._-]?\d+|[a-z]")
"""What a plan may call a treatment beside its name, such as 2, T2 or B."""
_NUMBER = re.compile(r"\d*[.,]?\d+")
_SMALL_LABEL = re.compile(r"(?:(?:block|blk|rep|b|r) ?)?(?:0?\d|1\d|[a-z]|[ivx]{2,4})", re.I)


def is_treatment_heading(name: str) -> bool:
    """Return whether a heading is "treatment", or another word for that."""
    return bool(_TREATMENT.fullmatch(name))


def name_trial_columns(table: HeadedTable, names: Sequence[str]) -> list[str]:
    """Rename a trial's randomized `block`, its `plot`, and the number beside a treatment's name.

    `names` has the name of each of the table's columns so far.
    """
    renamed = list(names)
    treatments = [index for index, name in enumerate(names) if is_treatment_heading(name)]
    if not treatments:
        return renamed
    totals = find_summary_rows(table, set(treatments))
    filled = (row for row in table.rows if sum(map(bool, row.cells.values())) > 1)
    table = replace(table, rows=tuple(row for row in filled if row.number not in totals))
    rates = _read_named(table, names, list(filter(_RATE.fullmatch, names)))
    for number, other in permutations(treatments, 2):
        numbers, labels = _read_column(table, number), _read_column(table, other)
        with_rates = list(zip(labels, rates, strict=True))
        is_repeated = _are_alike(numbers, labels) or _are_alike(numbers, with_rates)
        if is_repeated and _are_codes(numbers) and not _are_codes(labels):
            renamed[number] = f"{TREATMENT_DETAIL}_{number}"
    for index, name in enumerate(names):
        if name in ("block", "blk") and _is_replicate(table, index, renamed):
            is_first = set(REPLICATE).isdisjoint(renamed)
            renamed[index] = REPLICATE[0] if is_first else f"{TREATMENT_DETAIL}_{index}"
    for index, name in enumerate(names):
        if _PLOT.fullmatch(name) and PLOT[0] not in renamed and _is_plot(table, index, names):
            renamed[index] = TREE[0] if set(TREE).isdisjoint(renamed) else PLOT[0]
    return renamed


def _read_column(table: HeadedTable, index: int) -> list[str]:
    """Return the label in each row of a column. An empty cell repeats the one above."""
    body = {row.number for row in table.rows}
    texts = (
        "".join(row.cells[index : index + 1]) for row in table.sheet.rows if row.number in body
    )
    labels = [""]
    for text in texts:
        labels.append(normalize_label(fold_name(text)) or labels[-1])
    return labels[1:]


def _read_named(table: HeadedTable, names: Sequence[str], wanted: Sequence[str]) -> list[Hashable]:
    columns = [_read_column(table, index) for index, name in enumerate(names) if name in wanted]
    return list(zip(*columns, strict=True)) if columns else [()] * len(table.rows)


def _are_codes(labels: Sequence[str]) -> bool:
    return all(map(_CODE.fullmatch, filter(None, labels)))


def _are_alike(labels: Sequence[Hashable], others: Sequence[Hashable]) -> bool:
    return is_function(labels, others) and is_function(others, labels)


def _is_replicate(table: HeadedTable, index: int, names: Sequence[str]) -> bool:
    """Return whether a `block` column has a few small labels, which repeat any replicates."""
    labels = _read_column(table, index)
    # A total or a note below the table may stand in this column too.
    texts = set(labels) - {""}
    if not len(texts) / 2 < sum(map(bool, map(_SMALL_LABEL.fullmatch, texts))) <= MAX_REPLICATES:
        return False
    others = (_read_column(table, k) for k, name in enumerate(names) if name in REPLICATE)
    return all(_are_alike(labels, list(map(fold_replicate, other))) for other in others)


def _is_plot(table: HeadedTable, index: int, names: Sequence[str]) -> bool:
    """Return whether a `plot` column is numbered, or gives several clusters one treatment.

    Otherwise, it names the fields of a farm, or each single cluster.
    """
    plots = _read_column(table, index)
    if any(plots) and all(map(str.isdigit, filter(None, plots))):
        return True
    treatments = _read_named(table, names, list(filter(is_treatment_heading, names)))
    clusters = _read_named(table, names, CLUSTER)
    return any(plots) and is_function(plots, treatments) and not is_function(plots, clusters)


def join_rates(table: HeadedTable) -> HeadedTable:
    """Add the rate or the timing to the name of each treatment that has several, as in NAA 15."""
    treatment = next(filter(is_treatment_heading, table.columns), None)
    for name in filter(_RATE.fullmatch, list(table.columns)):
        if treatment is not None and name not in table.duplicates:
            table = _join_rate(table, treatment, name)
    return table


def _fold_rate(text: str) -> str:
    """Return a key that is the same for 7.5 ppm and 7,50ppm, and for a rate of 0 and none."""
    key = _NUMBER.sub(lambda k: f"{float(k[0].replace(',', '.')):g}", fold_name(text))
    return "" if key == "0" else key.replace(" ", "")


def _join_rate(table: HeadedTable, treatment: str, rate: str) -> HeadedTable:
    pairs: list[tuple[str, str]] = []
    rates_of: dict[str, dict[str, str]] = {}
    for row in table.rows:
        name_above, rate_above = pairs[-1] if pairs else ("", "")
        name = row.cells[treatment] or name_above
        text = row.cells[rate] or (rate_above if name == name_above else "")
        text = "" if text.lower() in UNKNOWN_WORDS else normalize_label(text)
        rates = rates_of.setdefault(fold_name(name), {})
        pairs.append((name, rates.setdefault(_fold_rate(text), text)))
    places = _read_named(table, table.names, [treatment, *list_place_columns(table), *CLUSTER])
    has_few = all(len(rates) <= MAX_CODES for rates in rates_of.values())
    changes = sum(a != b for a, b in pairwise(pairs))
    if not (has_few and (is_function(places, pairs) or changes < len(set(places)))):
        return table  # It varies within clusters, as a growth rate does.
    detail = f"{TREATMENT_DETAIL}_{table.columns[rate]}"
    columns = {detail if name == rate else name: index for name, index in table.columns.items()}
    spellings = {fold_name(name): name for name, _ in reversed(pairs)}
    rows = []
    for row, (name, text) in zip(table.rows, pairs, strict=True):
        cells = {detail if column == rate else column: cell for column, cell in row.cells.items()}
        if len(rates_of[fold_name(name)]) > 1 and (row.cells[treatment] or row.cells[rate]):
            cells[treatment] = f"{spellings[fold_name(name)]} {text}".strip()
        rows.append(replace(row, columns=columns, cells=cells))
    names = tuple(detail if name == rate else name for name in table.names)
    return replace(table, names=names, columns=columns, rows=tuple(rows))
