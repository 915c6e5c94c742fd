"""A question requests only the ReplicaSets that it needs, and its answer stays the same."""

import json
import os
from collections.abc import Iterator, Sequence
from pathlib import Path
from unittest import mock

import pytest

from benchmarks.clusters import as_stored
from kschedx.input.live import replica_sets
from kschedx.input.live.client import HttpResponse
from kschedx.input.live.lister import Lister
from kschedx.input.live.nearby import EventScope
from kschedx.input.live.read import read_cluster
from kschedx.model.api.workloads.replicaset import ReplicaSet
from kschedx.model.snapshot.on_demand import Part
from kschedx.model.snapshot.retired import without_retired
from kschedx.model.snapshot.snapshot import Snapshot
from tests.input.live.listing_server import ListingServer, Raw
from tests.questions import QUESTIONS, Answer, ask
from tests.recorded.corpus import names_in, recording
from tests.recorded.servers import connected
from tests.sample import PARTS, part_of

NO_ROOM = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}


class TableServer(ListingServer):
    """Also lists ReplicaSets as a table. It refuses the paths that contain `refused`."""

    refused = "nothing"

    def get(self, path: str, **options: object) -> HttpResponse:
        if self.refused in path:
            return HttpResponse(403, {}, b"{}")
        response = super().get(path, **options)
        if "as=Table" not in str(options.get("accept")) or response.status != 200:
            return response
        rows = [
            [
                each["metadata"]["name"],
                each["spec"].get("replicas", 1),
                each.get("status", {}).get("replicas", 0),
            ]
            for each in json.loads(response.body)["items"]
        ]
        table = {
            "columnDefinitions": [{"name": name} for name in ("Name", "Desired", "Current")],
            "rows": [{"cells": cells} for cells in rows],
        }
        return HttpResponse(200, {}, json.dumps(table).encode())

    def replica_set_lists(self) -> list[str]:
        """Return "table", "labels", or "NAMESPACE/NAME" with empty parts for any, by request."""
        lists = []
        for path in (path for path in self.asked if "/replicasets" in path):
            namespace = path.partition("namespaces/")[2].partition("/")[0]
            name = path.partition("name=")[2]
            part = "labels" if "labelSelector" in path else f"{namespace}/{name}"
            lists.append("table" if "includeObject" in path else part)
        return sorted(lists)


@pytest.fixture(autouse=True)
def _every_cluster_is_large(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(replica_sets, "MAX_READ_AT_ONCE", 0)
    monkeypatch.setattr(Lister, "version", lambda _: ("v1.35.4", "2027-01-01T00:00:00Z"))


def workload(key: str, replicas: int, node: str = "n1", pods: int | None = None) -> list[Raw]:
    """Return a ReplicaSet and its pods, which request 1 cpu each."""
    namespace, name = key.split("/")
    container = {"name": "app", "image": "app", "resources": {"requests": {"cpu": "1"}}}
    template = {"metadata": {"labels": {"app": name}}, "spec": {"containers": [container]}}
    owner = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": name, "uid": key}
    replica_set = {
        "apiVersion": "apps/v1",
        "kind": "ReplicaSet",
        "metadata": {"name": name, "namespace": namespace, "uid": key},
        "spec": {"replicas": replicas, "template": template},
        "status": {"replicas": replicas},
    }
    return [replica_set] + [
        {
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": {
                "name": f"{name}-{number}",
                "namespace": namespace,
                "uid": f"{key}-{number}",
                "ownerReferences": [{**owner, "controller": True}],
            },
            "spec": {
                "containers": [container],
                "nodeName": node,
                "schedulerName": "default-scheduler",
            },
            "status": {"phase": "Running"}
            if node
            else {"phase": "Pending", "conditions": [NO_ROOM]},
        }
        for number in range(replicas if pods is None else pods)
    ]


def node(name: str, cpu: int) -> Raw:
    status = {
        "allocatable": {"cpu": str(cpu), "pods": "110"},
        "conditions": [{"type": "Ready", "status": "True"}],
    }
    return {"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}, "status": status}


CLUSTER = [
    node("n1", 2),
    *workload("a/old", 0),
    *workload("a/one", 1),
    *workload("b/two", 1),
    *workload("c/old", 0),
    *workload("shop/web", 1, node=""),
]
WHY = "why", "web-0", "-n", "shop", "--no-fixes"


def answer(server: ListingServer, folder: Path, *question: str) -> Answer:
    with connected(server, folder) as source:
        return ask(question[0], *source, *question[1:])


def read(server: ListingServer, connect: object = None) -> Snapshot:
    reader = replica_sets.ReplicaSetReader(server, connect, ["shop"])
    return read_cluster(server, events=EventScope("shop", "web-0"), replica_sets=reader)


@pytest.mark.parametrize(
    ("question", "expected"),
    [
        (WHY, ["a/one", "b/two", "shop/", "table"]),
        (("why", "shop/web-0", "--no-fixes"), ["a/one", "b/two", "shop/", "table"]),
        (("why", "web", "-n", "shop", "--no-fixes"), ["a/one", "b/two", "shop/", "table"]),
        (WHY[:-1], ["labels", "shop/", "table"]),
        (("why", "web-0"), ["/"]),
        ((*WHY, "-v"), ["/"]),
        (("why", "--no-fixes"), ["labels", "shop/", "table"]),
        (("why", "pods", "-n", "shop", "--no-fixes"), ["labels", "shop/", "table"]),
        (("capacity",), ["table"]),
        (("capacity", "-n", "shop"), ["table"]),
        (("verify",), ["table"]),
    ],
)
def test_question_requests_its_namespace_and_what_the_answer_names(
    tmp_path: Path, question: Sequence[str], expected: list[str]
) -> None:
    assert answer(server := TableServer(CLUSTER), tmp_path, *question).code == 0
    assert server.replica_set_lists() == expected


def test_few_are_all_read_with_the_other_kinds(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(replica_sets, "MAX_READ_AT_ONCE", 5)
    read(server := TableServer(CLUSTER))

    assert server.replica_set_lists() == ["/", "table"]


def test_all_are_read_from_a_server_without_tables() -> None:
    assert isinstance(read(ListingServer(CLUSTER)).all(ReplicaSet), dict)


def test_refusal_is_known_before_the_answer() -> None:
    assert not read(TableServer(CLUSTER, forbidden=["replicasets"])).was_read(ReplicaSet)


def test_warnings_are_read_where_a_replica_set_of_another_namespace_lacks_pods() -> None:
    read(server := TableServer([*CLUSTER, *workload("d/one", 1, pods=0)]))

    assert server.replica_set_lists() == ["/one", "shop/", "table"]
    assert any("/namespaces/d/events" in path for path in server.asked)


def test_late_refusal_is_an_error(tmp_path: Path) -> None:
    server = TableServer(CLUSTER)
    server.refused = "/namespaces/b/replicasets"

    code, out, err = answer(server, tmp_path, *WHY)

    assert (code, out) == (3, "")
    assert err.startswith("error[read-failed]: the list of ReplicaSet objects has failed")


def test_what_was_read_stays_as_it_is_when_the_rest_is_read() -> None:
    items = [*CLUSTER]
    snapshot = read(TableServer(items))
    objects = snapshot.all(ReplicaSet)
    objects.expect([Part("a", "one")])
    web = objects["shop/web"]
    items[:] = [*workload("a/old", 0), *workload("shop/new", 0), *workload("shop/web", 7, pods=0)]

    assert list(objects) == ["a/old", "shop/web", "a/one"]
    assert objects["shop/web"] is web
    assert snapshot.original_document(web)["spec"]["replicas"] == 1


def test_lookups_in_many_namespaces_end_in_one_request_for_all() -> None:
    snapshot = read(server := TableServer(CLUSTER))

    found = [snapshot.get(ReplicaSet, f"{namespace}/old") is not None for namespace in "abcdef"]

    assert found == [True, False, True, False, False, False]
    assert server.replica_set_lists() == ["/", "a/", "b/", "c/", "shop/", "table"]


def test_forked_process_uses_a_connection_of_its_own() -> None:
    other = TableServer(CLUSTER)
    snapshot = read(TableServer(CLUSTER), lambda: other)

    with mock.patch("os.getpid", return_value=os.getpid() + 1):
        assert snapshot.get(ReplicaSet, "a/one") is not None

    assert other.replica_set_lists() == ["a/"]


def test_refusal_that_quotes_a_command_is_hidden_in_a_replica_set_that_is_read_late() -> None:
    (refused,) = workload("e/refused", 0)
    refused["spec"]["template"]["spec"]["containers"][0]["args"] = ["hunter2secret"]
    condition = {"type": "ReplicaFailure", "status": "True", "reason": "FailedCreate"}
    refused["status"]["conditions"] = [{**condition, "message": "denied: hunter2secret"}]

    late = read(TableServer([*CLUSTER, refused])).get(ReplicaSet, "e/refused")

    assert late.conditions[0].message.startswith("denied: ")
    assert "hunter2" not in late.conditions[0].message


AS_STORED = sorted(
    as_stored.cluster(nodes=15, pods_per_node=5),
    key=lambda each: f"{each['metadata'].get('namespace')}/{each['metadata']['name']}",
)
LEDGER = as_stored.PENDING_POD
NEW_IMAGE = "kubectl", "set", "image", "deploy/app-1", "-n", "team-1", "app=other:2"


@pytest.mark.parametrize(
    ("question", "namespace"),
    [
        (("why", LEDGER), "team-0"),
        (("why",), "team-0"),
        (("preempt", LEDGER), "team-0"),
        (("simulate-drain", as_stored.node_name(1)), "team-0"),
        (("simulate-upgrade", "deploy/team-1/app-1"), "team-1"),
        (("try", "--dry-run=none", "--", *NEW_IMAGE), "team-1"),
    ],
)
def test_simulation_reads_only_the_history_of_the_namespace_that_it_is_about(
    tmp_path: Path, question: Sequence[str], namespace: str
) -> None:
    on_demand = answer(server := TableServer(AS_STORED), tmp_path, *question)

    assert on_demand == answer(ListingServer(AS_STORED), tmp_path, *question)
    assert on_demand.code == 0, on_demand.err
    assert server.replica_set_lists() == ["labels", "labels", "table", f"{namespace}/"]


def in_use(items: Sequence[Raw]) -> tuple[list[str], list[str]]:
    """Return the keys of the ReplicaSets that a simulation gets, and the requests for them."""
    reader = replica_sets.ReplicaSetReader(server := TableServer(items), None, [], simulates=True)
    snapshot = read_cluster(server, replica_sets=reader)
    return list(without_retired(snapshot, ReplicaSet)), server.replica_set_lists()


def with_hash(items: list[Raw], value: str) -> list[Raw]:
    items[0]["metadata"]["labels"] = {"pod-template-hash": value}
    return items


def test_those_in_use_are_selected_by_their_hashes() -> None:
    items = [*with_hash(workload("a/web-1", 0), "1"), *with_hash(workload("a/web-2", 1), "2")]

    assert in_use([*items, *workload("b/bare", 0)]) == (
        ["a/web-2", "b/bare"],
        ["labels", "labels", "table"],
    )


def test_all_are_read_if_a_name_does_not_end_in_its_hash() -> None:
    assert in_use(with_hash(workload("a/web-1", 1), "2")) == (
        ["a/web-1"],
        ["/", "labels", "labels", "table"],
    )


def test_all_are_read_if_the_server_would_compare_too_many_hashes(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(replica_sets, "MAX_SELECTED_BY_HASH", 0)

    assert in_use(with_hash(workload("a/web-1", 1), "1")) == (["a/web-1"], ["/", "table"])


def recorded_clusters(part: int) -> Iterator[tuple[str, list[Raw]]]:
    for name, words in QUESTIONS.items():
        if part_of(name) == part and name.startswith("incidents/") and words[-1].endswith(".json"):
            yield name, json.loads(Path(words[-1]).read_bytes()).get("items", [])
    for story in names_in("moments"):
        if part_of(story) == part:
            moments = recording("moments", story)["moments"]
            yield story, moments[len(moments) // 2]["items"]


def questions_about(items: Sequence[Raw]) -> Iterator[tuple[str, ...]]:
    """Yield questions that read ReplicaSets on demand, if there are any."""
    pods = [each for each in items if each["kind"] == "Pod"]
    pending = [pod for pod in pods if pod.get("status", {}).get("phase") == "Pending"]
    deployments = [each for each in items if each["kind"] == "Deployment"]
    if any(each["kind"] == "ReplicaSet" for each in items):
        for each in (*pending[:1], *deployments[-1:]):
            metadata = each["metadata"]
            target = f"{each['kind'].lower()}/{metadata['name']}"
            yield "why", target, "-n", metadata["namespace"], "--no-fixes", "-o", "json"
        for each in pending[:1]:
            yield "why", f"{each['metadata']['namespace']}/{each['metadata']['name']}", "-o", "json"
        if any(each["kind"] == "Node" for each in items):
            yield "capacity", "-o", "json"


@pytest.mark.law
@pytest.mark.parametrize("part", PARTS)
def test_answer_is_the_same_as_with_all_replica_sets(tmp_path: Path, part: int) -> None:
    compared = 0
    for name, items in recorded_clusters(part):
        for question in questions_about(items):
            on_demand = answer(server := TableServer(items), tmp_path, *question)

            assert on_demand == answer(ListingServer(items), tmp_path, *question), name
            assert on_demand.code == 0, (name, on_demand.err)
            compared += "/" not in server.replica_set_lists()
    assert compared
