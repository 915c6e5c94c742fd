"""The diagnoses for nodes that are large enough for the pod, but whose resources are in use."""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Self

from kschedx.base.words import MAX_NAMES_LISTED, format_count, inflect, join_few_names, join_names
from kschedx.diagnosis.explain.diagnoses.capacity.lacks_room import (
    LacksRoom,
    describe_nodes_without_room,
    lacking_nodes,
    shortage_of,
    too_little,
)
from kschedx.diagnosis.explain.diagnoses.neighbours.scope import is_sibling
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.forecasts.if_pods_leave import PreemptionVerdict
from kschedx.diagnosis.explain.forecasts.outlook import is_worth_waiting
from kschedx.diagnosis.explain.forecasts.preemption_rows import name_pods, why_not_tried
from kschedx.diagnosis.explain.remark import Remark, make_remark
from kschedx.diagnosis.explain.resources.requests import Source, request_origins
from kschedx.diagnosis.explain.resources.room import reserving_pods
from kschedx.diagnosis.explain.resources.rows import needs_rows, room_rows
from kschedx.diagnosis.explain.resources.shortage import Shortage
from kschedx.diagnosis.explain.situation import Situation
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.quantity import CPU, MEMORY, PODS, format_exact, show
from kschedx.model.api.scheduling import PREEMPT_NEVER, PriorityClass
from kschedx.model.cluster.accounting import is_extended
from kschedx.model.cluster.needs import NeedKind
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.ownership import is_one_per_node
from kschedx.model.cluster.placement import RequiredNodeAffinity, untolerated_taints
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.views import ClusterView
from kschedx.model.ecosystem.actors import known_actor
from kschedx.model.ecosystem.node_kinds import GPU_MODEL_LABELS
from kschedx.replay.engine.attempt import Attempt


class RoomReserved(LacksRoom):
    """A node seems to have room, but the scheduler reserves it for another pending pod.

    That pod is nominated to the node and has at least the same priority. Usually it is waiting for
    the pods that it preempted to terminate.
    """

    code = "room-reserved"
    needs_nodes = True
    helps = "Add capacity. The room is only freed if the other pod goes elsewhere."

    node: str
    pods: tuple[str, ...]
    """The nominated pods, as "namespace/name"."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        if (shortage := evidence.shortage) is None:
            return None
        for name in evidence.cluster.nominated:
            lacks = shortage.lacks(name)
            keys = tuple(
                p.key for p in reserving_pods(name, evidence.attempt.pod, evidence.cluster)
            )
            if keys and lacks and PODS not in lacks:
                used = evidence.cluster.nodes[name].requested
                if all(c.requested <= c.allocatable - used.get(r, 0) for r, c in lacks.items()):
                    return cls(next(iter(lacks)), name, keys)
        return None

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        """Yield a remark if a node is nominated for this pod, which reserves capacity there."""
        pod = evidence.attempt.pod
        cluster = evidence.cluster
        node = cluster.nodes.get(pod.pod.status.nominated_node_name)
        if node is None or not evidence.replayed or evidence.placement or pod.terminating:
            return
        others = [
            other
            for other in cluster.waiting.values()
            if other.key != pod.key and other.priority <= pod.priority and not other.terminating
        ]
        if others:
            room = ", ".join(f"{show(name, n)} {name}" for name, n in pod.spec_requests.items())
            yield make_remark(
                "room-held-by-nomination",
                f"{room or 'a pod slot'} on {node.name} is reserved for this pod, "
                f"and not available to {join_names([other.key for other in others])}",
                node.node,
                *(other.pod for other in others),
                held={name: format_exact(name, value) for name, value in pod.spec_requests.items()},
                waiting_pod_count=len(others),
            )

    def lack(self, evidence: Evidence) -> str:
        return f"the free room on {self.node} is reserved for {name_pods(self.pods, evidence)}"

    def resource_rows(self, evidence: Evidence) -> Iterator[Row]:
        free = evidence.unit(self.resource).amount(
            evidence.cluster.nodes[self.node].free(self.resource)
        )
        pods = inflect(len(self.pods), "a nominated pod", f"{len(self.pods)} nominated pods")
        yield from needs_rows([self.resource], evidence)
        text = f"{free} on {self.node}, held for {pods} of the same or a higher priority"
        yield Row(Label.FREE, text, is_replayed=True)

    def short_resource(self, evidence: Evidence) -> tuple[str, str]:
        return self.node, self.resource


class PreemptionRefused(LacksRoom):
    """The nodes are full of lower-priority pods, but the scheduler does not evict them.

    The pod has preemptionPolicy Never, or preemption is disabled, or the scheduler's trial run of
    preemption finds no node.
    """

    code = "preemption-refused"
    needs_nodes = True
    helps = "Allow preemption, move the other pods by hand, or add a node."
    fixed_shared_reason = (
        "the scheduler does not evict the pods of lower priority that hold its room"
    )

    node: str
    pods: tuple[str, ...]
    """The pods that would have to be deleted for this pod to fit, as "namespace/name"."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        shortage = evidence.shortage
        by_hand = evidence.what_if.by_hand
        if shortage is None or by_hand is None or by_hand.nodes[0] not in shortage.nodes:
            return None
        if is_worth_waiting(evidence) or evidence.situation is not Situation.PREEMPTION_BY_HAND:
            return None
        if evidence.preemption and evidence.preemption.verdict is PreemptionVerdict.NOT_CHECKED:
            return None
        return cls(shortage.resource, by_hand.nodes[0], by_hand.pods)

    def lack(self, evidence: Evidence) -> str:
        lack = too_little(shortage_of(evidence), evidence)
        why = why_not_tried(evidence) or "the scheduler evicts no pod for it"
        return f"{self.node} has {lack}, and {why}"


class DaemonNodeFull(LacksRoom):
    """The pod belongs to a DaemonSet, so it can run on only one node.

    Other pods have filled that node.
    """

    code = "daemon-node-full"
    helps = (
        "Give the DaemonSet a PriorityClass, so that its pods evict others. "
        "A new node does not help."
    )

    node: str

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        shortage = evidence.shortage
        if shortage is None or not is_one_per_node(evidence.pod) or shortage.too_small:
            return None
        tied = len(evidence.attempt.traces) == 1
        return cls(shortage.resource, shortage.closest) if tied else None

    def lack(self, evidence: Evidence) -> str:
        # The verdict of a change has not spoken of a pod that "its" could refer to.
        node = f"node {self.node}" if evidence.planned else f"its node, {self.node},"
        return f"{node} has {too_little(shortage_of(evidence), evidence)}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        yield from super().rows(evidence)
        if nodes := self._other_full_nodes(evidence):
            lack = inflect(len(nodes), "also lacks", "also lack")
            text = f"{join_few_names(nodes)} {lack} room for such a pod, even without the old one"
            yield Row(Label.NODES, text)

    def _other_full_nodes(self, evidence: Evidence) -> list[str]:
        """Return the nodes on which the pod would not fit in place of a smaller pod of its set."""
        requests = evidence.cluster.view(evidence.pod).requests
        full = []
        for name, node in evidence.cluster.nodes.items():
            short = [resource for resource, need in requests.items() if need > node.free(resource)]
            if name == self.node or not short:
                continue
            for old in (view for view in node.pods if is_sibling(view.pod, evidence)):
                growth = {each: requests[each] - old.requests.get(each, 0) for each in short}
                if any(more > max(0, node.free(each)) for each, more in growth.items()):
                    full.append(name)
                    break
        return sorted(full)

    def shared_reason(self, evidence: Evidence) -> str:
        lacks = "no free pod slot" if self.resource == PODS else f"too little free {self.resource}"
        return f"its own node has {lacks}"


class ResourceUsedUp(LacksRoom):
    """The nodes have the extended resource that the pod needs, such as GPUs, but it is in use."""

    code = "resource-used-up"
    needs_nodes = True
    helps = "Add a node that has the resource, or stop a pod that holds it."

    requested: int
    most_free: int
    """The largest free amount on any of the nodes."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        shortage = evidence.shortage
        if shortage is None or not shortage.short_everywhere or not is_extended(shortage.resource):
            return None
        resource = shortage.resource
        return cls(resource, shortage.need(resource), shortage.most_free(resource))

    def _free(self, evidence: Evidence) -> str:
        return f"{'too few' if self.most_free else 'no'} free {evidence.unit(self.resource).noun}"

    def _model(self, evidence: Evidence) -> str:
        """Return words such as " of model T4", if all of the nodes have that one model of GPU."""
        if evidence.scope_has_label_value or not evidence.unit(self.resource).is_gpu:
            return ""
        nodes = [evidence.cluster.nodes[name] for name in shortage_of(evidence).nodes]
        for key in GPU_MODEL_LABELS:
            model, *others = {node.labels.get(key) for node in nodes}
            if model and not others:
                return f" of model {model}"
        return ""

    def lack(self, evidence: Evidence) -> str:
        shortage = shortage_of(evidence)
        model = self._model(evidence)
        lack = f"{self._free(evidence)}{model}"
        size = shortage.allocatable(self.resource)
        if len(shortage.nodes) == 1 and size > 1 and not self.most_free:
            lack = f"none of its {evidence.unit(self.resource).amount(size)}{model} free"
        return describe_nodes_without_room(evidence, f"has {lack}", f"have {lack}")

    def shared_reason(self, evidence: Evidence) -> str:
        model = self._model(evidence)
        return (
            f"the nodes{'' if model else evidence.node_scope_text} "
            f"have {self._free(evidence)}{model}"
        )

    def resource_rows(self, evidence: Evidence) -> Iterator[Row]:
        shortage = shortage_of(evidence)
        yield from room_rows(evidence)
        yield from _scattered_rows(shortage, evidence)
        yield from _competitor_rows(shortage, evidence)
        if limit := known_actor(NeedKind.RESOURCE, self.resource).limit:
            yield Row(Label.WHY, limit)


def _scattered_rows(shortage: Shortage, evidence: Evidence) -> Iterator[Row]:
    """Yield a row if the nodes together have enough free, unless `room_rows` says so."""
    resource = shortage.resource
    total = shortage.total_free(shortage.resource)
    if not shortage.is_mixed and resource not in (CPU, MEMORY) and total >= shortage.need(resource):
        free = f"{evidence.unit(resource).amount(total)} on {len(shortage.nodes)} nodes together"
        text = f"{free}, but a pod needs all of its request on one"
        yield Row(Label.FREE, text, is_replayed=True)


def _competitor_rows(shortage: Shortage, evidence: Evidence) -> Iterator[Row]:
    """Yield a row if many pods of others wait for this resource, and may use these nodes."""
    resource = shortage.resource
    controller = evidence.pod.metadata.controller
    waiting: dict[object, list[PodView]] = {}
    for other in evidence.cluster.waiting.values():
        owner = other.pod.metadata.controller
        if (
            other.key != evidence.pod.key
            and (controller is None or owner != controller)
            and other.requests.get(resource)
            and any(f"Insufficient {resource}" in c.message for c in other.pod.status.conditions)
        ):
            rules = RequiredNodeAffinity.of(other.pod), other.pod.spec.tolerations
            waiting.setdefault(rules, []).append(other)
    nodes = [evidence.cluster.nodes[name] for name in shortage.nodes]
    competitors = [
        other.requests[resource]
        for alike in waiting.values()
        if _may_use_any(alike[0].pod, nodes)
        for other in alike
    ]
    if len(competitors) > MAX_NAMES_LISTED:
        total = evidence.unit(resource).amount(sum(competitors), needed=True)
        yield Row(Label.NEEDS, f"{len(competitors)} other pods wait too, for {total} in all")


def _may_use_any(pod: Pod, nodes: Sequence[NodeView]) -> bool:
    selected = filter(RequiredNodeAffinity.of(pod).matches, nodes)
    tolerations = pod.spec.tolerations
    return any(not untolerated_taints(each.node.spec.taints, tolerations) for each in selected)


class NodesFull(LacksRoom):
    """The nodes that the pod may use are large enough, but other pods request their capacity.

    The scheduler counts requests, not actual usage. An idle node can therefore be full.
    """

    code = "nodes-full"
    needs_nodes = True
    helps = "Add a node, or lower the requests of this pod or of others to what they really use."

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
        attempt = evidence.attempt
        cluster = evidence.cluster
        yield from _equal_priority(attempt, cluster)
        yield from _never_preempts(attempt, cluster)
        yield from _victims(attempt, cluster)

    def lack(self, evidence: Evidence) -> str:
        return lacking_nodes(evidence)

    def shared_reason(self, evidence: Evidence) -> str:
        # Without the amount, all workloads that wait in a full pool share one row.
        lack = (
            f"the nodes{evidence.node_scope_text} have "
            f"{too_little(shortage_of(evidence), evidence)}"
        )
        return ", and ".join(filter(None, (lack, self.why_no_new_node(evidence))))

    def resource_rows(self, evidence: Evidence) -> Iterator[Row]:
        shortage = shortage_of(evidence)
        yield from room_rows(evidence)
        yield from _scattered_rows(shortage, evidence)
        yield from _competitor_rows(shortage, evidence)
        if defaults := deciding_defaults(shortage, evidence):
            unit = evidence.unit(self.resource)
            node = evidence.cluster.nodes[shortage.closest]
            share = (
                f"{unit.number(defaults[1])} of the {unit.number(node.requested[self.resource])}"
            )
            yield Row(Label.WHY, f"defaults of {defaults[0]} make up {share} in use on {node.name}")


def deciding_defaults(shortage: Shortage, evidence: Evidence) -> tuple[str, int] | None:
    """Return the LimitRange whose defaults fill the closest node, and the sum of them there.

    They must make up half of the node's requests, and more than the pod lacks.
    """
    resource = shortage.resource
    node = evidence.cluster.nodes[shortage.closest]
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
        yield make_remark(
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
    yield make_remark(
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
    return f"{key} allows {format_count(budget.status.disruptions_allowed, 'disruption')}"


def _equal_priority(attempt: Attempt, cluster: ClusterView) -> Iterator[Remark]:
    """Yield a remark if the pod cannot preempt others because their priority equals its own.

    This applies only to a pod that is restricted to specific nodes, such as a DaemonSet pod.
    """
    if attempt.narrowed_to is None or attempt.preemption is None:
        return
    names = attempt.preemption.no_victims
    pod_priority = attempt.pod.priority
    nodes = [cluster.nodes[name] for name in names]
    priorities = [pod.priority for node in nodes for pod in node.pods]
    if priorities and min(priorities) == pod_priority:
        yield make_remark(
            "victims-of-equal-priority",
            f"no pod on {join_names(names)} has a lower priority than this one ({pod_priority}); "
            "preemption does not evict pods of equal priority",
            *(node.node for node in nodes),
            priority=pod_priority,
            node_count=len(nodes),
        )


def _never_preempts(attempt: Attempt, cluster: ClusterView) -> Iterator[Remark]:
    """Yield a remark if the pod gets preemptionPolicy Never from its PriorityClass."""
    spec = attempt.pod.pod.spec
    preemption = attempt.preemption
    if preemption is None or preemption.eligible or spec.preemption_policy != PREEMPT_NEVER:
        return
    priority_class = cluster.snapshot.get(PriorityClass, spec.priority_class_name)
    if priority_class is not None and priority_class.preemption_policy == PREEMPT_NEVER:
        yield make_remark(
            "never-preempts",
            f"PriorityClass {priority_class.name} has preemptionPolicy Never: the pod is scheduled "
            "before pods of lower priority but does not evict them",
            priority_class,
            priority_class=priority_class.name,
            priority=attempt.pod.priority,
        )
