"""The second cause: what still keeps a pod Pending once its first cause is repaired."""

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


class Repair(Record):
    """An assumption that a pod's cause is gone."""

    condition: str = ""
    """The assumption as a clause, such as "even with a toleration", if an answer states it."""
    change_pod: Callable[[Pod], Pod] = lambda pod: pod
    nodes: tuple[Node, ...] = ()
    """The nodes that change, as they would be."""

    def replay(self, evidence: Evidence) -> Evidence | None:
        """Return the evidence about the pod after the repair; None if it may then get a node."""
        if evidence.replay_in is None:
            return None
        pod = self.change_pod(evidence.pod)
        after = evidence.replay_in(pod, self._cluster(evidence))
        if after.situation not in _STAYS_PENDING:
            return None
        autoscaler = evidence.replay_autoscaler if pod != evidence.pod else None
        if autoscaler is None:
            return after
        after = replace(after, replay_autoscaler=autoscaler, autoscaler=evidence.autoscaler)
        return None if autoscaler(pod).adds else after

    def _cluster(self, evidence: Evidence) -> ClusterView:
        """Return the cluster with the repair, which reaches the pod's waiting siblings too."""
        cluster = evidence.cluster
        owner = evidence.pod.metadata.controller
        cluster = cluster.with_objects(self.nodes) if self.nodes else cluster
        for view in evidence.cluster.waiting.values() if owner is not None else ():
            if view.pod.metadata.controller == owner and view.namespace == evidence.pod.namespace:
                cluster = cluster.with_waiting(cluster.view(self.change_pod(view.pod)))
        return cluster


def repair_by(correct: Callable[[Pod], Pod]) -> Repair:
    """Return the repair that corrects values in the pod."""
    return Repair("even with that corrected", correct)


def repair_of_nodes(evidence: Evidence) -> Repair | None:
    """Return the repair if the pod's nodes are all tainted or unavailable, and have more causes."""
    stages = {group.stage for group in evidence.left}
    nodes = evidence.funnel.remaining_nodes
    if stages not in ({FunnelStage.TAINTS}, {FunnelStage.STATE}):
        return None
    by_node = evidence.causes.by_node
    stage = min(stages)
    if not all(any(stage_of(cause) > stage for cause in by_node[name]) for name in nodes):
        return None
    causes = [cause for name in nodes for cause in by_node[name] if stage_of(cause) is stage]
    keys = sorted({cause.key for cause in causes if isinstance(cause, UntoleratedTaint)})
    if stage is FunnelStage.TAINTS:
        more = tuple(Toleration(key, "Exists") for key in keys)
        return Repair(
            "even with a toleration",
            lambda pod: pod.with_spec(tolerations=(*pod.spec.tolerations, *more)),
        )
    if UNREACHABLE in keys or not all(map(may_recover, causes)):
        return None  # what such a node will hold afterwards is not known
    state = "uncordoned" if all(map(is_cordon, causes)) else "available"
    healthy = (_healthy(evidence.cluster.nodes[name].node) for name in nodes)
    return Repair(f"even with {join_few_names(nodes)} {state}", nodes=tuple(healthy))


def _healthy(node: Node) -> Node:
    return replace(
        node, spec=replace(node.spec, unschedulable=False, taints=permanent_taints(node))
    )


def repair_of_claims(evidence: Evidence) -> Repair | None:
    """Return the repair of a pod's unusable claims, if no node would take it without them."""
    also = evidence.also_blocked
    if also is None or also.refusing_count < also.node_count or not also.unknown_claims:
        return None
    pod = evidence.pod
    volumes = {
        volume.name
        for volume in pod.spec.volumes
        if f"{pod.namespace}/{claim_name(pod, volume)}" in also.unknown_claims
    }
    return Repair("even with a volume", lambda each: _without_volumes(each, volumes))


def _without_volumes(pod: Pod, names: Collection[str]) -> Pod:
    return pod.with_spec(volumes=tuple(v for v in pod.spec.volumes if v.name not in names))


def short_clause(evidence: Evidence) -> str:
    """Return a pod's cause in a few words for the end of a headline; empty if that takes more."""
    groups = evidence.left
    causes = [cause for group in groups for cause in group.causes.values()]
    first = causes[0] if len(groups) == 1 and all(map(exceeds_node, causes)) else None
    if isinstance(first, InsufficientResource) and first.allocatable:
        unit = evidence.unit(first.resource)
        return f"it requests too {'many' if unit.is_gpu else 'much'} {unit.noun}"
    why = describe_obstacle(groups, evidence)
    count = len(causes)
    nodes = inflect(count, next(iter(evidence.funnel.remaining_nodes), ""), "the nodes")
    return f"{nodes} also {why}" if why else ""
