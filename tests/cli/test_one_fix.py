"""`kschedx why POD --fix N`: one fix, ready to paste or to commit."""

import copy
import json
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from kschedx.cli.main import run
from kschedx.input.files.settings_file import read_value
from tests.changes.detection.manifests import deployment, running
from tests.questions import ask
from tests.screens import Screen

CLUSTER = (
    Path(__file__).parents[1] / "fixtures" / "incidents" / "sidecar-beside-init-container.json"
)
ASK = ["why", "default/shop-6c9f8d7b5c-941b8", "-f", str(CLUSTER), "--complete", "-q"]


def test_fix_option_prints_the_commands(capsys: pytest.CaptureFixture[str]) -> None:
    assert run([*ASK, "--fix", "1"]) == 0
    *comments, command = capsys.readouterr().out.splitlines()

    assert {comment[:2] for comment in comments} == {"# "}
    assert command.startswith("kubectl patch deployment/shop -n default --type=json -p ")


def test_fix_option_needs_a_name_only_among_several_causes(
    capsys: pytest.CaptureFixture[str],
) -> None:
    run([*ASK, "--fix", "1"])
    by_name = capsys.readouterr().out

    assert (run(["why", *ASK[2:], "--fix", "1"]), capsys.readouterr().out) == (0, by_name)
    assert run(["why", "-f", "example:pools", "--fix", "1"]) == 2
    assert "needs the name" in capsys.readouterr().err


def test_fix_option_prints_kustomize_patches_as_yaml(capsys: pytest.CaptureFixture[str]) -> None:
    assert run([*ASK, "--fix", "1", "-o", "yaml"]) == 0
    lines = capsys.readouterr().out.splitlines()

    assert lines[:5] == [
        "patches:",
        "- target:",
        "    kind: Deployment",
        "    name: shop",
        "    namespace: default",
    ]
    assert lines[5].startswith('  patch: \'[{"op":"test"')


def test_yaml_output_is_an_error_if_the_fix_changes_no_workload(
    capsys: pytest.CaptureFixture[str],
) -> None:
    fixes = Screen.of(ask(*ASK, "--details").out).fixes
    number = next(n for n, fix in enumerate(fixes, 1) if "add a" in fix.action.lower())

    assert run([*ASK, "--fix", str(number), "-o", "yaml"]) != 0
    assert "this fix changes no workload" in capsys.readouterr().err


SPOT_POOL = str(CLUSTER.parents[1] / "clouds" / "aks-spot-pool.yaml")


def listed(capsys: pytest.CaptureFixture[str], *arguments: str) -> dict[int, str]:
    """The start of each numbered fix on the screen."""
    assert run(list(arguments)) == 0
    found = re.findall(r"(?m)^  (\d+)\. (?:Or |Also )?(.{30})", capsys.readouterr().out)
    fixes = [(int(number), text.lower()) for number, text in found]
    assert len(fixes) == len(dict(fixes))
    return dict(fixes)


@pytest.mark.parametrize("target", ["ml/dashboard-4vtcbqj5s-gpgc8", "rs/dashboard-4vtcbqj5s"])
def test_fix_has_the_same_number_in_every_view(
    target: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """The ReplicaSet has a second pod with other causes, so its answer has two lists."""
    cluster = read_value(SPOT_POOL)
    first = next(item for item in cluster["items"] if item["metadata"]["name"].endswith("gpgc8"))
    second = copy.deepcopy(first)
    second["metadata"] |= {"name": "dashboard-other", "uid": "other"}
    second["spec"]["nodeSelector"] = {"disk": "ssd"}
    file = tmp_path / "cluster.json"
    text = json.dumps(cluster | {"items": [*cluster["items"], second]})
    file.write_text(text.replace("CriticalAddonsOnly", "team"))  # an ordinary taint has more fixes
    ask = ["why", target, "-f", str(file), "--complete", "-q"]

    short, few = listed(capsys, *ask), listed(capsys, *ask, "--details")
    every = listed(capsys, *ask, "--details", "--all-fixes")

    assert short
    assert short.items() <= few.items() < every.items()
    assert short.items() < listed(capsys, *ask, "--all-fixes").items() <= every.items()
    for number, text in every.items():
        assert run([*ask, "--fix", str(number)]) == 0
        assert capsys.readouterr().out.lower().startswith(f"# {text}")


@pytest.mark.skipif(not shutil.which("kustomize"), reason="needs kustomize")
@pytest.mark.parametrize(
    "strategy", ["", 'strategy: {rollingUpdate: {maxSurge: "25%", maxUnavailable: "0%"}},']
)
def test_kustomize_patch_applies_to_a_manifest_without_the_servers_defaults(
    strategy: str, tmp_path: Path
) -> None:
    defaults = {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}}
    live = deployment({"resources": {"requests": {"cpu": "5"}}})
    live["spec"]["strategy"] = defaults
    question = "try", *running(tmp_path, live), "--fix", "1", "-o", "yaml"
    patches = ask(*question, "kubectl rollout restart deploy/new -n prod").out
    (tmp_path / "kustomization.yaml").write_text(f"resources: [web.yaml]\n{patches}")
    (tmp_path / "web.yaml").write_text(
        "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: new, namespace: prod}\n"
        f"spec: {{{strategy} replicas: 1}}"
    )

    built = subprocess.run(["kustomize", "build", tmp_path], capture_output=True, check=True)

    (tmp_path / "built.yaml").write_bytes(built.stdout)
    limits = read_value(str(tmp_path / "built.yaml"))["spec"]["strategy"]["rollingUpdate"]
    assert limits == {"maxSurge": 0, "maxUnavailable": 1}
