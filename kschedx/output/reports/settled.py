"""Reports whose search for fixes is still to come, so that a terminal can show the cause first."""

import enum
from collections.abc import Callable
from typing import TypeAlias, TypeVar

R = TypeVar("R")


class Settled(enum.IntEnum):
    """The last part of a report's card that no later work changes."""

    VERDICT = 1
    ROWS = 2
    OUTLOOK = 3


OnSettled: TypeAlias = Callable[[R, Settled], None]
"""Takes an unfinished report. An answer does the same work whether or not anybody listens."""


def ignore_unfinished(report: object, settled: Settled) -> None:
    """Do nothing with an unfinished report."""
