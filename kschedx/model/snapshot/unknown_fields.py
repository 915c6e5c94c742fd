"""The fields that an input may leave out, as `kubectl describe` does with a pod's affinity.

`Snapshot.unknown` lists them for each object. Such a field holds its default, which means nothing.
"""

from typing import Final

from kschedx.model.api.pod_fields import POD_FIELDS, Trait, fields_with

LABELS: Final = "metadata.labels"
OWNERS: Final = "metadata.ownerReferences"
PHASE: Final = "status.phase"
CONDITIONS: Final = "status.conditions"
EVENTS: Final = "events"
"""Stands for the events of a described object."""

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
"""The same for the template of a workload."""
WHOLE_POD: Final = (
    *(field.path for field in POD_FIELDS if field.path not in (NODE_NAME, GROUP)),
    *(LABELS, OWNERS, STATUSES),
)
"""The unknown fields of a pod of which little more than the name is known."""

ALLOCATABLE: Final = "status.allocatable"
TAINTS: Final = "spec.taints"
NODE_PODS: Final = "pods"
"""Stands for the pods that run on a node."""

CLAIM_CLASS: Final = "spec.storageClassName"
CLAIM_MODES: Final = "spec.accessModes"
CLAIM_REQUEST: Final = "spec.resources"
VOLUME_MODE: Final = "spec.volumeMode"
VOLUME_NODES: Final = "spec.nodeAffinity"
TEMPLATE: Final = "spec.template"
REPLICAS: Final = "spec.replicas"
REVISIONS: Final = "status.updateRevision"

UNNAMED: Final = "unnamed"
"""The name of a pod that nothing in the input names."""
NO_NAME: Final = "(name not shown)"
"""The same for any other object, and for a container."""
SOME_NODE: Final = "its node"
"""The node of a pod that has one, if the input does not name it."""
UID: Final = "unknown:"
"""The start of the uid of an object that exists in a cluster, if the input does not give it."""


def has_placeholder(command: str) -> bool:
    """Return whether a command names an object whose name the input lacks."""
    words = command.replace("/", " ").replace("=", " ").split()
    return UNNAMED in words or NO_NAME in command or SOME_NODE in command
