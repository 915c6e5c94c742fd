"""Lets a terminal show the beginning of an answer while the rest is still being computed.

The search for fixes can take much longer than finding the cause. So a command passes its unfinished
report to an `OnSettled` callback, and says with `Settled` how much of it is final.
"""

import enum
from collections.abc import Callable


class Settled(enum.IntEnum):
    """The last part of an answer that is final. The parts are in the order of the screen."""

    VERDICT = 1
    """The opening sentences."""
    ROWS = 2
    """The labelled facts below the verdict, such as "Needs: 2 cpu"."""
    OUTLOOK = 3
    """The sentences on what happens if nobody acts."""


type OnSettled[R] = Callable[[R, Settled], None]
"""A callback that takes an unfinished report, and the last part of it that is final.

A command does the same work whether or not the callback shows anything.
"""


def ignore_unfinished(report: object, settled: Settled) -> None:
    """Do nothing. This is the `OnSettled` callback for callers that wait for the whole answer."""
