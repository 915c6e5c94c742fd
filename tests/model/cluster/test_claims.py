from typing import Any

from hypothesis import given
from hypothesis import strategies as st

from kschedx.model.api.quantity import to_nano
from kschedx.model.api.storage import PersistentVolume, PersistentVolumeClaim
from kschedx.model.cluster.storage.claims import (
    VolumeMatcher,
    satisfies_volume_affinity,
    volume_node_affinity,
)
from tests.storage_builders import ZONE, Expression, claim, volume

HOSTNAME = "kubernetes.io/hostname"
PLACES: st.SearchStrategy[list[list[Expression]] | None] = st.sampled_from(
    [
        None,
        [],
        [[(ZONE, "In", ["a"])]],
        [[(ZONE, "In", ["a", "b"]), (HOSTNAME, "In", ["n1"])]],
        [[(HOSTNAME, "In", ["n1"])], [(ZONE, "In", ["b"])]],
        [[(ZONE, "NotIn", ["a"])]],
        [[(ZONE, "Exists", [])]],
    ]
)
SIZES = st.sampled_from(["1Gi", "2Gi", "2147483649", "3G", "0.5Gi"])


@st.composite
def volumes(draw: st.DrawFn) -> list[PersistentVolume]:
    """Volumes of one class; no two have the same size."""
    sizes = draw(st.lists(SIZES, max_size=5, unique=True))
    found = []
    for index, size in enumerate(sizes):
        ref: dict[str, Any] = draw(
            st.sampled_from([{}, {}, {}, {"claimRef": {"namespace": "default", "name": "c"}}])
        )
        found.append(volume(f"v{index}", size=size, places=draw(PLACES), spec=ref))
    return found


def by_definition(
    wanted: PersistentVolumeClaim,
    among: list[PersistentVolume],
    labels: dict[str, str],
    taken: set[str],
) -> str | None:
    """One pass over all volumes: a reserved one ends it, otherwise the smallest remains."""
    smallest: PersistentVolume | None = None
    for each in among:
        if each.name in taken:
            continue
        size = to_nano(each.spec.capacity["storage"])
        if size < to_nano(wanted.spec.resources.requests["storage"]):
            continue
        fits = satisfies_volume_affinity(volume_node_affinity(each), labels)
        if each.spec.claim_ref is not None:
            return each.name if fits else None
        if fits and (smallest is None or size < to_nano(smallest.spec.capacity["storage"])):
            smallest = each
    return smallest.name if smallest is not None else None


@given(
    among=volumes(),
    size=SIZES,
    zone=st.sampled_from(["a", "b", ""]),
    taken=st.sets(st.sampled_from(["v0", "v1", "v2"])),
)
def test_match_finder_chooses_the_same_volume_as_a_linear_search(
    among: list[PersistentVolume], size: str, zone: str, taken: set[str]
) -> None:
    wanted = claim("c", size=size)
    labels = {HOSTNAME: "n1", **({ZONE: zone} if zone else {})}
    match = VolumeMatcher(among, 35).matching_volumes(wanted).volume_for_node(labels, taken)

    assert (match.name if match is not None else None) == by_definition(
        wanted, among, labels, taken
    )


def test_volume_attributes_classes_are_ignored_before_1_34() -> None:
    gold = volume("v", spec={"volumeAttributesClassName": "gold"})

    assert (
        VolumeMatcher([gold], 33).matching_volumes(claim("c")).volume_for_node({}, ()) is not None
    )
    assert VolumeMatcher([gold], 34).matching_volumes(claim("c")).volume_for_node({}, ()) is None


def test_first_volume_by_name_is_chosen_among_equal_ones() -> None:
    match = (
        VolumeMatcher([volume("w"), volume("v")], 35)
        .matching_volumes(claim("c"))
        .volume_for_node({}, ())
    )

    assert match is not None
    assert match.name == "v"
