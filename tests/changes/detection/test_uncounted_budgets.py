"""A budget with maxUnavailable or a percentage blocks drains if it cannot count its pods."""

import json

import pytest

from tests.changes.detection.failing_clusters import ClusterFile
from tests.questions import ask
from tests.replay.simulate.clusters import budget, daemon_set, deployment, node, pod
from tests.screens import flat

NODES = node("n0"), node("n1")
BARE = [pod(f"web-{name}", "1", on="n1", labels={"app": "web"}) for name in "ab"]
WEB = deployment("web", "1", "n1", "n1")
AGENT = daemon_set("agent", "100m", "n0", "n1")
ALL = {"selector": {}}
CANNOT_COUNT = "PodDisruptionBudget default/web cannot count its pods"


def blocked_drains(cluster):
    findings = cluster.report("check --all")["findings"]
    return [each["message"] for each in findings if each["rule"] == "blocks-drain"]


@pytest.mark.parametrize(
    ("items", "limit", "words"),
    [
        (BARE, {"maxUnavailable": 1}, "without a controller"),
        (BARE, {"minAvailable": "50%"}, "without a controller"),
        (BARE, {"minAvailable": 2}, "would never allow an eviction"),
        (BARE, {"minAvailable": 1}, ""),
        ([*BARE, *WEB], {"maxUnavailable": 1}, ""),
        ([*BARE, *WEB], {"minAvailable": 2}, ""),
        ([*AGENT, *WEB], {"maxUnavailable": 1, **ALL}, "DaemonSet agent"),
        ([*AGENT, *WEB], {"minAvailable": 3, **ALL}, ""),
        (AGENT, {"maxUnavailable": 1, **ALL}, ""),
    ],
)
def test_the_audit_agrees_with_the_drain(tmp_path, items, limit, words):
    cluster = ClusterFile(tmp_path, *NODES, *items, budget("web", "web", **limit))

    found = blocked_drains(cluster)

    assert [words in message for message in found] == ([True] if words else [])
    if words:
        drain = ask(*cluster.arguments("simulate-drain n1 --force --ignore-daemonsets")).out
        assert drain.startswith("Stuck: ")


def test_the_fix_is_a_plain_number(tmp_path):
    cluster = ClusterFile(tmp_path, *NODES, *BARE, budget("web", "web", maxUnavailable=1))

    screen = flat(ask(*cluster.arguments("check --all")).out)

    assert "- maxUnavailable: 1 + minAvailable: 1" in screen


def test_a_change_is_blamed_only_if_the_budget_could_count_before(tmp_path):
    def screen(old, new):
        cluster = ClusterFile(tmp_path, *NODES, *BARE, budget("web", "web", **old))
        patch = json.dumps({"spec": new})
        return cluster.screen(f"try kubectl patch pdb web --type=merge -p '{patch}'")[1]

    assert CANNOT_COUNT in screen({"minAvailable": 1}, {"minAvailable": "50%"})
    assert CANNOT_COUNT not in screen({"maxUnavailable": 1}, {"maxUnavailable": 2})
    fixed = screen({"maxUnavailable": 1}, {"maxUnavailable": None, "minAvailable": 1})
    assert fixed.startswith("OK: ")
