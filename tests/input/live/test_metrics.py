"""Use is read from a live cluster only where it matters, and a failure to read it is said."""

import json
import socket
import time
from contextlib import ExitStack
from urllib.parse import unquote_plus

import pytest

from benchmarks.clusters.objects import node, pod, pod_spec
from kschedx.answers import take_snapshot
from kschedx.answers.question import live_use
from kschedx.cli.arguments.options import AutoscalerOptions, Display, Sources
from kschedx.cli.sources.rereading import Rereader
from kschedx.diagnosis.resources import shortage
from kschedx.input.files.load import read_files
from kschedx.input.live import metrics
from kschedx.input.live.lister import Lister
from kschedx.model.api.metrics import PodMetrics
from kschedx.model.api.pod import Pod
from tests.input.live.listing_server import ListingServer
from tests.input.live.metrics_server import (
    NOW,
    PODS,
    VERSION,
    idle_cluster,
    listed,
    sample,
    samples,
)
from tests.input.live.tls_server import CERTIFICATE, tls_server, write_kubeconfig
from tests.questions import ask
from tests.screens import Screen, flat

WHY = "why", "prod/web-1-1", "--exit-code", "--no-fixes"
NEAR = ["labelSelector=app in (db,web,wiki)", "fieldSelector=metadata.name=bare"]
FAILED = " In use not known: the request to the metrics API (metrics.k8s.io) failed or timed out"


def healthy(request):
    request.answer(200, listed(samples(idle_cluster()), request.path))


@pytest.fixture
def serve(tmp_path, monkeypatch):
    """Start a cluster whose metrics API replies in some way. Return the queries that it gets."""
    monkeypatch.setattr(Lister, "version", lambda _: ("v1.35.4", NOW))
    monkeypatch.setattr(shortage, "MAX_NEAR_NODES", 3)

    def start(reply_with_metrics=healthy, more=()):
        for_discovery = [{"apiVersion": VERSION, "kind": "Pod", "metadata": {}}]
        items = [*idle_cluster(), *more, *(for_discovery if reply_with_metrics else ())]
        server, queries = ListingServer(items), []

        def reply(request):
            request.connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            if match := PODS.fullmatch(request.path):
                queries.append(unquote_plus(match[2] or ""))
                reply_with_metrics(request)
            else:
                request.answer(200, server.get(request.path).body)

        url, _ = servers.enter_context(tls_server(reply))
        cluster = {"server": url, "certificate-authority": str(CERTIFICATE)}
        monkeypatch.setenv("KUBECONFIG", str(write_kubeconfig(tmp_path / "config", cluster, {})))
        return queries

    with ExitStack() as servers:
        yield start


@pytest.mark.parametrize("target", ["prod/web-1-1", "deploy/prod/web", "-A"])
def test_workloads_of_the_closest_nodes_are_asked_for_by_label(serve, target):
    queries = serve()

    assert "StatefulSet db 21m of 1300m" in " ".join(ask("why", target).out.split())
    assert queries == NEAR


def test_tools_of_agents_ask_too(serve):
    pytest.importorskip("mcp")
    from kschedx.cli.agents.mcp_tools import Tools

    queries = serve()
    tools = Tools(Rereader(Sources(), Display(quiet=True), AutoscalerOptions()), None)

    answer = tools.why("prod/web-1-1")
    assert "StatefulSet db 21m of 1300m" in answer
    tools.why("prod/web-1-1", with_objects=json.dumps(pod("other", pod_spec(9000))))

    assert queries == NEAR * 2


@pytest.mark.parametrize(
    ("target", "more"),
    [
        ("bare", []),
        ("web-1-1", [node(9)]),
        ("picky", [pod("picky", pod_spec(1000, nodeSelector={"disk": "ssd"}))]),
    ],
)
def test_nothing_is_asked_unless_nodes_lack_room(serve, target, more):
    queries = serve(more=more)

    assert ask("why", f"prod/{target}", "--no-fixes").code == 0
    assert queries == []


def test_requests_and_their_pods_are_bounded(serve, monkeypatch, replace_in_kschedx):
    monkeypatch.setattr(live_use, "MAX_REQUESTS", 2)
    replace_in_kschedx(live_use, "MAX_PODS", 3)
    queries = serve()

    ask(*WHY)

    assert queries == ["labelSelector=app in (web)", "fieldSelector=metadata.name=wiki-1-0"]


def drips(request):
    request.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\n")
    for _ in range(100):
        request.wfile.write(b" ")
        time.sleep(0.05)


def answers(status, body=b"{}"):
    return lambda request: request.answer(status, body, Retry_After="1")


FAULTS = {
    **{str(status): answers(status) for status in (401, 403, 404, 429, 500, 503)},
    "page": answers(200, b"<html>"),
    "not-utf-8": answers(200, b'{"items":[{"window":"\xff"}]}'),
    "no-quantity": answers(200, listed([sample(pod("bare", pod_spec(1)), cpu="much")])),
    "part": answers(200, b'{"metadata":{"continue":"x"},"items":[]}'),
    "closed": lambda request: setattr(request, "close_connection", True),
    "late": lambda request: answers(503)(request) if "bare" in request.path else healthy(request),
}


@pytest.mark.parametrize("fault", FAULTS)
def test_a_fault_adds_one_line_to_the_answer_of_a_cluster_without_the_api(serve, fault):
    unasked = serve(None)
    expected = ask(*WHY)
    queries = serve(FAULTS[fault])

    answer = ask(*WHY)

    assert FAILED in flat(answer.out)
    assert flat(answer.out).replace(FAILED, "") == flat(expected.out)
    assert (answer.code, unasked, queries) == (1, [], NEAR if fault == "late" else NEAR[:1])


def test_no_fix_guesses_a_lower_request_after_a_fault(serve):
    def guesses():
        fixes = Screen.of(ask("why", "deploy/prod/web", "--details").out).fixes
        return [fix.action for fix in fixes if "if the app can do with that" in fix.action]

    serve(None)
    assert guesses()

    serve(answers(503))

    assert not guesses()
    assert "use-is-unknown" in ask("why", "deploy/prod/web", "-o", "json").out


CHANGES = {
    "try": ("try", "kubectl scale deploy/wiki -n prod --replicas=3"),
    "drain": ("simulate-drain", "node-0000"),
    "failure": ("simulate-failure", "node-0000"),
    "rollout": ("simulate-upgrade", "deploy/wiki", "-n", "prod"),
    "preempt": ("preempt", "prod/web-1-1"),
}


@pytest.mark.parametrize("name", CHANGES)
def test_a_change_that_lacks_room_reads_the_use(serve, name):
    serve()
    assert "21m of" in Screen.of(ask(*CHANGES[name]).out).rows["In use"]

    serve(answers(503))
    answer = ask(*CHANGES[name]).out

    assert Screen.of(answer).rows["In use"].startswith("not known")
    assert "if the app can do with that" not in answer


def test_a_question_about_an_autoscaler_reads_what_its_workload_needs(serve):
    spec = {"scaleTargetRef": {"kind": "Deployment", "name": "web"}, "maxReplicas": 9}
    scaler = {"apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler", "spec": spec}
    queries = serve(more=[scaler | {"metadata": {"name": "front", "namespace": "prod"}}])

    assert ask("why", "hpa/front", "-n", "prod") == ask("why", "deploy/web", "-n", "prod")
    assert queries == NEAR * 2


def test_a_harmless_change_asks_for_no_use(serve):
    queries = serve()

    assert ask("try", "kubectl scale deploy/far -n prod --replicas=2").code == 0
    assert queries == []


@pytest.mark.parametrize("reply", [drips, lambda _: time.sleep(5)], ids=["drips", "hangs"])
def test_a_slow_server_is_left_at_the_deadline(serve, monkeypatch, reply):
    monkeypatch.setattr(metrics, "MAX_SECONDS", 0.2)
    serve(None)
    expected = ask(*WHY)
    serve(reply)
    start = time.monotonic()

    assert flat(ask(*WHY).out).replace(FAILED, "", 1) == flat(expected.out)
    assert time.monotonic() - start < 4


@pytest.mark.parametrize("options", [["--plain"], [], ["--redact"], ["--redact", "--plain"]])
def test_a_snapshot_has_the_use_of_each_container(serve, tmp_path, monkeypatch, options):
    monkeypatch.setattr(take_snapshot, "LARGE_PODS", 1)
    queries, file = serve(), tmp_path / "saved.json"

    assert ask("snapshot", str(file), *options).code == 0

    saved = read_files([str(file)])
    running = {k: p.spec.containers[0].name for k, p in saved.all(Pod).items() if not p.pending}
    assert {k: m.containers[0].name for k, m in saved.all(PodMetrics).items()} == running
    figures = {(m.window, m.containers[0].usage["cpu"]) for m in saved.all(PodMetrics).values()}
    assert (figures, queries) == ({("15.021s", "20481337n")}, [""])
    assert ("wiki" in file.read_text()) == ("--redact" not in options)


def test_a_large_snapshot_has_the_use_near_pending_pods(serve, replace_in_kschedx):
    replace_in_kschedx(live_use, "MAX_PODS", 7)
    queries = serve()

    assert ask("snapshot", "-").out.count('"kind":"PodMetrics"') == 5
    assert queries == NEAR


def test_a_snapshot_remembers_that_the_metrics_have_failed(serve, tmp_path):
    file = tmp_path / "saved.json"
    serve(answers(403))

    assert ask("snapshot", str(file)).code == 0

    assert read_files([str(file)]).coverage.complete
    assert FAILED in flat(ask(*WHY, "-f", str(file)).out)
