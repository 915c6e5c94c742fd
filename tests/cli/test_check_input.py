"""`kschedx check` passes nothing unchecked: folders, kustomizations, charts, patches."""

from __future__ import annotations

import io
import json
import re
import sys
from pathlib import Path

import pytest

from kschedx.cli.main import run
from kschedx.input.files.settings_file import read_value
from tests.findings.sets import (
    COMPLETE,
    budget,
    document,
    existing_set,
    node,
    pod_spec,
    workload,
)
from tests.screens import Screen

NOWHERE = workload("Deployment", "web", 2, "1", nodeSelector={"disk": "nowhere"})
FINE = workload("Deployment", "fine", 1, "1")
NAMESPACE = document("v1", "Namespace", {"name": "prod"})
CONFIG = document("v1", "ConfigMap", {"name": "settings"})
PATCH = (
    "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: web, namespace: prod}\n"
    "spec: {replicas: 3}\n"
)
CHART = "apiVersion: v2\nname: shop\nversion: 1.0.0\n"
TEMPLATE = "{{- if .Values.on }}\napiVersion: v1\n{{- end }}\n"
INSTALLED = Path(__file__).parents[1] / "fixtures" / "manifests" / "argocd-ha-installed.json"


@pytest.fixture
def here(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    (tmp_path / "cluster.yaml").write_text(COMPLETE + node("a") + node("b"))
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PATH", "")  # tests/input/repository has the programs that render
    return tmp_path


def write(files: dict[str, str]) -> None:
    for name, text in files.items():
        path = Path(name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)


def ask(capsys: pytest.CaptureFixture[str], *arguments: str) -> tuple[int, str, str]:
    code = run(["check", *arguments, "-f", "cluster.yaml"])
    output = capsys.readouterr()
    return code, output.out, output.err


@pytest.mark.parametrize(
    "folder", ["cluster-resources", "cluster-scoped-resources", "namespaces/prod/apps"]
)
def test_a_folder_of_manifests_is_never_taken_for_a_support_bundle(
    folder: str, here: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    write({f"deploy/{folder}/ns.yaml": NAMESPACE, "deploy/app/web.yaml": NOWHERE})
    code, out, _ = ask(capsys, "deploy")

    assert code == 1
    assert out.splitlines()[-2].startswith("Stuck: 1 error in 1 workload")


def test_checking_nothing_is_an_error(here: Path, capsys: pytest.CaptureFixture[str]) -> None:
    template = {"spec": {"template": {"spec": pod_spec("1", restartPolicy="Never")}}}
    spec = {"suspend": True, "schedule": "@daily", "jobTemplate": template}
    suspended = document("batch/v1", "CronJob", {"name": "nightly"}, spec=spec)
    write({"deploy/settings.yaml": CONFIG + suspended})

    assert ask(capsys, "deploy") == (
        3,
        "",
        "error[nothing-to-check]: deploy: no workload to check\n"
        "hint: --allow-empty accepts manifests without workloads\n",
    )
    assert ask(capsys, "deploy", "--allow-empty")[0] == 0


def test_a_missing_baseline_names_the_option_that_creates_it(
    here: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    write({"web.yaml": FINE, ".kschedx.yaml": "check: {baseline: accepted.json}"})

    assert ask(capsys, "web.yaml") == (
        3,
        "",
        "error[no-such-file]: accepted.json: no such file or folder\n"
        "hint: --write-baseline accepted.json creates it\n",
    )


def test_an_empty_folder_is_accepted_only_if_asked(
    here: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    Path("deploy").mkdir()

    assert ask(capsys, "deploy")[0] == 3
    assert ask(capsys, "deploy", "--allow-empty")[0] == 0


def test_empty_output_of_a_failed_command_is_an_error(
    here: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    def standard_input() -> io.TextIOWrapper:
        return io.TextIOWrapper(io.BytesIO(b"\n"))

    monkeypatch.setattr(sys, "stdin", standard_input())
    assert ask(capsys, "-")[0] == 3
    monkeypatch.setattr(sys, "stdin", standard_input())
    assert ask(capsys, "-", "--allow-empty")[0] == 0


def test_a_kustomization_without_its_program_is_an_error(
    here: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    write(
        {
            "deploy/web.yaml": NOWHERE,
            "deploy/patch.yaml": PATCH,
            "deploy/kustomization.yaml": "resources: [web.yaml]\npatches: [{path: patch.yaml}]\n",
        }
    )

    assert ask(capsys, "deploy") == (
        3,
        "",
        "error[not-rendered]: kustomization deploy is not rendered: "
        "neither kustomize nor kubectl is installed\n"
        "hint: kustomize build deploy | kschedx check - -f cluster.yaml\n",
    )


def test_plain_manifests_are_checked_beside_unrendered_overlays(
    here: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """What can be checked is checked; the rest fails with the command to run."""
    overlay = "resources: [../../base]\npatches: [{path: web.yaml}]\n"
    write(
        {
            "apps/web/base/kustomization.yaml": "resources: [web.yaml]\n",
            "apps/web/base/web.yaml": NOWHERE,
            "apps/web/overlays/prod/kustomization.yaml": overlay,
            "apps/web/overlays/prod/web.yaml": PATCH,
            "apps/web/overlays/test/Kustomization": "resources: [web.yaml]",
            "apps/web/overlays/test/web.yaml": PATCH,
            "apps/web/tls/kustomization.yaml": "kind: Component\npatches: [{path: tls.yaml}]\n",
            "apps/web/tls/tls.yaml": PATCH,
            "apps/shop/Chart.yaml": CHART,
            "apps/shop/templates/web.yaml": TEMPLATE,
            "apps/shop/charts/db/Chart.yaml": CHART,
            "apps/fine.yaml": FINE,
        }
    )
    code, out, _ = ask(capsys, "apps")

    assert code == 1
    assert out.startswith("error[not-rendered]: Helm chart apps/shop is not checked: helm is not")
    assert re.findall(r"--> (\S+)", out) == [
        "apps/shop/Chart.yaml:1:1",
        "apps/web/overlays/prod/kustomization.yaml:1:1",
        "apps/web/overlays/test/Kustomization:1:1",
        "apps/web/tls/kustomization.yaml:1:1",
    ]
    assert re.findall(r"  ([a-z][\w /]*) \| kschedx check - -f cluster.yaml\n", out) == [
        "helm template apps/shop",
        "kustomize build apps/web/overlays/prod",
        "kustomize build apps/web/overlays/test",
    ]
    summary = "3 errors in 1 workload.* 4 objects not checked. Rendered 0 of 6"
    assert re.search(summary, " ".join(out.split()))
    assert ask(capsys, "apps", "--base", "apps")[0] == 1
    assert ask(capsys, "apps", "--disable", "not-rendered")[0] == 0

    Path("apps/fine.yaml").unlink()
    assert ask(capsys, "apps") == (
        3,
        "",
        "error[not-rendered]: Helm chart apps/shop is not rendered: helm is not installed "
        "(2 more failed too)\n"
        "hint: for example: helm template apps/shop | kschedx check - -f cluster.yaml\n",
    )


@pytest.mark.parametrize(
    ("file", "problem"),
    [
        (PATCH, "web.yaml, line 1: Deployment web is incomplete: it has no containers"),
        (
            workload("Deployment", "web", 1, "1", image=""),
            "web.yaml, line 2: Deployment web is incomplete: container main has no image",
        ),
        (
            workload("Deployment", "{{ .Release.Name }}", 1, "1"),
            "web.yaml, line 2: this is a template: it contains '{{ .Release.Name }}'",
        ),
    ],
)
def test_patches_and_templates_are_an_input_error(
    file: str, problem: str, here: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    write({"deploy/deployment.yaml": NOWHERE, "deploy/web.yaml": file})
    code, out, err = ask(capsys, "deploy")

    assert (code, out) == (3, "")
    assert err.partition("\n")[0].partition(": ")[2] == f"deploy/{problem}"


def test_annotations_may_hold_templates_for_other_tools(
    here: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    notes = {"vault.hashicorp.com/agent-inject-template-db": "{{ with secret }}"}
    write({"web.yaml": workload("Deployment", "web", 1, "1", metadata={"annotations": notes})})

    assert ask(capsys, "web.yaml")[0] == 0


def test_a_budget_alone_is_checked(here: Path, capsys: pytest.CaptureFixture[str]) -> None:
    with (here / "cluster.yaml").open("a") as file:
        file.write(existing_set("db", "1", "a", "b"))
    write({"budget.yaml": budget("db", "db", minAvailable=2)})
    code, out, _ = ask(capsys, "budget.yaml", "--fail-on", "warning")

    assert code == 1
    assert "it has minAvailable 2, and covers 2 pods of StatefulSet prod/db" in out


def test_a_pull_request_cannot_change_the_settings_of_the_base_branch(
    here: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """The baseline that the settings name belongs to them: it is not taken from the checkout."""
    write(
        {
            "web.yaml": NOWHERE,
            "base/.kschedx.yaml": "check: {baseline: accepted.json}\n",
            ".kschedx.yaml": "check: {disable: [unschedulable]}\n",
        }
    )
    assert ask(capsys, "web.yaml", "--no-config", "--write-baseline", "accepted.json")[0] == 0
    assert ask(capsys, "web.yaml")[0] == 0
    assert ask(capsys, "web.yaml", "--no-config")[0] == 1
    assert ask(capsys, "web.yaml", "--no-config", "--config", "base/.kschedx.yaml")[0] == 2

    code, _, err = ask(capsys, "web.yaml", "--config", "base/.kschedx.yaml")
    missing = "error[no-such-file]: base/accepted.json: no such file or folder\n"
    assert (code, err.startswith(missing)) == (3, True)
    Path("accepted.json").rename("base/accepted.json")
    assert ask(capsys, "web.yaml", "--config", "base/.kschedx.yaml")[0] == 0


def test_options_win_over_the_settings(here: Path, capsys: pytest.CaptureFixture[str]) -> None:
    write(
        {
            "web.yaml": NOWHERE,
            ".kschedx.yaml": "check: {failOn: never, severity: {unschedulable: note}}\n",
        }
    )

    assert ask(capsys, "web.yaml")[0] == 0
    options = ("--fail-on", "error", "--severity", "unschedulable=error")
    assert ask(capsys, "web.yaml", *options)[0] == 1


def test_argo_cd_for_high_availability_can_never_roll_on_three_nodes(
    here: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """One pod on each of three nodes: the additional pod of a rollout has no place."""
    installed = json.loads(INSTALLED.read_text())
    argo = [item for item in installed["items"] if item["metadata"].get("namespace") == "argocd"]
    before = [item for item in installed["items"] if item not in argo]
    (deployment,) = (item for item in argo if item["kind"] == "Deployment")
    deployment["metadata"].pop("uid")
    write(
        {
            "cluster.yaml": json.dumps({**installed, "items": before}),
            "argocd.yaml": json.dumps(deployment),
        }
    )
    code, out, _ = ask(capsys, "argocd.yaml")

    assert code == 1
    assert (
        "error[can-never-roll]: no later rollout of Deployment argocd/argocd-redis-ha-haproxy"
        in out
    )
    assert "maxSurge 0, maxUnavailable 1" in Screen.of(out).fixes[0].action

    deployment["spec"]["strategy"]["rollingUpdate"] = {"maxSurge": 0, "maxUnavailable": 1}
    write({"argocd.yaml": json.dumps(deployment)})
    assert ask(capsys, "argocd.yaml")[0] == 0


def hook(name: str, cpu: str, event: str, **more: str) -> str:
    return workload(
        "Job", name, None, cpu, metadata={"annotations": {"helm.sh/hook": event, **more}}
    )


def test_hooks_run_before_or_after_the_rest_and_not_beside_it(
    here: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """Two nodes of 4 cpu: each hook fits alone, but not beside the Deployment."""
    write(
        {
            "web.yaml": workload("Deployment", "web", 2, "1.5"),
            "hooks.yaml": hook("migrate", "4", "pre-install,pre-upgrade")
            + hook("backup", "4", "pre-upgrade", **{"helm.sh/hook-weight": "-5"})
            + hook("smoke", "100", "test")
            + hook("clean", "100", "post-delete"),
        }
    )

    code, out, errors = ask(capsys, "web.yaml", "hooks.yaml")
    verbose = ask(capsys, "web.yaml", "hooks.yaml", "--verbose")[1]

    summary, changes, _source = out.split("\n\n")
    assert (code, errors, len(summary.splitlines())) == (0, "", 2)
    assert summary.startswith("OK: no problems in 3 workloads")
    assert changes.count("+ ") == 3
    assert re.search(r"note: skipped 2 hooks .*smoke \(test\).*clean \(post-delete\)", verbose)
    assert "kube-scheduler 1.35.4" in verbose


@pytest.mark.parametrize(
    ("annotations", "problem"),
    [
        ({"helm.sh/hook": "pre-upgrade"}, ""),
        ({"helm.sh/hook": "post-upgrade"}, "as a post-upgrade hook, the only pod"),
        ({"argocd.argoproj.io/hook": "PreSync"}, ""),
        ({"argocd.argoproj.io/hook": "PostSync"}, "as a PostSync hook, the only pod"),
        ({"argocd.argoproj.io/hook": "Sync"}, "the only pod"),
        ({"argocd.argoproj.io/hook": "Skip", "helm.sh/hook": "post-upgrade"}, ""),
    ],
)
def test_hook_is_checked_against_the_capacity_of_its_phase(
    annotations: dict[str, str], problem: str, here: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    job = workload("Job", "migrate", None, "3", metadata={"annotations": annotations})
    write({"deploy/web.yaml": workload("DaemonSet", "web", None, "2"), "deploy/x.yaml": job})
    code, out, _ = ask(capsys, "deploy")

    assert code == bool(problem)
    assert (
        f"error[unschedulable]: {problem} of Job prod/migrate would not get a node\n" in out
        or not problem
    )


@pytest.mark.parametrize("policy", ["", "before-hook-creation", "hook-succeeded"])
def test_leftover_hook_is_a_problem_only_if_its_delete_policy_keeps_it(
    policy: str, here: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """Helm deletes it first, unless another delete policy is set."""
    notes = {"helm.sh/hook-delete-policy": policy} if policy else {}
    job = hook("migrate", "1", "pre-upgrade", **notes)
    write({"migrate.yaml": job})
    with (here / "cluster.yaml").open("a") as file:
        file.write(job.replace('"spec"', '"status": {"failed": 1}, "spec"', 1))
    code, out, _ = ask(capsys, "migrate.yaml")

    assert code == (policy == "hook-succeeded")
    assert ("it still exists from an earlier run" in " ".join(out.split())) == (
        policy == "hook-succeeded"
    )


OTHER_FILES = {
    "chart/values.yaml": "replicas: 2\nkindOfDisk: ssd\n",
    "chart/Chart.yaml": CHART,
    "chart/templates/web.yaml": TEMPLATE.replace("v1", "v1\nkind: Pod"),
    "chart/templates/late.yaml": "kind: Pod\nmetadata:\n  labels:\n{{ toYaml .Values.labels }}\n",
    "dashboard.json": '{"panels": [{"kind": 1}]}',
    "tsconfig.json": "{ // a comment\n}",
    "overlay/kustomization.yaml": "kind: Kustomization\npatches: [{path: patch.yaml}]\n",
    "overlay/patch.yaml": PATCH,
}


def as_pre_commit(files: list[str]) -> int:
    hook, *_ = read_value(str(Path(__file__).parents[2] / ".pre-commit-hooks.yaml"))
    return run([*hook["entry"].split()[1:], "-f", "cluster.yaml", "--", *files])


@pytest.mark.parametrize("other", OTHER_FILES)
def test_pre_commit_hook_skips_files_that_are_not_manifests(here: Path, other: str) -> None:
    write({**OTHER_FILES, "web.yaml": NOWHERE})

    assert (as_pre_commit([other]), as_pre_commit([other, "web.yaml"])) == (0, 1)


def test_the_pre_commit_hook_names_what_it_skips_and_reports_mistakes(
    here: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    write({**OTHER_FILES, "broken.yaml": "kind: Pod\nspec: [\n"})

    assert as_pre_commit(["overlay/patch.yaml"]) == 0
    out = capsys.readouterr().out
    assert "\nNot checked: 1 object.\n" in out
    assert "Deployment prod/web is not checked: it is a patch or incomplete" in out
    assert "  --> overlay/patch.yaml:1:1\n" in out
    assert as_pre_commit(["broken.yaml"]) == 3


def test_a_patch_hides_no_other_object_of_its_file(here: Path) -> None:
    write({"both.yaml": PATCH.replace("web", "other") + NOWHERE})

    assert as_pre_commit(["both.yaml"]) == 1


def test_findings_from_stdin_point_to_a_file_of_the_repository(
    here: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(f"{FINE}{NOWHERE}".encode())))
    arguments = ["-f", "cluster.yaml", "-o", "sarif", "--stdin-filename", "chart/Chart.yaml"]

    assert run(["check", "-", *arguments]) == 1
    (result,) = json.loads(capsys.readouterr().out)["runs"][0]["results"]
    assert result["locations"][0]["physicalLocation"] == {
        "artifactLocation": {"uri": "chart/Chart.yaml"},
        "region": {"startLine": 1, "startColumn": 1},
    }
