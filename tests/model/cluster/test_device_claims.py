"""Device claims come with a pod and go with the last one."""

from kschedx.model.api.devices import ResourceClaim
from kschedx.model.cluster.scheduling.device_claims import (
    create_device_claims,
    device_claim_name,
    release_devices,
    with_claims,
)
from tests.builders import pod, snapshot
from tests.device_builders import claim_template, device_claim, wants

SPEC = {
    "resourceClaims": [
        {"name": "gpu", "resourceClaimTemplateName": "one-gpu"},
        {"name": "shared", "resourceClaimName": "shared"},
        {"name": "lost", "resourceClaimTemplateName": "no-such-template"},
    ]
}
NEW = pod("new", spec=SPEC)
SHARED = device_claim("shared", devices=[("n1", "gpu-0")], pods=["old", "older"])


def test_a_new_pod_gets_the_claims_of_its_templates() -> None:
    held = snapshot(claim_template("one-gpu", wants(count=2)), SHARED)
    named, (claim,) = with_claims(NEW, held)

    assert claim.spec == wants(count=2)
    assert [device_claim_name(named, entry) for entry in named.spec.resource_claims] == [
        claim.name,
        "shared",
        None,
    ]
    assert with_claims(named, held) == (named, ())
    assert f"default/{claim.name}" in create_device_claims([NEW], held).all(ResourceClaim)


def test_devices_are_free_once_the_last_pod_has_ended() -> None:
    held = snapshot(SHARED)
    one_left = release_devices([pod("old")], held).all(ResourceClaim)["default/shared"]
    none_left = release_devices([pod("old"), pod("older")], held).all(ResourceClaim)[
        "default/shared"
    ]

    assert [user.name for user in one_left.status.reserved_for] == ["older"]
    assert one_left.status.allocation == SHARED.status.allocation
    assert none_left.status.allocation is None
    assert release_devices([pod("another")], held) is held
