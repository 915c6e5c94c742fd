"""A workload that waits for a quota takes what a change frees, perhaps before the change's pods."""

import json

import pytest

from tests.changes.detection.failing_clusters import ClusterFile
from tests.questions import ask
from tests.replay.simulate.clusters import deployment, node, spec, stateful_set
from tests.screens import flat

NO_SURGE = {"strategy": {"rollingUpdate": {"maxSurge": 0, "maxUnavailable": 1}}}
RECREATE = {"strategy": {"type": "Recreate"}}
WEB = deployment("web", "1", "n0", "n1", "n1", workload_spec=NO_SURGE)
DELETE_POD = "try --no-fixes kubectl delete pod web-old-0"
SCALE_DOWN = "try --no-fixes kubectl scale deployment/web --replicas=2"


def quota(cpu):
    return {
        "apiVersion": "v1",
        "kind": "ResourceQuota",
        "metadata": {"name": "compute", "namespace": "default"},
        "spec": {"hard": {"requests.cpu": cpu}},
    }


def short_of_pods(name="batch", cpu="1", **more):
    """Return a Deployment that wants one pod, and has none."""
    return deployment(name, cpu, "n1", **more)[:-1]


def cluster(folder, *others, nodes=2, cpu="3"):
    """Return a cluster in which the three pods of `web` fill the quota."""
    return ClusterFile(
        folder, *(node(f"n{n}", "16") for n in range(nodes)), quota(cpu), *WEB, *others
    )


def ready_in_the_end(report):
    return {
        effect["workload"]["name"]: (effect["after"]["min"], effect["after"]["max"])
        for effect in report["effects"]
    }


def manifests(folder, *items):
    file = folder / "manifests.json"
    without_uids = [item | {"metadata": item["metadata"] | {"uid": None}} for item in items]
    file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": without_uids}))
    return file


@pytest.mark.parametrize("nodes", [2, 60])
@pytest.mark.parametrize(
    "command", ["delete pod web-old-0", "drain n0", "rollout restart deployment/web"]
)
def test_a_replacement_may_lose_its_share(tmp_path, command, nodes):
    full = cluster(tmp_path, *short_of_pods(), nodes=nodes)

    report = full.report(f"try --no-fixes kubectl {command}")

    assert ready_in_the_end(report) == {"web": (2, 3), "batch": (0, 1)}
    risks = report["assessment"]["risks"]
    assert {(risk["workload"]["name"], risk["isCertain"]) for risk in risks} == {("web", False)}
    assert full.screen(f"try --no-fixes kubectl {command}")[0] == 1


def test_a_replacement_that_no_quota_has_refused_yet_may_lose_its_share(tmp_path):
    full = cluster(tmp_path, *stateful_set("db", "1", "n0", "n1"), *short_of_pods(), cpu="5")

    report = full.report("try --no-fixes kubectl delete pod db-1 --force --grace-period=0")

    assert ready_in_the_end(report) == {"db": (1, 2), "batch": (0, 1)}


@pytest.mark.parametrize(
    "others",
    [short_of_pods(cpu="4"), short_of_pods(priorityClassName="missing"), []],
    ids=["a rival that never fits", "a rival that is refused anyway", "no rival"],
)
def test_a_replacement_without_a_real_rival_is_ok(tmp_path, others):
    code, screen = cluster(tmp_path, *others).screen(DELETE_POD)

    assert (code, screen[:2]) == (0, "OK")
    assert "batch" not in screen


def test_a_workload_that_lacks_a_pod_despite_enough_quota_is_promised_nothing(tmp_path):
    report = cluster(tmp_path, *short_of_pods(), cpu="9").report(SCALE_DOWN)

    assert ready_in_the_end(report) == {"web": (2, 2)}


def test_all_waiting_workloads_get_their_pods_if_a_deletion_frees_enough(tmp_path):
    ledger = stateful_set("ledger", "1", "n0", "n1")[:-1]
    full = cluster(tmp_path, *short_of_pods(), *ledger, cpu="4")

    report = full.report("try --no-fixes kubectl delete deployment/web")

    assert ready_in_the_end(report) == {"web": (0, 0), "batch": (1, 1), "ledger": (2, 2)}


def test_a_job_gets_the_pod_for_its_last_completion(tmp_path):
    template = {"spec": spec("1", restartPolicy="Never")}
    job = {
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": {"name": "batch", "namespace": "default", "uid": "batch"},
        "spec": {"parallelism": 3, "completions": 5, "template": template},
        "status": {"succeeded": 4},
    }

    report = cluster(tmp_path, job).report("try --no-fixes kubectl delete deployment/web")

    assert ready_in_the_end(report)["batch"] == (1, 1)


def test_any_of_three_waiting_workloads_may_get_the_share_and_none_is_a_risk(tmp_path):
    rivals = [item for name in "abc" for item in short_of_pods(name)]

    report = cluster(tmp_path, *rivals).report(SCALE_DOWN)

    assert ready_in_the_end(report) == {"web": (2, 2), "a": (0, 1), "b": (0, 1), "c": (0, 1)}
    assert report["assessment"]["verdict"] == "ok"


@pytest.mark.parametrize("nodes", [2, 60])
def test_check_says_that_a_rollout_may_lose_its_share(tmp_path, nodes):
    smaller = deployment("web", "999m", "n0", "n1", "n1", workload_spec=NO_SURGE)[0]
    full = cluster(tmp_path, *short_of_pods(), nodes=nodes)

    code, screen, _ = ask(*full.arguments(f"check {manifests(tmp_path, smaller)}"))

    assert code == 1
    assert "the rollout of Deployment default/web may deadlock" in flat(screen)


@pytest.mark.parametrize(
    "gives_room",
    [quota("4"), deployment("web", "1", "n1", "n1", workload_spec=NO_SURGE)[0]],
    ids=["a raised quota", "a scale-down"],
)
@pytest.mark.parametrize(
    ("command", "words"),
    [
        ("check", "Deployment default/api may not get its only pod"),
        ("try --no-fixes kubectl apply -f", "creating Deployment default/api may deadlock"),
    ],
)
def test_a_new_workload_may_lose_the_room_that_its_change_makes(
    tmp_path, gives_room, command, words
):
    file = manifests(tmp_path, gives_room, deployment("api", "1", "n1")[0])

    code, screen, _ = ask(*cluster(tmp_path, *short_of_pods()).arguments(f"{command} {file}"))

    assert code == 1
    assert words in flat(screen)


@pytest.mark.parametrize("has_rival", [True, False])
def test_the_assumptions_do_not_deny_the_pod_of_a_rival(tmp_path, has_rival):
    full = cluster(tmp_path, *(short_of_pods() if has_rival else ()))

    assumptions = full.report(SCALE_DOWN)["rollout"]["assumptions"]

    (on_new_pods,) = (text for text in assumptions if "needs the freed room" in text)
    assert on_new_pods.endswith("except those that wait for quota") == has_rival


def check_with_batch(folder, full, *items):
    """Return the screen of a check of these manifests and the unchanged one of `batch`."""
    file = manifests(folder, short_of_pods()[0], *items)
    return flat(ask(*full.arguments(f"check --details {file}")).out)


@pytest.mark.parametrize(
    "gives_room",
    [
        quota("4"),
        deployment("web", "1", "n1", "n1", workload_spec=NO_SURGE)[0],
        deployment("web", "500m", "n0", "n1", "n1", workload_spec=RECREATE)[0],
    ],
    ids=["a raised quota", "a scale-down", "a lower request"],
)
def test_check_sees_that_a_waiting_workload_recovers(tmp_path, gives_room):
    screen = check_with_batch(tmp_path, cluster(tmp_path, *short_of_pods()), gives_room)

    assert "already failing" not in screen
    assert "still refuses" not in screen


def test_check_sees_that_pruning_frees_the_quota(tmp_path):
    full = cluster(tmp_path, *short_of_pods())
    (tmp_path / "base").mkdir()
    base = manifests(tmp_path / "base", short_of_pods()[0], WEB[0])
    file = manifests(tmp_path, short_of_pods()[0])

    screen = flat(ask(*full.arguments(f"check --details {file} --base {base} --prune")).out)

    assert "Deployment default/web would be deleted" in screen
    assert "already failing" not in screen
    assert "still refuses" not in screen


@pytest.mark.parametrize("rival", ["a", "z"])
def test_check_promises_no_recovery_if_a_rival_may_take_the_share(tmp_path, rival):
    full = cluster(tmp_path, *short_of_pods(), *short_of_pods(rival))
    scaled_down = deployment("web", "1", "n1", "n1", workload_spec=NO_SURGE)[0]

    assert "refuses the pods of Deployment default/batch" in check_with_batch(
        tmp_path, full, scaled_down
    )
