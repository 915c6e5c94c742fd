"""The answer to "will the autoscaler add a node for this Pending pod?", as data without wording.

The models of Karpenter and Cluster Autoscaler both return a `ScaleUp`. It has either the expected
node, or the reason why each group adds none. "Group" stands for a NodePool of Karpenter as well as
for a node group of Cluster Autoscaler. `diagnosis.explain.autoscaling` puts the answer into words.
"""

from __future__ import annotations

import enum
from collections.abc import Callable
from typing import Final

from kschedx.base.record import Record
from kschedx.model.api.cluster_autoscaler import NodeGroupStatus
from kschedx.model.api.pod import Pod
from kschedx.model.ecosystem.event_phrases import Meaning, phrases_in
from kschedx.replay.autoscalers.reasons import Reason, Why

OTHER_GROUPS: Final = "(others)"
"""The placeholder name for node groups that the snapshot does not show."""
IGNORES_DAEMON_PODS: Final = Reason(Why.DAEMON_POD)


class Obstacle(enum.StrEnum):
    """The kind of limit or failure that stops an autoscaler from adding a suitable node."""

    LIMIT = "limit"
    QUOTA = "quota"
    NO_MACHINE = "no-machine"
    NOT_READY = "not-ready"
    FAULT = "fault"


def obstacle_in(failure: str) -> Obstacle:
    """Classify an error on creating a machine: quota, no machine available, or other fault."""
    meanings = {phrase.meaning for phrase in phrases_in(failure)}
    if Meaning.QUOTA in meanings:
        return Obstacle.QUOTA
    return Obstacle.NO_MACHINE if Meaning.OUT_OF_STOCK in meanings else Obstacle.FAULT


class GroupAnswer(Record):
    """The autoscaler's result for the pod in one NodePool or node group."""

    name: str
    reason: Reason | None
    """The reason why this group adds no node for the pod; None if it adds one."""
    is_decided: bool = True
    """Whether the snapshot has enough information about the group to decide."""
    remedy: Reason | None = None
    """What would help, if it is not a change that kschedx can simulate; usually None."""
    closeness_score: int = 0
    """A score for how close this group is to adding a node for the pod; higher is closer."""
    obstacle: Obstacle | None = None
    """The limit or failure that stops this group from adding a suitable node; None if none does."""
    is_target_pool: bool = True
    """Whether the pod is meant for this group. If not, a short answer does not mention it."""


class OwnPool(Record):
    """A NodePool that a pod is meant for, by its labels and taints, or that comes closest."""

    name: str
    is_selected: bool
    """Whether the pod selects the pool's labels, apart from zones, sizes and capacity types."""
    untolerated_taint_keys: tuple[str, ...]
    """The keys of the pool's taints that the pod does not tolerate."""

    @property
    def suits_pod(self) -> bool:
        return self.is_selected and not self.untolerated_taint_keys


class ExpectedNode(Record):
    """The node that the autoscaler would add, or is adding."""

    pools: tuple[str, ...]
    """The name of the node's NodePool, or of each pool that the node may be added to."""
    instance_types: tuple[str, ...] = ()
    """The possible instance types, cheapest first; empty if the node group determines the type."""
    price: float = 0.0
    """The hourly on-demand price of the cheapest instance type in US dollars; 0 if unknown."""
    other_pod_keys: tuple[str, ...] = ()
    """Other pending pods that would run on the same new node."""
    starting_count: int = 0
    """The number of such nodes that are already starting."""
    source_name: str = ""
    """With Karpenter, the name of the starting NodeClaim or node, or else of the NodePool."""
    has_registered: bool = False
    """Whether `source_name` names a node that has registered, and not a NodeClaim or NodePool."""
    delay_seconds: int = 0
    """How old the pod must be before the node is ordered, as an annotation of the pod demands."""


class ScaleUp(Record):
    """The expected reaction of the cluster's autoscaler to a pod that fits no node."""

    autoscaler: str
    """The autoscaler's name: "Karpenter" or "Cluster Autoscaler"."""
    knows_groups: bool = True
    """Whether the snapshot shows which node groups the autoscaler may scale up."""
    expected_node: ExpectedNode | None = None
    """The node that the autoscaler would add; None if it adds none, or if that is unknown."""
    new_node_problem: Reason | None = None
    """The reason why the new node may never run the pod; usually None."""
    will_retry: bool = False
    """Whether the autoscaler has failed to add a node and will try again."""
    group_answers: tuple[GroupAnswer, ...] = ()
    """The result for each NodePool or node group, in the order tried; empty if a node is added."""
    pod_ignored_reason: Reason | None = None
    """The reason why the autoscaler considers no group at all for the pod; usually None."""
    notes: tuple[Reason, ...] = ()
    """Notes on the data behind this prediction, and on autoscaler messages that may mislead."""
    unsuitable_group_obstacles: frozenset[Obstacle] = frozenset()
    """The limits and failures of the groups that would not take the pod anyway."""
    suitable_groups: tuple[NodeGroupStatus, ...] = ()
    """The node groups whose nodes suit the pod, if rules that depend on other nodes are ignored."""
    target_pools: tuple[OwnPool, ...] = ()
    """With Karpenter, the NodePools that the pod is meant for."""
    has_other_pools: bool = False
    """Whether there are NodePools beside `target_pools`."""
    other_autoscaler_answer: ScaleUp | None = None
    """The answer of the cluster's second autoscaler, if neither adds a node."""

    @property
    def adds_node(self) -> bool | None:
        """Whether the autoscaler would add a node that runs the pod; None if that is uncertain."""
        if self.expected_node is not None:
            return True if self.knows_groups and not self.new_node_problem else None
        # A `pod_ignored_reason` is a certain no, whatever the groups say.
        undecided = any(not answer.is_decided for answer in self.group_answers)
        return None if undecided and not self.pod_ignored_reason else False

    @property
    def is_undecided(self) -> bool:
        """Whether too little is known to say if the autoscaler adds a node for the pod."""
        return self.adds_node is None and not self.new_node_problem

    @property
    def obstacle(self) -> Obstacle | None:
        """The limit or failure that stops the autoscaler from adding a node; None if none does."""
        if self.expected_node is not None:
            # With `will_retry`, the trouble is a failed launch, and not that the node is
            # unsuitable.
            failure = self.new_node_problem if self.will_retry else None
            return obstacle_in(str(failure.values.get("error", ""))) if failure else None
        nearest = self.likeliest_group
        return nearest.obstacle if nearest is not None and not self.pod_ignored_reason else None

    @property
    def likeliest_group(self) -> GroupAnswer | None:
        """The answer of the group that is most likely to add a node; None if there is no group."""

        def likelihood(answer: GroupAnswer) -> tuple[bool, bool, bool, int]:
            # An undecided group may add a node. One with an obstacle would, if that were gone.
            return (
                not answer.is_decided,
                answer.is_target_pool,
                bool(answer.obstacle),
                answer.closeness_score,
            )

        return max(self.group_answers, key=likelihood, default=None)


ReplayAutoscaler = Callable[[Pod], ScaleUp]
"""A function that predicts whether the cluster's autoscaler adds a node for a pod."""
