"""A taint is removed from a node, unless it reserves the node or shows its state."""

from tests.advice.cards import in_why_and_try, of_new_workload, why
from tests.advice.objects import tainted_node
from tests.replay.simulate.clusters import deployment


@in_why_and_try
def test_taint_of_the_only_node_is_removed(command):
    card = of_new_workload(command, [tainted_node("n1", "team")], deployment("web", "1", ""))

    assert "kubectl taint nodes n1 team:NoSchedule-" in card.fix("remove-taint").text


def test_taint_stays_if_a_running_pod_shows_that_it_reserves_the_node():
    database = deployment("db", "1", "n1", tolerations=[{"key": "dedicated", "value": "db"}])

    card = why([tainted_node("n1", "dedicated", "db"), *database, *deployment("web", "1", "")])

    assert card.shown
    assert "remove-taint" not in card.mentioned


def test_taint_of_an_unhealthy_node_stays():
    unhealthy = tainted_node("n1", "node.kubernetes.io/disk-pressure")

    assert "remove-taint" not in why([unhealthy, *deployment("web", "1", "")]).mentioned


def test_taint_is_removed_together_with_another_cause():
    closed = tainted_node("n1", "team")
    closed["spec"]["unschedulable"] = True

    card = why([closed, *deployment("web", "1", "")])

    assert card.fix("uncordon+remove-taint").is_complete
