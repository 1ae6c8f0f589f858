"""Names that look the same refer to the same block, tree or operator."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from support.cli import Capture, run
from support.sync import Laptop, Office
from support.walks.stored import small_store

from fieldcam.errors import ExitCode, InputError
from fieldcam.formats.spreadsheets.routes import read_route
from fieldcam.season.commands import answers
from fieldcam.storage.journal.events import BlockCreated
from fieldcam.storage.store.store import Store
from fieldcam.workflows.walk.setup import WalkSetup

NFC, NFD = "S\u00fcdhang 2", "Su\u0308dhang 2"
SPELLINGS = (NFD, "S\u00fcdhang\u00a02", "\ufeffS\u00fcd\u200bhang 2", "S\u00fcdhang  2 ")


@pytest.fixture
def store(tmp_path: Path) -> Iterator[Store]:
    with small_store(tmp_path / "data") as opened:
        yield opened


def test_names_stored_unnormalized_are_found_by_every_spelling(store: Store) -> None:
    block = store.append(BlockCreated(NFD))
    assert {store.choose_season(name).block.id for name in (NFC, *SPELLINGS)} == {block}


def test_two_stored_spellings_are_one_block(store: Store) -> None:
    stored = store.append(BlockCreated(NFC)), store.append(BlockCreated(NFD))
    assert [set(each.members) for each in store.load_catalog().blocks] == [set(stored)]


def test_setup_treats_every_spelling_as_one_name(store: Store) -> None:
    setup = WalkSetup(store)
    setup.create_block(NFC)
    for name in SPELLINGS:
        assert answers.parse_name(name, "The block") == NFC
        setup.sign_in(name)
        with pytest.raises(InputError):
            setup.create_block(name)
    assert (setup.get_state().blocks, setup.get_state().operators) == ((NFC,), (NFC,))


def test_route_import_finds_the_block_and_tree(capsys: Capture, tmp_path: Path) -> None:
    route, data = tmp_path / "route.csv", tmp_path / "data"
    with small_store(data) as store:
        block = store.append(BlockCreated(NFD))
    lines = (f"{name},{tag}\n" for tag, name in enumerate((NFC, *SPELLINGS)))
    route.write_text("tree,tag\n" + "".join(lines), encoding="utf-8")
    for name in (NFC, *SPELLINGS):
        code, _, _ = run(capsys, "route", "import", route, "--block", name, "--data", data)
        assert code == ExitCode.OK
    with small_store(data) as store:
        assert [each.id for each in store.load_catalog().blocks] == [block]
        assert store.load_season(block).trees == (NFC,)


def test_an_invisible_tree_name_is_rejected(tmp_path: Path) -> None:
    route = tmp_path / "route.csv"
    route.write_text("tree,tag\n\u200b,1\n", encoding="utf-8")
    with pytest.raises(InputError):
        read_route(route)


def test_the_office_merges_spellings_from_different_laptops(tmp_path: Path) -> None:
    office, inbox = Office(tmp_path / "office"), tmp_path / "inbox"
    for number, name in enumerate((NFD, NFC, "S\u00fcdhang  2")):
        laptop = Laptop(tmp_path / f"laptop{number}")
        with laptop.opened() as store:
            store.append(BlockCreated(name, orchard=name, variety=name))
        office.admit(laptop)
        laptop.send(inbox)
    office.ingest(inbox)
    with office.opened() as store:
        assert [each.name for each in store.load_catalog().blocks] == [NFC]
