"""Decides where new pods go if the user may read only their own namespace.

What was not read must never keep a pod Pending, because the real cluster may well run it. So a rule
counts as met if it needs objects outside the namespace, such as the volume of a bound claim. If the
nodes are unread too, the scheduler skips all rules about them: see `prepare_for_unread_nodes`. A
rule that the namespace decides, such as a missing claim, always holds. The answer has a doubt about
the assumed room.
"""

from collections.abc import Mapping, Sequence
from typing import Final, Self

from kschedx.base.record import replace
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Affinity, Pod
from kschedx.model.api.storage import PersistentVolume
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.keeping_apart import reported_rule_between
from kschedx.model.cluster.workloads.ownership import pods_in_namespace
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.engine.causes.cause import Cause, SnapshotLacks
from kschedx.replay.engine.causes.claims import ClaimNotBound
from kschedx.replay.engine.causes.neighbours import PodAffinityNotMet
from kschedx.replay.engine.causes.simulation import Unknown
from kschedx.replay.engine.decision import Decision
from kschedx.replay.engine.scheduler import Decisions

_KINDS_THAT_LIMIT_NODES: Final = (
    "CSIDriver",
    "CSINode",
    "CSIStorageCapacity",
    "Namespace",
    "VolumeAttachment",
)
"""The unread kinds that only say on which nodes a pod can run, as does its bound volume."""
_PLUGINS_THAT_KEEP_APART: Final = frozenset({"InterPodAffinity", "NodePorts", "PodTopologySpread"})
"""The plugins that have a pod tried again as soon as the pod in its way is gone."""


class AssumedRoomDecisions(Decisions):
    """The decisions of a scheduler, except that only what was read can keep a pod Pending."""

    def __init__(self, strict: Decisions) -> None:
        super().__init__(strict.scheduler)
        self._strict = strict
        self._as_read: ClusterView | None = None

    def without_ties(self) -> Self:
        return type(self)(self._strict.without_ties())

    def session(self, pods: Sequence[PodView], cluster: ClusterView) -> Mapping[str, Decision]:
        """Decide about pods that are scheduled together, and return the decisions by pod key."""
        decisions = self._strict.session(pods, cluster)
        return {pod.key: self._relaxed(decisions[pod.key], pod, cluster) for pod in pods}

    def _relaxed(self, decision: Decision, pod: PodView, cluster: ClusterView) -> Decision:
        if not decision.best_nodes:
            decision = self._without_unread_rules(decision, pod, cluster)
        if decision.best_nodes and pod.pod.was_found_unschedulable:
            decision = self._after_real_rejection(decision, pod, cluster)
        if not cluster.snapshot.has_assumed_nodes:
            return decision
        # A choice between assumed nodes is not worth another order of events.
        return replace(decision, best_nodes=decision.best_nodes[:1], node_count=None)

    def _after_real_rejection(
        self, decision: Decision, pod: PodView, cluster: ClusterView
    ) -> Decision:
        """Return the decision for a pod that fits here, although it is Pending in the real cluster.

        The real scheduler knows more. So the pod gets a node only if its known obstacle is gone.
        """
        as_read = cluster.snapshot.before_changes or cluster.snapshot
        if not as_read.has_assumed_nodes:
            is_node_new = as_read.all(Node).keys().isdisjoint(decision.best_nodes)
            if is_node_new or not self._fitted_as_read(pod, as_read, cluster):
                return decision
        placed = (
            old for old in pods_in_namespace(as_read, pod.pod.namespace) if old.spec.node_name
        )
        in_the_way = [
            old for old in placed if not old.terminal and reported_rule_between(pod.pod, old)
        ]
        if not in_the_way:
            return Decision(unknown_reason=Unknown.PENDING_ALREADY.of())
        if all(cluster.find_pod(old.key) for old in in_the_way):
            reason = Unknown.KEPT_AWAY.of(in_the_way[0].name)
            return Decision(unknown_reason=reason, rejecting_plugins=_PLUGINS_THAT_KEEP_APART)
        return decision

    def _fitted_as_read(self, pod: PodView, as_read: Snapshot, cluster: ClusterView) -> bool:
        """Return whether nothing that was read kept the pod Pending before any change."""
        if self._as_read is None or self._as_read.snapshot is not as_read:
            self._as_read = ClusterView.of(as_read, cluster.accounting)
        strict = self._strict.decide(pod, self._as_read)
        return bool(
            strict.best_nodes or self._without_unread_rules(strict, pod, self._as_read).best_nodes
        )

    def _without_unread_rules(
        self, strict: Decision, pod: PodView, cluster: ClusterView
    ) -> Decision:
        """Return the decision for a pod that fits no node, by the rules that were read."""
        if not self.scheduler.serves(pod):
            return strict
        attempt = self.scheduler.attempt(pod, cluster, every_rule=True, dry_runs=False)
        if attempt.prefilter_rejection is not None:
            causes = attempt.prefilter_rejection.causes
            may_bind = all(isinstance(cause, ClaimNotBound) for cause in causes)
            if may_bind and not cluster.snapshot.was_read(PersistentVolume):
                unknown = Unknown.KINDS_NOT_READ.of(PersistentVolume.kind_name)
                return replace(strict, unknown_reason=unknown)
            return strict
        nodes = [
            name
            for group in attempt.grouped_traces.alike
            if all(_is_outside_namespace(cause, pod.pod) for cause in group.first_trace.causes)
            for name in group.causes_by_node
        ]
        return Decision(tuple(nodes)) if nodes else strict


def _is_outside_namespace(cause: Cause, pod: Pod) -> bool:
    """Return whether a cause is due only to what lies outside the namespace, and was not read."""
    if isinstance(cause, SnapshotLacks):
        is_bound_volume = cause.kind == PersistentVolume.kind_name and cause.is_named
        return is_bound_volume or cause.kind in _KINDS_THAT_LIMIT_NODES
    return isinstance(cause, PodAffinityNotMet) and _seeks_other_namespaces(pod)


def _seeks_other_namespaces(pod: Pod) -> bool:
    """Return whether a pod of another namespace could meet the pod's required affinity."""
    affinity = (pod.spec.affinity or Affinity()).pod_affinity
    return any(
        term.namespace_selector is not None or set(term.namespaces) - {pod.namespace}
        for term in (affinity.required if affinity else ())
    )
