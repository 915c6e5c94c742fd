"""The test that a culprit must pass: with that one thing put right, does the pod get further?

Whoever blames a component, an addition of admission or a revision for a pod without a node builds
the repair here, and asks `gets_further`.
"""

from kschedx.base.record import replace
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.rejections.funnel import FunnelStage, stage_of
from kschedx.diagnosis.explain.resources.requests import RequestOrigin
from kschedx.diagnosis.explain.second_cause import Repair
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Container, Pod, PodSpec, PodTemplate
from kschedx.model.api.quantity import format_exact
from kschedx.model.api.release import Release
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.mutations.new_pod import next_pod_of
from kschedx.model.cluster.needs import Need, NeedKind
from kschedx.model.cluster.revisions import previous_revision, revisions_of, template_of_revision
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.replay.engine.causes.placement import NodeAffinityMismatch


def gets_further(repair: Repair | None, evidence: Evidence) -> bool:
    """Return whether the pod then gets a node, meets a later cause, or has fewer obstacles.

    What cannot be replayed is not cleared of the blame, so the result is then True.
    """
    after = repair.replay(evidence) if repair is not None and evidence.left else None
    if after is None or _last_stage(after) > _last_stage(evidence):
        return True
    nodes = evidence.funnel.remaining_nodes
    return min(_obstacles(n, after) for n in nodes) < min(_obstacles(n, evidence) for n in nodes)


def _last_stage(evidence: Evidence) -> FunnelStage:
    return max((group.stage for group in evidence.left), default=FunnelStage.PINNED)


def _obstacles(node: str, evidence: Evidence) -> tuple[int, int]:
    """Count the rules that a node fails, and if there are none, the kinds of room that it lacks."""
    causes = evidence.causes.by_node.get(node, ())
    rules = sum(
        len(cause.failed) if isinstance(cause, NodeAffinityMismatch) else 1
        for cause in causes
        if stage_of(cause) < FunnelStage.CAPACITY
    )
    return rules, 0 if rules else len(causes)


def with_need_met(need: Need, evidence: Evidence) -> Repair | None:
    """Return the repair in which an agent has done its work on the nodes; None for other needs."""
    if need.kind not in (NeedKind.TAINT, NeedKind.LABEL, NeedKind.RESOURCE) or not need.nodes:
        return None
    views = filter(None, map(evidence.cluster.nodes.get, need.nodes))
    return Repair(nodes=tuple(_served(view.node, need, evidence) for view in views))


def _served(node: Node, need: Need, evidence: Evidence) -> Node:
    if need.kind is NeedKind.TAINT:
        taints = tuple(taint for taint in node.spec.taints if taint.key != need.name)
        return replace(node, spec=replace(node.spec, taints=taints))
    if need.kind is NeedKind.RESOURCE:
        pods = evidence.attempt.pod, *evidence.cluster.nodes[node.name].pods
        enough = sum(pod.spec_requests.get(need.name, 0) for pod in pods)
        return node.with_capacity(need.name, format_exact(need.name, enough))
    causes = evidence.causes.by_node.get(node.name, ())
    rules = (r for cause in causes if isinstance(cause, NodeAffinityMismatch) for r in cause.failed)
    wanted = (value for rule in rules if rule.key == need.name for value in rule.values)
    return node.with_label(need.name, next(wanted, ""))


def without_raise(origin: RequestOrigin, resource: str) -> Repair:
    """Return the repair in which a container requests what the template says."""

    def as_written(container: Container) -> Container:
        if container.name != origin.container:
            return container
        requests = {
            **container.resources.requests,
            resource: format_exact(resource, origin.before or 0),
        }
        return replace(container, resources=replace(container.resources, requests=requests))

    return Repair(change_pod=lambda pod: pod.with_containers(as_written))


def without_selector(key: str) -> Repair:
    """Return the repair in which nothing has added this key to the nodeSelector."""

    def change(pod: Pod) -> Pod:
        selector = pod.spec.node_selector
        return pod.with_spec(node_selector={k: selector[k] for k in selector if k != key})

    return Repair(change_pod=change)


def with_previous_revision(evidence: Evidence) -> Repair | None:
    """Return the repair that undoes the last change of the pod's workload; None without one."""
    owner = evidence.template_owner
    snapshot = evidence.snapshot
    if not isinstance(owner, Workload) or not (revisions := revisions_of(owner, snapshot)):
        return None
    # A template that is not applied yet has no revision of its own.
    is_applied = not evidence.planned or revisions[0].template.spec == owner.template.spec
    previous = previous_revision(owner, snapshot) if is_applied else revisions[0]
    if previous is None:
        return None
    return with_template(owner.template, template_of_revision(previous), evidence)


def with_template(own: PodTemplate, other: PodTemplate, evidence: Evidence) -> Repair | None:
    """Return the repair that gives the pod the fields in which another template differs."""
    if (owner := evidence.template_owner) is None or not other.spec.containers:
        return None
    admission = Admission(evidence.snapshot, Release())
    before, after = (next_pod_of(owner, admission, template).spec for template in (own, other))
    fields = PodSpec.__struct_fields__
    changed = {f: getattr(after, f) for f in fields if getattr(after, f) != getattr(before, f)}
    return Repair(change_pod=lambda pod: pod.with_spec(**changed))
