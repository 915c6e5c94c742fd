"""No two rows of the table of nodes read the same."""

from tests.builders import node, pod
from tests.diagnosis.cards import parts_of
from tests.diagnosis.diagnoses.answers import answer


def test_nodes_that_lack_the_same_label_share_a_row() -> None:
    nodes = node("w1", labels={"env": "prod"}), node("w2", labels={"size": "big"}), node("w3")
    found = answer(*nodes, pod(spec={"nodeSelector": {"env": "prod", "size": "big"}}))

    assert [row.nodes for row in found.funnel] == [("w1",), ("w2", "w3")]
    assert "no label size on w1" in parts_of(found)["Found"]


def test_both_control_plane_taints_share_a_row() -> None:
    nodes = (
        node(role, taints=[{"key": f"node-role.kubernetes.io/{role}", "effect": "NoSchedule"}])
        for role in ("master", "control-plane")
    )
    found = answer(*nodes, node(allocatable={"cpu": "1"}), pod(requests={"cpu": "2"}))

    assert [row.nodes for row in found.funnel] == [("master", "control-plane"), ("n1",)]
