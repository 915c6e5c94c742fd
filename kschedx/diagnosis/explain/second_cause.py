"""Tests what would still keep a pod Pending once its first cause is repaired.

If all nodes are tainted and also too small, a toleration alone does not help, and the answer should
say so. A `Repair` assumes that the first cause is gone, by changing the pod or some nodes. Its
`replay` runs the model of the scheduler again, and returns the evidence for the second cause.
"""

from collections.abc import Callable, Collection
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.base.words import inflect, join_few_names
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.forecasts.if_pods_leave import may_recover
from kschedx.diagnosis.explain.rejections.blockers import is_cordon
from kschedx.diagnosis.explain.rejections.funnel import FunnelStage, stage_of
from kschedx.diagnosis.explain.rejections.funnel_rows import describe_obstacle
from kschedx.diagnosis.explain.situation import Situation
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod, Toleration
from kschedx.model.cluster.claims import claim_name
from kschedx.model.cluster.new_nodes import permanent_taints
from kschedx.model.cluster.views import ClusterView
from kschedx.model.ecosystem.taints import UNREACHABLE
from kschedx.replay.engine.causes.placement import UntoleratedTaint
from kschedx.replay.engine.causes.room import InsufficientResource, exceeds_node

_STAYS_PENDING: Final = (Situation.PLACEMENT_EXCLUDES_ALL, Situation.TOO_SMALL, Situation.FULL_NOW)
"""The situations in which all nodes reject the repaired pod, and preemption does not help."""


class Repair(Record):
    """An assumed change of a pod or of nodes, which removes one reason why the pod is Pending."""

    condition: str = ""
    """The assumption as a clause, such as "even with a toleration"; empty if no answer shows it."""
    change_pod: Callable[[Pod], Pod] = lambda pod: pod
    nodes: tuple[Node, ...] = ()
    """The nodes that change, as they would be."""

    def replay(self, evidence: Evidence) -> Evidence | None:
        """Return the evidence about the pod after the repair, if the pod then stays Pending.

        Return None if it may then get a node, or if the scheduler cannot be replayed for it.
        """
        if evidence.replay_in is None:
            return None
        pod = self.change_pod(evidence.pod)
        after = evidence.replay_in(pod, self._repaired_cluster(evidence))
        if after.situation not in _STAYS_PENDING:
            return None
        # `replay_in` leaves the autoscaler out, but it may add a node for a pod that has changed.
        replay_autoscaler = evidence.replay_autoscaler if pod != evidence.pod else None
        if replay_autoscaler is None:
            return after
        after = replace(after, replay_autoscaler=replay_autoscaler, autoscaler=evidence.autoscaler)
        return None if replay_autoscaler(pod).adds_node else after

    def _repaired_cluster(self, evidence: Evidence) -> ClusterView:
        """Return the cluster with the changed nodes, and the pod's waiting replicas changed too."""
        cluster = evidence.cluster
        if self.nodes:
            cluster = cluster.with_objects(self.nodes)
        owner = evidence.pod.metadata.controller
        if owner is None:
            return cluster
        for view in evidence.cluster.waiting.values():
            if view.pod.metadata.controller == owner and view.namespace == evidence.pod.namespace:
                cluster = cluster.with_waiting(cluster.view(self.change_pod(view.pod)))
        return cluster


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

    The repair removes those volumes from the pod. Return None unless the pod has such claims, and
    all nodes would reject it even without them.
    """
    # `also_blocked` says what the nodes have against the pod, apart from its unbound claims.
    further = evidence.also_blocked
    if further is None or further.refusing_count < further.node_count or not further.unknown_claims:
        return None
    pod = evidence.pod
    volumes = {
        volume.name
        for volume in pod.spec.volumes
        if f"{pod.namespace}/{claim_name(pod, volume)}" in further.unknown_claims
    }
    return Repair("even with a volume", lambda replica: _without_volumes(replica, volumes))


def _without_volumes(pod: Pod, names: Collection[str]) -> Pod:
    return pod.with_spec(volumes=tuple(v for v in pod.spec.volumes if v.name not in names))


def short_clause(evidence: Evidence) -> str:
    """Return the second cause in a few words, such as "it requests too much memory".

    `evidence` is about the pod after the repair. The clause ends the first sentence of the answer.
    It is empty if the cause cannot be said in a few words.
    """
    groups = evidence.remaining_groups
    causes = [cause for group in groups for cause in group.causes.values()]  # one for each node
    if len(groups) == 1 and all(map(exceeds_node, causes)):
        cause = causes[0]
        if isinstance(cause, InsufficientResource) and cause.allocatable:
            unit = evidence.unit(cause.resource)
            return f"it requests too {'many' if unit.is_gpu else 'much'} {unit.noun}"
    obstacle = describe_obstacle(groups, evidence)
    first_node = next(iter(evidence.funnel.remaining_nodes), "")
    nodes = inflect(len(causes), first_node, "the nodes")
    return f"{nodes} also {obstacle}" if obstacle else ""
