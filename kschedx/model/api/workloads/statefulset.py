"""The API type StatefulSet, with the rules and the validation of its update strategy.

These rules decide whether a rollout gets past a Pending pod, and how many pods stay Ready
meanwhile. The overridden members are documented in the base classes `Workload` and `Rollable`.

Upstream: api/apps/v1, pkg/apis/apps/validation/validation.go (v1.38.0-rc.0).
"""

from collections.abc import Iterator
from typing import ClassVar, Final, Self

from kschedx.base.record import replace
from kschedx.model.api.meta import IntOrString, LabelSelector, Object
from kschedx.model.api.numbers import Int32, Int64, scaled_value
from kschedx.model.api.pod import Pod, PodTemplate
from kschedx.model.api.release import Release
from kschedx.model.api.storage import PersistentVolumeClaimTemplate
from kschedx.model.api.struct import Struct
from kschedx.model.api.validation import InvalidField, RefusalAdvice
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.strategy import ON_DELETE, RECREATE, ROLLING_UPDATE, validate_type
from kschedx.model.api.workloads.workload import (
    REVISION_LABEL,
    ClaimRetentionPolicy,
    Scalable,
    WorkloadCondition,
)

RECREATE_GATE: Final = "StatefulSetRecreateStrategy"
"""The feature gate that allows the update strategy Recreate."""


class RollingUpdateStatefulSet(Struct, frozen=True):
    partition: Int32 | None = None
    max_unavailable: IntOrString | None = None


class StatefulSetUpdateStrategy(Struct, frozen=True):
    type: str = ""
    rolling_update: RollingUpdateStatefulSet | None = None


class StatefulSetOrdinals(Struct, frozen=True):
    start: Int32 = 0


class StatefulSetSpec(Struct, frozen=True):
    replicas: Int32 | None = None
    selector: LabelSelector | None = None
    template: PodTemplate = PodTemplate()
    volume_claim_templates: tuple[PersistentVolumeClaimTemplate, ...] = ()
    service_name: str = ""
    pod_management_policy: str = ""
    update_strategy: StatefulSetUpdateStrategy = StatefulSetUpdateStrategy()
    revision_history_limit: Int32 | None = None
    min_ready_seconds: Int32 = 0
    ordinals: StatefulSetOrdinals | None = None
    persistent_volume_claim_retention_policy: ClaimRetentionPolicy | None = None


class StatefulSetStatus(Struct, frozen=True):
    replicas: Int32 = 0
    ready_replicas: Int32 = 0
    current_replicas: Int32 = 0
    updated_replicas: Int32 = 0
    available_replicas: Int32 = 0
    current_revision: str = ""
    update_revision: str = ""
    observed_generation: Int64 = 0
    conditions: tuple[WorkloadCondition, ...] = ()


class StatefulSet(Scalable, Rollable, frozen=True, kw_only=True):
    spec: StatefulSetSpec = StatefulSetSpec()
    status: StatefulSetStatus = StatefulSetStatus()

    other_strategies: ClassVar[tuple[str, ...]] = (ON_DELETE, RECREATE)
    """The types of update strategy besides RollingUpdate, if their feature gates are on."""
    has_ordinals: ClassVar[bool] = True
    numbers_pods_in_sequence: ClassVar[bool] = True
    recreates_deleted_pods: ClassVar[bool] = True

    @property
    def reported_ready_pods(self) -> int:
        return self.status.ready_replicas

    @property
    def claim_templates(self) -> tuple[PersistentVolumeClaimTemplate, ...]:
        return self.spec.volume_claim_templates

    @property
    def claim_retention(self) -> ClaimRetentionPolicy:
        return self.spec.persistent_volume_claim_retention_policy or ClaimRetentionPolicy()

    @property
    def newest_revision(self) -> str:
        return self.status.update_revision

    @property
    def creates_pods_in_order(self) -> bool:
        return self.spec.pod_management_policy != "Parallel"

    @property
    def replaces_pods(self) -> bool:
        return self.spec.update_strategy.type != ON_DELETE

    @property
    def recreates(self) -> bool:
        # The subclass for OpenKruise's StatefulSet does not have this strategy.
        return self.spec.update_strategy.type == RECREATE and RECREATE in self.other_strategies

    @property
    def strategy(self) -> object:
        return self.spec.update_strategy

    @property
    def strategy_summary(self) -> str:
        policy = self.spec.pod_management_policy or "OrderedReady"
        update_type = self.spec.update_strategy.type
        return policy if update_type in ("", ROLLING_UPDATE) else f"{policy}, {update_type}"

    @property
    def first_ordinal(self) -> int:
        return self.spec.ordinals.start if self.spec.ordinals is not None else 0

    @property
    def partition(self) -> int:
        """The `partition` of the rolling update: how many pods keep the old revision."""
        rolling = self.spec.update_strategy.rolling_update
        return (rolling.partition or 0) if rolling is not None else 0

    @property
    def service_name(self) -> str:
        return self.spec.service_name

    def may_recreate_old_revision(self, ordinal: int, wanted_revision: str) -> bool:
        # Without `rollingUpdate`, an ordinal below status.currentReplicas gets the old revision,
        # and that status may still count the deleted pod. Upstream: newVersionedStatefulSetPod.
        strategy = self.spec.update_strategy
        if strategy.type != ROLLING_UPDATE or strategy.rolling_update is not None:
            return False
        status = self.status
        if not status.current_revision:
            return True  # the input does not show which pods are old
        # Without a rollout every pod is current, even if an abridged status does not say so.
        is_settled = status.current_revision == status.update_revision
        current_count = max(status.current_replicas, status.replicas if is_settled else 0)
        is_counted = ordinal < self.first_ordinal + current_count
        return is_counted and wanted_revision != status.current_revision

    def max_unavailable_of(self, pods: int) -> int:
        """Return how many pods may be unavailable in a rolling update, out of `pods` in total.

        The value applies only if the feature gate MaxUnavailableStatefulSet is on.

        Upstream: pkg/controller/statefulset/stateful_set_utils.go getStatefulSetMaxUnavailable.
        """
        rolling = self.spec.update_strategy.rolling_update
        value = rolling.max_unavailable if rolling is not None else None
        return max(scaled_value(value, pods, default=1, round_up=False), 1)

    @property
    def stops_at_once_with_gate(self) -> int:
        if self.recreates or not self.replaces_pods:
            return 0
        return min(self.max_unavailable_of(self.replicas), max(self.replicas - self.partition, 0))

    @property
    def has_simple_rollout(self) -> bool:
        """Whether a capacity check can stand in for a simulation of the rollout."""
        is_rolling = self.spec.update_strategy.type in ("", ROLLING_UPDATE)
        return is_rolling and not self.spec.volume_claim_templates and not self.partition

    def is_template_current_for(self, pod: Pod) -> bool:
        return pod.labels.get(REVISION_LABEL) == self.status.update_revision

    def may_have_changed_since(self, pod: Pod) -> bool:
        """Return whether the pod template may have changed since this pod was created."""
        return not self.is_template_current_for(pod)

    def ready_pods_kept(self, ready: int, pending_ordinal: int | None) -> int:
        """Return how many pods stay Ready during a rollout.

        The rollout starts with `ready` Ready pods, and a Pending pod that has `pending_ordinal`.
        """
        if self.recreates:
            return 0
        pending_is_highest = pending_ordinal == self.first_ordinal + self.replicas - 1
        # A rollout goes from the highest ordinal down. In these cases the Pending pod is dealt
        # with before any other pod stops, so only one pod is missing at a time.
        if pending_is_highest or self.creates_pods_in_order:
            return self.replicas - 1
        # A Parallel StatefulSet restarts the pods above the Pending one without waiting for it.
        return ready - 1

    def with_partition(self, partition: int) -> Self:
        rolling = self.spec.update_strategy.rolling_update or RollingUpdateStatefulSet()
        rolling = replace(rolling, partition=partition)
        return self._with_spec(update_strategy=StatefulSetUpdateStrategy(ROLLING_UPDATE, rolling))

    def one_pod_at_a_time(self) -> Self:
        """Return a copy with a plain rolling update, to imitate deleting old pods by hand."""
        rolling = RollingUpdateStatefulSet(partition=0)
        return self._with_spec(update_strategy=StatefulSetUpdateStrategy(ROLLING_UPDATE, rolling))

    def validate(self) -> Iterator[InvalidField]:
        yield from super().validate()
        strategy = self.spec.update_strategy
        field = "spec.updateStrategy"
        has_rolling = strategy.rolling_update is not None
        # The type may be empty in OpenKruise's StatefulSet, whose defaults are not filled in.
        update_type = strategy.type or ROLLING_UPDATE
        yield from validate_type(
            field, update_type, *self.other_strategies, has_rolling=has_rolling
        )

    def validate_gates(self, server: Release, before: Object | None) -> Iterator[InvalidField]:
        """Yield an error if the type Recreate is newly set while its feature gate is off."""
        had_recreate = isinstance(before, StatefulSet) and before.recreates
        if self.recreates and not had_recreate and not server.enabled(RECREATE_GATE):
            yield InvalidField(
                "spec.updateStrategy.type",
                "must be RollingUpdate or OnDelete",
                RefusalAdvice(
                    "Use one of those types",
                    f"Recreate needs the feature gate {RECREATE_GATE}, which is on from 1.38",
                ),
            )
