"""Pods of a lowest class exist to be preempted, so that must not fail a change."""

import copy
import json

from tests.questions import ask
from tests.replay.simulate.clusters import daemon_set, deployment, node, stateful_set
from tests.screens import flat

MARK = {"kschedx.io/expendable": "true"}
HIGH = {"priority": 1000, "priorityClassName": "high"}
SURGE = {"rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}, "type": "RollingUpdate"}
GROW = "try --no-fixes kubectl scale deploy/web --replicas=3"


def priority_class(name, value, annotations=None):
    metadata = {"name": name, "annotations": annotations or {}}
    kind = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass"}
    return kind | {"metadata": metadata, "value": value}


def full_cluster(annotations=MARK, value=1):
    """Return two nodes without free cpu. Each has one pod of each of five workloads."""
    agent = daemon_set("agent", "500m", "n1", "n2", workload_spec={"updateStrategy": SURGE})
    for item in agent:
        (item["spec"] if item["kind"] == "Pod" else item["spec"]["template"]["spec"]).update(HIGH)
    return [
        node("n1", "5"),
        node("n2", "5"),
        priority_class("high", 1000),
        priority_class("normal", 100),
        priority_class("low", value, annotations),
        *deployment("web", "1", "n1", "n2", **HIGH),
        *stateful_set("db", "500m", "n1", "n2", **HIGH),
        *agent,
        *deployment("reports", "1", "n1", "n2", priority=100, priorityClassName="normal"),
        *deployment("batch", "2", "n1", "n2", priority=value, priorityClassName="low"),
    ]


def manifest_of(name, *, image="app:1", **fields):
    """Return the manifest of a workload of the full cluster, with these fields of its spec."""
    item = copy.deepcopy(next(each for each in full_cluster() if each["metadata"]["name"] == name))
    item["spec"]["template"]["spec"]["containers"][0]["image"] = image
    del item["spec"]["template"]["spec"]["priority"], item["metadata"]["uid"]
    item["spec"].update(fields)
    item.pop("status", None)
    return item


def saved(folder, *items, name="change.json"):
    (folder / name).write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    return folder / name


def answer(cluster, command):
    """Return the exit code, the screen on one line, and the standard error."""
    code, out, err = ask(*cluster.arguments(command))
    return code, flat(out), err
