"""Pods that the replayed scheduler does not serve: not checked, and never a verdict of its own."""

import json
from pathlib import Path

import pytest

from kschedx.cli.main import run
from kschedx.replay.schedulers import factory
from kschedx.replay.schedulers.factory import ENGINES, Engine
from tests.replay.engine.toy import SEATED, ToyScheduler
from tests.replay.simulate.clusters import Raw, deployment, node, pod, stateful_set

VOLCANO: Raw = {"schedulerName": "volcano"}


def written(path: Path, *items: Raw | list[Raw]) -> str:
    flat = [one for item in items for one in (item if isinstance(item, list) else [item])]
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": flat}))
    return str(path)


@pytest.mark.parametrize("command", ["simulate-upgrade sts/db", "simulate-upgrade --all"])
def test_rollout_of_pods_of_another_scheduler_is_not_checked(
    command: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    file = written(tmp_path / "c.json", node("n1"), stateful_set("db", "1", "n1", "", **VOLCANO))

    assert run([*command.split(), "-f", file, "-q", "-o", "json"]) == 0
    assert '"outcome": "not-checked"' in capsys.readouterr().out


def test_drain_reports_no_problem_for_pods_of_another_scheduler(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    set_of_two = stateful_set("db", "1", "n1", "n1", **VOLCANO)
    file = written(tmp_path / "c.json", node("n1"), node("n2"), set_of_two)
    budget = {
        "apiVersion": "policy/v1",
        "kind": "PodDisruptionBudget",
        "metadata": {"name": "db", "namespace": "default"},
        "spec": {"maxUnavailable": 1, "selector": {"matchLabels": {"app": "db"}}},
    }
    manifest = tmp_path / "budget.json"
    manifest.write_text(json.dumps(budget))

    run(["check", str(manifest), "-f", file, "-q", "-o", "json"])
    assert json.loads(capsys.readouterr().out)["problems"] == []


@pytest.fixture
def toy(replace_in_kschedx) -> None:
    engine = Engine(lambda *_: ToyScheduler(), frozenset({SEATED}))
    replace_in_kschedx(factory, "ENGINES", ENGINES | {"toy": engine})


@pytest.mark.usefixtures("toy")
def test_an_evicted_pod_is_placed_by_its_own_scheduler(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    file = written(
        tmp_path / "c.json",
        node("n1", "2"),
        deployment("victim", "2", "n1", schedulerName=SEATED),
        pod("important", "2", priority=10),
    )

    run(["preempt", "important", "-f", file, "-q", "--details"])
    assert "Nobody found a seat." in " ".join(capsys.readouterr().out.split())


@pytest.mark.usefixtures("toy")
def test_redaction_keeps_a_known_scheduler_name(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    file = written(tmp_path / "c.json", node("n1"), pod("p", "1", schedulerName=SEATED))

    assert run(["snapshot", "-", "--redact", "-f", file, "-q"]) == 0
    assert f'"schedulerName":"{SEATED}"' in capsys.readouterr().out


@pytest.mark.usefixtures("toy")
def test_verify_does_not_compare_what_another_scheduler_decides(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    file = written(tmp_path / "c.json", node("n1"), pod("p", "1", schedulerName=SEATED))

    run(["verify", "-f", file, "-q", "-o", "json"])
    assert "toy 1 decides about it" in capsys.readouterr().out
