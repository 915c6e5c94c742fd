"""Defaults and admission give the same objects as a real API server.

The pairs were recorded from kube-apiserver 1.35.4 (tests/judges/live/record_admission.py): each
manifest was applied, then the stored object was read.
"""

import json
from pathlib import Path
from typing import Any

import msgspec
import pytest

from kschedx.input.files.load import apply_server_defaults
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import QuantityError, to_milli
from kschedx.model.api.release import Release
from kschedx.model.cluster.scheduling.accounting import Accounting
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.snapshot.snapshot import Snapshot
from tests.loading import read_text

RECORDED = Path(__file__).parents[3] / "fixtures" / "admission" / "kube-1.35.json"
RELEASE = Release(35)
QUANTITIES = {"requests", "limits", "overhead", "capacity", "max", "min", "default"}


def read(objects: list[dict[str, Any]]) -> Snapshot:
    """A complete snapshot of these objects, with defaults and admission."""
    return apply_server_defaults(read_text(json.dumps(objects).encode(), complete=True), RELEASE)


def cases() -> list[Any]:
    phases = json.loads(RECORDED.read_text())
    return [
        pytest.param(
            [pair["stored"] for pair in phase["cluster"]],
            pair["raw"],
            pair["stored"],
            id=f"{pair['raw']['kind']}-{pair['raw']['metadata']['name']}",
        )
        for phase in phases
        for pair in (*phase["cluster"], *phase["created"])
        if pair["raw"]["kind"] != "Job"  # whose selector and labels are made from its uid
    ]


def comparable(value: Any, *, under: str = "") -> Any:
    """Plain values without empty ones, and quantities in milli, as a server normalises them."""
    if isinstance(value, dict):
        parts = {
            key: amount(part) if under in QUANTITIES else comparable(part, under=key)
            for key, part in value.items()
        }
        return {key: part for key, part in parts.items() if part not in ({}, [], "")}
    return [comparable(part) for part in value] if isinstance(value, list | tuple) else value


def amount(quantity: Any) -> Any:
    try:
        return to_milli(quantity) if isinstance(quantity, str | int | float) else quantity
    except QuantityError:
        return quantity


def the_one(snapshot: Snapshot, like: dict[str, Any]) -> Object:
    return next(
        item
        for kind, items in snapshot.objects.items()
        for item in items.values()
        if kind.__name__ == like["kind"]
        and item.name == like["metadata"]["name"]
        and item.namespace == like["metadata"].get("namespace", "")
    )


@pytest.mark.parametrize(("cluster", "raw", "stored"), cases())
def test_a_new_object_becomes_what_an_api_server_stores(
    cluster: list[dict[str, Any]], raw: dict[str, Any], stored: dict[str, Any]
) -> None:
    from_manifest = the_one(read([*cluster, raw]), raw)
    from_server = the_one(read([*cluster, stored]), stored)

    for side in ("spec", "value", "preemption_policy", "volume_binding_mode", "reclaim_policy"):
        assert comparable(msgspec.to_builtins(getattr(from_manifest, side, None))) == comparable(
            msgspec.to_builtins(getattr(from_server, side, None))
        )
    assert from_manifest.metadata.labels == from_server.metadata.labels


@pytest.mark.parametrize(("cluster", "raw", "stored"), cases())
def test_a_stored_object_is_unchanged(
    cluster: list[dict[str, Any]], raw: dict[str, Any], stored: dict[str, Any]
) -> None:
    undefaulted = read_text(json.dumps(stored).encode())

    assert the_one(apply_server_defaults(undefaulted, RELEASE), stored) == the_one(
        undefaulted, stored
    )


@pytest.mark.parametrize(("cluster", "raw", "stored"), cases())
def test_manifest_and_stored_object_give_the_same_scheduling_inputs(
    cluster: list[dict[str, Any]], raw: dict[str, Any], stored: dict[str, Any]
) -> None:
    if raw["kind"] != "Pod":
        return
    views = [
        PodView.of(pod, Accounting.of(RELEASE))
        for pod in (the_one(read([*cluster, raw]), raw), the_one(read([stored]), stored))
        if isinstance(pod, Pod)
    ]
    first, second = views

    assert first.spec_requests == second.spec_requests
    assert first.requests == second.requests
    assert first.host_ports == second.host_ports
    assert first.priority == second.priority
    assert first.pod.spec.tolerations == second.pod.spec.tolerations
    assert first.pod.spec.affinity == second.pod.spec.affinity
    assert first.pod.spec.node_selector == second.pod.spec.node_selector
