"""What the commands say of a StatefulSet's Recreate and of a deferred resize, by release."""

import json
from pathlib import Path

import pytest

from tests.form import form_faults
from tests.questions import ask
from tests.replay.simulate.clusters import Raw, node, pod, stateful_set
from tests.screens import Screen, flat

RECREATE: Raw = {"updateStrategy": {"type": "Recreate"}}
GATE = ("--feature-gate", "StatefulSetRecreateStrategy=true")


def _written(path: Path, *items: Raw) -> str:
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    return str(path)


def _set(workload_spec: Raw, cpu: str = "1") -> Raw:
    return stateful_set("web", cpu, "n1", workload_spec=workload_spec)[0]


@pytest.mark.parametrize(
    ("version", "gates", "code"), [("1.38", (), 0), ("1.37", GATE, 0), ("1.37", (), 1)]
)
def test_check_accepts_recreate_only_with_its_gate(
    tmp_path: Path, version: str, gates: tuple[str, ...], code: int
) -> None:
    manifest = _written(tmp_path / "new.json", _set(RECREATE))

    answer = ask("check", manifest, "--no-cluster", "--k8s-version", version, *gates)

    assert answer.code == code
    assert ("Recreate needs the feature gate" in flat(answer.out)) is bool(code)


def test_check_accepts_recreate_without_its_gate_in_a_set_that_has_it(tmp_path: Path) -> None:
    base = _written(tmp_path / "old.json", _set(RECREATE))
    manifest = _written(tmp_path / "new.json", _set(RECREATE, "500m"))

    answer = ask("check", manifest, "--base", base, "--no-cluster", "--k8s-version", "1.37")

    assert answer.code == 0


def test_rollout_with_recreate_has_downtime_and_can_be_rolled_back(tmp_path: Path) -> None:
    pods = stateful_set("web", "3", "n1", "n2", workload_spec=RECREATE)
    file = _written(tmp_path / "cluster.json", node("n1"), node("n2"), *pods)
    question = ("simulate-upgrade", "sts/web", "-f", file, "--complete", "--k8s-version", "1.38")

    restart, too_large = (
        ask(*question).out,
        ask(*question, "--requests", "cpu=99", "-o", "json").out,
    )

    assert form_faults(restart) == []
    assert "web would have no Ready pod for about" in Screen.of(restart).verdict
    assert "Recreate" in Screen.of(restart).rows["Strategy"]
    assert json.loads(too_large)["worst"]["undo"]["helps"] is True


@pytest.mark.parametrize(("version", "undecided"), [("1.37", False), ("1.38", True)])
def test_preempt_is_undecided_for_a_deferred_resize(
    tmp_path: Path, version: str, undecided: bool
) -> None:
    grows = pod("grows", "1", on="n1")
    pending = {"type": "PodResizePending", "status": "True", "reason": "Deferred"}
    grows["status"]["conditions"].append(pending)
    file = _written(tmp_path / "cluster.json", node("n1"), grows)

    screen = ask("preempt", "grows", "-f", file, "--complete", "--k8s-version", version).out

    assert screen.startswith("Not known") is undecided
    assert ("deferred resize" in Screen.of(screen).verdict) is undecided
