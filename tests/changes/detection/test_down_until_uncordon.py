"""`--each` calls a workload down for good only after a failure, as a drained node comes back."""

from tests.advice.on_call import named, recorded_answer
from tests.screens import flat


def drains(edit=None):
    return flat(recorded_answer("only-node-of-a-zone", "simulate-drain", "--each", edit=edit))


def test_workload_that_waits_for_its_drained_node_is_down_until_the_uncordon():
    assert "take 1 workload down until the node is uncordoned" in drains()


def test_no_return_is_promised_if_the_node_would_not_take_the_pod_back():
    def taint(items):
        taints = [{"key": "closed", "effect": "NoSchedule"}]
        named(items, "Node", "node-3").setdefault("spec", {})["taints"] = taints

    assert "leave 1 workload with no Ready pod" in drains(taint)


def test_workload_on_a_lost_node_is_down_for_good():
    assert "down for good" in flat(recorded_answer("only-node-of-a-zone", "simulate-failure"))
