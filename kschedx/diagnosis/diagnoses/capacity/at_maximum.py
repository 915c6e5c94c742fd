"""The diagnoses for nodes that run their maximum of pods, and an autoscaler that can add none.

A *pod slot* is one unit of a node's allocatable `pods`. If the slots are used up, the answer also
looks for one group of pods that holds most of them, as pods that some program leaks would. Both
diagnoses read `evidence.shortage`, which says what the pod's nodes lack. Their `describe_lack` is
the clause for the answer's first sentence, and `shared_reason` that for a list of many pods.
"""

from collections.abc import Callable, Iterator, Sequence
from typing import Final, Self

from kschedx.base.record import Record
from kschedx.diagnosis.autoscaling.refusal import obstacle_clause, pool_fault
from kschedx.diagnosis.autoscaling.report import ScaleUpReport
from kschedx.diagnosis.diagnoses.capacity.lacks_room import (
    LacksRoom,
    describe_lacking_nodes,
    describe_nodes_without_room,
    shortage_of,
)
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.remark import Remark, amount_fact, make_remark
from kschedx.diagnosis.resources.rows import room_rows
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import CPU, PODS, format_amounts
from kschedx.model.cluster.nodes.node_kinds import has_addresses_for
from kschedx.model.cluster.status.needs import Need, NeedKind
from kschedx.model.cluster.workloads.ownership import is_one_per_node
from kschedx.replay.autoscalers.scale_up import Obstacle
from kschedx.replay.engine.causes.room import TooManyPods
from kschedx.rows.row import Label, Row

_MIN_PODS: Final = 10
"""The smallest group of pods to name. Fewer are no sign of a leak, even if they fill a node."""
_MAX_NODES: Final = 20
"""The number of nodes whose pods are counted, which keeps large clusters fast."""


class SlotHolders(Record):
    """Pods of one namespace that have an owner, a name prefix or a label in common."""

    description: str
    """What the pods have in common, such as "of Deployment web" or "named solver-*"."""
    pods: Sequence[Pod]
    total: int
    """The number of all pods on the nodes that were counted."""
    nodes: int
    """The number of nodes that were counted."""
    selector: str = ""
    """The label that the pods have in common, as "key=value"; empty for an owner or a prefix."""


def slot_holders(nodes: Sequence[str], evidence: Evidence) -> SlotHolders | None:
    """Return a group that makes up more than half of the pods on these nodes; None if none does."""
    nodes = nodes[:_MAX_NODES]
    pods = [view.pod for name in nodes for view in evidence.cluster.nodes[name].pods]
    movable = [pod for pod in pods if not is_one_per_node(pod)]

    def owner_names(pod: Pod) -> Iterator[str]:
        if pod.metadata.controller is not None:
            yield evidence.workload_of(pod)

    # Each way of grouping has a description, and a function that yields a pod's traits.
    groupings: tuple[tuple[str, Callable[[Pod], Iterator[str]]], ...] = (
        ("of {}", owner_names),
        ("named {}-*", _name_prefixes),
        ("with the label {}", _label_pairs),
    )
    for description, traits_of in groupings:
        groups: dict[tuple[str, str], list[Pod]] = {}
        for pod in movable:
            for trait in traits_of(pod):
                groups.setdefault((trait, pod.namespace), []).append(pod)
        majorities = [
            key
            for key, members in groups.items()
            if len(members) * 2 > len(pods) and len(members) >= _MIN_PODS
        ]
        if not majorities:
            continue
        # The longest trait is the most specific: "cm-acme-http-solver" says more than "cm".
        trait, namespace = max(majorities, key=lambda key: (len(key[0]), key))
        selector = trait if traits_of is _label_pairs else ""
        holders = groups[trait, namespace]
        return SlotHolders(description.format(trait), holders, len(pods), len(nodes), selector)
    return None


def _name_prefixes(pod: Pod) -> Iterator[str]:
    """Return the prefixes of the pod's name: "a" and "a-b" for the name "a-b-c"."""
    parts = pod.name.split("-")
    return ("-".join(parts[:end]) for end in range(1, len(parts)))


def _label_pairs(pod: Pod) -> Iterator[str]:
    return (f"{key}={value}" for key, value in pod.metadata.labels.items())


class NoPodSlot(LacksRoom):
    """The nodes already run their maximum number of pods, so free cpu and memory do not help.

    On EKS, AKS and GKE, that maximum reflects the number of IP addresses that a node has for pods.
    """

    code = "no-pod-slot"
    needs_nodes = True
    helps = (
        "Add a node, or use nodes that allow more pods. Raise maxPods only if there are enough "
        "addresses."
    )

    limit: int
    """The maximum number of pods on the node that is closest to fitting."""
    by_addresses: bool
    """Whether the node's number of IP addresses probably determines the limit."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        shortage = evidence.shortage
        # Pod slots must be the scarcest resource, and be used up on all nodes that lack room.
        if shortage is None or shortage.resource != PODS or not shortage.short_on_all_nodes:
            return None
        node = evidence.cluster.nodes[shortage.closest_node]
        limit = node.allocatable.get(PODS, 0)
        is_limited_by_addresses = not has_addresses_for(limit + 1, node)
        return cls(PODS, limit, is_limited_by_addresses)

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        """Yield a remark if a node has free cpu but already runs its maximum number of pods."""
        for name, cause in evidence.causes.on_nodes(TooManyPods):
            if len(evidence.causes.by_node[name]) != 1:
                continue  # the node has further reasons to reject the pod
            node = evidence.cluster.nodes[name]
            total = node.allocatable.get(CPU, 0)
            free = total - node.requested.get(CPU, 0)
            if free > 0:
                free_text, total_text = format_amounts(CPU, free, total)
                yield make_remark(
                    "slots-not-usage",
                    f"{name} runs its maximum of {cause.allocatable} pods, "
                    f"although {free_text} of its {total_text} cpu are not requested",
                    node.node,
                    pods=cause.pods,
                    allocatable_pods=cause.allocatable,
                    **amount_fact("free_cpu", CPU, free),
                )
                return

    def describe_lack(self, evidence: Evidence) -> str:
        return describe_nodes_without_room(
            evidence, "has no free pod slot", "have no free pod slot"
        )

    def shared_reason(self, evidence: Evidence) -> str:
        return f"the nodes{evidence.node_scope_text} run their maximum number of pods"

    def resource_rows(self, evidence: Evidence) -> Iterator[Row]:
        shortage = shortage_of(evidence)
        node = evidence.cluster.nodes[shortage.closest_node]
        yield from room_rows(evidence)
        if holders := slot_holders(shortage.nodes, evidence):
            where = (
                "" if holders.nodes == len(shortage.nodes) else f" on {holders.nodes} of the nodes"
            )
            slots = f"{len(holders.pods)} of {holders.total} slots{where}"
            yield Row(Label.USED_BY, f"pods {holders.description} ({slots})")
        daemon_count = sum(is_one_per_node(pod.pod) for pod in node.pods)
        if daemon_count and daemon_count * 2 >= self.limit:  # they hold at least half of the slots
            slots = f"{daemon_count} of {self.limit} slots on {node.name}"
            yield Row(Label.USED_BY, f"DaemonSets and static pods ({slots})")


OBSTACLE_STEPS: Final = frozendict() | {
    Obstacle.LIMIT: "Raise the {limit} of {group}",
    Obstacle.QUOTA: "Raise the quota in your cloud account, or free some of it",
    Obstacle.NO_MACHINE: (
        "Allow another instance type or zone, as the cloud has no such machine now"
    ),
    Obstacle.NOT_READY: (
        "Repair or remove the group's nodes that are not Ready, unless they are new"
    ),
    Obstacle.FAULT: "Find out why {autoscaler} gets no working node",
}
"""The advice for each thing that can stop an autoscaler. The caller fills in the braces."""


class AutoscalerHeldBack(LacksRoom):
    """No node has room for the pod, and the autoscaler cannot add a node.

    The autoscaler is stopped by a limit, a quota or a fault.
    """

    code = "autoscaler-held-back"
    needs_nodes = True
    helps = (
        "Raise the maximum, limit or quota that the answer names, or allow other instance types."
    )

    autoscaler: str
    obstacle: str
    """What stops the autoscaler: "limit", "quota", "no-machine", "not-ready" or "fault"."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        shortage = evidence.shortage
        scale_up = evidence.scale_up if shortage is not None else None
        if shortage is None or scale_up is None or scale_up.obstacle is None:
            return None
        if scale_up.event and scale_up.obstacle is Obstacle.LIMIT and shortage.are_nodes_too_small:
            # The pod is too large for the existing nodes, and the autoscaler's event does not show
            # that the group at its limit has larger ones.
            return None
        return cls(shortage.resource, scale_up.autoscaler, scale_up.obstacle.value)

    def describe_lack(self, evidence: Evidence) -> str:
        if shortage_of(evidence).are_nodes_too_small:
            return describe_nodes_without_room(evidence, "is too small", "are too small")
        return describe_lacking_nodes(evidence)

    def why_no_new_node(self, evidence: Evidence) -> str:
        return obstacle_clause(scale_up_of(evidence), evidence)

    def shared_reason(self, evidence: Evidence) -> str:
        pools = evidence.target_pools.describe_nodes(shortage_of(evidence).nodes)
        nodes = f"no node of {pools}" if pools else "no usable node"
        fault = pool_fault(scale_up_of(evidence))
        reason = f"{nodes} has room, and {self.why_no_new_node(evidence)}"
        return f"{reason} ({fault})" if fault else reason

    def short_resource(self, evidence: Evidence) -> None:
        return None

    def needs(self, evidence: Evidence) -> Iterator[Need]:
        # Only with these obstacles may the autoscaler itself be broken, and worth investigating.
        if self.obstacle in (Obstacle.NOT_READY, Obstacle.FAULT):
            yield Need(NeedKind.NODE, self.autoscaler, is_expected_on_nodes=False)


def scale_up_of(evidence: Evidence) -> ScaleUpReport:
    """Return the autoscaler's report. Call this only for a pod that is known to have one."""
    assert evidence.scale_up is not None
    return evidence.scale_up
