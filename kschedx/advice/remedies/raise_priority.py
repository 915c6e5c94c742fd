"""Give the pod a higher priority, so that it preempts others or gets a node before them.

That is on a card only if the user asks `preempt`, if a DaemonSet's pod lacks room, if the pod's
place was taken, or if a volume ties it to its nodes and its own change is not to blame.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.edit import Edits
from kschedx.advice.edits.priority import RaisePriority, priority_edit
from kschedx.advice.edits.resources import request_of
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.trials.culprit import outbids, passes_shortage_on, pods_in_its_place
from kschedx.advice.trials.facts import ProblemFacts
from kschedx.advice.trials.fix_rule import DOES_NOT_HELP
from kschedx.advice.trials.incident import Incident, Proposal
from kschedx.base.work import less_extra_work
from kschedx.diagnosis.explain.forecasts.higher_priority import (
    MAX_USER_PRIORITY,
    higher_priorities,
    priority_for,
)
from kschedx.diagnosis.explain.forecasts.priority_claim import has_claim_to_priority
from kschedx.model.api.quantity import scheduler_amount
from kschedx.model.api.scheduling import PREEMPT_NEVER
from kschedx.model.cluster.pod_workload import top_workload
from kschedx.model.cluster.target_pools import TargetPools
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.simulate.chance import MAX_NODES

_MAX_CLASSES: Final = 3


def _over_running_pods(attempt: Attempt, cluster: ClusterView) -> Iterator[Edits]:
    """Yield the lowest few priorities that may help. If the highest does not help, none does."""
    is_preempting = attempt.preemption is not None and bool(attempt.preemption.nominated)
    if attempt.prefilter is not None or is_preempting:
        return iter(())
    pod = attempt.pod
    priorities = higher_priorities(pod, cluster, cluster.nodes)
    edits = [priority_edit(each, pod.pod) for each in priorities]
    edits = [edit for edit in edits if edit.priority_class] or edits
    if pod.pod.spec.preemption_policy == PREEMPT_NEVER:  # a choice that rules out going higher too
        edits = [edit for edit in edits[:1] if edit.priority_class or edit.priority == pod.priority]
    return ((edit,) for edit in [*edits[:_MAX_CLASSES], *edits[_MAX_CLASSES:][-1:]])


def _over_competitors(incident: Incident) -> Iterator[Proposal]:
    """Yield a priority just above the pods that will take the place of a stopped pod.

    Other waiting pods would take it in their turn, so it is above those too.
    """
    takers = pods_in_its_place(incident.facts)
    if not (takers and incident.is_foreseen):
        return
    cluster = incident.cluster
    nodes = TargetPools(incident.pod, cluster).open_nodes
    own = top_workload(incident.pod, cluster.snapshot)
    waiting = [view.pod for view in cluster.waiting.values()]
    competitors = [
        pod
        for pod in waiting
        if top_workload(pod, cluster.snapshot) != own
        if not nodes.isdisjoint(TargetPools(pod, cluster).open_nodes)
    ]
    highest = max(pod.priority for pod in (*takers, *competitors))

    # A pod that has the priority already may lack the right to preempt, which the class gives it.
    pod = incident.facts.pod or incident.pod
    value = max(highest + 1, pod.priority)
    if value > MAX_USER_PRIORITY:
        reason = f"a waiting pod has priority {highest}, the highest that a class can have"
        incident.note_failure(RaisePriority.code, "use a higher PriorityClass", reason)
        return
    yield (priority_edit(priority_for(pod, value, cluster.snapshot), pod),)


def _as_in_preemption_row(incident: Incident) -> Iterator[Proposal]:
    """Yield the priority that the Preemption row names, in place of any other."""
    found = incident.investigation
    if incident.is_foreseen or incident.waiting_is_enough or incident.facts.asked_priority:
        return
    if found is None or incident.outcomes is None or found.helpful_priority is None:
        return
    priority, chosen = found.helpful_priority
    edit = priority_edit(priority, incident.pod)
    victims = tuple(each.key for each in chosen.victims if not each.terminating)
    fix = Candidate((edit,), (chosen.node,), dry_run_victims=victims, may_fall_short=True)
    if not victims or any(each.edits == fix.edits for each in incident.fixes):
        return
    if not incident.review.is_worth_simulating(fix, with_details=False):
        return

    # In a large cluster, this simulation would take longer than all the rest.
    if len(incident.cluster.nodes) <= MAX_NODES or found.displacement is not None:
        with less_extra_work():
            fix = incident.tested(fix)
    outcome = None if fix.complete else fix.outcome
    if outcome is not None and (outcome.replaces_pods or not outcome.best.placed):
        # Its rollout would get stuck, or it misses the pod.
        incident.review.reject(fix, DOES_NOT_HELP)
        return
    for other in [each for each in incident.fixes if each.codes == fix.codes]:
        incident.withdraw(other)
    yield fix


def _is_unasked_priority(candidate: Candidate, problem: ProblemFacts) -> bool:
    """Return whether it raises a priority, and neither `preempt` nor a DaemonSet calls for that."""
    if problem.pod is None or problem.asked_priority or problem.is_daemon_without_room:
        return False
    return any(isinstance(edit, RaisePriority) for edit in candidate.edits)


def has_no_claim_to_priority(candidate: Candidate, problem: ProblemFacts) -> bool:
    """Return whether it raises the priority of a pod that could run anywhere, and lost no place."""
    if not (problem.pod and problem.cluster and _is_unasked_priority(candidate, problem)):
        return False
    return not has_claim_to_priority(
        problem.pod,
        problem.cluster.snapshot,
        problem.culprit,
        waits_for_old_pods=problem.waits_for_old_pods,
    )


def overturns_ranking(candidate: Candidate, problem: ProblemFacts) -> bool:
    """Return whether it invents a class to outrank pods that were ranked at least as high."""
    if not (problem.pod and problem.cluster and _is_unasked_priority(candidate, problem)):
        return False
    victims = (view.pod for view in map(problem.cluster.find, candidate.evicts) if view)
    higher = [pod for pod in victims if pod.priority >= problem.pod.priority]
    return any(isinstance(e, RaisePriority) and outbids(e, higher) for e in candidate.edits)


def _is_own_fault(problem: ProblemFacts) -> bool:
    """Return whether the workload's own change is to blame, or will raise a request."""
    if problem.culprit is not None and problem.culprit.is_own:
        return True
    if problem.before_change is None or problem.pod is None:
        return False
    return any(
        scheduler_amount(resource, quantity)
        > request_of(problem.before_change.spec, container.name, resource)
        for container in problem.pod.spec.containers
        for resource, quantity in container.resources.requests.items()
    )


def moves_outage(candidate: Candidate, problem: ProblemFacts) -> bool:
    """Return whether a priority costs others their pods, or the culprit its last one."""
    if problem.pod is None or problem.asked_priority:
        return False
    # A DaemonSet may push others out, unless it ran well before its own change.
    if problem.is_daemon_without_room and not _is_own_fault(problem):
        return False
    raises_priority = any(isinstance(edit, RaisePriority) for edit in candidate.edits)
    return raises_priority and passes_shortage_on(candidate, problem)


REMEDY: Final = Remedy(
    propose=_over_competitors,
    revise=_as_in_preemption_row,
    for_unschedulable_pod=_over_running_pods,
)
