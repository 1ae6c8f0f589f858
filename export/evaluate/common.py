"""The dates and the pipeline that the evaluations of rendered scans share."""

from datetime import date, timedelta
from functools import cache

import cv2

from export.simulator.capture import FIRST_DAY
from fieldcam.vision.model_registry import find_models
from fieldcam.vision.pipeline import Pipeline


def to_visit_date(day: int) -> date:
    """Return the calendar date of a simulated day, which is 0 for the first visit."""
    return FIRST_DAY.date() + timedelta(days=day)


@cache
def load_pipeline() -> Pipeline:
    """Return this process's pipeline."""
    cv2.setNumThreads(1)
    return Pipeline.from_models(find_models())
