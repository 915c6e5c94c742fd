"""The answers for agents: the card as statements, each with a proof in the JSON report."""

import json
from functools import cache
from itertools import dropwhile
from typing import Any, Final
from unittest import mock

import pytest

from kschedx.base.words import as_sentence
from kschedx.changes.verdicts.assessment import Assessment
from kschedx.output.render.brief import render_brief, render_proof
from kschedx.output.reports.cards.card import Card
from kschedx.output.reports.cards.drain import drain_card
from kschedx.output.reports.cards.preempt import preempt_card
from kschedx.output.reports.cards.upgrade import rollout_card
from kschedx.output.reports.cards.why import why_card
from tests.questions import QUESTIONS, ask

POD: Final = ("why", "prod/api-7", "-f", "example:pending")
ROLLOUT: Final = ("simulate-upgrade", "sts/db", "-f", "example:upgrade")
CARDS: Final[dict[tuple[str, ...], Any]] = {
    POD: why_card,
    ("preempt", *POD[1:]): preempt_card,
    ROLLOUT: rollout_card,
    QUESTIONS["reports/drain-replacements-refused"]: drain_card,
    QUESTIONS["reports/namespace-terminating"]: why_card,
    QUESTIONS["kueue/topology-not-checked"]: why_card,
}
OTHERS: Final = (
    ("why", "-f", "example:pending"),
    ("why", "queue/research", "-f", "example:gang"),
    (*POD, "--node", "worker-2"),
    QUESTIONS["reports/class-missing-and-pod-too-large"],
    QUESTIONS["reports/rollout-of-two-workloads"],
    QUESTIONS["reports/volcano-waits-for-terminating-pods"],
    ("simulate-upgrade", "--all", "-A", "-f", "example:upgrade"),
    ("simulate-failure", "worker-1", "-f", "example:pending"),
)


@cache
def report_of(question: tuple[str, ...]) -> Any:
    with mock.patch("kschedx.cli.printing.writing.render_json", return_value="") as render:
        ask(*question, "-o", "json")
    return render.call_args.args[0]


def statements_of(question: tuple[str, ...]) -> list[dict[str, Any]]:
    return list(json.loads(render_brief(report_of(question)))["statements"])


@pytest.mark.parametrize("question", CARDS)
def test_answer_begins_with_the_verdict_the_risks_and_the_rows(question: tuple[str, ...]) -> None:
    card: Card = CARDS[question](report_of(question))
    rows = [(row.label, row.text) for row in card.rows if not row.is_detail]

    # The table of victims stands above the rows, as on the screen.
    statements = list(
        dropwhile(lambda each: each["proof"].startswith("/victimTable"), statements_of(question))
    )

    assert json.loads(render_brief(report_of(question)))["answer"] == card.verdict
    risks = getattr(report_of(question), "assessment", Assessment()).risks
    first = [*((None, as_sentence(risk.message)) for risk in risks), *rows]
    assert [(each.get("label"), each["text"]) for each in statements[: len(first)]] == first
    assert not card.outlook or card.outlook in [each["text"] for each in statements]


@pytest.mark.parametrize("question", [*CARDS, *OTHERS])
def test_every_proof_resolves_and_no_text_is_repeated(question: tuple[str, ...]) -> None:
    statements = statements_of(question)

    for proof in {each["proof"] for each in statements}:
        assert json.loads(render_proof(report_of(question), proof))["proof"] == proof
    assert len({each["text"] for each in statements}) == len(statements) > 0


def test_preemption_row_stands_for_the_dry_run() -> None:
    found = (each for each in statements_of(POD) if each["code"].endswith("would-evict"))

    assert {(each["label"], each["proof"]) for each in found} == {
        ("Preemption", "/explanations/0/preemption")
    }


def test_codes_of_the_causes_follow_the_card() -> None:
    codes = list(dict.fromkeys(each["code"] for each in statements_of(POD)))

    assert codes == [
        *("preemption-will-help", "preemption-would-evict", "waiting", "fix", "avoid"),
        *("insufficient-resource", "node-affinity-mismatch", "untolerated-taint"),
        *("room", "scheduler"),
    ]


def test_fix_has_its_harm_in_rows_and_its_commands_once() -> None:
    fix = report_of(ROLLOUT).fixes[0]

    (statement,) = (each for each in statements_of(ROLLOUT) if each["proof"] == "/fixes/0")

    assert statement["commands"] == [" && ".join(fix.commands)]
    assert {row["label"] for row in statement["rows"]} >= {"Result", "Harm"}
    assert "kubectl" not in json.dumps(statement["rows"])
