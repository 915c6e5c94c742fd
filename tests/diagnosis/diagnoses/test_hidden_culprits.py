"""The limits of the answers on leaked pods, a plugin's installer, and a node group's taint."""

import pytest

from kschedx.model.api.node import NO_NETWORK_PLUGIN
from kschedx.model.ecosystem.taints import NOT_READY
from tests.builders import node, pod
from tests.diagnosis.cards import parts_of
from tests.diagnosis.diagnoses.answers import advice, answer
from tests.diagnosis.diagnoses.reported import SELECTOR, declined, explained, made
from tests.lines import row_lines

TAINT = "1 node(s) had untolerated taint {pool: ci}"


@pytest.mark.parametrize(
    ("name", "owner", "label", "count", "words"),
    [
        ("a{}", "Job", "", 11, "of Job web"),
        ("acme-solver-{}", "", "", 11, "named acme-solver-*"),
        ("a{}", "", "ci", 11, "with the label app=ci"),
        ("acme-solver-{}", "", "", 10, ""),
        ("acme-solver-{}", "DaemonSet", "", 11, ""),
    ],
)
def test_holders_of_most_slots(name: str, owner: str, label: str, count: int, words: str) -> None:
    labels, metadata = {"app": label} if label else {}, made("09:00", owner)
    held = [pod(name.format(i), node="n1", labels=labels, metadata=metadata) for i in range(count)]
    rest = [pod(f"other{i}", node="n1") for i in range(20 - count)]
    found = answer(node(allocatable={"pods": "20"}), *held, *rest, pod())
    assert (f"{words} (11 of 20 slots)" in parts_of(found)["Used by"]) is bool(words)
    checks = [fix.action for fix in found.fixes.items if fix.action.startswith("Check whether")]
    assert checks == [f"Check whether the pods {words} are all needed"] * bool(words)


def test_own_working_replicas_are_no_leak() -> None:
    owned = made("09:00", "ReplicaSet")
    held = [
        pod(f"web-{i}", node="n1", metadata=owned, status={"phase": "Running"}) for i in range(10)
    ]
    found = answer(node(allocatable={"pods": "10"}), *held, pod(metadata=owned))
    assert "10 of 10 slots" in parts_of(found)["Used by"]
    assert "all needed" not in " ".join(advice(found))


@pytest.mark.parametrize(("host", "plugin"), [(True, False), (False, False), (True, True)])
def test_installer_uses_the_host_network(host: bool, plugin: bool) -> None:
    ready = {"type": "Ready", "status": "False", "message": NO_NETWORK_PLUGIN}
    new = node(taints=[{"key": NOT_READY, "effect": "NoSchedule"}], status={"conditions": [ready]})
    owned = made("09:00", "DaemonSet", "calico-node")
    agents = [pod("calico-node-x", node="n1", metadata=owned)] if plugin else []
    found = answer(new, *agents, pod(spec={"hostNetwork": host}))
    assert ("add-toleration" in found.fixes.items[0].codes) is (host and not plugin)
    assert ("hostNetwork" in " ".join(row_lines(found.diagnosis))) is host


@pytest.mark.parametrize(
    ("message", "words"),
    [
        (TAINT, "because of the taint pool=ci"),
        ("1 node(s) had untolerated taint {gpu: }", "because of the taint gpu"),
        ("1 node(s) had untolerated taint(s)", "because of a taint"),
        (f"{TAINT}, {SELECTOR}", ""),
        (f"{TAINT}, 1 max node group size reached", ""),
    ],
)
def test_taint_is_the_only_reason_to_decline(message: str, words: str) -> None:
    found = explained(*declined(message))
    reason = found.diagnosis.reason
    assert reason.endswith(words) if words else "taint" not in reason
    assert advice(found)[0].startswith("Add a toleration") is bool(words)
