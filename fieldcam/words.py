"""Words that sentences of every part share."""

import unicodedata


def number_of(count: int, noun: str) -> str:
    """Such as "1 tag" and "2 tags"; for nouns that only take an s."""
    return f"{count:,} {noun}" if count == 1 else f"{count:,} {noun}s"


def is_name(text: str) -> bool:
    """Whether people can type it as a name: one line that a terminal shows as it is."""
    return bool(text) and text == text.strip() and text.isprintable()


def normalize_name(text: str) -> str:
    """Return the form of a name in which names that look the same compare equal.

    Removes invisible format characters (zero-width spaces, byte order marks, soft hyphens,
    direction marks), collapses each run of whitespace to one space, trims both ends and
    composes accents (Unicode NFC). Case is kept.

    Args:
        text: The name of a block, tree or operator, as typed, pasted or stored.
    """
    # Composing comes last, because a format character can separate a letter from its accent.
    visible = "".join(char for char in text if unicodedata.category(char) != "Cf")
    return unicodedata.normalize("NFC", " ".join(visible.split()))


def or_dash(value: float | None, form: str, unit: str = "") -> str:
    """A number in this form with its unit; a dash where it is not known."""
    return "-" if value is None else f"{value:{form}}{unit}"


def span(interval: tuple[float, float], form: str = ".0f") -> str:
    """Such as "38 to 49"; `form` is that of each number."""
    low, high = interval
    return f"{low:{form}} to {high:{form}}"


def signed(value: float, digits: int = 2) -> str:
    """With the sign that print uses for minus; for pages, not for terminals."""
    return f"{value:+.{digits}f}".replace("-", "\N{MINUS SIGN}")


def give_or_take(sd_mm: float | None) -> str:
    """The standard deviation of a size behind that size, such as " ±0.11"; empty: unknown."""
    return "" if sd_mm is None else f" ±{sd_mm:.2f}"


def spelled_out(text: str) -> str:
    """Text that can be stored and written: bytes of a file's name that are no UTF-8 (PEP 383)
    are spelled out, such as \\udce9."""
    return text.encode("utf-8", "backslashreplace").decode("utf-8")
