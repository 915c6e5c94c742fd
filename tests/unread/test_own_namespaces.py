"""A user who may read only some namespaces is served, and no other namespace counts as empty."""

import asyncio
import json
import re
from collections import Counter

import pytest
from mcp import Client

from kschedx.cli.agents.mcp_tools import create_server
from kschedx.cli.arguments.options import AutoscalerOptions, Display, Sources
from kschedx.cli.sources.rereading import Rereader
from tests.changes.detection.links.app import APP, added, deployed, removed, replaced
from tests.changes.detection.manifests import saved
from tests.questions import ask
from tests.screens import flat
from tests.unread.tenant_server import TenantServer

QUOTA = """apiVersion: v1
kind: ResourceQuota
metadata: {name: few, namespace: shop}
spec: {hard: {pods: "8"}}
status: {hard: {pods: "8"}, used: {pods: "6"}}"""
SHOP = replaced(APP, [added(QUOTA), removed("HorizontalPodAutoscaler", "store")])
CLUSTER = deployed("\n---\n".join(SHOP.replace("shop", name) for name in ("shop", "blog", "bank")))
for each in CLUSTER:
    if each["kind"] == "Namespace":
        each["metadata"]["labels"] = {"pod-security.kubernetes.io/enforce": "baseline"}
ROLES = {
    "one namespace": {},
    "two namespaces": {"own": ("shop", "blog")},
    "no Namespace object": {"forbidden": ("namespaces",)},
    "nodes": {"everywhere": ("nodes",)},
    "all pods": {"everywhere": ("pods",)},
}
OVER_QUOTA = "kubectl scale deploy/store --replicas=9"
ON_HOST = """kubectl patch deploy/store -p '{"spec":{"template":{"spec":{"hostPID":true}}}}'"""
PORT_PATCH = '[{"op":"add","path":"/spec/ports/0/port","value":81}]'
SERVICE_PORT = f"kubectl patch svc/store --type=json -p '{PORT_PATCH}'"


def assessment(answer):
    assert answer.out, answer.err
    return json.loads(answer.out)["assessment"]


def tried(server, folder, script, **options):
    arguments = "-o", "json", "--no-fixes", "-"
    return assessment(server.ask(folder, "try", *arguments, script=script, **options))


def manifest(namespace, replicas=9):
    (stored,) = (
        item
        for item in CLUSTER
        if (item["kind"], item["metadata"].get("namespace")) == ("Deployment", namespace)
    )
    written = json.loads(next(iter(stored["metadata"]["annotations"].values())))
    written["spec"]["replicas"] = replicas
    return written


@pytest.mark.parametrize("role", ROLES)
def test_each_role_sees_its_quota_and_is_refused_each_list_once(role, tmp_path):
    server = TenantServer(CLUSTER, **ROLES[role])

    answer = server.ask(tmp_path, "try", "-", script=f"{OVER_QUOTA}\n{SERVICE_PORT}")

    assert (answer.code, answer.err) == (1, "")
    assert "few" in answer.out
    assert set(Counter(server.refused).values()) == {1}
    assert not [path for path in (*server.asked, *server.refused) if "bank" in path]


@pytest.mark.parametrize("command", ["why", "snapshot"])
def test_why_and_snapshot_are_refused_each_list_once(command, tmp_path):
    server = TenantServer(CLUSTER, forbidden=("events", "rolebindings"))
    argument = "deploy/store" if command == "why" else str(tmp_path / "saved.json")

    assert server.ask(tmp_path, command, argument).code == 0
    assert set(Counter(server.refused).values()) == {1}


@pytest.mark.parametrize(
    ("role", "line"),
    [
        ("one namespace", "only namespace shop: you may not read nodes or other namespaces."),
        ("nodes", "only namespace shop: you may not read the pods of other namespaces."),
    ],
)
def test_the_last_line_says_what_could_not_be_read(role, line, tmp_path):
    answer = TenantServer(CLUSTER, **ROLES[role]).ask(tmp_path, "why", "deploy/store")

    assert answer.err == ""
    assert flat(answer.out).endswith(f"Read from context test, {line} More: --details")


def test_pod_security_is_decided_only_with_the_namespace_object(tmp_path):
    without = TenantServer(CLUSTER, **ROLES["no Namespace object"])

    assert tried(TenantServer(CLUSTER), tmp_path, ON_HOST)["verdict"] == "stuck"
    assert tried(without, tmp_path, ON_HOST)["verdict"] == "not-checked"


@pytest.mark.parametrize("context", ["shop", "default"])
def test_a_namespace_is_read_if_a_script_or_a_manifest_names_it(context, tmp_path):
    server = TenantServer(CLUSTER, **ROLES["two namespaces"])
    file = saved(tmp_path, manifest("blog"))
    questions = [
        ("try", f"{OVER_QUOTA} -n blog"),
        ("try", f"kubectl config set-context --current --namespace blog && {OVER_QUOTA}"),
        ("try", f"kubectl apply -f {file}"),
        ("check", "--no-config", file),
        ("simulate-upgrade", "--to", file),
    ]

    for question in questions:
        answer = server.ask(tmp_path, *question, namespace=context)
        assert (answer.code, "few" in answer.out) == (1, True), (question, answer)


OUTSIDE = [
    f"{OVER_QUOTA} -n bank",
    "kubectl delete pvc --all -n bank",
    "kubectl create configmap new -n bank",
    "kubectl delete namespace bank",
]


@pytest.mark.parametrize("script", OUTSIDE)
def test_a_namespace_that_was_not_read_is_a_doubt_live_and_in_a_snapshot(script, tmp_path):
    server = TenantServer(CLUSTER)
    file = str(tmp_path / "saved.json")
    server.ask(tmp_path, "snapshot", file)

    live = tried(server, tmp_path, script)
    from_file = assessment(ask("try", "-o", "json", "-f", file, script))

    for found in (live, from_file):
        assert (found["verdict"], found["risks"]) == ("not-checked", [])
        assert "namespace bank was not read" in found["doubts"][0]["message"]


def test_a_command_for_all_namespaces_is_a_doubt(tmp_path):
    found = tried(TenantServer(CLUSTER), tmp_path, "kubectl annotate deploy --all -A a=b")

    assert found["verdict"] == "not-checked"


def test_check_doubts_the_manifests_of_a_namespace_that_was_not_read(tmp_path):
    file = saved(tmp_path, manifest("bank"))

    answer = TenantServer(CLUSTER).ask(tmp_path, "check", "--no-config", "-o", "json", file)

    found = assessment(answer)
    assert (found["verdict"], found["risks"]) == ("not-checked", [])
    assert ["namespace bank was not read" in each["message"] for each in found["doubts"]] == [True]


@pytest.mark.parametrize("role", ROLES)
def test_a_snapshot_gives_the_answers_of_the_live_namespaces(role, tmp_path):
    server = TenantServer(CLUSTER, **ROLES[role])
    file = str(tmp_path / "saved.json")
    options = [word for name in server.own for word in ("-n", name)]
    report = json.loads(server.ask(tmp_path, "snapshot", file, "-o", "json", *options).out)
    scripts = OVER_QUOTA, ON_HOST, SERVICE_PORT, "kubectl rollout restart deploy/store"

    assert report["namespaces"] == sorted(server.own)
    for script in scripts:
        namespace = "-n", server.own[-1]
        live = tried(server, tmp_path, script, namespace=server.own[-1])
        saved_answer = ask("try", "-o", "json", "--no-fixes", "-f", file, *namespace, script)
        assert issues_of(assessment(saved_answer)) == issues_of(live), script


def issues_of(found):
    issues = (*found["risks"], *found["doubts"])
    messages = [each["message"].replace("the input lacks", "you may not read") for each in issues]
    return found["verdict"], messages


@pytest.mark.parametrize(
    "question",
    [
        "why -n bank",
        "why deploy/bank/store",
        "simulate-upgrade --all -n bank",
        "simulate-upgrade deploy/store -n bank",
    ],
)
def test_a_snapshot_does_not_answer_for_another_namespace(question, tmp_path):
    file = str(tmp_path / "saved.json")
    TenantServer(CLUSTER).ask(tmp_path, "snapshot", file)

    answer = ask(*question.split(), "-f", file)

    assert answer.code == 3
    assert "namespace bank was not read, only shop" in answer.err


@pytest.mark.parametrize("options", [(), ("--complete",)])
def test_the_dump_of_a_namespace_answers_only_for_that_namespace(options, tmp_path):
    own = (item for item in CLUSTER if item["metadata"].get("namespace") == "shop")
    source = "-f", saved(tmp_path, *own), *options

    over_quota = ask("try", *source, f"{OVER_QUOTA} -n shop")
    restart = ask("try", *source, "-o", "json", "kubectl rollout restart deploy/store -n shop")
    elsewhere = ask("try", *source, "kubectl create configmap new -n bank")

    assert (over_quota.code, "few" in over_quota.out) == (1, True)
    assert "only namespace shop, without nodes" in flat(over_quota.out)
    assert [doubt["code"] for doubt in assessment(restart)["doubts"]] == ["room"]
    if not options:  # the dump has no autoscaler, and its owner may not list all namespaces
        scaled = ask("try", *source, "kubectl scale deploy/store -n shop --replicas=2")
        assert "-o json -n shop > more.json" in scaled.out
    assert re.match("Not checked: .*namespace bank was not read", elsewhere.out)


def test_a_redacted_snapshot_hides_the_name_of_its_namespace(tmp_path):
    file = tmp_path / "saved.json"

    assert TenantServer(CLUSTER).ask(tmp_path, "snapshot", "--redact", str(file)).code == 0

    assert "shop" not in file.read_text()
    assert json.loads(file.read_text())["metadata"]["annotations"]["kschedx.io/namespaces"]


@pytest.mark.parametrize("role", ["one namespace", "nodes"])
def test_a_drain_is_an_error_that_names_the_missing_right(role, tmp_path):
    server = TenantServer(CLUSTER, **ROLES[role])
    file = str(tmp_path / "saved.json")
    server.ask(tmp_path, "snapshot", file)

    for answer in (
        server.ask(tmp_path, "simulate-drain", "n1"),
        ask("simulate-drain", "n1", "-f", file),
    ):
        assert (answer.code, "forbidden" in answer.err) == (3, True), answer


def test_the_tools_for_agents_read_the_namespace_that_they_are_asked_about(tmp_path):
    calls = {
        "try": {"commands": f"{OVER_QUOTA} -n blog"},
        "check": {"manifests": json.dumps(manifest("blog"))},
        "simulate_upgrade": {"target": "deploy/blog/store", "replicas": 9},
    }

    async def call_all(reader):
        async with Client(create_server(reader)) as client:
            return [await client.call_tool(tool, arguments) for tool, arguments in calls.items()]

    with TenantServer(CLUSTER, **ROLES["two namespaces"]).connected(tmp_path):
        sources = Sources(kubeconfig=str(tmp_path / "kubeconfig"))
        results = asyncio.run(call_all(Rereader(sources, Display(quiet=True), AutoscalerOptions())))

    assert ["few" in result.content[0].text for result in results] == [True] * 3
