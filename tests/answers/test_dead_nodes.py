"""`why` names a node that does not respond, and adds none to a zone that is down."""

import json
import re

import pytest

from tests.questions import REPORTS, ask, ask_about
from tests.replay.simulate.clusters import Raw, deployment, node, pod
from tests.screens import Screen, flat
from tests.storage_builders import ZONE

UNREACHABLE = "node.kubernetes.io/unreachable"
TOLERATION = {"key": UNREACHABLE, "operator": "Exists", "effect": "NoExecute"}


def dead(name: str, zone: str) -> Raw:
    item = node(name, labels={ZONE: zone})
    item["status"]["conditions"] = [{"type": "Ready", "status": "Unknown"}]
    taints = [{"key": UNREACHABLE, "effect": each} for each in ("NoSchedule", "NoExecute")]
    return item | {"spec": {"taints": taints}}


NODES = [dead("a1", "a"), node("b1", labels={ZONE: "b"})]
WORKLOADS = [*deployment("web", "1", "a1"), *deployment("api", "1", "a1", "b1")]


@pytest.mark.parametrize("target", [(), ("deploy/web",)])
def test_verdict_names_the_dead_node_and_the_exit_code_stays(tmp_path, target):
    answer = ask_about(tmp_path, [*NODES, *WORKLOADS], "why", *target, "--exit-code")

    assert "node a1 does not respond" in Screen.of(answer.out).verdict
    assert answer.code == 0


@pytest.mark.parametrize(("seconds", "fate"), [(300, "is evicted 5m"), (None, "is not evicted")])
def test_answer_for_a_pod_says_whether_it_is_evicted(tmp_path, seconds, fate):
    lost = pod("p", "1", on="a1", tolerations=[TOLERATION | {"tolerationSeconds": seconds}])

    screen = Screen.of(ask_about(tmp_path, [*NODES, lost], "why", "p").out)

    assert "a1: that node does not respond" in screen.verdict
    assert fate in screen.rows["Then"]


def test_overview_has_the_dead_node_beside_an_unrelated_pending_pod(tmp_path):
    objects = [*NODES, *WORKLOADS, pod("huge", "99")]

    found = json.loads(ask_about(tmp_path, objects, "why", "-o", "json").out)["deadNodes"]

    assert (found["nodes"], found["down"]) == (["a1"], ["Deployment default/web"])
    assert "node a1 does not respond" in flat(ask_about(tmp_path, objects, "why").out)


@pytest.mark.parametrize(
    ("others", "adds"), [([], False), ([node("a2", "1", labels={ZONE: "a"})], True)]
)
def test_node_is_added_only_to_a_zone_that_has_a_living_one(tmp_path, others, adds):
    objects = [*NODES, *others, pod("p", "2", nodeSelector={ZONE: "a"})]

    answer = ask_about(tmp_path, objects, "why", "p", "--all-fixes", "-o", "json")

    assert ('"add-node"' in answer.out) is adds


def test_pod_whose_volume_is_in_a_dead_zone_needs_a_node_repaired(tmp_path):
    cluster, file = (REPORTS / "volume-zone-scaled-to-zero.yaml").read_text(), tmp_path / "c.yaml"
    file.write_text(re.sub(".*ToBeDeletedByClusterAutoscaler.*", "", cluster))

    screen = Screen.of(ask("why", "deploy/prometheus", "-f", str(file)).out)

    assert [fix.action for fix in screen.fixes] == ["Repair ip-172-20-70-24"]
