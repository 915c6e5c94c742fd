"""Options that select the cluster and the scheduler."""

from pathlib import Path

import pytest

from kschedx.base.errors import KschedxError
from kschedx.cli.main import run
from kschedx.cli.sources.reading import parse_feature_gates

GATES: dict[str, tuple[tuple[str, ...], dict[str, bool]]] = {
    "none": ((), {}),
    "one": (("A=true",), {"A": True}),
    "several in one option": (("A=true,B=false",), {"A": True, "B": False}),
    "several options": (("A=true", "B=false"), {"A": True, "B": False}),
    "the later wins": (("A=true,B=true", "A=false"), {"A": False, "B": True}),
    "written as people do": ((" A = True , B=FALSE,",), {"A": True, "B": False}),
}
WRONG = {
    "no value": ("A", "'A'"),
    "no name": ("=true", "'=true'"),
    "neither true nor false": ("A=true,B=maybe", "'B=maybe'"),
    "two in one": ("A=true=false", "'A=true=false'"),
    "nothing but a space": ("A=true, ", "' '"),
}


@pytest.mark.parametrize(("texts", "expected"), GATES.values(), ids=GATES)
def test_feature_gate_options_are_parsed(texts: tuple[str, ...], expected: dict[str, bool]) -> None:
    assert parse_feature_gates(texts) == expected


@pytest.mark.parametrize(("text", "part"), WRONG.values(), ids=WRONG)
def test_feature_gate_error_names_the_invalid_part(text: str, part: str) -> None:
    with pytest.raises(KschedxError) as error:
        parse_feature_gates([text])

    assert error.value.message == f"{part} does not set a feature gate"
    assert error.value.exit_code == 2


CONFIGURATION = """\
apiVersion: kubescheduler.config.k8s.io/v1
kind: KubeSchedulerConfiguration
"""
REFUSED_CONFIGURATIONS = {
    "a misspelt field": (
        "profiles:\n- pluginz: {}\n",
        "error[scheduler-config-unreadable]: {path}: profiles[0].pluginz: unknown field\n"
        "hint: near names: plugins, pluginConfig\n",
    ),
    "a field twice": (
        "parallelism: 3\nparallelism: 4\n",
        "error[duplicate-key]: {path}, line 4: duplicate key 'parallelism'\n",
    ),
}


@pytest.mark.parametrize(
    ("text", "stderr"), REFUSED_CONFIGURATIONS.values(), ids=REFUSED_CONFIGURATIONS
)
def test_a_scheduler_configuration_is_read_strictly(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], text: str, stderr: str
) -> None:
    path = tmp_path / "scheduler.yaml"
    path.write_text(CONFIGURATION + text)

    assert run(["why", "-f", "example:pending", "--scheduler-config", str(path)]) == 3
    assert capsys.readouterr() == ("", stderr.format(path=path))


CLUSTER_OPTIONS = ("--context", "--kubeconfig", "--request-timeout")
COMMANDS = {
    "why": (),
    "preempt": ("prod/api-7",),
    "score": ("prod/api-7",),
    "simulate-upgrade": ("--all",),
    "simulate-drain": ("worker-1",),
    "snapshot": ("-",),
    "verify": (),
}


@pytest.mark.parametrize("command", COMMANDS)
@pytest.mark.parametrize("option", CLUSTER_OPTIONS)
def test_cluster_options_cannot_be_used_with_files(
    capsys: pytest.CaptureFixture[str], command: str, option: str
) -> None:
    arguments = (command, *COMMANDS[command], "-f", "example:pending", option, "5")

    assert run(arguments) == 2
    assert capsys.readouterr() == (
        "",
        f"error[options-contradict]: {option} cannot be used with -f\n",
    )


def test_standard_input_cannot_be_read_twice(capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["why", "-f", "-", "--with", "-"]) == 2
    assert capsys.readouterr().err.startswith("error[stdin-twice]: ")
