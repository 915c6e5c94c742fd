"""Whether an autoscaler would add a node for a pod. `diagnosis.explain.autoscaling` words it."""

from __future__ import annotations

import enum
from collections.abc import Callable
from typing import Final

from kschedx.base.record import Record
from kschedx.model.api.cluster_autoscaler import NodeGroupStatus
from kschedx.model.api.pod import Pod
from kschedx.model.ecosystem.event_phrases import Meaning, phrases_in
from kschedx.replay.autoscalers.reasons import Reason, Why

OTHERS: Final = "(others)"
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
    decided: bool = True
    """Whether the snapshot has enough information about the group to decide."""
    remedy: Reason | None = None
    """What would help, if no edit can make that change."""
    closeness: int = 0
    """A score for how close this group is to adding a node for the pod; higher is closer."""
    obstacle: Obstacle | None = None
    """The limit or failure that stops this group from adding a suitable node; None if none does."""
    is_own: bool = True
    """False if the pod is meant for other groups, so that no short answer speaks of this one."""


class OwnPool(Record):
    """A NodePool that a pod is meant for, or that comes closest to that."""

    name: str
    is_selected: bool
    """Whether its labels suit the pod, apart from zones, sizes and capacity types."""
    untolerated: tuple[str, ...]
    """The keys of its taints that the pod does not tolerate."""

    @property
    def suits(self) -> bool:
        return self.is_selected and not self.untolerated


class ExpectedNode(Record):
    """The node that the autoscaler would add, or is adding."""

    pools: tuple[str, ...]
    """Its NodePool, or the pools of the node groups that it may come in."""
    instance_types: tuple[str, ...] = ()
    """The possible instance types, cheapest first; empty if the node group determines the type."""
    price: float = 0.0
    """The hourly on-demand price of the cheapest instance type in US dollars; 0 if unknown."""
    pods: tuple[str, ...] = ()
    """Other pending pods that would run on the same new node."""
    starting: int = 0
    """The number of such nodes that are already starting."""
    source: str = ""
    """With Karpenter, the name of the starting NodeClaim or node, or else of the NodePool."""
    has_registered: bool = False
    """Whether `source` is a node."""
    delay_seconds: int = 0
    """The age that the pod must have, by its annotation, before the node is ordered."""


class ScaleUp(Record):
    """The expected reaction of the cluster's autoscaler to a pod that fits no node."""

    autoscaler: str
    """The autoscaler's name: "Karpenter" or "Cluster Autoscaler"."""
    reported: bool = True
    """Whether the snapshot shows which node groups the autoscaler may scale up."""
    node: ExpectedNode | None = None
    """The node that the autoscaler would add; None if it adds none, or if that is unknown."""
    trouble: Reason | None = None
    """The reason why the new node may never run the pod; usually None."""
    retries: bool = False
    """Whether the autoscaler has failed to add a node and will try again."""
    answers: tuple[GroupAnswer, ...] = ()
    """The result for each NodePool or node group, in the order tried; empty if a node is added."""
    reason: Reason | None = None
    """The reason why the autoscaler considers no group at all for the pod; usually None."""
    notes: tuple[Reason, ...] = ()
    """Notes on the data behind this prediction, and on autoscaler messages that may mislead."""
    other_obstacles: frozenset[Obstacle] = frozenset()
    """What holds back the node groups that would not take the pod anyway."""
    suitable_groups: tuple[NodeGroupStatus, ...] = ()
    """The node groups whose nodes suit the pod, unless other pods or its zone are in the way."""
    own_pools: tuple[OwnPool, ...] = ()
    has_other_pools: bool = False
    """Whether there are NodePools beside `own_pools`."""
    other: ScaleUp | None = None
    """The answer of the cluster's second autoscaler, if neither adds a node."""

    @property
    def adds(self) -> bool | None:
        """Whether the autoscaler would add a node that runs the pod; None if that is uncertain."""
        if self.node is not None:
            return True if self.reported and not self.trouble else None
        undecided = any(not answer.decided for answer in self.answers)
        return None if undecided and not self.reason else False

    @property
    def undecided(self) -> bool:
        """Whether too little is known to say if the autoscaler adds a node for the pod."""
        return self.adds is None and not self.trouble

    @property
    def obstacle(self) -> Obstacle | None:
        """The limit or failure that stops the autoscaler from adding a node; None if none does."""
        if self.node is not None:
            failure = self.trouble if self.retries else None
            return obstacle_in(str(failure.values.get("error", ""))) if failure else None
        nearest = self.nearest
        return nearest.obstacle if nearest is not None and not self.reason else None

    @property
    def nearest(self) -> GroupAnswer | None:
        """The node group that is most likely to add a node; None if there are no groups."""
        return max(
            self.answers,
            key=lambda each: (not each.decided, each.is_own, bool(each.obstacle), each.closeness),
            default=None,
        )


ReplayAutoscaler = Callable[[Pod], ScaleUp]
"""A function that predicts whether the cluster's autoscaler adds a node for a pod."""
