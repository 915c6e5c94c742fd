"""A required pod affinity is widened or dropped, or replicas may share a node."""

from tests.advice.cards import applied, in_why_and_try, of_new_workload, why
from tests.advice.objects import ZONE, apart_from, near
from tests.replay.simulate.clusters import deployment, node


def beside_full_database(zone_of_other_node):
    nodes = node("n1", labels={ZONE: "a"}), node("n2", labels={ZONE: zone_of_other_node})
    return [*nodes, *deployment("db", "4", "n1")]


@in_why_and_try
def test_affinity_is_widened_to_the_zone(command):
    web = deployment("web", "1", "", affinity=near("db"))

    card = of_new_workload(command, beside_full_database("a"), web)

    assert card.fix("widen-pod-affinity").is_complete


def test_affinity_is_not_widened_if_the_zone_has_no_other_node():
    card = why([*beside_full_database("b"), *deployment("web", "1", "", affinity=near("db"))])

    assert "drop-pod-affinity" in card.mentioned
    assert "widen-pod-affinity" not in card.mentioned


def test_replicas_of_a_new_workload_may_share_the_only_node():
    web, *_ = deployment("web", "1", "", "", affinity=apart_from("web"))

    assert applied([node("n1")], web).fix("prefer-anti-affinity").is_complete
