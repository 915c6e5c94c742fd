"""Chooses the few fixes that an answer shows by default.

The answer as people read it, the card, has places for three fixes. The other candidates (possible
fixes) are "details", which only --details shows. The field `rule` of a detail names the rule that
keeps it off the card, and is empty for a candidate on the card. A "main fix" stands on its own,
whereas a "follow-up" removes a second cause, and is always listed after its main fix.
"""

from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import islice

from kschedx.advice.candidate import Candidate
from kschedx.advice.order import sort_candidates
from kschedx.advice.remedy_kinds import Side
from kschedx.advice.trials.culprit import changes_taken_back
from kschedx.advice.trials.facts import ProblemFacts
from kschedx.advice.trials.fix_rule import LESSER_RISK, NO_BETTER, NO_PLACE, OTHER_ORDER
from kschedx.advice.trials.places import MAX_PER_SIDE, MAX_SHOWN
from kschedx.advice.trials.review import Review
from kschedx.base.record import replace
from kschedx.diagnosis.explain.history.change import Suspect


def order_and_fill_card(
    candidates: Sequence[Candidate],
    review: Review,
    works_in_all_orders: Callable[[Candidate, int], bool],
) -> list[Candidate]:
    """Return the candidates for the card in their order, followed by the details.

    `works_in_all_orders` takes a candidate and its place on the card, and tests the candidate in
    other orders of events. That is too costly to do for the details. `review` is told why any
    candidate is dropped.
    """
    follow_ups = _group_follow_ups(candidates)
    main_fixes = (candidate for candidate in candidates if id(candidate) in follow_ups)
    ordered = sort_candidates(main_fixes, review.problem)
    # Refill the card until no main fix on it fails in another order of events.
    while True:
        card = _fill_card(ordered, follow_ups, review.problem)
        failing = (fix for place, fix in enumerate(card) if not works_in_all_orders(fix, place))
        first_failing = next(failing, None)
        # A follow-up is not in `ordered`, and stays on the card with its main fix.
        if first_failing is None or first_failing not in ordered:
            break
        review.reject(first_failing, OTHER_ORDER)
        ordered.remove(first_failing)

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


def _group_follow_ups(candidates: Sequence[Candidate]) -> dict[int, list[Candidate]]:
    """Map the `id()` of each main fix to its follow-ups, of which most have none.

    A follow-up removes a second cause, so the user needs it as well as the main fix. It belongs
    to the last main fix before it in `candidates`.
    """
    follow_ups: dict[int, list[Candidate]] = {}
    for candidate in candidates:
        if candidate.is_for_second_cause and follow_ups:
            of_last_main_fix = next(reversed(follow_ups.values()))
            of_last_main_fix.append(candidate)
        else:
            follow_ups[id(candidate)] = []
    return follow_ups


def _fill_card(
    ordered: Sequence[Candidate], follow_ups: Mapping[int, list[Candidate]], problem: ProblemFacts
) -> list[Candidate]:
    """Return the candidates that get a place on the card, each followed by its follow-ups.

    Places are reserved for fixes that undo the change which caused the problem, and for a step that
    saves objects which kschedx has not read.
    """
    eligible = _eligible_for_card(ordered)
    reserved = [
        *islice(_fixes_that_undo_culprit(eligible, problem), MAX_PER_SIDE),
        *islice((candidate for candidate in eligible if candidate.asks_for_more_input), 1),
    ]
    card: list[Candidate] = []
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


def _fixes_that_undo_culprit(
    ordered: Sequence[Candidate], problem: ProblemFacts
) -> Iterator[Candidate]:
    """Yield, for each recent change that is to blame, the first candidate that undoes it."""
    covered: list[Suspect] = []
    for candidate in ordered:
        if not candidate.complete and candidate.replayed:
            continue  # its simulation has not shown that it solves the problem
        newly_undone = [
            suspect for suspect in changes_taken_back(candidate, problem) if suspect not in covered
        ]
        if newly_undone:
            covered += newly_undone
            yield candidate


def _eligible_for_card(ordered: Sequence[Candidate]) -> list[Candidate]:
    """Return the candidates that break no rule.

    If none of them solves the problem, the best candidate of all comes first although it breaks a
    rule. A fix for a lesser risk than the one in the verdict never counts as the best.
    """
    accepted = [candidate for candidate in ordered if not candidate.rule]
    best = next((candidate for candidate in ordered if candidate.rule != LESSER_RISK.name), None)
    if best and best.rule and not any(candidate.reaches_goal for candidate in accepted):
        return [best, *accepted]
    return accepted


def _are_equivalent(first: Candidate, second: Candidate) -> bool:
    """Return whether two fixes have the same steps, or one edit each with the same command."""
    if first.helm_arguments != second.helm_arguments:
        return False
    if (first.edits, first.steps, first.notes) == (second.edits, second.steps, second.notes):
        return True
    are_single_edits = all(fix.replayed and len(fix.edits) == 1 for fix in (first, second))
    return are_single_edits and bool(first.commands) and first.commands == second.commands
