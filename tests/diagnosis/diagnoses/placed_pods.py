"""Builders of pods that have a node and do not start."""

from typing import Any

import msgspec

from kschedx.base.record import replace
from kschedx.model.api.event import Event
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.explanation import Explanation
from tests.builders import node, pod, replay, snapshot

NOW = "2026-03-10T10:00:00Z"
OLD, YOUNG = "2026-03-10T09:00:00Z", "2026-03-10T09:59:40Z"
READY = node(labels={"kubernetes.io/os": "linux", "kubernetes.io/arch": "arm64"})


def placed(reason: str = "ContainerCreating", message: str = "", at: str = OLD, **more: Any) -> Pod:
    state = {"waiting": {"reason": reason, "message": message}}
    statuses = [{"name": "main", "state": state}] if reason else []
    status = {"phase": "Pending", "containerStatuses": statuses, **more.pop("status", {})}
    return pod(node="n1", metadata={"creationTimestamp": at}, status=status, **more)


def initializing(at: str = OLD, **status: Any) -> Pod:
    statuses = {"initContainerStatuses": [{"name": "init", **status}]}
    return placed(
        "PodInitializing", at=at, status=statuses, spec={"initContainers": [{"name": "init"}]}
    )


def event(reason: str, message: str = "", minute: int = 59) -> Event:
    raw = {
        "metadata": {"name": f"p.{reason}{minute}", "namespace": "default"},
        "involvedObject": {"kind": "Pod", "namespace": "default", "name": "p"},
        "reason": reason,
        "message": message,
        "lastTimestamp": f"2026-03-10T09:{minute:02}:00Z",
    }
    return msgspec.convert(raw, Event)


def with_ready(status: str) -> Object:
    return node(status={"conditions": [{"type": "Ready", "status": status}]})


def held(*objects: Object) -> Snapshot:
    return replace(snapshot(READY, *objects), taken_at=NOW)


def explained(cluster: Snapshot) -> Explanation:
    return replay(cluster).explain(cluster.all(Pod)["default/p"], with_fixes=True)


NO_IP = event(
    "FailedCreatePodSandBox", "failed to setup network: no IP addresses available in range set"
)
