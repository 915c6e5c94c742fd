"""With concurrencyPolicy Forbid, a Job that does not start keeps its CronJob from running."""

import json

import pytest

from tests.changes.detection.failing_clusters import ClusterFile
from tests.questions import ask
from tests.replay.simulate.clusters import node, pod, spec
from tests.screens import flat

HELD = "CronJob default/backup skips every run, because Job backup-1 does not start"
FIX = "kubectl delete job backup-1 -n default"
NEW_IMAGE = "kubectl set image cronjob/backup c=app:2"
GONE_POOL = {"nodeSelector": {"pool": "old"}}


def cron_job(**more):
    job_spec = {"template": {"spec": spec("1", restartPolicy="Never")}}
    fields = {"schedule": "0 3 * * *", "concurrencyPolicy": "Forbid"}
    return {
        "apiVersion": "batch/v1",
        "kind": "CronJob",
        "metadata": {"name": "backup", "namespace": "default", "uid": "backup"},
        "spec": fields | {"jobTemplate": {"spec": job_spec}} | more,
    }


def job(pod_spec=GONE_POOL, annotations=None, **more):
    owner = {"kind": "CronJob", "name": "backup", "uid": "backup", "controller": True}
    metadata = {"name": "backup-1", "namespace": "default", "uid": "backup-1"}
    return {
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": metadata | {"ownerReferences": [owner], "annotations": annotations or {}},
        "spec": {"template": {"spec": spec("1", restartPolicy="Never", **pod_spec)}, **more},
    }


def job_pod(cpu="1", **more):
    return pod("backup-1-a", cpu, owner=("Job", "backup-1"), restartPolicy="Never", **more)


def starting_pod(**statuses):
    return job_pod(on="n0") | {"status": {"phase": "Pending", **statuses}}


WAITING = job_pod(**GONE_POOL)
NO_IMAGE = starting_pod(
    containerStatuses=[{"name": "c", "state": {"waiting": {"reason": "ImagePullBackOff"}}}]
)
IN_INIT = starting_pod(initContainerStatuses=[{"name": "i", "state": {"running": {}}}])
STUCK = {
    "no node has the label pool=old": [job(), WAITING],
    "cannot get its image": [job({}), NO_IMAGE],
    "priorityclass gone does not exist": [job({"priorityClassName": "gone"})],
}
MANUAL = {"cronjob.kubernetes.io/instantiate": "manual"}
HARMLESS = {
    "runs": [cron_job(), job({}), job_pod(on="n0")],
    "runs its init container": [cron_job(), job({}), IN_INIT],
    "fits a node": [cron_job(), job({}), job_pod()],
    "has a deadline": [cron_job(), job(activeDeadlineSeconds=600), WAITING],
    "was started by hand": [cron_job(), job(annotations=MANUAL), WAITING],
    "may overlap": [cron_job(concurrencyPolicy="Allow"), job(), WAITING],
    "is replaced": [cron_job(concurrencyPolicy="Replace"), job(), WAITING],
    "is of a suspended CronJob": [cron_job(suspend=True), job(), WAITING],
}


def answer(folder, items, command):
    return flat(ask(*ClusterFile(folder, node("n0"), *items).arguments(command)).out)


@pytest.mark.parametrize("command", ["check --all", f"try {NEW_IMAGE}"])
@pytest.mark.parametrize("cause", STUCK)
def test_a_job_that_does_not_start_is_named_with_its_deletion(tmp_path, cause, command):
    screen = answer(tmp_path, [cron_job(), *STUCK[cause]], command)

    assert HELD in screen
    assert cause in screen.lower()
    assert FIX in screen
    assert "Caution: " in screen


@pytest.mark.parametrize("command", ["check --all", f"try {NEW_IMAGE}"])
@pytest.mark.parametrize("case", HARMLESS)
def test_a_job_that_ends_or_holds_nothing_is_harmless(tmp_path, case, command):
    screen = answer(tmp_path, HARMLESS[case], command)

    assert screen.startswith(("OK: ", "note[not-checked]"))
    assert "skips" not in screen


@pytest.mark.parametrize(
    "script",
    [f"kubectl label node n0 pool=old\n{NEW_IMAGE}", "kubectl label cronjob backup team=data"],
)
def test_a_change_that_frees_the_cron_job_or_leaves_its_runs_alone_is_ok(tmp_path, script):
    screen = answer(tmp_path, [cron_job(), job(), WAITING], f"try '{script}'")

    assert screen.startswith("OK: ")


def test_the_job_goes_after_the_change_so_that_the_next_run_has_the_new_template(tmp_path):
    screen = answer(tmp_path, [cron_job(), job(), WAITING], f"try {NEW_IMAGE}")

    assert "What to do 1. After the change, delete Job backup-1" in screen


def test_with_the_printed_fix_only_the_deletion_itself_is_left(tmp_path):
    cluster = ClusterFile(tmp_path, node("n0"), cron_job(), job(), WAITING)

    _, screen = cluster.screen(f"try '{NEW_IMAGE}; {FIX}'")

    assert screen.startswith("Caution: Job default/backup-1 would be deleted.")
    assert "skips" not in screen


@pytest.mark.parametrize(("created", "is_held"), [("11:58", False), ("03:00", True)])
def test_a_job_that_lacks_only_room_gets_some_time(tmp_path, created, is_held):
    large, waiting, busy = job({}), job_pod("3"), pod("busy", "2", on="n0")
    large["spec"]["template"]["spec"] = spec("3", restartPolicy="Never")
    large["metadata"]["creationTimestamp"] = f"2026-03-01T{created}:00Z"
    busy["metadata"]["creationTimestamp"] = "2026-03-01T12:00:00Z"

    screen = answer(tmp_path, [cron_job(), large, waiting, busy], "check --all")

    assert (HELD in screen) is is_held


def test_check_of_the_manifest_names_the_job(tmp_path):
    manifest = cron_job()
    del manifest["metadata"]["uid"]
    manifest["spec"]["jobTemplate"]["spec"]["template"]["spec"]["containers"][0]["image"] = "app:2"
    (tmp_path / "cron.json").write_text(json.dumps(manifest))

    screen = answer(tmp_path, [cron_job(), job(), WAITING], f"check {tmp_path}/cron.json")

    assert f"warning[already-failing]: {HELD}" in screen
    assert FIX in screen


def test_no_command_deletes_a_job_that_owns_data(tmp_path):
    owner = {"kind": "Job", "name": "backup-1", "uid": "backup-1"}
    metadata = {"name": "data", "namespace": "default", "ownerReferences": [owner]}
    claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata}
    claim["spec"] = {"volumeName": "disk"}

    screen = answer(tmp_path, [cron_job(), job(), WAITING, claim], "check --all")

    assert "a claim that the Job owns is deleted with it" in screen
    assert FIX not in screen
