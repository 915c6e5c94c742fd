"""Reads `$?` and `[ $? -eq 0 ]`, with which a script cleans up and still fails if a command has.

An example is `kubectl drain n1; result=$?; kubectl uncordon n1 && [ $result -eq 0 ]`. A simulation
knows whether a command fails, but not with which number. So `$?` expands to one of two marks, which
a script may store in a variable, print, and compare with 0.
"""

from collections.abc import Sequence
from typing import Final

from kschedx.changes.deploy.errors import ShellError
from kschedx.changes.deploy.shell import Line
from kschedx.changes.deploy.shell.programs import BRANCH_INSTEAD

LAST_STATUS: Final = "?"
"""The name of the variable `$?`."""
# Unicode reserves these characters for a program's internal use.
_SUCCESS: Final = "\ufdd0"
_FAILURE: Final = "\ufdd1"
_UNKNOWN_STATUS: Final = "\ufdd2"


def status_mark(*, success: bool | None) -> str:
    """Return the value of `$?` after a statement. `success` is None if it is not known."""
    if success is None:
        return _UNKNOWN_STATUS
    return _SUCCESS if success else _FAILURE


def evaluate_status_test(words: Sequence[str]) -> bool | None:
    """Return whether `[ STATUS -eq 0 ]` succeeds; None if that is not known.

    Raises ShellError for any other test.
    """
    match words:
        case ["[", mark, "-eq", "0", "]"] if mark in (_SUCCESS, _FAILURE, _UNKNOWN_STATUS):
            return None if mark == _UNKNOWN_STATUS else mark == _SUCCESS
    raise ShellError("kschedx cannot read [, except in [ $? -eq 0 ]", BRANCH_INSTEAD)


def require_no_status(line: Line) -> None:
    """Raise ShellError if a command would get an exit status as an argument or as its input."""
    text = "".join((*line.words, line.stdin or ""))
    if any(mark in text for mark in (_SUCCESS, _FAILURE, _UNKNOWN_STATUS)):
        raise ShellError("an exit status is read only in [ $? -eq 0 ]", "write out the value")
