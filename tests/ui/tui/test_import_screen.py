"""A grower gets from a phone's clips to the photos and the advice, using only the app."""

import shlex
from datetime import date
from pathlib import Path

import pytest
from seasons.equipment import OrchardPhone, Scene
from support.fake_clips import FIRST, SECOND, Loop, Phone
from support.growers import Grower, use
from support.phones import BLOCK, PhoneSeason

from fieldcam.errors import InputError
from fieldcam.storage.journal.events import SettingChanged
from fieldcam.storage.store.store import open_store
from fieldcam.types import DataKind, Setting
from fieldcam.ui.tui.dialogs.phone import parse_videos
from fieldcam.ui.tui.screens.import_screen import drop_options

TODAY = date(2026, 5, 25)


@pytest.mark.integration
def test_clips_lead_to_the_route_and_the_advice(phone_season: PhoneSeason, tmp_path: Path) -> None:
    async def script(grower: Grower) -> None:
        await grower.see("What next")
        grower.drop(phone_season.clips[1])
        await grower.press("Which block", "enter")
        await grower.fill_in("Day (optional)", "")
        await grower.see("4 sizes in 1 list")
        await grower.press("No cluster needs", "o")
        await grower.see("4/4")
        await grower.press("4/4", "c")
        await grower.press("Who is the operator?", "escape")
        await grower.see("+0.1")
        await grower.press("+0.1", "g")
        await grower.see("RECOMMENDATION")

    use(phone_season.copy(tmp_path), TODAY, script, shows_photos=True)


@pytest.mark.integration
def test_file_that_is_no_video_is_reported_on_the_screen(tmp_path: Path) -> None:
    open_store(tmp_path / "data", DataKind.FIELD).close()
    (tmp_path / "a.mov").write_text("not a video")

    async def script(grower: Grower) -> None:
        await grower.press("WELCOME", "v")
        await grower.fill_in("Which folder", str(tmp_path))
        await grower.fill_in("Black square", "North", "27.95", "")
        assert "a.mov" in await grower.see("FAILED")
        await grower.press("FAILED", "g", "escape")
        await grower.see("WELCOME")

    use(tmp_path / "data", TODAY, script)


def test_dropped_paths_may_be_quoted_or_on_lines_of_their_own(tmp_path: Path) -> None:
    clips = [tmp_path / "tag 8.mov", tmp_path / "tag 9.mp4"]
    for each in (*clips, tmp_path / "sizes.csv"):
        each.touch()
    for text in (shlex.join(map(str, clips)), "\n".join(each.as_uri() for each in clips)):
        assert parse_videos(text) == clips
    assert parse_videos(str(tmp_path)) == [tmp_path]
    with pytest.raises(InputError):
        parse_videos(str(tmp_path / "sizes.csv"))


@pytest.mark.integration
def test_advice_of_a_past_season_opens_no_visit_and_follows_the_setup(
    phone_season: PhoneSeason, tmp_path: Path
) -> None:
    async def script(grower: Grower) -> None:
        await grower.press("season is over", "g")
        await grower.press("no bloom count", "o")
        await grower.press("1 list to check at the tree", "e")
        await grower.see("Bloom clusters per tree")
        with open_store(data) as store:
            block = store.choose_season(BLOCK).block.id
            store.append(SettingChanged(block, Setting.BLOOM_CLUSTERS_PER_TREE, 70))
        await grower.press("Bloom clusters per tree", "g")
        await grower.see("fruit/tree")

    data = phone_season.copy(tmp_path)
    use(data, date(2026, 12, 29), script, shows_photos=True)
    with open_store(data) as store:
        assert len(store.choose_season(BLOCK).visits) == 2


@pytest.mark.integration
def test_each_held_pass_of_a_messy_folder_is_settled_in_the_app(phone: Phone) -> None:
    async def script(grower: Grower) -> None:
        await grower.press("WELCOME", "v")
        await grower.fill_in("Which folder", str(phone.folder / "DCIM"))
        await grower.fill_in("Black square", "North", "41.9", "")
        await grower.press("really 41.9 mm", "n")
        await grower.fill_in("Black square", "North", "27.95", "")
        assert "--" not in await grower.see("7 HELD")
        await grower.press("7 HELD", "down", "down", "at")
        await grower.fill_in("Which block", "South")
        await grower.press("later held ones", "down", "enter")
        await grower.press("3 HELD", "ctrl+d")
        await grower.fill_in("which day", "2026-05-28")
        await grower.press("1 HELD", "y")
        await grower.press("is withdrawn", "n")
        await grower.press("1 HELD", "n")
        await grower.press("28 sizes in 7 lists", "y")  # That takes the answer back.
        await grower.see("1 HELD")

    for number, tag_id in enumerate((8, 9)):
        phone.film(f"{number}.mov", FIRST, Loop(tag_id))
        phone.film(f"{number + 2}.mov", FIRST, Loop(tag_id, is_other_cluster=True, hand=2))
    phone.film("4.mov", SECOND, Loop(growth_mm=4, hand=3))
    phone.film("5.mov", SECOND, Loop(growth_mm=2, hand=1))
    phone.film("6.mov", SECOND, Loop(9, growth_mm=2, hand=1))
    phone.film("7.mov", date(2026, 5, 27), Loop(9, growth_mm=2, hand=1))
    open_store(phone.data, DataKind.FIELD).close()
    use(phone.data, date(2026, 5, 28), script, shows_photos=True)
    assert set(phone.list_sizes("South")) == {(FIRST, 8), (FIRST, 9)}
    sizes_mm = phone.list_sizes()
    days = FIRST, SECOND, date(2026, 5, 28)
    assert [round(min(sizes_mm[day, 8])) for day in days] == [7, 9, 11]
    assert len(sizes_mm) == 5 and len(phone.analyzed) == 8


def test_sentences_about_options_are_not_shown() -> None:
    assert (
        drop_options("It is 1.5 s long. Add --force.\nFilm again.")
        == "It is 1.5 s long.\nFilm again."
    )
    assert drop_options("no --date.mp4 is undated. Add --date.") == "no --date.mp4 is undated."


@pytest.mark.integration
def test_empty_clip_asks_whether_its_cluster_is_bare(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def script(grower: Grower) -> None:
        await grower.press("WELCOME", "v")
        await grower.fill_in("Which folder", str(phone.folder / "DCIM"))
        await grower.fill_in("Black square", "North", "27.95", "")
        await grower.press("2 EMPTY", "ctrl+f")
        await grower.press("1 EMPTY", "n")
        await grower.see("skipped")

    phone = OrchardPhone(tmp_path)
    phone.install(monkeypatch)
    for tag_id in (8, 9):
        phone.film(f"{tag_id}.mov", SECOND, phone.circle(Scene(tag_id, SECOND, ())))
    open_store(phone.data, DataKind.FIELD).close()
    use(phone.data, TODAY, script, shows_photos=True)
    assert phone.list_sizes() == {(SECOND, 8): []}
