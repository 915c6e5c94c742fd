"""What files tell about the objects near a pod: unknown kinds, node writers and Leases."""

import json
from pathlib import Path
from typing import Any

import pytest

from kschedx.input.files import decode, parts
from kschedx.input.files.load import read_files
from kschedx.model.api.event import Event
from kschedx.model.api.lease import Lease
from kschedx.model.api.node import Node
from kschedx.model.api.other_object import GenericStatus, OtherObject
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.api.workloads.replicaset import ReplicaSet
from kschedx.model.snapshot.snapshot import Snapshot
from tests.input.live.troubled_cluster import Raw, custom, event, item, pending
from tests.model.snapshot.rollouts import owned_rollout, stuck_rollout, template
from tests.questions import ask
from tests.replay.simulate.clusters import deployment, node

LEDGER = "shop/Ledger.example.com/books"
LEASE = item(
    "coordination.k8s.io/v1",
    "Lease",
    "default/leader",
    spec={"holderIdentity": "a_1", "renewTime": "2026-03-10T09:00:00.000001Z"},
)
JOB = {"spec": {"template": template(resources={"requests": {"cpu": "64"}})}}
JOB["spec"]["template"]["spec"] |= {"restartPolicy": "Never", "schedulerName": "default-scheduler"}
CRON_JOB = item(
    "batch/v1", "CronJob", "default/report", spec={"schedule": "@daily", "jobTemplate": JOB}
)


def write(file: Path, *items: Raw) -> str:
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(json.dumps({"apiVersion": "v1", "items": items, "kind": "List"}))
    return str(file)


def read(tmp_path: Path, *items: Raw) -> Snapshot:
    return read_files([write(tmp_path / "all.json", *items)])


def saved(tmp_path: Path, *options: str) -> Snapshot:
    """Return the snapshot of the objects that were read last."""
    file = str(tmp_path / "saved.json")
    assert ask("snapshot", file, "-f", str(tmp_path / "all.json"), *options).code == 0
    return read_files([file])


def with_condition(kind: str, status: str) -> Raw:
    return {"conditions": [{"type": kind, "status": status}]}


def test_unknown_kind_is_kept_if_it_owns_something_or_has_a_condition(tmp_path: Path) -> None:
    top, warned = custom("Vault", "top"), custom("Ledger", "shop/warned")
    owner = custom("Ledger", "shop/owner", top)
    held = read(
        tmp_path,
        *(top, owner, pending("shop/p", owner), warned, event(warned, "Lost")),
        custom("Ledger", "shop/unready", status=with_condition("Ready", "False")),
        custom("Ledger", "shop/stalled", status=with_condition("Stalled", "True")),
        custom("Ledger", "shop/failed", status={"phase": "Failed"}),
        custom("Ledger", "shop/fine", status=with_condition("Ready", "True")),
        custom("Ledger", "shop/calm", status={"phase": "Running"}),
        item("rbac.authorization.k8s.io/v1", "Role", "shop/own", status={"phase": "Failed"}),
    )

    names = [other.identity[2] for other in held.all(OtherObject).values()]
    assert names == ["top", "owner", "warned", "unready", "stalled", "failed", "fine"]
    assert held.notes == ("skipped 2 objects that kschedx does not read: 1 Ledger, 1 Role",)
    assert saved(tmp_path).all(OtherObject) == held.all(OtherObject)
    assert saved(tmp_path).all(Event) == held.all(Event)
    assert saved(tmp_path, "--redact").all(OtherObject) == {}


def test_warning_of_a_custom_kind_that_is_named_like_a_known_one_is_kept(tmp_path: Path) -> None:
    job = custom("Job", "shop/books")

    held = read(tmp_path, pending("shop/p"), job, event(job, "Lost"))

    assert [stored.involved_object.name for stored in held.all(Event).values()] == [
        "Job.example.com/books"
    ]


@pytest.mark.parametrize(
    ("status", "expected"),
    [
        (None, GenericStatus()),
        ("Ready", GenericStatus()),
        ([{"phase": "Up"}], GenericStatus()),
        ({"phase": {"name": "Up"}, "observedGeneration": 2}, GenericStatus("", 2)),
        ({"phase": "Up", "observedGeneration": "a1b2"}, GenericStatus("Up")),
        ({"phase": "Up", "observedGeneration": 10**30}, GenericStatus("Up")),
        ({"phase": "Up", "conditions": {"ready": False}}, GenericStatus("Up")),
        ({"phase": "Up", "conditions": ["Ready"]}, GenericStatus("Up")),
    ],
)
def test_part_of_a_status_with_another_form_is_left_out(
    status: Any, expected: GenericStatus, tmp_path: Path
) -> None:
    ledger = custom("Ledger", "shop/books", status=status)

    assert (
        read(tmp_path, ledger, pending("shop/p", ledger)).all(OtherObject)[LEDGER].status
        == expected
    )


@pytest.mark.parametrize("metadata", [None, "a", {"name": 1}, {"name": "a", "finalizers": 1}])
def test_unknown_kind_with_unreadable_metadata_is_skipped(metadata: Any, tmp_path: Path) -> None:
    held = read(tmp_path, pending("shop/p"), custom("Ledger", "a") | {"metadata": metadata})

    assert held.notes == ("skipped 1 object that kschedx does not read: 1 Ledger",)


def written_node(entries: Any) -> Raw:
    made = node("n1")
    made["metadata"]["managedFields"] = entries
    return made


def entry(manager: str, *keys: str, place: str = "f:labels") -> Raw:
    return {"manager": manager, "fieldsV1": {"f:metadata": {place: {f"f:{k}": {} for k in keys}}}}


def test_writers_of_a_node_are_kept_by_domain(tmp_path: Path) -> None:
    entries = [
        entry("finder", "gpu.example.com/model", "gpu.example.com/count", "plain"),
        entry("net-agent", "net.example.com/range", place="f:annotations"),
        entry("kubelet", "kubernetes.io/os"),
        entry("a,b=c $(id)", "odd.example.com/a"),
    ]
    expected = [("gpu.example.com", "finder"), ("net.example.com", "net-agent")]

    assert (
        list(read(tmp_path, written_node(entries)).all(Node)["n1"].metadata.facts.writers)
        == expected
    )
    assert list(saved(tmp_path).all(Node)["n1"].metadata.facts.writers) == expected
    assert "finder" not in repr(saved(tmp_path, "--redact"))


@pytest.mark.parametrize("entries", [None, "a", [None], [{"manager": 1}], [{"fieldsV1": []}]])
def test_unreadable_managed_fields_give_no_writers(entries: Any, tmp_path: Path) -> None:
    assert list(read(tmp_path, written_node(entries)).all(Node)["n1"].metadata.facts.writers) == []


def test_lease_is_saved_unless_the_snapshot_is_redacted(tmp_path: Path) -> None:
    held = read(tmp_path, node("n1"), LEASE)

    assert held.all(Lease)["default/leader"].spec.holder_identity == "a_1"
    assert saved(tmp_path).all(Lease) == held.all(Lease)
    assert not saved(tmp_path, "--redact", "--complete").was_read(Lease)


def test_list_that_is_read_in_parts_has_the_same_nearby_objects(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    status = with_condition("Ready", "False")
    operated = item("postgresql.cnpg.io/v1", "Cluster", "shop/pg", status=status)
    nodes = [written_node([entry("finder", "example.com/a")])] * 20
    items = [*owned_rollout("Lost", "", args=["a"]), operated, *nodes]
    whole = read(tmp_path, *items)
    monkeypatch.setattr(decode, "_LONG_LIST_BYTES", 500)
    monkeypatch.setattr(decode, "PART_BYTES", 500)
    monkeypatch.setattr(parts, "PART_BYTES", 500)

    in_parts = read(tmp_path, *items)

    assert in_parts.sources[Node, "n1"].line == 0  # only parts have no lines
    assert in_parts.objects == whole.objects
    assert in_parts.original_document(in_parts.all(ReplicaSet)["default/web-1"]) is not None


@pytest.mark.parametrize("number", ["1e999", "9" * 5000], ids=["large", "long"])
def test_number_out_of_range_in_a_field_that_is_read_again_is_no_error(
    number: str, tmp_path: Path
) -> None:
    operated = item("postgresql.cnpg.io/v1", "Cluster", "shop/pg", status={"size": "NUMBER"})
    file = tmp_path / "all.json"
    write(file, *stuck_rollout(template(size="NUMBER"), template(args=["a"])), operated)
    file.write_text(file.read_text().replace('"NUMBER"', number))

    assert ask("why", "deploy/web", "-f", str(file)).code == 0


BUNDLES = {
    "cluster-info dump": "default/{}.json default/replication-controllers.json",
    "Troubleshoot": "cluster-resources/{}/default.json",
    "must-gather": "namespaces/default/{1}/{0}.yaml cluster-scoped-resources/core/nodes.yaml",
}


@pytest.mark.parametrize("layout", BUNDLES.values(), ids=BUNDLES)
def test_bundle_with_leases_and_cron_jobs_is_read(layout: str, tmp_path: Path) -> None:
    place, *marks = layout.split()
    for mark in marks:
        write(tmp_path / mark)
    for member in (pending("default/p"), LEASE, CRON_JOB, custom("Ledger", "default/books")):
        group = member["apiVersion"].rpartition("/")[0] or "core"
        write(tmp_path / place.format(f"{member['kind'].lower()}s", group), member)

    held = read_files([str(tmp_path)])

    assert [len(held.all(kind)) for kind in (Pod, Lease, CronJob)] == [1, 1, 1]


@pytest.mark.parametrize(
    "question",
    ["simulate-upgrade --all", "simulate-drain n1 --force", "check MANIFESTS", "verify"],
)
def test_nearby_objects_change_no_simulation_and_no_check(question: str, tmp_path: Path) -> None:
    ledger = custom("Ledger", "default/books", status=with_condition("Ready", "False"))
    cluster = [node("n1"), node("n2"), *deployment("web", "1", "n1")]
    manifests = [
        {**member, "metadata": {"name": member["metadata"]["name"]}} for member in (CRON_JOB, LEASE)
    ]
    words = question.replace("MANIFESTS", write(tmp_path / "new.json", *manifests)).split()

    before, after = (
        ask(*words, "-o", "json", "--complete", "-f", write(tmp_path / "all.json", *cluster, *more))
        for more in ((), (LEASE, CRON_JOB, ledger, event(ledger, "Lost")))
    )

    reports = [json.loads(each.out) for each in (before, after)]
    for report in reports:  # a CronJob that exists has no new image, and is not written
        for key in ("assumptions", "changes", "writes"):
            report.get("assessment", {}).pop(key, None)
    assert reports[0] == reports[1]
    assert before.code == after.code == ("check" in question)
