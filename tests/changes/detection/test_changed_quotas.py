"""What a written ResourceQuota or LimitRange does to the next rollouts in its namespace."""

import json
from pathlib import Path

import pytest

from tests.changes.detection.manifests import (
    both_reports,
    deployment,
    manifest,
    named,
    running,
    saved,
)
from tests.changes.detection.recordings import merged, risks_of, tried


def quota(amount, resource="requests.cpu", **spec):
    return manifest("v1", "ResourceQuota", "team", spec={"hard": {resource: amount}, **spec})


def default_limit(cpu):
    limits = [{"type": "Container", "default": {"cpu": cpu}}]
    return manifest("v1", "LimitRange", "defaults", spec={"limits": limits})


APP = deployment()  # one pod of 10m
LEAN = merged(APP, ["spec", "strategy", "rollingUpdate"], {"maxSurge": 1, "maxUnavailable": 1})
STUCK = {"no-rollout prod/new"}
CASES = {
    "cut": ([APP, quota("1")], [quota("15m")], STUCK),
    "new quota": ([APP], [quota("1", "pods")], STUCK),
    "beside the unchanged workload": ([APP], [quota("15m"), APP], STUCK),
    "no further ReplicaSet": ([LEAN], [quota("1", "count/replicasets.apps")], STUCK),
    "raised": ([APP, quota("20m")], [quota("1")], set()),
    "room is left": ([APP, quota("1")], [quota("20m")], set()),
    "an old pod stops first": ([LEAN], [quota("15m")], set()),
    "other scope": ([APP], [quota("1", "pods", scopes=["BestEffort"])], set()),
    "stuck before": ([APP, quota("18m")], [quota("15m")], set()),
    "no restart either": ([APP], [quota("5m")], {"no-restart prod/new"}),
}


@pytest.mark.parametrize(("stored", "written", "risks"), CASES.values(), ids=CASES)
def test_a_quota_is_a_risk_if_it_newly_stops_the_next_rollout(stored, written, risks, tmp_path):
    for report in both_reports(tmp_path, *written, cluster=running(tmp_path, *stored)):
        assert risks_of(report) == risks
        assert not report["assessment"]["doubts"]


@pytest.mark.parametrize(("limit", "risks"), [("30m", set()), ("40m", STUCK)])
def test_a_higher_default_limit_counts_against_the_quota(limit, risks, tmp_path):
    cluster = running(tmp_path, APP, default_limit("20m"), quota("50m", "limits.cpu"))
    items = json.loads(Path(cluster[1]).read_text())["items"]
    pod = next(each for each in items if each["kind"] == "Pod")
    pod["spec"]["containers"][0]["resources"]["limits"] = {"cpu": "20m"}
    saved(tmp_path, *items, name="cluster.json")

    for report in both_reports(tmp_path, default_limit(limit), cluster=cluster):
        assert risks_of(report) == risks


def test_the_first_fix_is_the_least_quota_with_which_each_workload_rolls_out(tmp_path):
    large = named(deployment({"resources": {"requests": {"cpu": "20m"}}}), "web")
    cluster = running(tmp_path, APP, large)

    report = tried(cluster, f"kubectl apply -f {saved(tmp_path, quota('35m'))}")

    assert risks_of(report) == {*STUCK, "no-rollout prod/web"}
    assert "raise requests.cpu to 50m" in report["fixes"][0]["message"]


def test_a_restart_before_the_cut_does_not_hide_the_next_rollout(tmp_path):
    script = """kubectl rollout restart deploy/new -n prod
        kubectl rollout status deploy/new -n prod
        kubectl create quota team -n prod --hard=pods=1"""

    assert risks_of(tried(running(tmp_path, APP), script, "--no-fixes")) == STUCK


def test_a_stateful_set_rolls_out_within_a_full_quota(tmp_path):
    item = APP | {"kind": "StatefulSet"}
    owner = {"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "new", "uid": "new"}
    template = item["spec"]["template"]
    pod = manifest(
        "v1",
        "Pod",
        "new-0",
        metadata=template["metadata"] | {"ownerReferences": [owner | {"controller": True}]},
        spec=template["spec"] | {"nodeName": "n1"},
        status={"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]},
    )

    for report in both_reports(tmp_path, quota("10m"), cluster=running(tmp_path, item, pod)):
        assert report["assessment"]["verdict"] == "ok"
