"""The footer of an answer says what was read, so that nobody takes one cluster for another."""

import io
import json
import sys

import pytest

from kschedx.input.live.access import ClusterAccess
from tests.cli.named_server import Server
from tests.input.live.tls_server import write_kubeconfig
from tests.questions import ask
from tests.replay.simulate.clusters import deployment, node, pod

RUNNING = [node("n1"), node("n2"), *deployment("web", "1", "n1")]
PENDING = [*RUNNING, pod("large", "9")]
QUESTIONS = {
    "no Pending pod": (RUNNING, "why"),
    "a pod": (PENDING, "why large"),
    "its details": (PENDING, "why large --details"),
    "an overview": (PENDING, "why --no-fixes"),
    "preemption": (PENDING, "preempt large"),
    "a rollout": (RUNNING, "simulate-upgrade deploy/web"),
    "a drain": (RUNNING, "simulate-drain n1"),
    "a clean check": (RUNNING, "check small.json"),
    "a failed check": (RUNNING, "check large.json"),
    "a comment": (RUNNING, "check large.json -o markdown"),
}


@pytest.fixture(params=["prod.json", "standard input", "context test"])
def source(request, tmp_path, monkeypatch):
    """The name of a source, and a function that puts objects there and returns its options."""
    monkeypatch.chdir(tmp_path)
    for name, cpu in (("small", "1"), ("large", "9")):
        manifest = pod(name, cpu)
        del manifest["status"], manifest["metadata"]["uid"]
        (tmp_path / f"{name}.json").write_text(json.dumps(manifest))

    def options(items):
        text = json.dumps({"apiVersion": "v1", "kind": "List", "items": items})
        if request.param == "standard input":
            monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(text.encode())))
            return "-f", "-"
        if request.param == "context test":
            monkeypatch.setattr(ClusterAccess, "connect", lambda _: Server(items))
            return "--kubeconfig", str(
                write_kubeconfig(tmp_path / "config", {"server": "https://127.0.0.1"}, {})
            )
        (tmp_path / request.param).write_text(text)
        return "-f", str(tmp_path / request.param)

    return request.param, options


@pytest.mark.parametrize(("items", "command"), QUESTIONS.values(), ids=QUESTIONS)
def test_footer_names_what_was_read(source, items, command):
    name, options = source

    answer = ask(*command.split(), *options(items))

    assert answer.code in (0, 1), answer.err
    assert f"Read from {name}." in answer.out.split("\n\n")[-1]
    assert answer.out.startswith("No pod is Pending") == (command == "why")


def test_footer_says_that_the_cluster_was_changed(source):
    name, options = source

    screen = ask("why", "--without", "pod/default/large", *options(PENDING)).out

    assert f"Read from {name}, with your changes." in screen.splitlines()[-1]
