"""Which workload a pod belongs to."""

import pytest

from kschedx.model.api.meta import Object, ObjectMeta, OwnerReference
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.job import Job
from kschedx.model.api.workloads.replicaset import ReplicaSet
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.api.workloads.workload import TEMPLATE_HASH_LABEL
from kschedx.model.cluster.workloads.ownership import owner_of, template_owner, top_controller_of
from tests.builders import pod, snapshot


def below(kind: str, name: str) -> ObjectMeta:
    """Metadata of "web-5d9f", which has this controller."""
    owner = OwnerReference(kind, name, controller=True)
    return ObjectMeta(name="web-5d9f", namespace="default", owner_references=(owner,))


@pytest.mark.parametrize(
    ("kind", "labels", "others", "source"),
    [
        ("ReplicaSet", {}, [ReplicaSet(metadata=below("Rollout", "web"))], "Rollout web"),
        ("ReplicaSet", {TEMPLATE_HASH_LABEL: "5d9f"}, [], "Deployment web"),
        ("ReplicaSet", {}, [], "ReplicaSet web-5d9f"),
        ("Job", {}, [Job(metadata=below("CronJob", "nightly"))], "CronJob nightly"),
        ("StatefulSet", {}, [StatefulSet(metadata=below("Prometheus", "k8s"))], "Prometheus k8s"),
        ("ReplicaSet", {}, [ReplicaSet(metadata=below("ReplicaSet", "a"))], "ReplicaSet a"),
    ],
)
def test_pod_belongs_to_its_topmost_controller(
    kind: str, labels: dict[str, str], others: list[Object], source: str
) -> None:
    owner = {"kind": kind, "name": "web-5d9f", "controller": True}
    found = top_controller_of(
        pod("p", labels=labels, metadata={"ownerReferences": [owner]}), snapshot(*others)
    )

    assert found is not None
    assert f"{found.kind} {found.name}" == source


def owned(api_version: str) -> Pod:
    owner = {"apiVersion": api_version, "kind": "StatefulSet", "name": "web", "controller": True}
    return pod("web-0", metadata={"ownerReferences": [owner]})


def test_a_kind_of_another_group_is_not_taken_for_the_built_in_one() -> None:
    item = StatefulSet(metadata=ObjectMeta(name="web", namespace="default"))
    other = owned("apps.kruise.io/v1beta1")

    assert template_owner(owned("apps/v1"), snapshot(item)) == item
    assert template_owner(other, snapshot(item)) is None
    assert str(owner_of(other.metadata)) == "StatefulSet.apps.kruise.io default/web"
