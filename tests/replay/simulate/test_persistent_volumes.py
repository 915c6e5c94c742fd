"""What the volume controllers do with claims during a simulated rollout."""

from __future__ import annotations

from typing import Any

import pytest

from kschedx.model.api.meta import Object
from kschedx.model.api.storage import PersistentVolume, PersistentVolumeClaim
from kschedx.model.cluster.clock import Timing
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.simulate.scheduling import bind_claims
from kschedx.replay.simulate.world import World
from tests import builders
from tests.builders import control_plane, snapshot
from tests.replay.simulate.clusters import (
    Raw,
    cluster,
    deployment,
    node,
    rolled,
    scheduler,
    stateful_set,
)
from tests.storage_builders import ZONE, claim, storage_class, volume


def world_of(*objects: Object) -> World:
    return World(control_plane(scheduler()), snapshot(*objects), Timing())


def volume_of(world: World, name: str = "c") -> str:
    return world.snapshot.all(PersistentVolumeClaim)[f"default/{name}"].spec.volume_name


PROVISIONED = "provisioned-default-c"
NEW_CLAIMS: dict[str, tuple[tuple[Object, ...], dict[str, Any], str]] = {
    "a class that waits for a pod": ((storage_class("disk"), volume("v", "disk")), {}, ""),
    "a class that binds at once": ((storage_class("disk", waits=False),), {}, PROVISIONED),
    "an existing volume comes first": (
        (storage_class("disk", waits=False), volume("v", "disk")),
        {},
        "v",
    ),
    "the smallest that is large enough": (
        (
            volume("a", "disk", size="3Gi"),
            volume("b", "disk", size="2Gi"),
            volume("c", "disk", size="1Gi"),
        ),
        {"size": "2Gi"},
        "b",
    ),
    "a volume of another class": ((volume("v", "other"),), {}, ""),
    "a volume that is in use": ((volume("v", "disk", phase="Bound"),), {}, ""),
    "a volume with other access modes": ((volume("v", "disk", modes=["ReadOnlyMany"]),), {}, ""),
    "a class without a provisioner": (
        (storage_class("disk", "kubernetes.io/no-provisioner", waits=False),),
        {},
        "",
    ),
    "a selector that no volume matches": (
        (storage_class("disk", waits=False), volume("v", "disk")),
        {"spec": {"selector": {"matchLabels": {"tier": "gold"}}}},
        "",
    ),
    "a selector that a volume matches": (
        (volume("v", "disk", labels={"tier": "gold"}),),
        {"spec": {"selector": {"matchLabels": {"tier": "gold"}}}},
        "v",
    ),
    "no class at all": ((volume("v", ""),), {"storage_class": ""}, "v"),
}


@pytest.mark.parametrize("case", NEW_CLAIMS)
def test_a_new_claim_gets_a_volume_at_once(case: str) -> None:
    objects, fields, expected = NEW_CLAIMS[case]
    world = world_of(*objects)

    world.create_claims([claim("c", **{"storage_class": "disk", **fields})])

    assert volume_of(world) == expected


def test_two_new_claims_get_different_volumes() -> None:
    world = world_of(volume("v", "disk"), volume("w", "disk"))

    world.create_claims([claim("c", "disk"), claim("d", "disk")])

    assert [volume_of(world, name) for name in ("c", "d")] == ["v", "w"]


def using(world: World, *claims: str) -> PodView:
    volumes = [{"name": c, "persistentVolumeClaim": {"claimName": c}} for c in claims]
    return world.cluster.view(builders.pod(spec={"volumes": volumes}))


def test_a_pod_gets_volumes_that_its_node_can_use() -> None:
    world = world_of(
        builders.node("n1", labels={ZONE: "a"}),
        volume("far", size="10Gi", places=[[(ZONE, "In", ["b"])]]),
        volume("near", size="20Gi", places=[[(ZONE, "In", ["a"])]]),
        claim("c"),
        claim("d"),
    )

    bind_claims(world, using(world, "c", "d"), "n1")

    assert [volume_of(world, name) for name in ("c", "d")] == ["near", "provisioned-default-d"]
    provisioned = world.snapshot.all(PersistentVolume)["provisioned-default-d"]
    affinity = provisioned.spec.node_affinity
    assert affinity is not None
    assert affinity.required is not None
    assert [
        (e.key, e.values)
        for term in affinity.required.node_selector_terms
        for e in term.match_expressions
    ] == [(ZONE, ("a",))]


DISK: Raw = {
    "apiVersion": "storage.k8s.io/v1",
    "kind": "StorageClass",
    "metadata": {"name": "disk", "uid": "disk"},
    "provisioner": "example.com/disk",
    "volumeBindingMode": "WaitForFirstConsumer",
}


@pytest.mark.parametrize("kind", [deployment, stateful_set])
def test_new_pods_get_claims_for_their_ephemeral_volumes(kind: Any) -> None:
    """A StatefulSet's new pod has the old one's name, but must not use its claim."""
    request = {"storageClassName": "disk", "resources": {"requests": {"storage": "1Gi"}}}
    scratch = {"name": "scratch", "ephemeral": {"volumeClaimTemplate": {"spec": request}}}
    web = kind("web", "1", "n1", "n2", volumes=[scratch])
    old_claims: list[Raw] = [
        {
            "apiVersion": "v1",
            "kind": "PersistentVolumeClaim",
            "metadata": {
                "name": f"{item['metadata']['name']}-scratch",
                "namespace": "default",
                "uid": f"old-{item['metadata']['name']}",
                "ownerReferences": [
                    {
                        "kind": "Pod",
                        "name": item["metadata"]["name"],
                        "uid": item["metadata"]["uid"],
                        "controller": True,
                    }
                ],
            },
            "spec": request,
        }
        for item in web
        if item["kind"] == "Pod"
    ]

    rollout = rolled(cluster(node("n1"), node("n2"), DISK, web, old_claims))

    assert rollout.complete
    assert len(rollout.world.snapshot.all(PersistentVolumeClaim)) == 2
