"""Sets of edits that could get a pending pod a node. Guesses: only a replay proves them."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping
from difflib import get_close_matches
from itertools import islice, product
from typing import Final

from kschedx.api.devices import DeviceClass, ResourceSlice
from kschedx.api.label_syntax import is_label
from kschedx.api.pod import Pod
from kschedx.api.scheduling import PREEMPT_NEVER, PriorityClass
from kschedx.api.selectors import NodeSelector
from kschedx.api.storage import (
    WAIT_FOR_FIRST_CONSUMER,
    StorageClass,
)
from kschedx.cluster.claims import bound_volumes
from kschedx.cluster.new_nodes import lasting_taints
from kschedx.cluster.placement import HOSTNAME, untolerated
from kschedx.cluster.views import ClusterView, NodeView, PodView
from kschedx.engine.attempt import Attempt, Preemption
from kschedx.engine.causes.cause import NOT_CHECKED, Cause
from kschedx.engine.causes.claims import ClaimNotBound, ClaimNotFound
from kschedx.engine.causes.devices import DeviceClassNotFound, SelectorFailed
from kschedx.engine.causes.neighbours import NoPodToBeNear, SkewTooLarge
from kschedx.engine.verdict import NodeTrace
from kschedx.fixes.by_cause import Blocked, edits_for, without_node_affinity
from kschedx.fixes.edits.claims import ProvideClaim
from kschedx.fixes.edits.deletions import DeletePods
from kschedx.fixes.edits.devices import CheckAttribute, CheckAttributeInClass, UseDeviceClass
from kschedx.fixes.edits.edit import Edit, Edits, PodEdit
from kschedx.fixes.edits.nodes import AddNode
from kschedx.fixes.edits.priority import AllowPreemption, RaisePriority

MOST_PRIORITY: Final = 1_000_000_000
"""The highest value of a user's PriorityClass; above are the system's."""
_MOST_CAUSES: Final = 3
"""Nodes with more causes are skipped."""
_GROUPS: Final = 12
"""Groups of nodes with the same causes, the fewest causes first."""
_NODES_PER_GROUP: Final = 3
_SETS_PER_NODE: Final = 8
_SIZES: Final = 4
_CLASSES: Final = 3
_ROLE: Final = "node-role.kubernetes.io/"


def fixable(attempt: Attempt) -> bool:
    """Whether fixes are known for what keeps the pod from all nodes."""
    if attempt.winners:
        return False
    if attempt.prefilter is not None:
        known = (ClaimNotBound, ClaimNotFound, DeviceClassNotFound)
        return any(isinstance(cause, known) for cause in attempt.prefilter.causes)
    return (
        bool(attempt.traces)
        or attempt.narrowed_to is not None
        or isinstance(attempt.error_cause, SelectorFailed)
    )


def candidates(attempt: Attempt, cluster: ClusterView) -> list[Edits]:
    """Each set once, cheapest first."""
    sets = {*_per_node(attempt, cluster), *_claims(attempt, cluster), *_devices(attempt, cluster)}
    if attempt.prefilter is None:
        sets |= {*_new_nodes(attempt.pod, cluster), *_new_domains(attempt, cluster)}
        if attempt.preemption is None or not attempt.preemption.nominated:
            sets |= {*_priorities(attempt.pod, cluster)}
    return sorted(sets, key=_rank)


def _rank(edits: Edits) -> tuple[object, ...]:
    """Cheapest first: by the highest cost, the number of edits, the pods that are disturbed.

    Then a request that is lowered less, a node that differs less from existing ones, edits that keep
    the pod's rules, and edits that keep the pod come first; the rest is sorted by message.
    """
    lowered = 0.0
    for edit in edits:
        before, after = getattr(edit, "before", 0), getattr(edit, "after", 0)
        if before > after:
            lowered += 1 - after / before
    return (
        max(edit.cost for edit in edits),
        len(edits),
        sum(map(_disturbed, edits)),
        round(lowered, 6),
        sum(edit.differences for edit in edits if isinstance(edit, AddNode)),
        sum(edit.gives_up for edit in edits),
        sum(isinstance(edit, PodEdit) for edit in edits),
        " and ".join(edit.message for edit in edits),
    )


def _disturbed(edit: Edit) -> int:
    """How many pods are deleted."""
    return len(edit.pods) if isinstance(edit, DeletePods) else 0


# Edits that remove all causes of one node


def _per_node(attempt: Attempt, cluster: ClusterView) -> Iterator[Edits]:
    if attempt.narrowed_to is not None:
        yield from ((edit,) for edit in without_node_affinity(attempt.pod.pod))
    for group in _groups(attempt)[:_GROUPS]:
        for trace in sorted(group, key=_missing)[:_NODES_PER_GROUP]:
            on = Blocked(attempt.pod, cluster.nodes[trace.node], cluster)
            options = [list(edits_for(cause, on)) for cause in _causes(trace)]
            if all(options):
                sets = (_merged(chosen) for chosen in product(*options))
                yield from islice(sorted(sets, key=_rank), _SETS_PER_NODE)


def _merged(chosen: Edits) -> Edits:
    """Each edit once, and all deletions on one node as one edit."""
    deleted: dict[str, set[str]] = {}
    for edit in chosen:
        if isinstance(edit, DeletePods):
            deleted.setdefault(edit.node, set()).update(edit.pods)
    return tuple(
        dict.fromkeys(
            DeletePods(edit.node, tuple(sorted(deleted[edit.node])))
            if isinstance(edit, DeletePods)
            else edit
            for edit in chosen
        )
    )


def _causes(trace: NodeTrace) -> list[Cause]:
    return [
        cause
        for verdict in trace.verdicts
        for cause in verdict.causes
        if cause.outcome > NOT_CHECKED
    ]


def _groups(attempt: Attempt) -> list[list[NodeTrace]]:
    """Nodes with the same causes together, the fewest causes first, then the most nodes."""
    groups: dict[tuple[tuple[str, str], ...], list[NodeTrace]] = {}
    for trace in attempt.traces.values():
        causes = tuple((cause.code, cause.subject()) for cause in _causes(trace))
        if 0 < len(causes) <= _MOST_CAUSES:
            groups.setdefault(causes, []).append(trace)
    ordered = sorted(groups.items(), key=lambda item: (len(item[0]), -len(item[1])))
    return [members for _, members in ordered]


def _missing(trace: NodeTrace) -> tuple[int, str]:
    """How much is missing on the node, of whatever resource; then by name."""
    return sum(cause.short_by() or 0 for cause in _causes(trace)), trace.node


# New nodes


def _new_nodes(pod: PodView, cluster: ClusterView) -> Iterator[Edits]:
    """One node of each shape, the smallest first, with the labels that the pod and its volumes need."""
    needed = _needed_labels(pod.pod, cluster)
    if needed is None:
        return
    devices = _devices_by_node(cluster) if pod.pod.spec.resource_claims else {}
    by_shape: dict[object, NodeView] = {}
    for node in cluster.nodes.values():
        amounts = frozenset(node.allocatable.items())
        labels = frozenset(node.node.labels_as("").items())
        own = tuple(sorted(devices.get(node.name, ())))
        by_shape.setdefault((amounts, labels, lasting_taints(node.node), own), node)
    new = [_one_more(node, pod, needed, cluster) for node in by_shape.values()]
    smallest = sorted(new, key=lambda edit: (edit.cpu_milli, edit.memory_bytes, edit.like))
    # Of many sizes only the largest can be the one that is needed.
    yield from ((edit,) for edit in [*smallest[:_SIZES], *smallest[_SIZES:][-_SIZES:]])


def _devices_by_node(cluster: ClusterView) -> Mapping[str, list[str]]:
    """What sets the devices of nodes apart: driver and capacities, not names or serial numbers."""
    found: dict[str, list[str]] = defaultdict(list)
    for item in cluster.snapshot.all(ResourceSlice).values():
        for device in item.spec.devices if item.spec.node_name else ():
            sizes = sorted((name, str(each.value)) for name, each in device.capacity.items())
            found[item.spec.node_name or ""].append(f"{item.spec.driver} {sizes}")
    return found


def _needed_labels(pod: Pod, cluster: ClusterView) -> dict[str, str] | None:
    """Labels of a node that the pod accepts; None if no ordinary new node can have them."""
    affinity = pod.spec.affinity
    own = affinity.node_affinity.required if affinity and affinity.node_affinity else None
    selectors = [own, *_reach(pod, cluster)]
    needed = dict(pod.spec.node_selector)
    for selector in filter(None, selectors):
        for term in selector.node_selector_terms[:1]:
            if term.match_fields:
                return None
            for each in term.match_expressions:
                if each.operator == "In" and each.values:
                    needed.setdefault(each.key, each.values[0])
    tied = any(key == HOSTNAME or key.startswith(_ROLE) for key in needed)
    return None if tied or not all(map(is_label, needed, needed.values())) else needed


def _reach(pod: Pod, cluster: ClusterView) -> Iterator[NodeSelector | None]:
    """The nodes that can access each of the pod's volumes."""
    for _, volume in bound_volumes(pod, cluster.snapshot):
        if volume.spec.node_affinity is not None:
            yield volume.spec.node_affinity.required


def _one_more(
    node: NodeView, pod: PodView, needed: Mapping[str, str], cluster: ClusterView
) -> AddNode:
    """A node like this one, open to the pod and large enough for it."""
    reserved = untolerated(lasting_taints(node.node), pod.pod.spec.tolerations)
    labels = tuple((k, v) for k, v in sorted(needed.items()) if node.labels.get(k) != v)
    return AddNode.of(node, labels, untainted=bool(reserved)).with_room_for(pod.asked, cluster)


def _new_domains(attempt: Attempt, cluster: ClusterView) -> Iterator[Edits]:
    """A node in a new topology domain, if the pod's spread needs more domains than there are."""
    for trace in attempt.traces.values():
        for cause in trace.causes:
            if isinstance(cause, SkewTooLarge) and cause.domains < cause.min_domains:
                domain = (cause.topology_key, f"another-than-{cause.domain}")
                edit = AddNode.of(cluster.nodes[trace.node], (domain,))
                yield (edit.with_room_for(attempt.pod.asked, cluster),)
                return


# Claims


def _claims(attempt: Attempt, cluster: ClusterView) -> Iterator[Edits]:
    """Classes that wait for the pod's node, for a claim that nothing can bind now."""
    late = sorted(
        item.name
        for item in cluster.snapshot.all(StorageClass).values()
        if item.volume_binding_mode == WAIT_FOR_FIRST_CONSUMER
    )
    for cause in attempt.prefilter.causes if attempt.prefilter is not None else ():
        former: str | None = None
        if isinstance(cause, ClaimNotBound):
            if cause.volume or cause.class_exists:
                continue
            former = cause.storage_class
        elif not isinstance(cause, ClaimNotFound):
            continue
        for name in late[:_CLASSES]:
            yield (ProvideClaim(cause.claim, name, former),)


# Devices


def _devices(attempt: Attempt, cluster: ClusterView) -> Iterator[Edits]:
    """Corrects a request that the scheduler cannot use at all."""
    for cause in attempt.prefilter.causes if attempt.prefilter is not None else ():
        if isinstance(cause, DeviceClassNotFound):
            classes = sorted(cluster.snapshot.all(DeviceClass))
            for name in get_close_matches(cause.device_class, classes, n=_CLASSES):
                yield (UseDeviceClass(cause.claim, cause.request, cause.device_class, name),)
    failed = attempt.error_cause
    if isinstance(failed, SelectorFailed) and failed.missing:
        place = failed.selector, failed.missing
        if failed.device_class:
            yield (CheckAttributeInClass(failed.device_class, *place),)
        else:
            yield (CheckAttribute(failed.claim, failed.request, *place),)


# Priorities


def _user_classes(cluster: ClusterView) -> Iterator[PriorityClass]:
    for item in cluster.snapshot.all(PriorityClass).values():
        if not item.name.startswith("system-"):
            yield item


def _priorities(pod: PodView, cluster: ClusterView) -> Iterator[Edits]:
    """Priorities above the pod's: existing classes, else new ones just above pods on nodes."""
    classes = sorted(
        (item.value, item.name)
        for item in _user_classes(cluster)
        if item.preemption_policy != PREEMPT_NEVER and item.value >= pod.priority
    )
    if pod.pod.spec.preemption_policy == PREEMPT_NEVER:
        if classes or pod.priority <= MOST_PRIORITY:
            yield (AllowPreemption(*(classes[0] if classes else (pod.priority, ""))),)
        return
    higher = [each for each in classes if each[0] > pod.priority]
    if not higher:
        others = {o.priority for node in cluster.nodes.values() for o in node.pods}
        higher = [(p + 1, "") for p in sorted(others) if pod.priority <= p < MOST_PRIORITY]
    # If the highest does not help, none does.
    yield from ((RaisePriority(*each),) for each in [*higher[:_CLASSES], *higher[_CLASSES:][-1:]])


def affinity_partners(pod: PodView, node: NodeView, cluster: ClusterView) -> tuple[PodView, ...]:
    """Pods of lower priority on the node that match all that the pod must be near."""
    terms = pod.affinity.required
    return tuple(
        other
        for other in node.pods
        if terms
        and other.priority < pod.priority
        and all(
            term.matches(other.namespace, other.labels, cluster.namespace_labels(other.namespace))
            for term in terms
        )
    )


def nodes_without_partner(preemption: Preemption) -> Iterator[str]:
    """Nodes that reject the pod only because the dry run evicts the pods that it must be near."""
    for name, trace in preemption.still_rejected.items():
        causes = [cause for verdict in trace.verdicts for cause in verdict.causes]
        if causes and all(isinstance(cause, NoPodToBeNear) for cause in causes):
            yield name
