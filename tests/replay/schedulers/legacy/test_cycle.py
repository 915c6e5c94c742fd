"""Errors that end the cycle of 1.11, and the settings of a Policy that change its result."""

import json
from pathlib import Path
from typing import Any

import msgspec
import pytest

from kschedx.cli.main import run
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.schedulers.legacy.cycle import LegacyScheduler
from kschedx.replay.schedulers.legacy.policy import parse_policy
from tests.builders import cluster, node, pod
from tests.replay.simulate import clusters

NOT_A_NUMBER = "for 'Gt', 'Lt' operators, the value must be an integer"


def attempt(pending: Pod, *objects: Object, **policy: Any) -> Attempt:
    scheduler = LegacyScheduler(parse_policy({"apiVersion": "v1", "kind": "Policy", **policy}))
    view = cluster(*objects, accounting=scheduler.accounting)
    return scheduler.attempt(view.view(pending), view)


def preference(operator: str, *values: str) -> dict[str, Any]:
    expression = {"key": "k", "operator": operator, "values": values}
    terms = [{"weight": 1, "preference": {"matchExpressions": [expression]}}]
    return {"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": terms}}


@pytest.mark.parametrize(
    ("affinity", "error"),
    [
        (preference("Gt", "abc"), NOT_A_NUMBER),
        (
            preference("In", "a" * 64),
            f'invalid label value: "{"a" * 64}": must be no more than 63 characters',
        ),
        (preference("In"), "a preferred node affinity term cannot be parsed"),
    ],
    ids=["not a number", "not a label value", "refused by the API server"],
)
def test_an_invalid_preference_fails_on_each_feasible_node(
    affinity: dict[str, Any], error: str
) -> None:
    pending = pod(spec={"affinity": affinity})
    failed = attempt(pending, node("a"), node("b"), node("c", unschedulable=True))

    assert (failed.error, failed.message) == (error, f"[{error}, {error}]")
    assert (failed.best_nodes, failed.feasible_nodes, failed.preemption) == ((), (), None)


def test_a_single_feasible_node_is_not_scored() -> None:
    assert attempt(pod(spec={"affinity": preference("Gt", "abc")}), node("a")).best_nodes == ("a",)


@pytest.mark.parametrize(
    "command", ["why p", "why p -o json", "why p -o html", "why", "preempt p", "score p"]
)
def test_commands_report_the_error(
    command: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    pending = clusters.pod("p", "1", affinity=preference("Gt", "abc"))
    items = [clusters.node("a"), clusters.node("b"), pending]
    path = tmp_path / "cluster.json"
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))

    assert run([*command.split(), "-f", str(path), "--scheduler", "legacy"]) == 0
    assert "must be an integer" in " ".join(capsys.readouterr().out.split())


def test_an_error_after_a_rejection_counts_if_all_predicates_are_checked() -> None:
    claim = msgspec.convert(
        {"metadata": {"name": "data", "namespace": "default"}}, PersistentVolumeClaim
    )
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    objects = pod(requests={"cpu": "9"}, spec={"volumes": volumes}), node("a"), claim

    assert attempt(*objects).message == "0/1 nodes are available: 1 Insufficient cpu."
    assert attempt(*objects, alwaysCheckAllPredicates=True).message == (
        "pod has unbound immediate PersistentVolumeClaims"
    )


@pytest.mark.parametrize(
    "predicates", [None, [{"name": "GeneralPredicates"}], [{"name": "PodFitsResources"}]], ids=str
)
def test_resources_managed_by_an_extender_can_be_ignored(predicates: object) -> None:
    managed = [{"name": "example.com/a", "ignoredByScheduler": True}, {"name": "example.com/b"}]
    policy = {
        "predicates": predicates,
        "extenders": [{"urlPrefix": "http://x", "managedResources": managed}],
    }

    assert attempt(pod(requests={"example.com/a": "1"}), node("a"), **policy).best_nodes == ("a",)
    assert attempt(pod(requests={"example.com/b": "1"}), node("a"), **policy).message == (
        "0/1 nodes are available: 1 Insufficient example.com/b."
    )
