"""Device claims of older clusters are read like those of today's."""

from __future__ import annotations

import json
from typing import Any

import pytest

from kschedx.base.errors import KschedxError
from kschedx.model.api.devices import ResourceClaim, ResourceClaimTemplate, ResourceSlice
from kschedx.model.api.meta import Object
from tests.loading import read_text

DEVICES = {"driver": "gpu.example.com", "pool": {"name": "n1"}, "nodeName": "n1"}
CAPACITY = {"memory": {"value": "40Gi"}}
MODEL = {"model": {"string": "A"}}
EXACTLY = {"deviceClassName": "gpu", "count": 2}
NAMED = {"metadata": {"name": "it", "namespace": "default"}}


def item(version: str, kind: str, spec: dict[str, Any]) -> bytes:
    raw = {"apiVersion": f"resource.k8s.io/{version}", "kind": kind, **NAMED, "spec": spec}
    return json.dumps({"kind": "List", "items": [raw]}).encode()


def slice_with(device: dict[str, Any]) -> dict[str, Any]:
    return {**DEVICES, "devices": [device]}


def claim_with(request: dict[str, Any]) -> dict[str, Any]:
    return {"devices": {"requests": [request]}}


NEW_SLICE = slice_with({"name": "gpu-0", "attributes": MODEL, "capacity": CAPACITY})
NEW_CLAIM = claim_with({"name": "gpu", "exactly": EXACTLY})
CASES: dict[str, tuple[type[Object], str, dict[str, Any], dict[str, Any]]] = {
    "a device": (
        ResourceSlice,
        "v1beta1",
        slice_with({"name": "gpu-0", "basic": {"attributes": MODEL, "capacity": CAPACITY}}),
        NEW_SLICE,
    ),
    "a capacity that is a quantity": (
        ResourceSlice,
        "v1alpha3",
        slice_with(
            {"name": "gpu-0", "basic": {"attributes": MODEL, "capacity": {"memory": "40Gi"}}}
        ),
        NEW_SLICE,
    ),
    "a request": (ResourceClaim, "v1beta1", claim_with({"name": "gpu", **EXACTLY}), NEW_CLAIM),
    "a template": (
        ResourceClaimTemplate,
        "v1beta1",
        {"spec": claim_with({"name": "gpu", **EXACTLY})},
        {"spec": NEW_CLAIM},
    ),
    "v1beta2 has today's shape": (ResourceClaim, "v1beta2", NEW_CLAIM, NEW_CLAIM),
    "alternatives": (
        ResourceClaim,
        "v1beta1",
        claim_with({"name": "gpu", "firstAvailable": [{"name": "big", **EXACTLY}]}),
        claim_with({"name": "gpu", "firstAvailable": [{"name": "big", **EXACTLY}]}),
    ),
}


@pytest.mark.parametrize(("kind", "version", "old", "new"), CASES.values(), ids=CASES.keys())
def test_old_api_version_gives_the_same_object_as_v1(
    kind: type[Object], version: str, old: dict[str, Any], new: dict[str, Any]
) -> None:
    name = kind.__name__

    read = read_text(item(version, name, old))

    assert read.objects == read_text(item("v1", name, new)).objects


def test_a_wrong_type_is_still_an_error() -> None:
    with pytest.raises(KschedxError, match="expected"):
        read_text(item("v1beta1", "ResourceSlice", {"devices": "none"}))
