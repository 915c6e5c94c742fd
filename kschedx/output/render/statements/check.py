"""Turns the report of `kschedx check` into statements for an AI agent.

Each problem in the manifests becomes one statement, with the facts behind it and its first fix. A
statement has a code, a text and a `proof`, which is a JSON Pointer into the full report, such as
"/problems/0".
"""

from collections.abc import Iterator

from kschedx.base.record import replace
from kschedx.base.words import join_few_names
from kschedx.output.render.statements.statement import (
    BriefStatement,
    change_statements,
    statement_for_fix,
    text_statements,
    visible_rows,
)
from kschedx.output.reports.cards.check import problem_card
from kschedx.output.reports.check import CheckReport, Problem
from kschedx.rows.row import Label, Row


def check_statements(report: CheckReport) -> Iterator[BriefStatement]:
    """Yield the problems, the most severe first, and then the notes."""
    for index, problem in enumerate(report.problems):
        yield _problem_statement(problem, f"/problems/{index}")
    yield from change_statements(report.changes)
    yield from text_statements("note", (*report.omission_notes, *report.notes), "/notes")


def _problem_statement(problem: Problem, proof: str) -> BriefStatement:
    """Return one statement with a problem's verdict, objects, position, facts and first fix."""
    card = problem_card(problem)  # the problem as people would read it
    sentences = [f"{problem.severity}: {card.verdict}."]
    if len(problem.objects) > 1:
        names = [str(affected.object) for affected in problem.objects]
        sentences.append(f"They are {join_few_names(names)}.")
    if problem.position:
        sentences.append(f"See {problem.position}.")
    if card.outlook:  # what happens if nobody acts
        sentences.append(card.outlook)
    text = " ".join(sentences)
    statement = BriefStatement(problem.rule, text, proof, rows=visible_rows(card.rows))
    if not card.what_to_do or not card.what_to_do.fixes.items:
        return statement

    fix = card.what_to_do.fixes.items[0]
    fix_statement = statement_for_fix("fix", fix.action, fix, proof)
    rows = (*statement.rows, Row(Label.FIX, fix.action_as_clause), *fix_statement.rows)
    return replace(statement, rows=rows, commands=fix_statement.commands)
