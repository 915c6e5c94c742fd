"""The part of a report that explains why a pod is Pending, or its state on its node.

An `Explanation` holds all that kschedx has found out by "replaying" the scheduler, which means
computing what the real one would decide. Its "diagnosis" is the one main reason, with a stable
code. A "row" is one labelled fact, such as "Needs: 2 cpu".

The fields and `@published` properties appear in JSON, except for the `Hidden` fields.
`answers/pending/explaining.py` builds an `Explanation`.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterator, Mapping

from kschedx.advice.fixes import Fixes
from kschedx.base.record import Record, field, replace
from kschedx.base.words import as_sentence, join_few_names
from kschedx.diagnosis.autoscaling.report import ScaleUpReport
from kschedx.diagnosis.forecasts.if_pods_leave import NO_WHAT_IF, PreemptionSummary, WhatIf
from kschedx.diagnosis.history.change import RecentChange
from kschedx.diagnosis.leads.lead import Lead
from kschedx.diagnosis.obstacles.obstacle import PodObstacle
from kschedx.diagnosis.rejections.blockers import Blocker, Combination, ReportedCause
from kschedx.diagnosis.remark import Remark
from kschedx.diagnosis.reported.agreement import Agreement, AgreementStatus
from kschedx.diagnosis.reported.placement import Nomination, Placement
from kschedx.diagnosis.reported.recorded import RecordedMessage
from kschedx.diagnosis.resources.requests import ResourceRequest
from kschedx.diagnosis.situation import Situation
from kschedx.diagnosis.topic import Topic, TopicParagraph
from kschedx.model.cluster.nodes.pools import Pool
from kschedx.model.cluster.wording.references import ObjectName, PodReference
from kschedx.model.cluster.wording.statements import Statement
from kschedx.model.cluster.workloads.pod_counts import WorkloadState
from kschedx.output.markers import Facts, Hidden, NodeNames, published
from kschedx.output.reports.also_blocked import AlsoBlocked
from kschedx.output.reports.funnel import FunnelRow
from kschedx.output.reports.node_results import NodeResult
from kschedx.output.reports.pod_verdict import PodVerdict
from kschedx.output.reports.scarce_room import ClosestNode, Fragmentation
from kschedx.replay.engine.attempt import UNKNOWN_SCORING
from kschedx.replay.simulate.outcome import Outcome
from kschedx.rows.row import Label, Row, in_label_order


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
    obstacles: tuple[PodObstacle, ...] = ()
    """What keeps the pod from running, in order. The other fields describe the first."""
    clauses: Hidden[tuple[Statement, ...]] = ()
    """The statements of which `reason` consists; empty if `reason` is one derived fact."""
    shared_cause_key: Hidden[Hashable] = None
    """A key that is equal for all pods that can be grouped under `shared_reason`."""
    culprit_changes: Hidden[tuple[RecentChange, ...]] = ()
    """The recent changes to the cluster that are to blame; empty if none stands out."""
    down_workload: Hidden[ObjectName | None] = None
    """The pod's workload, if that should serve and has no Ready pod; otherwise None."""

    @published
    def statements(self) -> tuple[Statement, ...]:
        """The clauses of `reason` and the rows as plain lines, each with what it rests on."""
        clauses = self.clauses or (Statement(self.reason),)
        statements = (*clauses, *(row.statement for row in self.rows))
        return tuple(statement for statement in statements if statement.text)

    def with_rows(self, *rows: Row) -> ReportedDiagnosis:
        return replace(self, rows=in_label_order((*self.rows, *rows)))


class ExplainedWorkload(WorkloadState, kw_only=True):
    """The numbers of a workload's pods, and what is the matter with the workload itself."""

    diagnosis: ReportedDiagnosis
    fixes: Fixes
    is_fault: bool
    """Whether something is wrong that is not on purpose, and will not go away by itself."""
    recovers: bool = False
    """Whether a simulation has shown that the workload gets all its pods if nobody acts."""

    @property
    def changes(self) -> tuple[RecentChange, ...]:
        """The recent changes that are to blame for refused pods; empty if none stands out."""
        return self.diagnosis.culprit_changes


class RoomShortage(Record):
    """The situation of a pod that lacks room on its nodes.

    An overview lists such pods together only if these values are equal, so that one fix helps them
    all.
    """

    nodes: frozenset[str]
    """The nodes that the pod may use."""
    preempts: bool
    """Whether the pod gets a node by preempting other pods."""
    gets_new_node: bool
    """Whether an autoscaler would add a node for the pod, or is adding one."""
    has_cordon: bool
    """Whether a cordon is among the causes for which nodes reject the pod."""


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
    """A row of the diagnosis that `priority_rows` makes redundant, so that it needs --details."""
    pools: tuple[Pool, ...] = ()
    """The pools that the pod is meant for, the likeliest first; empty if it has a node."""
    usable_nodes: Hidden[tuple[str, ...]] = ()
    """The nodes that permanent rules, such as a node selector, allow; or else the closest ones."""
    room_shortage: Hidden[RoomShortage | None] = None
    """Where the pod lacks room; None unless more nodes are the usual remedy for its cause."""
    funnel: tuple[FunnelRow, ...] = ()
    """The nodes that reject the pod, each listed once under its main cause.

    Permanent causes, such as taints, come first.
    """
    closest: ClosestNode | None = None
    """The node that is closest to fitting, and who uses it; null unless capacity is lacking."""
    feasible: NodeNames = ()
    """Names of the nodes that the pod fits."""
    winners: NodeNames = ()
    """Names of the nodes that the scheduler may choose. There are several if they tie."""
    sought: int | None = None
    """The number of feasible nodes at which the scheduler stops; null if it checks all nodes."""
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
    what_if: WhatIf = NO_WHAT_IF
    """The results of trying the pod again without certain pods, such as terminating ones."""
    scale_up: ScaleUpReport | None = None
    """The expected reaction of the autoscaler; null if there is none, or no new node is needed."""
    waiting_outcome: Outcome | None = None
    """How far the pod's workload gets if nobody acts; null if that was not simulated."""
    recovers: Hidden[bool] = False
    """Whether the workload only waits for pods that are stopping or starting."""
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
        return self.diagnosis.culprit_changes

    @property
    def is_stuck_on_node(self) -> bool:
        """Whether the pod has a node, is still Pending, and is not simply starting."""
        return self.placement is not None and self.placement.stuck

    @published
    def message(self) -> str:
        """The verdict: the pod's state and its cause, in one sentence."""
        return self.verdict().pod_sentence

    def verdict(self, workload_pod_count: int = 0) -> PodVerdict:
        """Return the verdict on `pod`. The argument becomes the verdict's field of that name."""
        diagnosis = self.diagnosis
        return PodVerdict(
            pod=self.pod,
            workload=self.owners[0],
            situation=self.situation,
            code=diagnosis.code,
            state=diagnosis.state,
            reason=diagnosis.reason,
            down_workload=diagnosis.down_workload,
            lacks_status=self.lacks_status,
            is_stuck_on_node=self.is_stuck_on_node,
            workload_pod_count=workload_pod_count,
        )

    @property
    def shows_problem(self) -> bool:
        """Whether the pod is unscheduled, does not start on its node, or no longer fits it."""
        if self.situation.is_problem or self.is_stuck_on_node:
            return True
        return self.placement is not None and bool(self.placement.drift)

    @published
    def waiting(self) -> str:
        """One paragraph on whether waiting, preemption or an autoscaler helps."""
        return " ".join(self.diagnosis.outlook)

    @published
    def caveats(self) -> tuple[str, ...]:
        """Warnings that the real scheduler disagrees, or that something could not be checked."""
        return tuple(as_sentence(row.text) for row in self.doubt_rows())

    def doubt_rows(self) -> Iterator[Row]:
        """Yield a row with the label Unsure for each reason why the replay may be wrong."""
        yield from self.ignored_field_rows()
        # If the pod fits a node in the replay, the diagnosis itself reports the difference.
        if self.differs_from_scheduler and not self.winners:
            yield Row(Label.UNSURE, "the scheduler's last message differs from this replay")
        yield from self.ignored_rule_rows()

    def ignored_rule_rows(self) -> Iterator[Row]:
        """Yield a row if plugins or features that are not replayed affect the pod."""
        # Scoring only chooses among the nodes that fit, so it cannot matter if none does.
        ignored = [name for name in self.not_modelled if self.winners or name != UNKNOWN_SCORING]
        if ignored and self.situation is not Situation.NOT_CHECKED:
            # A further rule cannot give a node to a pod that the others reject.
            may_matter = self.winners or self.solves_itself
            text = f"this answer ignores {join_few_names(ignored)}"
            yield Row(Label.UNSURE, text, is_detail=not may_matter)

    def ignored_field_rows(self) -> Iterator[Row]:
        """Yield a row if the pod has fields that the replayed scheduler does not know."""
        return (
            Row(Label.UNSURE, remark.message)
            for remark in self.remarks
            if remark.code == "unknown-fields"
        )

    @property
    def differs_from_scheduler(self) -> bool:
        """Whether the cluster's scheduler has given other reasons for `pod` than the replay."""
        agreement = self.agreement
        return bool(
            agreement
            and agreement.status is AgreementStatus.DIFFERS
            and not agreement.has_same_reasons
        )

    @property
    def solves_itself(self) -> bool:
        """Whether preemption, terminating pods or the autoscaler make room without the user."""
        only_waits = self.recovers or self.situation in (
            Situation.PREEMPTION_WILL_HELP,
            Situation.WAITING_FOR_TERMINATING,
        )
        gets_room = only_waits or (self.scale_up is not None and self.scale_up.adds)
        if not gets_room:
            return False
        # If the waiting was simulated, every waiting pod of the workload must get a node. A
        # simulation that may differ from the cluster (`not_checked`) does not count.
        outcome = self.waiting_outcome
        if outcome is not None and not outcome.not_checked and outcome.placed != outcome.waiting:
            return False
        # A lead with an outlook of its own, such as a broken component, overrules the forecast.
        return not any(lead.outlook for lead in self.diagnosis.leads)

    @property
    def was_replayed(self) -> bool:
        """Whether scheduling was simulated. False if the nodes could not be read."""
        return self.node_count > 0 or self.situation is Situation.NO_NODES

    def placement_paragraphs(self) -> Iterator[TopicParagraph]:
        """Yield paragraphs about the pod's assigned or nominated node."""
        if self.placement is not None:
            yield from self.placement.paragraphs(ended=self.situation is Situation.FINISHED)
        if self.nomination is not None:
            yield from self.nomination.paragraphs()

    def detail_paragraphs(self) -> Iterator[TopicParagraph]:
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
        yield from self._paragraphs_on_other_pods()
        if self.scheduler_message:
            yield Topic.SCHEDULER, self.scheduler_message
        # `agreement` compares that message with the one that the real scheduler has `recorded`.
        if self.agreement is not None and self.agreement.difference:
            differs = self.agreement.status is AgreementStatus.DIFFERS
            yield Topic.DIFFERS if differs else Topic.NOT_COMPARED, self.agreement.difference
        if self.retry:
            yield Topic.RETRY, self.retry
        has_recorded_message = self.agreement is not None and self.agreement.recorded
        if self.situation is Situation.SCHEDULER_NOT_SERVED and not has_recorded_message:
            yield Topic.NOT_KNOWN, "whether a scheduler with this name is running"
        if self.not_modelled:
            yield Topic.NOT_REPLAYED, f"{', '.join(self.not_modelled)}; this answer ignores them"

    def _paragraphs_on_other_pods(self) -> Iterator[TopicParagraph]:
        """Yield paragraphs on other pods in the way: terminating ones, victims, or a rollout's."""
        terminating = self.what_if.after_terminating
        if terminating is not None and self.nomination is None:
            for pod in terminating.pods:
                yield Topic.WAITS_FOR, pod.message
        if self.preemption is not None:
            yield Topic.PREEMPTION, self.preemption.message
        stopped_rollout = self.what_if.outdated or self.what_if.deadlock
        if stopped_rollout is not None:
            yield Topic.ROLLOUT, stopped_rollout.message
            yield Topic.ROLLOUT, f"{stopped_rollout.command} simulates it step by step"


class ExplanationSummary(Explanation):
    """An explanation with only what the short text overview of many Pending pods shows.

    Its diagnosis has no rows, and the details, such as `funnel` and `requests`, are left empty. It
    is never written as JSON.
    """
