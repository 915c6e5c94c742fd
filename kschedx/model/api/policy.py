"""API types for PodDisruptionBudget, LimitRange and ResourceQuota.

These policies can stop a change although the nodes have room: a disruption budget can block an
eviction, and a limit range or a quota can make the API server refuse a new pod. The classes mirror
the upstream types, with only the fields that kschedx reads.

Upstream: api/policy/v1, api/core/v1 (v1.35.4).
"""

from typing import Final

from kschedx.model.api.meta import IntOrString, LabelSelector, Object
from kschedx.model.api.numbers import Int32, Int64
from kschedx.model.api.quantity import Quantity
from kschedx.model.api.struct import Struct

STORAGE_CLASS_QUOTA_INFIX: Final = ".storageclass.storage.k8s.io/"
"""The middle part of a quota's resource name that applies to only one StorageClass.

An example is "gold.storageclass.storage.k8s.io/requests.storage", for the class "gold".
"""


class PodDisruptionBudgetSpec(Struct, frozen=True):
    selector: LabelSelector | None = None
    min_available: IntOrString | None = None
    max_unavailable: IntOrString | None = None
    unhealthy_pod_eviction_policy: str | None = None


class BudgetCondition(Struct, frozen=True):
    type: str = ""
    reason: str = ""


class PodDisruptionBudgetStatus(Struct, frozen=True):
    disruptions_allowed: Int32 = 0
    current_healthy: Int32 = 0
    desired_healthy: Int32 = 0
    expected_pods: Int32 = 0
    observed_generation: Int64 = 0
    disrupted_pods: dict[str, str | None] = {}
    conditions: tuple[BudgetCondition, ...] = ()

    @property
    def sync_failed(self) -> bool:
        """Whether the disruption controller reports that it cannot count the budget's pods."""
        return any(condition.reason == "SyncFailed" for condition in self.conditions)


class PodDisruptionBudget(Object, frozen=True, kw_only=True):
    spec: PodDisruptionBudgetSpec = PodDisruptionBudgetSpec()
    status: PodDisruptionBudgetStatus = PodDisruptionBudgetStatus()


class LimitRangeItem(Struct, frozen=True):
    type: str = ""
    max: dict[str, Quantity] = {}
    min: dict[str, Quantity] = {}
    default: dict[str, Quantity] = {}
    default_request: dict[str, Quantity] = {}
    max_limit_request_ratio: dict[str, Quantity] = {}


class LimitRangeSpec(Struct, frozen=True):
    limits: tuple[LimitRangeItem, ...] = ()


class LimitRange(Object, frozen=True, kw_only=True):
    spec: LimitRangeSpec = LimitRangeSpec()


class ScopedResourceSelectorRequirement(Struct, frozen=True):
    scope_name: str = ""
    operator: str = ""
    values: tuple[str, ...] = ()


class ScopeSelector(Struct, frozen=True):
    match_expressions: tuple[ScopedResourceSelectorRequirement, ...] = ()


class ResourceQuotaSpec(Struct, frozen=True):
    hard: dict[str, Quantity] = {}
    scopes: tuple[str, ...] = ()
    scope_selector: ScopeSelector | None = None


class ResourceQuotaStatus(Struct, frozen=True):
    hard: dict[str, Quantity] = {}
    used: dict[str, Quantity] = {}


class ResourceQuota(Object, frozen=True, kw_only=True):
    spec: ResourceQuotaSpec = ResourceQuotaSpec()
    status: ResourceQuotaStatus = ResourceQuotaStatus()
