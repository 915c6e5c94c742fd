"""The Policy file that configured kube-scheduler up to and including 1.22.

Upstream: pkg/scheduler/api/v1/types.go (v1.11.10).
Differences: only fields that affect a decision. Unknown fields are ignored, as upstream does.
"""

from collections.abc import Mapping
from typing import Any

import msgspec

from kschedx.base.errors import KschedxError
from kschedx.model.api.meta import Struct
from kschedx.model.api.numbers import Int64


class ServiceAffinity(Struct, frozen=True):
    labels: tuple[str, ...] = ()


class LabelsPresence(Struct, frozen=True):
    labels: tuple[str, ...] = ()
    presence: bool = False


class PredicateArgument(Struct, frozen=True):
    service_affinity: ServiceAffinity | None = None
    labels_presence: LabelsPresence | None = None


class PredicatePolicy(Struct, frozen=True):
    name: str = ""
    argument: PredicateArgument | None = None


class ServiceAntiAffinity(Struct, frozen=True):
    label: str = ""


class LabelPreference(Struct, frozen=True):
    label: str = ""
    presence: bool = False


class UtilizationShapePoint(Struct, frozen=True):
    utilization: Int64 = 0
    score: Int64 = 0


class RequestedToCapacityRatioArguments(Struct, frozen=True):
    shape: tuple[UtilizationShapePoint, ...] = ()


class PriorityArgument(Struct, frozen=True):
    service_anti_affinity: ServiceAntiAffinity | None = None
    label_preference: LabelPreference | None = None
    requested_to_capacity_ratio_arguments: RequestedToCapacityRatioArguments | None = None


class PriorityPolicy(Struct, frozen=True):
    name: str = ""
    weight: Int64 = 0
    argument: PriorityArgument | None = None


def _lower(field: str) -> str:
    return field.replace("_", "")


class ManagedResource(msgspec.Struct, frozen=True, rename=_lower):
    name: str = ""
    ignored_by_scheduler: bool = False


class ExtenderConfig(msgspec.Struct, frozen=True, rename=_lower):
    """A scheduler extender in a Policy file. Its field names are case-insensitive."""

    url_prefix: str = ""
    filter_verb: str = ""
    preempt_verb: str = ""
    prioritize_verb: str = ""
    bind_verb: str = ""
    weight: Int64 = 0
    managed_resources: tuple[ManagedResource, ...] = ()


class Policy(Struct, frozen=True):
    predicates: tuple[PredicatePolicy, ...] | None = None
    """Predicates to run. None means the default predicates."""
    priorities: tuple[PriorityPolicy, ...] | None = None
    """Priority functions to run. None means the default priorities."""
    extenders: tuple[ExtenderConfig, ...] = ()
    hard_pod_affinity_symmetric_weight: Int64 = 0
    always_check_all_predicates: bool = False


def read_policy(value: Mapping[str, Any], source: str) -> Policy:
    """Decode the content of a Policy file. `source` is the file name for error messages.

    Raises KschedxError for values of the wrong type.
    """
    stated = {name: _without_nulls(inside) for name, inside in value.items() if inside is not None}
    stated["extenders"] = _with_lower_names(stated.get("extenders", []))
    try:
        return msgspec.convert(stated, Policy)
    except msgspec.ValidationError as problem:
        raise unusable_policy(source, str(problem)) from None


def unusable_policy(source: str, problem: str, hint: str = "") -> KschedxError:
    """Return an error that says why kube-scheduler would reject a Policy file at start-up."""
    return KschedxError(
        "scheduler-config-unreadable",
        f"{source}: {problem}",
        hint=hint or "kube-scheduler 1.11 refuses this policy too",
    )


def _without_nulls(value: Any) -> Any:
    if isinstance(value, dict):
        return {key: _without_nulls(inside) for key, inside in value.items() if inside is not None}
    return [_without_nulls(inside) for inside in value] if isinstance(value, list) else value


def _with_lower_names(value: Any) -> Any:
    if isinstance(value, dict):
        return {str(key).lower(): _with_lower_names(inside) for key, inside in value.items()}
    return [_with_lower_names(inside) for inside in value] if isinstance(value, list) else value
