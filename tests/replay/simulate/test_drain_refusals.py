"""A drain names what refuses the replacements of evicted pods, and offers the fix."""

import pytest

from tests.replay.simulate.clusters import Raw, budget, deployment, stateful_set
from tests.replay.simulate.drains import answer, pool


def held(kind: str, name: str, **fields: Raw) -> Raw:
    return {"apiVersion": "v1", "kind": kind, "metadata": {"name": name}, **fields}


def namespace(**metadata: object) -> Raw:
    return held("Namespace", "default") | {"metadata": {"name": "default", **metadata}}


RESTRICTED = namespace(labels={"pod-security.kubernetes.io/enforce": "restricted"})
CAPS = held("LimitRange", "caps", spec={"limits": [{"type": "Container", "max": {"cpu": "500m"}}]})
QUOTA = held("ResourceQuota", "few", spec={"hard": {"pods": "2"}})
CASES = {
    "priority-class-missing": ({"priorityClassName": "temp"}, [], "PriorityClass temp"),
    "runtime-class-missing": ({"runtimeClassName": "gvisor"}, [], "RuntimeClass gvisor"),
    "pod-security-violated": ({}, [RESTRICTED], "Pod Security"),
    "resources-invalid": ({}, [CAPS], "above its limit"),
    "quota-exceeded": ({}, [QUOTA], "ResourceQuota few"),
    "namespace-terminating": ({}, [namespace(deletionTimestamp="2026-01-01T00:00:00Z")], "deleted"),
}


@pytest.mark.parametrize("kind", [deployment, stateful_set])
@pytest.mark.parametrize("code", CASES)
def test_lost_pod_is_told_with_its_refusal(code: str, kind) -> None:
    extra, objects, named = CASES[code]

    told = answer(
        [pool("ab"), kind("web", "1", "n1", "n2", "n2", **extra), objects], "simulate-drain n1"
    )

    (row,) = told.report["worst"]["workloads"]
    assert (row["after"], named in row["reason"]) == (2, True)
    assert named in told.text
    assert "not-created" in [event["event"] for event in told.report["worst"]["timeline"]]
    assert told.fixes


@pytest.mark.parametrize(("rule", "replaces"), [(QUOTA, False), (RESTRICTED, True)])
def test_only_a_fix_of_the_template_takes_a_rollout(rule: Raw, replaces: bool) -> None:
    got = answer([pool("ab"), deployment("web", "1", "n1", "n2", "n2"), rule], "simulate-drain n1")

    assert got.report["fixes"][0]["outcome"]["replacesPods"] == replaces


def test_budget_waits_for_the_refused_pod() -> None:
    parts = [pool("ab"), deployment("web", "1", "n1", "n1", "n2"), RESTRICTED]

    told = answer([*parts, budget("web", "web", maxUnavailable=1)], "simulate-drain n1")

    assert (told.outcome, told.fixes[0]) == ("stuck", ["complete-security-context"])
    assert "Pod Security" in told.text


def test_refused_workload_on_other_nodes_is_not_told() -> None:
    refused = deployment("other", "1", "n2", priorityClassName="temp")
    refused[0]["spec"]["replicas"] = 2

    parts = [pool("ab"), deployment("web", "1", "n1"), refused]
    told = answer(parts, "simulate-drain n1")

    assert (told.outcome, told.fixes) == ("completes", [["restart-elsewhere"], ["add-replica"]])
    assert "PriorityClass" not in told.text
