"""What the screens, the reports and the API ask of a stored season.

Read `forecast.py` first. Each other module answers one question, such as a cluster's history.
"""
