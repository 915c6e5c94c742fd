"""Describes where one kind of custom resource keeps the settings of its pods.

Each operator has its own fields for what a pod spec calls `tolerations` or `resources`. An
`OwnerKind` maps each such *setting* to its path in the custom resource, and the constants here name
the settings. The table with an `OwnerKind` for each known kind is in `operators.py`.
"""

from collections.abc import Mapping
from enum import Enum
from typing import Final

from kschedx.base.record import Record, field
from kschedx.model.ecosystem.change_effects import TakesEffect

# The names of a pod's settings. Most are also the path of the setting in a pod spec.
RESOURCES: Final = "resources"
REPLICAS: Final = "replicas"
LABELS: Final = "labels"
POD_SPEC: Final = "podSpec"
"""The setting that stands for a whole pod spec."""

CONTAINERS: Final = "containers"
INIT_CONTAINERS: Final = "initContainers"
SCHEDULER: Final = "schedulerName"
HOST_NETWORK: Final = "hostNetwork"

STANDALONE_POD_FIELDS: Final = (CONTAINERS, INIT_CONTAINERS, SCHEDULER, HOST_NETWORK)
"""The fields of a pod spec that some resources have on their own, outside an embedded pod spec."""

SELECTOR: Final = "nodeSelector"
TOLERATIONS: Final = "tolerations"
NODE_AFFINITY: Final = "affinity.nodeAffinity"
POD_AFFINITY: Final = "affinity.podAffinity"
ANTI_AFFINITY: Final = "affinity.podAntiAffinity"
SPREAD: Final = "topologySpreadConstraints"
PRIORITY_CLASS: Final = "priorityClassName"

PLACEMENT: Final = (
    SELECTOR,
    TOLERATIONS,
    NODE_AFFINITY,
    POD_AFFINITY,
    ANTI_AFFINITY,
    SPREAD,
    PRIORITY_CLASS,
)
"""The settings that decide on which nodes a pod may run, and with which priority."""


class Scalar(Enum):
    """The type of a single value in a custom resource. It decides how the value is redacted."""

    FLAG = "flag"
    IMAGE = "image"
    KEY = "key"
    """The key of a label."""
    NAME = "name"
    NUMBER = "number"
    PRESENCE = "presence"
    """A field that matters only by being there. Its content is dropped."""
    ROLES = "roles"
    """A list of roles, or a configuration that states roles. Only the known roles are kept."""
    VALUE = "value"
    """The value of a label."""
    VERSION = "version"
    WORD = "word"
    """One of the values that the operator defines for the field."""


class Pause(Record):
    """A way to pause a custom resource, so that its operator adds no pods and rolls out nothing."""

    state: str
    """The word for the paused resource in messages, such as "paused" or "hibernated"."""
    mark: tuple[str, str] | None = None
    """The annotation or label that pauses, as (key, value); None for the flag `spec.paused`."""
    is_label: bool = False
    """Whether `mark` is a label, and not an annotation."""


class OwnerKind(Record):
    """The fields in which one kind of custom resource holds the settings of its pods.

    All paths are relative to the resource's `spec`. A word in capitals is a placeholder. For
    example, NAME in "nodeSets[NAME].count" stands for the pod's node set. A backslash escapes a dot
    in a key, and a key that ends in * stands for all keys with that prefix.
    """

    pod_spec_path: str = ""
    """The path of the embedded pod spec, such as "template.spec"; empty if there is none."""
    setting_paths: Mapping[str, str] = field(default_factory=dict)
    """The path of each setting, such as "tolerations", as advice names it to the user.

    The paths are also used to read the resource, unless `exact_paths` has an entry for the setting.
    They take precedence over `pod_spec_path`.
    """
    takes_effect: TakesEffect = TakesEffect.AFTER_DELETION
    """What it takes for an existing Pending pod to get the changed settings."""
    job_notes: Mapping[str, str] = field(default_factory=dict)
    """What the user must do besides deleting a Job of the operator, by the Job's container name."""
    notes: Mapping[str, str] = field(default_factory=dict)
    """For some settings, a note that is shown with a fix that changes the setting."""
    fallback_advice: str = ""
    """What the user can do if the kind has no field for any setting of its pods."""
    placeholder_legend: str = ""
    """A clause that explains a placeholder in the paths of `setting_paths`."""
    plural_and_version: str = ""
    """The plural and API version, as in "clusters/v1".

    It is empty if objects of this kind are not read through this table.
    """
    short_names: tuple[str, ...] = ()
    """Short names that kubectl accepts for the kind."""
    is_read_from_cluster: bool = True
    """Whether objects of this kind are listed from a live cluster.

    If not, a manifest of this kind is compared with the pods that the cluster has for it.
    """
    placeholder: str = ""
    """The text in the paths that stands for one set of equal pods, such as "nodeSets[NAME]".

    It is empty if the kind has only one set of pods.
    """
    part_paths: tuple[str, ...] = ()
    """The places in the spec that `placeholder` can stand for, such as "driver" and "executor".

    "nodeSets[name]" means each item of the list `nodeSets`, identified by its field `name`.
    """
    exact_paths: Mapping[str, str] = field(default_factory=dict)
    """The paths to read for settings that `setting_paths` lacks, or describes only in words.

    An empty path means that the setting is not read.
    """
    other_paths: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    """Further places in the spec that hold settings, each with the paths of the settings below it.

    The places are written like `part_paths`, and "" is the spec itself. A place that is also in
    `part_paths` is a set of pods whose fields differ from those of the other sets.
    """
    extra_fields: Mapping[str, Scalar] = field(default_factory=dict)
    """Further fields that a snapshot keeps, such as the update strategy, each with its type.

    A field that no attribute of this class names is dropped.
    """
    pauses: tuple[Pause, ...] = ()
    """The ways in which a resource of this kind can be paused."""
    stop_annotation: str = ""
    """The annotation that, if it is "true", leaves the resource without pods."""
    can_scale_down: bool = True
    """Whether the operator accepts a lower number of replicas."""

    @property
    def read_paths(self) -> dict[str, str]:
        """The path from which each setting is read."""
        paths = {POD_SPEC: self.pod_spec_path, **self.setting_paths, **self.exact_paths}
        return {name: path for name, path in paths.items() if path}

    def path_of(self, setting: str) -> str:
        """Return the field to name in advice, such as "spec.instances"; empty if it is unknown."""
        path = self.setting_paths.get(setting, "")
        return path and f"spec.{path}"
