"""The parts from which the report of `kschedx why` is put together.

Each part is the result of one piece of work: explaining the Pending pods, looking at the target
itself, and asking Kueue. The overview, the notes and the fixes of an overview are derived from
those parts, and `why_report` then builds the report in one step.
"""

from collections.abc import Mapping
from functools import partial
from typing import Protocol

from kschedx.advice.fixes import Fixes
from kschedx.answers.pending.explanation_parts import PodFixes
from kschedx.base.record import Record, replace
from kschedx.diagnosis.reported.placement import RejectedPods
from kschedx.model.cluster.nodes.dead_nodes import DeadNodes
from kschedx.model.cluster.nodes.held_nodes import HeldNode
from kschedx.output.reports.admission import AdmissionExplanation
from kschedx.output.reports.explanation import ExplainedWorkload, Explanation
from kschedx.output.reports.node_results import PodOnNode
from kschedx.output.reports.overview import OverviewRow
from kschedx.output.reports.why import (
    AlsoReported,
    WaitingFault,
    WhyReport,
    featured_among,
    without_gated,
)
from kschedx.replay.simulate.effect import Effect
from kschedx.rows.row import Row


class ExplanationBuilder(Protocol):
    """Builds the explanation of one group of pods, with or without fixes."""

    def __call__(self, found: PodFixes = ..., /) -> Explanation: ...


class PodGroups(Record):
    """The Pending pods of a question, with one explanation for the pods with the same causes."""

    explanations: tuple[Explanation, ...]
    """The explanations, the worst first."""
    notes: tuple[Row, ...]
    """Notes on the limits of the replay."""
    scheduler: str
    """The names of the schedulers that were replayed for the pods."""
    version_assumed: bool
    builders: Mapping[str, ExplanationBuilder]
    """The builder of each explanation, by the key of its first pod."""

    def with_fixes(self, found: Mapping[str, PodFixes]) -> PodGroups:
        """Build some explanations anew, with the fixes that `found` has for their first pods."""
        rebuilt = {key: self.builders[key](fixes) for key, fixes in found.items()}
        explanations = tuple(rebuilt.get(each.pod.key, each) for each in self.explanations)
        return replace(self, explanations=explanations)


class Siblings(Record):
    """The Pending pods of a workload that wait like the one pod that was asked about."""

    count: int = 0
    """Their number, with that pod; 0 if they were not counted."""
    are_all_pending_pods: bool = False
    """Whether the workload has no other Pending pods."""


class OneObject(Record):
    """The state of the one pod, workload or job that a question names, apart from Pending pods.

    `WhyReport` describes the fields.
    """

    asked: str = ""
    workload: ExplainedWorkload | None = None
    rejected_pods: tuple[RejectedPods, ...] = ()
    node: PodOnNode | None = None
    names_queued: bool = False
    siblings: Siblings = Siblings()
    on_cron_job: tuple[str, ...] = ()
    waiting_fault: WaitingFault | None = None
    waiting_doubts: tuple[str, ...] = ()


class AllPods(Record, kw_only=True):
    """What a question about all Pending pods finds besides them. See `WhyReport` for the fields."""

    asked: str
    all_namespaces: bool
    namespace: str
    is_named_as_target: bool
    """Whether the question named the namespace as its target, such as "ns/shop"."""
    is_empty: bool
    lacks_pods: bool
    workloads_lacking_pods: tuple[ExplainedWorkload, ...]
    stuck_workloads: tuple[ExplainedWorkload, ...]
    rejected_pods: tuple[RejectedPods, ...]
    dead_nodes: DeadNodes | None
    crashing: tuple[str, ...]
    held_nodes: tuple[HeldNode, ...]
    notes: tuple[Row, ...]
    """The notes on these things, which take the place of those of `PodGroups`."""


class KueueAnswer(Record):
    """Why workloads wait for Kueue; empty if none does."""

    admissions: tuple[AdmissionExplanation, ...] = ()
    gated: frozenset[str] = frozenset()
    """The keys of the gated pods that `admissions` explains."""


class RestOfExcerpt(Record):
    """What pasted text shows besides the target. `WhyReport` describes the fields."""

    notes: tuple[Row, ...]
    """The notes of the other parts that still apply, and those on the rest of the text."""
    next_steps: Fixes | None = None
    shown_instead: str = ""


class WhyParts(Record):
    """All that `why` has found out about its target."""

    groups: PodGroups
    target: OneObject | AllPods
    kueue: KueueAnswer = KueueAnswer()
    also_reported: AlsoReported = AlsoReported()
    excerpt: RestOfExcerpt | None = None
    """None unless the input is pasted text, and the question has no target."""

    @property
    def explanations(self) -> tuple[Explanation, ...]:
        return self.groups.explanations

    @property
    def shown_explanations(self) -> tuple[Explanation, ...]:
        """The explanations, without those that only say that pods wait for Kueue."""
        return without_gated(self.explanations, self.kueue.gated)

    @property
    def featured_explanation(self) -> Explanation | None:
        """The one explanation that is shown in full; None if there is none, as in an overview."""
        if isinstance(self.target, AllPods):
            return None
        return featured_among(self.shown_explanations, self.kueue.admissions)

    @property
    def has_faulty_workload(self) -> bool:
        if isinstance(self.target, AllPods):
            return bool(self.target.workloads_lacking_pods or self.target.stuck_workloads)
        return self.target.workload is not None and self.target.workload.is_fault

    @property
    def notes(self) -> tuple[Row, ...]:
        if self.excerpt is not None:
            return self.excerpt.notes
        return self.target.notes if isinstance(self.target, AllPods) else self.groups.notes

    def with_fixes(self, found: Mapping[str, PodFixes]) -> WhyParts:
        return replace(self, groups=self.groups.with_fixes(found))


def why_report(
    parts: WhyParts,
    overview: tuple[OverviewRow, ...],
    notes: tuple[Row, ...],
    effects: tuple[Effect, ...],
    full_answer: WhyReport | None = None,
) -> WhyReport:
    """Build the report. `notes` are all of its notes, also those of the parts."""
    target = parts.target
    excerpt = parts.excerpt
    build = partial(
        WhyReport,
        scheduler=parts.groups.scheduler,
        version_assumed=parts.groups.version_assumed,
        explanations=parts.explanations,
        asked=target.asked,
        rejected=target.rejected_pods,
        admissions=parts.kueue.admissions,
        gated=parts.kueue.gated,
        also_reported=(full_answer or parts).also_reported,
        shown_instead=excerpt.shown_instead if excerpt else "",
        next_steps=excerpt.next_steps if excerpt else None,
        overview=overview,
        note_rows=notes,
        effects=effects,
        full_answer=full_answer,
    )
    if isinstance(target, OneObject):
        return build(
            workload=target.workload,
            node=target.node,
            names_queued=target.names_queued,
            alike_count=target.siblings.count,
            stands_for_workload=target.siblings.are_all_pending_pods,
            on_cron_job=target.on_cron_job,
            waiting_fault=target.waiting_fault,
            waiting_doubts=target.waiting_doubts,
        )
    return build(
        all_namespaces=target.all_namespaces,
        namespace=target.namespace,
        is_empty=target.is_empty,
        lacks_pods=target.lacks_pods,
        lacking=target.workloads_lacking_pods,
        stuck=target.stuck_workloads,
        dead_nodes=target.dead_nodes,
        crashing=target.crashing,
        held_nodes=target.held_nodes,
    )
