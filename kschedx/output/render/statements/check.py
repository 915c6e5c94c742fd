"""The statements of `check`: one for each problem, with its rows and its first fix."""

from collections.abc import Iterator

from kschedx.base.record import replace
from kschedx.base.words import join_few_names
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.output.render.statements.statement import (
    BriefStatement,
    of_fix,
    of_texts,
    visible_rows,
)
from kschedx.output.reports.cards.check import problem_card
from kschedx.output.reports.check import CheckReport, Problem


def of_check(report: CheckReport) -> Iterator[BriefStatement]:
    """Yield the problems, the most severe first, and then the notes."""
    for index, problem in enumerate(report.problems):
        yield _of_problem(problem, f"/problems/{index}")
    yield from of_texts("note", (*report.left_out, *report.notes), "/notes")


def _of_problem(problem: Problem, proof: str) -> BriefStatement:
    card = problem_card(problem)
    sentences = [f"{problem.severity}: {card.verdict}."]
    if problem.objects[1:]:
        sentences.append(
            f"They are {join_few_names([str(each.object) for each in problem.objects])}."
        )
    if problem.position:
        sentences.append(f"See {problem.position}.")
    text = " ".join(filter(None, (*sentences, card.outlook)))
    statement = BriefStatement(problem.rule, text, proof, rows=visible_rows(card.rows))
    for fix in card.what_to_do.fixes.items[:1] if card.what_to_do else ():
        step = of_fix("fix", fix.action, fix, proof)
        rows = *statement.rows, Row(Label.FIX, fix.action_as_clause), *step.rows
        return replace(statement, rows=rows, commands=step.commands)
    return statement
