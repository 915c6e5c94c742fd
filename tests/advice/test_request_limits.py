"""A fix names one limit for a request, or none."""

import pytest

from kschedx.advice.edits.resources import LowerRequest
from kschedx.advice.trials.request_limits import highest_request_rows
from kschedx.base.record import replace
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.views import ClusterView
from tests.builders import node, pod, setup, snapshot

CUT = LowerRequest("cpu", 4000, 2900, "main")


@pytest.mark.parametrize(
    ("cut", "expected"),
    [(CUT, ["up to 2930m would fit too"]), (replace(CUT, replaces_default=True), [])],
)
def test_request_that_replaces_a_default_gets_no_second_limit(cut, expected):
    stored = snapshot(node("a"), pod("wanted", requests={"cpu": "4"}))
    cluster = ClusterView.of(stored, setup().scheduler.accounting)
    (wanted,) = stored.all(Pod).values()

    rows = highest_request_rows((cut,), lambda edits: edits[0].after <= 2930, wanted, cluster)

    assert [row.text for row in rows] == expected
