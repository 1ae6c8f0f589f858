"""Factories, fakes and emulators that the tests of several packages share."""
