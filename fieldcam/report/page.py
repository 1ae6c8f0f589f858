"""Building blocks for HTML reports, rendered by the Jinja2 templates in `templates/`.

Plain strings are escaped. `Html` values, which these functions return, are inserted as they are.
"""

from base64 import b64encode
from collections.abc import Iterable, Sequence

from jinja2 import Environment, PackageLoader, StrictUndefined
from markupsafe import Markup

Html = Markup
"""A string that is already HTML."""
MAX_NARROW_COLUMNS = 3
"""The most columns that fit on a phone screen."""
_LONG_PARTS = ('<div class="wide', "<ul")
_TEMPLATES = Environment(
    loader=PackageLoader("fieldcam.report"),
    autoescape=True,
    undefined=StrictUndefined,
    trim_blocks=True,
    keep_trailing_newline=True,
)


def render_page(title: str, parts: Iterable[str], simulated: bool = False) -> str:
    """Render a complete document, marking simulated data at the top and on each printed page."""
    template = _TEMPLATES.get_template("page.html")
    return template.render(title=title, parts=parts, simulated=simulated)


def render_part(template: str, **values: object) -> Html:
    """Render a part of a page from the named template."""
    return Html(_TEMPLATES.get_template(template).render(values))


def collapsed(label: str, *parts: str) -> Html:
    """Return parts that are hidden until the label is clicked, and printed only if it was."""
    return element("details", Html("\n").join([element("summary", label), *filter(None, parts)]))


def element(name: str, text: str, css_class: str = "") -> Html:
    """Return the HTML element `name`, such as "p", with this content and CSS class."""
    return _call_macro("element", name, text, css_class)


def section(heading: str, *parts: str) -> Html:
    """Return an HTML section with a heading followed by the nonempty parts.

    In print, the heading stays on the same page as the first part, unless that is a table or list.
    """
    contents = [part for part in parts if part]
    split = 0 if contents and contents[0].startswith(_LONG_PARTS) else 1
    return _call_macro("section", heading, contents[:split], contents[split:])


def side_by_side(*sections: Html) -> Html:
    """Return sections that are stacked on screen and side by side on paper."""
    return element("div", Html("\n").join(sections), "side-by-side")


def figure(content: Html, caption: str) -> Html:
    """Return a figure with a caption."""
    return _call_macro("figure", content, caption)


def bullet_list(items: Iterable[str], css_class: str = "") -> Html:
    """Return a bulleted list, or nothing if there are no items."""
    return _call_macro("bullet_list", list(items), css_class)


def table(head: Sequence[str], rows: Iterable[Sequence[str]], alignment: str) -> Html:
    """Return a table. `alignment` has < or > for each column.

    A row with one cell is a subheading. The header is omitted if all names are empty. On a narrow
    screen, a wide table becomes a list of labeled cells.
    """
    return _call_macro("table", head, rows, alignment, len(head) > MAX_NARROW_COLUMNS)


def inline_image(jpeg: bytes, alt_text: str) -> Html:
    """Return an embedded JPEG image."""
    return _call_macro("inline_image", b64encode(jpeg).decode("ascii"), alt_text)


def _call_macro(name: str, *arguments: object) -> Html:
    return Html(getattr(_TEMPLATES.get_template("components.html").module, name)(*arguments))
