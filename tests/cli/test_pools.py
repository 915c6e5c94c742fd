"""The answers about the bundled cluster of 41 nodes speak of pools and amounts."""

import json
import re

import pytest

from tests.form import form_faults, too_wide
from tests.questions import ask
from tests.replay.simulate.clusters import pod
from tests.screens import Screen, flat

EXAMPLE = ("-f", "example:pools")


def test_overview_begins_with_the_incident_and_ends_with_what_has_waited_for_weeks():
    rows = json.loads(ask("why", *EXAMPLE, "-o", "json").out)["overview"]

    assert [(*row["workloads"], *(it["count"] for it in row["addedNodes"])) for row in rows] == [
        ("Deployment search/ranker", 5),
        ("Deployment ml/embedder", 2),
        ("Job etl/backfill", 1),
        ("Deployment sandbox/demo",),
    ]
    assert [row["pools"] for row in rows[:3]] == [["general"], ["gpu"], ["batch"]]


def test_cordoned_node_that_is_full_too_is_not_blamed_and_other_pools_are_no_fix():
    screen = ask("why", "deploy/ranker", *EXAMPLE).out

    assert form_faults(screen) == []
    rows = Screen.of(screen).rows
    assert "3500m cpu" in rows["Needs"]
    assert re.search("2910m cpu .* pool general", rows["Free"])
    assert re.findall("(?i)cordon|tolerat|compute.internal", screen) == []


@pytest.mark.parametrize(
    "command",
    [
        "why deploy/ranker --details --nodes",
        "simulate-upgrade deploy/indexer --details",
        "simulate-drain ip-10-0-76-99 --details",
    ],
)
def test_tables_leave_out_the_suffix_that_all_nodes_share(command):
    screen = ask(*command.split(), *EXAMPLE).out

    assert "ip-10-0-" in screen
    assert too_wide(screen, 100) == []
    assert [line for line in screen.splitlines() if "internal" in line and "kube" not in line] == []


def test_short_name_of_a_node_can_be_typed():
    assert ask("why", "node/ip-10-0-76-99", *EXAMPLE).code == 0


def changed(tmp_path, *items):
    file = tmp_path / "more.json"
    file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    return *EXAMPLE, "--with", str(file)


def general_node(name, **spec):
    labels = {"eks.amazonaws.com/nodegroup": "general", "kubernetes.io/hostname": name}
    status = {"allocatable": {"cpu": "7910m", "memory": "29Gi", "pods": "58"}}
    metadata = {"name": name, "labels": labels}
    return {
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": metadata,
        "spec": spec,
        "status": status,
    }


def test_pods_that_each_fit_a_new_node_are_counted_together(tmp_path):
    cluster = changed(tmp_path, general_node("new"))

    assert "only 2 of the 9" in Screen.of(ask("why", "deploy/ranker", *cluster).out).verdict
    assert re.search("only 2 of the 9 [a-z ]* Fix add 4 nodes", flat(ask("why", *cluster).out))


@pytest.mark.parametrize(
    ("spec", "fix"),
    [
        ({"unschedulable": True}, "Uncordon one, and add 4 nodes"),
        (
            {"taints": [{"key": "node.kubernetes.io/unreachable", "effect": "NoSchedule"}]},
            "Add 5 nodes",
        ),
    ],
    ids=["cordoned", "dead"],
)
def test_one_unavailable_node_is_not_blamed_for_a_full_pool(tmp_path, spec, fix):
    cluster = changed(tmp_path, general_node("one", **spec))

    screen = Screen.of(ask("why", "deploy/ranker", *cluster).out)

    assert screen.verdict == Screen.of(ask("why", "deploy/ranker", *EXAMPLE).out).verdict
    assert "2910m" in screen.rows["Free"]
    assert screen.fixes[0].action.startswith(f"{fix} to pool general")


def test_amount_for_a_rollout_says_that_pending_pods_take_part_of_it():
    fix = Screen.of(ask("simulate-upgrade", "deploy/checkout", *EXAMPLE).out).fixes[0]

    assert "5 nodes to pool general" in fix.action
    assert re.search("completes.* 9 pods", fix.rows["Result"])


def test_selector_of_a_replaced_pool_gets_its_successor(tmp_path):
    new = general_node("new")
    new["metadata"]["labels"]["eks.amazonaws.com/nodegroup"] = "web-v3"
    stale = pod("stale", "500m", nodeSelector={"eks.amazonaws.com/nodegroup": "web-v2"})

    fix = Screen.of(ask("why", "stale", *changed(tmp_path, new, stale)).out).fixes[0]

    assert "eks.amazonaws.com/nodegroup=web-v3 instead" in fix.action
    assert '"value":"web-v3"' in fix.rows["Run"]


def test_request_of_a_large_init_container_is_lowered(tmp_path):
    step = {"name": "render", "image": "r:1", "resources": {"requests": {"cpu": "4"}}}
    cluster = changed(tmp_path, pod("tiles", "1", initContainers=[step]))

    fixes = Screen.of(ask("why", "tiles", *cluster, "--details").out).fixes

    [lower] = (fix for fix in fixes if fix.action.startswith("Or lower"))
    assert "init container render from 4000m to 2900m" in lower.action


def test_template_with_a_request_above_its_limit_is_refused_and_stops_no_pod():
    words = "simulate-upgrade", "deploy/embedder", "--requests", "nvidia.com/gpu=2", *EXAMPLE

    code, screen, _ = ask(*words)

    assert (code, "Harm" in Screen.of(screen).rows) == (3, False)
    assert re.search("refused.* embedder requests 2 .*limit of 1", Screen.of(screen).verdict)


def test_selector_of_an_unknown_pool_gets_the_only_open_one(tmp_path):
    stale = pod("stale", "500m", nodeSelector={"eks.amazonaws.com/nodegroup": "workers"})

    fix = Screen.of(ask("why", "stale", *changed(tmp_path, stale)).out).fixes[0]

    assert "eks.amazonaws.com/nodegroup=general instead" in fix.action
    assert '"value":"general"' in fix.rows["Run"]
