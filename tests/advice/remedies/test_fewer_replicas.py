"""A workload runs fewer replicas, if they exclude each other or cannot all fit."""

from tests.advice.cards import applied, why
from tests.advice.objects import apart_from
from tests.replay.simulate.clusters import deployment, node

NODES = [node("n1"), node("n2")]
APART = {"affinity": apart_from("web")}


def test_replicas_that_exclude_each_other_are_as_many_as_the_nodes():
    card = why([*NODES, *deployment("web", "1", "n1", "n2", "", **APART)])

    assert "--replicas=2" in card.fix("reduce-replicas").text


def test_new_workload_gets_as_many_replicas_as_there_are_nodes():
    card = applied(NODES, deployment("web", "1", "", "", "", **APART)[0])

    assert "+ replicas: 2" in card.fix("reduce-replicas").text


def test_one_waiting_replica_of_a_full_cluster_is_not_given_up():
    card = why([*NODES, *deployment("web", "3", "n1", "n2", "")])

    assert card.shown
    assert "reduce-replicas" not in card.mentioned
