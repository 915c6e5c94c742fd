"""The report of `kschedx why`, for one pod, a workload's pods or all Pending pods."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from typing import Final

from kschedx.advice.fix import LONGER_SEARCH, Fix, Fixes, fix_by_number
from kschedx.base.published import Hidden, published
from kschedx.base.record import replace
from kschedx.base.words import (
    format_count,
    inflect,
    join_few_names,
    join_names,
    noun_and_names,
)
from kschedx.diagnosis.explain.rejections.node_report import PodOnNode
from kschedx.diagnosis.explain.reported.agreement import AgreementStatus
from kschedx.diagnosis.explain.reported.placement import RejectedPods
from kschedx.diagnosis.explain.situation import Situation
from kschedx.diagnosis.explain.topic import Topic, TopicParagraph
from kschedx.diagnosis.rows.effects import loss_clause
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.cluster.dead_nodes import DeadNodes, silence_of
from kschedx.model.cluster.held_nodes import HeldNode
from kschedx.model.cluster.ownership import workload_kind
from kschedx.model.cluster.pod_workload import BARE_POD
from kschedx.model.cluster.surroundings import AlsoReported
from kschedx.output.reports.admission import AdmissionExplanation
from kschedx.output.reports.explanation import ExplainedWorkload, Explanation, ReportedDiagnosis
from kschedx.output.reports.overview import Incident, OverviewRow, overview_rows
from kschedx.output.reports.report import Report
from kschedx.output.reports.settled import Settled
from kschedx.replay.simulate.effect import Effect, harmed_effects

_RECORDED: Final = {
    AgreementStatus.AGREES: "matching",
    AgreementStatus.DIFFERS: "different",
    AgreementStatus.NONE_RECORDED: "missing",
    AgreementStatus.NOT_COMPARABLE: "not compared",
}
_HAS_PODS: Final = {"PodDisruptionBudget": "covers", "PersistentVolumeClaim": "is used by"}
"""The verb for the objects that do not own their pods."""


class WhyReport(Report, kw_only=True):
    """A report on why pods are Pending."""

    asked: str = ""
    """What the user asked about, such as "StatefulSet prod/api".

    Empty if the user asked about a single pod.
    """
    explanations: tuple[Explanation, ...]
    """The explanations, the worst first. Pods with the same causes share one."""
    workload: ExplainedWorkload | None = None
    """The state of the workload; null if the question was not about a workload."""
    lacking: tuple[ExplainedWorkload, ...] = ()
    """Workloads that are short of pods because some of their pods were never created.

    Set only if the user asked about all Pending pods.
    """
    stuck: tuple[ExplainedWorkload, ...] = ()
    """Workloads that lack no pod, but are stuck, such as in a rollout.

    Set only if the user asked about all Pending pods.
    """
    rejected: tuple[RejectedPods, ...] = ()
    """The Failed pods that a kubelet rejected. They count neither as Pending nor as a finding.

    Empty if the user asked about a single pod.
    """
    dead_nodes: DeadNodes | None = None
    """The nodes that do not respond and still have pods. They do not count as a finding.

    Null if there are none, or if the user did not ask about all Pending pods.
    """
    crashing: tuple[str, ...] = ()
    """The keys of the started pods with a container that crashes. They are not a finding.

    Set only if the user asked about all Pending pods.
    """
    held_nodes: tuple[HeldNode, ...] = ()
    """The cordoned nodes whose last pods a disruption budget holds. They are not a finding.

    Set only if the user asked about all Pending pods.
    """
    admissions: tuple[AdmissionExplanation, ...] = ()
    """The workloads that wait for Kueue. Those with the same cause share one explanation."""
    gated: Hidden[frozenset[str]] = frozenset()
    """The keys of the gated pods that `admissions` explains."""
    node: PodOnNode | None = None
    """The result for the node that --node names; null without that option."""
    overview: tuple[OverviewRow, ...] = ()
    """One row for each cause: the largest, and then the most urgent; empty for a single pod."""
    also_reported: AlsoReported = AlsoReported()
    """What the objects near the pod or workload report; empty for an overview of several causes."""
    effects: tuple[Effect, ...] = ()
    """What the changes of --with and --without do to the Ready pods of workloads."""
    note_rows: Hidden[tuple[Row, ...]] = ()
    """The rows on the input, and on what else it shows."""
    all_namespaces: Hidden[bool] = False
    """Whether the question was about the Pending pods of all namespaces."""
    is_empty: Hidden[bool] = False
    """Whether that question matched no pod at all, and nothing that should have some."""
    lacks_pods: Hidden[bool] = False
    """Whether the input evidently has only some of the cluster's pods."""
    shown_instead: Hidden[str] = ""
    """A clause on what a text without a Pending pod does show, such as a node's taint."""
    next_steps: Hidden[Fixes | None] = None
    """What to add to such a text."""
    names_namespace: Hidden[bool] = False
    """Whether the question named a namespace as its target, such as "ns/shop"."""
    names_queued: Hidden[bool] = False
    """Whether the question named a Workload of Kueue or its owner, such as a RayJob."""
    alike_count: Hidden[int] = 0
    """Number of the workload's pods that wait like the single pod that was asked about."""
    stands_for_workload: Hidden[bool] = False
    """Whether those are all of the workload's Pending pods."""
    on_cron_job: Hidden[tuple[str, ...]] = ()
    """A sentence on what that single pod means for the later runs of its CronJob."""
    full_answer: Hidden[WhyReport | None] = None
    """The answer about the `target` of the overview's only row, which people get instead."""

    @property
    def for_people(self) -> WhyReport:
        """The report that a screen or a page shows."""
        return replace(self.full_answer, cut_short=self.cut_short) if self.full_answer else self

    @published
    def pod_count(self) -> int:
        """Number of pods that the report explains."""
        return sum(len(explanation.pods) for explanation in self.explanations)

    @published
    def notes(self) -> tuple[str, ...]:
        """Clauses on the input, and on what else it shows."""
        return tuple(row.text for row in self.note_rows if row.text)

    @published
    def finding(self) -> bool:
        """Whether there is a problem to report.

        That is the case if a pod is unscheduled, does not start on its node, was never created, or
        no longer fits its node, or if a workload is stuck or waits for Kueue.
        """
        return (
            (self.workload is not None and self.workload.is_fault)
            or bool(self.faulty)
            or (self.is_overview and bool(harmed_effects(self.effects)))
            or any(each.finding for each in self.admissions)
            or any(
                explanation.situation.finding
                or explanation.stuck
                or (explanation.placement is not None and bool(explanation.placement.drift))
                for explanation in self.explanations
            )
        )

    @property
    def unranked_rows(self) -> tuple[OverviewRow, ...]:
        """The rows of `overview`, before anything is known of their urgency or their remedies."""
        rejected = self.unreplaced if self.workload is None else ()
        queued = (each for each in self.admissions if not (each.has_quota and self._named))
        return overview_rows(self.shown, self.faulty, rejected, queued) if self.asked else ()

    @property
    def faulty(self) -> tuple[ExplainedWorkload, ...]:
        """The workloads of an overview that lack pods or are stuck."""
        return *self.lacking, *self.stuck

    @property
    def unreplaced(self) -> list[RejectedPods]:
        """The rejected pods that their workloads still lack."""
        return [group for group in self.rejected if not group.leftover]

    @property
    def _named(self) -> bool:
        return not self.asked or self.workload is not None or self.names_queued

    @property
    def is_overview(self) -> bool:
        """Whether the report lists the causes of many workloads' pods, and there are some."""
        return bool(self.overview) and not self._named

    @property
    def shown(self) -> tuple[Explanation, ...]:
        """The explanations, without those that only say that pods wait for Kueue."""
        return tuple(
            each for each in self.explanations if any(p.key not in self.gated for p in each.pods)
        )

    @property
    def admission(self) -> AdmissionExplanation | None:
        """The explanation of Kueue's part, which leads the answer about one workload or pod."""
        return next(iter(self.admissions), None) if self._named else None

    @published
    def message(self) -> str:
        """The verdict, in one or two sentences."""
        if self.admission is not None:
            return self.admission.message
        if self.stands_for_workload:
            first = self.explanations[0]
            pods = _pending_pods(self.alike_count, first)
            subject = _subject(str(first.owners[0]), first.diagnosis)
            return _with_reason(f"{subject} has {pods}", first.diagnosis.reason, first)
        if not self.asked:
            first = self.explanations[0]
            down = first.diagnosis.down
            return f"{first.message} {down} is down." if down else first.message
        if self.workload is not None:
            return self._workload_headline(self.workload)
        if self.full_answer:
            return self.full_answer.message
        for row in self.overview[:1]:
            if row.incident is not None:
                return self._incident_headline(row, row.incident)
        return self._overview_headline

    def _incident_headline(self, row: OverviewRow, incident: Incident) -> str:
        who = f"{len(row.owners)} workloads"
        if row.pod_count >= len(row.owners):
            are_bare = all(owner.kind == BARE_POD for owner in row.owners)
            who = f"{row.pod_count} pods" if are_bare else f"{row.pod_count} pods of {who}"
        first = f"{who} wait because {incident.message}."
        rest = self._overview_headline
        return f"{first} In all, {rest[0].lower()}{rest[1:]}" if self.overview[1:] else first

    @property
    def _overview_headline(self) -> str:
        where = "" if self.all_namespaces else f" in {self.asked}"
        queued = {name for each in self.admissions for name in each.workloads}
        unknown = sum(len(each.pods) for each in self.shown if each.lacks_status)
        pending = sum(len(each.pods) for each in self.shown) - unknown
        waiting = _clauses(
            (pending, "pod", "is Pending", "are Pending"),
            (unknown, "pod", "has no status", "have no status"),
            (len(queued), "workload", "waits for Kueue", "wait for Kueue"),
        )
        missing = sum(each.missing for each in self.lacking)
        rejected = sum(len(group.pods) for group in self.unreplaced)
        others = _clauses(
            (missing, "more pod" if self.shown else "pod", "is not created", "are not created"),
            (len(self.stuck), "workload", "is stuck", "are stuck"),
            (rejected, "pod", "was rejected by a kubelet", "were rejected by a kubelet"),
        )
        if not waiting:
            where = where or (" in the input" if self.lacks_pods else " in any namespace")
            none = f"No pod {'was found' if self.is_empty else 'is Pending'}{where}"
            silence = silence_of(self.dead_nodes.nodes) if self.dead_nodes else ""
            crashes = _clauses((len(self.crashing), "pod", "crashes", "crash"))
            held = noun_and_names("node", [node.name for node in self.held_nodes])
            drain = f"{held} cannot be drained now" if self.held_nodes else ""
            signs = self.shown_instead or silence, drain, *crashes, loss_clause(self.effects)
            others = others or list(filter(None, signs))
            return f"{none}, but {join_names(others)}." if others else f"{none}."
        if len(others) > 1:  # the number of reasons would make the sentence too long
            return f"{join_names([*waiting, *others])}{where}."
        reasons = f"for {format_count(self._reason_count, 'reason')}"
        also = "".join(f", and {clause}" for clause in others)
        return f"{join_names(waiting)}{where}, {reasons}{also}."

    @property
    def has_one_answer(self) -> bool:
        """Whether all pods of a workload lack only room, and fix 1 for the first helps them all."""
        first = self.featured_explanation
        if first is None or self.workload is None or self.admissions or self.rejected:
            return False
        outcomes = (fix.outcome for fix in (first.fixes.items[:1] if first.fixes else ()))
        helps_all = any(each and each.reaches_goal for each in outcomes)
        is_full = all(each.situation is Situation.FULL_NOW for each in self.explanations)
        return helps_all and is_full

    @property
    def settled_before_fixes(self) -> Settled | None:
        """How much of a workload's card no fix changes; None if even its verdict may change."""
        is_full = all(each.situation is Situation.FULL_NOW for each in self.explanations)
        if is_full and self.explanations[1:]:  # see `has_one_answer`
            return None
        state = self.workload if self.pod_count else None
        has_fix_rows = state is not None and (state.fixes.items or state.is_fault or state.missing)
        return Settled.VERDICT if has_fix_rows else Settled.OUTLOOK

    @property
    def _reason_count(self) -> int:
        if self.is_overview:
            return sum(not row.state for row in self.overview)
        return len(overview_rows(self.shown, (), (), self.admissions))

    def _workload_headline(self, state: ExplainedWorkload) -> str:
        if not self.pod_count:
            return workload_headline(state)
        verb = _HAS_PODS.get(state.kind, "has")
        first = self.featured_explanation or self.explanations[0]
        pending = (
            f"{_subject(self.asked, first.diagnosis)} {verb} {_pending_pods(self.pod_count, first)}"
        )
        if self._reason_count > 1 and not self.has_one_answer:
            cause = f"Pod {first.pod.name}: {first.diagnosis.reason or first.diagnosis.state}"
            return f"{pending}, for {self._reason_count} reasons. {cause}."
        is_partial = self.overview and self.overview[0].placed_count is not None
        sizes_differ = first.diagnosis.code == "pod-too-large" and self.explanations[1:]
        is_per_pod = workload_kind(state.kind).one_per_node or sizes_differ
        if self.pod_count > 1 and (is_per_pod or self._reason_count > 1) and not is_partial:
            pending += f", such as {first.pod.name}"
        reason = self.overview[0].message if is_partial else first.diagnosis.reason
        return _with_reason(pending, reason, first)

    @property
    def featured_explanation(self) -> Explanation | None:
        """The one explanation that is shown in full, even without --details.

        None if the report is an overview of all Pending pods.
        """
        if self.admission is not None and not self.admission.has_quota:
            return None
        return next(iter(self.shown), None) if self._named else None

    @property
    def shown_workload(self) -> ExplainedWorkload | None:
        """The workload that was asked about, unless Kueue's explanation stands for its own."""
        state = self.workload
        return None if state is None or (self.admissions and not state.missing) else state

    @published
    def creation_fixes(self) -> Fixes | None:
        """What to do about the workload or the input, and not about a pod; null if nothing."""
        if self.workload is None or self.admissions or not self.workload.fixes.items:
            return self.next_steps
        has_numbers = all(each.fixes is not None for each in self.shown)  # theirs come first
        return self.workload.fixes if has_numbers else None

    @property
    def footer(self) -> str:
        """Sentences that name the replayed scheduler, and say if the real one agrees."""
        if kueue := next(filter(None, (each.replayed_with for each in self.admissions)), ""):
            nodes = self.shown or any(each.nodes_replayed for each in self.admissions)
            return f"Replayed with {kueue}{f' and {self.scheduler_name}' if nodes else ''}."
        if self.admissions and not self.shown:
            return "Kueue was not replayed."
        if not any(each.was_replayed for each in self.explanations):
            fixes = self.creation_fixes.items if self.creation_fixes else ()
            if any(fix.replayed for fix in fixes):
                return f"Simulated with {self.scheduler_name}."
            return "The scheduler was not replayed."
        results = {status for each in self.explanations for status in each.agreements}
        agrees = " Your scheduler's message agrees." if results == {AgreementStatus.AGREES} else ""
        return f"Replayed with {self.scheduler_name}.{agrees}"

    @property
    def recorded(self) -> str:
        """A sentence on how many pods have a real scheduler message that matches."""
        total: Counter[AgreementStatus] = Counter()
        for explanation in self.explanations:
            total.update(explanation.agreements)
        counts = [f"{total[status]} {word}" for status, word in _RECORDED.items() if total[status]]
        return f"Recorded messages: {', '.join(counts)}." if counts else ""

    def fix(self, number: int) -> Fix:
        """Return the fix with this number. Raises KschedxError if there is none."""
        return fix_by_number(self.numbered_fixes, number)

    @property
    def first_fix(self) -> Fix | None:
        return next(iter(self.numbered_fixes), None)

    def numbers(self, fixes: Fixes) -> list[int]:
        """Return the number that each of these fixes has within the whole report."""
        ids = list(map(id, self.numbered_fixes))
        return [ids.index(id(fix)) + 1 for fix in fixes.items]

    @property
    def numbered_fixes(self) -> list[Fix]:
        """All fixes of the report, in the order of their numbers.

        The extra fixes from --all-fixes come last, so that this option does not renumber the
        others.
        """
        found = filter(
            None,
            [
                *(e.fixes for e in self.admissions),
                *(e.fixes for e in self.shown),
                self.creation_fixes,
            ],
        )
        return sorted(
            (fix for fixes in found for fix in fixes.items),
            key=lambda fix: fix.rule == LONGER_SEARCH,
        )


def _subject(name: str, diagnosis: ReportedDiagnosis) -> str:
    """Return the words before the verb of a verdict, such as "Deployment shop/web is down and"."""
    return f"{name} is down and" if diagnosis.down and str(diagnosis.down) == name else name


def _pending_pods(count: int, first: Explanation) -> str:
    """Return words such as "3 Pending pods". A single one with a lasting name is named."""
    pods = format_count(count, "pod" if first.lacks_status else "Pending pod")
    has_name = any(workload_kind(owner.kind).has_ordinals for owner in first.owners[:1])
    return f"{pods}, {first.pod.name}" if count == 1 and has_name else pods


def _with_reason(has_pods: str, reason: str, first: Explanation) -> str:
    """Return the sentence that a workload has pods that wait, and why."""
    if first.lacks_status:
        return f"{has_pods} whose state is not known: the input has no status."
    return f"{has_pods}: {reason}."


def _clauses(*counts: tuple[int, str, str, str]) -> list[str]:
    """Return a clause for each (count, noun, singular, plural) whose count is not 0."""
    return [
        f"{format_count(n, noun)} {inflect(n, one, many)}" for n, noun, one, many in counts if n
    ]


def workload_details(state: ExplainedWorkload) -> Iterator[TopicParagraph]:
    """Yield the whole messages on a workload's uncreated pods, and all its leads."""
    yield from ((Topic.DETAILS, cause.message) for cause in state.not_created)
    yield from (
        (Topic.LEAD, f"{lead.message} ({lead.certainty})") for lead in state.diagnosis.leads
    )


def workload_headline(state: ExplainedWorkload) -> str:
    """Return the sentence on a workload itself."""
    key = f"{state.namespace}/{state.name}".removeprefix("/")
    subject = _subject(f"{state.kind} {key}", state.diagnosis)
    return f"{subject} {state.diagnosis.state}: {state.diagnosis.reason}."


def dead_node_rows(dead: DeadNodes, *, has_others: bool, is_said: bool) -> Iterator[Row]:
    """Yield what an overview says of dead nodes. Their pods are not Pending, so no entry does.

    `is_said` tells that the overview lists the workloads that wait for a Terminating pod.
    """
    pods = f"{format_count(len(dead.pods), 'pod')} of {join_few_names(dead.workloads)}"
    if dead.terminating:
        count = format_count(len(dead.terminating), "Terminating pod")
        holds = (
            f"{inflect(len(dead.nodes), 'holds', 'hold')} "
            f"{count}: {join_few_names(dead.terminating)}"
        )
        yield Row(Label.NODES, f"{silence_of(dead.nodes)}, and {holds}", is_detail=is_said)
    if dead.waiting:
        creates = (
            f"{join_few_names(dead.waiting)} {inflect(len(dead.waiting), 'creates', 'create')}"
        )
        yield Row(
            Label.THEN, f"{creates} no replacement until the old pod is gone", is_detail=is_said
        )
    if dead.terminating and not dead.harms_workload:
        return
    if not dead.harms_workload:
        yield Row(Label.NODES, f"{silence_of(dead.nodes)}, with only daemons", is_detail=has_others)
        return
    yield Row(Label.NODES, f"{silence_of(dead.nodes)}, with {pods}")
    if dead.down:
        verb = inflect(len(dead.down), "has", "have")
        yield Row(Label.NODES, f"{join_few_names(dead.down)} {verb} no Ready pod on another node")
