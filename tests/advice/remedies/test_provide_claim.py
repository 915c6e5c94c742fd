"""A missing claim is created, or a claim gets a StorageClass that works."""

import pytest

from tests.advice.cards import in_why_and_try, of_new_workload, why
from tests.advice.objects import claim_volume, namespaced, storage_class
from tests.replay.simulate.clusters import deployment, node

WEB = deployment("web", "1", "", volumes=[claim_volume("data")])


def claim(**spec):
    size = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    return namespaced("PersistentVolumeClaim", "data", spec=size | spec)


@in_why_and_try
def test_missing_claim_is_created_with_an_existing_class(command):
    card = of_new_workload(command, [node("n1"), storage_class("disk")], WEB)

    assert "StorageClass disk" in card.fix("provide-claim").action


def test_claim_gets_the_class_with_the_most_similar_name():
    classes = storage_class("archive"), storage_class("fast-disk")

    card = why([node("n1"), *classes, claim(storageClassName="fast-disks"), *WEB])

    assert card.shown[0].is_complete
    assert "fast-disk" in card.shown[0].action


@pytest.mark.parametrize(("selected", "is_removed"), [("deleted", True), ("n1", False)])
def test_claim_forgets_its_selected_node_only_if_that_is_gone(selected, is_removed):
    tied = claim(storageClassName="disk")
    tied["metadata"]["annotations"] = {"volume.kubernetes.io/selected-node": selected}

    card = why([node("n1", "500m"), node("n2"), storage_class("disk"), tied, *WEB])

    assert ("forget-node" in card.mentioned) is is_removed


def test_claim_that_exists_with_a_working_class_is_left_alone():
    card = why([node("n1", "500m"), storage_class("disk"), claim(storageClassName="disk"), *WEB])

    assert card.shown
    assert "provide-claim" not in card.mentioned
