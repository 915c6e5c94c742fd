"""The base class of proposers, which know the fixes for one type of diagnosis.

A diagnosis says why a pod is Pending, for example because no node has a label that it selects. Its
proposer suggests edits, which a simulation then tests, and manual steps, which cannot be simulated.
It can also veto edits that other parts of kschedx have found. `table.py` says which proposer
belongs to which diagnosis.
"""

from collections.abc import Callable, Iterable
from typing import Any, ClassVar

from kschedx.advice.edits.corrections import CorrectValue
from kschedx.advice.edits.edit import Edit, Edits
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.remedies.diagnosis_steps.common_steps import last_resort_steps
from kschedx.diagnosis.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.evidence import Evidence


class Proposer:
    """The edits and the manual steps that one diagnosis calls for.

    A subclass narrows the type of `diagnosis`. The `evidence` that the methods take is all that is
    known about the pod and its cluster.
    """

    useless: ClassVar[tuple[type[Edit], ...]] = ()
    """The types of edits that are never offered, even if a simulation gives the pod a node."""

    def __init__(self, diagnosis: Diagnosis) -> None:
        self.diagnosis = diagnosis

    def manual_steps(self, evidence: Evidence) -> Iterable[ManualStep]:
        """Yield advice that no simulation can test, such as installing a driver."""
        return ()

    def edits(self, evidence: Evidence) -> Iterable[Edits]:
        """Yield sets of edits. The search for fixes tries them first.

        By default, each candidate corrects one value that the diagnosis takes for a typo.
        """
        return ((CorrectValue.of(meant),) for meant in self.diagnosis.meant_values(evidence))

    def allows(self, edits: Edits) -> bool:
        """Return whether these edits may be offered as a fix."""
        return not any(isinstance(edit, self.useless) for edit in edits)

    def last_steps(self, evidence: Evidence, offered: Edits) -> Iterable[ManualStep]:
        """Yield the advice to add after all other fixes have been found.

        `offered` has the edits of those fixes. By default, general advice is added only if there
        are none.
        """
        return () if offered else last_resort_steps(evidence)


StepsFunction = Callable[[Any, Evidence], Iterable[ManualStep]]
"""A function from a diagnosis and its evidence to the manual steps that it calls for."""


class StepsProposer(Proposer):
    """The proposer for a diagnosis that needs only a `StepsFunction`, and no subclass."""

    def __init__(self, diagnosis: Diagnosis, steps: StepsFunction) -> None:
        super().__init__(diagnosis)
        self._steps = steps

    def manual_steps(self, evidence: Evidence) -> Iterable[ManualStep]:
        return self._steps(self.diagnosis, evidence)
