"""Every command answers with a scheduler other than kube-scheduler, or says that it cannot."""

import json
from pathlib import Path

import pytest

from kschedx.cli.main import run
from kschedx.replay.schedulers import factory
from kschedx.replay.schedulers.factory import ENGINES, Engine
from tests.replay.engine.toy import ROW, SEATED, ToyScheduler
from tests.replay.simulate.clusters import Raw, deployment, node, pod

CANNOT = "error[scheduler-cannot]: the replay of toy 1 cannot {}, so it cannot answer this\n"
OVER_TIME = CANNOT.format("play what happens over time")


@pytest.fixture(autouse=True)
def toy(replace_in_kschedx) -> None:
    engine = Engine(lambda *_: ToyScheduler(), frozenset({SEATED}))
    replace_in_kschedx(factory, "ENGINES", ENGINES | {"toy": engine})


@pytest.fixture
def hall(tmp_path: Path) -> str:
    """Row a has one free seat and row b none; one pod is left to kube-scheduler."""
    items: list[Raw] = [
        node("a1", labels={ROW: "a"}),
        node("a2", labels={ROW: "a"}),
        node("b1", labels={ROW: "b"}),
        pod("sits", "1", on="a1"),
        pod("sleeps", "1", on="b1"),
        pod("late", "1", labels={ROW: "b"}, schedulerName=SEATED),
        pod("early", "1", labels={ROW: "a"}, schedulerName=SEATED),
        pod("huge", "99"),
        *deployment("web", "1", "a1"),
    ]
    path = tmp_path / "hall.json"
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    return str(path)


ANSWERS = {
    "a pod that gets no node": ("why late --exit-code", 1, "other row"),
    "a pod that gets one": ("why early", 0, "the scheduler would choose a2"),
    "its own message": ("why late -o json", 0, '"schedulerMessage": "Nobody found a seat."'),
    "all Pending pods": ("why --exit-code --details", 1, "toy 1"),
    "a redacted snapshot": ("snapshot - --redact", 0, '"kschedx.io/redacted":"true"'),
}


@pytest.mark.parametrize(("command", "status", "expected"), ANSWERS.values(), ids=ANSWERS)
def test_command_answers_with_the_toy_scheduler(
    command: str, status: int, expected: str, hall: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run([*command.split(), "-q", "-f", hall]) == status
    assert expected in capsys.readouterr().out


def test_each_pod_gets_its_own_scheduler(hall: str, capsys: pytest.CaptureFixture[str]) -> None:
    run(["why", "-q", "-f", hall, "-o", "json"])
    report = json.loads(capsys.readouterr().out)

    assert report["scheduler"] == "toy 1, kube-scheduler 1.35"
    plugins = {
        one["pods"][0]["name"]: {blocker["cause"]["plugin"] for blocker in one["blockers"]}
        for one in report["explanations"]
    }
    assert plugins == {
        "late": {"Seats", "Rows"},
        "early": {"Seats", "Rows"},
        "huge": {"NodeResourcesFit"},
    }


REFUSALS = {
    "one node": ("why late --node a1", CANNOT.format("check a pod against a single node")),
    "preemption": ("preempt late", CANNOT.format("evict pods")),
    "scores": ("score early", CANNOT.format("rank nodes")),
    "agreement": ("verify --scheduler toy", CANNOT.format("check a pod against a single node")),
    "a rollout": ("simulate-upgrade deploy/web --scheduler toy", OVER_TIME),
    "all rollouts": ("simulate-upgrade --all --scheduler toy", OVER_TIME),
    "a drain": ("simulate-drain a1 --scheduler toy", OVER_TIME),
    "a change": ("check {hall} --scheduler toy", OVER_TIME),
}


@pytest.mark.parametrize(("command", "expected"), REFUSALS.values(), ids=REFUSALS)
def test_command_is_a_usage_error_if_the_scheduler_lacks_the_ability(
    command: str, expected: str, hall: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run([*command.format(hall=hall).split(), "-q", "-f", hall]) == 2

    out, err = capsys.readouterr()
    assert (out, err.splitlines(keepends=True)[0]) == ("", expected)


def test_unknown_scheduler_is_a_usage_error(hall: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["why", "huge", "--scheduler", "yunikorn", "-f", hall]) == 2
    assert "no scheduler 'yunikorn'" in capsys.readouterr().err
