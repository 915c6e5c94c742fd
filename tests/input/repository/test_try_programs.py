"""`try` with helm and kustomize on a snapshot. tests/live/test_helm.py has a live cluster."""

import asyncio
import json
import subprocess
import sys
from types import SimpleNamespace

import pytest
from mcp import Client, StdioServerParameters

from kschedx.changes.deploy.helm.preflight import require_creatable
from kschedx.changes.deploy.helm.revisions import ReleaseName
from kschedx.changes.deploy.helm.set_arguments import without_repeats
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.errors import RefusedError
from tests.changes.detection.recordings import risks_of, tried
from tests.findings.sets import workload
from tests.input.repository.trees import (
    CLUSTER,
    as_yaml,
    chart,
    check,
    deployment,
    needs_programs,
    write,
)
from tests.questions import ask

pytestmark = needs_programs
SNAPSHOT = "-f", "../cluster.yaml"
TOO_LARGE = "--set resources.requests.memory=9Ti"
HOOK = """\
apiVersion: batch/v1
kind: Job
metadata: {name: migrate, annotations: {helm.sh/hook: pre-install}}
spec:
  template:
    spec: {restartPolicy: Never, nodeSelector: {pool: no-such}, containers: [{name: a, image: a}]}
"""


@pytest.fixture(autouse=True)
def _release(_in_repository):
    """The release prod/old has a Deployment that the chart lacks."""
    item = json.loads(workload("Deployment", "extra", 1, "1").removeprefix("---"))
    marks = {"meta.helm.sh/release-name": "old", "meta.helm.sh/release-namespace": "prod"}
    item["metadata"] |= {"namespace": "prod", "annotations": marks}
    write(chart("app") | chart("hooked", **{"templates/hook.yaml": HOOK}))
    write({"../cluster.yaml": f"{CLUSTER}\n---\n{as_yaml(item)}"})


def said(command, *options):
    answer = ask("try", *SNAPSHOT, "-n", "prod", *options, *command.split())
    return " ".join((answer.out + answer.err).split())


@pytest.mark.parametrize(
    ("command", "text"),
    [
        ("install web app", "Not checked: a snapshot does not show all objects"),
        ("upgrade old app --reuse-values", "Not checked: Helm reuses the values"),
        ("rollback old", "Not checked: only the live cluster shows the earlier revisions"),
        ("uninstall old", "Deployment prod/extra would be deleted"),
        ("install old app", "Release prod/old exists already"),
        (
            "install extra app",
            "prod/extra exists, and is no part of release prod/extra, but of release prod/old",
        ),
        ("install web app --set notes.port=80", "Refused: helm install would fail"),
        (f"install web app {TOO_LARGE} --atomic", "Helm then uninstalls the release"),
        ("install web hooked", "Helm stops at its pre-install hook migrate"),
        ("install web app --post-renderer ./x", "runs no post-renderer"),
        ("diff upgrade web app", "runs no plugin"),
        ("install web ./ap", "./ap does not exist"),
        ("install web charts/app", "there is no folder charts/app"),
    ],
)
def test_a_helm_command_gets_its_answer(command, text):
    assert text in said(f"helm {command}")


@pytest.mark.parametrize(
    ("annotations", "is_kept"),
    [
        ("{helm.sh/resource-policy: ''}", True),
        ("{helm.sh/resource-policy: delete}", True),
        ("{}", False),
    ],
)
def test_uninstall_keeps_an_object_with_any_resource_policy(annotations, is_kept):
    item = f"apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: own, annotations: {annotations}}}"
    write(chart("kept", **{"templates/own.yaml": item}))

    report = tried(SNAPSHOT, "helm install web kept -n prod\nhelm uninstall web -n prod")

    assert ("Helm keeps ConfigMap prod/own" in str(report)) == is_kept


def test_a_forgotten_namespace_is_named():
    template = deployment("extra")
    write(chart("pinned", **{"templates/app.yaml": template}))

    text = said("helm upgrade --install old pinned -n default")

    assert "use -n prod" in text
    assert "--take-ownership" not in text


def test_a_fix_sets_no_value_twice():
    twice = ("--set", "a=1", "--set", "b=2", "--set", "a=1")

    assert without_repeats(twice) == twice[2:]


def test_a_missing_helm_is_named(monkeypatch):
    monkeypatch.setenv("PATH", "")
    assert "helm is not installed" in said("helm install web app")


def test_a_namespace_in_the_environment_is_not_ignored(monkeypatch):
    monkeypatch.setenv("HELM_NAMESPACE", "other")
    assert "add --namespace" in said("helm install web app")


def test_a_remote_chart_is_read_only_with_download(server):
    for command in (("package", "app", "-d"), ("repo", "index")):
        subprocess.run(["helm", *command, server.folder], check=True, capture_output=True)
    script = f"helm repo add ours {server.url}\nhelm install web ours/app -n prod {TOO_LARGE}"

    assert tried(SNAPSHOT, script)["assessment"]["verdict"] == "not-checked"
    assert not server.requests
    assert risks_of(tried(SNAPSHOT, script, "--download")) == {"stuck prod/web"}


def test_a_kustomization_is_applied():
    write({"k/kustomization.yaml": "resources: [a.yaml]", "k/a.yaml": deployment(memory="9Ti")})
    assert said("kubectl apply -k k").startswith("Stuck")


def test_check_names_what_the_upgrade_of_a_release_deletes():
    assert "prod/extra would be deleted" in check("app", "--release", "old", "-n", "prod").out


@pytest.mark.parametrize(("options", "text"), [((), "--render"), (("--render",), "Stuck")])
def test_an_agent_starts_helm_only_with_render(options, text):
    async def call():
        arguments = ["-m", "kschedx", "mcp", *SNAPSHOT, *options]
        async with Client(StdioServerParameters(command=sys.executable, args=arguments)) as client:
            return await client.call_tool("try", {"commands": f"helm install web app {TOO_LARGE}"})

    assert text in asyncio.run(call()).content[0].text


def test_the_owner_is_read_from_the_error_of_helm():
    error = (
        'ClusterRole "agent" in namespace "" exists and cannot be imported into the current '
        "release: invalid ownership metadata; annotation validation error: key "
        '"meta.helm.sh/release-namespace" must equal "default": current value is "logs"'
    )
    named = SimpleNamespace(manifest={"apiVersion": "v1", "kind": "ClusterRole"}, kind=None)
    content = SimpleNamespace(objects={ObjectName("ClusterRole", "", "agent"): named})
    new = SimpleNamespace(release=ReleaseName("default", "agent"), content=content, has_crds=False)
    server = SimpleNamespace(snapshot=Snapshot(), may_have_written=lambda _: False)
    helm = SimpleNamespace(cluster_options=(), dry_run_error=lambda *_: error)

    with pytest.raises(RefusedError, match="but of release logs/agent") as raised:
        require_creatable(new, None, server, helm)

    assert raised.value.hint == "to change that release, use -n logs"
