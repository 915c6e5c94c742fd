"""The fixes that are found, on clusters small enough to see them."""

import re
from collections.abc import Sequence

import pytest

from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.model.api.meta import Object, ObjectMeta
from kschedx.model.api.scheduling import PriorityClass
from kschedx.rows.row import Label
from tests.advice.found import fixes_for, texts
from tests.builders import node, pod

HOST = "kubernetes.io/hostname"
ZONE = "topology.kubernetes.io/zone"
BETA_ZONE = "failure-domain.beta.kubernetes.io/zone"
OWNED = {"ownerReferences": [{"kind": "ReplicaSet", "name": "rs", "uid": "1", "controller": True}]}
TAINT = {"key": "dedicated", "value": "db", "effect": "NoSchedule"}
ANTI = {
    "podAntiAffinity": {
        "requiredDuringSchedulingIgnoredDuringExecution": [
            {
                "labelSelector": {"matchLabels": {"app": "web"}},
                "topologyKey": "kubernetes.io/hostname",
            }
        ]
    }
}
ON_SSD = {
    "requiredDuringSchedulingIgnoredDuringExecution": {
        "nodeSelectorTerms": [
            {"matchExpressions": [{"key": "disk", "operator": "In", "values": ["ssd"]}]}
        ]
    }
}
SPREAD = [
    {
        "maxSkew": 1,
        "topologyKey": "kubernetes.io/hostname",
        "whenUnsatisfiable": "DoNotSchedule",
        "labelSelector": {"matchLabels": {"app": "web"}},
    }
]
NEAR_DB = {
    "podAffinity": {
        "requiredDuringSchedulingIgnoredDuringExecution": [
            {"labelSelector": {"matchLabels": {"app": "db"}}, "topologyKey": HOST}
        ]
    }
}
PORT = {"containers": [{"name": "main", "ports": [{"containerPort": 80, "hostPort": 80}]}]}


def fixes(*objects: Object) -> list[str]:
    """The fixes for the pod "wanted" with their nodes, in order; then what to avoid."""
    found = fixes_for(*objects)
    fixes = [
        f"{fix.message} -> {', '.join(fix.trial.best_nodes)}"
        for fix in found.items
        if fix.is_simulated
    ]
    return [*fixes, *(f"don't {fix.message}: {fix.reason_to_avoid}" for fix in found.avoid)]


CASES: dict[str, tuple[Sequence[Object], list[str]]] = {
    "a request is lowered to exactly what is left": (
        (
            node("a"),
            pod("other", requests={"cpu": "2500m"}, node="a", priority=9),
            pod("wanted", requests={"cpu": "2"}),
        ),
        [
            "lower container main's cpu request from 2 to 1500m -> a",
            "add one node like a (4 cpu, 8Gi) -> new-like-a",
            "use a new PriorityClass of value 1000 -> a",
        ],
    ),
    "more changes that lower the request further are no other way": (
        (
            node("a"),
            node("b", taints=[TAINT]),
            pod("other", requests={"cpu": "2"}, node="a", priority=9),
            pod("another", requests={"cpu": "3"}, node="b", priority=9),
            pod("wanted", requests={"cpu": "3"}, spec={"preemptionPolicy": "Never"}),
        ),
        [
            "add one node like a (4 cpu, 8Gi) -> new-like-a",
            "lower container main's cpu request from 3 to 2 -> a",
        ],
    ),
    "a higher priority that evicts the same pods is no other way": (
        (
            node("a", allocatable={"cpu": "2"}),
            pod("other", requests={"cpu": "2"}, node="a", priority=1),
            pod("third", node="a", priority=5),
            pod("wanted", requests={"cpu": "2"}),
        ),
        [
            "add one node like a (2 cpu, 8Gi) -> new-like-a",
            "use a new PriorityClass of value 3 -> a",
        ],
    ),
    "a class whose pods evict nobody is no help": (
        (
            node("a"),
            pod("other", requests={"cpu": "2500m"}, node="a", priority=9),
            pod("wanted", requests={"cpu": "2"}),
            PriorityClass(metadata=ObjectMeta(name="patient"), value=50, preemption_policy="Never"),
        ),
        [
            "lower container main's cpu request from 2 to 1500m -> a",
            "add one node like a (4 cpu, 8Gi) -> new-like-a",
            "use a new PriorityClass of value 30 -> a",
        ],
    ),
    "no node can have an invalid label": (
        (node("a"), pod("wanted", spec={"nodeSelector": {"not a key": "x"}})),
        ["remove not a key=x from the nodeSelector -> a"],
    ),
    "a cordoned node is the cheapest": (
        (node("a", unschedulable=True), pod("wanted", requests={"cpu": "1"})),
        ["uncordon a -> a", "add one node like a (4 cpu, 8Gi) -> new-like-a"],
    ),
    "two causes are lifted together": (
        (node("a", taints=[TAINT], unschedulable=True), pod("wanted")),
        [
            "uncordon a and tolerate dedicated=db:NoSchedule -> a",
            "add one node like a (4 cpu, 8Gi), but without its taints -> new-like-a",
        ],
    ),
    "a pod with a controller is moved where it finds a place": (
        (
            node("a"),
            node("b", taints=[TAINT]),
            pod(
                "other",
                requests={"cpu": "3"},
                node="a",
                metadata=OWNED,
                spec={"tolerations": [{"key": "dedicated", "operator": "Exists"}]},
            ),
            pod("wanted", requests={"cpu": "4"}),
        ),
        [
            "add one node like a (4 cpu, 8Gi) -> new-like-a",
            "move default/other from a to b -> a",
            "lower container main's cpu request from 4 to 1 -> a",
            "tolerate dedicated=db:NoSchedule -> b",
            "use a new PriorityClass of value 1000 -> a",
            (
                "don't remove taint dedicated=db:NoSchedule from b: "
                "every pod could then use a node that is reserved"
            ),
        ],
    ),
    "a pod with a controller that would come back is left alone": (
        (
            node("a"),
            pod("other", requests={"cpu": "3"}, node="a", metadata=OWNED),
            pod("wanted", requests={"cpu": "4"}, spec={"preemptionPolicy": "Never"}),
        ),
        [
            "add one node like a (4 cpu, 8Gi) -> new-like-a",
            "lower container main's cpu request from 4 to 1 -> a",
        ],
    ),
    "a node selector is dropped, or the node labelled": (
        (node("a"), pod("wanted", spec={"nodeSelector": {"disk": "ssd"}})),
        [
            "label a disk=ssd -> a",
            "remove disk=ssd from the nodeSelector -> a",
            "add one node like a (4 cpu, 8Gi), but with disk=ssd -> new-like-a",
        ],
    ),
    "a required value is joined by the one that a node has": (
        (
            node("a", labels={"disk": "hdd"}),
            pod("wanted", spec={"affinity": {"nodeAffinity": ON_SSD}}),
        ),
        [
            "also accept disk=hdd in the required node affinity -> a",
            "add one node like a (4 cpu, 8Gi), but with disk=ssd -> new-like-a",
            "don't label a disk=ssd: the label would be false: a has disk=hdd",
        ],
    ),
    "a node larger than any is the smallest that fits": (
        (node("a"), pod("wanted", requests={"cpu": "6", "memory": "8Gi"})),
        [
            "lower container main's cpu request from 6 to 4 -> a",
            "add one node like a (4 cpu, 8Gi), but with at least 6 cpu -> new-like-a",
        ],
    ),
    "a host port is given up": (
        (
            node("a"),
            pod("other", node="a", spec=PORT),
            pod("wanted", spec={**PORT, "preemptionPolicy": "Never"}),
        ),
        [
            "change host port 80/TCP to 8080 -> a",
            "add one node like a (4 cpu, 8Gi) -> new-like-a",
            "remove host port 80/TCP -> a",
            "don't delete default/other on a: nothing recreates default/other",
        ],
    ),
    "anti-affinity is dropped": (
        (
            node("a"),
            pod("other", labels={"app": "web"}, node="a", priority=9),
            pod("wanted", spec={"affinity": ANTI, "preemptionPolicy": "Never"}),
        ),
        [
            (
                "remove the required anti-affinity to pods matching app=web by "
                "kubernetes.io/hostname, so that it may run next to them -> a"
            ),
            "add one node like a (4 cpu, 8Gi) -> new-like-a",
        ],
    ),
    "a tainted node holds the spread's minimum at 0": (
        (
            node("a"),
            node("b", taints=[TAINT]),
            pod("other", labels={"app": "web"}, node="a", priority=9),
            pod(
                "wanted",
                labels={"app": "web"},
                spec={"topologySpreadConstraints": SPREAD, "preemptionPolicy": "Never"},
            ),
        ),
        [
            "set nodeTaintsPolicy: Honor in the spread over kubernetes.io/hostname -> a",
            "raise maxSkew over kubernetes.io/hostname from 1 to 2 -> a",
            "add one node like a (4 cpu, 8Gi) -> new-like-a",
        ],
    ),
    "what gives up more is shown where it gives more nodes": (
        (
            node("a", labels={"disk": "hdd"}),
            node("b"),
            pod("wanted", spec={"affinity": {"nodeAffinity": ON_SSD}}),
        ),
        [
            "label b disk=ssd -> b",
            "also accept disk=hdd in the required node affinity -> a",
            "remove the required node affinity disk in (ssd) -> a, b",
            "don't label a disk=ssd: the label would be false: a has disk=hdd",
        ],
    ),
    "a neighbour may be farther away": (
        (
            node("a", labels={ZONE: "z"}, allocatable={"pods": "1"}),
            node("b", labels={ZONE: "z"}),
            pod("db", labels={"app": "db"}, node="a", priority=9),
            pod("wanted", spec={"affinity": NEAR_DB, "preemptionPolicy": "Never"}),
        ),
        [
            "raise the kubelet's maxPods on a from 1 to 10 -> a",
            (
                "widen the required affinity to pods matching app=db from "
                "kubernetes.io/hostname to topology.kubernetes.io/zone -> b"
            ),
        ],
    ),
    "a neighbour in no zone is left": (
        (
            node("a", allocatable={"pods": "1"}),
            node("b", labels={ZONE: "z"}),
            pod("db", labels={"app": "db"}, node="a", priority=9),
            pod("wanted", spec={"affinity": NEAR_DB, "preemptionPolicy": "Never"}),
        ),
        [
            "raise the kubelet's maxPods on a from 1 to 10 -> a",
            (
                "remove the required affinity to pods matching app=db by "
                "kubernetes.io/hostname, so that it may run without them -> b"
            ),
        ],
    ),
    "a neighbour is spared by preemption": (
        (
            node("a"),
            pod("db", labels={"app": "db"}, node="a"),
            pod("other", requests={"cpu": "3"}, node="a"),
            pod("wanted", requests={"cpu": "2"}, priority=5, spec={"affinity": NEAR_DB}),
        ),
        [
            "lower container main's cpu request from 2 to 1 -> a",
            "don't delete default/other on a: nothing recreates default/other",
        ],
    ),
    "a neighbour that is made again elsewhere spares nobody": (
        (
            node("a"),
            node("b", allocatable={"cpu": "1"}),
            pod("db", labels={"app": "db"}, node="a"),
            pod("other", requests={"cpu": "3"}, node="a"),
            pod("wanted", requests={"cpu": "2"}, priority=5, spec={"affinity": NEAR_DB}),
        ),
        [
            "lower container main's cpu request from 2 to 1 -> a",
            "don't delete default/other on a: nothing recreates default/other",
        ],
    ),
    "a label that no node has is taken from one that says the same": (
        (
            node("a", labels={BETA_ZONE: "y"}),
            node("b", labels={BETA_ZONE: "z"}),
            pod("wanted", spec={"topologySpreadConstraints": [{**SPREAD[0], "topologyKey": ZONE}]}),
        ),
        [
            f"change the topologyKey {ZONE} to {BETA_ZONE} -> a, b",
            (
                "set whenUnsatisfiable: "
                "ScheduleAnyway in the spread over topology.kubernetes.io/zone -> a, b"
            ),
        ],
    ),
    "a node larger than some is needed where the large ones are another's": (
        (
            node("a", allocatable={"cpu": "1"}),
            node("b", taints=[TAINT]),
            pod("other", requests={"cpu": "3"}, node="b", priority=9),
            pod("wanted", requests={"cpu": "2"}, spec={"preemptionPolicy": "Never"}),
        ),
        [
            "lower container main's cpu request from 2 to 1 -> a",
            "add one node like a (1 cpu, 8Gi), but with at least 2 cpu -> new-like-a",
        ],
    ),
    "an unhealthy node stays as it is, a new one helps": (
        (
            node("a", taints=[{"key": "node.kubernetes.io/not-ready", "effect": "NoSchedule"}]),
            pod("wanted"),
        ),
        ["add one node like a (4 cpu, 8Gi) -> new-like-a"],
    ),
}


@pytest.mark.parametrize(("objects", "expected"), CASES.values(), ids=CASES)
def test_fixes(objects: Sequence[Object], expected: list[str]) -> None:
    assert fixes(*objects) == expected


def test_higher_priority_names_the_pod_whose_reserved_room_it_takes() -> None:
    found = fixes_for(
        node("a"),
        pod("other", node="a", priority=5),
        pod("next", requests={"cpu": "4"}, priority=5, status={"nominatedNodeName": "a"}),
        pod("wanted", requests={"cpu": "4"}),
    )

    (fix,) = (fix for fix in found.items if fix.codes == ("raise-priority",))
    assert re.search(r"\bnext\b", texts(fix, Label.HARM))


@pytest.mark.parametrize(
    ("gpus", "kind"),
    [({}, RemedyKind.BORROW_NODES), ({"nvidia.com/gpu": "1"}, RemedyKind.ADD_TOLERATION)],
)
def test_gpu_node_is_only_borrowed_by_a_pod_that_requests_no_gpu(
    gpus: dict, kind: RemedyKind
) -> None:
    taints = [{"key": "nvidia.com/gpu", "effect": "NoSchedule"}]
    fixes = fixes_for(
        node("small", allocatable={"cpu": "1"}),
        node("gpu", allocatable={"cpu": "4", "nvidia.com/gpu": "1"}, taints=taints),
        pod("wanted", requests={"cpu": "3", **gpus}),
    )

    (fix,) = (fix for fix in fixes.items if fix.codes == ("add-toleration",))
    assert fix.remedy_kind is kind
    assert ("reserved for pods that request a GPU" in texts(fix, Label.HARM)) is not bool(gpus)


def test_wrong_unit_is_corrected_even_if_the_pod_needs_more_than_that() -> None:
    fixes = fixes_for(
        node(allocatable={"cpu": "2", "memory": "8Gi"}),
        pod("other", node="n1", requests={"cpu": "1200m"}),
        pod("wanted", requests={"cpu": "1", "memory": "512G"}),
    )

    assert fixes.items[0].edits[0].message.endswith("from 512G to 512M")
    assert len(fixes.items[0].edits) == 2
