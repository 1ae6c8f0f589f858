"""Print the CPU time of each function of the Python API as JSON: `api_calls.py GROUP [PATH]`."""

import json
import resource
import sys

import fieldcam
from fieldcam.ui.demo.block import VISITS

times_s = {}


def read_cpu_s():
    usages = map(resource.getrusage, (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN))
    return sum(usage.ru_utime + usage.ru_stime for usage in usages)


def call(function, *arguments, **options):
    started_s = read_cpu_s()
    result = function(*arguments, **options)
    times_s.setdefault(f"{function.__qualname__}()", read_cpu_s() - started_s)
    return result


def call_exports(result):
    """Call each of a result's methods that needs no argument and converts it."""
    for name in dir(result):
        if name.startswith("to_") or name == "overlay":
            call(getattr(result, name))


def call_on_folder(data):
    """Compare all blocks. Lists are cached, so this needs a process of its own."""
    with fieldcam.open(data) as folder:
        call(folder.compare)


def call_on_block(data):
    with call(fieldcam.open, data) as folder:
        block = call(folder.block, None)
        call_exports(call(block.forecast))
        call_exports(call(block.compare))
        call_exports(block)


def call_on_table(table):
    calipers = call(fieldcam.read_calipers, table)
    call(calipers.forecast, bloom_clusters=70, target=100)
    call(calipers.compare)
    call_exports(calipers)


def call_on_samples():
    """Call the functions that take photos, on the sample files in the current folder."""
    result = call(fieldcam.size, "left.png", "right.png", "camera.yml")
    call_exports(result)
    scan = fieldcam.Scan(calibration="camera.yml", day="2026-05-21")
    for side in ("from_left_", "", "from_right_"):
        call(scan.add, f"{side}left.png", f"{side}right.png")
    first, *_ = scan.to_records()
    call(scan.exclude, first["number"])
    view, center_px = next(seen for seen in enumerate(first["centers_px"]) if seen[1])
    call(scan.choose_cluster, call(scan.include, view, center_px)["number"])
    call(scan.add_hidden)
    call(scan.confirm)
    call_exports(scan)
    call(fieldcam.scan_video, VISITS[0].video, calibration="camera.yml")


GROUPS = {
    "folder": call_on_folder,
    "block": call_on_block,
    "table": call_on_table,
    "samples": call_on_samples,
}

if __name__ == "__main__":
    _, group, *paths = sys.argv
    GROUPS[group](*paths)
    sys.stdout.write(json.dumps(times_s))
