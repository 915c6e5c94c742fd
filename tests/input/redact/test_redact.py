"""Redaction hides names and keeps relations.

tests/answers/test_take_snapshot.py compares the results.
"""

from __future__ import annotations

import json
from pathlib import Path

import msgspec
import pytest

from kschedx.cli.main import run
from kschedx.input.files.save import encode_snapshot
from kschedx.input.redact.pseudonyms import Collector, Pseudonyms, split_image
from kschedx.input.redact.redact import Redaction
from kschedx.model.api.label_syntax import label_value_error
from kschedx.model.api.node import Node
from kschedx.model.api.numbers import parse_integer
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import PersistentVolume, PersistentVolumeClaim
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.snapshot.snapshot import Snapshot
from tests.builders import node, pod, snapshot


def pseudonyms(*texts: str) -> Pseudonyms:
    collected = Collector(())
    for text in texts:
        collected.text(text, "value")
    return Pseudonyms(collected, {})


def test_pseudonyms_sort_as_the_originals() -> None:
    names = [f"team-{letter}" for letter in "bdac"]

    made = pseudonyms(*names)

    assert sorted(names, key=lambda name: made.text(name, "value")) == sorted(names)


def test_numbers_keep_their_order() -> None:
    numbers = ["7", "-3", "12", "07", "100000000000", "0"]

    made = pseudonyms(*numbers)

    values = {text: parse_integer(made.text(text, "value")) for text in numbers}
    assert len({made.text(text, "value") for text in numbers}) == len(numbers)
    assert all(
        (values[one] < values[other]) is (int(one) < int(other))  # type: ignore[operator]
        for one in numbers
        for other in numbers
    )


def test_no_pseudonym_is_an_original() -> None:
    made = pseudonyms("value-1", "value-2", "value-r1")

    assert {made.text(f"value-{n}", "value") for n in (1, 2)} == {"value-rr1", "value-rr2"}


@pytest.mark.parametrize("value", ["not valid!", "x" * 64, "-"])
def test_invalid_label_value_stays_invalid(value: str) -> None:
    made = pseudonyms(value)

    assert label_value_error(made.text(value, "value")) == label_value_error(value)


IMAGES = {
    "registry.test:5000/team/app": ("registry.test:5000/team/app", "", ""),
    "app:1.2": ("app", ":1.2", ""),
    "r/app:1@sha256:ab": ("r/app", ":1", "@sha256:ab"),
    "r/app@sha256:ab": ("r/app", "", "@sha256:ab"),
}


@pytest.mark.parametrize(("image", "parts"), IMAGES.items())
def test_image_name_is_split_into_its_parts(image: str, parts: tuple[str, str, str]) -> None:
    assert split_image(image) == parts


def redacted(*objects: Pod | StatefulSet | PersistentVolumeClaim | PersistentVolume) -> Snapshot:
    return Redaction(snapshot(node("worker-1"), *objects)).snapshot


def test_stateful_set_pods_and_claims_keep_matching_names() -> None:
    owner = {"kind": "StatefulSet", "name": "db", "uid": "u", "controller": True}
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data-db-1"}}]
    claim = {"metadata": {"name": "data-db-1", "namespace": "default"}}
    template = {"metadata": {"name": "data"}}
    made = redacted(
        msgspec.convert(
            {
                "metadata": {"name": "db", "namespace": "default"},
                "spec": {"volumeClaimTemplates": [template]},
            },
            StatefulSet,
        ),
        pod("db-1", metadata={"ownerReferences": [owner]}, spec={"volumes": volumes}),
        msgspec.convert(claim, PersistentVolumeClaim),
    )
    (owning,) = made.all(StatefulSet).values()
    (member,) = made.all(Pod).values()
    (claimed,) = made.all(PersistentVolumeClaim).values()

    assert member.name == f"{owning.name}-1"
    assert member.metadata.owner_references[0].name == owning.name
    prefix = owning.spec.volume_claim_templates[0].metadata.name
    assert claimed.name == f"{prefix}-{member.name}"
    used = member.spec.volumes[0].persistent_volume_claim
    assert used is not None
    assert used.claim_name == claimed.name


def test_owner_kind_of_another_group_stays_distinct() -> None:
    owner = {"apiVersion": "apps.acme.io/v1beta1", "kind": "StatefulSet", "name": "db"}
    made = redacted(pod(metadata={"ownerReferences": [owner | {"controller": True}]}))
    (member,) = made.all(Pod).values()

    assert member.metadata.controller is not None
    assert member.metadata.controller.kind == "StatefulSet.group-1.example"


def test_node_name_and_hostname_label_get_the_same_pseudonym() -> None:
    made = Redaction(snapshot(node("worker-1"), pod(node="worker-1"))).snapshot
    (placed,) = made.all(Pod).values()

    (host,) = made.all(Node).values()
    assert host.metadata.labels == {"kubernetes.io/hostname": host.name}
    assert placed.spec.node_name == host.name


def test_redacted_snapshot_contains_no_secret() -> None:
    secret = "hunter2"
    container = {
        "name": "main",
        "image": "a",
        "env": [{"name": "PASSWORD", "value": secret}],
        "command": [secret],
    }
    volumes = [{"name": "v", "csi": {"driver": "d", "volumeAttributes": {"key": secret}}}]
    seen = pod(
        metadata={"annotations": {"kubectl.kubernetes.io/last-applied-configuration": secret}},
        spec={"containers": [container], "volumes": volumes},
        status={"message": secret},
    )
    plain = b"".join(encode_snapshot(Redaction(snapshot(seen)).snapshot, redacted=True))

    assert secret.encode() not in plain


def test_messages_are_dropped_unless_they_are_set_again() -> None:
    condition = {
        "type": "PodScheduled",
        "status": "False",
        "message": "0/1 nodes: worker-1 is full",
    }
    redaction = Redaction(snapshot(node("worker-1"), pod("p", status={"conditions": [condition]})))
    key = redaction.key("default/p")

    assert redaction.snapshot.all(Pod)[key].status.conditions[0].message == ""
    again = redaction.with_messages({key: "0/1 nodes"})
    assert again.all(Pod)[key].status.conditions[0].message == "0/1 nodes"


def test_list_of_migrated_plugins_is_not_redacted(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """Every real cluster has it."""
    plugins = "kubernetes.io/aws-ebs,kubernetes.io/azure-disk,kubernetes.io/cinder"
    annotations = {"storage.alpha.kubernetes.io/migrated-plugins": plugins}
    item = {"apiVersion": "storage.k8s.io/v1", "kind": "CSINode", "spec": {"drivers": []}}
    path = tmp_path / "cluster.json"
    path.write_text(json.dumps({**item, "metadata": {"name": "n1", "annotations": annotations}}))

    assert run(["snapshot", "-", "--redact", "-f", str(path), "-q"]) == 0
    assert plugins in capsys.readouterr().out
