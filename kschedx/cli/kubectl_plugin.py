"""Shell completion for the kubectl plugin `kubectl schedx`."""

import os
import sys

import typer

from kschedx.cli.main import COMPLETE_VARIABLE, run


def kubectl_complete() -> None:
    """Print shell completions for the last word of a `kubectl schedx` command line.

    kubectl calls this by running `kubectl_complete-schedx WORDS...`.

    Upstream: kubectl pkg/cmd/plugin_completion.go (v0.35.4).
    """
    os.environ[COMPLETE_VARIABLE] = "complete_fish"
    os.environ["_TYPER_COMPLETE_FISH_ACTION"] = "get-args"
    os.environ["_TYPER_COMPLETE_ARGS"] = " ".join(["kschedx", *sys.argv[1:]])
    try:
        run(sys.argv[1:])
    finally:
        typer.echo(":4")  # do not offer file names
