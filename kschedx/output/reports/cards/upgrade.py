"""Builds the cards of `kschedx simulate-upgrade`, which says whether rollouts would complete.

A "card" is an answer as people read it, in any output format: a verdict, "rows" of labelled facts,
and fixes. The card for several workloads has a list with one entry for each rollout. Those
workloads either change `together`, as in one deploy, or each is restarted on its own.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.advice.edits.deletions import RecreatePods
from kschedx.advice.fixes import Fixes
from kschedx.base.record import replace
from kschedx.base.words import format_count, inflect, join_all, join_few_names, join_names
from kschedx.changes.scenarios.rollout.report import PolicyOutcome, TimelineEntry
from kschedx.changes.verdicts.assessment import if_doubts_are_harmless
from kschedx.changes.verdicts.risk import ChangeOutcome
from kschedx.model.cluster.clock import format_duration, format_time
from kschedx.model.cluster.wording.printed_commands import kschedx
from kschedx.output.reports.cards.card import (
    Bullets,
    Card,
    CardEntry,
    Line,
    NextQuestion,
    Paragraphs,
    Section,
    Table,
    Timeline,
    TimelineEvent,
    Tone,
    WhatToDo,
    section,
)
from kschedx.output.reports.cards.simulation import method_section, tone_of
from kschedx.output.reports.outcome_words import RolloutOutcome
from kschedx.output.reports.upgrade import RolloutList, RolloutReport, RolloutSummary
from kschedx.replay.simulate.effect import harmed_effects
from kschedx.rows.effects import effect_table
from kschedx.rows.row import Label, Row, in_label_order

_MAX_ENTRIES: Final = 8
_MAX_EVENTS: Final = 40
_MAX_EVENTS_WITH_FIX: Final = 8
_OUTCOME_TONES: Final = frozendict() | {
    RolloutOutcome.DEADLOCK: Tone.WRONG,
    RolloutOutcome.COMPLETES: Tone.RIGHT,
}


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
    to_do = WhatToDo(fixes, heading, is_fix_needed=report.searched_for_fixes)
    return without_failed_edits(to_do, report)


def without_failed_edits(to_do: WhatToDo, report: RolloutReport) -> WhatToDo:
    """Drop the rejected fixes that the rollout's details list with a more exact reason."""
    failed = {edit.message for edit in report.failed_edits}
    rejected = tuple(fix for fix in to_do.fixes.rejected if fix.message not in failed)
    return replace(to_do, fixes=replace(to_do.fixes, rejected=rejected))


def _describe_duration(report: RolloutReport) -> Iterator[str]:
    """Yield a sentence on how long the rollout takes, if it completes.

    There is none if a long termination grace period inflates the time, as pods may stop sooner.
    """
    if report.outcome is ChangeOutcome.COMPLETES and not report.assumes_long_grace_period:
        yield f"In the simulation, it takes {format_duration(report.worst.seconds)}."


def rollout_details(report: RolloutReport) -> Iterator[Section]:
    """Yield the course of a rollout, and how it was found."""
    yield from rollout_course(report)
    yield method_section(report.assumptions, report.search_summary)


def rollout_course(report: RolloutReport, proof: str = "") -> Iterator[Section]:
    """Yield the timelines of a rollout, and the changes that were tried and do not help.

    `proof` is the JSON Pointer to the report, which is empty at the top level.
    """
    run = report.worst
    ending = {text: Line(text) for text in (run.reason, *run.not_checked) if text}
    ending |= {text: Line(text, "at-the-end", f"{proof}/worst") for text in report.ending_sentences}
    timeline = Timeline(run, run.timeline, _MAX_EVENTS, format_time)
    yield section(timeline, Bullets([*ending.values()]), heading=report.title, name="What happens")
    if report.best is not None:  # the problem depends on timing, and this run is without it
        events = report.differing_events(report.best)
        timeline = Timeline(report.best, events, _MAX_EVENTS, format_time)
        yield section(timeline, heading=report.best_case_heading)
    yield from _timelines_with_fixes(report)
    if report.policies:
        yield _policy_section(report.policies)
    failed_edits = [
        Line(f"{edit.message}: {edit.reason}", "does-not-help", f"{proof}/failedEdits/{index}")
        for index, edit in enumerate(report.failed_edits)
    ]
    yield section(Bullets(failed_edits), heading="What would not help (each simulated)")


def _timelines_with_fixes(report: RolloutReport) -> Iterator[Section]:
    """Yield how each fix changes the course of the rollout. Fixes that agree share a section."""
    numbers_by_events: dict[tuple[TimelineEntry, ...], list[int]] = {}
    for number, run in enumerate(report.with_fixes, start=1):
        if run.timeline and run.timeline != report.worst.timeline:
            numbers_by_events.setdefault(run.timeline, []).append(number)
    for numbers in numbers_by_events.values():
        run = report.with_fixes[numbers[0] - 1]
        timeline = Timeline(run, report.differing_events(run), _MAX_EVENTS_WITH_FIX, format_time)
        fixes = join_names(list(map(str, numbers)), "or")
        yield section(timeline, heading=f"What happens with fix {fixes}")


def _policy_section(policies: Sequence[PolicyOutcome]) -> Section:
    """Return how the rollout ends with the real scheduler, which is first, and with variants."""
    today, *proposals = policies
    names_by_reason: dict[str, list[str]] = {}
    for proposal in proposals:
        if proposal.reason not in ("", today.reason):  # the verdict has today's reason already
            names_by_reason.setdefault(proposal.reason, []).append(proposal.policy)
    table = Table(
        [("outcome", *(_outcome_cell(policy.outcome) for policy in policies))],
        columns=["", *(policy.policy for policy in policies)],
        footnotes=[f"{', '.join(names)}: {reason}" for reason, names in names_by_reason.items()],
    )
    heading = "Would another scheduling queue help? (hold and reserve are not in Kubernetes)"
    return section(table, heading=heading)


def _outcome_cell(outcome: ChangeOutcome | None) -> Line:
    if outcome is None:
        return Line("does not apply", tone=Tone.QUIET)
    word = RolloutOutcome.of(outcome)
    return Line(word.value, tone=_OUTCOME_TONES.get(word, Tone.WAITS))


def rollout_list_card(report: RolloutList) -> Card:
    """Return the card of several rollouts."""
    entries, more_entries = _list_entries(report)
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


def _list_entries(report: RolloutList) -> tuple[tuple[CardEntry, ...], str]:
    """Return the entries of the list, and a line that counts those that only --details shows.

    The rollouts that have nothing to report share the last entry.
    """
    uneventful = [rollout for rollout in report.rollouts if rollout.is_uneventful]
    notable = [rollout for rollout in report.rollouts if not rollout.is_uneventful]
    entries = [
        _entry(rollout, _entry_key(rollout, report), is_detail=index >= _MAX_ENTRIES)
        for index, rollout in enumerate(notable)
    ]
    if uneventful:
        names = join_few_names([str(rollout.workload) for rollout in uneventful])
        entries.append(CardEntry(_entry_key(uneventful[0], report), names))
    omitted_counts = Counter(entry.key for entry in entries if entry.is_detail)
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
    if report.together:
        return RolloutOutcome.of(rollout.outcome)
    return "may get stuck" if rollout.only_may_get_stuck else rollout.assessment.verdict


def _entry(rollout: RolloutSummary, key: str, *, is_detail: bool) -> CardEntry:
    title = ": ".join(filter(None, (str(rollout.workload), rollout.cause)))
    if rollout.cause.startswith(f"{rollout.workload} "):  # do not name the workload twice
        title = rollout.cause
    return CardEntry(key, title, rows=rollout.rows, is_detail=is_detail)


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


def rollout_list_details(report: RolloutList) -> Iterator[Section]:
    """Yield how each rollout ends, without the card's causes, which node helps, and the method."""
    rows = []
    for rollout in report.rollouts:
        step = f"step {rollout.step} of {rollout.steps}: " if rollout.outcome.is_problem else ""
        rows.append((str(rollout.workload), _outcome_cell(rollout.outcome), step + rollout.details))
    table = Table(rows, columns=["workload", "outcome", "details"], is_last_optional=True)
    yield section(table, name="Workloads")
    helped = [
        Line(f"{added_node}: {format_count(count, 'rollout') if count else 'none'}")
        for added_node, count in report.room.items()
    ]
    yield section(Paragraphs(helped), heading="Rollouts that complete with one more node")
    yield method_section(report.assumptions)
