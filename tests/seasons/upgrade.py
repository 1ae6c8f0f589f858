"""An upgrade in mid-season: each laptop writes entries of format 4 until its own day."""

import json
from collections.abc import Sequence
from datetime import date, timedelta
from random import Random

import pytest

from fieldcam.storage.journal.entries import Header, encode_entry
from fieldcam.storage.journal.events import Event
from fieldcam.types.serialization import dump_json
from seasons.orchard import Orchard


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

    def _encode_entry(self, header: Header, events: Sequence[Event]) -> bytes:
        if header.device not in self._days_by_device:
            day = self._rng.choice(self._orchard.visits) + timedelta(days=self._rng.randrange(2))
            self._days_by_device[header.device] = day
            self._orchard.story.append(f"This laptop will be upgraded on {day:%b %d}")
        content = encode_entry(header, events)
        if self.today >= self._days_by_device[header.device]:
            return content
        fields = json.loads(content)
        del fields["format"]
        return dump_json(fields)
