"""Builds the cards of `kschedx simulate-upgrade`, which says whether rollouts would complete.

A "card" is an answer as people read it, in any output format: a verdict, "rows" of labelled facts,
and fixes. The card for several workloads has a list with one entry for each rollout. Those
workloads either change `together`, as in one deploy, or each is restarted on its own.
"""

from collections import Counter
from collections.abc import Iterator
from typing import Final

from kschedx.advice.edits.deletions import RecreatePods
from kschedx.advice.fixes import Fixes
from kschedx.base.words import inflect, join_all, join_few_names
from kschedx.changes.verdicts.assessment import if_doubts_are_harmless
from kschedx.changes.verdicts.risk import ChangeOutcome
from kschedx.model.cluster.clock import format_duration
from kschedx.model.cluster.wording.printed_commands import kschedx
from kschedx.output.reports.cards.card import Card, CardEntry, NextQuestion, TimelineEvent, WhatToDo
from kschedx.output.reports.cards.simulation import tone_of
from kschedx.output.reports.outcome_words import RolloutOutcome
from kschedx.output.reports.upgrade import RolloutList, RolloutReport, RolloutSummary
from kschedx.replay.simulate.effect import harmed_effects
from kschedx.rows.effects import effect_table
from kschedx.rows.row import Label, Row, in_label_order

_MAX_ENTRIES: Final = 8


def rollout_card(report: RolloutReport) -> Card:
    """Return the card of one workload's rollout."""
    rows = report.rows
    to_do = _what_to_do(report)
    if report.already_pending_pod and not any(fix.is_simulated for fix in report.fixes):
        # A pod waits even before the rollout, and no simulated fix helps. Refer to `why` instead.
        text = f"{report.already_pending_pod} is Pending even now, so solve that first"
        command = kschedx("why", report.already_pending_pod)
        rows += (Row(Label.CHECK, text, lines=(command,)),)
        to_do = WhatToDo(Fixes(avoid=report.avoid), is_fix_needed=False)
    # A timeline would make a deadlock look certain that needs a hypothetical pod.
    events = () if report.new_pod else report.key_events
    moments = (TimelineEvent(format_duration(event.at_seconds), event.message) for event in events)
    return Card(
        verdict=report.message,
        tone=tone_of(report.assessment),
        rows=in_label_order(rows),
        effect_table=report.assessment.effect_table(report.effects),
        timeline=tuple(moments),
        outlook=report.outlook,
        what_to_do=to_do,
        footer_sentences=(*_describe_duration(report), report.footer, *report.limits),
    )


def _what_to_do(report: RolloutReport) -> WhatToDo:
    """Return the section of fixes. Its heading says if they are to be made before the rollout."""
    recreates_pods = any(RecreatePods.code in fix.codes for fix in report.fixes)
    is_held = report.outcome is ChangeOutcome.HELD
    has_simulated_fix = any(fix.is_simulated for fix in report.fixes)
    is_beforehand = has_simulated_fix and not (report.is_under_way or recreates_pods or is_held)
    heading = "What to do before the rollout" if is_beforehand else "What to do"
    fixes = Fixes(report.fixes, report.avoid, report.rejected_fixes, check=report.check_rows)
    # The lack of a fix is mentioned only if the rollout gets stuck, so one was searched for.
    return WhatToDo(fixes, heading, is_fix_needed=report.searched_for_fixes)


def _describe_duration(report: RolloutReport) -> Iterator[str]:
    """Yield a sentence on how long the rollout takes, if it completes.

    There is none if a long termination grace period inflates the time, as pods may stop sooner.
    """
    if report.outcome is ChangeOutcome.COMPLETES and not report.assumes_long_grace_period:
        yield f"In the simulation, it takes {format_duration(report.worst.seconds)}."


def rollout_list_card(report: RolloutList, *, details: bool = False) -> Card:
    """Return the card of several rollouts. `details` stands for --details."""
    entries, more_entries = _list_entries(report, details=details)
    if report.together:
        table = report.assessment.effect_table(report.effects)
    else:
        table = effect_table(harmed_effects(report.effects))
    only_doubtful_count = sum(rollout.is_ok_but_for_doubts for rollout in report.rollouts)
    outlook_sentences = (
        *report.story,
        *_describe_added_node(report),
        if_doubts_are_harmless(only_doubtful_count, "rollout"),
    )
    return Card(
        verdict=report.message,
        tone=tone_of(report.assessment),
        rows=report.shown_rows,
        effect_table=table,
        entries=entries,
        omitted_entries_text=more_entries,
        outlook=" ".join(filter(None, outlook_sentences)),
        next_question=_next_question(report),
        footer_sentences=(report.footer, *report.limits),
    )


def _list_entries(report: RolloutList, *, details: bool) -> tuple[tuple[CardEntry, ...], str]:
    """Return the entries of the list, and a line that counts the rollouts without an entry.

    Without `details`, the rollouts that have nothing to report share the last entry.
    """
    uneventful = (
        [] if details else [rollout for rollout in report.rollouts if rollout.is_uneventful]
    )
    notable = [rollout for rollout in report.rollouts if details or not rollout.is_uneventful]
    shown = notable if details else notable[:_MAX_ENTRIES]
    entries = [_entry(rollout, _entry_key(rollout, report), details=details) for rollout in shown]
    if uneventful:
        names = join_few_names([str(rollout.workload) for rollout in uneventful])
        entries.append(CardEntry(_entry_key(uneventful[0], report), names))
    omitted_counts = Counter(_entry_key(rollout, report) for rollout in notable[len(shown) :])
    omitted = join_all([f"{count} {key}" for key, count in omitted_counts.items()])
    return tuple(entries), f"Not listed, with a cause or harm: {omitted}" if omitted else ""


def _next_question(report: RolloutList) -> NextQuestion | None:
    """Suggest asking about the first workload whose own answer says more; None if none does."""
    for rollout in report.rollouts:
        if _own_answer_says_more(rollout, report):
            workload = rollout.workload
            target = f"{workload.kind.lower()}/{workload.namespace}/{workload.name}"
            return NextQuestion("More on the first", "simulate-upgrade", target)
    return None


def _own_answer_says_more(rollout: RolloutSummary, report: RolloutList) -> bool:
    """Return whether the question about this workload alone has a cause or a fix to add."""
    has_own_risks_or_doubts = bool(rollout.assessment.issues and not report.together)
    return rollout.outcome.may_not_finish or has_own_risks_or_doubts


def _entry_key(rollout: RolloutSummary, report: RolloutList) -> str:
    """Return the word in the list's first column, which is usually the rollout's verdict.

    Rollouts that change together all have the same verdict, so they show their outcomes instead,
    such as "deadlock".
    """
    return RolloutOutcome.of(rollout.outcome) if report.together else rollout.assessment.verdict


def _entry(rollout: RolloutSummary, key: str, *, details: bool) -> CardEntry:
    title = ": ".join(filter(None, (str(rollout.workload), rollout.cause)))
    if rollout.cause.startswith(f"{rollout.workload} "):  # do not name the workload twice
        title = rollout.cause
    may_get_stuck = rollout.outcome.is_problem
    step = f"step {rollout.step} of {rollout.steps}: " if may_get_stuck else ""
    text = f"{step}{rollout.details}" if details else ""
    return CardEntry(key, title, text, rollout.rows)


def _describe_added_node(report: RolloutList) -> Iterator[str]:
    """Yield a sentence on the added node that lets the most stuck rollouts complete, if any."""
    # `room` maps an action that adds one node to the number of rollouts that it helps.
    action, helped_count = max(report.room.items(), key=lambda pair: pair[1], default=("", 0))
    if not helped_count:
        return
    stuck_count = sum(rollout.outcome.is_problem for rollout in report.rollouts)
    subject = inflect(
        stuck_count, "the stuck rollout", f"{helped_count} of the {stuck_count} stuck rollouts"
    )
    verb = inflect(helped_count, "completes", "complete")
    yield f"If you {action}, {subject} {verb} (simulated)."
