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

from fieldcam.codec.forms import ResultSchema, Schema, dump_json
from fieldcam.errors import InvalidResultError
from fieldcam.values import RESULT_SCHEMA_VERSION, AnalysisResult

CORRUPTED_MESSAGE = "The stored result is corrupted."


@dataclass(frozen=True, slots=True, eq=False)
class EncodedResult:
    """A result in its stored format, with its arrays still packed."""

    text: str
    parsed: ResultSchema
    """The parsed text."""

    def decode(self) -> AnalysisResult:
        """Unpack the masks, clouds and disparity, raising InvalidResultError if corrupted."""
        try:
            return self.parsed.to_value()
        except (OverflowError, ValueError, zlib.error) as error:
            raise InvalidResultError(CORRUPTED_MESSAGE) from error


def dump_result(result: AnalysisResult) -> str:
    """Serialize a result, raising ValueError if a number is not finite."""
    return dump_json(ResultSchema.from_value(result))


def parse_result(text: str) -> EncodedResult:
    """Parse a result without unpacking its arrays.

    Raises:
        InvalidResultError: If the text is not a result or has a newer format version.
    """
    _check_version(text)
    try:
        return EncodedResult(text, msgspec.json.decode(text, type=ResultSchema))
    except (msgspec.DecodeError, ValueError, RecursionError) as error:
        raise InvalidResultError(CORRUPTED_MESSAGE) from error


def load_result(text: str) -> AnalysisResult:
    """Parse and fully decode a result, raising InvalidResultError if it is invalid."""
    return parse_result(text).decode()


class _Version(Schema, frozen=True):
    schema: int


def _check_version(text: str) -> None:
    try:
        schema = msgspec.json.decode(text, type=_Version).schema
    except msgspec.ValidationError as error:
        raise InvalidResultError("The data is not a stored result.") from error
    except (msgspec.DecodeError, ValueError, RecursionError) as error:
        raise InvalidResultError("The stored result is corrupted: it is not valid JSON.") from error
    if schema > RESULT_SCHEMA_VERSION:
        raise InvalidResultError(
            f"The result was stored by a newer fieldcam (format version {schema}; this one"
            f" supports up to {RESULT_SCHEMA_VERSION}).",
            "Update fieldcam on this machine.",
        )
