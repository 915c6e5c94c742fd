"""A followed cluster equals a new list, or is listed again, whatever happens to its watches."""

import copy
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from functools import partial
from pathlib import Path
from types import SimpleNamespace

import pytest

from kschedx.base.errors import KschedxError
from kschedx.input.live import watches
from kschedx.input.live.access import ClusterAccess, ClusterOptions
from kschedx.input.live.follower import Follower
from kschedx.input.live.lister import Lister
from kschedx.input.live.nearby import EventScope
from kschedx.input.live.read import read_cluster
from kschedx.input.live.watches import Watches
from kschedx.model.api.node import Node
from kschedx.model.api.other_object import OtherObject
from kschedx.model.api.pod import Pod
from kschedx.model.snapshot import kinds
from kschedx.model.snapshot.snapshot import Snapshot
from tests.input.live.listing_server import ListingServer
from tests.input.live.plugins import API, answer
from tests.input.live.watched_cluster import WatchedCluster, event_line, wait_until, watched_cluster
from tests.replay.simulate.clusters import deployment, node, pod

PODS = kinds.BY_TYPE[Pod]
BEFORE = ["default/m"]
AFTER = ["default/a", "default/m"]
ADDED = pod("a", "1")


class Reader:
    """Asks questions of one follower."""

    def __init__(self, kubeconfig: str) -> None:
        self.access = ClusterAccess(ClusterOptions(kubeconfig=kubeconfig))
        self.follower = Follower(partial(Watches, self.access.connect))

    def snapshot(self, *, is_followed: bool = True) -> Snapshot:
        with closing(self.access.connect()) as connection:
            return read_cluster(connection, follower=self.follower if is_followed else None)

    def pods(self) -> list[str]:
        """Return the keys of the pods. No other kind is read, so that there is only one watch."""
        with closing(self.access.connect()) as connection:
            lister = Lister(connection, sleep=lambda _: None, follower=self.follower)
            lister.begin()
            return list(lister.read(PODS).objects)

    def follow_pods(self) -> None:
        """List the pods, and wait until their watch runs."""
        assert self.pods() == BEFORE
        self.follower.catch_up()
        assert self.follower.lists_of_pods


@pytest.fixture
def cluster() -> Iterator[WatchedCluster]:
    with watched_cluster([node("n2"), pod("m", "1", on="n2")]) as running:
        yield running


@pytest.fixture
def reader(
    cluster: WatchedCluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> Iterator[Reader]:
    monkeypatch.setattr(watches, "_PROOF_SECONDS", 0.05)
    monkeypatch.setattr(watches, "_SETTLE_SECONDS", 30)  # for a busy machine
    reader = Reader(cluster.write_kubeconfig(tmp_path / "kubeconfig"))
    yield reader
    reader.follower.forget()
    reader.follower.catch_up()


def contents(snapshot: Snapshot) -> tuple[object, ...]:
    """Return the objects in their order, and the originals."""
    in_order = {kind: list(objects.items()) for kind, objects in snapshot.objects.items()}
    return in_order, dict(snapshot.original_documents)


def move_clocks(monkeypatch: pytest.MonkeyPatch, *, wall: float, monotonic: float) -> None:
    clocks = SimpleNamespace(
        time=lambda: time.time() + wall,
        monotonic=lambda: time.monotonic() + monotonic,
        sleep=time.sleep,
    )
    monkeypatch.setattr(watches, "time", clocks)


def test_changes_give_the_snapshot_of_a_new_list_and_leave_earlier_ones_alone(cluster, reader):
    web, *parts = deployment("web", "1", "n2")
    cluster.put(web, *parts, pod("waits", "9"), pod("goes", "9"))
    steps = (
        lambda: cluster.put(node("n1"), node("n3"), pod("a", "9"), pod("z", "1", on="n1")),
        lambda: cluster.put(node("n2", "8"), web | {"spec": web["spec"] | {"replicas": 3}}),
        lambda: cluster.put(pod("waits", "9", on="n1")),  # only a waiting pod keeps its original
        lambda: (cluster.delete(pod("goes", "9")), cluster.delete(web)),
        lambda: (cluster.delete(node("n1")), cluster.put(node("n1", "2"))),
    )
    handed_out = [reader.snapshot()]
    copies = [copy.deepcopy(contents(handed_out[0]))]
    assert (Pod, "default/waits") in handed_out[0].original_documents

    for step in steps:
        step()
        cluster.lists.clear()
        handed_out.append(reader.snapshot())
        assert {request.plural for request in cluster.lists} <= {"events"}
        copies.append(contents(reader.snapshot(is_followed=False)))
        assert copies[-1] != copies[-2]

    assert list(map(contents, handed_out)) == copies
    assert list(handed_out[-1].all(Node)) == ["n1", "n2", "n3"]


def test_a_list_is_not_shared_by_a_typed_kind_and_an_untyped_one(cluster, reader):
    metadata = {"name": "web", "namespace": "default"}
    cluster.put({"apiVersion": "argoproj.io/v1alpha1", "kind": "Rollout", "metadata": metadata})
    typed = kinds.kind_of("argoproj.io/v1alpha1", "Rollout")
    with closing(reader.access.connect()) as connection:
        lister = Lister(connection, follower=reader.follower)
        lister.begin()
        (untyped,) = lister.custom_kinds("rollouts")
        results = lister.read(typed), lister.select(untyped, "")

    types = [type(item) for result in results for item in result.objects.values()]
    assert types == [typed.type, OtherObject]


def test_a_watch_that_ends_on_time_goes_on_from_its_bookmark(cluster, reader, monkeypatch):
    monkeypatch.setattr(watches, "WATCH_SECONDS", 0.2)
    reader.follow_pods()

    version = cluster.bookmark("pods")
    wait_until(lambda: cluster.watches_of("pods")[-1]["resourceVersion"] == version)
    cluster.compact()
    cluster.put(ADDED)

    assert reader.pods() == AFTER
    assert cluster.lists_of("pods") == 1
    assert {query["timeoutSeconds"] for query in cluster.watches_of("pods")} == {"0.2"}
    assert cluster.watches_of("pods")[0]["allowWatchBookmarks"] == "true"


@pytest.mark.parametrize("cleanly", [False, True])
def test_a_cut_watch_catches_up_without_a_new_list(cluster, reader, cleanly):
    reader.follow_pods()
    cluster.silence()
    cluster.put(ADDED)
    cluster.cut(cleanly=cleanly)

    assert reader.pods() == AFTER
    assert cluster.lists_of("pods") == 1


@pytest.mark.parametrize("status", [200, 403, 410, 429, 500])
def test_a_cut_watch_that_cannot_go_on_is_listed_again(cluster, reader, status):
    reader.follow_pods()
    cluster.silence()
    cluster.put(ADDED)
    cluster.compact()  # with the status 200, the stream reports that it has expired
    cluster.watch_status = status
    cluster.cut()

    assert reader.pods() == AFTER
    assert cluster.lists_of("pods") == 2


def test_a_refused_watch_is_not_requested_for_each_question(cluster, reader, monkeypatch):
    cluster.watch_status = 403
    assert reader.pods() == BEFORE
    cluster.put(ADDED)

    assert [reader.pods() for _ in range(3)] == [AFTER] * 3
    assert (cluster.lists_of("pods"), len(cluster.watches)) == (4, 1)

    cluster.watch_status = 200  # the role has been applied again
    move_clocks(monkeypatch, wall=601, monotonic=601)
    assert [reader.pods() for _ in range(3)] == [AFTER] * 3
    assert (cluster.lists_of("pods"), len(cluster.watches)) == (5, 2)


def test_a_throttled_watch_is_tried_again_with_the_next_list(cluster, reader):
    cluster.watch_status = 429
    assert reader.pods() == BEFORE
    wait_until(lambda: cluster.watches)
    cluster.put(ADDED)
    cluster.watch_status = 200

    assert [reader.pods() for _ in range(3)] == [AFTER] * 3
    assert cluster.lists_of("pods") == 2


def test_a_watch_that_never_gets_a_response_delays_only_one_question(cluster, reader, monkeypatch):
    monkeypatch.setattr(watches, "_SETTLE_SECONDS", 0.1)
    cluster.holds_headers = True
    assert reader.pods() == BEFORE
    wait_until(lambda: cluster.watches)
    cluster.put(ADDED)

    assert [reader.pods() for _ in range(3)] == [AFTER] * 3
    assert (cluster.lists_of("pods"), len(cluster.watches)) == (4, 1)


def test_a_silent_watch_is_replaced_when_it_does_not_end(cluster, reader, monkeypatch):
    monkeypatch.setattr(watches, "WATCH_SECONDS", 0.2)
    monkeypatch.setattr(watches, "_LATE_SECONDS", 0.2)
    reader.follow_pods()
    wait_until(
        lambda: cluster.silence() or cluster.watches_of("pods")[-1]["timeoutSeconds"] != "0.2"
    )
    cluster.put(ADDED)

    wait_until(lambda: reader.pods() == AFTER)


def test_a_silent_watch_is_not_trusted_beyond_the_stated_age(cluster, reader, monkeypatch):
    reader.follow_pods()
    cluster.silence()
    cluster.put(ADDED)

    move_clocks(monkeypatch, wall=30, monotonic=30)
    assert reader.pods() == BEFORE
    move_clocks(monkeypatch, wall=60, monotonic=60)
    assert reader.pods() == AFTER


def test_a_watch_that_ends_late_confirms_nothing(cluster, reader, monkeypatch):
    monkeypatch.setattr(watches, "WATCH_SECONDS", 0.1)
    monkeypatch.setattr(watches, "_LATE_SECONDS", 0.1)
    cluster.late_seconds = 20  # a proxy passes the bytes on too slowly
    assert reader.pods() == BEFORE

    wait_until(lambda: reader.follower.catch_up() or not reader.follower.numbers)

    assert [query["timeoutSeconds"] for query in cluster.watches_of("pods")] == ["0.1", "0.05"]


def test_half_an_event_is_not_taken_for_no_change(cluster, reader, monkeypatch):
    reader.follow_pods()
    monkeypatch.setattr(watches, "_SETTLE_SECONDS", 0.1)
    cluster.send("pods", event_line("ADDED", ADDED)[:20])
    cluster.silence()
    cluster.put(ADDED)

    assert reader.pods() == AFTER


@pytest.mark.parametrize("seconds", [10, -10])
def test_the_cluster_is_listed_again_after_a_sleep(cluster, reader, monkeypatch, seconds):
    reader.follow_pods()
    cluster.silence()
    cluster.put(ADDED)
    move_clocks(monkeypatch, wall=seconds, monotonic=0)

    assert reader.pods() == AFTER


def test_the_cluster_is_listed_again_if_the_round_trip_needs_a_second_attempt(cluster, reader):
    reader.follow_pods()
    cluster.silence()
    cluster.put(ADDED)
    cluster.dropped_requests = 1

    assert reader.pods() == AFTER


def test_a_lost_right_fails_as_without_a_follower(cluster, reader):
    reader.snapshot()
    reader.follower.catch_up()
    cluster.forbidden = {"pods"}  # the open watches go on, as on a real server

    errors = []
    for is_followed in (True, False):
        with pytest.raises(KschedxError) as caught:
            reader.snapshot(is_followed=is_followed)
        errors.append((caught.value.code, caught.value.message, caught.value.hint))

    assert errors[0] == errors[1]
    assert errors[0][0] == "forbidden"


VERSIONED = {"name": "m", "namespace": "default", "resourceVersion": "99"}


@pytest.mark.parametrize(
    "line",
    [
        b"<html>Bad Gateway</html>\n",
        b"\xff\n",
        b'{"type": "ADDED", "object": {"metadata": {"resourceVersion": "\xff"}}}\n',
        b"{}\n",
        event_line("ADDED", None),
        event_line("ADDED", {"metadata": {"name": "x"}}),
        event_line("RENAMED", pod("other", "1") | {"metadata": VERSIONED | {"name": "other"}}),
        event_line("MODIFIED", ADDED | {"metadata": VERSIONED, "spec": {"containers": 7}}),
        event_line("MODIFIED", {"kind": "Status", "metadata": VERSIONED, "status": "Failure"}),
        b'{"type": "ADDED", "object": %s}\n' % (b"[" * 100_000),
    ],
    ids=lambda line: repr(line[:40]),
)
def test_an_undecodable_event_leads_to_a_new_list(cluster, reader, line):
    reader.follow_pods()
    cluster.send("pods", line)
    cluster.put(ADDED)

    assert reader.pods() == AFTER
    assert cluster.lists_of("pods") == 2


def test_a_rejected_watch_makes_the_plugin_run_again(cluster, tmp_path):
    script = tmp_path / "plugin.sh"
    script.write_text(answer(token="alice-1"))
    plugin = {"apiVersion": API, "command": "sh", "args": [str(script)], "interactiveMode": "Never"}
    kubeconfig = cluster.write_kubeconfig(tmp_path / "kubeconfig", {"exec": plugin})
    # In a shell, the process of the watches has credentials of its own, and sends no other request.
    with closing(ClusterAccess(ClusterOptions(kubeconfig=kubeconfig)).connect()) as connection:
        script.write_text(answer(token="alice-2"))
        cluster.rejected_tokens = {"alice-1"}
        statuses = []
        for _ in range(2):
            path = "/api/v1/pods?watch=true&resourceVersion=2&timeoutSeconds=1"
            with closing(connection.watch(path, 30)) as stream:
                statuses.append(stream.status)

    assert statuses == [401, 200]


def test_kind_that_is_not_served_is_asked_for_again_only_when_discovery_has_it():
    kind = kinds.BY_NAME["DeviceTaintRule"]
    follower = Follower(partial(Watches, None))

    def requests(*items):
        server = ListingServer(items, failures={(kind.groups[0], kind.plural): 404})
        lister = Lister(server, follower=follower)
        lister.begin()
        assert lister.read(kind).objects == {}
        return sum(kind.plural in path for path in server.asked)

    rule = {"apiVersion": "resource.k8s.io/v1", "kind": kind.name, "metadata": {"name": "a"}}
    assert [requests(), requests(), requests(rule)] == [1, 0, 1]


def test_events_are_requested_beside_the_round_trip_and_again_only_for_a_new_pod(cluster, reader):
    def event_requests():
        cluster.lists.clear()
        with closing(reader.access.connect()) as connection:
            read_cluster(connection, follower=reader.follower, events=EventScope())
        selectors = (
            each.query["fieldSelector"] for each in cluster.lists if each.plural == "events"
        )
        return sorted(selectors)

    def waiting(name):
        item = pod(name, "9")
        item["metadata"]["uid"] = name
        item["status"] = {"conditions": [{"type": "PodScheduled", "status": "False"}]}
        return item

    cluster.put(waiting("old"))
    plain = event_requests()
    assert "involvedObject.uid=old" in plain
    assert event_requests() == plain

    cluster.gate.clear()  # the round trip ends only after the pod has come
    with ThreadPoolExecutor(1) as pool:
        cluster.lists.clear()
        asking = pool.submit(event_requests)
        wait_until(lambda: len(cluster.lists) == len(plain))
        cluster.put(waiting("new"))
        cluster.gate.set()
        assert asking.result() == sorted([*plain, "involvedObject.uid=new"])
