"""OpenKruise's CloneSet, in the form of apps.kruise.io/v1alpha1, which all its releases serve.

A CloneSet resembles a Deployment, but it owns its pods directly and can update them in place.
`CloneSet` turns its update strategy into numbers of pods, which tell whether a rollout has enough
room. Its overridden members are documented in the base classes `Workload` and `Rollable`.

Upstream: openkruise/kruise apis/apps/v1alpha1/cloneset_types.go,
pkg/webhook/cloneset/validating/validation.go (1.9).
"""

from collections.abc import Iterator
from typing import ClassVar, Final, Self

import msgspec

from kschedx.base.record import replace
from kschedx.model.api.meta import IntOrString, LabelSelector
from kschedx.model.api.numbers import Int32, scaled_value
from kschedx.model.api.pod import Pod, PodTemplate
from kschedx.model.api.storage import PersistentVolumeClaimTemplate
from kschedx.model.api.struct import Struct
from kschedx.model.api.validation import InvalidField
from kschedx.model.api.workloads.kruise import (
    IN_PLACE,
    IN_PLACE_IF_POSSIBLE,
    IN_PLACE_ONLY,
    RECREATE,
    Lifecycle,
)
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.strategy import ON_DELETE, RolloutLimits, int_or_percent
from kschedx.model.api.workloads.workload import REVISION_LABEL, Scalable, WorkloadCondition

_DEFAULT_MAX_UNAVAILABLE: Final = "20%"


class UpdateOrder(Struct, frozen=True):
    """A rule for the order of updates. Only its presence is read."""


class CloneSetUpdateStrategy(Struct, frozen=True):
    type: str = ""
    partition: IntOrString | None = None
    max_unavailable: IntOrString | None = None
    max_surge: IntOrString | None = None
    paused: bool = False
    priority_strategy: UpdateOrder | None = None
    scatter_strategy: tuple[UpdateOrder, ...] = ()


class CloneSetScaleStrategy(Struct, frozen=True):
    pods_to_delete: tuple[str, ...] = ()
    max_unavailable: IntOrString | None = None
    disable_pvc_reuse: bool = msgspec.field(name="disablePVCReuse", default=False)


class CloneSetSpec(Struct, frozen=True):
    replicas: Int32 | None = None
    selector: LabelSelector | None = None
    template: PodTemplate = PodTemplate()
    volume_claim_templates: tuple[PersistentVolumeClaimTemplate, ...] = ()
    scale_strategy: CloneSetScaleStrategy = CloneSetScaleStrategy()
    update_strategy: CloneSetUpdateStrategy = CloneSetUpdateStrategy()
    min_ready_seconds: Int32 = 0
    lifecycle: Lifecycle | None = None


class CloneSetStatus(Struct, frozen=True):
    current_revision: str = ""
    update_revision: str = ""
    conditions: tuple[WorkloadCondition, ...] = ()


class CloneSet(Scalable, Rollable, frozen=True, kw_only=True):
    spec: CloneSetSpec = CloneSetSpec()
    status: CloneSetStatus = CloneSetStatus()

    recreates_deleted_pods: ClassVar[bool] = True
    strategy_resource: ClassVar[str] = "clonesets.v1alpha1.apps.kruise.io"

    @property
    def claim_templates(self) -> tuple[PersistentVolumeClaimTemplate, ...]:
        return self.spec.volume_claim_templates

    @property
    def paused(self) -> bool:
        return self.spec.update_strategy.paused

    @property
    def replaces_pods(self) -> bool:
        return self.spec.update_strategy.type != ON_DELETE

    @property
    def pod_update_policy(self) -> str:
        return self.spec.update_strategy.type

    def allowing_recreation(self) -> Self:
        """Return a copy with InPlaceIfPossible for InPlaceOnly, so that any change is allowed."""
        if self.pod_update_policy != IN_PLACE_ONLY:
            return self
        strategy = replace(self.spec.update_strategy, type=IN_PLACE_IF_POSSIBLE)
        return self._with_spec(update_strategy=strategy)

    @property
    def rollout_limits(self) -> RolloutLimits:
        """The values of maxSurge and maxUnavailable, as numbers of pods.

        maxSurge is rounded up. maxUnavailable is rounded down, or up if there is no surge.
        """
        strategy = self.spec.update_strategy
        replicas = self.replicas
        surge = 0
        if self.replaces_pods and not self.paused:  # otherwise no update runs that could surge
            surge = scaled_value(strategy.max_surge, replicas, default=0, round_up=True)
        unavailable = scaled_value(
            strategy.max_unavailable,
            replicas,
            default=_DEFAULT_MAX_UNAVAILABLE,
            round_up=surge == 0,
        )
        return RolloutLimits(surge, unavailable)

    @property
    def partition(self) -> int:
        """The number of pods that keep the old revision."""
        configured = self.spec.update_strategy.partition
        replicas = self.replicas
        old_pods = scaled_value(configured, replicas, default=0, round_up=True)
        # A percentage such as "99%" updates at least one of several pods, despite the rounding.
        is_partial_percentage = isinstance(configured, str) and configured != "100%"
        if is_partial_percentage and replicas > 1 and old_pods == replicas:
            old_pods -= 1
        return max(min(old_pods, replicas), 0)

    @property
    def replica_limits(self) -> RolloutLimits | None:
        return self.rollout_limits if self.replaces_pods else None

    def why_old_pods_stay(self, pod: Pod, running: int, available: int) -> str | None:
        """Return "" if `pod` is new and maxUnavailable lets no old pod stop for it; else None."""
        if not self.is_template_current_for(pod):
            return None  # the update does not wait for a pod of an old revision
        return super().why_old_pods_stay(pod, running, available)

    def with_limits(self, max_surge: int, max_unavailable: int) -> Self:
        strategy = self.spec.update_strategy
        strategy = replace(strategy, max_surge=max_surge, max_unavailable=max_unavailable)
        return self._with_spec(update_strategy=strategy)

    def ready_pods_kept(self, ready: int, pending_ordinal: int | None) -> int:
        """Return how many pods stay Ready during a rollout."""
        return self.replicas - self.rollout_limits.max_unavailable

    def one_pod_at_a_time(self) -> Self:
        """Return a copy that recreates one pod at a time, to imitate deleting pods by hand."""
        return self._with_spec(update_strategy=CloneSetUpdateStrategy(RECREATE, max_unavailable=1))

    @property
    def strategy(self) -> object:
        return self.spec.update_strategy

    @property
    def strategy_summary(self) -> str:
        policy = self.pod_update_policy or RECREATE
        if not self.replaces_pods:
            return policy
        limits = self.rollout_limits
        return f"{policy}, surge {limits.max_surge}, unavailable {limits.max_unavailable}"

    @property
    def surge_pods(self) -> int:
        return min(self.rollout_limits.max_surge, self.replicas - self.partition)

    def is_template_current_for(self, pod: Pod) -> bool:
        # With the gate CloneSetShortHash, the label has only the end of the revision's name.
        pod_revision = pod.labels.get(REVISION_LABEL)
        return f"-{self.status.update_revision}".endswith(f"-{pod_revision}")

    def may_have_changed_since(self, pod: Pod) -> bool:
        """Return whether the pod template may have changed since this pod was created."""
        return not self.is_template_current_for(pod)

    def validate(self) -> Iterator[InvalidField]:
        yield from super().validate()
        strategy = self.spec.update_strategy
        field = "spec.updateStrategy"
        has_surge = int_or_percent(strategy.max_surge) > 0
        if strategy.type not in ("", RECREATE, *IN_PLACE, ON_DELETE):
            yield InvalidField(
                f"{field}.type", "must be ReCreate, InPlaceIfPossible or InPlaceOnly"
            )
        elif has_surge and strategy.type == IN_PLACE_ONLY:
            yield InvalidField(f"{field}.maxSurge", "is not allowed with InPlaceOnly")
        elif self.replicas and not has_surge and self.rollout_limits.max_unavailable < 1:
            yield InvalidField(f"{field}.maxUnavailable", "cannot be 0 if maxSurge is 0")
