"""The tables of rejections, such as "3 nodes are cordoned", and of the closest node's users."""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence, Set, Sized
from functools import partial
from typing import Any, Final, NamedTuple, Self

from kschedx.base.deferred import ByClass, inherited_entry
from kschedx.base.published import Hidden, NodeNames
from kschedx.base.record import Record, replace
from kschedx.base.words import capitalized, format_count, inflect, join_few_names
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.rejections.blockers import Blocker, is_cordon, is_cordon_taint
from kschedx.diagnosis.explain.rejections.funnel import (
    FunnelStage,
    RejectionGroup,
    stage_of,
    without_nodes,
)
from kschedx.diagnosis.explain.resources.requests import resource_request
from kschedx.diagnosis.explain.resources.room import is_resized, reserving_pods
from kschedx.model.api.node import Taint
from kschedx.model.api.quantity import show, show_shortfall
from kschedx.model.cluster.names import topology_word
from kschedx.model.cluster.ownership import is_one_per_node
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.target_pools import MIN_NODES_FOR_POOLS, TargetPools
from kschedx.model.cluster.units import Unit
from kschedx.model.ecosystem.taints import CONTROL_PLANE, LEAVING, TROUBLES, is_startup_taint
from kschedx.replay.engine.causes import claims, legacy, neighbours, placement, room
from kschedx.replay.engine.causes.cause import Cause, SnapshotLacks
from kschedx.replay.engine.causes.optional import (
    DEVICE_CLAIM_CAUSE,
    DEVICES_ELSEWHERE,
    RESOURCE_NOT_OFFERED,
    SEARCH_TOO_LONG,
    TOO_FEW_DEVICES,
)
from kschedx.replay.engine.causes.room import InsufficientResource

_MAX_HOLDERS: Final = 3


class Holder(Record):
    """The amount of a resource that one workload, or several small ones, request on a node."""

    name: str
    amount: int


class ClosestNode(Record):
    """The usage of one resource on the node that is closest to fitting. Cpu is in millicores."""

    node: str
    resource: str
    allocatable: int
    free: int
    """The amount that is neither requested nor reserved for a nominated pod."""
    holders: tuple[Holder, ...]
    """The largest users of the resource. If there are many, the last entry sums up the rest."""
    unit: Hidden[Unit]

    @classmethod
    def of(cls, node: str, resource: str, evidence: Evidence) -> Self:
        """Add up the requests for the resource on the node, by workload."""
        cluster = evidence.cluster
        pod = evidence.attempt.pod
        amounts: Counter[str] = Counter()
        for other in cluster.nodes[node].pods:
            state = " (terminating)" if other.terminating else ""
            name = evidence.workload_of(other.pod)
            amounts[f"{capitalized(name)}{state}"] += other.requests.get(resource, 0)
        for other in reserving_pods(node, pod, cluster):
            name = f"reserved for pod {evidence.name(other.key)}"
            amounts[name] += other.spec_requests.get(resource, 0)
        ranked = sorted((+amounts).items(), key=lambda item: (-item[1], item[0]))
        holders = [Holder(name, amount) for name, amount in ranked]
        if len(holders) > _MAX_HOLDERS:
            rest = holders[_MAX_HOLDERS - 1 :]
            others = Holder(format_count(len(rest), "other workload"), sum(h.amount for h in rest))
            holders = [*holders[: _MAX_HOLDERS - 1], others]
        allocatable = cluster.nodes[node].allocatable.get(resource, 0)
        free = max(0, allocatable - amounts.total())
        return cls(node, resource, allocatable, free, tuple(holders), evidence.unit(resource))


def describe_shortfalls(blockers: Iterable[Blocker], evidence: Evidence) -> Iterator[str]:
    """Yield one line for each resource that the pod lacks, such as "n1 is short of cpu by 500m"."""
    for cause in evidence.causes.all(TOO_FEW_DEVICES.if_loaded)[:1]:
        yield f"the pod claims {cause.describe_requests()}"
    for blocker in blockers:
        if blocker.cause.code != InsufficientResource.code or not blocker.short_by:
            continue
        facts = blocker.cause.facts
        node = blocker.nearest
        resource = facts["resource"]
        request = resource_request(evidence.attempt.pod, resource)
        missing = show_shortfall(resource, blocker.short_by, facts["allocatable"])
        parts = [f"{node} is short of {resource} by {missing}"]
        if not request.plain:
            parts.append(f"the request is {request.sum()}")
        if holders := _describe_holders(node, resource, evidence):
            parts.append(f"in use: {holders}")
        yield "; ".join(parts)


def _describe_holders(node: str, resource: str, evidence: Evidence) -> str:
    """List who uses a resource on the node, such as "2500m DaemonSet log-agent + 500m web-7"."""
    cluster = evidence.cluster
    pod = evidence.attempt.pod
    workloads: dict[str, list[PodView]] = {}
    for other in cluster.nodes[node].pods:
        if other.requests.get(resource, 0):
            workloads.setdefault(evidence.workload_of(other.pod), []).append(other)
    held = [
        (sum(other.requests[resource] for other in pods), _name(workload, pods, evidence))
        for workload, pods in workloads.items()
    ]
    held += [
        (other.spec_requests[resource], f"reserved for {evidence.name(other.key)}")
        for other in reserving_pods(node, pod, cluster)
        if other.spec_requests.get(resource, 0)
    ]
    held.sort(key=lambda item: (-item[0], item[1]))
    if len(held) > _MAX_HOLDERS + 1:
        rest = held[_MAX_HOLDERS:]
        held[_MAX_HOLDERS:] = [(sum(amount for amount, _ in rest), f"in {len(rest)} more")]
    return " + ".join(f"{show(resource, amount)} {name}" for amount, name in held)


def _name(workload: str, pods: list[PodView], evidence: Evidence) -> str:
    """Return a name for a workload's pods on one node, such as "web-7 (terminating)".

    A single pod goes by its own name, unless it is of the one-per-node kind, as in a DaemonSet.
    Otherwise the workload's name is used. A note marks terminating pods and pending resizes.
    """
    alone = len(pods) == 1 and not is_one_per_node(pods[0].pod)
    name = evidence.name(pods[0].key) if alone else workload
    states = []
    if any(pod.terminating for pod in pods):
        states.append("terminating")
    if any(is_resized(pod.pod) for pod in pods):
        states.append("resized, not yet applied")
    return f"{name} ({', '.join(states)})" if states else name


class FunnelRow(Record):
    """Nodes that reject the pod for one reason. Each node is in one row only."""

    code: str
    """The machine-readable code of the reason why these nodes reject the pod."""
    message: str
    """What is wrong with the nodes, such as "are cordoned" in "3 nodes are cordoned"."""
    permanent: bool
    """Whether the pod can never use these nodes, whatever their state and their other pods."""
    nodes: NodeNames
    pools: tuple[str, ...] = ()
    """The pools of these nodes, the one with the most of them first."""
    is_foreign: bool = False
    """Whether the row sums up the pools that the pod is not meant for."""
    where: Hidden[str] = ""
    """The nodes in the terms of a large cluster, such as "pool general"; empty in a small one."""


def funnel_rows(evidence: Evidence) -> tuple[FunnelRow, ...]:
    """Return one table row for each group of nodes. Groups that would read the same share a row.

    All pools that the pod is not meant for share the last row.
    """
    funnel = evidence.funnel
    foreign = funnel.foreign.difference(funnel.remaining_nodes) if funnel.groups else frozenset()
    rows = [
        FunnelRow(group.cause.code, words, group.stage.permanent, group.nodes)
        for group, words in phrased_groups(without_nodes(funnel.groups, foreign), evidence)
    ]
    if foreign:
        rows.append(_foreign_row(foreign, evidence))
    return tuple(_with_pools(row, evidence.target_pools) for row in rows)


def _foreign_row(foreign: Set[str], evidence: Evidence) -> FunnelRow:
    access = evidence.target_pools.access
    nodes = tuple(name for name in evidence.cluster.nodes if name in foreign)
    code = placement.NodeAffinityMismatch.code
    words = _have("labels or taints that rule it out")
    if foreign.isdisjoint(access.selected):
        words = _LACK_LABELS
    elif foreign.isdisjoint(access.tolerated):
        code = placement.UntoleratedTaint.code
        words = _have("taints that it does not tolerate")
    return FunnelRow(code, words.about(nodes), permanent=True, nodes=nodes, is_foreign=True)


def _with_pools(row: FunnelRow, target_pools: TargetPools) -> FunnelRow:
    pools = target_pools.all_pools.containing(row.nodes)
    row = replace(row, pools=tuple(pool.name for pool in pools))
    if len(target_pools.cluster.nodes) < MIN_NODES_FOR_POOLS:
        return row
    if row.is_foreign and pools[1:]:
        return replace(
            row, where=f"{len(pools)} other pools" if len(pools) < len(row.nodes) else "other nodes"
        )
    if len(row.nodes) > len(pools) and (target_pools.prefers_pool_names or row.is_foreign):
        where = f"pool {pools[0].name}" if len(pools) == 1 else f"{len(pools)} pools"
        return replace(row, where=target_pools.describe_nodes(row.nodes) or where)
    return replace(row, where=join_few_names(row.nodes))


_SINGULAR: Final = {"are": "is", "have": "has", "do": "does", "lack": "lacks"}
"""The singular of each verb that begins a phrase such as "are cordoned", if it differs."""


class Predicate(NamedTuple):
    """What is wrong with some nodes, as the words that follow their names."""

    verb: str
    """The first word, in the plural."""
    rest: str
    has_colon: bool = False
    """Whether `rest` has a colon, and so cannot follow the one in a headline."""

    def about(self, nodes: Sized) -> str:
        """Return the words in the form that agrees with the number of nodes."""
        return f"{inflect(len(nodes), _SINGULAR.get(self.verb, self.verb), self.verb)} {self.rest}"


_are: Final = partial(Predicate, "are")
_have: Final = partial(Predicate, "have")
_lack: Final = partial(Predicate, "lack")
_do: Final = partial(Predicate, "do")
_cannot: Final = partial(Predicate, "cannot")

_LACK_LABELS: Final = _do("not have the labels that it requires")


def describe_rejection(group: RejectionGroup, evidence: Evidence) -> str:
    """Return why the group's nodes reject the pod, such as "are cordoned" or "is cordoned"."""
    return predicate(group, evidence).about(group.nodes)


def predicate(group: RejectionGroup, evidence: Evidence) -> Predicate:
    """Return why the group's nodes reject the pod, for any number of nodes."""
    if group.stage is FunnelStage.RESERVED:
        return _are("in the control plane and cordoned")
    describe = inherited_entry(type(group.cause), _PHRASES)
    return describe(group.cause, group, evidence)


def phrased_groups(
    groups: Iterable[RejectionGroup], evidence: Evidence
) -> list[tuple[RejectionGroup, str]]:
    """Return the nodes by what is wrong with them, each group with words such as "are cordoned".

    The Nodes rows and the table of all nodes both use this, so they count alike. Unavailable nodes
    that have another main cause get a group of their own, as `Funnel.left` does not count them.
    """
    alike: dict[tuple[FunnelStage, str, tuple[Predicate, ...]], dict[str, Cause]] = {}
    for group in groups:
        unavailable = evidence.funnel.unavailable if group.stage > FunnelStage.STATE else ()
        main = predicate(group, evidence)
        if group.causes.keys().isdisjoint(unavailable):
            alike.setdefault((group.stage, group.cause.code, (main,)), {}).update(group.causes)
            continue
        for node, cause in group.causes.items():
            facts = (_unavailability(node, evidence), main) if node in unavailable else (main,)
            alike.setdefault((group.stage, cause.code, facts), {})[node] = cause
    return [
        (RejectionGroup(stage, causes), ", and also ".join(each.about(causes) for each in facts))
        for (stage, _, facts), causes in alike.items()
    ]


def _unavailability(node: str, evidence: Evidence) -> Predicate:
    causes = (each for each in evidence.causes.by_node[node] if stage_of(each) is FunnelStage.STATE)
    return predicate(
        RejectionGroup(FunnelStage.STATE, {node: min(causes, key=is_cordon)}), evidence
    )


_SEVERAL_CAUSES: Final = {
    FunnelStage.VOLUMES: "cannot reach its volumes",
    FunnelStage.TAINTS: "have taints that it does not tolerate",
    FunnelStage.STATE: "are unavailable",
    FunnelStage.CAPACITY: "are too full",
}
"""What is wrong with nodes that have different causes of one category."""


def describe_obstacle(groups: Sequence[RejectionGroup], evidence: Evidence) -> str:
    """Return in a few words why the nodes reject the pod, such as "is cordoned", for a headline."""
    if groups[1:] and len({group.stage for group in groups}) == 1:
        return _SEVERAL_CAUSES.get(groups[0].stage, "")
    if len(groups) != 1 or groups[0].stage is FunnelStage.UNKNOWN:
        return ""
    group = groups[0]
    cause = groups[0].cause
    has = inflect(len(group.nodes), "has", "have")
    if (
        isinstance(cause, neighbours.PodToBeApartFrom)
        and topology_word(cause.topology_key) == "node"
    ):
        return f"{has} a pod that its anti-affinity avoids"
    if group.stage is FunnelStage.TAINTS and getattr(cause, "key", "") not in CONTROL_PLANE:
        return f"{has} a taint that it does not tolerate"
    if isinstance(cause, placement.NodeAffinityMismatch):
        return _LACK_LABELS.about(group.nodes)
    found = predicate(group, evidence)
    return "" if found.has_colon else found.about(group.nodes)


def cordoned_among(nodes: Iterable[str], evidence: Evidence) -> list[str]:
    """Return those of the nodes that are cordoned, and whose labels and taints suit the pod."""

    def suits(name: str) -> bool:
        causes = [
            each for each in evidence.causes.by_node.get(name, ()) if not is_cordon_taint(each)
        ]
        return not any(isinstance(each, _UNSUITABLE) for each in causes)

    views = evidence.cluster.nodes
    return sorted(name for name in nodes if views[name].node.spec.unschedulable and suits(name))


_UNSUITABLE: Final = (placement.UntoleratedTaint, placement.NodeAffinityMismatch)


def cordon_clause(nodes: Iterable[str], evidence: Evidence) -> str:
    """Return words such as "n1 and n2 are cordoned"; empty if no such node would suit the pod."""
    names = cordoned_among(nodes, evidence)
    return f"{join_few_names(names)} {inflect(len(names), 'is', 'are')} cordoned" if names else ""


def name_or_count(nodes: Sequence[str]) -> str:
    """Return the name of a single node, or else words such as "3 nodes"."""
    return inflect(len(nodes), nodes[0], f"{len(nodes)} nodes")


def shortfall(group: RejectionGroup, evidence: Evidence) -> str:
    """Return words such as " (at most 500m of the 2000m needed)"; empty unless room is short."""
    if not group.lacks_amount:
        return ""
    causes = [each for each in group.causes.values() if isinstance(each, InsufficientResource)]
    unit = evidence.unit(causes[0].resource)
    requested = causes[0].requested
    most = max(each.allocatable for each in causes)
    when = ""
    if requested <= most:
        most = max(0, *(each.allocatable - each.used for each in causes))
        nodes = evidence.before.nodes if evidence.before else {}
        now = [max(0, nodes[n].free(causes[0].resource)) for n in group.nodes if n in nodes]
        if max(now, default=most) != most:
            when = "after the change, "
    at_most = "at most " if causes[1:] and most else ""
    needed = unit.number(requested, needed=True)
    return f" ({when}{at_most}{unit.number(most)} of the {needed} needed)"


def describe_requirement(requirement: placement.FailedRequirement) -> str:
    """Return a rule for a node label as people write it, such as "disk=ssd" or "cores > 8"."""
    is_in = requirement.operator == "In"
    if requirement.operator == "Exists" or (is_in and requirement.values == ("",)):
        return requirement.key
    if is_in and requirement.values:
        values = [value or '""' for value in requirement.values]
        return f"{requirement.key}={join_few_names(values, 'or')}"
    return requirement.describe_requirement()


def _taint(
    cause: placement.UntoleratedTaint, group: RejectionGroup, evidence: Evidence
) -> Predicate:
    if is_cordon_taint(cause):
        return _are("cordoned")
    if cause.key in TROUBLES:
        return _are(TROUBLES[cause.key].words)
    if cause.key in LEAVING:
        return _are("about to be removed")
    if cause.key in CONTROL_PLANE:
        return _have("the control-plane taint")
    if is_startup_taint(cause.key):
        return _have(f"the startup taint {cause.key}")
    if any(
        other is not cause and other.subject() != cause.subject() for other in group.causes.values()
    ):
        return _have(f"a taint with the key {cause.key}")
    return _have(f"the taint {Taint(cause.key, cause.value, cause.effect)}", has_colon=True)


def _labels(
    cause: placement.NodeAffinityMismatch, group: RejectionGroup, evidence: Evidence
) -> Predicate:
    if not cause.failed:
        return _do("not match its node affinity")
    first = cause.failed[0]
    if first.operator == "DoesNotExist":
        return _have(f"the label {first.key}, which the pod avoids")
    if first.operator == "NotIn":
        return _have(f"{first.key}={join_few_names(first.values, 'or')}, which the pod avoids")
    if first.operator not in ("In", "Exists"):
        return _do(f"not meet its rule {describe_requirement(first)}")
    found = {evidence.cluster.nodes[node].labels.get(first.key) for node in group.nodes}
    if len(found) == 1 and first.found and all(first.values):
        needed = join_few_names(first.values, "or")
        return _have(f"{first.key}={first.found} instead of {needed}")
    return _lack(f"the label {describe_requirement(first)}")


def _in_domain(topology_key: str, pod: str) -> Predicate:
    """Say where nodes are relative to a pod, as in "are in a zone with web-1"."""
    word = topology_word(topology_key)
    return _have(pod) if word == "node" else _are(f"in a {word} with {pod}")


def _domains(topology_key: str) -> str:
    """Return what people call the domains of a topology key, such as "zones"."""
    word = topology_word(topology_key)
    return word if word == topology_key else f"{word}s"


def _avoided(
    cause: neighbours.PodToBeApartFrom, group: RejectionGroup, evidence: Evidence
) -> Predicate:
    keys = {each.pod for each in group.causes.values() if isinstance(each, type(cause))}
    views = filter(None, map(evidence.cluster.find, keys))
    owners = {evidence.workload_of(view.pod): view.pod.metadata.controller for view in views}
    pod = "a pod that"
    if len(owners) == 1:
        name, controller = owners.popitem()
        pod = f"a pod of {name}, which" if controller else f"{name}, which"
    return _in_domain(cause.topology_key, f"{pod} its anti-affinity avoids")


def _resource(
    cause: room.InsufficientResource, group: RejectionGroup, evidence: Evidence
) -> Predicate:
    unit = evidence.unit(cause.resource)
    if group.stage is FunnelStage.HARDWARE:
        return _have(f"no {cause.resource}")
    causes = (each for each in group.causes.values() if isinstance(each, room.InsufficientResource))
    free = "" if all(each.requested > each.allocatable for each in causes) else " free"
    return _have(f"too {'few' if unit.is_gpu else 'little'}{free} {unit.noun}")


def _other(cause: Cause, group: RejectionGroup, evidence: Evidence) -> Predicate:
    why = cause.describe_lack() if isinstance(cause, SnapshotLacks) else cause.subject()
    if group.stage is FunnelStage.UNKNOWN:
        return Predicate("could", f"not be checked: {why}", has_colon=True)
    return _cannot(f"take it: {why}", has_colon=True)


def _reach(cause: claims.ClaimCause, group: RejectionGroup, evidence: Evidence) -> Predicate:
    return _cannot(f"reach the volume of claim {evidence.name(cause.claim)}")


def _storage(
    cause: claims.StorageExhausted, group: RejectionGroup, evidence: Evidence
) -> Predicate:
    published = any(getattr(each, "capacities", 0) for each in group.causes.values())
    amount = "too little free" if published else "no published"
    return _have(f"{amount} storage of class {cause.storage_class}")


_PHRASES: Final[ByClass[Callable[[Any, RejectionGroup, Evidence], Predicate]]] = {
    # Labels, taints and the state of nodes
    placement.NodesNotSatisfying: lambda *_: _are("excluded, as it is tied to another node"),
    placement.NodeAffinityMismatch: _labels,
    placement.EnforcedAffinityMismatch: lambda *_: _do("not match the scheduler's addedAffinity"),
    placement.FeatureNotDeclared: lambda cause, *_: _lack(
        f"the kubelet feature {join_few_names(cause.features)}"
    ),
    placement.UntoleratedTaint: _taint,
    placement.NodeCordoned: lambda *_: _are("cordoned"),
    # Volumes
    claims.VolumeOutOfReach: _reach,
    claims.VolumeInOtherZone: _reach,
    claims.NoVolumeToBind: lambda cause, _, evidence: _have(
        f"no volume for claim {evidence.name(cause.claim)}"
    ),
    claims.ProvisionedElsewhere: lambda cause, _, evidence: _are(
        f"not the node chosen for claim {evidence.name(cause.claim)}"
    ),
    claims.TopologyNotAllowed: lambda cause, *_: _are(
        f"outside the allowedTopologies of class {cause.storage_class}"
    ),
    claims.StorageExhausted: _storage,
    room.VolumeLimitReached: lambda cause, *_: _are(f"at the volume limit of {cause.driver}"),
    room.DriverNotInstalled: lambda cause, *_: _lack(f"the driver {join_few_names(cause.drivers)}"),
    room.ClaimInUse: lambda cause, _, evidence: _cannot(
        f"get claim {evidence.name(cause.claim)}, which another pod uses"
    ),
    room.DiskInUse: lambda cause, *_: _have(f"{cause.disk} in use"),
    # Other pods
    neighbours.SpreadLabelMissing: lambda cause, *_: _lack(
        f"the label {cause.topology_key} for its spread rule"
    ),
    neighbours.AffinityLabelMissing: lambda cause, *_: _lack(
        f"the label {cause.topology_key} for its pod affinity"
    ),
    neighbours.NoPodToBeNear: lambda cause, *_: _in_domain(
        cause.topology_key, "no pod that its affinity requires"
    ),
    neighbours.PodToBeApartFrom: _avoided,
    neighbours.RepelledByPod: lambda cause, *_: _in_domain(
        cause.topology_key, "a pod whose anti-affinity repels it"
    ),
    neighbours.SkewTooLarge: lambda cause, *_: Predicate(
        "would", f"make the spread over {_domains(cause.topology_key)} too uneven"
    ),
    room.HostPortTaken: lambda cause, *_: _have(f"host port {cause.port} in use"),
    # kube-scheduler 1.11
    legacy.UnhealthyNode: lambda cause, *_: _have(
        f"the condition {cause.condition}={cause.status}"
    ),
    legacy.LabelNotAsInPolicy: lambda cause, *_: Predicate(
        "lack" if cause.required else "have", f"the label {cause.label}, against the policy"
    ),
    legacy.ServiceElsewhere: lambda cause, *_: _lack(
        f"{join_few_names(['='.join(label) for label in cause.labels])}, "
        "which its Service is tied to"
    ),
    # Devices
    TOO_FEW_DEVICES: lambda _, group, __: _have(
        "no suitable devices" if group.stage is FunnelStage.HARDWARE else "too few free devices"
    ),
    SEARCH_TOO_LONG: lambda *_: _have("devices that take too long to search"),
    DEVICES_ELSEWHERE: lambda cause, _, evidence: _cannot(
        f"reach the devices of claim {evidence.name(cause.claim)}"
        + (f", shared with {evidence.name(cause.pods[0])}" if cause.pods else "")
    ),
    DEVICE_CLAIM_CAUSE: lambda cause, _, evidence: _cannot(
        f"use claim {evidence.name(cause.claim)}"
    ),
    RESOURCE_NOT_OFFERED: lambda cause, *_: _do(f"not offer {cause.resource}"),
    # Capacity
    room.InsufficientResource: _resource,
    room.TooManyPods: lambda *_: _have("no free pod slot"),
    Cause: _other,
}
"""For each type of cause, the function that says what is wrong with the nodes."""
