"""`python -m fieldcam` is the `fieldcam` command."""

from fieldcam.safe_path import remove_cwd_from_path

remove_cwd_from_path()

from fieldcam.cli import entry_point  # noqa: E402 (nothing else may be imported before)

entry_point()
