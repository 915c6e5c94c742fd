"""A table of the pod spec's fields that affect scheduling, and how kschedx treats each.

Many parts of kschedx need a list of such fields, such as "the fields that `kubectl describe` does
not print". Each row of `POD_FIELDS` has a set of traits, and `fields_with` derives such a list from
a trait. A new field therefore needs only one new row here.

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
    """A fact about a field of the pod spec, from which it follows how kschedx treats the field."""

    HAS_OTHER_PARTS = enum.auto()
    """Only parts of the field affect scheduling, such as the resources in `containers`.

    The other parts, such as `env`, may hold secrets, so the field is never shown as a whole.
    """
    ONLY_FOR_SCHEDULER = enum.auto()
    """The field matters for scheduling only.

    A change of the field is not blamed for the problems of a pod that already has a node.
    """
    WEBHOOKS_REPLACE = enum.auto()
    """The field holds a single name, which a mutating webhook may replace.

    kschedx predicts that a new pod gets the same name as admission gave the newest existing pod.
    """
    WEBHOOKS_EXTEND = enum.auto()
    """The field holds entries, to which a mutating webhook may add.

    kschedx predicts that a new pod gets the entries that were added to the newest existing pod.
    """
    OPERATORS_COPY = enum.auto()
    """Operators copy the field from their custom resource to their pods.

    kschedx simulates a change of such a field. It reports changes of other fields as not checked.
    """
    IN_KUEUE_SHAPE = enum.auto()
    """Kueue compares the whole field to tell whether two pod templates are equivalent."""
    NEWER_THAN_1_11 = enum.auto()
    """kube-scheduler 1.11, which kschedx also models, does not know the field and ignores it."""
    NOT_DESCRIBED = enum.auto()
    """`kubectl describe` does not print the field, so it is unknown if the input is that text."""
    NOT_DESCRIBED_IN_TEMPLATE = enum.auto()
    """`kubectl describe` prints the field for a pod, but not for a workload's pod template.

    kschedx takes the template's value from one of the workload's pods.
    """


class RuleKind(enum.Enum):
    """A kind of rule that limits where a pod may run.

    The value is how messages name such a rule. {} stands for its label key, port or the like.
    """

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
    """The kinds of placement rule that the field can contain.

    Each has a regular expression for the part of the field that holds the rule. An empty expression
    means the whole field.
    """
    has_effect: Callable[[Any], object] = bool
    """A test of whether a value of the field affects scheduling; by default, whether it is set."""

    @property
    def attribute(self) -> str:
        """The name in `PodSpec`, such as "node_selector"."""
        return _ATTRIBUTES_BY_NAME[self.name]

    @property
    def path(self) -> str:
        return f"spec.{self.name}"

    def value_in(self, spec: PodSpec) -> Any:
        return getattr(spec, self.attribute)


_ATTRIBUTES_BY_NAME: Final = dict(
    zip(PodSpec.__struct_encode_fields__, PodSpec.__struct_fields__, strict=True)
)
"""The attribute of `PodSpec` for each field name in a manifest."""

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


def rule_path_pattern(*kinds: RuleKind) -> str:
    """Return a regular expression for the paths in a pod spec that hold rules of these kinds.

    For example, the one for HOST_PORT matches "containers[web].ports[0].hostPort".
    """
    patterns = []
    for field in POD_FIELDS:
        for kind, part_pattern in field.rules.items():
            if kind in kinds:
                patterns.append(rf"^{field.name}\b.*({part_pattern})")
    return "|".join(patterns)
