"""Builders of Kueue's objects, as plain values."""

import json
from typing import Any

from kschedx.model.api.optional import KUEUE_CONFIG_MAP
from kschedx.model.snapshot.kueue_settings import KUEUE_FILE
from kschedx.replay.kueue.replay import replay_admission
from kschedx.replay.kueue.results import AdmissionReplay
from tests.loading import read_text

Json = dict[str, Any]


def kueue(kind: str, name: str, spec: Json, version: str = "v1beta2", **more: Any) -> Json:
    head = {"apiVersion": f"kueue.x-k8s.io/{version}", "kind": kind, "metadata": {"name": name}}
    return head | {"spec": spec, **more}


def queue(name: str, cpu: int | str, quota: Json | None = None, **spec: Any) -> list[Json]:
    """A ClusterQueue with cpu of the flavor "small", and a LocalQueue of the same name."""
    resources = [{"name": "cpu", "nominalQuota": cpu, **(quota or {})}]
    groups = [{"coveredResources": ["cpu"], "flavors": [{"name": "small", "resources": resources}]}]
    whole = {"namespaceSelector": {}, "resourceGroups": groups, **spec}
    return [kueue("ClusterQueue", name, whole), kueue("LocalQueue", name, {"clusterQueue": name})]


def flavor(**spec: Any) -> Json:
    return kueue("ResourceFlavor", "small", spec)


def waiting(name: str, queue: str, cpu: int, priority: int = 0, **pod: Any) -> Json:
    """Workloads of one priority are tried in the order of their names."""
    spec = {"containers": [{"name": "main", "resources": {"requests": {"cpu": cpu}}}], **pod}
    pod_sets = [{"name": "main", "count": 1, "template": {"spec": spec}}]
    return kueue("Workload", name, {"queueName": queue, "priority": priority, "podSets": pod_sets})


def running(name: str, queue: str, cpu: int, *, ready: bool = True) -> Json:
    held = {"name": "main", "flavors": {"cpu": "small"}, "resourceUsage": {"cpu": cpu}}
    kinds = ("QuotaReserved", "Admitted", *(["PodsReady"] if ready else []))
    status = {
        "admission": {"clusterQueue": queue, "podSetAssignments": [held]},
        "conditions": [{"type": kind, "status": "True"} for kind in kinds],
    }
    return waiting(name, queue, cpu) | {"status": status}


def settings(text: str = "{}") -> Json:
    metadata = {"name": KUEUE_CONFIG_MAP, "namespace": "kueue-system"}
    return {
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": metadata,
        "data": {KUEUE_FILE: text},
    }


def replay(*objects: Json, complete: bool = True) -> AdmissionReplay:
    return replay_admission(read_text(json.dumps(objects).encode(), complete=complete))
