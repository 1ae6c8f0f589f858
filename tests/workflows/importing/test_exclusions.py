"""An import replaces only what it stores, and the journal keeps a person's answers."""

import json
import re
import shutil
from pathlib import Path

import pytest
from seasons.equipment import OrchardPhone, Scene
from seasons.orchard import OTHER_CLUSTER, Fruit
from support.cli import run
from support.factories.clusters import RING
from support.fake_clips import FIRST, SECOND

from fieldcam.types.fruitlet_lists import ScanOutcome
from fieldcam.ui.cli.main import main
from fieldcam.workflows.importing.requests import Outcome, Progress, UserAnswer
from fieldcam.workflows.importing.run import run_import, withdraw_import

pytestmark = pytest.mark.integration

CLUSTER = tuple(Fruit(tuple(RING[k]), 9.0 - k, 0.7) for k in range(4))


@pytest.fixture
def phone(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> OrchardPhone:
    """A phone whose first video, of tags 8 and 9, is imported."""
    phone = OrchardPhone(tmp_path)
    phone.install(monkeypatch)
    phone.film("1.mov", FIRST, *(phone.circle(Scene(tag, FIRST, CLUSTER)) for tag in (8, 9)))
    phone.run()
    return phone


def film(phone: OrchardPhone, name: str, fruit: tuple[Fruit, ...] = CLUSTER) -> Path:
    return phone.film(name, SECOND, phone.circle(Scene(8, SECOND, fruit)))


def test_failed_replacement_keeps_the_earlier_pass(phone: OrchardPhone) -> None:
    before = phone.list_sizes()
    phone.failing_tags.add(9)
    report = phone.run(replaces=True)
    assert phone.list_sizes() == before
    assert ([part.photos for part in report.withdrawals], len(report.warnings)) == ([4], 1)


def test_replacement_never_lacks_a_cluster(phone: OrchardPhone) -> None:
    def check(progress: Progress) -> None:
        assert len(phone.list_sizes()) == 2

    assert run_import(phone.request(replaces=True), check).added == 8


@pytest.mark.parametrize("way", ["withdrawn", "left out", "left out before it is stored"])
def test_excluded_pass_stays_out_until_it_is_replaced(phone: OrchardPhone, way: str) -> None:
    clip = film(phone, "2.mov")
    (row,) = phone.run(clip, block=None if "before" in way else "North").rows
    if way == "withdrawn":
        withdraw_import(phone.request(clip))
    else:
        phone.run(clip, user_answers={row.key: UserAnswer(is_left_out=True)})
    shutil.rmtree(phone.data / "incoming")
    assert phone.run(is_forced=True).files[-1].outcome is Outcome.SKIPPED
    assert (SECOND, 8) not in phone.list_sizes()
    phone.run(clip, replaces=True)
    assert phone.run().files[-1].outcome is Outcome.KNOWN and (SECOND, 8) in phone.list_sizes()


def test_copy_does_not_bring_a_withdrawn_pass_back(phone: OrchardPhone) -> None:
    loop = phone.circle(Scene(8, SECOND, CLUSTER))
    original, _ = (phone.film(name, SECOND, loop) for name in ("2.mov", "3.mov"))
    phone.run()
    withdraw_import(phone.request(original))
    assert [row.name for row in phone.run().held] == ["3.mov"]


@pytest.mark.parametrize("fruit", [(), OTHER_CLUSTER])
def test_good_clip_supersedes_an_unknown_scan_until_it_is_withdrawn(
    phone: OrchardPhone, fruit: tuple[Fruit, ...]
) -> None:
    bad = film(phone, "2.mov", fruit)
    before = phone.run(bad)
    assert 8 in [retake.tag_id for retake in before.retakes]
    good = film(phone, "3.mov")
    assert phone.run().scans[-1].listed.outcome is ScanOutcome.MEASURED
    withdraw_import(phone.request(good))
    assert phone.run(bad).scans == before.scans


def test_summary_says_which_lists_need_a_check(
    phone: OrchardPhone, capsys: pytest.CaptureFixture[str]
) -> None:
    clip = film(phone, "2.mov", OTHER_CLUSTER)
    options = "--phone", "--block", "North", "--data", phone.data
    _, out, _ = run(capsys, "import", clip.parent, *options, "--json")
    clusters = json.loads(out)["clusters"]
    assert [cluster["needs_check"] for cluster in clusters] == [False, False, True]
    _, out, _ = run(capsys, "import", clip.parent, *options)
    assert re.search(r"^To check.*: tag 8$", out, re.MULTILINE)


def test_option_calls_only_an_empty_scan_bare(phone: OrchardPhone) -> None:
    clip = film(phone, "2.mov", ())
    before = phone.list_sizes()
    assert phone.run().rows[-1].empty_photo is not None and phone.list_sizes() == before
    options = "--phone", "--block", "North", "--data", str(phone.data)
    assert main(["import", str(clip.parent), *options, "--bare", "8,9"]) == 0
    assert phone.list_sizes() == before | {(SECOND, 8): [0] * 4}
    withdraw_import(phone.request(clip))
    assert phone.list_sizes() == before


def test_bare_answer_leaves_a_block_with_its_clip(phone: OrchardPhone) -> None:
    before = phone.list_sizes()
    clip = film(phone, "2.mov", ())
    phone.run(clip, bare_tags=frozenset({8}))
    phone.run(clip, block="South", replaces=True)
    assert phone.list_sizes() == before
