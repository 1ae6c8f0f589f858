"""The Fruitlet Growth Model: tracking, growth rates, predicted fruit set and advice.

This package contains only pure functions. They return numbers and codes, which `fieldcam.report`
formats; the only text here is in the messages of exceptions.
"""
