"""A dry run or a read of helm that fails for a passing reason ends with exit code 3."""

import copy
import json
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest
from mcp.server.mcpserver.exceptions import ToolError

from kschedx.base.errors import KschedxError
from kschedx.cli.agents.mcp_tools import Tools
from kschedx.cli.arguments.options import (
    AutoscalerOptions,
    Display,
    DryRunOption,
    ServerQueryOptions,
    Sources,
)
from kschedx.cli.sources.rereading import Rereader
from kschedx.input.live.access import ClusterAccess
from kschedx.input.live.client import HttpResponse, NoAnswerError
from kschedx.input.repository.workstation import Workstation
from tests.cli.judging_server import JudgingServer
from tests.input.repository.trees import needs_programs
from tests.judges.live import admission
from tests.questions import ask
from tests.replay.simulate.clusters import deployment, node

SET_IMAGE = "kubectl set image deploy/web c=app:2"
QUESTIONS = [f"try -- {SET_IMAGE}", "check new.json", "simulate-upgrade deploy/web --image app:2"]
TIMEOUT = NoAnswerError(KschedxError("api-timeout", "it did not answer"), timed_out=True)


def named(kind, name, version="v1", **fields):
    return admission.named(kind, name, version, "default", **fields)


def cluster():
    return [node("n1"), *copy.deepcopy(deployment("web", "1", "n1"))]


def web():
    spec = cluster()[1]["spec"]
    spec["template"]["spec"]["containers"][0]["image"] = "app:2"
    return named("Deployment", "web", "apps/v1", spec=spec)


def status(code, message):
    return HttpResponse(code, {}, json.dumps({"kind": "Status", "message": message}).encode())


BUSY = status(429, "Too many requests, please try again later.")


class FailingServer(JudgingServer):
    """The first `times` dry runs for the kind `plural` get `failure`."""

    def __init__(self, failure=None, plural="deployments", times=99):
        super().__init__(cluster(), {})
        self._failure, self._plural, self._times, self.attempts = failure, plural, times, 0

    def dry_run(self, method, path, body, query):
        self.attempts += self._plural in path
        if self._plural not in path or self.attempts > self._times:
            return super().dry_run(method, path, body, query)
        if isinstance(self._failure, Exception):
            raise self._failure
        return self._failure


def write_config(port):
    config = {
        "current-context": "test",
        "contexts": [{"name": "test", "context": {"cluster": "test"}}],
        "clusters": [{"name": "test", "cluster": {"server": f"http://127.0.0.1:{port}"}}],
    }
    Path("config").write_text(json.dumps(config))


@pytest.fixture(autouse=True)
def helm_server(tmp_path, monkeypatch):
    """The server that helm reads. It sends `failure` for all but its version."""

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            version = HttpResponse(200, {}, b'{"major":"1","minor":"34","gitVersion":"v1.34.0"}')
            answer = version if self.path.startswith("/version") else server.failure
            is_json = answer.body.startswith(b"{")
            self.send_response(answer.status)
            self.send_header("Content-Type", "application/json" if is_json else "text/html")
            self.end_headers()
            self.wfile.write(answer.body)

        def log_message(self, *_):
            pass

    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("kschedx.input.live.retries._delay", lambda *_: 0)
    Path("new.json").write_text(json.dumps(web()))
    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        write_config(server.server_port)
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield server
        server.shutdown()


@pytest.fixture
def asked(monkeypatch):
    def run(question, server, *options):
        monkeypatch.setattr(ClusterAccess, "connect", lambda _: server)
        command, *arguments = question.split()
        return ask(command, "--kubeconfig", "config", *options, *arguments)

    return run


@pytest.mark.parametrize("question", QUESTIONS)
@pytest.mark.parametrize(
    ("failure", "plural"),
    [
        (BUSY, "deployments"),
        (status(500, "etcdserver: leader changed"), "pods"),
        (HttpResponse(502, {}, b"<html>Bad Gateway</html>"), "deployments"),
        (HttpResponse(200, {}, b"<html>Sign in</html>"), "deployments"),
        (TIMEOUT, "pods"),
    ],
    ids=["429", "500", "502", "no object", "timeout"],
)
def test_a_dry_run_that_keeps_failing_is_an_error(asked, question, failure, plural):
    server = FailingServer(failure, plural)

    code, out, _ = asked(question, server, "--dry-run=server")

    assert (code, out, server.attempts) == (3, "", 3)


def test_a_dry_run_is_repeated(asked):
    code, out, _ = asked(QUESTIONS[0], FailingServer(BUSY, times=2), "--dry-run=server")

    assert (code, out.startswith("OK")) == (0, True)


@pytest.mark.parametrize(
    "failure",
    [
        status(403, 'User "ci" cannot create resource "pods"'),
        HttpResponse(403, {}, b"<html>Forbidden</html>"),
        status(500, 'Internal error occurred: failed calling webhook "a": connection refused'),
        status(429, 'admission webhook "a" denied the request: not now'),
    ],
)
def test_a_forbidden_dry_run_or_the_answer_of_a_webhook_stays_a_doubt(asked, failure):
    server = FailingServer(failure, "pods")

    code, out, _ = asked(QUESTIONS[0], server, "--dry-run=server")

    assert (code, out.startswith("Not checked"), server.attempts) == (0, True, 1)


def test_the_error_for_a_dry_run_quotes_no_secret(asked):
    Path("db.json").write_text(json.dumps(named("Secret", "db", stringData={"a": "SENT-4711"})))
    server = FailingServer(status(500, "cannot store SENT-4711"), "secrets")

    code, _, err = asked("try -- kubectl apply -f db.json", server, "--dry-run=server")

    assert code == 3
    assert "the dry run for /api/v1/namespaces/default/secrets/db returned 500" in err
    assert "SENT-4711" not in err


def tools_for(server, monkeypatch, *asking):
    monkeypatch.setattr(ClusterAccess, "connect", lambda _: server)
    sources = Sources(kubeconfig="config")
    reader = Rereader(sources, Display(quiet=True), AutoscalerOptions(), *asking)
    return Tools(reader, "default", renders=True)


@pytest.mark.parametrize(
    "call",
    [
        lambda tools: tools.try_(SET_IMAGE),
        lambda tools: tools.check(json.dumps(web())),
        lambda tools: tools.simulate_upgrade("deploy/web", image="app:2"),
    ],
)
def test_an_agent_gets_an_error_for_a_dry_run_and_then_an_answer(call, monkeypatch):
    asking = ServerQueryOptions(dry_run=DryRunOption.SERVER)
    tools = tools_for(FailingServer(BUSY, times=3), monkeypatch, asking)

    with pytest.raises(ToolError, match=r"the dry run for .* returned 429"):
        call(tools)
    assert json.loads(call(tools))["verdict"] == "ok"


def status_for_helm(code, message):
    body = {"apiVersion": "v1", "kind": "Status", "status": "Failure", "code": code}
    return HttpResponse(code, {}, json.dumps(body | {"message": message}).encode())


@needs_programs
@pytest.mark.parametrize(
    ("failure", "expected"),
    [
        *((HttpResponse(code, {}, b"<html>"), 3) for code in (429, 502, 503, 504)),
        (status_for_helm(500, "words that nobody knows"), 3),
        (status_for_helm(403, 'secrets is forbidden: User "ci" cannot list resource'), 0),
        (HttpResponse(403, {}, b"<html>"), 0),
    ],
)
def test_only_a_forbidden_release_stays_a_doubt(asked, helm_server, failure, expected):
    helm_server.failure = failure

    code, out, err = asked("try -- helm rollback web", FailingServer())

    assert code == expected
    assert "error[read-failed]" in err if expected else out.startswith("Not checked")


@needs_programs
def test_an_agent_gets_an_error_if_helm_gets_no_connection(helm_server, monkeypatch):
    helm_server.shutdown()
    helm_server.server_close()

    with pytest.raises(ToolError, match=r"read-failed.*connection refused"):
        tools_for(FailingServer(), monkeypatch).try_("helm uninstall web")


@needs_programs
def test_the_check_of_new_objects_by_helm_fails_as_its_other_reads_do(helm_server):
    helm_server.failure = HttpResponse(503, {}, b"<html>")
    workstation = Workstation()
    workstation.connect(None, "config")

    with pytest.raises(KschedxError, match="helm template failed"):
        workstation.dry_run_error("default", "web", [named("ConfigMap", "settings")])
