"""The diagnoses for nodes that run their maximum of pods, and an autoscaler that can add none."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import Final, Self

from kschedx.api.pod import Pod
from kschedx.api.quantity import CPU, PODS, show_each
from kschedx.autoscalers.reasons import Why
from kschedx.autoscalers.scale_up import Obstacle
from kschedx.base.record import Record, replace
from kschedx.cluster.events import events_of
from kschedx.cluster.needs import GIVE_UP_SECONDS, Need, NeedKind
from kschedx.cluster.node_kinds import has_addresses_for
from kschedx.cluster.node_view import NodeView
from kschedx.cluster.ownership import is_one_per_node, workload_kind
from kschedx.ecosystem.event_phrases import Meaning
from kschedx.ecosystem.node_groups import KARPENTER
from kschedx.ecosystem.node_kinds import MAX_PODS_IN_DEFAULT_RANGE, MORE_SLOTS
from kschedx.engine.causes.room import TooManyPods
from kschedx.explain.autoscaling.cloud_steps import for_quota, for_unknown_maximum, with_new_pool
from kschedx.explain.autoscaling.node_pool_steps import with_node_pool_remedy
from kschedx.explain.autoscaling.refusal import held_back_clause, pool_fault
from kschedx.explain.autoscaling.report import ScaleUpReport
from kschedx.explain.diagnoses.capacity.lacks_room import (
    LacksRoom,
    about_nodes,
    lacking_nodes,
    shortage_of,
)
from kschedx.explain.diagnoses.common_steps import advise_waiting, wait_step
from kschedx.explain.evidence import Evidence
from kschedx.explain.remark import Remark, amount_fact, remark
from kschedx.explain.resources.rows import room_rows
from kschedx.fixes import checks
from kschedx.fixes.commands import describe_command, kubectl
from kschedx.fixes.edits.added_nodes import AddNode
from kschedx.fixes.edits.edit import Approach
from kschedx.fixes.edits.manual import NO_FIX, ManualStep, reading_step
from kschedx.fixes.edits.node_groups import status_command
from kschedx.rows.row import Label, Row
from kschedx.simulate.outcome import StopCode

_MIN_PODS: Final = 10
"""A smaller group is no sign of a leak, even if it fills a small node."""
_MAX_NODES: Final = 20
"""The number of nodes whose pods are counted, which keeps large clusters fast."""


class SlotHolders(Record):
    """Pods of one namespace that have an owner, a name prefix or a label in common."""

    words: str
    """What the pods have in common, such as "of Deployment web" or "named solver-*"."""
    pods: Sequence[Pod]
    total: int
    """The number of all pods on the nodes that were counted."""
    nodes: int
    """The number of nodes that were counted."""
    selector: str = ""


def slot_holders(nodes: Sequence[str], evidence: Evidence) -> SlotHolders | None:
    """Return the group that holds more than half of the nodes' slots; None if there is none."""
    nodes = nodes[:_MAX_NODES]
    pods = [view.pod for name in nodes for view in evidence.cluster.nodes[name].pods]
    movable = [pod for pod in pods if not is_one_per_node(pod)]

    def by_owner(pod: Pod) -> Iterator[str]:
        if pod.metadata.controller is not None:
            yield evidence.workload_of(pod)

    ways: tuple[tuple[str, Callable[[Pod], Iterator[str]]], ...] = (
        ("of {}", by_owner),
        ("named {}-*", _prefixes),
        ("with the label {}", _labels),
    )
    for words, keys_of in ways:
        groups: dict[tuple[str, str], list[Pod]] = {}
        for pod in movable:
            for key in keys_of(pod):
                groups.setdefault((key, pod.namespace), []).append(pod)
        most = [key for key, members in groups.items() if len(members) * 2 > len(pods)]
        if most := [key for key in most if len(groups[key]) >= _MIN_PODS]:
            best = max(most, key=lambda key: (len(key[0]), key))  # the longest says the most
            selector = best[0] if keys_of is _labels else ""
            return SlotHolders(words.format(best[0]), groups[best], len(pods), len(nodes), selector)
    return None


def _prefixes(pod: Pod) -> Iterator[str]:
    parts = pod.name.split("-")
    return ("-".join(parts[:end]) for end in range(1, len(parts)))


def _labels(pod: Pod) -> Iterator[str]:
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
        if shortage is None or shortage.resource != PODS or not shortage.common:
            return None
        node = evidence.cluster.nodes[shortage.closest]
        limit = node.allocatable.get(PODS, 0)
        return cls(PODS, limit, not has_addresses_for(limit + 1, node))

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        """Yield a remark if a node has free cpu but already runs its maximum number of pods."""
        for name, full in evidence.causes.on_nodes(TooManyPods):
            if len(evidence.causes.by_node[name]) != 1:
                continue
            node = evidence.cluster.nodes[name]
            total = node.allocatable.get(CPU, 0)
            free = total - node.requested.get(CPU, 0)
            if free > 0:
                left, in_all = show_each(CPU, free, total)
                yield remark(
                    "slots-not-usage",
                    f"{name} runs its maximum of {full.allocatable} pods, "
                    f"although {left} of its {in_all} cpu are not requested",
                    node.node,
                    pods=full.pods,
                    allocatable_pods=full.allocatable,
                    **amount_fact("free_cpu", CPU, free),
                )
                return

    def lack(self, evidence: Evidence) -> str:
        return about_nodes(evidence, "has no free pod slot", "have no free pod slot")

    def shared_reason(self, evidence: Evidence) -> str:
        return f"the nodes{evidence.scope} run their maximum number of pods"

    def resource_rows(self, evidence: Evidence) -> Iterator[Row]:
        shortage = shortage_of(evidence)
        node = evidence.cluster.nodes[shortage.closest]
        yield from room_rows(evidence)
        if held := slot_holders(shortage.nodes, evidence):
            where = "" if held.nodes == len(shortage.nodes) else f" on {held.nodes} of the nodes"
            slots = f"{len(held.pods)} of {held.total} slots{where}"
            yield Row(Label.USED_BY, f"pods {held.words} ({slots})")
        daemons = sum(is_one_per_node(pod.pod) for pod in node.pods)
        if daemons and daemons * 2 >= self.limit:
            slots = f"{daemons} of {self.limit} slots on {node.name}"
            yield Row(Label.USED_BY, f"DaemonSets and static pods ({slots})")

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        held = None if wait_step(evidence) else slot_holders(shortage_of(evidence).nodes, evidence)
        # Replicas are no leak as long as they work, unless one other workload has all these slots.
        pods = held.pods if held else ()
        owners = {evidence.workload_of(pod) for pod in pods}
        work = all(
            p.ready and workload_kind(p.metadata.controller).recreates_deleted_pods for p in pods
        )
        if held and not (work and (len(owners) > 1 or owners == {evidence.own_workload})):
            selector = ("-l", held.selector) if held.selector else ()
            yield reading_step(
                f"Check whether the pods {held.words} are all needed",
                kubectl("get", "pods", "-n", held.pods[0].namespace, *selector),
                look_for="leaked or failing pods: repair what creates them, then delete them",
            )
        if self.by_addresses:
            yield more_addresses_step(
                evidence.cluster.nodes[shortage_of(evidence).closest], evidence
            )


def more_addresses_step(node: NodeView, evidence: Evidence) -> ManualStep:
    """Return the advice for a node whose IP addresses limit its number of pods."""
    slots = min(2 * node.allocatable.get(PODS, 0), MAX_PODS_IN_DEFAULT_RANGE)
    ways = (
        way for marks, way in MORE_SLOTS.items() if any(k.startswith(marks) for k in node.labels)
    )
    step = ManualStep(
        "Use nodes with more addresses for pods, such as those of a new node pool",
        tuple(Row(Label.NOTE, way) for way in ways),
        result="each node takes more pods",
        approach=Approach.ADD_CAPACITY,
    )
    if slots <= node.allocatable.get(PODS, 0):
        return step.with_check(checks.node_pods(node.name, "pods that can go"))
    return with_new_pool(step, replace(AddNode.of(node), room=((PODS, slots),)), evidence)


OBSTACLE_STEPS: Final = {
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
_LOOK_FOR: Final = {
    Obstacle.LIMIT: "which limit is reached",
    Obstacle.QUOTA: "the cloud's error",
    Obstacle.NO_MACHINE: "the cloud's error",
    Obstacle.NOT_READY: "unready and unregistered nodes",
    Obstacle.FAULT: "the last error",
}
_KARPENTER_FAULTS: Final = {
    Why.ONCE_READY: "Repair the NodeClass of {group}, so that it is ready",
    Why.NEVER_JOINED: (
        "Check the image, user data, role and network in the NodeClass, and undo a recent change"
    ),
}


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
        if scale_up.event and scale_up.obstacle is Obstacle.LIMIT and shortage.too_small:
            return None  # the event does not show that the group at its limit has larger nodes
        return cls(shortage.resource, scale_up.autoscaler, scale_up.obstacle.value)

    def lack(self, evidence: Evidence) -> str:
        if shortage_of(evidence).too_small:
            return about_nodes(evidence, "is too small", "are too small")
        return lacking_nodes(evidence)

    def why_no_new_node(self, evidence: Evidence) -> str:
        return held_back_clause(_scale_up(evidence))

    def shared_reason(self, evidence: Evidence) -> str:
        pools = evidence.home.name(shortage_of(evidence).nodes)
        nodes = f"no node of {pools}" if pools else "no usable node"
        fault = pool_fault(_scale_up(evidence))
        return f"{nodes} has room, and {self.why_no_new_node(evidence)}{fault and f' ({fault})'}"

    def short_resource(self, evidence: Evidence) -> None:
        return None

    def needs(self, evidence: Evidence) -> Iterator[Need]:
        if self.obstacle in (Obstacle.NOT_READY, Obstacle.FAULT):
            yield Need(NeedKind.NODE, self.autoscaler, certain=False)

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        scale_up = _scale_up(evidence)
        if any(found.items for found in evidence.pool_fixes.values()):
            return
        if self.obstacle == Obstacle.LIMIT and _higher_maximum_was_tried(evidence):
            return
        confirm = describe_command(evidence.pod)
        if self.autoscaler == KARPENTER and (not scale_up.event or self.obstacle == Obstacle.FAULT):
            confirm = kubectl("describe", "nodepools,nodeclaims")
        elif scale_up.event is None or self.obstacle in (Obstacle.NOT_READY, Obstacle.FAULT):
            confirm = status_command(evidence.cluster)
        states = (view.node.readiness for view in evidence.cluster.nodes.values())
        is_young = (evidence.waited or 0) <= GIVE_UP_SECONDS
        if self.obstacle == Obstacle.NOT_READY and is_young and set(states) == {"True"}:
            wait = advise_waiting("Wait a few minutes, as all nodes are Ready")
            yield replace(wait, confirm=confirm, look_for="machines that do not register")
            return
        is_fault = self.obstacle in (Obstacle.NOT_READY, Obstacle.FAULT)
        approach = Approach.REPAIR if is_fault else Approach.ADD_CAPACITY
        step = ManualStep(
            self._action(scale_up, evidence),
            confirm=confirm,
            look_for=_LOOK_FOR[Obstacle(self.obstacle)],
            result=f"{self.autoscaler} can add a node at its next try",
            approach=approach,
            targeted=True,
        )
        if step.action == OBSTACLE_STEPS[Obstacle.FAULT].format(autoscaler=self.autoscaler):
            step = replace(step, notes=(NO_FIX,), result="", changes=False, always=True)
        if any(found.limit_hit for found in evidence.pool_fixes.values()):
            step = replace(step, why_untested="the search for a value that is enough was cut short")
        is_of_group = scale_up.event is not None and not scale_up.event.is_cluster_limit
        if self.obstacle == Obstacle.LIMIT and is_of_group and _common_group(evidence):
            like = shortage_of(evidence).closest
            step = for_unknown_maximum(step, like, evidence)
        yield for_quota(with_node_pool_remedy(step, scale_up, evidence), scale_up, evidence)

    def _action(self, scale_up: ScaleUpReport, evidence: Evidence) -> str:
        action = OBSTACLE_STEPS[Obstacle(self.obstacle)]
        group = f"a {scale_up.groups} that suits the pod"
        if scale_up.event is None and scale_up.nearest is not None:
            group = f"{scale_up.groups} {scale_up.nearest.name}"
        elif self.autoscaler != KARPENTER and (name := _common_group(evidence)):
            group = f"{scale_up.groups} {name}, or of another one that suits the pod"
        nearest = scale_up.forecast.nearest
        cause = scale_up.forecast.trouble or (nearest.reason if nearest else None)
        if cause is not None and cause.why in _KARPENTER_FAULTS:
            action = _KARPENTER_FAULTS[cause.why]
        limit = "limit" if self.autoscaler == KARPENTER else "maximum size"
        if scale_up.event is not None and scale_up.event.is_cluster_limit:
            quota = _capacity_quota(evidence)
            limit, group = ("limit", quota) if quota else ("cluster-wide limit", self.autoscaler)
        return action.format(limit=limit, group=group, autoscaler=self.autoscaler)


def _higher_maximum_was_tried(evidence: Evidence) -> bool:
    """Return whether the search for fixes has replayed the pod's node groups without maxima."""
    scale_up, waiting = _scale_up(evidence), evidence.waiting_outcome
    is_stuck = waiting is None or bool(waiting.stop and waiting.stop.code is StopCode.NO_NODE)
    is_known = scale_up.event is None and bool(scale_up.forecast.suitable_groups)
    return is_known and is_stuck and bool(evidence.pool_search and evidence.outcomes)


def _capacity_quota(evidence: Evidence) -> str:
    """Return the CapacityQuota that the autoscaler's event names, with its kind; else ""."""
    events = events_of(evidence.snapshot, evidence.pod, "NotTriggerScaleUp")
    phrases = filter(None, (event.phrase(Meaning.CLUSTER_LIMIT) for event in events))
    names = (name for phrase in phrases for name in phrase.names)
    return next((name.replace("/", " ") for name in names if name.startswith("CapacityQuota/")), "")


def _common_group(evidence: Evidence) -> str:
    """Return the pool of the nodes that lack room; empty unless labels show exactly one."""
    pool, *others = evidence.home.all_pools.containing(shortage_of(evidence).nodes)
    return pool.name if pool.is_labelled and not others else ""


def _scale_up(evidence: Evidence) -> ScaleUpReport:
    assert evidence.scale_up is not None
    return evidence.scale_up
