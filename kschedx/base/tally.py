"""Counts what the simulations have done so far, so that a terminal can show that they advance.

Nobody knows beforehand how many simulations an answer takes, so there is no total. No answer may
depend on a tally: it is shared by all questions of a process.
"""

from typing import Final


class Tally:
    """A number that only grows."""

    count = 0


placed_pods: Final = Tally()
"""The pods that have got a node, in all simulations together."""
