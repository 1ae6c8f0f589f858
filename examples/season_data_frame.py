"""Load a stored season into a data frame. This needs polars: `pip install polars`.

`pandas.DataFrame` accepts the same records.
"""

import polars as pl

import fieldcam

with fieldcam.open("season") as data:
    block = data.block("Hollow")
    table = pl.DataFrame(block.to_records(), infer_schema_length=None)
    print(block.forecast())

measured = table.filter(decision="accept", in_target=True)
diameter = pl.col("diameter_mm")
summary = measured.group_by("date").agg(
    count=diameter.count(), mean_mm=diameter.mean().round(2), sd_mm=diameter.std().round(2)
)
print(summary.sort("date"))
