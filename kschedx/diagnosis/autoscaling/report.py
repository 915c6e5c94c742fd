"""The report on whether an autoscaler adds a node for a Pending pod, and if not, why.

`ScaleUpReport` wraps the *forecast*, which kschedx's model of Karpenter or Cluster Autoscaler has
computed, and puts it into words. If the real autoscaler has sent an event that says otherwise, the
event wins. An *obstacle* is a limit or a failure that stops a suitable group.
"""

from collections.abc import Mapping

from kschedx.base.record import Record, field
from kschedx.base.words import format_count, join_names
from kschedx.diagnosis.autoscaling.reasons import describe_reason
from kschedx.model.cluster.clock import format_age
from kschedx.model.cluster.status.events import ReportedMessage
from kschedx.model.cluster.wording.statements import Origin
from kschedx.model.ecosystem.node_groups import KARPENTER
from kschedx.replay.autoscalers.reasons import Reason, Why
from kschedx.replay.autoscalers.scale_up import (
    OTHER_GROUPS,
    ExpectedNode,
    GroupAnswer,
    Obstacle,
    ScaleUp,
)


class ScaleUpEvent(Record):
    """The newest event of an autoscaler on the pod."""

    reason: str
    """The event's reason, such as "NotTriggerScaleUp"."""
    message: str
    """What the event says that the autoscaler did, such as "has failed to add a node"."""
    adds: bool
    """Whether the event says that a node is on its way."""
    short_message: str = ""
    """A shorter `message` that does not quote the event; empty if `message` is to be used."""
    event_to_quote: ReportedMessage | None = None
    """The part of the event that is about the pod's pools, if its words are worth quoting."""
    obstacle: Obstacle | None = None
    """The limit or failure that the event reports; None if it reports neither."""
    unmet_requirements_text: str = ""
    """The pod's requirements that no node group meets, such as "volume and node selector"."""
    taint_text: str = ""
    """Words such as "the taint gpu=true" or "a taint", if taints are the only reason to decline."""
    taint_key: str = ""
    """The key of the first taint that the event names; empty if it names none."""
    reports_selector_mismatch: bool = False
    """Whether the event says that a node group does not match the pod's node selector."""
    is_cluster_limit: bool = False
    """Whether the obstacle is a limit for the whole cluster, not the maximum of one node group."""
    unsuitable_groups: int = 0
    """A lower bound on the number of node groups that the event calls unsuitable for the pod."""
    may_be_limit: bool = False
    """Whether the event reports a group at its maximum, which may or may not be the pod's group."""
    is_repeated: bool = False
    """Whether the autoscaler has announced a node again and again, and the pod has got none."""


class NewNode(Record):
    """The node that the autoscaler would add."""

    group: str
    instance_types: tuple[str, ...]
    """The possible instance types, cheapest first; empty if the node group determines the type."""
    price: float
    """The hourly on-demand price of the cheapest instance type in US dollars; 0 if unknown."""
    pods: tuple[str, ...]
    """Other pending pods that would run on the same new node."""
    starting: str
    """The name of the NodeClaim or node if it is already starting; otherwise empty."""


class GroupReport(Record):
    """The autoscaler's result for the pod in one NodePool or node group."""

    name: str
    reason: str
    """The reason why this group adds no node for the pod; empty if it adds one."""
    decided: bool
    """Whether the snapshot has enough information about the group to decide."""
    remedy: str
    """A change, verified by simulation, that makes the group add a node; empty if none is known."""


class ScaleUpReport(Record):
    """The expected reaction of the cluster's autoscaler to a pod that fits no node."""

    forecast: ScaleUp
    """What kschedx's model of the autoscaler would do for the pod."""
    event: ScaleUpEvent | None = None
    """The autoscaler's event on the pod, if it corrects or adds to the prediction; else None."""
    is_overdue: bool = False
    """Whether the autoscaler should have begun to add `node` long ago."""
    remarks: tuple[str, ...] = ()
    """The notes that come from events and from the search for fixes."""
    remedies: Mapping[str, str] = field(default_factory=dict)
    """For each group's name, the change that would make that group add a node."""
    failure_event: ReportedMessage | None = None
    """The event that says why the autoscaler has failed or declined; None if none says more."""
    covered_events: tuple[Origin | None, ...] = ()
    """The events that the report already covers, so that the answer does not quote them again."""

    @property
    def autoscaler(self) -> str:
        """The autoscaler's name: "Karpenter" or "Cluster Autoscaler"."""
        return self.forecast.autoscaler

    @property
    def group_noun(self) -> str:
        """The autoscaler's term for a group of nodes."""
        return "NodePool" if self.autoscaler == KARPENTER else "node group"

    @property
    def reported(self) -> bool:
        """Whether the snapshot shows which node groups the autoscaler may scale up."""
        return self.forecast.knows_groups

    @property
    def node(self) -> NewNode | None:
        """The node that the autoscaler would add; None if it adds none, or if that is unknown."""
        if (node := self.forecast.expected_node) is None:
            return None
        group = f"{self.group_noun} {join_names(node.pools, 'or')}"
        return NewNode(
            group, node.instance_types, node.price, node.other_pod_keys, _name_starting_node(node)
        )

    @property
    def trouble(self) -> str:
        """The reason why the new node may never run the pod; usually empty."""
        return describe_reason(self.forecast.new_node_problem)

    @property
    def answers(self) -> tuple[GroupReport, ...]:
        """The result for each NodePool or node group, the pod's own first; empty with a node."""
        in_order = sorted(self.forecast.group_answers, key=lambda answer: not answer.is_target_pool)
        return tuple(map(self._group_report, in_order))

    def _group_report(self, answer: GroupAnswer) -> GroupReport:
        remedy = self.remedies.get(answer.name) or describe_reason(answer.remedy)
        return GroupReport(answer.name, describe_reason(answer.reason), answer.is_decided, remedy)

    @property
    def reason(self) -> str:
        """The reason why the autoscaler considers no group at all for the pod; usually empty."""
        return describe_reason(self.forecast.pod_ignored_reason)

    @property
    def notes(self) -> tuple[str, ...]:
        """Notes on the data behind this prediction, and on autoscaler messages that may mislead."""
        other = (
            ScaleUpReport(self.forecast.other_autoscaler_answer).headline
            if self.forecast.other_autoscaler_answer
            else ""
        )
        return tuple(
            filter(None, (*map(describe_reason, self.forecast.notes), other, *self.remarks))
        )

    @property
    def adds(self) -> bool | None:
        """Whether the autoscaler would add a node that runs the pod; None if that is uncertain."""
        return self.forecast.adds_node if self.event is None else self.event.adds

    @property
    def will_retry(self) -> bool:
        """Whether the autoscaler has failed to add a node, and will try again."""
        return self.forecast.will_retry

    @property
    def is_undecided(self) -> bool:
        """Whether too little is known to say if the autoscaler adds a node."""
        return self.event is None and self.forecast.is_undecided

    @property
    def obstacle(self) -> Obstacle | None:
        """The limit or failure that stops the autoscaler from adding a node; None if none does."""
        return self.forecast.obstacle if self.event is None else self.event.obstacle

    @property
    def nearest(self) -> GroupReport | None:
        """The result for the group that comes closest to adding a node; None if there is none."""
        nearest = self.forecast.likeliest_group
        return self._group_report(nearest) if nearest else None

    @property
    def unsuitable_pool(self) -> GroupAnswer | None:
        """The pod's NodePool, if it adds no node because its nodes do not suit the pod.

        It is None unless the pod is meant for that NodePool and tolerates its taints.
        """
        forecast = self.forecast
        nearest = self.forecast.likeliest_group
        # With an obstacle, or a `reason` to ignore the pod altogether, the cause is another one.
        if (
            nearest is None
            or self.adds is not False
            or self.obstacle
            or forecast.pod_ignored_reason
        ):
            return None
        is_own_and_tolerated = any(
            pool.name == nearest.name and not pool.untolerated_taint_keys
            for pool in forecast.target_pools
        )
        return nearest if is_own_and_tolerated else None

    @property
    def has_node_registered(self) -> bool:
        """Whether the new node has registered already, and only has to finish starting."""
        return (
            self.forecast.expected_node is not None and self.forecast.expected_node.has_registered
        )

    @property
    def verb(self) -> str:
        """What the autoscaler does about the new node: "is adding" or "would add"."""
        return "would add" if self.node and not self.node.starting else "is adding"

    @property
    def new_node_text(self) -> str:
        """The new node as text, such as "NodePool default, m5.xlarge or 11 other types"."""
        node = self.forecast.expected_node
        described = self.node
        if node is None or described is None:
            return ""
        text = described.group
        if described.starting:
            text = f"{described.starting} of {text}"
        if node.instance_types:
            first, *others = node.instance_types
            text += f", {first}"
            if others:
                text += f" or {format_count(len(others), 'other type')}"
        if node.delay_seconds:
            age = format_age(node.delay_seconds)
            text += f", once the pod is {age} old, as its annotation asks"
        if node.price:
            text += f", from ${node.price:.3g} an hour"
        if node.other_pod_keys:
            text += f", together with {format_count(len(node.other_pod_keys), 'other pod')}"
        return text

    @property
    def message(self) -> str:
        """One sentence that says whether the autoscaler would add a node."""
        # `adds` is None if the outcome is uncertain, as when the new node may never join.
        if self.node is not None and self.adds:
            return f"{self.autoscaler} {self.verb} a node: {self.new_node_text}"
        # Add the node unless the headline has it, as it does without an event or known groups.
        if self.node is not None and (self.reported or self.event is not None):
            return f"{self.headline}; the expected node: {self.new_node_text}"
        if self.node is not None or self.event is not None:
            return self.headline
        if self.reason:
            return f"{self.autoscaler} would add no node: {self.reason}"
        if self.adds is None:
            return f"{self.autoscaler} may or may not add a node"
        if not self.forecast.group_answers:
            return f"{self.autoscaler} would add no node: there is no {self.group_noun}"
        return f"{self.autoscaler} would add no node"

    @property
    def headline(self) -> str:
        """The autoscaler's reaction with its main reason; empty for a DaemonSet or static pod."""
        if self.event is not None:
            return f"{self.autoscaler} {self.event.message}"
        if self.node is not None:
            if not self.reported:
                return (
                    f"{self.autoscaler} may or may not add a node: one of {self.new_node_text} "
                    "would take the pod, but the autoscaler's status was not read"
                )
            but = f", but {self.trouble}" if self.trouble else ""
            return f"{self.autoscaler} {self.verb} a node{but}"
        if self.forecast.pod_ignored_reason == Reason(Why.DAEMON_POD):
            return ""  # nobody expects a new node for a DaemonSet's pod or a static pod
        nearest = self.nearest
        if self.reason or nearest is None:
            return (
                f"{self.autoscaler} adds no node: {self.reason or f'there is no {self.group_noun}'}"
            )
        group = f"to {self.group_noun} {nearest.name}"
        if not nearest.decided:
            # OTHER_GROUPS stands for the node groups that the snapshot does not show.
            where = "" if nearest.name == OTHER_GROUPS else f" {group}"
            return f"{self.autoscaler} may or may not add a node{where}: {nearest.reason}"
        return f"{self.autoscaler} adds no node {group}: {nearest.reason}"


def _name_starting_node(node: ExpectedNode) -> str:
    """Return words such as "NodeClaim default-x2k" or "3 new nodes"; empty if none is starting."""
    if not node.starting_count:
        return ""
    if not node.source_name:
        return format_count(node.starting_count, "new node")
    return f"{'node' if node.has_registered else 'NodeClaim'} {node.source_name}"
