"""The verdict and the first rows have the facts that decide."""

import pytest

from kschedx.model.cluster.wording.units import Unit
from tests.diagnosis.history.stories import dump, objects, why
from tests.questions import ask, ask_about
from tests.replay.simulate.clusters import node, pod
from tests.screens import flat

MI = 1 << 20
HOSTNAME = "kubernetes.io/hostname"


def sized(name, cpu, memory, **options):
    item = pod(name, cpu, **options)
    item["spec"]["containers"][0]["resources"]["requests"]["memory"] = memory
    return item


@pytest.mark.parametrize(
    ("cpu", "short", "is_enough"),
    [("2", "only 1 cpu on", True), ("4", "only 1 cpu on", False)],
)
def test_closest_node_is_named_if_nodes_lack_different_things(tmp_path, cpu, short, is_enough):
    nodes = [node(name) for name in "ab"]
    for item in nodes:
        item["status"]["allocatable"].update(cpu="4", memory="8Gi")
    pods = sized("x", "3", "1Gi", on="a"), sized("y", "2", "8Gi", on="b"), sized("new", cpu, "6Gi")

    text = flat(ask_about(tmp_path, [*nodes, *pods], "why", "default/new", "--no-fixes").out)

    assert f"{cpu} cpu and 6Gi memory Free {short} the closest node, a" in text
    assert ("in total" in text) == is_enough
    assert "is down" not in text


@pytest.mark.parametrize(
    ("needed", "found", "shown"),
    [
        (12288 * MI, 12370 * MI, ("12Gi", "12.08Gi")),
        (12288 * MI, 12280 * MI, ("12Gi", "11.9Gi")),
        (500 * MI, 500 * MI + MI // 2, ("500Mi", "500.5Mi")),
    ],
)
def test_amounts_that_differ_print_differently(needed, found, shown):
    unit = Unit.of("memory", needed, [found])

    assert (unit.format_number(needed, needed=True), unit.format_number(found)) == shown


@pytest.mark.parametrize(("name", "is_down"), [("new_workload", True), ("never_fitted", False)])
def test_workload_without_a_ready_pod_is_down_if_it_has_run(tmp_path, name, is_down):
    items = objects(name)
    for status in (item.get("status", {}) for item in items if item["kind"] != "Node"):
        status.pop("readyReplicas", None)
        for condition in status.get("conditions") or ():
            if condition["type"] == "Ready":
                condition["status"] = "False"

    assert (
        "is down and has" in ask_about(tmp_path, items, *why(name, "--no-fixes")).out
    ) == is_down
    assert "is down" not in ask(*why(name, *dump(name), "--no-fixes")).out


def test_verdict_names_who_took_the_spare_gpu():
    name = "forgotten_pod_holds_the_gpu"

    text = flat(ask(*why(name, *dump(name), "--no-fixes")).out)

    assert "after pod analytics/scratch-notebook took 1 GPU, no node" in text


def rollout(old, new):
    """Return a Deployment with one Ready pod on node a, and a Pending one with another spec."""

    def item(kind, name, day, owner=None, **fields):
        metadata = {"name": name, "namespace": "default", "uid": name, "labels": {"app": "web"}}
        metadata["creationTimestamp"] = f"2026-01-0{day}T00:00:00Z"
        if owner:
            reference = {"apiVersion": "apps/v1", "kind": owner[0], "controller": True}
            metadata["ownerReferences"] = [reference | {"name": owner[1], "uid": owner[1]}]
        version = "v1" if kind == "Pod" else "apps/v1"
        return {"apiVersion": version, "kind": kind, "metadata": metadata, **fields}

    items = []
    for day, rules, example in ((1, old, pod("p", "1", on="a")), (2, new, pod("p", "2"))):
        name, labels = f"web-{day}", {"app": "web"}
        pod_spec = {"containers": example["spec"]["containers"], **rules}
        template = {"metadata": {"labels": labels}, "spec": pod_spec}
        spec = {"replicas": 1, "selector": {"matchLabels": labels}, "template": template}
        fields = {"spec": example["spec"] | rules, "status": example.get("status", {})}
        items.append(item("ReplicaSet", name, day, ("Deployment", "web"), spec=spec))
        items.append(item("Pod", f"{name}-x", day, ("ReplicaSet", name), **fields))
    return [*items, item("Deployment", "web", 1, spec=spec)]


SPREAD = {
    "maxSkew": 1,
    "topologyKey": HOSTNAME,
    "whenUnsatisfiable": "DoNotSchedule",
    "labelSelector": {"matchLabels": {"app": "web"}},
}
TAINT = {"key": "team", "value": "db", "effect": "NoSchedule"}


@pytest.mark.parametrize(
    ("tainted", "old", "new", "words"),
    [
        ("ab", {"tolerations": [TAINT]}, {}, "removed its toleration for team=db. Without that"),
        (
            "",
            {},
            {"nodeSelector": {"disk": "ssd"}},
            "added a nodeSelector for disk=ssd. Without that",
        ),
        (
            "b",
            {},
            {"topologySpreadConstraints": [SPREAD]},
            "added a spread constraint. Without that",
        ),
        ("b", {}, {"topologySpreadConstraints": [SPREAD]}, "1 tainted node as an empty domain"),
    ],
)
def test_blocking_rule_is_named_and_not_the_harmless_request(tmp_path, tainted, old, new, words):
    nodes = {name: node(name) for name in "ab"}
    for name in tainted:
        nodes[name]["spec"] = {"taints": [TAINT]}
    items = [*nodes.values(), *rollout(old, new)]

    assert words in flat(ask_about(tmp_path, items, "why", "deploy/web", "--no-fixes").out)
