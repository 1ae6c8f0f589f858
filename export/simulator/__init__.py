"""A synthetic orchard: tagged clusters that grow over days, rendered with ground truth.

It is used for tests, for evaluation, for training the networks and for recording the demo. It needs
Numba, but not PyTorch. All output is determined by seeds.
"""

from export.simulator.capture import SimulatedCapture, get_calibration, render_capture
from export.simulator.plan import BlockPlan, ClusterPlan, FruitletPlan, Variety
from export.simulator.truth import TrueFruitlet, Truth

__all__ = [
    "BlockPlan",
    "ClusterPlan",
    "FruitletPlan",
    "SimulatedCapture",
    "TrueFruitlet",
    "Truth",
    "Variety",
    "get_calibration",
    "render_capture",
]
