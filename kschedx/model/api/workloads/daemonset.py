"""The API type DaemonSet, with the limits and the validation of its rolling update.

A DaemonSet has no `replicas`, so its limits depend on the number of its nodes. With a maxSurge, a
node must have room for the old and the new pod at once, which can block the rollout. The overridden
members are documented in the base classes `Workload` and `Rollable`.

Upstream: api/apps/v1, pkg/apis/apps/validation/validation.go (v1.35.4).
"""

from collections.abc import Iterator
from typing import ClassVar, Self

from kschedx.base.record import replace
from kschedx.model.api.meta import IntOrString, LabelSelector
from kschedx.model.api.numbers import Int32, Int64, scaled_value
from kschedx.model.api.pod import Pod, PodTemplate
from kschedx.model.api.struct import Struct
from kschedx.model.api.validation import InvalidField
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.strategy import (
    ON_DELETE,
    ROLLING_UPDATE,
    RolloutLimits,
    StrategyChange,
    int_or_percent,
    validate_limits,
    validate_type,
)


class RollingUpdateDaemonSet(Struct, frozen=True):
    max_unavailable: IntOrString | None = None
    max_surge: IntOrString | None = None


class DaemonSetUpdateStrategy(Struct, frozen=True):
    type: str = ""
    rolling_update: RollingUpdateDaemonSet | None = None


class DaemonSetSpec(Struct, frozen=True):
    selector: LabelSelector | None = None
    template: PodTemplate = PodTemplate()
    update_strategy: DaemonSetUpdateStrategy = DaemonSetUpdateStrategy()
    min_ready_seconds: Int32 = 0


class DaemonSetStatus(Struct, frozen=True):
    desired_number_scheduled: Int32 = 0
    current_number_scheduled: Int32 = 0
    number_ready: Int32 = 0
    updated_number_scheduled: Int32 = 0
    number_available: Int32 = 0
    observed_generation: Int64 = 0


class DaemonSet(Rollable, frozen=True, kw_only=True):
    spec: DaemonSetSpec = DaemonSetSpec()
    status: DaemonSetStatus = DaemonSetStatus()

    one_per_node: ClassVar[bool] = True
    recreates_deleted_pods: ClassVar[bool] = True
    has_anonymous_pods: ClassVar[bool] = True

    @property
    def reported_ready_pods(self) -> int:
        return self.status.number_ready

    @property
    def desired_pods(self) -> int:
        return self.status.desired_number_scheduled

    @property
    def replaces_pods(self) -> bool:
        return self.spec.update_strategy.type != ON_DELETE

    def rollout_limits(self, nodes: int) -> RolloutLimits:
        """Return maxSurge and maxUnavailable as pod counts, for a DaemonSet on `nodes` nodes.

        Percentages are rounded up.

        Upstream: pkg/controller/daemon/update.go updatedDesiredNodeCounts.
        """
        rolling = self.spec.update_strategy.rolling_update or RollingUpdateDaemonSet()
        surge = scaled_value(rolling.max_surge, nodes, default=0, round_up=True)
        default = 0 if surge else 1
        unavailable = scaled_value(rolling.max_unavailable, nodes, default=default, round_up=True)
        if surge == 0 and unavailable == 0:
            unavailable = 1  # otherwise the rollout could never replace a pod
        return RolloutLimits(surge, unavailable)

    def max_unavailable_of(self, pods: int) -> int:
        return self.rollout_limits(pods).max_unavailable

    @property
    def _has_surge(self) -> bool:
        rolling = self.spec.update_strategy.rolling_update
        return rolling is not None and rolling.max_surge not in (None, 0, "0%")

    @property
    def strategy(self) -> object:
        return self.spec.update_strategy

    @property
    def strategy_summary(self) -> str:
        return self.spec.update_strategy.type or ROLLING_UPDATE

    @property
    def is_rolling_out(self) -> bool:
        return 0 < self.status.updated_number_scheduled < self.status.desired_number_scheduled

    @property
    def has_pods_to_update(self) -> bool:
        """Whether some node lacks a pod of the current template, even if no node has one yet."""
        return self.status.updated_number_scheduled < self.status.desired_number_scheduled

    def may_have_changed_since(self, pod: Pod) -> bool:
        """Return whether the pod template may have changed since this pod was created."""
        # If the status counts every pod as updated, this pod has the current template too.
        updated = self.status.updated_number_scheduled
        all_updated = updated > 0 and updated == self.desired_pods
        return not all_updated and super().may_have_changed_since(pod)

    @property
    def needs_spare_capacity(self) -> bool:
        return self.replaces_pods and self._has_surge

    @property
    def has_simple_rollout(self) -> bool:
        """Whether a capacity check can stand in for a simulation of the rollout."""
        return self.spec.update_strategy.type in ("", ROLLING_UPDATE) and not self._has_surge

    def ready_pods_kept(self, ready: int, pending_ordinal: int | None) -> int:
        """Return how many pods stay Ready in a rollout from `ready` Ready pods and one Pending."""
        nodes = max(self.desired_pods, ready + 1)
        return nodes - self.max_unavailable_of(nodes)

    def leaner_strategies(self) -> Iterator[StrategyChange]:
        """Yield the change that turns off the surge, so that a node needs room for only one pod."""
        if self.needs_spare_capacity:
            limits = {"maxSurge": 0, "maxUnavailable": 1}
            yield StrategyChange.of(
                ["maxSurge", 0, "maxUnavailable", 1],
                "let the rollout stop each old pod first (maxSurge 0, maxUnavailable 1)",
                (),
                [{"op": "add", "path": "/spec/updateStrategy/rollingUpdate", "value": limits}],
            )

    def with_higher_max_unavailable(self, limit: int) -> StrategyChange:
        """Return the change that raises maxUnavailable of a rolling update without a surge."""
        rolling = self.spec.update_strategy.rolling_update or RollingUpdateDaemonSet()
        limits = {"maxSurge": rolling.max_surge or 0, "maxUnavailable": limit}
        return StrategyChange.of(
            ["maxUnavailable", limit],
            f"raise maxUnavailable to {limit} in DaemonSet {self.name}",
            (),
            [{"op": "add", "path": "/spec/updateStrategy/rollingUpdate", "value": limits}],
        )

    def one_pod_at_a_time(self) -> Self:
        """Return a copy that replaces one pod at a time, to imitate deleting pods by hand."""
        rolling = RollingUpdateDaemonSet(max_unavailable=1, max_surge=0)
        return self._with_spec(update_strategy=DaemonSetUpdateStrategy(ROLLING_UPDATE, rolling))

    def validate(self) -> Iterator[InvalidField]:
        yield from super().validate()
        strategy = self.spec.update_strategy
        field = "spec.updateStrategy"
        rolling = strategy.rolling_update
        # Unlike other kinds, a DaemonSet may have a `rollingUpdate` section beside OnDelete.
        yield from validate_type(field, strategy.type, ON_DELETE, has_rolling=False)
        if rolling is not None and strategy.type == ROLLING_UPDATE:
            yield from validate_limits(field, rolling.max_unavailable, rolling.max_surge)
            if int_or_percent(rolling.max_unavailable) and int_or_percent(rolling.max_surge):
                why = f"needs maxUnavailable 0, but that is {rolling.max_unavailable}"
                yield InvalidField(f"{field}.rollingUpdate.maxSurge", why)

    def with_more_ready_pods(self, count: int) -> Self:
        """Return the DaemonSet with a status that counts its Ready pods on `count` new nodes."""
        old = self.status
        status = replace(
            old,
            desired_number_scheduled=old.desired_number_scheduled + count,
            current_number_scheduled=old.current_number_scheduled + count,
            number_ready=old.number_ready + count,
            updated_number_scheduled=old.updated_number_scheduled + count,
            number_available=old.number_available + count,
        )
        return replace(self, status=status)
