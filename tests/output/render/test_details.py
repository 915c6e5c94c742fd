"""The details of a card are built once, and every format has each of their sections."""

import json
import re
import shlex
from contextlib import redirect_stdout
from io import StringIO
from pathlib import Path

import pytest

from kschedx.cli.main import run
from kschedx.output.render import text
from kschedx.output.render.brief import render_proof
from kschedx.output.render.html import report as html_report
from kschedx.output.render.html.details import Layout, render_sections
from kschedx.output.render.statements.statement import detail_statements
from kschedx.output.render.text.details import write_sections
from kschedx.output.render.text.page import Page, Style
from kschedx.output.reports.cards.card import (
    Bullets,
    Drawing,
    Line,
    OtherCauses,
    Paragraphs,
    Section,
    Table,
    Timeline,
    bullets,
    labelled,
    section,
)
from kschedx.output.reports.cards.check import affected_objects, problem_card, template_note
from kschedx.output.reports.check import CheckReport
from tests.input.repository.trees import needs_programs
from tests.output.render.pages import COMMANDS, Parsed

EXAMPLES = Path(__file__).parents[3] / "examples"
QUESTIONS = {
    **{name: command for name, command in COMMANDS.items() if name != "each failure"},
    "a failure": "simulate-failure worker-1 -f example:pending",
    "a check": f"check {EXAMPLES / 'manifests'} --no-cluster",
    "an audit": "check --all -f example:waiting",
    "a gang": "why vcjob/train -f example:gang",
    "a queue": "why queue/research -f example:gang",
    "Kueue": "why -f example:kueue",
    "a script with a rollout": "try -f example:upgrade 'kubectl rollout restart sts/db -n prod'",
    "a script with a drain": "try -f example:pending 'kubectl drain worker-1 --ignore-daemonsets'",
}


def printed(command, *options):
    with redirect_stdout(StringIO()) as out:
        assert run([*shlex.split(command), "-q", *options]) in (0, 1)
    return out.getvalue()


def texts_of(part):
    """Return the texts of a part of the details, apart from those of drawings."""
    match part:
        case str():
            return [part]
        case Line():
            part = [part.label, part.text]
        case Section():
            part = ["" if part.name else part.heading, part.summary, part.blocks]
        case Timeline():
            part = [event.message for event in part.items[: part.max_items // 2]]
        case Table() | Bullets():
            part = part.items[: part.max_items]
        case Paragraphs():
            part = part.items
        case OtherCauses():
            part = [(cause.card.verdict, cause.card.details) for cause in part.items]
    children = part if isinstance(part, list | tuple) else ()
    return [found for child in children for found in texts_of(child)]


def texts_of_problem(problem):
    to_do = problem_card(problem).what_to_do
    omitted = list(to_do.omitted_fix_sentences())
    return [
        problem.position,
        affected_objects(problem).items,
        template_note(problem.field) if problem.field else "",
        [to_do.omitted_heading, *omitted] if omitted else [],
    ]


def lacking(sections, shown):
    """Return the texts that are not shown. Other columns may interrupt the words of a cell."""
    missing = []
    for wanted in texts_of(sections):
        position = 0
        for word in wanted.split():
            position = shown.find(word, position)
            if position < 0:
                missing.append(wanted)
                break
    return missing


REPOSITORY = f"check {EXAMPLES / 'repository'} --no-cluster"


@pytest.mark.parametrize(
    "command",
    [*QUESTIONS.values(), pytest.param(REPOSITORY, marks=needs_programs)],
    ids=[*QUESTIONS, "a repository"],
)
def test_each_section_is_in_the_text_and_on_the_page_and_its_proofs_resolve(command, monkeypatch):
    built = []
    build = html_report.card_with_details

    def remember(report):
        built.append((report, build(report)))
        return built[-1][1]

    monkeypatch.setattr(html_report, "card_with_details", remember)
    page = Parsed(printed(command, "-o", "html")).text
    screen = printed(command, "--details")
    ((report, card),) = built

    wanted = [card.details, card.footer_sentences]
    if isinstance(report, CheckReport):
        wanted += [card.outlook, *map(texts_of_problem, report.problems)]

    assert any(texts_of(card.details)) or report.problems
    assert lacking(wanted, page) == []
    assert lacking(wanted, screen) == []
    for item in card.details:  # only a drawing may belong to one format
        assert not item.is_page_only or all(isinstance(block, Drawing) for block in item.blocks)
    for statement in detail_statements(card.details):
        assert json.loads(render_proof(report, statement.proof))["proof"] == statement.proof


@pytest.mark.parametrize(("replicas", "heading"), [(1, "The pod"), (2, "The pods")])
def test_the_heading_on_a_page_agrees_with_the_number_of_pods(replicas, heading, tmp_path):
    container = {"name": "c", "image": "app:1", "resources": {"requests": {"cpu": "500"}}}
    owner = {"apiVersion": "batch/v1", "kind": "Job", "name": "big", "controller": True}
    pods = [
        {
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": {"name": f"big-{index}", "namespace": "huge", "ownerReferences": [owner]},
            "spec": {"containers": [container]},
            "status": {"phase": "Pending"},
        }
        for index in range(replicas)
    ]
    file = tmp_path / "pods.json"
    file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": pods}))

    page = printed(f"why -n huge -f example:idle -f {file} --no-fixes", "-o", "html")

    assert f">{heading}</h4>" in page


def test_fixes_with_the_same_timeline_share_it_and_a_failed_edit_is_listed_once():
    screen = printed(COMMANDS["a rollout"], "--details")

    assert re.findall("What happens with fix (.*)", screen) == ["1", "2 or 3", "4"]
    assert screen.lower().count("update one pod first") == 1


@pytest.mark.parametrize(("name", "is_named"), [("a workload", False), ("all Pending pods", True)])
def test_the_details_name_the_workload_only_if_the_verdict_does_not(name, is_named):
    assert ("<dt>Workload</dt>" in printed(COMMANDS[name], "-o", "html")) == is_named


def test_the_notes_of_a_check_have_one_heading():
    page = printed(QUESTIONS["a check"], "-o", "html")

    assert re.findall(">(Notes?)<", page) == ["Notes"]


def test_markup_in_any_block_stays_text():
    name = "<img src=x>[bold]a[/bold]"
    table = Table([(name, Line(name), bullets([name]))], columns=[name] * 3, footnotes=[name])
    sections = [section(labelled([(name, name)]), bullets([name]), table, heading=f"On {name}")]
    screen = Page(Style(width=200))
    write_sections(screen, sections)
    page = Parsed(render_sections(sections, Layout()))

    assert "img" not in page.elements
    assert page.text.count(name) == screen.text().count(name) == 11


def test_no_text_renderer_writes_the_details_of_a_report():
    modules = Path(text.__file__).parent.glob("*.py")

    assert [path.name for path in modules if "write_details" in path.read_text()] == []
