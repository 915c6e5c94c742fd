"""A write keeps the labels, the annotations and the state that its manifest does not own."""

import pytest

from kschedx.base.record import replace
from kschedx.model.api.release import Release
from kschedx.model.ecosystem.deploy_tools import ARGO_CD, HELM, KUBECTL
from kschedx.replay.apiserver.method import ApplyMode, WriteMethod
from kschedx.replay.apiserver.objects.named import RequestedObject
from kschedx.replay.apiserver.server import Server
from tests.replay.apiserver.single_objects import only, snapshot_of

BOUND = {"pv.kubernetes.io/bind-completed": "yes"}
SPEC = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}


def claim(spec=SPEC, **metadata):
    metadata = {"name": "data", "namespace": "shop", **metadata}
    return {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": spec}


STORED = claim(
    SPEC | {"volumeName": "pvc-1", "storageClassName": "disk"},
    labels={"own": "1", "backup": "daily"},
    annotations={"own": "1", **BOUND},
) | {"status": {"phase": "Bound"}}


@pytest.mark.parametrize("own_annotations", [{}, {"own": "1"}])
@pytest.mark.parametrize(
    ("tool", "server_side", "labels"),
    [
        (KUBECTL, False, {}),  # its patch sets the whole map to null
        (KUBECTL, True, {"backup": "daily"}),
        (HELM, False, {"backup": "daily"}),
        (HELM, True, {"backup": "daily"}),
        (ARGO_CD, True, {"backup": "daily"}),
    ],
)
def test_an_apply_removes_only_its_own_keys(tool, server_side, labels, own_annotations):
    cluster = snapshot_of(STORED)
    named = replace(RequestedObject.of(only(cluster)), manifest=claim())
    last = claim(labels={"own": "1"}, annotations=own_annotations)

    write = Server(cluster, Release()).send(
        named, WriteMethod(tool=tool, mode=ApplyMode.of(server_side=server_side)), last
    )

    assert write.after.typed_object.labels == labels
    assert write.after.typed_object.metadata.annotations == (
        BOUND if own_annotations else {"own": "1", **BOUND}
    )


@pytest.mark.parametrize(
    ("spec", "volume"), [(SPEC, "pvc-1"), (SPEC | {"storageClassName": "fast"}, "")]
)
def test_a_claim_that_is_put_in_place_stays_bound_unless_it_asks_for_another_class(spec, volume):
    server = Server(snapshot_of(STORED), Release())

    server.put(snapshot_of(claim(spec)))

    new = only(server.snapshot)
    assert new.spec.volume_name == volume
    assert new.metadata.annotations == (BOUND if volume else {})
