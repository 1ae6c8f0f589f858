"""A sample evaluation for report tests, and the command that makes one."""

from export.__main__ import main
from export.evaluate.paper.scores import Evaluation, score_results, summarize_times
from fieldcam.tracking.listing import list_visits
from fieldcam.tracking.tracker import track_fruitlets
from fieldcam.types import BlockRecord, SizeSource
from fieldcam.workflows.evaluation.comparison import compare_scans
from fieldcam.workflows.evaluation.page import render_comparison_page
from fieldcam.workflows.evaluation.unaided_lists import TrialScan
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


def render_comparison() -> str:
    """Return the report of `fieldcam evaluate` for a few clusters, without their photos."""
    scans = []
    for tag in range(4):
        cluster = named_cluster(tag, {0: [[9.0, 8.0, 7.5]], 4: [[12.0, 9.0, 9.5]]})
        for day, listed in list_visits(track_fruitlets(cluster.visits)).items():
            calipers = {str(row.number): row.sighting for row in listed.fruitlets}
            scans.append(TrialScan(tag, day, listed, calipers))
    return render_comparison_page(compare_scans("North", scans), {})


def run_evaluate_block(capsys: Capture, *arguments: object) -> tuple[int, str, str]:
    """Run `python -m export evaluate-block`, and return its status, stdout and stderr."""
    code = main(["evaluate-block", *map(str, arguments)])
    out, err = capsys.readouterr()
    return code, out, err
