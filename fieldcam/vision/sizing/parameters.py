"""What can be switched and set about the default way of sizing."""

from dataclasses import dataclass, field

from fieldcam.models import Uncertainty
from fieldcam.vision.sizing.ellipse import FitParameters


@dataclass(frozen=True, slots=True)
class Corrections:
    """The steps of the default method, each of which can be disabled for an ablation study."""

    subpixel: bool = True
    """Use the zero contour of the logits instead of pixel centers."""
    own_edge: bool = True
    """Use only unoccluded edges instead of the whole visible outline."""
    robust: bool = True
    """Use the reweighted fit with priors instead of OpenCV's fitEllipse."""
    center_depth: bool = True
    """Use the depth of the fruitlet's center instead of the median disparity."""
    perspective: bool = True
    """Correct for the tangent cone and the oblique line of sight."""


@dataclass(frozen=True, slots=True)
class SizingParameters:
    """The thresholds that decide whether a detected fruitlet is sized."""

    fit: FitParameters = field(default_factory=FitParameters)
    uncertainty: Uncertainty = field(default_factory=Uncertainty)
    edge_bias_px: float = 0.0
    """The mean distance by which the network's zero contour lies outside the true edge."""
    min_score: float = 0.9
    """The minimum score for sizing. Weaker detections are often parts of two overlapping fruitlets.
    """
    max_sd_mm: float = 0.5
    """A diameter with a larger standard deviation is not reported."""
    max_sd_fraction: float = 0.12
    min_coverage: float = 0.35
    min_visible_fraction: float = 0.35
    max_residual_px: float = 1.0
    max_residual_fraction: float = 0.03
    min_axis_ratio: float = 0.65
    max_depth_spread_mm: float = 6.0
    min_diameter_mm: float = 2.0
    max_diameter_mm: float = 45.0
