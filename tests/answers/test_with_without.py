"""`--with` and `--without` are changes, to which controllers react."""

import json

import pytest

from tests.questions import ask
from tests.replay.simulate.clusters import deployment, node, pod
from tests.screens import Screen

NODES = [node("n1"), node("n2")]
WEB = deployment("web", "3", "n1", "n2")


@pytest.fixture
def why(tmp_path):
    def run(items, *options, added=()):
        (cluster := tmp_path / "cluster.json").write_text(json.dumps(items))
        (more := tmp_path / "more.json").write_text(json.dumps(added))
        options += ("--with", str(more)) if added else ()
        return ask("why", *options, "-f", str(cluster), "--complete", "--no-fixes", "--exit-code")

    return run


def without_status(item, **spec):
    return {key: value for key, value in item.items() if key != "status"} | {"spec": spec}


def test_pods_of_a_removed_node_are_replaced_and_wait(why):
    got = why([*NODES, *WEB], "--without", "node/n1")

    assert got.code == 1
    assert Screen.of(got.out).table == {"default/web": "2 1 1 lost with a node"}


def test_replacement_that_finds_a_node_is_no_finding(why):
    got = why([*NODES, node("n3"), *WEB], "--without", "node/n1", "-o", "json")
    (effect,) = json.loads(got.out)["effects"]

    assert (got.code, effect["lowest"]["min"], effect["after"]["min"]) == (0, 1, 2)


@pytest.mark.parametrize(("effect", "code"), [("NoExecute", 1), ("NoSchedule", 0)])
def test_only_a_taint_that_evicts_makes_pods_wait(why, effect, code):
    tainted = without_status(NODES[0], taints=[{"key": "broken", "effect": effect}])

    assert why([*NODES, *WEB], added=[tainted]).code == code


def test_node_without_status_keeps_its_own(why):
    labelled = without_status(NODES[0])
    labelled["metadata"] = {"name": "n1", "labels": {"disk": "ssd"}}
    picky = pod("picky", "1", nodeSelector={"disk": "ssd"})

    assert "would fit" in Screen.of(why([*NODES, picky], "picky", added=[labelled]).out).verdict


def test_new_replicas_are_created(why):
    scaled = WEB[0] | {"spec": WEB[0]["spec"] | {"replicas": 4}}

    got = why([*NODES, *WEB], "deploy/web", added=[scaled])

    assert (got.code, "has 2 Pending pods" in got.out) == (1, True)


def test_removed_pod_is_not_replaced_so_that_one_can_ask_what_it_blocks(why):
    options = "big", "--without", "pod/default/web-old-0"

    assert "would fit" in Screen.of(why([*NODES, *WEB, pod("big", "3")], *options).out).verdict


def test_pod_that_the_change_stops_is_answered_for_by_its_workload(why):
    got = why([*NODES, *WEB], "web-old-0", "--without", "node/n1")

    assert Screen.of(got.out).verdict.startswith("Deployment default/web has 1 Pending pod")


def test_patch_in_place_of_a_workload_is_refused(why):
    got = why([*NODES, *WEB], added=[WEB[0] | {"spec": {"replicas": 6}}])

    assert (got.code, got.out, "has no containers" in got.err) == (3, "", True)


def test_verdict_tells_of_a_lost_pod_that_nothing_replaces(why):
    got = why([*NODES, pod("debug", "1", on="n1")], "--without", "node/n1")

    assert "but pod default/debug" in Screen.of(got.out).verdict
