"""What the API server and the kubelet reject during a simulated rollout."""

from typing import Any

import pytest

from kschedx.base.record import replace
from kschedx.changes.scenarios.rollout.change import with_requests
from kschedx.changes.scenarios.rollout.description import describe
from kschedx.model.api.pod import Pod
from kschedx.model.api.release import Release
from kschedx.model.cluster.admission.quotas import next_quota_refusals
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.replay.simulate import kubelet
from tests.builders import control_plane
from tests.replay.simulate.clusters import (
    Raw,
    cluster,
    deployment,
    node,
    pod,
    rolled,
    scheduler,
    stateful_set,
    workload,
)


def _quota(hard: Raw, **more: Any) -> Raw:
    return {
        "apiVersion": "v1",
        "kind": "ResourceQuota",
        "metadata": {"name": "q", "namespace": "default", "uid": "q"},
        "spec": {"hard": hard, **more},
    }


def test_stateful_set_waits_until_its_quota_allows_the_pod() -> None:
    snapshot = cluster(
        node("n1"), node("n2"), _quota({"requests.cpu": "6"}), stateful_set("web", "3", "n1", "n2")
    )
    bigger = with_requests(workload(snapshot, "web"), "c", {"cpu": "4"})

    assert rolled(snapshot).complete
    assert describe(rolled(snapshot, bigger)).reason == (
        "ResourceQuota q: 3 of 6 requests.cpu used, the next pod needs 4"
    )


@pytest.mark.parametrize(
    ("hard", "completes"), [({"requests.cpu": "2"}, True), ({"count/pods": "2"}, False)]
)
def test_pod_that_never_stops_counts_only_as_an_object(hard, completes) -> None:
    lost = pod("lost", "1", on="missing-node")
    lost["metadata"]["deletionTimestamp"] = "2026-03-01T08:00:00Z"
    snapshot = cluster(node("n1"), _quota(hard), lost, deployment("web", "1", "n1"))

    assert rolled(snapshot).complete is completes


@pytest.mark.parametrize(("now", "refused"), [("08:00:30", True), ("08:00:31", False)])
def test_terminating_pod_counts_until_a_grace_period_after_its_deletion_time(now, refused) -> None:
    ending = pod("ending", "1", on="n1")
    ending["metadata"]["deletionTimestamp"] = "2026-03-01T08:00:00Z"
    parts = node("n1"), _quota({"requests.cpu": "2"}), ending, deployment("web", "1", "n1")
    snapshot = replace(cluster(*parts), taken_at=f"2026-03-01T{now}Z")

    found = next_quota_refusals(workload(snapshot, "web"), (), Admission(snapshot, Release()))

    assert any(found) is refused


def test_surge_pod_counts_against_the_quota() -> None:
    workload_spec = {
        "strategy": {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}}
    }
    parts = (node("n1", "16"), deployment("web", "3", "n1", "n1", workload_spec=workload_spec))

    assert rolled(cluster(*parts, _quota({"requests.cpu": "9"}))).complete
    assert not rolled(cluster(*parts, _quota({"requests.cpu": "6"}))).complete


REFUSED: dict[str, tuple[Raw, Raw, str | None]] = {
    "it fits": (pod("new", "1", on="n1"), node("n1"), None),
    "cpu": (pod("new", "3", on="n1"), node("n1"), "OutOfcpu"),
    "node affinity": (
        pod("new", "1", on="n1", nodeSelector={"disk": "ssd"}),
        node("n1"),
        "NodeAffinity",
    ),
    "NoSchedule taints are not looked at": (
        pod("new", "1", on="n1"),
        {**node("n1"), "spec": {"taints": [{"key": "a", "effect": "NoSchedule"}]}},
        None,
    ),
    "NoExecute taints are": (
        pod("new", "1", on="n1"),
        {**node("n1"), "spec": {"taints": [{"key": "a", "effect": "NoExecute"}]}},
        "TaintToleration",
    ),
    "an extended resource that the node does not know": (
        pod(
            "new",
            "1",
            on="n1",
            containers=[{"name": "c", "resources": {"requests": {"example.com/gpu": "1"}}}],
        ),
        node("n1"),
        None,
    ),
}


def _port(address: str) -> Raw:
    port = {"containerPort": 80, "hostPort": 80, "protocol": "TCP", "hostIP": address}
    return {"containers": [{"name": "c", "ports": [port]}]}


@pytest.mark.parametrize(
    ("taken", "reason"), [("10.0.0.1", None), ("10.0.0.2", "NodePorts"), ("0.0.0.0", "NodePorts")]
)
def test_a_kubelet_compares_host_ports_by_address(taken: str, reason: str | None) -> None:
    new = pod("new", "1", on="n1", **_port("10.0.0.2"))
    snapshot = cluster(node("n1"), pod("old", "1", on="n1", **_port(taken)), new)
    initial = control_plane(scheduler()).initial_state(snapshot)

    found = kubelet.admission_failure(
        initial.store.pods["default/new"], initial.cluster.nodes["n1"]
    )

    assert (found[0] if found else None) == reason


@pytest.mark.parametrize("case", REFUSED)
def test_kubelet_admits_or_rejects_a_pod_with_the_expected_reason(case: str) -> None:
    raw, raw_node, reason = REFUSED[case]
    snapshot = cluster(raw_node, pod("there", "2", on="n1"), raw)
    initial = control_plane(scheduler()).initial_state(snapshot)

    found = kubelet.admission_failure(
        initial.store.pods["default/new"], initial.cluster.nodes["n1"]
    )

    assert (found[0] if found else None) == reason
    assert snapshot.all(Pod)


def test_a_parallel_set_replaces_nothing_while_a_quota_refuses_one_of_its_pods() -> None:
    web = stateful_set("web", "3", "n1", "n2", workload_spec={"podManagementPolicy": "Parallel"})
    del web[1]
    snapshot = cluster(node("n1"), node("n2"), _quota({"pods": "1"}), web)

    rollout = rolled(snapshot)

    assert [m.pod.key for m in rollout.events if m.code == "deleted"] == []


def test_a_kubelet_that_refuses_every_new_pod_ends_the_simulation() -> None:
    """Of two holders of a port one goes: the scheduler takes it for free, the kubelet does not."""
    workload_spec = {"strategy": {"type": "Recreate"}}
    web, other = (
        deployment("web", "1", "n1", workload_spec=workload_spec),
        pod("other", "1", on="n1"),
    )
    ports = [{"containerPort": 80, "hostPort": 80}]
    for spec in (web[0]["spec"]["template"]["spec"], web[2]["spec"], other["spec"]):
        spec["containers"][0]["ports"] = ports
    rollout = rolled(cluster(node("n1"), other, web))

    assert not rollout.world.settled
    assert len(rollout.events) < 1000
