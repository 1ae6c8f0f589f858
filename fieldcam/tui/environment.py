"""Variables that choose one of a few things; any other value is told, since it changes nothing."""

from collections.abc import Iterator, Mapping

from fieldcam.models import PRECISION_VARIABLE, Precision
from fieldcam.tui import looks, sound

CHOICES = {
    sound.VARIABLE: sound.CHOICES,
    looks.VARIABLE: tuple(looks.PictureStyle),
    PRECISION_VARIABLE: tuple(Precision),
}


def not_followed(environ: Mapping[str, str]) -> Iterator[str]:
    """Yield a warning for each environment variable whose value is not one of its choices."""
    for variable, choices in CHOICES.items():
        named = environ.get(variable, "")
        if named and named not in choices:
            yield (
                f"{variable} has the unknown value {named!a}. Valid values: {', '.join(choices)}."
            )
