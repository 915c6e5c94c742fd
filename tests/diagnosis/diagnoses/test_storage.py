"""The storage diagnoses: what each says, and where it must not apply."""

import json

import pytest

from tests.diagnosis.cards import parts_of
from tests.diagnosis.diagnoses.storage_cases import (
    CASES,
    DRIVER,
    ONE,
    STATIC,
    ZONE,
    bound,
    claim,
    csi_node,
    event,
    node,
    pod,
    storage_class,
    volume,
)
from tests.form import form_faults
from tests.questions import ask
from tests.screens import flat

NOT_STORAGE = {
    "registered driver": [*ONE, claim(), storage_class(), csi_node(DRIVER)],
    "no CSINode in the snapshot": [*ONE, claim(), storage_class()],
    "provisioner without CSI": [*ONE, claim(), storage_class("rancher.io/local-path"), csi_node()],
    "an existing volume needs no driver": [
        *ONE,
        claim(),
        storage_class(),
        csi_node(),
        volume(phase="Available"),
    ],
    "too large in every zone": [
        node(labels={ZONE: "a"}, cpu="1m"),
        node("n2", {ZONE: "b"}, cpu="1m"),
        pod(),
        bound(),
        volume(ZONE, "a"),
    ],
}


@pytest.fixture
def why(tmp_path):
    def answer(objects, *options):
        path = tmp_path / "cluster.json"
        path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))
        question = ("why", "default/db-0", "-f", str(path), *options)
        [explanation] = json.loads(ask(*question, "-o", "json").out)["explanations"]
        return explanation["diagnosis"], ask(*question).out

    return answer


@pytest.mark.parametrize(("objects", "code", "values"), CASES.values(), ids=CASES)
def test_answer_names_the_cause_and_a_next_step(why, objects, code, values):
    diagnosis, screen = why(objects, "--complete")

    assert diagnosis["code"] == code
    assert parts_of(screen).lacks(values) == []
    assert "  1. " in screen
    assert form_faults(screen) == []


def test_timeout_of_the_scheduler_makes_the_volume_overdue(why):
    diagnosis, _ = why(CASES["timeout without CSI"][0], "--complete")

    assert (diagnosis["facts"]["overdue"], diagnosis["outlook"]) == (True, [])
    assert "Reported" in [row["label"] for row in diagnosis["rows"]]


@pytest.mark.parametrize("objects", NOT_STORAGE.values(), ids=NOT_STORAGE)
def test_storage_is_not_blamed_without_evidence(why, objects):
    diagnosis, _ = why(objects, "--complete")

    assert "claim" not in diagnosis["facts"]


def test_event_names_the_cause_if_the_classes_were_not_read(why):
    failed = event("ProvisioningFailed", 'storageclass.storage.k8s.io "fast" not found')
    diagnosis, screen = why([*ONE, claim(), failed])

    assert diagnosis["code"] == "provisioning-failed"
    assert "Create that StorageClass" in flat(screen)


@pytest.mark.parametrize(
    "name", ["unlisted key names a node", "local volume on a dead node", "deleted volume"]
)
def test_volume_out_of_reach_gets_no_new_node_and_no_command_that_loses_data(why, name):
    _, screen = why(CASES[name][0], "--complete", "--details")

    assert "data is lost" in parts_of(screen)["2 Harm"]
    assert "add a node" not in screen.lower()
    assert "kubectl delete" not in screen


def test_empty_class_cannot_be_patched(why):
    _, screen = why([*ONE, claim(""), storage_class()], "--complete")

    assert parts_of(screen).lacks({"2": ("recreate claim data", "StorageClass fast")}) == []
    assert "kubectl patch pvc" not in screen


def test_class_with_an_absent_driver_is_not_proposed(why):
    _, screen = why([*ONE, claim("gone"), storage_class(), csi_node()], "--complete")

    assert "with StorageClass fast" not in flat(screen)
    assert f"Install the driver {DRIVER}, if" in flat(screen)


def test_zone_that_only_the_volume_rules_out_is_neither_missing_nor_a_typo(why):
    zone = "topology.kubernetes.io/zone"
    nodes = [node("n1", {zone: "z1"}), node("n2", {zone: "z2"}, cpu="100m")]
    objects = [*nodes, volume(zone, "z1"), bound(), pod(nodeSelector={zone: "z2"})]

    diagnosis, screen = why(objects, "--complete")

    assert diagnosis["sharedReason"].startswith("no node that it may use")
    assert diagnosis["sharedReason"].endswith("=z2")
    assert parts_of(screen).lacks({"Nodes": ("n2 meets the rule", "claim data")}) == []
    assert "z2 to z1" not in flat(screen)
    assert form_faults(screen) == []


def labelled(name, labels, phase="Available", **spec):
    return {**volume(phase=phase, **spec), "metadata": {"name": name, "labels": labels}}


WANTED = {"app": "db", "env": "prod"}
HELD = {"namespace": "other", "name": "logs"}
NEAREST = {
    "one label is missing": (
        [labelled("a", {}), labelled("b", {"app": "web"}), labelled("c", {"app": "db"})],
        (", c,", "no label env", "env=prod"),
        "kubectl label pv c env=prod",
    ),
    "a missing label is nearer than another value": (
        [labelled("a", {"app": "web", "env": "prod"}), labelled("b", {"app": "db"})],
        (", b,", "no label env"),
        "kubectl label pv b env=prod",
    ),
    "another value is not overwritten": (
        [labelled("a", {"app": "db", "env": "test"})],
        (", a,", "env=test", "env=prod"),
        "",
    ),
    "a label is not enough": (
        [labelled("a", {"app": "db"}, size="1Gi")],
        (", a,", "1Gi", "5Gi", "no label env"),
        "",
    ),
    "another claim holds the matching volume": (
        [labelled("a", {"app": "web"}), labelled("b", WANTED, "Bound", claimRef=HELD)],
        (", b,", "claim other/logs"),
        "",
    ),
}


@pytest.mark.parametrize(("volumes", "found", "command"), NEAREST.values(), ids=NEAREST)
def test_volume_with_the_fewest_mismatches_is_named(why, volumes, found, command):
    selecting = claim(selector={"matchLabels": WANTED})
    diagnosis, screen = why([*ONE, selecting, storage_class(STATIC), *volumes], "--complete")

    assert diagnosis["code"] == "no-matching-volume"
    assert parts_of(screen).lacks({"Found": found}) == []
    assert command in screen.partition("  2. ")[0]
    assert ("kubectl label" in screen) is bool(command)
    assert form_faults(screen) == []
