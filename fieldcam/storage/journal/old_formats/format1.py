"""Format 1 (version 0.4.0), which has tables instead of a journal, as today's events.

Its results are not carried, because the photos can be analyzed again. Neither are the corrections
that name a result's detections.
"""

import json
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import date, datetime
from operator import itemgetter
from typing import Any

from fieldcam.storage.journal import events
from fieldcam.storage.journal.events import Event, StoredFile
from fieldcam.storage.journal.old_formats.format3 import Position
from fieldcam.types import Answer, EntryId, Exposure, PixelFormat, Setting, parse_fruit_number

Row = Mapping[str, Any]
NOT_CARRIED = {
    "current_fruitlet_mark": "marks on photographed fruitlets",
    "current_fruitlet_match": "matches by hand",
    "current_manual_fruitlet": "fruitlets that were marked on a photo",
    "current_missing_fruitlet": "answers about missing fruitlets in photos",
    "current_target_correction": "choices of a photo's cluster",
    "current_fruitlet_name": "names of photographed fruitlets",
    "current_accuracy_check": "accuracy checks",
    "current_device_name": "admissions of laptops",
}
VIEWS = (
    *("block_group", "current_block", "tree", "current_tree", "current_cluster", "current_route"),
    *("current_block_setting", "current_spray", "current_visit", "current_capture", "current_skip"),
    *("current_caliper_size", "current_caliper_absence", "current_calipered_cluster"),
    *("current_note", "position", *NOT_CARRIED),
)
"""The old database's own views, which leave out what was undone or replaced."""
_REPLAY_SERIALS = "replay-left", "replay-right"
"""These stand for the unknown cameras of a replayed folder."""


@dataclass(slots=True)
class Conversion:
    """The copying of a folder's rows into a journal."""

    rows: Mapping[str, Sequence[Row]]
    """The rows of each of the `VIEWS`, oldest first."""
    append: Callable[..., EntryId]
    """Stores some events as one entry."""
    files: Mapping[str, StoredFile]
    """The images and calibrations that could be copied, by their old names."""
    carried: Counter[str] = field(default_factory=Counter)
    lost: Counter[str] = field(default_factory=Counter)
    """Both count things under their plural names."""
    _ids: dict[str, EntryId] = field(default_factory=dict)
    """The new ID of each block, visit and capture."""
    _visits: dict[tuple[EntryId, str], EntryId] = field(default_factory=dict)

    def run(self) -> None:
        """Append everything that today's journal has a place for, and count the rest."""
        self._carry_blocks()
        for row in self.rows["current_visit"]:
            self._ids[row["id"]] = self._ensure_visit(row["block"], row["day"])
        steps = *self.rows["current_skip"], *self.rows["current_capture"]
        # The order matters, because a skip sets the photos before it aside.
        for row in sorted(steps, key=itemgetter("logical_time")):
            if "left_file" in row:
                self._carry_capture(row)
            else:
                self.append(events.Skipped(self._ids[row["visit"]], row["tag_id"]))
        self._carry_sheets()
        self._carry_notes()
        for view, name in NOT_CARRIED.items():
            self.lost[name] += len(self.rows[view])

    def _carry_blocks(self) -> None:
        merged = {
            row["block"] for row in self.rows["block_group"] if row["block"] != row["canonical"]
        }
        for row in self.rows["current_block"]:
            if row["id"] not in merged:
                created = events.BlockCreated(
                    row["name"], row["orchard"], row["variety"], row["season"]
                )
                self._ids[row["id"]] = self.append(created)
                self.carried["blocks"] += 1
        for event in self._iter_setup():
            self.append(event)

    def _iter_setup(self) -> Iterator[Event]:
        labels = {row["id"]: row["label"] for row in self.rows["tree"]}
        for row in self.rows["current_tree"]:
            yield events.TreeListed(self._ids[row["block"]], row["label"])
        for row in self.rows["current_route"]:
            yield events.RoutePlanned(self._ids[row["block"]], tuple(json.loads(row["tag_ids"])))
        for row in self.rows["current_cluster"]:
            yield events.TagAssigned(
                self._ids[row["block"]], row["tag_id"], labels.get(row["tree"])
            )
        for row in self.rows["current_block_setting"]:
            if row["name"] in list(Setting) and row["value"] > 0:
                setting = Setting(row["name"]), row["value"], labels.get(row["tree"])
                yield events.SettingChanged(self._ids[row["block"]], *setting)
            else:
                self.lost[f"settings named {row['name']}"] += 1
        for row in self.rows["current_spray"]:
            day = date.fromisoformat(row["sprayed_on"])
            yield events.Sprayed(self._ids[row["block"]], day, row["product"], row["rate"])
            self.carried["sprays"] += 1

    def _ensure_visit(self, old_block: str, day: str) -> EntryId:
        block = self._ids[old_block]
        if (block, day) not in self._visits:
            started = events.VisitStarted(block, date.fromisoformat(day))
            self._visits[block, day] = self.append(started)
        return self._visits[block, day]

    def _carry_capture(self, row: Row) -> None:
        left, right = self.files.get(row["left_file"]), self.files.get(row["right_file"])
        if left is None or right is None:
            self.lost["photos whose files are missing or corrupted"] += 1
            return
        if row["visit"] is None:
            self.lost["photos that belong to no visit"] += 1
            return
        visit = self._ids[row["visit"]]
        taken = events.Captured(
            visit,
            left,
            right,
            _read_exposure(row),
            tag_expected=row["tag_id"],
            view=row["view"],
            retake_of=self._ids.get(row["retake_of"]),
            calibration=self.files.get(row["calibration"]),
            source=row["source"],
        )
        self._ids[row["id"]] = key = self.append(taken)
        self.carried["photos"] += 1
        if row["action"] == "accept":
            self.append(events.Kept(key))
        elif row["action"] is not None:
            block = next(block for (block, _), other in self._visits.items() if other == visit)
            self.append(events.PassExcluded(block, (key,), events.Exclusion.RETAKEN))

    def _carry_sheets(self) -> None:
        """Append the caliper sizes and absences in the order of their entry, so the last wins."""
        visits = {row["id"]: row for row in self.rows["current_visit"]}
        absences = ({**visits[row["visit"]], **row} for row in self.rows["current_caliper_absence"])
        lines = [*self.rows["current_caliper_size"], *absences]
        names: dict[tuple[str, int], set[str]] = {}
        for line in lines:
            names.setdefault((line["block"], line["tag_id"]), set()).add(line["fruit"])
        numbers = {cluster: _number_fruit(names[cluster]) for cluster in names}
        for line in sorted(lines, key=itemgetter("logical_time")):
            scan = self._ensure_visit(line["block"], line["day"]), line["tag_id"]
            number = numbers[line["block"], line["tag_id"]][line["fruit"]]
            if "answer" in line:
                self.append(events.Missing(*scan, number=number, answer=Answer(line["answer"])))
            else:
                self.append(events.Calipered(*scan, number=number, diameter_mm=line["diameter_mm"]))
                self.carried["caliper sizes"] += 1
            if parse_fruit_number(line["fruit"]) is None:
                text = f"tag {scan[1]}: fruitlet {number} was named {line['fruit']}"
                self.append(events.VisitNoted(scan[0], text))
        for row in self.rows["current_calipered_cluster"]:
            self.append(events.CalipersFinished(self._ids[row["visit"]], row["tag_id"]))

    def _carry_notes(self) -> None:
        captures = {row["id"]: row for row in self.rows["current_capture"]}
        for row in self.rows["current_note"]:
            subject = self._ids.get(row["subject"])
            if subject is not None and subject in self._visits.values():
                self.append(events.VisitNoted(subject, row["text"]))
            elif subject is not None and row["subject"] in captures:
                self.append(events.PhotoNoted(subject, row["text"]))
            else:
                self.lost["notes that are about no visit or photo"] += 1
        for row in self.rows["position"]:
            if row["capture"] in self._ids:
                position = Position(row["latitude_deg"], row["longitude_deg"], row["accuracy_m"])
                self.append(position.to_note(self._ids[row["capture"]]))
        photo_of = {row["result"]: row for row in captures.values() if row["id"] in self._ids}
        for row in self.rows["current_fruitlet_mark"]:
            if row["diameter_mm"] is not None and (photo := photo_of.get(row["result"])):
                text = f"a fruitlet was added by hand, {row['diameter_mm']:.2f} mm"
                self.append(events.PhotoNoted(self._ids[photo["id"]], text))


def _read_exposure(row: Row) -> Exposure:
    serials = row["left_serial"], row["right_serial"]
    left_serial, right_serial = ("", "") if serials == _REPLAY_SERIALS else serials
    return Exposure(
        PixelFormat(row["pixel_format"]),
        datetime.fromisoformat(row["taken_at"]),
        row["left_timestamp_ns"],
        row["right_timestamp_ns"],
        left_serial,
        right_serial,
        trigger_ordinal=row["trigger_ordinal"],
        simulated=bool(row["simulated"]),
    )


def _number_fruit(names: set[str]) -> dict[str, int]:
    """Return the number of each of a cluster's fruit names. One such as "king" gets a new one."""
    numbers = {name: number for name in names if (number := parse_fruit_number(name))}
    others = enumerate(sorted(names - numbers.keys()), max(numbers.values(), default=0) + 1)
    return numbers | {name: number for number, name in others}
