"""Shortened names fit their cells, and stay different."""

import pytest
from rich.cells import cell_len

from fieldcam.report.names import shorten_names


@pytest.mark.parametrize(
    ("names", "labels"),
    [
        (
            ["Control", "NAA 10 ppm + carbaryl", "NAA 15 ppm + carbaryl"],
            ["Control", "NAA 10 ppm…", "NAA 15 ppm…"],
        ),
        (["Carbaryl + NAA 10 ppm", "Carbaryl + NAA 15 ppm"], ["…10 ppm", "…15 ppm"]),
        (["摘果剤ナフタレン酢酸十", "摘果剤ナフタレン酢酸廿"], ["…酸十", "…酸廿"]),
    ],
)
def test_label_shows_what_tells_a_name_apart(names: list[str], labels: list[str]) -> None:
    assert shorten_names(names, 12) == labels


def test_names_that_differ_in_several_places_are_numbered() -> None:
    names = [f"Metamitron {rate} g at petal fall, {when}" for rate in (1, 2) for when in "ab"]
    labels = shorten_names([f"Brevis or {name}" for name in names], 12)
    assert len(set(labels)) == 4 and max(map(cell_len, labels)) <= 12
