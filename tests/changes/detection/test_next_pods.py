"""The pods that come after a change count: the next run of a CronJob, and those under OnDelete."""

import json

import pytest

from tests.changes.detection.failing_clusters import ClusterFile
from tests.changes.detection.recordings import merged, risks_of
from tests.replay.simulate.clusters import daemon_set, deployment, node, stateful_set

ON_DELETE = {"updateStrategy": {"type": "OnDelete"}}


def cron_job(cpu="1", image="report:1", suspend=False, **pod):
    container = {"name": "main", "image": image, "resources": {"requests": {"cpu": cpu}}}
    template = {"spec": {"restartPolicy": "Never", "containers": [container], **pod}}
    job = {"spec": {"template": template}}
    return {
        "apiVersion": "batch/v1",
        "kind": "CronJob",
        "metadata": {"name": "report", "namespace": "default"},
        "spec": {"schedule": "0 3 * * *", "suspend": suspend, "jobTemplate": job},
    }


def quota(cpu):
    metadata = {"name": "compute", "namespace": "default"}
    spec = {"hard": {"requests.cpu": cpu}}
    return {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": metadata, "spec": spec}


def apply(folder, *items):
    (file := folder / "change.json").write_text(json.dumps({"kind": "List", "items": items}))
    return f"try --no-fixes kubectl apply -f {file}"


SET_QUOTA = (
    """try --no-fixes kubectl patch quota compute -p '{"spec":{"hard":{"requests.cpu":"%s"}}}'"""
)


@pytest.mark.parametrize(
    ("command", "cause"),
    [
        (SET_QUOTA % "500m", "ResourceQuota compute is too small"),
        ("try --no-fixes kubectl taint node n1 team=ops:NoSchedule", "taint team=ops"),
        ("try --no-fixes kubectl cordon n1", "cordoned"),
        ("try --no-fixes kubectl create deployment big --image=big:1 --replicas=3", "pod slot"),
    ],
)
def test_a_change_that_stops_the_next_run_needs_caution(command, cause, tmp_path):
    small = merged(node("n1", "4"), ["status", "allocatable", "pods"], "3")
    limits = [quota("8")] if "quota" in command else []

    report = ClusterFile(tmp_path, small, cron_job(), *limits).report(command)

    assert risks_of(report) >= {"no-restart default/report"}
    assert cause in report["assessment"]["risks"][0]["message"]


@pytest.mark.parametrize(
    ("stored", "command"),
    [
        (cron_job(), SET_QUOTA % "1"),
        (cron_job(suspend=True), SET_QUOTA % "500m"),
        (cron_job(cpu="5"), "try --no-fixes kubectl taint node n1 team=ops:NoSchedule"),
    ],
    ids=["still fits", "suspended", "never fitted"],
)
def test_a_run_that_the_change_does_not_stop_is_no_risk(stored, command, tmp_path):
    report = ClusterFile(tmp_path, node("n1", "4"), stored, quota("8")).report(command)

    assert report["assessment"]["verdict"] == "ok"


def test_check_sees_that_larger_pods_leave_no_room_for_the_next_run(tmp_path):
    web = deployment("web", "1", "n1", workload_spec={"strategy": {"type": "Recreate"}})
    cluster = ClusterFile(tmp_path, node("n1", "4"), *web, cron_job("2"))
    larger = deployment("web", "3", "n1", workload_spec={"strategy": {"type": "Recreate"}})[0]
    (file := tmp_path / "web.json").write_text(json.dumps(larger))

    assert "no-restart default/report" in risks_of(cluster.report(f"check --no-config {file}"))


@pytest.mark.parametrize(
    ("new", "verdict"),
    [
        (cron_job(image="report:2"), "ok"),
        (cron_job(cpu="2"), "stuck"),
        (cron_job(nodeSelector={"pool": "none"}), "stuck"),
    ],
    ids=["new image", "larger", "new selector"],
)
def test_a_run_without_room_is_the_fault_of_a_change_only_if_that_asks_for_more(
    new, verdict, tmp_path
):
    cluster = ClusterFile(tmp_path, node("n1", "4"), *deployment("web", "3500m", "n1"), cron_job())

    code, screen = cluster.screen(apply(tmp_path, new))

    assert screen.lower().startswith(verdict)
    assert ("has no room now, with or without this change" in screen) is (code == 0)


def test_a_list_of_drains_sees_the_only_node_of_a_cron_job(tmp_path):
    names = [f"n{number:02}" for number in range(20)]
    pinned = cron_job(nodeSelector={"kubernetes.io/hostname": "n17"})
    cluster = ClusterFile(tmp_path, *map(node, names), *deployment("web", "100m", *names), pinned)

    report = cluster.report("simulate-drain --each --no-fixes")

    risky = [case["nodes"] for case in report["cases"] if case["assessment"]["risks"]]
    assert risky == [["n17"]]


def test_a_quota_may_refuse_only_the_third_replacement(tmp_path):
    db = stateful_set("db", "1", "n1", "n1", "n1", workload_spec=ON_DELETE)
    cluster = ClusterFile(tmp_path, node("n1", "8"), *db, quota("4200m"))

    _, screen = cluster.screen("try --no-fixes kubectl set resources sts/db --requests=cpu=1500m")

    assert screen.startswith(
        "Caution: StatefulSet default/db keeps running, but could replace only 2 of its 3 pods "
        "afterwards. A new pod would be refused: ResourceQuota compute is full."
    )


@pytest.mark.parametrize(("cpu", "failing"), [("1500m", 0), ("2500m", 1)])
def test_the_replacements_of_all_workloads_share_the_nodes(cpu, failing, tmp_path):
    first = stateful_set("a", "1", "n1", workload_spec=ON_DELETE)
    second = daemon_set("b", "1", "n1", workload_spec=ON_DELETE)
    cluster = ClusterFile(tmp_path, node("n1", "4"), *first, *second)

    report = cluster.report(f"try --no-fixes kubectl set resources sts/a ds/b --requests=cpu={cpu}")

    assert len([risk for risk in risks_of(report) if risk.startswith("no-restart")]) == failing


def test_pods_that_could_not_be_replaced_before_are_not_the_fault_of_the_change(tmp_path):
    db = stateful_set("db", "1", "n1", "n1", workload_spec=ON_DELETE)
    cluster = ClusterFile(tmp_path, node("n1", "8"), *db, quota("1"))

    report = cluster.report("try --no-fixes kubectl set image sts/db *=db:2")

    assert risks_of(report) == {"held default/db"}


@pytest.mark.parametrize(
    ("workload", "symptom"),
    [
        (daemon_set, "no new pod would be created on n1: the DaemonSet does not tolerate"),
        (deployment, "a new pod would stay Pending"),
    ],
)
def test_a_daemon_set_creates_no_pod_for_a_node_with_a_new_taint(workload, symptom, tmp_path):
    cluster = ClusterFile(tmp_path, node("n1", "4"), *workload("agent", "1", "n1"))

    report = cluster.report("try --no-fixes kubectl taint node n1 team=ops:NoSchedule")

    assert risks_of(report) == {"no-restart default/agent"}
    assert symptom in report["assessment"]["risks"][0]["message"]
