"""Dividing a file that holds several varieties, blocks or treatments into its groups.

The growth model compares each fruitlet with the fastest ones of its own block. Pooling a slow
variety with a fast one predicts that most of the slow one will drop, so groups are never pooled.
"""

import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import pairwise

from fieldcam._util.limits import MAX_GROUPS
from fieldcam._util.text import fold_name, normalize_name
from fieldcam.errors import InputError, SeveralGroupsError
from fieldcam.formats.spreadsheets.columns import CLUSTER, DATE, is_known_column, visit_columns
from fieldcam.formats.spreadsheets.dates import is_date_like, strip_time
from fieldcam.formats.spreadsheets.headers import (
    REPLICATE,
    ROW,
    TREE,
    FillRule,
    HeadedTable,
    TableRow,
    fill_down,
)
from fieldcam.formats.spreadsheets.sheets import normalize_label
from fieldcam.formats.spreadsheets.trials import is_treatment_heading
from fieldcam.types.blocks import GROUP_SEPARATOR, Group

MAX_LISTED_GROUPS = 30
_GROUP_COLUMN = re.compile(
    r"(?:(?:apple|orchard|spray|thinning)_)?"
    r"(?:block|blk|variety|var|cultivar|cv|strain|rootstock|treatments?|trt|tmt|treat|thinner|group"
    r"|orchard|farm|site|field|plot)\.?(?:_?(?:name|id|code))?"
)
_PART_OF_BLOCK = re.compile(r"(?:tree|row|rep|page|visit|week|day|date|measurement)\W*\d+", re.I)
"""Sheet titles that divide one block, such as "Tree 3"."""
_UNNAMED = "(blank)"

Labels = tuple[tuple[str, str], ...]
"""Pairs of column heading (or "sheet") and value."""


def split_groups(
    file_name: str,
    tables: Sequence[HeadedTable],
    wanted: str | None,
    by_tag: bool = False,
    allows_several: bool = False,
) -> dict[Group, list[HeadedTable]]:
    """Divide the rows that `wanted` selects into groups.

    Args:
        file_name: The file's name, for messages.
        tables: The caliper tables of the file, one for each sheet.
        wanted: The value of `--block`: a value in a column such as "block", "variety" or
            "treatment", a sheet title, or several of these joined by "/".
        by_tag: Whether tags identify the clusters. All groups that `wanted` matches are then
            kept as one, or all groups if it matches none.
        allows_several: Whether more than one group may be selected.

    Returns:
        The tables with only each group's rows. A name that the file does not give is empty.

    Raises:
        SeveralGroupsError: If `wanted` selects no group, or too many. The message lists them.
    """
    tables = [_with_section_column(table, wanted) for table in tables]
    row_groups = [
        list(_row_groups(table, sheet_group, wanted))
        for table, sheet_group in zip(tables, _sheet_groups(tables), strict=True)
    ]
    keys = {group: _key(group) for of_rows in row_groups for group in dict.fromkeys(of_rows)}
    if not keys:
        return {Group("", ""): list(tables)}
    distinct = list({key: group for group, key in keys.items()}.values())

    def select(*chosen: Labels) -> list[HeadedTable]:
        kept = set(map(_key, chosen))
        selected = []
        for table, of_rows in zip(tables, row_groups, strict=True):
            pairs = zip(table.rows, of_rows, strict=True)
            if rows := tuple(row for row, group in pairs if keys[group] in kept):
                selected.append(replace(table, rows=rows))
        return selected

    chosen: Sequence[Labels]
    if by_tag:
        chosen = _matches(distinct, wanted or "") or distinct
        _check_tags_are_unique(file_name, tables, row_groups, chosen)
        return {Group(", ".join(map(_label, chosen)), ""): select(*chosen)}
    chosen = _choose(file_name, distinct, wanted, MAX_GROUPS if allows_several else 1)
    return {_describe(group, len(chosen) > 1): select(group) for group in chosen}


def _describe(group: Labels, needs_name: bool) -> Group:
    treatment = tuple(item for item in group if is_treatment_heading(item[0]))
    block = tuple(item for item in group if item not in treatment)
    return Group(_label(group) or _UNNAMED * needs_name, _label(block), _label(treatment))


def _check_tags_are_unique(
    file_name: str,
    tables: Sequence[HeadedTable],
    row_groups: Sequence[Sequence[Labels]],
    chosen: Sequence[Labels],
) -> None:
    """Raise InputError if a tag occurs in two of the chosen groups."""
    labels = {_key(group): _label(group) or _UNNAMED for group in chosen}
    label_of: dict[str, str] = {}
    for table, groups in zip(tables, row_groups, strict=True):
        for row, group in zip(table.rows, groups, strict=True):
            tag = _fold(row.cells.get(table.column(CLUSTER) or "", ""))
            label = labels.get(_key(group))
            is_number = any(map(str.isdigit, tag))
            if is_number and label and label_of.setdefault(tag, label) != label:
                raise InputError(
                    f'{file_name} has cluster {tag} in both "{label_of[tag]}" and "{label}".',
                    "Keep only the rows of this block, and give their tags in a `tag` column.",
                )


def _choose(
    file_name: str, groups: Sequence[Labels], wanted: str | None, most: int
) -> Sequence[Labels]:
    """Return the groups that `--block` selects, or raise InputError for none or over `most`.

    A file's only group is also chosen if `wanted` does not match, unless a block column names it.
    """
    matches = groups if wanted is None else _matches(groups, wanted)
    if 0 < len(matches) <= most:
        return matches
    if len(groups) == 1 and not any("block" in heading for heading, _ in groups[0]):
        return groups  # The file does not name its block, so `--block` does.
    labels = tuple(_label(group) or _UNNAMED for group in matches or groups)
    listed = [f'"{label}"' for label in labels]
    names = ", ".join(listed[:MAX_LISTED_GROUPS]) + (", ..." if listed[MAX_LISTED_GROUPS:] else "")
    headings = " and ".join(dict.fromkeys(heading for group in groups for heading, _ in group))
    message = (
        f"{file_name} holds {len(matches)} groups (by {headings}) that need separate forecasts:"
        if matches
        else f'{file_name} has no group "{wanted}". Its groups are:'
    )
    hint = f"Choose one, for example with --block {listed[0]}."
    if len(matches) > MAX_GROUPS:
        hint = f"The limit is {MAX_GROUPS} at a time. {hint}"
    if len(matches) > 1 and "sheet" not in headings:
        hint += " If they are one block, delete that column."
    raise SeveralGroupsError(f"{message} {names}.", hint, labels)


def _matches(groups: Sequence[Labels], wanted: str) -> list[Labels]:
    """Return the groups whose label equals `wanted`, or else that contain all its parts."""
    whole = _fold(wanted)
    parts = {_fold(part) for part in wanted.split("/")}
    exact = [group for group in groups if _fold(_label(group) or _UNNAMED) == whole]
    return exact or [group for group in groups if whole in _key(group) or parts <= set(_key(group))]


def _with_section_column(table: HeadedTable, wanted: str | None) -> HeadedTable:
    """Turn rows that hold only a name, such as "Gala" above Gala's rows, into a block column.

    This applies if `wanted` is one of the names, or if the table begins with one of several.
    """

    def title(row: TableRow) -> str:
        first, *others = (text for name, text in row.cells.items() if name in table.names)
        is_name = not any(others) and any(map(str.isalpha, first)) and not is_date_like(first)
        return first if is_name and not _PART_OF_BLOCK.fullmatch(first) else ""

    names = list(map(title, table.rows))
    section = table.titles[-1] if table.titles else ""
    is_wanted = _fold(wanted or "") in {_fold(name) for name in (section, *names) if name}
    is_divided = any(names[:1]) and any(a and not b for a, b in pairwise(names[1:]))
    if "block" in table.columns or not (is_divided or (is_wanted and any(names))):
        return table
    rows = []
    for row, name in zip(table.rows, names, strict=True):
        section = name or section
        rows.append(replace(row, cells=row.cells | {"block": section}))
    return replace(table, columns=table.columns | {"block": 0}, rows=tuple(rows))


def is_group_heading(name: str) -> bool:
    """Return whether a heading such as "variety" says that its column may separate blocks."""
    return bool(_GROUP_COLUMN.fullmatch(name))


def _is_group_column(table: HeadedTable, name: str, wanted: str | None) -> bool:
    """Return True if a column's heading, or the user's choice, says that it separates blocks."""
    if is_known_column(name) or name in (*ROW, *TREE, *REPLICATE):
        return False
    values = [row.cells[name] for row in table.rows]
    folded = {text: _fold(text) for text in set(values)}
    if is_group_heading(name) and name.startswith("plot"):
        # Field Book calls each fruitlet or cluster a plot.
        keys = [column for column in map(table.column, (ROW, TREE, CLUSTER)) if column]
        clusters = (tuple(map(row.cells.get, keys)) for row in fill_down(table, FillRule(keys))[0])
        return len(set(zip(clusters, map(folded.get, values), strict=True))) > len(
            set(folded.values())
        )
    return is_group_heading(name) or (wanted is not None and _fold(wanted) in folded.values())


def _row_groups(table: HeadedTable, sheet_group: Labels, wanted: str | None) -> Iterator[Labels]:
    """Yield the group of each row; an empty cell repeats the one above, as in merged cells."""
    values = {name: _UNNAMED for name in table.columns if _is_group_column(table, name, wanted)}
    untreated = {
        name: _find_untreated(table, name) for name in values if is_treatment_heading(name)
    }
    if doubled := untreated.keys() & table.duplicates:
        raise InputError(
            f"{table.name} has two columns named {min(doubled)}.",
            "Join them in one, with names such as `NAA 10 ppm`.",
        )
    for row in table.rows:
        values |= {name: _UNNAMED for name, starts in untreated.items() if row.number in starts}
        values |= {name: text for name in values if (text := row.label(name))}
        yield (*sheet_group, *(item for item in values.items() if item[1] != _UNNAMED))


def _find_untreated(table: HeadedTable, column: str) -> set[int]:
    """Return the rows that begin a tree whose treatment was left empty, and not merged.

    Whoever types a treatment on each of its rows does not mean it by the next tree's empty cells.
    """
    places = [name for name in map(table.column, (ROW, TREE, REPLICATE)) if name]
    cluster = table.column(CLUSTER) or ""
    starts = set()
    for (before, above), (first, second) in zip(
        pairwise(table.rows), pairwise(table.rows[2:]), strict=False
    ):
        is_typed = before.cells[column] == above.cells[column] != ""
        is_empty = not (first.cells[column] or second.cells[column])
        is_new_tree = any(first.cells[name] not in ("", above.cells[name]) for name in places)
        has_cluster = any(map(str.isdigit, first.cells.get(cluster, "")))  # Unlike a total.
        if is_typed and is_empty and is_new_tree and has_cluster:
            starts.add(first.number)
    return starts


def _sheet_groups(tables: Sequence[HeadedTable]) -> list[Labels]:
    """Return the group, such as a block or variety, that each sheet's title stands for.

    Titles are not used if the sheets are visits or trees of one block.
    """
    titles = ["" if table.sheet.day else _without_date(table.sheet.title or "") for table in tables]
    titles = ["" if _PART_OF_BLOCK.fullmatch(title) else title for title in titles]
    visits: dict[str, set[str]] = {}
    for title, table in zip(titles, tables, strict=True):
        if table.rows:
            visits.setdefault(title, set()).update(_visit_texts(table))
    one_visit_each = all(len(values) == 1 for values in visits.values())
    if len(visits.keys() - {""}) < 2 or (
        one_visit_each and len(set().union(*visits.values())) == len(visits)
    ):
        return [()] * len(tables)
    return [(("sheet", title),) if title else () for title in titles]


def _visit_texts(table: HeadedTable) -> set[str]:
    """Return the visit labels in a table's date column, size headers or sheet title."""
    if (column := table.column(DATE)) is not None:
        return {strip_time(row.cells[column]) for row in table.rows if row.cells[column]}
    return set(visit_columns(table)) or {table.sheet.day or table.sheet.title or ""}


def _without_date(title: str) -> str:
    """Remove a date from either end of a sheet title: "Gala May 18" becomes "Gala"."""
    words = normalize_name(title.replace("_", " ")).split()
    for length in range(len(words), 0, -1):
        if is_date_like(" ".join(words[-length:])):
            return " ".join(words[:-length])
        if is_date_like(" ".join(words[:length])):
            return " ".join(words[length:])
    return normalize_name(title)


def _label(group: Labels) -> str:
    return GROUP_SEPARATOR.join(dict.fromkeys(value for _, value in group))


def _key(group: Labels) -> tuple[str, ...]:
    """Return a group's values normalized for comparison, ignoring case and spacing."""
    return tuple(_fold(value) for _, value in group)


def _fold(name: str) -> str:
    """Return a name's `fold_name` key, without the leading zeros of a number."""
    return normalize_label(fold_name(name))
