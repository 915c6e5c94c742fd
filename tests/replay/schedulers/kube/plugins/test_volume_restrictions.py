from typing import Any

import pytest

from kschedx.model.api.pod import Pod
from kschedx.model.api.release import Release
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.causes.cause import SnapshotLacks
from kschedx.replay.engine.causes.claims import ClaimNotFound
from kschedx.replay.engine.causes.room import ClaimInUse, DiskInUse
from kschedx.replay.schedulers.kube.plugins.volume_restrictions import VolumeRestrictions
from tests.builders import cluster, node, pod, snapshot
from tests.storage_builders import Said, claim, said, using

RULE = VolumeRestrictions(Release())
ONE_POD = ("ReadWriteOncePod",)


def disk(kind: str, name: str = "p", *, on: str = "", **source: Any) -> Pod:
    return pod(name, node=on, spec={"volumes": [{"name": "v", kind: source}]})


def in_use(text: str) -> Said:
    return {"n1": (DiskInUse(text, "default/other"),)}


DISKS: dict[str, tuple[Pod, Pod, Said]] = {
    "a GCE disk written by both": (
        disk("gcePersistentDisk", pdName="d"),
        disk("gcePersistentDisk", "other", on="n1", pdName="d"),
        in_use("gcePersistentDisk d"),
    ),
    "a GCE disk read by both": (
        disk("gcePersistentDisk", pdName="d", readOnly=True),
        disk("gcePersistentDisk", "other", on="n1", pdName="d", readOnly=True),
        {},
    ),
    "an EBS volume read by both": (
        disk("awsElasticBlockStore", volumeID="d", readOnly=True),
        disk("awsElasticBlockStore", "other", on="n1", volumeID="d", readOnly=True),
        in_use("awsElasticBlockStore d"),
    ),
    "an iSCSI target of which one side reads only": (
        disk("iscsi", iqn="q", readOnly=True),
        disk("iscsi", "other", on="n1", iqn="q"),
        in_use("iscsi q"),
    ),
    "an RBD image by a common monitor": (
        disk("rbd", monitors=["a", "b"], pool="rbd", image="i"),
        disk("rbd", "other", on="n1", monitors=["b", "c"], pool="rbd", image="i"),
        in_use("rbd rbd/i"),
    ),
    "an RBD image of another pool": (
        disk("rbd", monitors=["a"], pool="rbd", image="i"),
        disk("rbd", "other", on="n1", monitors=["a"], pool="fast", image="i"),
        {},
    ),
    "an RBD image by other monitors": (
        disk("rbd", monitors=["a"], pool="rbd", image="i"),
        disk("rbd", "other", on="n1", monitors=["b"], pool="rbd", image="i"),
        {},
    ),
    "disks of different kinds": (
        disk("gcePersistentDisk", pdName="d"),
        disk("awsElasticBlockStore", "other", on="n1", volumeID="d"),
        {},
    ),
    "a disk on another node": (
        disk("gcePersistentDisk", pdName="d"),
        disk("gcePersistentDisk", "other", on="n2", pdName="d"),
        {"n2": (DiskInUse("gcePersistentDisk d", "default/other"),)},
    ),
    "no such volume": (pod(), disk("gcePersistentDisk", "other", on="n1", pdName="d"), None),
}


@pytest.mark.parametrize("case", DISKS)
def test_filter_rejects_a_node_with_a_conflicting_disk(case: str) -> None:
    target, other, expected = DISKS[case]

    assert said(RULE, cluster(node("n1"), node("n2"), other), target) == expected


CLAIMED = (ClaimInUse("default/c", ("default/user",)),)
CLAIMS: dict[str, tuple[list[Any], Said]] = {
    "a claim for one pod, in use on any node": (
        [claim("c", modes=ONE_POD), using("c", name="user", node="n2")],
        {"n1": CLAIMED, "n2": CLAIMED},
    ),
    "a claim for one pod, free": ([claim("c", modes=ONE_POD)], None),
    "a claim for one node, in use": ([claim("c"), using("c", name="user", node="n2")], None),
    "a claim of that name in another namespace": (
        [claim("c", modes=ONE_POD), using("c", name="user", node="n2", namespace="other")],
        None,
    ),
    "the user's node does not exist": (
        [claim("c", modes=ONE_POD), using("c", name="user", node="gone")],
        None,
    ),
    "no such claim": ([], (ClaimNotFound("default/c"),)),
}


@pytest.mark.parametrize("case", CLAIMS)
def test_filter_rejects_a_read_write_once_pod_claim_in_use(case: str) -> None:
    objects, expected = CLAIMS[case]

    assert said(RULE, cluster(node("n1"), node("n2"), *objects), using("c")) == expected


def test_a_disk_in_use_hides_a_claim_in_use() -> None:
    volumes = [
        {"name": "d", "gcePersistentDisk": {"pdName": "d"}},
        {"name": "c", "persistentVolumeClaim": {"claimName": "c"}},
    ]
    target = pod(spec={"volumes": volumes})
    user = pod("user", node="n1", spec={"volumes": volumes})
    view = cluster(node("n1"), node("n2"), claim("c", modes=ONE_POD), user)

    assert said(RULE, view, target) == {
        "n1": (DiskInUse("gcePersistentDisk d", "default/user"),),
        "n2": CLAIMED,
    }


def reasons_after(
    *, removed: tuple[PodView, ...] = (), added: tuple[PodView, ...] = ()
) -> list[ClaimInUse]:
    users = [using("c", name=name, node="n1") for name in ("user", "user2")]
    view = cluster(node("n1"), claim("c", modes=ONE_POD), *users)
    state = RULE.prepare(PodView.of(using("c"), view.accounting), view).state
    host = view.nodes["n1"]
    state = RULE.update_state(state, host, added, removed)
    return [reason for reason in RULE.filter(state, host) if isinstance(reason, ClaimInUse)]


def user(name: str = "user", *claims: str, namespace: str = "default") -> PodView:
    return PodView.of(
        using(*(claims or ("c",)), name=name, namespace=namespace), cluster().accounting
    )


def test_a_dry_run_counts_one_use_however_many_pods_there_are() -> None:
    assert reasons_after() == [ClaimInUse("default/c", ("default/user", "default/user2"))]
    assert reasons_after(removed=(user(),)) == []
    assert reasons_after(removed=(user("bystander", "d"),)) == [
        ClaimInUse("default/c", ("default/user", "default/user2"))
    ]


def test_a_dry_run_counts_claims_by_name_alone_as_upstream_does() -> None:
    assert reasons_after(removed=(user("stranger", namespace="other"),)) == []


def test_a_pod_put_back_uses_the_claim_again() -> None:
    assert reasons_after(removed=(user(),), added=(user(),)) == [
        ClaimInUse("default/c", ("default/user", "default/user2"))
    ]


def test_unread_claims_are_not_taken_for_missing() -> None:
    view = cluster().with_snapshot(snapshot(node(), complete=False))

    assert said(RULE, view, using("c")) == (
        SnapshotLacks.for_object("PersistentVolumeClaim", "default/c"),
    )
    assert view.snapshot.get(PersistentVolumeClaim, "default/c") is None
