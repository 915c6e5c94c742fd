"""Base classes for problems whose fixes all concern one pod, such as a Pending pod.

A problem tells `advise` (`advice/pipeline.py`) how to propose, simulate and describe its
candidates, which are possible fixes. If all candidates edit one pod's workload or the cluster
around it, the last two tasks are always the same. A subclass then only has to give its candidates
and a `Wording`: the pod and the cluster in whose terms the fixes are described.
"""

from collections.abc import Callable, Iterable

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.edit import Wording
from kschedx.advice.fix import Fix
from kschedx.advice.pipeline import AdviceProblem
from kschedx.advice.prices import with_price
from kschedx.advice.trials.review import Review
from kschedx.advice.wording.fixes import describe_candidate
from kschedx.base.record import cached_property


class EditProblem(AdviceProblem):
    """A problem whose candidates all get their commands, costs and text from one `Wording`."""

    @cached_property
    def wording(self) -> Wording:
        raise NotImplementedError

    def simulate(self, candidate: Candidate) -> Candidate:
        """Return the candidate with the user's steps, and with its costs, such as a restart.

        `advise` calls this to add whatever `propose` has left out. Here, that is only steps and
        costs.
        """
        return with_price(candidate, self.wording)

    def word(self, candidate: Candidate) -> Fix:
        """Put the candidate into words, as the fix that the user sees."""
        return describe_candidate(candidate, self.wording)


class SolverProblem(EditProblem):
    """A problem whose candidates come from one function, as for a gang or for refused pods."""

    solve: Callable[[Review], Iterable[Candidate]]
    """The function that yields the candidates. The `Review` tells it which would be dropped."""
    context: Wording
    """The value of `wording`. It has another name because the base class makes that a property."""

    @cached_property
    def wording(self) -> Wording:
        return self.context

    def propose(self, review: Review) -> Iterable[Candidate]:
        return self.solve(review)
