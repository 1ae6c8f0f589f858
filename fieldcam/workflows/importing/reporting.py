"""What an import reports about its files, its passes and the clusters to film again."""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from datetime import date
from functools import cache as cache_results
from pathlib import Path

from fieldcam.growth.visits import MIN_DAYS
from fieldcam.growth.warnings import check_dates
from fieldcam.report.growth_warnings import format_warning
from fieldcam.season.commands.blocks import find_season
from fieldcam.season.commands.state import DisplayedCapture
from fieldcam.season.queries.best_views import load_comparison
from fieldcam.season.queries.history import check_size_coverage
from fieldcam.storage.journal.season import Season
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.storage.store.store import Store
from fieldcam.types import TAG_SIZE_MM, Presence, Reason, ReasonCode, ScanState
from fieldcam.workflows.importing.candidates import INCOMPLETE, NewPass, StoredPass, find_flaw
from fieldcam.workflows.importing.pair_folders import UNTAGGED
from fieldcam.workflows.importing.requests import (
    FileReport,
    ImportedScan,
    ImportRequest,
    ImportRow,
    Outcome,
    Retake,
)
from fieldcam.workflows.importing.validation import Validator

NOT_FILMED = Reason(
    ReasonCode.NO_TAG, "No video shows it. Film it, with all of its tag in the frame."
)
AMBIGUOUS = Reason(
    ReasonCode.WRONG_TAG, "It may be another cluster. Check its list in the app, and the tag."
)
UNSIZED = Reason(
    ReasonCode.UNSIZED, "Most fruitlets have no size. Hold leaves aside and the card still."
)


@dataclass(slots=True)
class FileLog:
    """The display name, outcome and error messages of each file of an import."""

    names: dict[Path, str] = field(default_factory=dict)
    outcomes: dict[Path, Outcome] = field(default_factory=dict)
    """The outcome of a file that has no pass."""
    notes: dict[Path, list[str]] = field(default_factory=dict)
    cluster_notes: dict[Path, list[str]] = field(default_factory=dict)

    def record(self, path: Path, outcome: Outcome, *texts: str) -> None:
        """Set a file's outcome, and add messages about it."""
        self.outcomes[path] = outcome
        self.notes.setdefault(path, []).extend(texts)

    def report(self, rows: dict[NewPass, ImportRow]) -> Iterator[FileReport]:
        """Yield the outcome of each file, given the rows of all passes."""
        passes: dict[Path, list[ImportRow]] = {}
        for new, row in rows.items():
            for path in {origin.path for origin in new.origins}:
                passes.setdefault(path, []).append(row)
        for path, name in self.names.items():
            file_rows = passes.get(path, [])
            outcomes = {row.outcome for row in file_rows} or {self.outcomes[path]}
            notes = list(
                dict.fromkeys(
                    f"Tag {row.strip.tag_id}: {row.note}" for row in file_rows if row.note
                )
            )
            notes += self.cluster_notes.get(path, ())
            outcome = next(outcome for outcome in Outcome if outcome in outcomes)
            of_file = dict.fromkeys(self.notes.get(path, ()))
            yield FileReport(name, outcome, tuple(of_file), tuple(notes))


class PassDescriber:
    """A source of the rows of the passes that a validator has decided on."""

    def __init__(self, validator: Validator) -> None:
        self._validator = validator
        self._flaw_of = cache_results(find_flaw)

    def describe(self, new: NewPass) -> ImportRow:
        """Return the row of a validated pass."""
        decision = self._validator.decisions[new]
        row = ImportRow(
            new.key,
            new.name,
            new.block,
            self.get_analyzed(new).strip,
            decision.outcome,
            decision.note,
            decision.hold_reason,
        )
        if flaw := self.find_flaw(new):
            return replace(row, outcome=Outcome.UNUSABLE, note=flaw.text)
        return row

    def get_analyzed(self, new: NewPass) -> NewPass | StoredPass:
        """Return a pass with its results, which may be those of its earlier import."""
        return new if new.results else self._validator.decisions[new].original or new

    def find_flaw(self, new: NewPass) -> Reason | None:
        """Return why an accepted pass must be filmed again, or None."""
        if self._validator.decisions[new].outcome not in (Outcome.MEASURED, Outcome.KNOWN):
            return None
        flaw = self._flaw_of(self.get_analyzed(new))
        if flaw is not None and flaw.code is ReasonCode.NO_TAG and not new.is_filmed:
            return UNTAGGED
        return flaw


def update_row(
    row: ImportRow, outcome: Outcome, season: StoredSeason, scan: ImportedScan
) -> ImportRow:
    """Return a stored pass's row with its scan's pictures. `outcome` is the validator's."""
    fruitlet_list = scan.listed
    row = replace(row, strip=load_comparison(season, scan.tag_id, scan.day, fruitlet_list))
    if scan.state is ScanState.BARE:
        return replace(row, outcome=outcome, note="The cluster is bare.")
    if fruitlet_list.is_interrupted:
        return replace(row, outcome=Outcome.UNUSABLE, note=INCOMPLETE.text)
    if fruitlet_list.is_empty:
        photo = DisplayedCapture.load(season, season.captures[fruitlet_list.used[0]])
        note = f"No fruitlet was found. Is the cluster bare? If so, add --bare {scan.tag_id}."
        return replace(row, outcome=Outcome.UNUSABLE, note=note, empty_photo=photo)
    if fruitlet_list.ambiguity is not None:
        return replace(row, note=AMBIGUOUS.text)
    return row


def check_block(season: Season | None) -> Iterator[str]:
    """Yield warnings about a block's visit dates and inconsistent tag sizes."""
    if season is None:
        return
    yield from map(format_warning, check_dates(sorted(season.visits), date.today()))
    by_phone = (capture for capture in season.captures.values() if capture.taken.is_phone)
    sizes_mm = sorted({season.get_tag_size_mm(capture) or TAG_SIZE_MM for capture in by_phone})
    if len(sizes_mm) > 1:
        yield (
            f"The imports of this block have tag sizes from {sizes_mm[0]:g} to {sizes_mm[-1]:g} mm."
            " If the tags are the same, enter their size in Setup, or the growth rates will be off."
        )


def list_retakes(
    store: Store,
    request: ImportRequest,
    block: str,
    imported: Iterable[ImportedScan],
    rows: Iterable[ImportRow],
    flaws: Mapping[tuple[date, int], Reason],
) -> Iterator[Retake]:
    """Yield the clusters without a usable pass, or with sizes for under half of their fruit."""
    season = find_season(store, block)
    scans = {(scan.day, scan.tag_id): scan for scan in imported if scan.block == block}
    days = sorted({day for day, _ in (*scans, *flaws)})
    held = {row.strip.tag_id for row in rows if row.outcome is Outcome.HELD}
    for day in days:
        is_adequate = check_size_coverage(store.load_season(season.block.id), day) if season else {}
        tags = {tag_id for on, tag_id in (*scans, *flaws) if on == day}
        # The days of one visit are asked about together, under the last one.
        is_last = not any(0 < (other - day).days < MIN_DAYS for other in days)
        if season is not None and request.is_phone and is_last:
            tags.update(k for k in season.route if not season.load_state(k, day).is_settled)
        for tag_id in sorted(tags - held):
            scan = scans.get((day, tag_id))
            is_undecided = scan is not None and bool(scan.question)
            if not is_adequate.get(tag_id, is_undecided):
                is_empty = scan is None or not scan.listed.count(Presence.SIZED)
                otherwise = UNSIZED if tag_id in is_adequate or scan else NOT_FILMED
                flaw = flaws.get((day, tag_id)) if is_empty else None
                if scan is not None and scan.listed.is_interrupted:
                    flaw = INCOMPLETE
                elif scan is not None and scan.listed.ambiguity is not None:
                    flaw = AMBIGUOUS
                yield Retake(day, tag_id, flaw or otherwise)
