"""A temporary bridge to the commands that still use argparse."""

from importlib import import_module
from typing import Annotated

from cyclopts import App, Parameter

from fieldcam.cli.arguments import Parser
from fieldcam.cli.options import DataFolder

REGISTRARS = {
    "evaluate": "evaluate.register",
}


def __getattr__(name: str) -> App:
    """Return a command that passes all its words to its argparse parser."""
    if name not in REGISTRARS:
        raise AttributeError(name)
    module, _, function = REGISTRARS[name].rpartition(".")
    parser = Parser(prog="fieldcam")
    commands = parser.add_subparsers()
    getattr(import_module(f"fieldcam.cli.{module}"), function)(commands)
    summary = commands.choices[name].description or ""
    app = App(
        name=name, help=f"{summary[0].upper()}{summary[1:]}.", help_flags=(), version_flags=()
    )

    @app.default
    def run(
        *words: Annotated[str, Parameter(show=False, allow_leading_hyphen=True)],
        data: DataFolder = None,
    ) -> None:
        parser.set_defaults(data=data)
        arguments = parser.parse_args([name, *words])
        arguments.handler(arguments)

    return app
