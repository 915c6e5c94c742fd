"""`kschedx capacity` on an API server: use beside requests, and a role with only one namespace."""

import json
import socket
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack
from pathlib import Path

import pytest

from benchmarks.clusters.objects import Raw, node_name, pod, pod_spec
from kschedx.answers.question import live_use
from kschedx.input.live.lister import Lister
from tests.input.live.listing_server import ListingServer
from tests.input.live.metrics_server import NOW, PODS, VERSION, idle_cluster, listed, sample
from tests.input.live.tls_server import CERTIFICATE, Handler, tls_server, write_kubeconfig
from tests.output.render.schemas import checked
from tests.questions import ask

Serve = Callable[..., list[str]]
MI = 1 << 20
OWN = "/namespaces/prod"
NAMESPACE = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "prod"}}
QUOTA = {
    "apiVersion": "v1",
    "kind": "ResourceQuota",
    "metadata": {"name": "compute", "namespace": "prod"},
    "spec": {"hard": {"requests.cpu": "10"}},
    "status": {"hard": {"requests.cpu": "10"}, "used": {"requests.cpu": "8500m"}},
}
FOREIGN = pod("foreign", pod_spec(300), node_name(0))
FOREIGN["metadata"]["namespace"] = "other"
OBJECTS = [*idle_cluster(), FOREIGN, QUOTA]
SAMPLES = [sample(item, "100m", "64Mi") for item in OBJECTS if item["spec"].get("nodeName")]
"""The samples of 7 pods in namespace prod, and of 1 in another."""


@pytest.fixture
def serve(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Serve]:
    """Return a function that starts a cluster, and returns the list of its metrics requests."""
    monkeypatch.setattr(Lister, "version", lambda _: ("v1.35.4", NOW))

    def start(
        metrics: Sequence[Raw] | int | None = SAMPLES, rights: Sequence[str] = ("/",)
    ) -> list[str]:
        """`metrics` may be an error's status, or None for no metrics API.

        The user may read the paths that contain one of `rights`.
        """
        for_discovery = {"apiVersion": VERSION, "kind": "Pod", "metadata": {}}
        server = ListingServer(OBJECTS if metrics is None else [*OBJECTS, for_discovery])
        asked: list[str] = []

        def reply(request: Handler) -> None:
            request.connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            path = request.path.partition("?")[0]
            if PODS.fullmatch(path):
                asked.append(request.path.removeprefix(f"/apis/{VERSION}"))
            if path != "/apis" and not any(right in path for right in rights):
                request.answer(403, b"{}")
            elif path == f"/api/v1{OWN}":
                request.answer(200, json.dumps(NAMESPACE).encode())
            elif not PODS.fullmatch(path):
                request.answer(200, server.get(request.path).body)
            elif isinstance(metrics, int):
                request.answer(metrics, b"{}")
            else:
                request.answer(200, listed(list(metrics or ()), request.path))

        url, _ = servers.enter_context(tls_server(reply))
        cluster = {"server": url, "certificate-authority": str(CERTIFICATE)}
        monkeypatch.setenv("KUBECONFIG", str(write_kubeconfig(tmp_path / "config", cluster, {})))
        return asked

    with ExitStack() as servers:
        yield start


def report_of(*options: str) -> Raw:
    answer = ask("capacity", "-o", "json", *options)
    assert answer.code == 0, answer.err
    return checked(answer.out)


def notes_on_use(report: Raw) -> list[str]:
    return [note for note in report["notes"] if "use " in note]


def test_one_request_gives_the_use_of_every_node(serve: Serve) -> None:
    asked = serve()

    report = report_of("--by", "node")

    used = [group["resources"]["cpu"]["used"] for group in report["groups"]]
    assert used == [200, 100, 100, 200, 200]
    assert report["total"]["resources"]["memory"]["used"] == 8 * 64 * MI
    assert notes_on_use(report) == []
    assert asked == ["/pods"]


@pytest.mark.parametrize(
    ("metrics", "used", "notes"),
    [
        (SAMPLES[:2], 200, ["the use leaves out 6 of 8 pods, for lack of metrics"]),
        ([], None, ["use is not checked: no pod has metrics"]),
        (503, None, ["use is not checked: the metrics could not be read"]),
        (None, None, []),
    ],
    ids=["some pods", "no pod", "failure", "no metrics API"],
)
def test_missing_metrics_are_not_taken_for_idle_pods(
    serve: Serve, metrics: Sequence[Raw] | int | None, used: int | None, notes: list[str]
) -> None:
    serve(metrics)

    report = report_of()

    assert report["total"]["resources"]["cpu"].get("used") == used
    assert notes_on_use(report) == notes


def test_a_large_cluster_is_not_asked_for_metrics(serve: Serve, replace_in_kschedx) -> None:
    replace_in_kschedx(live_use, "MAX_PODS", 3)
    asked = serve()

    assert notes_on_use(report_of()) == ["use is not checked: metrics are read for at most 3 pods"]
    assert asked == []


@pytest.mark.parametrize(
    ("rights", "reason"),
    [
        ([OWN], "the nodes were not read"),
        ([OWN, "/nodes"], "the pods of other namespaces were not read"),
    ],
)
def test_one_namespace_shows_its_requests_use_and_quota_but_no_room(
    serve: Serve, rights: list[str], reason: str
) -> None:
    asked = serve(rights=rights)

    report = report_of("-n", "prod")

    (namespace,) = report["namespaces"]
    assert (namespace["requested"]["cpu"], namespace["used"]["cpu"]) == (7500, 700)
    assert report["quotas"][0]["amounts"][0]["used"] == 8500
    assert report["notes"] == [
        "namespace prod also has 1 Pending pod, with 1 cpu and 256Mi memory; "
        "quotas count Pending pods too"
    ]
    assert (report["notChecked"], report["groups"]) == (reason, [])
    assert asked == [f"{OWN}/pods"]


def test_one_namespace_needs_no_right_to_read_metrics(serve: Serve) -> None:
    serve(403, [OWN])

    report = report_of("-n", "prod")

    assert report["message"].startswith("Namespace prod requests 7500m cpu and")
    assert notes_on_use(report) == ["use is not checked: the metrics could not be read"]


def test_a_selector_needs_the_nodes(serve: Serve) -> None:
    serve(rights=[OWN])

    answer = ask("capacity", "-n", "prod", "-l", "pool=a")

    assert answer.code == 3
    assert "-l selects nodes, and the nodes were not read" in answer.err


@pytest.mark.parametrize(
    ("rights", "count", "has_all"),
    [(["/"], "it has 2 pods.", True), ([OWN, "/nodes"], "1 pod of those that were read.", False)],
)
def test_why_draws_a_node_and_offers_its_drain_only_with_all_pods(
    serve: Serve, rights: list[str], count: str, has_all: bool
) -> None:
    serve(rights=rights)

    text = " ".join(ask("why", f"node/{node_name(0)}", "-n", "prod").out.split())

    assert count in text
    assert ("1500m of 2000m cpu requested" in text) == has_all
    assert ("simulate-drain" in text) == has_all


def test_the_hint_on_a_forbidden_namespace_allows_for_a_given_one(serve: Serve) -> None:
    serve(rights=[OWN])

    answer = ask("capacity", "-n", "ml")

    assert answer.code == 3
    assert "hint: name a namespace that you may read with -n NAME" in answer.err


@pytest.mark.parametrize(
    ("option", "rights", "code", "words"),
    [
        ("--by=zones", [], 2, "--by zones names a label of nodes, and the nodes were not read"),
        ("--by=zone", [], 0, "Namespace prod requests"),
        ("--priority-class=hihg", ["/priorityclasses"], 3, "no PriorityClass hihg was found"),
        ("--priority-class=high", [], 0, "high has no effect: the nodes were not read"),
    ],
)
def test_an_option_is_not_silently_ignored_without_the_nodes(
    serve: Serve, option: str, rights: list[str], code: int, words: str
) -> None:
    serve(rights=[OWN, *rights])

    answer = ask("capacity", "-n", "prod", option)

    assert answer.code == code
    assert words in answer.out + answer.err


def test_the_footer_of_a_healthy_why_asks_as_the_same_user(serve: Serve) -> None:
    serve()

    text = ask("why", "-n", "other", "--as", "dev", "--token", "secret").out

    assert "kschedx check --all -n other --as dev\n" in text
    assert "kschedx capacity -n other --as dev\n" in text
