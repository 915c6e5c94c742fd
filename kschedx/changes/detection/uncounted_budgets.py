"""Which PodDisruptionBudgets allow no eviction, because they cannot count their pods?

`maxUnavailable` and a percentage refer to the replicas that the pods' controllers want. The pod of
a DaemonSet makes that sum fail. Pods without a controller add nothing to it, and with a sum of 0
the budget allows nothing.

Upstream: pkg/controller/disruption/disruption.go getExpectedScale, updatePdbStatus (v1.35.4).
"""

from collections.abc import Mapping, Sequence

from kschedx.model.api.pod import MIRROR_POD_ANNOTATION
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.cluster.workloads.budgets import needs_replica_count
from kschedx.model.cluster.workloads.ownership import Owner, is_one_per_node
from kschedx.replay.simulate.controllers.disruption import pods_without_scale
from kschedx.replay.simulate.live_pod import LivePod


def is_evicted_in_drain(live: LivePod) -> bool:
    """Return whether a drain has to evict the pod. It leaves daemons and static pods alone."""
    is_static = MIRROR_POD_ANNOTATION in live.pod.metadata.annotations
    return bool(live.node) and live.active and not (is_one_per_node(live.pod) or is_static)


def pods_against_count(
    budget: PodDisruptionBudget, pods: Sequence[LivePod], workloads: Mapping[Owner, object]
) -> Sequence[LivePod]:
    """Return those of a budget's `pods` that keep it from counting, if that blocks a drain."""
    if not (needs_replica_count(budget.spec) and any(map(is_evicted_in_drain, pods))):
        return ()
    if all(live.owner is None for live in pods):
        return pods
    return pods_without_scale(budget, pods, workloads)
