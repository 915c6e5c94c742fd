"""The arguments of scheduler plugins in a KubeSchedulerConfiguration.

A user can give kschedx the configuration of their scheduler. Each subclass of `PluginArgs` is the
`args` of one plugin in its `pluginConfig`. As in kube-scheduler, an unknown field is an error.

Upstream: kube-scheduler config/v1/types_pluginargs.go (v0.35.4).
"""

from collections.abc import Mapping
from typing import Annotated, Any, Final

import msgspec

from kschedx.base.errors import KschedxError
from kschedx.model.api.numbers import Int32, Int64
from kschedx.model.api.pod import NodeAffinity, TopologySpreadConstraint
from kschedx.model.api.struct import Struct


class PluginArgs(Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    kind: str = ""
    api_version: str = ""


class DefaultPreemptionArgs(PluginArgs, frozen=True, kw_only=True):
    min_candidate_nodes_percentage: Annotated[int, msgspec.Meta(ge=0, le=100)] = 10
    min_candidate_nodes_absolute: Annotated[int, msgspec.Meta(ge=0)] = 100


class ResourceSpec(Struct, frozen=True, forbid_unknown_fields=True):
    name: str = ""
    weight: Int64 = 0


class UtilizationShapePoint(Struct, frozen=True, forbid_unknown_fields=True):
    utilization: Int32 = 0
    score: Int32 = 0


class RequestedToCapacityRatioParam(Struct, frozen=True, forbid_unknown_fields=True):
    shape: tuple[UtilizationShapePoint, ...] = ()


class ScoringStrategy(Struct, frozen=True, forbid_unknown_fields=True):
    type: str = ""
    resources: tuple[ResourceSpec, ...] = ()
    requested_to_capacity_ratio: RequestedToCapacityRatioParam | None = None


class NodeResourcesFitArgs(PluginArgs, frozen=True, kw_only=True):
    ignored_resources: tuple[str, ...] = ()
    ignored_resource_groups: tuple[str, ...] = ()
    scoring_strategy: ScoringStrategy | None = None


class NodeResourcesBalancedAllocationArgs(PluginArgs, frozen=True, kw_only=True):
    resources: tuple[ResourceSpec, ...] = ()


class NodeAffinityArgs(PluginArgs, frozen=True, kw_only=True):
    added_affinity: NodeAffinity | None = None


_DURATION_PATTERN: Final = r"\+?(?:0|(?:[0-9]+(?:\.[0-9]*)?(?:h|ms|m|s|us|µs|ns))+)"
Duration = Annotated[str, msgspec.Meta(pattern=rf"^{_DURATION_PATTERN}$")]
"""A Go duration, such as "1m30s" or "20ms"."""


class DynamicResourcesArgs(PluginArgs, frozen=True, kw_only=True):
    filter_timeout: Duration = "10s"
    binding_timeout: Duration = "10m"


class VolumeBindingArgs(PluginArgs, frozen=True, kw_only=True):
    bind_timeout_seconds: Int64 = 600
    shape: tuple[UtilizationShapePoint, ...] = ()


class InterPodAffinityArgs(PluginArgs, frozen=True, kw_only=True):
    hard_pod_affinity_weight: Int32 = 1
    ignore_preferred_terms_of_existing_pods: bool = False


class PodTopologySpreadArgs(PluginArgs, frozen=True, kw_only=True):
    defaulting_type: str = ""
    default_constraints: tuple[TopologySpreadConstraint, ...] = ()


def invalid_args_error(plugin: str, problem: str) -> KschedxError:
    """Return an error that says why kube-scheduler would reject a plugin's arguments."""
    return KschedxError(
        "scheduler-config-unreadable",
        f"scheduler configuration: arguments of {plugin}: {problem}",
        hint="kube-scheduler rejects this configuration too",
    )


def read_args[T: PluginArgs](kind: type[T], plugin: str, args: Mapping[str, Any]) -> T:
    """Decode the arguments of a plugin. Raises KschedxError for wrong types and unknown fields."""
    # A null counts as an unset field, which gets its default.
    non_null_args = {name: value for name, value in args.items() if value is not None}
    try:
        return msgspec.convert(non_null_args, kind)
    except msgspec.ValidationError as problem:
        raise invalid_args_error(plugin, str(problem)) from None
