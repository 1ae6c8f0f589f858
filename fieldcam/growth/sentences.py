"""What a block's forecast says, line by line and without full stops: screens and commands alike."""

from collections.abc import Iterator

from fieldcam.growth.by_sizes.outlook import SizeOutlook
from fieldcam.growth.crop import CropForecast, crop_forecast
from fieldcam.growth.outlook import Outlook
from fieldcam.words import number_of, span


def crop_lines(crop: CropForecast) -> Iterator[str]:
    """Fruit per tree against the target, then the same in other units."""
    if crop.interval90_fruit is None:
        yield f"{crop.fruit:.0f} fruit a tree, as far as one cluster can say"
    else:
        against = f": {crop.against_target}" if crop.against_target else ""
        yield f"{crop.fruit:.0f} fruit a tree ({span(crop.interval90_fruit)}){against}"
    yield from (f"That is {each}" for each in (crop.off_target, crop.per_cm2) if each)


def basis_lines(growth: Outlook) -> Iterator[str]:
    """What the forecast rests on, and what cruder ways say, which follow no single fruitlet."""
    found, counts, reference = growth.found, growth.found.counts, growth.found.reference
    fallen = f" ({counts.fallen} of them already)" if counts.fallen else ""
    left_out = f"; {counts.not_seen} unsized, left out" if counts.not_seen else ""
    ignored = f"; {found.ignored} more with an odd size or none at first" if found.ignored else ""
    yield (
        f"Of {number_of(counts.initial, 'fruitlet')} {counts.persist} stay,"
        f" {counts.abscise} fall{fallen}{left_out}{ignored}"
    )
    yield (
        f"The {reference.n} fastest grew {reference.rate_mm_per_day:.2f} mm a day;"
        f" what grows above {reference.cutoff_mm_per_day:.2f} stays"
    )
    if growth.time_to_thin:
        yield growth.time_to_thin
    cruder = f"Cruder ways, to compare: {growth.by_size_order.set_pct:.0f} % by size order"
    yield cruder if growth.by_sizes is None else f"{cruder}, {_by_sizes(growth.by_sizes)}"


def trend_lines(growth: Outlook) -> Iterator[str]:
    """The forecast of each visit, the last one too; none where there is only that."""
    plan = None if growth.crop is None else growth.crop.plan
    for each in growth.trend if len(growth.trend) > 1 else ():
        days = f"{each.start.first:%d %b} to {each.end.first:%d %b}"
        fruit = "" if plan is None else f", {crop_forecast(each, plan).fruit:.0f} a tree"
        yield f"{days}  {each.set_pct:3.0f} %{fruit}"


def untagged_lines(growth: SizeOutlook) -> Iterator[str]:
    """What the forecast of a block that nobody tagged rests on."""
    found = growth.found
    for walk in (found.before, found.after):
        sizes = walk.diameters_mm
        clusters, fruitlets = number_of(walk.sized, "cluster"), number_of(sizes.size, "fruitlet")
        yield f"{walk.day:%d %b}: {clusters}, {fruitlets}, {sizes.mean():.1f} mm on average"
    if not found.undecided:
        yield (
            f"Those that stay grew {found.fast_mm_per_day:.2f} mm a day,"
            f" the others {found.slow_mm_per_day:.2f}"
        )
        yield f"By MSU's published rule {found.set_by_half_pct:.0f} % of those that hang now stay"


def _by_sizes(growth: SizeOutlook) -> str:
    found = growth.found
    if found.undecided:
        return "undecided by sizes alone"
    return f"{found.set_pct:.0f} % ({span(found.interval90_pct)}) by sizes alone"
