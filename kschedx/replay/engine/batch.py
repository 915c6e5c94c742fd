"""The result of one session (scheduling cycle) of a batch scheduler such as Volcano.

A batch scheduler does not place pods one by one. It starts the pods of a PodGroup together or not
at all, and shares the cluster among queues. So the answer to "why is this job Pending?" needs the
state of all queues and PodGroups, which `Batch` holds. A `Cause` is one reason why a pod or a group
cannot start, with its numbers.
"""

from collections.abc import Mapping

from kschedx.base.record import Record, field
from kschedx.model.cluster.scheduling.accounting import Amounts
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.traces import NodeTrace


class QueueState(Record):
    """The state of a batch scheduler's queue at the start of the session."""

    name: str
    weight: int = 1
    priority: int = 0
    state: str = "Open"
    """The queue's state as Volcano names it: Open, Closed, Closing or Unknown."""
    reclaimable: bool = True
    """Whether other queues may reclaim the resources that this queue uses beyond its share."""
    parent: str = ""
    capability: Amounts | None = None
    """The resource limit in the queue's spec.capability; None if it sets none."""
    guarantee: Amounts = field(default_factory=dict)
    hard_limit: Amounts = field(default_factory=dict)
    """The maximum resources that the queue can ever use.

    This is the cluster's total minus what is guaranteed to other queues. If the queue's
    `capability` is lower, that is used instead.
    """
    deserved: Amounts | None = None
    """The queue's fair share of the cluster's resources; None if no plugin computes shares."""
    limit: Amounts = field(default_factory=dict)
    """The maximum resources that the queue's pods may use in this scheduling session.

    This is the queue's fair share (`deserved`). It is higher if the plugins let the queue borrow
    from other queues.
    """
    allocated: Amounts = field(default_factory=dict)
    """Resources requested by the queue's pods that have a node and are not terminating."""
    request: Amounts = field(default_factory=dict)
    """Resources requested by the queue's scheduled and pending pods."""
    inqueue: Amounts = field(default_factory=dict)
    """Resources requested by PodGroups that were admitted but have not started yet."""
    share: float = 0.0
    """The fraction of its fair share that the queue uses: `allocated` divided by `deserved`.

    The fraction is computed for each resource, and this is the highest one.
    """
    group_count_by_phase: Mapping[str, int] = field(default_factory=dict)
    """The number of PodGroups in each phase (Pending, Inqueue, Running, ...) after the session."""


class GroupMember(Record):
    """The state of one pod of a PodGroup after the session."""

    pod: str
    """The pod's "namespace/name"."""
    status: str
    """The pod's task status in Volcano, such as Pending, Allocated, Pipelined or Running."""
    node: str = ""
    """The node on which the pod runs or would be placed; empty if there is none."""
    tied_nodes: tuple[str, ...] = ()
    """Nodes that score as high as the node chosen for the pod.

    The real scheduler picks one of the tied nodes at random.
    """
    causes: tuple[Cause, ...] = ()
    """Causes that keep the pod from starting and are not specific to one node."""
    traces: Mapping[str, NodeTrace] = field(default_factory=dict)
    """The reasons why each node rejects the pod, by node name.

    Set only if the scheduler found no node for the pod.
    """

    @property
    def has_node(self) -> bool:
        """Whether the pod runs on a node, or the scheduler has found a node for it.

        The pod may still have to wait for other pods on that node to terminate.
        """
        return bool(self.node)


class Group(Record):
    """The state of a PodGroup after the session."""

    key: str
    """The PodGroup's "namespace/name"."""
    queue: str
    priority: int
    min_member: int
    """The number of pods that must start together."""
    min_resources: Amounts | None
    phase_before: str
    phase: str
    members: tuple[GroupMember, ...] = ()
    """The group's pods, in the snapshot's order."""
    not_admitted_causes: tuple[Cause, ...] = ()
    """Causes that kept the group from being admitted to its queue in this session."""
    waiting_causes: tuple[Cause, ...] = ()
    """Causes that keep the whole group from starting. Causes for a single pod are in `members`."""
    message: str = ""
    """The scheduler's message about the group; empty if there is none."""

    @property
    def placed_count(self) -> int:
        """The number of pods in the PodGroup that are running or have been assigned a node."""
        return sum(member.has_node for member in self.members)


class BatchEviction(Record):
    """A pod that the batch scheduler evicts in this session."""

    pod: str
    reason: str
    """The Volcano action that evicts the pod.

    It is "preempt" (to make room within a queue), "reclaim" (to make room for another queue) or
    "shuffle" (to rebalance the nodes).
    """
    for_pod: str = ""
    """The pending pod that this eviction makes room for, if any."""


class BatchVictim(Record):
    """A running pod whose eviction would free resources for a pending PodGroup."""

    pod: str
    node: str
    group: str
    """The pod's PodGroup; empty if it has none. `queue` and `by` are then empty too."""
    queue: str
    by: str
    """The Volcano action that could evict the running pod.

    It is "preempt" if the pod is in the same queue as the pending PodGroup, and "reclaim" if it is
    in another queue.
    """
    protected_by: tuple[Cause, ...] = ()
    """Causes that protect the pod from eviction, in the order of the checks; empty if none does."""


class DecidingTier(Record):
    """The tier of plugins that offers the victims on a node."""

    plugins: tuple[str, ...]
    overruled: tuple[str, ...]
    """The plugins of the earlier tiers, which agree on no victim."""
    not_asked: tuple[str, ...]
    """The plugins of the later tiers."""
    for_further_pods: tuple[str, ...] = ()
    """The plugins of the other tiers that offer the victims for further pods of the gang."""


class VictimSearch(Record):
    """Whom a batch scheduler may evict for one PodGroup, if no other group competes with it."""

    obstacle: Cause | None = None
    """What keeps evictions from helping the group, whoever the victims are; usually None."""
    victims: tuple[BatchVictim, ...] = ()
    """The pods that could go for the group, and those in the way of its first pod without room."""
    is_enough: bool = False
    """Whether the pods that may be evicted make room for the whole group."""
    chosen_by_chance: tuple[str, ...] = ()
    """The pods among which chance picks the victims, as "namespace/name"; empty if none."""
    deciding_tier: DecidingTier | None = None
    """The plugins that offer the first victims; None if no pod may be evicted."""


class Batch(Record):
    """The result of one session of a batch scheduler, for all queues and PodGroups."""

    queues: Mapping[str, QueueState] = field(default_factory=dict)
    groups: Mapping[str, Group] = field(default_factory=dict)
    """The PodGroups, by "namespace/name"."""
    binds: Mapping[str, str] = field(default_factory=dict)
    """The node to which each pod is bound in this session, by pod key."""
    evictions: tuple[BatchEviction, ...] = ()
    actions: tuple[str, ...] = ()
    """The actions of the session, in order, such as "enqueue" and "allocate"."""
    depends_on_chance: bool = False
    """Whether the real scheduler may decide differently, because some choices are random."""
    not_modelled: tuple[str, ...] = ()
    """Features that the configuration or the PodGroups use but that kschedx does not model."""
    unmodelled_blocking_features: tuple[str, ...] = ()
    """Scheduler features that kschedx does not model and that may block a PodGroup.

    Because of them, a group that starts in the simulation may not start in the real cluster.
    """
    unmodelled_admitting_features: tuple[str, ...] = ()
    """Those of the `unmodelled_blocking_features` that decide whether a PodGroup is enqueued."""
    unmodelled_evicting_features: tuple[str, ...] = ()
    """Features that kschedx does not model, and that may evict pods for a pending PodGroup."""
    default_config_reason: str = ""
    """The reason why kschedx had to assume the scheduler's default configuration.

    Empty if the cluster's actual configuration is known.
    """
