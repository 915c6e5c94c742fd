"""A release of the real Helm on a real control plane, and what becomes of its upgrade."""

import json
import os
import subprocess
import threading
import time
from pathlib import Path
from typing import Any

from tests.judges.live.control_plane import MERGE, Api, ControlPlane
from tests.judges.live.machines import LOOK_SECONDS, STATUS, Machines

Raw = dict[str, Any]
NAMESPACE = "shop"
STILL_SECONDS = 4
"""A release in which no pod changes for so long is stuck."""
HOOK_SECONDS = 12
_APPS = f"/apis/apps/v1/namespaces/{NAMESPACE}"
PATHS = {
    "Deployment": f"{_APPS}/deployments",
    "StatefulSet": f"{_APPS}/statefulsets",
    "DaemonSet": f"{_APPS}/daemonsets",
    "Job": f"/apis/batch/v1/namespaces/{NAMESPACE}/jobs",
    "ReplicaSet": f"{_APPS}/replicasets",
    "ControllerRevision": f"{_APPS}/controllerrevisions",
    "Pod": f"/api/v1/namespaces/{NAMESPACE}/pods",
    "PersistentVolumeClaim": f"/api/v1/namespaces/{NAMESPACE}/persistentvolumeclaims",
    "PersistentVolume": "/api/v1/persistentvolumes",
    "Node": "/api/v1/nodes",
}
ROLLED_OUT = ("Deployment", "StatefulSet", "DaemonSet")
_CLASSES = "/apis/storage.k8s.io/v1/storageclasses"
_SECRETS = f"/api/v1/namespaces/{NAMESPACE}/secrets"


class Cluster:
    """Plays kubelets and a provisioner while the `with` block runs."""

    def __init__(self, plane: ControlPlane, helm: str, folder: Path) -> None:
        self.plane, self.api, self.folder = plane, plane.api, folder
        self._helm = helm
        self._over = threading.Event()
        self._machines = threading.Thread(target=self._play, daemon=True)

    def __enter__(self):
        self.api.create("/api/v1/namespaces", {"metadata": {"name": NAMESPACE}})
        default = {"storageclass.kubernetes.io/is-default-class": "true"}
        disk = {"metadata": {"name": "disk", "annotations": default}, "provisioner": "test/disk"}
        self.api.create(_CLASSES, disk)
        chart = self.folder / "chart"
        (chart / "templates").mkdir(parents=True)
        (chart / "Chart.yaml").write_text("apiVersion: v2\nname: shop\nversion: 1.0.0\n")
        self._machines.start()
        return self

    def __exit__(self, *_) -> None:
        self._over.set()
        self._machines.join()

    def _play(self) -> None:
        machines = Machines(Api(self.plane.server))
        while not self._over.wait(LOOK_SECONDS):
            machines.act()
            for claim in machines.items(PATHS["PersistentVolumeClaim"]):
                if not claim["spec"].get("volumeName"):
                    machines.api.call("POST", PATHS["PersistentVolume"], _volume_for(claim))

    def items(self, kind: str) -> list[Raw]:
        listed = self.api.call("GET", PATHS.get(kind, _CLASSES))[1]
        return [{"apiVersion": listed["apiVersion"], "kind": kind, **i} for i in listed["items"]]

    def begin(self, nodes: list[Raw]) -> None:
        """An empty cluster with these nodes."""
        self.api.call("DELETE", _SECRETS)
        while left := [(kind, item) for kind in PATHS for item in self.items(kind)]:
            for kind, item in left:
                path = f"{PATHS[kind]}/{item['metadata']['name']}"
                self.api.call("DELETE", f"{path}?gracePeriodSeconds=0&propagationPolicy=Background")
                self.api.call("PATCH", path, {"metadata": {"finalizers": None}}, MERGE)
        for node in nodes:
            self.api.create(PATHS["Node"], node)
            # Admission adds the taint not-ready, and no controller here removes it.
            path = f"{PATHS['Node']}/{node['metadata']['name']}"
            self.api.call("PATCH", path, {"spec": node["spec"]}, MERGE)

    def write_chart(self, objects: list[Raw]) -> str:
        """Returns what `helm template` prints."""
        text = "".join(f"---\n{json.dumps(item, indent=1)}\n" for item in objects)
        (self.folder / "chart" / "templates" / "all.yaml").write_text(text)
        rendered = self.helm("template")
        assert rendered.returncode == 0, rendered.stderr
        return rendered.stdout

    def helm(self, command: str, *options: str) -> subprocess.CompletedProcess[str]:
        homes = {f"HELM_{name}_HOME": str(self.folder) for name in ("CACHE", "CONFIG", "DATA")}
        return subprocess.run(
            [self._helm, command, "shop", str(self.folder / "chart"), "-n", NAMESPACE, *options],
            env={**os.environ, **homes, "KUBECONFIG": str(self.plane.kubeconfig)},
            capture_output=True,
            text=True,
            check=False,
        )

    def deliver(self, command: str, *options: str) -> tuple[str, str]:
        """refused, stuck or completes, and what Helm says."""
        done = self.helm(command, f"--timeout={HOOK_SECONDS}s", *options)
        if done.returncode:
            return ("stuck" if "deadline exceeded" in done.stderr else "refused"), done.stderr
        return ("completes" if self.completes() else "stuck"), ""

    def patch(self, item: Raw, patch: Raw) -> None:
        path = f"{PATHS[item['kind']]}/{item['metadata']['name']}?fieldManager=kubectl-patch"
        assert self.api.call("PATCH", path, patch, STATUS)[0] == 200

    def restart(self) -> bool:
        """Whether one more rollout of each workload completes."""
        restarted = {"spec": {"template": {"metadata": {"annotations": {"again": "true"}}}}}
        for kind in ROLLED_OUT:
            for item in self.items(kind):
                self.patch(item, restarted)
                if not self.completes():
                    return False
        return True

    def completes(self) -> bool:
        """Waits for it. Pods of OnDelete sets are deleted one by one, as an administrator would."""
        seen, since = None, time.monotonic()
        while time.monotonic() - since < STILL_SECONDS:
            time.sleep(LOOK_SECONDS)
            workloads = [item for kind in ROLLED_OUT for item in self.items(kind)]
            pods = self.items("Pod")
            state = [pod["metadata"]["resourceVersion"] for pod in pods]
            if state != seen:
                seen, since = state, time.monotonic()
            elif not any("deletionTimestamp" in pod["metadata"] for pod in pods):
                jobs = all(job["status"].get("succeeded") for job in self.items("Job"))
                if jobs and all(map(_is_complete, workloads)):
                    return True
                for item in workloads:
                    self._delete_old_pod(item, pods)
        return False

    def _delete_old_pod(self, item: Raw, pods: list[Raw]) -> None:
        if item["spec"].get("updateStrategy", {}).get("type") != "OnDelete":
            return
        own = [pod for pod in pods if _belongs(pod, item)]
        running = sum(pod["status"].get("phase") == "Running" for pod in own)
        if _is_observed(item) and running == len(own) == _counts(item)[0]:
            revisions = [each for each in self.items("ControllerRevision") if _belongs(each, item)]
            newest = max(revisions, key=lambda each: each["revision"])["metadata"]["name"]
            label = "controller-revision-hash"
            old = [
                p["metadata"] for p in own if not newest.endswith(p["metadata"]["labels"][label])
            ]
            for metadata in old[-1:]:
                self.api.call("DELETE", f"{PATHS['Pod']}/{metadata['name']}")

    def dump(self) -> Raw:
        """What `kubectl get -o json --show-managed-fields` prints, without those of pods."""
        items = [item for kind in (*PATHS, "StorageClass") for item in self.items(kind)]
        for item in items:
            if item["kind"] not in (*ROLLED_OUT, "Job"):
                item["metadata"].pop("managedFields", None)
        return {"apiVersion": "v1", "kind": "List", "items": items}


def _volume_for(claim: Raw) -> Raw:
    metadata = claim["metadata"]
    spec = {
        "capacity": claim["spec"]["resources"]["requests"],
        "accessModes": claim["spec"]["accessModes"],
        "storageClassName": "disk",
        "nfs": {"server": "files.test", "path": "/"},
        "claimRef": {field: metadata[field] for field in ("name", "namespace", "uid")},
    }
    return {"metadata": {"name": f"pv-{metadata['uid']}"}, "spec": spec}


def _belongs(part: Raw, item: Raw) -> bool:
    owners = part["metadata"].get("ownerReferences", ())
    return any(owner["uid"] == item["metadata"]["uid"] for owner in owners)


def _is_observed(item: Raw) -> bool:
    return item["status"].get("observedGeneration") == item["metadata"]["generation"]


def _counts(item: Raw) -> list[int]:
    """Pods that are wanted, that exist, that are updated, and that are Ready."""
    status = item["status"]
    if item["kind"] == "DaemonSet":
        fields = ("desiredNumberScheduled", "currentNumberScheduled", "updatedNumberScheduled")
        return [status.get(field, 0) for field in (*fields, "numberReady")]
    fields = ("replicas", "updatedReplicas", "readyReplicas")
    return [item["spec"]["replicas"], *(status.get(field, 0) for field in fields)]


def _is_complete(item: Raw) -> bool:
    return _is_observed(item) and len(set(_counts(item))) == 1
