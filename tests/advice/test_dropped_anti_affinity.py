"""The harm of removing an anti-affinity depends on whose pods it keeps apart."""

import pytest

from kschedx.advice.edits.placement import DropPodAffinity
from kschedx.model.cluster.scheduling.placement import HOSTNAME
from tests.advice.objects import apart_from
from tests.builders import pod


@pytest.mark.parametrize(
    ("avoided", "harm"),
    [
        ("web", "the pods may share one node, and fail together"),
        ("db", "it may share a node with those pods"),
    ],
)
def test_only_a_rule_between_replicas_lets_them_fail_together(avoided, harm):
    waiting = pod(labels={"app": "web"}, spec={"affinity": apart_from(avoided)})
    edit = DropPodAffinity(HOSTNAME, f"app={avoided}", is_anti_affinity=True)

    assert list(edit.drawbacks(waiting)) == [harm]
