"""A tokenizer and precedence parser for the formulas of SwissKnife and Converter nodes.

Operators have C's precedence, with `**` above `*`, and are all left-associative. The standard's
reference implementation has fewer levels and parses `A = 1 || B = 1` as `((A = 1) || B) = 1`. Of
25,000 formulas in 113 cameras' files, the 8 that differ all intend C's precedence. Branches are
evaluated lazily, so `(N = 0) ? 0 : (1 / N)` works for every N.
"""

import re
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass

from fieldcam.camera.genapi.arithmetic import (
    BINARY,
    CONSTANTS,
    FUNCTIONS,
    HIGHEST_INT,
    LOWEST_INT,
    MAX_FLOAT,
    UNARY,
    Number,
    nearest_int,
    to_finite,
    to_int,
    wrap,
)
from fieldcam.errors import FeatureFileInvalid, FeatureRefused
from fieldcam.foreign.bounds import MAX_FORMULA_CHARS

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

BINDING = {sign: level for level, signs in enumerate(LEVELS) for sign in signs}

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


def _variable(name: str) -> Term:
    def evaluate(lookup: Lookup) -> Number:
        value = lookup(name)
        if value is None:
            value = CONSTANTS.get(name.upper())
        if value is None:
            raise FeatureFileInvalid(f"A formula uses the undefined name {name}.")
        return value

    return evaluate


def _called(function: Callable[..., Number], arguments: Sequence[Term]) -> Term:
    return lambda lookup: function(*(argument(lookup) for argument in arguments))


def _chained(first: Term, rest: Sequence[tuple[str, Term]]) -> Term:
    """Chain operators of one level from left to right, so that long sums do not recurse."""
    if rest[0][0] in LOGIC:
        settle, terms = LOGIC[rest[0][0]], (first, *(term for _, term in rest))
        return lambda lookup: int(settle(term(lookup) for term in terms))

    def evaluate(lookup: Lookup) -> Number:
        value = first(lookup)
        for sign, term in rest:
            value = BINARY[sign](value, term(lookup))
        return value

    return evaluate


def _chosen(cases: Sequence[tuple[Term, Term]], otherwise: Term) -> Term:
    """Build a chain of `condition ? value :` cases with a final default."""

    def evaluate(lookup: Lookup) -> Number:
        value = next((value for condition, value in cases if condition(lookup)), otherwise)
        return value(lookup)

    return evaluate


@dataclass(frozen=True, slots=True)
class Domain:
    """The number type in which a formula is evaluated."""

    literal: Callable[[Number], Number]
    variable: Callable[[Number], Number]
    result: Callable[[Number], Number]
    limits: tuple[Number, Number]


WHOLE = Domain(
    literal=lambda value: value,
    variable=nearest_int,
    result=to_int,
    limits=(LOWEST_INT, HIGHEST_INT),
)
"""The domain of integer nodes: 64-bit integers, with the result truncated."""
REAL = Domain(float, float, float, limits=(-MAX_FLOAT, MAX_FLOAT))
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
            raise FeatureRefused(
                f"Cannot evaluate the camera's formula {_shortened(self.text)}: {error}."
            ) from error


def parse_formula(text: str, domain: Domain) -> Formula:
    """Parse a formula, or raise FeatureFileError."""
    if len(text) > MAX_FORMULA_CHARS:
        raise FeatureFileInvalid(f"A formula is too long ({len(text)} characters).")
    parser = _Parser(text, domain)
    try:
        return Formula(text, parser.parse(), domain)
    except RecursionError as error:
        raise parser.refuse("is nested too deeply") from error


def _shortened(text: str) -> str:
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
        term = self._choice()
        if self._kind:
            raise self.refuse(f"has {self._token!r} where it should end")
        return term

    def refuse(self, complaint: str) -> FeatureFileInvalid:
        return FeatureFileInvalid(f"The formula {_shortened(self._text)!r} {complaint}.")

    def _tokenize(self) -> Iterator[tuple[str, str]]:
        place, end = 0, len(self._text.rstrip())
        while place < end:
            found = _TOKEN.match(self._text, place)
            if found is None:
                raise self.refuse(f"cannot be parsed at {self._text[place:][:10].strip()!r}")
            kind = found.lastgroup or ""
            yield kind, found[kind]
            place = found.end()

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
            raise self.refuse(f"has {self._token or 'its end'!r} where {sign!r} is expected")

    def _choice(self) -> Term:
        cases: list[tuple[Term, Term]] = []
        while True:
            term = self._binary(0)
            if not self._take("?"):
                return _chosen(cases, term) if cases else term
            value = self._choice()
            self._expect(":")
            cases.append((term, value))

    def _binary(self, loosest: int) -> Term:
        """Parse an operand and all following operators of at least this precedence."""
        term = self._unary()
        while self._kind == "sign" and BINDING.get(self._token, -1) >= loosest:
            term = self._chain(term, BINDING[self._token])
        return term

    def _chain(self, first: Term, level: int) -> Term:
        rest: list[tuple[str, Term]] = []
        while self._kind == "sign" and self._token in LEVELS[level]:
            sign = self._token
            self._advance()
            rest.append((sign, self._binary(level + 1)))
        return _chained(first, rest)

    def _unary(self) -> Term:
        if self._kind == "sign" and self._token in UNARY:
            function = UNARY[self._token]
            self._advance()
            return _called(function, (self._unary(),))
        return self._primary()

    def _primary(self) -> Term:
        kind, token = self._kind, self._token
        if self._take("("):
            term = self._choice()
            self._expect(")")
            return term
        self._advance()
        if kind == "hexadecimal":
            return self._constant(wrap(int(token, 16)))
        if kind == "decimal":
            whole = token.isdigit() and len(token) < 20
            return self._constant(wrap(int(token)) if whole else float(token))
        if kind == "name":
            return self._call(token) if self._take("(") else _variable(token)
        raise self.refuse(f"has {token or 'its end'!r} where a value is expected")

    def _constant(self, value: Number) -> Term:
        found = self._literal(value)
        return lambda lookup: found

    def _call(self, name: str) -> Term:
        if name.upper() not in FUNCTIONS:
            raise self.refuse(f"calls the unknown function {name}")
        function, least, most = FUNCTIONS[name.upper()]
        arguments = [self._choice()]
        while self._take(","):
            arguments.append(self._choice())
        self._expect(")")
        if not least <= len(arguments) <= most:
            raise self.refuse(f"calls {name} with the wrong number of arguments ({len(arguments)})")
        return _called(function, arguments)
