"""The namespace of the context, rights in one namespace, and custom kinds that cannot be listed."""

from __future__ import annotations

import json
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any, Final

import pytest
from mcp.server.mcpserver.exceptions import ToolError

from kschedx.cli.agents.mcp_tools import Tools
from kschedx.cli.arguments.options import AutoscalerOptions, Display, Sources
from kschedx.cli.sources.rereading import Rereader
from tests.judges.live.company import DEVELOPER, NODE_READER, VISITOR, Desk, pod_spec
from tests.judges.live.control_plane import Raw

DEFINITIONS: Final = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"


def report(desk: Desk, line: str, stdin: str = "") -> Any:
    done = desk.run("kschedx", [*line.split(), "-o", "json"], stdin)
    assert done.returncode in (0, 1), done.stderr
    return json.loads(done.stdout)


def explained(answer: Any) -> list[str]:
    pods = (pod for each in answer["explanations"] for pod in each["pods"])
    return [f"{pod['namespace']}/{pod['name']}" for pod in pods]


def test_a_bare_name_is_first_looked_for_in_the_namespace_of_the_context(desk: Desk) -> None:
    desk.configure(namespace="other")
    assert explained(report(desk, "why big")) == ["other/big"]
    assert explained(report(desk, "why")) == ["jobs/big", "other/big", "team/big"]

    desk.configure(namespace="default")
    assert desk.run("kschedx", ["why", "big"]).stderr.startswith("error[ambiguous-pod]")


def test_manifests_get_the_same_default_namespace_as_in_kubectl(desk: Desk) -> None:
    desk.configure(namespace="other")
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "new"}, "spec": pod_spec("9")}
    dry_run = ["create", "--dry-run=server", "-f", "-", "-o", "jsonpath={.metadata.namespace}"]

    assert desk.run("kubectl", dry_run, json.dumps(pod)).stdout == "other"
    assert report(desk, "check -", json.dumps(pod))["checked"][0]["object"]["namespace"] == "other"
    assert explained(report(desk, "why new --with -", json.dumps(pod))) == ["other/new"]


@pytest.mark.parametrize(
    ("token", "context", "line", "pod"),
    [
        (DEVELOPER, "team", "why", "team/big"),
        (DEVELOPER, "team", "why big", "team/big"),
        (DEVELOPER, "default", "why big -n team", "team/big"),
        (DEVELOPER, "default", "why team/big", "team/big"),
        (DEVELOPER, "default", "why jobs/big", "jobs/big"),
        (DEVELOPER, "team", "why pod/jobs/big", "jobs/big"),
        (DEVELOPER, "team", "why jobs/big", "jobs/big"),
    ],
)
def test_why_works_with_rights_in_one_namespace(
    desk: Desk, token: str, context: str, line: str, pod: str
) -> None:
    desk.configure(user={"token": token}, namespace=context)

    answer = report(desk, line)

    assert desk.run("kubectl", ["get", "pods", "-n", pod.partition("/")[0]]).returncode == 0
    assert explained(answer) == [pod]
    (explanation,) = answer["explanations"]
    assert explanation["situation"] == "not-checked"
    assert [each["text"] for each in explanation["recorded"]["reasons"]] == ["Insufficient cpu"]
    assert "the rights to list nodes, and pods in all namespaces" in answer["notes"][0]
    assert "all namespaces" not in answer["message"]


def test_why_decides_sizes_with_the_right_to_list_nodes(desk: Desk) -> None:
    desk.configure(user={"token": NODE_READER}, namespace="team")

    answer = report(desk, "why big")

    assert explained(answer) == ["team/big"]
    assert answer["explanations"][0]["situation"] == "too-small"


def test_snapshot_with_rights_in_one_namespace_is_marked_incomplete(desk: Desk) -> None:
    desk.configure(user={"token": DEVELOPER})

    assert report(desk, "snapshot team.json")["complete"] is False
    assert explained(report(desk, "why -f team.json")) == ["team/big"]
    assert desk.run("kschedx", ["preempt", "big", "-f", "team.json"]).returncode == 3


def test_completion_works_with_rights_in_one_namespace(desk: Desk) -> None:
    desk.configure(user={"token": VISITOR})
    desk.environment |= {
        "_KSCHEDX_COMPLETE": "complete_fish",
        "_TYPER_COMPLETE_FISH_ACTION": "get-args",
        "_TYPER_COMPLETE_ARGS": "kschedx why --as developer team/",
    }

    assert desk.run("kschedx", []).stdout.split() == ["team/big"]


def test_mcp_works_with_rights_in_one_namespace(desk: Desk) -> None:
    config = desk.configure(user={"token": DEVELOPER})
    sources = Sources(kubeconfig=str(config))
    tools = Tools(Rereader(sources, Display(quiet=True), AutoscalerOptions()), None)
    config.write_text("{}")  # the context was chosen at the start

    first, second = json.loads(tools.pending()), json.loads(tools.why("jobs/big"))

    assert (first["answer"], first["cluster"]) == (
        'Pod team/big is Pending: its scheduler reports "Insufficient cpu" for 1 of 1 node.',
        "context test, only namespace team: you may not read nodes or other namespaces",
    )
    assert second["answer"].startswith(
        'Pod jobs/big is Pending: its scheduler reports "Insufficient cpu"'
    )
    with pytest.raises(ToolError, match=r"error\[forbidden\]"):
        tools.preempt("big")


def test_watch_names_its_context(desk: Desk) -> None:
    desk.configure()
    command = [*desk.command("kschedx"), "watch", "--port=0"]
    pipes: Any = {"stdout": subprocess.DEVNULL, "stderr": subprocess.PIPE}
    with subprocess.Popen(command, cwd=desk.folder, env=desk.environment, **pipes) as running:
        assert running.stderr is not None
        first = running.stderr.readline()
        running.terminate()

    assert first == b"watching context test\n"


def test_commands_that_replay_are_forbidden_with_rights_in_one_namespace(desk: Desk) -> None:
    desk.configure(user={"token": NODE_READER})

    done = desk.run("kschedx", ["preempt", "big"])
    desk.configure(user={"token": DEVELOPER})
    verified = desk.run("kschedx", ["verify"])

    assert (done.returncode, done.stderr.partition(":")[0]) == (3, "error[forbidden]")
    assert (verified.returncode, "error[forbidden]" in verified.stderr) == (3, True)


def test_user_without_rights_gets_a_forbidden_error(desk: Desk) -> None:
    desk.configure(user={"token": VISITOR})

    for line in (["why"], ["snapshot", "nothing.json"]):
        done = desk.run("kschedx", line)
        assert done.returncode == 3
        assert "listing pods is forbidden in all namespaces, and in team" in done.stderr
    assert not (desk.folder / "nothing.json").exists()


@contextmanager
def node_pools(desk: Desk, versions: list[str], **more: Any) -> Iterator[None]:
    """Karpenter's definition with one object, which is stored in the first version."""
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    spec: Raw = {
        "group": "karpenter.sh",
        "scope": "Cluster",
        "names": {"plural": "nodepools", "kind": "NodePool"},
        "versions": [
            {"name": name, "served": True, "storage": name == versions[0], "schema": schema}
            for name in versions
        ],
    }
    api, name = desk.plane.api, "nodepools.karpenter.sh"
    api.create(DEFINITIONS, {"metadata": {"name": name}, "spec": spec | more})
    version = f"karpenter.sh/{versions[0]}"
    pool = {"apiVersion": version, "kind": "NodePool", "metadata": {"name": "default"}}
    try:
        assert eventually(lambda: api.call("POST", f"/apis/{version}/nodepools", pool)[0] == 201)
        listing = "/apis/karpenter.sh/v1/nodepools?resourceVersion=0"
        assert eventually(lambda: api.call("GET", listing)[0] != 200)
        yield
    finally:
        api.call("DELETE", f"/apis/{version}/nodepools/default")
        api.call("DELETE", f"{DEFINITIONS}/{name}")
        assert eventually(lambda: api.call("GET", f"{DEFINITIONS}/{name}")[0] == 404)


def eventually(holds: Any) -> bool:
    for _ in range(300):
        if holds():
            return True
        time.sleep(0.1)
    return False


BROKEN_WEBHOOK: Final = {
    "strategy": "Webhook",
    "webhook": {"clientConfig": {"url": "https://127.0.0.1:1"}, "conversionReviewVersions": ["v1"]},
}


@pytest.mark.parametrize(
    ("versions", "more", "note"),
    [
        (["v1beta1"], {}, "they are served only as v1beta1"),
        (["v1beta1", "v1"], {"conversion": BROKEN_WEBHOOK}, "the server failed to list them"),
    ],
    ids=["an old version", "a broken conversion webhook"],
)
def test_a_custom_kind_that_cannot_be_listed_is_unread(
    desk: Desk, versions: list[str], more: Raw, note: str
) -> None:
    desk.configure()
    with node_pools(desk, versions, **more):
        assert desk.run("kubectl", ["get", "pods"]).returncode == 0
        done = desk.run("kschedx", ["why", "big"])
        if more:  # the status 500 may pass, so no snapshot is saved without the kind
            assert desk.run("kschedx", ["snapshot", "failed.json"]).returncode == 3
        else:
            assert "NodePool" in report(desk, "snapshot all.json")["unread"]

    assert done.returncode == 0
    assert f"not read, because {note}" in done.stderr


def test_a_printed_command_reaches_the_same_cluster(desk: Desk) -> None:
    desk.configure()
    spec = pod_spec("1") | {"nodeSelector": {"disk": "ssd"}}
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "new"}, "spec": spec}
    fixes = report(desk, "why new --with - --context test --all-fixes", json.dumps(pod))
    steps = [step for fix in fixes["explanations"][0]["fixes"]["items"] for step in fix["steps"]]
    commands = [step["command"] for step in steps if step["command"]]

    assert commands
    assert all(each.count("kubectl ") == each.count("kubectl --context=test ") for each in commands)
