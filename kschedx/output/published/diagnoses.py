"""The published form of what keeps a pod from running: causes on nodes, leads and obstacles."""

from collections.abc import Mapping
from typing import Self

from kschedx.base.record import Record
from kschedx.diagnosis.history.change import ChangeCode, RecentChange
from kschedx.diagnosis.leads.certainty import Certainty
from kschedx.diagnosis.leads.lead import Lead
from kschedx.diagnosis.obstacles.obstacle import BlamedChange, PodObstacle, PodStage
from kschedx.diagnosis.rejections.blockers import Blocker, Combination, ReportedCause
from kschedx.diagnosis.remark import Remark
from kschedx.diagnosis.reported.agreement import Agreement, AgreementStatus
from kschedx.diagnosis.reported.placement import Nomination, Placement, RejectedPods
from kschedx.diagnosis.reported.recorded import RecordedMessage, RecordedReason
from kschedx.diagnosis.resources.requests import PartKind, RequestPart, ResourceRequest
from kschedx.model.cluster.admission.pod_creation import NotCreated
from kschedx.model.cluster.status.needs import NeedKind
from kschedx.model.cluster.storage.attachments import AttachedElsewhere
from kschedx.model.cluster.wording.references import ObjectIdentity, ObjectName, TerminatingPod
from kschedx.model.cluster.wording.statements import Origin, StatementKind
from kschedx.output.markers import Facts, NodeNames
from kschedx.output.published.forms import published_form_of
from kschedx.output.reports.explanation import ExplainedWorkload, ReportedDiagnosis
from kschedx.replay.engine.attempt import NodeScore
from kschedx.replay.engine.causes.cause import FilterResult


@published_form_of(ReportedCause)
class ReportedCauseJson(Record):
    """One reason why a pod cannot be scheduled, in the form that reports show."""

    plugin: str
    """The scheduler plugin that reports the cause; empty if it is the scheduler itself."""
    code: str
    """The stable identifier of the kind of cause; codes never change."""
    subject: str
    """A short label for the cause; nodes with the same code and subject are grouped."""
    message: str
    outcome: FilterResult
    """Whether evictions might remove this cause ("unschedulable") or cannot ("unresolvable")."""
    facts: Facts
    """The numbers and names in the message. Cpu is in millicores, all else in whole units."""

    @classmethod
    def convert(cls, cause: ReportedCause) -> Self:
        return cls(
            plugin=cause.plugin,
            code=cause.code,
            subject=cause.subject,
            message=cause.message,
            outcome=cause.outcome,
            facts=cause.facts,
        )


@published_form_of(Blocker)
class BlockerJson(Record):
    """One cause and the nodes that it blocks. A node is listed under each of its causes."""

    subject: str
    nodes: NodeNames
    """Names of the nodes that this cause blocks, in the cluster's node order."""
    alone: NodeNames
    """Names of the nodes that are blocked by this cause and no other."""
    evictable: NodeNames
    """Names of the blocked nodes where evicting pods might let the pod fit."""
    checked: bool
    """Whether kschedx could check the rule behind this cause on at least one of the nodes."""
    nearest: str
    """The blocked node that comes closest to fitting, preferably one without another cause."""
    cause: ReportedCause
    """The cause as it occurs on the node that is closest to fitting."""
    short_by: int | None
    """The amount that is missing on the node where the pod comes closest to fitting.

    Amounts of cpu are in millicores, and other amounts are in whole units. Null if the cause has no
    amount, such as a taint.
    """

    @classmethod
    def convert(cls, blocker: Blocker) -> Self:
        return cls(
            subject=blocker.subject,
            nodes=blocker.nodes,
            alone=blocker.alone,
            evictable=blocker.evictable,
            checked=blocker.checked,
            nearest=blocker.nearest,
            cause=blocker.cause,
            short_by=blocker.short_by,
        )


@published_form_of(Combination)
class CombinationJson(Record):
    """A group of nodes that are all blocked by the same combination of several causes."""

    subjects: tuple[str, ...]
    """The short labels of the causes, in plugin order."""
    nodes: NodeNames

    @classmethod
    def convert(cls, combination: Combination) -> Self:
        return cls(subjects=combination.subjects, nodes=combination.nodes)


@published_form_of(RequestPart)
class RequestPartJson(Record):
    """One part of a pod's resource request, such as the request of one container."""

    kind: PartKind
    name: str
    """The name of the container or RuntimeClass; empty for spec.resources."""
    amount: int
    """The requested amount, rounded up: cpu in millicores, other resources in whole units."""

    @classmethod
    def convert(cls, part: RequestPart) -> Self:
        return cls(kind=part.kind, name=part.name, amount=part.amount)


@published_form_of(ResourceRequest)
class ResourceRequestJson(Record):
    """A pod's total request for one resource, and the parts that it consists of."""

    resource: str
    amount: int
    parts: tuple[RequestPart, ...]
    """The amounts that add up to the request."""
    containers: int
    """The sum of the containers' requests, even if the pod-level `spec.resources` overrides it."""
    init_container: str
    """The name of the init container that determines the pod's request; empty if none does.

    This happens if the pod needs more while that init container runs than it needs after startup.
    """

    @classmethod
    def convert(cls, request: ResourceRequest) -> Self:
        return cls(
            resource=request.resource,
            amount=request.amount,
            parts=request.parts,
            containers=request.containers,
            init_container=request.init_container,
        )


@published_form_of(NodeScore)
class NodeScoreJson(Record):
    """The scores of one feasible node."""

    node: str
    weighted: Mapping[str, int]
    """The normalised score times the plugin's weight, by plugin name.

    The score of Volcano's binpack is rounded. The scheduler compares the exact one.
    """
    raw: Mapping[str, int]
    """The score before normalisation, by plugin name."""
    total: int

    @classmethod
    def convert(cls, score: NodeScore) -> Self:
        return cls(node=score.node, weighted=score.weighted, raw=score.raw, total=score.total)


@published_form_of(RecentChange)
class RecentChangeJson(Record):
    """A change since the workload last worked, which is to blame for its state."""

    code: ChangeCode
    object: ObjectName
    """The changed object; the first, if several nodes were changed alike."""
    time: str | None
    """When it was made; null unless that is certain."""
    manager: str
    """The program that made it, as managedFields name it; empty unless that is certain."""
    nodes: NodeNames
    """All nodes that were changed alike, or the node on which a place was taken."""
    suffices: bool
    """Whether the pod would be admitted, or fit, without this change alone."""
    autoscaler: str
    """For a growth, the autoscaler of pods behind it, with its measure and target; or empty."""
    message: str
    """The change as a clause, such as "Deployment ops/crawler grew from 3 to 8 replicas"."""

    @classmethod
    def convert(cls, change: RecentChange) -> Self:
        return cls(
            code=change.code,
            object=change.object,
            time=change.time,
            manager=change.manager,
            nodes=change.nodes,
            suffices=change.suffices,
            autoscaler=change.autoscaler,
            message=change.message,
        )


@published_form_of(Lead)
class LeadJson(Record):
    """A fact that may be behind a diagnosis, such as the broken agent that a pod waits for."""

    code: str
    """The kind of lead, such as "actor-broken", or the diagnosis of a broken actor."""
    subject: str
    """The object or program, such as "DaemonSet kube-system/cilium"."""
    message: str
    """What is the matter with the subject, as a clause."""
    certainty: Certainty
    because: tuple[Lead, ...]
    """The leads behind this one."""
    need: NeedKind | None
    """What the subject should provide; null if the lead comes from a comparison or a Warning."""
    source: Origin | None
    """The field that reports `message`; null if it is derived."""
    kind: StatementKind
    """What `message` rests on. `certainty` says whether it has to do with the diagnosis."""

    @classmethod
    def convert(cls, lead: Lead) -> Self:
        return cls(
            code=lead.code,
            subject=lead.subject,
            message=lead.message,
            certainty=lead.certainty,
            because=lead.because,
            need=lead.need,
            source=lead.source,
            kind=lead.kind,
        )


@published_form_of(BlamedChange)
class BlamedChangeJson(Record):
    """A change without which an obstacle is gone."""

    object: ObjectName
    """The changed object; the first, if several were changed alike."""
    field: str
    """The changed field of a pod template, such as "serviceAccountName"; otherwise empty."""
    message: str
    """Who changes what, such as "the command changes serviceAccountName from app to ap"."""
    line: int
    """The line of the script that makes the change; 0 if it does not come from a script."""

    @classmethod
    def convert(cls, change: BlamedChange) -> Self:
        return cls(
            object=change.object, field=change.field, message=change.message, line=change.line
        )


@published_form_of(PodObstacle)
class PodObstacleJson(Record):
    """One reason why a new pod does not run, with the changes that are to blame for it."""

    stage: PodStage
    code: str
    """The code of the cause, such as "claim-missing"; or else "preempts" or "cannot-start"."""
    cause: str
    """A clause on what stops the pod."""
    culprit: tuple[BlamedChange, ...]
    """The changes without which this obstacle is gone; empty if none was found."""

    @classmethod
    def convert(cls, obstacle: PodObstacle) -> Self:
        return cls(
            stage=obstacle.stage, code=obstacle.code, cause=obstacle.cause, culprit=obstacle.culprit
        )


@published_form_of(Remark)
class RemarkJson(Record):
    """An additional detail that helps to explain why a pod is pending."""

    code: str
    message: str
    facts: Facts
    """The values in the message. The key of an amount ends with its unit, as in "request_milli"."""
    objects: tuple[ObjectIdentity, ...]
    """The objects that the message mentions, as far as the snapshot has them."""

    @classmethod
    def convert(cls, remark: Remark) -> Self:
        return cls(
            code=remark.code, message=remark.message, facts=remark.facts, objects=remark.objects
        )


@published_form_of(Agreement)
class AgreementJson(Record):
    """The scheduler message recorded in the cluster, compared with the one kschedx computes."""

    status: AgreementStatus
    recorded: str
    """The message of the pod's PodScheduled condition."""
    recorded_at: str
    """The time at which the pod was first marked unschedulable; empty if unknown."""
    difference: str
    """The first difference between the messages, or the reason why they cannot be compared."""

    @classmethod
    def convert(cls, agreement: Agreement) -> Self:
        return cls(
            status=agreement.status,
            recorded=agreement.recorded,
            recorded_at=agreement.recorded_at,
            difference=agreement.difference,
        )


@published_form_of(Placement)
class PlacementJson(Record):
    """The state of a pod that is assigned to a node."""

    node: str
    node_known: bool
    """Whether the snapshot contains the pod's node."""
    drift: tuple[ReportedCause, ...]
    """The causes that would keep the pod off this node if it were scheduled again now."""
    drift_unknown: str
    """The reason why the pod could not be rechecked against its node; empty if it was."""
    waits: tuple[str, ...]
    """Messages from the pod's status that explain why the pod is not ready."""
    volumes: tuple[AttachedElsewhere, ...]
    """Volumes that keep the pod from starting, because they are attached to other nodes."""
    stuck: bool
    """Whether the pod is still Pending, and is not simply starting."""

    @classmethod
    def convert(cls, placement: Placement) -> Self:
        return cls(
            node=placement.node,
            node_known=placement.node_known,
            drift=placement.drift,
            drift_unknown=placement.drift_unknown,
            waits=placement.waits,
            volumes=placement.volumes,
            stuck=placement.stuck,
        )


@published_form_of(Nomination)
class NominationJson(Record):
    """The pod's nominated node (status.nominatedNodeName), and what the pod waits for there."""

    node: str
    node_known: bool
    victims: tuple[TerminatingPod, ...]
    """The lower-priority pods that are terminating on the nominated node."""
    fits_after: bool | None
    """Whether the pod fits that node once its terminating pods are gone; null if it has none."""
    then: tuple[ReportedCause, ...]
    """The causes that would keep the pod off that node after its terminating pods are gone."""

    @classmethod
    def convert(cls, nomination: Nomination) -> Self:
        return cls(
            node=nomination.node,
            node_known=nomination.node_known,
            victims=nomination.victims,
            fits_after=nomination.fits_after,
            then=nomination.then,
        )


@published_form_of(RejectedPods)
class RejectedPodsJson(Record):
    """Failed pods that a kubelet rejected for the same reason."""

    error: str
    """The pods' status.reason, such as "OutOfcpu"."""
    message: str
    """The reason in words, such as "the node had too little free cpu"."""
    leftover: bool
    """Whether the pods no longer matter, because their workloads have all the pods they want."""
    pods: tuple[str, ...]
    """The pods as "namespace/name", the newest first."""
    workloads: tuple[str, ...]
    nodes: tuple[str, ...]

    @classmethod
    def convert(cls, pods: RejectedPods) -> Self:
        return cls(
            error=pods.error,
            message=pods.message,
            leftover=pods.leftover,
            pods=pods.pods,
            workloads=pods.workloads,
            nodes=pods.nodes,
        )


@published_form_of(RecordedReason)
class RecordedReasonJson(Record):
    """One reason in a scheduler's message."""

    text: str
    """The reason as the scheduler words it."""
    message: str
    """The reason in plain words, or the scheduler's wording if kschedx does not know it."""
    look_at: str
    """A command or field to inspect next; may be empty."""
    nodes: int
    """The number of nodes that this reason excludes; all of them if none was evaluated."""

    @classmethod
    def convert(cls, reason: RecordedReason) -> Self:
        return cls(
            text=reason.text, message=reason.message, look_at=reason.look_at, nodes=reason.nodes
        )


@published_form_of(RecordedMessage)
class RecordedMessageJson(Record):
    """The message that the cluster's scheduler recorded for a pod. kschedx has not verified it."""

    text: str
    """The scheduler's original message."""
    recorded_at: str
    """The time at which the pod was first marked unschedulable; empty if unknown."""
    node_count: int
    """The number of nodes according to the message; 0 if the message gives none."""
    reasons: tuple[RecordedReason, ...]
    """The reasons in the message, starting with the one that excludes the most nodes."""
    preemption: str
    """The message's part about preemption, in plain words; may be empty."""

    @classmethod
    def convert(cls, message: RecordedMessage) -> Self:
        return cls(
            text=message.text,
            recorded_at=message.recorded_at,
            node_count=message.node_count,
            reasons=message.reasons,
            preemption=message.preemption,
        )


@published_form_of(ExplainedWorkload)
class ExplainedWorkloadJson(Record):
    """The numbers of a workload's pods, and what is the matter with the workload itself."""

    kind: str
    namespace: str
    name: str
    wanted: int
    existing: int
    """Number of the workload's pods that have not ended and are not being deleted."""
    pending: int
    """Number of the workload's existing pods that have no node."""
    not_created: tuple[NotCreated, ...]
    """The reasons why pods are not created, as far as the snapshot shows them."""
    diagnosis: ReportedDiagnosis
    missing: int
    """Number of desired pods that do not exist."""
    message: str
    """A sentence that says why pods are missing.

    It is empty if no pod is missing, or if the cause is unknown.
    """
    changes: tuple[RecentChange, ...]
    """The recent changes that are to blame for refused pods; empty if none stands out."""

    @classmethod
    def convert(cls, workload: ExplainedWorkload) -> Self:
        return cls(
            kind=workload.kind,
            namespace=workload.namespace,
            name=workload.name,
            wanted=workload.wanted,
            existing=workload.existing,
            pending=workload.pending,
            not_created=workload.not_created,
            diagnosis=workload.diagnosis,
            missing=workload.missing,
            message=workload.message,
            changes=workload.changes,
        )
