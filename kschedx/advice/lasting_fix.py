"""The step of the pipeline that marks stopgaps, and finds a place for a fix that lasts."""

from collections.abc import Callable, Sequence

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.moves import HoldPods, MovePod
from kschedx.advice.repetition import Occasion, Repetition
from kschedx.advice.trials.culprit import pods_in_its_place, takes_back
from kschedx.advice.trials.facts import ProblemFacts
from kschedx.advice.trials.fix_rule import NO_PLACE
from kschedx.advice.trials.places import MAX_SHOWN
from kschedx.base.record import replace
from kschedx.base.work import Allowance, SearchKind

Repeat = Callable[[Candidate], Repetition | None]


def with_repetitions(
    ordered: Sequence[Candidate], problem: ProblemFacts, repeat: Repeat
) -> list[Candidate]:
    """Test the fixes of the card. If the first does not last, add one that does."""
    tested: list[Candidate] = []
    needs_lasting = False
    for candidate in ordered:
        is_wanted = needs_lasting and candidate.rule in ("", NO_PLACE.name)
        each = candidate
        if each.repetition is None:
            each = replace(each, repetition=_repetition(each, problem, repeat, is_wanted=is_wanted))
        tested.append(replace(each, is_for_good=is_wanted and bool(each.lasts)))
        needs_lasting = tested[0].lasts is False and not any(e.is_for_good for e in tested)
    return _with_place(tested, problem)


def _repetition(
    candidate: Candidate, problem: ProblemFacts, repeat: Repeat, *, is_wanted: bool
) -> Repetition | None:
    """Simulate what can show a relapse. Only what has led to the problem proves that none comes."""
    is_shown = not candidate.rule
    found = None
    can_prove = is_wanted or (is_shown and problem.can_be_repeated)
    may_return = HoldPods.code in candidate.codes or (is_shown and MovePod.code in candidate.codes)
    if (can_prove or may_return) and candidate.complete and candidate.outcome:
        with Allowance(SearchKind.ROLLOUT_OF_FIX):
            found = repeat(candidate)
    if found and not found.lasts:
        return found
    if candidate.outcome and (stop := candidate.outcome.next_rollout):  # the search has seen it
        is_same = can_prove or _is_like_stuck_rollout(problem)
        return Repetition(Occasion.ROLLOUT, lasts=False, stop=stop) if is_same else None
    return found if can_prove else None


def _is_like_stuck_rollout(problem: ProblemFacts) -> bool:
    """Return False for a displaced or oversized pod. To those, a stuck rollout is a new problem."""
    is_oversized = problem.evidence is not None and bool(problem.evidence.oversized_resources)
    return problem.can_be_repeated or not (is_oversized or pods_in_its_place(problem))


def _with_place(tested: list[Candidate], problem: ProblemFacts) -> list[Candidate]:
    """Put the lasting fix on the card, if need be instead of the last without a reserved place."""
    lasting = next((each for each in tested if each.is_for_good and each.rule), None)
    if lasting is None:
        return tested
    card = [each for each in tested if not each.rule]
    details = [each for each in tested if each.rule and each is not lasting]
    if len(card) >= MAX_SHOWN:
        spare = min(
            reversed(card[1:]),
            key=lambda each: each.is_for_second_cause or takes_back(each, problem),
        )
        card.remove(spare)
        details.insert(0, replace(spare, rule=NO_PLACE.name))
    return [*card, replace(lasting, rule=""), *details]
