import pytest

from kschedx.model.api.release import Release
from kschedx.replay.engine.causes.placement import OtherNodeNamed
from kschedx.replay.schedulers.kube.plugins.node_name import NodeName
from tests.builders import cluster, node, pod, rejections

NODES = cluster(node("n1"), node("n2"))


def test_filter_accepts_only_the_named_node() -> None:
    rule = NodeName.from_args({}, Release())

    assert rejections(rule, pod(), NODES) == {}
    assert rejections(rule, pod(node="n2"), NODES) == {"n1": (OtherNodeNamed("n2"),), "n2": ()}


@pytest.mark.parametrize(
    ("minor", "nodes"),
    [
        pytest.param(36, None, id="until 1.36 all nodes are looked at"),
        pytest.param(37, frozenset({"gone"}), id="from 1.37 on only the named one"),
    ],
)
def test_prefilter_narrows_the_nodes_by_version(minor: int, nodes: frozenset[str] | None) -> None:
    rule = NodeName.from_args({}, Release(minor))

    assert rule.prepare(NODES.view(pod(node="gone")), NODES).allowed_nodes == nodes
    assert rule.prepare(NODES.view(pod()), NODES).allowed_nodes is None
