"""Fruitlet lists to a forecast: growth rates, the Fruitlet Growth Model and the spray advice.

Read `forecast.py` first. All functions are pure. They return numbers and codes, which
`fieldcam.report` formats; the only text here is in the messages of exceptions.
"""
