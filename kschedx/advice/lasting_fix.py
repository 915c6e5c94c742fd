"""Tests whether the fixes of an answer would last, and adds a lasting one if the first does not.

A fix may let a stuck rollout finish, and yet the next rollout gets stuck in the same way, or evicts
other pods. To find that out, the rollout or drain is simulated again after the fix, which gives a
`Repetition`. The card is the answer that is shown by default, with up to three fixes. A fix whose
`rule` is set is not on the card, and only --details shows it.
"""

from collections.abc import Sequence

from kschedx.advice.edits.moves import HoldPods, MovePod
from kschedx.advice.fix import Fix, Relation
from kschedx.advice.problem import Problem
from kschedx.advice.repetition import Occasion, Repetition
from kschedx.advice.trials.culprit import pods_in_its_place, takes_back_culprit
from kschedx.advice.trials.fix_rule import NO_PLACE
from kschedx.advice.trials.places import MAX_SHOWN
from kschedx.base.record import replace
from kschedx.base.work import Allowance, SearchKind


def with_repetitions(ordered: Sequence[Fix], problem: Problem) -> list[Fix]:
    """Return the candidates with their `repetition`, as far as that is worth simulating.

    If the first fix does not last, the first one that does is marked, and gets a place on the card.
    """
    tested: list[Fix] = []
    needs_lasting_fix = False
    for candidate in ordered:
        # A fix that is off the card only for lack of a place may still become the lasting fix.
        could_be_lasting_fix = needs_lasting_fix and candidate.rule in ("", NO_PLACE.name)
        repetition = _find_repetition(candidate, problem, could_be_lasting_fix=could_be_lasting_fix)
        fix = candidate.with_trial(repetition=repetition)
        # The lasting fix gets onto the card, and so is assessed like the others there.
        if (
            could_be_lasting_fix
            and fix.trial.is_lasting
            and (final := fix.with_final_trial()).solves_problem
        ):
            fix = replace(final, relation=Relation.LASTING)
        tested.append(fix)
        needs_lasting_fix = tested[0].trial.is_lasting is False and not any(
            map(_is_lasting, tested)
        )
    return _put_lasting_fix_on_card(tested, problem)


def _is_lasting(fix: Fix) -> bool:
    return fix.relation is Relation.LASTING


def _find_repetition(
    candidate: Fix, problem: Problem, *, could_be_lasting_fix: bool
) -> Repetition | None:
    """Return whether the problem comes back after the candidate; None if that is not known.

    One simulation in which the problem returns shows that the fix does not last. A simulation in
    which it stays away counts only if it repeats what led to the problem, or what defeated the
    first fix.
    """
    is_on_card = not candidate.rule
    can_prove_lasting = could_be_lasting_fix or (is_on_card and problem.can_be_repeated)
    # Holding back or moving other pods may free the room only for a time.
    is_temporary = HoldPods.code in candidate.codes or (
        is_on_card and MovePod.code in candidate.codes
    )
    # Pods that get their room by preemption may do so again in each rollout.
    may_evict_again = is_on_card and bool(candidate.trial.evicted_pods)
    is_worth_repeating = can_prove_lasting or is_temporary or may_evict_again
    repetition = None
    if is_worth_repeating and candidate.solves_problem and candidate.outcome:
        # The block ends early, without a result, if the simulation uses up its share of the work.
        with Allowance(SearchKind.ROLLOUT_OF_FIX):
            repetition = candidate.context.repeat(candidate)
    if repetition and not repetition.is_lasting:
        # A fix that was only tested for its evictions may get stuck for a reason that is new.
        is_relapse = can_prove_lasting or is_temporary or _is_stuck_rollout_a_relapse(problem)
        if is_relapse or repetition.evicted_workloads:
            return repetition
    # The search for the fix may already have seen that the next rollout would stop.
    if candidate.outcome and (stop := candidate.outcome.next_rollout):
        is_relapse = can_prove_lasting or _is_stuck_rollout_a_relapse(problem)
        return (
            Repetition(Occasion.ROLLOUT, is_lasting=False, next_rollout_stop=stop)
            if is_relapse
            else None
        )
    return repetition if can_prove_lasting else None


def _is_stuck_rollout_a_relapse(problem: Problem) -> bool:
    """Return whether a rollout that gets stuck later counts as the same problem coming back.

    It is a new problem if the pod was too large for any node, or another pod had taken its place.
    """
    is_oversized = problem.evidence is not None and bool(problem.evidence.oversized_resources)
    return problem.can_be_repeated or not (is_oversized or pods_in_its_place(problem))


def _put_lasting_fix_on_card(tested: list[Fix], problem: Problem) -> list[Fix]:
    """Return the fixes with the lasting one on the card. On a full card, it replaces another."""
    lasting = next((fix for fix in tested if _is_lasting(fix) and fix.rule), None)
    if lasting is None:
        return tested
    card = [fix for fix in tested if not fix.rule]
    details = [fix for fix in tested if fix.rule and fix is not lasting]
    if len(card) >= MAX_SHOWN:
        # The first fix stays. Of the others, prefer the last one that is neither needed for a
        # second cause nor undoes the change that is to blame.
        displaced = min(
            reversed(card[1:]),
            key=lambda fix: fix.relation is Relation.FOLLOW_UP or takes_back_culprit(fix, problem),
        )
        card.remove(displaced)
        details.insert(0, replace(displaced, rule=NO_PLACE.name))
    return [*card, replace(lasting, rule=""), *details]
