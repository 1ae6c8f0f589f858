"""The widgets of the screens, and the drawings in them."""
