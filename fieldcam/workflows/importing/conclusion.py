"""The last step of an import, which stores the accepted passes and withdraws the replaced ones."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import date
from pathlib import Path

from fieldcam.season.commands.blocks import find_season
from fieldcam.storage.journal.season import Capture, group_by_pass
from fieldcam.storage.store.store import Store
from fieldcam.types import ScanState
from fieldcam.types.videos import Shot
from fieldcam.workflows.importing.candidates import NewPass, StoredPass, locate_footage
from fieldcam.workflows.importing.reporting import update_row
from fieldcam.workflows.importing.requests import (
    ImportReport,
    ImportRequest,
    ImportRow,
    Outcome,
    Progress,
    Withdrawal,
)
from fieldcam.workflows.importing.storing import conclude_scan, exclude_pass, save_files, store_pass
from fieldcam.workflows.importing.validation import Validator
from fieldcam.workflows.importing.withdrawal import withdraw, withdraw_bare_answers


@dataclass(frozen=True, slots=True)
class Conclusion:
    """The writer of a validator's decisions, which adds what it did to a report."""

    store: Store
    request: ImportRequest
    block: str
    validator: Validator
    earlier: Mapping[Path, Sequence[Capture]]
    """The captures that `--replace` is to replace, by their file."""
    is_size_measured: bool
    """Whether the tags' size was measured."""
    build_cache_key: Callable[[NewPass, Shot], object]
    notify: Callable[[Progress], None]
    report: ImportReport

    def store_passes(self, rows: dict[NewPass, ImportRow]) -> None:
        """Store each scan in a transaction of its own, and give its rows the scan's outcome."""
        report = self.report
        decisions = self.validator.decisions
        scans: dict[tuple[date, int, str], list[NewPass]] = {}
        for new, decision in decisions.items():
            if decision.outcome in (Outcome.MEASURED, Outcome.KNOWN):
                placed = decision.original or new
                scans.setdefault((placed.day, placed.tag_id, placed.block), []).append(new)
        fruit_seen_on = {
            tag_id: day
            for (day, tag_id, _), passes in sorted(scans.items())
            if any(rows[new].strip.listed.present for new in passes)
        }
        hold_reasons = [row.hold_reason for row in rows.values() if row.hold_reason]
        conflicts = {
            conflict.key for hold_reason in hold_reasons for conflict in hold_reason.conflicts
        }
        for (day, tag_id, block), passes in sorted(scans.items()):
            may_be_bare = block == self.block and day > fruit_seen_on.get(tag_id, date.min)
            is_bare = may_be_bare and tag_id in self.request.bare_tags
            is_bare |= any(self.request.get_answer(new.key).is_bare for new in passes)
            report.withdrawals += self.store.transact(self._store_scan, passes)
            season = find_season(self.store, block)
            if season is None or not season.get_scan(tag_id, day).captures:
                continue  # It is only the copy of a pass that was held back.
            scan = conclude_scan(
                self.store, block, tag_id, day, self.request.accepts_confirm, is_bare
            )
            report.scans.append(scan)
            season = self.store.load_season(season.block.id)
            for new in passes:
                if decisions[new].outcome is Outcome.MEASURED:
                    report.added += len(new.origins)
                else:
                    report.known += len(new.origins)
                rows[new] = update_row(rows[new], decisions[new].outcome, season, scan)
                keys = [self.build_cache_key(new, shot) for shot in new.found.shots]
                if new.key not in conflicts:  # Its pictures may still be asked for.
                    new.cache.discard([*new.found.names, *new.results], keys)
            self.notify(Progress(1.0, tuple(rows.values())))

    def _store_scan(self, passes: Sequence[NewPass]) -> list[Withdrawal]:
        """Store one scan's new passes, and withdraw exactly those that they replace."""
        decisions = self.validator.decisions
        added = [new for new in passes if decisions[new].outcome is Outcome.MEASURED]
        replaced = [capture for new in added for capture in self._list_replaced(new)]
        withdrawals = withdraw(self.store, replaced)
        for new in passes:
            if new in added:
                store_pass(self.store, new, is_size_measured=self.is_size_measured)
            else:
                save_files(self.store, new, filter(self.store.objects.is_corrupt, new.found.names))
        withdraw_bare_answers(self.store, replaced)
        return withdrawals

    def _list_replaced(self, new: NewPass) -> list[Capture]:
        """Return the captures of a pass's earlier import, and of the passes that it overrides."""
        paths = {origin.path for origin in new.origins}
        earlier = [capture for path in paths for capture in self.earlier.get(path, ())]
        replaced = [
            view for stored in self.validator.decisions[new].replaced for view in stored.captures
        ]
        for views in group_by_pass(earlier):
            is_pair = views[0].taken.frame is None
            if is_pair or any(new.overlaps(locate_footage(view)) for view in views):
                replaced += views
        return replaced

    def record_exclusions(self) -> None:
        """Record an exclusion for each pass that the user left out or moved to another block."""
        for new, decision in self.validator.decisions.items():
            is_left_out = self.request.get_answer(new.key).is_left_out
            is_moved = new.block != self.block and decision.outcome is Outcome.MEASURED
            compared_pass = decision.original
            if (
                is_left_out
                and isinstance(compared_pass, StoredPass)
                and compared_pass.block == new.block
            ):
                # Declining to import a stored pass in another way leaves it as it is.
                if self.validator.describe_difference(new, compared_pass) is None:
                    self.report.withdrawals += withdraw(self.store, compared_pass.captures)
                    withdraw_bare_answers(self.store, compared_pass.captures)
            elif is_left_out or is_moved:
                exclude_pass(self.store, self.block, new)

    def list_unmet_options(self) -> Iterator[str]:
        """Yield a warning for each pass that was not replaced, and each tag that is not bare."""
        for capture in sorted(self.validator.replaced, key=lambda capture: capture.entry.order):
            if not self.store.load_capture(capture.id).is_withdrawn:
                yield (
                    f"The earlier import of tag {capture.tag_id} on {capture.day} stays, because"
                    " nothing replaced it."
                )
        bare = {scan.tag_id for scan in self.report.scans if scan.state is ScanState.BARE}
        for tag_id in sorted(self.request.bare_tags - bare):
            yield f"Tag {tag_id} was not marked as bare, because it has no empty list here."
