"""Messages for refused commands name the keys that help, which only the UI knows."""

import re
from pathlib import Path

import pytest

import fieldcam.session
from fieldcam.tui.text.notices import to_notice
from fieldcam.types.events import Alternative, Refused

SENTENCES = {
    ("Fewer fruitlets than on the last visit.", Alternative.ANSWER_OR_RETAKE): (
        "Fewer fruitlets than on the last visit: F fallen, H hidden, or R retake."
    ),
    ("No fruitlet is missing.", Alternative.MARK_UNSEEN): (
        "No fruitlet is missing: F and H are for fruitlets that no photo shows."
    ),
    ("2 fruitlets missing.", Alternative.COMPARE_DAYS): (
        "2 fruitlets missing: press T to compare the days, then F or H."
    ),
    ("This photo's tag is not known yet.", Alternative.SET_TAG_OR_RETAKE): (
        "This photo's tag is not known yet: T sets it, R retakes."
    ),
    ("Found tag 12 but expected 11.", Alternative.RETAKE_OR_SET_TAG): (
        "Found tag 12 but expected 11: R retakes, T sets the tag."
    ),
    ("That fruitlet is already marked.", Alternative.UNDO_ANSWER): (
        "That fruitlet is already marked: U on Walk undoes the last answer."
    ),
    ("This photo already has a decision.", Alternative.UNDO_DECISION): (
        "This photo already has a decision: U on Walk undoes that."
    ),
    ("These tags are not assigned to trees.", Alternative.ASSIGN_TREES): (
        "These tags are not assigned to trees: import a CSV file in Setup (E, Route)."
    ),
    ("The note is empty.", None): "The note is empty.",
}


@pytest.mark.parametrize("refused", SENTENCES, ids=str)
def test_refusal_message_names_the_relevant_keys(refused: tuple[str, Alternative | None]) -> None:
    told = to_notice(Refused(*refused))
    assert told is not None and told.bad and told.text == SENTENCES[refused]


def test_every_alternative_has_message() -> None:
    assert {instead for _, instead in SENTENCES} == {*Alternative, None}


def test_session_messages_name_no_keys() -> None:
    folder = Path(fieldcam.session.__path__[0])
    code = "\n".join(path.read_text(encoding="utf-8") for path in folder.rglob("*.py"))
    texts = re.sub(r'"""(?:.|\n)*?"""|#.*', "", code)
    assert re.findall(r'"[^"\n]*(?<![%?])\b[B-HJ-Z]\b[^"\n]*"', texts) == []
