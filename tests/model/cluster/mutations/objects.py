"""Workloads with pods that admission has changed, as an API server lists them."""

import copy
import json

from kschedx.input.files.load import apply_server_defaults
from kschedx.model.api.release import Release
from kschedx.model.cluster.mutations.new_pod import next_pod_of
from kschedx.model.snapshot.admission.admit import Admission
from tests.loading import read_text

SERVER = Release()


def container(name, cpu=None, limit=None, **more):
    resources = {"requests": {"cpu": cpu}} if cpu else {}
    resources |= {"limits": {"cpu": limit}} if limit else {}
    return {"name": name, "image": f"{name}:1", "resources": resources, **more}


def native(name, cpu):
    return container(name, cpu, restartPolicy="Always")


def stored(kind, name, api_version="v1", *, at=0, labels=None, annotations=None, **fields):
    metadata = {
        "name": name,
        "namespace": "shop",
        "uid": f"{kind}-{name}",
        "creationTimestamp": f"2026-01-01T10:{at:02}:00Z",
        "labels": labels or {},
        "annotations": annotations or {},
    }
    return {"apiVersion": api_version, "kind": kind, "metadata": metadata, **fields}


def owned(item, owner):
    reference = {"apiVersion": owner["apiVersion"], "kind": owner["kind"], "controller": True}
    item["metadata"]["ownerReferences"] = [reference | {"name": owner["metadata"]["name"]}]
    return item


def namespace(labels=None, annotations=None):
    return stored("Namespace", "shop", labels=labels, annotations=annotations)


def node(name, cpu="4"):
    status = {"allocatable": {"cpu": cpu, "memory": "64Gi", "pods": "110"}}
    return stored("Node", name, labels={"kubernetes.io/hostname": name}, status=status)


def template(name="web", cpu="1", limit=None, *, labels=None, annotations=None, **spec):
    metadata = {"labels": {"app": name, **(labels or {})}, "annotations": annotations or {}}
    return {"metadata": metadata, "spec": {"containers": [container("app", cpu, limit)], **spec}}


def deployment(written, replicas=1):
    name = written["metadata"]["labels"]["app"]
    strategy = {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}}
    spec = {"replicas": replicas, "selector": {"matchLabels": {"app": name}}, "strategy": strategy}
    return stored("Deployment", name, "apps/v1", spec=spec | {"template": written})


def manifest(item):
    metadata = {key: item["metadata"][key] for key in ("name", "namespace")}
    return {key: value for key, value in item.items() if key != "status"} | {"metadata": metadata}


def pod(written, owner, number=0, *, at=1, labels=None, annotations=None, **spec):
    """A running pod of the template. Further containers are added, and other fields replaced."""
    metadata, made = written["metadata"], copy.deepcopy(written["spec"])
    made["containers"] += spec.pop("sidecars", [])
    item = stored(
        "Pod",
        f"{owner['metadata']['name']}-{number}",
        at=at,
        labels=metadata["labels"] | (labels or {}),
        annotations=metadata["annotations"] | (annotations or {}),
        spec=made | {"nodeName": "n1"} | spec,
        status={"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]},
    )
    return owned(item, owner)


def running(written, *pods):
    """A Deployment with its ReplicaSet. Each of `pods` has the arguments of `pod`."""
    item, hashed = deployment(written, len(pods)), copy.deepcopy(written)
    hashed["metadata"]["labels"]["pod-template-hash"] = "abc"
    spec = {"replicas": len(pods), "selector": {"matchLabels": hashed["metadata"]["labels"]}}
    name = f"{item['metadata']['name']}-abc"
    replica_set = stored("ReplicaSet", name, "apps/v1", spec=spec | {"template": hashed})
    made = (pod(hashed, replica_set, number, **each) for number, each in enumerate(pods))
    return [item, owned(replica_set, item), *made]


def limit_range(**item):
    return stored("LimitRange", "defaults", spec={"limits": [{"type": "Container", **item}]})


def vpa(target=None, mode="Recreate", *, uncapped=None, **policy):
    spec = {
        "targetRef": {"kind": "Deployment", "name": "web"},
        "updatePolicy": {"updateMode": mode},
        "resourcePolicy": {"containerPolicies": [{"containerName": "*", **policy}]},
    }
    recommended = [{"containerName": "app", "target": {"cpu": target}}] if target else []
    if uncapped:
        recommended[0]["uncappedTarget"] = {"cpu": uncapped}
    status = {"recommendation": {"containerRecommendations": recommended}}
    return stored("VerticalPodAutoscaler", "web", "autoscaling.k8s.io/v1", spec=spec, status=status)


def webhook(name, at=0):
    rules = [{"operations": ["CREATE"], "resources": ["pods"]}]
    version, hooks = "admissionregistration.k8s.io/v1", [{"name": name, "rules": rules}]
    return stored("MutatingWebhookConfiguration", name, version, at=at, webhooks=hooks)


def as_list(objects):
    return json.dumps({"apiVersion": "v1", "kind": "List", "items": list(objects)})


def read(objects):
    return apply_server_defaults(read_text(as_list(objects).encode(), complete=True), SERVER)


def next_pod(item, objects):
    """The pod that the workload `item` would create in a cluster with these objects."""
    ((workload,),) = (items.values() for items in read([item]).objects.values())
    return next_pod_of(workload, Admission(read(objects), SERVER))


def cpu_of(made, side="requests"):
    """The cpu of each container by its name, the init containers first."""
    containers = (*made.spec.init_containers, *made.spec.containers)
    return {each.name: getattr(each.resources, side).get("cpu") for each in containers}
