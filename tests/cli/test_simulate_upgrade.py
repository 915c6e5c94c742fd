"""`kschedx simulate-upgrade`: options, exit codes and errors."""

import json
import re
from pathlib import Path
from typing import Any

import pytest

from kschedx.cli.main import run
from tests.questions import ask
from tests.screens import Screen

EXAMPLE = ["-f", "example:upgrade", "-q"]


def _ask(capsys: pytest.CaptureFixture[str], *arguments: str) -> tuple[int, str, str]:
    status = run(["simulate-upgrade", *arguments, *EXAMPLE])
    output = capsys.readouterr()
    return status, output.out, output.err


def _report(capsys: pytest.CaptureFixture[str], *arguments: str) -> dict[str, Any]:
    _, out, _ = _ask(capsys, *arguments, "-o", "json")
    return dict(json.loads(out))


def test_deadlock_exits_with_1_and_names_the_step_the_competing_pod_and_the_cycle(
    capsys: pytest.CaptureFixture[str],
) -> None:
    status, out, _ = _ask(capsys, "sts/db", "--no-fixes", "--details")

    assert status == 1
    assert re.search("deadlock at its first pod.* batch/report-x", Screen.of(out).verdict)
    assert "batch/report-x takes worker-3" in out
    assert "db-1 and db-0 wait for db-2 to be Ready" in out


def test_a_rollout_that_completes_exits_with_0(capsys: pytest.CaptureFixture[str]) -> None:
    status, out, _ = _ask(capsys, "deploy/web", "--no-fixes")

    assert status == 0
    assert out.startswith("OK: ")
    assert "51s" in _ask(capsys, "deploy/web", "--no-fixes", "--details")[1].split("\n\n")[-1]


def test_custom_queue_sort_plugin_is_not_checked(
    capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    path = tmp_path / "scheduler.yaml"
    sort = {"disabled": [{"name": "*"}], "enabled": [{"name": "Own"}]}
    configuration = {
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": "KubeSchedulerConfiguration",
        "profiles": [{"plugins": {"queueSort": sort}}],
    }
    path.write_text(json.dumps(configuration))

    status, out, _ = _ask(capsys, "deploy/web", "--scheduler-config", str(path))

    assert status == 0
    assert re.match("Not checked.* Own", Screen.of(out).verdict)


CHANGES = {
    "nothing said": ([], ["restarted with the same template"]),
    "an image": (["--image", "c=postgres:17.2"], ["image postgres:17.1 -> postgres:17.2"]),
    "an image of the only container": (
        ["--image", "postgres:17.2"],
        ["image postgres:17.1 -> postgres:17.2"],
    ),
    "requests": (
        ["--requests", "c:cpu=2,memory=1Gi"],
        ["cpu request 3 -> 2", "memory request none -> 1Gi"],
    ),
    "a size": (["--replicas", "2"], ["replicas 3 -> 2"]),
}


@pytest.mark.parametrize("case", CHANGES)
def test_options_describe_the_simulated_change(
    case: str, capsys: pytest.CaptureFixture[str]
) -> None:
    arguments, change = CHANGES[case]

    assert _report(capsys, "sts/db", "--no-fixes", *arguments)["change"] == change


def test_change_can_be_read_from_a_manifest(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    manifest = {
        "apiVersion": "apps/v1",
        "kind": "StatefulSet",
        "metadata": {"name": "db", "namespace": "prod"},
        "spec": {
            "replicas": 3,
            "selector": {"matchLabels": {"app": "db"}},
            "template": {
                "metadata": {"labels": {"app": "db"}},
                "spec": {"containers": [{"name": "c", "image": "postgres:18"}]},
            },
        },
    }
    path = tmp_path / "new.yaml"
    path.write_text(json.dumps(manifest))

    report = _report(capsys, "--to", str(path), "--no-fixes")

    assert report["workload"]["name"] == "db"
    assert "image postgres:17.1 -> postgres:18" in report["change"]


def test_never_ready_option_reports_whether_a_rollback_helps(
    capsys: pytest.CaptureFixture[str],
) -> None:
    ordered = _report(
        capsys, "sts/db", "--never-ready", "--no-fixes", "--without", "pod/batch/report-x"
    )
    surging = _report(capsys, "deploy/web", "--never-ready", "--no-fixes")

    assert (ordered["outcome"], ordered["worst"]["undo"]["helps"]) == ("deadlock", False)
    assert (surging["outcome"], surging["worst"]["undo"]["helps"]) == ("deadlock", True)


def test_report_compares_policies_and_lists_fixes(capsys: pytest.CaptureFixture[str]) -> None:
    report = _report(capsys, "sts/db")

    assert {each["policy"]: each["outcome"] for each in report["policies"]} == {
        "today": "deadlock",
        "hold": "completes",
        "reserve": "completes",
    }
    assert [step["code"] for fix in report["fixes"] for step in fix["steps"]] == [
        "raise-priority",
        "hold-pods",
        "add-node",
        "lower-request",
    ]
    assert [failed["codes"] for failed in report["failedEdits"]] == [["set-partition"]]


def test_kubelet_delays_can_be_set_by_options(capsys: pytest.CaptureFixture[str]) -> None:
    report = _report(
        capsys, "deploy/web", "--no-fixes", "--stop-seconds", "2.5", "--start-seconds", "1"
    )

    assert max(e["atSeconds"] for e in report["worst"]["timeline"]) == 4.5


def test_all_option_lists_the_worst_workload_first(capsys: pytest.CaptureFixture[str]) -> None:
    status, out, _ = _ask(capsys, "--all", "-o", "json")
    report = json.loads(out)

    assert status == 1
    assert [(w["workload"]["name"], w["outcome"], w["proved"]) for w in report["rollouts"]] == [
        ("db", "deadlock", False),
        ("web", "completes", True),
    ]
    assert next(iter(report["room"].values())) == 1


def test_each_command_is_on_one_line(capsys: pytest.CaptureFixture[str]) -> None:
    _, out, _ = _ask(capsys, "sts/db", "--fix", "1")

    commands = [line for line in out.splitlines() if not line.startswith("#")]
    assert [(line.split()[0], line.count("'")) for line in commands] == [
        ("kubectl", 0),
        ("kubectl", 2),
    ]


def test_fix_option_with_yaml_prints_a_kustomization(capsys: pytest.CaptureFixture[str]) -> None:
    status, out, _ = _ask(capsys, "sts/db", "--fix", "1", "-o", "yaml")

    assert status == 0
    assert "\npatches:" in out
    assert "kind: StatefulSet" in out


def test_screen_does_not_repeat_the_command_line(capsys: pytest.CaptureFixture[str]) -> None:
    _, out, _ = _ask(capsys, "sts/db", "-n", "prod", "--image", "c=postgres:18")

    assert "What to do" in out
    assert "kschedx simulate-upgrade" not in out


def test_times_are_printed_without_exponents(capsys: pytest.CaptureFixture[str]) -> None:
    times = ["--stop-seconds", "10000000", "--start-seconds", "0.5"]

    _, out, _ = _ask(capsys, "sts/db", "--no-fixes", "--details", *times)

    assert "t+10000000s  db-2 stopped" in out
    assert "new pods are Ready 0.5s after they get a node" in " ".join(out.split())


def test_all_option_states_common_assumptions_once(capsys: pytest.CaptureFixture[str]) -> None:
    _, out, _ = _ask(capsys, "--all", "--never-ready", "--details")

    assert "add one node like worker-1 (4 cpu, 16Gi): none" in out
    assert "pods of the new revision never become Ready" in out


def test_report_of_a_single_order_says_that_more_are_possible(
    capsys: pytest.CaptureFixture[str],
) -> None:
    _, out, _ = _ask(capsys, "sts/db", "--no-fixes", "--order", "worst", "--details")

    assert "1 order of events; more are possible" in out


WRONG = {
    "no workload named": ([], 2, "options-contradict"),
    "--all and a name": (["sts/db", "--all"], 2, "options-contradict"),
    "--all and --fix": (["--all", "--fix", "1"], 2, "options-contradict"),
    "--fix and --no-fixes": (["sts/db", "--fix", "1", "--no-fixes"], 2, "options-contradict"),
    "no such fix": (["deploy/web", "--fix", "1"], 3, "no-such-fix"),
    "no such workload": (["sts/dbb"], 3, "no-such-workload"),
    "not a workload": (["pod/x"], 2, "not-a-workload"),
    "no such container": (["sts/db", "--image", "x=y"], 2, "no-such-container"),
    "not requests": (["sts/db", "--requests", "c:cpu"], 2, "not-requests"),
    "not a quantity": (["sts/db", "--requests", "c:cpu=lots"], 2, "not-requests"),
    "less than nothing": (["sts/db", "--requests", "c:cpu=-1"], 2, "not-requests"),
    "no image": (["sts/db", "--image", "c="], 2, "not-an-image"),
    "time without end": (["sts/db", "--stop-seconds", "inf"], 2, "not-seconds"),
}


@pytest.mark.parametrize("case", WRONG)
def test_invalid_arguments_give_an_error_code_and_no_output(
    case: str, capsys: pytest.CaptureFixture[str]
) -> None:
    arguments, status, code = WRONG[case]

    ended, out, err = _ask(capsys, *arguments)

    assert (ended, out) == (status, "")
    assert f"error[{code}]" in err


def test_a_manifest_of_a_new_workload_has_no_rollout(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    path = tmp_path / "new.yaml"
    path.write_text(
        "{apiVersion: apps/v1, kind: Deployment, metadata: {name: new, namespace: prod}, spec: {"
        "selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {"
        "containers: [{name: c, image: c}]}}}}"
    )

    assert run(["simulate-upgrade", "--to", str(path), "-f", "example:upgrade"]) == 3
    assert "hint: kschedx check FILE checks new workloads" in capsys.readouterr().err


def test_rollout_of_a_custom_resource_is_not_checked() -> None:
    question = ("simulate-upgrade", "rollout/shop/web", "-f", "example:pending")

    report = json.loads(ask(*question, "-o", "json").out)

    assert report["outcome"] == "not-checked"
    assert report["notChecked"] == [{"kind": "Rollout", "namespace": "shop", "name": "web"}]
    assert ask(*question, "--fail-on", "not-checked").code == 1
