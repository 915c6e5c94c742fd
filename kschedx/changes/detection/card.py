"""Builds the rows and the closing sentences of the answer to "is this change safe?".

A "card" is the answer as the terminal shows it: a verdict, labelled rows such as "Harm" or
"Assumes", and an "outlook", which says in what state the change ends. A row that is a "detail" is
shown only with --details. Each rollout and the drain of a change has a `Summary` with its own rows,
of which the card shows the most important one.
"""

from collections.abc import Iterator

from kschedx.base.record import replace
from kschedx.base.words import as_sentence, as_sentence_keeping_names, format_count
from kschedx.changes.detection.detectors.namespaces import namespace_notes
from kschedx.changes.detection.grace_periods import grace_period_rows
from kschedx.changes.detection.other_times import OTHER_TIMES_ROW
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.scenarios.drain.failing_workloads import already_failing_workloads
from kschedx.changes.scenarios.summary import OTHER_ORDER_ROW, Summary, already_failing_rows
from kschedx.changes.verdicts.origin import ABOUT_ADMISSION
from kschedx.changes.verdicts.risk import DRAIN, RiskCode, origin_of, worst_risks_first
from kschedx.model.api.core import Service
from kschedx.model.cluster.workloads.ownership import Owner, pods_by_owner
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.rows.effects import dip_clause
from kschedx.rows.row import Label, Row, fit_rows_to_card
lazy from kschedx.changes.detection.dry_runs import dry_run_notes
lazy from kschedx.changes.detection.leftovers import leftover_notes
lazy from kschedx.changes.detection.links.service_ports import describe_lost_traffic


def main_summary(result: ChangeResult) -> Summary | None:
    """Return the summary of the rollout or drain that the card is about.

    That is the one with the worst risk, or else the only one, or else that of the drain. Return
    None if there is no such summary, as for several harmless rollouts.
    """
    summaries = result.summaries
    risks = [risk for part in summaries for risk in result.risks_of(part)]
    if risks:
        worst = worst_risks_first(risks)[0]
        return summaries[worst.change_part]
    if len(summaries) == 1:
        return next(iter(summaries.values()))
    return summaries.get(DRAIN)


def card_rows(result: ChangeResult, *more: Row) -> tuple[Row, ...]:
    """Return the rows of the card. `more` are further rows that the calling command adds."""
    main = main_summary(result)
    summary = main or Summary()
    assessment = result.assessment
    world = result.world
    # The rows of doubts come further down, with `assessment.rows()`.
    doubt_rows = [row for doubt in assessment.doubts for row in doubt.rows]
    rows = [row for row in summary.rows if row not in doubt_rows]
    if _is_held_and_cannot_restart(result):  # the verdict already says what would stop new pods
        rows = [row.as_detail() if row.label is Label.THEN else row for row in rows]
    # The verdict or the table of Ready pods may show a temporary drop in Ready pods already.
    are_dips_shown = any(risk.effect for risk in assessment.risks)
    # A rollout that is only held has the same drop as one that is OK.
    is_usual = all(risk.code is RiskCode.HELD for risk in assessment.risks)
    rows += (replace(row, is_detail=are_dips_shown or is_usual) for row in summary.dip_rows)
    if world.failed_nodes:
        losing_pods = {effect.owner for effect in result.effects if effect.ends_with_fewer_pods}
        rows += already_failing_rows(map(str, already_failing_workloads(world) - losing_pods))
    for any_summary in result.summaries.values():
        rows += (row for row in any_summary.rows if row.label is Label.UNSURE)
    if main is None and (added := len(world.scaled_up)):
        rows.append(Row(Label.AUTOSCALER, f"adds {format_count(added, 'node')} for the new pods"))
    rows += assessment.rows()
    rows += (Row(Label.NOTE, note) for note in _notes(result))
    rows += more
    if assessment.risks or assessment.assumptions:  # these matter more than the spare capacity
        rows = [row.as_detail() if row.label is Label.ROOM else row for row in rows]
    if result.depends_on_times:
        rows.append(OTHER_TIMES_ROW)
    if result.is_one_of_many:
        rows.append(OTHER_ORDER_ROW)
    return fit_rows_to_card(rows, keep=[Label.PREEMPTION])


def _is_held_and_cannot_restart(result: ChangeResult) -> bool:
    """Return whether the worst risk is that the pods of a held rollout could not be replaced.

    A rollout is held if a setting stops it, such as a pause or a partition.
    """
    risks = result.assessment.risks
    if not risks or risks[0].code is not RiskCode.NO_RESTART:
        return False
    return any(risk.code is RiskCode.HELD and risk.workload == risks[0].workload for risk in risks)


def card_rows_with_grace_periods(result: ChangeResult, *more: Row) -> tuple[Row, ...]:
    """Return `card_rows`, and rows on the long grace periods that the simulation assumes.

    Those rows point to the option --stop-seconds, so this is only for commands that have it.
    """
    return card_rows(result, *grace_period_rows(result), *more)


def _notes(result: ChangeResult) -> Iterator[str]:
    """Yield the texts of the card's Note rows."""
    commands = result.commands
    yield from dict.fromkeys(note for command in commands for note in command.end.request.notes)
    # All commands of a script share one `simulated_script`.
    deletes = bool(commands and commands[0].simulated_script.deletes)
    if result.before.dry_run_answers is not None or result.before.server_review:
        yield from dry_run_notes(result.writes, result.before, deletes=deletes)
    if deletes:
        yield from namespace_notes(result)
        yield from leftover_notes(result)
    yield from result.notes


def outlook_of(result: ChangeResult, before: Snapshot | None = None) -> str:
    """Return the card's closing sentences, on the state in which the change ends; may be empty.

    If `result` is about one rollout of a larger change, `before` is the cluster before all of that.
    """
    risks = result.assessment.risks
    if risks and risks[0].code is RiskCode.UNDONE:
        return ""  # a controller takes the change back, so the simulated state does not last
    if risks and risks[0].origin and risks[0].origin.about == ABOUT_ADMISSION:
        return ""  # the simulation has taken this request to be accepted
    if risks and risks[0].code is RiskCode.BROKEN_LINK and origin_of(risks[0]).outlook:
        return origin_of(risks[0]).outlook  # the simulation takes every probe to succeed
    # For a held rollout, a Harm row already says after how many pods it stops.
    main = None if _is_held_and_cannot_restart(result) else main_summary(result)
    summary = main or Summary()
    serving = _describe_serving_pods(summary, result, before or result.before)
    sentences = [serving, summary.outlook, result.script_flow_text]
    if not any(risk.effect for risk in risks) and (dip := dip_clause(result.effects)):
        sentences.append(as_sentence(dip))
    return " ".join(filter(None, sentences))


def _describe_serving_pods(summary: Summary, result: ChangeResult, before: Snapshot) -> str:
    """Return the sentence on the old pods of a stuck rollout, in view of their Services."""
    after = result.world.snapshot
    if not (summary.serving_pods_text and before.changed_keys(Service, after)):
        return summary.serving_pods_text
    owner = next(part for part, other in result.summaries.items() if other is summary)
    pods = pods_by_owner(before).get(owner, ()) if isinstance(owner, Owner) else ()
    lost = describe_lost_traffic(pods, before, after.all(Service))
    return as_sentence_keeping_names(lost) if lost else summary.serving_pods_text
