"""Which Events and owners a question reads from a live cluster, and with how many requests."""

from collections.abc import Sequence
from pathlib import Path
from threading import Barrier

import pytest

from kschedx.input.files.load import read_files
from kschedx.input.files.save import encode_snapshot, trim_snapshot
from kschedx.input.live import lister
from kschedx.input.live.client import HttpResponse
from kschedx.input.live.nearby import EventScope
from kschedx.input.live.read import read_cluster
from kschedx.model.api.event import Event
from kschedx.model.api.lease import Lease
from kschedx.model.api.other_object import OtherObject
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.snapshot.snapshot import Snapshot
from tests.input.live.listing_server import ListingServer
from tests.input.live.troubled_cluster import (
    KINDS,
    TEAMS,
    Raw,
    custom,
    event,
    item,
    pending,
    troubled,
)

POD = EventScope(None, "team-3/web3x-1-a")
EVERYTHING = EventScope(everything=True)
OWNERS = ["Kind3x.example.com/owner", "Shard.example.com/shard", "Vault.example.com/vault-3"]


def read(server: ListingServer, scope: EventScope) -> Snapshot:
    return read_cluster(server, events=scope, with_operators=False)


def event_lists(server: ListingServer) -> list[str]:
    """Return "NAMESPACE SELECTOR" for each request for Events."""
    parts = (path.partition("/events?") for path in server.asked if "/events?" in path)
    lists = (
        (start.partition("namespaces/")[2], rest.partition("Selector=")[2])
        for start, _, rest in parts
    )
    return sorted(" ".join(words).strip() for words in lists)


def owners_in(snapshot: Snapshot) -> list[str]:
    return [other.name for other in snapshot.all(OtherObject).values()]


def test_question_needs_at_most_ten_requests_for_what_is_near() -> None:
    """The others are for the kinds that scheduling reads, and for the Pending pods' own Events."""
    owners = [custom(f"Kind{number}x", f"one/o{number}") for number in range(KINDS)]
    one_namespace = [*owners, *(pending(f"one/p{n}", owner) for n, owner in enumerate(owners))]
    questions: Sequence[tuple[list[Raw], EventScope, int]] = [
        (troubled(), POD, 1),
        (troubled(), EventScope("team-3", "deploy/web3x"), 1),
        (troubled(), EventScope("team-3", "kind3x/owner"), 1),
        (troubled(), EventScope(None, "sts/db"), 0),
        (troubled(), EventScope("team-3"), 1),
        (troubled(), EventScope(), TEAMS),
        (one_namespace, EventScope(), 1),
    ]
    for items, scope, own_events in questions:
        without, server = ListingServer(items), ListingServer(items)

        read_cluster(without, with_operators=False)
        read(server, scope)

        assert len(server.asked) <= len(without.asked) + own_events + 12, scope


SMALL = [
    pending("shop/one"),
    pending("shop/new", tried=False),
    *(pending(f"many/web-{number}") for number in range(4)),
    item("apps/v1", "Deployment", "quiet/calm"),
    item("v1", "PersistentVolumeClaim", "shop/web"),
    custom("Ledger", "quiet/books"),
]
NEAR = ["default reason=RemovingNode", "default type=Warning", "many type=Warning"]
PREEMPTED = "shop reason=Preempted"
LISTS = {
    "a pod": (
        EventScope(None, "shop/one"),
        [
            *NEAR,
            "shop involvedObject.uid=Pod-shop/one",
            PREEMPTED,
            "shop type=Warning",
        ],
    ),
    "a pod that waits for an actor": (EventScope("shop", "new"), [*NEAR, "shop", PREEMPTED]),
    "many pods": (
        EventScope(None, "deploy/web"),
        [*NEAR[:2], "many", "many reason=Preempted", "shop type=Warning"],
    ),
    "a healthy workload": (
        EventScope(None, "deploy/calm"),
        ["quiet reason=Preempted", "quiet type=Warning"],
    ),
    "a claim that is named like other pods": (
        EventScope(None, "pvc/web"),
        [*NEAR, "shop", PREEMPTED],
    ),
    "a custom kind": (
        EventScope("quiet", "led/books"),
        [*NEAR[1:], "quiet reason=Preempted", "quiet type=Warning", "shop type=Warning"],
    ),
    "a quiet namespace": (EventScope("quiet"), []),
    "a namespace by name": (EventScope(None, "ns/quiet"), []),
    "all namespaces": (EventScope(), [NEAR[0], "many", "shop", "type=Warning"]),
}


@pytest.mark.parametrize(("scope", "lists"), LISTS.values(), ids=LISTS)
def test_only_the_events_near_the_question_are_listed(scope: EventScope, lists: list[str]) -> None:
    server = ListingServer(SMALL)

    assert read(server, scope).notes == ()
    assert event_lists(server) == lists


@pytest.mark.parametrize(
    ("target", "is_read"), [("job/report", True), ("etl/report-a", False), ("deploy/web", False)]
)
def test_victims_in_all_namespaces_are_read_only_for_a_workload_without_a_pending_pod(
    target: str, *, is_read: bool
) -> None:
    job = item("batch/v1", "Job", "etl/report")
    running = item(
        "v1", "Pod", "etl/report-a", job, spec={"nodeName": "n1"}, status={"phase": "Running"}
    )
    server = ListingServer([job, running, pending("many/web-0")])

    read(server, EventScope(preemptor=target))

    assert ("reason=Preempted" in event_lists(server)) is is_read


def test_pods_that_the_scheduler_has_explained_cause_no_scan_of_all_events() -> None:
    others = [pending(f"team-{number}/web") for number in range(5)]
    server = ListingServer([pending("shop/one"), pending("agents/new", tried=False), *others])

    read(server, EventScope(None, "shop/one"))

    assert [request for request in event_lists(server) if "Warning" in request] == [
        f"{namespace} type=Warning" for namespace in ("agents", "default", "shop")
    ]


@pytest.mark.parametrize("status", [403, 404, 410, 429, 500])
def test_events_that_cannot_be_listed_only_give_a_note(status: int) -> None:
    class Failing(ListingServer):
        def get(self, path: str, **options: object) -> HttpResponse:
            failure = HttpResponse(status, {"Retry-After": "0"}, b"{}")
            return failure if "/events?" in path else super().get(path)

    held = read(Failing(SMALL), EventScope())

    assert held.coverage.unreadable_kinds == {"Event"}
    assert [note.endswith(": events") for note in held.notes] == [True]


def test_right_to_list_only_the_events_of_the_own_namespace_gives_no_note() -> None:
    class OwnEvents(ListingServer):
        def get(self, path: str, **options: object) -> HttpResponse:
            is_other = "/events?" in path and "/team-3/" not in path
            return HttpResponse(403, {}, b"{}") if is_other else super().get(path)

    held = read(OwnEvents(troubled()), POD)

    assert (held.notes, list(held.all(Event))) == ((), ["team-3/db.FailedCreate"])


def test_warnings_that_are_cut_off_give_a_note_and_spare_the_refusals(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(lister, "MAX_SELECTED_ITEMS", TEAMS)
    noise = [event(pending("a/b"), f"Noise{number}") for number in range(TEAMS)]

    for scope in (POD, EVERYTHING):
        held = read(ListingServer([*noise, *troubled()]), scope)

        assert held.notes == (f"{lister.LIST_TRUNCATED} Warnings of all namespaces",)
        assert len(held.all(Event)) == TEAMS


def test_snapshot_file_says_that_warnings_were_cut_off(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    noise = [event(pending("a/b"), f"Noise{number}") for number in range(TEAMS)]
    path, noted = tmp_path / "snapshot.json", []
    for limit in (lister.MAX_SELECTED_ITEMS, TEAMS):
        monkeypatch.setattr(lister, "MAX_SELECTED_ITEMS", limit)
        held = read(ListingServer([*noise, *troubled()]), EVERYTHING)
        path.write_bytes(b"".join(encode_snapshot(trim_snapshot(held))))
        noted.append(any("more Warnings" in note for note in read_files([str(path)]).notes))

    assert noted == [False, True]


def test_busy_namespace_is_not_read_to_its_end_for_one_pod(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(lister, "MAX_SELECTED_ITEMS", 5)
    pod = pending("shop/new", tried=False)
    noise = [event(pending("shop/b"), f"Noise{number}", "Normal") for number in range(100)]
    server = ListingServer([*noise, pod, event(pod, "Gated", "Normal")])

    held = read(server, EventScope("shop", "new"))

    assert (held.notes, list(held.all(Event))) == ((), ["shop/new.Gated"])
    assert len(event_lists(server)) == 6


@pytest.mark.parametrize("target", [POD.target, "deploy/web3x", "kind3x/team-3/owner"])
def test_owners_are_read_up_to_the_top(target: str) -> None:
    assert owners_in(read(ListingServer(troubled()), EventScope(None, target))) == OWNERS


def test_overview_names_the_kinds_of_owners_that_it_leaves_out_and_a_snapshot_has_them() -> None:
    overview, whole = (
        read(ListingServer(troubled()), scope) for scope in (EventScope(), EVERYTHING)
    )

    assert overview.notes[0].startswith(
        "not read, because there are too many kinds of owners: Kind"
    )
    assert "Kind11x.example.com" in overview.coverage.unreadable_kinds
    assert (whole.notes, whole.coverage.unreadable_kinds, len(owners_in(whole))) == (
        (),
        set(),
        3 * TEAMS,
    )


def test_snapshot_has_an_object_that_owns_nothing_if_it_has_a_warning() -> None:
    ledger = custom("Ledger", "shop/books")
    fine = custom("Ledger", "shop/fine", status={"phase": "Ready"})
    items = [item("v1", "Node", "n1"), ledger, event(ledger, "Lost"), fine]

    assert owners_in(read(ListingServer(items), EVERYTHING)) == ["Ledger.example.com/books"]


def test_role_without_the_optional_rights_gives_no_note_unless_the_kind_is_asked_about() -> None:
    server = ListingServer(troubled(), {"cronjobs", "leases", "kind3xs"})

    held = read(server, POD)

    assert held.notes == ()
    assert held.coverage.unreadable_kinds == {"CronJob", "Lease", "Kind3x.example.com"}
    assert not held.was_read(CronJob)
    assert not held.was_read(Lease)
    assert read(server, EventScope("team-3", "kind3x/a")).notes == (
        "forbidden: Kind3x.example.com",
    )
    assert read(server, EventScope("team-3", "cj/a")).notes[0].startswith("CronJobs could not be")


def test_owner_is_said_to_be_unread_if_discovery_lists_no_resources() -> None:
    held = read(ListingServer(troubled(), aggregated=False), POD)

    assert held.notes == ("not read, because discovery does not list them: Kind3x.example.com",)
    assert held.coverage.unreadable_kinds == {"Kind3x.example.com"}


def test_owners_that_own_each_other_are_read_once() -> None:
    first = custom("Ledger", "shop/a", custom("Shard", "shop/b"))
    server = ListingServer([first, custom("Shard", "shop/b", first), pending("shop/p", first)])

    assert len(owners_in(read(server, EventScope("shop", "p")))) == 2
    assert sum("example.com" in path for path in server.asked) == 2


def test_simulations_and_check_read_nothing_that_only_explanations_need() -> None:
    server = ListingServer(troubled())

    read_cluster(server)

    words = ("events", "leases", "example.com")
    asked = [path for path in server.asked if any(word in path for word in words)]
    assert asked == ["/api/v1/events?limit=5000&fieldSelector=reason=FailedCreate"]


@pytest.mark.parametrize(("bare", "full"), [("n1", "node/n1"), ("team-3/db", "sts/team-3/db")])
def test_name_without_its_kind_reads_the_same_events(bare: str, full: str) -> None:
    servers = {target: ListingServer(troubled()) for target in (bare, full)}
    for target, server in servers.items():
        read(server, EventScope(None, target))

    assert event_lists(servers[bare]) == event_lists(servers[full]) != []


def test_note_on_many_forbidden_kinds_is_short() -> None:
    forbidden = ("nodes", "persistentvolumes", "storageclasses", "csinodes", "priorityclasses")

    snapshot = read_cluster(ListingServer(troubled(), forbidden), essential=[Pod])

    assert snapshot.notes == (
        "forbidden: nodes and 4 more kinds (-v lists them); "
        "kschedx rbac prints the necessary rights",
    )


def test_scale_ups_for_other_replicas_are_read_if_a_group_is_at_its_maximum() -> None:
    owner = item("apps/v1", "ReplicaSet", "shop/web")
    waiting = pending("shop/web-a", owner)
    running = item("v1", "Pod", "shop/web-b", owner, status={"phase": "Running"})
    message = "pod didn't trigger scale-up: 1 max node group size reached"
    declined = event(waiting, "NotTriggerScaleUp", "Normal", message=message)
    grown = event(running, "TriggeredScaleUp", "Normal")
    server = ListingServer([owner, waiting, running, declined, grown])

    snapshot = read(server, EventScope(None, "shop/web-a"))

    assert "shop/web-b.TriggeredScaleUp" in snapshot.all(Event)


def test_requests_for_events_are_all_sent_before_any_is_answered() -> None:
    scope, expected = LISTS["a pod"]
    all_sent = Barrier(len(expected), timeout=10)

    class Waiting(ListingServer):
        def get(self, path: str, **options: object) -> HttpResponse:
            if "/events?" in path:
                all_sent.wait()
            return super().get(path, **options)

    read(server := Waiting(SMALL), scope)

    assert event_lists(server) == sorted(expected)
