"""The Pending pods of a DaemonSet each have their own node, so one pod does not speak for all."""

import json

import pytest

from tests.questions import ask
from tests.replay.simulate.clusters import daemon_set, deployment, node


@pytest.fixture
def why(tmp_path):
    """Ask about a DaemonSet whose pods all wait, on nodes of which this much cpu is taken."""

    def answer(target, *taken, **spec):
        names = [f"n{number}" for number in range(len(taken))]
        item, *pods = daemon_set("agent", "1", *names)
        for pod in pods:
            by_name = {
                "key": "metadata.name",
                "operator": "In",
                "values": [pod["spec"].pop("nodeName")],
            }
            required = {"nodeSelectorTerms": [{"matchFields": [by_name]}]}
            rule = {"requiredDuringSchedulingIgnoredDuringExecution": required}
            pod["spec"]["affinity"], pod["status"] = {"nodeAffinity": rule}, {"phase": "Pending"}
        others = (
            deployment(f"on-{n}", cpu, n, **spec) for n, cpu in zip(names, taken, strict=True)
        )
        items = [*map(node, names), item, *pods, *(each for objects in others for each in objects)]
        path = tmp_path / "cluster.json"
        path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
        return " ".join(ask("why", target, "-f", str(path), "--complete").out.split())

    return answer


def test_the_headline_says_whose_node_it_names(why):
    screen = why("ds/agent", "3200m", "3200m")

    assert "has 2 Pending pods, such as agent-n0: its node, n0," in screen


def test_partial_fix_that_places_the_most_pods_comes_first(why):
    highest = 1_000_000_000  # or else a priority would place all pods
    screen = why("agent-n0", "3200m", "3900m", "1", "1", priority=highest)

    assert "only 2 of the 4 waiting pods" in screen.partition("What to do")[0]
    assert "Result only 3 of the 4 waiting pods" in screen.partition(" 2. ")[0]
