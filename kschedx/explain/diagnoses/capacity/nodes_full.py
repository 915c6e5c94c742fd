"""The diagnosis for nodes whose capacity other pods have requested."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from typing import ClassVar, Self

from kschedx.api.policy import PodDisruptionBudget
from kschedx.api.quantity import CPU, MEMORY, PODS
from kschedx.api.scheduling import PREEMPT_NEVER, PriorityClass
from kschedx.api.words import format_count, join_names
from kschedx.cluster.views import ClusterView
from kschedx.engine.attempt import Attempt
from kschedx.explain.diagnoses.capacity.lacks_room import LacksRoom, shortage_of
from kschedx.explain.diagnoses.capacity.sentences import (
    about_nodes,
    tell_holder,
    tell_request,
    tell_shortage,
    too_full,
)
from kschedx.explain.evidence import Evidence
from kschedx.explain.outlook import (
    name_pods,
    wait_steps,
)
from kschedx.explain.remark import Remark, remark
from kschedx.explain.request_origin import Source, request_origins
from kschedx.explain.shortage import Shortage
from kschedx.fixes.edits.manual import ManualStep


class NodesFull(LacksRoom):
    """The nodes that the pod may use are large enough, but other pods have requested their capacity.

    The scheduler counts requests, not actual usage. An idle node can therefore be full.
    """

    code: ClassVar[str] = "nodes-full"
    helps: ClassVar[str] = (
        "Add a node, or lower the requests of this pod or of others to what they really use."
    )

    requested: int
    most_free: int
    """The largest free amount on any of the nodes."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        if (shortage := evidence.shortage) is None:
            return None
        resource = shortage.resource
        return cls(resource, shortage.need(resource), shortage.most_free(resource))

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        attempt, cluster = evidence.attempt, evidence.cluster
        yield from _equal_priority(attempt, cluster)
        yield from _never_preempts(attempt, cluster)
        yield from _victims(attempt, cluster)

    def lack(self, evidence: Evidence) -> str:
        shortage = shortage_of(evidence)
        return about_nodes(shortage, evidence, too_full(shortage, evidence), "are too full")

    def shared_reason(self, evidence: Evidence) -> str:
        shortage, preemption = shortage_of(evidence), evidence.preemption
        unit, needs = evidence.unit(self.resource), "needs more room than any node has free"
        if has_amount := shortage.common and self.resource != PODS:
            needs = f"needs {unit.number(self.requested, needed=True)} free {unit.noun}"
        if preemption is not None and preemption.victims:
            victims = name_pods((victim.pod.key for victim in preemption.victims), evidence)
            return f"{needs}, and would evict {victims} to get them"
        if evidence.scale_up is not None and evidence.scale_up.adds:
            return f"waits for {evidence.scale_up.autoscaler} to add a node"
        # Without the amount, all workloads that wait in a full cluster share one row.
        return (
            f"the nodes that it may use have too little free {unit.noun}" if has_amount else needs
        )

    def sentences(self, shortage: Shortage, evidence: Evidence) -> Iterator[str]:
        yield from tell_shortage(shortage, evidence)
        origin = list(tell_request(self.resource, evidence))
        yield from origin
        if defaults := _deciding_defaults(shortage, evidence):
            unit, node = evidence.unit(self.resource), evidence.cluster.nodes[shortage.closest]
            share = (
                f"{unit.number(defaults[1])} of the {unit.number(node.requested[self.resource])}"
            )
            yield f"Defaults of {defaults[0]} make up {share} that pods request on {node.name}."
        yield from tell_holder(shortage, evidence)
        if origin or any(wait_steps(evidence)) or not shortage.common:
            return
        total = shortage.total_free(self.resource)
        if total >= self.requested:
            free = evidence.unit(self.resource).number(total)
            yield f"Together they have {free} free, but a pod needs it on one node."
        if self.resource in (CPU, MEMORY):
            yield "The scheduler counts what pods request, not what they use."

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        yield from wait_steps(evidence)
        if defaults := _deciding_defaults(shortage_of(evidence), evidence):
            yield ManualStep(
                f"If the pods use less, lower the default {self.resource} request of {defaults[0]}, "
                "or give their containers explicit requests.",
                ("A new default only reaches pods that are recreated.",),
                first=False,
                corrects=True,
            )


def _deciding_defaults(shortage: Shortage, evidence: Evidence) -> tuple[str, int] | None:
    """Return the LimitRange whose defaults fill the closest node, and the sum of them there.

    They must make up half of the node's requests, and more than the pod lacks.
    """
    resource, node = shortage.resource, evidence.cluster.nodes[shortage.closest]
    if resource not in (CPU, MEMORY) or shortage.resources != (resource,):
        return None
    sums = Counter[str]()
    for pod in node.pods:
        where = "" if pod.namespace == evidence.pod.namespace else f" in namespace {pod.namespace}"
        for origin in request_origins(pod.pod, resource, evidence.snapshot):
            if origin.source is Source.LIMIT_RANGE:
                sums[f"{origin.actor}{where}"] += origin.added
    requested = node.requested.get(resource, 0)
    lacks = shortage.need(resource) + requested - node.allocatable.get(resource, 0)
    return next(
        (top for top in sums.most_common(1) if top[1] > lacks and top[1] * 2 >= requested), None
    )


def _victims(attempt: Attempt, cluster: ClusterView) -> Iterator[Remark]:
    """Yield remarks on the pods that preemption would evict.

    One names pods that may be evicted instead, because they have the same priority and start time.
    Another names the PodDisruptionBudgets that the evictions would violate.
    """
    preemption = attempt.preemption
    if preemption is None or not preemption.nominated:
        return
    chosen = preemption.candidates[preemption.nominated[0]]
    if chosen.equivalent_pods:
        names = [pod.key for pod in chosen.equivalent_pods]
        yield remark(
            "victims-are-open",
            f"{join_names(names)} may be evicted instead: equal priority and start time",
            *(pod.pod for pod in chosen.equivalent_pods),
            node=chosen.node,
        )
    if not chosen.violations:
        return
    violated = sorted({key for keys in chosen.violated.values() for key in keys})
    budgets = {key: cluster.snapshot.all(PodDisruptionBudget)[key] for key in violated}
    allowed = join_names([_describe_budget(key, budget) for key, budget in budgets.items()])
    message = (
        "preemption tries to respect disruption budgets but may violate them; "
        f"{allowed} (status.disruptionsAllowed, which may lag behind when many pods are evicted)"
    )
    if preemption.max_candidates is not None:
        message += "; the scheduler tries only some of the nodes, and may miss a better one"
    yield remark(
        "budgets-by-status",
        message,
        *budgets.values(),
        node=chosen.node,
        violations=chosen.violations,
        disruptions_allowed={
            key: budget.status.disruptions_allowed for key, budget in budgets.items()
        },
        status_outdated=[key for key, budget in budgets.items() if _outdated(budget)],
    )


def _outdated(budget: PodDisruptionBudget) -> bool:
    return budget.status.observed_generation < budget.metadata.generation


def _describe_budget(key: str, budget: PodDisruptionBudget) -> str:
    outdated = ", according to an outdated status," if _outdated(budget) else ""
    return f"{key}{outdated} allows {format_count(budget.status.disruptions_allowed, 'disruption')}"


def _equal_priority(attempt: Attempt, cluster: ClusterView) -> Iterator[Remark]:
    """Yield a remark if the pod cannot preempt others because their priority equals its own.

    This applies only to a pod that is restricted to specific nodes, such as a DaemonSet pod.
    """
    if attempt.narrowed_to is None or attempt.preemption is None:
        return
    names, pod_priority = attempt.preemption.no_victims, attempt.pod.priority
    nodes = [cluster.nodes[name] for name in names]
    priorities = [pod.priority for node in nodes for pod in node.pods]
    if priorities and min(priorities) == pod_priority:
        yield remark(
            "victims-of-equal-priority",
            f"no pod on {join_names(names)} has a lower priority than this one ({pod_priority}); preemption does "
            "not evict pods of equal priority",
            *(node.node for node in nodes),
            priority=pod_priority,
            node_count=len(nodes),
        )


def _never_preempts(attempt: Attempt, cluster: ClusterView) -> Iterator[Remark]:
    """Yield a remark if the pod gets preemptionPolicy Never from its PriorityClass."""
    spec, preemption = attempt.pod.pod.spec, attempt.preemption
    if preemption is None or preemption.eligible or spec.preemption_policy != PREEMPT_NEVER:
        return
    priority_class = cluster.snapshot.get(PriorityClass, spec.priority_class_name)
    if priority_class is not None and priority_class.preemption_policy == PREEMPT_NEVER:
        yield remark(
            "never-preempts",
            f"PriorityClass {priority_class.name} has preemptionPolicy Never: the pod is scheduled "
            "before pods of lower priority but does not evict them",
            priority_class,
            priority_class=priority_class.name,
            priority=attempt.pod.priority,
        )
