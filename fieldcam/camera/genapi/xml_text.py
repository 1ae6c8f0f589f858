"""A feature file's bytes as the text of its XML, without what stands around it.

Whatever is odd about the bytes costs a letter of a description at most: the camera has
no other file, and its features are written in ASCII.
"""

import codecs
import re

UTF16_BOMS = (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)
_DECLARATION = re.compile(r"<\?xml\s[^<>]{0,400}\?>")
_ENCODING = re.compile(rb"<\?xml\s[^<>]{0,200}?encoding\s{0,9}=\s{0,9}[\"']([-A-Za-z0-9_.]{1,40})")
_TEXT_CODES = ("utf-8", "ascii", "latin", "iso8859", "cp", "gb", "big5", "shift", "euc", "koi8")
"""The prefixes of Python's names for ASCII-compatible encodings."""
_MAX_PREAMBLE = 4000
"""The characters allowed before the XML, where common tools print the camera's name."""
_CONTROLS = re.compile("[\\x00-\\x08\\x0b\\x0c\\x0e-\\x1f\\ufffe\\uffff]")
"""Characters that XML does not allow."""
_STRAY_AMPERSAND = re.compile(r"&(?!(?:amp|lt|gt|quot|apos|#\d{1,7}|#x[0-9A-Fa-f]{1,6});)")


def decode_xml(data: bytes) -> str:
    """Decode a feature file leniently, dropping padding and any text before the XML.

    Invalid bytes can only affect descriptions, because feature names are ASCII.
    """
    text = _CONTROLS.sub(" ", _decode_bytes(data))
    declaration = _DECLARATION.search(text, 0, _MAX_PREAMBLE)
    if declaration is not None:
        return text[declaration.end() :].strip()
    begin = text.find("<", 0, _MAX_PREAMBLE)
    return text[max(begin, 0) :].strip()


def escape_ampersands(text: str) -> str:
    """Escape stray ampersands and unknown entities."""
    return text if "<![CDATA[" in text else _STRAY_AMPERSAND.sub("&amp;", text)


def _decode_bytes(data: bytes) -> str:
    if data.startswith(UTF16_BOMS):
        return data.decode("utf-16", errors="replace")
    if data[:2] in (b"<\0", b"\0<"):
        return data.decode("utf-16-le" if data[0] else "utf-16-be", errors="replace")
    declared = _ENCODING.search(data[:_MAX_PREAMBLE])
    code = "utf-8" if declared is None else declared[1].decode("ascii")
    try:
        known = codecs.lookup(code).name
    except LookupError:
        known = "utf-8"
    if not known.startswith(_TEXT_CODES):
        known = "utf-8"  # For example, UTF-16 declared in a single-byte file.
    try:
        return data.decode("utf-8-sig" if known == "utf-8" else known)
    except UnicodeDecodeError:
        return data.decode("utf-8-sig", errors=_AS_LATIN_1)


def _latin_1(error: UnicodeError) -> tuple[str, int]:
    """Decode bytes that are invalid UTF-8 as Latin-1."""
    assert isinstance(error, UnicodeDecodeError)
    bad = error.object[error.start : error.end]
    return bad.decode("latin-1"), error.end


_AS_LATIN_1 = "fieldcam.latin-1"
codecs.register_error(_AS_LATIN_1, _latin_1)
