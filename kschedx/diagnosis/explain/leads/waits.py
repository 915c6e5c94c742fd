"""What any pod without a node may wait for, whatever its diagnosis is."""

import re
from collections.abc import Iterator
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.situation import LACKS_A_NODE, Situation
from kschedx.model.api.event import Event
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.cluster.accounting import is_extended
from kschedx.model.cluster.needs import Need, NeedKind
from kschedx.model.cluster.ownership import is_one_per_node
from kschedx.model.ecosystem.actors import KNOWN_ACTORS
from kschedx.model.ecosystem.node_groups import GROUP_LABELS
from kschedx.model.ecosystem.schedulers import DEFAULT_NAME
from kschedx.model.ecosystem.taints import TEMPORARY, is_startup_taint, purpose_of
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.placement import (
    FailedRequirement,
    NodeAffinityMismatch,
    UntoleratedTaint,
)
from kschedx.replay.engine.causes.room import InsufficientResource
from kschedx.replay.engine.traces import AlikeNodes

_RESERVES: Final = lazy_compile(
    r"(?i)dedicated|reserved|maintenance|pool|role|team|tenant|tier|only|type|group"
)
"""Matches the name of a taint or label that people set in order to sort their nodes."""
_OS: Final = "kubernetes.io/os"
_KUBERNETES: Final = lazy_compile(r"(^|\.)(kubernetes|k8s)\.io/")


def general_needs(evidence: Evidence) -> Iterator[Need]:
    """Yield the needs that follow from the replay: a decision, preemption, node or agent."""
    pod = evidence.pod
    situation = evidence.situation
    if pod.spec.node_name or not pod.pending or pod.terminating or evidence.subject is not None:
        return
    scheduler = pod.spec.scheduler_name or DEFAULT_NAME
    if situation is Situation.PREEMPTION_WILL_HELP:
        yield Need(NeedKind.EVICTION, scheduler, waited=_since_victims(evidence))
    elif (
        evidence.waited_seconds
        and not pod.condition("PodScheduled")
        and evidence.attempt.held is None
    ):
        yield Need(NeedKind.DECISION, scheduler, waited=evidence.waited_seconds, certain=False)
    if situation in LACKS_A_NODE:
        yield from () if evidence.ignores_autoscaler else _new_node(evidence)
        if not evidence.gets_new_node:
            yield from _on_nodes(evidence)


def finalizer_needs(item: Object, evidence: Evidence) -> Iterator[Need]:
    """Yield the finalizers of products that hold an object which is being deleted."""
    waited = evidence.seconds_since(item.metadata.deletion_timestamp)
    for name in item.metadata.finalizers:
        if "/" in name and not _KUBERNETES.search(name):
            yield Need(NeedKind.FINALIZER, name, waited=waited)


def _since_victims(evidence: Evidence) -> int | None:
    """Return for how long the preemption has been possible, which a new victim may have made it."""
    victims = evidence.preemption.victims if evidence.preemption else ()
    pods = [evidence.snapshot.all(Pod)[victim.pod.key] for victim in victims]
    return None if any(pod.terminating for pod in pods) else evidence.lasted(pods)


def _new_node(evidence: Evidence) -> Iterator[Need]:
    scale_up = evidence.scale_up
    waited = evidence.waited_seconds
    if scale_up is not None:
        if scale_up.overdue or scale_up.adds:
            yield Need(NeedKind.NODE, scale_up.autoscaler, waited=waited if scale_up.overdue else 0)
        elif scale_up.undecided or scale_up.retries or (scale_up.node and scale_up.node.starting):
            yield Need(NeedKind.NODE, scale_up.autoscaler, waited=waited, certain=False)
    elif evidence.situation is Situation.FULL_NOW and not is_one_per_node(evidence.pod):
        # An autoscaler that cannot be replayed, such as an old one, still says why it adds no node.
        names = [item.name for item in evidence.snapshot.all(Deployment).values()]
        silent = evidence.snapshot.read(Event, evidence.pod.namespace)
        for known in KNOWN_ACTORS[NeedKind.NODE]:
            if any(re.search(known.pods, name) for name in names):
                yield Need(NeedKind.NODE, known.name, waited=waited, certain=silent)


def _on_nodes(evidence: Evidence) -> Iterator[Need]:
    """Yield each taint, label or resource that alone keeps the pod off some nodes."""
    traces = evidence.attempt.grouped
    groups: dict[tuple[NeedKind, str], list[AlikeNodes]] = {}
    for group in traces.alike:
        lacks = [_lack(cause) for cause in group.example.causes]
        for lack in filter(None, lacks) if all(lacks) else ():
            groups.setdefault(lack, []).append(group)
    spec = evidence.pod.spec
    for (kind, name), alike in groups.items():
        nodes = tuple(traces.nodes_in(alike))
        is_only_way = not set(nodes).isdisjoint(evidence.funnel.remaining_nodes)
        chosen = len(evidence.cluster.nodes) == 1 or spec.node_selector.keys() - {name, _OS}
        certain = is_only_way and (bool(chosen) or kind is NeedKind.TAINT)
        yield Need(kind, name, nodes, certain=certain)


def _lack(cause: Cause) -> tuple[NeedKind, str] | None:
    """Return what an agent on the node may have to provide so that the cause ends."""
    match cause:
        case UntoleratedTaint(key=key, value=value) if is_startup_taint(key) or (
            is_set_by_a_product(key) and not (purpose_of(key, value) or key.startswith(TEMPORARY))
        ):
            return NeedKind.TAINT, key
        case NodeAffinityMismatch(failed=(FailedRequirement(key, "In" | "Exists", _, None),)):
            is_of_machine = key in GROUP_LABELS or "/instance-" in key
            is_set_by_agent = is_set_by_a_product(key) and not is_of_machine
            return (NeedKind.LABEL, key) if is_set_by_agent else None
        case InsufficientResource(resource=resource, allocatable=0) if is_extended(resource):
            return NeedKind.RESOURCE, resource
    return None


def is_set_by_a_product(key: str) -> bool:
    """Return whether an agent, rather than Kubernetes or a person, may set a label or a taint."""
    domain, _, name = key.rpartition("/")
    return bool(domain) and not _KUBERNETES.search(key) and not _RESERVES.search(name)
