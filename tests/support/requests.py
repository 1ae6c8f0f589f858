"""What a screen asks of a walk, as values that a test can send, parametrize and compare."""

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from datetime import date
from typing import Any

from fieldcam.season.commands import CommandOutcome
from fieldcam.season.commands.checks import (
    Pick,
    ShownList,
    add_hidden,
    confirm_list,
    open_list,
    store_list,
)
from fieldcam.season.commands.errors import CommandRefusedError
from fieldcam.season.commands.navigation import skip_cluster
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.types import DetectionRef
from fieldcam.workflows.walk.interface import Walk

Command = Callable[..., str | CommandOutcome]


@dataclass(frozen=True)
class Request:
    """A call of one method of `Walk`."""

    method: str
    arguments: tuple[Any, ...] = ()

    def send(self, walk: Walk) -> None:
        getattr(walk, self.method)(*self.arguments)


def ask(method: str, *arguments: object) -> Request:
    return Request(method, arguments)


def do(command: Command, *arguments: object) -> Request:
    return ask("do", command, *arguments)


SHOOT, REFRESH, RESTART = ask("shoot"), ask("refresh"), ask("restart_analysis")
START_PREVIEW, STOP_PREVIEW = ask("set_preview", True), ask("set_preview", False)


def get_tag(visit: OpenVisit) -> int:
    """Return the current tag. Without one, no screen offers a command about a cluster."""
    if visit.now.tag_id is None:
        raise CommandRefusedError("There is no current cluster.")
    return visit.now.tag_id


def pick(
    visit: OpenVisit, number: int | None, tag_id: int | None = None, day: date | None = None
) -> Pick:
    """Name a fruitlet as a screen would, by default the current cluster's first unsettled one."""
    tag_id, day = get_tag(visit) if tag_id is None else tag_id, day or visit.now.day
    listed = visit.now.season.load_list(tag_id, day)
    row = next(iter(listed.unsettled), None) if number is None else listed.find(number)
    return Pick.of(tag_id, day, row) if row else Pick(tag_id, day, number or 0)


def on(
    number: int | None,
    command: Command,
    *arguments: object,
    tag_id: int | None = None,
    day: date | None = None,
) -> Request:
    """Request a command about the fruitlet that has a number when the command runs."""
    return do(lambda visit: command(visit, pick(visit, number, tag_id, day), *arguments))


def on_list(
    command: Command, *arguments: object, tag_id: int | None = None, day: date | None = None
) -> Request:
    """Request a command about a list as it is when the command runs, by default the current one."""

    def run(visit: OpenVisit) -> str | CommandOutcome:
        scan = get_tag(visit) if tag_id is None else tag_id, day or visit.now.day
        return command(visit, ShownList(*scan, visit.now.season.load_list(*scan)), *arguments)

    return do(run)


CONFIRM = on_list(confirm_list, True)
"""The current list is confirmed at the tree."""


def walk_on(visit: OpenVisit) -> str:
    """Go to the next cluster that is due, as a press of the shutter does after a complete scan."""
    visit.advance(get_tag(visit))
    return "Walked on."


WALK_ON = do(walk_on)


def skip_due_cluster(visit: OpenVisit) -> str:
    """Skip the cluster that the screens offer to skip when the command runs."""
    if (tag_id := visit.build_state().due_tag) is None:
        raise CommandRefusedError("No cluster is due.")
    return skip_cluster(visit, tag_id)


SKIP = do(skip_due_cluster)


def one_more() -> Request:
    """Request that the current scan get one more fruitlet, which is hidden."""
    return on_list(add_hidden)


def choose_other_cluster(visit: OpenVisit, shown: ShownList) -> str:
    """List the cluster of a fruit that a scan's only photo leaves out, however far away it is."""
    editable = open_list(visit, shown.tag_id, shown.day)
    (view,) = editable.scan.views
    other = next(fruitlet for fruitlet in view.fruitlets if not fruitlet.in_target)
    edited = editable.include([DetectionRef(view.id, other.id)])
    edited = edited.choose_cluster(editable.listed.next_number)
    return store_list(visit, shown.tag_id, edited, "fruitlet added on the photo")


def keep_hidden(visit: OpenVisit, pick: Pick) -> CommandOutcome:
    """Say that a missing fruitlet is hidden."""
    listed = visit.now.season.load_list(pick.tag_id, pick.day)
    return add_hidden(visit, ShownList(pick.tag_id, pick.day, listed), pick.number)


def apply(visit: OpenVisit, request: Request, is_approved: bool = False) -> str:
    """Run a command without a walk's threads, and return its message."""
    command, *arguments = request.arguments
    visit.is_approved = is_approved
    outcome: str | CommandOutcome = visit.store.transact(command, visit, *arguments)
    return outcome if isinstance(outcome, str) else outcome.message


def by_number(requests: Iterable[Request]) -> list[Request]:
    """Replace each `Pick` with the number of its fruitlet."""
    return [
        ask(each.method, *(a.number if isinstance(a, Pick) else a for a in each.arguments))
        for each in requests
    ]
