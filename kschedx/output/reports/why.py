"""The report of `kschedx why`, which answers "why are these pods Pending?".

The question is about one pod, one workload, or all Pending pods. For a pod or a workload, one
explanation is "featured", which means shown in full. For all pods, the answer is an "overview" with
one row for each cause. This module also words the "verdict", the sentence that opens the answer,
such as "Deployment shop/web has 3 Pending pods: ...".

The fields and `@published` properties appear in JSON, except for the `Hidden` fields.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Container, Iterable, Iterator, Sequence
from typing import Final

from kschedx.advice.fix import Fix
from kschedx.advice.fixes import LONGER_SEARCH, Fixes, fix_by_number
from kschedx.base.record import Record, replace
from kschedx.base.words import format_count, inflect, join_few_names, join_names, noun_and_names
from kschedx.diagnosis.reported.agreement import AgreementStatus
from kschedx.diagnosis.reported.placement import RejectedPods
from kschedx.diagnosis.situation import Situation
from kschedx.diagnosis.topic import Topic, TopicParagraph
from kschedx.model.cluster.nodes.dead_nodes import DeadNodes, describe_unresponsive_nodes
from kschedx.model.cluster.nodes.held_nodes import HeldNode
from kschedx.model.cluster.wording.statements import Statement
from kschedx.model.cluster.workloads.ownership import workload_kind
from kschedx.model.cluster.workloads.pod_workload import BARE_POD
from kschedx.output.markers import Hidden, published
from kschedx.output.reports.admission import AdmissionExplanation
from kschedx.output.reports.explanation import ExplainedWorkload, Explanation
from kschedx.output.reports.node_results import PodOnNode
from kschedx.output.reports.overview import Incident, OverviewRow, overview_rows
from kschedx.output.reports.pod_verdict import PodVerdict, verdict_subject
from kschedx.output.reports.report import Report
from kschedx.output.reports.settled import Settled
from kschedx.replay.simulate.effect import Effect, harmed_effects
from kschedx.rows.effects import loss_clause
from kschedx.rows.row import Label, Row

_AGREEMENT_WORDS: Final = frozendict() | {
    AgreementStatus.AGREES: "matching",
    AgreementStatus.DIFFERS: "different",
    AgreementStatus.NONE_RECORDED: "missing",
    AgreementStatus.NOT_COMPARABLE: "not compared",
}
"""The word for each result of comparing the real scheduler's message with the computed one."""
_VERBS_BY_KIND: Final = frozendict() | {
    "PodDisruptionBudget": "covers",
    "PersistentVolumeClaim": "is used by",
}
"""The verb that replaces "has" in "X has 3 Pending pods", for kinds that do not own their pods."""


class AlsoReported(Record):
    """What the cluster reports beside the rows of an answer."""

    items: tuple[Statement, ...] = ()
    """What is wrong or unusual, the nearest first."""
    earlier: tuple[Statement, ...] = ()
    """The Warnings that are older than the present state, or only repeat it."""


class WaitingFault(Record):
    """A fault that shows only at the next run of a CronJob, or when an autoscaler scales up."""

    rule: str
    """The rule under which `check --all` reports it, such as "unschedulable"."""
    message: str
    rows: tuple[Row, ...]
    fixes: Hidden[Fixes | None] = None
    """None if there was no search for fixes."""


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
    waiting_fault: WaitingFault | None = None
    """What will fail for the CronJob or HPA that was asked about; null if nothing is known to.

    It is not a finding, because no pod waits yet.
    """
    waiting_doubts: tuple[str, ...] = ()
    """What was not checked for that CronJob or HPA, and could hide a waiting fault."""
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
    """Notes on the input, and on other things that it shows, such as dead nodes."""
    all_namespaces: Hidden[bool] = False
    """Whether the question was about the Pending pods of all namespaces."""
    namespace: Hidden[str] = ""
    """The namespace, if the question was about the Pending pods of one."""
    is_empty: Hidden[bool] = False
    """Whether a question about all Pending pods found no pod, and no workload that lacks pods."""
    lacks_pods: Hidden[bool] = False
    """Whether the input evidently has only some of the cluster's pods."""
    shown_instead: Hidden[str] = ""
    """For pasted text without a Pending pod: a clause on what it does show, such as a taint."""
    next_steps: Hidden[Fixes | None] = None
    """For pasted text without a Pending pod: which further output the user should paste."""
    names_queued: Hidden[bool] = False
    """Whether the question named a Workload of Kueue or its owner, such as a RayJob."""
    alike_count: Hidden[int] = 0
    """Number of the workload's pods that wait like the single pod that was asked about."""
    stands_for_workload: Hidden[bool] = False
    """Whether the pods in `alike_count` are all of the workload's Pending pods."""
    on_cron_job: Hidden[tuple[str, ...]] = ()
    """A sentence on what the pod that was asked about means for the later runs of its CronJob."""
    full_answer: Hidden[WhyReport | None] = None
    """If the overview has only one row, the full answer on its `target`, for `report_to_show`."""

    @property
    def report_to_show(self) -> WhyReport:
        """The report to show as text or HTML: `full_answer` if there is one, or else this one."""
        return replace(self.full_answer, cut_short=self.cut_short) if self.full_answer else self

    @published
    def pod_count(self) -> int:
        """Number of pods that the report explains."""
        return sum(len(explanation.pods) for explanation in self.explanations)

    @published
    def notes(self) -> tuple[str, ...]:
        """Notes on the input, and on other things that it shows."""
        return tuple(row.text for row in self.note_rows if row.text)

    @published
    def finding(self) -> bool:
        """Whether there is a problem to report.

        That is the case if a pod is unscheduled, does not start on its node, was never created, or
        no longer fits its node, or if a workload is stuck or waits for Kueue.
        """
        return (
            (self.workload is not None and self.workload.is_fault)
            or bool(self.faulty_workloads)
            or (self.is_overview and bool(harmed_effects(self.effects)))
            or any(admission.finding for admission in self.admissions)
            or any(explanation.shows_problem for explanation in self.explanations)
        )

    @property
    def is_all_clear(self) -> bool:
        """Whether the question was about all pods, and nothing at all is wrong with them now."""
        is_partial = self.is_empty or self.lacks_pods or self.next_steps is not None
        has_problem = self.finding or self.overview or self._warning_signs()
        return not (self._is_about_one_object or is_partial or has_problem)

    @property
    def faulty_workloads(self) -> tuple[ExplainedWorkload, ...]:
        """The workloads of an overview that lack pods or are stuck."""
        return *self.lacking, *self.stuck

    @property
    def unreplaced_rejected_pods(self) -> list[RejectedPods]:
        """The pods that a kubelet has rejected, and that their workloads have not replaced."""
        return [group for group in self.rejected if not group.leftover]

    @property
    def _is_about_one_object(self) -> bool:
        """Whether the question names one pod, workload or job, and is not about all pods."""
        return not self.asked or self.workload is not None or self.names_queued

    @property
    def is_overview(self) -> bool:
        """Whether the report lists the causes of many workloads' pods, and there are some."""
        return bool(self.overview) and not self._is_about_one_object

    @property
    def shown_explanations(self) -> tuple[Explanation, ...]:
        """The explanations, without those that only say that pods wait for Kueue."""
        return without_gated(self.explanations, self.gated)

    @property
    def admission(self) -> AdmissionExplanation | None:
        """Kueue's part of the answer about one workload or pod, which comes first; else None."""
        return next(iter(self.admissions), None) if self._is_about_one_object else None

    @published
    def message(self) -> str:
        """The verdict, in one or two sentences."""
        if self.admission is not None:
            return self.admission.message
        if not self.asked:
            return self.pod_verdict.message
        if self.workload is not None and self.waiting_fault is not None:
            return f"{self._workload_headline(self.workload)} But {self.waiting_fault.message}."
        if self.waiting_fault is not None:  # an HPA whose workload does not exist
            return f"{self.waiting_fault.message}."
        if self.workload is not None:
            return self._workload_headline(self.workload)
        if self.full_answer:
            return self.full_answer.message
        if self.overview and (incident := self.overview[0].incident) is not None:
            return self._incident_headline(self.overview[0], incident)
        return self._overview_headline

    @property
    def pod_verdict(self) -> PodVerdict:
        """The verdict, if the question is about a single pod."""
        return self.explanations[0].verdict(self.alike_count if self.stands_for_workload else 0)

    @property
    def workload_in_verdict(self) -> str:
        """The workload that `message` names, such as "Deployment prod/web"; empty if none."""
        if self.admission is not None:
            return ""
        if self.asked:
            return self.asked if self.workload is not None else ""
        verdict = self.pod_verdict
        return str(verdict.workload if verdict.workload_pod_count else verdict.down_workload or "")

    def _incident_headline(self, row: OverviewRow, incident: Incident) -> str:
        """Return the verdict if the first row is one fault that holds up several workloads."""
        subject = f"{len(row.owners)} workloads"
        if row.pod_count >= len(row.owners):  # a stuck workload may lack no pod
            are_bare = all(owner.kind == BARE_POD for owner in row.owners)
            subject = f"{row.pod_count} pods" if are_bare else f"{row.pod_count} pods of {subject}"
        sentence = f"{subject} wait because {incident.message}."
        if len(self.overview) <= 1:
            return sentence
        totals = self._overview_headline
        return f"{sentence} In all, {totals[0].lower()}{totals[1:]}"

    @property
    def _overview_headline(self) -> str:
        """The verdict on all pods, such as "5 pods are Pending, for 2 reasons."."""
        where = "" if self.all_namespaces else f" in {self.asked}"
        queued_workloads = {name for admission in self.admissions for name in admission.workloads}
        shown = self.shown_explanations
        no_status_count = sum(len(each.pods) for each in shown if each.lacks_status)
        pending_count = sum(len(each.pods) for each in shown) - no_status_count
        waiting = _count_clauses(
            (pending_count, "pod", "is Pending", "are Pending"),
            (no_status_count, "pod", "has no status", "have no status"),
            (len(queued_workloads), "workload", "waits for Kueue", "wait for Kueue"),
        )
        missing_count = sum(workload.missing for workload in self.lacking)
        rejected_count = sum(len(group.pods) for group in self.unreplaced_rejected_pods)
        faults = _count_clauses(
            (missing_count, "more pod" if shown else "pod", "is not created", "are not created"),
            (len(self.stuck), "workload", "is stuck", "are stuck"),
            (rejected_count, "pod", "was rejected by a kubelet", "were rejected by a kubelet"),
        )
        if not waiting:
            if not where:
                where = " in the input" if self.lacks_pods else " in any namespace"
            no_pod = f"No pod {'was found' if self.is_empty else 'is Pending'}{where}"
            problems = faults or self._warning_signs()
            return f"{no_pod}, but {join_names(problems)}." if problems else f"{no_pod}."
        if len(faults) > 1:  # the number of reasons would make the sentence too long
            return f"{join_names([*waiting, *faults])}{where}."
        reasons = format_count(self._reason_count, "reason")
        and_fault = f", and {faults[0]}" if faults else ""
        return f"{join_names(waiting)}{where}, for {reasons}{and_fault}."

    def _warning_signs(self) -> list[str]:
        """Return clauses on what is wrong although no pod waits, such as dead nodes or crashes."""
        clauses = []
        if self.shown_instead:
            clauses.append(self.shown_instead)
        elif self.dead_nodes:
            clauses.append(describe_unresponsive_nodes(self.dead_nodes.nodes))
        if self.held_nodes:
            nodes = noun_and_names("node", [node.name for node in self.held_nodes])
            clauses.append(f"{nodes} cannot be drained now")
        clauses += _count_clauses((len(self.crashing), "pod", "crashes", "crash"))
        clauses.append(loss_clause(self.effects))
        return list(filter(None, clauses))

    @property
    def one_fix_helps_all(self) -> bool:
        """Whether one fix solves all of a workload's explanations, so that they count as one.

        That is so if all pods lack only room, and the first fix of the featured explanation helps
        them all.
        """
        featured = self.featured_explanation
        if featured is None or self.workload is None or self.admissions or self.rejected:
            return False
        if not (featured.fixes and featured.fixes.items):
            return False
        outcome = featured.fixes.items[0].outcome
        helps_all = outcome is not None and outcome.reaches_goal
        return helps_all and self._all_lack_room

    @property
    def _all_lack_room(self) -> bool:
        """Whether every explained pod would fit some node, if other pods did not fill that node."""
        return all(explanation.situation is Situation.FULL_NOW for explanation in self.explanations)

    @property
    def settled_before_fixes(self) -> Settled | None:
        """The last part of a workload's answer that can be shown before the fixes are known.

        It is None if even the verdict may still change.
        """
        if self._all_lack_room and len(self.explanations) > 1:
            return None  # the verdict depends on `one_fix_helps_all`, and that on the first fix
        workload = self.workload
        if workload is None or not self.pod_count:
            return Settled.OUTLOOK
        # Beside Pending pods, a fix for the workload itself is shown among the rows. Then only the
        # verdict is final. Otherwise the rows and the outlook, which follow it, are final too.
        has_fix_rows = workload.fixes.items or workload.is_fault or workload.missing
        return Settled.VERDICT if has_fix_rows else Settled.OUTLOOK

    @property
    def _reason_count(self) -> int:
        """The number of different causes for which pods are Pending or wait for Kueue."""
        if self.is_overview:
            # Only the rows on other problems have a `state`, such as "not created" or "stuck".
            return sum(not row.state for row in self.overview)
        return len(overview_rows(self.shown_explanations, (), (), self.admissions))

    def _workload_headline(self, workload: ExplainedWorkload) -> str:
        """Return the verdict on the workload that was asked about, with its Pending pods."""
        if not self.pod_count:
            return workload_headline(workload)
        first = self.featured_explanation or self.explanations[0]
        verdict = first.verdict()
        subject = verdict_subject(self.asked, verdict.down_workload)
        verb = _VERBS_BY_KIND.get(workload.kind, "has")
        has_pods = f"{subject} {verb} {verdict.describe_pending_pods(self.pod_count)}"
        if self._reason_count > 1 and not self.one_fix_helps_all:
            cause = f"Pod {first.pod.name}: {first.diagnosis.reason or first.diagnosis.state}"
            return f"{has_pods}, for {self._reason_count} reasons. {cause}."
        if self.overview and self.overview[0].placed_count is not None:
            # Each pod fits by itself, but not all of them do. Only the overview's row says that.
            return verdict.with_reason(has_pods, self.overview[0].message)
        # Name the pod if the reason may hold only for that pod, as in a DaemonSet.
        sizes_differ = first.diagnosis.code == "pod-too-large" and len(self.explanations) > 1
        is_per_pod = workload_kind(workload.kind).one_per_node or sizes_differ
        if self.pod_count > 1 and (is_per_pod or self._reason_count > 1):
            has_pods += f", such as {first.pod.name}"
        return verdict.with_reason(has_pods, verdict.reason)

    @property
    def featured_explanation(self) -> Explanation | None:
        """The one explanation that is shown in full, even without --details.

        None if the report is an overview of all Pending pods, if it explains no pod, or if the
        workload still waits for quota from Kueue.
        """
        if not self._is_about_one_object:
            return None
        return featured_among(self.shown_explanations, self.admissions)

    @property
    def shown_workload(self) -> ExplainedWorkload | None:
        """The workload that was asked about; None if Kueue's explanation replaces its own."""
        workload = self.workload
        if workload is None or (self.admissions and not workload.missing):
            return None
        return workload

    @published
    def creation_fixes(self) -> Fixes | None:
        """What to do about the workload or the input, and not about a pod; null if nothing."""
        if self.waiting_fault is not None:
            return self.waiting_fault.fixes
        if self.workload is None or self.admissions or not self.workload.fixes.items:
            return self.next_steps
        # These fixes are numbered after those of the pods, so all of those must be known first.
        are_pod_fixes_known = all(
            explanation.fixes is not None for explanation in self.shown_explanations
        )
        return self.workload.fixes if are_pod_fixes_known else None

    @property
    def footer(self) -> str:
        """Sentences that name the replayed scheduler, and say if the real one agrees."""
        # `replayed_with` is empty if Kueue was not replayed. `was_scheduler_replayed` says whether
        # the scheduler was, for the queued workload or for its fixes.
        kueue_versions = (admission.replayed_with for admission in self.admissions)
        if kueue := next(filter(None, kueue_versions), ""):
            if self.shown_explanations or any(
                admission.was_scheduler_replayed for admission in self.admissions
            ):
                return f"Replayed with {kueue} and {self.scheduler_name}."
            return f"Replayed with {kueue}."
        if self.admissions and not self.shown_explanations:
            return "Kueue was not replayed."
        if not any(explanation.was_replayed for explanation in self.explanations):
            fixes = self.creation_fixes.items if self.creation_fixes else ()
            if self.waiting_fault or any(fix.is_simulated for fix in fixes):
                return f"Simulated with {self.scheduler_name}."
            return "The scheduler was not replayed."
        statuses = {
            status for explanation in self.explanations for status in explanation.agreements
        }
        if statuses == {AgreementStatus.AGREES}:
            return f"Replayed with {self.scheduler_name}. Your scheduler's message agrees."
        return f"Replayed with {self.scheduler_name}."

    @property
    def agreement_sentence(self) -> str:
        """A sentence on how many pods have a matching message from the real scheduler, or ""."""
        total: Counter[AgreementStatus] = Counter()
        for explanation in self.explanations:
            total.update(explanation.agreements)
        counts = [
            f"{total[status]} {word}" for status, word in _AGREEMENT_WORDS.items() if total[status]
        ]
        return f"Recorded messages: {', '.join(counts)}." if counts else ""

    def fix(self, number: int) -> Fix:
        """Return the fix with this number. Raises KschedxError if there is none."""
        return fix_by_number(self.numbered_fixes, number)

    @property
    def first_fix(self) -> Fix | None:
        return next(iter(self.numbered_fixes), None)

    def numbers_of_fixes(self, fixes: Fixes) -> list[int]:
        """Return the number that each of these fixes has within the whole report."""
        # Two explanations can have equal fixes, so compare by identity.
        ids = list(map(id, self.numbered_fixes))
        return [ids.index(id(fix)) + 1 for fix in fixes.items]

    @property
    def numbered_fixes(self) -> list[Fix]:
        """All fixes of the report, in the order of their numbers.

        The extra fixes from --all-fixes come last, so that this option does not renumber the
        others.
        """
        search_results = [
            *(admission.fixes for admission in self.admissions),
            *(explanation.fixes for explanation in self.shown_explanations),
            self.creation_fixes,
        ]
        all_fixes = [fix for fixes in filter(None, search_results) for fix in fixes.items]
        return sorted(all_fixes, key=lambda fix: fix.rule == LONGER_SEARCH)


def without_gated(
    explanations: Iterable[Explanation], gated: Container[str]
) -> tuple[Explanation, ...]:
    """Return the explanations that have a pod whose key is not among the `gated` ones."""
    shown = []
    for explanation in explanations:
        if any(pod.key not in gated for pod in explanation.pods):
            shown.append(explanation)
    return tuple(shown)


def featured_among(
    explanations: Sequence[Explanation], admissions: Sequence[AdmissionExplanation]
) -> Explanation | None:
    """Return the explanation to show in full for one object; None if that waits for quota."""
    if admissions and not admissions[0].has_quota:
        return None
    return next(iter(explanations), None)


def _count_clauses(*counts: tuple[int, str, str, str]) -> list[str]:
    """Return a clause such as "2 pods are Pending" for each count that is not 0.

    Each argument is (count, noun, predicate in the singular, predicate in the plural).
    """
    return [
        f"{format_count(count, noun)} {inflect(count, singular, plural)}"
        for count, noun, singular, plural in counts
        if count
    ]


def workload_details(workload: ExplainedWorkload) -> Iterator[TopicParagraph]:
    """Yield the full messages on why a workload's pods are not created, and its leads.

    A lead is a fact that may be behind the diagnosis, such as a broken component.
    """
    for cause in workload.not_created:
        yield Topic.DETAILS, cause.message
    for lead in workload.diagnosis.leads:
        yield Topic.LEAD, f"{lead.message} ({lead.certainty})"


def workload_headline(workload: ExplainedWorkload) -> str:
    """Return the verdict on a workload itself, as opposed to one on its Pending pods."""
    key = f"{workload.namespace}/{workload.name}".removeprefix("/")  # it may have no namespace
    subject = verdict_subject(f"{workload.kind} {key}", workload.diagnosis.down_workload)
    return f"{subject} {workload.diagnosis.state}: {workload.diagnosis.reason}."


def dead_node_rows(dead: DeadNodes, *, has_others: bool, is_said: bool) -> Iterator[Row]:
    """Yield the rows on nodes that do not respond, and on the pods that are still on them.

    Two flags move rows to --details. `has_others` says that the overview has other problems to
    show. `is_said` says that it already lists the workloads that wait for a Terminating pod.
    """
    # This is a clause that says which nodes do not respond.
    silence = describe_unresponsive_nodes(dead.nodes)
    if dead.terminating:
        verb = inflect(len(dead.nodes), "holds", "hold")
        count = format_count(len(dead.terminating), "Terminating pod")
        text = f"{silence}, and {verb} {count}: {join_few_names(dead.terminating)}"
        yield Row(Label.NODES, text, is_detail=is_said)
    if dead.waiting:
        # A StatefulSet reuses the name of a pod, so it cannot replace a pod that still exists.
        verb = inflect(len(dead.waiting), "creates", "create")
        text = f"{join_few_names(dead.waiting)} {verb} no replacement until the old pod is gone"
        yield Row(Label.THEN, text, is_detail=is_said)
    if not dead.harms_workload:  # only daemons and static pods run there
        if not dead.terminating:
            yield Row(Label.NODES, f"{silence}, with only daemons", is_detail=has_others)
        return
    pods = format_count(len(dead.pods), "pod")
    yield Row(Label.NODES, f"{silence}, with {pods} of {join_few_names(dead.workloads)}")
    if dead.down:
        verb = inflect(len(dead.down), "has", "have")
        yield Row(Label.NODES, f"{join_few_names(dead.down)} {verb} no Ready pod on another node")
