"""Describes how an operator turns one kind of custom resource into pods.

`PodRules` says how the pods are named, labelled and counted, and which defaults and placement rules
the operator adds. With that, kschedx derives the pods of a manifest before any exists. The table
with the rules of each known kind is `POD_RULES` in `operator_pods.py`.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final, Literal

from kschedx.base.record import Record, field
from kschedx.model.ecosystem.operator_roles import RoleLabels
from kschedx.model.ecosystem.owner_kind import TOLERATIONS

Amounts = Mapping[str, Mapping[str, str]]
"""A container's `resources`: the amounts by "requests" or "limits", and by resource."""


class GeneratedAntiAffinity(Record):
    """The fields from which an operator generates an anti-affinity term among its pods."""

    enabled_path: str
    """The flag that turns the term off if it is false; empty if there is always a term."""
    type_path: str
    """The field that decides whether the term is required or preferred."""
    topology_key_path: str
    """The field with the term's topology key. Without a value there, the key is the hostname."""
    selector_label_keys: tuple[str, ...]
    """The keys of the labels in the term's selector."""
    required_type_values: tuple[str | bool | None, ...] = ("required",)
    """The values of `type_path` with which the term is required."""
    in_every_pod: bool = True
    """Whether a running pod shows the term. Rook drops it once it has chosen a mon's node."""


class ZoneRule(Record):
    """A field for zone awareness, with which an operator requires nodes that have a zone label."""

    enabling_path: str
    """The field that turns zone awareness on by being there."""
    label_key_path: str
    """The field with the label's key. The default is the usual label of zones."""
    zones_path: str = ""
    """The field that lists the allowed zones; empty if any zone will do."""
    spread_label_keys: tuple[str, ...] = ()
    """The keys of the labels that a generated spread constraint selects."""


class Formula(Record):
    """A note for the user on how an operator computes a request from a field.

    A fix gives the new request, which must not be copied into such a field as it is.
    """

    amount: str
    """The prefix of the names of the resources that the note is about, such as "hugepages-"."""
    note: str
    fields: tuple[str, ...] = ("",)
    """The suffixes of the fields that the note is about. By default it is about all fields."""


class PodRules(Record):
    """How the pods of one kind of custom resource are named, labelled and counted.

    A "set" or "part" is a group of equal pods within a resource, such as a node set. In texts,
    {name} is the resource's name, {part} that of the set, and {whole} that of a parent resource,
    such as the Kafka of a KafkaNodePool. Fields are given as paths below `spec`; an empty path
    means that the kind has no such field.
    """

    main_container_name: str = ""
    """The name of the main container, which gets the resource's `resources`."""
    name_prefix: str = "{name}"
    """The pods' names without their number."""
    first_ordinal: int = 0
    """The number at the end of the first pod's name."""
    labels: Mapping[str, str] = field(default_factory=dict)
    """The labels that the operator sets, and that affinity or spread rules commonly select."""
    roles: RoleLabels | None = None
    part_label: str = ""
    """The key in `labels` that tells the sets of pods apart."""
    other_part_label: str = ""
    """The key of a label that shows that a pod belongs to another set."""
    tied_to: Literal["", "nodes", "disks"] = ""
    """What decides the nodes of the pods, if the scheduler does not."""
    part_names: Mapping[str, str] = field(default_factory=dict)
    """The name of a set by its field, where the two differ."""
    default_replicas: Mapping[str, int] = field(default_factory=dict)
    """The number of pods if the resource states none, by the field of the set.

    Otherwise it is 1.
    """
    min_replicas_sources: tuple[str | int, ...] = ()
    """The fields or numbers that raise the number of pods, such as an autoscaler's minimum."""
    max_replicas_path: str = ""
    """The field that caps the number of pods, such as an autoscaler's maximum."""
    standby_flag_path: str = ""
    """The flag that gives each pod a standby."""
    multiplier_path: str = ""
    """The field that multiplies the number of pods, such as Prometheus's shards."""
    max_multiplier_path: str = ""
    """The field that caps the factor in `multiplier_path`."""
    may_keep_shards: bool = False
    """Whether the operator may keep the pods of removed shards if `multiplier_path` is lowered."""
    default_resources: Amounts = field(default_factory=dict)
    """The main container's resources if the custom resource states none."""
    adds_container: bool = False
    """Whether the operator adds the main container, so that all stated containers are sidecars."""
    resources_in_pod_spec: bool = False
    """Whether a fix puts resources into the embedded pod spec, which older operators need."""
    pod_spec_overrides: bool = False
    """Whether the embedded pod spec or containers are a strategic merge patch of other fields."""
    has_default_toleration: bool = False
    """Whether a resource without tolerations gets one from the operator's configuration."""
    memory_floor_path: str = ""
    """The field with a memory size below which the operator's webhook refuses a request."""
    checks_limits: bool = False
    """Whether the operator's webhook refuses a request above its limit."""
    allowed_values: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    """The only values that the API server or the webhook accepts, by field."""
    needs_a_replica: bool = False
    """Whether 0 replicas are invalid."""
    zones: ZoneRule | None = None
    empty_resources_count: bool = False
    """Whether `resources: {}` means no requests, and not `default_resources`."""
    request_paths: Mapping[str, str] = field(default_factory=dict)
    """The fields from which requests are computed, each with the resource's name or its prefix."""
    formula_notes: tuple[Formula, ...] = ()
    memory_overhead_path: str = ""
    """The field whose size is added to the memory of `request_paths`."""
    device_path: str = ""
    """The field with the `name` and the `quantity` of an extended resource."""
    step_list_paths: tuple[str, ...] = ()
    """The lists whose items become containers, unless the pod has resources as a whole.

    They are keys of the kind's `OwnerKind.other_paths`.
    """
    anti_affinity: GeneratedAntiAffinity | None = None
    shared_part: str = ""
    """A part that has no pods, and whose placement applies to all sets, such as Rook's "all"."""
    skip_shared_part_path: str = ""
    """The flag with which `shared_part` does not apply."""
    inherits_from_parts: tuple[str, ...] = ()
    """The other parts whose settings apply unless the set has its own. "" is the spec itself."""
    optional_parts: tuple[str, ...] = ()
    """The sets that have no pods if their field is absent."""
    rules_by_part: Mapping[str, PodRules] = field(default_factory=dict)
    """The rules of each set that has its own, by its field."""
    child_resource: tuple[str, str, str] | None = None
    """The resource that the operator creates to own the pods, such as a RayJob's RayCluster.

    It is given as (API group, kind, pattern). The child's name is this resource's name, followed by
    text that matches the pattern.
    """
    own_template_path: str = ""
    """The field without which the resource inherits the placement of its parent resource."""
    no_pods_when: tuple[tuple[str, str | bool | None], ...] = ()
    """The fields and values with which the resource has no pods."""
    suspended_when: tuple[tuple[str, str | bool], ...] = ()
    """The fields and values with which the resource has no pods until someone resumes it."""
    unmodelled_paths: tuple[str, ...] = ()
    """The fields with which, if any is set, kschedx cannot derive the pods."""
    omission_text: str = ""
    """A phrase for the user on which pods or settings kschedx does not derive."""

    def default_of(self, setting: str, in_pod: Any) -> Any:
        """Return the operator's default within `in_pod`, an existing pod's value of a setting.

        The default is lost as soon as the resource states the setting. The only known one is the
        toleration of `has_default_toleration`. Return None if there is no default.
        """
        if not (self.has_default_toleration and setting == TOLERATIONS and in_pod):
            return None
        # The operator's toleration comes first. The API server appends those for built-in taints.
        first = in_pod[0]
        return None if first.get("key", "").startswith(_BUILT_IN_TAINT_PREFIX) else [first]


_BUILT_IN_TAINT_PREFIX: Final = "node.kubernetes.io/"
