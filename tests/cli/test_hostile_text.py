"""Text from a cluster stays data: in a terminal, a CI log, a shell and a page."""

import ast
import json
import re
import shlex
from pathlib import Path
from typing import Any, ClassVar

import pytest

import kschedx
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.fix import Fix
from kschedx.advice.fixes import Fixes
from kschedx.answers.pending.why import WhyQuestion, why
from kschedx.base.record import replace
from kschedx.cli.arguments.completion import complete_pod
from kschedx.cli.main import run
from kschedx.model.cluster.wording.command_line import (
    CommandLine,
)
from kschedx.model.cluster.wording.printed_commands import kubectl
from kschedx.output.render.brief import render_brief
from kschedx.output.render.text.card import render_card
from kschedx.output.render.text.page import Style
from kschedx.output.reports.cards.card import Card, CardEntry, NextQuestion, TimelineEvent, WhatToDo
from kschedx.output.reports.printable import printable_report
from kschedx.rows.row import Label, Row
from tests.builders import RELEASE, setup
from tests.cli.hostile_text import BAD, CI_COMMAND
from tests.loading import load
from tests.questions import ask
from tests.replay.simulate.clusters import Raw, node, pod, stateful_set
from tests.screens import Screen


@pytest.fixture
def cluster(tmp_path: Path) -> str:
    bad_node = node("n1", "2")
    bad_node["spec"] = {"taints": [{"key": "k", "value": BAD, "effect": "NoSchedule"}]}
    waiting = pod("waits", "1", labels={"app": BAD})
    waiting["spec"]["containers"][0] |= {"name": f"c{BAD}", "image": BAD}
    waiting["spec"]["nodeSelector"] = {"disk": BAD}
    waiting["status"]["conditions"] = [
        {"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": BAD}
    ]
    starting = pod("starts", "1", on="n1")
    state = {"waiting": {"reason": "ContainerCreating", "message": BAD}}
    starting["status"] = {"phase": "Pending", "containerStatuses": [{"name": "c", "state": state}]}
    event = {
        "apiVersion": "v1",
        "kind": "Event",
        "metadata": {"name": "starts.1", "namespace": "default"},
        "involvedObject": {"kind": "Pod", "namespace": "default", "name": "starts"},
        "type": "Warning",
        "reason": "FailedMount",
        "message": BAD,
    }
    items: list[Raw] = [
        bad_node,
        node(f"n2{BAD}", "2"),
        waiting,
        starting,
        event,
        pod(f"big{BAD}", "3"),
        pod("elsewhere", "1", schedulerName=BAD),
        *stateful_set("db", "2", f"n2{BAD}"),
    ]
    path = tmp_path / "cluster.json"
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    return str(path)


COMMAND = re.compile("kubectl |kschedx (why|preempt|score|simulate-[a-z]+|check|snapshot|verify) ")
COMMANDS = {
    "all Pending pods": "why",
    "all their details": "why --details",
    "a funnel and a diff": "why waits",
    "an event": "why starts",
    "the details of an event": "why starts --details",
    "one pod": "why waits --nodes",
    "one node": "why waits --node n1",
    "another scheduler": "why elsewhere",
    "preemption": "preempt waits",
    "scores": "score waits",
    "a rollout": "simulate-upgrade sts/db",
    "all rollouts": "simulate-upgrade --all",
    "a drain": "simulate-drain -l !x",
    "a drain by force": "simulate-drain -l !x --force --disable-eviction",
    "an upgrade of nodes": "simulate-upgrade --nodes !x --like eks",
    "a script": "try 'kubectl cordon -l !x && kubectl delete pods --all'",
    "a failure": "simulate-failure -l !x",
    "each drain": "simulate-drain --each",
    "the most replicas": "simulate-upgrade sts/db --replicas max",
    "agreement": "verify",
    "a pod that is missing": f"why {shlex.quote(BAD)}",
}


@pytest.mark.parametrize("command", COMMANDS.values(), ids=COMMANDS)
@pytest.mark.parametrize("output", ["text", "json", "yaml"])
def test_no_text_steers_the_terminal_or_forges_a_line(
    command: str, output: str, cluster: str, capsys: pytest.CaptureFixture[str]
) -> None:
    name, *words = shlex.split(command)
    status = run([name, "-f", cluster, "-o", output, *words])

    assert status in (0, 1, 3)
    printed = "".join(capsys.readouterr())
    assert printed.replace("\n", "").isprintable()
    assert not CI_COMMAND.search(printed)


@pytest.mark.parametrize("output", ["text", "json", "github", "junit", "markdown", "sarif", "html"])
def test_a_pull_request_cannot_write_into_the_log_of_its_check(
    output: str, cluster: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    manifest = pod(f"new{BAD}", "9")
    del manifest["status"], manifest["metadata"]["uid"]
    file = tmp_path / f"{BAD.replace('/', '')}.json"
    file.write_text(json.dumps(manifest))

    assert run(["check", str(file), "-f", cluster, "-o", output]) == 1
    printed = "".join(capsys.readouterr())
    assert printed.replace("\n", "").replace("\N{ZERO WIDTH SPACE}", "").isprintable()
    assert not CI_COMMAND.search(printed)
    if output == "markdown":
        assert "<script>" not in re.sub("`[^`\n]*`", "", printed)  # code spans show it as it is


@pytest.mark.parametrize("target", [None, "waits", "starts"])
def test_page_and_agents_get_hostile_text_as_text(target: str | None, cluster: str) -> None:
    page = ask("why", *filter(None, [target]), "-f", cluster, "-o", "html").out
    brief = render_brief(
        why(load([cluster], release=RELEASE), WhyQuestion(target, with_fixes=True), setup())
    )

    assert page.count("<script>") <= 1  # its own
    for text in (page, brief):
        assert "owned" in text
        assert text.replace("\n", "").isprintable()
        assert not CI_COMMAND.search(text)


MARKUP = "[red]x[/red][link=a]:smile:[/]"
COLOUR = re.compile(r"\x1b\[[0-9;]*m")


@pytest.mark.parametrize("colour", [False, True])
@pytest.mark.parametrize("details", [False, True])
def test_hostile_text_stays_text_in_every_part_of_a_card(colour: bool, details: bool) -> None:
    parts: list[str] = []

    def text() -> str:
        parts.append(f"{MARKUP}{len(parts)}.")
        return f"{parts[-1]} {BAD} \x1b[8m"

    step = ManualStep(
        text(),
        command=CommandLine.of("kubectl", text()),
        confirm_command=CommandLine.of("kubectl", text()),
        look_for=text(),
        expected_result=text(),
    )
    harmful = Fix((ManualStep(both := text()),), reason_to_avoid=BAD).with_description(both)
    card = Card(
        verdict=text(),
        rows=(Row(Label.REPORTED, text()), Row(Label.IN_GIT, text(), (f"+ {text()}",))),
        entries=(CardEntry("1 pod", text(), text(), (Row(Label.FIX, text()),)),),
        omitted_entries_text=text(),
        timeline=(TimelineEvent("0s", text()),),
        outlook=text(),
        also_reported=(text(),),
        what_to_do=WhatToDo(Fixes((Fix.of_manual_step(step),), avoid=(harmful,)), text()),
        next_question=None if details else NextQuestion("More", "why", text()),
        footer_sentences=(text(),) if details else (),
    )

    cards = card, replace(card, what_to_do=None)  # a tall card with fixes omits its timeline
    style = Style(colour=colour, details=details)
    printed = "".join(render_card(printable_report(each), style) for each in cards)

    plain = COLOUR.sub("", printed) if colour else printed
    assert [part for part in parts if part not in plain] == []
    assert plain.replace("\n", "").isprintable()
    assert "\x1b[8m" not in printed
    assert not CI_COMMAND.search(plain)


@pytest.mark.parametrize("colour", [False, True])
def test_markup_from_a_cluster_is_shown_as_it_is(
    colour: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(
        "kschedx.cli.printing.writing.style_of_stdout", lambda *_, **__: Style(colour=colour)
    )
    value, file = "[bold]x\x1b[8m::error::forged", tmp_path / "[red]a.json"
    items = [node("n1"), pod("p", "1", nodeSelector={"disk": value})]
    file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))

    printed = ask("why", "p", "-f", str(file), "--complete").out

    plain = COLOUR.sub("", printed)
    screen = Screen.of(plain)
    assert (plain != printed) is colour
    for part in (screen.verdict, screen.rows["Needs"], screen.fixes[0].action):
        assert "[bold]x\\x1b[8m" in part
    assert "[red]a.json" in plain.splitlines()[-1]
    assert not CI_COMMAND.search(plain)


def test_a_printed_command_holds_names_as_single_words(
    cluster: str, capsys: pytest.CaptureFixture[str]
) -> None:
    for number in ("1", "2", "3"):
        run(["why", "waits", "-f", cluster, "-q", "--fix", number])
    lines = [line.strip() for line in capsys.readouterr().out.splitlines()]
    commands = [line for line in lines if line.startswith("kubectl")]

    assert commands
    for command in commands:
        words = shlex.split(command)
        assert not {"$(touch", "`id`", "<script>"} & set(words)


def test_completion_offers_no_name_that_a_shell_would_evaluate(cluster: str) -> None:
    class Context:
        params: ClassVar[dict[str, Any]] = {"filenames": [cluster], "namespace": "default"}

    assert complete_pod(Context(), "") == ["db-0", "elsewhere", "starts", "waits"]  # type: ignore[arg-type]


def test_every_command_is_built_from_arguments() -> None:
    """printed_commands.py quotes them; a command with a name must not be glued together."""
    glued = []
    for path in Path(kschedx.__file__).parent.rglob("*.py"):
        text = path.read_text()
        for found in ast.walk(ast.parse(text)) if COMMAND.search(text) else ():
            if isinstance(found, ast.JoinedStr) and isinstance(found.values[0], ast.Constant):
                start = str(found.values[0].value)
                if COMMAND.match(start) and len(found.values) > 1:
                    glued.append(f"{path.name}:{found.lineno}: {start}")

    assert glued == []


def test_every_option_that_the_source_gives_to_kubectl_is_allowed():
    """An option that is not listed would silently leave a fix without its command."""
    texts = (path.read_text() for path in Path(kschedx.__file__).parent.rglob("*.py"))
    nodes = (node for text in texts if "kubectl(" in text for node in ast.walk(ast.parse(text)))
    calls = (n for n in nodes if isinstance(n, ast.Call) and ast.unparse(n.func) == "kubectl")
    words = (re.match(r"f?'(--[^{']*)(.)", ast.unparse(a)) for call in calls for a in call.args)
    options = {word[1] + ("1" if word[2] == "{" else "") for word in words if word}

    assert "--selector=1" in options
    assert [option for option in options if not kubectl(option)] == []
