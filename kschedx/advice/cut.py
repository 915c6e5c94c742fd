"""The cut: which of the ordered candidates get the three places of a card."""

from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import islice

from kschedx.advice.candidate import Candidate
from kschedx.advice.order import in_order
from kschedx.advice.remedy_kinds import Side
from kschedx.advice.trials.culprit import taken_back
from kschedx.advice.trials.facts import ProblemFacts
from kschedx.advice.trials.fix_rule import LESSER_RISK, NO_BETTER, NO_PLACE, OTHER_ORDER
from kschedx.advice.trials.places import MAX_PER_SIDE, MAX_SHOWN
from kschedx.advice.trials.review import Review
from kschedx.base.record import replace
from kschedx.diagnosis.explain.history.change import Suspect


def order_and_cut(
    candidates: Sequence[Candidate], review: Review, holds: Callable[[Candidate, int], bool]
) -> list[Candidate]:
    """Return those for the card, and then the details.

    `holds` tests the promise of a candidate that gets a place, which is too costly for all.
    """
    followers = _followers(candidates)
    ordered = in_order((each for each in candidates if id(each) in followers), review.problem)
    while True:
        card = _card(ordered, followers, review.problem)
        broken = next((each for place, each in enumerate(card) if not holds(each, place)), None)
        if broken is None or broken not in ordered:
            break
        review.reject(broken, OTHER_ORDER)
        ordered.remove(broken)
    details = []
    for each in (each for first in ordered for each in (first, *followers[id(first)])):
        if each in card:
            continue
        if any(_does_the_same(each, other) for other in card):
            review.reject(each, NO_BETTER)
        else:
            details.append(replace(each, rule=each.rule or NO_PLACE.name))
    return [*(replace(each, rule="") for each in card), *details]


def _followers(candidates: Sequence[Candidate]) -> dict[int, list[Candidate]]:
    """Return the fixes for second causes, by the identity of the candidate that they follow."""
    followers: dict[int, list[Candidate]] = {}
    for candidate in candidates:
        if candidate.is_for_second_cause and followers:
            next(reversed(followers.values())).append(candidate)
        else:
            followers[id(candidate)] = []
    return followers


def _card(
    ordered: Sequence[Candidate], followers: Mapping[int, list[Candidate]], problem: ProblemFacts
) -> list[Candidate]:
    """Fill the places in order. The way back, and the way to a tested answer, always get one."""
    called_for = _called_for(ordered)
    reserved = [
        *islice(_ways_back(called_for, problem), MAX_PER_SIDE),
        *islice((e for e in called_for if e.saves_input), 1),
    ]
    card, sides = list[Candidate](), Counter[Side]()
    for candidate in called_for:
        side = candidate.remedy_kind.side
        if candidate in reserved:
            reserved.remove(candidate)
        elif len(card) + len(reserved) >= MAX_SHOWN or sides[side] >= MAX_PER_SIDE:
            continue
        if not any(_does_the_same(candidate, other) for other in card):
            sides[side] += 1
            card += candidate, *followers[id(candidate)]
    return card[:MAX_SHOWN]


def _ways_back(ordered: Sequence[Candidate], problem: ProblemFacts) -> Iterator[Candidate]:
    """Yield the first fix that takes back each of the culprit's changes."""
    covered: list[Suspect] = []
    for candidate in (each for each in ordered if each.complete or not each.replayed):
        if new := [each for each in taken_back(candidate, problem) if each not in covered]:
            covered += new
            yield candidate


def _called_for(ordered: Sequence[Candidate]) -> list[Candidate]:
    """Return those that break no rule. If none of them reaches the goal, the best of all leads."""
    accepted = [each for each in ordered if not each.rule]
    best = next((each for each in ordered if each.rule != LESSER_RISK.name), None)
    if best and best.rule and not any(each.reaches_goal for each in accepted):
        return [best, *accepted]
    return accepted


def _does_the_same(one: Candidate, other: Candidate) -> bool:
    """Return whether two fixes have the same steps, or one edit each with the same command."""
    if one.helm_arguments != other.helm_arguments:
        return False
    if (one.edits, one.steps, one.notes) == (other.edits, other.steps, other.notes):
        return True
    is_simple = all(each.replayed and len(each.edits) == 1 for each in (one, other))
    return is_simple and bool(one.commands) and one.commands == other.commands
