"""The phrase for each cause in a summary.

A phrase covers all nodes with that cause, whereas the cause's own message is about one node.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from typing import Final

from kschedx.api.node import Taint
from kschedx.api.quantity import amount, show, show_each, show_shortfall
from kschedx.api.storage import PersistentVolume
from kschedx.api.words import join_names
from kschedx.cluster.accounting import is_extended
from kschedx.cluster.views import ClusterView, NodeView
from kschedx.engine.causes.cause import Cause
from kschedx.engine.causes.claims import (
    NoVolumeToBind,
    ProvisionedElsewhere,
    VolumeOutOfReach,
)
from kschedx.engine.causes.devices import DevicesElsewhere, NoDevices, SearchTooLong
from kschedx.engine.causes.neighbours import (
    AffinityLabelMissing,
    NoPodToBeNear,
    PodToBeApartFrom,
    RepelledByPod,
    SkewTooLarge,
    SpreadLabelMissing,
)
from kschedx.engine.causes.placement import (
    NodeAffinityMismatch,
    NodeCordoned,
    UntoleratedTaint,
)
from kschedx.engine.causes.room import ClaimInUse, HostPortTaken, InsufficientResource, TooManyPods
from kschedx.explain.blockers import Blocker
from kschedx.explain.evidence import Evidence
from kschedx.explain.placement_remarks import invalid_comparisons, node_trouble
from kschedx.explain.request_origin import request_origin
from kschedx.explain.requests import resource_request
from kschedx.explain.room import daemon_requests, describe_consumers
from kschedx.explain.volume_remarks import (
    missing_hosts,
    nearest_volumes,
)

_CONTROL_PLANE: Final = "node-role.kubernetes.io/control-plane"


def describe_blocker(blocker: Blocker, evidence: Evidence) -> str:
    """Return the phrase for one cause and the nodes that it blocks."""
    return _PHRASES.get(blocker.cause.code, _plain)(blocker, evidence)


def _nodes(blocker: Blocker, one: str = "", several: str = "") -> str:
    """List the nodes that a cause blocks, followed by a verb, such as "n1 and n2 are".

    `one` is the singular form of the verb, and `several` is the plural.
    """
    return f"{join_names(blocker.nodes)} {one if len(blocker.nodes) == 1 else several}".rstrip()


def _on_nodes(blocker: Blocker, evidence: Evidence) -> Iterator[tuple[str, Cause]]:
    """Yield (node name, cause) for each node that rejects the pod because of `blocker`."""
    for name in blocker.nodes:
        trace = evidence.attempt.traces.get(name)
        for cause in trace.causes if trace is not None else ():
            if (cause.code, cause.subject()) == (blocker.cause.code, blocker.subject):
                yield name, cause


def _plain(blocker: Blocker, evidence: Evidence) -> str:
    return f"{blocker.cause.message} ({_nodes(blocker)})"


def _resource(blocker: Blocker, evidence: Evidence) -> str:
    facts = blocker.cause.facts
    resource, need = facts["resource"], facts["requested"]
    nodes = [evidence.cluster.nodes[name] for name in blocker.nodes]
    if not any(resource in node.node.status.allocatable for node in nodes):
        silent = _nodes(blocker, "does", "do")
        return f"{_needs(resource, show(resource, need), evidence)}, but {silent} not report any"
    devices = nodes if is_extended(resource) else ()
    unhealthy = next((node for node in devices if _unhealthy(node, resource)), None)
    if unhealthy is not None:
        capacity = show(resource, amount(resource, unhealthy.node.status.capacity[resource]))
        needs = _needs(resource, show(resource, need), evidence)
        return f"{needs}; {unhealthy.name} has {capacity}, but its kubelet reports none as healthy"
    if all(
        node.allocatable.get(resource, 0) < need or _max_for_one_pod(node, resource) < need
        for node in nodes
    ):
        alone = frozenset(blocker.alone)
        largest = max(
            nodes, key=lambda node: (_max_for_one_pod(node, resource), node.name in alone)
        )
        maximum = _max_for_one_pod(largest, resource)
        needed, total = show_each(resource, need, maximum)
        missing, have = show_shortfall(resource, need - maximum, maximum), f"has only {total}"
        held = _in_use_suffix(largest, blocker, evidence, residents=True)
        if held:
            have += f" of {show(resource, largest.allocatable.get(resource, 0))} for such pods"
        which = largest.name
        if 1 < len(nodes) < evidence.attempt.node_count:
            which = f"the largest of {len(nodes)} nodes, {largest.name},"
        elif len(nodes) > 1:
            which = f"the largest node, {largest.name},"
    else:
        free = facts["allocatable"] - facts["used"]
        needed, left, total = show_each(resource, need, free, facts["allocatable"])
        missing = show_shortfall(resource, need - free, facts["allocatable"])
        have = f"has {left} of {total} free"
        if free < 0:
            have = f"uses {show(resource, facts['used'])} of {total}"
        which = f"the closest node, {blocker.nearest}," if len(nodes) > 1 else blocker.nearest
        held = _in_use_suffix(evidence.cluster.nodes[blocker.nearest], blocker, evidence)
    needs = _needs(resource, needed, evidence)
    return f"{needs}, but {which} {have} (short by {missing}{held})"


def _in_use_suffix(
    node: NodeView, blocker: Blocker, evidence: Evidence, *, residents: bool = False
) -> str:
    """Return a text that names the pods using a resource, such as "; in use: 1 web-7".

    The resource is the one that `blocker` reports as insufficient. The text is empty if no pod on
    the node uses it. If `residents` is set, only DaemonSet and static pods are listed.
    """
    pod, resource = evidence.attempt.pod, blocker.cause.facts["resource"]
    held = describe_consumers(node, resource, pod, evidence.cluster, residents=residents)
    return f"; in use: {held}" if held else ""


def _max_for_one_pod(node: NodeView, resource: str) -> int:
    """Return the node's allocatable amount minus the requests of DaemonSet and static pods."""
    return node.allocatable.get(resource, 0) - daemon_requests(node, resource)


def _unhealthy(node: NodeView, resource: str) -> bool:
    """Return whether the node has devices, but its kubelet reports none as healthy."""
    status = node.node.status
    whole = amount(resource, status.capacity.get(resource, 0))
    return whole > 0 and not node.allocatable.get(resource, 0)


def _needs(resource: str, amount: str, evidence: Evidence) -> str:
    request = resource_request(evidence.attempt.pod, resource)
    origin = request_origin(evidence.attempt.pod.pod, resource, evidence.cluster)
    notes = "; ".join(filter(None, ["" if request.plain else request.sum(), origin]))
    return f"the pod needs {amount} {resource}{f' ({notes})' if notes else ''}"


def _too_many_pods(blocker: Blocker, evidence: Evidence) -> str:
    facts = blocker.cause.facts
    where = f" on {blocker.nearest}" if len(blocker.nodes) > 1 else ""
    numbers = f"{facts['pods']} of {facts['allocatable']}{where}"
    return f"{_nodes(blocker, 'has', 'have')} reached the maximum number of pods ({numbers})"


def _describe_cordoned(blocker: Blocker, evidence: Evidence) -> str:
    return f"{_nodes(blocker, 'is', 'are')} cordoned"


def _taint(blocker: Blocker, evidence: Evidence) -> str:
    key, value, effect = (blocker.cause.facts[name] for name in ("key", "value", "effect"))
    taint = f"taint {Taint(key, value, effect)}"
    if blocker.merged_values:
        taint = f"taint {Taint(key, '...', effect)} ({blocker.merged_values} values)"
    trouble = node_trouble(key, evidence.cluster.nodes[blocker.nearest].node)
    if trouble:
        return f"{_nodes(blocker, 'is', 'are')} {trouble} ({taint})"
    if key == _CONTROL_PLANE and len(blocker.nodes) == evidence.attempt.node_count:
        return f"there are only control-plane nodes ({taint})"
    return f"the pod does not tolerate {taint} on {_nodes(blocker)}"


def _affinity(blocker: Blocker, evidence: Evidence) -> str:
    keys = [requirement.key for requirement in blocker.cause.facts["failed"]]
    if not keys:
        for key, operator, value in invalid_comparisons(evidence.attempt.pod.pod):
            return (
                f"node affinity {key} {operator} {value} matches no node: {value} is not an integer"
            )
        return blocker.cause.message
    nodes = evidence.cluster.nodes.values()
    unknown = sorted({key for key in keys if not any(key in node.labels for node in nodes)})
    if unknown:
        return f"the pod {blocker.subject}, but no node has label {join_names(unknown)}"
    found = {evidence.cluster.nodes[name].labels.get(keys[0]) for name in blocker.nodes}
    if len(keys) == len(found) == 1 and None not in found:
        return f"the pod {blocker.subject}, but {_nodes(blocker, 'has', 'have')} {found.pop()}"
    return f"the pod {blocker.subject}, which {_nodes(blocker, 'does', 'do')} not meet"


def _no_label(blocker: Blocker, evidence: Evidence) -> str:
    key = blocker.cause.facts["topology_key"]
    spreads = blocker.cause.code == SpreadLabelMissing.code
    rule = "topology spread constraint" if spreads else "pod affinity"
    if len(blocker.nodes) == evidence.attempt.node_count:
        return f"no node has label {key}, so the {rule} can never be met"
    return f"{_nodes(blocker, 'has', 'have')} no label {key}, which the {rule} needs"


def _skew(blocker: Blocker, evidence: Evidence) -> str:
    return f"{_nodes(blocker)} would exceed maxSkew: {blocker.cause.message}"


def _pod_affinity(blocker: Blocker, evidence: Evidence) -> str:
    facts = blocker.cause.facts
    same, partner = facts["topology_key"], facts["selector"]
    must = f"the pod must run in the same {same} as a pod matching {partner}"
    waiting = evidence.cluster.waiting_partners(evidence.attempt.pod)
    if waiting:
        return (
            f"{must}, but {join_names(waiting)} {'is' if len(waiting) == 1 else 'are'} Pending too"
        )
    return f"{must}, but {_nodes(blocker, 'has', 'have')} none"


def _holders(blocker: Blocker, evidence: Evidence, attribute: str) -> str:
    """List the conflicting pods with their nodes, such as "prod/a on n1 and prod/b on n2".

    `attribute` is the field of the cause that names the pod.
    """
    causes = _on_nodes(blocker, evidence)
    return join_names(
        list(dict.fromkeys(f"{getattr(c, attribute)} on {node}" for node, c in causes))
    )


def _pod_anti_affinity(blocker: Blocker, evidence: Evidence) -> str:
    selector, pods = blocker.cause.facts["selector"], _holders(blocker, evidence, "pod")
    return f"its anti-affinity to {selector} excludes {_nodes(blocker)}: {pods}"


def _anti_affinity_of_others(blocker: Blocker, evidence: Evidence) -> str:
    selector, pods = blocker.cause.facts["selector"], _holders(blocker, evidence, "pod")
    return f"running pods have anti-affinity to {selector}: {pods}"


def _port(blocker: Blocker, evidence: Evidence) -> str:
    return f"{blocker.subject} by {_holders(blocker, evidence, 'holder')}"


def conflicting_volumes(evidence: Evidence) -> str:
    """Return a phrase if no single node can access all of the pod's volumes, else ""."""
    out_of_reach = {
        (name, cause.claim, cause.volume)
        for name, trace in evidence.attempt.traces.items()
        for cause in trace.causes
        if isinstance(cause, VolumeOutOfReach)
    }
    if {name for name, _, _ in out_of_reach} != set(evidence.cluster.nodes):
        return ""
    places: dict[str, str] = {}
    for claim, volume in sorted({(claim, volume) for _, claim, volume in out_of_reach}):
        places[claim.partition("/")[2]] = _place(volume, evidence.cluster)
    if len(set(places.values())) == 1:
        return ""
    where = join_names([f"{claim} in {place}" for claim, place in places.items()])
    return f"no node can access all of its volumes: {where}"


def _place(volume: str, cluster: ClusterView) -> str:
    """Return the values of a volume's node affinity, such as the zone "z1"."""
    affinity = cluster.snapshot.all(PersistentVolume)[volume].spec.node_affinity
    terms = affinity.required.node_selector_terms if affinity and affinity.required else ()
    values = [value for term in terms for each in term.match_expressions for value in each.values]
    return join_names(values, "or")


def _volume(blocker: Blocker, evidence: Evidence) -> str:
    facts = blocker.cause.facts
    wanted = " or ".join(facts["wanted"]) or "no node"
    accessible = f"the volume of claim {facts['claim']} is only accessible from {wanted}"
    if missing_hosts(facts["volume"], evidence.cluster):
        return f"{accessible}, which does not exist"
    return f"{accessible}, not from {_nodes(blocker)}"


def _describe_provisioning(blocker: Blocker, evidence: Evidence) -> str:
    node = blocker.cause.facts["node"]
    gone = ", which does not exist" if node not in evidence.cluster.nodes else ""
    return f"{blocker.cause.message}{gone}"


def _devices(blocker: Blocker, evidence: Evidence) -> str:
    """Return a phrase that compares the devices that the pod needs with those of a node.

    It describes the node that comes closest to fitting, or all nodes if they have the same problem.
    """
    causes = [(n, c) for n, c in _on_nodes(blocker, evidence) if isinstance(c, NoDevices)]
    node, cause = min(causes, key=lambda item: item[1].distance())
    if len({cause.detail() for _, cause in causes}) == 1:
        nodes = [name for name, _ in causes]
        found = cause.describe_on(join_names(nodes), "has" if len(nodes) == 1 else "have")
    else:
        found = cause.describe_on(f"the closest node, {node},")
    return f"the pod needs {cause.describe_requests()}, but {found}"


def _no_volume(blocker: Blocker, evidence: Evidence) -> str:
    """Return a phrase that says that no volume matches a claim.

    If a volume almost matches, the phrase names it and says how it differs.
    """
    phrase = _plain(blocker, evidence)
    for _, cause in _on_nodes(blocker, evidence):
        if isinstance(cause, NoVolumeToBind) and not cause.suitable and not cause.reserved:
            for volume, differences in nearest_volumes(cause, evidence.cluster):
                return f"{phrase}: {volume.name} {join_names([text for text, _ in differences])}"
        break
    return phrase


_PHRASES: Final[Mapping[str, Callable[[Blocker, Evidence], str]]] = {
    InsufficientResource.code: _resource,
    TooManyPods.code: _too_many_pods,
    NodeCordoned.code: _describe_cordoned,
    UntoleratedTaint.code: _taint,
    NodeAffinityMismatch.code: _affinity,
    SpreadLabelMissing.code: _no_label,
    AffinityLabelMissing.code: _no_label,
    SkewTooLarge.code: _skew,
    NoPodToBeNear.code: _pod_affinity,
    PodToBeApartFrom.code: _pod_anti_affinity,
    RepelledByPod.code: _anti_affinity_of_others,
    HostPortTaken.code: _port,
    VolumeOutOfReach.code: _volume,
    ClaimInUse.code: lambda blocker, _: blocker.cause.message,
    DevicesElsewhere.code: lambda blocker, _: blocker.cause.message,
    SearchTooLong.code: lambda blocker, _: blocker.cause.message,
    ProvisionedElsewhere.code: _describe_provisioning,
    NoDevices.code: _devices,
    NoVolumeToBind.code: _no_volume,
}
