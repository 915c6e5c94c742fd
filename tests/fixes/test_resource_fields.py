"""`why` names the field for the pod's own set, with or without the custom resource."""

import json

import pytest

from tests.questions import ask
from tests.simulate.clusters import node, pod
from tests.simulate.operators import owned, resource

CEPH = "ceph.rook.io/v1", "CephCluster"
KSERVE = "serving.kserve.io/v1beta1", "InferenceService"
SPARK = "sparkoperator.k8s.io/v1beta2", "SparkApplication"
LARGE = {"requests": {"cpu": "5"}}
OSD = {"app": "rook-ceph-osd", "ceph.rook.io/DeviceSet": "b"}
SETS = "spec.storage.storageClassDeviceSets"


def device_sets(**own):
    sets = [{"name": "a", "resources": LARGE}, {"name": "b", **own}]
    return {"storage": {"storageClassDeviceSets": sets}, "resources": {"osd": LARGE}}


@pytest.mark.parametrize(
    ("kind", "labels", "spec", "field"),
    [
        (CEPH, OSD, device_sets(resources=LARGE), f"{SETS}[b].resources"),
        (CEPH, OSD, device_sets(), "spec.resources.osd"),
        (CEPH, OSD, None, f"{SETS}[b].resources or spec.resources.osd"),
        (CEPH, {"app": "rook-ceph-mgr"}, None, "spec.resources.mgr"),
        (KSERVE, {"component": "explainer"}, None, "spec.explainer.containers[app].resources"),
        (SPARK, {"spark-role": "driver"}, {"driver": {"cores": 5}}, "spec.driver.cores"),
    ],
)
def test_field_is_that_of_the_pods_set(tmp_path, kind, labels, spec, field):
    waiting = pod("p", "5")
    waiting["metadata"]["labels"] = labels
    waiting["spec"]["containers"][0]["name"] = "app"
    items = [node("a", "4"), owned(waiting, *kind, "x")]
    items += [resource(*kind, "x", **spec)] if spec else []
    path = tmp_path / "cluster.json"
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))

    screen = " ".join(ask("why", "p", "-f", str(path), "--complete").out.split())

    assert f"The field is {field}." in screen
