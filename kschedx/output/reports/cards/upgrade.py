"""The cards of `kschedx simulate-upgrade`, for one workload and for several."""

from collections import Counter
from collections.abc import Iterator
from typing import Final

from kschedx.advice.edits.deletions import RecreatePods
from kschedx.advice.fix import Fixes
from kschedx.base.words import inflect, join_all, join_few_names
from kschedx.changes.scenarios.rollout.report import RolloutOutcome
from kschedx.changes.verdicts.assessment import if_doubts_are_harmless
from kschedx.diagnosis.rows.effects import table_of
from kschedx.diagnosis.rows.row import Label, Row, in_label_order
from kschedx.model.cluster.clock import format_duration
from kschedx.model.cluster.printed_commands import kschedx
from kschedx.output.reports.cards.card import Card, CardEntry, Moment, NextQuestion, WhatToDo
from kschedx.output.reports.cards.simulation import tone_of
from kschedx.output.reports.upgrade import RolloutList, RolloutReport, RolloutSummary
from kschedx.replay.simulate.effect import harmed_effects

_MAX_ENTRIES: Final = 8


def rollout_card(report: RolloutReport) -> Card:
    """Return the card of one workload's rollout."""
    rows = report.rows
    to_do = _what_to_do(report)
    if report.already_pending and not any(fix.replayed for fix in report.fixes):
        first = f"{report.already_pending} is Pending even now, so solve that first"
        rows += (Row(Label.CHECK, first, (kschedx("why", report.already_pending),)),)
        to_do = WhatToDo(Fixes(avoid=report.avoid), is_needed=False)
    moments = (Moment(format_duration(e.at_seconds), e.message) for e in report.key_events)
    return Card(
        verdict=report.message,
        tone=tone_of(report.assessment),
        rows=in_label_order(rows),
        table=report.assessment.table(report.effects),
        timeline=tuple(moments),
        outlook=report.outlook,
        what_to_do=to_do,
        basis=(*_duration(report), report.footer, *report.limits),
    )


def _what_to_do(report: RolloutReport) -> WhatToDo:
    is_later = report.under_way or any(RecreatePods.code in fix.codes for fix in report.fixes)
    is_before = any(fix.replayed for fix in report.fixes) and not is_later
    heading = "What to do before the rollout" if is_before else "What to do"
    fixes = Fixes(report.fixes, report.avoid, report.rejected_fixes, check=report.check)
    return WhatToDo(fixes, heading, is_needed=report.searched)


def _duration(report: RolloutReport) -> Iterator[str]:
    if report.outcome is RolloutOutcome.COMPLETES and not report.long_grace:
        yield f"In the simulation, it takes {format_duration(report.worst.seconds)}."


def rollout_list_card(report: RolloutList, *, details: bool = False) -> Card:
    """Return the card of several rollouts. Those with nothing to report share the last entry."""
    plain = [] if details else [each for each in report.rollouts if each.is_plain]
    listed = [each for each in report.rollouts if details or not each.is_plain]
    shown = listed if details else listed[:_MAX_ENTRIES]
    entries = [_entry(each, _key(each, report), details=details) for each in shown]
    if plain:
        names = join_few_names([str(each.workload) for each in plain])
        entries.append(CardEntry(_key(plain[0], report), names))
    rest = Counter(_key(each, report) for each in listed[len(shown) :])
    more = join_all([f"{count} {outcome}" for outcome, count in rest.items()])
    first = next((each.workload for each in report.rollouts if _has_more(each, report)), None)
    harmless = if_doubts_are_harmless(sum(each.ends_well for each in report.rollouts), "rollout")
    target = first and f"{first.kind.lower()}/{first.namespace}/{first.name}"
    return Card(
        verdict=report.message,
        tone=tone_of(report.assessment),
        rows=report.shown_rows,
        table=report.assessment.table(report.effects)
        if report.together
        else table_of(harmed_effects(report.effects)),
        entries=tuple(entries),
        more_entries=f"Not listed, with a cause or harm: {more}" if more else "",
        outlook=" ".join(filter(None, (*report.story, *_with_one_more_node(report), harmless))),
        next_question=NextQuestion("More on the first", "simulate-upgrade", target)
        if target
        else None,
        basis=(report.footer, *report.limits),
    )


def _has_more(rollout: RolloutSummary, report: RolloutList) -> bool:
    """Return whether the question about this workload alone has a cause or a fix to add."""
    return rollout.outcome.stops or bool(rollout.assessment.issues and not report.together)


def _key(rollout: RolloutSummary, report: RolloutList) -> str:
    """Return a rollout's verdict. Those of one change share it, and differ in their outcomes."""
    return rollout.outcome if report.together else rollout.assessment.verdict


def _entry(rollout: RolloutSummary, key: str, *, details: bool) -> CardEntry:
    title = ": ".join(filter(None, (str(rollout.workload), rollout.cause)))
    if rollout.cause.startswith(f"{rollout.workload} "):
        title = rollout.cause
    step = f"step {rollout.step} of {rollout.steps}: " if rollout.outcome.finding else ""
    text = f"{step}{rollout.details}" if details else ""
    return CardEntry(key, title, text, rollout.rows)


def _with_one_more_node(report: RolloutList) -> Iterator[str]:
    node, count = max(report.room.items(), key=lambda pair: pair[1], default=("", 0))
    stuck = sum(each.outcome.finding for each in report.rollouts)
    if count:
        which = inflect(stuck, "the stuck rollout", f"{count} of the {stuck} stuck rollouts")
        yield f"If you {node}, {which} {inflect(count, 'completes', 'complete')} (simulated)."
