"""A synthetic orchard: tagged clusters that grow over days, rendered with ground truth.

It is used for the demo, for tests and for training the networks. It needs the `simulator` extra
(Embree). All output is determined by seeds.
"""

from fieldcam.simulator.capture import SimulatedCapture, calibration_of, capture
from fieldcam.simulator.faults import Faults, Spoiling
from fieldcam.simulator.plan import BlockPlan, ClusterPlan, FruitletPlan, Variety
from fieldcam.simulator.truth import TrueFruitlet, Truth

__all__ = [
    "BlockPlan",
    "ClusterPlan",
    "Faults",
    "FruitletPlan",
    "SimulatedCapture",
    "Spoiling",
    "TrueFruitlet",
    "Truth",
    "Variety",
    "calibration_of",
    "capture",
]
