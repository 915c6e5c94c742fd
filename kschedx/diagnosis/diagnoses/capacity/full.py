"""The diagnoses for nodes that are large enough for the pod, but whose resources are in use.

`NodesFull` is the general case, and the other classes recognize special ones. All read
`evidence.shortage`, which has the nodes that the pod may use and what they lack; its `resource` is
the scarcest one. A class's `describe_lack` is the clause for the answer's first sentence, such as
"all 3 nodes have too little free cpu", and `shared_reason` is that for a list of many pods. `rows`
are the labelled lines of the answer, and `remarks` are extra sentences for --details.

A shortage's `short_on_all_nodes` has the resources that all of its nodes lack.
`are_nodes_too_small` is true if every node would lack room even with only its DaemonSets' pods.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Self

from kschedx.base.words import MAX_NAMES_LISTED, format_count, inflect, join_few_names, join_names
from kschedx.diagnosis.diagnoses.capacity.lacks_room import (
    LacksRoom,
    describe_lacking_nodes,
    describe_nodes_without_room,
    describe_shortage,
    shortage_of,
)
from kschedx.diagnosis.diagnoses.neighbours.scope import is_sibling
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.if_pods_leave import PreemptionVerdict
from kschedx.diagnosis.forecasts.outlook import is_worth_waiting
from kschedx.diagnosis.forecasts.preemption_rows import name_pods, why_not_tried
from kschedx.diagnosis.remark import Remark, make_remark
from kschedx.diagnosis.resources.requests import Source, request_origins
from kschedx.diagnosis.resources.room import reserving_pods
from kschedx.diagnosis.resources.rows import needs_rows, room_rows
from kschedx.diagnosis.resources.shortage import Shortage
from kschedx.diagnosis.situation import Situation
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.quantity import CPU, MEMORY, PODS, format_exact, show_amount
from kschedx.model.api.scheduling import PREEMPT_NEVER, PriorityClass
from kschedx.model.cluster.scheduling.accounting import is_extended_resource
from kschedx.model.cluster.scheduling.placement import RequiredNodeAffinity, untolerated_taints
from kschedx.model.cluster.status.needs import NeedKind
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.ownership import is_one_per_node
from kschedx.model.ecosystem.actors import known_actor
from kschedx.model.ecosystem.node_kinds import GPU_MODEL_LABELS
from kschedx.replay.engine.attempt import Attempt
from kschedx.rows.row import Label, Row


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
        for node in evidence.cluster.nominated_pods:
            lacking = shortage.lacking_on(node)
            nominees = reserving_pods(node, evidence.attempt.pod, evidence.cluster)
            if not nominees or not lacking or PODS in lacking:
                continue
            # The scheduler's causes count the nominated pods, but the node's own sums do not.
            used = evidence.cluster.nodes[node].requested
            fits_without_nominees = all(
                cause.requested <= cause.allocatable - used.get(resource, 0)
                for resource, cause in lacking.items()
            )
            if fits_without_nominees:
                return cls(next(iter(lacking)), node, tuple(nominee.key for nominee in nominees))
        return None

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        """Yield a remark if a node is nominated for this pod, which reserves capacity there."""
        pod = evidence.attempt.pod
        cluster = evidence.cluster
        node = cluster.nodes.get(pod.pod.status.nominated_node_name)
        # A pod with a `placement` has a node already, so its nomination no longer counts.
        if node is None or not evidence.was_replayed or evidence.placement or pod.terminating:
            return
        # A nomination keeps the room only from pods of the same or a lower priority.
        others = [
            other
            for other in cluster.waiting.values()
            if other.key != pod.key and other.priority <= pod.priority and not other.terminating
        ]
        if others:
            room = ", ".join(
                f"{show_amount(name, amount)} {name}" for name, amount in pod.spec_requests.items()
            )
            yield make_remark(
                "room-held-by-nomination",
                f"{room or 'a pod slot'} on {node.name} is reserved for this pod, "
                f"and not available to {join_names([other.key for other in others])}",
                node.node,
                *(other.pod for other in others),
                held={name: format_exact(name, value) for name, value in pod.spec_requests.items()},
                waiting_pod_count=len(others),
            )

    def describe_lack(self, evidence: Evidence) -> str:
        return f"the free room on {self.node} is reserved for {name_pods(self.pods, evidence)}"

    def resource_rows(self, evidence: Evidence) -> Iterator[Row]:
        free = evidence.display_unit(self.resource).format_with_noun(
            evidence.cluster.nodes[self.node].free(self.resource)
        )
        pods = inflect(len(self.pods), "a nominated pod", f"{len(self.pods)} nominated pods")
        yield from needs_rows([self.resource], evidence)
        text = f"{free} on {self.node}, held for {pods} of the same or a higher priority"
        yield Row(Label.FREE, text, is_from_simulation=True)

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
        # This is set if the pod fits once somebody deletes certain pods of lower priority.
        by_hand = evidence.what_if.by_hand
        if shortage is None or by_hand is None or by_hand.nodes[0] not in shortage.nodes:
            return None
        # Waiting is worth it if a preemption or an autoscaler will get the pod a node anyway.
        if is_worth_waiting(evidence) or evidence.situation is not Situation.PREEMPTION_BY_HAND:
            return None
        if evidence.preemption and evidence.preemption.verdict is PreemptionVerdict.NOT_CHECKED:
            return None
        return cls(shortage.resource, by_hand.nodes[0], by_hand.pods)

    def describe_lack(self, evidence: Evidence) -> str:
        lack = describe_shortage(shortage_of(evidence), evidence)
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
        if shortage is None or not is_one_per_node(evidence.pod) or shortage.are_nodes_too_small:
            return None
        is_tied_to_one_node = len(evidence.attempt.traces) == 1  # only one node was checked
        return cls(shortage.resource, shortage.closest_node) if is_tied_to_one_node else None

    def describe_lack(self, evidence: Evidence) -> str:
        # An answer about a planned change has not mentioned a pod that "its" could refer to.
        node = (
            f"node {self.node}"
            if evidence.is_from_unapplied_manifest
            else f"its node, {self.node},"
        )
        return f"{node} has {describe_shortage(shortage_of(evidence), evidence)}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        yield from super().rows(evidence)
        if nodes := self._other_full_nodes(evidence):
            lack = inflect(len(nodes), "also lacks", "also lack")
            text = f"{join_few_names(nodes)} {lack} room for such a pod, even without the old one"
            yield Row(Label.NODES, text)

    def _other_full_nodes(self, evidence: Evidence) -> list[str]:
        """Return the other nodes where this pod would not fit in place of the DaemonSet's old pod.

        If the DaemonSet's requests have grown, its rollout will get stuck there too.
        """
        requests = evidence.cluster.view(evidence.pod).requests
        full_nodes = []
        for name, node in evidence.cluster.nodes.items():
            lacking = [
                resource for resource, need in requests.items() if need > node.free(resource)
            ]
            if name == self.node or not lacking:
                continue
            old_pods = (view for view in node.pods if is_sibling(view.pod, evidence))
            for old_pod in old_pods:
                growth = {
                    resource: requests[resource] - old_pod.requests.get(resource, 0)
                    for resource in lacking
                }
                if any(growth[resource] > max(0, node.free(resource)) for resource in lacking):
                    full_nodes.append(name)
                    break
        return sorted(full_nodes)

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
        if (
            shortage is None
            or not shortage.short_on_all_nodes
            or not is_extended_resource(shortage.resource)
        ):
            return None
        resource = shortage.resource
        return cls(resource, shortage.requested_amount(resource), shortage.most_free(resource))

    def _describe_free(self, evidence: Evidence) -> str:
        """Return words such as "no free GPUs" or "too few free GPUs"."""
        unit = evidence.display_unit(self.resource)
        return f"{'too few' if self.most_free else 'no'} free {unit.noun}"

    def _describe_gpu_model(self, evidence: Evidence) -> str:
        """Return words such as " of model T4", if all of the nodes have that one model of GPU."""
        # If the sentence already names the nodes by a label's value, the model is left out.
        if evidence.scope_has_label_value or not evidence.display_unit(self.resource).is_gpu:
            return ""
        nodes = [evidence.cluster.nodes[name] for name in shortage_of(evidence).nodes]
        for key in GPU_MODEL_LABELS:
            model, *others = {node.labels.get(key) for node in nodes}
            if model and not others:
                return f" of model {model}"
        return ""

    def describe_lack(self, evidence: Evidence) -> str:
        shortage = shortage_of(evidence)
        model = self._describe_gpu_model(evidence)
        lack = f"{self._describe_free(evidence)}{model}"
        size = shortage.largest_allocatable(self.resource)
        if len(shortage.nodes) == 1 and size > 1 and not self.most_free:
            unit = evidence.display_unit(self.resource)
            lack = f"none of its {unit.format_with_noun(size)}{model} free"
        return describe_nodes_without_room(evidence, f"has {lack}", f"have {lack}")

    def shared_reason(self, evidence: Evidence) -> str:
        model = self._describe_gpu_model(evidence)
        scope = "" if model else evidence.node_scope_text
        return f"the nodes{scope} have {self._describe_free(evidence)}{model}"

    def resource_rows(self, evidence: Evidence) -> Iterator[Row]:
        shortage = shortage_of(evidence)
        yield from room_rows(evidence)
        yield from _scattered_rows(shortage, evidence)
        yield from _competitor_rows(shortage, evidence)
        # For some well-known resources, a sentence explains what limits a node's amount.
        if explanation := known_actor(NeedKind.RESOURCE, self.resource).limit:
            yield Row(Label.WHY, explanation)


def _scattered_rows(shortage: Shortage, evidence: Evidence) -> Iterator[Row]:
    """Yield a row if the nodes have enough of the resource free together, but none has alone.

    For cpu and memory, and if the nodes lack different things, that is left to `room_rows`.
    """
    resource = shortage.resource
    total = shortage.total_free(shortage.resource)
    if (
        not shortage.differs_by_node
        and resource not in (CPU, MEMORY)
        and total >= shortage.requested_amount(resource)
    ):
        unit = evidence.display_unit(resource)
        text = (
            f"{unit.format_with_noun(total)} on {len(shortage.nodes)} nodes together, "
            "but a pod needs all of its request on one"
        )
        yield Row(Label.FREE, text, is_from_simulation=True)


def _competitor_rows(shortage: Shortage, evidence: Evidence) -> Iterator[Row]:
    """Yield a row if many pods of other workloads wait for this resource on the same nodes."""
    resource = shortage.resource
    # Pods with equal rules may use the same nodes, so only one of each group is tested.
    pods_by_rules: dict[object, list[PodView]] = {}
    for other in evidence.cluster.waiting.values():
        if _is_competitor(other, evidence.pod, resource):
            rules = RequiredNodeAffinity.of(other.pod), other.pod.spec.tolerations
            pods_by_rules.setdefault(rules, []).append(other)
    nodes = [evidence.cluster.nodes[name] for name in shortage.nodes]
    requests: list[int] = []
    for pods in pods_by_rules.values():
        if _may_use_any(pods[0].pod, nodes):
            requests += (other.requests[resource] for other in pods)
    if len(requests) > MAX_NAMES_LISTED:
        total = evidence.display_unit(resource).format_with_noun(sum(requests), needed=True)
        yield Row(Label.NEEDS, f"{len(requests)} other pods wait too, for {total} in all")


def _is_competitor(other: PodView, pod: Pod, resource: str) -> bool:
    """Return whether `other` has another controller, and is reported to lack the resource."""
    controller = pod.metadata.controller
    is_replica = controller is not None and other.pod.metadata.controller == controller
    if is_replica or other.key == pod.key or not other.requests.get(resource):
        return False
    conditions = other.pod.status.conditions
    return any(f"Insufficient {resource}" in condition.message for condition in conditions)


def _may_use_any(pod: Pod, nodes: Sequence[NodeView]) -> bool:
    """Return whether the pod selects one of these nodes and tolerates its taints."""
    selected = filter(RequiredNodeAffinity.of(pod).matches, nodes)
    tolerations = pod.spec.tolerations
    return any(not untolerated_taints(node.node.spec.taints, tolerations) for node in selected)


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
        return cls(resource, shortage.requested_amount(resource), shortage.most_free(resource))

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        attempt = evidence.attempt
        cluster = evidence.cluster
        yield from _equal_priority_remarks(attempt, cluster)
        yield from _never_preempts_remarks(attempt, cluster)
        yield from _victim_remarks(attempt, cluster)

    def describe_lack(self, evidence: Evidence) -> str:
        return describe_lacking_nodes(evidence)

    def shared_reason(self, evidence: Evidence) -> str:
        # Without the amount, all workloads that wait in a full pool share one row.
        lack = (
            f"the nodes{evidence.node_scope_text} have "
            f"{describe_shortage(shortage_of(evidence), evidence)}"
        )
        return ", and ".join(filter(None, (lack, self.why_no_new_node(evidence))))

    def resource_rows(self, evidence: Evidence) -> Iterator[Row]:
        shortage = shortage_of(evidence)
        yield from room_rows(evidence)
        yield from _scattered_rows(shortage, evidence)
        yield from _competitor_rows(shortage, evidence)
        if defaults := limit_range_filling_node(shortage, evidence):
            limit_range, amount = defaults
            unit = evidence.display_unit(self.resource)
            node = evidence.cluster.nodes[shortage.closest_node]
            yield Row(
                Label.WHY,
                f"defaults of {limit_range} make up {unit.format_number(amount)} of the "
                f"{unit.format_number(node.requested[self.resource])} in use on {node.name}",
            )


def limit_range_filling_node(shortage: Shortage, evidence: Evidence) -> tuple[str, int] | None:
    """Return (LimitRange, amount) if its default requests fill the node that is closest to fitting.

    The amount is the sum of these defaults on the node. It must be at least half of the node's
    requests, and more than the pod lacks. Otherwise, return None.
    """
    resource = shortage.resource
    node = evidence.cluster.nodes[shortage.closest_node]
    if resource not in (CPU, MEMORY) or shortage.resources != (resource,):
        return None
    amount_by_limit_range = Counter[str]()
    evidence.snapshot.expect_controllers_of(view.pod for view in node.pods)
    for pod in node.pods:
        where = "" if pod.namespace == evidence.pod.namespace else f" in namespace {pod.namespace}"
        for origin in request_origins(pod.pod, resource, evidence.snapshot):
            if origin.source is Source.LIMIT_RANGE:
                amount_by_limit_range[f"{origin.source_text}{where}"] += origin.added_amount
    if not amount_by_limit_range:
        return None
    limit_range, amount = amount_by_limit_range.most_common(1)[0]
    requested = node.requested.get(resource, 0)
    missing = shortage.requested_amount(resource) + requested - node.allocatable.get(resource, 0)
    return (limit_range, amount) if amount > missing and amount * 2 >= requested else None


def _victim_remarks(attempt: Attempt, cluster: ClusterView) -> Iterator[Remark]:
    """Yield remarks on the pods that preemption would evict.

    One names pods that may be evicted instead, because they have the same priority and start time.
    Another names the PodDisruptionBudgets that the evictions would violate.
    """
    preemption = attempt.preemption
    if preemption is None or not preemption.nominatable_nodes:
        return
    chosen = preemption.candidates[preemption.nominatable_nodes[0]]
    if chosen.alternative_victims:
        names = [pod.key for pod in chosen.alternative_victims]
        yield make_remark(
            "victims-are-open",
            f"{join_names(names)} may be evicted instead: equal priority and start time",
            *(pod.pod for pod in chosen.alternative_victims),
            node=chosen.node,
        )
    if not chosen.budget_violation_count:
        return
    violated = sorted({key for keys in chosen.violated_budgets_by_victim.values() for key in keys})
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
        violations=chosen.budget_violation_count,
        disruptions_allowed={
            key: budget.status.disruptions_allowed for key, budget in budgets.items()
        },
        status_outdated=[key for key, budget in budgets.items() if _has_outdated_status(budget)],
    )


def _has_outdated_status(budget: PodDisruptionBudget) -> bool:
    """Return whether the budget's status was computed before the last change of its spec."""
    return budget.status.observed_generation < budget.metadata.generation


def _describe_budget(key: str, budget: PodDisruptionBudget) -> str:
    return f"{key} allows {format_count(budget.status.disruptions_allowed, 'disruption')}"


def _equal_priority_remarks(attempt: Attempt, cluster: ClusterView) -> Iterator[Remark]:
    """Yield a remark if the pod cannot preempt others because their priority equals its own.

    This applies only to a pod that is restricted to specific nodes, such as a DaemonSet pod.
    """
    if attempt.prefilter_node_names is None or attempt.preemption is None:
        return
    names = attempt.preemption.nodes_without_victims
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


def _never_preempts_remarks(attempt: Attempt, cluster: ClusterView) -> Iterator[Remark]:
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
