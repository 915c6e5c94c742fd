"""How providers name their node groups, and their documented defaults for upgrading them.

Cluster Autoscaler's status names its node groups, but not their nodes. To say "this pod's pool is
at its maximum", kschedx matches those names with the nodes' labels and names, using the formats
here. `SERVICES` has what a simulation of a node upgrade assumes for GKE, EKS and AKS.
"""

import re
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record

NODE_GROUP_LABEL: Final = "kschedx.io/node-group"
"""Node label that holds the name of the node's node group.

The name is spelled as in Cluster Autoscaler's status. kschedx adds this label to redacted and
simulated nodes, because the names of these nodes do not reveal their group.
"""
PROPOSED_GROUP_PREFIX: Final = "new:"
"""The prefix of the name of a node group that does not exist yet, and that a fix proposes."""
GKE_POOL: Final = "cloud.google.com/gke-nodepool"
GROUP_LABELS: Final = (
    "eks.amazonaws.com/nodegroup",
    "alpha.eksctl.io/nodegroup-name",
    GKE_POOL,
    "kubernetes.azure.com/agentpool",
    "kops.k8s.io/instancegroup",
    "hcloud/node-group",
    "doks.digitalocean.com/node-pool-id",
    "k8s.scaleway.com/pool",
    "worker.gardener.cloud/pool",
)
"""Labels that name the group of a node, in order of precedence."""
NAME_LABELS: Final = ("doks.digitalocean.com/node-pool", "k8s.scaleway.com/pool-name")
"""Labels with the name that people use, where the group's label holds an ID."""
POOL_KEY: Final = lazy_compile(
    r"(^|[/._-])((node|agent|worker|machine)[-_.]?(pool|group)|pool)([-_.]?name)?$", re.IGNORECASE
)
"""Matches the key of any other label that names a pool, such as "example.com/node-pool"."""
KARPENTER: Final = "Karpenter"
_TOLERATED_UNREADY_NODES: Final = 3
"""The default of Cluster Autoscaler's --ok-total-unready-count."""
_TOLERATED_UNREADY_PERCENT: Final = 45
"""The default of Cluster Autoscaler's --max-total-unready-percentage."""
EXPENDABLE_PRIORITY_CUTOFF: Final = -10
"""Priority below which the autoscaler ignores pods (--expendable-pods-priority-cutoff)."""
CLUSTER_AUTOSCALER: Final = "Cluster Autoscaler"
MACHINE_ANNOTATIONS: Final = ("cluster.x-k8s.io/machine", "machine.openshift.io/machine")
"""Node annotations that name the node's Machine object (Cluster API or OpenShift).

The value is "name" or "namespace/name". If a node has no such annotation, its Machine is assumed to
have the same name as the node.
"""
OWNER_ANNOTATIONS: Final = (
    "cluster.x-k8s.io/cluster-namespace",
    "cluster.x-k8s.io/owner-kind",
    "cluster.x-k8s.io/owner-name",
)
"""Node annotations that name the owner of the node's Machine in the management cluster."""
UNMANAGED_NODE_LABELS: Final = (
    "node-role.kubernetes.io/control-plane",
    "node-role.kubernetes.io/master",
    "karpenter.sh/nodepool",
    "eks.amazonaws.com/compute-type",
    "virtual-kubelet.io/provider",
)
"""Labels that mark a node as not managed by Cluster Autoscaler."""


class NameForm(Record):
    """A provider's format for node group names in Cluster Autoscaler's status.

    `pattern` matches such a name, and its named captures identify the group's nodes:
    - `label`: the value of the nodes' group label.
    - `prefix`: the start of their machine names.
    - `zone`: their zone.
    - `shortened`: text that ends with the value of the group label, possibly truncated.
    """

    pattern: re.Pattern[str]
    suffix: str = ""
    """Regular expression for the end of a machine's name, such as a random suffix.

    It matches the text that follows the `prefix` captured by `pattern`.
    """


_RANDOM: Final = "-[a-z0-9]{5,}"
NAME_FORMS: Final = (
    NameForm(  # GKE: one instance group for each zone of a pool
        lazy_compile(
            r".*/zones/(?P<zone>[^/]+)/instanceGroups/"
            r"(?P<prefix>(?P<shortened>gk[e3]-.+)-[0-9a-z]+)-grp"
        ),
        "-[a-z0-9]+",
    ),
    # Cluster API and OpenShift
    NameForm(lazy_compile(r"MachineSet/[^/]+/(?P<prefix>.+)"), _RANDOM),
    NameForm(
        lazy_compile(r"Machine(?:Deployment|Pool)/[^/]+/(?P<prefix>.+)"), f"(?:{_RANDOM}){{1,2}}"
    ),
    NameForm(lazy_compile(r"eks-(?P<label>.+)-[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}")),
    NameForm(lazy_compile(r"eksctl-.+?-nodegroup-(?P<label>.+)-NodeGroup-\w+")),
    NameForm(lazy_compile(r"aks-(?P<label>[a-z0-9]+)-\d+-vmss")),
    NameForm(lazy_compile(r"aks(?P<label>[a-z][a-z0-9]{0,5})")),  # a Windows pool
    NameForm(lazy_compile(r"(?P<label>[a-z][a-z0-9]*)/Standard_\w+")),  # one size in a pool of AKS
)
"""Known formats of the node group names in Cluster Autoscaler's status.

If a name has none of these formats, kschedx checks whether it contains the value of a node's group
label. For example, the name "prod-workers-1" contains the label value "workers".
"""
GKE_POOL_NAME_LENGTH: Final = 16
"""Length to which GKE truncates a pool's name in the names of its machines."""


class GroupCreator(Record):
    """A cloud feature, such as GKE Autopilot, that creates node groups for pending pods."""

    name: str
    node_prefixes: tuple[str, ...] = ()
    """Prefixes of node names that reveal this cloud feature, such as "gk3-" for GKE Autopilot."""
    pool_prefixes: tuple[str, ...] = ()
    """Prefixes of node pool names that reveal this cloud feature.

    For example, GKE's node auto-provisioning creates pools whose names start with "nap-".
    """


GROUP_CREATORS: Final = (
    GroupCreator("GKE Autopilot", node_prefixes=("gk3-",)),
    GroupCreator("GKE's node auto-provisioning", pool_prefixes=("nap-",)),
)
CREATOR_LABEL: Final = "kschedx.io/creates-node-groups"
"""Node label that shows that the cloud creates node groups automatically in this cluster.

GKE Autopilot does that, for example. kschedx normally detects it from the names of nodes or pools.
Redaction changes these names, so redacted snapshots use this label instead.
"""

TO_BE_DELETED_TAINT: Final = "ToBeDeletedByClusterAutoscaler"
AUTOSCALER_TAINTS: Final = (TO_BE_DELETED_TAINT, "DeletionCandidateOfClusterAutoscaler")
"""The keys of the taints that Cluster Autoscaler puts on nodes that it removes or may remove."""
AUTOSCALER_NAME: Final = "cluster-autoscaler"
AUTOSCALER_IMAGE: Final = lazy_compile(rf"(?:.*/)?{AUTOSCALER_NAME}(?:-[a-z0-9]+)?(?:[:@].*)?")
"""Pattern that matches Cluster Autoscaler's container image.

It is used to detect the autoscaler if the snapshot lacks its status ConfigMap.
"""


class ManagedService(Record):
    """The default node upgrade settings of one managed Kubernetes service."""

    surge: int | str | None
    """How many extra nodes are added before old nodes are drained.

    This is a number, a percentage of the pool, or None for one node per zone.
    """
    max_unavailable: int
    """How many nodes may be drained at once, besides those that surge nodes make up for."""
    timeout_seconds: int
    """Seconds that a drain waits for PodDisruptionBudgets to allow an eviction."""
    replaces_by_force: bool = False
    """Whether a node is replaced even if its drain does not finish in time."""
    cordon_first: bool = False
    """Whether all old nodes are cordoned before the first one is drained."""
    keeps_names: bool = False
    """Whether an upgraded node comes back under its old name."""
    until_empty: bool = False
    """Whether the upgrade fails if an evicted pod comes back to its node."""
    has_random_order: bool = False
    """Whether the service chooses the order of the nodes at random."""
    surges_in_any_zone: bool = False
    """Whether a surge node may come in any zone, unless there are enough for all zones."""


SERVICES: Final = frozendict() | {
    "gke": ManagedService(surge=1, max_unavailable=0, timeout_seconds=3600, replaces_by_force=True),
    "eks": ManagedService(
        surge=None,
        max_unavailable=1,
        timeout_seconds=900,
        cordon_first=True,
        until_empty=True,
        has_random_order=True,
    ),
    # New pools get a surge of 10%, although one page of Microsoft's documentation says 1.
    "aks": ManagedService(
        surge="10%",
        max_unavailable=0,
        timeout_seconds=1800,
        keeps_names=True,
        surges_in_any_zone=True,
    ),
}


def zonal_name(pool: str, zone: str) -> str:
    """Return a name such as "workers in us-east-1a" for the node group of a pool in one zone."""
    return f"{pool} in {zone}"


def has_too_many_unready(unready: int, nodes: int) -> bool:
    """Return whether Cluster Autoscaler calls a cluster or a node group unhealthy.

    Upstream: clusterstate IsClusterHealthy, IsNodeGroupHealthy, with the default flags.
    """
    return unready > _TOLERATED_UNREADY_NODES and 100 * unready > _TOLERATED_UNREADY_PERCENT * nodes
