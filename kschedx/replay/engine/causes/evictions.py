"""Causes that stop a batch scheduler from evicting a running pod for a pending PodGroup.

They answer the question "why does Volcano not preempt that pod for my job?". Each class is one
reason. Its `code` identifies the reason in JSON output, and its `fixed_sentence` is the text for
users, in which a placeholder such as {queue} stands for the field of that name.
"""

from kschedx.base.words import format_count
from kschedx.replay.engine.causes.cause import Cause


class ActionNotConfigured(Cause):
    """The running pod cannot be evicted, because the Volcano action for that is not enabled."""

    code = "action-not-configured"
    fixed_sentence = "action {action} is not in Volcano's configuration"
    action: str
    """The name of the action, such as "preempt" or "reclaim"."""


class NotPreemptable(Cause):
    """The running pod opts out of eviction by setting volcano.sh/preemptable to false."""

    code = "not-preemptable"
    fixed_sentence = "volcano.sh/preemptable is false"


class QueueNotReclaimable(Cause):
    """The running pod's queue sets `reclaimable: false`, so other queues cannot evict its pods."""

    code = "queue-not-reclaimable"
    fixed_sentence = "queue {queue} has reclaimable: false"
    queue: str


class QueueWithinShare(Cause):
    """The running pod's queue does not use more than its deserved share."""

    code = "queue-within-share"
    fixed_sentence = "queue {queue} has no more than it deserves"
    queue: str
    field: str = "weight"
    """The queue's field that decides its share: "weight" or "deserved"."""


class SystemPod(Cause):
    """The running pod is a system pod, which Volcano's conformance plugin protects from eviction.

    System pods are those in kube-system and those with a system PriorityClass.
    """

    code = "system-pod"
    fixed_sentence = "pods of the system are never evicted"


class PriorityNotLower(Cause):
    """The running pod's PodGroup does not have a lower priority than the pending PodGroup."""

    code = "priority-not-lower"
    fixed_sentence = "priority {priority} is not below {waiting}"
    priority: int
    """The priority of the running pod's PodGroup."""
    waiting: int
    """The priority of the pending PodGroup."""


class GroupAtMinimum(Cause):
    """Evicting the pod would take its PodGroup below minMember."""

    code = "group-at-minimum"
    group: str
    min_member: int

    def sentence(self) -> str:
        return f"PodGroup {self.group} needs {format_count(self.min_member, 'pod')} and has no more"

    def pod_independent_sentence(self) -> str:
        return "their PodGroups have no more pods than they need"


class NoRoomForQueue(Cause):
    """The pending PodGroup may not take resources from other queues.

    Its own queue would then exceed its fair share.
    """

    code = "no-room-for-queue"
    fixed_sentence = "queue {queue} may not take room from others: it would exceed its share"
    queue: str
    field: str = "weight"
    """The queue's field that sets the limit: "weight", "deserved" or "capability"."""


class PluginRefuses(Cause):
    """A Volcano plugin protects the running pod from eviction."""

    code = "plugin-refuses"
    fixed_sentence = "plugin {plugin} protects it"
    plugin: str


class NoPluginAllows(Cause):
    """Volcano evicts only pods that a plugin chooses, and no configured plugin chooses this one."""

    code = "no-plugin-allows"
    fixed_sentence = "no plugin in Volcano's configuration allows the eviction"


class NotInGroup(Cause):
    """The running pod has no PodGroup, for example because another scheduler has placed it."""

    code = "not-in-group"
    fixed_sentence = "Volcano evicts only pods that have a PodGroup"


class QueueAtGuarantee(Cause):
    """Evicting the pod would take its queue below the queue's `guarantee`."""

    code = "queue-at-guarantee"
    fixed_sentence = "queue {queue} would fall below its guarantee"
    queue: str


class GroupNotStarving(Cause):
    """The waiting pods are beyond their PodGroup's minMember, and nothing is evicted for those."""

    code = "group-not-starving"
    fixed_sentence = "its PodGroup has the {min_member} of its minMember already"
    min_member: int


class NoPluginAsks(Cause):
    """Volcano evicts only for jobs that a plugin calls starving, and no configured plugin does."""

    code = "no-plugin-asks"
    fixed_sentence = "neither gang nor priority is configured with enableJobStarving"


class NeverPreempts(Cause):
    """A waiting pod of the PodGroup has the preemptionPolicy Never."""

    code = "never-preempts"
    fixed_sentence = "pod {pod} has preemptionPolicy Never"
    pod: str


class WaitsForNominatedNode(Cause):
    """A waiting pod does not preempt again while it has a nominated node."""

    code = "waits-for-nominated-node"
    fixed_sentence = "pod {pod} waits for its nominatedNodeName, {node}"
    pod: str
    node: str


class NoNodeEvenIfEmpty(Cause):
    """Every node would reject a waiting pod of the PodGroup even after all possible evictions."""

    code = "no-node-even-if-empty"
    fixed_sentence = "no node would take pod {pod}, even after evictions"
    pod: str


class RuleOutlivesVictims(Cause):
    """A pod's affinity or spread rejects the node, and Volcano does not check that again."""

    code = "rule-outlives-victims"
    fixed_sentence = (
        "pod affinity or topology spread keeps pod {pod} off {node}, and Volcano does not check "
        "those again after an eviction"
    )
    pod: str
    node: str


class ReclaimSkipsFreeNode(Cause):
    """The PodGroup needs evictions and a free node, but reclaim skips nodes without victims."""

    code = "reclaim-skips-free-node"
    fixed_sentence = (
        "reclaim uses only nodes that have pods of reclaimable queues, and pod {pod} needs the "
        "free room on {node}"
    )
    pod: str
    node: str
