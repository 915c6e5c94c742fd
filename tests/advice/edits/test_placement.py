"""Rules that are loosened, as values and as patches."""

from typing import Any

from kschedx.advice.edits.edit import PodEdit
from kschedx.advice.edits.host_network import LeaveHostNetwork
from kschedx.advice.edits.placement import CountOwnRevision, WidenPodAffinity
from kschedx.advice.remedies.relax_spread import SpreadIfPossible
from kschedx.model.api.json_patch import Operation, json_patch
from kschedx.model.api.pod import Pod
from tests.builders import pod

HOST, ZONE, RACK = "kubernetes.io/hostname", "topology.kubernetes.io/zone", "example.com/rack"
REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"


def patch(edit: PodEdit, before: Pod) -> tuple[Operation, ...]:
    return json_patch(before.spec, edit.apply_to_pod(before).spec)


def spread(key: str, action: str) -> dict[str, Any]:
    return {"maxSkew": 1, "topologyKey": key, "whenUnsatisfiable": action}


def term(key: str) -> dict[str, Any]:
    return {"labelSelector": {"matchLabels": {"app": "db"}}, "topologyKey": key}


def test_leave_host_network() -> None:
    """Every port goes: on the host's network each would get its hostPort back."""
    ports = [{"containerPort": 80, "hostPort": 80}, {"containerPort": 53, "protocol": "UDP"}]
    on_host = {"hostNetwork": True, "containers": [{"name": "main", "ports": ports}]}
    edit = LeaveHostNetwork()
    before = pod("p", spec=on_host)
    after = edit.apply_to_pod(before)

    assert not after.spec.host_network
    assert [port.host_port for port in after.spec.containers[0].ports] == [0, 0]
    assert {"op": "remove", "path": "/hostNetwork"} in patch(edit, before)
    assert patch(edit, after) == ()


def test_widen_pod_affinity() -> None:
    keys = (RACK, HOST)
    sides = {
        side: {REQUIRED: [term(key) for key in keys]} for side in ("podAffinity", "podAntiAffinity")
    }
    before = pod(spec={"affinity": sides})
    edit = WidenPodAffinity(HOST, ZONE, "app=db")
    affinity = edit.apply_to_pod(before).spec.affinity

    assert affinity is not None
    assert affinity.pod_affinity is not None
    assert affinity.pod_anti_affinity is not None
    assert [required.topology_key for required in affinity.pod_affinity.required] == [RACK, ZONE]
    assert [required.topology_key for required in affinity.pod_anti_affinity.required] == [
        RACK,
        HOST,
    ]
    path = f"/affinity/podAffinity/{REQUIRED}/1/topologyKey"
    assert patch(edit, before) == ({"op": "replace", "path": path, "value": ZONE},)
    assert edit.message == (
        f"widen the required affinity to pods matching app=db from {HOST} to {ZONE}"
    )


def test_nothing_to_widen() -> None:
    edit = WidenPodAffinity(HOST, ZONE, "app=db")

    assert edit.apply_to_pod(pod()) == pod()
    assert patch(edit, pod()) == ()


def test_count_own_revision() -> None:
    constraints = [spread(HOST, "ScheduleAnyway"), spread(HOST, "DoNotSchedule")]
    edit = CountOwnRevision(HOST)
    before = pod("p", spec={"topologySpreadConstraints": constraints})
    soft, hard = edit.apply_to_pod(before).spec.topology_spread_constraints

    assert (soft.match_label_keys, hard.match_label_keys) == ((), ("pod-template-hash",))
    path = "/topologySpreadConstraints/1/matchLabelKeys"
    assert patch(edit, before) == ({"op": "add", "path": path, "value": ["pod-template-hash"]},)


def test_spread_if_possible() -> None:
    constraints = [
        spread("zone", "DoNotSchedule"),
        {**spread(HOST, "DoNotSchedule"), "minDomains": 2},
    ]
    edit = SpreadIfPossible(HOST)
    before = pod("p", spec={"topologySpreadConstraints": constraints})
    other, changed = edit.apply_to_pod(before).spec.topology_spread_constraints

    assert (other.when_unsatisfiable, changed.when_unsatisfiable) == (
        "DoNotSchedule",
        "ScheduleAnyway",
    )
    assert changed.min_domains is None
    path = "/topologySpreadConstraints/1"
    assert patch(edit, before) == (
        {"op": "remove", "path": f"{path}/minDomains"},
        {"op": "replace", "path": f"{path}/whenUnsatisfiable", "value": "ScheduleAnyway"},
    )


def test_no_second_soft_constraint_over_the_same_key() -> None:
    constraints = [spread(HOST, "DoNotSchedule"), spread(HOST, "ScheduleAnyway")]
    edit = SpreadIfPossible(HOST)
    before = pod("p", spec={"topologySpreadConstraints": constraints})
    (left,) = edit.apply_to_pod(before).spec.topology_spread_constraints

    assert left.when_unsatisfiable == "ScheduleAnyway"
    assert patch(edit, before) == ({"op": "remove", "path": "/topologySpreadConstraints/0"},)


def test_count_own_revision_in_anti_affinity() -> None:
    before = pod(spec={"affinity": {"podAntiAffinity": {REQUIRED: [term(RACK), term(HOST)]}}})
    edit = CountOwnRevision(HOST, in_anti_affinity=True)

    path = f"/affinity/podAntiAffinity/{REQUIRED}/1/matchLabelKeys"
    assert patch(edit, before) == ({"op": "add", "path": path, "value": ["pod-template-hash"]},)
    assert edit.message == (
        f"set matchLabelKeys: [pod-template-hash] in the required anti-affinity by {HOST}"
    )
