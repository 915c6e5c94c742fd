"""The texts for what can go wrong in a simulated rollout or drain, apart from scheduling.

Each enum member is a template for one clause in a report, and `of` fills in its placeholders. For
example, `Unknown.NOT_READ.of("PriorityClass", "high")` gives "PriorityClass high was not found". In
the texts, "it" is the pod or workload that the report talks about. The texts are collected here so
that the core of the simulator contains no wording for users.
"""

import enum
from typing import Final

NOT_TRIED: Final = "not tried"
"""The reason given for a Pending pod that no scheduler has rejected."""


class _ClauseTemplate(enum.StrEnum):
    def of(self, *values: object) -> str:
        """Return the text with `values` in place of its `{}` placeholders, in order."""
        return self.value.format(*values)


class Unknown(_ClauseTemplate):
    """Why the result of a simulation is uncertain, and may differ from the real cluster."""

    NOT_READ = "{} {} was not found"
    """The values are the kind and the name of the object."""
    OWNER_NOT_FOUND = "{} was not found"
    OWNER_NOT_SIMULATED = "{} is not simulated"
    MAY_RECREATE = "{} may recreate pod {}"
    """The values are the operator and the pod."""
    KINDS_NOT_READ = "no {} objects were read"
    REPLICA_SETS_NOT_READ = "its ReplicaSets were not read"
    NOT_MODELLED = "{} is not modelled"
    PENDING_ALREADY = "it is Pending already, and its namespace does not show why"
    KEPT_AWAY = "it is Pending already, and its rules keep it apart from pod {}"
    CLAIM_FOR_ONE_NODE = (
        "claim {} is ReadWriteOnce, so a second pod may start only on the node of the first"
    )
    ENDLESS = "the same events repeat without an end"
    TOO_MANY_PODS = "only {} of its {} pods were simulated"
    CLAIM_DELETED = "claim {} is deleted while the pod uses it"
    DEFERRED_RESIZE = "a deferred resize may evict other pods"
    MAY_BE_ROLLBACK = (
        "it completes only if the template is exactly that of revision {}, "
        "and the input lacks some of its fields, such as env"
    )
    TAINT_EVICTS = "it depends on when a taint evicts the pods of {}"
    WEBHOOK_NOT_READY = "its pods need admission webhook {}, whose Service {} has no Ready pod"
    WEBHOOK_ADMITS_ITSELF = (
        "its new pod needs admission webhook {}, whose last Ready pod is stopping just then"
    )
    SCALE_UP = "it depends on whether {} adds a node"
    EMPTY_GROUP = "other waiting pods may get nodes of node group {}, which has none to go by"
    """The node group has no node that could serve as a model for its new nodes."""
    NODES_IN_VAIN = (
        "the autoscaler adds node after node for it, and the scheduler takes none of them"
    )


class Assumed(_ClauseTemplate):
    """What a simulation takes for granted. The clause follows the words "assumes that"."""

    STILL_EXISTS = "{} still exists"


class CannotStart(_ClauseTemplate):
    """Why a pod does not start, although no scheduler rejects it."""

    NEEDS_NODE = "it needs a new node, and {}"
    """In the three NEEDS_ texts, the last value says why the need cannot be met."""
    NEEDS_VOLUME = "it needs a volume, and {}"
    NEEDS_NETWORK = "it needs a network on {}, and {}"
    NO_NETWORK = "{} has no network plugin"
    NODE_REPORTS = '{} reports "{}"'
    NODE_IS_SILENT = "the kubelet of {} does not respond"
    WEBHOOK_STOPPED = "admission webhook {} has no Ready pod by then"


class Stopped(_ClauseTemplate):
    """Why a component that would repair the cluster, such as the autoscaler, has stopped too."""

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
    """This text and the next one follow the name of the component."""
    UNHEALTHY_CLUSTER = "halts, as {} of {} nodes are not Ready"


class KubeletRejects(_ClauseTemplate):
    """Why a kubelet does not admit a pod."""

    RESOURCE = "it requests {} of {}, {} of {} are in use"
    """The values are the requested amount, the resource, the amount in use and the node's total."""
    PODS = "the node already has {} pods"
    NODE_AFFINITY = "its node affinity does not match the node"
    HOST_PORT = "its host port is in use"
    TAINT = "it does not tolerate a NoExecute taint"


class Deleted(_ClauseTemplate):
    """Why a pod is deleted by something other than its controller."""

    PREEMPTED = "preempted by {}"
    EVICTED_FOR = "{} for {}"
    """The values are the scheduler's reason for the eviction, and the pod that gets the room."""
    BY_TAINT = "a taint of {} evicts it"
    WITH_OWNER = "its owner is deleted"
    OLD_AND_NOT_READY = "its revision is old and it is not Ready"
