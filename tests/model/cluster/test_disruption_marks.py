"""The annotation do-not-disrupt, as Karpenter reads it on a node that is being deleted."""

import pytest

from kschedx.base.record import replace
from kschedx.replay.autoscalers.karpenter.candidates import is_reschedulable
from tests.builders import pod, snapshot


@pytest.mark.parametrize(
    ("value", "started", "stays"),
    [
        ("true", "2026-03-01T08:00:00Z", True),
        ("2h", "2026-03-01T08:00:00Z", True),
        ("1h", "2026-03-01T08:00:00Z", False),
        ("1h", None, True),
        ("-2h", None, False),
        ("soon", None, False),
    ],
)
def test_pod_needs_no_new_node_while_its_mark_holds(value, started, stays):
    marks = {"annotations": {"karpenter.sh/do-not-disrupt": value}}
    marked = pod(node="n1", started=started, metadata=marks)

    held = replace(snapshot(marked), taken_at="2026-03-01T09:00:00Z")

    assert is_reschedulable(marked, held) != stays
