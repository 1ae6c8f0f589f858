"""`fieldcam demo`: the recorded walk, in the app or without a screen."""

from __future__ import annotations

import sys
from dataclasses import asdict
from functools import partial
from pathlib import Path
from shlex import quote
from typing import TYPE_CHECKING, Annotated

from cyclopts import Parameter

from fieldcam._util.command_line import Json, Switch
from fieldcam._util.text import format_count, format_optional, format_table
from fieldcam.errors import InputError
from fieldcam.storage.store.folder import find_database, resolve_data_path
from fieldcam.types import DataKind, Presence
from fieldcam.ui.cli.common import load_verified_models
from fieldcam.ui.cli.console import emit, emit_either, is_terminal, narrate
from fieldcam.ui.cli.launcher import launch
from fieldcam.ui.cli.options import DataFolder
from fieldcam.ui.web.addresses import ListenAddress

if TYPE_CHECKING:
    from fieldcam.ui.demo.headless import ComparedScan

SIMULATED_NOTICE = (
    "The video is rendered, and every frame is lit like a flash photo. Its clusters were chosen"
    " for their looks, so they do not show the accuracy in an orchard."
)
NO_SCREEN_NOTICE = (
    "Running without a screen because stdin or stderr is not a terminal, or TERM is not supported."
)


def play_demo(
    *,
    headless: Switch = False,
    season: Switch = False,
    as_json: Json = False,
    data: DataFolder = None,
    viewfinder: Annotated[ListenAddress | None, Parameter(parse=False)] = None,
) -> None:
    """Play a recorded walk, a retake and a sync.

    The demo uses a separate data folder: the one given with `--data`, or FIELDCAM_DATA with
    `-demo` appended, or else `fieldcam-demo` in the user's data folder.

    Args:
        headless: Print the steps instead, with the sizes beside the true ones.
        season: Skip the walk, and open its finished season.
    """
    is_interactive = not (headless or as_json) and is_terminal()
    if viewfinder is not None and not is_interactive:
        raise InputError(
            "The viewfinder needs the app.",
            "Run the demo in an interactive terminal, without --headless or --json.",
        )
    if season:
        _run_season(data, as_json, is_interactive, viewfinder)
    elif is_interactive:
        from fieldcam.ui.demo.app import run_demo

        load_verified_models(data)
        path = _find_folder(data)
        launch(partial(run_demo, path, resolve_data_path(data), viewfinder=viewfinder))
    else:
        if sys.stdout.isatty() and not (headless or as_json):
            emit(NO_SCREEN_NOTICE)
        _run_headless(data, as_json)


def _find_folder(given: Path | None, suffix: str = "") -> Path:
    """Return the demo's data folder. `suffix` is added to the default one's name."""
    path = resolve_data_path(given, DataKind.SIMULATED)
    return path.with_name(path.name + suffix) if given is None else path


def _run_headless(data: Path | None, as_json: bool) -> None:
    """Walk both visits without the app, and print the sizes, the advice and the sync."""
    from fieldcam.season.queries.forecast import forecast_block
    from fieldcam.storage.store.tables import open_with_tables
    from fieldcam.ui.demo.block import count_sample_clusters, create_block
    from fieldcam.ui.demo.headless import sync_to_office, walk_block

    models = load_verified_models(data)
    scans = []
    narrate("Playing two recorded visits to two clusters …")
    path = _find_folder(data)
    with open_with_tables(path, DataKind.SIMULATED) as store:
        block = create_block(store)
        for scan in walk_block(store, block, resolve_data_path(data)):
            scans.append(asdict(scan) | {"date": scan.date.isoformat()})
            if not as_json:
                emit("\n".join(_format_scan(scan)) + "\n")
        season = store.load_season(block)
        synced, sync_lines = sync_to_office(store)
    found = forecast_block(season).advice
    samples = count_sample_clusters()
    advice = f"{found.title}: {found.reason}"
    code = found.code
    document = {"simulated": True, "note": models.notice, "data": str(path), "scans": scans}
    document |= {"sample_clusters": samples, "recommendation": {"code": code, "text": advice}}
    document["sync"] = {"photos": synced.status.captures, "confirmed": synced.status.confirmed}
    basis = f"With {samples} more clusters, whose sizes are samples from a table:"
    lines = basis, advice, "", *sync_lines, "", SIMULATED_NOTICE, models.notice
    emit_either(as_json, document, lines)


def _run_season(
    data: Path | None, as_json: bool, is_interactive: bool, viewfinder: ListenAddress | None
) -> None:
    """Walk the demo once without a screen, and open the result in the app or name its folder."""
    from fieldcam.ui.demo.headless import write_season

    path = _find_folder(data, "-season")
    load_verified_models(data)
    if not find_database(path).exists():
        narrate("Measuring the two recorded visits, which takes up to a minute …")
        write_season(path, resolve_data_path(data))
    if is_interactive:
        from fieldcam.ui.demo.app import run_demo

        launch(
            partial(run_demo, path, resolve_data_path(data), is_season=True, viewfinder=viewfinder)
        )
        return
    command = f"fieldcam --data {quote(str(path))} forecast"
    line = f"The season is in {path}. For its forecast, run: {command}"
    emit_either(as_json, {"simulated": True, "data": str(path)}, [line])


def _format_scan(scan: ComparedScan) -> list[str]:
    """Format a scan as a heading and a table."""
    rows = [["fruitlet", "size mm", "true", "mm/day", "true", ""]]
    rows += [
        [
            str(fruitlet.number),
            format_optional(fruitlet.diameter_mm, ".2f"),
            format_optional(fruitlet.true_diameter_mm, ".2f"),
            format_optional(fruitlet.rate_mm_per_day, "+.2f"),
            format_optional(fruitlet.true_rate_mm_per_day, "+.2f"),
            "" if fruitlet.state is Presence.SIZED else fruitlet.state.replace("_", " "),
        ]
        for fruitlet in scan.fruitlets
    ]
    name = f"Tag {scan.tag}, {scan.date}"
    lines = []
    if scan.interrupted_views:
        views = format_count(scan.interrupted_views, "photo")
        lines.append(f"{name}: RETAKE after {views}. The loop covered too little.")
    lines.append(f"{name}: {scan.next_step.upper()} after {format_count(scan.views, 'photo')}")
    return lines + [f"  {line}" for line in format_table(rows, ">>>>><")]
