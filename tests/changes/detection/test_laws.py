"""The assessment depends on the change, and not on how it is asked."""

import copy
import json

import pytest

from kschedx.changes.scenarios.rollout.change import is_under_way, rollables
from kschedx.model.api.node import Node
from kschedx.model.api.workloads.daemonset import DaemonSet
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.api.workloads.statefulset import StatefulSet
from tests.changes.detection.recordings import (
    CLUSTERS,
    RECORDED,
    TIMING,
    cluster_of,
    report_of,
    risks_of,
    tried,
)
from tests.questions import read_once

FLAGS = "--ignore-daemonsets", "--delete-emptydir-data", "--force"
MAX_PER_CLUSTER = 2


def with_idle_commands(script, node):
    idle = f"kubectl label node {node} idle.example.com/note=1 --overwrite"
    yield f"kubectl get pods\n{idle}\n{script}"
    # The script may have deleted that node.
    yield f"{script}\nkubectl create namespace idle\nsleep 5"


def findings(report):
    assessment = report["assessment"]
    return assessment["verdict"], risks_of(report), assessment["doubts"], fixes_of(report)


def fixes_of(report):
    """Return the edits of the options that the card shows. `check` has them in its findings."""
    fixes = (
        report["fixes"]
        if "fixes" in report
        else next(
            (each["fixes"] for each in report["findings"] if each["rule"] != "blocks-drain"), []
        )
    )
    return [fix["message"] for fix in fixes if not fix["isDetail"] and fix["complete"]]


def in_cluster(report):
    """Leave out what only a write with kubectl causes: that a deploy tool or operator undoes it."""
    return {risk for risk in risks_of(report) if not risk.startswith("undone")}


def assert_same_in_check(checked, of_script):
    """A refusal in a script is about its command, and in `check` about the object."""
    verdict, risks = checked["assessment"]["verdict"], risks_of(checked)
    if of_script is None or risks_of(of_script) == {"refused"}:
        assert (verdict, {risk.split()[0] for risk in risks}) == ("refused", {"refused"})
    else:
        assert (verdict, risks) == findings(of_script)[:2]


def questions_about(file):
    """Yield changes of a cluster, each as a script and as another command."""
    snapshot = read_once([file], complete=True)
    items = [
        item
        for kind in (Deployment, StatefulSet, DaemonSet)
        for item in snapshot.all(kind).values()
    ]
    plain = (
        i
        for i in items
        if i.replaces_pods and not (i.paused or i.metadata.controller or is_under_way(i, snapshot))
    )
    for item in list(plain)[:MAX_PER_CLUSTER]:
        name = f"{item.kind_name.lower()}/{item.name} -n {item.namespace}"
        yield f"kubectl rollout restart {name}", f"simulate-upgrade {name}"
        if not item.one_per_node:
            more = f"{name} --replicas={item.replicas + 2}"
            yield f"kubectl scale {more}", f"simulate-upgrade {more}"
    for node in sorted(snapshot.all(Node))[:MAX_PER_CLUSTER]:
        words = " ".join((node, *FLAGS))
        yield f"kubectl drain {words}", f"simulate-drain {words}"


@pytest.mark.law
@pytest.mark.parametrize("case", RECORDED)
def test_an_idle_command_changes_nothing_about_a_recorded_script(case):
    cluster, script = cluster_of(case), RECORDED[case]["script"]
    node = min(read_once([cluster[1]], complete=True).all(Node))
    alone = tried(cluster, script, *TIMING)
    expected = findings(alone) if alone else ("refused", {"refused"}, [])  # an error has no options

    for longer in with_idle_commands(script, node):
        if report := tried(cluster, longer, *TIMING):
            *judgement, fixes = findings(report)
            # Only a script with several writes can do without one of them.
            kept = [fix for fix in fixes if fix in expected[-1] or "leave out the write" not in fix]
            assert (*judgement, kept)[: len(expected)] == expected, longer
        else:
            assert alone is None


@pytest.mark.law
@pytest.mark.parametrize("name", CLUSTERS)
def test_a_script_has_the_risks_of_the_command_for_that_change(name):
    cluster = "-f", CLUSTERS[name], "--complete"
    node = min(read_once([CLUSTERS[name]], complete=True).all(Node))

    for script, command in questions_about(CLUSTERS[name]):
        expected = report_of(*command.split(), *cluster)
        before, after = (tried(cluster, each) for each in with_idle_commands(script, node))
        assert in_cluster(after) == in_cluster(expected), script
        assert after["assessment"]["doubts"] == expected["assessment"]["doubts"], script
        assert fixes_of(after) == fixes_of(expected), script
        assert findings(before) == findings(after), script


@pytest.mark.parametrize(
    "command", ["scale --replicas=6", """patch -p '{"spec":{"replicas":6}}'"""]
)
def test_a_script_that_scales_too_far_gets_the_fix_with_fewer_replicas(command):
    cluster = "-f", CLUSTERS["reports/drain-with-empty-dir-and-budget"], "--complete"

    report = tried(cluster, f"kubectl {command} deployment/cache -n shop")

    assert fixes_of(report)[0] == "scale Deployment shop/cache from 6 to 4 replicas"
    # The script would undo a `kubectl scale` that runs before it.
    assert "--replicas=4" not in json.dumps(report["fixes"][0])


def _image(spec):
    spec["template"]["spec"]["containers"][0]["image"] = "registry.example/new:2"


def _huge(spec):
    spec["template"]["spec"]["containers"][0]["resources"]["requests"]["cpu"] = "500"


def _many(spec):
    spec["replicas"] = 60


def _none(spec):
    spec["replicas"] = 0


@pytest.mark.parametrize("edit", [_image, _huge, _many, _none])
@pytest.mark.parametrize("workload", ["web", "ledger", "reports", "payments", "mysql", "valkey"])
def test_three_commands_find_the_same_risks_and_options_in_a_manifest(workload, edit, tmp_path):
    cluster = cluster_of("1")
    snapshot = read_once([cluster[1]], complete=True)
    (item,) = (each for each in rollables(snapshot) if each.name == workload)
    spec = copy.deepcopy(snapshot.original_document(item)["spec"])
    metadata = {"name": item.name, "namespace": item.namespace}
    manifest = {"apiVersion": "apps/v1", "kind": item.kind_name, "metadata": metadata, "spec": spec}
    # Without a base, `check` also reports what is wrong with the workload before the change.
    (base := tmp_path / "old.json").write_text(json.dumps(manifest))
    edit(spec)
    (file := tmp_path / "new.json").write_text(json.dumps(manifest))

    expected = tried(cluster, f"kubectl apply -f {file}")
    upgrade = report_of("simulate-upgrade", "--to", str(file), *cluster)
    checked = report_of("check", str(file), "--base", str(base), *cluster)

    assert risks_of(upgrade) == risks_of(expected)
    assert_same_in_check(checked, expected)
    assert fixes_of(upgrade) == fixes_of(checked) == fixes_of(expected)


def test_lists_have_the_risks_of_their_single_questions():
    cluster = cluster_of("1")

    for each in report_of("simulate-upgrade", "--all", *cluster)["rollouts"]:
        name = "{kind}/{namespace}/{name}".format(**each["workload"])
        assert risks_of(each) == risks_of(
            report_of("simulate-upgrade", name, *cluster, "--no-fixes")
        )
    for each in report_of("simulate-drain", "--each", *FLAGS, *cluster)["cases"]:
        alone = report_of("simulate-drain", each["name"], *FLAGS, *cluster, "--no-fixes")
        assert risks_of(each) == risks_of(alone)


def test_deleted_nodes_have_the_risks_of_failed_ones():
    cluster, zone = ("-f", "example:pools", "--no-fixes"), "topology.kubernetes.io/zone=eu-west-1a"

    failed = report_of("simulate-failure", "--out-of-service", "-l", zone, *cluster)

    assert risks_of(tried(cluster, f"kubectl delete node -l {zone}")) == risks_of(failed) != set()
