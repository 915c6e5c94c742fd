"""A fix says whether it starts a rollout, how many pods it helps, and how to make it."""

import json
import re
from pathlib import Path

import msgspec
import pytest

from kschedx.advice.edits.edit import FixScope
from kschedx.advice.edits.placement import AddToleration
from kschedx.advice.prices import estimate_restart
from kschedx.model.api.node import Taint
from kschedx.model.api.workloads.daemonset import DaemonSet
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.api.workloads.replicaset import ReplicaSet
from kschedx.model.api.workloads.statefulset import StatefulSet
from tests.builders import cluster, node, pod
from tests.harms import fixes_of, shown_answer
from tests.questions import QUESTIONS, answer_to
from tests.screens import Screen, flat


def controlled_by(kind: str) -> dict:
    return {"ownerReferences": [{"kind": kind, "name": "web", "controller": True}]}


def rolling(unavailable: int) -> dict:
    return {"type": "RollingUpdate", "rollingUpdate": {"maxUnavailable": unavailable}}


@pytest.mark.parametrize(
    ("kind", "spec", "running", "starts", "lowest"),
    [
        (Deployment, {"replicas": 3}, 2, True, None),
        (Deployment, {"replicas": 1}, 0, False, None),
        (Deployment, {"replicas": 1, "strategy": rolling(1)}, 1, True, 0),
        (Deployment, {"replicas": 4, "strategy": rolling(2)}, 3, True, 2),
        (Deployment, {"replicas": 3, "strategy": {"type": "Recreate"}}, 2, True, 0),
        (StatefulSet, {"replicas": 3}, 2, True, None),
        (StatefulSet, {"replicas": 3, "podManagementPolicy": "Parallel"}, 2, True, 1),
        (StatefulSet, {"replicas": 3, "updateStrategy": {"type": "OnDelete"}}, 2, False, None),
        (DaemonSet, {}, 3, True, None),
        (DaemonSet, {"updateStrategy": rolling(3)}, 3, True, 1),
    ],
)
def test_template_change_restarts_as_many_pods_as_the_strategy_allows(
    kind, spec: dict, running: int, starts: bool, lowest: int | None
) -> None:
    metadata = {"name": "web", "namespace": "default"}
    workload = msgspec.convert({"metadata": metadata, "spec": spec}, kind)
    replica_set = msgspec.convert({"metadata": metadata | controlled_by("Deployment")}, ReplicaSet)
    owner = controlled_by("ReplicaSet" if kind is Deployment else kind.__name__)
    pods = [pod(f"web-{n}", node="n1" if n else "", metadata=owner) for n in range(running + 1)]
    scope = FixScope(cluster(node(), workload, replica_set, *pods), "default", pods[0], "web")

    restart = estimate_restart([AddToleration(Taint("a", "", "NoSchedule"))], scope)

    assert (restart.starts_rollout, restart.dip and restart.dip.lowest.min) == (starts, lowest)


def runs_pods(target: dict, cluster_file: str) -> bool:
    """Return whether a template change makes this workload of a JSON file replace running pods."""
    items = json.loads(Path(cluster_file).read_text())["items"]
    named = {(item["kind"], item["metadata"]["name"]): item for item in items}
    spec = named.get((target["kind"], target["name"]), {}).get("spec", {})
    if "selector" not in spec or spec.get("updateStrategy", {}).get("type") == "OnDelete":
        return False
    labels = spec["selector"]["matchLabels"].items()
    return target["kind"] != "ReplicaSet" and any(
        item["kind"] == "Pod"
        and item["spec"].get("nodeName")
        and labels <= item["metadata"].get("labels", {}).items()
        for item in items
    )


def shares_its_patch(step, fix):
    """The screen has one command for all patches of an object."""
    patches = [each["target"] for each in fix["steps"] if each["patch"] and each["command"]]
    return bool(step["command"]) and patches.count(step["target"]) > 1


def with_commands(shown, fix, name):
    """A shortened fix and a new pool have their commands in --details."""
    if shown.is_shortened or fix["remedyKind"] == "new-pool":
        return Screen.of(answer_to(name, "--details").out).fixes[shown.number - 1]
    return shown


@pytest.mark.parametrize("name", [name for name in QUESTIONS if QUESTIONS[name][0] == "why"])
def test_screen_has_the_reach_and_the_commands_of_each_fix(name: str) -> None:
    file, (report, screen) = QUESTIONS[name][-1], shown_answer(name)

    for shown in Screen.of(screen).fixes:
        fix, text = fixes_of(report)[shown.number - 1], " ".join(shown.rows.values())
        assert shown.action.endswith(re.sub(r"(ip-[\d-]+)\.\S*internal", r"\1", fix["action"][1:]))
        if 0 < (fix["placedCount"] or 0) < fix["waitingCount"]:
            share = rf"\b{fix['placedCount']} (?:(?:to|or) \d+ )?of the {fix['waitingCount']}\b"
            assert re.search(rf"{share}|at best", shown.rows["Result"])
        if fix["outcome"] and fix["outcome"]["notChecked"]:
            assert "Unsure" in shown.rows
        whole = with_commands(shown, fix, name)
        in_full = " ".join(whole.rows.values())
        for step in fix["steps"]:
            paths = " ".join(operation["path"] for operation in step["patch"])
            if "/spec/template/" in paths and file.endswith(".json"):
                assert ("rollout" in text) >= runs_pods(step["target"], file)
            for command in filter(None, (step["prerequisite"], step["confirm"])):
                assert flat(command) in in_full
            if shares_its_patch(step, fix):
                assert (step["target"]["name"] in in_full, bool(whole.commands)) == (True, True)
            elif step["command"]:
                # A person is not shown the handling of exit codes.
                command = step["command"].removeprefix("[ $? -eq 0 ] && ")
                command = re.sub(r"; result=\$\?;(.*) && \[ \$result -eq 0 \]$", r"\1", command)
                assert flat(command) in in_full
        if not any(step["command"] for step in fix["steps"]):
            assert all(flat(line) in in_full for diff in fix["diffs"] for line in diff["lines"])
