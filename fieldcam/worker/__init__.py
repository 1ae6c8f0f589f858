"""The subprocesses that analyze images, so that a crash in a network never costs a capture.

Read `supervisor.py` first, which keeps the analysis process alive. `submission.py` builds its
requests and stores the results. `batch.py` uses many processes, or a Dask cluster.
"""
