"""Print each package's branch coverage from the data that `make measure-coverage` collected."""

import sys
from collections import Counter
from pathlib import Path

from coverage import Coverage

GOAL = 0.9


def main() -> int:
    """Print a Markdown table, and return 1 if less than `GOAL` of all branches were taken."""
    coverage, total, taken = Coverage(), Counter[str](), Counter[str]()
    coverage.load()
    for file in sorted(Path("fieldcam").rglob("*.py")):
        for exits, taken_exits in coverage.branch_stats(str(file)).values():
            total[file.parts[1]] += exits
            taken[file.parts[1]] += taken_exits
    rows = [(name, total[name], taken[name]) for name in total]
    sys.stdout.write("| package | branches | taken |\n| --- | ---: | ---: |\n")
    for name, count, hit in [*rows, ("all", total.total(), taken.total())]:
        sys.stdout.write(f"| {name} | {count:,} | {hit / count:.1%} |\n")
    return int(taken.total() < GOAL * total.total())


if __name__ == "__main__":
    sys.exit(main())
