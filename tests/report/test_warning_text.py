"""The wording of forecast warnings, assumptions and fruitlet flags."""

import re
from datetime import date

import pytest

from fieldcam.growth.assumptions import Assumption, Choice
from fieldcam.growth.rates import FlaggedSize, GrowthFlag
from fieldcam.growth.typos import Size, Typo
from fieldcam.growth.warnings import ForecastWarning, WarningCode, warn_of
from fieldcam.report.growth_warnings import format_choice, format_flag, format_warning

MAY_14, MAY_18 = date(2026, 5, 14), date(2026, 5, 18)


@pytest.mark.parametrize("code", WarningCode)
def test_every_warning_is_one_line_that_names_no_screen_or_key(code: WarningCode) -> None:
    text = format_warning(ForecastWarning(code, (MAY_14, MAY_18), 3, 30))
    assert text.endswith(".") and not re.search(r"\n|[{}]|screen|\([A-Z]\)|Press", text)


@pytest.mark.parametrize(
    ("code", "noun"), [(WarningCode.UNANSWERED_QUESTIONS, "tag"), (WarningCode.BARE_TREE, "tree")]
)
def test_several_tags_or_trees_are_plural(code: WarningCode, noun: str) -> None:
    assert f" {noun} 4" in format_warning(ForecastWarning(code, (4,)))
    assert f" {noun}s 4, 9" in format_warning(ForecastWarning(code, (4, 9)))


@pytest.mark.parametrize("assumption", Assumption)
def test_every_assumption_has_a_text(assumption: Assumption) -> None:
    assert re.fullmatch(r"[A-Z][^{}:]+: [^{}]+", format_choice(Choice(assumption, (), 7)))


def test_many_typos_are_one_short_line_in_the_summary_and_all_named_in_full() -> None:
    sizes = Size(7, "a", MAY_18, 2.8), Size(7, "a", MAY_14, 10.1)
    typos = [Typo(*sizes, True, f"gala.csv, line {line}, column 5/18") for line in range(2, 42)]
    (warning,) = warn_of(WarningCode.SUSPECTED_TYPO, typos)
    short = format_warning(warning, in_full=False)
    assert "40 sizes" in short and "line 2," in short and len(short) < 120
    assert "gala.csv, line 41, column 5/18: 2.8 mm looks wrong" in format_warning(warning)


@pytest.mark.parametrize(
    ("flag", "value", "text"),
    [
        (GrowthFlag.MATCH, 0.534, "53% sure on 2026-05-14"),
        (GrowthFlag.GROWTH, 4.0, "grew an implausible 4.0 mm/day up to 2026-05-14"),
        (GrowthFlag.SHRUNK, 1.2, "shrank by an implausible 1.2 mm by 2026-05-14"),
    ],
)
def test_flag_text(flag: GrowthFlag, value: float, text: str) -> None:
    assert format_flag(FlaggedSize(flag, MAY_14, value)) == text
