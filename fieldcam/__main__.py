"""`python -m fieldcam` is the `fieldcam` command."""

from fieldcam._util.safe_path import remove_cwd_from_path

remove_cwd_from_path()

from fieldcam.ui.cli import entry_point  # noqa: E402

entry_point()
