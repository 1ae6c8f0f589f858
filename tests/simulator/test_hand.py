"""The simulated hand aims as unsteadily as people who circle an object."""

import numpy as np

from export.simulator.passes import AIM_S, LOOP_S, PAN_S, WANDER, compute_aiming_error_deg


def test_aim_wanders_as_far_and_as_fast_as_measured_hands() -> None:
    """The two `teddy` pieces have an sd of 3.6 to 4.0°, and a median speed of 9 and 15°/s."""
    rng = np.random.default_rng(0)
    times_s = PAN_S + AIM_S + np.arange(1, LOOP_S - 1, 1 / 30)
    loops_deg = []
    for _ in range(20):
        phases_rad = rng.uniform(0, 2 * np.pi, (len(WANDER), 3)).astype(np.float32)
        loops_deg.append([compute_aiming_error_deg(time_s, phases_rad)[:2] for time_s in times_s])
    speeds_deg_per_s = 30 * np.linalg.norm(np.diff(loops_deg, axis=1), axis=2)
    assert 3.6 <= np.std(loops_deg) <= 4.0
    assert 9 <= np.median(speeds_deg_per_s) <= 15
