"""The Fruitlet Growth Model: tracking, growth rates, predicted fruit set and advice.

This package contains only pure functions.
"""
