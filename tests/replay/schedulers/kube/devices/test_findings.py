"""What keeps each device of a node from a request, as the explanation words it."""

from typing import Any

import msgspec
import pytest

from kschedx.model.api.release import Release
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.replay.engine.causes.devices import NoDevices
from kschedx.replay.schedulers.kube.cycle import KubeScheduler
from tests.loading import snapshot_from_objects

Object = dict[str, Any]
DRIVER = "gpu.example.com"


def resource(kind: str, name: str, spec: Object, **fields: Any) -> Object:
    metadata = {"name": name, "namespace": "ml"} if kind == "ResourceClaim" else {"name": name}
    api_version = "resource.k8s.io/v1"
    return {"apiVersion": api_version, "kind": kind, "metadata": metadata, "spec": spec, **fields}


def published(*devices: Object, slices: int = 1, **fields: Any) -> Object:
    pool = {"name": "n1", "generation": 1, "resourceSliceCount": slices}
    spec = {"driver": DRIVER, "nodeName": "n1", "pool": pool, "devices": list(devices), **fields}
    return resource("ResourceSlice", "counters" if fields else "devices", spec)


def claim(*requests: Object, **fields: Any) -> Object:
    return resource("ResourceClaim", "wanted", {"devices": {"requests": list(requests), **fields}})


def request(name: str = "gpu", count: int = 1, **fields: Any) -> Object:
    return {"name": name, "exactly": {"deviceClassName": "any", "count": count, **fields}}


def used(device: str, **result: Any) -> Object:
    """A claim that has a device, for pod ml/old."""
    chosen = {"request": "gpu", "driver": DRIVER, "pool": "n1", "device": device, **result}
    status = {
        "allocation": {"devices": {"results": [chosen]}},
        "reservedFor": [{"resource": "pods", "name": "old", "uid": "old"}],
    }
    return resource("ResourceClaim", "held", {"devices": {"requests": [request()]}}, status=status)


def gpu(name: str = "gpu-0", **fields: Any) -> Object:
    return {"name": name, **fields}


def partition(name: str, memory: str) -> Object:
    counters = {"memory": {"value": memory}}
    return gpu(name, consumesCounters=[{"counterSet": "card", "counters": counters}])


CARD = [{"name": "card", "counters": {"memory": {"value": "80Gi"}}}]
SHARED = gpu(allowMultipleAllocations=True, capacity={"cores": {"value": "10"}})
SHARE = {"shareID": "s", "consumedCapacity": {"cores": "8"}}
MAINTENANCE = resource(
    "DeviceTaintRule",
    "maintenance",
    {"deviceSelector": {"pool": "n1"}, "taint": {"key": "closed", "effect": "NoSchedule"}},
)
ON_ROOT: dict[str, Any] = {root: {"attributes": {"root": {"string": root}}} for root in "ab"}
SAME_ROOT = {"constraints": [{"matchAttribute": f"{DRIVER}/root"}]}
CASES: dict[str, tuple[int, list[Object], str]] = {
    "in use": (
        35,
        [published(gpu(), gpu("gpu-1")), used("gpu-1"), claim(request(count=2))],
        "2 devices: 1 in use by ml/old; 1 free; 2 needed",
    ),
    "the kubelet cannot skip operations": (
        38,
        [published(gpu(), skipNodeOperations=["*"]), claim(request())],
        "1 device, ignored by the scheduler, as feature gate DRAOptionalNodeOperations is off "
        "on the node",
    ),
    "in use, all needed": (
        35,
        [published(gpu()), used("gpu-0"), claim(request(allocationMode="All", count=0))],
        "1 device, in use by ml/old",
    ),
    "a share that is too small": (
        36,
        [
            published(SHARED),
            used("gpu-0", **SHARE),
            claim(request(capacity={"requests": {"cores": "4"}})),
        ],
        "1 device, with 2 of 10 cores left (4 needed), the rest in use by claim ml/held",
    ),
    "no such capacity": (
        36,
        [published(gpu()), claim(request(capacity={"requests": {"cores": "4"}}))],
        "1 device, without capacity cores",
    ),
    "a counter that partitions share": (
        36,
        [
            published(slices=2, sharedCounters=CARD),
            published(partition("half", "40Gi"), partition("most", "60Gi"), slices=2),
            used("half"),
            claim(request()),
        ],
        "2 devices: 1 in use by ml/old; 1 needing 60Gi memory of card, "
        "which has 40Gi of 80Gi left, the rest in use by claim ml/held",
    ),
    "partitions in 1.35": (
        35,
        [
            published(slices=2, sharedCounters=CARD),
            published(partition("half", "40Gi"), slices=2),
            claim(request()),
        ],
        "1 device, ignored by the scheduler, as feature gate DRAPartitionableDevices is off",
    ),
    "a DeviceTaintRule": (
        37,
        [published(gpu()), MAINTENANCE, claim(request())],
        "1 device, with taint closed:NoSchedule of DeviceTaintRule maintenance, "
        "which the request does not tolerate",
    ),
    "no two of one kind": (
        36,
        [
            published(gpu(**ON_ROOT["a"]), gpu("gpu-1", **ON_ROOT["b"])),
            claim(request(count=2), **SAME_ROOT),
        ],
        "none that go together: 2 devices: 1 chosen for request gpu; 1 with another "
        "gpu.example.com/root than the claim's other devices",
    ),
    "the last request gets none": (
        36,
        [published(gpu()), claim(request("one"), request("two"))],
        "request two finds none that go with the others: 1 device, chosen for request one",
    ),
    "an incomplete pool": (
        36,
        [published(gpu(), slices=2), claim(request())],
        "an incomplete pool n1 of driver gpu.example.com: 1 of 2 ResourceSlices exist",
    ),
    "an invalid pool": (
        36,
        [published(gpu(), gpu()), claim(request())],
        "an invalid pool n1 of driver gpu.example.com: duplicate device name gpu-0",
    ),
}


@pytest.mark.parametrize("case", CASES)
def test_detail_explains_why_the_devices_of_a_node_do_not_match(case: str) -> None:
    minor, objects, expected = CASES[case]
    node = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "n1"}, "status": {}}
    capacity = {"cpu": "4", "pods": "10"}
    node["status"] = {"capacity": capacity, "allocatable": capacity}
    waiting = {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": "new", "namespace": "ml", "uid": "new"},
        "spec": {
            "containers": [{"name": "a"}],
            "resourceClaims": [{"name": "gpu", "resourceClaimName": "wanted"}],
        },
    }
    release = Release(minor)
    scheduler = KubeScheduler(release)
    raw = map(msgspec.json.encode, [node, waiting, resource("DeviceClass", "any", {}), *objects])
    cluster = ClusterView.of(snapshot_from_objects(raw, release), scheduler.accounting)
    pod = cluster.find_pod("ml/new")
    assert pod is not None

    (cause,) = scheduler.attempt(pod, cluster).traces["n1"].causes

    assert isinstance(cause, NoDevices)
    assert cause.detail() == expected
