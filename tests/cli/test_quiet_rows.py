"""A card says where a higher priority ends, and leaves out what the reader knows already."""

import json
from pathlib import Path

import pytest

from kschedx.advice.commands.run_rows import command_rows
from kschedx.advice.edits.edit import Step
from kschedx.advice.edits.manual import APPLY
from kschedx.changes.risks.assumption import Assumption, assumption_rows
from kschedx.model.cluster.references import ObjectName
from tests.questions import ask
from tests.replay.simulate.clusters import Raw, deployment, node, pod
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
    screen = why(tmp_path, items)

    assert end in screen
    assert ("only move the problem" in screen) == ("no node" in end)
    assert "cannot help now" not in screen
    assert "cannot help now" in why(tmp_path, items, "--details")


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
    first, last = (Step("manual", name, command=f"kubectl delete pod {name}") for name in "ab")

    assert [row.is_detail for row in command_rows([first, APPLY])] == [False, True]
    assert [row.is_detail for row in command_rows([first, APPLY, last])] == [False] * 3


@pytest.mark.parametrize(("field", "is_detail"), [("schedule", True), ("env", False)])
def test_assumption_about_timing_is_a_detail(field: str, *, is_detail: bool) -> None:
    name = ObjectName("CronJob", "default", "report")
    (row,) = assumption_rows([Assumption(name, ("concurrencyPolicy", field), has_pods=True)])

    assert row.is_detail == is_detail
