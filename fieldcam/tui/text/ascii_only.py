"""For a terminal whose locale has no UTF-8: the nearest ASCII to what a screen shows."""

from collections.abc import Mapping
from unicodedata import normalize

from rich.cells import cell_len

_COERCED = ("C.UTF-8", "C.utf8", "UTF-8")
"""The values that Python itself gives LC_CTYPE in the C locale."""
_ASCII_TABLE = str.maketrans(
    {
        **dict.fromkeys("█▀▄▌▐▇▆▅▃▂", "#"),
        **dict.fromkeys("─━═\N{EN DASH}", "-"),
        **dict.fromkeys("│┃║", "|"),
        **dict.fromkeys("┌┐└┘├┤┬┴┼╭╮╰╯", "+"),
        **dict(zip("←→↑↓▼▲▶◀", "<>^vv^><", strict=True)),
        **dict(zip("…·•", "..*", strict=True)),
        **dict.fromkeys("▔▁▎▊", " "),
    }
)


def has_utf8(environ: Mapping[str, str]) -> bool:
    """Return whether the locale uses UTF-8, assuming so if none is set."""
    ctype = environ.get("LC_CTYPE", "")
    lang = environ.get("LANG", "")
    locale = environ.get("LC_ALL") or (ctype if ctype not in _COERCED else lang or ctype) or lang
    return not locale or "utf8" in locale.lower().replace("-", "")


def to_ascii(text: str) -> str:
    """Convert text to the nearest ASCII of the same display width."""
    return text if text.isascii() else "".join(map(_char_to_ascii, text.translate(_ASCII_TABLE)))


def _char_to_ascii(letter: str) -> str:
    """Strip a letter's accents, or replace each of its cells with a question mark."""
    if letter.isascii():
        return letter
    plain = normalize("NFKD", letter)[0]
    width = cell_len(letter)
    return plain if plain.isascii() and width == 1 else "?" * width
