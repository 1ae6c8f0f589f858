"""Paths that a hand may take around a cluster, as (N, 2) degrees to the right and up."""

import numpy as np

from export.simulator.passes import draw_oval_deg
from fieldcam.types import Floats

_TURN_RAD = np.radians(np.arange(361))


def draw_rim_deg(side_deg: float, rise_deg: float, start_deg: float = 0.0) -> Floats:
    """Return an oval that begins on its rim, `start_deg` counterclockwise from the right."""
    angles_rad = _TURN_RAD + np.radians(start_deg)
    return np.column_stack([side_deg * np.cos(angles_rad), rise_deg * np.sin(angles_rad)])


FRONT = np.zeros((1, 2))
LOOPS = {
    "oval": draw_oval_deg(),
    "oval, counterclockwise": draw_oval_deg() * (-1, 1),
    "oval from the side and back": np.vstack([FRONT, draw_rim_deg(55, 30), FRONT]),
    "oval from below": np.vstack([FRONT, draw_rim_deg(55, 30, -90)]),
    "oval begun on its rim": draw_rim_deg(55, 30, 90),
    "small oval": draw_oval_deg(38, 20),
    "circle": draw_oval_deg(35, 35) * (-1, -1),
    "figure eight": np.column_stack([50 * np.sin(_TURN_RAD), 25 * np.sin(2 * _TURN_RAD)]),
}
HALF_LOOP = np.vstack([FRONT, draw_rim_deg(55, 30)[:181]])
ARC = np.array([(-40.0, 0.0), (40.0, 0.0)])
