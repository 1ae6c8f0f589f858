"""Every command of the operator, with a check of the effect that its message states."""

import re
from collections.abc import Callable
from dataclasses import replace

from fieldcam.season.commands import calipers, captures, checks, counts, navigation
from fieldcam.season.commands.checks import Pick
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.storage.journal.season import Scan
from fieldcam.types import Flag, Presence, ScanState
from fieldcam.types.fruitlet_lists import FruitletList, ListedFruitlet, ScanOutcome
from fieldcam.types.stored_lists import Outline
from support.factories.results import made_fruitlet
from support.outcomes import read_counted
from support.requests import CONFIRM, Request, do, get_tag, keep_hidden, on_list

Checked = tuple[Request, Callable[[str], bool]]
"""A request, and whether the store shows what its message says."""


class Case:
    """The current cluster before and after a command, and two of its rows to choose from."""

    def __init__(self, visit: OpenVisit, row: int, other: int) -> None:
        self.visit = visit
        self.before = visit.now
        self.tag_id = get_tag(visit)
        self.old_scan = self.scan
        self.old_list = self.listed
        rows = self.listed.fruitlets or (ListedFruitlet(1, Presence.NOT_SEEN),)
        self.row = rows[row % len(rows)]
        self.other = rows[other % len(rows)]
        self.pick = Pick.of(self.tag_id, self.before.day, self.row)
        self.size_mm = 9.01 + row / 10

    @property
    def scan(self) -> Scan:
        return self.visit.now.season.get_scan(self.tag_id, self.before.day)

    @property
    def state(self) -> ScanState:
        return self.visit.now.season.load_state(self.tag_id, self.before.day)

    @property
    def listed(self) -> FruitletList:
        return self.visit.now.load_list(self.tag_id)

    @property
    def new_row(self) -> ListedFruitlet:
        found = self.listed.find(self.row.number)
        assert found is not None
        return found


def skip(case: Case) -> Checked:
    def check(message: str) -> bool:
        return case.state is ScanState.SKIPPED and not read_counted(case.visit, case.tag_id)

    return do(navigation.skip_cluster, case.tag_id), check


def retake(case: Case) -> Checked:
    def check(message: str) -> bool:
        last = case.old_scan.captures[-1]
        stated = re.match(r"Discarded (\d+)", message)
        if stated and len(case.old_scan.active) - len(case.scan.active) != int(stated[1]):
            return False
        passes = {(each.entry.device, each.taken.pass_id or each.id) for each in case.scan.active}
        return (last.entry.device, last.taken.pass_id or last.id) not in passes

    return do(captures.retake), check


def correct_tag(case: Case) -> Checked:
    tag_id = 12 if case.tag_id == 11 else 11

    def check(message: str) -> bool:
        moved = {each.id for each in case.old_scan.captures} - {e.id for e in case.scan.captures}
        kept = case.visit.now.season.get_scan(tag_id, case.before.day).active
        count = int(message.split()[0]) if message[0].isdigit() else 1
        return len(moved) == count and moved <= {each.id for each in kept}

    return do(captures.correct_tag, tag_id), check


def include(case: Case) -> Checked:
    if not case.old_list.unlisted:
        return confirm(case)
    refs = case.old_list.unlisted[case.row.number % len(case.old_list.unlisted)]
    return on_list(checks.include, refs[0]), lambda _: refs[0] in case.listed.numbers


def point(case: Case) -> Checked:
    if not case.old_scan.captures:
        return confirm(case)
    found = made_fruitlet(0, (700.0 + 40 * case.row.number, 400.0), 7.0, flags=(Flag.MANUAL,))
    found = replace(found, cluster=None)
    photo = case.old_scan.captures[-1].id

    def check(message: str) -> bool:
        is_listed = any(
            r.view == photo and r not in case.old_list.numbers for r in case.listed.numbers
        )
        return is_listed or len(case.listed.fruitlets) > len(case.old_list.fruitlets)

    return do(checks.add_outline, Outline(photo, found, None)), check


def confirm(case: Case) -> Checked:
    def check(message: str) -> bool:
        listed = case.listed
        absence = Presence.NOT_SEEN if listed.is_partial else Presence.FALLEN
        are_all_absent = all(row.presence is absence for row in listed.missing)
        is_same = listed.present == case.old_list.present and listed.is_confirmed
        return is_same and (are_all_absent or listed.is_link_in_doubt)

    return CONFIRM, check


def confirm_away(case: Case) -> Checked:
    def check(message: str) -> bool:
        return case.listed.is_confirmed and case.listed.present == case.old_list.present

    return on_list(checks.confirm_list, False), check


def call_bare(case: Case) -> Checked:
    return on_list(checks.call_bare), lambda _: case.state is ScanState.BARE


def reopen(case: Case) -> Checked:
    return on_list(checks.reopen), lambda _: not case.listed.is_confirmed


def mark_hidden(case: Case) -> Checked:
    return do(keep_hidden, case.pick), lambda _: case.new_row.presence is Presence.SEEN


def remove(case: Case) -> Checked:
    def check(message: str) -> bool:
        is_gone = case.row.before is not None or case.listed.find(case.row.number) is None
        return is_gone and case.listed.numbers.keys().isdisjoint(case.row.refs)

    return do(checks.remove, case.pick), check


def match(case: Case) -> Checked:
    def check(message: str) -> bool:
        numbers = case.listed.numbers
        return {numbers[ref] for ref in case.row.refs} == {case.other.number}

    return do(checks.match, case.pick, case.other.number), check


def enter_count(case: Case) -> Checked:
    fruitlets = case.row.number

    def check(message: str) -> bool:
        return case.scan.count == fruitlets

    return do(counts.enter_count, case.tag_id, case.before.day, fruitlets), check


def enter_caliper(case: Case) -> Checked:
    def check(message: str) -> bool:
        if case.state is ScanState.SKIPPED:
            return calipers.NOT_YET in message
        if case.listed.used:
            is_check = case.old_list.outcome is ScanOutcome.MEASURED or case.old_list.is_complete
            return case.listed == case.old_list and is_check == (calipers.ONLY_A_CHECK in message)
        return case.new_row.diameter_mm == case.size_mm

    return do(calipers.enter_caliper, case.size_mm, case.row.number), check


def finish_calipers(case: Case) -> Checked:
    def check(message: str) -> bool:
        is_check = calipers.ONLY_A_CHECK in message
        return case.state.is_known and is_check == bool(case.listed.used)

    return do(calipers.finish_calipers), check


def fill_sheet(case: Case) -> Checked:
    """Enter all rows but the chosen one beforehand, so that its size makes the sheet whole."""
    case.visit.is_approved = True
    for row in case.old_list.fruitlets:
        if row is not case.row and case.visit.now.tag_id == case.tag_id:
            case.visit.store.transact(calipers.enter_caliper, case.visit, 10.0, row.number)
    case.visit.store.transact(case.visit.move_to, case.tag_id)
    case.before = case.visit.now
    return enter_caliper(case)


COMMANDS = {
    each.__name__: each
    for each in (
        *(skip, retake, correct_tag, include, point, confirm, confirm_away),
        *(
            call_bare,
            reopen,
            mark_hidden,
            remove,
            match,
        ),
        *(enter_count, enter_caliper, finish_calipers, fill_sheet),
    )
}
