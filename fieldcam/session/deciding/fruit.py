"""Actions on individual fruit: caliper sizes, names, matches and the king fruit."""

from collections.abc import Iterator, Mapping
from itertools import count

from fieldcam.session.deciding.here import read_picture
from fieldcam.session.doubt import Doubtful, NotNow
from fieldcam.session.viewing import WalkView
from fieldcam.store.queries.calipers import caliper_sizes, named_fruitlets, names_in
from fieldcam.store.queries.history import captured_in
from fieldcam.store.rows.fruit import AssociationWord, CaliperIdentity, CaliperSize
from fieldcam.store.rows.judgements import FruitletMark
from fieldcam.store.rows.row import Row
from fieldcam.values import EntryId, FruitletSeen, MarkKind, MatchWord, ReadingSummary, fruit_name
from fieldcam.values.commands import NameFruit
from fieldcam.values.plausibility import FRUITLET_DIAMETER_MM

MAX_MM = 100.0
"""No apple is this large in its first weeks."""
MAX_NAME_CHARS = 20
FAR_MM = 3.0
FAR_SHARE = 1 / 3
"""A caliper size needs confirmation if it differs from the camera's by more than both."""


def name_fruit(view: WalkView, said: NameFruit, insist: bool) -> str:
    """Name a fruitlet and optionally record its caliper size, confirming likely mistakes."""
    if said.diameter_mm is not None:
        _check_size(said.diameter_mm)
    record, reading = read_picture(view, said.capture)
    living = {seen.id: seen for seen in reading.target if seen.living}
    if said.fruitlet not in living:
        raise NotNow("Select a fruitlet in the list first.")
    if record.tag_id is None or record.day is None:
        raise NotNow("This photo's tag is not known yet.")
    names = names_in(view.store.database, reading.id)
    typed = fruit_name(" ".join(said.fruit.split()))
    name = typed or names.get(said.fruitlet) or _next_number(view, record.tag_id)
    if len(name) > MAX_NAME_CHARS or not name.isprintable():
        raise NotNow(f"A fruit name can have at most {MAX_NAME_CHARS} characters.")
    of_living = {each: names[each] for each in living if each in names}
    doubts = [
        *_doubts_on_name(reading, of_living, said.fruitlet, name),
        *_doubts_on_size(reading, living[said.fruitlet], said.diameter_mm),
    ]
    if doubts and not insist:
        raise Doubtful(" ".join(doubts))
    written: list[Row] = [CaliperIdentity(reading.id, said.fruitlet, name)]
    measured = ""
    if said.diameter_mm is not None:
        block, day = view.route().block, record.day
        written.append(CaliperSize(block, record.tag_id, day, name, said.diameter_mm))
        measured = f", {said.diameter_mm:.2f} mm by caliper"
    view.store.append(*written)
    return f"Fruitlet {reading.letter(said.fruitlet)} is named {name}{measured}."


def match_fruit(view: WalkView, word: MatchWord) -> str:
    """Record a manual match, provided that both results are still current."""
    row = AssociationWord.of(word)
    if row.one_result == row.other_result:
        raise NotNow("A match needs two different photos.")
    _check_read(view, row.one_result, row.one_fruitlet)
    _check_read(view, row.other_result, row.other_fruitlet)
    view.store.append(row)
    return "Matched by hand." if word.other is not None else "Unmatched by hand."


def crown_king(view: WalkView, capture: EntryId, fruitlet: int) -> str:
    """Mark one of the target's living fruitlets as the king fruit."""
    _, reading = read_picture(view, capture)
    if not any(f.id == fruitlet and f.in_target and f.living for f in reading.fruitlets):
        raise NotNow("Select a fruitlet in the list first.")
    view.store.append(FruitletMark.on_fruitlet(MarkKind.KING, reading.id, fruitlet))
    return f"Fruitlet {reading.letter(fruitlet)} is the king."


def add_by_hand(view: WalkView, capture: EntryId, diameter_mm: float, insist: bool) -> str:
    """Add a fruitlet measured by caliper, asking first if its diameter is implausible."""
    _, reading = read_picture(view, capture)
    _check_size(diameter_mm)
    if not insist and (warning := FRUITLET_DIAMETER_MM.format_warning(diameter_mm)):
        raise Doubtful(f"{warning} Continue?")
    view.store.append(
        FruitletMark(MarkKind.ADDED_BY_HAND, result=reading.id, diameter_mm=diameter_mm)
    )
    return f"Added by hand: {diameter_mm:.2f} mm."


def _check_size(diameter_mm: float) -> None:
    if not 0 < diameter_mm <= MAX_MM:
        raise NotNow(f"The diameter must be between 0 and {MAX_MM:g} mm.")


def _check_read(view: WalkView, reading: EntryId, fruitlet: int | None) -> None:
    """Refuse a match whose result was replaced by a newer analysis."""
    _, now = read_picture(view, captured_in(view.store.database, reading) or "")
    ids = [None, *(seen.id for seen in now.fruitlets)]
    if now.id != reading or fruitlet not in ids:
        raise NotNow("The photo has been analyzed again. Check it again.")


def _next_number(view: WalkView, tag_id: int) -> str:
    database, block = view.store.database, view.route().block
    used = {size.fruit for size in caliper_sizes(database, block) if size.tag_id == tag_id}
    used |= {seen.fruit for seen in named_fruitlets(database, block) if seen.tag_id == tag_id}
    return next(name for n in count(1) if (name := str(n)) not in used)


def _doubts_on_name(
    reading: ReadingSummary, names: Mapping[int, str], fruitlet: int, name: str
) -> Iterator[str]:
    """Yield warnings about name conflicts. `names` are those of the living fruitlets."""
    here = reading.letter(fruitlet)
    if names.get(fruitlet, name) != name:
        yield f"{here} is already named {names[fruitlet]}. Rename it to {name}?"
    others = (n for n, said in names.items() if said == name and n != fruitlet)
    if there := next(map(reading.letter, others), ""):
        yield f"{there} is already named {name}. Move the name to {here}?"


def _doubts_on_size(
    reading: ReadingSummary, seen: FruitletSeen, calipers_mm: float | None
) -> Iterator[str]:
    camera_mm = seen.diameter_mm
    if calipers_mm is None:
        return
    if camera_mm is not None and abs(calipers_mm - camera_mm) > max(FAR_MM, FAR_SHARE * camera_mm):
        yield (
            f"The camera measured {camera_mm:.2f} mm for {reading.letter(seen.id)}. Is the"
            f" caliper size really {calipers_mm:.2f} mm?"
        )
    elif warning := FRUITLET_DIAMETER_MM.format_warning(calipers_mm):
        yield f"{warning} Continue?"
