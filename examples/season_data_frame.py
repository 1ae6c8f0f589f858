"""Load a stored season into a data frame. This needs pandas: `pip install pandas`."""

import pandas as pd

import fieldcam

with fieldcam.open("season") as data:
    block = data.block("Hollow")
    table = pd.DataFrame(block.to_records())
    print(block.forecast())

measured = table[(table.decision == "accept") & table.in_target]
print(measured.groupby("date").diameter_mm.agg(["count", "mean", "std"]).round(2))
