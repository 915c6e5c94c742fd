"""The steps from a problem, such as a Pending pod or a blocked drain, to its list of fixes.

Each command describes its problem with a subclass of `AdviceProblem`, and calls `advise`. The
problem proposes candidates (possible fixes) and simulates them. `advise` drops those that break a
rule, orders the rest, and picks up to three for the card, which is the answer that is shown by
default. The others are "details", which only --details shows.
"""

from collections.abc import Iterable, Iterator, Sequence

from kschedx.advice.candidate import Candidate
from kschedx.advice.cut import order_and_fill_card
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.fix import LONGER_SEARCH, Fix, Fixes
from kschedx.advice.lasting_fix import with_repetitions
from kschedx.advice.order import sort_candidates
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.repetition import Repetition
from kschedx.advice.rules import FIX_RULES
from kschedx.advice.trials.facts import ProblemFacts
from kschedx.advice.trials.review import Review
from kschedx.base.record import Record, cached_property, replace


class AdviceProblem(Record, dict=True):
    """Something to find fixes for. A subclass says how to propose, simulate and describe them.

    It is either the cause of a Pending pod or a risk of a planned change.
    """

    @cached_property
    def facts(self) -> ProblemFacts:
        """What the rules and the order of fixes need to know about the problem."""
        return ProblemFacts()

    def propose(self, review: Review) -> Iterable[Candidate]:
        """Yield candidates in any order.

        Before each simulation, a search asks `review` whether a rule would drop the candidate
        anyway.
        """
        raise NotImplementedError

    def propose_more(self, review: Review, known: Sequence[Candidate]) -> Iterable[Candidate]:
        """Yield the candidates that the longer search of --all-fixes adds to the `known` ones.

        They never get a place on the card.
        """
        return ()

    def simulate(self, candidate: Candidate) -> Candidate:
        """Return the candidate with its steps, outcome and price, if `propose` left them out."""
        return candidate

    def works_in_all_orders(self, candidate: Candidate, place: int) -> bool:
        """Return whether the candidate works in all orders of events.

        `place` is the index that the candidate would have on the card.
        """
        return True

    def repeat(self, candidate: Candidate) -> Repetition | None:
        """Make the fix, and simulate again what led to the problem; None if that is unknown."""
        return None

    def word(self, candidate: Candidate) -> Fix:
        """Return the candidate as a fix, with its text. A harmful one gets a warning against it."""
        return Fix.of(candidate)

    def with_remarks(self, fixes: Fixes) -> Fixes:
        """Return `fixes` with further remarks, such as where to look if there is no fix."""
        return fixes


def advise(problem: AdviceProblem) -> Fixes:
    """Return the fixes of a problem: those for the card in their order, and then the details."""
    review = Review(FIX_RULES, problem.facts)
    proposed = list(problem.propose(review))
    promising = [
        candidate
        for candidate in proposed
        if not candidate.harm and review.is_worth_simulating(candidate)
    ]
    simulated = map(problem.simulate, promising)
    accepted = review.apply_rules(simulated)
    ordered = order_and_fill_card(accepted, review, problem.works_in_all_orders)

    # The longer search runs after the card is filled, so that --all-fixes does not change the card.
    proposed_later = list(problem.propose_more(review, promising))
    accepted_later = review.apply_rules(
        problem.simulate(candidate) for candidate in proposed_later if not candidate.harm
    )
    for candidate in sort_candidates(accepted_later, review.problem):
        ordered.append(replace(candidate, rule=LONGER_SEARCH))
    ordered = with_repetitions(ordered, review.problem, problem.repeat)

    # One warning is enough for each combination of kinds of edits.
    harmful = {
        candidate.codes: candidate for candidate in (*proposed, *proposed_later) if candidate.harm
    }
    fixes = Fixes(
        items=tuple(map(problem.word, ordered)),
        avoid=tuple(map(problem.word, harmful.values())),
        rejected=review.rejected_beside(ordered),
        too_late_to_undo=tuple(dict.fromkeys(review.undone_in_vain)),
        replays=review.replays,
        limit_hit=review.limit_hit,
        moves=review.move_outcome,
    )
    return problem.with_remarks(fixes)


class ManualProblem(AdviceProblem):
    """A problem that needs no search, because the caller already knows its few candidates."""

    candidates: Sequence[Candidate | ManualStep]
    known: ProblemFacts = ProblemFacts()

    @cached_property
    def facts(self) -> ProblemFacts:
        return self.known

    def propose(self, review: Review) -> Iterator[Candidate]:
        for item in self.candidates:
            yield Candidate.of_manual_step(item) if isinstance(item, ManualStep) else item


def single_manual_fix(action: str, result: str, kind: RemedyKind = RemedyKind.CORRECT_VALUE) -> Fix:
    """Return the fix for a problem whose only remedy is one step that cannot be simulated.

    `action` says what to do, and `result` what that should achieve.
    """
    return advise(ManualProblem([ManualStep(action, result=result, remedy=kind)])).items[0]
