"""An upgrade in mid-season: each laptop writes entries of format 4 until its own day."""

import json
from collections.abc import Sequence
from datetime import date, timedelta
from functools import partialmethod
from random import Random

import pytest

from fieldcam.storage.journal.entries import Header, encode_entry
from fieldcam.storage.journal.events import Event
from fieldcam.storage.store.store import Store
from fieldcam.types.serialization import dump_json
from seasons.orchard import Orchard

SAVE_LISTS = Store.save_lists
OLD_FIELDS = (
    *("views", "removed", "unlisted", "confirmation", "counted"),
    *("same_cluster", "is_other_cluster"),
)


class Upgrade:
    """The days on which the laptops are upgraded, which half of the seasons have."""

    def __init__(self, orchard: Orchard, patcher: pytest.MonkeyPatch) -> None:
        self.today = orchard.visits[0]
        self._orchard = orchard
        # With a generator of its own, this fault leaves the rest of each seed's story as it is.
        self._rng = Random(f"upgrade {orchard.seed}")
        self._days_by_device: dict[str, date] = {}
        if self._rng.random() < 0.5:
            patcher.setattr("fieldcam.storage.store.store.encode_entry", self._encode_entry)
            patcher.setattr(Store, "save_lists", partialmethod(_save_lists, self))

    def is_done(self, device: str) -> bool:
        """Return whether a laptop has been upgraded."""
        if device not in self._days_by_device:
            day = self._rng.choice(self._orchard.visits) + timedelta(days=self._rng.randrange(2))
            self._days_by_device[device] = day
            self._orchard.story.append(f"This laptop will be upgraded on {day:%b %d}")
        return self.today >= self._days_by_device[device]

    def _encode_entry(self, header: Header, events: Sequence[Event]) -> bytes:
        content = encode_entry(header, events)
        if self.is_done(header.device):
            return content
        fields = json.loads(content)
        del fields["format"]
        for event in fields["events"]:
            if event["kind"] == "ListStored":
                del event["basis"]
                event["checked"] = _write_old_list(event["checked"])
        return dump_json(fields)


def _save_lists(store, upgrade, *arguments, **options):
    if upgrade.is_done(store.identity.device):
        SAVE_LISTS(store, *arguments, **options)


def _write_old_list(stored):
    """Return a list with only its members and a person's statements, as format 4 has it."""
    rows = []
    missing = []
    for row in stored.get("rows", ()):
        link = row.get("link", {})
        named = {key: link[key] for key in ("number", "earlier") if key in link}
        is_stated = link.get("made_by") == "person"
        is_by_person = row.get("made_by") == "person"
        old = {
            key: row[key] for key in ("number", "pixels", "outline", "is_accepted") if key in row
        }
        if row.get("presence") in ("fallen", "not_seen"):
            absence = "inferred_fall" if row["presence"] == "fallen" else "not_seen"
            missing += [named | {"absence": "stated_fall" if is_by_person else absence}] * is_stated
        elif "pixels" in row:
            rows.append(old | {"is_added": is_by_person, "match": named if is_stated else None})
        else:
            rows.append(named | old | {"is_added": True})
    return {key: stored[key] for key in OLD_FIELDS if key in stored} | {
        "rows": rows,
        "missing": missing,
    }
