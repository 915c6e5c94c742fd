"""Tests whether a suspect, such as a broken agent or a new revision, keeps a pod Pending.

Before an answer blames something, kschedx assumes that this one thing is put right, and replays the
scheduler. For example, an agent that has not removed its startup taint is blamed only if the pod
would get further without that taint. The `with_*` and `without_*` functions build the assumption,
which is a `Repair`, and `gets_further` tests it.
"""

from kschedx.base.record import replace
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.rejections.funnel import FunnelStage, stage_of
from kschedx.diagnosis.repairs import Repair, carry_over, last_stage
from kschedx.diagnosis.resources.requests import RequestOrigin
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Container, Pod, PodTemplate
from kschedx.model.api.quantity import format_exact
from kschedx.model.api.release import Release
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.mutations.new_pod import next_pod_of
from kschedx.model.cluster.status.needs import Need, NeedKind
from kschedx.model.cluster.workloads.revisions import (
    previous_revision,
    revisions_of,
    template_of_revision,
)
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.replay.engine.causes.placement import NodeAffinityMismatch


def gets_further(repair: Repair | None, evidence: Evidence) -> bool:
    """Return whether the repair brings the pod closer to getting a node.

    That is so if the pod then gets a node, fails only at a later stage (such as capacity instead
    of labels), or has fewer obstacles on its best node. If there is no repair or it cannot be
    replayed, the suspect is not cleared, and the result is True.
    """
    if repair is None or not evidence.remaining_groups:
        return True
    after = repair.replay(evidence)
    # `after` is None if the pod may then get a node, or cannot be replayed.
    if after is None or last_stage(after) > last_stage(evidence):
        return True
    nodes = evidence.funnel.remaining_nodes
    fewest_after = min(_count_obstacles(node, after) for node in nodes)
    fewest_before = min(_count_obstacles(node, evidence) for node in nodes)
    return fewest_after < fewest_before


def _count_obstacles(node: str, evidence: Evidence) -> tuple[int, int]:
    """Return (failed rules, kinds of missing room) for a node. A lower pair is closer to fitting.

    Missing room, such as too little cpu, is counted only if the node fails no rule.
    """
    causes = evidence.causes.by_node.get(node, ())
    failed_rules = sum(
        len(cause.failed) if isinstance(cause, NodeAffinityMismatch) else 1
        for cause in causes
        if stage_of(cause) < FunnelStage.CAPACITY
    )
    if failed_rules:
        return failed_rules, 0
    return 0, len(causes)


def repair_meeting_need(need: Need, evidence: Evidence) -> Repair | None:
    """Return the repair in which an agent has done its work on the nodes that lack it.

    The agent has removed a taint, set a label or published a resource. Return None for any other
    kind of need, and for a need that names no nodes.
    """
    if need.kind not in (NeedKind.TAINT, NeedKind.LABEL, NeedKind.RESOURCE) or not need.nodes:
        return None
    views = filter(None, map(evidence.cluster.nodes.get, need.nodes))
    return Repair(nodes=tuple(_node_with_need_met(view.node, need, evidence) for view in views))


def _node_with_need_met(node: Node, need: Need, evidence: Evidence) -> Node:
    """Return the node without the taint, or with the resource or label, that `need` names."""
    if need.kind is NeedKind.TAINT:
        taints = tuple(taint for taint in node.spec.taints if taint.key != need.name)
        return replace(node, spec=replace(node.spec, taints=taints))
    if need.kind is NeedKind.RESOURCE:
        # The node gets enough for the waiting pod and for the pods that it already has.
        pods = evidence.attempt.pod, *evidence.cluster.nodes[node.name].pods
        enough = sum(pod.spec_requests.get(need.name, 0) for pod in pods)
        return node.with_capacity(need.name, format_exact(need.name, enough))
    return node.with_label(need.name, _required_label_value(need.name, node, evidence))


def _required_label_value(key: str, node: Node, evidence: Evidence) -> str:
    """Return the first value in the pod's rules for a label that the node fails; else ""."""
    for cause in evidence.causes.by_node.get(node.name, ()):
        if not isinstance(cause, NodeAffinityMismatch):
            continue
        for requirement in cause.failed:
            if requirement.key == key and requirement.values:
                return requirement.values[0]
    return ""


def repair_of_raised_request(origin: RequestOrigin, resource: str) -> Repair:
    """Return the repair in which a raised request is back at the amount in the pod's template.

    `origin` describes the increase, which a VerticalPodAutoscaler or a webhook may have made.
    """

    def as_written(container: Container) -> Container:
        if container.name != origin.container:
            return container
        requests = {
            **container.resources.requests,
            resource: format_exact(resource, origin.template_request or 0),
        }
        return replace(container, resources=replace(container.resources, requests=requests))

    return Repair(change_pod=lambda pod: pod.with_containers(as_written))


def repair_without_selector(key: str) -> Repair:
    """Return the repair in which the pod's nodeSelector does not have this key."""

    def change(pod: Pod) -> Pod:
        selector = pod.spec.node_selector
        return pod.with_spec(node_selector={k: selector[k] for k in selector if k != key})

    return Repair(change_pod=change)


def repair_by_rollback(evidence: Evidence) -> Repair | None:
    """Return the repair that undoes the last change of the pod's workload; None without one."""
    owner = evidence.template_owner
    snapshot = evidence.snapshot
    if not isinstance(owner, Workload):
        return None
    revisions = revisions_of(owner, snapshot)
    if not revisions:
        return None
    # A template that is not applied yet has no revision of its own, so the one before it is the
    # newest revision in the cluster.
    is_applied = (
        not evidence.is_from_unapplied_manifest or revisions[0].template.spec == owner.template.spec
    )
    previous = previous_revision(owner, snapshot) if is_applied else revisions[0]
    if previous is None:
        return None
    return repair_with_template(owner.template, template_of_revision(previous), evidence)


def repair_with_template(
    current: PodTemplate, other: PodTemplate, evidence: Evidence
) -> Repair | None:
    """Return the repair in which the pod's workload has the `other` template instead of `current`.

    The pod changes only in the fields of its spec in which the two templates differ. Return None
    if the pod has no owner with a template, or if `other` has no containers.
    """
    owner = evidence.template_owner
    if owner is None or not other.spec.containers:
        return None
    admission = Admission(evidence.snapshot, Release())
    before = next_pod_of(owner, admission, current).spec
    after = next_pod_of(owner, admission, other).spec
    return Repair(change_pod=lambda pod: carry_over(pod, before, after))
