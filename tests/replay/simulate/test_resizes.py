"""A deferred resize can evict pods from Kubernetes 1.38 on, and that is not simulated."""

import pytest

from tests.replay.simulate.clusters import cluster, node, pod, rolled, stateful_set

DOUBTED = {"default/grows": "a deferred resize may evict other pods"}
CASES = {
    "a pod leaves its node": ("1.38", "n1", 100, "Deferred", DOUBTED),
    "the gate is off": ("1.37", "n1", 100, "Deferred", {}),
    "no pod leaves its node": ("1.38", "n2", 100, "Deferred", {}),
    "no pod has a lower priority": ("1.38", "n1", 0, "Deferred", {}),
    "the resize can never fit": ("1.38", "n1", 100, "Infeasible", {}),
}


@pytest.mark.parametrize("case", CASES)
def test_rollout_is_not_checked_if_a_deferred_resize_may_evict(case: str) -> None:
    version, place, priority, reason, expected = CASES[case]
    grows = pod("grows", "100m", on=place, priority=priority)
    pending = {"type": "PodResizePending", "status": "True", "reason": reason}
    grows["status"]["conditions"].append(pending)
    others = stateful_set("web", "3", "n1"), pod("small", "100m", on=place)

    rollout = rolled(cluster(node("n1"), node("n2"), grows, *others), version=version)

    assert rollout.world.not_checked == expected
