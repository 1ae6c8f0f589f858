"""The recommendation in JSON and GeoJSON documents."""

from fieldcam.exchange.documents import Json
from fieldcam.growth.recommendation import Recommendation, RecommendationCode
from fieldcam.report.growth_text import format_reason

_VERDICTS = {
    RecommendationCode.THIN_AGAIN: "too_many",
    RecommendationCode.ON_TARGET: "on_target",
    RecommendationCode.DO_NOT_THIN: "too_few",
}


def recommendation_document(recommendation: Recommendation) -> Json:
    """Return the code, the reason in words, and the cause if there is no recommendation."""
    obstacle = recommendation.obstacle
    return {
        "code": recommendation.code,
        "reason": format_reason(recommendation),
        "cause": None if obstacle is None else obstacle.cause,
    }


def crop_verdict(recommendation: Recommendation) -> str | None:
    """Return the recommendation as a value of the `verdict` keys; None if there is none."""
    return _VERDICTS.get(recommendation.code)
