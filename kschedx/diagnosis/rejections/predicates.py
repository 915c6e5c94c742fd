"""Puts into words why nodes reject a pod, such as "3 nodes are cordoned".

The input is the "funnel" from `funnel.py`, which groups the nodes by their main reason to reject
the pod. Each type of cause has a `Predicate`: words such as "are cordoned" that follow the nodes'
names, in which "it" is the pod.
"""

from collections.abc import Callable, Iterable, Sequence, Set, Sized
from functools import partial
from typing import Any, Final, NamedTuple

from kschedx.base.deferred import ByClass, inherited_entry
from kschedx.base.words import inflect, join_few_names
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.rejections.blockers import is_cordon, is_cordon_taint
from kschedx.diagnosis.rejections.funnel import FunnelStage, RejectionGroup, stage_of
from kschedx.model.api.node import Taint
from kschedx.model.cluster.wording.names import topology_word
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

_SINGULAR: Final = frozendict() | {"are": "is", "have": "has", "do": "does", "lack": "lacks"}
"""The singular of each verb that begins a phrase such as "are cordoned", if it differs."""


class Predicate(NamedTuple):
    """What is wrong with some nodes, as the words that follow their names."""

    verb: str
    """The first word, in the plural."""
    rest: str
    """The words after the verb."""
    has_colon: bool = False
    """Whether `rest` has a colon. An answer's first sentence has one already, and avoids these."""

    def text_for(self, nodes: Sized) -> str:
        """Return the words in the form that agrees with the number of nodes."""
        return f"{inflect(len(nodes), _SINGULAR.get(self.verb, self.verb), self.verb)} {self.rest}"


# Shorthands: `_are("cordoned")` is the predicate "are cordoned".
_are: Final = partial(Predicate, "are")
_have: Final = partial(Predicate, "have")
_lack: Final = partial(Predicate, "lack")
_do: Final = partial(Predicate, "do")
_cannot: Final = partial(Predicate, "cannot")

_LACK_LABELS: Final = _do("not have the labels that it requires")


def describe_rejection(group: RejectionGroup, evidence: Evidence) -> str:
    """Return why the group's nodes reject the pod, such as "are cordoned" or "is cordoned"."""
    return predicate_for(group, evidence).text_for(group.nodes)


def predicate_for(group: RejectionGroup, evidence: Evidence) -> Predicate:
    """Return why the group's nodes reject the pod, for any number of nodes."""
    if group.stage is FunnelStage.RESERVED:
        return _are("in the control plane and cordoned")
    describe = inherited_entry(type(group.cause), _PHRASES)
    return describe(group.cause, group, evidence)


def predicate_for_other_pools(nodes: Set[str], evidence: Evidence) -> tuple[str, Predicate]:
    """Return the code and the words for nodes of the pools that the pod is not meant for."""
    access = evidence.target_pools.node_access
    if nodes.isdisjoint(access.selected):
        return placement.NodeAffinityMismatch.code, _LACK_LABELS
    if nodes.isdisjoint(access.tolerated):
        return placement.UntoleratedTaint.code, _have("taints that it does not tolerate")
    return placement.NodeAffinityMismatch.code, _have("labels or taints that rule it out")


def phrased_groups(
    groups: Iterable[RejectionGroup], evidence: Evidence
) -> list[tuple[RejectionGroup, str]]:
    """Regroup the nodes by the words for their problem, and return each group with these words.

    The short answer and the table of all nodes both use this, so their numbers agree. Unavailable
    nodes with another main cause get a group of their own: "are cordoned, and also have ...".
    """
    causes_by_wording: dict[tuple[FunnelStage, str, tuple[Predicate, ...]], dict[str, Cause]] = {}
    for group in groups:
        # The stages after STATE are about other pods or capacity, or were not checked.
        unavailable = (
            evidence.funnel.ignored_unavailable_nodes if group.stage > FunnelStage.STATE else ()
        )
        main = predicate_for(group, evidence)
        if group.causes.keys().isdisjoint(unavailable):
            key = group.stage, group.cause.code, (main,)
            causes_by_wording.setdefault(key, {}).update(group.causes)
            continue
        for node, cause in group.causes.items():
            problems = (
                (_describe_unavailability(node, evidence), main) if node in unavailable else (main,)
            )
            causes_by_wording.setdefault((group.stage, cause.code, problems), {})[node] = cause

    phrased = []
    for (stage, _, predicates), causes in causes_by_wording.items():
        text = ", and also ".join(problem.text_for(causes) for problem in predicates)
        phrased.append((RejectionGroup(stage, causes), text))
    return phrased


def _describe_unavailability(node: str, evidence: Evidence) -> Predicate:
    """Say why a node is unavailable. A health problem takes precedence over a cordon."""
    causes = evidence.causes.by_node[node]
    state_causes = (cause for cause in causes if stage_of(cause) is FunnelStage.STATE)
    main = min(state_causes, key=is_cordon)
    return predicate_for(RejectionGroup(FunnelStage.STATE, {node: main}), evidence)


_PHRASE_FOR_MIXED_CAUSES: Final = frozendict() | {
    FunnelStage.VOLUMES: "cannot reach its volumes",
    FunnelStage.TAINTS: "have taints that it does not tolerate",
    FunnelStage.STATE: "are unavailable",
    FunnelStage.CAPACITY: "are too full",
}
"""What is wrong with nodes that have different causes of one category."""


def describe_obstacle(groups: Sequence[RejectionGroup], evidence: Evidence) -> str:
    """Return a few words on why the nodes reject the pod, for the first sentence of an answer.

    An example is "is cordoned". The result is empty if no short phrase covers all the groups.
    """
    if len(groups) > 1 and len({group.stage for group in groups}) == 1:
        return _PHRASE_FOR_MIXED_CAUSES.get(groups[0].stage, "")
    if len(groups) != 1 or groups[0].stage is FunnelStage.UNKNOWN:
        return ""
    group = groups[0]
    cause = group.cause
    has = inflect(len(group.nodes), "has", "have")
    # These causes get a shorter phrase than in the table, without the pod, taint or label.
    if (
        isinstance(cause, neighbours.PodAntiAffinityConflict)
        and topology_word(cause.topology_key) == "node"
    ):
        return f"{has} a pod that its anti-affinity avoids"
    if group.stage is FunnelStage.TAINTS and getattr(cause, "key", "") not in CONTROL_PLANE:
        return f"{has} a taint that it does not tolerate"
    if isinstance(cause, placement.NodeAffinityMismatch):
        return _LACK_LABELS.text_for(group.nodes)
    problem = predicate_for(group, evidence)
    return "" if problem.has_colon else problem.text_for(group.nodes)


def cordoned_among(nodes: Iterable[str], evidence: Evidence) -> list[str]:
    """Return those of the nodes that are cordoned, and whose labels and taints suit the pod."""

    def suits(name: str) -> bool:
        causes = evidence.causes.by_node.get(name, ())
        other_causes = [cause for cause in causes if not is_cordon_taint(cause)]
        return not any(isinstance(cause, _LABEL_AND_TAINT_CAUSES) for cause in other_causes)

    views = evidence.cluster.nodes
    return sorted(name for name in nodes if views[name].node.spec.unschedulable and suits(name))


_LABEL_AND_TAINT_CAUSES: Final = (placement.UntoleratedTaint, placement.NodeAffinityMismatch)


def cordon_clause(nodes: Iterable[str], evidence: Evidence) -> str:
    """Return words such as "n1 and n2 are cordoned"; empty if no cordoned node suits the pod."""
    names = cordoned_among(nodes, evidence)
    return f"{join_few_names(names)} {inflect(len(names), 'is', 'are')} cordoned" if names else ""


def name_or_count(nodes: Sequence[str]) -> str:
    """Return the name of a single node, or else words such as "3 nodes"."""
    return inflect(len(nodes), nodes[0], f"{len(nodes)} nodes")


def describe_free_and_needed(group: RejectionGroup, evidence: Evidence) -> str:
    """Return words such as " (at most 500m of the 2000m needed)"; empty unless room is short.

    The first amount is the most that a node has free, or its whole size if all are too small.
    """
    if not group.lacks_amount:
        return ""
    causes = [cause for cause in group.causes.values() if isinstance(cause, InsufficientResource)]
    resource = causes[0].resource
    requested = causes[0].requested
    unit = evidence.display_unit(resource)
    most = max(cause.allocatable for cause in causes)
    when = ""
    if requested <= most:
        most = max(0, *(cause.allocatable - cause.used for cause in causes))
        # After a simulated change, say so if the amount differs from what the cluster has today.
        nodes_today = evidence.cluster_before.nodes if evidence.cluster_before else {}
        free_today = [
            max(0, nodes_today[name].free(resource)) for name in group.nodes if name in nodes_today
        ]
        if max(free_today, default=most) != most:
            when = "after the change, "
    at_most = "at most " if len(causes) > 1 and most else ""
    needed = unit.format_number(requested, needed=True)
    return f" ({when}{at_most}{unit.format_number(most)} of the {needed} needed)"


def describe_requirement(requirement: placement.FailedRequirement) -> str:
    """Return a rule for a node label as people write it, such as "disk=ssd" or "cores > 8"."""
    is_in = requirement.operator == "In"
    if requirement.operator == "Exists" or (is_in and requirement.values == ("",)):
        return requirement.key
    if is_in and requirement.values:
        values = [value or '""' for value in requirement.values]
        return f"{requirement.key}={join_few_names(values, 'or')}"
    return requirement.describe_requirement()


def _describe_taint(
    cause: placement.UntoleratedTaint, group: RejectionGroup, evidence: Evidence
) -> Predicate:
    if is_cordon_taint(cause):
        return _are("cordoned")
    if cause.key in TROUBLES:
        return _are(TROUBLES[cause.key].description)
    if cause.key in LEAVING:
        return _are("about to be removed")
    if cause.key in CONTROL_PLANE:
        return _have("the control-plane taint")
    if is_startup_taint(cause.key):
        return _have(f"the startup taint {cause.key}")
    values_differ = any(
        other is not cause and other.short_label() != cause.short_label()
        for other in group.causes.values()
    )
    if values_differ:  # the funnel merges many taints with one key into one group
        return _have(f"a taint with the key {cause.key}")
    return _have(f"the taint {Taint(cause.key, cause.value, cause.effect)}", has_colon=True)


def _describe_labels(
    cause: placement.NodeAffinityMismatch, group: RejectionGroup, evidence: Evidence
) -> Predicate:
    """Describe the first rule of the pod's node selector or affinity that the nodes fail."""
    if not cause.failed:
        return _do("not match its node affinity")
    rule = cause.failed[0]
    if rule.operator == "DoesNotExist":
        return _have(f"the label {rule.key}, which the pod avoids")
    if rule.operator == "NotIn":
        return _have(f"{rule.key}={join_few_names(rule.values, 'or')}, which the pod avoids")
    if rule.operator not in ("In", "Exists"):
        return _do(f"not meet its rule {describe_requirement(rule)}")
    node_values = {evidence.cluster.nodes[node].labels.get(rule.key) for node in group.nodes}
    # `found` is the first node's own value of the label.
    if len(node_values) == 1 and rule.found and all(rule.values):
        needed = join_few_names(rule.values, "or")
        return _have(f"{rule.key}={rule.found} instead of {needed}")
    return _lack(f"the label {describe_requirement(rule)}")


def _in_domain(topology_key: str, pod: str) -> Predicate:
    """Say where nodes are relative to a pod, as in "are in a zone with web-1"."""
    word = topology_word(topology_key)
    if word == "node":
        return _have(pod)
    noun = f"{word} domain" if word == topology_key else word
    return _are(f"in a {noun} with {pod}")


def _plural_of_domain(topology_key: str) -> str:
    """Return what people call the domains of a topology key, such as "zones"."""
    word = topology_word(topology_key)
    return word if word == topology_key else f"{word}s"


def _describe_avoided_pods(
    cause: neighbours.PodAntiAffinityConflict, group: RejectionGroup, evidence: Evidence
) -> Predicate:
    """Describe the pods that the anti-affinity avoids, by name if they share one workload."""
    pod_keys = {other.pod for other in group.causes.values() if isinstance(other, type(cause))}
    views = filter(None, map(evidence.cluster.find_pod, pod_keys))
    controller_by_workload = {
        evidence.workload_of(view.pod): view.pod.metadata.controller for view in views
    }
    if len(controller_by_workload) != 1:
        return _in_domain(cause.topology_key, "a pod that its anti-affinity avoids")
    workload, controller = controller_by_workload.popitem()
    avoided = f"a pod of {workload}" if controller else workload
    return _in_domain(cause.topology_key, f"{avoided}, which its anti-affinity avoids")


def _describe_resource(
    cause: room.InsufficientResource, group: RejectionGroup, evidence: Evidence
) -> Predicate:
    unit = evidence.display_unit(cause.resource)
    if group.stage is FunnelStage.HARDWARE:
        return _have(f"no {cause.resource}")
    causes = (other for other in group.causes.values() if isinstance(other, InsufficientResource))
    are_all_too_small = all(other.requested > other.allocatable for other in causes)
    free = "" if are_all_too_small else " free"
    return _have(f"too {'few' if unit.is_gpu else 'little'}{free} {unit.noun}")


def _describe_other_cause(cause: Cause, group: RejectionGroup, evidence: Evidence) -> Predicate:
    """Describe a cause that has no phrase of its own, with the cause's short label."""
    reason = cause.describe_lack() if isinstance(cause, SnapshotLacks) else cause.short_label()
    if group.stage is FunnelStage.UNKNOWN:
        return Predicate("could", f"not be checked: {reason}", has_colon=True)
    return _cannot(f"take it: {reason}", has_colon=True)


def _describe_unreachable_volume(
    cause: claims.ClaimCause, group: RejectionGroup, evidence: Evidence
) -> Predicate:
    return _cannot(f"reach the volume of claim {evidence.relative_name(cause.claim)}")


def _describe_storage(
    cause: claims.StorageExhausted, group: RejectionGroup, evidence: Evidence
) -> Predicate:
    # A CSI driver publishes its free storage in CSIStorageCapacity objects.
    has_capacities = any(getattr(other, "capacities", 0) for other in group.causes.values())
    amount = "too little free" if has_capacities else "no published"
    return _have(f"{amount} storage of class {cause.storage_class}")


_PHRASES: Final[ByClass[Callable[[Any, RejectionGroup, Evidence], Predicate]]] = frozendict() | {
    # Labels, taints and the state of nodes
    placement.ExcludedByPreFilter: lambda *_: _are("excluded, as it is tied to another node"),
    placement.NodeAffinityMismatch: _describe_labels,
    placement.EnforcedAffinityMismatch: lambda *_: _do("not match the scheduler's addedAffinity"),
    placement.FeatureNotDeclared: lambda cause, *_: _lack(
        f"the kubelet feature {join_few_names(cause.features)}"
    ),
    placement.UntoleratedTaint: _describe_taint,
    placement.NodeCordoned: lambda *_: _are("cordoned"),
    # Volumes
    claims.VolumeOutOfReach: _describe_unreachable_volume,
    claims.VolumeInOtherZone: _describe_unreachable_volume,
    claims.NoVolumeToBind: lambda cause, _, evidence: _have(
        f"no volume for claim {evidence.relative_name(cause.claim)}"
    ),
    claims.ProvisionedElsewhere: lambda cause, _, evidence: _are(
        f"not the node chosen for claim {evidence.relative_name(cause.claim)}"
    ),
    claims.TopologyNotAllowed: lambda cause, *_: _are(
        f"outside the allowedTopologies of class {cause.storage_class}"
    ),
    claims.StorageExhausted: _describe_storage,
    room.VolumeLimitReached: lambda cause, *_: _are(f"at the volume limit of {cause.driver}"),
    room.DriverNotInstalled: lambda cause, *_: _lack(f"the driver {join_few_names(cause.drivers)}"),
    room.ClaimInUse: lambda cause, _, evidence: _cannot(
        f"get claim {evidence.relative_name(cause.claim)}, which another pod uses"
    ),
    room.DiskInUse: lambda cause, *_: _have(f"{cause.disk} in use"),
    # Other pods
    neighbours.SpreadLabelMissing: lambda cause, *_: _lack(
        f"the label {cause.topology_key} for its spread rule"
    ),
    neighbours.AffinityLabelMissing: lambda cause, *_: _lack(
        f"the label {cause.topology_key} for its pod affinity"
    ),
    neighbours.PodAffinityNotMet: lambda cause, *_: _in_domain(
        cause.topology_key, "no pod that its affinity requires"
    ),
    neighbours.PodAntiAffinityConflict: _describe_avoided_pods,
    neighbours.RepelledByPod: lambda cause, *_: _in_domain(
        cause.topology_key, "a pod whose anti-affinity repels it"
    ),
    neighbours.SkewTooLarge: lambda cause, *_: Predicate(
        "would", f"make the spread over {_plural_of_domain(cause.topology_key)} too uneven"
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
        f"reach the devices of claim {evidence.relative_name(cause.claim)}"
        + (f", shared with {evidence.relative_name(cause.pods[0])}" if cause.pods else "")
    ),
    DEVICE_CLAIM_CAUSE: lambda cause, _, evidence: _cannot(
        f"use claim {evidence.relative_name(cause.claim)}"
    ),
    RESOURCE_NOT_OFFERED: lambda cause, *_: _do(f"not offer {cause.resource}"),
    # Capacity
    room.InsufficientResource: _describe_resource,
    room.TooManyPods: lambda *_: _have("no free pod slot"),
    Cause: _describe_other_cause,
}
"""For each type of cause, the function that says what is wrong with the nodes."""
