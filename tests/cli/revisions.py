"""Builds the dump of a small cluster whose Deployment has several revisions."""

import copy
from typing import Any

from tests.questions import Answer


def item(api_version: str, kind: str, name: str, owner: Any = None, **fields: Any) -> Any:
    metadata = {"name": name, "namespace": "prod", "uid": name, **fields.pop("metadata", {})}
    if owner:
        reference = {key: owner[key] for key in ("apiVersion", "kind")}
        owner_name = owner["metadata"]["name"]
        reference |= {"name": owner_name, "uid": owner_name, "controller": True}
        metadata["ownerReferences"] = [reference]
    return {"apiVersion": api_version, "kind": kind, "metadata": metadata, **fields}


def config_map(name: str) -> Any:
    return item("v1", "ConfigMap", name, data={"key": "value"})


LISTED = (config_map("kube-root-ca.crt"),)
"""What a dump with the ConfigMaps of the namespace has at least."""


def template(account: str = "runner", **container: Any) -> Any:
    main = {"name": "main", "image": "app:1", "resources": {"requests": {"cpu": "1"}}, **container}
    spec = {"serviceAccountName": account, "containers": [main]}
    return {"metadata": {"labels": {"app": "web"}}, "spec": spec}


def surroundings() -> list[Any]:
    status = {
        "allocatable": {"cpu": "4", "memory": "16Gi", "pods": "110"},
        "conditions": [{"type": "Ready", "status": "True"}],
    }
    nodes = [
        {"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}, "status": status}
        for name in ("n1", "n2")
    ]
    return [*nodes, *(item("v1", "ServiceAccount", name) for name in ("default", "runner"))]


def deployment(*templates: Any) -> list[Any]:
    """Return a cluster with a revision for each template.

    The first has a Ready pod. The API server refuses the pod of the next, for its ServiceAccount.
    """
    spec = {"replicas": 1, "selector": {"matchLabels": {"app": "web"}}}
    web = item("apps/v1", "Deployment", "web", spec={**spec, "template": templates[-1]})
    objects = [*surroundings(), web]
    for number, revision in enumerate(copy.deepcopy(templates), 1):
        labels = revision["metadata"]["labels"]
        labels["pod-template-hash"] = f"h{number}"
        annotations = {"deployment.kubernetes.io/revision": str(number)}
        web["metadata"]["annotations"] = annotations
        replica_set = item(
            "apps/v1",
            "ReplicaSet",
            f"web-h{number}",
            web,
            metadata={"labels": labels, "annotations": annotations},
            spec={"replicas": 1, "selector": {"matchLabels": labels}, "template": revision},
        )
        objects.append(replica_set)
        if number > 1:
            account = revision["spec"]["serviceAccountName"]
            message = f'pods "web-h{number}-" is forbidden: '
            message += f"error looking up service account prod/{account}: "
            message += f'serviceaccount "{account}" not found'
            failure = {
                "type": "ReplicaFailure",
                "status": "True",
                "reason": "FailedCreate",
                "message": message,
            }
            progress = {"type": "Progressing", "status": "True", "reason": "NewReplicaSetCreated"}
            replica_set["status"] = {"conditions": [failure]}
            web["status"] = {"replicas": 1, "conditions": [progress, failure]}
        else:
            pod = item(
                "v1",
                "Pod",
                "web-h1-a",
                replica_set,
                metadata={"labels": labels},
                spec={**revision["spec"], "nodeName": "n1"},
                status={"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]},
            )
            objects.append(pod)
    return objects


def text_of(answer: Answer) -> str:
    return " ".join(answer.out.split())
