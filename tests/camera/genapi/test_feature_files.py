"""Plain and zipped GenICam feature files are read or rejected with a one-line error."""

import io
import json
import zipfile
from contextlib import closing, suppress
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st
from support.genicam import HEAD, MemoryRegisters, feature_file, node_map, register
from support.processes import limit_cpu_time

from fieldcam._util.limits import FEATURES
from fieldcam.camera.genapi.feature_file import load_feature_file
from fieldcam.camera.genapi.listing import list_current, list_declared
from fieldcam.camera.genapi.node_map import NodeMap
from fieldcam.errors import ExitCode, FeatureAccessError, FeatureFileError, FieldcamError
from fieldcam.ui.cli import main

FOREIGN = Path(__file__).parents[2] / "samples"
CAMERA_XML = FOREIGN / "camera_xml"
SMALL = feature_file(
    '<Category Name="Root"><pFeature>Device</pFeature><pFeature>Width</pFeature></Category>',
    '<Group Comment="size"><Integer Name="Width"><pValue>WidthReg</pValue><Min>16</Min>',
    "<pMax>WidthMax</pMax><Inc>4</Inc><Unit>px</Unit></Integer></Group>",
    register("WidthReg", 16),
    '<IntSwissKnife Name="WidthMax"><pVariable Name="W">WidthReg</pVariable>',
    "<Formula>W &lt; 2 &amp;&amp; W = 0 ? 64 : W * 2</Formula></IntSwissKnife>",
    '<Float Name="Gain"><Value>1.5</Value></Float>',
)


def zipped(content: bytes = SMALL, *names: str, method: int = zipfile.ZIP_DEFLATED) -> bytes:
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w", method) as archive:
        for name in names or ("camera.xml",):
            archive.writestr(zipfile.ZipInfo(name), content, method)
    return buffer.getvalue()


def of_several(*files: tuple[str, bytes]) -> bytes:
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w") as archive:
        for name, content in files:
            archive.writestr(name, content)
    return buffer.getvalue()


def streamed() -> bytes:
    """Build a zip as if written to a pipe, with the lengths after the data."""

    class Pipe(io.BytesIO):
        def seekable(self) -> bool:
            return False

    pipe = Pipe()
    with zipfile.ZipFile(pipe, "w", zipfile.ZIP_DEFLATED) as archive:
        archive.writestr("camera.xml", SMALL)
    return pipe.getvalue()


def with_extra(extra: bytes) -> bytes:
    """Build a zip with an extra field whose length contradicts its header."""
    plain = zipped()
    name = 30 + len("camera.xml")
    return plain[:28] + len(extra).to_bytes(2, "little") + plain[30:name] + extra + plain[name:]


def described_as(text: bytes) -> bytes:
    return SMALL.replace(
        b'<Float Name="Gain">', b'<Float Name="Gain"><ToolTip>' + text + b"</ToolTip>"
    )


def width() -> bytes:
    """Return an identical redeclaration of a node."""
    return SMALL[SMALL.index(b'<Integer Name="Width">') : SMALL.index(b"</Group>")]


EMPTY_ZIP = b"PK\5\6" + bytes(18)


@pytest.mark.parametrize(
    "data",
    [
        SMALL,
        b"\n " + SMALL + b"\r\n" + bytes(100),
        b"\xef\xbb\xbf" + SMALL,
        SMALL.decode().encode("utf-16"),
        b"Maker-Camera 12 (USB3)\n" + SMALL,
        b'<!-- Maker-Camera 12 (USB3) -->\r\n<?xml version="1.0"?>\r\n' + SMALL,
        SMALL.replace(b"http://www.genicam.org/GenApi/Version_1_1", b"urn:another"),
        zipped(),
        zipped(SMALL, "camera.xml", "another.xml"),
        zipped(SMALL, ""),
        of_several(("a.xml", b"<other/>"), ("camera.xml", SMALL)),
        b"<!DOCTYPE RegisterDescription []>" + SMALL,
        zipped(SMALL, "camera.txt", "folder.xml/"),
        bytes(12) + zipped(),
        zipped()[:-30],
        streamed(),
        with_extra(b"\x01\x02\x03"),
        with_extra(b"\x0a\x00\xff\xff\x01"),
        SMALL + b"   old text of a longer file</x>",
        SMALL + b"<RegisterDescription/>",
        SMALL.replace(b"xmlns=", b"xmlns:schemaLocation='http://www.genicam.org' xmlns="),
        SMALL.replace(b"<Float ", b"<Float xmlns:xsi='urn:xsi' xsi:type='a' "),
        b'<?xml version="1.0"?><!DOCTYPE RegisterDescription>\n' + SMALL,
        b"<!DOCTYPE RegisterDescription SYSTEM 'http://nowhere/GenApi.dtd'>\n" + SMALL,
        described_as(b"Xyz\xae sensor"),
        described_as("Größe in µm".encode() + b" or \xb5m"),
        described_as(b"R&D of &nbsp;&micro;m &unknown;"),
        described_as(b"\x0b\x00\x1f"),
        b'<?xml version="1.0" encoding="klingon"?>' + SMALL,
        b'<?xml version="1.0" encoding="UTF-16"?>' + SMALL,
        b'<?xml version="1.0" encoding="utf-7"?>' + SMALL,
        b'<?xml version="1.0" encoding="us-ascii"?>' + described_as(b"\xb5m"),
        b'<?xml version="1.0" encoding="windows-1252"?>' + described_as(b"\x80"),
        b'<?xml version="1.0" encoding="GB2312"?>' + described_as("宽度".encode("gb2312")),
        b'<?xml version="1.0" encoding="Shift_JIS"?>' + described_as("幅".encode("shift_jis")),
        SMALL.decode().encode("utf-16-le"),
        b'<?xml version="1.0"?>'.decode().encode("utf-16-be") + SMALL.decode().encode("utf-16-be"),
        SMALL.replace(b"</Group>", b"</Group><Float Name='Width'/>" + width()),
        zipped(SMALL, "read_me.txt", "camera.XML"),
        zipped(SMALL, "camera.xml", "__MACOSX/._camera.xml"),
        zipped(method=zipfile.ZIP_STORED),
        zipped() + bytes(64),
    ],
)
def test_a_feature_file_is_read(data: bytes) -> None:
    document = load_feature_file(data)
    assert (document.vendor, document.model, document.schema_version) == ("Test", "Made", "1.1")
    assert document.xml == load_feature_file(SMALL).xml


def test_entities_are_not_expanded() -> None:
    content = b"<!DOCTYPE a [<!ENTITY b 'c'>]>" + described_as(b"&b;")
    assert load_feature_file(content).nodes["Gain"].findtext("ToolTip") == "&b;"


def test_the_library_accepts_the_cleaned_file() -> None:
    """Without cleaning, the port in its category crashes the library."""
    with closing(NodeMap(load_feature_file(SMALL), MemoryRegisters())) as features:
        assert features.describe("Width")["max"] == 64


@pytest.mark.parametrize(
    ("data", "phrase"),
    [
        (b"", "not valid XML"),
        (b"<a>", "not valid XML"),
        (b"<a/>", "RegisterDescription"),
        (SMALL[:-20], "not valid XML"),
        (HEAD.encode() + b"<Group>" * 50, "is nested too deeply"),
        (feature_file('<Integer Name="a"/>' * 101_000), "too many elements"),
        (SMALL + b" " * FEATURES.max_bytes, "16 MiB"),
        (zipped(b"read me", "read_me.txt"), "not valid XML"),
        (EMPTY_ZIP, "has no feature file"),
        (zipped(method=zipfile.ZIP_STORED).replace(b">16<", b">18<"), "corrupted"),
        (zipped(SMALL + b" " * FEATURES.max_bytes), "16 MiB"),
        (zipped(method=zipfile.ZIP_BZIP2), "has no feature file"),
        (zipped()[:60], "corrupted"),
    ],
)
def test_invalid_feature_file_is_rejected(data: bytes, phrase: str) -> None:
    with pytest.raises(FeatureFileError, match=phrase):
        load_feature_file(data)


@pytest.mark.integration
def test_zip_with_a_false_size_is_rejected() -> None:
    """Both headers of the zip bomb give its size as 1 byte."""
    bomb = zipped(SMALL + b" " * (64 * 2**20))
    size = (len(SMALL) + 64 * 2**20).to_bytes(4, "little")
    with pytest.raises(FeatureFileError):
        load_feature_file(bomb.replace(size, (1).to_bytes(4, "little")))


@pytest.mark.parametrize("path", sorted(CAMERA_XML.iterdir()), ids=lambda path: path.name)
def test_camera_file_variants_are_listed(path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["camera", "features", "--xml", str(path), "--json"]) == ExitCode.OK
    assert json.loads(capsys.readouterr().out)["features"]


def ask_everything(data: bytes, registers: MemoryRegisters) -> None:
    """Query every feature; each query must return a value or raise a one-line error."""
    try:
        document = load_feature_file(data)
        json.dumps(list(list_declared(document)), allow_nan=False)
        with closing(NodeMap(document, registers)) as features:
            for name in document.nodes:
                with suppress(FeatureAccessError):
                    json.dumps(features.describe(name), allow_nan=False)
    except FieldcamError as error:
        assert error.message.endswith(".") and "\n" not in error.message


@given(data=st.binary(max_size=200), rig=st.sampled_from([b"", b"PK\x03\x04", HEAD.encode()]))
def test_fuzz_random_bytes_are_read_or_rejected(data: bytes, rig: bytes) -> None:
    ask_everything(rig + data, MemoryRegisters())


RICH = feature_file(
    '<Category Name="Root"><pFeature>Sel</pFeature><pFeature>Root</pFeature></Category>',
    '<Enumeration Name="Sel"><EnumEntry Name="A"><pIsImplemented>Bit</pIsImplemented><Value>0',
    '</Value></EnumEntry><EnumEntry Name="B"><Value>1</Value></EnumEntry><pValue>R</pValue>',
    "<pSelected>F</pSelected></Enumeration>",
    register("R", 4, Length=2),
    register("Bit", 4, tag="MaskedIntReg").replace("<Endianess", "<Bit>3</Bit><Endianess"),
    register("Text", 40, tag="StringReg", Length=8, Endianess=None),
    register("Real", 48, tag="FloatReg"),
    '<Converter Name="F"><pVariable Name="X">R</pVariable><FormulaTo>FROM*X</FormulaTo>',
    "<FormulaFrom>TO/X+1</FormulaFrom><pValue>Real</pValue></Converter>",
    '<IntSwissKnife Name="K"><pVariable Name="S">Sel</pVariable><Constant Name="C">3</Constant>',
    '<Expression Name="D">C*2</Expression><Formula>S=0?D:C</Formula></IntSwissKnife>',
    register("At", 8).replace("<Len", '<pIndex Offset="4">K</pIndex><pAddress>R</pAddress><Len'),
    '<Integer Name="I"><pIsLocked>Bit</pIsLocked>',
    '<pIndex>K</pIndex><ValueIndexed Index="3">7</ValueIndexed>',
    "<ValueDefault>1</ValueDefault><pMin>R</pMin></Integer>",
    '<Boolean Name="On"><pValue>Bit</pValue></Boolean>',
    '<Command Name="Go"><pValue>R</pValue><CommandValue>1</CommandValue></Command>',
    '<StructReg Comment="S"><Address>60</Address><Length>4</Length>',
    "<AccessMode>RO</AccessMode><pPort>Device</pPort><Endianess>LittleEndian</Endianess>",
    '<StructEntry Name="S1"><LSB>0</LSB><MSB>3</MSB></StructEntry></StructReg>',
    '<Port Name="ChunkPort"><ChunkID>a1</ChunkID></Port>',
    register("InChunk", 0, pPort="ChunkPort"),
)
WORDS = [
    *[b"", b"R", b"K", b"Sel", b"F", b"I", b"At", b"Bit", b"Text", b"Root", b"-1", b"99999999999"],
    *[b"pValue", b"pAddress", b"Integer", b"Float", b"<", b"/>", b"(", b"**", b"1e999", b"\0"],
]


@pytest.mark.integration
@given(data=st.data())
def test_fuzz_mutated_files_are_evaluated_or_rejected(data: st.DataObject) -> None:
    content = bytearray(RICH)
    for _ in range(data.draw(st.integers(1, 5))):
        place = data.draw(st.integers(len(HEAD), len(content) - 1))
        length = data.draw(st.sampled_from([0, 1, 1, 2, 3, 8]))
        content[place : place + length] = data.draw(st.sampled_from(WORDS))
    memory = bytearray(data.draw(st.binary(min_size=64, max_size=64)) * 4)
    ask_everything(bytes(content), MemoryRegisters(memory))


@pytest.mark.integration
@given(data=st.data())
def test_fuzz_random_references_resolve_or_are_rejected(data: st.DataObject) -> None:
    """The files are well-formed, but their references are arbitrary and may be cyclic."""
    names = [b"Sel", b"R", b"Bit", b"Text", b"Real", b"F", b"K", b"At", b"I", b"On", b"Go", b"S1"]
    content = RICH
    for name in names:
        target = data.draw(st.sampled_from(names))
        if data.draw(st.booleans()):
            content = content.replace(b">" + name + b"</p", b">" + target + b"</p")
    ask_everything(content, MemoryRegisters(bytearray(b"\1\2\0\0" * 64)))


@pytest.mark.integration
def test_the_file_that_fuzzing_starts_from_is_valid() -> None:
    with closing(NodeMap(load_feature_file(RICH), MemoryRegisters())) as features:
        assert features.read("K") == 6


def chained(*links: str) -> bytes:
    """Build a chain of sixty nodes; `{}` in the elements stands for the previous node."""
    names = "".join(f"<pFeature>k{i}</pFeature>" for i in range(60))
    kind = "IntSwissKnife" if "<Formula>" in links[-1] else "Integer"
    return feature_file(
        f'<Category Name="Root">{names}</Category><Integer Name="k0"><Value>1</Value></Integer>',
        *[
            f'<{kind} Name="k{i}">{"".join(links).format(f"k{i - 1}")}</{kind}>'
            for i in range(1, 60)
        ],
    )


TWICE = '<pVariable Name="A">{0}</pVariable><pVariable Name="B">{0}</pVariable>'
COSTLY = {
    "a cascade": (FOREIGN / "hostile" / "cascade.xml").read_bytes(),
    "one variable twice": chained('<pVariable Name="A">{0}</pVariable>', "<Formula>A+A</Formula>"),
    "two variables": chained(TWICE, "<Formula>A+B</Formula>"),
    "bounds": chained("<pValue>{0}</pValue><pMin>{0}</pMin><pMax>{0}</pMax><pInc>{0}</pInc>"),
    "conditions": chained(
        "<pIsAvailable>{0}</pIsAvailable><pIsLocked>{0}</pIsLocked><pValue>{0}</pValue>"
    ),
    "repeated text": feature_file(
        '<Category Name="Root"><pFeature>W</pFeature></Category><Integer Name="W"><ToolTip>',
        "a&amp;\n" * 1_000_000,
        "</ToolTip><Value>1</Value></Integer>",
    ),
    "a large structure": feature_file(
        '<StructReg Comment="S">',
        "<Address>1</Address>" * 20_000,
        '<StructEntry Name="a"/>' * 20_000,
        "</StructReg>",
    ),
    "formulas": feature_file(
        *[
            f'<IntSwissKnife Name="k{i}"><Formula>{"+".join("1" * 9_000)}</Formula></IntSwissKnife>'
            for i in range(300)
        ]
    ),
}


@pytest.mark.integration
@pytest.mark.parametrize("name", COSTLY)
def test_expensive_file_has_bounded_cost(name: str) -> None:
    with limit_cpu_time(max_s=5):
        ask_everything(COSTLY[name], MemoryRegisters())


def test_slow_listing_times_out(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("fieldcam.camera.genapi.listing.MAX_LISTING_S", 0.0)
    with pytest.raises(FeatureFileError, match="too long"):
        list(list_declared(load_feature_file(SMALL)))


def test_broken_feature_does_not_hide_the_others() -> None:
    """The condition divides by zero, and the step's register holds NaN."""
    features = node_map(
        '<Category Name="Root"><pFeature>Hidden</pFeature><pFeature>Real</pFeature></Category>',
        '<IntSwissKnife Name="Broken"><Formula>1/0</Formula></IntSwissKnife>',
        '<Integer Name="Hidden"><pIsAvailable>Broken</pIsAvailable><Value>1</Value></Integer>',
        '<Float Name="Real"><Value>2</Value><pInc>Step</pInc></Float>',
        register("Step", 8, tag="FloatReg", Length=8),
        registers=MemoryRegisters(bytearray(b"\xff" * 64)),
    )
    hidden, real = list_current(features)
    assert hidden["access"] is None and "problem" in hidden
    assert (real["value"], real["increment"]) == (2.0, None)


def test_missing_category_member_is_listed_in_position(
    capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    path = tmp_path / "cut.xml"
    path.write_bytes(
        feature_file(
            '<Category Name="Root"><pFeature>Gone</pFeature><pFeature>A</pFeature></Category>',
            '<Category Name="A"><pFeature>X</pFeature><pFeature>Lost</pFeature>'
            "<pFeature>Device</pFeature><pFeature>A</pFeature></Category>",
            '<Integer Name="X"><Value>1</Value></Integer>',
        )
    )
    assert main(["camera", "features", "--xml", str(path), "--json"]) == ExitCode.OK
    found = json.loads(capsys.readouterr().out)["features"]
    assert [(entry["name"], entry["depth"], entry["type"]) for entry in found] == [
        ("Gone", 0, "missing"),
        ("A", 0, "category"),
        ("X", 1, "integer"),
        ("Lost", 1, "missing"),
        ("A", 1, "category"),
    ]
    assert main(["camera", "features", "--xml", str(path)]) == ExitCode.OK
    assert "lists this feature, but does not declare it." in capsys.readouterr().out


@pytest.mark.integration
def test_a_real_cameras_file_is_listed(
    real: Path, capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    plain = real / "genicam" / "PGR_BlackflyS_16S2M.xml"
    packed = tmp_path / "camera.zip"
    packed.write_bytes(zipped(plain.read_bytes()))
    documents = []
    for path in (plain, packed):
        assert main(["camera", "features", "--xml", str(path), "--json"]) == ExitCode.OK
        documents.append(json.loads(capsys.readouterr().out))
    assert documents[0] == documents[1]
    entries = {entry["name"]: entry for entry in documents[0]["features"]}
    assert documents[0]["model"] == "BFS_U3_16S2"
    assert len(entries) > 300
    assert not [entry for entry in entries.values() if "problem" in entry]
    assert entries["SensorWidth"]["value"] == 1440
    exposure = entries["ExposureTime"]
    assert (exposure["type"], exposure["unit"], exposure["min"]) == ("float", "us", None)
    assert [e["name"] for e in entries["TriggerMode"]["entries"]] == ["Off", "On"]
    assert entries["TriggerSoftware"]["access"] == "WO"


def test_listing_marks_features_that_need_the_camera(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    path = tmp_path / "camera.xml"
    path.write_bytes(SMALL.replace(b"<pFeature>Device<", b"<pFeature>Gain<"))
    assert main(["camera", "features", "--xml", str(path)]) == ExitCode.OK
    printed = capsys.readouterr()
    gain, width = printed.out.splitlines()[1:]
    assert gain.split() == ["Gain", "float", "RW", "=", "1.5"]
    assert "16 to (needs the camera) in steps of 4 px" in width
    assert "Test Made" in printed.err


@pytest.mark.parametrize(
    ("content", "phrase"), [(None, "camera.xml does not exist"), (b"x", "not valid XML")]
)
def test_bad_file_gives_a_one_line_error(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], content: bytes | None, phrase: str
) -> None:
    path = tmp_path / "camera.xml"
    if content is not None:
        path.write_bytes(content)
    assert main(["camera", "features", "--xml", str(path)]) == ExitCode.BAD_INPUT
    assert phrase in capsys.readouterr().err


def test_a_dangling_reference_is_listed_as_a_problem() -> None:
    (entry,) = list_declared(load_feature_file(SMALL.replace(b">WidthMax<", b">Nope<")))
    assert "Nope" in entry["problem"]


def zip_as_stream(content: bytes) -> bytes:
    """Return an uncompressed archive whose sizes follow its data, as in one written to a pipe."""

    class Pipe(io.BytesIO):
        def tell(self) -> int:
            raise OSError

    with zipfile.ZipFile(pipe := Pipe(), "w") as archive:
        archive.writestr("camera.xml", content)
    return pipe.getvalue()


@pytest.mark.parametrize(
    "content",
    [
        SMALL.decode().replace('"size"', '"温度 °C"').replace(">px<", ">㎜<").encode("utf-16"),
        zip_as_stream(SMALL),
        SMALL.replace(b'Comment="size"', b'xsi:type="size"'),
        b"<!-- the <RegisterDescription> follows -->" + SMALL,
    ],
    ids=["UTF-16", "streamed", "undeclared prefix", "comment"],
)
def test_unusual_file_has_the_same_features(content: bytes) -> None:
    assert load_feature_file(content).nodes.keys() == load_feature_file(SMALL).nodes.keys()
