"""A card says where a higher priority ends, and leaves out what the reader knows already."""

import json
from pathlib import Path

import pytest

from kschedx.advice.commands.run_rows import command_rows
from kschedx.advice.edits.edit import Step
from kschedx.advice.edits.manual import APPLY_MANIFESTS_STEP
from kschedx.changes.verdicts.assumption import Assumption, assumption_rows
from kschedx.model.cluster.wording.references import ObjectName
from tests.command_lines import command_line
from tests.questions import ask
from tests.replay.simulate.clusters import Raw, daemon_set, deployment, node, pod
from tests.screens import flat


def why(folder: Path, items: list[Raw], *arguments: str) -> str:
    file = folder / "cluster.json"
    file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    return flat(ask("why", *arguments, "-f", str(file), "--complete").out)


@pytest.mark.parametrize(
    ("others", "end"),
    [
        (deployment("old", "2", "n1"), "which then fits no node"),
        ([*deployment("old", "2", "n1"), node("n2", cpu="2")], "which fits elsewhere"),
        ([pod("old", "2", on="n1")], "which has no controller"),
    ],
    ids=["full", "room", "bare"],
)
def test_priority_row_says_where_it_ends(tmp_path: Path, others: list[Raw], end: str) -> None:
    items = [node("n1"), *others, *deployment("web", "3", "")]
    details = why(tmp_path, items, "--details")

    assert end in details
    assert ("only move the problem" in details) == ("no node" in end)
    assert "cannot help now" in details


def test_preemption_is_a_detail_for_a_pod_that_only_finds_the_nodes_full(tmp_path: Path) -> None:
    items = [node("n1"), *deployment("old", "2", "n1"), *deployment("web", "3", "")]

    (explanation,) = json.loads(why(tmp_path, items, "deploy/web", "-o", "json"))["explanations"]

    assert "Preemption" not in why(tmp_path, items)
    assert "only move the problem" in explanation["priorityRows"][0]["text"]


def test_card_says_why_a_pod_that_outranks_others_still_waits(tmp_path: Path) -> None:
    running = [*deployment("low", "1", "n1"), *deployment("high", "3", "n1", priority=9)]
    screen = why(tmp_path, [node("n1"), *running, *deployment("web", "3", "", priority=5)])

    assert "Preemption cannot help now: evicting all pods of lower priority" in screen
    assert "higher priority" not in screen


def test_card_of_a_daemon_set_without_room_says_whom_a_priority_evicts(tmp_path: Path) -> None:
    item, waiting = daemon_set("agent", "1", "n1")
    del waiting["spec"]["nodeName"]
    waiting["status"] = {"phase": "Pending"}
    screen = why(tmp_path, [node("n1"), *deployment("web", "4", "n1"), item, waiting])

    assert "Preemption a higher priority would only move the problem" in screen


def test_shortened_fix_keeps_one_line(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("kschedx.output.render.text.card._MAX_LINES", 1)
    cordoned = {**node("n2"), "spec": {"unschedulable": True}}
    items = [node("n1"), cordoned, pod("old", "1100m", on="n1"), *deployment("web", "3", "")]

    assert "Run kubectl" in why(tmp_path, items).partition(" 2. Or ")[2]


def test_pod_that_selects_gpu_nodes_gets_no_proviso(tmp_path: Path) -> None:
    taint = {"key": "nvidia.com/gpu", "effect": "NoSchedule"}
    gpu = {**node("gpu"), "spec": {"taints": [taint]}}
    waiting = pod("web", "1", nodeSelector={"kubernetes.io/hostname": "gpu"})
    screen = why(tmp_path, [node("n1"), gpu, waiting])

    assert "run on GPU nodes" in screen
    assert "if it needs a GPU" not in screen


def test_wait_for_the_manifests_is_shown_only_before_a_command() -> None:
    first, last = (
        Step("manual", name, command=command_line(f"kubectl delete pod {name}")) for name in "ab"
    )

    assert [row.is_detail for row in command_rows([first, APPLY_MANIFESTS_STEP])] == [False, True]
    assert [row.is_detail for row in command_rows([first, APPLY_MANIFESTS_STEP, last])] == [
        False
    ] * 3


@pytest.mark.parametrize(("field", "is_detail"), [("schedule", True), ("env", False)])
def test_assumption_about_timing_is_a_detail(field: str, *, is_detail: bool) -> None:
    name = ObjectName("CronJob", "default", "report")
    (row,) = assumption_rows([Assumption(name, ("concurrencyPolicy", field), has_pods=True)])

    assert row.is_detail == is_detail
