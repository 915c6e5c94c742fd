"""Assumes that one reason why a pod is Pending is gone, and replays the scheduler.

If all nodes are tainted and also too small, a toleration alone does not help, and the answer should
say so. A `Repair` assumes that one cause is gone, by changing the pod or some nodes.
"""

from collections.abc import Callable, Collection
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.base.words import join_few_names
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.if_pods_leave import may_recover
from kschedx.diagnosis.rejections.blockers import is_cordon
from kschedx.diagnosis.rejections.funnel import FunnelStage, stage_of
from kschedx.diagnosis.situation import Situation
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod, PodSpec, Toleration
from kschedx.model.cluster.nodes.new_nodes import permanent_taints
from kschedx.model.cluster.storage.claims import claim_name
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.workloads.ownership import is_one_per_node
from kschedx.model.ecosystem.taints import UNREACHABLE
from kschedx.replay.engine.causes.claims import ClaimNotFound
from kschedx.replay.engine.causes.placement import UntoleratedTaint

_STAYS_PENDING: Final = (Situation.PLACEMENT_EXCLUDES_ALL, Situation.TOO_SMALL, Situation.FULL_NOW)
"""The situations in which all nodes reject the repaired pod, and preemption does not help."""


class Repair(Record):
    """An assumed change of a pod or of nodes, which removes one reason why the pod is Pending."""

    condition: str = ""
    """The assumption as a clause, such as "even with a toleration"; empty if no answer shows it."""
    change_pod: Callable[[Pod], Pod] = lambda pod: pod
    nodes: tuple[Node, ...] = ()
    """The nodes that change, as they would be."""

    def evidence_after(self, evidence: Evidence, cluster: ClusterView) -> Evidence | None:
        """Replay the pod of `evidence` after the repair in `cluster`; None if it cannot be."""
        if evidence.replay_in_cluster is None:
            return None
        pod = self.change_pod(evidence.pod)
        after = evidence.replay_in_cluster(pod, self._repaired_cluster(evidence.pod, cluster))
        if pod == evidence.pod and evidence.pod_exists:
            return after
        # `replay_in_cluster` leaves the autoscaler out, but it may add a node for a pod that has
        # changed.
        autoscaler = evidence.autoscaler
        return replace(after, replay_autoscaler=evidence.replay_autoscaler, autoscaler=autoscaler)

    def replay(self, evidence: Evidence) -> Evidence | None:
        """Return the evidence about the pod after the repair, if the pod then stays Pending.

        Return None if it may then get a node, or if the scheduler cannot be replayed for it.
        """
        after = self.evidence_after(evidence, evidence.cluster)
        if after is None or after.situation not in _STAYS_PENDING:
            return None
        replay_autoscaler = after.replay_autoscaler
        return None if replay_autoscaler and replay_autoscaler(after.pod).adds_node else after

    def _repaired_cluster(self, pod: Pod, cluster: ClusterView) -> ClusterView:
        """Return the cluster with the changed nodes, and the pod's waiting replicas changed too."""
        repaired = cluster.with_objects(self.nodes) if self.nodes else cluster
        owner = pod.metadata.controller
        if owner is None:
            return repaired
        for view in cluster.waiting.values():
            if view.pod.metadata.controller == owner and view.namespace == pod.namespace:
                repaired = repaired.with_pending_pod(repaired.view(self.change_pod(view.pod)))
        return repaired


def last_stage(evidence: Evidence) -> FunnelStage:
    """Return the latest stage of checks, such as TAINTS, at which a node rejects the pod."""
    return max((group.stage for group in evidence.remaining_groups), default=FunnelStage.PINNED)


def carry_over(pod: Pod, before: PodSpec, after: PodSpec) -> Pod:
    """Return the pod with the differences between two specs that its workload may give a pod.

    The pod keeps what only it has, such as the claims of a StatefulSet or the node of a DaemonSet.
    """
    changed = {
        name: getattr(after, name)
        for name in PodSpec.__struct_fields__
        if getattr(after, name) != getattr(before, name)
    }
    if "volumes" in changed:
        names = {volume.name for volume in (*before.volumes, *after.volumes)}
        changed["volumes"] += tuple(each for each in pod.spec.volumes if each.name not in names)
    if "tolerations" in changed:
        known = (*before.tolerations, *after.tolerations)
        changed["tolerations"] += tuple(each for each in pod.spec.tolerations if each not in known)
    if is_one_per_node(pod) and pod.spec.affinity != before.affinity:
        changed.pop("affinity", None)
    return pod.with_spec(**changed)


def repair_by_correction(correct: Callable[[Pod], Pod]) -> Repair:
    """Return the repair in which the function `correct` has corrected values in the pod."""
    return Repair("even with that corrected", correct)


def repair_of_nodes(evidence: Evidence) -> Repair | None:
    """Return the repair for a pod whose nodes are all tainted, or all unavailable.

    The pod gets tolerations in the first case, and the nodes recover in the second. Return None if
    neither case applies, or if one of the nodes has no further cause and so would take the pod.
    """
    # A stage is a category of causes. STATE is that of cordoned, unhealthy and starting nodes.
    stages = {group.stage for group in evidence.remaining_groups}
    nodes = evidence.funnel.remaining_nodes
    if stages not in ({FunnelStage.TAINTS}, {FunnelStage.STATE}):
        return None
    [stage] = stages
    by_node = evidence.causes.by_node
    for node in nodes:
        # Stages are ordered like the checks, so a greater one comes later, as CAPACITY does.
        has_further_cause = any(stage_of(cause) > stage for cause in by_node[node])
        if not has_further_cause:
            return None

    causes = [cause for node in nodes for cause in by_node[node] if stage_of(cause) is stage]
    taint_keys = sorted({cause.key for cause in causes if isinstance(cause, UntoleratedTaint)})
    if stage is FunnelStage.TAINTS:
        tolerations = tuple(Toleration(key, "Exists") for key in taint_keys)
        return Repair(
            "even with a toleration",
            lambda pod: pod.with_spec(tolerations=(*pod.spec.tolerations, *tolerations)),
        )
    if UNREACHABLE in taint_keys or not all(map(may_recover, causes)):
        return None  # it is not known which pods such a node will have afterwards
    state = "uncordoned" if all(map(is_cordon, causes)) else "available"
    recovered = (_recovered_node(evidence.cluster.nodes[node].node) for node in nodes)
    return Repair(f"even with {join_few_names(nodes)} {state}", nodes=tuple(recovered))


def _recovered_node(node: Node) -> Node:
    """Return the node uncordoned, and without its temporary taints."""
    return replace(
        node, spec=replace(node.spec, unschedulable=False, taints=permanent_taints(node))
    )


def repair_of_claims(evidence: Evidence) -> Repair | None:
    """Return the repair in which the pod's unbound PersistentVolumeClaims are no obstacle.

    The repair removes those volumes from the pod. Return None if the pod has no such claims, or if
    some node is known to take it without them.
    """
    # `further_blockers` says what the nodes have against the pod, apart from its unbound claims.
    further = evidence.further_blockers
    claims: Collection[str] = ()
    if further is not None and further.refusing_count >= further.node_count:
        claims = further.unknown_claims
    elif further is None and (
        prefilter := evidence.attempt.prefilter_rejection
    ):  # as for a simulated pod
        claims = [cause.claim for cause in prefilter.causes if isinstance(cause, ClaimNotFound)]
    if not claims:
        return None
    pod = evidence.pod
    volumes = {
        volume.name
        for volume in pod.spec.volumes
        if f"{pod.namespace}/{claim_name(pod, volume)}" in claims
    }
    return Repair("even with a volume", lambda replica: _without_volumes(replica, volumes))


def _without_volumes(pod: Pod, names: Collection[str]) -> Pod:
    return pod.with_spec(volumes=tuple(v for v in pod.spec.volumes if v.name not in names))
