"""Lists what a pod without a node may be waiting for, whatever its diagnosis is.

Each result is a `Need`: a decision of the scheduler, a preemption, a new node from an autoscaler,
or work of an agent on a node. For example, if only the taint `node.cilium.io/agent-not-ready` keeps
the pod off a node, the pod needs an agent to remove that taint. The caller then checks whether the
responsible component works. A need's `waited_seconds` is for how many seconds it has been unmet.
Its `is_expected_on_nodes` is false if the component may have a good reason not to act.
"""

import re
from collections.abc import Iterator
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.situation import LACKS_A_NODE, Situation
from kschedx.model.api.event import Event
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.cluster.scheduling.accounting import is_extended_resource
from kschedx.model.cluster.status.needs import Need, NeedKind
from kschedx.model.cluster.workloads.ownership import is_one_per_node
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

_SET_BY_PEOPLE: Final = lazy_compile(
    r"(?i)dedicated|reserved|maintenance|pool|role|team|tenant|tier|only|type|group"
)
"""Matches the name of a taint or label that people set in order to sort their nodes."""
_OS_LABEL: Final = "kubernetes.io/os"
_KUBERNETES_DOMAIN: Final = lazy_compile(r"(^|\.)(kubernetes|k8s)\.io/")
"""Matches a key in one of Kubernetes' own domains."""


def general_needs(evidence: Evidence) -> Iterator[Need]:
    """Yield what an unscheduled pod waits for: a decision, a preemption, a node or an agent."""
    pod = evidence.pod
    situation = evidence.situation
    if pod.spec.node_name or not pod.pending or pod.terminating or evidence.subject is not None:
        return
    scheduler = pod.spec.scheduler_name or DEFAULT_NAME
    # A scheduler sets this condition at its first attempt.
    is_untried = not pod.condition("PodScheduled")
    if situation is Situation.PREEMPTION_WILL_HELP:
        yield Need(
            NeedKind.EVICTION, scheduler, waited_seconds=_seconds_preemption_was_possible(evidence)
        )
    elif evidence.waited_seconds and is_untried and evidence.attempt.pre_enqueue_rejection is None:
        # A pod with a `pre_enqueue_rejection`, as by a gate, is not meant to be tried yet.
        yield Need(
            NeedKind.DECISION,
            scheduler,
            waited_seconds=evidence.waited_seconds,
            is_expected_on_nodes=False,
        )
    if situation in LACKS_A_NODE:
        if not evidence.ignores_autoscaler:
            yield from _needs_for_new_node(evidence)
        if not evidence.gets_new_node:
            yield from _needs_for_agents(evidence)


def finalizer_needs(item: Object, evidence: Evidence) -> Iterator[Need]:
    """Yield a need for each third-party finalizer that holds an object which is being deleted."""
    waited = evidence.seconds_since(item.metadata.deletion_timestamp)
    for name in item.metadata.finalizers:
        if "/" in name and not _KUBERNETES_DOMAIN.search(name):
            yield Need(NeedKind.FINALIZER, name, waited_seconds=waited)


def _seconds_preemption_was_possible(evidence: Evidence) -> int | None:
    """Return for how many seconds the pod and all its victims have existed together.

    The scheduler could have preempted them only since then. Return None if a victim is already
    terminating, or if the pod's age is unknown.
    """
    victims = evidence.preemption.victims if evidence.preemption else ()
    pods = [evidence.snapshot.all(Pod)[victim.pod.key] for victim in victims]
    return None if any(pod.terminating for pod in pods) else evidence.seconds_together_with(pods)


def _needs_for_new_node(evidence: Evidence) -> Iterator[Need]:
    """Yield the need for a new node, if an autoscaler would or might add one for the pod."""
    scale_up = evidence.scale_up
    waited = evidence.waited_seconds
    if scale_up is not None:
        # `is_overdue` means that the autoscaler should have begun to add the node long ago.
        if scale_up.is_overdue or scale_up.adds:
            yield Need(
                NeedKind.NODE,
                scale_up.autoscaler,
                waited_seconds=waited if scale_up.is_overdue else 0,
            )
        elif (
            scale_up.is_undecided
            or scale_up.will_retry
            or (scale_up.node and scale_up.node.starting)
        ):
            yield Need(
                NeedKind.NODE,
                scale_up.autoscaler,
                waited_seconds=waited,
                is_expected_on_nodes=False,
            )
    elif evidence.situation is Situation.FULL_NOW and not is_one_per_node(evidence.pod):
        # An autoscaler that cannot be replayed, such as an old one, still says why it adds no node.
        deployment_names = [item.name for item in evidence.snapshot.all(Deployment).values()]
        # So its silence counts against it, but only if the events were read.
        events_were_read = evidence.snapshot.was_read(Event, evidence.pod.namespace)
        for autoscaler in KNOWN_ACTORS[NeedKind.NODE]:
            if any(re.search(autoscaler.workload_name_pattern, name) for name in deployment_names):
                yield Need(
                    NeedKind.NODE,
                    autoscaler.name,
                    waited_seconds=waited,
                    is_expected_on_nodes=events_were_read,
                )


def _needs_for_agents(evidence: Evidence) -> Iterator[Need]:
    """Yield a need for each taint, label or resource that an agent may have to take care of.

    A node counts only if agents could remove all of its reasons to reject the pod.
    """
    grouped = evidence.attempt.grouped_traces
    groups_by_need: dict[tuple[NeedKind, str], list[AlikeNodes]] = {}
    for group in grouped.alike:
        needs = [_agent_work_for(cause) for cause in group.first_trace.causes]
        if not all(needs):
            continue
        for kind_and_name in filter(None, needs):
            groups_by_need.setdefault(kind_and_name, []).append(group)

    node_selector = evidence.pod.spec.node_selector
    for (kind, name), groups in groups_by_need.items():
        nodes = tuple(grouped.nodes_in(groups))
        # Many nodes lack a label or a device on purpose. The agent is expected to serve them only
        # if they are among the pod's best nodes, and the pod selects them by another label too.
        are_among_best = not set(nodes).isdisjoint(evidence.funnel.remaining_nodes)
        other_selector_keys = node_selector.keys() - {name, _OS_LABEL}
        are_singled_out = len(evidence.cluster.nodes) == 1 or bool(other_selector_keys)
        certain = are_among_best and (are_singled_out or kind is NeedKind.TAINT)
        yield Need(kind, name, nodes, is_expected_on_nodes=certain)


def _agent_work_for(cause: Cause) -> tuple[NeedKind, str] | None:
    """Return the kind and name of the need if an agent could remove a cause; otherwise None."""
    match cause:
        case UntoleratedTaint(key=key, value=value) if _may_be_removed_by_agent(key, value):
            return NeedKind.TAINT, key
        # The node fails only one requirement, because it lacks that label altogether.
        case NodeAffinityMismatch(failed=(FailedRequirement(key, "In" | "Exists", _, None),)):
            describes_machine = key in GROUP_LABELS or "/instance-" in key
            is_set_by_agent = is_set_by_a_product(key) and not describes_machine
            return (NeedKind.LABEL, key) if is_set_by_agent else None
        case InsufficientResource(resource=resource, allocatable=0) if is_extended_resource(
            resource
        ):
            return NeedKind.RESOURCE, resource
    return None


def _may_be_removed_by_agent(key: str, value: str) -> bool:
    """Return whether a taint is a startup taint, or a product's taint with no known meaning."""
    if is_startup_taint(key):
        return True
    return is_set_by_a_product(key) and not (purpose_of(key, value) or key.startswith(TEMPORARY))


def is_set_by_a_product(key: str) -> bool:
    """Return whether an agent, rather than Kubernetes or a person, may set a label or a taint."""
    domain, _, name = key.rpartition("/")
    return bool(domain) and not _KUBERNETES_DOMAIN.search(key) and not _SET_BY_PEOPLE.search(name)
