"""A fix only adds nodes that can exist, and only raises limits that a user can raise."""

import re
from collections.abc import Mapping
from typing import Any

import msgspec
import pytest

from kschedx.advice.fix import Relation
from kschedx.advice.remedies.new_nodes.models import node_like
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.storage import CSINode, PersistentVolume, PersistentVolumeClaim
from kschedx.model.cluster.nodes.new_nodes import per_node_labels
from kschedx.rows.row import Label
from tests.advice.cards import asked, in_why_and_try, of_cell, of_new_workload, why
from tests.advice.found import fixes_for, fixes_for_pod, texts
from tests.builders import cluster, node, pod, setup, snapshot
from tests.replay.simulate import clusters
from tests.replay.simulate.clusters import deployment, stateful_set
from tests.replay.simulate.drains import with_volumes

ZONE = "topology.kubernetes.io/zone"
SPOT = "kubernetes.azure.com/scalesetpriority"
CONTROL_PLANE = "node-role.kubernetes.io/control-plane"
GKE = {"cloud.google.com/gke-nodepool": "main"}


def taint(key: str, value: str = "") -> dict[str, str]:
    return {"key": key, "value": value, "effect": "NoSchedule"}


def full(host: Node, spec: Mapping[str, Any] | None = None) -> tuple[Object, ...]:
    """Return a node without free cpu, and a pod that wants all of it."""
    other = pod("other", requests={"cpu": "4"}, node=host.name)
    return host, other, pod("wanted", requests={"cpu": "4"}, spec=spec)


def new_nodes(*objects: Object) -> list[str]:
    """Return the fixes that add a node, apart from those for a second cause."""
    fixes = (fix for fix in fixes_for(*objects).items if fix.relation is not Relation.FOLLOW_UP)
    return [fix.message for fix in fixes if "add-node" in fix.codes]


def drivers(name: str, key: str) -> CSINode:
    spec = {"drivers": [{"name": "disk.example.com", "topologyKeys": [key]}]}
    return msgspec.convert({"metadata": {"name": name}, "spec": spec}, CSINode)


def volume_at(key: str, value: str) -> tuple[Object, ...]:
    """Return the claim "data", and its volume on the nodes with this label."""
    terms = [{"matchExpressions": [{"key": key, "operator": "In", "values": [value]}]}]
    claim = {
        "metadata": {
            "name": "data",
            "namespace": "default",
            "annotations": {"pv.kubernetes.io/bind-completed": "yes"},
        },
        "spec": {"volumeName": "pv"},
        "status": {"phase": "Bound"},
    }
    volume = {
        "metadata": {"name": "pv"},
        "spec": {"nodeAffinity": {"required": {"nodeSelectorTerms": terms}}},
    }
    return msgspec.convert(claim, PersistentVolumeClaim), msgspec.convert(volume, PersistentVolume)


@pytest.mark.parametrize(
    ("key", "value", "other", "of_driver", "expected"),
    [
        ("openebs.io/nodeid", "7", "8", False, True),
        ("example.com/host", "worker-1", "worker-2", False, True),
        ("example.com/disk", "lvm-worker-1", "lvm-worker-2", False, True),
        ("example.com/cell", "17", "18", True, True),
        ("example.com/cell", "17", "17", True, False),
        ("example.com/cell", "z1", "z2", True, False),
        ("example.com/rack", "r1", "r2", True, False),
        ("example.com/disk", "ssd", "hdd", False, False),
        ("example.com/cluster", "worker-1", "worker-1", False, False),
    ],
)
def test_labels_that_identify_one_node(
    key: str, value: str, other: str, *, of_driver: bool, expected: bool
) -> None:
    first = node("worker-1", labels={key: value, ZONE: "z1"})
    second = node("worker-2", labels={key: other, ZONE: "z2"})
    held = snapshot(first, second, *([drivers("worker-1", key)] if of_driver else []))

    assert (key in per_node_labels(first, held)) is expected


@pytest.mark.parametrize(
    ("key", "value", "expected"),
    [("example.com/host", "worker-1", 0), ("example.com/host", "gone", 0), (ZONE, "z1", 1)],
)
def test_no_new_node_reaches_the_volume_of_one_node(key: str, value: str, expected: int) -> None:
    host = node("worker-1", labels={"example.com/host": "worker-1", ZONE: "z1"})
    spec = {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]}

    assert len(new_nodes(*full(host, spec), *volume_at(key, value))) == expected


@pytest.mark.parametrize(
    "host",
    [
        node("a", labels={"eks.amazonaws.com/compute-type": "fargate"}),
        node("a", labels={"eks.amazonaws.com/compute-type": "auto"}),
        node("a", labels={"type": "virtual-kubelet"}),
        node("gk3-prod-pool-1"),
        node("a", labels={SPOT: "spot"}, taints=[taint(SPOT, "spot")]),
        node("a", allocatable={"example.com/fpga": "1"}, taints=[taint("example.com/fpga")]),
        node("a", taints=[taint("node.cilium.io/agent-not-ready")]),
    ],
    ids=["Fargate", "Auto Mode", "virtual", "Autopilot", "spot", "device", "startup taint"],
)
def test_node_is_no_model_for_a_new_one(host: Node) -> None:
    assert new_nodes(*full(host)) == []


def test_new_node_keeps_the_taint_that_the_pod_tolerates() -> None:
    host = node("a", labels={SPOT: "spot"}, taints=[taint(SPOT, "spot")])
    spec = {"tolerations": [{"key": SPOT, "operator": "Exists"}]}

    assert new_nodes(*full(host, spec)) == ["add one node like a (4 cpu, 8Gi)"]


@pytest.mark.parametrize(
    ("labels", "rest"), [({}, ""), (GKE, " and tolerate kubernetes.io/arch=arm64:NoSchedule")]
)
def test_new_node_gets_the_taint_of_its_provider(labels: Mapping[str, str], rest: str) -> None:
    host = node("a", labels={"kubernetes.io/arch": "amd64", **labels})
    wanted = pod("wanted", spec={"nodeSelector": {"kubernetes.io/arch": "arm64"}})

    assert new_nodes(host, wanted) == [
        f"add one node like a (4 cpu, 8Gi), but with kubernetes.io/arch=arm64{rest}"
    ]


def test_control_plane_only_lends_its_size_to_a_worker() -> None:
    owner = {"kind": "Node", "name": "lab", "uid": "1", "controller": True}
    etcd = pod("etcd-lab", node="lab", metadata={"ownerReferences": [owner]})
    view = cluster(node("lab", labels={CONTROL_PLANE: ""}, taints=[taint(CONTROL_PLANE)]), etcd)
    edit = node_like(view.nodes["lab"])
    assert edit is not None
    new = edit.apply_to_cluster(view).nodes[edit.first_node_name]

    assert (CONTROL_PLANE in new.labels, new.node.spec.taints, new.pods) == (False, (), ())


def test_full_single_node_cluster_gets_a_worker() -> None:
    host = node("minikube", labels={CONTROL_PLANE: "", "minikube.k8s.io/primary": "true"})

    add, grow, *_ = fixes_for(*full(host)).items

    assert (grow.is_simulated, "machine or VM" in grow.action) == (False, True)
    assert (add.codes, "worker node (4 cpu, 8Gi)" in add.action) == (("add-node",), True)
    assert "computer" in texts(add, Label.NOTE)


@pytest.mark.parametrize(("role", "expected"), [("worker", 1), ("control-plane", 0)])
def test_new_node_can_have_any_role_but_the_control_plane(role: str, expected: int) -> None:
    labels = {f"node-role.kubernetes.io/{role}": ""}

    assert len(new_nodes(*full(node("a", labels=labels), {"nodeSelector": labels}))) == expected


@pytest.mark.parametrize(
    ("requests", "expected"),
    [
        ({"cpu": "4100m"}, ["at least 5 cpu"]),
        ({"memory": "8701517761"}, ["at least 9Gi memory"]),
        ({"cpu": "1000"}, []),
    ],
)
def test_larger_node_has_a_round_size(requests: Mapping[str, str], expected: list[str]) -> None:
    found = new_nodes(node("a"), pod("wanted", requests=requests))

    assert [message.partition("but with ")[2] for message in found] == expected


WEB = {"app": "web"}
SPREAD = {
    "maxSkew": 1,
    "topologyKey": ZONE,
    "whenUnsatisfiable": "DoNotSchedule",
    "labelSelector": {"matchLabels": WEB},
}
TWO_ZONES = node("a", labels={ZONE: "a"}), node("b", labels={ZONE: "b"})


def test_new_node_is_in_the_zone_that_the_spread_allows() -> None:
    spec = {"topologySpreadConstraints": [SPREAD]}

    found = new_nodes(
        *TWO_ZONES,
        pod("web", labels=WEB, node="a"),
        pod("other", requests={"cpu": "4"}, node="b"),
        pod("wanted", labels=WEB, requests={"cpu": "4"}, spec=spec),
    )

    assert found == ["add one node like b (4 cpu, 8Gi)"]


def test_new_node_helps_if_its_daemon_pod_evens_out_the_spread() -> None:
    port = {"containers": [{"name": "main", "ports": [{"containerPort": 80, "hostPort": 80}]}]}
    owner = {"ownerReferences": [{"kind": "DaemonSet", "name": "agent", "controller": True}]}
    view = cluster(
        *TWO_ZONES,
        *(pod(f"web-{n}", labels=WEB, node="a") for n in (1, 2)),
        pod("agent-b", labels=WEB, node="b", metadata=owner, spec=port),
        pod("wanted", labels=WEB, spec={**port, "topologySpreadConstraints": [SPREAD]}),
    )
    scheduler = setup().scheduler
    attempt = scheduler.attempt(view.waiting["default/wanted"], view)

    fixes = fixes_for_pod(attempt, view, scheduler, thorough=True).items

    assert [fix.trial.best_nodes for fix in fixes if fix.codes == ("add-node",)] == [("a",)]


def test_nodes_that_differ_only_by_zone_are_one_fix() -> None:
    nodes = [node(zone, labels={ZONE: zone}) for zone in "ab"]
    others = [pod(f"on-{zone}", requests={"cpu": "4"}, node=zone) for zone in "ab"]
    view = cluster(*nodes, *others, pod("wanted", requests={"cpu": "4"}))
    scheduler = setup().scheduler
    attempt = scheduler.attempt(view.waiting["default/wanted"], view)

    found = fixes_for_pod(attempt, view, scheduler, thorough=True).items

    assert [fix.codes for fix in found].count(("add-node",)) == 1


@pytest.mark.parametrize("key", ["topology.gke.io/zone", "topology.csi.vmware.com/k8s-zone"])
def test_zone_label_of_a_storage_driver_gives_the_zone_of_the_new_node(key: str) -> None:
    host = node("a", labels={key: "z1", ZONE: "z1"})
    spec = {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]}

    first = fixes_for(*full(host, spec), *volume_at(key, "z2")).items[0]

    assert first.sentences[0] == "Add a node like a (4 cpu, 8Gi) in zone z2."


def test_no_new_pool_gets_the_name_of_one_that_exists() -> None:
    key = "eks.amazonaws.com/nodegroup"
    general = node("n1", labels={key: "general"})
    tainted = node("n2", labels={key: "db"}, taints=[taint("dedicated", "db")])

    def added(pool: str) -> list[str]:
        return new_nodes(general, tainted, pod("wanted", spec={"nodeSelector": {key: pool}}))

    assert (len(added("db")), len(added("cache"))) == (0, 1)


POOL = "eks.amazonaws.com/nodegroup"


@in_why_and_try
def test_full_pool_gets_a_node(command):
    others = [clusters.node("n1", labels={POOL: "apps"}), *deployment("other", "4", "n1")]

    card = of_new_workload(command, others, deployment("web", "3", ""))

    assert "to pool apps" in card.fix("add-node").action


def databases_in_lost_zone():
    """Return two StatefulSets that select a pool which has no node in the zone of their volumes."""
    places = {
        "data-b": ("data", "eu-west-1b"),
        "data-c": ("data", "eu-west-1c"),
        "web-a": ("web", "eu-west-1a"),
    }
    items = [
        clusters.node(name, labels={POOL: pool, ZONE: zone})
        for name, (pool, zone) in places.items()
    ]
    for name in ("postgres", "redis"):
        database = stateful_set(name, "1", "", nodeSelector={POOL: "data"})
        items += with_volumes(database, ZONE, "eu-west-1a")
    return items


def test_selected_pool_gets_a_node_in_the_zone_of_the_volume():
    first = why(databases_in_lost_zone(), "sts/postgres").shown[0]

    assert re.search("to pool data .*in zone eu-west-1a", first.action)
    assert "also schedules" in first.text
    assert "nodeSelector" not in first.text


def test_new_pool_does_not_promise_to_schedule_pods_that_select_the_old_one():
    """The pods are too large for the machines of their pool, and a pool has only one size."""
    items = [clusters.node("n1", labels={POOL: "data"})]
    for name in ("web", "api"):
        items += deployment(name, "6", "", nodeSelector={POOL: "data"})

    (fix,) = (fix for fix in why(items).fixes if fix.kind == "new-pool")

    assert "nodeSelector" in fix.text
    assert "also schedules" not in fix.text


def test_selected_pool_grows_before_a_node_of_another_pool_is_relabelled():
    """The other pool has a node in the volume's zone, and comes first by name."""

    def member(name, pool, zone):
        labels = {"eks.amazonaws.com/nodegroup": pool, "example.com/role": pool, ZONE: zone}
        return clusters.node(name, labels=labels)

    database = stateful_set("db", "1", "", nodeSelector={"example.com/role": "desks"})
    nodes = member("a", "platform", "z1"), member("b", "desks", "z2")

    card = why([*nodes, *with_volumes(database, ZONE, "z1")], "sts/db")

    fix = card.fix("add-node")
    assert fix.action.endswith("to pool desks in zone z1")
    assert "--nodegroup-name desks --scaling-config desiredSize=2" in fix.text


@pytest.mark.parametrize(
    ("cell", "nodes"),
    [
        ("more-cpu.on-delete", "3 nodes to pool apps: 1 in zone zone-0, 1 in zone zone-1, 1 in"),
        # Two other workloads are stuck in the same way, and take new nodes too.
        ("more-cpu.deployment", "9 nodes like node-0"),
        ("more-cpu.statefulset", "9 nodes to pool apps: 3 in zone zone-0, 3 in zone zone-1, 3 in"),
    ],
)
def test_stuck_rollout_gets_nodes_for_its_later_pods_too(cell, nodes):
    fix = of_cell("why", cell).fix("add-node")

    assert fix.is_complete
    assert nodes in fix.action


@pytest.mark.parametrize("budgets", [[], [clusters.budget("web", "web", maxUnavailable=1)]])
@pytest.mark.parametrize(
    ("labels", "ending"),
    [
        (({POOL: "old"}, {POOL: "new"}), "to pool new"),
        (({ZONE: "z1", POOL: "main"}, {ZONE: "z2", POOL: "main"}), "to pool main in zone z2"),
    ],
)
def test_drain_by_label_gets_no_new_node_that_it_would_cordon(labels, ending, budgets):
    drained, other = labels
    nodes = [clusters.node(name, labels=drained) for name in ("a1", "a2")]
    items = [*nodes, clusters.node("b1", labels=other), *deployment("web", "3", "a1", "a2", "b1")]
    key, value = next(iter(drained.items()))

    card = asked([*items, *budgets], "simulate-drain", "-l", f"{key}={value}")

    assert ending in card.fix("add-node").action


def test_drain_of_the_only_pool_by_its_label_gets_no_node_in_that_pool():
    items = [clusters.node("a1", labels={POOL: "old"}), *deployment("web", "3", "a1")]

    assert "add-node" in asked(items, "simulate-drain", "a1").offered
    assert "add-node" not in asked(items, "simulate-drain", "-l", f"{POOL}=old").mentioned


@pytest.mark.parametrize(("priority", "action"), [(0, "Add a node "), (10, "Add 5 nodes ")])
def test_no_nodes_are_added_for_pods_that_the_queue_serves_later(priority, action):
    items = [
        clusters.node("n1"),
        clusters.pod("running", "4", on="n1", priority=10),
        clusters.pod("wanted", "3", priority=10),
        *(clusters.pod(f"other-{number}", "3", priority=priority) for number in range(4)),
    ]

    assert action.lower() in why(items, "pod/wanted").fix("add-node").action.lower()
