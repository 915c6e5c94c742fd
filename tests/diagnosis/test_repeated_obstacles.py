"""The list of a pod's obstacles ends at one that repeats, and only there."""

import json

import pytest

from tests.findings.sets import COMPLETE, document, running
from tests.questions import ask


def tainted_node(name, pool, *keys):
    taints = [{"key": key, "value": "gpu", "effect": "NoSchedule"} for key in keys]
    status = {"allocatable": {"cpu": "4", "memory": "16Gi", "pods": "110"}}
    metadata = {"name": name, "labels": {"pool": pool}}
    return document("v1", "Node", metadata, spec={"taints": taints}, status=status)


@pytest.fixture
def why(tmp_path):
    def why(*objects):
        path = tmp_path / "cluster.yaml"
        path.write_text(COMPLETE + "".join(objects))
        return json.loads(ask("why", "prod/p", "-f", str(path), "--no-fixes", "-o", "json").out)

    return why


def causes(answer):
    return [obstacle["cause"] for obstacle in answer["explanations"][0]["diagnosis"]["obstacles"]]


def test_another_taint_is_a_new_obstacle(why):
    misspelt = [{"key": "dedicatd", "value": "gpu", "effect": "NoSchedule"}]
    pod = running("p", "1", "", nodeSelector={"pool": "apps"}, tolerations=misspelt)
    nodes = tainted_node("a", "apps", "dedicated", "team"), tainted_node("b", "other")

    first, second = causes(why(*nodes, pod))

    assert "dedicated=gpu" in first
    assert "team=gpu" in second


def test_another_label_is_a_new_obstacle(why):
    node = document("v1", "Node", {"name": "a", "labels": {"disk": "nvme", "pool": "general"}})
    pod = running("p", "1", "", nodeSelector={"disk": "nvmee", "pool": "genral"})

    first, second, *_ = causes(why(node, pod))

    assert "disk=nvmee" in first
    assert "pool=genral" in second


@pytest.mark.parametrize(("other_image", "count"), [("App:1", 1), ("Side:1", 2)])
def test_invalid_image_of_another_container_is_new_only_with_another_name(why, other_image, count):
    containers = [{"name": "a", "image": "App:1"}, {"name": "b", "image": other_image}]
    pod = running("p", "1", "", nodeSelector={"pool": "none"}, containers=containers)

    found = causes(why(tainted_node("a", "apps"), pod))

    assert sum("has no valid name" in cause for cause in found) == count
