"""Shell completion for the kubectl plugin `kubectl schedx`.

kubectl expects one completion on each line, followed by a directive. This module gets the
completions from kschedx's own completion, and prints them in that form.
"""

import io
import os
import shlex
import sys
from contextlib import redirect_stdout, suppress

from kschedx.cli.main import COMPLETE_VARIABLE, run


def kubectl_complete() -> None:
    """Print shell completions for the last word of a `kubectl schedx` command line.

    kubectl calls this by running `kubectl_complete-schedx WORDS...`.

    Upstream: kubectl pkg/cmd/plugin_completion.go (v0.35.4).
    """
    # Ask typer as the fish shell would, because its answer for fish has one completion per line.
    os.environ[COMPLETE_VARIABLE] = "complete_fish"
    os.environ["_TYPER_COMPLETE_FISH_ACTION"] = "get-args"
    os.environ["_TYPER_COMPLETE_ARGS"] = shlex.join(["kschedx", *sys.argv[1:]])
    with redirect_stdout(io.StringIO()) as printed, suppress(SystemExit):
        run([])
    offered = printed.getvalue().strip()
    # The last line is a directive: 4 offers no file names, and 0 lets the shell offer them.
    output = f"{offered}\n:4\n" if offered else ":0\n"
    with suppress(BrokenPipeError):
        os.write(1, os.fsencode(output))
