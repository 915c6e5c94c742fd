"""The kubelet's maxPods is raised on a node that has room, but no free slot."""

import pytest

from tests.advice.cards import Card, in_why_and_try, of_new_workload, output_of, why
from tests.judges.plans.answers import KINDS_FOR_NODES
from tests.judges.plans.generate import full_cluster, objects
from tests.replay.simulate.clusters import deployment, node


def full_node(pods, labels=None):
    """Return a node, and the pods that take all of its slots."""
    host = node("n1", labels=labels)
    host["status"]["allocatable"]["pods"] = str(pods)
    return [host, *deployment("other", "10m", *["n1"] * pods)]


@in_why_and_try
def test_max_pods_is_raised_to_the_next_ten(command):
    card = of_new_workload(command, full_node(12), deployment("web", "1", ""))

    assert "from 12 to 20" in card.fix("raise-max-pods").action


@pytest.mark.parametrize("pool", ["cloud.google.com/gke-nodepool", "eks.amazonaws.com/nodegroup"])
def test_max_pods_is_not_raised_where_addresses_are_the_limit(pool):
    card = why([*full_node(1, {pool: "main"}), *deployment("web", "1", "")])

    assert card.shown
    assert "raise-max-pods" not in card.mentioned


def test_fix_with_two_edits_of_nodes_asks_their_owner_once():
    crowded = objects(full_cluster("20270104/79", KINDS_FOR_NODES))

    fix = Card.of(output_of(crowded, "why", "deploy/waits3", "-o", "json")).shown[0]

    assert fix.codes == "raise-max-pods+add-node"
    assert fix.text.count("whoever runs the nodes") == 1
