"""Parsing, lookup and error messages of camera.toml."""

import re
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fieldcam.camera.rig.settings import RigSettings, StereoLayout, load_settings, parse_settings
from fieldcam.errors import CameraSettingsError

PAGE = Path(__file__).parents[3] / "docs/how-to/build-a-flash-rig.md"
WHOLE = """
left = "A"
right = "B"
layout = "two-devices"
leader = "B"
exposure_us = 250
gain_db = 1.5
trigger = "Line0"
strobe_line = ""
"""


def parsed(text: str) -> RigSettings:
    return parse_settings(text.encode(), "camera.toml")


def test_all_settings_are_parsed() -> None:
    found = parsed(WHOLE)
    assert (found.left, found.right, found.layout) == ("A", "B", StereoLayout.TWO_DEVICES)
    assert (found.leader, found.exposure_us, found.gain_db) == ("B", 250.0, 1.5)
    assert (found.trigger, found.strobe_line) == ("Line0", "")
    assert parsed("") == RigSettings()


@pytest.mark.parametrize(
    ("text", "phrase"),
    [
        ("left = ", "is not valid TOML"),
        ("left = \x00", "is not valid TOML"),
        ("exposure = 3", "unknown field `exposure`"),
        ("exposure_us = 0", ">= 1.0.*exposure_us"),
        ("exposure_us = true", "got `bool`.*exposure_us"),
        ("exposure_us = nan", "exposure_us"),
        ('gain_db = "high"', "got `str`.*gain_db"),
        ("throughput_bytes_per_s = 1.5", "`int.*throughput_bytes_per_s"),
        ('layout = "beside"', "'beside'.*layout"),
        ("leader = 7", "`str.*leader"),
        ('left = ""', "length >= 1.*left"),
        ("[left]\nserial = 3", "got `object`.*left"),
        ("feature_file = 3", "feature_file"),
        ('right = "B"', "names the right camera but not the left"),
        ('left = "A"\nright = "A"', "names A as both the left and the right"),
        (
            'strobe_line = "Line1"\nshutter_line = "Line1"',
            "uses Line1 as both strobe_line and shutter_line",
        ),
        ('strobe_line = "Line0"\ntrigger = "Line0"', "as both strobe_line and trigger"),
        ('strobe_line = "Line3"\ncharged_line = "Line3"', "as both strobe_line and charged_line"),
        ('left = "A"\nright = "B"\nlayout = "stacked"', "the stacked layout has only one"),
    ],
)
def test_invalid_setting_gives_a_one_line_error(text: str, phrase: str) -> None:
    with pytest.raises(CameraSettingsError, match=phrase) as caught:
        parsed(text)
    assert "\n" not in caught.value.message or "TOML" in caught.value.message
    assert caught.value.message.startswith("camera.toml ")


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "cp1252"])
def test_settings_are_read_as_notepad_saves_them(encoding: str) -> None:
    content = f"# Kamera für Reihe 3{WHOLE}".replace("\n", "\r\n").encode(encoding)
    assert parse_settings(content, "camera.toml") == parsed(WHOLE)


def test_flash_without_a_line_reserves_no_line() -> None:
    found = parsed('strobe_line = ""\nshutter_line = "Line1"\ntrigger = "Line1"')
    assert found.shutter_line == found.trigger == "Line1"


@given(st.binary(max_size=80))
def test_fuzz_any_bytes_are_settings_or_rejected(content: bytes) -> None:
    try:
        assert isinstance(parse_settings(content, "camera.toml"), RigSettings)
    except CameraSettingsError as error:
        assert error.hint


def test_data_folder_file_overrides_the_user_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path / "config"))
    data = tmp_path / "data"
    data.mkdir()
    assert load_settings(data) == RigSettings()
    own = tmp_path / "config" / "fieldcam" / "camera.toml"
    own.parent.mkdir(parents=True)
    own.write_text("gain_db = 1")
    assert load_settings(data).gain_db == load_settings(None).gain_db == 1
    (data / "camera.toml").write_text("gain_db = 2")
    assert load_settings(data).gain_db == 2


def test_unreadable_file_is_reported(tmp_path: Path) -> None:
    (tmp_path / "camera.toml").mkdir()
    with pytest.raises(
        CameraSettingsError, match=r"camera\.toml is a folder, not a camera settings"
    ):
        load_settings(tmp_path)


def test_feature_file_path_is_relative_or_absolute(tmp_path: Path) -> None:
    for named, expected in (("ace.zip", tmp_path / "ace.zip"), ("/x/ace.xml", Path("/x/ace.xml"))):
        (tmp_path / "camera.toml").write_text(f'feature_file = "{named}"')
        assert load_settings(tmp_path).feature_file == expected


def test_operator_guide_shows_every_key() -> None:
    shown = re.findall(r"```toml\n(.*?)```", PAGE.read_text(encoding="utf-8"), re.DOTALL)[-1]
    keys = {line.lstrip("# ").split(" ")[0] for line in shown.splitlines() if " = " in line}
    assert keys == set(RigSettings.__struct_fields__)
    parsed(shown)
