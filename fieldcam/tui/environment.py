"""Variables that choose one of a few things; any other value is told, since it changes nothing."""

from collections.abc import Iterator, Mapping

from fieldcam.models import PRECISION_VARIABLE, Precision
from fieldcam.tui import looks, sound

VARIABLE_CHOICES = {
    sound.VARIABLE: sound.CHOICES,
    looks.IMAGE_STYLE_VARIABLE: tuple(looks.ImageStyle),
    PRECISION_VARIABLE: tuple(Precision),
}


def iter_variable_warnings(environ: Mapping[str, str]) -> Iterator[str]:
    """Yield a warning for each environment variable whose value is not one of its choices."""
    for variable, choices in VARIABLE_CHOICES.items():
        value = environ.get(variable, "")
        if value and value not in choices:
            yield (
                f"{variable} has the unknown value {value!a}. Valid values: {', '.join(choices)}."
            )
