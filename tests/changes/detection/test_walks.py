"""`try` foresees each step of a walk: 25 random kubectl commands in a row on a real control plane.

Nobody resets the cluster between the steps, so many begin with workloads that are broken already.
"""

import pytest

from tests.changes.detection.recordings import STEPS_PER_WALK, WALKS, steps_of
from tests.recorded.corpus import CORPUS


def ready_pods(items, workload):
    pods = (item for item in items if item["kind"] == "Pod")
    return sum(
        pod["metadata"]["labels"]["app"] == workload and pod["status"]["phase"] == "Running"
        for pod in pods
    )


@pytest.mark.parametrize("number", range(STEPS_PER_WALK))
@pytest.mark.parametrize("walk", WALKS)
def test_step_of_a_walk_ends_as_predicted(walk, number):
    step = steps_of(walk)[number]

    report = CORPUS[f"walks/{walk}/{number}"].report()

    verdict = report["assessment"]["verdict"]
    assert verdict != "not-checked", report["message"]
    predicted = {effect["workload"]["name"]: effect["after"] for effect in report["effects"]}
    # The first cluster of a walk is healthy. Each later one is the end of the step before.
    earlier = steps_of(walk)[number - 1]["after"] if number else {}
    worse = []
    for name, state in step["after"].items():
        before = ready_pods(step["before"], name)
        ready = predicted.get(name, {"min": before, "max": before})
        assert ready["min"] <= state["ready"] <= ready["max"], (name, report["message"])
        was_well = earlier.get(name, {"well": True})["well"]
        if not state["well"] and (was_well or state["ready"] < min(before, state["wanted"])):
            worse.append(name)
    if verdict == "ok":
        assert (worse, step["error"]) == ([], "")
    if not step["error"]:
        assert verdict != "refused"
        for risk in report["assessment"]["risks"]:
            if risk["verdict"] == "stuck" and risk["isCertain"] and risk.get("workload"):
                assert not step["after"].get(risk["workload"]["name"], {}).get("well"), risk


def test_a_rollout_may_deadlock_if_a_waiting_workload_takes_a_later_share_of_quota():
    # Here the rollout completes if the other workload takes the first share, or comes last.
    report = CORPUS["walks/a-4/9"].report()

    assert "shop/search may deadlock after 1 of 3 pods" in report["message"]
