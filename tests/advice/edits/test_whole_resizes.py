"""A cloud's command adds the nodes with which its fix was simulated, and the title counts them."""

import json
import re
from collections import Counter

import pytest

from kschedx.advice.edits.edit import apply_all
from kschedx.advice.wording import fixes as wording_module
from tests.advice.cards import why
from tests.advice.objects import quota
from tests.questions import ask
from tests.replay.autoscalers.cloud_clusters import ZONE, aws, azure, gke, pod, status
from tests.replay.simulate.clusters import deployment

IN_C = {"nodeSelector": {ZONE: "us-east1-c"}}
WHY = ("why", "app/web-0")
SIZE = re.compile(r"(--num-nodes |--node-count |desiredSize=)(\d+)")


def zones_of(cluster):
    return Counter(view.labels.get(ZONE, "") for view in cluster.nodes.values())


def added_by_command(command, cluster):
    """Count by zone what the command adds to a cluster of one pool. GKE's size is for each zone."""
    option, size = SIZE.search(command).groups()
    now = zones_of(cluster)
    if option == "--num-nodes ":
        return Counter({zone: int(size) - count for zone, count in now.items()})
    (zone,) = now
    return Counter({zone: int(size) - now.total()})


@pytest.fixture
def resizes(tmp_path, monkeypatch):
    """Ask about full nodes, and return each fix that resizes their pool, with its cluster."""
    described = []
    describe = wording_module._describe_edits

    def record(fix, scope):
        described.append((describe(fix, scope), scope))
        return described[-1][0]

    monkeypatch.setattr(wording_module, "_describe_edits", record)

    def find(nodes, others, question, *, priority=0, complete=True):
        names = [item["metadata"]["name"] for item in nodes]
        busy = [pod(f"busy-{name}", nodeName=name, priority=priority) for name in names]
        if question != WHY:  # the change replaces pods, which takes their controller
            busy = deployment("api", "3", *names)
        file = tmp_path / "cluster.json"
        file.write_text(
            json.dumps({"apiVersion": "v1", "kind": "List", "items": [*nodes, *busy, *others]})
        )
        ask(*question, "-f", str(file), *["--complete"] * complete)
        return [
            (fix, scope)
            for fix, scope in described
            if any(
                re.search("--num-nodes|--node-count|desiredSize", step.command)
                for step in fix.steps
            )
        ]

    return find


def waiting(count, **spec):
    return [pod(f"web-{n}", preemptionPolicy="Never", **spec) for n in range(count)]


def assert_command_is_simulated(found, expected):
    assert found
    for fix, scope in found:
        (command,) = {step.command for step in fix.steps if SIZE.search(step.command)}
        _, grown = apply_all(fix.edits, scope.pod, scope.cluster)
        simulated = zones_of(grown) - zones_of(scope.cluster)
        assert simulated == +added_by_command(command, scope.cluster)
        assert simulated.total() == sum(part.count for part in fix.delivery.added_nodes) == expected
        assert re.search(rf"\b{expected} (more )?nodes", fix.action)


@pytest.mark.parametrize(
    ("nodes", "pods", "expected"),
    [
        (gke((1, 1, 1))[0], waiting(1), 3),
        (gke((1, 1, 1))[0], waiting(3), 3),
        (gke((1, 1, 1))[0], waiting(4), 6),
        (gke((1, 1, 1))[0], waiting(2, **IN_C), 6),
        (gke((2, 1, 1))[0], waiting(1), 2),
        (gke((1, 3, 1))[0], waiting(1, **IN_C), 7),
        (gke((2, 0, 0))[0], waiting(2), 2),
        ([aws()], waiting(2), 2),
        ([azure()], waiting(2), 2),
    ],
)
def test_resize_for_pending_pods_is_simulated_as_printed(nodes, pods, expected, resizes):
    assert_command_is_simulated(resizes(nodes, pods, WHY), expected)


@pytest.mark.parametrize("maximum", [1, 5])
def test_resize_with_a_higher_minimum_is_simulated_as_printed(maximum, resizes):
    nodes, groups = gke((1, 1, 1), (maximum,) * 3)
    expendable = waiting(1, priority=-100)

    found = resizes(nodes, [status(groups), *expendable], WHY, priority=-100)

    assert_command_is_simulated(found, 3)


@pytest.mark.parametrize(
    "question",
    [
        ("simulate-upgrade", "deploy/api", "--details"),
        ("simulate-drain", "gke-prod-web-bbbbbbbb-n0"),
        ("simulate-failure", "gke-prod-web-bbbbbbbb-n0"),
        ("simulate-failure", "-l", f"{ZONE}=us-east1-b"),
    ],
)
def test_resize_before_a_change_is_simulated_as_printed(question, resizes):
    assert_command_is_simulated(resizes(gke((1, 1, 1))[0], [], question), 3)


def test_placeholder_for_the_size_gives_the_simulated_nodes(resizes):
    ((fix, scope),) = resizes(gke((2, 1, 1))[0], waiting(1), WHY, complete=False)

    _, grown = apply_all(fix.edits, scope.pod, scope.cluster)
    assert "the most nodes in one zone, plus 1." in fix.steps[0].look_for
    assert set(zones_of(grown).values()) == {3}


def test_nodes_that_come_with_a_higher_quota_are_counted_for_the_whole_pool():
    nodes, _ = gke((1, 1, 1))
    busy = deployment("api", "3", *(each["metadata"]["name"] for each in nodes))
    web, *others = deployment("web", "3")
    web["spec"]["replicas"] = 1

    card = why([*nodes, *busy, web, *others, quota({"requests.cpu": "9"})])

    (action,) = (fix.action for fix in card.shown if "add-node" in fix.codes)
    assert "dd 3 nodes" in action
    assert "ResourceQuota" in action
