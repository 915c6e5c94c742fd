"""StatefulSet pods whose volumes keep them where another pod has to go."""

from typing import Any

import msgspec

from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.release import Release
from kschedx.model.api.workloads.statefulset import StatefulSet
from tests.builders import node, pod, snapshot
from tests.builders import replay as replay_of
from tests.storage_builders import ZONE, claim, storage_class, uses, volume

OWNER = {"kind": "StatefulSet", "name": "web", "uid": "web", "controller": True}
SPREAD = [
    {
        "maxSkew": 1,
        "topologyKey": ZONE,
        "whenUnsatisfiable": "DoNotSchedule",
        "labelSelector": {"matchLabels": {"app": "web"}},
    }
]
NODES = tuple(node(f"in-{zone}", labels={ZONE: zone}) for zone in "yz")


def member(ordinal: int, zone: str, *, running: bool = True, **reclaim: Any) -> tuple[Object, ...]:
    """A pod of the set with its claim and its volume, which is in one zone."""
    name = f"web-{ordinal}"
    made = pod(
        name,
        labels={"app": "web"},
        node=f"in-{zone}" if running else "",
        metadata={"ownerReferences": [OWNER]},
        spec={
            "topologySpreadConstraints": SPREAD,
            "volumes": [{**each, "name": "data"} for each in uses(f"data-{name}")],
        },
    )
    bound = claim(f"data-{name}", bound=f"pv-{ordinal}")
    reference = {"namespace": "default", "name": f"data-{name}", "uid": bound.metadata.uid}
    place = [(ZONE, "In", [zone])]
    pv = volume(f"pv-{ordinal}", places=[place], spec={"claimRef": reference, **reclaim})
    return made, bound, pv


def web(management: str) -> StatefulSet:
    raw = {
        "metadata": {"name": "web", "namespace": "default", "uid": "web"},
        "spec": {"podManagementPolicy": management},
    }
    return msgspec.convert(raw, StatefulSet)


def moves(*objects: Object) -> list[str]:
    """What would work for web-0 by moving pods, and the harm that it does."""
    replay = replay_of(snapshot(*objects), Release(35))
    asked = replay.snapshot.get(Pod, "default/web-0")
    assert asked is not None
    fixes = replay.explain(asked, with_fixes=True, all_fixes=True).fixes
    assert fixes is not None
    codes = ("move-pods-without-claims", "move-pods", "delete-pods")
    assert [fix for fix in fixes.items if fix.edits[0].code in codes] == []
    return [f"{f.message}: {f.reason_to_avoid}" for f in fixes.avoid if f.edits[0].code in codes]


def crowd(**reclaim: Any) -> tuple[Object, ...]:
    """Two younger pods in the zone of web-0, one in the other."""
    zones = {1: "y", 2: "y", 3: "z"}
    members = [part for i, zone in zones.items() for part in member(i, zone, **reclaim)]
    return (*NODES, storage_class(), *members, *member(0, "y", running=False))


def test_an_empty_volume_is_no_fix() -> None:
    assert moves(web("OrderedReady"), *crowd()) == [
        "move default/web-1 by deleting it with claim default/data-web-1: "
        "default/web-1 would start with an empty volume"
    ]


def test_data_that_would_be_lost_is_named() -> None:
    (found,) = moves(web("OrderedReady"), *crowd(persistentVolumeReclaimPolicy="Delete"))

    assert found.endswith("and the data of default/data-web-1 would be lost")


def test_a_class_that_does_not_wait_leaves_the_new_pod_without_a_place() -> None:
    assert moves(web("OrderedReady"), *crowd(), storage_class(waits=False)) == []


def test_a_claim_that_the_set_does_not_make_is_left_alone() -> None:
    """Its name is not made of the volume's and the pod's."""
    shared = pod(spec={"volumes": uses("shared")}).spec.volumes
    objects = [
        item.with_spec(volumes=shared) if isinstance(item, Pod) and item.spec.node_name else item
        for item in crowd()
    ]
    kept = volume("pv-9", places=[[(ZONE, "In", ["y"])]])

    assert moves(web("OrderedReady"), *objects, claim("shared", bound="pv-9"), kept) == []
