"""A risk or a doubt is also found behind a harmless object, and in the rarer forms of its cause."""

import json
import re

import pytest

from tests.changes.detection.failing_clusters import ClusterFile, in_zones
from tests.changes.detection.manifests import (
    both_reports,
    cron_job,
    deployment,
    job_spec,
    manifest,
    messages,
    named,
    running,
    saved,
)
from tests.changes.detection.recordings import merged, report_of, risks_of, tried
from tests.grid.cells import cell_named
from tests.replay.simulate import clusters
from tests.screens import head_and_fixes

POD_LABELS = ["spec", "template", "metadata", "labels"]
LARGE = {"resources": {"requests": {"cpu": "5"}}}
CLAIM = {"accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "1Gi"}}}
NAMED_PORT = {"ports": [{"name": "http", "containerPort": 80}]}


def budget(name="new", unavailable=1):
    spec = {"selector": {"matchLabels": {"app": name}}, "maxUnavailable": unavailable}
    return manifest("policy/v1", "PodDisruptionBudget", name, spec=spec)


def claim(name, **fields):
    return merged(manifest("v1", "PersistentVolumeClaim", name, spec=CLAIM), (), fields)


def service(**selector):
    spec = {"selector": {"app": "new", **selector}, "ports": [{"port": 80}]}
    return manifest("v1", "Service", spec=spec)


def applied(cluster, folder, *items):
    return tried(cluster, f"kubectl apply -f {saved(folder, *items)}", "--no-fixes")


def test_the_old_pods_of_a_stuck_rollout_are_lost_with_recreate(tmp_path):
    old = merged(deployment(), ["spec", "strategy"], {"type": "Recreate"})
    new = merged(old, ["spec", "template", "spec", "nodeSelector"], {"pool": "none"})

    assert "loss prod/new" in risks_of(applied(running(tmp_path, old), tmp_path, new))


def test_a_cron_job_that_is_deleted_after_a_replaced_object(tmp_path):
    replace = f"kubectl replace --force -f {saved(tmp_path, budget('other'))}"
    cluster = running(tmp_path, cron_job(), budget("other"))

    report = tried(cluster, f"{replace}\nkubectl delete cronjob new -n prod")

    assert risks_of(report) == {"removed prod/new"}


@pytest.mark.parametrize("neighbour", ["a DaemonSet", "an emptyDir"])
def test_a_budget_blocks_a_drain_that_needs_options(neighbour, tmp_path):
    beside = clusters.daemon_set("agent", "100m", "a0")
    if neighbour == "an emptyDir":
        beside = clusters.deployment("tmp", "100m", "a0", volumes=[{"name": "v", "emptyDir": {}}])
    web = clusters.deployment("web", "1", "a0", "a0")
    cluster = ClusterFile(tmp_path, *in_zones(a=1), *web, *beside)

    report = cluster.report("try kubectl create pdb web --selector=app=web --max-unavailable=1")

    assert "would block the drain of a0" in messages(report, "blocks-drain")


def test_a_budget_that_is_tightened_beside_one_that_blocks_already(tmp_path):
    apps = (named(deployment(), name) for name in "ab")
    cluster = running(tmp_path, *apps, budget("a", 0), budget("b", 1))

    report = applied(cluster, tmp_path, budget("a", "0%"), budget("b", 0))

    assert messages(report, "blocks-drain").startswith("PodDisruptionBudget prod/b would never")


def test_a_budget_that_selects_the_pods_of_a_hook(tmp_path):
    metadata = {"annotations": {"helm.sh/hook": "pre-install,pre-upgrade"}}
    hook = manifest("batch/v1", "Job", "migrate", metadata=metadata, spec=job_spec())

    report = report_of("check", saved(tmp_path, hook), "--no-config", *running(tmp_path, budget()))

    assert "it also selects the pods of Job prod/migrate" in messages(report, "blocks-drain")


def test_an_owned_claim_that_is_deleted_beside_a_new_one(tmp_path):
    owner = {"apiVersion": "a.test/v1", "kind": "Shop", "name": "s"}
    stored = claim("b", metadata={"ownerReferences": [owner]}, spec={"volumeName": "disk"})
    script = f"kubectl apply -f {saved(tmp_path, claim('a'))}\nkubectl delete pvc b -n prod"

    report = tried(running(tmp_path, stored), script)

    assert "the claim prod/b would be deleted" in messages(report, "data-loss")


def test_an_empty_claim_after_a_workload_without_pods(tmp_path):
    def app(name):
        return deployment(volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": name}}])

    base = saved(tmp_path, app("old"), claim("old"), name="base.json")
    file = saved(
        tmp_path, named(deployment(replicas=0), "a"), app("new"), *map(claim, ("old", "new"))
    )

    report = report_of("check", file, "--no-config", "--no-cluster", "--base", base)

    assert "empty-claim prod/new" in risks_of(report)


def test_a_refused_next_pod_after_a_new_workload(tmp_path):
    old = deployment(priorityClassName="gone")
    file = saved(tmp_path, named(deployment(), "a"), old)

    report = report_of("check", file, "--no-config", *running(tmp_path, old))

    assert "would refuse the next pod of Deployment prod/new" in messages(report, "no-restart")


def test_larger_pods_leave_no_room_for_the_next_rollout(tmp_path):
    for report in both_reports(
        tmp_path, deployment(LARGE), cluster=running(tmp_path, deployment())
    ):
        assert risks_of(report) == {"no-rollout prod/new"}


def test_a_possible_restart_after_a_workload_that_rolls_out_anyway(tmp_path):
    reloader = named(deployment({"image": "ghcr.io/stakater/reloader:v1.4.0"}), "reloader")
    asks = {"configmap.reloader.stakater.com/reload": "conf"}
    apps = (
        merged(item, ["metadata", "annotations"], asks)
        for item in (named(deployment(), "a"), deployment(LARGE))
    )
    conf = manifest("v1", "ConfigMap", "conf", data={"a": "2"})
    script = (
        f"kubectl set image deploy/a -n prod app=app:2\nkubectl apply -f {saved(tmp_path, conf)}"
    )

    report = tried(running(tmp_path, reloader, *apps), script, "--no-fixes")

    assert "if the data of ConfigMap prod/conf changes" in messages(report, "not-read")


def test_a_caution_hides_no_possible_restart(tmp_path):
    reloader = named(deployment({"image": "ghcr.io/stakater/reloader:v1.4.0"}), "reloader")
    marks = {
        "annotations": {"configmap.reloader.stakater.com/reload": "conf"},
        "labels": {"addonmanager.kubernetes.io/mode": "Reconcile"},
    }
    cluster = running(tmp_path, reloader, merged(deployment(LARGE), ["metadata"], marks))
    file = saved(tmp_path, manifest("v1", "ConfigMap", "conf", data={"a": "2"}))
    patch = json.dumps({"metadata": {"labels": {"addonmanager.kubernetes.io/mode": "Off"}}})

    report = tried(
        cluster, f"kubectl patch deploy/new -n prod -p '{patch}'\nkubectl apply -f {file}"
    )

    assert "undone prod/new" in risks_of(report)
    assert "a restart of Deployment prod/new would deadlock" in messages(report, "not-read")


def test_a_selector_that_is_wrong_only_for_a_time(tmp_path):
    patches = (json.dumps({"spec": {"selector": {"app": name}}}) for name in ("other", "new"))
    script = "\n".join(f"kubectl patch service new -n prod -p '{each}'" for each in patches)

    report = tried(running(tmp_path, deployment(), service()), script)

    assert "leads to no pod for a time" in messages(report, "traffic")


def test_a_service_that_leaves_its_pods_before_the_new_ones_are_ready(tmp_path):
    old, new = (merged(deployment(), POD_LABELS, {"tier": tier}) for tier in "ab")
    cluster = running(tmp_path, old, service(tier="a"))

    for report in both_reports(tmp_path, new, service(tier="b"), cluster=cluster):
        assert "until the first new one is Ready" in messages(report, "traffic")


def test_another_risk_of_a_rollout_hides_no_lost_endpoint(tmp_path):
    old, new = (merged(deployment(), POD_LABELS, {"tier": tier}) for tier in "ab")
    cluster = running(tmp_path, old, service(tier="a"))
    large = merged(new, ["spec", "template", "spec", "containers", 0], LARGE)

    for report in both_reports(tmp_path, large, cluster=cluster):
        assert "would lose all its endpoints" in messages(report, "no-endpoints")


@pytest.mark.parametrize(
    "old",
    [deployment(NAMED_PORT), merged(deployment(), POD_LABELS, {"tier": "a"})],
    ids=["a named port", "a label"],
)
def test_a_service_may_need_what_pods_lose_if_no_services_were_read(old, tmp_path):
    report = applied(running(tmp_path, old)[:2], tmp_path, deployment())

    assert "the input has no Services" in messages(report, "not-read")


def test_a_workload_with_only_some_of_its_pods_after_a_job(tmp_path):
    job = manifest("batch/v1", "Job", "a", spec=job_spec(suspend=True))
    cluster = running(tmp_path, job, deployment(replicas=3) | {"status": {"readyReplicas": 3}})[:2]
    script = "kubectl label job a -n prod a=b\nkubectl label deployment new -n prod a=b"

    report = tried(cluster, script)

    assert "lacks 2 of the 3 Ready pods of Deployment prod/new" in messages(report, "not-read")


def test_a_workload_without_its_replica_sets(tmp_path):
    ahead = merged(deployment(), ["metadata", "generation"], 2)
    cluster = running(tmp_path, ahead, without=["ReplicaSet"])

    report = tried(cluster, "kubectl label deployment new -n prod a=b")

    assert "lacks the ReplicaSets of Deployment prod/new" in messages(report, "not-read")


def test_a_lost_pod_of_another_scheduler_is_not_checked(tmp_path):
    web = clusters.deployment("web", "1", "a0", "a1", "a2", schedulerName="other")

    report = ClusterFile(tmp_path, *in_zones(a=3), *web).report("simulate-failure a0")

    assert report["assessment"]["verdict"] == "not-checked"


def test_a_new_label_of_a_node_is_not_checked_without_any_pod(tmp_path):
    report = tried(running(tmp_path)[:2], "kubectl label node n1 pool=a")

    assert "no pods were read" in messages(report, "not-read")


def test_a_spread_within_one_revision_leaves_room_for_the_next_rollout(tmp_path):
    rule = {
        "maxSkew": 1,
        "minDomains": 2,
        "topologyKey": "kubernetes.io/hostname",
        "whenUnsatisfiable": "DoNotSchedule",
        "labelSelector": {"matchLabels": {"app": "new"}},
    }
    cluster = "-f", str(ClusterFile(tmp_path, *in_zones(a=1)).file), "--complete"

    def risks(**more):
        new = deployment(topologySpreadConstraints=[rule | more])
        return [risks_of(each) for each in both_reports(tmp_path, new, cluster=cluster)]

    assert risks() == [{"no-rollout prod/new"}] * 2
    assert risks(matchLabelKeys=["pod-template-hash"]) == [set(), set()]


def test_a_workload_that_lacks_one_of_two_replica_sets(tmp_path):
    item = merged(deployment(replicas=2), ["metadata", "generation"], 2)
    hashed = {"app": "new", "pod-template-hash": "6c7d8e9f0"}
    owner = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "new-6c7d8e9f0", "uid": "b"}
    metadata = {"labels": hashed, "ownerReferences": [owner | {"controller": True}]}
    spec = item["spec"]["template"]["spec"] | {"nodeName": "n1"}
    status = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
    pod = manifest("v1", "Pod", "new-6c7d8e9f0-b", metadata=metadata, spec=spec, status=status)
    cluster = running(tmp_path, item | {"status": {"readyReplicas": 2}}, pod)

    report = tried(cluster, "kubectl label deployment new -n prod a=b")

    assert "lacks the ReplicaSets of Deployment prod/new" in messages(report, "not-read")


def test_more_replicas_leave_no_room_for_the_next_rollout(tmp_path):
    medium = {"resources": {"requests": {"cpu": "3"}}}
    cluster = running(tmp_path, deployment(medium))

    for report in both_reports(tmp_path, deployment(medium, replicas=2), cluster=cluster):
        assert risks_of(report) == {"no-rollout prod/new"}


def test_a_loss_of_data_leads_the_answer_if_the_rollout_is_stuck_too(tmp_path):
    cell = cell_named("harmless.statefulset")
    target = f"sts/{cell.names[0]} -n {cell.space}"
    policy = json.dumps(
        {"spec": {"persistentVolumeClaimRetentionPolicy": {"whenScaled": "Delete"}}}
    )
    script = f"""
        kubectl patch {target} -p '{policy}'
        kubectl scale {target} --replicas=2
        kubectl set resources {target} --requests=cpu=30
    """

    head, fixes = head_and_fixes(cell._replace(script=script).tried())

    assert re.match(r"Stuck: the claim \S+ would be deleted, and the rollout of .* deadlock", head)
    assert "The volume and its data would be deleted too" in head
    assert "whenScaled" in fixes[0]
