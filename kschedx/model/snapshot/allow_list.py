"""The allow-list of string fields that may be written to a snapshot file.

`kschedx snapshot` saves a cluster to a file that people share, so the file must not leak secrets.
When an object is read, it keeps only the fields declared in kschedx.model.api. `FIELD_CATEGORIES`
assigns a category, such as "label key" or "message", to each declared field that holds strings. A
string field that is not in `FIELD_CATEGORIES` cannot be saved, so a newly added field cannot leak.

`Rewriter` applies one function per category to a whole object, and
`apply_allow_list`, at the end, is the rewriter that removes what may not be saved.
"""

from collections.abc import Callable, Iterable, Mapping
from functools import cache
from typing import Any, Final

import msgspec.inspect as types

from kschedx.base.credentials import without_credentials
from kschedx.base.record import replace
from kschedx.model.api.cluster_autoscaler import DAEMON_POD_ANNOTATION, SCALE_UP_DELAY_ANNOTATION
from kschedx.model.api.meta import StringMap
from kschedx.model.api.optional import (
    ELASTIC_JOB_ANNOTATION,
    EXTENDED_RESOURCE_CLAIM,
    GATED_BY_ANNOTATION,
    GROUP_SIZE_ANNOTATION,
    MIN_PARALLELISM_ANNOTATION,
)
from kschedx.model.api.pod import PodCondition
from kschedx.model.api.quantity import is_quantity
from kschedx.model.api.scheduling import EXPENDABLE_ANNOTATION
from kschedx.model.api.struct import Struct
from kschedx.model.api.vertical_autoscaler import STARTUP_BOOST, VPA_UPDATES, VpaUpdates
from kschedx.model.api.webhooks import ValidatingPolicySpec
from kschedx.model.api.workloads.argo_rollout import SCALE_DOWN_DEADLINE
from kschedx.model.api.workloads.leaderworkerset import (
    EXCLUSIVE_TOPOLOGY,
    RECREATE_AFTER_START,
    SUBGROUP_EXCLUSIVE_TOPOLOGY,
)
from kschedx.model.ecosystem import reloader
from kschedx.model.ecosystem.compared_operators import NO_DEFAULT_SPREAD, POD_PATCH
from kschedx.model.ecosystem.deploy_tools import (
    FLUX_APPLY,
    FLUX_RECONCILE,
    RELEASE_NAME,
    RELEASE_NAMESPACE,
    TRACKING_ID,
)
from kschedx.model.ecosystem.event_phrases import only_phrases
from kschedx.model.ecosystem.eviction_marks import DO_NOT_DISRUPT, SAFE_TO_EVICT
from kschedx.model.ecosystem.ingress_controllers import CLASS_ANNOTATION
from kschedx.model.ecosystem.injectors import (
    AUTOPILOT_ADJUSTMENT,
    OVERRIDE_ANNOTATIONS,
    SWITCH_ANNOTATIONS,
    is_unlisted_switch,
)
from kschedx.model.ecosystem.node_groups import MACHINE_ANNOTATIONS, OWNER_ANNOTATIONS
from kschedx.model.ecosystem.node_selectors import NAMESPACE_SELECTORS
from kschedx.model.ecosystem.operators import PAUSE_MARKS
from kschedx.model.ecosystem.owner_kind import Scalar
from kschedx.model.ecosystem.pod_replacement import GUARDS_ANNOTATION
from kschedx.model.ecosystem.taints import FARGATE_OPT_OUT
from kschedx.model.snapshot import kinds
from kschedx.model.snapshot.config_maps import trim_to_status
from kschedx.model.snapshot.custom_resources import (
    UNREADABLE,
    CustomResource,
    Leaf,
    change_pod_setting,
)
from kschedx.model.snapshot.field_categories import FIELD_CATEGORIES
from kschedx.model.snapshot.texts import TextCategory
lazy from kschedx.model.api import kueue
lazy from kschedx.model.cel.policy_reads import with_only_reads
lazy from kschedx.model.snapshot.kueue_settings import trim_to_kueue_settings
lazy from kschedx.model.snapshot.volcano_settings import trim_to_volcano_settings

ANNOTATIONS: Final[Mapping[str, TextCategory]] = frozendict() | {
    "controller.kubernetes.io/pod-deletion-cost": TextCategory.NUMBER,
    "deployment.kubernetes.io/desired-replicas": TextCategory.NUMBER,
    "deployment.kubernetes.io/max-replicas": TextCategory.NUMBER,
    "deployment.kubernetes.io/revision": TextCategory.NUMBER,
    DO_NOT_DISRUPT: TextCategory.DURATION,
    SAFE_TO_EVICT: TextCategory.WORD,
    EXPENDABLE_ANNOTATION: TextCategory.WORD,
    "kubectl.kubernetes.io/restartedAt": TextCategory.TIME,
    "kubernetes.io/config.mirror": TextCategory.PRESENCE,
    "cronjob.kubernetes.io/instantiate": TextCategory.PRESENCE,
    CLASS_ANNOTATION: TextCategory.NAME,
    "pv.kubernetes.io/bind-completed": TextCategory.PRESENCE,
    "pv.kubernetes.io/bound-by-controller": TextCategory.PRESENCE,
    "pv.kubernetes.io/provisioned-by": TextCategory.PRESENCE,
    DAEMON_POD_ANNOTATION: TextCategory.WORD,
    SCALE_UP_DELAY_ANNOTATION: TextCategory.DURATION,
    EXTENDED_RESOURCE_CLAIM: TextCategory.WORD,
    FARGATE_OPT_OUT[0]: TextCategory.VALUE,
    EXCLUSIVE_TOPOLOGY: TextCategory.KEY,
    SUBGROUP_EXCLUSIVE_TOPOLOGY: TextCategory.KEY,
    RECREATE_AFTER_START: TextCategory.PRESENCE,
    NO_DEFAULT_SPREAD: TextCategory.WORD,
    POD_PATCH: TextCategory.PRESENCE,
    FLUX_APPLY: TextCategory.WORD,
    FLUX_RECONCILE: TextCategory.WORD,
    GUARDS_ANNOTATION: TextCategory.WORDS,
    ELASTIC_JOB_ANNOTATION: TextCategory.WORD,
    GATED_BY_ANNOTATION: TextCategory.NAME,
    GROUP_SIZE_ANNOTATION: TextCategory.NUMBER,
    MIN_PARALLELISM_ANNOTATION: TextCategory.NUMBER,
    RELEASE_NAME: TextCategory.NAME,
    AUTOPILOT_ADJUSTMENT: TextCategory.PRESENCE,
    VPA_UPDATES: TextCategory.VPA_UPDATES,
    STARTUP_BOOST: TextCategory.PRESENCE,
    RELEASE_NAMESPACE: TextCategory.NAME,
    TRACKING_ID: TextCategory.TRACKING_ID,
    "scheduling.k8s.io/group-name": TextCategory.NAME,
    "scheduling.volcano.sh/group-min-member": TextCategory.NUMBER,
    "scheduling.volcano.sh/queue-name": TextCategory.NAME,
    "pod-group-name": TextCategory.NAME,
    "yunikorn.apache.org/queue": TextCategory.NAME,
    "yunikorn.apache.org/task-group-name": TextCategory.NAME,
    SCALE_DOWN_DEADLINE: TextCategory.TIME,
    "serving.kserve.io/stop": TextCategory.WORD,
    "sla-waiting-time": TextCategory.DURATION,
    "storage.alpha.kubernetes.io/migrated-plugins": TextCategory.DRIVERS,
    "storageclass.beta.kubernetes.io/is-default-class": TextCategory.WORD,
    "storageclass.kubernetes.io/is-default-class": TextCategory.WORD,
    "strimzi.io/in-place-resizing": TextCategory.WORD,
    "volume.beta.kubernetes.io/storage-class": TextCategory.NAME,
    "volcano.sh/preemptable": TextCategory.WORD,
    "volcano.sh/task-priority": TextCategory.NUMBER,
    "volcano.sh/task-spec": TextCategory.VALUE,
    "volume.kubernetes.io/selected-node": TextCategory.NAME,
    **{key: TextCategory.WORD for key, _ in PAUSE_MARKS},
    **dict.fromkeys((*MACHINE_ANNOTATIONS, *OWNER_ANNOTATIONS), TextCategory.NAME),
    **dict.fromkeys(NAMESPACE_SELECTORS, TextCategory.SELECTOR),
    **dict.fromkeys(reloader.RELOADER_BOOLEAN_ANNOTATIONS, TextCategory.WORD),
    **dict.fromkeys(reloader.RELOADER_LIST_ANNOTATIONS, TextCategory.NAMES),
    **dict.fromkeys(SWITCH_ANNOTATIONS, TextCategory.WORD),
    **dict.fromkeys(OVERRIDE_ANNOTATIONS, TextCategory.QUANTITY),
}
"""The annotations that are saved, each with the category of its value.

They affect scheduling, rollouts or ownership.
"""

Conversion = Callable[[Any], Any]
"""A function that takes the value of a field, and returns the value to store instead."""


class Rewriter:
    """Rewrites the strings in an object at every depth, according to their category."""

    def __init__(self, changes: Mapping[TextCategory, Conversion]) -> None:
        """Take one rewrite function per category. Strings of other categories are not changed."""
        self._conversions = changes
        self._fields_by_class: dict[Any, tuple[tuple[str, Conversion], ...]] = {}
        """The cache of `_fields_to_convert`."""

    def __call__[T: Struct](self, item: T) -> T:
        """Return the rewritten object. Raises KeyError for a string field without a category."""
        new_values = {}
        if isinstance(item, CustomResource):  # its spec has no declared type, only plain values
            new_values["spec"] = item.rewritten_spec(self._rewrite_custom_field)
        for name, convert in self._fields_to_convert(type(item)):
            before = getattr(item, name)
            if before and (after := convert(before)) != before:
                new_values[name] = after
        return replace(item, **new_values) if new_values else item

    def _rewrite_custom_field(self, leaf: Leaf, value: Any) -> Any:
        """Rewrite one field in the spec of a custom resource. `leaf` says what the field holds."""
        if not isinstance(leaf, Scalar):  # a part of a pod spec, such as its tolerations
            return change_pod_setting(leaf, value, self)
        is_text = isinstance(value, str) and value != UNREADABLE
        convert = self._conversions.get(TextCategory(leaf.value)) if is_text else None
        return convert(value) if convert and value else value

    def _fields_to_convert(self, cls: Any) -> tuple[tuple[str, Conversion], ...]:
        """Return the name and the conversion of each field of `cls` that may need rewriting."""
        to_convert = self._fields_by_class.get(cls)
        if to_convert is None:
            fields = (
                (field.name, self._conversion_for(field.type, f"{cls.__name__}.{field.name}"))
                for field in _fields_of(cls)
            )
            to_convert = tuple((name, convert) for name, convert in fields if convert is not None)
            self._fields_by_class[cls] = to_convert
        return to_convert

    def _conversion_for(self, info: types.Type, field: str) -> Conversion | None:
        """Return the function that rewrites a field's values; None if they stay as they are.

        `info` is msgspec's description of the field's type, and `field` is "Type.field".
        """
        if isinstance(info, types.DictType) and isinstance(info.value_type, types.StructType):
            convert_key = self._conversions.get(FIELD_CATEGORIES[field]) or (lambda key: key)
            return lambda items: {convert_key(key): self(item) for key, item in items.items()}
        if isinstance(info, types.StrType | types.DictType | types.CustomType):
            return self._conversions.get(FIELD_CATEGORIES[field])
        if isinstance(info, types.StructType):
            # A few nested objects, such as a pod's conditions, have a category as a whole.
            convert_whole = (
                self._conversions.get(FIELD_CATEGORIES[field])
                if field in FIELD_CATEGORIES
                else None
            )
            return convert_whole or (self if self._fields_to_convert(info.cls) else None)
        if isinstance(info, types.VarTupleType):
            convert = self._conversion_for(info.item_type, field)
            return convert and (lambda items: tuple(map(convert, items)))
        if isinstance(info, types.UnionType):
            is_quantity_type = any(isinstance(option, types.FloatType) for option in info.types)
            if not is_quantity_type:  # a quantity, such as "2Gi", has no category and stays
                conversions = (self._conversion_for(option, field) for option in info.types)
                return next(filter(None, conversions), None)
        return None


_FIELD_CACHE: Final[dict[Any, tuple[types.Field, ...]]] = {}


def _fields_of(cls: Any) -> tuple[types.Field, ...]:
    if cls not in _FIELD_CACHE:
        _FIELD_CACHE.update(_with_nested_types([cls]))
    return _FIELD_CACHE[cls]


@cache
def fields_of_types() -> Mapping[Any, tuple[types.Field, ...]]:
    """Return the fields of every API type, including nested types and Kueue's settings."""
    return _with_nested_types([kueue.KueueSettings, *(kind.type for kind in kinds.SAVED)])


def _with_nested_types(classes: Iterable[Any]) -> Mapping[Any, tuple[types.Field, ...]]:
    """Return the fields of each of `classes`, and of every struct that is nested in them."""
    fields_by_class: dict[Any, tuple[types.Field, ...]] = {}
    pending = list(types.multi_type_info(classes))
    while pending:
        match pending.pop():
            case types.StructType(cls=cls, fields=fields) if cls not in fields_by_class:
                fields_by_class[cls] = fields
                pending += [field.type for field in fields]
            case types.VarTupleType(item_type=item) | types.DictType(value_type=item):
                pending.append(item)
            case types.UnionType(types=options):
                pending += options
    return fields_by_class


def saved_part_of_path(kind: type[Struct], steps: tuple[str, ...]) -> tuple[str, ...]:
    """Return the start of a field's path, as far as a snapshot file has these fields.

    The path has the names of the JSON, and no steps for the items of lists.
    """
    fields = _fields_of(kind)
    for position, step in enumerate(steps):
        info = next((field.type for field in fields if field.encode_name == step), None)
        if info is None or step == "annotations":
            return steps[:position]
        if isinstance(info, types.UnionType):  # an optional field
            info = info.types[0]
        if isinstance(info, types.VarTupleType):
            info = info.item_type
        if not isinstance(info, types.StructType):  # a map, such as the labels, is saved whole
            break
        fields = info.fields
    return steps


def _allowed_annotations(annotations: StringMap) -> StringMap:
    """Return the annotations that may be saved, with their values reduced where necessary."""
    allowed = {}
    for key, value in annotations.items():
        if key in ANNOTATIONS:
            allowed[key] = _allowed_value(ANNOTATIONS[key], value)
        elif key.startswith(f"{STARTUP_BOOST}/"):
            allowed[STARTUP_BOOST] = "true"  # one mark replaces all keys with this prefix
        elif is_unlisted_switch(key, value):
            allowed[key] = value
    return allowed


def _allowed_annotations_without_injectors(annotations: StringMap) -> StringMap:
    """Return the allowed annotations, except those that configure a sidecar injector."""
    keys = ANNOTATIONS.keys() - SWITCH_ANNOTATIONS - OVERRIDE_ANNOTATIONS
    return {key: value for key, value in _allowed_annotations(annotations).items() if key in keys}


def _allowed_value(category: TextCategory, value: str) -> str:
    """Return what may be saved of an annotation's value."""
    if category is TextCategory.VPA_UPDATES:
        return VpaUpdates.parse(value).text
    if category is TextCategory.QUANTITY:
        return value if is_quantity(value) else ""
    # Of PRESENCE, only the fact that the annotation is set is saved.
    return "true" if category is TextCategory.PRESENCE else value


def _allowed_condition(condition: PodCondition) -> PodCondition:
    """Drop the message of a pod's condition, unless it is the scheduler's explanation."""
    return condition if condition.type == "PodScheduled" else replace(condition, message="")


def _allowed_configuration(data: StringMap) -> StringMap:
    """Reduce a ConfigMap's data to Volcano's and Kueue's settings and the autoscaler's status."""
    return trim_to_volcano_settings(data) | trim_to_status(data) | trim_to_kueue_settings(data)


def _allowed_policy(spec: ValidatingPolicySpec) -> ValidatingPolicySpec:
    """Reduce a policy's expressions, which may quote any value, to the fields that they read."""
    return with_only_reads(spec)


_ALLOW_LIST_CONVERSIONS: Final[Mapping[TextCategory, Conversion]] = frozendict() | {
    TextCategory.ANNOTATIONS: _allowed_annotations,
    TextCategory.CONFIGURATION: _allowed_configuration,
    TextCategory.FACTS: lambda facts: facts.found_on_reading,
    TextCategory.MESSAGE: lambda message: "",
    TextCategory.PHRASES: only_phrases,
    TextCategory.POD_CONDITION: _allowed_condition,
    TextCategory.POLICY: _allowed_policy,
}
apply_allow_list: Final = Rewriter(_ALLOW_LIST_CONVERSIONS)
"""Rewriter that removes from an object everything that a snapshot file may not contain."""
apply_older_allow_list: Final = Rewriter(
    {**_ALLOW_LIST_CONVERSIONS, TextCategory.ANNOTATIONS: _allowed_annotations_without_injectors}
)
"""Like `apply_allow_list`, but it also removes the annotations that configure sidecar injectors.

Older snapshot files lack these (see `Omission.INJECTOR_ANNOTATIONS`), so they must not count
when an object from such a file is compared with a manifest.
"""
apply_allow_list_with_messages: Final = Rewriter(
    {**_ALLOW_LIST_CONVERSIONS, TextCategory.PHRASES: without_credentials}
)
"""Like `apply_allow_list`, but for --with-messages.

The messages of the category PHRASES are kept whole, apart from any credentials in them.
"""
