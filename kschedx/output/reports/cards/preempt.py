"""Builds the card of `kschedx preempt`, which says whether evictions would let a pod run.

A "card" is an answer as people read it, in any output format: a verdict, "rows" of labelled facts,
and fixes. A row that is a "detail" appears only with --details. To "replay" the scheduler or Kueue
is to compute what the real one would decide.
"""

from collections.abc import Iterable, Iterator
from typing import Final

from kschedx.advice.edits.priority import RaisePriority
from kschedx.advice.fix import Fix
from kschedx.base.record import replace
from kschedx.base.words import MAX_NAMES_LISTED, inflect, join_all, join_few_names, join_names
from kschedx.diagnosis.topic import Topic, TopicParagraph
from kschedx.output.reports.cards.card import (
    Bullets,
    Card,
    Line,
    Paragraphs,
    Section,
    Table,
    Tone,
    WhatToDo,
    and_more,
    section,
)
from kschedx.output.reports.preempt import PreemptReport
from kschedx.output.reports.preempt_dry_run import COMPARISON_HEADING, CRITERIA_HEADERS
from kschedx.rows.row import Label, Row, in_label_order

_MAX_CANDIDATES: Final = 8
_MAX_CANDIDATE_SENTENCES: Final = 6
_MAX_VICTIMS: Final = 12
_PROOF_BY_TOPIC: Final = frozendict() | {
    Topic.NOT_CHECKED: "/unchecked",
    Topic.TRIED: "/tried",
    Topic.NO_HELP: "/notHelpful",
    Topic.NO_VICTIMS: "/nothingToEvict",
    Topic.STILL_REJECTED: "/stillRejected",
    Topic.DECIDED_BY: "/candidates",
    Topic.TIE: "/nominated",
    Topic.OPEN: "/candidates",
    Topic.THEN: "/evicted",
    Topic.SHORTLIST: "/shortlist",
    Topic.SCHEDULER: "/schedulerMessage",
    Topic.IGNORED: "/unknownFields",
    Topic.NOT_REPLAYED: "/notModelled",
}
"""For each topic of the report's paragraphs, the JSON Pointer to the data behind it."""


def preempt_card(report: PreemptReport) -> Card:
    """Return the card on whether preemption helps, and whom it evicts."""
    to_do = None
    if report.fixes:
        items = tuple(_referring_to_table(fix, report) for fix in report.fixes.items)
        to_do = WhatToDo(replace(report.fixes, items=items), is_fix_needed=not report.solved)
    return Card(
        verdict=report.message,
        tone=_tone(report),
        victims=report.victim_table,
        rows=in_label_order((*report.rows, *_kueue_victim_rows(report))),
        outlook=" ".join(report.outlook),
        what_to_do=to_do,
        footer_sentences=(_describe_replay(report), *report.limits),
    )


def _referring_to_table(fix: Fix, report: PreemptReport) -> Fix:
    """Return the fix with one row in place of those that repeat the whole table of victims."""
    repeated = set(report.rows_in_table)
    if not (repeated and isinstance(fix.edits[0], RaisePriority) and repeated <= set(fix.notes)):
        return fix
    pods = inflect(len(report.victim_table.pods), "pod", "pods")
    owners = dict.fromkeys(line.workload.key for line in report.victim_table.pods)
    text = f"evicts the {pods} in the table above ({join_few_names(list(owners))})"
    reference = Row(Label.HARM, text, is_from_simulation=True)
    rows = (reference if row in repeated else row for row in fix.notes)
    return replace(fix, notes=tuple(dict.fromkeys(rows)))


def _kueue_victim_rows(report: PreemptReport) -> Iterator[Row]:
    """Yield a row with all workloads that Kueue evicts, if they are too many for the verdict."""
    names = [name for _, name, _ in report.evicted_workloads]
    if len(names) > MAX_NAMES_LISTED:
        yield Row(Label.PREEMPTION, f"evicts {join_all(names)}", is_from_simulation=True)


def _tone(report: PreemptReport) -> Tone:
    """Return how good or bad the verdict is, which gives its colour."""
    if not report.has_pending_pod:
        return Tone.WAITS if report.bystander_effects else Tone.NEUTRAL
    gang = report.gang
    if report.may_lack_blocking_pods or (gang and (gang.is_in_doubt or gang.broken_gangs)):
        return Tone.WAITS
    if report.solved:  # the evictions may still leave other workloads short of pods
        return Tone.WAITS if report.bystander_effects else Tone.RIGHT
    is_undecided = report.not_checked or report.undecided_by or report.is_under_way
    return Tone.WAITS if is_undecided or report.helps_only_some else Tone.WRONG


def _describe_replay(report: PreemptReport) -> str:
    """Return the sentence that names the scheduler or the version of Kueue that was replayed."""
    if not (report.has_pending_pod or report.outcome or report.gang):
        return "Nothing was replayed."
    if (admission := report.admission) is None:
        return f"Replayed with {report.scheduler_name}."
    if not admission.replayed_with:
        return "Kueue was not replayed."
    and_scheduler = f" and {report.scheduler_name}" if admission.was_scheduler_replayed else ""
    return f"Replayed with {admission.replayed_with}{and_scheduler}."


def preempt_details(report: PreemptReport) -> Iterator[Section]:
    """Yield Kueue's evictions, the scheduler's dry run, and what follows from it.

    As in kube-scheduler, a "candidate" is a node on which the pod would fit after evictions.
    """
    evicted = report.evicted_workloads  # for a job that waits for Kueue, whole workloads go
    sentences = []
    for index, (priority, name, queue) in enumerate(evicted):
        text = f"{name}, priority {priority}, in ClusterQueue {queue}"
        sentences.append(Line(text, "victim", f"/admission/evicts/{index}"))
    table = Table(evicted, columns=["priority", "evicted", "ClusterQueue"], numbers=["priority"])
    yield Section(name="Evicted", blocks=[table], sentences=sentences)
    yield section(_paragraphs(report.dry_run_paragraphs()), name="Dry run")
    yield _candidate_section(report)
    if len(report.candidates) > 1:
        rows = [(item.node, *report.criteria_values(item)) for item in report.candidates]
        columns = ["node", *CRITERIA_HEADERS]
        # The table of candidates has counted those that are omitted.
        table = Table(rows, _MAX_CANDIDATES, lambda _: "", columns=columns, numbers=columns[1:])
        yield section(table, heading=COMPARISON_HEADING)
    yield section(_paragraphs(report.consequence_paragraphs()), name="What follows")


def _paragraphs(paragraphs: Iterable[TopicParagraph]) -> Paragraphs:
    lines = [
        Line(text, topic.code, _PROOF_BY_TOPIC.get(topic, ""), topic) for topic, text in paragraphs
    ]
    return Paragraphs(lines)


def _candidate_section(report: PreemptReport) -> Section:
    """Return the candidate nodes, the best first, with the pods that are evicted on each."""
    rows, sentences = [], []
    for index, candidate in enumerate(report.candidates):
        node = Line(candidate.node, tone=Tone.NEUTRAL if candidate.chosen else None)
        texts = [victim.text for victim in candidate.victims]
        victims = Bullets([*map(Line, texts)], _MAX_VICTIMS, and_more("pod"))
        violations = str(candidate.violations) if report.budgets_read else "not known"
        spared = join_names([pod.key for pod in candidate.spared])
        rows.append((str(index + 1), node, victims, violations, spared))
        text = f"{candidate.node}: evicts {join_names(texts)}"
        sentences.append(Line(text, "candidate", f"/candidates/{index}"))
    columns = ["", "node", "evicts", "PDB violations", "spared"]
    table = Table(
        rows, _MAX_CANDIDATES, and_more("candidate"), columns=columns, numbers=["PDB violations"]
    )
    sentences = sentences[:_MAX_CANDIDATE_SENTENCES]
    return Section(name="Candidates", blocks=[table], sentences=sentences)
