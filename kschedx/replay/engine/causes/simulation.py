"""What a simulation can meet besides the scheduler's causes, with a clause for each.

The simulator names the cause and its values. The clause is what reports publish for it.
"""

import enum
from typing import Final

NOT_TRIED: Final = "not tried"
"""Why a pod is Pending that no scheduler has rejected."""


class _Cause(enum.StrEnum):
    def of(self, *values: object) -> str:
        """Return the clause with its values."""
        return self.value.format(*values)


class Unknown(_Cause):
    """Why a simulation may differ from the cluster."""

    NOT_READ = "{} {} was not found"
    OWNER_NOT_FOUND = "{} was not found"
    OWNER_NOT_SIMULATED = "{} is not simulated"
    MAY_RECREATE = "{} may recreate pod {}"
    KINDS_NOT_READ = "no {} objects were read"
    REPLICA_SETS_NOT_READ = "its ReplicaSets were not read"
    NOT_MODELLED = "{} is not modelled"
    ENDLESS = "the same events repeat without an end"
    TOO_MANY_PODS = "only {} of its {} pods were simulated"
    CLAIM_DELETED = "claim {} is deleted while the pod uses it"
    DEFERRED_RESIZE = "a deferred resize may evict other pods"
    TAINT_EVICTS = "it depends on when a taint evicts the pods of {}"
    WEBHOOK_NOT_READY = "its pods need admission webhook {}, whose Service {} has no Ready pod"
    WEBHOOK_ADMITS_ITSELF = (
        "its new pod needs admission webhook {}, whose last Ready pod is stopping just then"
    )
    SCALE_UP = "it depends on whether {} adds a node"
    EMPTY_GROUP = "other waiting pods may get nodes of node group {}, which has none to go by"
    NODES_IN_VAIN = (
        "the autoscaler adds node after node for it, and the scheduler takes none of them"
    )


class CannotStart(_Cause):
    """Why a pod does not start, although no scheduler rejects it."""

    NEEDS_NODE = "it needs a new node, and {}"
    NEEDS_VOLUME = "it needs a volume, and {}"
    NEEDS_NETWORK = "it needs a network on {}, and {}"
    NO_NETWORK = "{} has no network plugin"
    NODE_REPORTS = '{} reports "{}"'
    NODE_IS_SILENT = "the kubelet of {} does not respond"
    WEBHOOK_STOPPED = "admission webhook {} has no Ready pod by then"


class Stopped(_Cause):
    """Why something that repairs the cluster has stopped too."""

    NO_CONTROL_PLANE = "no control-plane node is left"
    NO_MAJORITY = "only {} of the {} control-plane nodes would be left, and etcd needs a majority"
    NO_ETCD_MAJORITY = (
        "only {} of the {} nodes that run etcd would be left, and it needs a majority"
    )
    ALL_NODES_DOWN = "the node controller evicts no pod while all nodes are down"
    MOST_NODES_DOWN = "the node controller stops evicting, as {} of {} nodes are down"
    MOST_OF_ZONE_DOWN = (
        "the node controller stops evicting, as {} of the {} nodes in zone {} are down"
    )
    NO_OWN_POD = "has no Ready pod itself by then"
    UNHEALTHY_CLUSTER = "halts, as {} of {} nodes are not Ready"


class KubeletRejects(_Cause):
    """Why a kubelet does not admit a pod."""

    RESOURCE = "it requests {} of {}, {} of {} are in use"
    PODS = "the node already has {} pods"
    NODE_AFFINITY = "its node affinity does not match the node"
    HOST_PORT = "its host port is in use"
    TAINT = "it does not tolerate a NoExecute taint"


class Deleted(_Cause):
    """Why a pod is deleted by something other than its controller."""

    PREEMPTED = "preempted by {}"
    EVICTED_FOR = "{} for {}"
    BY_TAINT = "a taint of {} evicts it"
    WITH_OWNER = "its owner is deleted"
    OLD_AND_NOT_READY = "its revision is old and it is not Ready"
