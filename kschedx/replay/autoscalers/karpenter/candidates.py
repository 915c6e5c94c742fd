"""The rules that decide which pods and which NodePools Karpenter considers.

Karpenter seeks nodes for unschedulable pods, and for the pods on nodes that are being deleted. It
tries the usable NodePools in the order of their weight. A pod or NodePool that fails the checks
here is left out before any instance type is looked at.

Upstream: sigs.k8s.io/karpenter pkg/utils/pod/scheduling.go, pkg/utils/pdb/pdb.go,
pkg/controllers/provisioning/provisioner.go (v1.15.0).
"""

from collections.abc import Iterable

from kschedx.model.api.karpenter import READY_CONDITIONS, NodePool
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.selectors import (
    parse_label_selector,
)
from kschedx.model.cluster.clock import calendar_at_latest_time
from kschedx.model.cluster.nodes.disruption_marks import forbids_disruption
from kschedx.model.ecosystem.eviction_marks import DO_NOT_DISRUPT
from kschedx.model.ecosystem.karpenter import (
    PROVIDERS,
)
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.autoscalers.karpenter import upstream_messages as messages


def skip_reason(node_pool: NodePool) -> str:
    """Return why a NodePool cannot create nodes for pending pods; empty if it can."""
    if node_pool.spec.replicas is not None:  # a static NodePool keeps a fixed number of nodes
        return messages.STATIC
    if node_pool.metadata.deletion_timestamp is not None:
        return messages.BEING_DELETED
    if node_pool.provider not in PROVIDERS:
        return messages.OTHER_PROVIDER
    status_by_type = {condition.type: condition.status for condition in node_pool.status.conditions}
    # Older releases write fewer conditions. A missing one is assumed to have the status of Ready.
    ready_status = status_by_type.get("Ready")
    is_ready = all(status_by_type.get(name, ready_status) == "True" for name in READY_CONDITIONS)
    return "" if is_ready else messages.NOT_READY


def sort_node_pools(node_pools: Iterable[NodePool]) -> list[NodePool]:
    """Sort NodePools as Karpenter tries them: highest weight first, then by name descending."""
    by_name = sorted(node_pools, key=lambda node_pool: node_pool.name, reverse=True)
    return sorted(by_name, key=lambda node_pool: -(node_pool.spec.weight or 0))


def is_provisionable(pod: Pod) -> bool:
    """Return whether Karpenter would consider adding a node for the pod.

    The pod must be marked Unschedulable and have no assigned or nominated node. DaemonSet pods and
    static pods do not qualify.
    """
    is_unschedulable = any(
        condition.type == "PodScheduled" and condition.reason == "Unschedulable"
        for condition in pod.status.conditions
    )
    return (
        is_unschedulable
        and not pod.spec.node_name
        and not pod.status.nominated_node_name
        and not _owned_by(pod, "DaemonSet", "Node")
    )


def is_reschedulable(pod: Pod, snapshot: Snapshot) -> bool:
    """Return whether the pod needs a new node when its current node is deleted."""
    if pod.terminal or _owned_by(pod, "DaemonSet", "Node"):  # a Node owns its static pods
        return False
    if pod.terminating:
        # A StatefulSet creates the replacement only after the old pod is gone, so Karpenter plans
        # for the old pod instead.
        return _owned_by(pod, "StatefulSet")
    # A pod that cannot be evicted stays where it is.
    has_annotation = DO_NOT_DISRUPT in pod.metadata.annotations
    if has_annotation and forbids_disruption(pod, calendar_at_latest_time(snapshot)):
        return False
    return not _eviction_is_blocked(pod, snapshot)


def _eviction_is_blocked(pod: Pod, snapshot: Snapshot) -> bool:
    """Return whether PodDisruptionBudgets block the pod's eviction permanently."""
    budgets = [
        budget
        for budget in snapshot.all(PodDisruptionBudget).values()
        if budget.namespace == pod.namespace
        and parse_label_selector(budget.spec.selector).matches(pod.labels)
    ]
    if len(budgets) > 1:  # the eviction API refuses a pod that has several budgets
        return True
    return any(
        budget.spec.max_unavailable in (0, "0%") or budget.spec.min_available == "100%"
        for budget in budgets
    )


def _owned_by(pod: Pod, *kinds: str) -> bool:
    return any(
        owner.kind in kinds and owner.api_version in ("apps/v1", "v1")
        for owner in pod.metadata.owner_references
    )
