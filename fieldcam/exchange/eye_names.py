"""Which eye an image or a folder is of, by its name, in the ways that programs name them."""

import re
from collections.abc import Mapping
from dataclasses import dataclass

SIDES = ("left", "right")
_SEPARATORS = "_-. *"


@dataclass(frozen=True, slots=True)
class Naming:
    """A naming scheme that distinguishes left from right images."""

    pattern: re.Pattern[str]
    """A pattern whose named group matches the side."""
    sides: Mapping[str, str]
    """The side for each lowercase match of that group."""

    def parse(self, stem: str) -> tuple[str, str] | None:
        """Return the pair name and the side in a file stem, or None if it has no side."""
        found = list(self.pattern.finditer(stem))
        if not found:
            return None
        last = found[-1]
        shared = f"{stem[: last.start()]}*{stem[last.end() :]}".strip(_SEPARATORS)
        # A name like `LEFT.JPG` leaves nothing, so it is the only pair.
        return shared or "pair", self.sides[last["eye"].lower()]


LEFT_RIGHT_NAMING = Naming(
    # Do not match inside a word such as "bright", but do match camel case such as camLeft.
    re.compile(
        r"(?:(?<![A-Za-z])(?=(?i:left|right))|(?<=[a-z])(?=L|R))"
        r"(?P<eye>(?i:left|right))(?![a-z])"
    ),
    {"left": "left", "right": "right"},
)
"""1_left, left01, LEFT, 12-Right, camLeft."""
NAMINGS = (
    LEFT_RIGHT_NAMING,
    Naming(
        re.compile(r"(?<![A-Za-z])(?i:camera|cam|image|img|im)[_-]?(?P<eye>[01])(?!\d)"),
        {"0": "left", "1": "right"},
    ),
    Naming(
        re.compile(r"(?<![A-Za-z])(?i:camera|cam)[_-]?(?P<eye>[12])(?!\d)"),
        {"1": "left", "2": "right"},
    ),
    Naming(re.compile(r"(?<![A-Za-z])(?P<eye>[LlRr])(?![A-Za-z])"), {"l": "left", "r": "right"}),
)
"""The supported schemes, in order of precedence."""
