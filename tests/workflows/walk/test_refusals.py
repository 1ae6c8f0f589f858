"""Messages for refused commands name the keys that help, which only the UI knows."""

import re
from pathlib import Path

import pytest

import fieldcam.workflows.walk
from fieldcam.season.commands.errors import Alternative
from fieldcam.ui.views.notices import to_notice
from fieldcam.workflows.walk.messages import Refused

SENTENCES = {
    ("This photo's tag is not known yet.", Alternative.SET_TAG_OR_RETAKE): (
        "This photo's tag is not known yet."
        " Press / and choose Tag to set the tag, or press R to retake the photo."
    ),
    ("These tags are not assigned to trees.", Alternative.ASSIGN_TREES): (
        "These tags are not assigned to trees. Choose Route in Setup to import a CSV file."
    ),
    ("The note is empty.", None): "The note is empty.",
}


@pytest.mark.parametrize("refused", SENTENCES, ids=str)
def test_refusal_message_names_the_relevant_keys(refused: tuple[str, Alternative | None]) -> None:
    notice = to_notice(Refused(*refused))
    assert notice is not None and notice.bad and notice.text == SENTENCES[refused]


def test_every_alternative_has_message() -> None:
    assert {instead for _, instead in SENTENCES} == {*Alternative, None}


def test_walk_messages_name_no_keys() -> None:
    folder = Path(fieldcam.workflows.walk.__path__[0])
    code = "\n".join(path.read_text(encoding="utf-8") for path in folder.rglob("*.py"))
    texts = re.sub(r'"""(?:.|\n)*?"""|#.*|\.convert\("."\)', "", code)
    assert re.findall(r'"[^"\n]*(?<![%?])\b[B-HJ-Z]\b[^"\n]*"', texts) == []
