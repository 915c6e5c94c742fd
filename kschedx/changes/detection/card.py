"""The rows and the last sentences of the card about an assessed change."""

from collections.abc import Iterator

from kschedx.base.record import replace
from kschedx.base.words import as_sentence, format_count
from kschedx.changes.detection.detectors.namespaces import namespace_notes
from kschedx.changes.detection.grace_periods import grace_rows
from kschedx.changes.detection.other_times import OTHER_TIMES
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.scenarios.drain.maintenance import ailing_workloads
from kschedx.changes.scenarios.summary import ONE_ORDER, Summary, ailing_rows
from kschedx.changes.verdicts.risk import DRAIN, RiskCode, Verdict
from kschedx.diagnosis.rows.effects import dip_clause
from kschedx.diagnosis.rows.row import Label, Row, fit_rows_to_card


def main_summary(result: ChangeResult) -> Summary | None:
    """Return the summary that the card shows: the only one, or that with the worst risk."""
    summaries = result.summaries
    if risks := [risk for part in summaries for risk in result.risks_of(part)]:
        return summaries[min(risks, key=lambda risk: risk.order).part]
    return next(iter(summaries.values())) if len(summaries) == 1 else summaries.get(DRAIN)


def card_rows(result: ChangeResult, *more: Row) -> tuple[Row, ...]:
    """Return the rows of the card, with those that the command adds."""
    main = main_summary(result)
    assessment = result.assessment
    world = result.world
    of_doubts = [row for doubt in assessment.doubts for row in doubt.rows]
    rows = [row for row in (main or Summary()).rows if row not in of_doubts]
    if _is_held_and_cannot_restart(result):  # the verdict has what would stop its new pods
        rows = [row.as_detail() if row.label is Label.THEN else row for row in rows]
    is_said = not assessment.risks or any(risk.effect for risk in assessment.risks)
    rows += (replace(row, is_detail=is_said) for row in (main or Summary()).dips)
    if world.failed_nodes:
        short = {each.owner for each in result.effects if each.is_short}
        rows += ailing_rows(map(str, ailing_workloads(world) - short))
    for other in result.summaries.values():
        rows += (row for row in other.rows if row.label is Label.UNSURE)
    if main is None and (added := len(world.scaled_up)):
        rows.append(Row(Label.AUTOSCALER, f"adds {format_count(added, 'node')} for the new pods"))
    rows += (*assessment.rows(), *(Row(Label.NOTE, note) for note in _notes(result)), *more)
    if assessment.risks or assessment.assumptions:  # these matter more than the margin
        rows = [row.as_detail() if row.label is Label.ROOM else row for row in rows]
    if result.depends_on_times:
        rows.append(OTHER_TIMES)
    if result.is_one_of_many:
        rows.append(ONE_ORDER)
    return fit_rows_to_card(rows, keep=[Label.PREEMPTION])


def _is_held_and_cannot_restart(result: ChangeResult) -> bool:
    """Return whether the verdict is on the next pod of a workload whose rollout is held."""
    risks = result.assessment.risks
    if not risks or risks[0].code is not RiskCode.NO_RESTART:
        return False
    return any(risk.code is RiskCode.HELD and risk.workload == risks[0].workload for risk in risks)


def answer_rows(result: ChangeResult, *more: Row) -> tuple[Row, ...]:
    """Return the rows of a command that simulates one change, and so has --stop-seconds."""
    return card_rows(result, *grace_rows(result), *more)


def _notes(result: ChangeResult) -> Iterator[str]:
    yield from dict.fromkeys(note for each in result.commands for note in each.end.request.notes)
    if result.writes or result.before.dry_runs is not None:
        from kschedx.changes.detection.dry_runs import dry_run_notes, unasked_policies

        deletes = any(each.run.deletes for each in result.commands[:1])
        yield from dry_run_notes(result.writes, result.before, deletes=deletes)
        if result.assessment.verdict is Verdict.OK:
            yield from unasked_policies(result.writes, result.before)
    if any(each.run.deletes for each in result.commands[:1]):
        from kschedx.changes.detection.leftovers import leftover_notes

        yield from namespace_notes(result)
        yield from leftover_notes(result)
    yield from result.notes


def outlook_of(result: ChangeResult) -> str:
    """Return sentences on the state in which the change ends."""
    risks = result.assessment.risks
    if any(risk.code is RiskCode.UNDONE for risk in risks[:1]):
        return ""  # that state does not last
    # A Harm row has said after how many pods such a rollout is held.
    main = None if _is_held_and_cannot_restart(result) else main_summary(result)
    sentences = [(main or Summary()).outlook, result.flow]
    if not any(risk.effect for risk in risks) and (dip := dip_clause(result.effects)):
        sentences.append(as_sentence(dip))
    return " ".join(filter(None, sentences))
