"""A namespace for one test on a real control plane, and a shell with its kubeconfig."""

from __future__ import annotations

import json
import time
from collections.abc import Callable
from typing import Any, Final

from tests.judges.live.control_plane import MERGE, Api, Raw
from tests.judges.live.machines import LOOK_SECONDS
from tests.judges.live.troubles import path

GROUPS: Final = {
    **dict.fromkeys(("Deployment", "ReplicaSet", "StatefulSet", "DaemonSet"), "apps"),
    "Job": "batch",
    "StorageClass": "storage.k8s.io",
    "PriorityClass": "scheduling.k8s.io",
    "RuntimeClass": "node.k8s.io",
}
GLOBAL: Final = ("Node", "PersistentVolume", "StorageClass", "PriorityClass", "RuntimeClass")
WORKLOADS: Final = ("Deployment", "ReplicaSet", "StatefulSet", "DaemonSet", "Job", "Pod")


class Namespace:
    """The objects of one test."""

    def __init__(self, api: Api, name: str) -> None:
        self.api, self.name = api, name
        self.created: list[str] = []
        api.create("/api/v1/namespaces", {"metadata": {"name": name}})

    def path(self, kind: str, name: str = "") -> str:
        plural = kind.lower() + ("es" if kind.endswith("s") else "s")
        where = path("" if kind in GLOBAL else self.name, plural, GROUPS.get(kind, ""))
        return f"{where}/{name}" if name else where

    def path_of(self, item: Raw) -> str:
        return self.path(item["kind"], item["metadata"]["name"])

    def create(self, item: Raw) -> None:
        self.api.create(self.path(item["kind"]), item)
        self.created.append(self.path_of(item))
        if item["kind"] == "Node":  # admission adds the taint not-ready, and no controller ends it
            self.api.call("PATCH", self.path_of(item), {"spec": item["spec"]}, MERGE)

    def is_ready(self, item: Raw) -> bool:
        """Return whether the workload has all its pods, and each is up to date and Ready."""
        found = self.api.call("GET", self.path_of(item))[1]
        status = found["status"]
        if item["kind"] == "Pod":
            return found["kind"] == "Pod" and status["phase"] == "Running"
        counts = {
            "Job": ["ready"],
            "DaemonSet": ["desiredNumberScheduled", "updatedNumberScheduled", "numberReady"],
        }.get(item["kind"], ["replicas", "updatedReplicas", "readyReplicas"])
        generation = found["metadata"]["generation"]
        is_current = status.get("observedGeneration", generation) == generation
        return is_current and all(status.get(n) == item["spec"].get("replicas", 1) for n in counts)

    def shows_trouble(self) -> bool:
        """Return whether a kubelet, the scheduler or a controller has given up, or never starts."""
        signs = "Unschedulable", '"waiting"', "FailedCreate", '"Suspended"', "default-schedular"
        text = json.dumps([self.api.call("GET", self.path(kind)) for kind in ("Pod", "Event")])
        return any(sign in text for sign in signs)

    def clear(self) -> None:
        kinds = (*WORKLOADS, "PersistentVolumeClaim")
        for where in (*map(self.path, kinds), *self.created):
            self.api.call("DELETE", f"{where}?gracePeriodSeconds=0&propagationPolicy=Background")
        for where in self.created:
            self.api.call("PATCH", where, {"metadata": {"finalizers": None}}, MERGE)


def wait_until(condition: Callable[[], object], failure: str) -> None:
    until = time.monotonic() + 40
    while not condition():
        assert time.monotonic() < until, failure
        time.sleep(LOOK_SECONDS)


Asked = Callable[..., tuple[int, Any, str]]
