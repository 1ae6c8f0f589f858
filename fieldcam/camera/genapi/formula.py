"""A tokenizer and precedence parser for the formulas of SwissKnife and Converter nodes.

Operators have C's precedence, with `**` above `*`, and are all left-associative. The standard's
reference implementation has fewer levels and parses `A = 1 || B = 1` as `((A = 1) || B) = 1`. Of
25,000 formulas in 113 cameras' files, the 8 that differ all intend C's precedence. Branches are
evaluated lazily, so `(N = 0) ? 0 : (1 / N)` works for every N.
"""

import re
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass

from fieldcam._util.limits import MAX_FORMULA_CHARS
from fieldcam.camera.genapi.arithmetic import (
    BINARY,
    CONSTANTS,
    FUNCTIONS,
    MAX_FLOAT,
    MAX_INT,
    MIN_INT,
    UNARY,
    Number,
    nearest_int,
    to_finite,
    to_int,
    wrap,
)
from fieldcam.errors import FeatureAccessError, FeatureFileError

LEVELS: tuple[frozenset[str], ...] = (
    frozenset({"||"}),
    frozenset({"&&"}),
    frozenset({"|"}),
    frozenset({"^"}),
    frozenset({"&"}),
    frozenset({"=", "<>"}),
    frozenset({"<", ">", "<=", ">="}),
    frozenset({"<<", ">>"}),
    frozenset({"+", "-"}),
    frozenset({"*", "/", "%"}),
    frozenset({"**"}),
)
"""The binary operators, from lowest to highest precedence."""

LOGIC = {"||": any, "&&": all}
"""The short-circuit operators."""

PRECEDENCE = {sign: level for level, signs in enumerate(LEVELS) for sign in signs}

_TOKEN = re.compile(
    r"\s*(?:(?P<hexadecimal>0[xX][0-9A-Fa-f]+)"
    r"|(?P<decimal>(?:[0-9]+\.?[0-9]*|\.[0-9]+)(?:[eE][+-]?[0-9]+)?)"
    r"|(?P<name>[A-Za-z_][A-Za-z0-9_.]*)"
    r"|(?P<sign>\*\*|<<|>>|<=|>=|<>|&&|\|\||[-+*/%&|^~!=<>?:(),]))"
)

Lookup = Callable[[str], Number | None]
"""A function that returns a variable's value, or None for an unknown name."""


Term = Callable[[Lookup], Number]
"""A function that evaluates part of a formula."""


def _variable_term(name: str) -> Term:
    """Return a term that evaluates to the named variable, or else the built-in constant."""

    def evaluate(lookup: Lookup) -> Number:
        value = lookup(name)
        if value is None:
            value = CONSTANTS.get(name.upper())
        if value is None:
            raise FeatureFileError(f"A formula uses the undefined name {name}.")
        return value

    return evaluate


def _call_term(function: Callable[..., Number], arguments: Sequence[Term]) -> Term:
    return lambda lookup: function(*(argument(lookup) for argument in arguments))


def _chain_term(first: Term, rest: Sequence[tuple[str, Term]]) -> Term:
    """Return a term that applies each (operator, term) of `rest` to `first` in order.

    The operators have equal precedence. They are applied in a loop so that long sums do not
    recurse.
    """
    if rest[0][0] in LOGIC:
        settle, terms = LOGIC[rest[0][0]], (first, *(term for _, term in rest))
        return lambda lookup: int(settle(term(lookup) for term in terms))

    def evaluate(lookup: Lookup) -> Number:
        value = first(lookup)
        for sign, term in rest:
            value = BINARY[sign](value, term(lookup))
        return value

    return evaluate


def _conditional_term(cases: Sequence[tuple[Term, Term]], default: Term) -> Term:
    """Build a chain of `condition ? value :` cases with a final default."""

    def evaluate(lookup: Lookup) -> Number:
        value = next((value for condition, value in cases if condition(lookup)), default)
        return value(lookup)

    return evaluate


@dataclass(frozen=True, slots=True)
class Domain:
    """The number type in which a formula is evaluated."""

    literal: Callable[[Number], Number]
    variable: Callable[[Number], Number]
    result: Callable[[Number], Number]
    limits: tuple[Number, Number]


INTEGER_DOMAIN = Domain(
    literal=lambda value: value,
    variable=nearest_int,
    result=to_int,
    limits=(MIN_INT, MAX_INT),
)
"""The domain of integer nodes: 64-bit integers, with the result truncated."""
FLOAT_DOMAIN = Domain(float, float, float, limits=(-MAX_FLOAT, MAX_FLOAT))
"""The domain of float nodes."""


@dataclass(frozen=True, slots=True)
class Formula:
    """A parsed formula."""

    text: str
    term: Term
    domain: Domain

    def evaluate(self, lookup: Lookup) -> Number:
        """Evaluate to an int in `INTEGER_DOMAIN` or a finite float in `FLOAT_DOMAIN`.

        Raises:
            FeatureAccessError: If the result is undefined for the variables' values.
            FeatureFileError: If the formula uses an undefined name.
        """

        def variable(name: str) -> Number | None:
            value = lookup(name)
            return None if value is None else self.domain.variable(value)

        try:
            return self.domain.result(to_finite(self.term(variable)))
        except ArithmeticError as error:
            raise FeatureAccessError(
                f"Cannot evaluate the camera's formula {_truncate(self.text)}: {error}."
            ) from error


def parse_formula(text: str, domain: Domain) -> Formula:
    """Parse a formula, or raise FeatureFileError."""
    if len(text) > MAX_FORMULA_CHARS:
        raise FeatureFileError(f"A formula is too long ({len(text)} characters).")
    parser = _Parser(text, domain)
    try:
        return Formula(text, parser.parse(), domain)
    except RecursionError as error:
        raise parser.make_error("is nested too deeply") from error


def _truncate(text: str) -> str:
    plain = " ".join(text.split())
    return plain if len(plain) <= 80 else f"{plain[:79]}…"


class _Parser:
    """A precedence-climbing parser for one formula."""

    def __init__(self, text: str, domain: Domain) -> None:
        self._text = text
        self._literal = domain.literal
        self._tokens = self._tokenize()
        self._advance()

    def parse(self) -> Term:
        """Parse the whole formula into a callable term, or raise FeatureFileError."""
        term = self._conditional()
        if self._kind:
            raise self.make_error(f"has {self._token!r} where it should end")
        return term

    def make_error(self, complaint: str) -> FeatureFileError:
        """Build an error that quotes the formula, followed by `complaint`."""
        return FeatureFileError(f"The formula {_truncate(self._text)!r} {complaint}.")

    def _tokenize(self) -> Iterator[tuple[str, str]]:
        """Yield each token as (kind, text), raising FeatureFileError at invalid input."""
        position, end = 0, len(self._text.rstrip())
        while position < end:
            found = _TOKEN.match(self._text, position)
            if found is None:
                raise self.make_error(f"cannot be parsed at {self._text[position:][:10].strip()!r}")
            kind = found.lastgroup or ""
            yield kind, found[kind]
            position = found.end()

    def _advance(self) -> None:
        self._kind, self._token = next(self._tokens, ("", ""))

    def _take(self, sign: str) -> bool:
        """Consume the next token if it is this operator, and return whether it was."""
        if self._kind != "sign" or self._token != sign:
            return False
        self._advance()
        return True

    def _expect(self, sign: str) -> None:
        if not self._take(sign):
            raise self.make_error(f"has {self._token or 'its end'!r} where {sign!r} is expected")

    def _conditional(self) -> Term:
        """Parse a full expression, including any `condition ? value : other` operators."""
        cases: list[tuple[Term, Term]] = []
        while True:
            term = self._binary(0)
            if not self._take("?"):
                return _conditional_term(cases, term) if cases else term
            value = self._conditional()
            self._expect(":")
            cases.append((term, value))

    def _binary(self, min_level: int) -> Term:
        """Parse an operand and all following operators of at least this precedence."""
        term = self._unary()
        while self._kind == "sign" and PRECEDENCE.get(self._token, -1) >= min_level:
            term = self._chain(term, PRECEDENCE[self._token])
        return term

    def _chain(self, first: Term, level: int) -> Term:
        """Parse the operators of one precedence level, and their operands, after `first`."""
        rest: list[tuple[str, Term]] = []
        while self._kind == "sign" and self._token in LEVELS[level]:
            sign = self._token
            self._advance()
            rest.append((sign, self._binary(level + 1)))
        return _chain_term(first, rest)

    def _unary(self) -> Term:
        """Parse an operand with any unary operators before it."""
        if self._kind == "sign" and self._token in UNARY:
            function = UNARY[self._token]
            self._advance()
            return _call_term(function, (self._unary(),))
        return self._primary()

    def _primary(self) -> Term:
        """Parse a number, variable, function call or parenthesized expression."""
        kind, token = self._kind, self._token
        if self._take("("):
            term = self._conditional()
            self._expect(")")
            return term
        self._advance()
        if kind == "hexadecimal":
            return self._constant(wrap(int(token, 16)))
        if kind == "decimal":
            whole = token.isdigit() and len(token) < 20
            return self._constant(wrap(int(token)) if whole else float(token))
        if kind == "name":
            return self._call(token) if self._take("(") else _variable_term(token)
        raise self.make_error(f"has {token or 'its end'!r} where a value is expected")

    def _constant(self, value: Number) -> Term:
        found = self._literal(value)
        return lambda lookup: found

    def _call(self, name: str) -> Term:
        """Parse the arguments of a call to the built-in function `name` and return its term."""
        if name.upper() not in FUNCTIONS:
            raise self.make_error(f"calls the unknown function {name}")
        function, least, most = FUNCTIONS[name.upper()]
        arguments = [self._conditional()]
        while self._take(","):
            arguments.append(self._conditional())
        self._expect(")")
        if not least <= len(arguments) <= most:
            raise self.make_error(
                f"calls {name} with the wrong number of arguments ({len(arguments)})"
            )
        return _call_term(function, arguments)
