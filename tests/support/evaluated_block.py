"""A sample evaluation for report tests, and the command that makes one."""

from export.__main__ import main
from export.evaluate.paper.scores import Evaluation, score_results, summarize_times
from fieldcam.evaluation.blocks import CaliperComparison
from fieldcam.types import BlockRecord, SizeSource
from support.cli import Capture
from support.factories.evaluation import caliper_block, caliper_fruit, named_cluster


def persist_pct(block: BlockRecord) -> float:
    return 40.0 if block.source is SizeSource.CALIPERS else 42.5


def evaluated(name: str = "North", simulated: bool = False, clusters: int = 4) -> Evaluation:
    tags = range(17, 17 + clusters)
    seen: dict[int, list[list[float | None]]] = {
        0: [[9.0, 8.0, 7.5, None]],
        4: [[12.0, 9.0, 9.5, 8.0]],
    }
    table = [("a", 9.1, 12.1), ("b", 8.1, 9.1), ("c", 7.6, 9.6), ("z", 6.0, None)]
    calipers = caliper_block(
        [caliper_fruit(tag, name, {0: one, 4: other}) for tag in tags for name, one, other in table]
    )
    named = [named_cluster(tag, seen, "abc?") for tag in tags]
    results = score_results("RAFT-Stereo", named, calipers, persist_pct)
    timed = summarize_times([4.0, 6.0] * 5)
    assert timed is not None
    return Evaluation(name, persist_pct(calipers), (results,), {"at the cluster": timed}, simulated)


FOUND = evaluated()
COMPARED = CaliperComparison("North", caliper_block([]), FOUND.result_sets[0].pairs, unnamed=8)
"""The same sizes, as `fieldcam evaluate` compares them."""


def run_evaluate_block(capsys: Capture, *arguments: object) -> tuple[int, str, str]:
    """Run `python -m export evaluate-block`, and return its status, stdout and stderr."""
    code = main(["evaluate-block", *map(str, arguments)])
    out, err = capsys.readouterr()
    return code, out, err
