"""A volume that only one node can use at a time stops rollouts that start on another node."""

from typing import Any

import pytest

from kschedx.answers.rollouts.upgrade import simulate_upgrade
from kschedx.answers.rollouts.upgrade_list import simulate_all
from kschedx.changes.scenarios.rollout.description import describe
from kschedx.changes.verdicts.risk import ChangeOutcome
from kschedx.model.cluster.workloads.revisions import with_restart
from kschedx.model.snapshot.snapshot import Snapshot
from tests.replay.simulate.clusters import (
    Raw,
    choice,
    cluster,
    deployment,
    node,
    options,
    rolled,
    stateful_set,
    workload,
)

DRIVER = "disk.csi.example.com"
CSI = {"csi": {"driver": DRIVER, "volumeHandle": "1"}}
USES: dict[str, Any] = {
    "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
}
SURGE = {"strategy": {"rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}}}
ONE_LESS = {"strategy": {"rollingUpdate": {"maxSurge": 0, "maxUnavailable": 1}}}
RECREATE = {"strategy": {"type": "Recreate"}}


def _disk(source: Raw | None = None, *modes: str) -> list[Raw]:
    """The claim "data" and its volume."""
    access = {"accessModes": list(modes or ("ReadWriteOnce",)), "storageClassName": ""}
    reference = {"namespace": "default", "name": "data", "uid": "data"}
    volume = {**access, "claimRef": reference, **(source or CSI)}
    bound = {"pv.kubernetes.io/bind-completed": "yes"}
    claim = {"name": "data", "namespace": "default", "uid": "data", "annotations": bound}
    return [
        {
            "apiVersion": "v1",
            "kind": "PersistentVolume",
            "metadata": {"name": "pv"},
            "spec": volume,
        },
        {
            "apiVersion": "v1",
            "kind": "PersistentVolumeClaim",
            "metadata": claim,
            "spec": {**access, "volumeName": "pv"},
            "status": {"phase": "Bound"},
        },
    ]


def _driver(name: str, *, attach: bool) -> Raw:
    return {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "CSIDriver",
        "metadata": {"name": name},
        "spec": {"attachRequired": attach},
    }


OTHER = _driver("other", attach=True)
NODES = (node("n1", "2"), node("n2", "8"))
"""A second pod of 2 cpu only fits n2."""


def _web(workload_spec: Raw, *nodes: str, **more: Any) -> list[Raw]:
    return deployment("web", "2", *(nodes or ("n1",)), workload_spec=workload_spec, **USES, **more)


STOPS = {"a csi volume": CSI, "an old in-tree volume": {"awsElasticBlockStore": {"volumeID": "1"}}}


@pytest.mark.parametrize("case", STOPS)
def test_a_pod_on_another_node_waits_for_the_volume(case: str) -> None:
    run = describe(rolled(cluster(*NODES, OTHER, _disk(STOPS[case]), _web(SURGE))))

    assert run.outcome is ChangeOutcome.STUCK
    new = next(key for key in run.stuck).removeprefix("default/")
    assert run.reason == (
        f"{new} cannot start on n2: the volume of claim data is attached to n1, "
        "where web-old-0 uses it, and only one node can use it at a time (Multi-Attach error)"
    )


COMPLETES: dict[str, tuple[Any, ...]] = {
    "the old pod goes first": (*NODES, _disk(), _web(ONE_LESS)),
    "all old pods go first": (*NODES, _disk(), _web(RECREATE)),
    "there is room on the same node": (node("n1"), node("n2", "1"), _disk(), _web(SURGE)),
    "several nodes may use it": (*NODES, _disk(CSI, "ReadWriteMany"), _web(SURGE)),
    "its driver only mounts": (*NODES, _driver(DRIVER, attach=False), _disk(), _web(SURGE)),
    "it is not attached at all": (*NODES, _disk({"nfs": {"path": "/"}}), _web(SURGE)),
    "a pod of a set goes first": (*NODES, _disk(), stateful_set("web", "2", "n1", **USES)),
}


@pytest.mark.parametrize("case", COMPLETES)
def test_rollout_completes_if_no_volume_attachment_conflicts(case: str) -> None:
    assert rolled(cluster(OTHER, *COMPLETES[case])).complete


def test_an_unknown_driver_is_not_checked() -> None:
    snapshot = cluster(*NODES, _disk(), _web(SURGE)).with_unreadable("CSIDriver")

    run = describe(rolled(snapshot))

    assert run.outcome is ChangeOutcome.NOT_CHECKED
    assert f"it is not known whether {DRIVER} allows two nodes" in run.reason


@pytest.mark.parametrize(
    ("provisioner", "outcome"),
    [
        ("other", ChangeOutcome.STUCK),
        ("kubernetes.io/aws-ebs", ChangeOutcome.STUCK),
        ("example.com/unheard-of", ChangeOutcome.NOT_CHECKED),
    ],
)
def test_pods_on_two_nodes_do_not_share_a_new_volume(
    provisioner: str, outcome: ChangeOutcome
) -> None:
    named = {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "a"}}
    named |= {"provisioner": provisioner, "volumeBindingMode": "WaitForFirstConsumer"}
    claim = {**_disk()[1], "metadata": {"name": "data", "namespace": "default"}, "status": {}}
    claim["spec"] = {"accessModes": ["ReadWriteOnce"], "storageClassName": "a"}
    nodes = (node("n1", "2"), node("n2", "2"))

    run = describe(rolled(cluster(*nodes, OTHER, named, claim, _web(RECREATE, "n1", "n2"))))

    assert run.outcome is outcome
    assert "the volume of claim data is attached to n" in run.reason


def _fixes(snapshot: Snapshot) -> list[str]:
    report = simulate_upgrade(
        snapshot, [with_restart(workload(snapshot, "web"))], choice(), options()
    )
    return [edit.code for fix in report.fixes for edit in fix.edits]


def test_fix_sets_a_strategy_that_deletes_the_old_pod_first() -> None:
    assert _fixes(cluster(*NODES, OTHER, _disk(), _web(SURGE)))[0] == "set-strategy"


def test_fix_keeps_pods_that_share_a_volume_on_one_node() -> None:
    nodes = node("n1", "6"), node("n2", "8"), node("n3", "8")

    assert _fixes(cluster(*nodes, OTHER, _disk(), _web(SURGE, "n1", "n1")))[0] == "keep-on-one-node"


def test_rollout_with_a_single_node_volume_is_always_simulated() -> None:
    report = simulate_all(cluster(*NODES, OTHER, _disk(), _web(SURGE)), choice(), options())

    assert [rollout.outcome for rollout in report.rollouts] == [ChangeOutcome.STUCK]
