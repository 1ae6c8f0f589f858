"""Each pass of a phone's folder goes in or is held back, and each file is accounted for."""

import json
from dataclasses import replace
from datetime import date, timedelta
from itertools import permutations
from pathlib import Path
from threading import Barrier

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st
from support.cli import Capture, run
from support.fake_clips import FIRST, SECOND, Loop, Phone
from support.phone_loops import DIAMETERS_MM

from fieldcam._util.cores import Allocation
from fieldcam.errors import ExitCode, InputError
from fieldcam.season.queries.forecast import forecast_block
from fieldcam.season.queries.history import load_block_days
from fieldcam.storage.store.recovery import verify_folder
from fieldcam.storage.store.store import open_read_only, open_store
from fieldcam.types import TAG_SIZE_MM, Expectation, ReasonCode, SavedCapture, Setting
from fieldcam.types.serialization import EncodedResult
from fieldcam.workflows.importing.requests import (
    HoldCode,
    ImportReport,
    Outcome,
    Progress,
    UserAnswer,
)
from fieldcam.workflows.importing.run import run_import, withdraw_import
from fieldcam.workflows.walk.setup import WalkSetup

pytestmark = pytest.mark.integration
GROWN = Loop(growth_mm=2, hand=1)
ELSEWHERE = Loop(is_other_cluster=True, hand=2)
TRUE_MM = pytest.approx(DIAMETERS_MM, abs=0.1)


def list_outcomes(report: ImportReport) -> dict[str, str]:
    return {each.name: each.outcome.value for each in report.files}


def list_hold_codes(report: ImportReport) -> list[HoldCode]:
    return [each.hold_reason.kind for each in report.rows if each.hold_reason]


def test_every_file_of_a_messy_folder_gets_one_outcome(phone: Phone, capsys: Capture) -> None:
    first = phone.film("may/deep/1.mov", FIRST, Loop())
    first.with_name("1 (2).mov").write_bytes(first.read_bytes())
    phone.film("edited.mov", FIRST + timedelta(days=2), Loop())
    phone.film("family.mov", date(2016, 1, 1))
    for name in ("a.HEIC", "all.zip", "a.AAE", "cut.mp4", ".hidden.mp4"):
        (phone.folder / "DCIM" / name).write_bytes(b"x")
    options = "--phone", "--block", "North", "--tag-size-mm", TAG_SIZE_MM, "--json"
    code, out, err = run(capsys, "import", phone.folder, *options, "--data", phone.data)
    assert {each["name"]: each["outcome"] for each in json.loads(out)["files"]} == {
        "may/deep/1 (2).mov": "measured",
        "may/deep/1.mov": "known",
        "edited.mov": "held",
        "family.mov": "skipped",
        "a.HEIC": "unusable",
        "all.zip": "unusable",
        "a.AAE": "skipped",
        "cut.mp4": "unusable",
    }
    assert code == ExitCode.CHECK_FAILED and "held back" in err
    assert phone.list_sizes() == {(FIRST, 8): TRUE_MM} and "family.mov" not in phone.read


def test_misnamed_pair_is_told_the_right_names(tmp_path: Path, capsys: Capture) -> None:
    day = tmp_path / "photos" / "2026-05-21"
    day.mkdir(parents=True)
    for name in ("8_left.png", "8_right.png"):
        (day / name).write_bytes(b"x")
    code, _, err = run(capsys, "import", day.parent, "--block", "N", "--data", tmp_path / "data")
    assert code == ExitCode.BAD_INPUT and "2026-05-10/17_1_left.png" in err


def test_wildcard_is_expanded(phone: Phone) -> None:
    phone.film("a.MOV", FIRST, Loop())
    phone.film("b.mp4", FIRST, Loop(9))
    assert list_outcomes(phone.run(phone.folder / "DCIM/*.MOV")) == {"a.MOV": "measured"}
    with pytest.raises(InputError):
        phone.run(phone.folder / "DCIM/*.avi")


@pytest.mark.parametrize(
    ("other", "kind"), [(GROWN, HoldCode.OTHER_DAY), (ELSEWHERE, HoldCode.OTHER_CLUSTER)]
)
@pytest.mark.parametrize("is_one_video", [False, True])
def test_two_new_passes_that_conflict_are_both_held_and_the_rest_go_in(
    phone: Phone, other: Loop, kind: HoldCode, is_one_video: bool
) -> None:
    phone.film("1.mov", FIRST, Loop(), *[other] * is_one_video)
    phone.film("2.mov", FIRST, Loop(9), *[other] * (not is_one_video))
    shown: list[Progress] = []
    report = run_import(phone.request(), shown.append)
    assert list_hold_codes(report) == [kind, kind] and list(phone.list_sizes()) == [(FIRST, 9)]
    assert list_outcomes(report)["2.mov"] == ("measured" if is_one_video else "held")
    assert next(each.rows[0] for each in shown if each.rows).outcome is Outcome.MEASURED
    work = list(phone.analyzed), list(phone.read)
    assert list_hold_codes(phone.run()) == [kind, kind] and (phone.analyzed, phone.read) == work


def test_pass_that_contradicts_a_stored_one_is_held_or_takes_its_place(phone: Phone) -> None:
    phone.run(phone.film("1.mov", FIRST, Loop()))
    later = phone.film("2.mov", FIRST, GROWN)
    (held,) = phone.run(later).held
    assert held.hold_reason and [each.name for each in held.hold_reason.conflicts] == ["1.mov"]
    assert phone.list_sizes() == {(FIRST, 8): TRUE_MM}
    report = phone.run(
        later, user_answers={held.key: UserAnswer(overridden=frozenset([held.hold_reason.kind]))}
    )
    assert len(report.withdrawals) == 1 and min(phone.list_sizes()[FIRST, 8]) > 8.9


def test_same_sizes_on_another_path_are_no_copy(phone: Phone) -> None:
    phone.film("1.mov", FIRST, Loop())
    phone.film("2.mov", FIRST, Loop(hand=3))
    phone.film("3.mov", FIRST, Loop())
    phone.film("4.mov", SECOND, Loop(hand=1))
    assert list(list_outcomes(phone.run()).values()) == [
        "measured",
        "measured",
        "known",
        "measured",
    ]
    assert phone.list_sizes() == {(FIRST, 8): TRUE_MM, (SECOND, 8): TRUE_MM}


def test_another_cluster_on_a_later_visit_goes_in_with_a_question(phone: Phone) -> None:
    phone.film("1.mov", FIRST, Loop())
    phone.film("2.mov", SECOND, ELSEWHERE)
    later = phone.run().scans[-1].listed
    assert later.needs_check and not any(each.rate_mm_per_day for each in later.fruitlets)


@pytest.mark.parametrize("day", [None, date(2016, 3, 1), date(2026, 11, 26)])
def test_implausible_date_holds_only_its_own_pass(phone: Phone, day: date | None) -> None:
    phone.run(phone.film("1.mov", FIRST, Loop()))
    phone.film("2.mov", day, GROWN)
    phone.film("3.mov", FIRST, Loop(9))
    (held,) = phone.run().held
    assert not phone.run(user_answers={held.key: UserAnswer(day=SECOND)}).held
    assert set(phone.list_sizes()) == {(FIRST, 8), (FIRST, 9), (SECOND, 8)}
    assert set(list_outcomes(phone.run()).values()) == {"known"} and len(phone.analyzed) == 3


def test_interrupted_import_analyzes_no_video_again(phone: Phone) -> None:
    def stop_after_one(progress: Progress) -> None:
        if progress.rows:
            raise KeyboardInterrupt

    for tag_id in (8, 9):
        phone.film(f"{tag_id}.mov", FIRST, Loop(tag_id))
    with pytest.raises(KeyboardInterrupt):
        run_import(phone.request(), stop_after_one)
    phone.run()
    assert [each.tag_id for each in phone.analyzed] == [8, 9] and phone.read.count("8.mov") == 1
    assert not list(phone.data.glob("incoming/objects/*/*")) and verify_folder(phone.data).is_ok


def test_only_clusters_that_lack_most_sizes_are_to_film_again(phone: Phone) -> None:
    phone.film("1.mov", FIRST, Loop(7, unsized=2), Loop(8, unsized=3), Loop(9))
    assert [(e.tag_id, e.reason.code) for e in phone.run().retakes] == [(8, ReasonCode.UNSIZED)]
    with open_read_only(phone.data) as store:
        (shown,) = load_block_days(store.choose_season("North"))
    assert shown.is_adequate == {7: True, 8: False, 9: True}
    assert not phone.run(phone.film("2.mov", FIRST + timedelta(days=1), Loop(hand=3))).retakes
    retakes = phone.run(phone.film("3.mov", SECOND, GROWN)).retakes
    assert [(e.tag_id, e.reason.code) for e in retakes] == [(k, ReasonCode.NO_TAG) for k in (7, 9)]


def test_tag_size_goes_with_its_import_and_is_corrected_in_setup(phone: Phone) -> None:
    phone.run(phone.film("1.mov", FIRST, Loop()))
    before = phone.list_sizes()
    wrong = phone.film("2.mov", FIRST, Loop(9))
    with pytest.raises(InputError, match=r"41\.9 mm"):
        phone.run(wrong, tag_size_mm=35)
    assert phone.run(wrong, tag_size_mm=35, is_forced=True).warnings
    assert phone.list_sizes()[FIRST, 8] == before[FIRST, 8]
    withdraw_import(phone.request(wrong))
    phone.run(wrong, tag_size_mm=None, replaces=True)
    assert phone.list_sizes() == {(FIRST, 8): TRUE_MM, (FIRST, 9): TRUE_MM}
    with open_store(phone.data) as store:
        setup = WalkSetup(store, lambda: FIRST)
        setup.choose_block("North")
        message = setup.set_setting(Setting.TAG_SIZE_MM, 1.05 * TAG_SIZE_MM)
    assert "2 loops" in message and "+5.0%" in message
    assert phone.list_sizes()[FIRST, 8] == pytest.approx([1.05 * e for e in before[FIRST, 8]], 1e-3)


def test_withdrawing_the_only_import_takes_its_tag_size_back(phone: Phone) -> None:
    phone.run(clip := phone.film("1.mov", FIRST, Loop()), tag_size_mm=29)
    withdraw_import(phone.request(clip))
    with pytest.raises(InputError, match="not been measured"):
        phone.run(tag_size_mm=None)


@settings(max_examples=6, deadline=None, suppress_health_check=list(HealthCheck))
@given(
    days_later=st.sampled_from([-3, 0, 1, 4, 8]),
    loop=st.sampled_from([Loop(hand=3), Loop(growth_mm=2, hand=3), ELSEWHERE, Loop(9), Loop()]),
    tag_size_mm=st.sampled_from([None, 26.0, 35.0]),
)
def test_importing_and_withdrawing_changes_no_list_and_no_forecast(
    phone: Phone,
    tmp_path_factory: pytest.TempPathFactory,
    days_later: int,
    loop: Loop,
    tag_size_mm: float | None,
) -> None:
    def describe() -> object:
        with open_read_only(phone.data) as store:
            season = store.choose_season("North")
        lists = {tag_id: season.load_lists(tag_id).by_day for tag_id in season.route}
        return lists, season.tag_size_mm, repr(forecast_block(season).prediction)

    phone.folder = tmp_path_factory.mktemp("phone")
    phone.run(phone.film("1.mov", FIRST, Loop()), phone.film("2.mov", SECOND, GROWN))
    before = describe()
    clip = phone.film("3.mov", FIRST + timedelta(days=days_later), loop)
    if phone.run(clip, tag_size_mm=tag_size_mm, is_forced=True).added:
        withdraw_import(phone.request(clip))
    assert describe() == before


def test_order_and_splitting_of_imports_change_no_size(phone: Phone, tmp_path: Path) -> None:
    filmed = (FIRST, Loop()), (FIRST, Loop(growth_mm=0.2, hand=3)), (SECOND, GROWN)
    clips = [phone.film(f"{k}.mov", day, loop) for k, (day, loop) in enumerate(filmed)]
    phone.run()
    together = phone.list_sizes()
    assert together[FIRST, 8] == pytest.approx([each + 0.1 for each in DIAMETERS_MM], abs=0.07)
    for index, order in enumerate(permutations(clips)):
        apart = replace(phone, folder=tmp_path / str(index))
        for clip in order:
            apart.run(clip)
        assert apart.list_sizes() == together


def test_copy_with_the_same_frames_can_replace_its_misdated_original(phone: Phone) -> None:
    phone.film("early.mov", FIRST - timedelta(days=4), Loop(frames="same"))
    phone.film("real.mov", FIRST, Loop(frames="same"))
    phone.run()
    (held,) = phone.run().held
    assert held.hold_reason is not None
    user_answers = {
        held.key: UserAnswer(overridden=frozenset([HoldCode.COPY])),
        held.hold_reason.conflicts[0].key: UserAnswer(is_left_out=True),
    }
    phone.run(user_answers=user_answers)
    assert list(phone.list_sizes()) == [(FIRST, 8)]
    assert list_outcomes(phone.run()) == {"early.mov": "skipped", "real.mov": "known"}


def test_copy_of_a_pass_that_is_held_for_its_date_is_held_too(phone: Phone) -> None:
    phone.film("1.mov", date(2016, 3, 1), Loop())
    phone.film("2.mov", FIRST, Loop())
    assert list_hold_codes(phone.run()) == [HoldCode.ODD_DATE, HoldCode.COPY]


def test_stored_pass_moves_to_another_block_with_its_tag_size_and_stays(phone: Phone) -> None:
    phone.run(phone.film("south/1.mov", FIRST, Loop()), block="South", tag_size_mm=26.6)
    clip = phone.film("2.mov", SECOND, Loop(hand=1))
    (row,) = phone.run(clip).rows
    moving = UserAnswer(block="South", overridden=frozenset([HoldCode.IMPORTED]))
    phone.run(clip, user_answers={row.key: moving})
    south = phone.list_sizes("South")
    assert south[SECOND, 8] == pytest.approx(south[FIRST, 8], abs=0.06) and not phone.list_sizes()
    assert list_outcomes(phone.run(clip)) == {"2.mov": "known"}


def test_replacement_that_is_held_back_withdraws_nothing(phone: Phone) -> None:
    phone.run(phone.film("south.mov", FIRST, ELSEWHERE), block="South")
    phone.run(clip := phone.film("1.mov", FIRST, Loop(), Loop(9)), is_forced=True)  # Both have 8.
    assert len(phone.run(clip, block="South", replaces=True).held) == 1
    assert list(phone.list_sizes()) == [(FIRST, 8)] and (FIRST, 9) in phone.list_sizes("South")


def test_replacing_one_visit_with_another_tag_size_gets_a_warning(phone: Phone) -> None:
    clips = phone.film("1.mov", FIRST, Loop()), phone.film("2.mov", SECOND, GROWN)
    assert not phone.run().warnings
    assert phone.run(clips[1], replaces=True, tag_size_mm=27).warnings
    assert not phone.run(replaces=True, tag_size_mm=27).warnings


def test_several_workers_analyze_at_once_and_rule_in_order(
    phone: Phone, monkeypatch: pytest.MonkeyPatch
) -> None:
    together = Barrier(3, timeout=60)
    analyze = Phone.analyze

    def meet(self: Phone, saved: SavedCapture, expectation: Expectation) -> EncodedResult:
        together.wait()
        return analyze(self, saved, expectation)

    monkeypatch.setattr(Phone, "analyze", meet)
    monkeypatch.setattr(
        "fieldcam.workflows.importing.run.allocate_import", lambda videos: Allocation(3, 1)
    )
    phone.film("1.mov", FIRST, Loop())
    phone.film("2.mov", SECOND, GROWN)
    phone.film("3.mov", SECOND + timedelta(days=1), GROWN)
    assert list_outcomes(phone.run()) == {"1.mov": "measured", "2.mov": "measured", "3.mov": "held"}


def import_two_blocks(phone: Phone) -> None:
    phone.run(phone.film("north.mov", FIRST, Loop()))
    phone.run(phone.film("south.mov", FIRST, Loop(9)), block="South")


def test_loop_of_another_blocks_tag_is_held(phone: Phone) -> None:
    import_two_blocks(phone)
    both = phone.film("both.mov", SECOND, GROWN, Loop(9, growth_mm=2, hand=1), Loop(10))
    (held,) = phone.run(both).held
    assert held.note.startswith('Tag 9 belongs to block South. Import it with --block "South"')
    assert set(phone.list_sizes()) == {(FIRST, 8), (SECOND, 8), (SECOND, 10)}
    phone.run(both, block="South")
    assert set(phone.list_sizes("South")) == {(FIRST, 9), (SECOND, 9)}


def test_tag_that_both_blocks_have_is_asked_about_once(phone: Phone) -> None:
    import_two_blocks(phone)
    phone.run(phone.film("own.mov", FIRST, Loop(9, growth_mm=-1, hand=2)), is_forced=True)
    phone.run(phone.film("later.mov", SECOND, Loop(9, growth_mm=2, hand=4)))
    assert (SECOND, 9) in phone.list_sizes()


@pytest.mark.parametrize(("tags", "stored"), [((8, 9), {8, 9}), ((8, 10), {10}), ((10, 8), {10})])
def test_new_block_may_have_the_same_numbers_but_no_stray_tag(
    phone: Phone, tags: tuple[int, int], stored: set[int]
) -> None:
    import_two_blocks(phone)
    video = phone.film(
        "east.mov", FIRST, *(Loop(tag, is_other_cluster=True, hand=2) for tag in tags)
    )
    phone.run(video, block="East")
    assert {tag for _, tag in phone.list_sizes("East")} == stored


def test_import_into_the_wrong_block_does_not_make_the_tag_its_own(phone: Phone) -> None:
    import_two_blocks(phone)
    video = phone.film("more.mov", FIRST, Loop(10))
    phone.run(video)
    assert not phone.run(video, block="South", replaces=True).held
    assert set(phone.list_sizes("South")) == {(FIRST, 9), (FIRST, 10)}


def test_loop_with_another_size_of_the_same_tag_is_held(phone: Phone) -> None:
    phone.run(phone.film("1.mov", FIRST, Loop()))
    later = phone.film("2.mov", SECOND, GROWN)
    assert list_hold_codes(phone.run(later, tag_size_mm=27)) == [HoldCode.TAG_SIZE]
    assert phone.list_sizes() == {(FIRST, 8): TRUE_MM}
    assert not phone.run(later, tag_size_mm=27.8).held and (SECOND, 8) in phone.list_sizes()
