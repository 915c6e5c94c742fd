"""The one order of the fixes of every command."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.edit import Edit, PodEdit
from kschedx.advice.edits.nodes import LabelNodes, NodeEdit
from kschedx.advice.edits.other_request import LowerOtherRequest
from kschedx.advice.edits.priority import RaisePriority
from kschedx.advice.edits.resources import LowerRequest
from kschedx.advice.edits.rollback import CorrectChange
from kschedx.advice.edits.workloads import RaiseQuota
from kschedx.advice.remedy_kinds import RemedyKind, Side
from kschedx.advice.trials.culprit import (
    blamed_pods,
    losses_of,
    outbids,
    passes_shortage_on,
    pods_in_its_place,
    takes_back,
)
from kschedx.advice.trials.facts import ProblemFacts
from kschedx.model.api.pod import Pod
from kschedx.replay.simulate.effect import BARE_POD

_NEVER_PASSED: Final = (
    RemedyKind.REPAIR_COMPONENT,
    RemedyKind.CORRECT_VALUE,
    RemedyKind.WAIT,
    RemedyKind.UNCORDON,
)
_BUYS_MACHINES: Final = (RemedyKind.GROW_POOL, RemedyKind.ADD_MACHINES, RemedyKind.NEW_POOL)
_TAKES_FROM_WORKLOAD: Final = (
    RemedyKind.REQUEST_BIT_LOWER,
    RemedyKind.REQUEST_MUCH_LOWER,
    RemedyKind.FEWER_REPLICAS,
    RemedyKind.RELAX_RULE,
)


def _own_correction(one: Candidate, other: Candidate, problem: ProblemFacts) -> bool:
    """If the pod's new template is to blame, undoing it comes before changing nodes or others."""
    single = problem.culprit.single if problem.culprit else None
    is_of_revision = single and single.is_own and single.revision and takes_back(one, problem)
    is_of_change = all(_edits_only_change(edit, problem) for edit in one.edits)
    if not (is_of_revision or is_of_change):
        return False
    changes_nodes = any(isinstance(edit, NodeEdit | LabelNodes) for edit in other.edits)
    disturbs = other.remedy_kind.side is Side.NEIGHBOURS or bool(other.evicts)
    return disturbs or changes_nodes or other.remedy_kind in _BUYS_MACHINES


def _edits_only_change(edit: Edit, problem: ProblemFacts) -> bool:
    """Return whether an edit touches nothing but what the user's change writes into a template."""
    if problem.before_change is None or not isinstance(edit, PodEdit):
        return False
    earlier = Pod(spec=problem.before_change.spec)
    return edit.apply_to_pod(earlier) == earlier


def _priority(one: Candidate, _: Candidate, problem: ProblemFacts) -> bool:
    """If another pod took the place, or a DaemonSet's pod lacks room, a priority comes first.

    That does not hold if it needs a new class above the class of the other pod, or if the
    DaemonSet would evict a pod that has no controller.
    """
    takers = pods_in_its_place(problem)
    edit = one.edits[0]
    if not isinstance(edit, RaisePriority) or one.edits[1:] or outbids(edit, takers):
        return False
    loses_pod = any(each.is_harmed and each.workload.kind == BARE_POD for each in one.effects)
    if problem.is_daemon_without_room:
        return bool(takers) or not loses_pod
    is_asked = one.edits == (problem.asked_priority,)  # no rule has judged its victims
    return bool(takers) and not (is_asked and passes_shortage_on(one, problem))


def _giving_back(one: Candidate, other: Candidate, problem: ProblemFacts) -> bool:
    """If another workload can give back room that it gained or leaves unused, nodes come later."""
    gives_back = bool(blamed_pods(problem)) and takes_back(one, problem)
    gives_back |= LowerOtherRequest.code in one.codes
    return gives_back and other.remedy_kind in _BUYS_MACHINES and not any(losses_of(one, problem))


def _strategy(one: Candidate, other: Candidate, problem: ProblemFacts) -> bool:
    """If a rollout blocks only itself, the strategy comes first, even with a short downtime.

    But raising a quota comes before changing the strategy.
    """
    if RaiseQuota.code in (*one.codes, *other.codes):
        return set(one.codes) == {RaiseQuota.code} and other.remedy_kind is RemedyKind.STRATEGY
    is_strategy = all(edit.changes_strategy for edit in one.edits) and not one.losses().short
    return problem.waits_for_old_pods and is_strategy


def _keeping_what_it_had(one: Candidate, other: Candidate, problem: ProblemFacts) -> bool:
    """If another object is to blame, giving up a request, a replica or a rule comes last."""
    is_victim = problem.culprit is not None and not problem.culprit.is_own
    return is_victim and _takes_from_workload(other) and not _takes_from_workload(one)


PREFERENCES: Final = (_own_correction, _priority, _giving_back, _strategy, _keeping_what_it_had)
"""The rules of order. Each says whether one candidate comes before another, and the first wins.

Their docstrings are printed in docs/fixes.md.
"""


def in_order(candidates: Iterable[Candidate], problem: ProblemFacts) -> list[Candidate]:
    """Sort by `sort_key`, and then let each of PREFERENCES move candidates forward."""
    ordered = sorted(candidates, key=lambda each: sort_key(each, problem))
    for prefers in reversed(PREFERENCES):
        for place, candidate in enumerate(list(ordered)):
            passed = _places_within_reach(candidate, ordered[:place], problem)
            ahead = (at for at in passed if prefers(candidate, ordered[at], problem))
            earned = (at for at in ahead if not prefers(ordered[at], candidate, problem))
            ordered.insert(min(earned, default=place), ordered.pop(place))
    return ordered


def sort_key(candidate: Candidate, problem: ProblemFacts) -> tuple[float, ...]:
    """Sort by what was asked for, by reaching the goal, by losses, by kind, and then by size."""
    if rank := _rank_by_question(candidate, problem):
        return (-rank,)
    progress = -1 if candidate.saves_input else candidate.placed_count or 0
    goal = (0, 0) if candidate.reaches_goal else (1, -progress)
    edit_count = len(candidate.edits) + len(candidate.parts)
    size = edit_count, len(candidate.evicts), sum(e.size for e in candidate.edits)
    return *goal, *losses_of(candidate, problem), candidate.remedy_kind, *size


def corrects_mistake(candidate: Candidate) -> bool:
    """Return whether it corrects a name or a value of the user's change, or keeps an object."""
    return isinstance(candidate.edits[0], CorrectChange) and candidate.edits[0].corrects


def _rank_by_question(candidate: Candidate, problem: ProblemFacts) -> int:
    """Return 2 for what the user has asked for or meant, 1 for a correction, and else 0.

    A priority that only moves the outage is not what the user of `preempt` is after.
    """
    is_meant = candidate.keeps_purpose and not (candidate.drawbacks or candidate.evicts)
    is_asked = candidate.edits == (problem.asked_priority,)
    if is_meant or (is_asked and not passes_shortage_on(candidate, problem)):
        return 2
    return int(corrects_mistake(candidate))


def _places_within_reach(
    candidate: Candidate, before: Sequence[Candidate], problem: ProblemFacts
) -> Iterator[int]:
    """Yield the places that it may move to. It passes no repair, and nothing that was asked for."""
    if candidate.rule or not candidate.reaches_goal:
        return
    for place, other in reversed(list(enumerate(before))):
        if other.remedy_kind in _NEVER_PASSED or _rank_by_question(other, problem):
            return
        yield place


def _takes_from_workload(candidate: Candidate) -> bool:
    """Return whether it gives up a request, a replica or a rule that the workload ran with."""
    edits = (e for e in candidate.edits if not (isinstance(e, LowerRequest) and e.replaces_default))
    return any(edit.remedy in _TAKES_FROM_WORKLOAD for edit in edits)
