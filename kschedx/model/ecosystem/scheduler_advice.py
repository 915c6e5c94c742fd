"""General advice for each reason in a scheduler's message, and a ranking of those reasons.

A Pending pod has a message such as "0/5 nodes are available: 2 Insufficient cpu, 3 node(s) had
untolerated taint". Where kschedx cannot simulate a fix, it gives the usual advice for these reasons
from the table `USUAL_ADVICE`. `rank_of` tells which reason matters most: here the CPU, because the
pod is probably not meant for the tainted nodes.
"""

import re
from typing import Final, NamedTuple

from kschedx.model.ecosystem.actors import KNOWN_ACTORS
from kschedx.model.ecosystem.taints import CONTROL_PLANE, TROUBLES

# Regular expressions that are searched for in the text of one reason.
SELECTOR_REASON: Final = r"didn't match (?:Pod's )?node (?:selector|affinity)|MatchNodeSelector"
PINNED_REASON: Final = r"didn't satisfy plugin|filtered out by the prefilter"
"""The reason given for all other nodes if a pod's affinity or volume ties it to certain nodes."""
WAITS_FOR_CLAIM: Final = r"has unbound |find available persistent volumes|VolumeBinding"
"""The reasons which show that a pod waits for a PersistentVolumeClaim to get a volume."""
CACHE_REASON: Final = r"state wasn't initial but get assumed|is in the cache, so can't be assumed"
"""The errors of AssumePod in pkg/scheduler, in old and in current releases."""
PRE_BIND_REASON: Final = (
    r'running (?:PreBind plugin "VolumeBinding"|"VolumeBinding" prebind plugin)'
)
"""The error after a node was chosen and a claim got no volume, in current and in old releases."""
BIND_TIMEOUT_REASON: Final = (
    rf"{PRE_BIND_REASON}.* volumes: "
    "(?:context deadline exceeded|timed out waiting for the condition)"
)
"""The form of `PRE_BIND_REASON` in which the scheduler gave up waiting for the volume."""
PORT_CONFLICT_REASON: Final = "node(s) didn't have free ports for the requested pod ports"
"""The whole reason, and no regular expression, for nodes on which a host port is taken."""
ANTI_AFFINITY_REASON: Final = r"anti-affinity|MatchInterPodAffinity"
SPREAD_REASON: Final = r"topology spread constraints(?! \(missing)"
CORDON_REASON: Final = r"were unschedulable|node\.kubernetes\.io/unschedulable"
CONTROL_PLANE_REASON: Final = rf"taint \{{({'|'.join(CONTROL_PLANE)}):"
_VOLUME_REASON: Final = r"volume node affinity|PersistentVolume's node affinity|volume zone"
TROUBLE_REASON: Final = "|".join((*map(re.escape, TROUBLES), "were not ready|pressure|out of disk"))
"""The reasons for nodes that are unhealthy, such as not ready or low on memory."""

# The ranks of reasons. The lower the rank, the likelier it is that the pod is meant for the nodes
# with that reason, and so the more the reason matters.
MEANT_FOR_POD: Final = 0
"""The pod seems to be meant for the nodes, but they lack something, such as free CPU."""
UNAVAILABLE: Final = 1
"""The nodes are cordoned or unhealthy."""
EXCLUDED: Final = 2
"""A node selector, a node affinity or a taint keeps the pod off the nodes."""
NOT_MEANT_FOR_POD: Final = 3
"""The nodes belong to the control plane, or the pod is tied to other nodes."""
_RANKS: Final = (
    (f"{PINNED_REASON}|{CONTROL_PLANE_REASON}", NOT_MEANT_FOR_POD),
    (f"{CORDON_REASON}|{TROUBLE_REASON}", UNAVAILABLE),
    (rf"{SELECTOR_REASON}|\btaints?\b|NodeTaints", EXCLUDED),
)


def rank_of(reason: str, nodes: int, total: int) -> int:
    """Return the rank of a reason that rules out `nodes` of a cluster's `total` nodes."""
    rank = next((rank for pattern, rank in _RANKS if re.search(pattern, reason)), MEANT_FOR_POD)
    # If most of the cluster is cordoned or unhealthy, that is likely to be the pod's problem.
    if rank == UNAVAILABLE and 2 * nodes > total:
        return MEANT_FOR_POD
    return rank


def advice_for_taint(key: str, node: str) -> str:
    """Return advice for a pod that is meant for `node`, but is kept off by the taint with `key`."""
    if key in TROUBLES:
        return TROUBLES[key].remedy.format(nodes=node)
    if re.search(CORDON_REASON, key):
        return f"Find out why {node} is cordoned, and uncordon it"
    return f"Add a toleration for {key}, if the pod may run on {node}"


class UsualAdvice(NamedTuple):
    """The usual advice for one reason, with a kubectl command that shows more."""

    pattern: str
    """A regular expression that is searched for in the reason."""
    action: str
    r"""What the user should do. It may refer to the groups of `pattern`, as in \1."""
    shows: str
    """The arguments of a kubectl command that shows more, such as "describe nodes"."""
    look_for: str
    """What to look for in the output."""
    if_pinned: str = ""
    """The action for a pod that may use only one node; empty if `action` suits such a pod too."""
    only_reads: bool = False
    """Whether the action only investigates, so that it does not get the pod a node by itself."""
    adds_node: bool = False
    """Whether `action` is to add a node, although the check needs no rights for nodes."""
    note: str = ""
    """The text of a Note row; empty if the action says all."""


_DESCRIBE_NODES: Final = "describe nodes"
_GET_NODE_LABELS: Final = "get nodes --show-labels"
TOO_LARGE: Final = "Lower the pod's request for {}, or add a larger node"
"""The action if the pod requests more of the resource `{}` than any node has."""
TOO_LARGE_IF_PINNED: Final = "Lower the pod's request for {}"
ANTI_AFFINITY_ADVICE: Final = "Add a node, run fewer replicas, or make the anti-affinity preferred"
INSTALL_NETWORK: Final = (
    "Install a network plugin, such as Calico, Cilium or Flannel, if there is none"
)
_GET_PODS: Final = "get pods -o wide"
_FREE_RESOURCES: Final = "the room under Allocated resources"
_REPLICA_NODES: Final = "the nodes of the replicas"
USUAL_ADVICE: Final = (
    UsualAdvice(
        r'claim "(\S+)" not found',
        r"Create the claim \1, or correct its name",
        "get pvc",
        "a similar name",
    ),
    UsualAdvice(
        r"unbound|find available persistent volumes",
        "Check that the claim's StorageClass exists, or that a PersistentVolume matches it",
        "describe pvc",
        "the events that say why the claim has no volume",
        only_reads=True,
    ),
    UsualAdvice(
        PRE_BIND_REASON,
        "Read the claim's events, and check that its provisioner runs",
        "describe pvc",
        "the provisioner that the claim waits for, or its error",
        only_reads=True,
    ),
    UsualAdvice(
        _VOLUME_REASON,
        "Look up the zone or node of the pod's volume, and make a node there available to the pod",
        "describe pv",
        "Node Affinity",
    ),
    UsualAdvice(
        r"pod group is not ready(?!.* 1 minAvailable).* nodes are unavailable",
        "Make room for all pods of the group, or lower its minAvailable",
        "describe podgroups",
        "Min Member, and the events",
    ),
    # Without reasons of nodes, Volcano may not have let the group enter its queue at all.
    UsualAdvice(
        r"pod group is not ready",
        "Check that the group's queue has enough quota left, and that the nodes have room",
        "describe podgroups",
        'its Queue, and events such as "queue resource quota insufficient"',
        only_reads=True,
    ),
    UsualAdvice(
        r"pod affinity rules",
        "Check that the pods which it must run next to are running",
        "get pods --show-labels",
        "the labels that its affinity selects",
    ),
    UsualAdvice(
        ANTI_AFFINITY_REASON,
        ANTI_AFFINITY_ADVICE,
        _GET_PODS,
        _REPLICA_NODES,
        "Make the anti-affinity preferred, or move the other pod off the pod's own node",
        adds_node=True,
    ),
    UsualAdvice(
        r"missing required label",
        "Check the topologyKey",
        _GET_NODE_LABELS,
        "that key",
        only_reads=True,
    ),
    UsualAdvice(
        r"topology spread",
        "Add a node where the fewest replicas run, or raise maxSkew",
        _GET_PODS,
        _REPLICA_NODES,
        adds_node=True,
    ),
    # A central controller advertises these resources, so there is no device plugin to check.
    *(
        UsualAdvice(
            rf"Insufficient ({re.escape(resource)})",
            r"Add a node, or use an instance type with more \1",
            _DESCRIBE_NODES,
            "that resource under Allocatable",
            r"Free \1 on the pod's own node, or use an instance type with more of it",
            adds_node=True,
            note=f"if no node has any, {actor.check_advice[0].lower()}{actor.check_advice[1:]}",
        )
        for actor in KNOWN_ACTORS["resource"]
        if not actor.per_node
        for resource in actor.provides
    ),
    UsualAdvice(
        r"Insufficient (\S+/[\w.-]*\w)",
        r"Check that a node has free \1, and that its device plugin runs",
        _DESCRIBE_NODES,
        "that resource under Allocatable",
        only_reads=True,
    ),
    UsualAdvice(
        r"Too many pods|Insufficient pods",
        "Add a node, or remove pods that are not needed",
        _DESCRIBE_NODES,
        "Non-terminated Pods",
        "Free a pod slot on the pod's own node, or give the pod a higher priority",
    ),
    UsualAdvice(
        r"Insufficient (\S+)",
        r"Lower the pod's request for \1, free some, or add a node",
        _DESCRIBE_NODES,
        _FREE_RESOURCES,
        r"Free \1 on the pod's own node, lower its request, or give it a higher priority",
    ),
    UsualAdvice(
        r"free ports",
        "Remove the pod's hostPort, change it, or run fewer replicas",
        "get pods --all-namespaces -o custom-columns=NAME:.metadata.name,PORTS:..hostPort",
        "the pods with the same port",
        "Stop the pod that holds the host port on that node, or change the port",
    ),
    UsualAdvice(
        r"max volume count",
        "Add a node, or move pods that have volumes",
        "describe csinodes",
        "the Count of each driver",
    ),
    *(
        UsualAdvice(
            re.escape(key),
            trouble.remedy.format(nodes="such a node"),
            _DESCRIBE_NODES,
            "Conditions",
        )
        for key, trouble in TROUBLES.items()
    ),
    UsualAdvice(
        TROUBLE_REASON,
        "Read the conditions of the nodes",
        _DESCRIBE_NODES,
        "Conditions",
        only_reads=True,
    ),
    UsualAdvice(
        SELECTOR_REASON,
        "Correct the pod's nodeSelector or node affinity, or label a node",
        _GET_NODE_LABELS,
        "the labels that the pod selects",
    ),
    UsualAdvice(
        CORDON_REASON,
        "Find out why the node is cordoned, and uncordon it",
        "get nodes",
        "SchedulingDisabled",
    ),
    UsualAdvice(
        CONTROL_PLANE_REASON,
        r"Add a worker node, or remove or tolerate the taint \1 if the control plane may run pods",
        "get nodes",
        "a worker that is missing or not Ready",
    ),
    UsualAdvice(
        r"taint \{([\w./-]*uninitialized):",
        r"Check that the cloud controller manager runs, which removes the taint \1 from a new node",
        "get pods --all-namespaces",
        "its pods, and whether they are Ready",
    ),
    UsualAdvice(
        r"taint \{(?!node\.kubernetes\.io/)(?P<taint>[^\s:]+):",
        r"Add a toleration for \1, if the pod may run on such a node",
        _DESCRIBE_NODES,
        "the value and the effect under Taints",
    ),
    UsualAdvice(
        r"taint\(s\)|had taints|PodToleratesNodeTaints",
        "Compare the nodes' taints with the pod's tolerations",
        _DESCRIBE_NODES,
        "Taints",
        only_reads=True,
    ),
    UsualAdvice(
        CACHE_REASON,
        "Recreate the pod or restart the scheduler, if this lasts",
        _GET_PODS,
        "whether it has a node by now",
    ),
    UsualAdvice(
        r"no nodes available",
        "Add a node, or find out why none has joined",
        "get nodes",
        "a node that has joined since",
    ),
)
"""The advice for each known reason. The first entry whose pattern is found in a reason applies."""
FIRST_REASONS: Final = f"{_VOLUME_REASON}|find available persistent volumes"
"""Matches the reasons about volumes, which are listed before all others, whatever their rank.

A volume confines the pod to a few nodes, and a node that is rejected only for a volume has room.
"""
