"""Claims that get a class, or are there at all."""

import pytest

from kschedx.advice.edits.claims import ProvideClaim, RecreateClaim
from kschedx.advice.kubectl.recreation import recreate_claim_command
from kschedx.model.api.storage import PersistentVolume, PersistentVolumeClaim, StorageClass
from kschedx.model.cluster.storage.claims import storage_class_name
from kschedx.model.cluster.wording.references import ObjectIdentity
from tests.builders import cluster, pod
from tests.storage_builders import claim, storage_class, volume

SET = ({"op": "add", "path": "/spec/storageClassName", "value": "fast"},)
KUBECTL = """kubectl patch pvc data -n prod -p '{"spec":{"storageClassName":"fast"}}'"""

CLAIM = ObjectIdentity("PersistentVolumeClaim", "prod", "data")

CLAIM_JSON = (
    '{"apiVersion":"v1","kind":"PersistentVolumeClaim",'
    '"metadata":{"name":"data","namespace":"prod"},"spec":{"storageClassName":"fast",'
    '"accessModes":["ReadWriteOnce"],"resources":{"requests":{"storage":"SIZE"}}}}'
)
CREATE = f"printf %s '{CLAIM_JSON}' | kubectl create -f -"
EDITS: dict[str, tuple[str | None, str, tuple[object, ...]]] = {
    "there is none": (None, "create claim prod/data with StorageClass fast", (None, (), CREATE)),
    "it has no class": ("", "set StorageClass fast on claim prod/data", (CLAIM, SET, KUBECTL)),
    "its class cannot be changed in place": (
        "gone",
        "recreate claim prod/data with StorageClass fast",
        (CLAIM, SET, recreate_claim_command("prod/data", {"storageClassName": "fast"})),
    ),
}


@pytest.mark.parametrize(("former", "message", "how"), EDITS.values(), ids=EDITS.keys())
def test_provide_claim(former: str | None, message: str, how: tuple[object, ...]) -> None:
    edit = ProvideClaim("prod/data", "fast", former)
    _, changed = edit.apply(pod(), cluster())
    claim = changed.snapshot.get(PersistentVolumeClaim, "prod/data")

    step = edit.step(pod(), cluster())

    assert (edit.message, (step.target, step.patch, step.command)) == (message, how)
    assert claim is not None
    assert claim.spec.storage_class_name == "fast"


def test_recreate_claim() -> None:
    """The class binds at once: it waits from now on, and the claim begins without a volume."""
    bound = claim("data", storage_class="fast", bound="pv")
    held = cluster(storage_class("fast", waits=False), volume("pv"), bound)
    edit = RecreateClaim.of(bound, pod(), held)
    assert edit is not None
    _, changed = edit.apply(pod(), held)
    again = changed.snapshot.all(PersistentVolumeClaim)["default/data"]

    assert (again.spec.volume_name, again.status.phase) == ("", "Pending")
    assert changed.snapshot.all(StorageClass)["fast"].volume_binding_mode == "WaitForFirstConsumer"
    assert "pv" in changed.snapshot.all(PersistentVolume)
    assert edit.message == "recreate claim default/data"


def test_a_class_that_waits_is_taken_where_there_is_one() -> None:
    bound = claim("data", storage_class="fast", bound="pv")
    late = storage_class("late")
    held = cluster(storage_class("fast", waits=False), late, volume("pv"), bound)
    edit = RecreateClaim.of(bound, pod(), held)

    assert edit is not None
    assert edit.storage_class == "late"


def test_a_claim_whose_class_waits_already_is_left_alone() -> None:
    bound = claim("data", storage_class="late", bound="pv")
    late = storage_class("late")

    assert RecreateClaim.of(bound, pod(), cluster(late, volume("pv"), bound)) is None


def test_a_recreated_claim_loses_the_annotation_that_overrides_its_class() -> None:
    beta = {"volume.beta.kubernetes.io/storage-class": "fast"}
    bound = claim("data", storage_class="", bound="pv", annotations=beta)
    held = cluster(storage_class("fast", waits=False), storage_class("late"), volume("pv"), bound)
    edit = RecreateClaim.of(bound, pod(), held)
    assert edit is not None
    _, changed = edit.apply(pod(), held)

    assert storage_class_name(changed.snapshot.all(PersistentVolumeClaim)["default/data"]) == "late"
