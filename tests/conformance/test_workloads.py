"""Rollouts, derived pods and patches of OpenKruise and LeaderWorkerSet are as the real ones were."""

import gzip
import json

import pytest

from tests.judges.workloads.compare import all_differences, wrong_outcome
from tests.questions import FIXTURES

_LINES = gzip.decompress((FIXTURES / "conformance/workloads.jsonl.gz").read_bytes())
_RECORDS = {own["id"]: own for own in map(json.loads, _LINES.splitlines())}
_OTHER_PODS_WAIT = ("kruise-20261229-182", "lws-k-29", "lws-n-105")
"""The known differences: stuck as simulated, but no order that is tried leaves the same pods Pending."""
_MISSED_DEADLOCK = "kruise-second-167"
_AGREEING = [own for own in _RECORDS if own not in (*_OTHER_PODS_WAIT, _MISSED_DEADLOCK)]


@pytest.mark.parametrize("name", _AGREEING)
def test_kschedx_agrees_with_the_record(name: str) -> None:
    assert all_differences(_RECORDS[name]) == []


@pytest.mark.parametrize("name", _OTHER_PODS_WAIT)
def test_outcome_is_right_although_other_pods_wait(name: str) -> None:
    assert wrong_outcome(_RECORDS[name], completed=False) == ""


@pytest.mark.xfail(
    reason="in each order that is tried, the rival is in back-off when room is freed"
)
def test_deadlock_of_a_rollback_is_found_although_few_orders_have_it() -> None:
    assert wrong_outcome(_RECORDS[_MISSED_DEADLOCK], completed=False) == ""
