"""Small Kubernetes objects for tests: only what a test is about is spelled out."""

from collections.abc import Mapping, Sequence
from typing import Any

import msgspec

from kschedx.answers.pending.replay import Replay
from kschedx.answers.question.setup import Setup
from kschedx.base.record import replace
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.release import Release
from kschedx.model.cluster.scheduling.accounting import Accounting
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.snapshot.coverage import InputCoverage
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.plugin import FilterPlugin, ScorePlugin
from kschedx.replay.schedulers.kube.configuration import KubeConfiguration
from kschedx.replay.schedulers.kube.cycle import KubeScheduler
from kschedx.replay.simulate.control_plane import ControlPlane

RELEASE = Release()


def pod(
    name: str = "p",
    *,
    namespace: str = "default",
    labels: Mapping[str, str] | None = None,
    requests: Mapping[str, str] | None = None,
    node: str = "",
    priority: int = 0,
    started: str | None = None,
    metadata: Mapping[str, Any] | None = None,
    spec: Mapping[str, Any] | None = None,
    status: Mapping[str, Any] | None = None,
) -> Pod:
    """A pod with one container; `metadata`, `spec` and `status` are merged over the rest."""
    raw = {
        "metadata": {
            "name": name,
            "namespace": namespace,
            "uid": f"{namespace}-{name}",
            "labels": dict(labels or {}),
            **(metadata or {}),
        },
        "spec": {
            "containers": [{"name": "main", "resources": {"requests": dict(requests or {})}}],
            "schedulerName": "default-scheduler",
            "priority": priority,
            **({"nodeName": node} if node else {}),
            **(spec or {}),
        },
        "status": {
            "phase": "Running" if node else "Pending",
            **({"startTime": started} if started else {}),
            **(status or {}),
        },
    }
    return msgspec.convert(raw, Pod)


def node(
    name: str = "n1",
    *,
    labels: Mapping[str, str] | None = None,
    allocatable: Mapping[str, str] | None = None,
    taints: Sequence[Mapping[str, str]] = (),
    unschedulable: bool = False,
    status: Mapping[str, Any] | None = None,
) -> Node:
    """A node with 4 cpu, 8Gi and room for 110 pods, where nothing else is said."""
    room = {"cpu": "4", "memory": "8Gi", "pods": "110", **(allocatable or {})}
    raw = {
        "metadata": {
            "name": name,
            "uid": f"node-{name}",
            "labels": {"kubernetes.io/hostname": name, **(labels or {})},
        },
        "spec": {"taints": list(taints), "unschedulable": unschedulable},
        "status": {"capacity": room, "allocatable": room, **(status or {})},
    }
    return msgspec.convert(raw, Node)


def budget(
    name: str = "pdb",
    *,
    namespace: str = "default",
    labels: Mapping[str, str] | None = None,
    allowed: int = 0,
    disrupted: Sequence[str] = (),
) -> PodDisruptionBudget:
    """A disruption budget over the pods with these labels."""
    raw = {
        "metadata": {"name": name, "namespace": namespace},
        "spec": {"selector": {"matchLabels": dict(labels or {})}},
        "status": {"disruptionsAllowed": allowed, "disruptedPods": dict.fromkeys(disrupted)},
    }
    return msgspec.convert(raw, PodDisruptionBudget)


def snapshot(*objects: Object, complete: bool = True) -> Snapshot:
    """All that the cluster holds."""
    return replace(Snapshot().with_objects(objects), coverage=InputCoverage(complete=complete))


def cluster(*objects: Object, accounting: Accounting | None = None) -> ClusterView:
    """A view of these objects, which are all that the cluster holds."""
    return ClusterView.of(snapshot(*objects), accounting)


def pod_view(*args: Any, accounting: Accounting | None = None, **kwargs: Any) -> PodView:
    """The view of one `pod(...)`."""
    return PodView.of(pod(*args, **kwargs), accounting or Accounting())


def node_view(host: Node, *pods: Pod, accounting: Accounting | None = None) -> NodeView:
    """A node with these pods on it."""
    accounting = accounting or Accounting()
    return NodeView(host, tuple(PodView.of(p, accounting) for p in pods))


def rejections(rule: FilterPlugin, waiting: Pod, view: ClusterView) -> dict[str, tuple[Cause, ...]]:
    """What the rule has against each node, by name; {} where it has nothing to say of the pod."""
    prepared = rule.prepare(view.view(waiting), view)
    if prepared.skip:
        return {}
    if prepared.rejection_causes:
        return dict.fromkeys(view.nodes, prepared.rejection_causes)
    return {name: tuple(rule.filter(prepared.state, host)) for name, host in view.nodes.items()}


def scores(rule: ScorePlugin, waiting: Pod, view: ClusterView) -> dict[str, int]:
    """Each node's normalised score, all of them feasible; {} where the rule adds nothing."""
    hosts = tuple(view.nodes.values())
    state = rule.prepare_score(view.view(waiting), view, hosts)
    if state is None:
        return {}
    return dict(rule.normalize(state, {host.name: rule.score(state, host) for host in hosts}))


def setup(release: Release = RELEASE, configuration: KubeConfiguration | None = None) -> Setup:
    """kube-scheduler beside an API server of the same release."""
    return Setup(release, KubeScheduler(release, configuration))


def replay(held: Snapshot, release: Release = RELEASE) -> Replay:
    """The snapshot with that release's kube-scheduler."""
    scheduler = KubeScheduler(release)
    return Replay(ClusterView.of(held, scheduler.accounting), scheduler, release)


def control_plane(scheduler: KubeScheduler) -> ControlPlane:
    """The scheduler beside an API server of the same release."""
    return ControlPlane(scheduler, scheduler.release)


def with_coverage(held: Snapshot, **fields: Any) -> Snapshot:
    """Return the snapshot as if its reader had recorded these limits of the input."""
    return replace(held, coverage=replace(held.coverage, **fields))
