"""How 1.11 rates nodes: every priority, including those that only a policy enables."""

import json
from typing import Any

import msgspec
import pytest

from kschedx.model.api.core import Service
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.replicaset import ReplicaSet
from kschedx.replay.schedulers.legacy.cycle import LegacyScheduler
from kschedx.replay.schedulers.legacy.priorities.inter_pod_affinity import InterPodAffinity
from kschedx.replay.schedulers.legacy.priorities.nodes import (
    PREFER_AVOID_PODS_ANNOTATION,
    Equal,
    ImageLocality,
    NodeAffinity,
    NodeLabel,
    NodePreferAvoidPods,
    TaintToleration,
)
from kschedx.replay.schedulers.legacy.priorities.priority import PriorityFunction
from kschedx.replay.schedulers.legacy.priorities.resources import (
    BalancedResourceAllocation,
    LeastRequested,
    MostRequested,
    RequestedToCapacityRatio,
)
from kschedx.replay.schedulers.legacy.priorities.spreading import (
    SelectorSpread,
    ServiceAntiAffinity,
)
from kschedx.replay.schedulers.shared.utilization import UtilizationShape
from tests.builders import cluster, node, pod, scores

ZONE = "failure-domain.beta.kubernetes.io/zone"
MB = 1024 * 1024


def rated(rule: PriorityFunction, waiting: Pod, *objects: Object) -> dict[str, int]:
    return scores(rule, waiting, cluster(*objects, accounting=LegacyScheduler.accounting))


def service(**selector: str) -> Service:
    raw = {"metadata": {"name": "web", "namespace": "default"}, "spec": {"selector": selector}}
    return msgspec.convert(raw, Service)


def replica_set(**labels: str) -> ReplicaSet:
    raw = {
        "metadata": {"name": "web", "namespace": "default"},
        "spec": {"selector": {"matchLabels": labels}},
    }
    return msgspec.convert(raw, ReplicaSet)


HALF = {"cpu": "2", "memory": "4Gi"}


@pytest.mark.parametrize(
    ("rule", "expected"),
    [
        pytest.param(LeastRequested(), {"free": 5, "full": 0, "none": 0}, id="least requested"),
        pytest.param(MostRequested(), {"free": 5, "full": 10, "none": 0}, id="most requested"),
        pytest.param(
            BalancedResourceAllocation(), {"free": 10, "full": 0, "none": 0}, id="balanced"
        ),
        pytest.param(
            RequestedToCapacityRatio(), {"free": 5, "full": 0, "none": 0}, id="ratio by default"
        ),
        pytest.param(
            RequestedToCapacityRatio(UtilizationShape(((50, 1), (100, 9)))),
            {"free": 1, "full": 9, "none": 9},
            id="ratio with a shape",
        ),
    ],
)
def test_resource_priorities_include_the_requests_of_the_pod(
    rule: PriorityFunction, expected: dict[str, int]
) -> None:
    nodes = node("free"), node("full"), node("none", allocatable={"cpu": "0", "memory": "0"})

    assert rated(rule, pod(requests=HALF), *nodes, pod("a", requests=HALF, node="full")) == expected


def test_containers_without_requests_count_and_init_containers_do_not() -> None:
    small = node("n1", allocatable={"cpu": "1", "memory": "2000Mi"})
    initial = {"initContainers": [{"name": "i", "resources": {"requests": {"cpu": "1"}}}]}

    assert rated(LeastRequested(), pod(spec=initial), small, node("n2")) == {"n1": 9, "n2": 9}


def test_a_service_or_controller_spreads_over_nodes_and_zones() -> None:
    labels = {"app": "web"}
    nodes = [
        node("a1", labels={ZONE: "a"}), node("a2", labels={ZONE: "a"}),
        node("b1", labels={ZONE: "b"}), node("elsewhere"),
    ]  # fmt: skip
    running = pod("p1", labels=labels, node="a1"), pod("p2", labels=labels, node="elsewhere")
    waiting = pod(labels=labels)

    expected = {"a1": 0, "a2": 3, "b1": 10, "elsewhere": 0}
    assert rated(SelectorSpread(), waiting, *nodes, *running, service(**labels)) == expected
    assert rated(SelectorSpread(), waiting, *nodes, *running, replica_set(**labels)) == expected
    assert set(rated(SelectorSpread(), waiting, *nodes, *running).values()) == {10}


def test_selector_spread_uses_the_old_zone_labels() -> None:
    labels = {"app": "web"}
    new = "topology.kubernetes.io/zone"
    nodes = node("a1", labels={new: "a"}), node("a2", labels={new: "a"})

    assert rated(
        SelectorSpread(), pod(labels=labels), *nodes, pod("p", labels=labels, node="a1"),
        service(**labels),
    ) == {"a1": 0, "a2": 10}  # fmt: skip


def test_selector_spread_ignores_terminating_pods() -> None:
    leaving = pod(
        "p",
        labels={"app": "web"},
        node="n1",
        metadata={"deletionTimestamp": "2026-01-01T00:00:00Z"},
    )

    assert rated(
        SelectorSpread(), pod(labels={"app": "web"}), node("n1"), node("n2"), leaving,
        service(app="web"),
    ) == {"n1": 10, "n2": 10}  # fmt: skip


def test_a_service_spreads_over_groups_of_nodes_with_a_label() -> None:
    labels = {"app": "web"}
    nodes = [node(name, labels={"rack": name[0]}) for name in ("a1", "a2", "b1")]
    running = [pod(f"p{i}", labels=labels, node=host) for i, host in enumerate(("a1", "a1", "b1"))]

    assert rated(
        ServiceAntiAffinity("rack"), pod(labels=labels), *nodes, node("x"), *running,
        service(**labels),
    ) == {"a1": 3, "a2": 3, "b1": 6, "x": 0}  # fmt: skip


def _term(app: str, weight: int, **fields: Any) -> dict[str, Any]:
    selector = {"matchLabels": {"app": app}}
    return {
        "weight": weight,
        "podAffinityTerm": {"topologyKey": ZONE, "labelSelector": selector, **fields},
    }


def _preferring(side: str, *terms: dict[str, Any]) -> dict[str, Any]:
    return {"affinity": {side: {"preferredDuringSchedulingIgnoredDuringExecution": list(terms)}}}


def _requiring(app: str) -> dict[str, Any]:
    term = _term(app, 0)["podAffinityTerm"]
    return {"affinity": {"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}}


@pytest.mark.parametrize(
    ("waiting", "running", "expected"),
    [
        pytest.param({}, {}, {"a": 0, "b": 0}, id="no preference"),
        pytest.param(_preferring("podAffinity", _term("db", 5)), {}, {"a": 10, "b": 0}, id="near"),
        pytest.param(
            _preferring("podAntiAffinity", _term("db", 5)), {}, {"a": 0, "b": 10}, id="apart"
        ),
        pytest.param(
            {}, _preferring("podAffinity", _term("web", 5)), {"a": 10, "b": 0}, id="wanted near"
        ),
        pytest.param({}, _requiring("web"), {"a": 10, "b": 0}, id="needed near"),
        pytest.param(
            _preferring("podAffinity", _term("db", 5, namespaces=["other"])),
            {},
            {"a": 0, "b": 0},
            id="another namespace",
        ),
        pytest.param(
            _preferring("podAffinity", _term("db", 5, namespaceSelector={})),
            {},
            {"a": 10, "b": 0},
            id="namespaceSelector counts for nothing",
        ),
    ],
)
def test_inter_pod_affinity_scores_nodes_by_their_pods(
    waiting: dict[str, Any], running: dict[str, Any], expected: dict[str, int]
) -> None:
    nodes = node("a", labels={ZONE: "a"}), node("b", labels={ZONE: "b"})
    neighbour = pod("db", labels={"app": "db"}, spec=running, node="a")

    assert (
        rated(InterPodAffinity(), pod(labels={"app": "web"}, spec=waiting), *nodes, neighbour)
        == expected
    )


def test_a_preference_that_all_nodes_meet_rates_all_of_them_highest() -> None:
    nodes = node("a", labels={ZONE: "a"}), node("b", labels={ZONE: "a"})
    waiting = pod(spec=_preferring("podAffinity", _term("db", 5)))

    assert rated(
        InterPodAffinity(), waiting, *nodes, pod("db", labels={"app": "db"}, node="a")
    ) == {"a": 10, "b": 10}


def test_preferred_node_labels_count_and_fields_do_not() -> None:
    expression = {"key": "disk", "operator": "In", "values": ["ssd"]}
    field = {"key": "metadata.name", "operator": "In", "values": ["hdd"]}
    terms = [
        {"weight": 3, "preference": {"matchExpressions": [expression]}},
        {"weight": 100, "preference": {"matchFields": [field]}},
        {"weight": 100, "preference": {}},
    ]
    rules = {"preferredDuringSchedulingIgnoredDuringExecution": terms}
    nodes = node("ssd", labels={"disk": "ssd"}), node("hdd")

    waiting = pod(spec={"affinity": {"nodeAffinity": rules}})
    assert rated(NodeAffinity(), waiting, *nodes) == {"ssd": 10, "hdd": 0}
    assert rated(NodeAffinity(), pod(), *nodes) == {"ssd": 0, "hdd": 0}


def test_soft_taints_cost_points() -> None:
    taints = [{"key": key, "effect": "PreferNoSchedule"} for key in ("a", "b")]
    nodes = node("none"), node("one", taints=taints[:1]), node("two", taints=taints)

    assert rated(TaintToleration(), pod(), *nodes) == {"none": 10, "one": 5, "two": 0}


@pytest.mark.parametrize(
    ("size", "expected"),
    [(23 * MB - 1, 0), (23 * MB, 1), (500 * MB, 5), (1000 * MB - 1, 10), (1000 * MB, 10)],
)
def test_image_locality_scores_nodes_by_their_images(size: int, expected: int) -> None:
    image = {"names": ["web:latest"], "sizeBytes": size}
    waiting = pod(spec={"containers": [{"name": "main", "image": "web"}]})

    assert rated(ImageLocality(), waiting, node("n1", status={"images": [image]}), node("n2")) == {
        "n1": expected,
        "n2": 0,
    }


def _avoiding(annotation: str) -> Node:
    raw = {"metadata": {"name": "n1", "annotations": {PREFER_AVOID_PODS_ANNOTATION: annotation}}}
    return msgspec.convert(raw, Node)


@pytest.mark.parametrize(
    ("annotation", "kind", "expected"),
    [
        pytest.param({"kind": "ReplicaSet", "uid": "1"}, "ReplicaSet", 0, id="named"),
        pytest.param({"kind": "ReplicaSet", "uid": "2"}, "ReplicaSet", 10, id="another one"),
        pytest.param({"kind": "StatefulSet", "uid": "1"}, "StatefulSet", 10, id="another kind"),
        pytest.param(None, "ReplicaSet", 10, id="unreadable"),
    ],
)
def test_prefer_avoid_pods_lowers_the_score_for_the_named_controller(
    annotation: dict[str, str] | None, kind: str, expected: int
) -> None:
    entry = {"podSignature": {"podController": annotation}}
    owner = {"apiVersion": "apps/v1", "kind": kind, "name": "web", "uid": "1", "controller": True}
    avoiding = _avoiding(json.dumps({"preferAvoidPods": [entry]}) if annotation else "[")

    assert rated(NodePreferAvoidPods(), pod(metadata={"ownerReferences": [owner]}), avoiding) == {
        "n1": expected
    }


def test_node_label_priority_scores_the_presence_of_a_label() -> None:
    nodes = node("has", labels={"gpu": ""}), node("lacks")

    assert rated(NodeLabel("gpu", presence=True), pod(), *nodes) == {"has": 10, "lacks": 0}
    assert rated(NodeLabel("gpu", presence=False), pod(), *nodes) == {"has": 0, "lacks": 10}


def test_equal_priority_gives_every_node_the_same_score() -> None:
    assert rated(Equal(), pod(), node("n1"), node("n2")) == {"n1": 1, "n2": 1}
