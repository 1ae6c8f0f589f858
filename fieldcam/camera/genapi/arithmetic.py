"""The operators and functions of the GenApi formula language.

Integer operands use 64-bit two's complement, like the standard's integer nodes. If either operand
is a float, so is the result. Undefined operations raise ArithmeticError or a subclass.
"""

import math
import operator
import sys
from collections.abc import Callable, Mapping
from types import MappingProxyType

Number = int | float

MIN_INT = -(2**63)
MAX_INT = 2**63 - 1
MAX_FLOAT = sys.float_info.max
_MODULUS = 2**64
_INT_BITS = 64


def wrap(value: int) -> int:
    """Wrap an integer to the signed 64-bit range."""
    return (value - MIN_INT) % _MODULUS + MIN_INT


def to_int(value: Number) -> int:
    """Truncate toward zero, as C does; raise OverflowError for a float beyond 64 bits."""
    if isinstance(value, int):
        return value
    if not MIN_INT <= value <= MAX_INT:  # NaN also fails this test.
        raise OverflowError(f"{value} is not a 64-bit integer")
    return wrap(int(value))


def nearest_int(value: Number) -> int:
    """Round to an integer, with halves away from zero."""
    return to_int(value if isinstance(value, int) else math.copysign(_half_up(abs(value)), value))


def _half_up(value: float) -> float:
    """Round to the nearest integer with halves going up; pass infinity and NaN through."""
    return math.floor(value + 0.5) if math.isfinite(value) else value


def _with_wraparound(
    exact: Callable[[Number, Number], Number],
) -> Callable[[Number, Number], Number]:
    """Wrap the binary operator `exact` so that integer results overflow as 64-bit values."""

    def operate(left: Number, right: Number) -> Number:
        result = exact(left, right)
        return wrap(result) if isinstance(result, int) else result

    return operate


def _comparison(holds: Callable[[Number, Number], bool]) -> Callable[[Number, Number], Number]:
    """Wrap the comparison `holds` to return 1 or 0, as a float if an operand is a float."""

    def operate(left: Number, right: Number) -> Number:
        return _match_type(int(holds(left, right)), left, right)

    return operate


def _bitwise(exact: Callable[[int, int], int]) -> Callable[[Number, Number], Number]:
    """Wrap the bitwise operator `exact` to work on operands truncated to 64-bit integers.

    The result is a float if either operand is a float.
    """

    def operate(left: Number, right: Number) -> Number:
        return _match_type(wrap(exact(to_int(left), to_int(right))), left, right)

    return operate


def _match_type(result: int, left: Number, right: Number) -> Number:
    """Return `result` as an int if both operands are ints, or else as a float."""
    return result if isinstance(left, int) and isinstance(right, int) else float(result)


def _divide(left: Number, right: Number) -> Number:
    """Divide as C does, truncating toward zero if both operands are integers."""
    if isinstance(left, int) and isinstance(right, int):
        quotient = abs(left) // abs(right)
        return quotient if (left < 0) == (right < 0) else -quotient
    return left / right


def _remainder(left: Number, right: Number) -> Number:
    """Return the remainder with the sign of `left`, as in C."""
    if right == 0:
        raise ZeroDivisionError("remainder of a division by zero")
    if isinstance(left, int) and isinstance(right, int):
        return int(math.copysign(1, left)) * (abs(left) % abs(right))
    return _with_domain_check(math.fmod)(left, right)


def _power(base: Number, exponent: Number) -> Number:
    """Raise `base` to a power, modulo 2**64 for integers; float overflow gives infinity."""
    if isinstance(base, int) and isinstance(exponent, int):
        if exponent >= 0:
            return pow(base, exponent, _MODULUS)
        return to_int(1 / base ** min(-exponent, 2)) if abs(base) != 1 else base ** (exponent % 2)
    try:
        return _with_domain_check(math.pow)(base, exponent)
    except OverflowError:
        return math.copysign(math.inf, base)


def _with_domain_check(function: Callable[..., float]) -> Callable[..., float]:
    """Wrap a function so that a domain error raises ArithmeticError."""

    def call(*arguments: Number) -> float:
        try:
            return function(*arguments)
        except ValueError as error:
            raise ArithmeticError(f"{function.__name__} is undefined for this argument") from error

    return call


def _sign(value: Number) -> Number:
    sign = (value > 0) - (value < 0)
    return sign if isinstance(value, int) else float(sign)


def _round(value: float, digits: Number = 0) -> float:
    """Round to some digits, with halves away from zero."""
    scale = math.pow(10.0, max(-300, min(300, to_int(digits))))
    return math.copysign(_half_up(abs(value) * scale) / scale, value)


BINARY: Mapping[str, Callable[[Number, Number], Number]] = MappingProxyType(
    {
        "=": _comparison(operator.eq),
        "<>": _comparison(operator.ne),
        "<": _comparison(operator.lt),
        ">": _comparison(operator.gt),
        "<=": _comparison(operator.le),
        ">=": _comparison(operator.ge),
        "+": _with_wraparound(operator.add),
        "-": _with_wraparound(operator.sub),
        "*": _with_wraparound(operator.mul),
        "/": _with_wraparound(_divide),
        "%": _with_wraparound(_remainder),
        "**": _with_wraparound(_power),
        "&": _bitwise(operator.and_),
        "|": _bitwise(operator.or_),
        "^": _bitwise(operator.xor),
        # Like a CPU, use only the low six bits of the shift count.
        "<<": _bitwise(lambda value, count: value << count % _INT_BITS),
        ">>": _bitwise(lambda value, count: value >> count % _INT_BITS),
    }
)
"""The operators that do not short-circuit."""

UNARY: Mapping[str, Callable[[Number], Number]] = MappingProxyType(
    {
        "+": lambda value: value,
        "-": lambda value: BINARY["-"](0, value),
        "~": lambda value: BINARY["^"](value, -1),
        "!": lambda value: BINARY["="](value, 0),
    }
)

FUNCTIONS: Mapping[str, tuple[Callable[..., Number], int, int]] = MappingProxyType(
    {
        "SGN": (_sign, 1, 1),
        "NEG": (UNARY["-"], 1, 1),
        "ABS": (lambda value: BINARY["*"](value, _sign(value)), 1, 1),
        "SQRT": (_with_domain_check(math.sqrt), 1, 1),
        "EXP": (math.exp, 1, 1),
        "LN": (_with_domain_check(math.log), 1, 1),
        "LG": (_with_domain_check(math.log10), 1, 1),
        "SIN": (_with_domain_check(math.sin), 1, 1),
        "COS": (_with_domain_check(math.cos), 1, 1),
        "TAN": (_with_domain_check(math.tan), 1, 1),
        "ASIN": (_with_domain_check(math.asin), 1, 1),
        "ACOS": (_with_domain_check(math.acos), 1, 1),
        "ATAN": (math.atan, 1, 1),
        "ATAN2": (math.atan2, 2, 2),
        "TRUNC": (lambda value: float(to_int(value)), 1, 1),
        "ROUND": (_round, 1, 2),
        "FLOOR": (lambda value: float(math.floor(to_finite(value))), 1, 1),
        "CEIL": (lambda value: float(math.ceil(to_finite(value))), 1, 1),
    }
)
"""Each function with its minimum and maximum number of arguments."""

CONSTANTS: Mapping[str, float] = MappingProxyType({"E": math.e, "PI": math.pi})


def to_finite(value: Number) -> Number:
    """Return a value, raising OverflowError if it is infinite or NaN."""
    if not math.isfinite(value):
        raise OverflowError("the result is not finite")
    return value
