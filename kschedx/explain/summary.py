"""The first two lines of an answer, with the pod's state and the most important causes."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Final

from kschedx.api.node import Taint
from kschedx.api.pod import Pod
from kschedx.api.quantity import amount, show, show_each, show_shortfall
from kschedx.api.scheduling import PREEMPT_NEVER
from kschedx.api.storage import PersistentVolume
from kschedx.api.words import MAX_NAMES_LISTED, format_count, join_names
from kschedx.cluster.accounting import is_extended
from kschedx.cluster.views import ClusterView, NodeView
from kschedx.engine.attempt import Attempt
from kschedx.engine.causes.cause import Cause, SnapshotLacks
from kschedx.engine.causes.claims import (
    ClaimBeingDeleted,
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
    NodesNotSatisfying,
    UntoleratedTaint,
)
from kschedx.engine.causes.room import ClaimInUse, HostPortTaken, InsufficientResource, TooManyPods
from kschedx.explain.blockers import Blocker, ReportedCause
from kschedx.explain.evidence import Evidence
from kschedx.explain.placement import Nomination, Placement
from kschedx.explain.placement_remarks import invalid_comparisons, node_trouble
from kschedx.explain.recorded import describe_other_scheduler, quoted_reason
from kschedx.explain.request_origin import request_origin
from kschedx.explain.requests import resource_request
from kschedx.explain.room import daemon_requests, describe_consumers
from kschedx.explain.situation import CAPACITY_CODES, FITS_NO_NODE, Situation
from kschedx.explain.volume_remarks import (
    loses_data,
    missing_hosts,
    nearest_volumes,
    users_of_deleted,
)

_MAX_CAUSES: Final = 3
_NO_LABEL: Final = (SpreadLabelMissing.code, AffinityLabelMissing.code)
_CONTROL_PLANE: Final = "node-role.kubernetes.io/control-plane"


def state(situation: Situation, pod: Pod, *, has_what_if_changes: bool) -> str:
    """Return the pod's state for the first line of an explanation, such as "is Pending".

    `has_what_if_changes` means that the user changed the snapshot to ask "what if".
    """
    match situation:
        case Situation.FINISHED:
            return f"has {pod.status.phase.lower()}: there is nothing left to schedule"
        case Situation.VOLUME_ELSEWHERE:
            return f"cannot start on {pod.spec.node_name}"
        case Situation.ALREADY_PLACED:
            return f"is on {pod.spec.node_name} ({pod.status.phase or 'phase unknown'})"
        case Situation.FITS_NOW:
            if not pod.metadata.uid:
                return "fits"
            return "is Pending but would fit" if has_what_if_changes else "is Pending but fits now"
        case Situation.NOT_CHECKED if not pod.metadata.uid:
            return "may be Pending"
        case _:
            return "is Pending" if pod.metadata.uid else "would be Pending"


def predicate(
    situation: Situation,
    attempt: Attempt,
    blockers: Sequence[Blocker],
    rejection: Sequence[ReportedCause],
    nomination: Nomination | None,
) -> str:
    """Return the reason for the pod's state, such as "it fits none of 12 nodes".

    It is shown in the first line of an explanation.
    """
    match situation:
        case Situation.SCHEDULER_NOT_SERVED if quoted_reason(attempt.pod.pod):
            return describe_other_scheduler(attempt.pod.pod)
        case (
            Situation.HELD_BY_GATES
            | Situation.REJECTED_BEFORE_NODES
            | Situation.SCHEDULER_NOT_SERVED
        ):
            return "; ".join(cause.message for cause in rejection)
        case Situation.SCHEDULER_ERROR:
            if attempt.error_cause is not None:
                why = attempt.error_cause.sentence()
                return f"{why}; so the scheduler gives up, even if other nodes fit"
            return f"the scheduler fails with an internal error: {attempt.error}"
        case Situation.NOT_CHECKED:
            return f"not checked, because {_describe_undecided(attempt, blockers, rejection)}"
        case Situation.BEING_DELETED:
            since = attempt.pod.pod.metadata.deletion_timestamp
            return f"it is being deleted since {since}, so the scheduler ignores it"
        case Situation.WAITING_FOR_TERMINATING if nomination is not None:
            victims = format_count(len(nomination.victims), "pod")
            return (
                f"it is nominated to {nomination.node} and waits for {victims} there to terminate"
            )
        case Situation.FITS_NOW:
            return f"the scheduler would choose {join_names(attempt.winners, 'or')}"
        case Situation.NO_NODES:
            return "the cluster has no nodes"
        case _:
            return _no_node(attempt) if situation in FITS_NO_NODE else ""


def _no_node(attempt: Attempt) -> str:
    allowed = sorted(attempt.narrowed_to or ())
    if 0 < len(allowed) <= MAX_NAMES_LISTED and len(allowed) < attempt.node_count:
        owner = attempt.pod.pod.metadata.controller
        why = f" (DaemonSet {owner.name})" if owner and owner.kind == "DaemonSet" else ""
        only = f"of {attempt.node_count} nodes it may only use {join_names(allowed)}{why}"
        return f"{only}, and it does not fit there"
    if attempt.node_count == 1:
        return "it does not fit the only node"
    return f"it fits none of {attempt.node_count} nodes"


def _describe_undecided(
    attempt: Attempt, blockers: Sequence[Blocker], rejection: Sequence[ReportedCause]
) -> str:
    if attempt.winners:
        winners, plugins = join_names(attempt.winners, "or"), join_names(attempt.may_reject)
        said = quoted_reason(attempt.pod.pod)
        reported = f"; its scheduler reports {said}" if said else ""
        return f"it fits {winners}, but {plugins} may reject it, which is not replayed{reported}"
    unchecked = [*rejection, *(blocker.cause for blocker in blockers if not blocker.checked)]
    kinds = sorted({c.facts["kind"] for c in unchecked if c.code == SnapshotLacks.code})
    reasons = [f"the snapshot contains no {join_names(kinds, 'and no')} objects"] if kinds else []
    reasons += [cause.message for cause in unchecked if cause.code != SnapshotLacks.code]
    return "; ".join(dict.fromkeys(reasons))


def placed_summary(situation: Situation, pod: Pod, placement: Placement | None) -> str:
    """Return why a scheduled pod is not running, or "" if there is no known reason."""
    waits = placement.waits if placement is not None and not placement.volumes else ()
    if not waits or pod.status.phase not in ("Pending", "Failed"):
        return ""
    refused = situation is Situation.FINISHED and pod.status.reason
    if refused and not pod.status.container_statuses:
        return f"not a scheduling problem: {pod.spec.node_name} rejected it, {waits[0]}"
    return f"not a scheduling problem: {waits[0]}"


def summary(situation: Situation, evidence: Evidence) -> str:
    """Return the line below the headline with the main causes, or "" if the headline suffices."""
    nomination = evidence.nomination
    if nomination is not None and nomination.then:
        causes = "; ".join(map(_with_shortfall, nomination.then))
        problem = (
            f"it is nominated to {nomination.node}, but will not fit even after pods there have "
            f"terminated: {causes}"
        )
        return "; ".join([*_evictions(evidence), problem])
    if situation is Situation.REJECTED_BEFORE_NODES:
        also = evidence.also_blocked
        parts = [*_data_at_risk(evidence), "the scheduler checks no node"]
        return "; ".join([*parts, *([also.message] if also is not None else [])])
    if nomination is not None and nomination.victims:
        return ""
    if situation in _SOLUTIONS:
        return "; ".join(
            [*_SOLUTIONS[situation](evidence), *_causes(situation, evidence, max_causes=1)]
        )
    if situation not in _PROBLEMS:
        return ""
    apart = _conflicting_volumes(evidence)
    if apart:
        return apart
    causes = "; ".join(_causes(situation, evidence, max_causes=_MAX_CAUSES)) or _missing_nodes(
        evidence
    )
    first = evidence.blockers[0] if evidence.blockers else None
    if (
        first is not None
        and first.cause.code in _NO_LABEL
        and len(first.nodes) == evidence.attempt.node_count
    ):
        return causes  # the first cause already mentions that it affects every node
    problem = _PROBLEMS[situation]
    if situation is Situation.PLACEMENT_EXCLUDES_ALL and all(
        blocker.cause.code == NoDevices.code for blocker in evidence.blockers
    ):
        problem = "no suitable devices"
    return f"{problem}: {causes}" if causes else ""


def _data_at_risk(evidence: Evidence) -> Iterator[str]:
    """Yield a warning for each volume claim whose data is about to be lost.

    Such a claim is being deleted. Its volume is deleted too, once the last pod stops using it.
    """
    prefilter, cluster = evidence.attempt.prefilter, evidence.cluster
    for cause in prefilter.causes if prefilter is not None else ():
        users = [pod.key for pod in users_of_deleted(cause, cluster)]
        if isinstance(cause, ClaimBeingDeleted) and users and loses_data(cause.claim, cluster):
            verb = "ends" if len(users) == 1 else "end"
            yield f"copy its data before {join_names(users)} {verb}, or it is lost"


_PROBLEMS: Final = {
    Situation.PLACEMENT_EXCLUDES_ALL: "placement rules exclude every node",
    Situation.FULL_NOW: "no room right now",
    Situation.TOO_SMALL: "too large even for an empty node",
}


def _with_shortfall(cause: ReportedCause) -> str:
    """Return the cause's message. If a resource is insufficient, add the missing amount."""
    if cause.code != InsufficientResource.code:
        return cause.message
    facts = cause.facts
    missing = facts["requested"] - (facts["allocatable"] - facts["used"])
    return f"{cause.message} (short by {show_shortfall(facts['resource'], missing, facts['allocatable'])})"


def _missing_nodes(evidence: Evidence) -> str:
    """Return a phrase such as "it may only run on n9, which does not exist".

    Return "" unless the pod is restricted to named nodes and none of them exists.
    """
    allowed = sorted(evidence.attempt.narrowed_to or ())
    if allowed and not any(name in evidence.cluster.nodes for name in allowed):
        return f"it may only run on {join_names(allowed, 'or')}, which does not exist"
    return ""


def _terminating(evidence: Evidence) -> Iterator[str]:
    after = evidence.what_if.after_terminating
    if after is not None:
        pods = join_names([pod.pod.key for pod in after.pods])
        verb = "has" if len(after.pods) == 1 else "have"
        yield f"it will fit {join_names(after.nodes, 'or')} once {pods} {verb} terminated"


def _rollout(evidence: Evidence) -> Iterator[str]:
    stuck = evidence.what_if.outdated or evidence.what_if.deadlock
    if stuck is not None:
        yield f"its rollout is stuck: {stuck.message}"


def _evictions(evidence: Evidence) -> Iterator[str]:
    preemption = evidence.preemption
    if preemption is not None and preemption.nodes:
        victims = join_names([victim.pod.key for victim in preemption.victims])
        where = f"{preemption.nodes[0]}{preemption.or_equals}"
        yield f"the scheduler can make room by evicting {victims} on {where}"


def _by_hand(evidence: Evidence) -> Iterator[str]:
    by_hand = evidence.what_if.by_hand
    if by_hand is not None:
        them = "that pod" if len(by_hand.pods) == 1 else "them"
        yield (
            f"it would fit {join_names(by_hand.nodes, 'or')} without {join_names(by_hand.pods)}, but the "
            f"scheduler does not evict {them}: {_why_no_eviction(evidence)}"
        )


def _why_no_eviction(evidence: Evidence) -> str:
    """Return why the scheduler does not preempt, although deleting pods by hand would work."""
    preemption, by_hand = evidence.preemption, evidence.what_if.by_hand
    if preemption is not None and preemption.why_not:
        spec = evidence.attempt.pod.pod.spec
        named = spec.priority_class_name if spec.preemption_policy == PREEMPT_NEVER else ""
        return f"{preemption.why_not} (PriorityClass {named})" if named else preemption.why_not
    if by_hand is not None and by_hand.near:
        return (
            "its dry run first removes all pods of lower priority, including "
            f"{join_names(by_hand.near)}, which this pod must run next to"
        )
    if any(blocker.cause.code == NoDevices.code for blocker in evidence.blockers):
        return "it never takes devices from running pods"
    if preemption is not None and preemption.still_rejected:
        subjects = join_names(list(preemption.still_rejected))
        return f"even without all pods of lower priority the pod is rejected: {subjects}"
    return "it only looks for victims on the node itself"


_SOLUTIONS: Final[Mapping[Situation, Callable[[Evidence], Iterator[str]]]] = {
    Situation.PREEMPTION_WILL_HELP: _evictions,
    Situation.PREEMPTION_BY_HAND: _by_hand,
    Situation.WAITING_FOR_TERMINATING: _terminating,
    Situation.ROLLOUT_DEADLOCK: _rollout,
}


def _causes(situation: Situation, evidence: Evidence, *, max_causes: int) -> Iterator[str]:
    blockers = [b for b in evidence.blockers if b.cause.code != NodesNotSatisfying.code]
    if situation in (Situation.FULL_NOW, Situation.TOO_SMALL):
        blockers.sort(key=lambda blocker: blocker.cause.code not in CAPACITY_CODES)
    for blocker in blockers[:max_causes]:
        yield _PHRASES.get(blocker.cause.code, _plain)(blocker, evidence)
    if len(blockers) > max_causes > 1:
        yield f"and {format_count(len(blockers) - max_causes, 'more cause')}"


# One phrase for each cause. They differ from the cause's own message, which is about one node.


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


def _conflicting_volumes(evidence: Evidence) -> str:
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
