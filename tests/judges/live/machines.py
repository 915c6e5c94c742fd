"""Plays the machines of a control plane that has none.

`python -m tests.judges.live.machines BINARIES FOLDER`.

It starts the control plane, prints where its kubeconfig is, and then acts as every node's kubelet
and as the attacher of every CSI driver. Which volume is attached where, and when, is decided by the
real attach/detach controller: a pod starts once all its volumes are attached to its node.

A pod with the annotation kubelet-stand-in/crash runs, but never becomes Ready. One with
kubelet-stand-in/finish succeeds at once. One with MISSING_IMAGE, or whose envFrom names a Secret
that does not exist, never starts.
"""

from __future__ import annotations

import contextlib
import signal
import sys
import time
from pathlib import Path
from typing import Any, Final

from tests.judges.live.control_plane import MERGE, Api, ControlPlane, Raw

STOP_SECONDS: Final = 0.3
"""From the deletion of a pod until its containers have stopped."""
GONE_SECONDS: Final = 0.3
"""From then until its volumes are unmounted and the object is removed."""
LOOK_SECONDS: Final = 0.1
CRASH: Final = "kubelet-stand-in/crash"
FINISH: Final = "kubelet-stand-in/finish"
MISSING_IMAGE: Final = "app:missing"
STATUS: Final = "application/strategic-merge-patch+json"


class Machines:
    """All kubelets and CSI attachers of a cluster."""

    def __init__(self, api: Api) -> None:
        self.api = api
        self.deleted_at: dict[str, float] = {}
        """When the deletion of a pod was first seen, by uid."""
        self.in_use: dict[str, list[str]] = {}
        """Node -> the volumes that it reports as mounted."""

    def items(self, path: str) -> list[Raw]:
        return list(self.api.call("GET", path)[1].get("items") or ())

    def act(self) -> None:
        """Look at everything once, and do what is due."""
        attached = self._attach()
        pods = [pod for pod in self.items("/api/v1/pods") if pod["spec"].get("nodeName")]
        disks = self._disks() if any(map(_claims, pods)) else {}
        gone = [pod for pod in pods if self._stop(pod)]
        self._report_mounted([pod for pod in pods if pod not in gone], disks)
        for pod in gone:
            self.api.call("DELETE", f"{_path(pod)}?gracePeriodSeconds=0")
        for pod in pods:
            waits = pod["status"].get("phase", "Pending") == "Pending"
            if waits and "deletionTimestamp" not in pod["metadata"]:
                node = pod["spec"]["nodeName"]
                needed = [disks[claim][0] for claim in _claims(pod) if claim in disks]
                if all((node, volume) in attached for volume in needed):
                    status = self._refused(pod) or _running(pod)
                    self.api.call("PATCH", f"{_path(pod)}/status", status, STATUS)

    def _refused(self, pod: Raw) -> Raw | None:
        """The status of a pod whose first container cannot start; None if it can."""
        container, waiting = pod["spec"]["containers"][0], None
        if container["image"] == MISSING_IMAGE:
            message = f'failed to pull and unpack image "{MISSING_IMAGE}": not found'
            waiting = {"reason": "ErrImagePull", "message": message}
        secrets = f"/api/v1/namespaces/{pod['metadata']['namespace']}/secrets"
        for source in container.get("envFrom", ()):
            name = source.get("secretRef", {}).get("name")
            if name and self.api.call("GET", f"{secrets}/{name}")[0] == 404:
                message = f'secret "{name}" not found'
                waiting = {"reason": "CreateContainerConfigError", "message": message}
        status = {key: container[key] for key in ("name", "image")}
        status |= {"imageID": "", "ready": False, "restartCount": 0, "state": {"waiting": waiting}}
        return waiting and {"status": {"containerStatuses": [status]}}

    def _attach(self) -> set[tuple[str, str]]:
        """Do what the attachers are asked for; (node, volume) of all that is attached."""
        path = "/apis/storage.k8s.io/v1/volumeattachments"
        found = set()
        for item in self.items(path):
            if not (item.get("status") or {}).get("attached"):
                done = {"status": {"attached": True}}
                self.api.call("PATCH", f"{path}/{item['metadata']['name']}/status", done, MERGE)
            found.add((item["spec"]["nodeName"], item["spec"]["source"]["persistentVolumeName"]))
        return found

    def _disks(self) -> dict[str, tuple[str, str]]:
        """Claim -> its volume and what nodes call it, for volumes that have to be attached."""
        volumes = {
            item["metadata"]["name"]: item["spec"]
            for item in self.items("/api/v1/persistentvolumes")
        }
        drivers = self.items("/apis/storage.k8s.io/v1/csidrivers")
        mounted_only = {d["metadata"]["name"] for d in drivers if not d["spec"]["attachRequired"]}
        found = {}
        for claim in self.items("/api/v1/persistentvolumeclaims"):
            name = claim["spec"].get("volumeName", "")
            csi = volumes.get(name, {}).get("csi")
            if csi and csi["driver"] not in mounted_only:
                key = f"{claim['metadata']['namespace']}/{claim['metadata']['name']}"
                found[key] = name, f"kubernetes.io/csi/{csi['driver']}^{csi['volumeHandle']}"
        return found

    def _stop(self, pod: Raw) -> bool:
        """Stop a deleted pod; whether it is due to be removed."""
        if "deletionTimestamp" not in pod["metadata"]:
            return False
        since = time.monotonic() - self.deleted_at.setdefault(
            pod["metadata"]["uid"], time.monotonic()
        )
        if since >= STOP_SECONDS + GONE_SECONDS:
            return True
        if since >= STOP_SECONDS and pod["status"].get("phase") in ("Pending", "Running"):
            self.api.call("PATCH", f"{_path(pod)}/status", _ended(), STATUS)
        return False

    def _report_mounted(self, pods: list[Raw], disks: dict[str, tuple[str, str]]) -> None:
        """Nodes report which volumes they use: those are not detached."""
        mounted: dict[str, set[str]] = {name: set() for name in self.in_use}
        for pod in pods:
            names = {disks[claim][1] for claim in _claims(pod) if claim in disks}
            mounted.setdefault(pod["spec"]["nodeName"], set()).update(names)
        for node, names in mounted.items():
            if self.in_use.get(node, []) != sorted(names):
                self.in_use[node] = sorted(names)
                status = {"status": {"volumesInUse": sorted(names)}}
                self.api.call("PATCH", f"/api/v1/nodes/{node}/status", status, MERGE)


def _path(pod: Raw) -> str:
    return f"/api/v1/namespaces/{pod['metadata']['namespace']}/pods/{pod['metadata']['name']}"


def _claims(pod: Raw) -> list[str]:
    volumes: list[Raw] = pod["spec"].get("volumes") or []
    namespace = pod["metadata"]["namespace"]
    claims = [
        volume["persistentVolumeClaim"] for volume in volumes if "persistentVolumeClaim" in volume
    ]
    return [f"{namespace}/{claim['claimName']}" for claim in claims]


def _ended() -> Raw:
    conditions = [{"type": kind, "status": "False"} for kind in ("ContainersReady", "Ready")]
    return {"status": {"phase": "Succeeded", "conditions": conditions}}


def _running(pod: Raw) -> Raw:
    annotations = pod["metadata"].get("annotations") or {}
    if FINISH in annotations:
        return _ended()
    ready = annotations.get(CRASH) != "true"
    now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
    conditions = {"Initialized": True, "ContainersReady": ready, "Ready": ready}
    containers: list[dict[str, Any]] = [
        {
            "name": container["name"],
            "image": container["image"],
            "imageID": "",
            "ready": ready,
            "restartCount": 0,
            "state": {"running": {"startedAt": now}},
        }
        for container in pod["spec"]["containers"]
    ]
    return {
        "status": {
            "phase": "Running",
            "startTime": now,
            "conditions": [
                {"type": kind, "status": str(met), "lastTransitionTime": now}
                for kind, met in conditions.items()
            ],
            "containerStatuses": containers,
        }
    }


def main() -> None:
    """Runs until it is interrupted or terminated."""
    binaries, folder = map(Path, sys.argv[1:])
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    folder.mkdir(parents=True, exist_ok=True)
    with ControlPlane(binaries, folder, controllers=True) as plane:
        sys.stdout.write(f"{plane.kubeconfig}\n")
        sys.stdout.flush()
        machines = Machines(plane.api)
        with contextlib.suppress(KeyboardInterrupt):
            while True:
                machines.act()
                time.sleep(LOOK_SECONDS)


if __name__ == "__main__":
    main()
