"""After the commands of a plan are pasted into a shell, all pods that it promises become Ready.

The plans of one batch run at the same time, each in its own namespace and on its own nodes.
KSCHEDX_LIVE_PLANS is their number, 6 by default. `.ci/fresh` runs 30.
"""

import itertools
import json
import os
import subprocess

import pytest

from tests.judges.plans.generate import Cluster, full_cluster, objects
from tests.lines import fix_sentences
from tests.live.namespaces import Namespace, wait_until
from tests.questions import ask
from tests.replay.simulate.clusters import budget

BATCH = 6
PLANS = int(os.environ.get("KSCHEDX_LIVE_PLANS", BATCH))
SEED = os.environ.get("KSCHEDX_LIVE_SEED", "live")
CASE = "example.com/case"


def with_rival(cluster: Cluster) -> Cluster:
    """Return the cluster with a Pending pod of another workload, which wants the same room."""
    *others, asked = cluster.workloads
    return cluster._replace(workloads=[*others, asked._replace(name="rival", nodes=[""]), asked])


def stored(cluster: Cluster, case: str) -> list[dict]:
    """Return the objects in the order in which to create them. ReplicaSets adopt their pods."""
    hosts = [host._replace(name=f"{case}-{host.name}") for host in cluster.nodes]
    workloads = [
        each._replace(nodes=[name and f"{case}-{name}" for name in each.nodes])
        for each in cluster.workloads
    ]
    by_kind = {"Node": [], "Pod": [], "ReplicaSet": [], "Deployment": []}
    for item in objects(Cluster(hosts, workloads)):
        metadata, spec = item["metadata"], item["spec"].get("template", item)["spec"]
        item["metadata"] = {"name": metadata["name"], "labels": metadata.get("labels", {})}
        if item["kind"] == "Node":
            item["metadata"]["labels"][CASE] = case
        else:
            spec["nodeSelector"] = {**spec["nodeSelector"], CASE: case}
        if item["kind"] == "ReplicaSet":
            item["spec"]["selector"] = {
                "matchLabels": item["spec"]["template"]["metadata"]["labels"]
            }
        if item["kind"] != "Pod" or "nodeName" in spec:
            by_kind[item["kind"]].append(item)
    return [*by_kind["Node"], *by_kind["Pod"], *by_kind["ReplicaSet"]]


def plan_of(*question: str) -> tuple[int, dict] | None:
    """Return the number and the JSON of the fix that moves pods, if it promises room for sure."""
    (explanation,) = json.loads(ask(*question, "-o", "json").out)["explanations"]
    for number, fix in enumerate(explanation["fixes"]["items"], start=1):
        is_sure = "may take the room first" not in " ".join(fix_sentences(fix))
        if {step["code"] for step in fix["steps"]} == {"move-pods"} and is_sure:
            return number, fix
    return None


def cluster_with_plan(number: int, folder) -> Cluster:
    """Return a generated cluster that has a plan. Every third one has a competing pod."""
    for attempt in itertools.count():
        cluster = full_cluster(f"{SEED}/{number}/{attempt}")
        cluster = with_rival(cluster) if number % 3 == 2 else cluster
        file = folder / "cluster.json"
        file.write_text(json.dumps({"kind": "List", "items": objects(cluster)}))
        if plan_of("why", "deploy/waits0", "-f", str(file), "--complete"):
            return cluster
    raise AssertionError


def pods_in(namespace: Namespace) -> list[dict]:
    return namespace.api.call("GET", namespace.path("Pod"))[1]["items"]


def is_settled(namespace: Namespace, count: int) -> bool:
    """Return whether all pods exist, and each runs or has been rejected by the scheduler."""
    statuses = [json.dumps(pod["status"]) for pod in pods_in(namespace)]
    return len(statuses) == count and all("Running" in s or "Unschedulable" in s for s in statuses)


def create(cluster: Cluster, namespace: Namespace, *, with_budgets: bool) -> None:
    for item in stored(cluster, namespace.name):
        namespace.create(item)
    count = sum(len(each.nodes) for each in cluster.workloads)
    wait_until(lambda: is_settled(namespace, count), "the setup is not Ready")
    where = f"/apis/policy/v1/namespaces/{namespace.name}/poddisruptionbudgets"
    for each in cluster.workloads if with_budgets else ():
        made = budget(each.name, each.name, maxUnavailable=1)
        namespace.api.create(where, made | {"metadata": {"name": each.name}})

    def are_counted() -> bool:
        items = namespace.api.call("GET", where)[1]["items"]
        return all(each["status"].get("observedGeneration") for each in items)

    wait_until(are_counted, "the budgets are not counted")


@pytest.mark.usefixtures("shell")
@pytest.mark.parametrize("first", range(0, PLANS, BATCH))
def test_pasted_plan_makes_all_promised_pods_ready(first, plane, tmp_path):
    scripts = {}
    for number in range(first, min(first + BATCH, PLANS)):
        namespace = Namespace(plane.api, f"plan{number}")
        create(cluster_with_plan(number, tmp_path), namespace, with_budgets=number % 2 == 1)
        question = "why", "rs/waits0-old", "-n", namespace.name
        scripts[namespace] = ask(*question, "--fix", str(plan_of(*question)[0])).out

    pasted = [
        subprocess.Popen(
            ["bash", "-c", script],
            cwd=tmp_path,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        for script in scripts.values()
    ]

    for (namespace, script), process in zip(scripts.items(), pasted, strict=True):
        told = f"{script}\n{process.communicate(timeout=300)[0]}"
        assert "error" not in told, told
        wait_until(
            lambda n=namespace: {p["status"]["phase"] for p in pods_in(n)} == {"Running"}, told
        )
    nodes = plane.api.call("GET", "/api/v1/nodes")[1]["items"]
    assert [each["metadata"]["name"] for each in nodes if each["spec"].get("unschedulable")] == []
    for namespace in scripts:
        namespace.clear()
