"""Which events a snapshot keeps, and what is quoted of them."""

import json
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from kschedx.input.files.load import read_files
from kschedx.model.api.event import Event
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.cluster.status.events import ReportedMessage, events_of
from kschedx.model.ecosystem.event_phrases import PHRASES, only_phrases, phrases_in
from kschedx.model.snapshot.snapshot import Snapshot


def event(reason: str, name: str, kind: str = "Pod", uid: str = "", **more: Any) -> dict[str, Any]:
    return {
        "apiVersion": "v1",
        "kind": "Event",
        "metadata": {"name": f"{name}.{reason}", "namespace": "default"},
        "involvedObject": {"kind": kind, "namespace": "default", "name": name, "uid": uid},
        "reason": reason,
        **more,
    }


def read(tmp_path: Path, *events: dict[str, Any]) -> Snapshot:
    volumes = [{"name": n, "persistentVolumeClaim": {"claimName": n}} for n in ("new", "bound")]
    items = [
        {"kind": "Pod", "metadata": {"name": "p", "uid": "2"}, "spec": {"volumes": volumes}},
        {"kind": "Pod", "metadata": {"name": "runs"}, "spec": {"nodeName": "n1"}},
        {"kind": "PersistentVolumeClaim", "metadata": {"name": "new"}},
        {
            "kind": "PersistentVolumeClaim",
            "metadata": {"name": "bound"},
            "status": {"phase": "Bound"},
        },
    ]
    (tmp_path / "all.json").write_text(json.dumps([*items, *events]))
    return read_files([str(tmp_path / "all.json")])


def test_only_events_of_pending_pods_and_their_unbound_claims_are_kept(tmp_path: Path) -> None:
    held = read(
        tmp_path,
        event("Earlier", "p", uid="2", lastTimestamp="2026-03-10T09:00:00Z"),
        event("Later", "p", series={"count": 7, "lastObservedTime": "2026-03-10T09:01:00.5Z"}),
        event("OfThePredecessor", "p", uid="1"),
        event("OfAService", "p", "Service"),
        event("OfARunningPod", "runs"),
        event("Provisioning", "new", "PersistentVolumeClaim"),
        event("OfABoundClaim", "bound", "PersistentVolumeClaim"),
    )

    of_pod = events_of(held, held.all(Pod)["default/p"])
    of_claim = events_of(held, held.all(PersistentVolumeClaim)["default/new"])
    assert [(report.reason, report.occurrence_count) for report in of_pod] == [
        ("Later", 7),
        ("Earlier", 1),
    ]
    assert [report.reason for report in of_claim] == ["Provisioning"]
    assert len(held.all(Event)) == 3


def test_warnings_of_other_objects_and_one_trace_of_each_program_are_kept(tmp_path: Path) -> None:
    agent = {"reportingComponent": "disks.example.com", "reportingInstance": "disks-0"}
    held = read(
        tmp_path,
        event("Unhealthy", "runs", type="Warning"),
        event("Unhealthy", "gone", type="Warning"),
        event("Done", "runs", **agent, lastTimestamp="2026-03-10T09:00:00Z"),
        event("Done", "bound", "PersistentVolumeClaim", **agent, eventTime="2026-03-10T09:01:00Z"),
    )

    assert list(held.all(Event)) == ["default/runs.Unhealthy", "default/bound.Done"]


def test_event_of_karpenter_is_not_the_message_of_the_scheduler(tmp_path: Path) -> None:
    held = read(tmp_path, event("FailedScheduling", "p", source={"component": "karpenter"}))

    assert held.all(Pod)["default/p"].condition("PodScheduled") is None


PARTS = [text.replace("{}", "a-1") for texts in PHRASES.values() for text in texts]


@given(st.lists(st.sampled_from([*PARTS, '"x"', "rpc error:", "\n"]), max_size=6))
def test_saved_phrases_are_recognized_like_the_whole_message(parts: list[str]) -> None:
    message = " ".join(parts)

    assert phrases_in(only_phrases(message)) == phrases_in(message)


@pytest.mark.parametrize(
    ("message", "quote"),
    [
        ("not found", "not found"),
        ("rpc error: code = Internal desc = disk d-1 is busy.", "disk d-1 is busy"),
        (
            f"{'a word ' * 9}: mount.nfs: access denied by server",
            f"{'a word ' * 9}: mount.nfs: access denied by server",
        ),
        (
            f"{'a word ' * 90}: the end is the cause",
            f"{'a word ' * 11}a ... {'a word ' * 19}: the end is the cause",
        ),
        ("mount failed: password=hunter2 denied", "mount failed: password=[hidden] denied"),
        ("x" * 500, f"... {'x' * 160}"),
    ],
)
def test_the_telling_part_of_a_message_is_quoted(message: str, quote: str) -> None:
    assert ReportedMessage.of("Failed", message).quote == quote


def test_a_known_phrase_is_quoted_after_a_dropped_value() -> None:
    message = f"volume {{{'/path ' * 40}}} failed: no space left on device: {'a word ' * 90}"

    assert "no space left on device" in ReportedMessage.of("Failed", message).quote


@pytest.mark.parametrize("as_list", [False, True])
def test_event_of_the_events_api_is_read_like_a_core_event(as_list: bool, tmp_path: Path) -> None:
    said = "no persistent volumes available for this claim"
    core = event("FailedScheduling", "p", message=said, count=3, reportingComponent="scheduler")
    new = {key: core[key] for key in ("metadata", "reason")} | {
        "regarding": core["involvedObject"],
        "note": said,
        "deprecatedCount": 3,
        "reportingController": "scheduler",
    }
    typed = {"kind": "EventList", "items": [new]} if as_list else {"kind": "Event", **new}

    found = read(tmp_path, {"apiVersion": "events.k8s.io/v1", **typed}).all(Event)

    assert found == read(tmp_path, core).all(Event)
    assert [each.occurrences for each in found.values()] == [3]


def test_quote_has_no_pod_uid_but_the_whole_name_of_a_volume() -> None:
    uid = "a58219af-a285-492d-a407-08ddf2d3c435"
    message = f"pod web_shop({uid}) lacks pvc-{uid}"

    assert ReportedMessage.of("Failed", message).quote == f"pod web_shop lacks pvc-{uid}"


@pytest.mark.parametrize(
    "denial",
    [
        "User: arn:aws:sts::1:role/nodes is not authorized to perform: ec2:CreateVolume",
        "Required 'compute.disks.create' permission for 'projects/shop/zones/a/disks/d'",
    ],
)
def test_a_shortened_message_keeps_what_was_denied_to_whom(denial: str) -> None:
    message = f"{'a word ' * 40}: {denial} {'a word ' * 40}, request id: 0f3a9c1e-77b2"

    assert denial in ReportedMessage.of("ProvisioningFailed", message).quote
