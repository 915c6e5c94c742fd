"""Custom workloads, an operator's resource and Kueue's kinds, as a real API server serves them."""

from __future__ import annotations

import copy
import json
import re
import shlex
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import pytest
import yaml

from kschedx.model.snapshot import kinds
from tests.judges.live.control_plane import MERGE, Api, ControlPlane, Raw
from tests.live.rights import COLLECTIONS, RBAC, ROLE
from tests.questions import ask
from tests.replay.simulate.argo_clusters import canary, rollout
from tests.replay.simulate.clusters import node, pod
from tests.replay.simulate.custom_workloads import advanced_set, clone_set, leader_worker_set

DEFINITIONS: Final = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
CUSTOM: Final = [kind for kind in kinds.ALL if kind.is_custom and ".k8s.io" not in kind.groups[0]]
READER: Final = "--as=system:serviceaccount:kschedx:kschedx"
SURGE: Final = {"maxSurge": 1, "maxUnavailable": 0}
STUCK: Final = {
    "rollout/argo/web": rollout(canary(25), "3", "n"),
    "cloneset/clone/web": clone_set("3", "n", **SURGE),
    "lws/group/web": leader_worker_set("2", ("n", "n"), **SURGE),
}
"""Workloads whose surge has no room. Each gets a namespace and a node of its own."""
ALL: Final = ("simulate-upgrade", "--all", "--no-new-pods")
ADVANCED: Final = "asts/advanced/web"


def postgres() -> list[Raw]:
    cluster = {"apiVersion": "postgresql.cnpg.io/v1", "kind": "Cluster"}
    instance = pod("pg-1", "3", on="n", owner=("Cluster", "pg"), labels={"cnpg.io/cluster": "pg"})
    instance["metadata"]["ownerReferences"][0] |= cluster
    spec = {"instances": 1, "env": [{"name": "PASSWORD", "value": "hunter2"}]}
    return [{**cluster, "metadata": {"name": "pg"}, "spec": spec}, instance]


def autoscaler_and_queue() -> list[Raw]:
    target = {"apiVersion": "apps.kruise.io/v1beta1", "kind": "StatefulSet", "name": "web"}
    scaler = {"apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler"}
    queue = {"apiVersion": "kueue.x-k8s.io/v1beta2", "kind": "LocalQueue"}
    return [
        {
            **scaler,
            "metadata": {"name": "web"},
            "spec": {"scaleTargetRef": target, "maxReplicas": 2},
        },
        {**queue, "metadata": {"name": "team"}, "spec": {"clusterQueue": "all"}},
    ]


def define(api: Api, kind: kinds.Kind) -> None:
    """Create a CustomResourceDefinition that accepts any fields."""
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    spec = {
        "group": kind.groups[0],
        "scope": "Namespaced" if kind.namespaced else "Cluster",
        "names": {"kind": kind.kind, "plural": kind.plural},
        "versions": [{"name": kind.version, "served": True, "storage": True, "schema": schema}],
    }
    api.create(DEFINITIONS, {"metadata": {"name": kind.resource}, "spec": spec})


def collection(item: Raw, namespace: str) -> str:
    root = "api" if item["apiVersion"] == "v1" else "apis"
    return f"/{root}/{item['apiVersion']}/namespaces/{namespace}/{item['kind'].lower()}s"


def store(api: Api, namespace: str, objects: list[Raw]) -> None:
    """Create the objects with their status, in a new namespace and on a new node."""
    api.create("/api/v1/namespaces", {"metadata": {"name": namespace}})
    api.create("/api/v1/nodes", node(namespace))
    for item in copy.deepcopy(objects):
        item["metadata"] |= {"namespace": namespace, "uid": None}
        for owner in item["metadata"].get("ownerReferences", ()):
            owner.setdefault("apiVersion", "apps/v1")
            owner.setdefault("uid", owner["name"])
        if item["kind"] == "Pod":
            item["spec"]["nodeName"] = namespace
        if item["kind"] == "ReplicaSet":
            item["spec"]["selector"] = {"matchLabels": item["metadata"]["labels"]}
        path = collection(item, namespace)
        api.create(path, item)
        if item["kind"] == "Pod":
            status = f"{path}/{item['metadata']['name']}/status"
            assert api.call("PATCH", status, {"status": item["status"]}, MERGE)[0] == 200


def until(condition: str, *question: str) -> None:
    """Ask until the answer has this text: discovery and rights follow a change a little later."""
    for _ in range(20):
        if condition in " ".join(ask(*question).out.split()):
            return
        time.sleep(0.2)
    raise AssertionError(ask(*question))


@pytest.fixture
def plane(binaries: Path, tmp_path: Path) -> Iterator[ControlPlane]:
    """A control plane of its own, as the other tests expect no custom kinds."""
    with ControlPlane(binaries, tmp_path, scheduler=False) as running:
        for kind in CUSTOM:
            define(running.api, kind)
        for item in yaml.load_all(RBAC.read_text(), yaml.SafeLoader):
            running.api.create(COLLECTIONS[item["kind"]], item)
        for target, objects in STUCK.items():
            store(running.api, target.split("/")[1], objects)
        store(running.api, "advanced", [*advanced_set("3", "n"), *autoscaler_and_queue()])
        store(running.api, "db", postgres())
        yield running


@pytest.mark.usefixtures("stopped_clock")
def test_custom_kinds_are_read_saved_patched_and_missed(
    plane: ControlPlane, tmp_path: Path
) -> None:
    live, saved = (READER, f"--kubeconfig={plane.kubeconfig}"), tmp_path / "saved.json"
    until("of 5 rollouts, 3 get stuck and 2 need caution", *ALL, *live)

    assert json.loads(ask("snapshot", str(saved), "-o", "json", *live).out)["unread"] == []
    assert {item["kind"] for item in json.loads(saved.read_text())["items"]} >= {
        "Cluster",
        "HorizontalPodAutoscaler",
        "LocalQueue",
    }
    assert "hunter2" not in saved.read_text()
    for target in (*STUCK, ADVANCED, "cluster/db/pg"):
        for command in (("why",), ("simulate-upgrade", "--no-fixes", "--no-new-pods")):
            now, then = ask(*command, target, *live), ask(*command, target, "-f", str(saved))
            out = re.sub(r"from saved\.json, saved on .+? UTC", "from context test", then.out)
            assert now == then._replace(out=out)

    for target, (item, *_) in STUCK.items():
        fixes = json.loads(ask("simulate-upgrade", target, "-o=json", *live).out)["fixes"]
        fix = f"--fix={[each['remedyKind'] for each in fixes].index('strategy') + 1}"
        patch = shlex.split(ask("simulate-upgrade", target, fix, *live).out.splitlines()[-1])
        path = f"{collection(item, target.split('/')[1])}/web"
        form = f"application/{patch[-3].removeprefix('--type=')}-patch+json"
        sent = plane.api.call("PATCH", path, json.loads(patch[-1]), form)
        assert sent[0] == 200
    until("of 5 rollouts, 1 is unsafe and 4 need caution", *ALL, *live)

    _, role = plane.api.call("GET", ROLE)
    groups = {kind.groups[0] for kind in CUSTOM}
    rules = [rule for rule in role["rules"] if rule["apiGroups"][0] not in groups]
    assert plane.api.call("PUT", ROLE, role | {"rules": rules})[0] == 200
    until("1 needs caution and 4 are not checked", *ALL, *live)
    for target in (*STUCK, ADVANCED):
        assert ask("simulate-upgrade", target, *live).out.startswith("Not checked: ")
