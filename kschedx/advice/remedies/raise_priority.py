"""Proposes a higher priority, so that a pod preempts others or gets a node before them.

A priority takes room from other workloads. So it is shown by default only if the user runs `kschedx
preempt`, if a DaemonSet's pod lacks room, if another pod took this pod's place, or if a volume ties
the pod to its nodes and its own change is not to blame. The first three functions propose
priorities. The others are the tests by which `advice/rules.py` holds such a fix back.

A problem `is_predicted` if a planned change would cause it. `asked_priority` is set only for
`kschedx preempt`. An edit's `priority_class` is empty if the class has to be created.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.edits.edit import Edits
from kschedx.advice.edits.priority import RaisePriority, priority_edit
from kschedx.advice.edits.resources import request_of
from kschedx.advice.fix import Fix
from kschedx.advice.problem import Problem
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.trial import Price, Proof, Trial
from kschedx.advice.trials.culprit import outbids, passes_shortage_on, pods_in_its_place
from kschedx.advice.trials.fix_rule import DOES_NOT_HELP
from kschedx.advice.trials.remedy_search import Proposal, RemedySearch
from kschedx.base.work import less_extra_work
from kschedx.diagnosis.forecasts.higher_priority import (
    MAX_USER_PRIORITY,
    higher_priorities,
    priority_for,
)
from kschedx.diagnosis.forecasts.priority_claim import deserves_priority
from kschedx.diagnosis.history.change import ChangeCode
from kschedx.model.api.quantity import scheduler_amount
from kschedx.model.api.scheduling import PREEMPT_NEVER
from kschedx.model.cluster.nodes.target_pools import TargetPools
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.operators import operator_of_pod
from kschedx.model.cluster.workloads.ownership import workload_kind
from kschedx.model.cluster.workloads.pod_workload import top_workload
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.simulate.chance import MAX_NODES_FOR_SAMPLING

_MAX_CLASSES: Final = 3
"""How many of the lowest priorities are tried, in addition to the highest."""


def _outrank_running_pods(attempt: Attempt, cluster: ClusterView) -> Iterator[Edits]:
    """Return the lowest few priorities with which the pod may preempt, and then the highest.

    If the highest does not help, none does. The result is empty if the pod preempts already, or if
    the scheduler rejects it before it looks at any node.
    """
    is_preempting = attempt.preemption is not None and bool(attempt.preemption.nominatable_nodes)
    if attempt.prefilter_rejection is not None or is_preempting:
        return iter(())
    pod = attempt.pod
    priorities = higher_priorities(pod, cluster, cluster.nodes)
    edits = [priority_edit(priority, pod.pod) for priority in priorities]
    # A PriorityClass that the pod's peers use is better than any other.
    edits = [edit for edit in edits if edit.is_usual] or edits
    if edits and pod.pod.spec.preemption_policy == PREEMPT_NEVER:
        # Somebody has chosen that this pod evicts nobody. So only the mildest edit is proposed,
        # and not even that if it needs a new class with a higher value.
        lowest = edits[0]
        edits = [lowest] if lowest.is_usual or lowest.priority == pod.priority else []
    if len(edits) > _MAX_CLASSES:
        edits = [*edits[:_MAX_CLASSES], edits[-1]]
    return ((edit,) for edit in edits)


def _outrank_competitors(search: RemedySearch) -> Iterator[Proposal]:
    """Yield a priority just above the pods that would take the place of a pod that a change stops.

    The priority is also above the other pods that wait for the same nodes, since they would take
    the place next.
    """
    takers = pods_in_its_place(search.problem)
    if not (takers and search.problem.is_predicted):
        return
    cluster = search.cluster
    nodes = TargetPools(search.pod, cluster).allowed_nodes
    own_workload = top_workload(search.pod, cluster.snapshot)
    competitors = []
    for waiting in cluster.waiting.values():
        if top_workload(waiting.pod, cluster.snapshot) == own_workload:
            continue
        if not nodes.isdisjoint(TargetPools(waiting.pod, cluster).allowed_nodes):
            competitors.append(waiting.pod)
    highest = max(pod.priority for pod in (*takers, *competitors))

    # A pod that has the priority already may lack the right to preempt, which the class gives it.
    pod = search.problem.pod or search.pod
    value = max(highest + 1, pod.priority)
    if value > MAX_USER_PRIORITY:
        reason = f"a waiting pod has priority {highest}, the highest that a class can have"
        search.note_failure(RaisePriority.code, "use a higher PriorityClass", reason)
        return
    yield (priority_edit(priority_for(pod, value, cluster.snapshot), pod),)


def _use_diagnosed_priority(search: RemedySearch) -> Iterator[Proposal]:
    """Yield the lowest priority that the diagnosis found to help, in place of any other priority.

    The answer's Preemption row names that priority, so the fix must name the same one.
    """
    investigation = search.problem.investigation
    if (
        search.problem.is_predicted
        or search.problem.ends_by_waiting
        or search.problem.asked_priority
    ):
        return
    if (
        investigation is None
        or search.outcome_simulator is None
        or investigation.helpful_priority is None
    ):
        return
    priority, preemption = investigation.helpful_priority
    edit = priority_edit(priority, search.pod)
    victims = tuple(victim.key for victim in preemption.victims if not victim.terminating)
    fix = Fix(
        (edit,), trial=Trial(Proof.UNCERTAIN, best_nodes=(preemption.node,), price=Price(victims))
    )
    if not victims or any(known.edits == fix.edits for known in search.fixes):
        return
    if not search.review.is_worth_simulating(fix, with_details=False):
        return

    # In a large cluster, this simulation would take longer than all the rest. There, it is run only
    # if another pod has taken this pod's place.
    if (
        len(search.cluster.nodes) <= MAX_NODES_FOR_SAMPLING
        or investigation.displacement is not None
    ):
        with less_extra_work():
            fix = search.simulate_fix(fix)
    failed_outcome = None if fix.solves_problem else fix.outcome
    if failed_outcome is not None and (
        failed_outcome.replaces_pods or not failed_outcome.best_case.placed
    ):
        # The rollout that the edit starts would get stuck, or no pod would get a node.
        search.review.reject(fix, DOES_NOT_HELP)
        return
    other_priority_fixes = [known for known in search.fixes if known.codes == fix.codes]
    for other in other_priority_fixes:
        search.withdraw(other)
    yield fix


def _is_unasked_priority(candidate: Fix, problem: Problem) -> bool:
    """Return whether a fix raises a priority, but not for `preempt` or a DaemonSet without room."""
    if problem.pod is None or problem.asked_priority or problem.is_daemon_without_room:
        return False
    return any(isinstance(edit, RaisePriority) for edit in candidate.edits)


def raises_priority_without_reason(candidate: Fix, problem: Problem) -> bool:
    """Return whether a fix raises the priority of a pod that has no reason to outrank others.

    It is a reason that another pod took this pod's place, or that a volume ties it to its nodes.
    """
    if not (problem.pod and problem.cluster and _is_unasked_priority(candidate, problem)):
        return False
    # The user's change is to blame, as the workload's last revision would be afterwards.
    if _will_raise_request(problem) and not pods_in_its_place(problem):
        return True
    return not deserves_priority(
        problem.pod,
        problem.cluster.snapshot,
        problem.culprit,
        waits_for_old_pods=problem.waits_for_old_pods,
    )


def outbids_class_of_victims(candidate: Fix, problem: Problem) -> bool:
    """Return whether a fix creates or borrows a class only to outrank the class of its victims.

    Only the victims whose priority is at least that of the pod count. A pod that was preempted may
    outbid others, as nothing else would keep that from happening again.
    """
    if not (problem.pod and problem.cluster and _is_unasked_priority(candidate, problem)):
        return False
    displacement = problem.culprit.displacement if problem.culprit else None
    if displacement is not None and displacement.change.code is ChangeCode.PREEMPTED:
        return False
    victims = (
        view.pod for view in map(problem.cluster.find_pod, candidate.trial.evicted_pods) if view
    )
    equal_or_higher = [pod for pod in victims if pod.priority >= problem.pod.priority]
    return any(
        isinstance(edit, RaisePriority) and outbids(edit, equal_or_higher)
        for edit in candidate.edits
    )


def _is_own_fault(problem: Problem) -> bool:
    """Return whether the workload's own change is to blame, or will raise a request."""
    return (
        problem.culprit is not None and problem.culprit.includes_own_workload
    ) or _will_raise_request(problem)


def _will_raise_request(problem: Problem) -> bool:
    """Return whether the change that the user plans raises a request of the pod."""
    if problem.template_before_change is None or problem.pod is None:
        return False
    return any(
        scheduler_amount(resource, quantity)
        > request_of(problem.template_before_change.spec, container.name, resource)
        for container in problem.pod.spec.containers
        for resource, quantity in container.resources.requests.items()
    )


def priority_moves_outage(candidate: Fix, problem: Problem) -> bool:
    """Return whether a fix with a higher priority only moves the shortage to another workload.

    It does if a workload that is not to blame ends with too few pods, or if the workload that is to
    blame loses its last pod.
    """
    if problem.pod is None or problem.asked_priority:
        return False
    # A DaemonSet may push others out, unless it ran well before its own change.
    if problem.is_daemon_without_room and not _is_own_fault(problem):
        return False
    raises_priority = any(isinstance(edit, RaisePriority) for edit in candidate.edits)
    return raises_priority and passes_shortage_on(candidate, problem)


def stops_what_job_serves(candidate: Fix, problem: Problem) -> bool:
    """Return whether a fix for an operator's Job evicts the last pod of the Job's own resource.

    Such a Job works with the running instances. That of a new database replica, for example, copies
    the data from the primary, and cannot finish while the primary has no node.
    """
    pod = problem.pod
    if pod is None or problem.cluster is None or not candidate.trial.evicted_pods:
        return False
    if not workload_kind(pod.metadata.controller).runs_to_completion:
        return False
    operated = operator_of_pod(pod, problem.cluster.snapshot)
    if operated is None:
        return False
    resource = ObjectName(operated.kind, pod.namespace, operated.name)
    return any(
        effect.workload == resource and effect.is_bystander and effect.ends_with_no_ready_pod
        for effect in candidate.trial.effects
    )


REMEDY: Final[Remedy] = Remedy(
    propose=_outrank_competitors,
    revise=_use_diagnosed_priority,
    for_unschedulable_pod=_outrank_running_pods,
)
