"""The usual reasons in the messages of Cluster Autoscaler and Karpenter, and what helps for each.

Pasted text may have little more than "pod didn't trigger scale-up: 2 max node group size reached".
kschedx cannot replay the autoscaler then, so it puts the message into plain words. A message has
one reason for each node group, and most do not say whether that group suits the pod at all.

Upstream: cluster-autoscaler/processors/status/eventing_scale_up_processor.go, and Karpenter's
pkg/controllers/provisioning/scheduling.
"""

import re
from typing import Final, NamedTuple

from kschedx.model.ecosystem.event_phrases import Meaning, phrases_in
from kschedx.model.ecosystem.node_groups import CLUSTER_AUTOSCALER, KARPENTER


class AutoscalerReason(NamedTuple):
    """One reason why an autoscaler adds no node."""

    sign: Meaning | str
    """What shows the reason: a known phrase, or a regular expression for a finer distinction."""
    clause: str
    r"""The reason in plain words. It may refer to the groups of `sign`, as in \1."""
    action: str
    """What the user should do."""
    look_for: str
    """What to look for in the autoscaler's status, or in its NodePools."""
    is_mismatch: bool = False
    """Whether the reason may only mean that the pod is meant for another node group."""


_ERROR: Final = "the group's last error"
FAILURES: Final = (
    AutoscalerReason(
        Meaning.QUOTA, "a quota of the cloud is exceeded", "Ask the cloud for more quota", _ERROR
    ),
    AutoscalerReason(
        Meaning.OUT_OF_STOCK,
        "the cloud has no such machine left",
        "Allow another machine type or zone, or wait",
        _ERROR,
    ),
    AutoscalerReason(
        Meaning.NO_IP_ADDRESS,
        "the subnet has no free IP address",
        "Add a range of addresses, or use another subnet",
        _ERROR,
    ),
)
"""The reasons in a message which says that an autoscaler has tried to add a node, and failed."""
_OF_CLUSTER_AUTOSCALER: Final = (
    AutoscalerReason(
        Meaning.BACKOFF,
        "a node group pauses after a failed scale-up",
        "Find out why the scale-up has failed, such as for a quota of the cloud",
        _ERROR,
    ),
    AutoscalerReason(
        Meaning.GROUP_NOT_READY,
        "a node group is not ready for a scale-up",
        "Repair or remove the unready nodes of that group",
        "unready and unregistered nodes",
    ),
    AutoscalerReason(
        Meaning.CLUSTER_LIMIT,
        "a limit for the whole cluster is reached",
        "Raise that limit in the settings of Cluster Autoscaler",
        "the number of nodes",
    ),
    AutoscalerReason(
        Meaning.MAX_SIZE,
        "a node group is at its maximum size",
        "Raise the maximum size of a node group that suits the pod",
        "the groups that have reached their maxSize",
    ),
    AutoscalerReason(
        r"Insufficient (?!pods)([\w./-]*\w)",
        r"a new node would have too little \1",
        r"Lower the pod's request for \1, or add a node group whose nodes have enough",
        "the node groups that it manages",
    ),
    AutoscalerReason(
        Meaning.VOLUME_MISMATCH,
        "a new node could not reach the pod's volume",
        "Add a node group in the zone of the pod's volume",
        "a node group in that zone",
    ),
    AutoscalerReason(
        r"didn't match pod (topology spread|affinity|anti-affinity)",
        r"a new node would not meet the pod's rule for \1",
        "Add a node group whose nodes meet that rule, or relax the rule",
        "the node groups that it manages",
    ),
    AutoscalerReason(
        Meaning.SELECTOR_MISMATCH,
        "a node group lacks the labels that the pod selects",
        "Correct the pod's nodeSelector or node affinity, or give a node group those labels",
        "the node groups that it manages",
        is_mismatch=True,
    ),
    AutoscalerReason(
        Meaning.TAINT_MISMATCH,
        "a node group has a taint that the pod does not tolerate",
        "Add a toleration, if the pod may run in that node group",
        "the node groups that it manages",
        is_mismatch=True,
    ),
)
_OF_KARPENTER: Final = (
    AutoscalerReason(
        r"exceed limits for|limits have been exhausted",
        "a NodePool is at its limits",
        "Raise the limits of a NodePool that suits the pod",
        "Limits, and the Resources under Status",
    ),
    AutoscalerReason(
        r"unsatisfiable topology constraint for topology spread, key=([\w./-]+)",
        r"no new node would meet the pod's spread rule for \1",
        r"Let a NodePool offer the value of \1 with the fewest replicas, or relax the spread rule",
        r"the values of \1 under Requirements and Labels",
    ),
    AutoscalerReason(
        r"unsatisfiable topology constraint for (pod (?:anti-)?affinity), key=([\w./-]+)",
        r"no new node would meet the \1 for \2",
        r"Let a NodePool offer a value of \2 that meets the \1, or relax that rule",
        r"the values of \2 under Requirements and Labels",
    ),
    AutoscalerReason(
        r"no instance type|filtered out all (?:available )?instance types",
        "a NodePool has no available instance type that suits the pod",
        "Allow more instance types or zones in the NodePool, or lower the pod's requests",
        "Requirements",
    ),
    AutoscalerReason(
        r"no (?:dynamic )?nodepools found",
        "it has no NodePool that it can use",
        "Create a NodePool, or repair one that is not Ready",
        "the condition Ready",
    ),
    AutoscalerReason(
        r'incompatible requirements, (?:key |label \\?")([\w./-]+)',
        r"a NodePool does not offer the \1 that the pod needs",
        r"Correct the pod's rule for \1, or let a NodePool offer that value",
        r"\1 under Requirements and Labels",
        is_mismatch=True,
    ),
    AutoscalerReason(
        Meaning.TAINT_MISMATCH,
        "a NodePool has a taint that the pod does not tolerate",
        "Add a toleration, if the pod may run in that NodePool",
        "Taints",
        is_mismatch=True,
    ),
)
REFUSALS: Final = frozendict() | {
    CLUSTER_AUTOSCALER: _OF_CLUSTER_AUTOSCALER,
    KARPENTER: _OF_KARPENTER,
}
"""For each autoscaler, the reasons for which it declines to add a node, the most telling first."""


def reasons_in(message: str, known: tuple[AutoscalerReason, ...]) -> list[AutoscalerReason]:
    """Return those of the `known` reasons that a message has, with its names filled in."""
    meanings = {phrase.meaning for phrase in phrases_in(message)}
    reasons = []
    for reason in known:
        if reason.sign in meanings:
            reasons.append(reason)
        elif isinstance(reason.sign, str) and (match := re.search(reason.sign, message)):
            reasons.append(
                reason._replace(
                    clause=match.expand(reason.clause),
                    action=match.expand(reason.action),
                    look_for=match.expand(reason.look_for),
                )
            )
    return reasons
