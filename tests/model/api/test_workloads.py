"""How many pods a workload wants, and how many may be extra or unavailable."""

from typing import Any

import msgspec
import pytest

from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.daemonset import DaemonSet
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.api.workloads.job import Job
from kschedx.model.api.workloads.replicaset import ReplicaSet
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.api.workloads.strategy import RolloutLimits
from kschedx.model.cluster.workloads.ownership import replicas_of


def made(kind: type[Any], **spec: Any) -> Any:
    return msgspec.convert({"metadata": {"name": "x"}, "spec": spec}, kind)


REPLICAS: dict[str, tuple[Object, int]] = {
    "stated": (made(ReplicaSet, replicas=3), 3),
    "none": (made(StatefulSet, replicas=0), 0),
    "one by default": (made(Deployment), 1),
    "a pod": (Pod(), 1),
    "a DaemonSet has no number": (made(DaemonSet), 0),
    "a Job": (made(Job, parallelism=2), 2),
}


@pytest.mark.parametrize("case", REPLICAS)
def test_workload_has_the_expected_replica_count(case: str) -> None:
    item, expected = REPLICAS[case]

    assert replicas_of(item) == expected


@pytest.mark.parametrize(
    ("spec", "succeeded", "expected"),
    [
        ({}, 0, 1),
        ({"parallelism": 3}, 5, 3),
        ({"parallelism": 3, "completions": 5}, 0, 3),
        ({"parallelism": 3, "completions": 5}, 3, 2),
        ({"parallelism": 3, "completions": 5}, 6, 0),
        ({"parallelism": 3, "suspend": True}, 0, 0),
    ],
)
def test_job_wants_pods_by_parallelism_and_completions(
    spec: dict[str, Any], succeeded: int, expected: int
) -> None:
    assert made(Job, **spec).parallel_pods(succeeded) == expected


@pytest.mark.parametrize(
    ("replicas", "rolling", "surge", "unavailable"),
    [
        # 25% by default: the surge is rounded up, the unavailable pods down.
        (3, None, 1, 0),
        (4, None, 1, 1),
        (8, None, 2, 2),
        (10, {"maxSurge": "15%", "maxUnavailable": "15%"}, 2, 1),
        (10, {"maxSurge": 4, "maxUnavailable": 3}, 4, 3),
        # Both are 0: one pod may be unavailable.
        (5, {"maxSurge": "0%", "maxUnavailable": "10%"}, 0, 1),
        (5, {"maxSurge": 1, "maxUnavailable": 0}, 1, 0),
        (2, {"maxSurge": 0, "maxUnavailable": 5}, 0, 2),
        (0, {"maxSurge": 3, "maxUnavailable": 3}, 0, 0),
        (5, {"maxSurge": "many", "maxUnavailable": 2}, 0, 2),
    ],
)
def test_deployment_has_the_expected_surge_and_unavailable_limits(
    replicas: int, rolling: dict[str, Any] | None, surge: int, unavailable: int
) -> None:
    strategy = {"type": "RollingUpdate", "rollingUpdate": rolling}
    item = made(Deployment, replicas=replicas, strategy=strategy)

    assert item.rollout_limits == RolloutLimits(surge, unavailable)


def test_recreate_strategy_has_zero_surge_and_unavailable() -> None:
    item = made(Deployment, replicas=8, strategy={"type": "Recreate"})

    assert item.rollout_limits == RolloutLimits(0, 0)


@pytest.mark.parametrize(
    ("rolling", "surge", "unavailable"),
    [
        (None, 0, 1),
        # Both are rounded up.
        ({"maxUnavailable": "10%"}, 0, 1),
        ({"maxUnavailable": "50%"}, 0, 2),
        ({"maxSurge": "34%", "maxUnavailable": 0}, 2, 0),
        ({"maxSurge": 1}, 1, 0),
        ({"maxSurge": 0, "maxUnavailable": 0}, 0, 1),
    ],
)
def test_daemon_set_has_the_expected_surge_and_unavailable_limits(
    rolling: dict[str, Any] | None, surge: int, unavailable: int
) -> None:
    item = made(DaemonSet, updateStrategy={"type": "RollingUpdate", "rollingUpdate": rolling})

    assert item.rollout_limits(3) == RolloutLimits(surge, unavailable)


@pytest.mark.parametrize(
    ("value", "expected"), [(None, 1), (2, 2), ("50%", 2), ("10%", 1), ("0%", 1)]
)
def test_stateful_set_has_the_expected_max_unavailable(
    value: int | str | None, expected: int
) -> None:
    strategy = {"rollingUpdate": {"maxUnavailable": value}}

    assert made(StatefulSet, replicas=5, updateStrategy=strategy).max_unavailable_of(5) == expected
