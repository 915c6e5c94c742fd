"""The facts about a simulated controller that appear in the report on a rollout.

They say which step of a canary update was reached, what the controller waits for, and how far its
simulation can be trusted. This module does not import the simulator, so that the code for reports
can use it without loading that.
"""

from collections.abc import Sequence
from enum import StrEnum

from kschedx.base.record import Record
from kschedx.base.words import join_few_names


class StrategyStep(Record):
    """The point at which an update with named steps ends, such as a canary update."""

    name: str
    """The step in words, such as "step 2 of 4 (setWeight 50)"; empty if no update is under way."""
    number: int | None
    """The number of the canary step, counted from 1; null after the last step or without steps."""
    steps: int
    """Number of canary steps."""
    new_pods: int
    """Number of new pods that the step asks for."""
    old_pods: int
    """Number of old pods that the step keeps."""
    peak_pods: int
    """Number of pods that must fit at the same time for the whole update to complete."""


class OutsideWait(Record):
    """Something outside the simulation that a controller now waits for, such as a hook."""

    cause: str
    """A clause that says who waits for what."""
    end_condition_text: str
    """A clause that follows "once", such as "the cluster is green"."""
    advice: str
    """A sentence that tells the user what to do about the wait, without the full stop."""


class Basis(StrEnum):
    """How kschedx knows what a controller does."""

    COMPARED = "compared"
    """The simulated controller was compared with the real one."""
    SOURCE = "source"
    """The simulated controller was written from the source of the real one."""
    ASSUMED = "assumed"
    """The real controller is unknown, and its behaviour is assumed."""

    @property
    def phrase(self) -> str:
        """The end of a sentence that begins with "The controller was"."""
        return {
            Basis.COMPARED: "compared with the real one",
            Basis.SOURCE: "written from its source",
            Basis.ASSUMED: "assumed, as it is not known",
        }[self]

    def caveats(self, subjects: Sequence[str]) -> tuple[str, ...]:
        """Return a warning that the simulation of `subjects` has this basis; empty if it is tested.

        `subjects` are names of workload kinds or features. The result has at most one sentence.
        """
        if self is Basis.COMPARED or not subjects:
            return ()
        names = join_few_names(subjects)
        if self is Basis.ASSUMED:
            return (f"The controller of {names} is unknown, so its behaviour is assumed.",)
        return (f"The simulation of {names} was not tested against the real controller.",)
