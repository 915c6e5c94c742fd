"""A count or a state is called contradictory only as far as the objects show it."""

import json

import pytest

from kschedx.input.files.settings_file import read_value
from tests.case_files import REPORT_CASES
from tests.diagnosis.cards import parts_of
from tests.questions import REPORTS, ask

QUOTA = "quota-counts-pods-that-do-not-exist"
CLAIM = "one-claim-under-two-volume-names"
RUNNING = "pending-status-of-running-container"
SAME_CLAIM = "its volumes site and uploads use the same claim nfs"


def objects(name):
    return read_value(str(REPORTS / f"{name}.yaml"))["items"]


def pending_pod(items):
    return next(each for each in items if each.get("status", {}).get("phase") == "Pending")


@pytest.fixture
def card(tmp_path):
    def of(name, items, *, complete=True):
        (file := tmp_path / "cluster.json").write_text(json.dumps({"kind": "List", "items": items}))
        words = [word for word in REPORT_CASES[name].args if complete or word != "--complete"]
        return parts_of(ask(*words, "--no-fixes", "-f", str(file)).out)

    return of


@pytest.mark.parametrize(
    ("resource", "amounts", "complete", "values"),
    [
        ("pods", ("6", "6"), True, {"verdict": "is full", "Quota": "6 of 6 pods"}),
        ("pods", ("6", "9"), True, {"verdict": "is full", "Quota": "9 of 6 pods"}),
        ("pods", ("7", "7"), True, {"verdict": ("counts 7 of 7 pods", "has 6")}),
        ("pods", ("7", "7"), False, {"verdict": "is full", "Quota": "7 of 7 pods"}),
        ("count/pods", ("7", "7"), True, {"verdict": "is full", "Quota": "7 of 7 count/pods"}),
        ("requests.cpu", ("900", "900"), True, {"verdict": "requests.cpu, but its pods use"}),
    ],
)
def test_quota_is_miscounted_only_if_all_pods_were_read_and_leave_room(
    card, resource, amounts, complete, values
):
    items, (hard, used) = objects(QUOTA), amounts
    (quota,) = (each for each in items if each["kind"] == "ResourceQuota")
    quota["spec"] = {"hard": {resource: hard}}
    quota["status"] = {"hard": {resource: hard}, "used": {resource: used}}

    assert card(QUOTA, items, complete=complete).lacks(values) == []


@pytest.mark.parametrize(
    ("message", "is_blamed"),
    [
        ("timeout expired waiting for volumes to attach or mount", True),
        ("unmounted volumes=[site uploads]: timed out waiting for the condition", False),
        ("unmounted volumes=[other]: timed out waiting for the condition", False),
        ("mount failed: access denied by server", False),
    ],
)
def test_repeated_claim_is_not_blamed_for_another_failure(card, message, is_blamed):
    items = objects(CLAIM)
    next(each for each in items if each.get("reason") == "FailedMount")["message"] = message

    assert (SAME_CLAIM in card(CLAIM, items)["verdict"]) == is_blamed


@pytest.mark.parametrize(("sandbox", "is_blamed"), [("False", True), ("True", False)])
def test_repeated_claim_needs_no_event_while_the_sandbox_is_not_ready(card, sandbox, is_blamed):
    items = [each for each in objects(CLAIM) if each.get("reason") != "FailedMount"]
    condition = {"type": "PodReadyToStartContainers", "status": sandbox}
    pending_pod(items)["status"]["conditions"].append(condition)
    later = {"name": "later", "creationTimestamp": "2026-12-30T09:00:00Z"}
    items.append({"apiVersion": "v1", "kind": "Pod", "metadata": later, "spec": {"nodeName": "x"}})

    assert (SAME_CLAIM in card(CLAIM, items)["verdict"]) == is_blamed


@pytest.mark.parametrize(
    ("init", "told"),
    [
        ({"state": {"running": {}}}, "its status waits for init container sysctl"),
        ({"state": {"terminated": {"exitCode": 0}}, "ready": True}, "its status is Pending"),
    ],
)
def test_running_containers_contradict_any_state_of_the_init_container(card, init, told):
    items = objects(RUNNING)
    pending_pod(items)["status"]["initContainerStatuses"][0] |= init

    assert f"its containers are already running, but {told}" in card(RUNNING, items)["verdict"]


def test_container_that_runs_need_not_be_ready(card):
    items = objects(RUNNING)
    for status in pending_pod(items)["status"]["containerStatuses"]:
        status["ready"] = False

    assert "its containers are already running" in card(RUNNING, items)["verdict"]
