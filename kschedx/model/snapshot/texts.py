"""The categories of the strings in Kubernetes objects, such as "label key" or "message".

A snapshot file is meant to be shared. The category of a string decides whether it is saved at all,
and how it is replaced by a pseudonym when the snapshot is redacted. `allow_list.py` assigns a
category to each field.
"""

from enum import Enum


class TextCategory(Enum):
    """The category of a string in an object, such as a label key or an image name.

    When a snapshot is redacted, the enum value becomes the prefix of the string's pseudonym.
    """

    ADDRESS = "address"
    ATTRIBUTE = "attribute"
    """Name of a device attribute or capacity, optionally with a domain."""
    ANNOTATIONS = "annotations"
    """An object's annotations. `allow_list.ANNOTATIONS` lists the keys that are saved."""
    CONFIGURATION = "configuration"
    """The data of a ConfigMap. Only schedulers' settings and the autoscaler's status are saved."""
    CAPACITIES = "capacities"
    """A map from device capacity names to quantities."""
    CONTAINER = "container"
    COUNTS = "counts"
    """A map from Volcano task names to numbers of pods."""
    DISK = "disk"
    """A storage driver's volume ID, which is a path that may contain names of other objects."""
    DURATION = "duration"
    DRIVER = "driver"
    DRIVERS = "drivers"
    """A comma-separated list of driver names."""
    EXPRESSION = "expression"
    """A CEL expression, such as a device selector."""
    FLAVORS = "flavors"
    """A map from resource names to the names of Kueue's flavors."""
    GATES = "gates"
    """A map from Kueue's feature gates to their values. Only known gates are saved."""
    GENERATED_NAME = "generated name"
    """An object's `generateName`."""
    GROUP = "group"
    """An API group with or without a version."""
    IMAGE = "image"
    KEY = "key"
    """The key of a label or a taint."""
    KIND = "kind"
    LABELS = "labels"
    MACHINE = "machine"
    """The cloud provider's ID for a node."""
    MESSAGE = "message"
    """A human-readable message. It is never saved, because it may quote anything."""
    PHRASES = "phrases"
    """The message of an event, a controller or the kubelet. Only its known phrases are saved."""
    NAME = "name"
    NAMES = "names"
    """A comma-separated list of names."""
    NAMES_AND_TIMES = "names and times"
    """A map from pod names to times, as in a PodDisruptionBudget's `disruptedPods`."""
    NUMBER = "number"
    """A whole number or a percentage."""
    PORT = "port"
    """The number or the name of a container's port."""
    POD_CONDITION = "pod condition"
    """A pod condition. Its message is saved only if its type is PodScheduled."""
    PRESENCE = "presence"
    """An annotation that matters only by being present. Its value is saved as "true"."""
    QUANTITIES = "quantities"
    """A map from resource names to quantities."""
    QUANTITY = "quantity"
    """An annotation that holds a quantity. Any other value is saved as an empty text."""
    RESOURCE = "resource"
    """The name of a resource, such as "cpu" or "nvidia.com/gpu"."""
    REQUEST = "request"
    """Name of a device request in a ResourceClaim, such as "gpu" or "gpu/large".

    The part after the slash names a subrequest.
    """
    REVISION = "revision"
    """An object's `resourceVersion`."""
    SELECTOR = "selector"
    """A comma-separated list of labels, such as "region=apps,tier=web"."""
    STRING = "string"
    """The string value of a device attribute."""
    TIME = "time"
    VPA_UPDATES = "vpa updates"
    """The vpaUpdates annotation that a VerticalPodAutoscaler (VPA) puts on a pod.

    Only the VPA's name and the requests that it has set are saved from it.
    """
    TRACKING_ID = "tracking id"
    """Argo CD's mark on an object, as "APPLICATION:GROUP/KIND:NAMESPACE/NAME"."""
    UID = "uid"
    VALUE = "value"
    """The value of a label or a taint."""
    VERSION = "version"
    WORD = "word"
    """An enumerated value that Kubernetes defines for the field, such as a phase."""
    WORDS = "words"
    """A comma-separated list of enumerated values."""
