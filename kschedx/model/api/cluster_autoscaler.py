"""The status that Cluster Autoscaler reports for its node groups.

The autoscaler publishes its status in a ConfigMap, and `AutoscalerStatus` is the root of that
document. It helps to explain why no node is added for a Pending pod: for example, a node group is
at its maximum size, or waits after the cloud has refused an instance.

Upstream: kubernetes/autoscaler clusterstate/api (YAML since 1.30).
"""

from typing import Final

from kschedx.model.api.struct import Struct

STATUS_CONFIG_MAP: Final = "cluster-autoscaler-status"
"""The ConfigMap in which Cluster Autoscaler stores its status, under the key "status"."""
INITIALIZING: Final = "Initializing"
SCALE_UP_DELAY_ANNOTATION: Final = "cluster-autoscaler.kubernetes.io/pod-scale-up-delay"
"""The annotation with the age that a pod must have before a node is added for it."""
DAEMON_POD_ANNOTATION: Final = "cluster-autoscaler.kubernetes.io/daemonset-pod"
"""The annotation of a pod that runs on every node, although no DaemonSet owns it."""


class BackoffInfo(Struct, frozen=True):
    """The cloud's error after which the autoscaler has paused scale-ups of a node group."""

    error_code: str = ""
    error_message: str = ""
    """The cloud's message, reduced to known phrases or to the figures of a quota.

    The rest is dropped when the status is read, because it may name an account.
    """


class ScaleUpStatus(Struct, frozen=True):
    status: str = ""
    """"NoActivity" (idle), "InProgress" (adding nodes) or "Backoff" (waiting after a failure)."""
    backoff_info: BackoffInfo = BackoffInfo()


class NodeCounts(Struct, frozen=True):
    unregistered: int = 0
    """The number of instances that the cloud has created, and that have no Node."""
    long_unregistered: int = 0
    """The number of instances that have been without a Node for longer than a start may take."""


class GroupHealth(Struct, frozen=True):
    status: str = ""
    """Health of the node group: "Healthy" or "Unhealthy"."""
    cloud_provider_target: int = 0
    """The number of instances that the cloud has been asked to run in the node group."""
    min_size: int = 0
    max_size: int = 0
    node_counts: NodeCounts = NodeCounts()


class NodeGroupStatus(Struct, frozen=True):
    name: str = ""
    """The cloud provider's name for the node group."""
    health: GroupHealth = GroupHealth()
    scale_up: ScaleUpStatus = ScaleUpStatus()


class ClusterHealth(Struct, frozen=True):
    status: str = ""
    """Health of the cluster. The autoscaler does nothing while it is "Unhealthy"."""


class ClusterWide(Struct, frozen=True):
    health: ClusterHealth = ClusterHealth()


class AutoscalerStatus(Struct, frozen=True):
    """The whole status document."""

    time: str = ""
    autoscaler_status: str = ""
    """"Initializing" until the autoscaler has read its node groups from the cloud; else empty."""
    cluster_wide: ClusterWide = ClusterWide()
    node_groups: tuple[NodeGroupStatus, ...] = ()
