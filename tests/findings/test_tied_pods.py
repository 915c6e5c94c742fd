"""`check` for pods that are tied to nodes: OpenKruise's DaemonSet, and Rook's OSDs on nodes."""

import pytest

from tests.replay.simulate.clusters import node, pod
from tests.replay.simulate.operators import owned, resource

pytestmark = pytest.mark.usefixtures("any_definition")

HOST = "kubernetes.io/hostname"
REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
SMALL = node("small", "2")
LARGE = node("large", "8", labels={"disk": "ssd"})
NODES = [SMALL, LARGE]
TAINTED = [{**SMALL, "spec": {"taints": [{"key": "db", "effect": "NoSchedule"}]}}, LARGE]
CORDONED = [{**SMALL, "spec": {"unschedulable": True}}, LARGE]
TOLERATIONS = [{"key": "db", "operator": "Exists"}]
ERROR, UNKNOWN = "unschedulable", "not-checked"


def on_nodes(**term):
    return {"nodeAffinity": {REQUIRED: {"nodeSelectorTerms": [term]}}}


def cpu(amount):
    return {"requests": {"cpu": amount}}


SSD = on_nodes(matchExpressions=[{"key": "disk", "operator": "Exists"}])


def daemon_set(amount, **spec):
    template = {"spec": {"containers": [{"name": "c", "resources": cpu(amount)}], **spec}}
    return resource("apps.kruise.io/v1beta1", "DaemonSet", "x", template=template)


def agent(on):
    affinity = on_nodes(matchFields=[{"key": "metadata.name", "operator": "In", "values": [on]}])
    item = pod(f"x-{on}", "1500m", on=on, affinity=affinity)
    return owned(item, "apps.kruise.io/v1beta1", "DaemonSet", "x")


def ceph(amount, *nodes, resources=(), placement=(), **storage):
    nodes = [{"name": entry} if isinstance(entry, str) else entry for entry in nodes]
    storage = {"nodes": nodes, "useAllNodes": not nodes, **storage}
    spec = {
        "resources": {"osd": cpu(amount), **dict(resources)},
        "placement": {"osd": dict(placement)},
    }
    return resource(
        "ceph.rook.io/v1", "CephCluster", "x", mon={"count": 1}, storage=storage, **spec
    )


def osd(name, on, **labels):
    item = pod(
        name, "500m", on=on, labels={"app": "rook-ceph-osd", **labels}, nodeSelector={HOST: on}
    )
    return owned(item, "ceph.rook.io/v1", "CephCluster", "x")


AGENTS = [*NODES, agent("small"), agent("large")]
OSDS = [*NODES, osd("osd-0", "small"), osd("osd-1", "small")]
CASES = {
    "a daemon fits every node": (NODES, daemon_set("2"), []),
    "it is too large for one": (NODES, daemon_set("3"), [ERROR]),
    "its selector avoids that": (NODES, daemon_set("3", nodeSelector={"disk": "ssd"}), []),
    "its affinity avoids that": (NODES, daemon_set("3", affinity=SSD), []),
    "a taint keeps it away": (TAINTED, daemon_set("3"), []),
    "it tolerates the taint": (TAINTED, daemon_set("3", tolerations=TOLERATIONS), [ERROR]),
    "it tolerates a cordon": (CORDONED, daemon_set("2"), []),
    "it selects no node": (NODES, daemon_set("9", nodeSelector={"disk": "none"}), []),
    "it is unchanged": ([*NODES, agent("large")], daemon_set("1500m", affinity=SSD), []),
    "it fits once the old pods are gone": (AGENTS, daemon_set("2"), [UNKNOWN]),
    "it grows too large": (AGENTS, daemon_set("3"), [ERROR, UNKNOWN]),
    "it gets a further node": (
        [*NODES, agent("large"), pod("p", "1", on="small")],
        daemon_set("1500m"),
        [ERROR],
    ),
    "any node may have the disks": (NODES, ceph("3"), []),
    "no node holds an OSD": (NODES, ceph("9"), [ERROR]),
    "no OSDs on nodes": (NODES, ceph("9", useAllNodes=False), []),
    "a listed node is too small": (NODES, ceph("3", "small", "large"), [ERROR]),
    "useAllNodes overrides the list": (NODES, ceph("3", "small", useAllNodes=True), []),
    "Rook skips an unknown node": (NODES, ceph("3", "gone"), []),
    "Rook skips a cordoned node": (CORDONED, ceph("3", "small"), []),
    "Rook skips a tainted node": (TAINTED, ceph("3", "small"), []),
    "OSDs tolerate the taint": (
        TAINTED,
        ceph("3", "small", placement={"tolerations": TOLERATIONS}),
        [ERROR],
    ),
    "the placement avoids the node": (NODES, ceph("3", "small", placement=SSD), []),
    "a node has its own request": (NODES, ceph("3", {"name": "small", "resources": cpu("1")}), []),
    "a node has only its own limit": (
        NODES,
        ceph("1", {"name": "small", "resources": {"limits": {"cpu": 9}}}),
        [],
    ),
    "a device class may override": (NODES, ceph("9", resources={"osd-fast": cpu("1")}), []),
    "a device set inherits the request": (
        NODES,
        ceph("9", useAllNodes=False, storageClassDeviceSets=[{"name": "a", "count": 1}]),
        [ERROR],
    ),
    "the OSDs are unchanged": (OSDS, ceph("500m"), []),
    "both still fit their node": (OSDS, ceph("1"), [UNKNOWN]),
    "they cannot move to a larger node": (OSDS, ceph("1500m"), [ERROR, UNKNOWN]),
    "nor can those of a listed node": (OSDS, ceph("1500m", "small"), [ERROR, UNKNOWN]),
    "an OSD on a claim is not tied": (
        [*NODES, osd("osd-0", "small", **{"ceph.rook.io/DeviceSet": "a"})],
        ceph("3"),
        [],
    ),
}


@pytest.mark.parametrize(("cluster", "manifest", "rules"), CASES.values(), ids=CASES)
def test_each_tied_pod_must_fit_its_own_node(found, cluster, manifest, rules):
    assert [rule for rule, _ in found(cluster, [manifest])] == rules


def test_finding_for_a_listed_node_points_at_the_inherited_request(found):
    assert found(NODES, [ceph("3", "small")]) == [(ERROR, "spec.resources.osd.requests.cpu")]


def test_running_mon_needs_no_anti_affinity(found):
    """Rook replaces it with a selector for the mon's node."""
    mon = pod("mon-a", "1", on="small", labels={"app": "rook-ceph-mon"})
    cluster = [*NODES, owned(mon, "ceph.rook.io/v1", "CephCluster", "x")]

    assert found(cluster, [resource("ceph.rook.io/v1", "CephCluster", "x", mon={"count": 2})]) == []


def test_no_fix_sends_an_osd_away_from_its_disk(run):
    waiting = osd("osd-0", "")
    waiting["spec"]["nodeSelector"] = {HOST: "small"}
    cluster = [*NODES, waiting, pod("p", "2", on="small")]

    new = run(NODES, [ceph("3", "small")]).out
    old = run(cluster, [ceph("3")], command=("why", "osd-0", "--with")).out

    assert "Lower the cpu request" in new
    assert "has 1 Pending pod: small" in old
    assert "remove" not in (new + old).lower()


OWN_REQUEST = {"name": "small", "resources": cpu("500m")}
CHANGES = {
    "nothing": (ceph("500m"), ceph("500m"), []),
    "the request": (ceph("500m"), ceph("1500m"), [ERROR, UNKNOWN]),
    "to a list of nodes": (ceph("500m"), ceph("500m", "small"), []),
    "to a list and the request": (ceph("500m"), ceph("1500m", "small"), [ERROR, UNKNOWN]),
    "to all nodes, which ends a node's own request": (
        ceph("1500m", OWN_REQUEST),
        ceph("1500m"),
        [ERROR, UNKNOWN],
    ),
}


@pytest.mark.parametrize("stored", [False, True], ids=["only its pods", "with the resource"])
@pytest.mark.parametrize(("old", "new", "rules"), CHANGES.values(), ids=CHANGES)
def test_a_change_reaches_the_running_osds(found, old, new, rules, stored):
    assert [rule for rule, _ in found([*OSDS, *[old] * stored], [new])] == rules


def test_headlines_name_the_set_of_pods_and_the_rollout(run):
    mon = pod("mon-a", "1", on="large", labels={"app": "rook-ceph-mon"})
    cluster = [*OSDS, owned(mon, "ceph.rook.io/v1", "CephCluster", "x")]
    more_mons = ceph("500m")
    more_mons["spec"]["mon"]["count"] = 3

    mons, osds = (
        run(cluster, [manifest]).out for manifest in (more_mons, ceph("3", "small", "large"))
    )

    assert "1 of the 3 mon pods of CephCluster default/x would not get a node" in mons
    assert "2 of the 3 osd pods of CephCluster default/x would not get a node" in osds
    assert "the rollout of CephCluster default/x is not checked" in osds

    quota = resource("v1", "ResourceQuota", "q", hard={"pods": "4"})
    refused = run([*cluster, quota], [more_mons]).out
    assert "2 of the 4 mgr and mon pods of CephCluster default/x would not be created" in refused


def test_a_mon_that_already_waits_is_not_blamed_on_the_change(run):
    mon = pod("mon-a", "9", labels={"app": "rook-ceph-mon"})
    cluster = [*OSDS, owned(mon, "ceph.rook.io/v1", "CephCluster", "x")]
    more_mons = ceph("500m", resources={"mon": cpu("9")})
    more_mons["spec"]["mon"]["count"] = 2

    assert "1 of the 2 mon pods of CephCluster default/x" in run(cluster, [more_mons]).out
