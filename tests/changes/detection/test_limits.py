"""Where kschedx stops looking, the answer is not OK."""

import json

import pytest

from kschedx.base.errors import KschedxError
from kschedx.changes.scenarios.rollout import new_pods
from kschedx.model.ecosystem.custom_resources import makes_pods
from tests.changes.detection.failing_clusters import ClusterFile
from tests.findings import sets
from tests.replay.simulate.clusters import deployment, node, pod, stateful_set

CROWDED = (
    node("n1"),
    node("n2"),
    *stateful_set("db", "3", "n1", "n2"),
    *deployment("web", "1", "n1"),
    pod("full", "1", on="n2"),
)
"""One more pod of web would fit only while a pod of db is gone."""


@pytest.mark.parametrize("others", [0, 5])
def test_a_pod_that_arrives_is_tried_in_a_change_with_many_rollouts(tmp_path, others):
    names = [f"app{number}" for number in range(others)]
    apps = [item for name in names for item in deployment(name, "0", "n1")]
    restarted = " ".join(["sts/db", *(f"deploy/{name}" for name in names)])

    code, screen = ClusterFile(tmp_path, *CROWDED, *apps).screen(
        f"try --no-fixes kubectl rollout restart {restarted}"
    )

    assert code == 1
    assert "only if a pod that does not exist yet arrives" in screen


def test_arriving_pods_that_are_not_simulated_are_a_doubt(tmp_path, monkeypatch):
    monkeypatch.setattr(new_pods, "MAX_SIMULATED_CASES", 0)

    _, screen = ClusterFile(tmp_path, *CROWDED).screen("try kubectl rollout restart sts/db")

    assert screen.startswith("Not checked: a pod that is created during the rollout of")


@pytest.mark.parametrize("count", [3, 8])
def test_check_finds_rollouts_that_only_fit_one_at_a_time(count):
    names = [f"s{number}" for number in range(count)]
    running = (sets.existing_set(name, "400m", "a") for name in names)
    cluster = sets.cluster(sets.node("a", f"{400 * count + 500}m"), *running)
    larger = (sets.workload("StatefulSet", name, 1, "600m") for name in names)

    assert sets.report(cluster, sets.manifests(*larger)).assessment.verdict == "stuck"


def test_pods_deep_inside_a_custom_resource_are_seen():
    spec = {"containers": []}
    for _ in range(20):
        spec = {"part": spec}

    assert makes_pods("example.com", "Pipeline", spec)


def test_objects_in_deeply_nested_lists_are_not_skipped_silently():
    item = json.loads(sets.workload("Deployment", "web", 1, "1").removeprefix("---"))
    for _ in range(6):
        item = {"apiVersion": "v1", "kind": "List", "items": [item]}

    with pytest.raises(KschedxError, match="nested more than 5 levels"):
        sets.manifests(json.dumps(item))
