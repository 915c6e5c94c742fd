"""A node gets the label that the pod selects, or that its topology rules need."""

import pytest

from kschedx.advice.edits.nodes import LabelNodes
from kschedx.advice.remedies.label_node import missing_label_edits
from kschedx.model.api.meta import ObjectMeta
from kschedx.model.api.node import Node
from tests.advice.cards import in_why_and_try, of_new_workload, why
from tests.builders import cluster, node
from tests.replay.simulate import clusters
from tests.replay.simulate.clusters import deployment

HOST, ZONE = "kubernetes.io/hostname", "topology.kubernetes.io/zone"
OLD, EBS = "failure-domain.beta.kubernetes.io/zone", "topology.ebs.csi.aws.com/zone"
RACK = "example.com/rack"


VALUES: dict[str, tuple[str, tuple[Node, ...], list[LabelNodes]]] = {
    "nothing says it": (
        RACK,
        (node("a"), node("b", labels={RACK: "r"})),
        [],
    ),
    "the older label says it": (
        ZONE,
        (node("a", labels={OLD: "x", EBS: "y"}), node("b", labels={EBS: "y"})),
        [LabelNodes(ZONE, (("a", "x"),), OLD)],
    ),
    "a volume driver's label says it": (
        ZONE,
        (node("a", labels={EBS: "y"}),),
        [LabelNodes(ZONE, (("a", "y"),), EBS)],
    ),
    "too many values": (
        ZONE,
        tuple(node(f"n{i}", labels={OLD: f"z{i}"}) for i in range(9)),
        [],
    ),
}


@pytest.mark.parametrize(("key", "nodes", "expected"), VALUES.values(), ids=VALUES.keys())
def test_missing_labels(key: str, nodes: tuple[Node, ...], expected: list[LabelNodes]) -> None:
    assert list(missing_label_edits(key, cluster(*nodes))) == expected


def test_the_host_name_is_the_node_itself() -> None:
    bare = [Node(metadata=ObjectMeta(name=name)) for name in "ab"]

    assert list(missing_label_edits(HOST, cluster(*bare))) == [
        LabelNodes(HOST, (("a", "a"), ("b", "b")), "")
    ]


@in_why_and_try
@pytest.mark.parametrize("key", ["ingress-ready", "node-role.kubernetes.io/worker"])
def test_only_node_gets_the_missing_label(command, key):
    web = deployment("web", "1", "", nodeSelector={key: "true"})

    first = of_new_workload(command, [clusters.node("n1")], web).shown[0]

    assert first.codes == "label-node"
    assert f"n1 {key}=true" in first.text


def test_label_is_not_overwritten_with_a_false_value():
    web = deployment("web", "1", "", nodeSelector={"disk": "ssd"})

    card = why([clusters.node("n1", labels={"disk": "hdd"}), *web])

    assert card.shown
    assert "label-node" not in card.mentioned


@pytest.mark.parametrize("name", ["a", "b"])
def test_each_value_of_a_lost_label_gets_its_own_node(name):
    pods = [clusters.pod(tier, "1", nodeSelector={"tier": tier}) for tier in "ab"]

    card = why([clusters.node("n1"), clusters.node("n2"), *pods], f"default/{name}")

    assert card.shown[0].action.startswith("Label n1 with tier=a, and label n2 with tier=b")


def test_new_node_with_the_label_is_needless_if_a_node_can_be_labelled():
    web = deployment("web", "1", "", nodeSelector={"ingress-ready": "true"})

    card = why([clusters.node("n1"), clusters.node("n2"), *web])

    assert "label-node" in card.offered
    assert "add-node" not in card.offered
