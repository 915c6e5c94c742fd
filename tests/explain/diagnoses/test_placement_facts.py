"""The remarks on labels, taints and other pods have their facts, and name their objects."""

from typing import Any

import pytest

from kschedx.api.meta import Object
from tests.builders import node, pod
from tests.explain.diagnoses.remarked import facts_of, texts, wanted

HOST = "kubernetes.io/hostname"
SPREAD = {
    "topologySpreadConstraints": [
        {
            "maxSkew": 1,
            "topologyKey": HOST,
            "whenUnsatisfiable": "DoNotSchedule",
            "labelSelector": {"matchLabels": {"app": "web"}},
        }
    ]
}
WEB = {"app": "web"}


def unschedulable(message: str) -> dict[str, Any]:
    return {"conditions": [{"type": "PodScheduled", "status": "False", "message": message}]}


FACTS = {
    ("n03-greater-than-a-label-that-is-no-number", "app"): {
        "label-not-an-integer": (
            {"key": "cores", "value": "sixteen", "operator": "Gt"},
            ["Node/n2"],
        ),
    },
    ("n03-greater-than-a-fraction", "app"): {
        "value-not-an-integer": ({"key": "cores", "value": "8.5", "operator": "Gt"}, []),
    },
    ("a04-the-terminating-twin-anchors-the-affinity", "solo-new"): {
        "not-the-first-of-its-kind": (
            {"pod_count": 1, "terminating_count": 1},
            ["Pod/default/solo-old"],
        ),
    },
    ("a06-repelled-from-another-namespace", "web"): {
        "repels-across-namespaces": (
            {"namespaces": [], "namespace_selector": "everything"},
            ["Pod/tenant-a/lonely"],
        ),
    },
    ("n11-nodes-not-initialized", "kube-system/coredns"): {
        "taint-of-condition": (
            {
                "key": "node.cloudprovider.kubernetes.io/uninitialized",
                "value": "true",
                "effect": "NoSchedule",
                "node_count": 3,
            },
            ["Node/n1", "Node/n2", "Node/n3"],
        ),
        "priority-is-no-toleration": (
            {"priority": 2000000000, "key": "node.cloudprovider.kubernetes.io/uninitialized"},
            [],
        ),
    },
    ("n01-label-and-taint-renamed", "operator"): {
        "label-key-unknown": (
            {
                "key": "node-role.kubernetes.io/master",
                "nearest_key": "node-role.kubernetes.io/control-plane",
                "node_count": 1,
            },
            ["Node/cp1"],
        ),
    },
    ("n10-node-not-ready", "web"): {
        "tolerated-with-other-effect": (
            {
                "key": "node.kubernetes.io/not-ready",
                "effect": "NoSchedule",
                "tolerated_effects": ["NoExecute"],
                "node_count": 1,
            },
            ["Node/n1"],
        ),
        "taint-of-condition": (
            {
                "key": "node.kubernetes.io/not-ready",
                "value": "",
                "effect": "NoSchedule",
                "node_count": 1,
            },
            ["Node/n1"],
        ),
    },
    ("t04-both-revisions-counted", "x-new-1"): {
        "minimum-held-by-closed-node": (
            {
                "topology_key": HOST,
                "domain": "cp1",
                "minimum": 0,
                "most_per_domain": 1,
                "node_count": 1,
                "closed_by": ["untolerated-taint"],
                "node_taints_policies": ["Ignore"],
            },
            ["Node/cp1"],
        ),
        "spread-counts": (
            {
                "topology_key": HOST,
                "pods_by_domain": {"cp1": 0, "cp2": 0, "cp3": 0, "w1": 1, "w2": 1, "w3": 1},
                "pods_by_revision": {"w1": {"old": 1}, "w2": {"old": 1}, "w3": {"old": 1}},
            },
            [],
        ),
    },
    ("t08-fewer-domains-than-the-minimum", "x-2"): {
        "too-few-domains": (
            {
                "topology_key": "topology.kubernetes.io/zone",
                "domain_count": 1,
                "min_domains": 2,
            },
            [],
        ),
        "spread-counts": (
            {
                "topology_key": "topology.kubernetes.io/zone",
                "pods_by_domain": {"z1": 1},
                "pods_by_revision": {},
            },
            [],
        ),
    },
    ("partner-waits-too", "shop-6c9f8d7b5c-x7k2p"): {
        "partner-waits": ({"partners": ["default/cache-0"]}, ["Pod/default/cache-0"]),
    },
}
MESSAGES = {
    "a key that is nearly there": (
        (node("a", labels={"disktype": "ssd"}), wanted(spec={"nodeSelector": {"disktyp": "ssd"}})),
        [("label-key-unknown", "no node has label disktyp, but a has disktype")],
    ),
    "the minimum is held by a cordoned node": (
        (
            node("a"),
            node("b", unschedulable=True),
            pod("x", labels=WEB, node="a"),
            wanted(labels=WEB, spec=SPREAD),
        ),
        [
            (
                "minimum-held-by-closed-node",
                "b cannot take the pod (cordoned) but counts as the domain with the fewest "
                "matching pods (0), so no domain may have more than 1; "
                "it lacks taint node.kubernetes.io/unschedulable, so nodeTaintsPolicy cannot "
                "exclude it; this ends once the node is uncordoned or deleted",
            ),
            ("spread-counts", "matching pods by kubernetes.io/hostname: a 1, b 0"),
        ],
    ),
}


@pytest.mark.parametrize(("case", "name"), FACTS)
def test_remarks_have_the_expected_facts(case: str, name: str) -> None:
    assert facts_of(case, name) == FACTS[case, name]


@pytest.mark.parametrize(("objects", "expected"), MESSAGES.values(), ids=MESSAGES)
def test_remarks_have_the_expected_messages(
    objects: tuple[Object, ...], expected: list[tuple[str, str]]
) -> None:
    assert texts(*objects) == expected
