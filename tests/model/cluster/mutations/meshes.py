"""A cluster with the namespace shop, and others that the same webhook selects."""

import copy
import json
from pathlib import Path

from tests.model.cluster.mutations.objects import (
    container,
    deployment,
    manifest,
    node,
    running,
    stored,
    template,
    webhook,
)
from tests.questions import Answer, ask

HOOK = "inject.mesh.example"
MESHED = {"mesh": "on"}
SIDECAR = {"sidecars": [container("mesh-proxy", "500m")]}
NODES = [node("n1"), node("n2")]


def moved(name, items):
    """The objects in another namespace."""
    items = copy.deepcopy(items)
    for item in items:
        item["metadata"] |= {"namespace": name, "uid": f"{name}-{item['metadata']['uid']}"}
    return items


def namespaces(**labels):
    return [stored("Namespace", name, labels=its) for name, its in labels.items()]


def injector(name=HOOK, selected=MESHED, **fields):
    item = webhook(name)
    item["webhooks"][0] |= {"namespaceSelector": {"matchLabels": selected}, **fields}
    return item


def neighbour(name, cpu="100m", **pod):
    return moved(name, running(template("login", cpu), {"nodeName": "n2", **pod}))


def refused_neighbour(name):
    """A Deployment whose ReplicaSet has reported at 10:30 that the call to the webhook fails."""
    item, replica_set = moved(name, running(template("login", "100m")))
    failure = {
        "type": "ReplicaFailure",
        "status": "True",
        "reason": "FailedCreate",
        "message": f'failed calling webhook "{HOOK}": connection refused',
        "lastTransitionTime": "2026-01-01T10:30:00Z",
    }
    item["spec"]["replicas"] = replica_set["spec"]["replicas"] = 1
    return [each | {"status": {"conditions": [failure]}} for each in (item, replica_set)]


def web(cpu="1", pod=None, **spec):
    """Deployment shop/web, with two pods on n1 and a budget that allows one eviction."""
    rule = {"maxUnavailable": 1, "selector": {"matchLabels": {"app": "web"}}}
    budget = stored("PodDisruptionBudget", "web", "policy/v1", spec=rule)
    return [*running(template("web", cpu, **spec), pod or {}, pod or {}), budget]


def quota(cpu):
    return stored("ResourceQuota", "team", spec={"hard": {"requests.cpu": cpu}})


def new_workload(cpu="1", **spec):
    return manifest(deployment(template("new", cpu, **spec)))


def answer(folder: Path, command, objects, *options, new=None, **stated) -> Answer:
    """Ask about web, n1 or the manifests `new`. With `stated`, the file is a saved snapshot."""
    annotations = {f"kschedx.io/{key}": value for key, value in stated.items()}
    options += () if "complete" in stated else ("--complete",)
    listed = {"apiVersion": "v1", "kind": "List", "metadata": {"annotations": annotations}}
    (folder / "cluster.json").write_text(json.dumps(listed | {"items": objects}))
    (folder / "new.yaml").write_text("\n---\n".join(map(json.dumps, new or [new_workload()])))
    arguments = {
        "check": [str(folder / "new.yaml"), "--no-config"],
        "simulate-upgrade": ["deploy/shop/web"],
        "simulate-drain": ["n1"],
        "simulate-failure": ["n1", "--out-of-service"],
        "try": [f"kubectl apply -f {folder}/new.yaml"],
        "why": [],
    }
    return ask(command, *options, "-f", str(folder / "cluster.json"), *arguments[command])


def outcome(folder: Path, command, objects, new=None, **stated) -> str:
    options = ("-o", "json", *(() if command == "check" else ("--no-fixes",)))
    said = answer(folder, command, objects, *options, new=new, **stated)
    assert said.out, said.err
    return json.loads(said.out)["outcome"]


def words(said: Answer) -> str:
    return " ".join(said.out.split())
