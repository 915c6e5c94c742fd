"""The items of the API's lists, which state no kind."""

import json

import pytest

from kschedx.input.files.load import read_files
from kschedx.input.files.missing_kinds import infer_type
from kschedx.input.files.sources import Document

METADATA = {"name": "a", "namespace": "shop", "creationTimestamp": "2026-03-01T09:00:00Z"}
POD = {"spec": {"containers": [{"name": "c", "image": "a"}]}, "status": {"phase": "Pending"}}
TEMPLATE = {"template": {"spec": POD["spec"]}, "selector": {"matchLabels": {"app": "a"}}}
HASHED = {"selector": {"matchLabels": {"pod-template-hash": "5c6d7f8b9c"}}}
FIELDS_BY_KIND = {
    "Pod": POD,
    "Node": {"status": {"allocatable": {"cpu": "4"}, "nodeInfo": {}}},
    "PersistentVolumeClaim": {
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {}},
        "status": {"phase": "Pending"},
    },
    "PersistentVolume": {"spec": {"capacity": {}, "persistentVolumeReclaimPolicy": "Retain"}},
    "ResourceQuota": {"spec": {"hard": {"pods": "1"}}, "status": {"used": {"pods": "0"}}},
    "Deployment": {"spec": TEMPLATE | {"strategy": {"type": "Recreate"}}},
    "ReplicaSet": {"spec": TEMPLATE | HASHED},
    "StatefulSet": {"spec": TEMPLATE | {"podManagementPolicy": "Parallel"}},
    "DaemonSet": {"spec": TEMPLATE, "status": {"desiredNumberScheduled": 0}},
    "Job": {"spec": TEMPLATE | {"parallelism": 1}},
    "CronJob": {"spec": {"schedule": "@daily", "jobTemplate": {"spec": TEMPLATE}}},
    "PodDisruptionBudget": {"status": {"disruptionsAllowed": 0}},
    "StorageClass": {"provisioner": "disk.example.com", "reclaimPolicy": "Delete"},
}


def test_array_of_items_is_read_by_their_fields():
    items = [{"metadata": METADATA, **fields} for fields in FIELDS_BY_KIND.values()]

    snapshot = read_files([Document("items.json", json.dumps(items).encode())])

    kinds = {kind.kind_name for kind, objects in snapshot.objects.items() if objects}
    assert kinds == set(FIELDS_BY_KIND)


@pytest.mark.parametrize(
    ("link", "expected"),
    [
        ("/api/v1/namespaces/shop/limitranges/a", ("v1", "LimitRange")),
        ("/api/v1/namespaces/a", ("v1", "Namespace")),
        ("/apis/apps/v1/namespaces/shop/deployments/a", ("apps/v1", "Deployment")),
        ("/apis/metrics.k8s.io/v1beta1/namespaces/shop/pods/a", ("", "")),
    ],
)
def test_self_link_decides_the_kind(link, expected):
    assert infer_type({"metadata": METADATA | {"selfLink": link}, **POD}) == expected


@pytest.mark.parametrize(
    "value",
    [
        {"metadata": {"name": "a"}, **POD},
        {"metadata": {"name": "a", "creation_timestamp": "2026-03-01 09:00:00"}, **POD},
        {"metadata": METADATA, "spec": POD["spec"]},
        {"metadata": METADATA, **POD, **FIELDS_BY_KIND["StorageClass"]},
    ],
    ids=["handwritten", "renamed fields", "too few fields", "fields of two kinds"],
)
def test_kind_is_not_guessed(value):
    assert infer_type(value) == ("", "")
