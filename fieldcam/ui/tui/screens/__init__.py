"""The app's full screens and their base classes."""
