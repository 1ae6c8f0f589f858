"""Text formatting for the screens, independent of widgets."""
