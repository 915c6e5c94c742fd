"""Small complete clusters for rollouts, as an API server would store them."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from typing import Any

import msgspec
from hypothesis import strategies as st

from kschedx.answers.question.setup import Setup
from kschedx.answers.rollouts.upgrade import UpgradeOptions
from kschedx.answers.rollouts.upgrade_target import find_workload
from kschedx.changes.scenarios.drain.kubectl import DrainOptions
from kschedx.changes.scenarios.drain.maintenance import Maintenance, SimulatedMaintenance
from kschedx.changes.scenarios.drain.node_replacement import NodeReplacement
from kschedx.changes.scenarios.rollout.policies import Hold, Reserve
from kschedx.model.api.release import parse_release
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.clock import Timing
from kschedx.model.cluster.workloads.revisions import with_restart
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.schedulers.kube.cycle import KubeScheduler
from kschedx.replay.simulate.orders import Choices
from kschedx.replay.simulate.rollout import Rollout, SimulatedRollout
from kschedx.replay.simulate.world import DEFAULT_POLICY, SchedulingPolicy
from tests.builders import control_plane
from tests.builders import setup as setup_of
from tests.loading import snapshot_from_objects

Raw = dict[str, Any]
POLICIES = (DEFAULT_POLICY, Hold(), Reserve())
TIMING = Timing(stop_seconds=10, removal_seconds=1, start_seconds=5)


def node(name: str, cpu: str = "4", *, labels: Mapping[str, str] | None = None) -> Raw:
    room = {"cpu": cpu, "memory": "16Gi", "pods": "110"}
    return {
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": {
            "name": name,
            "uid": name,
            "labels": {"kubernetes.io/hostname": name, **(labels or {})},
        },
        "status": {"capacity": room, "allocatable": room},
    }


def spec(cpu: str, **more: Any) -> Raw:
    return {
        "schedulerName": "default-scheduler",
        "priority": 0,
        "terminationGracePeriodSeconds": 30,
        "containers": [{"name": "c", "image": "app:1", "resources": {"requests": {"cpu": cpu}}}],
        **more,
    }


def pod(
    name: str,
    cpu: str,
    *,
    on: str = "",
    owner: tuple[str, str] | None = None,
    labels: Mapping[str, str] | None = None,
    **more: Any,
) -> Raw:
    """A pod that runs and is Ready where it has a node, and waits where it has none."""
    ready = "True" if on else "False"
    metadata: Raw = {
        "name": name,
        "namespace": "default",
        "uid": name,
        "labels": {"app": name, **(labels or {})},
    }
    if owner is not None:
        kind, controller = owner
        metadata["ownerReferences"] = [
            {"kind": kind, "name": controller, "uid": controller, "controller": True}
        ]
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": metadata,
        "spec": spec(cpu, **more, **({"nodeName": on} if on else {})),
        "status": {
            "phase": "Running" if on else "Pending",
            "conditions": [{"type": "Ready", "status": ready}],
            **({"startTime": "2026-03-01T08:00:05Z"} if on else {}),
        },
    }


def _workload(
    kind: str,
    name: str,
    replicas: int,
    *,
    cpu: str,
    workload_spec: Raw | None = None,
    more: Raw | None = None,
) -> Raw:
    template = {"metadata": {"labels": {"app": name}}, "spec": spec(cpu, **(more or {}))}
    return {
        "apiVersion": "apps/v1",
        "kind": kind,
        "metadata": {"name": name, "namespace": "default", "uid": name},
        "spec": {
            "replicas": replicas,
            "selector": {"matchLabels": {"app": name}},
            "template": template,
            **(workload_spec or {}),
        },
    }


def stateful_set(
    name: str, cpu: str, *nodes: str, workload_spec: Raw | None = None, **more: Any
) -> list[Raw]:
    """A set with a Ready pod on each of these nodes; an empty name leaves its pod waiting."""
    revision = f"{name}-old"
    item = _workload(
        "StatefulSet", name, len(nodes), cpu=cpu, workload_spec=workload_spec, more=dict(more)
    )
    item["status"] = {"currentRevision": revision, "updateRevision": revision}
    labels = {"app": name, "controller-revision-hash": revision}
    return [
        item,
        *(
            pod(f"{name}-{i}", cpu, on=n, owner=("StatefulSet", name), labels=labels, **more)
            for i, n in enumerate(nodes)
        ),
    ]


def deployment(
    name: str, cpu: str, *nodes: str, workload_spec: Raw | None = None, **more: Any
) -> list[Raw]:
    """A Deployment whose one ReplicaSet has a Ready pod on each of these nodes."""
    item = _workload(
        "Deployment", name, len(nodes), cpu=cpu, workload_spec=workload_spec, more=dict(more)
    )
    replica_set = _workload("ReplicaSet", f"{name}-old", len(nodes), cpu=cpu, more=dict(more))
    replica_set["spec"]["template"] = item["spec"]["template"]
    replica_set["metadata"]["ownerReferences"] = [
        {"kind": "Deployment", "name": name, "uid": name, "controller": True}
    ]
    owner = ("ReplicaSet", f"{name}-old")
    labels = {"app": name}
    return [
        item,
        replica_set,
        *(
            pod(f"{name}-old-{i}", cpu, on=n, owner=owner, labels=labels, **more)
            for i, n in enumerate(nodes)
        ),
    ]


def daemon_set(name: str, cpu: str, *nodes: str, workload_spec: Raw | None = None) -> list[Raw]:
    """A DaemonSet with a Ready pod on each of these nodes."""
    item = _workload("DaemonSet", name, 0, cpu=cpu, workload_spec=workload_spec)
    del item["spec"]["replicas"]
    item["status"] = {"desiredNumberScheduled": len(nodes)}
    labels = {"app": name, "controller-revision-hash": "old"}
    return [
        item,
        *(pod(f"{name}-{n}", cpu, on=n, owner=("DaemonSet", name), labels=labels) for n in nodes),
    ]


def budget(name: str, app: str, **rule: Any) -> Raw:
    """A disruption budget as its controller has left it, without counts."""
    return {
        "apiVersion": "policy/v1",
        "kind": "PodDisruptionBudget",
        "metadata": {"name": name, "namespace": "default", "uid": name},
        "spec": {"selector": {"matchLabels": {"app": app}}, **rule},
        "status": {"disruptionsAllowed": 7},
    }


def spread_over_nodes(app: str) -> Raw:
    """For the spec of pods: evenly over all nodes, cordoned ones included."""
    constraint = {
        "maxSkew": 1,
        "topologyKey": "kubernetes.io/hostname",
        "whenUnsatisfiable": "DoNotSchedule",
        "labelSelector": {"matchLabels": {"app": app}},
    }
    return {"topologySpreadConstraints": [constraint]}


def cluster(*parts: Raw | list[Raw], version: str = "1.35") -> Snapshot:
    """Everything that the cluster holds."""
    objects = [item for part in parts for item in (part if isinstance(part, list) else [part])]
    encoded = [msgspec.Raw(msgspec.json.encode(item)) for item in objects]
    return snapshot_from_objects(encoded, parse_release(version))


def scheduler(version: str = "1.35", gates: Mapping[str, bool] | None = None) -> KubeScheduler:
    return KubeScheduler(parse_release(version, gates))


def choice(version: str = "1.35", gates: Mapping[str, bool] | None = None) -> Setup:
    return setup_of(parse_release(version, gates))


def options(**fields: Any) -> UpgradeOptions:
    return UpgradeOptions(timing=TIMING, **fields)


def workload(snapshot: Snapshot, name: str) -> Rollable:
    return find_workload(snapshot, name, None)


def rolled(
    snapshot: Snapshot,
    *steps: Rollable,
    name: str = "web",
    policy: SchedulingPolicy = POLICIES[0],
    version: str = "1.35",
    gates: Mapping[str, bool] | None = None,
    choices: Choices | None = None,
    **conditions: Any,
) -> SimulatedRollout:
    """One order of a rollout, by default the least favourable.

    Without steps the template is touched.
    """
    first = steps or (with_restart(workload(snapshot, name)),)
    plane = control_plane(scheduler(version, gates))
    conditions = {"timing": TIMING, "policy": policy, **conditions}
    return Rollout(plane, snapshot, first, **conditions).simulate(choices)


def drained(
    snapshot: Snapshot, *names: str, replacement: NodeReplacement | None = None, **flags: Any
) -> SimulatedMaintenance:
    """These nodes drained, or upgraded; `flags`: options of kubectl drain."""
    options = DrainOptions(**{"ignore_daemonsets": True, "delete_emptydir_data": True, **flags})
    plane = control_plane(scheduler())
    return Maintenance(plane, snapshot, names, options, replacement, TIMING).simulate()


def places(rollout: SimulatedRollout) -> dict[str, str]:
    """Pod name -> node at the end; empty for a pod that waits."""
    return {live.pod.name: live.node for _, live in sorted(rollout.world.store.pods.items())}


@st.composite
def crowded(draw: Any) -> Snapshot:
    """A workload and others beside it on nodes that are full or nearly so."""
    cpus = st.sampled_from(["500m", "1", "1500m", "2", "3"])
    names = [f"n{i}" for i in range(draw(st.integers(1, 3)))]
    homes = st.lists(st.sampled_from(names), min_size=1, max_size=3)
    priorities = st.sampled_from([0, 0, 0, 5])
    never = st.sampled_from([{}, {"preemptionPolicy": "Never"}])
    parts: list[list[Raw]] = []
    make = draw(st.sampled_from([stateful_set, deployment]))
    parts.append(make("db", draw(cpus), *draw(homes), priority=draw(priorities), **draw(never)))
    for i in range(draw(st.integers(1, 3))):
        more = {"priority": draw(priorities), **draw(never)}
        parts.append(deployment(f"web{i}", draw(cpus), *draw(homes), **more))
    used: Counter[str] = Counter()
    for item in (item for part in parts for item in part if item["kind"] == "Pod"):
        asked = str(item["spec"]["containers"][0]["resources"]["requests"]["cpu"])
        used[item["spec"]["nodeName"]] += int(asked[:-1]) if asked[-1] == "m" else int(asked) * 1000
    spare = st.sampled_from([0, 0, 500, 1000])
    nodes = [node(name, f"{max(used[name], 500) + draw(spare)}m") for name in names]
    return cluster(*nodes, *parts)
