"""The order of fixes, those that are left out, and the warnings, as a careful person has them."""

import json
import re

import pytest

from tests.questions import ask
from tests.screens import Screen
from tests.simulate.clusters import daemon_set, deployment, node, pod, stateful_set

CLASS = {
    "apiVersion": "scheduling.k8s.io/v1",
    "kind": "PriorityClass",
    "metadata": {"name": "high"},
    "value": 1000,
}
EKS = {"eks.amazonaws.com/nodegroup": "web"}
ZONE = "topology.kubernetes.io/zone"


def at(time):
    return f"2026-03-01T{time}Z"


def storage(name, zone):
    """A claim of the day before, and its volume."""
    term = {"matchExpressions": [{"key": ZONE, "operator": "In", "values": [zone]}]}
    common = {"accessModes": ["ReadWriteOnce"]}
    metadata = {"name": name, "namespace": "default", "creationTimestamp": "2026-02-28T08:00:00Z"}
    claim = {
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": metadata | {"annotations": {"pv.kubernetes.io/bind-completed": "yes"}},
        "spec": {**common, "volumeName": name},
        "status": {"phase": "Bound"},
    }
    volume = {
        "apiVersion": "v1",
        "kind": "PersistentVolume",
        "metadata": {"name": name},
        "spec": {**common, "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}},
    }
    return claim, volume


def after_deadlock(others=("n2", "n3"), job_created="07:50:00", job_started="08:00:01"):
    """db-0 was replaced at 08:00, and a Job's pod runs on the node of its volume."""
    templates = {"volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": {}}]}
    item, *pods = stateful_set("db", "3", "", *others, workload_spec=templates)
    stored = []
    for number, each in enumerate(pods):
        claim = f"data-db-{number}"
        each["spec"]["volumes"] = [{"name": "data", "persistentVolumeClaim": {"claimName": claim}}]
        stored += storage(claim, f"z{number + 1}")
    pods[0]["metadata"]["creationTimestamp"] = at("08:00:00")
    taker = pod("etl-a", "3", on="n1", owner=("Job", "etl"))
    taker["metadata"]["creationTimestamp"] = at(job_created)
    taker["status"]["startTime"] = at(job_started)
    job = {
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": {"name": "etl", "namespace": "default", "uid": "etl"},
        "spec": {"template": {"spec": {"containers": taker["spec"]["containers"]}}},
    }
    nodes = (node(f"n{number}", labels={ZONE: f"z{number}"}) for number in (1, 2, 3))
    return [*nodes, CLASS, item, *pods, job, taker, *stored]


@pytest.fixture
def why(tmp_path):
    def why(items, *options):
        path = tmp_path / "cluster.json"
        path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
        return ask("why", "sts/db", "-f", str(path), "--complete", *options).out

    return why


def codes(fixes):
    return [fix["steps"][0]["code"] for fix in fixes["items"]]


def test_after_a_deadlock_the_taker_is_named_and_the_harmless_fix_is_first(why):
    (found,) = json.loads(why(after_deadlock(), "-o", "json"))["explanations"]
    screen = Screen.of(why(after_deadlock()))

    assert "place-taken" in [lead["code"] for lead in found["diagnosis"]["leads"]]
    assert screen.lacks(["Job etl"], {"Why": ["Job etl", "10m", "n1"]}) == []
    assert codes(found["fixes"])[:3] == ["add-node", "hold-pods", "raise-priority"]
    assert screen.fixes[1].commands == [
        """kubectl patch job/etl -n default -p '{"spec":{"suspend":true}}'"""
    ]
    assert "Job etl" in screen.fixes[1].rows["Harm"]
    assert [each["returning"] for each in found["fixes"]["items"][1]["outcome"]["evictions"]] == [0]


@pytest.mark.parametrize(
    "times",
    [
        {"job_started": "07:50:01"},  # it ran beside the old pod
        {"job_created": "08:30:00", "job_started": "08:30:00"},  # it came much later
    ],
)
def test_pod_that_did_not_wait_for_the_place_is_not_said_to_have_taken_it(why, times):
    (found,) = json.loads(why(after_deadlock(**times), "-o", "json"))["explanations"]

    assert "place-taken" not in [lead["code"] for lead in found["diagnosis"]["leads"]]


@pytest.mark.parametrize(("others", "tempting"), [(("n2", "n3"), "data-db-0"), (("n2",), "db-1")])
def test_warning_names_the_claim_or_the_last_running_replica(why, others, tempting):
    assert f" {tempting}:" in Screen.of(why(after_deadlock(others))).do_not


def test_fix_that_gives_up_most_replicas_is_left_to_details():
    question = "why", "deploy/ranker", "-f", "example:pools"

    def scales(*options):
        fixes = Screen.of(ask(*question, *options).out).fixes
        return any("--replicas=2" in command for fix in fixes for command in fix.commands)

    assert (scales(), scales("--details")) == (False, True)


def test_too_large_request_goes_back_to_the_proven_one(tmp_path):
    item, running, waiting = stateful_set("db", "7", "n1", "")
    running["spec"]["containers"][0]["resources"] = {"requests": {"cpu": "1"}}
    items = [node("n1"), node("n2"), pod("other", "1", on="n2"), item, running, waiting]
    (file := tmp_path / "cluster.json").write_text(json.dumps(items))

    screen = Screen.of(ask("why", "sts/db", "-f", str(file), "--complete").out)

    assert "--requests=cpu=1" in screen.fixes[0].commands[0].split()


def test_uncordon_names_the_victim_of_another_pod_that_waits(tmp_path):
    cordoned = node("n1")
    cordoned["spec"] = {"unschedulable": True}
    others = pod("victim", "2", on="n1"), pod("eager", "2", priority=10)
    items = [cordoned, *others, *stateful_set("db", "1", "", priority=100)]
    (file := tmp_path / "cluster.json").write_text(json.dumps(items))

    report = json.loads(ask("why", "sts/db", "-f", str(file), "--complete", "-o", "json").out)

    fixes = report["explanations"][0]["fixes"]["items"]
    (uncordon,) = (fix for fix in fixes if fix["steps"][0]["code"] == "uncordon")
    assert [each["pods"] for each in uncordon["outcome"]["evictions"]] == [["default/victim"]]


def fragmented(labels, zones=("z1", "z1"), **spec):
    """Two nodes that are half full, and a pod that needs a whole one."""
    nodes = [node(f"n{n}", labels={**labels, ZONE: zone}) for n, zone in enumerate(zones, 1)]
    return [*nodes, *deployment("web", "2", "n1", "n2"), *deployment("big", "3", "", **spec)]


def answer(tmp_path, items, *question):
    path = tmp_path / "cluster.json"
    path.write_text(json.dumps(items))
    return ask(*question, "-f", str(path), "--complete").out


@pytest.mark.parametrize(
    ("items", "verbs"),
    [
        pytest.param(fragmented(EKS), ["add", "move"], id="command"),
        pytest.param(fragmented({}), ["move", "add"], id="no-command"),
        pytest.param(
            fragmented(EKS, ("z1", "z2"), nodeSelector={ZONE: "z1"}), ["move", "add"], id="any-zone"
        ),
    ],
)
def test_move_comes_after_a_node_that_a_command_is_sure_to_deliver(tmp_path, items, verbs):
    screen = answer(tmp_path, items, "why", "deploy/big")

    assert re.findall(r"\d\. (?:or )?(add|move) ", screen.lower()) == verbs


@pytest.mark.parametrize(("labels", "verb"), [(EKS, "add"), ({}, "move")])
def test_overview_has_the_same_order_of_moves_and_nodes(tmp_path, labels, verb):
    items = [*fragmented(labels), pod("lost", "1", nodeSelector={"pool": "none"})]

    assert re.search(f"Fix +{verb} ", answer(tmp_path, items, "why"))


@pytest.mark.parametrize(
    ("question", "verbs"),
    [
        ("simulate-upgrade deploy/big", ["add", "let", "move"]),
        ("simulate-drain n3", ["add", "move"]),
    ],
)
def test_node_comes_before_a_move_and_before_downtime(tmp_path, question, verbs):
    nodes = [node(f"n{n}", labels=EKS) for n in (1, 2, 3)]
    items = [*nodes, *deployment("web", "2", "n1", "n2"), *deployment("big", "3", "n3")]

    screen = answer(tmp_path, items, *question.split(), "--details")

    assert re.findall(r"\d\. (?:or )?(add|let|move) ", screen.lower()) == verbs
    assert screen.count("web drops from 2 to 1") == 1


def test_of_partial_fixes_one_whose_rollout_stops_halfway_comes_last(tmp_path):
    full = [f"n{n}" for n in range(6)]
    item, *pods = daemon_set("agent", "600m", "spare", *full)
    for each in pods[-6:]:
        field = {"key": "metadata.name", "operator": "In", "values": [each["spec"].pop("nodeName")]}
        terms = {"nodeSelectorTerms": [{"matchFields": [field]}]}
        each["spec"]["affinity"] = {
            "nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": terms}
        }
        each["status"] = {"phase": "Pending"}
    nodes = [node("spare", "8"), *(node(name, "4500m") for name in full[:2]), *map(node, full[2:])]
    items = [*nodes, item, *pods, *deployment("web", "4", *full)]

    screen = answer(tmp_path, items, "why", pods[-6]["metadata"]["name"])

    assert re.findall(r"\d\. (?:or )?(move|lower) ", screen.lower()) == ["move", "lower"]
