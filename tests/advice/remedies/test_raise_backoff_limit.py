"""A Job that would fail because a change stops its pod gets a higher backoffLimit."""

from tests.advice.cards import tried
from tests.advice.objects import job
from tests.replay.simulate.clusters import node


def drained_with(backoff_limit):
    items = [node("n1"), node("n2"), *job("import", "1", "n1", backoffLimit=backoff_limit)]
    return tried(items, "kubectl drain n1")


def test_job_without_retries_gets_one_for_the_drain():
    fix = drained_with(0).fix("raise-backoff-limit")

    assert fix.action.startswith("Raise the backoffLimit of Job default/import to 1")
    assert fix.is_complete


def test_the_patch_of_the_limit_does_not_recreate_the_job():
    fix = drained_with(0).fix("raise-backoff-limit")

    assert "kubectl patch job/import" in fix.text
    assert "recreate" not in fix.text


def test_job_with_retries_left_keeps_its_limit():
    assert "raise-backoff-limit" not in drained_with(6).mentioned
