"""Nodes that reject a pod in the same way are handled together, which changes no answer."""

from typing import Any
from unittest.mock import patch

from hypothesis import given
from hypothesis import strategies as st

from kschedx.model.api.pod import Pod
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.room import InsufficientResource
from tests.builders import replay
from tests.replay.simulate.clusters import Raw, cluster, node, pod, spread_over_nodes

CONTROL_PLANE = "node-role.kubernetes.io/control-plane"
MEMORY = st.sampled_from(["1Gi", "8Gi", "12Gi", "20Gi"])


def with_requests(item: Raw, **requests: str) -> Raw:
    item["spec"]["containers"][0]["resources"]["requests"].update(requests)
    return item


@st.composite
def node_with_pod(draw: st.DrawFn, name: str) -> list[Raw]:
    labels = draw(st.sampled_from([{}, {"disk": "ssd"}, {"disk": "hdd"}, {CONTROL_PLANE: ""}]))
    item = node(name, draw(st.sampled_from(["0", "2", "4", "4", "5"])), labels=labels)
    taints = draw(st.sampled_from([(), (), (), ("a",), ("b",), (name,), ("a", "b")]))
    item["spec"] = {
        "unschedulable": draw(st.sampled_from([False, False, True])),
        "taints": [{"key": "team", "value": value, "effect": "NoSchedule"} for value in taints],
    }
    cpu, priority = draw(st.sampled_from(["1", "2", "3"])), draw(st.sampled_from([0, 20]))
    running = pod(f"on-{name}", cpu, on=name, labels={"app": "web"}, priority=priority)
    return [item, with_requests(running, memory=draw(MEMORY))]


@st.composite
def clusters(draw: st.DrawFn) -> list[Raw]:
    names = draw(st.lists(st.sampled_from("abcdefghijkl"), min_size=3, unique=True))
    rules: list[Any] = [{}, {"nodeSelector": {"disk": "ssd"}}, spread_over_nodes("web")]
    spec = {"priority": draw(st.sampled_from([0, 10])), **draw(st.sampled_from(rules))}
    asked = pod("asked", draw(st.sampled_from(["3", "4", "6"])), labels={"app": "web"}, **spec)
    others = [item for name in names for item in draw(node_with_pod(name))]
    return [*others, with_requests(asked, memory=draw(MEMORY))]


@given(clusters())
def test_explanation_is_the_same_if_each_node_is_handled_on_its_own(objects: list[Raw]) -> None:
    snapshot = cluster(objects)
    asked = snapshot.all(Pod)["default/asked"]

    together = replay(snapshot).explain(asked)
    with (
        patch.object(Cause, "grouping_key", lambda _: object()),
        patch.object(InsufficientResource, "grouping_key", lambda _: object()),
    ):
        one_by_one = replay(snapshot).explain(asked)

    assert together == one_by_one


def test_nodes_that_lack_different_amounts_are_one_group() -> None:
    nodes = [node("a"), node("small", "2"), node("b")]
    snapshot = cluster(nodes, pod("x", "2", on="a"), pod("y", "3", on="b"), pod("asked", "3"))

    traces = replay(snapshot).evidence(snapshot.all(Pod)["default/asked"]).attempt.grouped_traces

    assert [list(group.causes_by_node) for group in traces.alike] == [["a", "b"], ["small"]]
    assert list(traces.causes_by_node) == ["a", "small", "b"]
