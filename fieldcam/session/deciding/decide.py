"""Dispatch of the commands that only write rows."""

from typing import assert_never

from fieldcam.session.deciding import fruit, missing, moving, undoing
from fieldcam.session.deciding import picture_decisions as pictures
from fieldcam.session.viewing import WalkView
from fieldcam.values import commands as c


def apply_command(view: WalkView, command: c.WriteCommand, confirmed: bool = False) -> str:
    """Apply a command and return a status message.

    Raises:
        CommandRefusedError: If the command is not possible. Nothing is written.
        ConfirmationRequiredError: If it is probably a mistake and `confirmed` is false.
    """
    match command:
        case c.Accept():
            return pictures.accept(view, confirmed)
        case c.Retake():
            return pictures.retake(view)
        case c.AnswerQuestion(answer):
            return missing.answer_question(view, answer)
        case c.CorrectTag(tag_id):
            return pictures.correct_tag(view, tag_id, confirmed)
        case c.SwitchTarget():
            return pictures.switch_target(view)
        case c.Strike(fruitlet):
            return pictures.exclude_fruitlet(view, fruitlet)
        case c.AcceptCapture(capture):
            return missing.accept_capture(view, capture)
        case c.ExplainMissing():
            return missing.explain_missing(view, command)
        case c.MarkKing(capture, fruitlet):
            return fruit.mark_king(view, capture, fruitlet)
        case c.AddByHand(capture, diameter_mm):
            return fruit.add_by_hand(view, capture, diameter_mm, confirmed)
        case c.NameFruit():
            return fruit.name_fruit(view, command, confirmed)
        case c.MatchFruit(annotation):
            return fruit.match_fruit(view, annotation)
        case c.WriteNote(text):
            return pictures.write_note(view, text)
        case c.SkipCluster(reason):
            return moving.skip_cluster(view, reason)
        case c.GoTo(tag_id):
            return moving.go_to(view, tag_id)
        case c.Step(by):
            return moving.step(view, by)
        case c.NextTree():
            return moving.go_to_next_tree(view)
        case c.UndoLast():
            return undoing.undo_command(view)
        case c.UndoMatch(tag_id):
            return undoing.undo_match(view, tag_id)
        case c.UndoFruit(tag_id):
            return undoing.undo_fruit(view, tag_id)
    assert_never(command)
