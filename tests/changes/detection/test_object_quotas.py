"""Quotas count finished Jobs, their pods, and the claims of ephemeral volumes.

What a quota counts, and that a refused claim leaves its pod Pending, was observed on a real
control plane of release 1.34.
"""

import json

import pytest

from tests.changes.detection.failing_clusters import ClusterFile
from tests.changes.detection.recordings import merged, risks_of, tried
from tests.replay.simulate.clusters import daemon_set, deployment, node, pod, stateful_set

CLAIM = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "5Gi"}}}
SCRATCH = [{"name": "scratch", "ephemeral": {"volumeClaimTemplate": {"spec": CLAIM}}}]
DISKS = {
    "apiVersion": "storage.k8s.io/v1",
    "kind": "StorageClass",
    "metadata": {
        "name": "disk",
        "annotations": {"storageclass.kubernetes.io/is-default-class": "true"},
    },
    "provisioner": "disk.example.com",
    "volumeBindingMode": "WaitForFirstConsumer",
}


def manifest(api_version, kind, name, **fields):
    metadata = {"name": name, "namespace": "default", "uid": name}
    return {"apiVersion": api_version, "kind": kind, "metadata": metadata, **fields}


def quota(resource, hard):
    return manifest("v1", "ResourceQuota", "q", spec={"hard": {resource: hard}})


def set_quota(resource, hard):
    patch = json.dumps({"spec": {"hard": {resource: hard}}})
    return f"try --no-fixes kubectl patch quota q -p '{patch}'"


def job_spec(image="report:1", **fields):
    containers = [{"name": "c", "image": image}]
    return {"template": {"spec": {"restartPolicy": "Never", "containers": containers, **fields}}}


def cron_job(**fields):
    spec = {"schedule": "0 3 * * *", "jobTemplate": {"spec": job_spec(**fields)}}
    return manifest("batch/v1", "CronJob", "report", spec=spec)


def earlier_run(*, has_ended=True, **spec):
    """Return a Job of the CronJob, and its pod."""
    job = manifest("batch/v1", "Job", "report-1", spec=job_spec() | spec, status={"active": 1})
    owner = {"kind": "CronJob", "name": "report", "uid": "report", "controller": True}
    job["metadata"]["ownerReferences"] = [owner]
    job_pod = pod("report-1-a", "10m", on="n1", owner=("Job", "report-1"))
    if has_ended:
        job["status"] = {"succeeded": 1, "conditions": [{"type": "Complete", "status": "True"}]}
        job_pod["status"] = {"phase": "Succeeded"}
    return [job, job_pod]


def scratch_claim(pod_name):
    """Return the bound claim of a pod's ephemeral volume, and its volume."""
    name = f"{pod_name}-scratch"
    spec = CLAIM | {"storageClassName": "disk", "volumeName": name}
    claim = manifest("v1", "PersistentVolumeClaim", name, spec=spec, status={"phase": "Bound"})
    owner = {"kind": "Pod", "name": pod_name, "uid": pod_name, "controller": True}
    claim["metadata"]["ownerReferences"] = [owner]
    claim["metadata"]["annotations"] = {"pv.kubernetes.io/bind-completed": "yes"}
    volume = {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name}}
    return [claim, volume | {"spec": {"capacity": {"storage": "5Gi"}}}]


def without_uid(item):
    return item | {"metadata": {"name": item["metadata"]["name"], "namespace": "default"}}


def both_commands(folder, *items):
    file = folder / "change.json"
    file.write_text(json.dumps({"kind": "List", "items": list(map(without_uid, items))}))
    return f"try --no-fixes kubectl apply -f {file}", f"check --no-config --allow-empty {file}"


@pytest.mark.parametrize(
    ("resource", "hard", "run", "verdict"),
    [
        ("count/jobs.batch", "0", [], "caution"),
        ("count/jobs.batch", "1", [], "ok"),
        ("count/jobs.batch", "1", earlier_run(), "caution"),
        ("count/jobs.batch", "2", earlier_run(), "ok"),
        ("count/jobs.batch", "1", earlier_run(ttlSecondsAfterFinished=60), "not-checked"),
        ("count/jobs.batch", "1", earlier_run(has_ended=False), "not-checked"),
        ("count/pods", "1", earlier_run(), "caution"),
        ("count/pods", "2", earlier_run(), "ok"),
        ("count/pods", "1", earlier_run(ttlSecondsAfterFinished=60), "not-checked"),
        ("pods", "0", [], "caution"),
        ("pods", "1", earlier_run(), "ok"),
        ("pods", "1", earlier_run(has_ended=False), "ok"),
    ],
)
def test_a_lower_quota_counts_what_earlier_runs_leave(resource, hard, run, verdict, tmp_path):
    cluster = ClusterFile(tmp_path, node("n1"), cron_job(), quota(resource, "9"), *run)

    for command in (set_quota(resource, hard), *both_commands(tmp_path, quota(resource, hard))):
        assert cluster.report(command)["assessment"]["verdict"] == verdict


def test_a_written_cron_job_needs_quota_for_its_job_too(tmp_path):
    cluster = ClusterFile(tmp_path, node("n1"), cron_job(), *earlier_run())
    change = cron_job(image="report:2"), quota("count/jobs.batch", "1")

    for command in both_commands(tmp_path, *change):
        assert risks_of(cluster.report(command)) == {"no-restart default/report"}


def test_a_lower_history_limit_may_make_room_for_the_next_job(tmp_path):
    cluster = ClusterFile(tmp_path, node("n1"), cron_job(), *earlier_run())
    without_history = merged(cron_job(), ["spec", "successfulJobsHistoryLimit"], 0)

    for command in both_commands(tmp_path, without_history, quota("count/jobs.batch", "1")):
        assert cluster.report(command)["assessment"]["verdict"] == "not-checked"


@pytest.mark.parametrize(
    "stored",
    [
        [cron_job(), quota("count/jobs.batch", "1"), *earlier_run()],
        [cron_job(), quota("count/pods", "1"), *earlier_run()],
        [cron_job(volumes=SCRATCH), quota("requests.storage", "1Gi"), DISKS],
    ],
    ids=["Jobs", "pods", "storage"],
)
def test_a_quota_that_was_full_before_is_not_the_fault_of_a_new_variable(stored, tmp_path):
    cluster = ClusterFile(tmp_path, node("n1"), *stored)

    code, screen = cluster.screen("try --no-fixes kubectl set env cronjob/report A=b")

    assert code == 0
    assert "has no room now, with or without this change" in screen


def test_a_run_that_is_under_way_ends_before_the_next_one(tmp_path):
    stored = cron_job(), quota("pods", "1"), *earlier_run(has_ended=False)

    _, screen = ClusterFile(tmp_path, node("n1"), *stored).screen(
        "try --no-fixes kubectl set env cronjob/report A=b"
    )

    assert screen.startswith("OK: the pods of CronJob default/report would run")


@pytest.mark.parametrize(("hard", "verdict"), [("2", "stuck"), ("3", "ok")])
def test_a_finished_pod_takes_the_count_that_a_rollout_needs(hard, verdict, tmp_path):
    web = deployment("web", "10m", "n1")
    cluster = ClusterFile(tmp_path, node("n1"), *web, quota("count/pods", hard), *earlier_run())

    report = cluster.report("try --no-fixes kubectl rollout restart deploy/web")

    assert report["assessment"]["verdict"] == verdict


def with_scratch(item):
    new = {key: value for key, value in item.items() if key != "status"}
    return merged(new, ["spec", "template", "spec", "volumes"], SCRATCH)


NEW_WORKLOADS = {
    "CronJob": cron_job(volumes=SCRATCH),
    "DaemonSet": with_scratch(daemon_set("new", "10m")[0]),
    "Deployment": with_scratch(deployment("new", "10m", "n1")[0]),
    "Job": manifest("batch/v1", "Job", "new", spec=job_spec(volumes=SCRATCH)),
    "Pod": manifest("v1", "Pod", "new", spec=job_spec(volumes=SCRATCH)["template"]["spec"]),
    "StatefulSet": with_scratch(stateful_set("new", "10m", "n1")[0]),
}


@pytest.mark.parametrize(("hard", "is_stuck"), [("4Gi", True), ("10Gi", False)])
@pytest.mark.parametrize("kind", NEW_WORKLOADS)
def test_a_quota_can_refuse_the_claim_of_an_ephemeral_volume(kind, hard, is_stuck, tmp_path):
    cluster = ClusterFile(tmp_path, node("n1"), DISKS, quota("requests.storage", hard))

    for command in both_commands(tmp_path, NEW_WORKLOADS[kind]):
        found = cluster.report(command)["assessment"]
        assert found["verdict"] == ("stuck" if is_stuck else "ok")
        assert all("ResourceQuota q forbids it" in risk["message"] for risk in found["risks"])


def web_with_scratch(**workload_spec):
    web = deployment("web", "10m", "n1", workload_spec=workload_spec, volumes=SCRATCH)
    return node("n1"), DISKS, *web, *scratch_claim("web-old-0")


@pytest.mark.parametrize(
    ("hard", "strategy", "is_stuck"),
    [("5Gi", "RollingUpdate", True), ("10Gi", "RollingUpdate", False), ("5Gi", "Recreate", False)],
)
def test_a_rollout_needs_quota_for_the_claim_of_its_extra_pod(hard, strategy, is_stuck, tmp_path):
    web = web_with_scratch(strategy={"type": strategy})
    cluster = ClusterFile(tmp_path, *web, quota("requests.storage", hard))

    report = cluster.report("try --no-fixes kubectl rollout restart deploy/web")

    assert ("stuck default/web" in risks_of(report)) is is_stuck


def test_a_waiting_pod_gets_its_claim_once_the_old_pod_is_gone(tmp_path):
    limits = {"maxSurge": 0, "maxUnavailable": 1}
    web = web_with_scratch(strategy={"rollingUpdate": limits})
    cluster = ClusterFile(tmp_path, *web, quota("requests.storage", "5Gi"))

    report = cluster.report("try --no-fixes kubectl rollout restart deploy/web")

    assert [effect["after"]["min"] for effect in report["effects"]] == [1]


def test_a_waiting_pod_gets_its_claim_once_the_quota_is_raised(tmp_path):
    cluster = ClusterFile(tmp_path, *web_with_scratch(), quota("requests.storage", "5Gi"))
    raised = set_quota("requests.storage", "10Gi").removeprefix("try --no-fixes ")
    source = "-f", str(cluster.file), "--complete"

    report = tried(source, f"kubectl rollout restart deploy/web\n{raised}", "--no-fixes")

    assert report["assessment"]["verdict"] == "ok"


@pytest.mark.parametrize(
    ("hard", "risks"),
    [("4Gi", {"no-restart default/web"}), ("5Gi", {"no-rollout default/web"}), ("10Gi", set())],
)
def test_a_lower_storage_quota_stops_the_next_restart_or_rollout(hard, risks, tmp_path):
    cluster = ClusterFile(tmp_path, *web_with_scratch(), quota("requests.storage", "20Gi"))

    assert risks_of(cluster.report(set_quota("requests.storage", hard))) == risks


@pytest.mark.parametrize(
    ("command", "verdict"),
    [
        (set_quota("requests.storage", "9Gi"), "caution"),
        (set_quota("requests.storage", "10Gi"), "ok"),
        ("try --no-fixes kubectl cordon n1", "caution"),
    ],
    ids=["a finished pod keeps its claim", "room for both", "no node"],
)
def test_the_next_run_with_an_ephemeral_volume_is_tested(command, verdict, tmp_path):
    job, finished = earlier_run()
    finished = merged(finished, ["spec", "volumes"], SCRATCH)
    stored = cron_job(volumes=SCRATCH), job, finished, *scratch_claim("report-1-a")
    cluster = ClusterFile(tmp_path, node("n1"), DISKS, quota("requests.storage", "20Gi"), *stored)

    assert cluster.report(command)["assessment"]["verdict"] == verdict
