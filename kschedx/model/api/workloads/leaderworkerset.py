"""LeaderWorkerSet: groups of one leader pod and its workers, which are replaced as a unit.

Upstream: kubernetes-sigs/lws api/leaderworkerset/v1, pkg/webhooks/leaderworkerset_webhook.go
(0.10).
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import ClassVar, Final, Self

import msgspec

from kschedx.base.record import replace
from kschedx.base.words import format_count
from kschedx.model.api.meta import IntOrString, LabelSelector, Struct
from kschedx.model.api.numbers import Int32, parse_integer, scaled_value
from kschedx.model.api.pod import Pod, PodTemplate
from kschedx.model.api.storage import PersistentVolumeClaimTemplate
from kschedx.model.api.validation import InvalidField
from kschedx.model.api.workloads.strategy import RolloutLimits
from kschedx.model.api.workloads.workload import Rollable, Scalable, WorkloadCondition

_PREFIX: Final = "leaderworkerset.sigs.k8s.io/"
NAME_LABEL: Final = f"{_PREFIX}name"
GROUP_INDEX_LABEL: Final = f"{_PREFIX}group-index"
GROUP_KEY_LABEL: Final = f"{_PREFIX}group-key"
WORKER_INDEX_LABEL: Final = f"{_PREFIX}worker-index"
"""The label with a pod's position in its group. The leader has "0"."""
TEMPLATE_REVISION_LABEL: Final = f"{_PREFIX}template-revision-hash"
LABELS: Final = (
    NAME_LABEL,
    GROUP_INDEX_LABEL,
    GROUP_KEY_LABEL,
    WORKER_INDEX_LABEL,
    TEMPLATE_REVISION_LABEL,
)
EXCLUSIVE_TOPOLOGY: Final = f"{_PREFIX}exclusive-topology"
"""The annotation with a node label of which each group gets one value for itself."""
SUBGROUP_EXCLUSIVE_TOPOLOGY: Final = f"{_PREFIX}subgroup-exclusive-topology"
RECREATE_AFTER_START: Final = f"{_PREFIX}experimental-recreate-group-after-start"
"""The annotation with which, whatever its value, a group that is starting does not restart."""
_SIZE: Final = f"{_PREFIX}size"
_LEADER: Final = ("leaderWorkerTemplate", "leaderTemplate")
_WORKER: Final = ("leaderWorkerTemplate", "workerTemplate")


class LeaderWorkerTemplate(Struct, frozen=True):
    leader_template: PodTemplate | None = None
    worker_template: PodTemplate = PodTemplate()
    size: Int32 | None = None
    restart_policy: str = ""
    volume_claim_templates: tuple[PersistentVolumeClaimTemplate, ...] = ()


class GroupRollingUpdate(Struct, frozen=True):
    partition: Int32 = 0
    max_unavailable: IntOrString | None = None
    max_surge: IntOrString | None = None


class GroupRolloutStrategy(Struct, frozen=True):
    type: str = ""
    rolling_update_configuration: GroupRollingUpdate = GroupRollingUpdate()


class LeaderWorkerSetSpec(Struct, frozen=True):
    replicas: Int32 | None = None
    leader_worker_template: LeaderWorkerTemplate = LeaderWorkerTemplate()
    rollout_strategy: GroupRolloutStrategy = GroupRolloutStrategy()
    startup_policy: str = ""


class LeaderWorkerSetStatus(Struct, frozen=True):
    conditions: tuple[WorkloadCondition, ...] = ()


class LeaderWorkerSet(Scalable, Rollable, frozen=True, kw_only=True):
    """A workload whose `replicas` are groups of pods."""

    spec: LeaderWorkerSetSpec = LeaderWorkerSetSpec()
    status: LeaderWorkerSetStatus = LeaderWorkerSetStatus()
    for_leader: bool | None = msgspec.field(default=None, name="kschedx.io/for-leader")
    """Whether changes apply only to the leader's template or the workers'; None for both."""

    has_ordinals: ClassVar[bool] = True
    recreates_deleted_pods: ClassVar[bool] = True
    name_label: ClassVar[str] = NAME_LABEL
    revision_label: ClassVar[str] = TEMPLATE_REVISION_LABEL
    template_paths: ClassVar[tuple[tuple[str, ...], ...]] = (_WORKER, _LEADER)
    generated_terms: ClassVar[Mapping[str, str]] = {
        GROUP_KEY_LABEL: f"annotation {EXCLUSIVE_TOPOLOGY}",
        f"{_PREFIX}subgroup-key": f"annotation {SUBGROUP_EXCLUSIVE_TOPOLOGY}",
    }

    @property
    def group_size(self) -> int:
        return max(self.spec.leader_worker_template.size or 1, 1)

    @staticmethod
    def member_selector(pod: Pod) -> dict[str, str]:
        is_leader = pod.labels.get(WORKER_INDEX_LABEL) == "0"
        keys = NAME_LABEL, WORKER_INDEX_LABEL if is_leader else GROUP_INDEX_LABEL
        return {key: pod.labels[key] for key in keys if key in pod.labels}

    def restarts_group(self, *, starting: bool) -> bool:
        policy = self.spec.leader_worker_template.restart_policy
        if policy in ("", "RecreateGroupOnPodRestart"):
            return not (starting and RECREATE_AFTER_START in self.metadata.annotations)
        return policy == "RecreateGroupAfterStart" and not starting

    def template_at(self, position: int) -> PodTemplate:
        """Return the template of the pod at this position of a group, where 0 is the leader."""
        stated = self.spec.leader_worker_template
        template = (None if position else stated.leader_template) or stated.worker_template
        # As upstream's templates do, it carries the size, so that a new size is a new template.
        annotations = {**template.metadata.annotations, _SIZE: str(self.group_size)}
        return replace(template, metadata=replace(template.metadata, annotations=annotations))

    def _with_template_at(self, position: int, template: PodTemplate) -> Self:
        annotations = {k: v for k, v in template.metadata.annotations.items() if k != _SIZE}
        metadata = replace(template.metadata, annotations=annotations)
        # Only the default itself is left out of JSON, and so out of patches.
        default = PodTemplate().metadata
        template = replace(template, metadata=default if metadata == default else metadata)
        field = "worker_template" if position else "leader_template"
        stated = replace(self.spec.leader_worker_template, **{field: template})
        return self._with_spec(leader_worker_template=stated)

    @property
    def _positions(self) -> tuple[int, ...]:
        """A position in the group for each template that changes apply to, the main one first."""
        if self.spec.leader_worker_template.leader_template is None:
            return (1,)
        if self.for_leader is None:
            return (1, 0) if self.group_size > 1 else (0, 1)
        return (0,) if self.for_leader else (1,)

    def for_pod(self, pod: Pod) -> Self:
        position = pod.labels.get(WORKER_INDEX_LABEL)
        return self if position is None else replace(self, for_leader=position == "0")

    @property
    def template(self) -> PodTemplate:
        return self.template_at(self._positions[0])

    @property
    def template_path(self) -> tuple[str, ...]:
        return _WORKER if self._positions[0] else _LEADER

    @property
    def templates(self) -> tuple[PodTemplate, ...]:
        return tuple(map(self.template_at, self._positions))

    def with_template(self, template: PodTemplate) -> Self:
        return self._with_template_at(self._positions[0], template)

    def with_each_template(self, change: Callable[[PodTemplate], PodTemplate]) -> Self:
        item = self
        for position in self._positions:
            item = item._with_template_at(position, change(self.template_at(position)))
        return item

    def with_templates_of(self, other: Self) -> Self:
        theirs = other.spec.leader_worker_template
        stated = replace(
            self.spec.leader_worker_template,
            leader_template=theirs.leader_template,
            worker_template=theirs.worker_template,
        )
        return self._with_spec(leader_worker_template=stated)

    @property
    def claim_templates(self) -> tuple[PersistentVolumeClaimTemplate, ...]:
        return self.spec.leader_worker_template.volume_claim_templates

    @property
    def selector(self) -> LabelSelector | None:
        return LabelSelector(match_labels={NAME_LABEL: self.name})

    @property
    def desired_pods(self) -> int:
        return self.replicas * self.group_size

    def expected_pods(self, covered: Iterable[Pod]) -> int:
        # The budget adds up the StatefulSets of its pods: the leaders', and one for each group.
        sets = {
            None
            if pod.labels.get(WORKER_INDEX_LABEL) == "0"
            else pod.labels.get(GROUP_INDEX_LABEL, "")
            for pod in covered
        }
        return sum(self.replicas if group is None else self.group_size - 1 for group in sets)

    @property
    def replaces_waiting_pods(self) -> bool:
        return self.for_leader is False  # the leaders' StatefulSet may wait for a Pending leader

    @property
    def limits(self) -> RolloutLimits:
        """The limits of an update, in groups. maxSurge is rounded up, and maxUnavailable down."""
        rolling = self.spec.rollout_strategy.rolling_update_configuration
        groups = self.replicas
        surge = scaled_value(rolling.max_surge, groups, default=0, round_up=True)
        unavailable = scaled_value(rolling.max_unavailable, groups, default=1, round_up=False)
        return RolloutLimits(min(surge, groups), unavailable)

    @property
    def partition(self) -> int:
        """The number of groups, from the lowest up, that keep the old revision."""
        return self.spec.rollout_strategy.rolling_update_configuration.partition

    @property
    def replica_limits(self) -> RolloutLimits | None:
        return self.limits

    def why_old_pods_stay(self, pod: Pod, running: int, available: int) -> str | None:
        surges = (parse_integer(pod.labels.get(GROUP_INDEX_LABEL, "")) or 0) >= self.replicas
        return "" if surges and self.needs_spare_capacity else None

    def with_limits(self, max_surge: int, max_unavailable: int) -> Self:
        strategy = self.spec.rollout_strategy
        rolling = GroupRollingUpdate(self.partition, max_unavailable, max_surge)
        return self._with_spec(
            rollout_strategy=replace(strategy, rolling_update_configuration=rolling)
        )

    def ready_pods_kept(self, ready: int, pending_ordinal: int | None) -> int:
        return (self.replicas - self.limits.max_unavailable) * self.group_size

    @property
    def strategy(self) -> object:
        return self.spec.rollout_strategy

    @property
    def strategy_summary(self) -> str:
        groups = f"{format_count(self.replicas, 'group')} of {self.group_size}"
        limits = self.limits
        return f"{groups}, surge {limits.max_surge}, unavailable {limits.max_unavailable}"

    @property
    def is_rolling_out(self) -> bool:
        return any((c.type, c.status) == ("UpdateInProgress", "True") for c in self.conditions)

    def may_have_changed_since(self, pod: Pod) -> bool:
        # The status names no revision, but it shows whether all groups have the newest one.
        all_updated = self.conditions and not (self.is_rolling_out or self.partition)
        return not all_updated and super().may_have_changed_since(pod)

    @property
    def surge_pods(self) -> int:
        return self.limits.max_surge * self.group_size

    def validate(self) -> Iterator[InvalidField]:
        size = self.spec.leader_worker_template.size
        if size is not None and size < 1:
            yield InvalidField("spec.leaderWorkerTemplate.size", "must be at least 1")
        if self.replicas and self.limits == RolloutLimits(0, 0):
            field = "spec.rolloutStrategy.rollingUpdateConfiguration.maxUnavailable"
            yield InvalidField(field, "cannot be 0 if maxSurge is 0")
