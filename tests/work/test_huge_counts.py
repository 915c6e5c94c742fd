"""A number of pods that no cluster holds gets its answer with no more work than a small one."""

import copy
import json
from pathlib import Path

import pytest

from kschedx.base.work import work_done
from kschedx.replay.simulate import pod_limit
from tests.questions import ask
from tests.replay.simulate.clusters import deployment, node
from tests.screens import flat

MOST = 2**31 - 1
MAX_WORK = 500_000
"""Less than one simulation of 1,000 pods takes."""
WEB, API = deployment("web", "100m", "a", "b"), deployment("api", "1", "a", "c")
NODES = [*map(node, "abc")]


def manifest(name, kind="Deployment", image="web", **spec):
    container = {"name": "c", "image": image, "resources": {"requests": {"cpu": "100m"}}}
    pod = {"containers": [container]} | ({"restartPolicy": "Never"} if kind == "Job" else {})
    spec["template"] = {"metadata": {"labels": {"app": name}}, "spec": pod}
    if kind != "Job":
        spec["selector"] = {"matchLabels": {"app": name}}
    version = "batch/v1" if kind == "Job" else "apps/v1"
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, "spec": spec}


def autoscaler():
    target = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
    spec = {"minReplicas": MOST, "maxReplicas": MOST, "scaleTargetRef": target}
    head = {"apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler"}
    return head | {"metadata": {"name": "web"}, "spec": spec}


MANIFESTS = {
    "new": [manifest("new", replicas=MOST)],
    "scaled": [manifest("web", replicas=MOST)],
    "changed": [manifest("web", image="web:2", replicas=MOST)],
    "beside another rollout": [manifest("web", replicas=MOST), manifest("api", replicas=2)],
    "StatefulSet": [manifest("db", "StatefulSet", replicas=MOST)],
    "parallel": [manifest("db", "StatefulSet", replicas=MOST, podManagementPolicy="Parallel")],
    "Job": [manifest("run", "Job", parallelism=MOST, completions=MOST)],
    "autoscaled": [manifest("web"), autoscaler()],
}


def save(name, items):
    Path(name).write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))


@pytest.fixture(autouse=True)
def _files(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    large = {"status": {"allocatable": {"cpu": "1000", "memory": "1Ti", "pods": "1000"}}}
    save("small.json", [*NODES, *WEB, *API])
    save("large.json", [*(each | large for each in NODES), *WEB, *API])
    save("base.json", [manifest("web", replicas=2)])


def answer_at_once(command):
    before = work_done()
    answer = ask(*command.split())
    assert work_done() - before < MAX_WORK
    return answer


@pytest.mark.parametrize("case", MANIFESTS)
@pytest.mark.parametrize(
    "command",
    [
        "check new.json -f small.json --complete",
        "check new.json -f large.json --complete",
        "check new.json --no-cluster",
        "check new.json --no-cluster --base base.json",
        "try -f small.json --complete kubectl apply -f new.json",
        "try -f large.json --complete kubectl apply -f new.json",
    ],
)
def test_manifest_with_billions_of_pods_is_stuck(command, case):
    save("new.json", MANIFESTS[case])

    answer = answer_at_once(command)

    assert answer.code == 1
    assert "Stuck: " in answer.out


@pytest.mark.parametrize(
    "command",
    [
        f"try -f {{}} --complete kubectl scale deploy/web --replicas {MOST}",
        f"try -f {{}} --complete kubectl autoscale deploy/web --min {MOST} --max {MOST}",
        f"simulate-upgrade deploy/web --replicas {MOST} -f {{}} --complete",
    ],
)
@pytest.mark.parametrize(
    ("cluster", "words"),
    [
        ("small.json", f"would deadlock after 100 of {MOST} pods"),
        ("large.json", f"even empty nodes would hold only 3000 of its {MOST} pods"),
    ],
)
def test_scaling_to_billions_of_pods_says_how_many_fit(command, cluster, words):
    answer = answer_at_once(command.format(cluster))

    assert answer.code == 1
    assert words in flat(answer.out)


@pytest.mark.parametrize(
    ("command", "verdict"),
    [
        ("simulate-drain --each", "Caution"),
        ("simulate-failure node/a", "Unsafe"),
        ("simulate-upgrade --all", "Stuck"),
    ],
)
def test_cluster_that_wants_billions_of_pods_gets_its_answer(command, verdict):
    web = copy.deepcopy(WEB)
    for workload in web[:2]:
        workload["spec"]["replicas"] = MOST
    save("wanting.json", [*NODES, *web, *API])

    assert answer_at_once(f"{command} -f wanting.json --complete").out.startswith(verdict)


def test_surge_of_billions_of_pods_is_harmless():
    strategy = {"rollingUpdate": {"maxSurge": MOST, "maxUnavailable": 0}}
    save("new.json", [manifest("web", image="web:2", replicas=2, strategy=strategy)])

    assert answer_at_once("check new.json -f small.json --complete").out.startswith("OK")


@pytest.mark.parametrize(("replicas", "verdict"), [(1202, "OK"), (1203, "Not checked")])
def test_more_pods_than_are_simulated_are_not_stuck_if_they_may_fit(monkeypatch, replicas, verdict):
    monkeypatch.setattr(pod_limit, "MAX_NEW_PODS", 1200)  # the workload has 2 pods
    command = f"simulate-upgrade deploy/web --replicas {replicas} -f large.json --complete"

    assert ask(*command.split()).out.startswith(verdict)
