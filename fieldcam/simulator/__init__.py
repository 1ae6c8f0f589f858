"""A synthetic orchard: tagged clusters that grow over days, rendered with ground truth.

It is used for the demo, for tests and for training the networks. All output is determined by seeds.
"""

from fieldcam.simulator.capture import SimulatedCapture, get_calibration, render_capture
from fieldcam.simulator.plan import BlockPlan, ClusterPlan, FaultKind, Faults, FruitletPlan, Variety
from fieldcam.simulator.truth import TrueFruitlet, Truth

__all__ = [
    "BlockPlan",
    "ClusterPlan",
    "FaultKind",
    "Faults",
    "FruitletPlan",
    "SimulatedCapture",
    "TrueFruitlet",
    "Truth",
    "Variety",
    "get_calibration",
    "render_capture",
]
