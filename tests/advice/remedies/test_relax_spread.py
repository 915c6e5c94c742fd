"""A topology spread constraint is relaxed, or counts only the nodes that matter."""

from tests.advice.cards import in_why_and_try, of_new_workload, why
from tests.advice.objects import tainted_node
from tests.replay.simulate.clusters import deployment, node, spread_over_nodes

WEB = deployment("web", "1", "n1", "", **spread_over_nodes("web"))


@in_why_and_try
def test_spread_leaves_out_a_tainted_node(command):
    card = of_new_workload(command, [node("n1"), tainted_node("n2", "dedicated")], WEB)

    assert "nodeTaintsPolicy: Honor" in card.fix("honor-taints-in-spread").text


@in_why_and_try
def test_max_skew_is_raised_if_a_node_is_too_small(command):
    card = of_new_workload(command, [node("n1"), node("n2", "100m")], WEB)

    assert card.fix("raise-max-skew").is_complete
    assert "honor-taints-in-spread" not in card.mentioned


def test_spread_stays_if_the_nodes_lack_room_anyway():
    card = why([node("n1", "1"), node("n2", "500m"), *WEB])

    assert card.shown
    assert card.mentioned.isdisjoint({"raise-max-skew", "honor-taints-in-spread"})
