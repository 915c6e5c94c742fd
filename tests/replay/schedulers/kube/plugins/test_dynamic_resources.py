"""The recorded cases of device claims judge the rule; here is what they do not show."""

from typing import Any, Final

import msgspec
import pytest

from kschedx.model.api.devices import DeviceClass, ResourceClaim, ResourceSlice
from kschedx.model.api.release import Release
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.replay.engine.causes.cause import NotModelled, SnapshotLacks
from kschedx.replay.engine.causes.devices import SearchTooLong
from kschedx.replay.schedulers.kube.devices import search as device_search
from kschedx.replay.schedulers.kube.devices.pod_devices import PodDevices
from kschedx.replay.schedulers.kube.plugins.dynamic_resources import DynamicResources
from tests.builders import cluster, node, pod, pod_view, rejections, scores, snapshot

GPU: Final = "nvidia.com/gpu"
DRIVER: Final = "gpu.example.com"
ASKING: Final = pod(spec={"resourceClaims": [{"name": "gpus", "resourceClaimName": "gpus"}]})
CLASS: Final = msgspec.convert({"metadata": {"name": "gpu"}}, DeviceClass)


def rule(minor: int, **gates: bool) -> DynamicResources:
    return DynamicResources.from_args({}, Release(minor, None, gates))


def gpus(*numa: int) -> ResourceSlice:
    devices = [
        {"name": f"gpu-{i}", "attributes": {"index": {"int": i}, "numa": {"int": each}}}
        for i, each in enumerate(numa)
    ]
    pool = {"name": "n1", "generation": 1, "resourceSliceCount": 1}
    spec = {"driver": DRIVER, "nodeName": "n1", "pool": pool, "devices": devices}
    return msgspec.convert({"metadata": {"name": "n1"}, "spec": spec}, ResourceSlice)


def near(count: int, *more: dict[str, Any]) -> ResourceClaim:
    """A claim for GPUs of one NUMA node."""
    one = {"deviceClassName": "gpu", "allocationMode": "ExactCount", "count": count}
    requests = [{"name": "gpus", "exactly": one}, *more]
    constraints = [{"matchAttribute": f"{DRIVER}/numa", "requests": ["gpus"]}]
    devices = {"requests": requests, "constraints": constraints}
    metadata = {"name": "gpus", "namespace": "default"}
    return msgspec.convert({"metadata": metadata, "spec": {"devices": devices}}, ResourceClaim)


def test_older_schedulers_do_not_look_at_claims() -> None:
    assert rejections(rule(33), ASKING, cluster(node("n1"))) == {}


def test_unread_devices_are_named() -> None:
    view = ClusterView.of(snapshot(node("n1"), near(1), complete=False))

    lacks = SnapshotLacks("ResourceSlice", "the devices of the nodes")
    assert rejections(rule(35), ASKING, view) == {"n1": (lacks,)}


@pytest.mark.parametrize(
    ("minor", "gate"),
    [(38, "DRAPreemption"), (37, "DRAListTypeAttributes"), (38, "DRANodeAllocatableResources")],
)
def test_gate_that_is_not_replayed_leaves_only_pods_with_devices_unchecked(
    minor: int, gate: str
) -> None:
    view, gated = cluster(node("n1"), CLASS, gpus(0), near(1)), rule(minor, **{gate: True})

    assert rejections(gated, ASKING, view) == {"n1": (NotModelled(f"the feature gate {gate}"),)}
    assert rejections(gated, pod(), view) == {}
    assert rejections(rule(minor), ASKING, view) == {"n1": ()}


def test_extended_resource_is_skipped_if_device_classes_were_not_read() -> None:
    view = ClusterView.of(snapshot(node("none"), complete=False))

    assert rejections(rule(36), pod(requests={GPU: "1"}), view) == {}


def test_pods_without_devices_are_not_scored() -> None:
    assert scores(rule(35), pod(), cluster(node("n1"), CLASS, gpus(0))) == {}


def test_repetitive_device_search_ends_at_once_with_the_timeout_cause() -> None:
    view = cluster(node("n1"), CLASS, gpus(*range(3), *[9] * 27), near(28))

    (cause,) = rejections(rule(35), ASKING, view)["n1"]

    assert isinstance(cause, SearchTooLong)
    assert cause.limit_seconds == 10


@pytest.mark.parametrize("minor", [35, 37])
@pytest.mark.parametrize("numa", [(0, 0, 1, 1, 2), (0, 1, 0, 1, 0, 1), (0, 0, 0, 1, 1, 1, 2)])
def test_device_search_counts_the_steps_that_it_skips(
    monkeypatch: pytest.MonkeyPatch, minor: int, numa: tuple[int, ...]
) -> None:
    last = {"deviceClassName": "gpu", "allocationMode": "ExactCount", "count": len(numa) - 1}
    view = cluster(node("n1"), CLASS, gpus(*numa), near(2, {"name": "last", "exactly": last}))
    state = rule(minor).prepare(pod_view(spec=msgspec.to_builtins(ASKING)["spec"]), view).state
    assert isinstance(state, PodDevices)

    ends = []
    for least in (1, 10**9):
        monkeypatch.setattr(device_search, "_MIN_STEPS_TO_CACHE", least)
        search = state.new_search(state.unallocated_claims, view.nodes["n1"], 10**9)
        ends.append((search.run(), search.steps))

    assert [found for found, _ in ends] == [False, False]
    # Since 1.36 devices are tried in one order only, and what is left of them is not the same.
    assert ends[0] == ends[1] or minor == 37
