"""EditProblem: a problem whose candidates edit one pod's workload, or the cluster around it."""

from collections.abc import Callable, Iterable

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.edit import Wording
from kschedx.advice.fix import Fix
from kschedx.advice.pipeline import AdviceProblem
from kschedx.advice.prices import with_price
from kschedx.advice.trials.review import Review
from kschedx.advice.wording.fixes import word_candidate
from kschedx.base.record import cached_property


class EditProblem(AdviceProblem):
    """A problem with one context for the steps, the prices and the words of its fixes."""

    @cached_property
    def wording(self) -> Wording:
        raise NotImplementedError

    def simulate(self, candidate: Candidate) -> Candidate:
        return with_price(candidate, self.wording)

    def word(self, candidate: Candidate) -> Fix:
        return word_candidate(candidate, self.wording)


class SolvedProblem(EditProblem):
    """A problem with one solver, such as that of a gang or of refused pods."""

    solve: Callable[[Review], Iterable[Candidate]]
    context: Wording

    @cached_property
    def wording(self) -> Wording:
        return self.context

    def propose(self, review: Review) -> Iterable[Candidate]:
        return self.solve(review)
