"""Serialization of an `AnalysisResult` as one line of JSON.

The worker serializes a result once, and that text is stored. Arrays are unpacked only on demand. A
round trip changes disparities by at most 1/128 px and cloud points by at most 0.005 mm. `schema` is
the format version: older results are upgraded on loading, and newer ones are rejected.

The schema classes declare the names, types and order of the JSON fields. Fields that early versions
did not write have a default that means unknown. All others are required.

Masks are run-length encoded. Disparity maps and point clouds are stored as base64 of
zlib-compressed integers. Each decoder knows the expected size and rejects any other, so corrupted
or malicious input cannot exhaust memory.
"""

import zlib
from dataclasses import dataclass

import msgspec

from fieldcam.codec.forms import Form, ReadingForm, dump_form
from fieldcam.errors import ReadingInvalid
from fieldcam.values import READING_SCHEMA_VERSION, ClusterReading

DAMAGED = "The stored result is corrupted."


@dataclass(frozen=True, slots=True, eq=False)
class EncodedReading:
    """A result in its stored format, with its arrays still packed."""

    text: str
    form: ReadingForm
    """The parsed text."""

    def decode(self) -> ClusterReading:
        """Unpack the masks, clouds and disparity, raising InvalidResultError if corrupted."""
        try:
            return self.form.value()
        except (OverflowError, ValueError, zlib.error) as error:
            raise ReadingInvalid(DAMAGED) from error


def dump_reading(reading: ClusterReading) -> str:
    """Serialize a result, raising ValueError if a number is not finite."""
    return dump_form(ReadingForm.of(reading))


def parse_reading(text: str) -> EncodedReading:
    """Parse a result without unpacking its arrays.

    Raises:
        InvalidResultError: If the text is not a result or has a newer format version.
    """
    _check_version(text)
    try:
        return EncodedReading(text, msgspec.json.decode(text, type=ReadingForm))
    except (msgspec.DecodeError, ValueError, RecursionError) as error:
        raise ReadingInvalid(DAMAGED) from error


def load_reading(text: str) -> ClusterReading:
    """Parse and fully decode a result, raising InvalidResultError if it is invalid."""
    return parse_reading(text).decode()


class _Version(Form, frozen=True):
    schema: int


def _check_version(text: str) -> None:
    try:
        schema = msgspec.json.decode(text, type=_Version).schema
    except msgspec.ValidationError as error:
        raise ReadingInvalid("The data is not a stored result.") from error
    except (msgspec.DecodeError, ValueError, RecursionError) as error:
        raise ReadingInvalid("The stored result is corrupted: it is not valid JSON.") from error
    if schema > READING_SCHEMA_VERSION:
        raise ReadingInvalid(
            f"The result was stored by a newer fieldcam (format version {schema}; this one"
            f" supports up to {READING_SCHEMA_VERSION}).",
            "Update fieldcam on this machine.",
        )
