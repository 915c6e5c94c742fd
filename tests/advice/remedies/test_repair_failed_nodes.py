"""Failed nodes are marked as out of service, so that the pods which they hold come back."""

from tests.advice.cards import asked
from tests.replay.simulate.clusters import deployment, node, stateful_set


def after_failure(workload):
    return asked([node("n1"), node("n2"), *workload], "simulate-failure", "n1")


def test_pod_of_a_stateful_set_comes_back_if_its_node_is_out_of_service():
    assert after_failure(stateful_set("db", "1", "n1")).fix("repair-failed-nodes").is_complete


def test_pod_of_a_deployment_is_replaced_without_a_repair():
    card = after_failure(deployment("web", "1", "n1"))

    assert card.shown
    assert "repair-failed-nodes" not in card.mentioned
