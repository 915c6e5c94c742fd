"""After a refusal by a quota, a controller tries again later and later."""

import pytest

from kschedx.model.cluster.admission.pod_creation import CreationRefusal
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.simulate.backoff import BlockedControllers

WEB = Owner("ReplicaSet", "default", "web")
FULL = CreationRefusal("quota-exceeded", "ResourceQuota q: full")


def _refuse(blocked: BlockedControllers, now: int) -> bool:
    news = blocked.record_refusal(WEB, FULL)
    blocked.finish_sync(WEB, now)
    return news


def _retry_at(blocked: BlockedControllers, now: int) -> list[float]:
    return [float(at) for _, at in blocked.plan_retries("default", now, lambda options: 0)]


@pytest.mark.parametrize("seconds", [1, 10, 100, 900])
def test_backoff_grows_with_the_duration_of_the_failure(seconds: int) -> None:
    blocked = BlockedControllers()
    _refuse(blocked, 0)

    (retry_at,) = _retry_at(blocked, seconds)

    assert seconds <= retry_at <= 2 * seconds + 1


def test_repeated_rejection_is_reported_once() -> None:
    blocked = BlockedControllers()

    assert [_refuse(blocked, now) for now in (0, 1)] == [True, False]
    assert blocked.reasons == {WEB: FULL}


def test_successful_sync_resets_backoff() -> None:
    blocked = BlockedControllers()
    _refuse(blocked, 0)
    blocked.finish_sync(WEB, 1)

    assert not blocked.reasons
    assert _retry_at(blocked, 1) == []


def test_a_retry_is_planned_once() -> None:
    blocked = BlockedControllers()
    _refuse(blocked, 0)

    assert len(_retry_at(blocked, 5)) == 1
    assert _retry_at(blocked, 6) == []
