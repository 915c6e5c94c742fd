"""A table in which every node is cordoned explains a pod that has no event."""

import pytest

from tests.input.pasted.texts import nodes, why

CORDONED = "Ready,SchedulingDisabled"
PODS = """$ kubectl get pods
NAME    READY   STATUS    RESTARTS   AGE
web-0   0/1     Pending   0          2d
"""


@pytest.mark.parametrize(
    ("statuses", "clause"),
    [((CORDONED,), "node n1 is cordoned"), ((CORDONED, CORDONED), "nodes n1 and n2 are cordoned")],
)
def test_answer_leads_with_the_cordon_and_uncordons(tmp_path, statuses, clause):
    text = why(tmp_path, PODS + nodes(*statuses))

    assert f"is Pending: {clause}, and the input has no other." in text
    assert "kubectl uncordon n1" in text


def test_cordon_is_not_blamed_beside_an_open_node(tmp_path):
    text = why(tmp_path, PODS + nodes(CORDONED, "Ready"))

    assert "the input does not show why" in text
    assert "uncordon" not in text
