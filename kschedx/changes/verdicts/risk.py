"""The types for what a change would harm (`Risk`), and for what is not known about it (`Doubt`).

They answer "Is this change safe?". A risk is, for example, "Deployment shop/web would end with no
Ready pod", and the worst risk gives the `Verdict`. Either one may have an origin (`RiskOrigin`):
the object written by the change that causes it, at which `kschedx check` points.
"""

from collections.abc import Hashable, Iterable, Sequence
from enum import Enum, StrEnum, auto
from typing import Any, Final, NamedTuple, Self

from kschedx.base.record import Record, replace
from kschedx.changes.verdicts.doubt_subject import DoubtSubject, Uncertainty
from kschedx.changes.verdicts.origin import RiskFacts, RiskOrigin
from kschedx.changes.verdicts.risk_subject import Aspect, RiskSubject
from kschedx.diagnosis.obstacles.obstacle import PodObstacle
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.snapshot.kinds import WORKLOADS_BY_NAME
from kschedx.replay.simulate.effect import BARE_POD, Effect
from kschedx.replay.simulate.refusals import DeniedPods
from kschedx.rows.row import Row

DRAIN: Final = "drain"
"""The value of `Risk.change_part` for a risk that was found in the simulation of a drain."""


class Verdict(StrEnum):
    """The answer to "Is this change safe?". The values are listed from worst to best."""

    REFUSED = "refused"
    STUCK = "stuck"
    UNSAFE = "unsafe"
    CAUTION = "caution"
    NOT_CHECKED = "not-checked"
    """No risk is known, but a doubt could hide one."""
    OK = "ok"

    @property
    def headline_word(self) -> str:
        """The word with which an answer begins."""
        return "OK" if self is Verdict.OK else self.replace("-", " ").capitalize()

    @property
    def rank(self) -> int:
        """The position in the list above, so that 0 is the worst."""
        return list(Verdict).index(self)


class RiskCode(StrEnum):
    """A kind of risk. The values are listed from worst to best."""

    REFUSED = "refused"
    """kubectl, Helm or the API server refuses a step."""
    STUCK = "stuck"
    """A rollout, a drain or a wait does not end, or new pods never start."""
    DATA_LOSS = "data-loss"
    """A claim or a volume is deleted, or a namespace that no command names."""
    LOSS = "loss"
    """A workload ends with fewer Ready pods than it had and wants, or a Job fails."""
    OUTAGE = "outage"
    """For a time, a workload has no Ready pod or is below its budget."""
    NO_ENDPOINTS = "no-endpoints"
    """A Service no longer leads to pods that keep running."""
    BROKEN_LINK = "broken-link"
    """A port, a name or a selector no longer agrees with the object that it refers to."""
    EMPTY_CLAIM = "empty-claim"
    """A workload leaves the claim with its data, and starts on a new one."""
    REMOVED = "removed"
    """A namespace, a workload or most of its pods are removed, or a DaemonSet leaves a node."""
    NO_MAJORITY = "no-majority"
    """For a time or for good, a StatefulSet of three or more pods has at most half of them."""
    NO_RESTART = "no-restart"
    """A pod keeps running, but would not be replaced."""
    PREEMPTION = "preemption"
    """Pods of other workloads are preempted, and come back."""
    UNDONE = "undone"
    """An autoscaler, an operator or a GitOps tool takes the change back."""
    HELD = "held"
    """A pause or a partition holds a rollout, or it goes on only if somebody deletes its pods."""
    DEADLINE = "deadline"
    """A rollout, a wait or the upgrade of a node exceeds its time limit."""
    NO_ROLLOUT = "no-rollout"
    """A workload's next rollout would get stuck."""
    BLOCKS_DRAIN = "blocks-drain"
    """A disruption budget would block later drains."""
    NO_SCALE_UP = "no-scale-up"
    """An autoscaler could not reach its maximum."""
    SIDE_EFFECT = "side-effect"
    """Something else happens that is probably not meant, such as a field that is ignored."""


_VERDICT_BY_CODE: Final = frozendict() | {
    RiskCode.REFUSED: Verdict.REFUSED,
    RiskCode.STUCK: Verdict.STUCK,
    RiskCode.DATA_LOSS: Verdict.UNSAFE,
    RiskCode.LOSS: Verdict.UNSAFE,
    RiskCode.OUTAGE: Verdict.UNSAFE,
    RiskCode.NO_ENDPOINTS: Verdict.UNSAFE,
    RiskCode.BROKEN_LINK: Verdict.UNSAFE,
}
"""The verdict for each risk that is worse than Caution. All other risks give Caution."""


class DoubtCode(StrEnum):
    """A kind of doubt."""

    NOT_READ = "not-read"
    """The input lacks a kind, an object or a field."""
    HELM_SNAPSHOT = "helm-snapshot"
    """A snapshot does not show a release as Helm has stored it."""
    MAY_BE_REFUSED = "may-be-refused"
    """The API server may refuse a write, for a reason that cannot be read."""
    NOT_VALIDATED = "not-validated"
    """A custom resource was tested neither by a dry run nor against its definition."""
    REFERENCE = "reference"
    """New pods need a ConfigMap, a Secret or a key that may not exist."""
    MAY_NOT_START = "may-not-start"
    """New pods need a setting of the kubelet, or a controller that makes them Ready."""
    FIELD = "field"
    """The effect of a changed field, such as an owner reference, is not simulated."""
    POLICY = "policy"
    """A written object, such as a webhook, may refuse or change pods."""
    CUSTOM_RESOURCE = "custom-resource"
    """A written custom resource may make, refuse or change pods."""
    TRAFFIC = "traffic"
    """A route or a Service is deleted, or a Service may lead to no pod."""
    RIGHTS = "rights"
    """A role or a binding is deleted."""
    ROOM = "room"
    """New pods are like those that run, and nobody has looked whether the nodes have room."""
    PLACEMENT = "placement"
    """New pods need something of their nodes that the running pods do not, and it was not read."""
    NOT_SIMULATED = "not-simulated"
    """The simulation cannot decide something else."""


class RiskTopic(Enum):
    """The exact problem of an object that a change writes, which is finer than a `RiskCode`.

    Each topic leads to one rule of `kschedx check`. The rules are described in `findings/rules.py`.
    """

    OTHER = auto()
    NOT_RENDERED = auto()
    """A Helm chart or a kustomization has not been rendered into manifests."""
    INVALID_VALUE = auto()
    UNKNOWN_FIELD = auto()
    DROPPED_FIELD = auto()
    """The deploy tool is known to drop an unknown field, so that a setting is lost."""
    IMMUTABLE_FIELD = auto()
    NOT_SERVED = auto()
    """The cluster does not serve the object's API version or kind."""
    CONFLICT = auto()
    """A server-side apply would change a field that another field manager has set."""
    POD_REFUSED = auto()
    NOT_ADMITTED = auto()
    """The workload's queue in Kueue cannot admit it."""
    NO_NODE = auto()
    UNUSABLE_CLAIM = auto()
    CANNOT_START = auto()
    UNFILLED_VALUE = auto()
    """The pods cannot start because of a value that a pipeline may still fill in."""
    DEADLOCK = auto()
    MAY_STOP = auto()
    """A rollout gets stuck in some orders of events, or a later rollout may."""
    NEVER_ROLLS = auto()
    """The workload can be created, but never updated."""
    ALREADY_FAILING = auto()
    PREEMPTS = auto()
    TAKES_ROOM = auto()
    """The workload's pods take the room that the rollout of another workload frees."""
    BLOCKS_DRAIN = auto()
    NO_ENDPOINTS = auto()
    BROKEN_LINK = auto()
    NODE_LOSS = auto()
    """The pods would not fit elsewhere if their node failed."""
    MAXIMUM_OUT_OF_REACH = auto()
    """The pods that an autoscaler may ask for do not fit a quota or the nodes."""
    DELETED_CLAIM = auto()
    RECREATED_CLAIM = auto()
    RESET_REPLICAS = auto()
    """The apply lowers the replicas that an autoscaler has set."""

    @property
    def prevents_scheduling(self) -> bool:
        """Whether some pods of the workload are never created or scheduled."""
        unplaced = (
            RiskTopic.POD_REFUSED,
            RiskTopic.NOT_ADMITTED,
            RiskTopic.NO_NODE,
            RiskTopic.UNUSABLE_CLAIM,
        )
        return self is RiskTopic.DEADLOCK or self in unplaced

    @property
    def prevents_container_start(self) -> bool:
        """Whether the pods get a node, but their containers cannot start."""
        return self in (RiskTopic.CANNOT_START, RiskTopic.UNFILLED_VALUE)

    @property
    def is_conditional(self) -> bool:
        """Whether the workload gets its pods only in some orders of events, or if it recovers."""
        return self in (RiskTopic.MAY_STOP, RiskTopic.ALREADY_FAILING)


class ChangeOutcome(StrEnum):
    """How a change ends. The values are listed from worst to best.

    Each report has its own words for them, in `output/reports/outcome_words.py`.
    """

    REFUSED = "refused"
    """The API server refuses a command."""
    STUCK = "stuck"
    """A rollout, a drain or a command never ends, or a changed workload does not get its pods."""
    FAILS = "fails"
    """After a failure of nodes, a workload ends with no Ready pod, or below its budget."""
    AT_RISK = "at-risk"
    """It gets stuck or fails in some orders of events, or unless a pod or a budget recovers."""
    NOT_CHECKED = "not-checked"
    """The outcome depends on something that is missing from the snapshot or not modelled."""
    HELD = "held"
    """A setting holds a rollout, such as a pause or a partition."""
    BY_FORCE = "by-force"
    """A node upgrade completes only because nodes are removed while pods still run on them."""
    COMPLETES = "completes"
    SURVIVES = "survives"
    """After a failure of nodes, every workload ends with a Ready pod, and within its budget."""
    NO_EFFECT = "no-effect"
    """The commands change nothing that scheduling reads."""

    @property
    def is_problem(self) -> bool:
        """Whether the outcome is a problem: `AT_RISK` or worse."""
        return self.rank <= ChangeOutcome.AT_RISK.rank

    @property
    def may_not_finish(self) -> bool:
        """Whether the outcome is a problem, or could not be checked."""
        return self.is_problem or self is ChangeOutcome.NOT_CHECKED

    @property
    def rank(self) -> int:
        """The position in the list above, so that 0 is the worst."""
        return list(ChangeOutcome).index(self)


class RiskKey(NamedTuple):
    """The identity of a risk, which does not depend on its words.

    Risks of one change with the same key are duplicates. A risk is new with a fix if the change
    alone has no risk with its key.
    """

    code: RiskCode
    workload: ObjectName | None
    subject: RiskSubject | None = None


class Risk(Record):
    """One harm that a change would or may do."""

    code: RiskCode
    workload: ObjectName | None
    """The workload that it concerns; None if there is none."""
    clause: str
    """What happens, such as "Deployment shop/web would end with no Ready pod"."""
    cause: str = ""
    """A clause on why it happens; empty if the cause was not worked out."""
    is_certain: bool = True
    """False if it happens only in some orders of events, or under a condition."""
    obstacles: tuple[PodObstacle, ...] = ()
    """What keeps the workload's new pods from running, in order; empty for other kinds of risk."""
    by_obstacle: tuple[Risk, ...] = ()
    """The same as one risk for each obstacle, for a report that points at the line of each."""
    is_mild: bool = False
    """Whether the risk only calls for caution, whatever its code.

    An example is the outage of a single replica, which no restart can avoid.
    """
    is_severe: bool = False
    """Whether the risk is Unsafe although its code only calls for caution, as an audit's error."""
    outcome_override: ChangeOutcome | None = None
    """The outcome that the risk gives the change; None for the usual one of its `code`."""
    effect: Effect | None = None
    """The workload's Ready pods before, during and after the change; None if not relevant.

    It becomes a line in the answer's table of Ready pods.
    """
    effect_note: str = ""
    """The remark at the end of that line of the table, such as "down for about 5m"."""
    sort_weight: tuple[int, ...] = ()
    """A sort key. Among risks with the same code, the one with the greater weight comes first."""
    priority: int | None = None
    """The priority of the workload's pods; None if there is no workload, or it has no pods."""
    rows: tuple[Row, ...] = ()
    """Labelled lines with the facts behind `cause`. The answer shows those of the worst risk."""
    script_line: int = 0
    """The line of the user's script that causes the risk; 0 if no single line does."""
    topic: RiskTopic = RiskTopic.OTHER
    origin: RiskOrigin | None = None
    """The object written by the change that causes the risk; None if no single one does."""
    denied_pods: DeniedPods | None = None
    """The pods that admission refuses, although the simulation has created them; else None."""
    affected_objects: tuple[ObjectName, ...] = ()
    """The objects that a risk without a workload concerns, such as deleted claims."""

    change_part: Owner | str = ""
    """The part of the change in which the risk was found.

    It is the workload of a rollout, or `DRAIN`, or empty for neither.
    """
    namespace_deletion_clause: str = ""
    """A clause on the deletion of a namespace, if the risk is a part of that; else empty.

    The answer then begins with this clause.
    """
    refused_fields: tuple[tuple[ObjectName, str], ...] = ()
    """The objects that the API server refuses, each with its field, if that is the risk."""
    says_is_down: bool = False
    """Whether `clause` says that a stuck rollout leaves the workload with no Ready pod."""
    shared_cause: str = ""
    """A shorter `cause` that other workloads can share, without pod and node; may be empty."""
    subject: RiskSubject | None = None
    """What tells the risk from others with its code and workload.

    A risk needs one if it has no workload, or if its code is SIDE_EFFECT or UNDONE.
    """
    has_origin_text: bool = False
    """Whether the risk and its origin say the same, so that their texts change together."""

    @classmethod
    def of(cls, code: RiskCode, topic: RiskTopic, origin: RiskOrigin) -> Self:
        """Return a risk that concerns the origin's own object, and has the origin's text."""
        has_pods = origin.object.kind in (*WORKLOADS_BY_NAME, BARE_POD)
        is_workload_at_risk = code is RiskCode.STUCK or (
            has_pods and code is not RiskCode.BLOCKS_DRAIN
        )
        workload = origin.object if is_workload_at_risk else None
        return cls(
            code,
            workload,
            origin.headline,
            origin.label,
            is_certain=not topic.is_conditional,
            rows=origin.rows,
            topic=topic,
            origin=origin,
            subject=subject_of_origin(topic, origin),
            has_origin_text=True,
        )

    def with_topic_and_origin(
        self, topic: RiskTopic, origin: RiskOrigin, *, says_same: bool = False
    ) -> Self:
        """Return the risk with this topic and origin, and with its own text unchanged.

        `says_same` is True if the origin describes this very risk, and not only its cause.
        """
        return replace(self, topic=topic, origin=origin, has_origin_text=says_same)

    def with_origin(self, origin: RiskOrigin) -> Self:
        """Return the risk with another origin.

        If the risk has taken its text from the old origin, it takes that of the new one.
        """
        if not self.has_origin_text:
            return replace(self, origin=origin)
        return replace(
            self, clause=origin.headline, cause=origin.label, rows=origin.rows, origin=origin
        )

    @property
    def verdict(self) -> Verdict:
        """The verdict that this risk alone gives."""
        if self.is_mild:
            return Verdict.CAUTION
        if self.code is RiskCode.BROKEN_LINK and self.outcome_override is ChangeOutcome.STUCK:
            return Verdict.STUCK  # the link is that of a probe, so no new pod becomes Ready
        return _VERDICT_BY_CODE.get(
            self.code, Verdict.UNSAFE if self.is_severe else Verdict.CAUTION
        )

    @property
    def objects(self) -> tuple[ObjectName, ...]:
        """The objects that it concerns. `--accept CODE=KIND/NAMESPACE/NAME` must name them all."""
        if self.affected_objects:
            return self.affected_objects
        name = self.workload or (self.origin and self.origin.object)
        return (name,) if name else ()

    @property
    def message(self) -> str:
        """What happens, and why. If there are many risks, only the worst have a cause."""
        return f"{self.clause}: {self.cause}" if self.cause else self.clause

    @property
    def key(self) -> RiskKey:
        # A workload has at most one risk with each code, except for these two codes.
        if self.code in (RiskCode.SIDE_EFFECT, RiskCode.UNDONE) or not self.workload:
            return RiskKey(self.code, self.workload, self.subject)
        return RiskKey(self.code, self.workload)

    def predicts_same_as(self, other: Self) -> bool:
        """Return whether `other` is the same risk, just as certain and with the same Ready pods."""
        if self.key != other.key or self.is_certain != other.is_certain:
            return False
        if self.effect is None or other.effect is None:
            return self.effect is other.effect
        return (self.effect.lowest, self.effect.after) == (other.effect.lowest, other.effect.after)

    @property
    def sort_key(self) -> tuple[object, ...]:
        """The sort key that puts the worst risk first, whatever the workloads' priorities."""
        heaviest_first = tuple(-weight for weight in self.sort_weight)
        return (
            self.verdict.rank,
            list(RiskCode).index(self.code),
            not self.is_certain,
            -len(self.obstacles[1:]),  # only the first risk gets the rows on its later obstacles
            heaviest_first,
        )


class DoubtKey(NamedTuple):
    """The identity of a doubt, which does not depend on its words.

    A doubt is new with a fix if the change alone has no doubt with its key. The line is no part of
    it, because the same thing is unknown in whichever line it comes up.
    """

    code: DoubtCode
    topic: RiskTopic
    objects: tuple[ObjectName, ...]
    subject: DoubtSubject


class Doubt(Record):
    """Something that was not read or is not simulated, and that could hide a risk."""

    message: str
    subject: DoubtSubject
    """What tells the doubt from others with its code and objects."""
    is_about_outcome: bool = True
    """True if it is unknown whether the change completes; False if only its safety is unknown."""
    rows: tuple[Row, ...] = ()
    """Labelled lines with the facts behind the doubt."""
    script_line: int = 0
    """The line of the user's script that the doubt is about; 0 if there is no single one."""
    topic: RiskTopic = RiskTopic.OTHER
    origin: RiskOrigin | None = None
    """The object written by the change that the doubt is about; None if there is no single one."""
    code: DoubtCode = DoubtCode.NOT_SIMULATED
    objects: tuple[ObjectName, ...] = ()
    """The objects that it is about; none if it is about the whole change."""

    @classmethod
    def of(
        cls,
        origin: RiskOrigin,
        code: DoubtCode = DoubtCode.NOT_SIMULATED,
        *,
        is_about_outcome: bool = True,
        details: Hashable = None,
    ) -> Self:
        """Return a doubt that is about the origin's object, and has the origin's text.

        `details` are the values in which two doubts with the same `origin.about` can differ.
        """
        subject = Uncertainty.WRITTEN_OBJECT.of(origin.about, details)
        doubt = cls("", subject, is_about_outcome, code=code, objects=(origin.object,))
        return doubt.with_origin(origin)

    def with_origin(self, origin: RiskOrigin) -> Self:
        """Return the doubt with this origin, and with the origin's text and rows."""
        message = ": ".join(filter(None, (origin.headline, origin.label)))
        if self.code is DoubtCode.ROOM:
            message = f"{origin.headline}, and {origin.label}"
        elif self.code is DoubtCode.PLACEMENT:  # the label is no cause, but the earlier value
            message = f"{origin.headline}. {origin.label[:1].upper()}{origin.label[1:]}"
        return replace(self, message=message, rows=origin.rows, origin=origin)

    @property
    def is_about_places(self) -> bool:
        """Whether the doubt is only that the rest of the cluster may have no place for new pods."""
        return self.code in (DoubtCode.ROOM, DoubtCode.PLACEMENT)

    @property
    def key(self) -> DoubtKey:
        return DoubtKey(self.code, self.topic, self.objects, self.subject)


Issue = Risk | Doubt
Obstacle = tuple[RiskTopic, RiskOrigin]
"""A problem of an object that the change writes, before it is turned into a `Risk`."""


def worst_risks_first(risks: Iterable[Risk]) -> list[Risk]:
    """Sort risks by `sort_key`, and then those of one verdict by the priority of their workloads.

    A risk without a priority, such as the loss of the control plane, keeps its place. So do a
    refusal and a loss of data, which no priority makes milder.
    """
    ordered = sorted(risks, key=lambda risk: risk.sort_key)
    places_by_rank: dict[tuple[Verdict, bool], list[int]] = {}
    for place, risk in enumerate(ordered):
        if risk.priority is not None and risk.code not in (RiskCode.REFUSED, RiskCode.DATA_LOSS):
            # An answer must not say "may get stuck" of a change that certainly does.
            is_certainly_stuck = risk.verdict is Verdict.STUCK and risk.is_certain
            places_by_rank.setdefault((risk.verdict, is_certainly_stuck), []).append(place)
    for places in places_by_rank.values():
        peers = sorted((ordered[place] for place in places), key=lambda risk: -(risk.priority or 0))
        for place, risk in zip(places, peers, strict=True):
            ordered[place] = risk
    return ordered


def subject_of_origin(topic: RiskTopic, origin: RiskOrigin) -> RiskSubject:
    """Return the subject of a risk that is a problem of the origin's own object."""
    return RiskSubject.of(Aspect.WRITTEN_OBJECT, topic, origin.object, origin.about)


def is_about_request(issue: Issue) -> bool:
    """Return whether a write is refused, or loses a field on its way to the API server."""
    return issue.code is RiskCode.REFUSED or issue.topic is RiskTopic.DROPPED_FIELD


def attribute_to_object(issue: Issue, name: ObjectName, facts: RiskFacts | None = None) -> Issue:
    """Attribute a risk or a doubt to the object `name`, by giving it an origin with its own text.

    A doubt keeps an origin that it already has, and no longer counts against the change's outcome.
    `facts` are the data from which the fixes of a risk are made.
    """
    if isinstance(issue, Doubt):
        origin = RiskOrigin(name, issue.message, rows=issue.rows, about="safety")
        return replace(issue, is_about_outcome=False).with_origin(issue.origin or origin)
    origin = RiskOrigin(name, issue.clause, issue.cause, issue.rows, facts=facts)
    return issue.with_topic_and_origin(
        RiskTopic.OTHER, replace(origin, about=issue.code), says_same=True
    )


def split_by_obstacle(issues: Sequence[Issue]) -> list[Issue]:
    """Return the issues, followed by a risk for each later obstacle, which has its own line."""
    parts = [(isinstance(issue, Risk) and issue.by_obstacle) or (issue,) for issue in issues]
    return [*(each[0] for each in parts), *(later for each in parts for later in each[1:])]


def origin_of(issue: Issue) -> RiskOrigin:
    """Return the origin of a risk or a doubt that is known to have one."""
    assert issue.origin is not None
    return issue.origin


def with_origin_fields(issue: Issue, **changes: Any) -> Issue:
    """Return the risk or doubt with `changes` applied to the fields of its origin."""
    return issue.with_origin(replace(origin_of(issue), **changes))


def certainty_verb(*, is_certain: bool) -> str:
    """Return the verb for what happens in every order of events, or only in some."""
    return "would" if is_certain else "may"
