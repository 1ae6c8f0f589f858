"""Building blocks for self-contained HTML pages without scripts or external resources."""

import html
from base64 import b64encode
from collections.abc import Iterable, Sequence
from importlib.resources import files

STYLE = files("fieldcam.report") / "report.css"
SIMULATED = "Simulated data"
_ON_EVERY_SHEET = f'@page {{ @top-center {{ content: "{SIMULATED}"; }} }}\n'
MAX_NARROW_COLUMNS = 3
"""The most columns that fit on a phone screen."""
_LONG = ('<div class="wide', "<ul")
ALIGNMENTS = {"<": "", ">": ' class="number"'}


class Html(str):
    """A string that is already HTML."""

    __slots__ = ()


def escape(text: str) -> Html:
    """Escape text as HTML, keeping a percent sign with its number. `Html` passes through."""
    if isinstance(text, Html):
        return text
    return Html(html.escape(text))


def render_page(title: str, parts: Iterable[str], simulated: bool = False) -> str:
    """Render a complete document, marking simulated data at the top and on each printed page."""
    mark = element("p", SIMULATED, "simulated") if simulated else ""
    style = STYLE.read_text(encoding="utf-8") + (_ON_EVERY_SHEET if simulated else "")
    body = "\n".join(escape(part) for part in parts)
    return (
        '<!DOCTYPE html>\n<html lang="en">\n<head>\n<meta charset="utf-8">\n'
        '<meta name="viewport" content="width=device-width, initial-scale=1">\n'
        f"<title>{escape(title)}</title>\n"
        f"<style>\n{style}</style>\n</head>\n"
        f"<body>\n{mark}\n<main>\n{body}\n</main>\n</body>\n</html>\n"
    )


def element(name: str, text: str, kind: str = "") -> Html:
    """Return an element, such as a paragraph, with the CSS class `kind`."""
    attribute = f' class="{kind}"' if kind else ""
    return Html(f"<{name}{attribute}>{escape(text)}</{name}>")


def section(heading: str, *parts: str) -> Html:
    """Return a section whose heading prints with its first part, unless that is a table or list."""
    head, contents = element("h2", heading), [escape(part) for part in parts if part]
    start, rest = (
        ([], contents)
        if contents and contents[0].startswith(_LONG)
        else (contents[:1], contents[1:])
    )
    kept = "\n".join([head, *start])
    inside = "\n".join([f'<div class="start">\n{kept}\n</div>', *rest])
    return Html(f"<section>\n{inside}\n</section>")


def side_by_side(*sections: Html) -> Html:
    """Return sections that are stacked on screen and side by side on paper."""
    inside = "\n".join(sections)
    return Html(f'<div class="beside">\n{inside}\n</div>')


def column(*sections: Html) -> Html:
    """Return sections that stay stacked inside `side_by_side`."""
    inside = "\n".join(sections)
    return Html(f"<div>\n{inside}\n</div>")


def figure(content: Html, caption: str) -> Html:
    """Return a figure with a caption."""
    return Html(f"<figure>\n{content}\n{element('figcaption', caption)}\n</figure>")


def bullet_list(items: Iterable[str], kind: str = "") -> Html:
    """Return a bulleted list, or nothing if there are no items."""
    inside = "\n".join(element("li", item) for item in items)
    attribute = f' class="{kind}"' if kind else ""
    return Html(f"<ul{attribute}>\n{inside}\n</ul>") if inside else Html("")


def table(head: Sequence[str], rows: Iterable[Sequence[str]], alignment: str) -> Html:
    """Return a table. `alignment` has < or > for each column.

    A row with one cell is a subheading. The header is omitted if all names are empty. On a narrow
    screen, a wide table becomes a list of labeled cells.
    """
    columns = [(escape(name), ALIGNMENTS[to]) for name, to in zip(head, alignment, strict=True)]
    titles = "".join(f'<th scope="col"{attribute}>{name}</th>' for name, attribute in columns)
    named = f"<thead><tr>{titles}</tr></thead>\n" if any(head) else ""
    body = "\n".join(_row(row, columns) for row in rows)
    kind = "wide folding" if len(columns) > MAX_NARROW_COLUMNS else "wide"
    return Html(f'<div class="{kind}"><table>\n{named}<tbody>\n{body}\n</tbody>\n</table></div>')


def inline_image(jpeg: bytes, alt_text: str) -> Html:
    """Return an embedded JPEG image."""
    code = b64encode(jpeg).decode("ascii")
    return Html(f'<img alt="{escape(alt_text)}" src="data:image/jpeg;base64,{code}">')


def _row(row: Sequence[str], columns: Sequence[tuple[str, str]]) -> str:
    """Render a row, given each column's name and class attribute."""
    if len(row) == 1:
        return f'<tr><th scope="rowgroup" colspan="{len(columns)}">{escape(row[0])}</th></tr>'
    cells = (
        f'<td{attribute} data-name="{name}">{escape(cell)}</td>'
        for (name, attribute), cell in zip(columns, row, strict=True)
    )
    return f"<tr>{''.join(cells)}</tr>"
