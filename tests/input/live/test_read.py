"""Lists from a server with scripted answers."""

from __future__ import annotations

import itertools
import json
import threading
from collections.abc import Iterator, Sequence
from typing import Any

import pytest

from kschedx.base.errors import KschedxError
from kschedx.base.words import OnProgress
from kschedx.input.files import parts
from kschedx.input.live import lister, retries
from kschedx.input.live.client import HttpResponse, NoAnswerError
from kschedx.input.live.lister import Lister, ListResult, read_names
from kschedx.input.live.read import read_cluster
from kschedx.model.api.core import ConfigMap
from kschedx.model.api.devices import DeviceTaintRule, ResourceClaim
from kschedx.model.api.node import Node
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.scheduling import KubePodGroup
from kschedx.model.api.volcano import Queue
from kschedx.model.api.webhooks import ValidatingAdmissionPolicy, ValidatingAdmissionPolicyBinding
from kschedx.model.snapshot.custom_resources import TYPES
from kschedx.model.snapshot.kinds import ALL, BY_TYPE, kind_of
from tests.input.live.scripted_server import Server, groups, lost, page, status
from tests.replay.simulate.custom_workloads import advanced_set, clone_set, leader_worker_set

NODES = BY_TYPE[Node]
BUDGETS = BY_TYPE[PodDisruptionBudget]
QUEUES = BY_TYPE[Queue]
Scripted = HttpResponse | NoAnswerError


class Script:
    """Returns its answers in order and records the requests."""

    display_name = "context test"

    def __init__(self, *answers: Scripted) -> None:
        self._answers = list(answers)
        self.asked: list[str] = []

    def get(self, path: str, **options: object) -> HttpResponse:
        self.asked.append(path)
        answer = self._answers.pop(0)
        if isinstance(answer, NoAnswerError):
            raise answer
        return answer


EXPIRED = status(410, "token too old")
ONE = "/api/v1/nodes?limit=500&resourceVersion=0"
TWO = "/api/v1/nodes?limit=500&continue=t"
AGAIN = "/api/v1/nodes?limit=500"
WHOLE = "/api/v1/nodes"

READ: dict[str, tuple[Sequence[Scripted], Sequence[str], Sequence[str], Sequence[float]]] = {
    "one page": ([page("a", "b")], ["a", "b"], [ONE], []),
    "an empty list": ([page()], [], [ONE], []),
    "two pages": ([page("a", token="t", left=1), page("b")], ["a", "b"], [ONE, TWO], []),
    "expired once": (
        [page("a", token="t"), EXPIRED, page("b", token="t"), page("c")],
        ["b", "c"],
        [ONE, TWO, AGAIN, TWO],
        [],
    ),
    "expired again: in one piece": (
        [*[page("a", token="t"), EXPIRED] * 3, page("a", "b")],
        ["a", "b"],
        [ONE, TWO, AGAIN, TWO, AGAIN, TWO, WHOLE],
        [],
    ),
    "busy, with the server's delay": (
        [status(429, headers={"Retry-After": "3"}), page("a")],
        ["a"],
        [ONE, ONE],
        [3.0],
    ),
    "busy ten times, which kubectl outlasts": (
        [*[status(429, headers={"Retry-After": "1"})] * 10, page("a")],
        ["a"],
        [ONE] * 11,
        [1.0] * 10,
    ),
    "busy, with a delay too long": (
        [status(429, headers={"retry-after": "100000"}), page("a")],
        ["a"],
        [ONE, ONE],
        [60.0],
    ),
    "failing, each wait twice as long": (
        [status(500), status(503), status(504), page("a")],
        ["a"],
        [ONE] * 4,
        [0.25, 0.5, 1.0],
    ),
    "a connection that breaks": ([lost(), page("a")], ["a"], [ONE, ONE], [0.25]),
    "half a page": (
        [HttpResponse(200, {}, b'{"kind":"NodeList","items":[{"meta'), page("a")],
        ["a"],
        [ONE, ONE],
        [0.25],
    ),
}


@pytest.mark.parametrize(("answers", "names", "asked", "waits"), READ.values(), ids=READ.keys())
def test_list_is_read_with_the_expected_pages_and_retries(
    answers: Sequence[Scripted], names: Sequence[str], asked: Sequence[str], waits: Sequence[float]
) -> None:
    script = Script(*answers)
    waited: list[float] = []

    listed = Lister(script, waited.append).read(NODES)

    assert (list(listed.objects or ()), listed.failure_reason) == (list(names), "")
    assert (script.asked, waited) == (list(asked), list(waits))


def broken_off(*blocks: bytes) -> Iterator[bytes]:
    yield from blocks
    raise lost()


def test_a_long_list_is_read_while_it_arrives(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(lister, "PART_BYTES", 100)
    monkeypatch.setattr(parts, "PART_BYTES", 100)
    names = [f"n{number}" for number in range(50)]
    body = page(*names).body
    first, *more = (body[at : at + 200] for at in range(0, len(body), 200))
    counts: list[int] = []

    def read_nodes(*answers: Scripted) -> tuple[list[str], list[str]]:
        script = Script(*answers)
        progress: OnProgress = lambda what, done, total: counts.append(done)  # noqa: E731
        listed = Lister(script, lambda _: None, progress).read(NODES)
        return list(listed.objects or ()), script.asked

    assert read_nodes(HttpResponse(200, {}, first, more)) == (names, [ONE])
    assert len(counts) > len(more) / 2
    for broken in (broken_off(*more[:3]), more[:-1]):
        assert read_nodes(HttpResponse(200, {}, first, broken), page("a")) == (["a"], [ONE, AGAIN])
    pages = (
        page("a", token="t"),
        HttpResponse(200, {}, first, broken_off()),
        HttpResponse(200, {}, first, more),
    )
    assert read_nodes(*pages) == (["a", *names], [ONE, TWO, TWO])

    monkeypatch.setattr(lister, "MAX_OBJECTS", 20)
    with pytest.raises(KschedxError, match="the list of nodes never ends"):
        read_nodes(HttpResponse(200, {}, first, more))


def test_empty_page_is_followed_until_the_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    pages = page("a", token="t"), page(token="u"), page(token="v"), page("b")
    assert list(Lister(Script(*pages)).read(NODES).objects or ()) == ["a", "b"]

    monkeypatch.setattr(lister, "MAX_PAGES", 1)
    with pytest.raises(KschedxError, match="never ends"):
        Lister(Script(*pages)).read(NODES)


def test_an_endless_page_does_not_fill_the_memory(monkeypatch: pytest.MonkeyPatch) -> None:
    endless = HttpResponse(200, {}, b" " * 1000, itertools.repeat(b" " * 1000))
    monkeypatch.setattr(retries, "MAX_PAGE_BYTES", 100_000)
    monkeypatch.setattr(lister, "PART_BYTES", 1000)

    with pytest.raises(
        KschedxError, match="context test: the API server sent a page of over 1 GiB"
    ):
        Lister(Script(endless, endless)).read(NODES)


def test_names_are_read_from_a_long_page() -> None:
    body = page("a", "b").body
    cluster: Any = Script(HttpResponse(200, {}, body[:30], iter((body[30:50], body[50:]))))

    assert read_names(cluster, NODES, 1) == [("", "a"), ("", "b")]


def test_progress_is_reported_after_each_page() -> None:
    pages: list[tuple[str, int, int]] = []
    script = Script(page("a", "b", token="t", left=1), page("c"))

    Lister(script, progress=lambda *each: pages.append(each)).read(NODES)

    assert pages == [("nodes", 2, 3), ("nodes", 3, 3)]


UNREAD = {
    "forbidden": ([status(403, "nodes is forbidden")], "forbidden"),
    "forbidden half way": ([page("a", token="t"), status(403)], "forbidden"),
    "not served": ([status(404)], "not served"),
}


@pytest.mark.parametrize(("answers", "why"), UNREAD.values(), ids=UNREAD.keys())
def test_unreadable_kind_has_no_objects_and_a_reason(
    answers: Sequence[HttpResponse], why: str
) -> None:
    listed = Lister(Script(*answers)).read(NODES)

    assert (listed.objects, listed.failure_reason) == (None, why)


QUEUES_PATH = "/apis/scheduling.volcano.sh/v1beta1/queues?limit=500&resourceVersion=0"
VOLCANO = "scheduling.volcano.sh"


def resources(name: str, version: str, plural: str) -> HttpResponse:
    served = {"version": version, "resources": [{"resource": plural}], "freshness": "Current"}
    body = {"items": [{"metadata": {"name": name}, "versions": [served]}]}
    return HttpResponse(200, {}, json.dumps(body).encode())


QUEUES_READ: dict[str, tuple[Sequence[HttpResponse], ListResult, Sequence[str]]] = {
    "without Volcano": ([groups("apps")], ListResult(QUEUES, {}), []),
    "its group has other kinds only": (
        [resources(VOLCANO, "v1beta1", "podgroups")],
        ListResult(QUEUES, {}),
        [],
    ),
    "in another version": (
        [groups(VOLCANO, "v2")],
        ListResult(QUEUES, None, "not read, because they are served only as v2"),
        [],
    ),
    "failing": (
        [groups(VOLCANO, "v1beta1"), *[status(500)] * 3],
        ListResult(QUEUES, None, "not read, because the server failed to list them"),
        [QUEUES_PATH] * 3,
    ),
    "forbidden": (
        [resources(VOLCANO, "v1beta1", "queues"), status(403)],
        ListResult(QUEUES, None, "forbidden"),
        [QUEUES_PATH],
    ),
    "without discovery and Volcano": (
        [status(403), status(404)],
        ListResult(QUEUES, {}),
        [QUEUES_PATH],
    ),
}


@pytest.mark.parametrize(
    ("answers", "expected", "asked"), QUEUES_READ.values(), ids=QUEUES_READ.keys()
)
def test_optional_kind_is_read_only_if_the_cluster_has_it(
    answers: Sequence[HttpResponse], expected: ListResult, asked: Sequence[str]
) -> None:
    script = Script(*answers)
    reader = Lister(script, lambda _: None)
    reader.discover()

    assert reader.read(QUEUES) == expected
    assert script.asked == ["/apis", *asked]


CONFIG_MAP_PATH = (
    "/api/v1/configmaps?limit=500&resourceVersion=0"
    "&fieldSelector=metadata.name%3Dvolcano-scheduler-configmap"
)


CLUSTERS = TYPES["postgresql.cnpg.io", "Cluster"]
CLUSTERS_PATH = "/apis/postgresql.cnpg.io/v1/clusters?limit=500&resourceVersion=0"


def with_operator(clusters: HttpResponse) -> Server:
    pods = "/api/v1/pods?limit=500&resourceVersion=0"
    served = groups("postgresql.cnpg.io")
    return Server({ONE: page("n1"), pods: page(), "/apis": served, CLUSTERS_PATH: clusters})


def test_of_the_custom_kinds_only_served_ones_are_requested() -> None:
    server = with_operator(page("pg"))

    snapshot = read_cluster(server)

    paths = {kind.list_url_path() for kind in ALL if kind.is_custom}
    assert [path for path in server.asked if path.partition("?")[0] in paths] == [CLUSTERS_PATH]
    assert list(snapshot.all(CLUSTERS)) == ["/pg"]
    assert all(snapshot.was_read(kind.type) for kind in ALL if kind.is_custom)


def test_missing_rights_for_an_operator_give_no_note() -> None:
    snapshot = read_cluster(with_operator(status(403)))

    assert not snapshot.was_read(CLUSTERS)
    assert snapshot.notes == read_cluster(with_operator(page())).notes


def test_resources_that_a_question_does_not_need_count_as_not_read() -> None:
    server = with_operator(page("pg"))

    assert not read_cluster(server, with_operators=False).was_read(CLUSTERS)
    assert CLUSTERS_PATH not in server.asked


def test_only_the_config_map_of_volcano_is_read() -> None:
    nodes_and_pods = {ONE: page("n1"), "/api/v1/pods?limit=500&resourceVersion=0": page()}
    without = Server(nodes_and_pods)
    with_queues = Server(
        {
            **nodes_and_pods,
            QUEUES_PATH: page("default"),
            CONFIG_MAP_PATH: page("volcano-scheduler-configmap"),
        }
    )

    assert list(read_cluster(without).all(ConfigMap)) == []
    assert CONFIG_MAP_PATH not in without.asked
    assert list(read_cluster(with_queues).all(ConfigMap)) == ["/volcano-scheduler-configmap"]


def test_groups_of_kube_scheduler_are_read_only_for_a_pod_that_names_one() -> None:
    pods = "/api/v1/pods?limit=500&resourceVersion=0"
    groups = "/apis/scheduling.k8s.io/v1alpha2/podgroups?limit=500&resourceVersion=0"
    member = {"metadata": {"name": "p"}, "spec": {"schedulingGroup": {"podGroupName": "train"}}}
    without = Server({ONE: page("n1"), pods: page("p"), groups: page("train")})
    listed = HttpResponse(200, {}, json.dumps({"items": [member]}).encode())
    with_member = Server({ONE: page("n1"), pods: listed, groups: page("train")})

    read_cluster(without)

    assert groups not in without.asked
    assert list(read_cluster(with_member).all(KubePodGroup)) == ["/train"]


def test_the_status_of_cluster_autoscaler_is_read_whatever_labels_the_nodes_have() -> None:
    path = CONFIG_MAP_PATH.replace("volcano-scheduler-configmap", "cluster-autoscaler-status")
    server = Server(
        {
            ONE: page("n1"),
            "/api/v1/pods?limit=500&resourceVersion=0": page(),
            path: page("cluster-autoscaler-status"),
        }
    )

    assert list(read_cluster(server).all(ConfigMap)) == ["/cluster-autoscaler-status"]


def test_lister_falls_back_to_older_versions_of_an_api_group() -> None:
    script = Script(status(404), page())

    listed = Lister(script).read(BUDGETS)

    assert listed.objects == {}
    assert script.asked == [
        "/apis/policy/v1/poddisruptionbudgets?limit=500&resourceVersion=0",
        "/apis/policy/v1beta1/poddisruptionbudgets?limit=500&resourceVersion=0",
    ]


def test_of_the_older_versions_only_served_ones_are_requested() -> None:
    script = Script(resources("resource.k8s.io", "v1beta1", "resourceclaims"), status(404), page())
    reader = Lister(script)
    reader.discover()

    assert reader.read(BY_TYPE[ResourceClaim]).objects == {}
    assert [path.split("/")[3] for path in script.asked[1:]] == ["v1", "v1beta1"]


def test_config_maps_are_requested_at_the_same_time() -> None:
    both = threading.Barrier(2, timeout=60)

    class Waiting(Server):
        def get(self, path: str, **options: object) -> HttpResponse:
            if "configmaps" in path:
                both.wait()
                return page(path.rpartition("%3D")[2])
            return super().get(path)

    pods = "/api/v1/pods?limit=500&resourceVersion=0"
    server = Waiting({ONE: page("n1"), pods: page(), QUEUES_PATH: page("default")})

    assert len(read_cluster(server).all(ConfigMap)) == 2


def test_objects_of_an_older_api_version_are_converted() -> None:
    request = {"name": "gpu", "deviceClassName": "gpu"}
    item = {"metadata": {"name": "c"}, "spec": {"devices": {"requests": [request]}}}
    claims = {"kind": "ResourceClaimList", "apiVersion": "resource.k8s.io/v1beta1", "items": [item]}
    script = Script(*[status(404)] * 2, HttpResponse(200, {}, json.dumps(claims).encode()))

    objects = Lister(script).read(BY_TYPE[ResourceClaim]).objects

    assert objects is not None
    (claim,) = objects.values()
    assert isinstance(claim, ResourceClaim)
    exactly = claim.spec.devices.requests[0].exactly
    assert exactly is not None
    assert exactly.device_class_name == "gpu"


def test_device_taint_rules_are_empty_if_the_api_is_not_served() -> None:
    listed = Lister(Script(*[status(404)] * 4)).read(BY_TYPE[DeviceTaintRule])

    assert listed.objects == {}


@pytest.mark.parametrize("cls", [ValidatingAdmissionPolicy, ValidatingAdmissionPolicyBinding])
@pytest.mark.parametrize(("code", "objects"), [(404, {}), (403, None)])
def test_only_a_server_without_the_kind_has_no_policies(cls, code, objects) -> None:
    assert Lister(Script(status(code))).read(BY_TYPE[cls]).objects == objects


REFUSED: dict[str, tuple[Sequence[Scripted], str, str]] = {
    "busy for ever": (
        [status(429, "too many requests")] * 11,
        "api-busy",
        "context test: /api/v1/nodes returned 429 too many requests",
    ),
    "failing for ever": (
        [status(500, "etcd\n is   down")] * 11,
        "api-failed",
        "context test: /api/v1/nodes returned 500 etcd is down",
    ),
    "a bad request is not tried again": (
        [status(400, "no")],
        "api-failed",
        "context test: /api/v1/nodes returned 400 no",
    ),
    "three timeouts": ([lost(timed_out=True)] * 3, "api-unreachable", "gone"),
    "not there at all": ([lost()] * 3, "api-unreachable", "gone"),
    "broken for ever": ([status(500), *[lost()] * 10], "api-unreachable", "gone"),
    "no API server": (
        [HttpResponse(200, {}, b"<html>")] * 11,
        "api-unusable",
        "context test: the answer to /api/v1/nodes?limit=500&resourceVersion=0 is not JSON",
    ),
    "always the same page": (
        [page("a", token="t")] * 2,
        "list-endless",
        "context test: the list of nodes never ends",
    ),
    "empty pages": (
        [page(token="t")] * 2,
        "list-endless",
        "context test: the list of nodes never ends",
    ),
    "expired for ever": (
        [EXPIRED] * 4,
        "list-expired",
        "context test: the list of nodes keeps expiring",
    ),
}


@pytest.mark.parametrize(("answers", "code", "message"), REFUSED.values(), ids=REFUSED.keys())
def test_failed_list_gives_the_expected_error(
    answers: Sequence[Scripted], code: str, message: str
) -> None:
    with pytest.raises(KschedxError) as caught:
        Lister(Script(*answers), lambda seconds: None).read(NODES)

    assert (caught.value.code, caught.value.message) == (code, message)


@pytest.mark.parametrize(
    "objects",
    [clone_set("1"), advanced_set("1"), leader_worker_set("1", ("n1",))],
    ids=["cloneset", "asts", "lws"],
)
@pytest.mark.parametrize("allowed", [True, False])
def test_custom_workload_is_listed_or_known_as_unread(objects: list[Any], *, allowed: bool) -> None:
    item = objects[0]
    kind = kind_of(item["apiVersion"], item["kind"])
    assert kind is not None
    listed = {"apiVersion": item["apiVersion"], "kind": f"{item['kind']}List", "items": [item]}
    query = "?limit=500&resourceVersion=0"
    answers = {
        ONE: page("n1"),
        f"/api/v1/pods{query}": page(),
        "/apis": groups(kind.groups[0], kind.version),
        kind.list_url_path() + query: HttpResponse(200, {}, json.dumps(listed).encode())
        if allowed
        else status(403),
    }

    snapshot = read_cluster(Server(answers))

    assert snapshot.was_read(kind.type) == allowed
    assert list(snapshot.all(kind.type)) == (["default/web"] if allowed else [])
