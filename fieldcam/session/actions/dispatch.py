"""Dispatch of the commands that only write rows."""

from typing import assert_never

from fieldcam.session.actions import calipers, captures, fruit, navigation, scans
from fieldcam.session.view import WalkView
from fieldcam.types import commands as c


def apply_command(view: WalkView, command: c.WriteCommand, confirmed: bool = False) -> str:
    """Apply a command and return a status message.

    Raises:
        CommandRefusedError: If the command is not possible. Nothing is written.
        ConfirmationRequiredError: If it is probably a mistake and `confirmed` is false.
    """
    message = _dispatch(view, command, confirmed)
    if isinstance(command, c.MarkMissing | c.Strike | c.SwitchTarget | c.MatchFruit | c.AddByHand):
        scans.finish_if_done(view)
    return message


def _dispatch(view: WalkView, command: c.WriteCommand, confirmed: bool) -> str:
    match command:
        case c.FinishScan(capture):
            return scans.finish_scan(view, capture, confirmed)
        case c.Retake():
            return captures.retake(view)
        case c.MarkMissing():
            return scans.mark_missing(view, command)
        case c.CorrectTag(tag_id):
            return captures.correct_tag(view, tag_id, confirmed)
        case c.SwitchTarget():
            return captures.switch_target(view)
        case c.Strike(number):
            return scans.strike(view, number)
        case c.MarkKing(capture, fruitlet):
            return fruit.mark_king(view, capture, fruitlet)
        case c.AddByHand(capture, diameter_mm):
            return fruit.add_by_hand(view, capture, diameter_mm, confirmed)
        case c.NameFruit():
            return fruit.name_fruit(view, command, confirmed)
        case c.EnterCaliper():
            return calipers.enter_caliper(view, command, confirmed)
        case c.FinishCalipers():
            return calipers.finish_calipers(view)
        case c.OpenCluster(tag_id):
            return calipers.open_cluster(view, tag_id, confirmed)
        case c.MatchFruit(annotation):
            return fruit.match_fruit(view, annotation)
        case c.WriteNote(text):
            return captures.write_note(view, text)
        case c.SkipCluster(reason):
            return navigation.skip_cluster(view, reason)
        case c.GoTo(tag_id):
            return navigation.go_to(view, tag_id)
        case c.Step(by):
            return navigation.step(view, by)
        case c.NextTree():
            return navigation.go_to_next_tree(view)
        case c.UndoLast():
            return navigation.undo_command(view)
        case c.UndoFruit(tag_id):
            return navigation.undo_fruit(view, tag_id)
    assert_never(command)
