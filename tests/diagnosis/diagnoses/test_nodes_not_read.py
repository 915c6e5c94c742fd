"""Without nodes, the pods in the files still show who holds a host port."""

import json
from pathlib import Path
from typing import Any

import pytest

from tests.diagnosis.cards import parts_of
from tests.diagnosis.diagnoses.storage_cases import pod as stored_pod
from tests.questions import ask

MESSAGE = "0/1 nodes are available: 1 node(s) didn't have free ports for the requested pod ports."
TERM = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["w1"]}]}
ON_W1 = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [TERM]}}


def with_port(name: str, protocol: str = "TCP", **fields: Any) -> Any:
    ports = [{"containerPort": 80, "hostPort": 80, "protocol": protocol}]
    return stored_pod(name, containers=[{"name": "main", "ports": ports}], volumes=[], **fields)


@pytest.mark.parametrize(
    ("other", "holders"),
    [
        ({"nodeName": "w1", "phase": "Running"}, ["default/lb"]),
        ({"nodeName": "w2", "phase": "Running"}, []),
        ({"nodeName": "w1", "phase": "Succeeded"}, []),
        ({"nodeName": "w1", "phase": "Running", "protocol": "UDP"}, []),
    ],
)
def test_the_port_and_its_holder_are_named(tmp_path: Path, other: Any, holders: list[str]) -> None:
    waiting = with_port("db-0", message=MESSAGE, affinity={"nodeAffinity": ON_W1})
    path = tmp_path / "pods.json"
    items = [waiting, with_port("lb", **other)]
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    question = ("why", "default/db-0", "-f", str(path))
    diagnosis = json.loads(ask(*question, "-o", "json").out)["explanations"][0]["diagnosis"]
    card = parts_of(ask(*question).out)

    assert (diagnosis["code"], diagnosis["facts"]["portHolders"]) == ("nodes-not-read", holders)
    assert "host port" in card["Nodes"]
    assert (card.lacks({"Used by": ("pod lb", "80", "w1")}) == []) == bool(holders)


@pytest.mark.parametrize(
    ("reason", "selector", "is_advised"),
    [
        ("Insufficient cpu", {"pool": "general"}, False),
        ("Insufficient cpu", {}, True),
        ("node(s) didn't match Pod's node affinity/selector", {"pool": "general"}, True),
    ],
)
def test_taints_are_no_fix_if_the_pod_has_reached_its_own_pool(
    tmp_path: Path, reason: str, selector: dict[str, str], *, is_advised: bool
) -> None:
    message = f"0/12 nodes are available: 6 {reason}, 6 node(s) had untolerated taint(s)."
    path = tmp_path / "pod.json"
    path.write_text(json.dumps(with_port("db-0", message=message, nodeSelector=selector)))
    screen = ask("why", "default/db-0", "-f", str(path)).out

    assert ("compare the nodes' taints" in screen) == is_advised
