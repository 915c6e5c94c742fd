"""Sorts the fixes of any command, so that the best one comes first.

`sort_key` gives the basic order: fixes that work come first, then those that harm fewer workloads,
and then the kind of fix decides. After that, `PREFERENCES` move some fixes forward, depending on
the culprit, which is the recent change that is to blame. For example, if a new pod template caused
the problem, undoing it comes before adding nodes.

A culprit consists of "suspects", which are single changes. A suspect `is_own_workload` if it is a
change of the pod's own workload, and has an `earlier_revision` if it is a past rollout.
`problem.asked_priority` is the edit that `kschedx preempt` has found or was asked about, and None
for other commands.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.corrections import CorrectValue
from kschedx.advice.edits.edit import Edit, PodEdit
from kschedx.advice.edits.nodes import LabelNodes, NodeEdit
from kschedx.advice.edits.other_request import LowerOtherRequest
from kschedx.advice.edits.placement import DropNodeSelector
from kschedx.advice.edits.priority import RaisePriority
from kschedx.advice.edits.resources import LowerRequest
from kschedx.advice.edits.rollback import CorrectChange
from kschedx.advice.edits.workloads import RaiseQuota
from kschedx.advice.fix import Fix
from kschedx.advice.problem import Problem
from kschedx.advice.remedy_kinds import RemedyKind, Side
from kschedx.advice.trials.culprit import (
    blamed_pods,
    losses_of,
    outbids,
    passes_shortage_on,
    pods_in_its_place,
    takes_back_culprit,
)
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.nodes.node_kinds import has_node_pools
from kschedx.model.ecosystem.node_kinds import ARCH_LABELS
from kschedx.replay.simulate.effect import BARE_POD

_NEVER_PASSED: Final = (
    RemedyKind.REPAIR_COMPONENT,
    RemedyKind.CORRECT_VALUE,
    RemedyKind.WAIT,
    RemedyKind.UNCORDON,
)
"""The kinds of fixes that no preference may put another fix in front of."""
_BUYS_MACHINES: Final = (RemedyKind.GROW_POOL, RemedyKind.ADD_MACHINES, RemedyKind.NEW_POOL)
_TAKES_FROM_WORKLOAD: Final = (
    RemedyKind.REQUEST_BIT_LOWER,
    RemedyKind.REQUEST_MUCH_LOWER,
    RemedyKind.FEWER_REPLICAS,
    RemedyKind.RELAX_RULE,
)


# The preferences. Each returns whether `fix` should come before `other`. Their docstrings state the
# rule for users.


def _prefers_undoing_template(fix: Fix, other: Fix, problem: Problem) -> bool:
    """If the pod's new template is to blame, undoing it comes before changing nodes or others."""
    suspect = problem.culprit.sole_suspect if problem.culprit else None
    undoes_revision = (
        suspect
        and suspect.is_own_workload
        and suspect.earlier_revision
        and takes_back_culprit(fix, problem)
    )
    undoes_planned_change = all(_touches_only_changed_fields(edit, problem) for edit in fix.edits)
    if not (undoes_revision or undoes_planned_change):
        return False
    changes_nodes = any(isinstance(edit, NodeEdit | LabelNodes) for edit in other.edits)
    disturbs_other_pods = other.remedy_kind.side is Side.NEIGHBOURS or bool(
        other.trial.evicted_pods
    )
    # A higher quota may have new nodes as its second step, which its kind does not show.
    undoes_typo = all(isinstance(edit, LowerRequest) and edit.undoes_typo for edit in fix.edits)
    buys_machines = other.remedy_kind in _BUYS_MACHINES or (
        undoes_typo and AddNode.code in other.codes
    )
    return disturbs_other_pods or changes_nodes or buys_machines


def _touches_only_changed_fields(edit: Edit, problem: Problem) -> bool:
    """Return whether an edit touches nothing but what the user's change writes into a template."""
    if problem.template_before_change is None or not isinstance(edit, PodEdit):
        return False
    # Such an edit finds nothing to do in the template as it was before the change.
    earlier = Pod(spec=problem.template_before_change.spec)
    return edit.apply_to_pod(earlier) == earlier


def _prefers_higher_priority(fix: Fix, _: Fix, problem: Problem) -> bool:
    """If another pod took the place, or a DaemonSet's pod lacks room, a priority comes first.

    That does not hold if it takes a class only to outbid that of the other pod, if it may lose
    data, or if the DaemonSet would evict a pod that has no controller.
    """
    competitors = pods_in_its_place(problem)
    edit = fix.edits[0]
    if not isinstance(edit, RaisePriority) or len(fix.edits) > 1 or outbids(edit, competitors):
        return False
    if fix.trial.price.own_losses.short_workload_count:
        return False
    loses_bare_pod = any(
        effect.is_harmed and effect.workload.kind == BARE_POD for effect in fix.trial.effects
    )
    if problem.is_daemon_without_room:
        return bool(competitors) or not loses_bare_pod
    # No rule has judged the victims of the priority that the `preempt` command asks about.
    is_asked_for = fix.edits == (problem.asked_priority,)
    return bool(competitors) and not (is_asked_for and passes_shortage_on(fix, problem))


def _prefers_giving_room_back(fix: Fix, other: Fix, problem: Problem) -> bool:
    """If another workload can give back room that it gained or leaves unused, nodes come later."""
    gives_back = bool(blamed_pods(problem)) and takes_back_culprit(fix, problem)
    gives_back |= LowerOtherRequest.code in fix.codes
    return gives_back and other.remedy_kind in _BUYS_MACHINES and not any(losses_of(fix, problem))


def _prefers_strategy(fix: Fix, other: Fix, problem: Problem) -> bool:
    """If a rollout blocks only itself, the strategy comes first, even with a short downtime.

    But raising a quota comes before changing the strategy.
    """
    if RaiseQuota.code in (*fix.codes, *other.codes):
        return set(fix.codes) == {RaiseQuota.code} and other.remedy_kind is RemedyKind.STRATEGY
    only_changes_strategy = (
        all(edit.changes_strategy for edit in fix.edits)
        and not fix.count_losses().short_workload_count
    )
    return problem.waits_for_old_pods and only_changes_strategy


def _prefers_keeping_workload_intact(fix: Fix, other: Fix, problem: Problem) -> bool:
    """If another object is to blame, giving up a request, a replica or a rule comes last."""
    is_victim = problem.culprit is not None and not problem.culprit.includes_own_workload
    return is_victim and _takes_from_workload(other) and not _takes_from_workload(fix)


def _prefers_own_architecture(fix: Fix, other: Fix, problem: Problem) -> bool:
    """With one node and no pools, dropping a selector for an architecture comes before a node."""
    drops_architecture = all(
        isinstance(edit, DropNodeSelector) and edit.key in ARCH_LABELS for edit in fix.edits
    )
    if not (drops_architecture and other.remedy_kind in _BUYS_MACHINES and problem.cluster):
        return False
    # Such a selector is often meant, so it comes second wherever adding a machine is usual.
    is_single_machine = len(problem.cluster.nodes) == 1 and not has_node_pools(problem.cluster)
    return is_single_machine and not fix.count_losses().short_workload_count


PREFERENCES: Final = (
    _prefers_undoing_template,
    _prefers_higher_priority,
    _prefers_giving_room_back,
    _prefers_strategy,
    _prefers_keeping_workload_intact,
    _prefers_own_architecture,
)
"""The preferences among fixes. If two of them disagree, the earlier one wins.

Their docstrings are printed in docs/reference/fix-rules.md.
"""


def sort_candidates(candidates: Iterable[Fix], problem: Problem) -> list[Fix]:
    """Sort by `sort_key`, and then let each of PREFERENCES move candidates forward."""
    ordered = sorted(candidates, key=lambda candidate: sort_key(candidate, problem))
    # The first preference is applied last, so that it has the last word.
    for prefers in reversed(PREFERENCES):
        for place, candidate in enumerate(list(ordered)):
            new_place = place  # ends as the foremost place of a fix that the candidate beats
            for earlier_place in _places_within_reach(candidate, ordered[:place], problem):
                other = ordered[earlier_place]
                if prefers(candidate, other, problem) and not prefers(other, candidate, problem):
                    new_place = earlier_place
            ordered.insert(new_place, ordered.pop(place))
    return ordered


def sort_key(candidate: Fix, problem: Problem) -> tuple[float, ...]:
    """Sort by what was asked for, by reaching the goal, by losses, by kind, and then by size."""
    if rank := _rank_by_user_intent(candidate, problem):
        return (-rank,)  # before all other keys, which start with 0 or 1
    # Of the fixes that fall short, those that place more pods come first. A step that only saves
    # more input for kschedx comes after all of them.
    progress = -1 if candidate.asks_for_more_input else candidate.trial.placed_count or 0
    goal = (0, 0) if candidate.counts_as_solution else (1, -progress)
    edit_count = len(candidate.edits) + len(candidate.delivery.other_workload_names)
    size = (
        edit_count,
        len(candidate.trial.evicted_pods),
        sum(edit.change_size for edit in candidate.edits),
    )
    return *goal, *losses_of(candidate, problem), candidate.remedy_kind, *size


def corrects_mistake(candidate: Fix) -> bool:
    """Return whether the candidate corrects a mistake in the change that the user plans.

    The mistake is a wrong name or value, or the deletion of an object that is still needed.
    """
    return isinstance(candidate.edits[0], CorrectChange) and candidate.edits[0].corrects_misspelling


def restores_intent(candidate: Fix, problem: Problem) -> bool:
    """Return whether the candidate only makes the user's planned change what it was meant to be.

    Besides a correction of a manifest or command, that is one of a value in a simulated template.
    """
    only_corrects = all(isinstance(edit, CorrectValue) for edit in candidate.edits)
    is_typo = only_corrects and all(edit.corrects_misspelling for edit in candidate.edits)
    return corrects_mistake(candidate) or (
        is_typo and problem.is_predicted and candidate.solves_problem
    )


def _rank_by_user_intent(candidate: Fix, problem: Problem) -> int:
    """Return 2 for a fix that the user asked for or meant, 1 for a correction, and otherwise 0.

    The user of the `preempt` command asks for a priority, but not for one that only moves the
    outage to other workloads. If a queue's policy forbids the evictions, they ask for that policy.
    """
    if problem.asks_for_evictions and candidate.lifts_blamed_policy and candidate.solves_problem:
        return 2
    is_meant = candidate.keeps_change_intent and not (
        candidate.trial.price.drawbacks or candidate.trial.evicted_pods
    )
    is_asked = candidate.edits == (problem.asked_priority,)
    if is_meant or (is_asked and not passes_shortage_on(candidate, problem)):
        return 2
    return int(restores_intent(candidate, problem))


def _places_within_reach(candidate: Fix, before: Sequence[Fix], problem: Problem) -> Iterator[int]:
    """Yield the indexes in `before` that the candidate may move forward to, the nearest first.

    It passes no fix of the kinds in `_NEVER_PASSED`, and none that the user asked for or meant. A
    candidate that breaks a rule, or does not solve the problem, may not move at all.
    """
    if candidate.rule or not candidate.counts_as_solution:
        return
    for place, other in reversed(list(enumerate(before))):
        if other.remedy_kind in _NEVER_PASSED or _rank_by_user_intent(other, problem):
            return
        yield place


def _takes_from_workload(candidate: Fix) -> bool:
    """Return whether the fix gives up a request, a replica or a rule that the workload ran with."""
    for edit in candidate.edits:
        if isinstance(edit, LowerRequest) and edit.replaces_default:
            continue  # the workload has not asked for that amount itself
        if edit.remedy in _TAKES_FROM_WORKLOAD:
            return True
    return False
