"""`advise`: the one function that takes a problem of any command, and returns its fixes."""

from collections.abc import Iterable, Iterator, Sequence

from kschedx.advice.candidate import Candidate
from kschedx.advice.cut import order_and_cut
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.fix import LONGER_SEARCH, Fix, Fixes
from kschedx.advice.lasting_fix import with_repetitions
from kschedx.advice.order import in_order
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.repetition import Repetition
from kschedx.advice.rules import FIX_RULES
from kschedx.advice.trials.facts import ProblemFacts
from kschedx.advice.trials.review import Review
from kschedx.base.record import Record, cached_property, replace


class AdviceProblem(Record, dict=True):
    """A cause or a risk, with the ways to propose, simulate and word the edits against it."""

    @cached_property
    def facts(self) -> ProblemFacts:
        return ProblemFacts()

    def propose(self, review: Review) -> Iterable[Candidate]:
        """Yield candidates in any order. A solver asks `review` before each of its simulations."""
        raise NotImplementedError

    def propose_more(self, review: Review, known: Sequence[Candidate]) -> Iterable[Candidate]:
        """Yield what the longer search of --all-fixes adds. It never changes the card."""
        return ()

    def simulate(self, candidate: Candidate) -> Candidate:
        """Return it with its steps, outcome and price, as far as its proposer left them out."""
        return candidate

    def holds(self, candidate: Candidate, place: int) -> bool:
        """Return whether a candidate for a place of the card works in all orders of events."""
        return True

    def repeat(self, candidate: Candidate) -> Repetition | None:
        """Make the fix, and simulate again what led to the problem; None if that is not known."""
        return None

    def word(self, candidate: Candidate) -> Fix:
        """Return it with its action and its rows; a harmful one with the warning against it."""
        return Fix.of(candidate)

    def with_remarks(self, fixes: Fixes) -> Fixes:
        """Add what stands beside the fixes, such as where to look if there is none."""
        return fixes


def advise(problem: AdviceProblem) -> Fixes:
    """Return the fixes of a problem: those for the card in their order, and then the details."""
    review = Review(FIX_RULES, problem.facts)
    proposed = list(problem.propose(review))
    called_for = [each for each in proposed if not each.harm and review.is_worth_simulating(each)]
    simulated = map(problem.simulate, called_for)
    accepted = review.apply_rules(simulated)
    ordered = order_and_cut(accepted, review, problem.holds)

    more = list(problem.propose_more(review, called_for))
    further = review.apply_rules(problem.simulate(each) for each in more if not each.harm)
    ordered += (replace(each, rule=LONGER_SEARCH) for each in in_order(further, review.problem))
    ordered = with_repetitions(ordered, review.problem, problem.repeat)

    harmful = {each.codes: each for each in (*proposed, *more) if each.harm}
    fixes = Fixes(
        items=tuple(map(problem.word, ordered)),
        avoid=tuple(map(problem.word, harmful.values())),
        rejected=review.rejected_beside(ordered),
        futile=tuple(dict.fromkeys(review.futile)),
        replays=review.replays,
        limit_hit=review.limit_hit,
        moves=review.moves,
    )
    return problem.with_remarks(fixes)


class ManualProblem(AdviceProblem):
    """A problem for which nothing is searched, as its few candidates are known."""

    candidates: Sequence[Candidate | ManualStep]
    known: ProblemFacts = ProblemFacts()

    @cached_property
    def facts(self) -> ProblemFacts:
        return self.known

    def propose(self, review: Review) -> Iterator[Candidate]:
        for each in self.candidates:
            yield Candidate.of_manual_step(each) if isinstance(each, ManualStep) else each


def only_fix(action: str, result: str, kind: RemedyKind = RemedyKind.CORRECT_VALUE) -> Fix:
    """Return the fix of a problem against which there is just one manual step."""
    return advise(ManualProblem([ManualStep(action, result=result, remedy=kind)])).items[0]
