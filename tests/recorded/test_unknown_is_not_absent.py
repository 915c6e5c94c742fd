"""Cases in which the laws have found that something unknown passed for absent."""

import json

import pytest
import yaml

from tests.recorded.change import report_in, verdict_in
from tests.recorded.corpus import CORPUS

AS_JSON = "-o", "json", "--no-fixes"


def without(change, *kinds):
    return [item for item in change.items if item["kind"] not in kinds]


@pytest.mark.parametrize("complete", [(), ("--complete",)], ids=["dump", "complete"])
@pytest.mark.parametrize(
    ("name", "kind"),
    [
        ("grid/more-cpu.daemonset", "DaemonSet"),
        ("grid/account-typo.daemonset", "DaemonSet"),
        ("grid/more-cpu.statefulset", "StatefulSet"),
        ("grid/lower-quota.cronjob", "CronJob"),
        ("verdicts/budget-without-evictions", "Deployment"),
        ("written/StatefulSet.apps.kruise.io: raise the minimum", "StatefulSet"),
    ],
)
def test_an_owner_that_its_pods_name_is_unknown_and_not_absent(name, kind, complete):
    change = CORPUS[name]

    assert verdict_in(change.ask(*AS_JSON, *complete, items=without(change, kind))) != "ok"


def test_the_doubt_says_that_the_workload_exists():
    change = CORPUS["grid/more-cpu.daemonset"]

    report = report_in(change.ask(*AS_JSON, "--complete", items=without(change, "DaemonSet")))

    assert report["assessment"]["verdict"] == "not-checked"
    assert "but lacks the DaemonSet itself" in report["assessment"]["doubts"][0]["message"]


def test_a_new_daemon_set_needs_the_quotas():
    change = CORPUS["grid/over-quota.daemonset"]
    first = next(yaml.safe_load_all(change.content.files["change.yaml"]))
    manifest = json.dumps(first).replace(f'"{first["metadata"]["name"]}"', '"new"')
    files = {"change.yaml": manifest}

    assert verdict_in(change.ask(*AS_JSON, files=files)) == "stuck"
    less = without(change, "ResourceQuota")
    assert verdict_in(change.ask(*AS_JSON, files=files, items=less)) == "not-checked"


@pytest.mark.parametrize(
    ("name", "kinds"),
    [
        ("moments/one-small-node.daemonset/1/0", ["ControllerRevision"]),
        ("repairs/over-quota.statefulset.restart", ["Event", "ResourceQuota"]),
        ("walks/a-4/23", ["ResourceQuota"]),
        ("repairs/more-cpu.recreate.undo", ["ReplicaSet"]),
    ],
)
def test_a_kind_that_the_cluster_evidently_has_is_a_doubt(name, kinds):
    change = CORPUS[name]

    assert verdict_in(change.ask(*AS_JSON, items=without(change, *kinds))) == "not-checked"


def test_check_tests_what_the_pods_of_a_daemon_set_need():
    change = CORPUS["grid/missing-key.daemonset"]

    assert verdict_in(change.ask("--complete", "-o", "json", words=change.as_check)) == "stuck"


def test_a_snapshot_refuses_the_mount_of_a_volume_that_it_lacks():
    answer = CORPUS["verdicts/mount-without-volume"].answer_from("snapshot", *AS_JSON)

    assert json.loads(answer.out)["assessment"]["verdict"] == "refused"
