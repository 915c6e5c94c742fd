"""A fix that creates an object shows the values on which the others of its kind agree."""

from pathlib import Path

import pytest
import yaml

from tests.advice.cards import output_of
from tests.replay.simulate.clusters import node, pod


def claim_template(name, device_class):
    request = {"name": "gpu", "exactly": {"deviceClassName": device_class}}
    return {
        "apiVersion": "resource.k8s.io/v1",
        "kind": "ResourceClaimTemplate",
        "metadata": {"name": name, "namespace": "default"},
        "spec": {"spec": {"devices": {"requests": [request]}}},
    }


@pytest.mark.parametrize("field", ["resourceClaimName", "resourceClaimTemplateName"])
@pytest.mark.parametrize(("second", "expected"), [("gpu.io", "gpu.io"), ("nic.io", "DEVICE_CLASS")])
def test_new_device_claim_takes_the_class_of_the_others(field, second, expected):
    waiting = pod("train", "1", resourceClaims=[{"name": "gpu", field: "accelerator"}])
    siblings = claim_template("one", "gpu.io"), claim_template("two", second)

    screen = " ".join(output_of([node("n1"), waiting, *siblings], "why", "train").split())

    assert f"deviceClassName: {expected}" in screen
    assert ("so check it" in screen) == (expected == second)


def kueue_object(kind, name, **spec):
    metadata = {"name": name}
    return {
        "apiVersion": "kueue.x-k8s.io/v1beta2",
        "kind": kind,
        "metadata": metadata,
        "spec": spec,
    }


def inactive_queue():
    """Return a cluster whose queue lacks the flavor spot, and has the flavor a100 of a pool."""
    cluster = Path(__file__).parents[1] / "fixtures/kueue/05-queue-inactive/cluster.yaml"
    documents = filter(None, yaml.safe_load_all(cluster.read_text()))
    return [item for document in documents for item in document.get("items", [document])]


def first_of(kind, items):
    return next(item for item in items if item["kind"] == kind)


def screen_of(items):
    return " ".join(output_of(items, "why", "job/train", "-n", "ml", "--details").split())


@pytest.mark.parametrize(("key", "expected"), [("pool", "pool"), ("gpu", "LABEL_OF_ITS_NODES")])
def test_new_flavor_takes_the_label_key_of_the_others(key, expected):
    other = kueue_object("ResourceFlavor", "h100", nodeLabels={key: "h100"})

    assert f"{{{expected}: VALUE}}" in screen_of([*inactive_queue(), other])


@pytest.mark.parametrize(("second", "expected"), [("a.io/x", "a.io/x"), ("b.io", "ITS_CONTROLLER")])
def test_new_admission_check_takes_the_controller_of_the_others(second, expected):
    items = inactive_queue()
    strategy = {"admissionChecks": [{"name": "capacity"}]}
    first_of("ClusterQueue", items)["spec"]["admissionChecksStrategy"] = strategy
    items.append(kueue_object("AdmissionCheck", "one", controllerName="a.io/x"))
    items.append(kueue_object("AdmissionCheck", "two", controllerName=second))

    assert f"controllerName: {expected}" in screen_of(items)


@pytest.mark.parametrize("agree", [True, False])
def test_new_queue_takes_the_flavors_and_resources_of_the_others_but_no_quota(agree):
    items = [*inactive_queue(), kueue_object("ResourceFlavor", "spot")]
    first_of("LocalQueue", items)["spec"]["clusterQueue"] = "marketing"
    groups = first_of("ClusterQueue", items)["spec"]["resourceGroups"]
    items.append(kueue_object("ClusterQueue", "other", resourceGroups=groups if agree else []))

    screen = screen_of(items)

    assert "nominalQuota: AMOUNT" in screen
    assert ("name: a100" in screen) == ("name: FLAVOR" not in screen) == agree
