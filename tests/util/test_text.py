"""Text files are decoded by their bytes, whatever their content says."""

import pytest

from fieldcam._util.text import decode_text


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "cp1252"])
@pytest.mark.parametrize("remark", ["encoding: cp1252", "charset=latin-1", "coding: utf-8"])
def test_encoding_that_a_text_mentions_is_ignored(encoding: str, remark: str) -> None:
    text = f"# {remark}\nblock,size\nSüd-Hang,8.5\n"
    assert decode_text(text.encode(encoding)) == text
