"""Three laws over every case, incident and report: blame, amounts, and what is unrelated.

Each asks a case's question again about a changed cluster, and reads only the JSON of the answers.
"""

import json
import re
from unittest import mock

import pytest

from kschedx.advice.edits.added_nodes import AddNode
from kschedx.base.record import replace
from kschedx.input.files.load import apply_server_defaults
from kschedx.model.api.cluster_autoscaler import STATUS_CONFIG_MAP
from kschedx.model.api.core import ConfigMap
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import ResourceQuota
from kschedx.model.cluster.nodes.new_nodes import permanent_taints
from kschedx.model.cluster.views.cluster_view import ClusterView
from tests.builders import RELEASE, node, pod, replay
from tests.lines import row_lines
from tests.questions import QUESTIONS, answer_to, ask, read_once

WHY = [name for name, question in QUESTIONS.items() if question[0] == "why"]
SIMULATIONS = [name for name, question in QUESTIONS.items() if "simulate" in question[0]]
UNAVAILABLE = re.compile(r"\b(cordoned|not [Rr]eady|does not respond|do not respond|unreachable)\b")
SECOND_CAUSE = re.compile(r"Even with|, and ")
ADDED = re.compile(r"add (one|\d+) nodes? like (\S+) \([^)]*\)(?:, but with (\S+)=(\S+))?")


def snapshot_of(name):
    words = QUESTIONS[name]
    files = [words[place + 1] for place, word in enumerate(words) if word == "-f"]
    return read_once(files, complete="--complete" in words)


def cluster_of(name):
    return ClusterView.of(apply_server_defaults(snapshot_of(name), RELEASE))


def report_of(name):
    return json.loads(answer_to(name, "-o", "json").out or "{}")


def ask_about(name, snapshot):
    """Return the exit code and the report for the case's question about another snapshot."""
    options = [] if QUESTIONS[name][0] == "check" else ["--no-fixes"]
    with mock.patch("kschedx.cli.sources.reading.read_files", return_value=snapshot):
        code, out, _ = ask(*QUESTIONS[name], *options, "-o", "json")
    return code, json.loads(out or "{}")


def only_pod(report):
    """Return the explanation of a report that is about one kind of pod without a node."""
    found = report.get("explanations", [])
    return found[0] if len(found) == 1 and found[0]["funnel"] else None


def mentioned(names, headline):
    words = {word.rstrip(".,:'") for word in headline.split()}
    return [name for name in names if {name, name.partition("/")[2]} & words]


# What a headline blames


def healthy(broken):
    spec = replace(broken.spec, unschedulable=False, taints=permanent_taints(broken))
    return replace(broken, spec=spec, status=replace(broken.status, conditions=()))


def gets_a_node(explanation):
    return bool(explanation["feasibleCount"] or (explanation["preemption"] or {}).get("victims"))


@pytest.mark.law
@pytest.mark.parametrize("name", WHY)
def test_pod_gets_further_without_the_state_of_a_node_that_is_blamed(name):
    before = only_pod(report_of(name))
    if before is None or not UNAVAILABLE.search(headline := before["diagnosis"]["reason"]):
        return
    snapshot = snapshot_of(name)
    nodes = snapshot.all(Node)
    repaired = [healthy(nodes[key]) for key in mentioned(nodes, headline) or nodes]

    after = only_pod(ask_about(name, snapshot.with_objects(repaired))[1])

    told = " ".join([headline, *row_lines(before["diagnosis"])])
    assert after is None or gets_a_node(after) or SECOND_CAUSE.search(told)


@pytest.mark.law
@pytest.mark.parametrize("name", WHY)
def test_replay_changes_without_a_pod_that_is_blamed(name):
    if (before := only_pod(report_of(name))) is None:
        return
    snapshot = snapshot_of(name)
    placed = [key for key, each in snapshot.all(Pod).items() if each.spec.node_name]
    for key in mentioned(placed, before["diagnosis"]["reason"]):
        after = only_pod(ask_about(name, snapshot.without_object(Pod, key))[1])

        assert after is None or (after["funnel"], after["diagnosis"]) != (
            before["funnel"],
            before["diagnosis"],
        )


@pytest.mark.law
@pytest.mark.parametrize("name", WHY)
def test_answer_changes_without_a_limit_that_is_blamed(name):
    headline, snapshot = report_of(name).get("message", ""), snapshot_of(name)
    quotas = mentioned(snapshot.all(ResourceQuota), headline) if "ResourceQuota" in headline else ()
    lifted = [snapshot.without_object(ResourceQuota, key) for key in quotas]
    blames_limit = "at its limit" in headline or "at its maximum size" in headline
    for status in snapshot.all(ConfigMap).values() if blames_limit else ():
        if status.name == STATUS_CONFIG_MAP:
            text = re.sub(r"maxSize: \d+", "maxSize: 9999", status.data["status"])
            raised = snapshot.with_objects([replace(status, data={"status": text})])
            lifted.append(replace(raised, has_what_if_changes=True))  # its events are outdated

    assert headline not in [ask_about(name, each)[1].get("message") for each in lifted]


# The nodes that a fix adds


def added_by(fix, cluster):
    """Return the edits of a fix that only adds copies of nodes; empty for any other fix."""
    found = [ADDED.fullmatch(step["message"]) for step in fix["steps"]]
    if not all(found) or fix["isEstimate"] or not fix["complete"]:
        return []
    return [
        replace(
            AddNode.of(cluster.nodes[like], ((key, value),) if key else ()),
            count=1 if count == "one" else int(count),
        )
        for count, like, key, value in (each.groups() for each in found)
    ]


def with_and_with_one_fewer(edits, cluster):
    """Return the cluster with all new nodes, and each cluster with one of them left out."""
    variants = [edits] + [
        [replace(edit, count=edit.count - (edit is fewer)) for edit in edits] for fewer in edits
    ]
    return [
        cluster.with_objects(
            [item for edit in each for item in edit.new_node_objects(edit.node_names, cluster)]
        )
        for each in variants
    ]


def count_placed(cluster):
    """Schedule the waiting pods one by one, until none gets a node any more."""
    scheduler, placed, before = replay(cluster.snapshot).scheduler, set(), None
    waiting = sorted(cluster.waiting.values(), key=lambda each: -each.priority)
    while len(placed) != before:
        before = len(placed)
        for each in (each for each in waiting if each.key not in placed):
            if winners := scheduler.attempt(each, cluster).best_nodes:
                cluster = scheduler.bind(each, cluster, winners[0])
                placed.add(each.key)
    return len(placed)


def nodes_added_for_pods(name):
    """Yield each fix of `why` that only adds nodes for existing pods, with its edits."""
    report = report_of(name)
    explanation = only_pod(report)
    if explanation is None or not report["scheduler"].startswith("kube-scheduler"):
        return
    cluster = cluster_of(name)
    for fix in (explanation["fixes"] or {}).get("items", ()):
        # Pods that are not created yet are left to the law on amounts, which simulates them.
        if (edits := added_by(fix, cluster)) and (fix["placedCount"] or 1) <= len(cluster.waiting):
            yield fix, edits


def nodes_added_for_simulation(name):
    """Return the edits of each fix of a simulation that only adds nodes."""
    found = (added_by(fix, cluster_of(name)) for fix in report_of(name).get("fixes", ()))
    return list(filter(None, found))


@pytest.mark.parametrize(
    ("names", "added"),
    [(WHY, nodes_added_for_pods), (SIMULATIONS, nodes_added_for_simulation)],
    ids=["why", "simulations"],
)
def test_some_case_meets_the_condition_of_the_law_on_added_nodes(names, added):
    assert any(list(added(name)) for name in names)


@pytest.mark.law
@pytest.mark.parametrize("name", WHY)
def test_added_nodes_place_the_promised_pods_and_one_fewer_does_not(name):
    for fix, edits in nodes_added_for_pods(name):
        cluster = cluster_of(name)
        promised = count_placed(cluster) + (fix["placedCount"] or 1) + fix["otherPlacedCount"]

        placed, *with_fewer = map(count_placed, with_and_with_one_fewer(edits, cluster))

        assert placed >= promised > max(with_fewer)


@pytest.mark.parametrize("name", SIMULATIONS)
def test_added_nodes_let_a_simulation_end_well_and_one_fewer_does_not(name):
    for edits in nodes_added_for_simulation(name):
        variants = with_and_with_one_fewer(edits, cluster_of(name))

        answers = (ask_about(name, each.snapshot) for each in variants)
        fails, *with_fewer = (bool(code) or "stay" in it["message"] for code, it in answers)

        assert (fails, set(with_fewer)) == (False, {True})


# What is unrelated

ELSEWHERE = {"key": "example.com/team", "value": "elsewhere", "effect": "NoSchedule"}
CORDON = {"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"}
UNREACHABLE = {"key": "node.kubernetes.io/unreachable", "effect": "NoSchedule"}
TINY = {"cpu": "1m", "memory": "1Mi", "pods": "0"}
UNRELATED = (
    pod(
        "stranger",
        namespace="elsewhere",
        spec={"volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": "unread"}}]},
    ),
    node("zz-cordoned", allocatable=TINY, taints=[ELSEWHERE, CORDON], unschedulable=True),
    node(
        "zz-dead",
        allocatable=TINY,
        taints=[ELSEWHERE, UNREACHABLE],
        status={"conditions": [{"type": "Ready", "status": "Unknown"}]},
    ),
)


ABOUT_ALL_NODES = {
    *("all-tainted", "selected-nodes-tainted", "control-plane-only", "fargate-only"),
    *("scheduler-disagrees", "scheduler-outdated"),
}
"""Diagnoses that say what all nodes have in common, or compare their number with the record."""


def verdict(code, report):
    pods = [each for each in report.get("explanations", ()) if "elsewhere" not in str(each["pods"])]
    return (
        code,
        report.get("outcome"),
        sorted(each["situation"] for each in pods),
        {each["diagnosis"]["code"] for each in pods} - ABOUT_ALL_NODES,
        sorted(each["rule"] for each in report.get("findings", ())),
    )


@pytest.mark.law
@pytest.mark.parametrize("name", QUESTIONS)
def test_unrelated_pod_and_nodes_change_no_verdict(name):
    snapshot = snapshot_of(name)
    if not snapshot.all(Node):  # the cluster's nodes are unknown, or their absence is the cause
        return

    after = ask_about(name, snapshot.with_objects(UNRELATED))

    assert verdict(*after) == verdict(answer_to(name, "-o", "json").code, report_of(name))
