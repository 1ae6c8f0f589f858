"""A thinning trial that is set up late: treatments for the walked block, and a table beside it."""

from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from random import Random

from support.sync import Laptop, Office
from support.thinning_trials import DAYS, simulate_rows, write_rows
from support.walks.stored import select

from fieldcam.errors import InputError
from fieldcam.formats.spreadsheets.calipers import read_groups
from fieldcam.season.queries.forecast import forecast_block
from fieldcam.storage.journal.events import TreeTreated
from fieldcam.storage.store.store import Store
from fieldcam.workflows.importing.tables import import_table, withdraw_table
from seasons.checks import read_table
from seasons.orchard import Orchard

SETS = {"Control": 0.5, "NAA": 0.25}


def run_trial(
    orchard: Orchard, laptops: list[Laptop], office: Office, sync: Callable[[], None], folder: Path
) -> None:
    """In a quarter of the seasons, let the crews enter a trial, and check it at the office."""
    # With a generator of its own, this leaves the rest of each seed's story as it is.
    rng = Random(f"trial {orchard.seed}")
    if rng.random() >= 0.25:
        return
    orchard.story.append("The trees get treatments, and a caliper table is imported")
    with office.opened() as store:
        walked = read_table(store)
    rows = simulate_rows(orchard.seed, SETS, replicates=2, clusters=2)
    with rng.choice(laptops).opened() as store:
        season = store.choose_season("North")
        for tree in season.trees:
            store.append(TreeTreated(season.block.id, tree, rng.choice(list(SETS))))
        _import(store, folder, [row for row in rows if row["date"] == DAYS[0]])
    sync()
    with rng.choice(laptops).opened() as store:
        _import(store, folder, rows)
    sync()
    with office.opened() as store:
        _check_treatments(store)
        read_table(store)
        stored = select(store, "SELECT diameter_mm FROM fruitlets WHERE block = 'Trial'")
    sizes_mm = sorted(row["diameter_mm"] for row in rows if row["diameter_mm"] != "fallen")
    assert sorted(size for (size,) in stored if size) == sizes_mm, "5: the imported table"

    _correct_and_extend(rows, laptops, office, sync, folder)

    with rng.choice(laptops).opened() as store:
        for file in "trial.csv", "more.csv":
            withdraw_table(store, file, "Trial")
    sync()
    with office.opened() as store:
        assert read_table(store) == walked, "6: a treatment or a withdrawn table"


def _correct_and_extend(
    rows, laptops: list[Laptop], office: Office, sync: Callable[[], None], folder: Path
) -> None:
    """Let one crew delete a replicate from the table, while another imports further ones."""
    kept = [row for row in rows if row["rep"] != 1]
    more = [row | {"rep": row["rep"] + 2} for row in rows]
    with laptops[0].opened() as store:
        _import(store, folder, kept, replaces=True)
    with laptops[-1].opened() as store:
        _import(store, folder, more, "more.csv")
    sync()
    labels = "treatment, replicate, cluster, fruit, date, diameter_mm"
    with office.opened() as store:
        read_table(store)
        stored = select(store, f"SELECT {labels} FROM fruitlets WHERE block = 'Trial'")
    expected = [
        (k["treatment"], str(k["rep"]), k["cluster"], str(k["fruit"]), k["date"], k["diameter_mm"])
        for k in (*kept, *more)
        if k["diameter_mm"] != "fallen"
    ]
    assert sorted(tuple(k) for k in stored if k[-1]) == sorted(expected), "5: two crews' tables"


def _import(store: Store, folder: Path, rows, file="trial.csv", replaces=False) -> None:
    import_table(store, file, read_groups(write_rows(folder / file, rows)), "Trial", {}, replaces)


def _check_treatments(store: Store) -> None:
    season = store.choose_season("North")
    for group in season.groups:
        with suppress(InputError):  # A treatment may have too little for a forecast.
            forecast = forecast_block(season, group=group).report.forecast
            treatments = set(map(season.get_treatment, forecast.by_tag))
            assert treatments == {group.treatment}, f"5: {group.name} is pooled"
