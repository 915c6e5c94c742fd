"""Chooses the few fixes that an answer shows by default.

The answer as people read it, the card, has places for three fixes. The other fixes are "details",
which only --details shows. The field `rule` of a detail names the rule that keeps it off the card,
and is empty for a candidate on the card. A "main fix" stands on its own, whereas a "follow-up"
removes a second cause, and is always listed after its main fix.
"""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from itertools import islice

from kschedx.advice.fix import Fix, Relation
from kschedx.advice.order import sort_candidates
from kschedx.advice.problem import Problem
from kschedx.advice.remedy_kinds import Side
from kschedx.advice.trials.culprit import changes_taken_back
from kschedx.advice.trials.fix_rule import LESSER_RISK, NO_BETTER, NO_PLACE
from kschedx.advice.trials.places import MAX_PER_SIDE, MAX_SHOWN
from kschedx.advice.trials.review import Review
from kschedx.base.record import replace
from kschedx.diagnosis.history.change import Suspect


def order_and_fill_card(candidates: Sequence[Fix], review: Review, shown_count: int) -> list[Fix]:
    """Return the candidates for the card in their order, followed by the details.

    The first `shown_count` of them are assessed, which may cost a fix its place. `review` is told
    why any candidate is dropped.
    """
    while True:
        follow_ups = _group_follow_ups(candidates)
        main_fixes = (candidate for candidate in candidates if id(candidate) in follow_ups)
        ordered = sort_candidates(main_fixes, review.problem)
        card = _fill_card(ordered, follow_ups, review.problem)
        fix = next((fix for fix in card[:shown_count] if not fix.trial.is_final), None)
        if fix is None:
            break
        assessed = fix.with_final_trial()
        candidates = [assessed if other is fix else other for other in candidates]
        if (assessed.trial.proof, assessed.count_losses()) != (fix.trial.proof, fix.count_losses()):
            candidates = review.apply_rules(candidates)

    details = []
    for main_fix in ordered:
        for candidate in (main_fix, *follow_ups[id(main_fix)]):
            if candidate in card:
                continue
            if any(_are_equivalent(candidate, shown) for shown in card):
                review.reject(candidate, NO_BETTER)
            else:
                details.append(replace(candidate, rule=candidate.rule or NO_PLACE.name))
    # A candidate that breaks a rule may be on the card for want of a better one. It is no detail.
    return [*(replace(shown, rule="") for shown in card), *details]


def _group_follow_ups(candidates: Sequence[Fix]) -> dict[int, list[Fix]]:
    """Map the `id()` of each main fix to its follow-ups, of which most have none.

    A follow-up removes a second cause, so the user needs it as well as the main fix. It belongs
    to the last main fix before it in `candidates`.
    """
    follow_ups: dict[int, list[Fix]] = {}
    for candidate in candidates:
        if candidate.relation is Relation.FOLLOW_UP and follow_ups:
            of_last_main_fix = next(reversed(follow_ups.values()))
            of_last_main_fix.append(candidate)
        else:
            follow_ups[id(candidate)] = []
    return follow_ups


def _fill_card(
    ordered: Sequence[Fix], follow_ups: Mapping[int, list[Fix]], problem: Problem
) -> list[Fix]:
    """Return the candidates that get a place on the card, each followed by its follow-ups.

    Places are reserved for fixes that undo the change which caused the problem, and for a step that
    saves objects which kschedx has not read.
    """
    eligible = _eligible_for_card(ordered)
    reserved = [
        *islice(_fixes_that_undo_culprit(eligible, problem), MAX_PER_SIDE),
        *islice((candidate for candidate in eligible if candidate.asks_for_more_input), 1),
    ]
    card: list[Fix] = []
    # A side is what a fix changes: the workload, the cluster, or other pods. The limit for each
    # side gives the user a choice.
    count_by_side: Counter[Side] = Counter()
    for candidate in eligible:
        side = candidate.remedy_kind.side
        if candidate in reserved:
            reserved.remove(candidate)
        elif len(card) + len(reserved) >= MAX_SHOWN or count_by_side[side] >= MAX_PER_SIDE:
            continue
        if not any(_are_equivalent(candidate, shown) for shown in card):
            count_by_side[side] += 1
            card.append(candidate)
            card.extend(follow_ups[id(candidate)])
    return card[:MAX_SHOWN]


def _fixes_that_undo_culprit(ordered: Sequence[Fix], problem: Problem) -> Iterator[Fix]:
    """Yield, for each recent change that is to blame, the first candidate that undoes it."""
    covered: list[Suspect] = []
    for candidate in ordered:
        if not candidate.solves_problem and candidate.is_simulated:
            continue  # its simulation has not shown that it solves the problem
        newly_undone = [
            suspect for suspect in changes_taken_back(candidate, problem) if suspect not in covered
        ]
        if newly_undone:
            covered += newly_undone
            yield candidate


def _eligible_for_card(ordered: Sequence[Fix]) -> list[Fix]:
    """Return the candidates that break no rule.

    If none of them solves the problem, the best candidate of all comes first although it breaks a
    rule. A fix for a lesser risk than the one in the verdict never counts as the best.
    """
    accepted = [candidate for candidate in ordered if not candidate.rule]
    best = next((candidate for candidate in ordered if candidate.rule != LESSER_RISK.name), None)
    if best and best.rule and not any(candidate.counts_as_solution for candidate in accepted):
        return [best, *accepted]
    return accepted


def _are_equivalent(first: Fix, second: Fix) -> bool:
    """Return whether two fixes have the same steps, or one edit each with the same command."""
    if first.delivery.helm_arguments != second.delivery.helm_arguments:
        return False
    if (first.edits, first.steps, first.notes) == (second.edits, second.steps, second.notes):
        return True
    are_single_edits = all(fix.is_simulated and len(fix.edits) == 1 for fix in (first, second))
    return are_single_edits and bool(first.commands) and first.commands == second.commands
