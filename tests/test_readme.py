"""The README shows what the command prints, its commands work, and the manual is complete."""

import re
from pathlib import Path

import pytest

from kschedx.cli.main import COMMANDS, run
from kschedx.replay.schedulers.kube.profile import PLUGINS
from tests.input.repository.trees import needs_programs, write

ROOT = Path(__file__).parents[1]
README = (ROOT / "README.md").read_text()
MANUAL = sorted([*ROOT.glob("docs/*.md"), *ROOT.glob("docs/reference/*.md")])
QUESTIONS = re.findall(r"\| `kschedx ([^`]+)` \|$", README, re.M)


def _as_case(line: str) -> object:
    renders = line.startswith(("try helm", "check"))
    return pytest.param(line, marks=needs_programs if renders else ())


@pytest.mark.parametrize("line", [_as_case(line) for line in QUESTIONS])
def test_command_in_the_readme_gives_an_answer(
    line: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """With a bundled example in place of a cluster, and a chart with one pod."""
    monkeypatch.chdir(tmp_path)
    spec = "{containers: [{name: web, image: web}]}"
    pod = f"apiVersion: v1\nkind: Pod\nmetadata:\n  name: web\nspec: {spec}\n"
    write(
        {
            "chart/Chart.yaml": "{apiVersion: v2, name: web, version: 1.0.0}",
            "chart/templates/pod.yaml": pod,
        }
    )
    command, *arguments = line.split()
    example = "example:pools" if "-n" in arguments else "example:shop"

    assert run([command, "-f", example, *arguments]) in (0, 1)


def test_readme_has_a_table_of_commands() -> None:
    assert {"why", "preempt", "try", "check"} <= {line.split()[0] for line in QUESTIONS}


def test_commands_with_an_example_give_an_answer() -> None:
    manual = "".join(page.read_text() for page in MANUAL)
    commands = re.findall(r"^    kschedx ([^#>\n]* example:[^#>\n]*)", manual, re.M)
    transcripts = re.findall(r"^\$ kschedx .* example:", manual, re.M)  # test_transcripts runs them

    assert len(commands) + len(transcripts) >= 10
    assert [line for line in commands if run(line.split()) not in (0, 1)] == []


def test_every_command_is_explained() -> None:
    page = (ROOT / "docs/reference/commands.md").read_text()
    explained = re.findall(r"^\| `kschedx ([a-z-]+)", page, re.M)

    assert set(explained) == set(COMMANDS)


def test_every_plugin_is_named() -> None:
    named = {"SchedulingGates": "scheduling gates"}
    page = (ROOT / "docs" / "reference" / "schedulers.md").read_text()

    assert [p.name for p in PLUGINS if named.get(p.name, p.name) not in page] == []
