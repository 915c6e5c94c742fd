"""The parts of the replay's result that Kueue does not write, so its judge cannot check them."""

import pytest

from kschedx.replay.kueue.results import AboveMaximum, AdmissionState, QueueObstacle, QuotaInUse
from tests.replay.kueue.objects import Json, flavor, queue, replay, running, waiting

BEHIND: dict[str, tuple[list[Json], QueueObstacle, str]] = {
    "the head of a StrictFIFO queue": (
        [*queue("q", 4, queueingStrategy="StrictFIFO"), waiting("a", "q", 8), waiting("b", "q", 1)],
        QueueObstacle.BEHIND_HEAD,
        "default/a",
    ),
    "a twin": (
        [*queue("q", 4), waiting("a", "q", 8), waiting("b", "q", 8)],
        QueueObstacle.TWIN,
        "default/a",
    ),
    "a head of another queue that sets quota aside": (
        [
            *queue("q", 4, cohortName="c", queueingStrategy="StrictFIFO"),
            *queue("r", 0, cohortName="c"),
            running("x", "q", 2),
            waiting("a", "q", 4),
            waiting("b", "r", 1),
        ],
        QueueObstacle.QUOTA_TAKEN,
        "default/a",
    ),
    "a head of another queue with the same victim": (
        [
            *queue("q", 2, cohortName="c", preemption={"reclaimWithinCohort": "Any"}),
            *queue("r", 2, cohortName="c", preemption={"reclaimWithinCohort": "Any"}),
            *queue("s", 0, cohortName="c"),
            running("x", "s", 4),
            waiting("a", "q", 2),
            waiting("b", "r", 2),
        ],
        QueueObstacle.VICTIMS_TAKEN,
        "default/a",
    ),
    "nobody": (
        [*queue("q", 4), waiting("a", "q", 8), waiting("b", "q", 9)],
        QueueObstacle.NO_FLAVOR,
        "",
    ),
}


@pytest.mark.parametrize(("objects", "obstacle", "behind"), BEHIND.values(), ids=BEHIND.keys())
def test_workload_names_the_one_that_it_waits_behind(
    objects: list[Json], obstacle: QueueObstacle, behind: str
) -> None:
    verdict = replay(flavor(), *objects).workloads["default/b"]

    assert (verdict.obstacle, verdict.blocking_workload_key) == (obstacle, behind)


def test_untried_workload_can_be_tried_alone() -> None:
    strict = queue("q", 4, queueingStrategy="StrictFIFO")
    result = replay(
        flavor(), *strict, running("x", "q", 3), waiting("a", "q", 8), waiting("b", "q", 2)
    )
    head, second = result.workloads["default/a"], result.workloads["default/b"]

    assert head.last_try.pod_sets[0].flavor_rejections == (
        AboveMaximum("small", "cpu", 8000, 0, 4000),
    )
    assert (second.queue_position, second.last_try) == (2, None)
    assert result.try_now("default/b").pod_sets[0].flavor_rejections == (
        QuotaInUse("small", "cpu", 2000, 0, free=1000),
    )
    assert result.try_now("default/x") is None


def test_accounts_tell_who_holds_borrows_and_lends() -> None:
    result = replay(
        flavor(),
        *queue("q", 2, cohortName="c"),
        *queue("r", 8, {"lendingLimit": 6}, cohortName="c"),
        *queue("s", 3, cohortName="c"),
        running("x", "q", 5),
    )
    q, r, s = (result.cluster_queues[name].quotas[0] for name in "qrs")

    assert (q.borrowed, q.free, q.maximum, q.usage_by_workload) == (
        3000,
        6000,
        11000,
        {"default/x": 5000},
    )
    assert (q.lent, r.lent, s.lent) == (0, 2000, 1000)


def test_preemptor_is_admitted_once_its_victims_have_left() -> None:
    preempting = queue("q", 4, preemption={"withinClusterQueue": "LowerPriority"})
    result = replay(flavor(), *preempting, running("x", "q", 4), waiting("a", "q", 1, priority=1))
    (later,) = result.later_rounds(6)

    assert result.workloads["default/x"].eviction.preemptor_key == "default/a"
    assert later.workloads["default/a"].state is AdmissionState.ADMITTED
    assert result.try_now("default/a").obstacle is QueueObstacle.PREEMPTING


def test_quota_beyond_64_bits_is_unlimited() -> None:
    result = replay(flavor(), *queue("q", "1E"), waiting("a", "q", 8))

    assert result.workloads["default/a"].state is AdmissionState.ADMITTED
