"""Objects for the tests of fixes, beside those of tests/replay/simulate/clusters.py."""

import copy

from tests.replay.simulate.clusters import node, pod, spec

HOST = "kubernetes.io/hostname"
ZONE = "topology.kubernetes.io/zone"
REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"


def namespaced(kind, name, api_version="v1", **fields):
    metadata = {"name": name, "namespace": "default", "uid": name}
    return {"apiVersion": api_version, "kind": kind, "metadata": metadata, **fields}


def quota(hard):
    return namespaced("ResourceQuota", "team", spec={"hard": hard})


def limit_range(**rules):
    return namespaced("LimitRange", "sizes", spec={"limits": [{"type": "Container", **rules}]})


def tainted_node(name, key, value="", cpu="4", labels=None):
    taint = {"key": key, "value": value, "effect": "NoSchedule"}
    return node(name, cpu, labels=labels) | {"spec": {"taints": [taint]}}


def cordoned_node(name, cpu="4"):
    return node(name, cpu) | {"spec": {"unschedulable": True}}


def cron_job(name, cpu, **more):
    template = {"spec": spec(cpu, restartPolicy="Never", **more)}
    job = {"schedule": "0 3 * * *", "jobTemplate": {"spec": {"template": template}}}
    return namespaced("CronJob", name, "batch/v1", spec=job)


def with_container(items, **fields):
    """Return a workload and its pods, with these fields in their first container."""
    changed = copy.deepcopy(items)
    for item in changed:
        pod_spec = item["spec"].get("template", item)["spec"]
        pod_spec["containers"][0] |= copy.deepcopy(fields)
    return changed


def with_host_port(items, port):
    return with_container(items, ports=[{"containerPort": port, "hostPort": port}])


def near(app, key=HOST):
    """Return the affinity of a pod that must run beside those of `app`."""
    return {"podAffinity": {REQUIRED: [_term(app, key)]}}


def apart_from(app, key=HOST):
    """Return the affinity of a pod that must not run beside those of `app`."""
    return {"podAntiAffinity": {REQUIRED: [_term(app, key)]}}


def _term(app, key):
    return {"topologyKey": key, "labelSelector": {"matchLabels": {"app": app}}}


def claim_volume(name):
    return {"name": name, "persistentVolumeClaim": {"claimName": name}}


def storage_class(name):
    head = {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": name}}
    return head | {"provisioner": "disk.csi", "volumeBindingMode": "WaitForFirstConsumer"}


def attached_disk(name):
    """Return a bound claim whose volume attaches to one node at a time, and its driver."""
    access = {"accessModes": ["ReadWriteOnce"], "storageClassName": ""}
    claim = namespaced("PersistentVolumeClaim", name, spec={**access, "volumeName": name})
    claim["metadata"]["annotations"] = {"pv.kubernetes.io/bind-completed": "yes"}
    claim["status"] = {"phase": "Bound"}
    source = {"csi": {"driver": "disk.csi", "volumeHandle": name}}
    volume = {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name}}
    volume["spec"] = {**access, **source, "claimRef": {"namespace": "default", "name": name}}
    driver = {"apiVersion": "storage.k8s.io/v1", "kind": "CSIDriver"}
    driver |= {"metadata": {"name": "disk.csi"}, "spec": {"attachRequired": True}}
    return [claim, volume, driver]


def job(name, cpu, node_name, **job_spec):
    """Return a Job, and its pod on that node."""
    template = {"spec": spec(cpu, restartPolicy="Never")}
    item = namespaced("Job", name, "batch/v1", spec={"template": template, **job_spec})
    return [item, pod(f"{name}-0", cpu, on=node_name, owner=("Job", name), restartPolicy="Never")]


def metrics(pod_name, **usage):
    """Return what a pod uses an hour after its start."""
    sample = {"timestamp": "2026-03-01T09:00:00Z", "containers": [{"name": "c", "usage": usage}]}
    return namespaced("PodMetrics", pod_name, "metrics.k8s.io/v1beta1", **sample)


def with_priority_classes(*items):
    """Return the objects, and a PriorityClass for each priority that their pods have."""
    classes = {}
    for item in items:
        spec = item.get("spec", {})
        spec = spec.get("template", {}).get("spec", spec)
        if value := spec.get("priority"):
            spec["priorityClassName"] = f"class-{value}"
            classes[value] = {
                "apiVersion": "scheduling.k8s.io/v1",
                "kind": "PriorityClass",
                "metadata": {"name": f"class-{value}"},
                "value": value,
            }
    return [*items, *classes.values()]


def operated(item, api_version="example.com/v1", kind="Store"):
    """Return a copy of the object that the custom resource "main" controls."""
    owner = {"apiVersion": api_version, "kind": kind, "name": "main", "controller": True}
    return item | {"metadata": item["metadata"] | {"ownerReferences": [owner | {"uid": "main"}]}}
