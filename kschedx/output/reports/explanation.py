"""The explanation of why a pod is Pending, or of its state on its node."""

from __future__ import annotations

from collections.abc import Hashable, Iterator, Mapping
from functools import partial
from typing import TYPE_CHECKING

from kschedx.advice.fix import Fixes
from kschedx.base.published import Facts, Hidden, NodeNames, published
from kschedx.base.record import Record, field, replace
from kschedx.base.words import as_sentence, end_sentence, join_few_names
from kschedx.diagnosis.explain.autoscaling.report import ScaleUpReport
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.forecasts.if_pods_leave import NOTHING, PreemptionSummary, WhatIf
from kschedx.diagnosis.explain.forecasts.outlook import old_pods_outlook
from kschedx.diagnosis.explain.forecasts.preemption_rows import (
    low_priority_row,
    priority_row,
)
from kschedx.diagnosis.explain.forecasts.priority_claim import outranks_running_pods
from kschedx.diagnosis.explain.history.change import RecentChange
from kschedx.diagnosis.explain.leads.lead import Lead
from kschedx.diagnosis.explain.obstacles import NO_LONGER_TRIED, filter_results, obstacles_of
from kschedx.diagnosis.explain.outage import down_workload
from kschedx.diagnosis.explain.rejections.also_blocked import AlsoBlocked
from kschedx.diagnosis.explain.rejections.blockers import (
    Blocker,
    Combination,
    NodeResult,
    ReportedCause,
    causes_of,
    is_cordon,
    node_results,
    traces_of_all,
)
from kschedx.diagnosis.explain.rejections.funnel import FunnelStage
from kschedx.diagnosis.explain.rejections.funnel_rows import (
    ClosestNode,
    FunnelRow,
    describe_shortfalls,
    funnel_rows,
)
from kschedx.diagnosis.explain.remark import Remark
from kschedx.diagnosis.explain.reported.agreement import Agreement, AgreementStatus
from kschedx.diagnosis.explain.reported.placement import Nomination, Placement
from kschedx.diagnosis.explain.reported.recorded import RecordedMessage, recorded_message
from kschedx.diagnosis.explain.resources.requests import (
    Fragmentation,
    ResourceRequest,
    fragmentations,
    resource_requests,
)
from kschedx.diagnosis.explain.situation import FITS_NO_NODE, Situation
from kschedx.diagnosis.explain.topic import Topic, TopicParagraph
from kschedx.diagnosis.rows.row import Label, Row, in_label_order
from kschedx.model.cluster.pod_workload import top_workload
from kschedx.model.cluster.pools import Pool
from kschedx.model.cluster.references import ObjectName, PodReference
from kschedx.model.cluster.statements import Statement
from kschedx.model.cluster.workload import WorkloadState
from kschedx.model.snapshot.unknown_fields import UNNAMED
from kschedx.replay.engine.attempt import UNKNOWN_SCORING
from kschedx.replay.simulate.outcome import Outcome

if TYPE_CHECKING:
    from kschedx.diagnosis.explain.investigation import Investigation


class ReportedDiagnosis(Record):
    """The diagnosis of a pod, as reports show it. docs/reference/causes.md describes each code."""

    code: str
    """The stable identifier of the diagnosis, such as "volume-in-zone"."""
    state: str
    """The pod's state as a phrase, such as "is Pending"."""
    reason: str
    """A short clause on the cause, such as "its volume is attached to n1"; empty if all is well."""
    shared_reason: str
    """The cause without details of this pod, so that pods with the same cause can be grouped."""
    rows: tuple[Row, ...]
    """The facts that decide: what the pod needs, and what the cluster has."""
    outlook: tuple[str, ...]
    """Sentences on what happens if nobody acts; empty if that is not known."""
    facts: Facts
    """The names and numbers in the sentences, for programs to read. Cpu is in millicores."""
    leads: tuple[Lead, ...] = ()
    """What may be behind the diagnosis, the most decisive first. They never change its code."""
    clauses: Hidden[tuple[Statement, ...]] = ()
    """The facts of which `reason` consists; empty if it is one derived fact."""
    shared_cause: Hidden[Hashable] = None
    """The value that is equal for all pods of which `shared_reason` is said."""
    changes: Hidden[tuple[RecentChange, ...]] = ()
    down: Hidden[ObjectName | None] = None
    """The workload, if it should serve and has no Ready pod."""

    @published
    def story(self) -> tuple[str, ...]:
        """The rows as plain lines."""
        return tuple(row.statement.text for row in self.rows)

    @published
    def statements(self) -> tuple[Statement, ...]:
        """The clauses of `reason` and the lines of `story`, each with what it rests on."""
        clauses = self.clauses or (Statement(self.reason),)
        return tuple(each for each in (*clauses, *(r.statement for r in self.rows)) if each.text)

    def with_rows(self, *rows: Row) -> ReportedDiagnosis:
        return replace(self, rows=in_label_order((*self.rows, *rows)))

    @classmethod
    def of(cls, found: Investigation, *, with_rows: bool = True) -> ReportedDiagnosis:
        """Build the report of a diagnosis, with its leads and all of its sentences."""
        diagnosis = found.diagnosis
        outlook = found.outlook
        down = _down(found)
        if outlook and down:
            outlook = outlook.during_outage()
        return cls(
            diagnosis.code,
            diagnosis.state(found.evidence),
            found.reason,
            found.shared_reason,
            found.rows if with_rows else (),
            (*([outlook.text] if outlook else ()), *old_pods_outlook(found.evidence)),
            {name: getattr(diagnosis, name) for name in diagnosis.__struct_fields__},
            tuple(lead.without_facts() for lead in found.leads),
            found.clauses,
            found.shared_cause,
            found.culprit.changes if found.culprit else (),
            down,
        )


class ExplainedWorkload(WorkloadState, kw_only=True):
    """The numbers of a workload's pods, and what is the matter with the workload itself."""

    diagnosis: ReportedDiagnosis
    fixes: Hidden[Fixes]
    is_fault: Hidden[bool]
    """Whether something is wrong that is not on purpose, and does not pass by itself."""

    @published
    def changes(self) -> tuple[RecentChange, ...]:
        """The recent changes that are to blame for its refused pods; empty if none stands out."""
        return self.diagnosis.changes


class RoomLack(Record):
    """What pods that lack room must have in common, so that one fix helps them all."""

    nodes: frozenset[str]
    """The nodes that the pod may use."""
    preempts: bool
    gets_new_node: bool
    has_cordon: bool
    """Whether a cordon is among its causes."""


class Explanation(Record):
    """The explanation of a pod's scheduling state. Pods with the same causes share one."""

    pods: tuple[PodReference, ...]
    situation: Situation
    diagnosis: ReportedDiagnosis
    """The main reason for the pods' state, as sentences and as machine-readable facts."""
    owners: Hidden[tuple[ObjectName, ...]]
    """The pods' workloads."""
    scheduler: str
    """The name of the scheduler that handles the pods."""
    node_count: int
    lacks_status: Hidden[bool] = False
    """Whether the input has no status for the pods, so that they may well be running."""
    priority_rows: tuple[Row, ...] = ()
    """Which priority would let the pod preempt; empty unless it lacks room and fixes are sought."""
    implied_row: Hidden[Row | None] = None
    """The row of the diagnosis that says nothing new beside `priority_rows`."""
    pools: tuple[Pool, ...] = ()
    """The pools that the pod is meant for, the likeliest first; empty if it has a node."""
    usable: Hidden[tuple[str, ...]] = ()
    """The nodes that the pod's fixed rules allow, or else those that come closest."""
    lacking_room: Hidden[RoomLack | None] = None
    """Where the pod lacks room; None unless more nodes are the usual remedy for its cause."""
    funnel: tuple[FunnelRow, ...] = ()
    """The nodes that reject the pod, by their main cause.

    Permanent ones, such as taints, come first.
    """
    closest: ClosestNode | None = None
    """The node that is closest to fitting, and who uses it; null unless capacity is lacking."""
    feasible: NodeNames = ()
    """Names of the nodes that the pod fits."""
    winners: NodeNames = ()
    """Names of the nodes that the scheduler may choose. There are several if they tie."""
    sought: int | None = None
    """The number of feasible nodes at which the search stops; null if it checks all."""
    sought_by: str = ""
    """The scheduler setting that limits how many feasible nodes it searches for."""
    retry: str = ""
    """A phrase that says when the scheduler retries the pod; set only if the pod fits now."""
    rejection: tuple[ReportedCause, ...] = ()
    """The causes that keep the pod out of the queue or reject it before any node is checked."""
    blockers: tuple[Blocker, ...] = ()
    """The causes that block nodes, the most important first."""
    combinations: tuple[Combination, ...] = ()
    """Groups of nodes that are blocked by the same combination of several causes."""
    shortfalls: Hidden[tuple[str, ...]] = ()
    """Texts on how much of each resource the closest node lacks, and on who holds it."""
    fragmentation: tuple[Fragmentation, ...] = ()
    """The resources of which enough is free in total, but not on any single node."""
    preemption: PreemptionSummary | None = None
    """The result of trying to fit the pod by evicting others; null if that was not tried."""
    scheduler_message: str = ""
    """The FailedScheduling message that the scheduler would write; empty if the pod fits."""
    agreement: Agreement | None = None
    """The comparison of the cluster's recorded message with kschedx's; null if none was made."""
    agreements: Mapping[AgreementStatus, int] = field(default_factory=dict)
    """The number of pods for each result of comparing the scheduler messages.

    The message that the real scheduler recorded for a pod is compared with the one kschedx
    computes.
    """
    recorded: RecordedMessage | None = None
    """The message that the cluster's scheduler recorded; null unless no replay is possible."""
    placement: Placement | None = None
    """The pod's state on its node; null if the pod has no node."""
    nomination: Nomination | None = None
    """The pod's nominated node; null if it has none."""
    not_modelled: tuple[str, ...] = ()
    """Plugins and features that affect the pod but that kschedx does not model."""
    otherwise: Explanation | None = None
    """The result if the scheduler tried a pod that it skips, such as a gated one; else null."""
    also_blocked: AlsoBlocked | None = None
    """The expected result once the causes in `rejection` are fixed; null if there are none."""
    what_if: WhatIf = NOTHING
    """The results of trying the pod again without certain pods, such as terminating ones."""
    scale_up: ScaleUpReport | None = None
    """The expected reaction of the autoscaler; null if there is none, or no new node is needed."""
    waiting_outcome: Outcome | None = None
    """How far the pod's workload gets if nobody acts; null if that was not simulated."""
    fixes: Fixes | None = None
    """The changes that would let the pod run; null if no search for fixes was made."""
    requests: tuple[ResourceRequest, ...] = ()
    """The pod's resource requests; empty if the pod already has a node."""
    remarks: tuple[Remark, ...] = ()
    """Further details about the causes, and notes on what a snapshot cannot show."""
    nodes: tuple[NodeResult, ...] = ()
    """With --nodes, the result for each node. Those with the fewest causes come first."""
    reworded_count: Hidden[int] = 0
    """Number of pods whose real scheduler message has the simulated reasons, but another text."""

    @property
    def pod(self) -> PodReference:
        """The pod that was evaluated to represent all pods of this explanation."""
        return self.pods[0]

    @published
    def workloads(self) -> tuple[str, ...]:
        """The pods' workloads, such as "Deployment prod/web", or "pod prod/low" for a bare pod."""
        return tuple(map(str, self.owners))

    @published
    def changes(self) -> tuple[RecentChange, ...]:
        """The recent changes that are to blame for the first pod; empty if none stands out."""
        return self.diagnosis.changes

    @property
    def stuck(self) -> bool:
        """Whether the pod has a node, is still Pending, and is not simply starting."""
        return self.placement is not None and self.placement.stuck

    @published
    def message(self) -> str:
        """The verdict: the pod's state and its cause, in one sentence."""
        diagnosis = self.diagnosis
        reason = f": {diagnosis.reason}" if diagnosis.reason else ""
        name = "The pod" if self.pod.name == UNNAMED else f"Pod {self.pod.key}"
        return f"{name} {diagnosis.state}{reason}."

    @published
    def summary(self) -> str:
        """One paragraph on how the cause keeps the pod from running."""
        return " ".join(map(end_sentence, self.diagnosis.story))

    @published
    def waiting(self) -> str:
        """One paragraph on whether waiting, preemption or an autoscaler helps."""
        return " ".join(self.diagnosis.outlook)

    @published
    def caveats(self) -> tuple[str, ...]:
        """Warnings that the real scheduler disagrees, or that something could not be checked."""
        return tuple(as_sentence(row.text) for row in self.doubts())

    def doubts(self) -> Iterator[Row]:
        """Yield the Unsure rows on the replay."""
        yield from self.ignored_fields()
        if self.differs and not self.winners:  # with winners, the diagnosis says it
            yield Row(Label.UNSURE, "the scheduler's last message differs from this replay")
        yield from self.ignored_rules()

    def ignored_rules(self) -> Iterator[Row]:
        """Yield a row if plugins or features that are not replayed affect the pod."""
        ignored = [name for name in self.not_modelled if self.winners or name != UNKNOWN_SCORING]
        if ignored and self.situation is not Situation.NOT_CHECKED:
            # A further rule cannot give a node to a pod that the others reject.
            may_matter = self.winners or self.solves_itself
            text = f"this answer ignores {join_few_names(ignored)}"
            yield Row(Label.UNSURE, text, is_detail=not may_matter)

    def ignored_fields(self) -> Iterator[Row]:
        """Yield a row if the pod has fields that the replayed scheduler does not know."""
        return (Row(Label.UNSURE, r.message) for r in self.remarks if r.code == "unknown-fields")

    @property
    def differs(self) -> bool:
        """Whether the cluster's scheduler has given other reasons for `pod` than the replay."""
        agreement = self.agreement
        return bool(
            agreement and agreement.status is AgreementStatus.DIFFERS and not agreement.same_reasons
        )

    @property
    def solves_itself(self) -> bool:
        """Whether preemption, terminating pods or the autoscaler make room without the user."""
        waits = (Situation.PREEMPTION_WILL_HELP, Situation.WAITING_FOR_TERMINATING)
        forecast = self.situation in waits or (self.scale_up is not None and self.scale_up.adds)
        if (outcome := self.waiting_outcome) is not None and not outcome.not_checked:
            forecast = forecast and outcome.placed == outcome.waiting
        return bool(forecast) and not any(lead.outlook for lead in self.diagnosis.leads)

    @property
    def was_replayed(self) -> bool:
        """Whether scheduling was simulated. False if the nodes could not be read."""
        return self.node_count > 0 or self.situation is Situation.NO_NODES

    def place(self) -> Iterator[TopicParagraph]:
        """Yield paragraphs about the pod's assigned or nominated node."""
        if self.placement is not None:
            yield from self.placement.paragraphs(ended=self.situation is Situation.FINISHED)
        if self.nomination is not None:
            yield from self.nomination.paragraphs()

    def details(self) -> Iterator[TopicParagraph]:
        """Yield paragraphs with further details, such as remarks and the scheduler's message."""
        for shortfall in self.shortfalls:
            yield Topic.ROOM, shortfall
        for resource in self.fragmentation:
            yield Topic.ROOM, resource.message
        yield from ((Topic.DETAILS, remark.message) for remark in self.remarks)
        for lead in self.diagnosis.leads:
            yield Topic.LEAD, f"{lead.message} ({lead.certainty})"
        if self.also_blocked is not None:
            yield from self.also_blocked.paragraphs()
        yield from self._other_pods()
        if self.scheduler_message:
            yield Topic.SCHEDULER, self.scheduler_message
        if self.agreement is not None and self.agreement.difference:
            differs = self.agreement.status is AgreementStatus.DIFFERS
            yield Topic.DIFFERS if differs else Topic.NOT_COMPARED, self.agreement.difference
        if self.retry:
            yield Topic.RETRY, self.retry
        has_spoken = self.agreement is not None and self.agreement.recorded
        if self.situation is Situation.SCHEDULER_NOT_SERVED and not has_spoken:
            yield Topic.NOT_KNOWN, "whether a scheduler with this name is running"
        if self.not_modelled:
            yield Topic.NOT_REPLAYED, f"{', '.join(self.not_modelled)}; this answer ignores them"

    def _other_pods(self) -> Iterator[TopicParagraph]:
        terminating = self.what_if.after_terminating
        if terminating is not None and self.nomination is None:
            for pod in terminating.pods:
                yield Topic.WAITS_FOR, pod.message
        if self.preemption is not None:
            yield Topic.PREEMPTION, self.preemption.message
        stopped = self.what_if.outdated or self.what_if.deadlock
        if stopped is not None:
            yield Topic.ROLLOUT, stopped.message
            yield Topic.ROLLOUT, f"{stopped.command} simulates it step by step"


def explain_briefly(found: Investigation) -> Explanation:
    """Build an explanation that is only good for its verdict, for which nothing is simulated."""
    evidence = found.evidence
    diagnosis = found.diagnosis
    state = diagnosis.state(evidence)
    return Explanation(
        pods=(PodReference.of(evidence.pod),),
        situation=evidence.situation,
        diagnosis=ReportedDiagnosis(
            diagnosis.code, state, found.reason, "", (), (), {}, down=_down(found)
        ),
        owners=(top_workload(evidence.pod, evidence.snapshot),),
        scheduler=evidence.attempt.scheduler,
        node_count=evidence.attempt.node_count,
        lacks_status=diagnosis.lacks_status(evidence),
        winners=() if evidence.situation in NO_LONGER_TRIED else evidence.attempt.winners,
        placement=evidence.placement if evidence.replayed else None,
    )


def _down(found: Investigation) -> ObjectName | None:
    """Return the workload if it is known to be down, which a pod without a status does not show."""
    evidence = found.evidence
    return None if found.diagnosis.lacks_status(evidence) else down_workload(evidence)


def explain(found: Investigation, *, with_nodes: bool = False) -> Explanation:
    """Build the explanation of one pod from its simulation results and its diagnosis."""
    return complete_outline(outline_of(found), found, with_nodes=with_nodes)


def _with_higher_priority(explanation: Explanation, found: Investigation) -> Explanation:
    """Add what another priority would do. That takes replays, which only a full answer gets."""
    if not found.asks_for_priority:
        return explanation
    row = priority_row(found.helpful_priority, found.evidence, found.displacement)
    if found.helpful_priority is None:
        row = replace(row, is_detail=not found.is_preemption_in_question)
        return replace(explanation, priority_rows=(row,))
    if not found.has_claim_to_priority:
        row = row.as_detail()
    if row.is_detail and outranks_running_pods(found.evidence):
        return replace(explanation, priority_rows=(row,))  # the card says why it evicts nobody
    return replace(explanation, priority_rows=(row,), implied_row=low_priority_row(found.evidence))


def outline_of(found: Investigation) -> Explanation:
    """Build the part of an explanation by which pods are grouped. Its diagnosis has no text."""
    evidence = found.evidence
    diagnosis = found.diagnosis
    attempt = evidence.attempt
    pod = evidence.pod
    without_text = ReportedDiagnosis(diagnosis.code, "", "", "", (), (), {})
    common = partial(
        Explanation,
        pods=(PodReference.of(pod),),
        situation=evidence.situation,
        diagnosis=replace(without_text, shared_cause=found.shared_cause),
        owners=(top_workload(pod, evidence.snapshot),),
        scheduler=attempt.scheduler,
        node_count=attempt.node_count,
        lacks_status=diagnosis.lacks_status(evidence),
    )
    if not evidence.replayed:
        return common(recorded=recorded_message(pod))
    obstacles = obstacles_of(evidence)
    if obstacles is None:
        return common(placement=evidence.placement)
    return common(
        lacking_room=_room_lack(evidence) if diagnosis.needs_nodes else None,
        feasible=attempt.feasible,
        sought=attempt.nodes_to_find,
        sought_by=attempt.nodes_to_find_setting,
        rejection=causes_of([obstacles.rejection] if obstacles.rejection is not None else []),
        blockers=obstacles.blockers,
        combinations=obstacles.combinations,
        preemption=obstacles.preemption,
        scale_up=evidence.scale_up,
    )


def with_summary(outline: Explanation, found: Investigation, *, with_rows: bool) -> Explanation:
    """Add to the result of `outline_of` what an overview's short screen shows."""
    # Not at the top: every report imports this module, and few of them need the table.
    from kschedx.diagnosis.explain.diagnoses.table import all_remarks

    evidence = found.evidence
    diagnosis = ReportedDiagnosis.of(found, with_rows=with_rows)
    remarks = all_remarks(evidence) if with_rows or evidence.attempt.unknown_fields else ()
    outline = replace(outline, diagnosis=diagnosis, remarks=remarks)
    if not evidence.replayed or evidence.situation in NO_LONGER_TRIED:
        return outline
    return replace(
        outline,
        pools=evidence.target_pools.pools,
        winners=evidence.attempt.winners,
        agreement=evidence.agreement,
        waiting_outcome=evidence.waiting_outcome,
    )


def complete_outline(
    outline: Explanation, found: Investigation, *, with_nodes: bool = False
) -> Explanation:
    """Add the sentences, the rows and the details to the result of `outline_of`."""
    evidence = found.evidence
    diagnosis = found.diagnosis
    attempt = evidence.attempt
    cluster = evidence.cluster
    pod = evidence.pod
    situation = evidence.situation
    grouped = outline.blockers
    outline = _with_higher_priority(with_summary(outline, found, with_rows=True), found)
    if not evidence.replayed or situation in NO_LONGER_TRIED:
        return outline
    traces = traces_of_all(*filter_results(evidence))
    short = diagnosis.short_resource(evidence)
    is_real = pod.metadata.uid and not cluster.snapshot.has_what_if_changes
    return replace(
        outline,
        usable=attempt.winners or evidence.funnel.remaining_nodes,
        funnel=funnel_rows(evidence),
        closest=ClosestNode.of(*short, evidence) if short is not None else None,
        retry=attempt.retry if situation is Situation.FITS_NOW and is_real else "",
        shortfalls=() if attempt.winners else tuple(describe_shortfalls(grouped, evidence)),
        fragmentation=fragmentations(attempt, cluster) if situation in FITS_NO_NODE else (),
        scheduler_message="" if situation is Situation.SCHEDULER_NOT_SERVED else attempt.message,
        nomination=evidence.nomination,
        not_modelled=attempt.not_modelled,
        otherwise=_explain_if_tried(evidence.if_tried, with_nodes=with_nodes),
        also_blocked=evidence.also_blocked,
        what_if=evidence.what_if,
        requests=resource_requests(attempt.pod),
        nodes=node_results(traces, attempt.scores, attempt.pod, cluster) if with_nodes else (),
    )


def _room_lack(evidence: Evidence) -> RoomLack | None:
    if not any(group.stage is FunnelStage.CAPACITY for group in evidence.left):
        return None
    nodes = evidence.funnel.unavailable.union(evidence.funnel.remaining_nodes)
    preempts = evidence.situation is Situation.PREEMPTION_WILL_HELP
    has_cordon = any(is_cordon(group.cause) for group in evidence.left)
    return RoomLack(nodes, preempts, evidence.gets_new_node, has_cordon)


def _explain_if_tried(evidence: Evidence | None, *, with_nodes: bool) -> Explanation | None:
    """Explain the result that a skipped pod would get if the scheduler tried it."""
    from kschedx.diagnosis.explain.investigation import investigate

    if evidence is None:
        return None
    explanation = explain(investigate(evidence), with_nodes=with_nodes)
    diagnosis = replace(explanation.diagnosis, state="if it were tried")
    return replace(explanation, diagnosis=diagnosis, agreement=None, retry="")
