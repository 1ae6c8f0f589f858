"""Character graphics: large block letters, histograms and the fallback to ASCII.

Only full blocks are used, which the Linux console can display.
"""

import math
from collections import Counter
from collections.abc import Mapping, Sequence
from datetime import date
from unicodedata import normalize

from rich.cells import cell_len

HEIGHT = 5
BLOCK = "█"
_ART = {
    "A": ".###. #...# ##### #...# #...#",
    "B": "####. #...# ####. #...# ####.",
    "C": ".#### #.... #.... #.... .####",
    "D": "####. #...# #...# #...# ####.",
    "E": "##### #.... ####. #.... #####",
    "F": "##### #.... ####. #.... #....",
    "G": ".#### #.... #..## #...# .####",
    "H": "#...# #...# ##### #...# #...#",
    "I": "### .#. .#. .#. ###",
    "J": "..### ...#. ...#. #..#. .##..",
    "K": "#..#. #.#.. ##... #.#.. #..#.",
    "L": "#.... #.... #.... #.... #####",
    "M": "#...# ##.## #.#.# #...# #...#",
    "N": "#...# ##..# #.#.# #..## #...#",
    "O": ".###. #...# #...# #...# .###.",
    "P": "####. #...# ####. #.... #....",
    "Q": ".###. #...# #.#.# #..#. .##.#",
    "R": "####. #...# ####. #..#. #...#",
    "S": ".#### #.... .###. ....# ####.",
    "T": "##### ..#.. ..#.. ..#.. ..#..",
    "U": "#...# #...# #...# #...# .###.",
    "V": "#...# #...# #...# .#.#. ..#..",
    "W": "#...# #...# #.#.# ##.## #...#",
    "X": "#...# .#.#. ..#.. .#.#. #...#",
    "Y": "#...# .#.#. ..#.. ..#.. ..#..",
    "Z": "##### ...#. ..#.. .#... #####",
    "0": ".##. #..# #..# #..# .##.",
    "1": ".#. ##. .#. .#. ###",
    "2": "###. ...# .##. #... ####",
    "3": "###. ...# .##. ...# ###.",
    "4": "#..# #..# #### ...# ...#",
    "5": "#### #... ###. ...# ###.",
    "6": ".##. #... ###. #..# .##.",
    "7": "#### ...# ..#. .#.. .#..",
    "8": ".##. #..# .##. #..# .##.",
    "9": ".##. #..# .### ...# .##.",
    "-": "... ... ### ... ...",
    "/": "...# ..#. ..#. .#.. #...",
    "?": "###. ...# .##. .... .#..",
    " ": ".. .. .. .. ..",
    "tick": "......## .....##. ##..##.. .####... ..##....",
    "query": ".####. ....## ..###. ...... ..##..",
    "cross": "##...## .##.##. ..###.. .##.##. ##...##",
    "dots": "........ ........ ........ ........ ##.##.##",
    "none": ". . . . .",
}
_NARROW_ART = {
    "A": ".#. #.# ### #.# #.#",
    "C": ".## #.. #.. #.. .##",
    "D": "##. #.# #.# #.# ##.",
    "E": "### #.. ##. #.. ###",
    "N": "#..# ##.# #.## #..# #..#",
    "O": "### #.# #.# #.# ###",
    "R": "##. #.# ##. #.# #.#",
    "T": "### .#. .#. .#. .#.",
}
"""Narrower letters, with which NO RECOMMENDATION fits in 80 columns."""
_COERCED = ("C.UTF-8", "C.utf8", "UTF-8")
"""The values that Python itself gives LC_CTYPE in the C locale."""
_ASCII_TABLE = str.maketrans(
    {
        **dict.fromkeys("█▀▄▌▐▇▆▅▃▂", "#"),
        **dict.fromkeys("─━\N{EN DASH}", "-"),
        "═": "=",
        **dict.fromkeys("│┃║", "|"),
        **dict.fromkeys("┌┐└┘├┤┬┴┼╭╮╰╯", "+"),
        **dict(zip("←→↑↓▼▲▶◀", "<>^vv^><", strict=True)),
        **dict(zip("…·•", "..*", strict=True)),
        **dict.fromkeys("▔▁▎▊", " "),
    }
)
STEPS_MM = (1, 2, 5, 10)
LABEL_WIDTH = 7
"""The width of a row label."""
MIN_COLUMN = 12


def render_large(text: str, scale: int = 1) -> list[str]:
    """Render text as five lines of block letters, with `scale` columns per pixel."""
    return _join_glyphs([_ART[letter] for letter in text], scale)


def render_to_fit(text: str, columns: int) -> list[str]:
    """Render text in the widest block letters that fit, or else in the narrowest."""
    for scale in (2, 1):
        if len((lines := render_large(text, scale))[0]) <= columns:
            return lines
    return _join_glyphs([_NARROW_ART.get(letter, _ART[letter]) for letter in text], 1)


def render_shape(name: str, scale: int = 1) -> list[str]:
    """Render one of the shapes tick, query, cross, dots and none."""
    return _join_glyphs([_ART[name]], scale)


def _join_glyphs(arts: list[str], scale: int) -> list[str]:
    """Render pixel-art glyphs side by side as lines, with `scale` columns per pixel."""
    rows = zip(*(art.split(" ") for art in arts), strict=True)
    table = str.maketrans({"#": BLOCK * scale, ".": " " * scale})
    return [(" " * scale).join(part.translate(table) for part in row) for row in rows]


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


def render_histogram(
    days: Sequence[tuple[date, Sequence[float]]], columns: int, rows: int
) -> list[str]:
    """Render sizes with a row per bin and a column per day, keeping the last days that fit."""
    fitting = max(1, (columns - LABEL_WIDTH) // MIN_COLUMN)
    shown = [(day, sizes) for day, sizes in days if sizes][-fitting:]
    if not shown:
        return ["No accepted sizes yet."]
    low = math.floor(min(min(sizes) for _, sizes in shown))
    high = max(max(sizes) for _, sizes in shown)
    # If no step fits, use the coarsest and let the screen clip the rest.
    step = next((s for s in STEPS_MM if (high - low) // s + 2 <= rows), STEPS_MM[-1])
    low = low // step * step
    bins = range(low, math.floor(high) + 1, step)
    counts = [Counter(low + int((size - low) // step) * step for size in s) for _, s in shown]
    width = (columns - LABEL_WIDTH) // len(shown)
    most = max(max(count.values()) for count in counts)
    heading = (
        "mm".rjust(LABEL_WIDTH - 1) + " " + "".join(f"{day:%d %b}".ljust(width) for day, _ in shown)
    )
    lines = [heading.rstrip()]
    for start in bins:
        name = f"{start}" if step == 1 else f"{start}-{start + step}"
        cells = (_render_bar(count[start], most, width) for count in counts)
        lines.append((name.rjust(LABEL_WIDTH - 1) + " " + "".join(cells)).rstrip())
    return lines


def _render_bar(count: int, most: int, width: int) -> str:
    """Render a histogram bar followed by its count, or blanks for zero.

    `most` is the largest count, whose bar fills `width`.
    """
    if not count:
        return " " * width
    longest = width - len(f" {most} ") - 1
    return f"{BLOCK * max(1, round(count / most * longest))} {count}".ljust(width)
