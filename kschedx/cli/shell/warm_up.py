"""Does in the server of `kschedx shell` what each command would else do for itself."""

from importlib import import_module
from pkgutil import walk_packages

import kschedx
from kschedx.cli.main import COMMANDS, command_group_for


def load_program() -> None:
    """Import the code of all answers, and set up the options of all commands."""
    for module in walk_packages(kschedx.__path__, "kschedx."):
        if not module.name.startswith("kschedx.cli.agents."):  # these need an optional library
            import_module(module.name)
    for name in COMMANDS:
        command_group_for([name], "kschedx")
