"""Which claims of a StatefulSet go with its pods, rule by rule."""

from __future__ import annotations

from collections.abc import Sequence

import msgspec
import pytest

from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.cluster.workloads.revisions import with_restart
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.simulate.rollout import SimulatedRollout
from tests.replay.simulate.clusters import Raw, cluster, node, pod, rolled, stateful_set, workload

CLASS = {
    "apiVersion": "storage.k8s.io/v1",
    "kind": "StorageClass",
    "metadata": {"name": "disk", "uid": "disk"},
    "provisioner": "example.com/disk",
    "volumeBindingMode": "WaitForFirstConsumer",
}
SET_OWNS = {
    "apiVersion": "apps/v1",
    "kind": "StatefulSet",
    "name": "web",
    "uid": "web",
    "controller": True,
}
ANOTHER_OWNS = {
    "apiVersion": "example.com/v1",
    "kind": "Backup",
    "name": "b",
    "uid": "b",
    "controller": True,
}


def claim(name: str, *owners: Raw) -> list[Raw]:
    """A bound claim and its volume."""
    return [
        {
            "apiVersion": "v1",
            "kind": "PersistentVolumeClaim",
            "metadata": {
                "name": name,
                "namespace": "default",
                "uid": name,
                "ownerReferences": list(owners),
                "annotations": {"pv.kubernetes.io/bind-completed": "yes"},
            },
            "spec": {"storageClassName": "disk", "volumeName": f"pv-{name}"},
            "status": {"phase": "Bound"},
        },
        {
            "apiVersion": "v1",
            "kind": "PersistentVolume",
            "metadata": {"name": f"pv-{name}", "uid": f"pv-{name}"},
            "spec": {
                "storageClassName": "disk",
                "claimRef": {
                    "kind": "PersistentVolumeClaim",
                    "namespace": "default",
                    "name": name,
                    "uid": name,
                },
            },
            "status": {"phase": "Bound"},
        },
    ]


def three(
    policy: Raw | None,
    *owners: Raw,
    workload_spec: Raw | None = None,
    cpu: str = "8",
    last_on: str = "n0",
    unready: Sequence[str] = (),
    more: Sequence[Raw] = (),
) -> Snapshot:
    """A set of three pods with a claim each."""
    fields: Raw = {
        "volumeClaimTemplates": [
            {"metadata": {"name": "data"}, "spec": {"storageClassName": "disk"}}
        ],
        **({"persistentVolumeClaimRetentionPolicy": policy} if policy else {}),
        **(workload_spec or {}),
    }
    item, *pods = stateful_set("web", "1", "n0", "n0", last_on, workload_spec=fields)
    for index, each in enumerate(pods):
        volume = {"name": "data", "persistentVolumeClaim": {"claimName": f"data-web-{index}"}}
        each["spec"]["volumes"] = [volume]
        if each["metadata"]["name"] in unready:
            each["status"]["conditions"] = [{"type": "Ready", "status": "False"}]
    claims = [part for index in range(3) for part in claim(f"data-web-{index}", *owners)]
    return cluster(node("n0", cpu), CLASS, item, *pods, *claims, *more)


def tainted(name: str, taint: Raw) -> Raw:
    return {**node(name), "spec": {"taints": [taint]}}


def of_size(snapshot: Snapshot, replicas: int) -> StatefulSet:
    item = workload(snapshot, "web")
    assert isinstance(item, StatefulSet)
    return msgspec.structs.replace(item, spec=msgspec.structs.replace(item.spec, replicas=replicas))


def left(rollout: SimulatedRollout) -> list[str]:
    """The numbers of the claims that are there."""
    return [
        item.name.removeprefix("data-web-")
        for item in rollout.world.snapshot.all(PersistentVolumeClaim).values()
    ]


DELETED = {"whenDeleted": "Delete", "whenScaled": "Delete"}
SCALED = {"whenDeleted": "Retain", "whenScaled": "Delete"}
KEPT = {"whenDeleted": "Delete", "whenScaled": "Retain"}
PARALLEL = {"podManagementPolicy": "Parallel"}
AFTER_SCALING_TO_1: dict[str, tuple[Snapshot, list[str]]] = {
    "no policy": (three(None), ["0", "1", "2"]),
    "Retain when scaled": (three(KEPT, SET_OWNS), ["0", "1", "2"]),
    "Delete when scaled": (three(SCALED), ["0"]),
    "Delete in both cases: the pod owns it instead of the set": (three(DELETED, SET_OWNS), ["0"]),
    "a parallel set": (three(SCALED, workload_spec=PARALLEL), ["0"]),
    "another controller's claim": (three(SCALED, ANOTHER_OWNS), ["0", "1", "2"]),
}


@pytest.mark.parametrize(
    ("snapshot", "expected"), AFTER_SCALING_TO_1.values(), ids=AFTER_SCALING_TO_1
)
def test_scale_down_deletes_claims_by_the_retention_policy(
    snapshot: Snapshot, expected: list[str]
) -> None:
    rollout = rolled(snapshot, of_size(snapshot, 1))

    assert left(rollout) == expected
    assert (rollout.complete, rollout.world.not_checked) == (True, {})


def test_a_rollout_keeps_claims() -> None:
    snapshot = three(DELETED, SET_OWNS)
    rollout = rolled(snapshot, with_restart(workload(snapshot, "web")))

    assert (rollout.complete, left(rollout)) == (True, ["0", "1", "2"])


def test_pod_gets_a_new_claim_and_volume_after_scaling_up_again() -> None:
    snapshot = three(SCALED)
    rollout = rolled(snapshot, of_size(snapshot, 2), of_size(snapshot, 3))
    claims = rollout.world.snapshot.all(PersistentVolumeClaim)

    assert left(rollout) == ["0", "1", "2"]
    assert claims["default/data-web-1"].spec.volume_name == "pv-data-web-1"
    assert claims["default/data-web-2"].spec.volume_name == "provisioned-default-data-web-2"


def test_ordered_set_that_waits_for_a_pod_deletes_no_claim() -> None:
    """web-2 is evicted by someone else while the set waits for web-0: its claim stays."""
    hungry = pod("hungry", "1", priority=10)
    snapshot = three(SCALED, cpu="3", unready=["web-0"], more=[hungry])
    rollout = rolled(snapshot, of_size(snapshot, 1))

    assert sorted(rollout.world.store.pods) == ["default/hungry", "default/web-0", "default/web-1"]
    assert left(rollout) == ["0", "1", "2"]


@pytest.mark.parametrize(("workload_spec", "owners"), [(PARALLEL, []), ({}, ["web-2"])])
def test_scale_up_while_a_pod_terminates_keeps_its_claim_only_in_a_parallel_set(
    workload_spec: Raw, owners: list[str]
) -> None:
    """Only a parallel set looks at a pod that is being deleted, and takes its claim back."""
    unreachable = {"key": "node.kubernetes.io/unreachable", "effect": "NoExecute"}
    snapshot = three(
        SCALED, workload_spec=workload_spec, last_on="n1", more=[tainted("n1", unreachable)]
    )
    rollout = rolled(snapshot, of_size(snapshot, 2), of_size(snapshot, 3))
    found = rollout.world.snapshot.all(PersistentVolumeClaim)["default/data-web-2"]

    assert [owner.name for owner in found.metadata.owner_references] == owners


def test_deletion_of_a_claim_that_another_pod_uses_is_not_checked() -> None:
    volume = {"name": "data", "persistentVolumeClaim": {"claimName": "data-web-2"}}
    reader = pod("reader", "1", on="n0", volumes=[volume])
    snapshot = three(SCALED, more=[reader])
    rollout = rolled(snapshot, of_size(snapshot, 1))

    assert left(rollout) == ["0", "2"]
    assert rollout.world.not_checked == {
        "default/reader": "claim data-web-2 is deleted while the pod uses it"
    }
