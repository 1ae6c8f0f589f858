"""A supervisor's correction at the office, which must reach the laptops with their next sync."""

from random import Random

from support.checking import open_check
from support.sync import Laptop, Office, images

from fieldcam.season.commands.visit import OpenVisit
from fieldcam.types import Presence
from fieldcam.ui.views.check.view import Control
from seasons.checks import read_table
from seasons.orchard import Orchard
from seasons.stick import Stick


def correct_at_office(
    orchard: Orchard, laptops: list[Laptop], office: Office, stick: Stick
) -> None:
    """Remove a fruitlet from a list at the office, and check that every laptop follows."""
    # With a generator of its own, this leaves the rest of each seed's story as it is.
    rng = Random(f"office {orchard.seed}")
    with office.opened() as store:
        season = store.choose_season("North")
        scans = [
            (tag_id, day)
            for tag_id in sorted(season.clusters)
            for day, listed in season.load_lists(tag_id).by_day.items()
            if sum(bool(row.refs) for row in listed.fruitlets) > 1
        ]
        if not scans:
            return
        tag_id, day = rng.choice(scans)
        check = open_check(OpenVisit(store, season.visits[day].ids[0]), tag_id, is_at_tree=False)
        if check.listed.is_confirmed:
            check.reopen()
        number = rng.choice([row.number for row in check.listed.fruitlets if row.refs])
        orchard.story.append(f"The office removes number {number} of tag {tag_id} on {day:%b %d}")
        check.remove(number)
        if not check.listed.is_link_in_doubt:
            check.press(Control.CONFIRM)
        removed = check.listed.find(number)
        assert removed is None or removed.presence is Presence.NOT_SEEN, "7: a removal made it fall"
        table = read_table(store)
    stick.exchange(office)
    for laptop in laptops:
        photos = images(laptop.path)
        changes = stick.exchange(laptop).corrections.changes
        assert any(f"tag {tag_id}" in change for change in changes), "5: a change was not listed"
        assert images(laptop.path) == photos, "5: a sync fetched photos"
        with laptop.opened() as store:
            assert read_table(store) == table, f"5: {laptop.path.name} lacks the correction"
