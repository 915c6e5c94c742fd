"""Causes that keep a PodGroup pending in a batch scheduler: queue limits and group sizes.

Volcano schedules the pods of a PodGroup, also called a gang, all together or not at all, and within
the limits of the group's queue. Each subclass of `Cause` is one reason why a group or its pod
waits. Its text for users comes from `fixed_sentence`, `sentence` or `clauses`.
"""

from kschedx.base.record import Record
from kschedx.base.words import format_count, inflect, join_names
from kschedx.model.api.quantity import format_amounts
from kschedx.replay.engine.causes.cause import Cause, CompoundCause, FilterResult


class QueueShortage(Record):
    """A shortage of one resource in a queue or in the cluster. Amounts of cpu are in millicores."""

    resource: str
    asked: int
    """The amount that the pending PodGroup or pod requests."""
    taken: int
    """The amount used by running pods and by admitted PodGroups that have not started yet."""
    limit: int

    def format_amounts(self) -> tuple[str, str, str]:
        """Return `asked`, `taken` and `limit` as text for users."""
        asked, taken, limit = format_amounts(self.resource, self.asked, self.taken, self.limit)
        return asked, taken, limit


def _describe_shortages(
    shortages: tuple[QueueShortage, ...], limit_prefix: str, requester: str
) -> tuple[str, str]:
    """Describe shortages, as in "queue q may use 40 cpu and 38 are taken" and "the gang asks 8".

    In this example, `limit_prefix` is "queue q may use" and `requester` is "the gang".
    """
    limits = []
    requests = []
    for shortage in shortages:
        asked, taken, limit = shortage.format_amounts()
        limits.append(f"{limit} {shortage.resource} and {taken} {_is_or_are(taken)} taken")
        requests.append(asked if len(shortages) == 1 else f"{asked} {shortage.resource}")
    return f"{limit_prefix} {', '.join(limits)}", f"{requester} asks {' and '.join(requests)}"


def _is_or_are(amount: str) -> str:
    return "is" if amount == "1" else "are"


class QueueMissing(Cause):
    """The PodGroup's queue does not exist, so the scheduler ignores the group."""

    code = "queue-missing"
    fixed_sentence = "queue {queue} does not exist, so the scheduler ignores the group"
    queue: str


class GroupMissing(Cause):
    """The pod has no PodGroup, or its PodGroup does not exist."""

    code = "group-missing"
    group: str
    """The PodGroup's "namespace/name"; empty if the pod names none."""

    def sentence(self) -> str:
        if not self.group:
            return "has no PodGroup yet, so the scheduler ignores it"
        return f"PodGroup {self.group} does not exist, so the scheduler ignores the pod"


class QueueNotOpen(Cause):
    """The queue is not open, so it admits no new PodGroups."""

    code = "queue-not-open"
    queue: str
    state: str
    """The queue's state as Volcano names it: Closed, Closing or Unknown."""

    def sentence(self) -> str:
        return f"queue {self.queue} is {self.state or 'not open'}"


class QueueFull(CompoundCause):
    """The PodGroup is not admitted, because its `minResources` would exceed its queue's limit."""

    code = "queue-full"
    queue: str
    shortages: tuple[QueueShortage, ...]

    def clauses(self) -> tuple[str, ...]:
        return _describe_shortages(self.shortages, f"queue {self.queue} may use", "the gang")


class ClusterOvercommitted(CompoundCause):
    """The cluster has too little capacity left to admit this PodGroup.

    The capacity is promised to PodGroups that were admitted earlier.
    """

    code = "cluster-overcommitted"
    shortages: tuple[QueueShortage, ...]
    """The resources that are too scarce in the cluster to admit the PodGroup.

    Each has a `limit`, computed as (cluster total * overcommit factor) - amount in use.
    """

    def clauses(self) -> tuple[str, ...]:
        first = self.shortages[0]
        asked, taken, limit = first.format_amounts()
        return (
            f"admitted groups ask for {taken} of the {limit} {first.resource} "
            "that the cluster can promise",
            f"the gang asks {asked}",
        )


class QueueShareExceeded(CompoundCause):
    """Scheduling the pod would make its queue use more than its fair share (`deserved`)."""

    code = "beyond-deserved"
    default_outcome = FilterResult.UNSCHEDULABLE
    queue: str
    shortages: tuple[QueueShortage, ...]
    at_most: bool = False
    """Whether the queue would exceed its hard maximum, rather than only its fair share."""

    def clauses(self) -> tuple[str, ...]:
        verb = "may use" if self.at_most else "deserves"
        return _describe_shortages(self.shortages, f"queue {self.queue} {verb}", "the pod")


class ClusterFull(CompoundCause):
    """The cluster has too few free resources for the pod.

    The pod's queue is not the limit, because it may use the whole cluster.
    """

    code = "cluster-full"
    default_outcome = FilterResult.UNSCHEDULABLE
    shortages: tuple[QueueShortage, ...]
    """The resources that are too scarce in the cluster for the pod.

    The `limit` of each is the total amount on all nodes.
    """

    def clauses(self) -> tuple[str, ...]:
        return _describe_shortages(self.shortages, "the cluster has", "the pod")


class QueueOverused(Cause):
    """The queue already uses its full share of every resource, so its PodGroups are skipped."""

    code = "queue-overused"
    default_outcome = FilterResult.UNSCHEDULABLE
    fixed_sentence = "queue {queue} already has its share of every resource"
    queue: str


class TooFewPods(Cause):
    """The PodGroup has fewer pods than it needs to start."""

    code = "too-few-pods"
    pods: int
    needed: int
    role: str = ""
    """Name of the Volcano task that has too few pods; empty if the whole PodGroup has too few."""

    def sentence(self) -> str:
        exist = inflect(self.pods, "exists", "exist")
        if self.role:
            return (
                f"task {self.role} needs {format_count(self.needed, 'pod')}, "
                f"but {self.pods} {exist}"
            )
        return f"{format_count(self.needed, 'pod')} must start together, but {self.pods} {exist}"


class GroupNotAdmitted(Cause):
    """The PodGroup is not admitted to its queue yet, so the scheduler skips its pods."""

    code = "group-not-admitted"
    fixed_sentence = "PodGroup {group} is not admitted to its queue yet"
    group: str


class GroupIncomplete(Cause):
    """The pod fits a node, but too few pods of its PodGroup fit for the group to start."""

    code = "group-incomplete"
    default_outcome = FilterResult.UNSCHEDULABLE
    group: str
    placed: int
    """The number of pods in the PodGroup that are running or have been assigned a node."""
    needed: int

    def sentence(self) -> str:
        have = inflect(self.placed, "has", "have")
        return f"{self.placed} of the {self.needed} pods that must start together {have} a place"


class OtherMemberFailed(Cause):
    """The scheduler did not try the pod, because another pod of its PodGroup failed first."""

    code = "other-member-failed"
    default_outcome = FilterResult.UNSCHEDULABLE
    members: tuple[str, ...]
    """The group's pods ("namespace/name") that fit no node."""

    def sentence(self) -> str:
        return f"not tried, because {join_names(self.members)} fits nowhere"


class RoomNotFreeYet(Cause):
    """The pod waits for terminating pods to release their resources on a node."""

    code = "room-not-free-yet"
    default_outcome = FilterResult.UNSCHEDULABLE
    fixed_sentence = "waits for pods that leave node {node}"
    node: str
