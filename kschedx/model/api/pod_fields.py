"""The fields of a pod spec that affect scheduling, and how the rest of kschedx treats each.

Upstream: api/core/v1/types.go (v1.35.4, compared with v1.11.10), kubectl pkg/describe/describe.go
(1.34), and SpecShape in kueue pkg/util/pod (v0.19.2).
"""

import enum
from collections.abc import Callable, Mapping
from typing import Any, Final

from kschedx.base.record import Record
from kschedx.model.api.pod import PodSpec
from kschedx.model.api.scheduling import PREEMPT_NEVER


class Trait(enum.Enum):
    """A fact about a field. The docstring of each says what follows from it."""

    HAS_OTHER_PARTS = enum.auto()
    """Only some of its parts affect scheduling. Others may hold secrets, and are never shown."""
    ONLY_FOR_SCHEDULER = enum.auto()
    """Its change is not blamed for what happens to a pod that has a node."""
    WEBHOOKS_REPLACE = enum.auto()
    """It is one name. A new pod gets the name that admission has given the newest pod."""
    WEBHOOKS_EXTEND = enum.auto()
    """A new pod gets the entries that admission has added to the newest pod."""
    OPERATORS_COPY = enum.auto()
    """Its change in a custom resource is applied to the pods. Otherwise that is not checked."""
    IN_KUEUE_SHAPE = enum.auto()
    """Kueue compares it as a whole, to tell whether two templates are equivalent."""
    NEWER_THAN_1_11 = enum.auto()
    """Only later schedulers read it, so an answer for 1.11 says that it is ignored."""
    NOT_DESCRIBED = enum.auto()
    """It is unknown in the text of `kubectl describe`."""
    NOT_DESCRIBED_IN_TEMPLATE = enum.auto()
    """The description of a workload lacks it, so its template gets the value of a pod."""


class RuleKind(enum.Enum):
    """A kind of placement rule. The value names such a rule, with {} for its key."""

    NODE_SELECTOR = "nodeSelector for {}"
    NODE_AFFINITY = "node affinity for {}"
    TOLERATION = "toleration for {}"
    POD_AFFINITY = "pod affinity"
    ANTI_AFFINITY = "anti-affinity"
    SPREAD = "spread constraint"
    HOST_PORT = "host port {}"
    CLAIM = "volume for claim {}"
    RUNTIME_CLASS = "runtimeClassName"
    SCHEDULER = "schedulerName"
    PRIORITY_CLASS = "priorityClassName"


class PodField(Record):
    """One field of a pod spec."""

    name: str
    """The name in a manifest, such as "nodeSelector"."""
    traits: set[Trait]
    rules: Mapping[RuleKind, str] = {}
    """The rules that it states, each with a pattern for its part of the field; empty for all."""
    has_effect: Callable[[Any], object] = bool
    """A test of whether a value makes a difference."""

    @property
    def attribute(self) -> str:
        """The name in `PodSpec`, such as "node_selector"."""
        return _ATTRIBUTES[self.name]

    @property
    def path(self) -> str:
        return f"spec.{self.name}"

    def value_in(self, spec: PodSpec) -> Any:
        return getattr(spec, self.attribute)


_ATTRIBUTES: Final = dict(
    zip(PodSpec.__struct_encode_fields__, PodSpec.__struct_fields__, strict=True)
)

POD_FIELDS: Final = (
    PodField(
        "containers",
        {Trait.HAS_OTHER_PARTS, Trait.WEBHOOKS_EXTEND},
        rules={RuleKind.HOST_PORT: "hostPort"},
    ),
    PodField(
        "initContainers",
        {Trait.HAS_OTHER_PARTS, Trait.WEBHOOKS_EXTEND},
        rules={RuleKind.HOST_PORT: "hostPort"},
    ),
    PodField(
        "volumes",
        {Trait.HAS_OTHER_PARTS, Trait.WEBHOOKS_EXTEND},
        rules={RuleKind.CLAIM: "claimName|storageClassName"},
    ),
    PodField("securityContext", {Trait.HAS_OTHER_PARTS, Trait.NOT_DESCRIBED}),
    PodField("nodeName", set()),
    PodField(
        "nodeSelector",
        {Trait.WEBHOOKS_EXTEND, Trait.OPERATORS_COPY, Trait.IN_KUEUE_SHAPE},
        rules={RuleKind.NODE_SELECTOR: ""},
    ),
    PodField(
        "affinity",
        {
            Trait.ONLY_FOR_SCHEDULER,
            Trait.WEBHOOKS_EXTEND,
            Trait.OPERATORS_COPY,
            Trait.IN_KUEUE_SHAPE,
            Trait.NOT_DESCRIBED,
        },
        rules={
            RuleKind.NODE_AFFINITY: r"nodeAffinity\.required",
            RuleKind.POD_AFFINITY: r"podAffinity\.required",
            RuleKind.ANTI_AFFINITY: r"podAntiAffinity\.required",
        },
    ),
    PodField(
        "tolerations",
        {
            Trait.ONLY_FOR_SCHEDULER,
            Trait.WEBHOOKS_EXTEND,
            Trait.OPERATORS_COPY,
            Trait.IN_KUEUE_SHAPE,
        },
        rules={RuleKind.TOLERATION: ""},
    ),
    PodField(
        "schedulingGates",
        {Trait.ONLY_FOR_SCHEDULER, Trait.NEWER_THAN_1_11, Trait.NOT_DESCRIBED},
    ),
    PodField(
        "topologySpreadConstraints",
        {
            Trait.ONLY_FOR_SCHEDULER,
            Trait.WEBHOOKS_EXTEND,
            Trait.OPERATORS_COPY,
            Trait.IN_KUEUE_SHAPE,
            Trait.NEWER_THAN_1_11,
            Trait.NOT_DESCRIBED_IN_TEMPLATE,
        },
        rules={RuleKind.SPREAD: ""},
    ),
    PodField(
        "runtimeClassName",
        {
            Trait.WEBHOOKS_REPLACE,
            Trait.OPERATORS_COPY,
            Trait.IN_KUEUE_SHAPE,
            Trait.NOT_DESCRIBED_IN_TEMPLATE,
        },
        rules={RuleKind.RUNTIME_CLASS: ""},
    ),
    PodField(
        "schedulerName",
        {
            Trait.ONLY_FOR_SCHEDULER,
            Trait.WEBHOOKS_REPLACE,
            Trait.OPERATORS_COPY,
            Trait.NOT_DESCRIBED,
        },
        rules={RuleKind.SCHEDULER: ""},
    ),
    PodField(
        "priorityClassName",
        {Trait.ONLY_FOR_SCHEDULER, Trait.WEBHOOKS_REPLACE, Trait.OPERATORS_COPY},
        rules={RuleKind.PRIORITY_CLASS: ""},
    ),
    PodField("priority", {Trait.ONLY_FOR_SCHEDULER, Trait.IN_KUEUE_SHAPE}),
    PodField(
        "preemptionPolicy",
        {Trait.ONLY_FOR_SCHEDULER, Trait.NEWER_THAN_1_11, Trait.NOT_DESCRIBED},
        has_effect=lambda policy: policy == PREEMPT_NEVER,
    ),
    PodField("overhead", {Trait.IN_KUEUE_SHAPE, Trait.NEWER_THAN_1_11, Trait.NOT_DESCRIBED}),
    PodField(
        "resources",
        {Trait.OPERATORS_COPY, Trait.NEWER_THAN_1_11, Trait.NOT_DESCRIBED_IN_TEMPLATE},
        has_effect=lambda resources: resources and resources.requests,
    ),
    PodField(
        "resourceClaims",
        {Trait.IN_KUEUE_SHAPE, Trait.NEWER_THAN_1_11, Trait.NOT_DESCRIBED},
    ),
    PodField(
        "hostNetwork",
        {Trait.OPERATORS_COPY, Trait.NOT_DESCRIBED},
        rules={RuleKind.HOST_PORT: ""},
    ),
    PodField("hostUsers", {Trait.NOT_DESCRIBED}),
    PodField("podNetwork", {Trait.NOT_DESCRIBED}),
    PodField(
        "schedulingGroup",
        {Trait.ONLY_FOR_SCHEDULER, Trait.NEWER_THAN_1_11, Trait.NOT_DESCRIBED_IN_TEMPLATE},
    ),
    PodField(
        "workloadRef",
        {Trait.ONLY_FOR_SCHEDULER, Trait.NEWER_THAN_1_11, Trait.NOT_DESCRIBED_IN_TEMPLATE},
    ),
)


def fields_with(*traits: Trait) -> tuple[PodField, ...]:
    """Return the fields that have any of these traits."""
    return tuple(field for field in POD_FIELDS if not field.traits.isdisjoint(traits))


def fields_without(*traits: Trait) -> tuple[PodField, ...]:
    """Return the fields that have none of these traits."""
    return tuple(field for field in POD_FIELDS if field.traits.isdisjoint(traits))


def paths_of_rules(*kinds: RuleKind) -> str:
    """Return a pattern for the paths in a pod spec that state rules of these kinds."""
    return "|".join(
        rf"^{field.name}\b.*({part})"
        for field in POD_FIELDS
        for kind, part in field.rules.items()
        if kind in kinds
    )
