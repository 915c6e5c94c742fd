"""Runs a command line with a terminal as its output."""

import contextlib
import io
import os
import re
from collections import Counter
from unittest import mock

from kschedx.cli.main import run


class _Terminal(io.TextIOWrapper):
    def isatty(self):
        return True


def on_terminal(arguments, *, columns, colour=False, encoding="utf-8"):
    """Return what the terminal receives."""
    terminal = _Terminal(io.BytesIO(), encoding=encoding)
    settings = {"COLUMNS": str(columns), "TERM": "xterm", "NO_COLOR": "" if colour else "1"}
    with mock.patch.dict(os.environ, settings), contextlib.redirect_stdout(terminal):
        run(arguments)
    terminal.seek(0)
    return terminal.read()


def words(text):
    """Count the words, except for bars and margins, which depend on the terminal.

    If it is too long for the excerpt, the cause of a finding of `check` follows its heading.
    """
    found = re.sub(r"[█░]+|[#.]{10,}|(?m:^ +\|)", "", text).split()
    return Counter(word.removesuffix(":") for word in found)
