"""The pod tolerates a taint of its nodes, or one that a change gives them."""

from tests.advice.cards import in_why_and_try, of_new_workload, tried, why
from tests.advice.objects import tainted_node
from tests.replay.simulate.clusters import daemon_set, deployment, node

SPOT = "cloud.google.com/gke-spot"


@in_why_and_try
def test_taint_of_the_only_node_is_tolerated(command):
    card = of_new_workload(command, [tainted_node("n1", "team", "db")], deployment("web", "1", ""))

    assert "team=db" in card.fix("add-toleration").action


def test_workload_tolerates_the_taint_that_a_command_adds():
    items = [node("n1"), *deployment("web", "1", "n1")]

    card = tried(items, "kubectl taint nodes n1 team=db:NoSchedule")

    assert card.fix("add-toleration").is_complete


def test_spot_nodes_are_tolerated_before_those_of_a_team():
    nodes = tainted_node("a", "a-team", "db"), tainted_node("b", SPOT, "true")

    first = why([*nodes, *deployment("web", "1", "")]).shown[0]

    assert (first.codes, SPOT in first.text) == ("add-toleration", True)


def test_taint_of_an_unhealthy_node_is_not_tolerated():
    unhealthy = tainted_node("n1", "node.kubernetes.io/disk-pressure")

    card = why([unhealthy, *deployment("web", "1", "")])

    assert card.shown
    assert "add-toleration" not in card.mentioned


def test_taint_is_tolerated_together_with_another_cause():
    closed = tainted_node("n1", "team")
    closed["spec"]["unschedulable"] = True

    card = why([closed, *deployment("web", "1", "")])

    assert card.fix("uncordon+add-toleration").is_complete


def test_daemon_set_tolerates_the_taint_that_would_evict_its_pod():
    items = [node("n1"), *daemon_set("agent", "1", "n1")]

    card = tried(items, "kubectl taint nodes n1 team=db:NoExecute")

    assert card.fix("add-toleration").is_complete
