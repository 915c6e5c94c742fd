"""Decides where new pods go if the user may read only their own namespace.

What was not read must never keep a pod Pending, because the real cluster may well run it. Nobody
knows how many nodes and zones there are, so on assumed nodes every rule about nodes counts as met,
such as anti-affinity or a host port. On real nodes, only those rules count as met that need unread
objects. A rule that the namespace decides, such as a missing claim, holds in both cases. The answer
then has a doubt about the assumed room.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Final, Self

from kschedx.base.record import replace
from kschedx.model.api.pod import Affinity, Pod
from kschedx.model.api.storage import PersistentVolume
from kschedx.model.cluster.nodes.daemon_pods import target_node_of
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.engine.causes import claims
from kschedx.replay.engine.causes.cause import NOT_CHECKED, Cause, SnapshotLacks
from kschedx.replay.engine.causes.neighbours import PodAffinityNotMet
from kschedx.replay.engine.causes.room import ClaimInUse
from kschedx.replay.engine.causes.simulation import Unknown
from kschedx.replay.engine.decision import Decision
from kschedx.replay.engine.plugin import CycleError
from kschedx.replay.engine.scheduler import Decisions
from kschedx.replay.engine.traces import PluginResult

_SHOWN_BY_NAMESPACE: Final = (
    claims.ClaimNotFound,
    claims.ClaimWithoutName,
    claims.ClaimOfAnotherPod,
    claims.ClaimLost,
    claims.ClaimBeingDeleted,
    claims.ClaimNotBound,
    claims.EphemeralClaimPending,
    ClaimInUse,
)
"""The causes that keep a pod off any node, whatever the nodes are like."""
_KINDS_THAT_LIMIT_NODES: Final = (
    "CSIDriver",
    "CSINode",
    "CSIStorageCapacity",
    "Namespace",
    "VolumeAttachment",
)
"""The unread kinds that only say on which nodes a pod can run, as does its bound volume."""


class AssumedRoomDecisions(Decisions):
    """The decisions of a scheduler, except that only what was read can keep a pod Pending."""

    def __init__(self, strict: Decisions) -> None:
        super().__init__(strict.scheduler)
        self._strict = strict

    def without_ties(self) -> Self:
        return type(self)(self._strict.without_ties())

    def session(self, pods: Sequence[PodView], cluster: ClusterView) -> Mapping[str, Decision]:
        """Decide about pods that are scheduled together, and return the decisions by pod key."""
        decisions = self._strict.session(pods, cluster)
        return {pod.key: self._relaxed(decisions[pod.key], pod, cluster) for pod in pods}

    def _relaxed(self, strict: Decision, pod: PodView, cluster: ClusterView) -> Decision:
        decision = (
            strict if strict.best_nodes else self._without_assumed_causes(strict, pod, cluster)
        )
        if decision.best_nodes and _was_found_unschedulable(pod.pod):
            # The real scheduler knows more, and has found no node.
            decision = Decision(unknown_reason=Unknown.PENDING_ALREADY.of())
        if not cluster.snapshot.has_assumed_nodes:
            return decision
        # A choice between assumed nodes is not worth another order of events.
        return replace(decision, best_nodes=decision.best_nodes[:1], node_count=None)

    def _without_assumed_causes(
        self, strict: Decision, pod: PodView, cluster: ClusterView
    ) -> Decision:
        """Return the decision for a pod that fits no node, if only the real causes count."""
        if not self.scheduler.serves(pod):
            return strict
        if pod.pod.spec.resource_claims and cluster.snapshot.has_assumed_nodes:
            # Such a pod cannot be bound without the devices of a real node.
            return Decision(unknown_reason=Unknown.KINDS_NOT_READ.of("Node"))
        try:
            rules = self.scheduler.prepare_rules(pod, cluster)
            verdicts = {
                name: list(_real_verdicts(rules.verdicts_on(cluster.nodes[name]), pod, cluster))
                for name in _candidate_nodes(pod, cluster)
            }
        except CycleError:
            return strict
        if fitting := tuple(name for name, against in verdicts.items() if not against):
            return Decision(fitting)
        against = next(iter(verdicts.values()), [])
        causes = [cause for verdict in against for cause in verdict.causes]
        unknown = _unknown_reason(causes, cluster.snapshot)
        if not cluster.snapshot.has_assumed_nodes:
            return replace(strict, unknown_reason=strict.unknown_reason or unknown)
        return Decision(
            rejecting_plugins=frozenset(verdict.plugin for verdict in against),
            node_count_by_cause={cause.sentence(): 1 for cause in causes},
            preemption=strict.preemption,
            unknown_reason=unknown,
        )


def _candidate_nodes(pod: PodView, cluster: ClusterView) -> Sequence[str]:
    """Return the nodes to try. Assumed nodes are all alike, so one of them is enough."""
    if not cluster.snapshot.has_assumed_nodes:
        return list(cluster.nodes)
    pinned_to = target_node_of(pod.pod)
    return [pinned_to if pinned_to in cluster.nodes else next(iter(cluster.nodes))]


def _real_verdicts(
    verdicts: Sequence[PluginResult], pod: PodView, cluster: ClusterView
) -> Iterator[PluginResult]:
    """Yield the verdicts against a node, without the causes that rest on an assumption."""
    for verdict in verdicts:
        causes = tuple(c for c in verdict.causes if not _is_assumed(c, pod.pod, cluster.snapshot))
        if causes:
            yield replace(verdict, causes=causes)


def _is_assumed(cause: Cause, pod: Pod, snapshot: Snapshot) -> bool:
    """Return whether a cause is due only to what lies outside the namespace, and was not read."""
    if isinstance(cause, SnapshotLacks):
        is_bound_volume = cause.kind == PersistentVolume.kind_name and cause.is_named
        return is_bound_volume or cause.kind in _KINDS_THAT_LIMIT_NODES
    if isinstance(cause, PodAffinityNotMet) and _seeks_other_namespaces(pod):
        return True
    if cause.outcome is NOT_CHECKED:
        return False
    return snapshot.has_assumed_nodes and not isinstance(cause, _SHOWN_BY_NAMESPACE)


def _seeks_other_namespaces(pod: Pod) -> bool:
    """Return whether a pod of another namespace could meet the pod's required affinity."""
    affinity = (pod.spec.affinity or Affinity()).pod_affinity
    return any(
        term.namespace_selector is not None or set(term.namespaces) - {pod.namespace}
        for term in (affinity.required if affinity else ())
    )


def _unknown_reason(causes: Sequence[Cause], snapshot: Snapshot) -> str:
    """Return why the pod may get a node in spite of these causes; empty if one is certain."""
    reasons = []
    for cause in causes:
        if cause.outcome is NOT_CHECKED:
            reasons.append(cause.sentence())
        elif isinstance(cause, claims.ClaimNotBound) and not snapshot.was_read(PersistentVolume):
            reasons.append(Unknown.KINDS_NOT_READ.of(PersistentVolume.kind_name))
        else:
            return ""
    return reasons[0] if reasons else ""


def _was_found_unschedulable(pod: Pod) -> bool:
    """Return whether the real scheduler has tried the pod in vain. It never has a simulated pod."""
    condition = pod.condition("PodScheduled")
    return condition is not None and condition.reason == "Unschedulable"
