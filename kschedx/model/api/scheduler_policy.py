"""The Policy file that configured kube-scheduler up to and including 1.22.

kschedx reads such a file for its model of kube-scheduler 1.11. A Policy lists the predicates that
filter nodes and the priority functions that score them. `read_policy` is the entry point.

Upstream: pkg/scheduler/api/v1/types.go (v1.11.10).
Differences: only fields that affect a decision. Unknown fields are ignored, as upstream does.
"""

from collections.abc import Mapping
from typing import Any

import msgspec

from kschedx.base.errors import KschedxError
from kschedx.model.api.numbers import Int64
from kschedx.model.api.struct import Struct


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


def _lower_case_key(field: str) -> str:
    """Return a field's key as it is after `_with_lower_case_keys`: "urlprefix" for `url_prefix`."""
    return field.replace("_", "")


class ManagedResource(msgspec.Struct, frozen=True, rename=_lower_case_key):
    name: str = ""
    ignored_by_scheduler: bool = False


class ExtenderConfig(msgspec.Struct, frozen=True, rename=_lower_case_key):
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
    # A null counts as an unset field, which gets its default.
    fields = {name: _without_nulls(child) for name, child in value.items() if child is not None}
    fields["extenders"] = _with_lower_case_keys(fields.get("extenders", []))
    try:
        return msgspec.convert(fields, Policy)
    except msgspec.ValidationError as problem:
        raise invalid_policy_error(source, str(problem)) from None


def invalid_policy_error(source: str, problem: str, hint: str = "") -> KschedxError:
    """Return an error that says why kube-scheduler would reject a Policy file at start-up."""
    return KschedxError(
        "scheduler-config-unreadable",
        f"{source}: {problem}",
        hint=hint or "kube-scheduler 1.11 refuses this policy too",
    )


def _without_nulls(value: Any) -> Any:
    """Return JSON data without the keys whose value is null, at any depth."""
    if isinstance(value, dict):
        return {key: _without_nulls(child) for key, child in value.items() if child is not None}
    if isinstance(value, list):
        return [_without_nulls(item) for item in value]
    return value


def _with_lower_case_keys(value: Any) -> Any:
    """Return JSON data with all keys in lower case, at any depth."""
    if isinstance(value, dict):
        return {str(key).lower(): _with_lower_case_keys(child) for key, child in value.items()}
    if isinstance(value, list):
        return [_with_lower_case_keys(item) for item in value]
    return value
