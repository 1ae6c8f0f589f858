"""The wording and the tables of a comparison with calipers, for the terminal and the report."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import astuple, dataclass

from fieldcam._util.text import format_count, format_table
from fieldcam.workflows.evaluation.comparison import CaliperComparison, TrialWarningCode, sum_counts
from fieldcam.workflows.evaluation.pairing import FruitletMatch, summarize_matches

PAIRING_CAVEAT = (
    "Fruitlets are paired by their sizes, and no outlier is dropped. Such pairs cannot reveal"
    " swapped fruitlets."
)


@dataclass(frozen=True, slots=True)
class TrialSection:
    """A question with the table and the sentences that answer it."""

    question: str
    rows: Sequence[Sequence[str]]
    """The headings and then the rows, or nothing."""
    sentences: Sequence[str]

    @property
    def alignment(self) -> str:
        """The labels are on the left, and the figures on the right."""
        return "<".ljust(len(self.rows[0]), ">")


def format_comparison(comparison: CaliperComparison) -> Iterator[str]:
    """Yield the lines that `fieldcam evaluate` prints."""
    yield from format_heading(comparison.block, comparison.simulated)
    yield from format_headline(comparison)
    for section in build_sections(comparison):
        yield from ("", section.question)
        if section.rows:
            yield from format_table(section.rows, section.alignment)
        yield from section.sentences
    if comparison.warnings:
        yield from ("", "Warnings")
        yield from (f"- {warning.text}" for warning in comparison.warnings)


def format_headline(comparison: CaliperComparison) -> Iterator[str]:
    """Yield the few sentences that a reader must not miss."""
    codes = {warning.code for warning in comparison.warnings}
    if TrialWarningCode.TAGS_MIXED_UP in codes:
        yield "The tags may be mixed up, so check them before you read on."
    if comparison.forecast is not None:
        fruit_set = comparison.forecast.set_pct
        yield (
            f"Predicted fruit set: {fruit_set.camera:.0f}% by camera,"
            f" {fruit_set.calipers:.0f}% by calipers."
        )
        if fruit_set.interval90 is None:
            yield "There are too few clusters to judge that."
        if codes & {TrialWarningCode.SIZE_ORDER, TrialWarningCode.MATCHES_DIFFER}:
            yield "A difference may be due to the table's fruit numbers. See the warnings."
    if (whole_block := comparison.whole_block) is not None:
        yield (
            f"In all {format_count(whole_block.clusters, 'cluster')}, `fieldcam forecast` predicts"
            f" {whole_block.growth:.2f} fruit per cluster, and the calipers"
            f" {whole_block.calipers:.2f} ({whole_block.error:+z.0%})."
        )
    failed = sum(scan.is_failure for scan in comparison.scans)
    yield f"The camera failed in {failed} of {format_count(len(comparison.scans), 'loop')}."


def build_sections(comparison: CaliperComparison) -> tuple[TrialSection, ...]:
    """Return the answers on the decision, the counts, and the sizes and rates."""
    return _answer_decision(comparison), _answer_counts(comparison), _answer_sizes(comparison)


def _answer_decision(comparison: CaliperComparison) -> TrialSection:
    question = "1. Would the decision be the same?"
    forecast = comparison.forecast
    if forecast is None or comparison.visits is None:
        return TrialSection(question, (), ["That is unknown. See the warnings."])
    rows = [["", "camera", "calipers", "difference", "90% CI"]]
    for label, figure in (
        ("fruit set, %", forecast.set_pct),
        ("fruit that sets", forecast.persisting),
    ):
        values = f"{figure.camera:.1f}", f"{figure.calipers:.1f}", f"{figure.difference:+z.1f}"
        rows.append([label, *values, _format_range(figure.interval90, 1)])
    start, end = comparison.visits
    sentences = [
        f"Both use the same {format_count(forecast.clusters, 'cluster')}, {start} to {end}."
    ]
    fruit = forecast.persisting
    if fruit.interval90 is None or not fruit.calipers:
        sentences.append("That is too little to tell.")
    else:
        low_pct, high_pct = (100 * limit / fruit.calipers for limit in fruit.interval90)
        sentences.append(
            f"The camera's crop load differs by {fruit.difference / fruit.calipers:+z.0%}"
            f" ({_format_range((low_pct, high_pct), 0)}%)."
        )
        sentences.append(
            "A block whose crop load is that close to its target could get other advice."
        )
    return TrialSection(question, rows, sentences)


def _answer_counts(comparison: CaliperComparison) -> TrialSection:
    rows = [["visit", "clusters", "camera", "calipers", "same count", "missed", "extra", "failed"]]
    for day in comparison.days:
        totals = sum_counts(scan for scan in comparison.scans if scan.day == day)
        rows.append([str(day), *map(str, astuple(totals))])
    sentences = []
    for scan in comparison.find_worst():
        if scan.is_complete and (scan.is_failure or scan.camera_count != scan.caliper_count):
            by_camera = "the loop failed" if scan.is_failure else f"{scan.camera_count} by camera"
            sentences.append(
                f"Tag {scan.tag_id} on {scan.day}: {by_camera}, {scan.caliper_count} by calipers."
            )
    return TrialSection("2. Does the camera find the fruit?", rows, sentences)


def _answer_sizes(comparison: CaliperComparison) -> TrialSection:
    rows = [["camera minus calipers", "pairs", "bias", "95% limits"]]
    rows.append(_format_agreement("sizes, mm", comparison.sizes))
    for day in comparison.days if len(comparison.days) > 1 else ():
        matches = [match for match in comparison.sizes if match.scan.day == day]
        rows.append(_format_agreement(f"sizes on {day}", matches))
    label, _, _, limits = _format_agreement("sizes of unrelated clusters", comparison.unrelated)
    rows.append([label, "", "", limits])
    unpaired = [comparison.find_unpaired(scan) for scan in comparison.scans]
    sentences = [
        f"Sizes without a partner: {sum(len(camera) for camera, _ in unpaired)} by camera,"
        f" {sum(len(calipers) for _, calipers in unpaired)} by calipers."
    ]
    if comparison.visits is not None:
        rows.append(_format_agreement("growth rates, mm/day", comparison.rates))
        sentences.append("The rates are from {} to {}.".format(*comparison.visits))
    if comparison.sizes:
        sentences.append(PAIRING_CAVEAT)
        if (narrowing := comparison.narrowing) is not None:
            of_rates = "" if narrowing.rates is None else f" and {narrowing.rates:.0%} for rates"
            sentences.append(
                "In a simulation of this table, they make the limits too narrow, by about"
                f" {narrowing.sizes:.0%} for sizes{of_rates}."
            )
    return TrialSection("3. Do sizes and rates agree?", rows, sentences)


def _format_agreement(label: str, matches: Sequence[FruitletMatch]) -> list[str]:
    if (agreement := summarize_matches(matches)) is None:
        return [label, "0", "-", "-"]
    return [
        label,
        str(agreement.n),
        f"{agreement.bias_mm:+z.2f}",
        _format_range(agreement.limits_mm, 2),
    ]


def _format_range(limits: Iterable[float] | None, digits: int) -> str:
    return "-" if limits is None else " to ".join(f"{limit:+z.{digits}f}" for limit in limits)


def format_heading(block: str, simulated: bool) -> Iterator[str]:
    """Yield the lines that name the block, and say if it is simulated."""
    yield f"Block {block}: camera compared with calipers."
    if simulated:
        yield "The photos are simulated, so these figures do not apply to real fruit."
