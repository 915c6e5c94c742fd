"""Names for the fields that pasted output of kubectl may not show.

`kubectl describe pod` does not print a pod's affinity, for example. The parsed pod then has an
empty affinity, which must not be taken to mean that the real pod has none. So
`InputCoverage.unknown_fields` lists the unknown fields of each object, by the paths defined here.
"""

from typing import Final

from kschedx.model.api.pod_fields import POD_FIELDS, Trait, fields_with

# Fields that many kinds have.
LABELS: Final = "metadata.labels"
OWNERS: Final = "metadata.ownerReferences"
PHASE: Final = "status.phase"
CONDITIONS: Final = "status.conditions"
EVENTS: Final = "events"
"""Not a real field: it stands for the object's events."""

# Fields of a pod.
AFFINITY: Final = "spec.affinity"
CONTAINERS: Final = "spec.containers"
INIT_CONTAINERS: Final = "spec.initContainers"
NODE_NAME: Final = "spec.nodeName"
NOMINATED: Final = "status.nominatedNodeName"
GROUP: Final = "spec.schedulingGroup"
NODE_SELECTOR: Final = "spec.nodeSelector"
PRIORITY: Final = "spec.priority"
SPREAD: Final = "spec.topologySpreadConstraints"
STATUSES: Final = "status.containerStatuses"
TOLERATIONS: Final = "spec.tolerations"
VOLUMES: Final = "spec.volumes"
NEVER_DESCRIBED: Final = tuple(field.path for field in fields_with(Trait.NOT_DESCRIBED))
"""The fields of a pod that `kubectl describe` does not print."""
NOT_IN_TEMPLATE: Final = tuple(
    field.path for field in fields_with(Trait.NOT_DESCRIBED, Trait.NOT_DESCRIBED_IN_TEMPLATE)
)
"""The fields of a workload's pod template that `kubectl describe` does not print."""
WHOLE_POD: Final = (
    *(field.path for field in POD_FIELDS if field.path not in (NODE_NAME, GROUP)),
    LABELS,
    OWNERS,
    STATUSES,
)
"""The unknown fields of a pod of which little more than the name is known."""

# Fields of a node.
ALLOCATABLE: Final = "status.allocatable"
TAINTS: Final = "spec.taints"
NODE_PODS: Final = "pods"
"""Not a real field: it stands for the list of the pods that run on the node."""

# Fields of a PersistentVolumeClaim or a PersistentVolume.
CLAIM_CLASS: Final = "spec.storageClassName"
CLAIM_MODES: Final = "spec.accessModes"
CLAIM_REQUEST: Final = "spec.resources"
VOLUME_MODE: Final = "spec.volumeMode"
VOLUME_NODES: Final = "spec.nodeAffinity"

# Fields of a workload.
TEMPLATE: Final = "spec.template"
REPLICAS: Final = "spec.replicas"
REVISIONS: Final = "status.updateRevision"

# Placeholders for values that an object must have, but that the input does not show.
UNNAMED: Final = "unnamed"
"""The placeholder for the name of a pod."""
NO_NAME: Final = "(name not shown)"
"""The placeholder for the name of a container, or of an object other than a pod."""
SOME_NODE: Final = "its node"
"""The placeholder for the name of the node that a pod is bound to."""
UNKNOWN_UID_PREFIX: Final = "unknown:"
"""The prefix of the placeholder for a uid. It shows that the object exists in a real cluster."""


def is_unknown_name(argument: str) -> bool:
    """Return whether an argument of a command, such as "pod/unnamed", has a name's placeholder."""
    words = argument.replace("/", " ").replace("=", " ").split()
    return UNNAMED in words or NO_NAME in argument or SOME_NODE in argument
