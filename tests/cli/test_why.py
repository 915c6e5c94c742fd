"""`kschedx why` from the command line: output, options and errors."""

import json
import os
import pty
import re
import subprocess
import sys
from pathlib import Path

import pytest

from kschedx.cli.main import run
from kschedx.input.files.sources import example_names
from tests.screens import Screen

API_7 = ("why", "prod/api-7", "-f", "example:pending")

ENDS: dict[str, tuple[tuple[str, ...], int]] = {
    "answered": (API_7, 0),
    "something is in the way": ((*API_7, "--exit-code"), 1),
    "nothing is in the way": (("why", "api-2", "-f", "example:pending", "--exit-code"), 0),
    "all Pending pods": (("why", "-f", "example:pending", "--exit-code"), 1),
    "no Pending pod": (("why", "-n", "kube-system", "-f", "example:pending", "--exit-code"), 0),
    "a workload that is well": (("why", "deploy/web", "-f", "example:pending", "--exit-code"), 0),
    "a workload with Pending pods": (("why", "sts/api", "-f", "example:pending", "--exit-code"), 1),
}


@pytest.mark.parametrize(("arguments", "code"), ENDS.values(), ids=ENDS.keys())
def test_answer_goes_to_stdout_with_the_expected_exit_code(
    capsys: pytest.CaptureFixture[str], arguments: tuple[str, ...], code: int
) -> None:
    assert run(arguments) == code
    stdout, stderr = capsys.readouterr()
    assert stdout
    assert stderr == ""


REFUSED: dict[str, tuple[tuple[str, ...], int, str]] = {
    "no such pod": (
        ("why", "prod/api-77", "-f", "example:pending"),
        3,
        "error[no-such-pod]: no pod api-77 in namespace prod\n"
        "hint: did you mean prod/api-7, prod/api-6 or prod/api-5?\n",
    ),
    "no such node": (
        (*API_7, "--node", "worker-9"),
        3,
        (
            "error[no-such-node]: no node worker-9\nhint: "
            "did you mean worker-5, worker-4 or worker-3?\n"
        ),
    ),
    "no such file": (
        ("why", "-f", "/no/such/file"),
        3,
        "error[no-such-file]: /no/such/file: no such file or folder\n",
    ),
    "no such example": (
        ("why", "-f", "example:none"),
        3,
        "error[no-such-example]: there is no example 'none'\n"
        f"hint: examples: {', '.join(example_names())}\n",
    ),
    "a version that is not known": (
        (*API_7, "--k8s-version", "1.17"),
        2,
        "error[unknown-version]: Kubernetes version '1.17' is not 1.18 or newer\n"
        "hint: --k8s-version 1.35 replays another version\n",
    ),
    "an empty name": (
        ("why", "prod/", "-f", "example:pending"),
        2,
        "error[not-a-name]: 'prod/' is not a valid name\n"
        "hint: POD, NAMESPACE/POD or KIND/NAME, such as prod/api-7 or deploy/web\n",
    ),
    "two namespaces": (
        (*API_7, "-n", "batch"),
        2,
        "error[options-contradict]: prod/api-7 is in namespace prod, not in batch\n"
        "hint: leave out -n, or the namespace before the slash\n",
    ),
    "a gate without a value": (
        (*API_7, "--feature-gate", "PodLevelResources"),
        2,
        "error[not-a-feature-gate]: 'PodLevelResources' does not set a feature gate\n"
        "hint: use NAME=true or NAME=false\n",
    ),
    "one gate of several without a value": (
        (*API_7, "--feature-gate", "PodLevelResources=true,SidecarContainers"),
        2,
        "error[not-a-feature-gate]: 'SidecarContainers' does not set a feature gate\n"
        "hint: use NAME=true or NAME=false\n",
    ),
    "a name and labels": (
        (*API_7, "-l", "app=api"),
        2,
        "error[options-contradict]: -l cannot be used with a name\nhint: see kschedx why --help\n",
    ),
    "one node and all": (
        (*API_7, "--node", "worker-1", "--nodes"),
        2,
        "error[options-contradict]: --node cannot be used with --nodes\n"
        "hint: see kschedx why --help\n",
    ),
    "a node for all pods": (
        ("why", "-f", "example:pending", "--node", "worker-1"),
        2,
        "error[options-contradict]: --node needs a pod or workload\nhint: see kschedx why --help\n",
    ),
    "labels that are none": (
        ("why", "-f", "example:pending", "-l", "app in ("),
        2,
        "error[not-a-selector]: 'app in (' is not a label selector: unexpected "
        "'app in ('\nhint: use a selector as for kubectl -l: app=web,tier in (a, b),!legacy\n",
    ),
    "a format that is none": (
        (*API_7, "-o", "xml"),
        2,
        "error[usage]: Invalid value for '--output' / '-o': 'xml' is not one of "
        "'text', 'json', 'yaml', 'html'\nhint: see kschedx why --help\n",
    ),
}


@pytest.mark.parametrize(("arguments", "code", "stderr"), REFUSED.values(), ids=REFUSED.keys())
def test_invalid_arguments_give_an_error_message_and_no_output(
    capsys: pytest.CaptureFixture[str], arguments: tuple[str, ...], code: int, stderr: str
) -> None:
    assert run(arguments) == code
    assert capsys.readouterr() == ("", stderr)


def test_json_agrees_with_text(capsys: pytest.CaptureFixture[str]) -> None:
    run(API_7)
    headline = capsys.readouterr().out.splitlines()[0]
    run((*API_7, "-o", "json"))
    document = json.loads(capsys.readouterr().out)

    assert (document["apiVersion"], document["kind"]) == ("kschedx.io/v1", "WhyReport")
    assert document["message"] == headline


def test_pod_fits_after_a_node_is_added_by_with(
    capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    larger = {
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": {"name": "large-1", "labels": {"disktype": "ssd"}},
        "status": {"capacity": {"cpu": "64", "memory": "256Gi", "pods": "110"}},
    }
    (tmp_path / "node.json").write_text(json.dumps(larger))

    assert run((*API_7, "--with", str(tmp_path / "node.json"))) == 0
    assert re.search("would fit.* large-1", Screen.of(capsys.readouterr().out).verdict)


def test_devices_follow_their_pods_in_a_what_if(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """A removed pod frees them, and a new one gets its claims."""
    manifest = tmp_path / "pod.yaml"
    manifest.write_text(
        "{apiVersion: v1, kind: Pod, metadata: {name: new, namespace: ml}, spec: {containers: "
        "[{name: a, image: a}], resourceClaims: [{name: g, resourceClaimTemplateName: one-gpu}]}}"
    )
    cluster = ("-f", "example:devices", "-q")

    assert run(("why", "ml/training", "--without", "pod/ml/notebook", *cluster)) == 0
    assert run(("why", "ml/new", "--with", str(manifest), *cluster)) == 0

    said = capsys.readouterr().out
    assert "ml/training is Pending but would fit: the scheduler would choose gpu-1" in said
    assert "ml/new fits: the scheduler would choose gpu-2" in said


def test_the_closest_node_for_a_request_for_all_devices_has_some(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """A node without devices lacks none of its own, but is further away than one with used ones."""
    claim = tmp_path / "claim.yaml"
    claim.write_text(
        "{apiVersion: resource.k8s.io/v1, kind: ResourceClaim, metadata: {name: training, "
        "namespace: ml}, spec: {devices: {requests: [{name: gpu, exactly: {deviceClassName: "
        "gpu.nvidia.com, allocationMode: All, selectors: [{cel: {expression: "
        "\"device.attributes['gpu.nvidia.com'].productName == 'NVIDIA H200'\"}}]}}]}}}"
    )
    cluster = ("--with", str(claim), "-f", "example:devices", "-q")

    run(("why", "ml/training", *cluster))
    why = Screen.of(capsys.readouterr().out)
    run(("preempt", "ml/training", "--details", *cluster))
    preempt = " ".join(capsys.readouterr().out.split())

    assert re.fullmatch("1 of 4 .* gpu-1", why.rows["Free"])
    assert "cpu-1: needs all devices of class gpu.nvidia.com, but the node has no" in preempt
    assert "gpu-1: needs all devices of class gpu.nvidia.com, but the node has 4" in preempt


def test_pod_fits_after_another_pod_is_removed_by_without(
    capsys: pytest.CaptureFixture[str],
) -> None:
    assert run((*API_7, "--without", "pod/prod/low")) == 0
    assert re.search("would fit.* worker-2", Screen.of(capsys.readouterr().out).verdict)


def test_version_option_changes_the_scheduler_message(capsys: pytest.CaptureFixture[str]) -> None:
    run((*API_7, "--k8s-version", "1.33", "--details"))

    assert "had untolerated taint {dedicated: gpu}" in " ".join(capsys.readouterr().out.split())


def test_scheduler_configuration_changes_the_answer(
    capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    configuration = tmp_path / "config.yaml"
    configuration.write_text(
        "apiVersion: kubescheduler.config.k8s.io/v1\n"
        "kind: KubeSchedulerConfiguration\n"
        "profiles:\n"
        "- schedulerName: default-scheduler\n"
        "  plugins: {filter: {disabled: [{name: NodeResourcesFit}]}}\n"
    )

    assert run((*API_7, "--scheduler-config", str(configuration))) == 0
    assert "fits now" in Screen.of(capsys.readouterr().out).verdict


def test_notes_go_to_stderr_unless_quiet(
    capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    other = {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": "low", "namespace": "prod", "uid": "other"},
        "spec": {"nodeName": "worker-2", "containers": [{"name": "a"}]},
    }
    (tmp_path / "pod.json").write_text(json.dumps(other))
    arguments = (*API_7, "-f", str(tmp_path / "pod.json"))

    run(arguments)
    assert capsys.readouterr().err.startswith("note: ")
    run((*arguments, "-q"))
    assert capsys.readouterr().err == ""


def test_verbose_reports_the_input(capsys: pytest.CaptureFixture[str]) -> None:
    run((*API_7, "-v"))

    assert "12 Node" in capsys.readouterr().err


def test_same_input_gives_the_same_bytes() -> None:
    def output(seed: str, columns: str) -> bytes:
        environment = {**os.environ, "PYTHONHASHSEED": seed, "COLUMNS": columns}
        command = [sys.executable, "-m", "kschedx", "why", "-f", "example:spread"]
        return subprocess.run(command, env=environment, capture_output=True, check=True).stdout

    assert output("1", "60") == output("2", "200")


def on_terminal(*arguments: str, columns: int, **environment: str) -> str:
    """The output on a terminal of this width."""
    main, side = pty.openpty()
    os.set_blocking(main, True)
    process = subprocess.Popen(
        [
            "sh",
            "-c",
            f'stty cols {columns} && exec "$0" -m kschedx "$@"',
            sys.executable,
            *arguments,
        ],
        stdin=side,
        stdout=side,
        stderr=subprocess.DEVNULL,
        env={**os.environ, "TERM": "xterm", "NO_COLOR": "", "COLUMNS": "", **environment},
    )
    os.close(side)
    chunks = []
    try:
        while chunk := os.read(main, 65536):
            chunks.append(chunk)
    except OSError:  # Linux reports the closed side as an input/output error
        pass
    finally:
        os.close(main)
        process.wait()
    return b"".join(chunks).decode().replace("\r\n", "\n")


def test_a_terminal_gets_colour_and_its_own_width() -> None:
    text = on_terminal(*API_7, "--details", columns=140)

    assert "\x1b[" in text
    assert "closest worker-2: needs 9 cpu, 3 of 12 free" in text
    assert 100 < max(map(len, re.sub(r"\x1b\[[\d;]*m", "", text).splitlines())) <= 140


@pytest.mark.parametrize(
    ("arguments", "environment"),
    [(("--no-color",), {}), ((), {"NO_COLOR": "1"}), ((), {"TERM": "dumb"})],
    ids=["--no-color", "NO_COLOR", "a terminal that has none"],
)
def test_colour_can_be_turned_off_on_a_terminal(
    arguments: tuple[str, ...], environment: dict[str, str]
) -> None:
    assert "\x1b" not in on_terminal(*API_7, *arguments, columns=100, **environment)


FOUND = Path(__file__).parents[1] / "fixtures" / "conformance" / "found"
ONCE_WRONG: dict[str, tuple[str, ...]] = {
    "taint-text-of-1.34.1.json": ("kube-scheduler 1.34.1", "Recorded messages: 1 matching"),
    "namespace-selector-not-in.json": ("red/new fits: the scheduler would choose n1.",),
}


@pytest.mark.parametrize(("name", "says"), ONCE_WRONG.items())
def test_answer_depends_on_the_patch_release(
    capsys: pytest.CaptureFixture[str], name: str, says: tuple[str, ...]
) -> None:
    assert run(["why", "-f", str(FOUND / name), "--details"]) == 0
    stdout = " ".join(capsys.readouterr().out.split())
    assert [words for words in says if words not in stdout] == []
