"""Naming conventions for node groups, in node labels and in Cluster Autoscaler's status."""

from __future__ import annotations

import re
from typing import Final

from kschedx.api.record import Record

OWN_LABEL: Final = "kschedx.io/node-group"
"""Label that holds a node's group name, as in Cluster Autoscaler's status.

Redacted and simulated nodes get it, because their names do not reveal their group.
"""
GKE_POOL: Final = "cloud.google.com/gke-nodepool"
GROUP_LABELS: Final = (
    "eks.amazonaws.com/nodegroup",
    "alpha.eksctl.io/nodegroup-name",
    GKE_POOL,
    "kubernetes.azure.com/agentpool",
    "kops.k8s.io/instancegroup",
    "hcloud/node-group",
    "doks.digitalocean.com/node-pool-id",
    "worker.gardener.cloud/pool",
)
"""Labels that name the group of a node, in order of precedence."""
MACHINE_ANNOTATIONS: Final = ("cluster.x-k8s.io/machine", "machine.openshift.io/machine")
"""Annotations that name a node's Machine, as "name" or "namespace/name".

Without them, the node's name is used as the machine's name.
"""
IN_NO_GROUP: Final = (
    "node-role.kubernetes.io/control-plane",
    "node-role.kubernetes.io/master",
    "karpenter.sh/nodepool",
    "eks.amazonaws.com/compute-type",
    "virtual-kubelet.io/provider",
)
"""Labels of nodes that Cluster Autoscaler does not manage."""


class NameForm(Record):
    """A provider's format for node group names in Cluster Autoscaler's status.

    The named groups of `pattern` identify the nodes. `label` is the value of their group label,
    `prefix` is the start of their machine names, and `zone` is their zone. `shortened` ends with
    the value of the group label, which may be truncated.
    """

    pattern: re.Pattern[str]
    suffix: str = ""
    """Regular expression for the rest of a machine's name, after the prefix."""


_RANDOM: Final = "-[a-z0-9]{5,}"
NAME_FORMS: Final = (
    NameForm(  # GKE: one instance group for each zone of a pool
        re.compile(
            r".*/zones/(?P<zone>[^/]+)/instanceGroups/"
            r"(?P<prefix>(?P<shortened>gk[e3]-.+)-[0-9a-z]+)-grp"
        ),
        "-[a-z0-9]+",
    ),
    # Cluster API and OpenShift
    NameForm(re.compile(r"MachineSet/[^/]+/(?P<prefix>.+)"), _RANDOM),
    NameForm(
        re.compile(r"Machine(?:Deployment|Pool)/[^/]+/(?P<prefix>.+)"), f"(?:{_RANDOM}){{1,2}}"
    ),
    NameForm(re.compile(r"eks-(?P<label>.+)-[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}")),
    NameForm(re.compile(r"eksctl-.+?-nodegroup-(?P<label>.+)-NodeGroup-\w+")),
    NameForm(re.compile(r"aks-(?P<label>[a-z0-9]+)-\d+-vmss")),
)
"""Known formats of node group names.

A name in any other format matches a group label whose value appears in it between dashes.
"""
SHORTENED_TO: Final = 16
"""Length to which GKE truncates a pool's name in the names of its machines."""


class GroupCreator(Record):
    """A service that creates node groups of the size that pods need."""

    name: str
    node_prefixes: tuple[str, ...] = ()
    """Prefixes of the names of the nodes that the service creates."""
    pool_prefixes: tuple[str, ...] = ()
    """Prefixes of the names of the node pools that the service creates."""


GROUP_CREATORS: Final = (
    GroupCreator("GKE Autopilot", node_prefixes=("gk3-",)),
    GroupCreator("GKE's node auto-provisioning", pool_prefixes=("nap-",)),
)
CREATOR_LABEL: Final = "kschedx.io/creates-node-groups"
"""Node label that shows that a service, such as GKE Autopilot, creates node groups.

Redacted snapshots need it, because they lose the name prefixes that show this.
"""

AUTOSCALER_TAINTS: Final = (
    "ToBeDeletedByClusterAutoscaler",
    "DeletionCandidateOfClusterAutoscaler",
)
AUTOSCALER_IMAGE: Final = re.compile(r"(?:.*/)?cluster-autoscaler(?:-[a-z0-9]+)?(?:[:@].*)?")
"""Pattern for Cluster Autoscaler's image, which detects the autoscaler without its status."""
