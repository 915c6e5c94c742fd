"""LeaderWorkerSet: groups of one leader pod and its workers, which are replaced as a unit.

Its `replicas` and rollout limits count groups, not pods. A pod's "position" is its index in its
group, where 0 is the leader. The leader may have a pod template of its own, so `for_leader` selects
the template that `template` returns and that `with_template` changes. In a real cluster, one
StatefulSet owns all leaders, and each group has another for its workers. The overridden members are
documented in the base classes `Workload` and `Rollable`.

Upstream: kubernetes-sigs/lws api/leaderworkerset/v1, pkg/webhooks/leaderworkerset_webhook.go
(0.10).
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import ClassVar, Final, Self

import msgspec

from kschedx.base.record import replace
from kschedx.base.words import format_count
from kschedx.model.api.meta import IntOrString, LabelSelector
from kschedx.model.api.numbers import Int32, parse_integer, scaled_value
from kschedx.model.api.pod import Pod, PodTemplate
from kschedx.model.api.storage import PersistentVolumeClaimTemplate
from kschedx.model.api.struct import Struct
from kschedx.model.api.validation import InvalidField
from kschedx.model.api.workloads.revision import ControllerRevision, LeaderWorkerTemplate, Revision
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.strategy import RolloutLimits
from kschedx.model.api.workloads.workload import Scalable, WorkloadCondition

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
"""The annotation that names a topology key, such as a rack. Each group gets a domain to itself."""
SUBGROUP_EXCLUSIVE_TOPOLOGY: Final = f"{_PREFIX}subgroup-exclusive-topology"
RECREATE_AFTER_START: Final = f"{_PREFIX}experimental-recreate-group-after-start"
"""The annotation that keeps a group from restarting while it is starting. Its value is ignored."""
_LEADER: Final = 0
"""The position of the leader in its group."""
_WORKER: Final = 1
"""The position of the first worker. It stands for all workers, as they share one template."""
_SIZE_ANNOTATION: Final = f"{_PREFIX}size"
_LEADER_PATH: Final = ("leaderWorkerTemplate", "leaderTemplate")
_WORKER_PATH: Final = ("leaderWorkerTemplate", "workerTemplate")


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
    """Which template a change applies to: True for the leader's, False for the workers'.

    None means both. kschedx sets this field; no manifest has it.
    """

    has_ordinals: ClassVar[bool] = True
    recreates_deleted_pods: ClassVar[bool] = True
    name_label: ClassVar[str] = NAME_LABEL
    revision_label: ClassVar[str] = TEMPLATE_REVISION_LABEL
    template_paths: ClassVar[tuple[tuple[str, ...], ...]] = (_WORKER_PATH, _LEADER_PATH)
    generated_terms: ClassVar[Mapping[str, str]] = {
        GROUP_KEY_LABEL: f"annotation {EXCLUSIVE_TOPOLOGY}",
        f"{_PREFIX}subgroup-key": f"annotation {SUBGROUP_EXCLUSIVE_TOPOLOGY}",
    }

    @property
    def group_size(self) -> int:
        return max(self.spec.leader_worker_template.size or 1, 1)

    @staticmethod
    def member_selector(pod: Pod) -> dict[str, str]:
        """Return the selector of the pod's StatefulSet: that of all leaders, or of its group."""
        is_leader = pod.labels.get(WORKER_INDEX_LABEL) == "0"
        index_label = WORKER_INDEX_LABEL if is_leader else GROUP_INDEX_LABEL
        return {key: pod.labels[key] for key in (NAME_LABEL, index_label) if key in pod.labels}

    def restarts_group(self, *, starting: bool) -> bool:
        """Return whether the loss of a worker restarts its group, which may still be `starting`."""
        policy = self.spec.leader_worker_template.restart_policy
        if policy in ("", "RecreateGroupOnPodRestart"):
            return not (starting and RECREATE_AFTER_START in self.metadata.annotations)
        return policy == "RecreateGroupAfterStart" and not starting

    def template_at(self, position: int) -> PodTemplate:
        """Return the template of the pod at this position of a group, where 0 is the leader."""
        group = self.spec.leader_worker_template
        if position == _LEADER and group.leader_template is not None:
            template = group.leader_template
        else:
            template = group.worker_template
        # Upstream also annotates the template with the group size, so a new size starts a rollout.
        annotations = {**template.metadata.annotations, _SIZE_ANNOTATION: str(self.group_size)}
        return replace(template, metadata=replace(template.metadata, annotations=annotations))

    def _with_template_at(self, position: int, template: PodTemplate) -> Self:
        """Return a copy with this template, without the annotation that `template_at` adds."""
        annotations = {
            k: v for k, v in template.metadata.annotations.items() if k != _SIZE_ANNOTATION
        }
        metadata = replace(template.metadata, annotations=annotations)
        # msgspec omits a field from JSON only if it is the default object itself. An equal copy
        # would appear in patches as an empty `metadata`.
        default_metadata = PodTemplate().metadata
        if metadata == default_metadata:
            metadata = default_metadata
        template = replace(template, metadata=metadata)
        field = "leader_template" if position == _LEADER else "worker_template"
        group = replace(self.spec.leader_worker_template, **{field: template})
        return self._with_spec(leader_worker_template=group)

    @property
    def _selected_positions(self) -> tuple[int, ...]:
        """The positions whose templates a change applies to.

        The first is the main one, which `template` returns.
        """
        if self.spec.leader_worker_template.leader_template is None:
            return (_WORKER,)  # the leader uses the workers' template too
        if self.for_leader is None:  # both; the leader's is the main one if there are no workers
            return (_WORKER, _LEADER) if self.group_size > 1 else (_LEADER, _WORKER)
        return (_LEADER,) if self.for_leader else (_WORKER,)

    def for_pod(self, pod: Pod) -> Self:
        """Return a copy in which changes apply only to the template that this pod comes from."""
        position = pod.labels.get(WORKER_INDEX_LABEL)
        return self if position is None else replace(self, for_leader=position == "0")

    @property
    def template(self) -> PodTemplate:
        return self.template_at(self._selected_positions[0])

    @property
    def template_path(self) -> tuple[str, ...]:
        return _LEADER_PATH if self._selected_positions[0] == _LEADER else _WORKER_PATH

    @property
    def templates(self) -> tuple[PodTemplate, ...]:
        return tuple(map(self.template_at, self._selected_positions))

    def with_template(self, template: PodTemplate) -> Self:
        return self._with_template_at(self._selected_positions[0], template)

    def with_each_template(self, change: Callable[[PodTemplate], PodTemplate]) -> Self:
        changed = self
        for position in self._selected_positions:
            changed = changed._with_template_at(position, change(self.template_at(position)))
        return changed

    def with_templates_of(self, other: Self) -> Self:
        other_group = other.spec.leader_worker_template
        group = replace(
            self.spec.leader_worker_template,
            leader_template=other_group.leader_template,
            worker_template=other_group.worker_template,
        )
        return self._with_spec(leader_worker_template=group)

    def with_templates_in(self, revision: Revision) -> Self:
        spec = revision.data.spec if isinstance(revision, ControllerRevision) else None
        group = (spec and spec.leader_worker_template) or LeaderWorkerTemplate()
        return self._with_spec(leader_worker_template=group)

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
        """Return how many pods a disruption budget expects if it selects the `covered` pods."""
        # The budget adds up the StatefulSets of its pods: the leaders', and one for each group.
        covers_leaders = False
        worker_groups: set[str] = set()
        for pod in covered:
            if pod.labels.get(WORKER_INDEX_LABEL) == "0":
                covers_leaders = True
            else:
                worker_groups.add(pod.labels.get(GROUP_INDEX_LABEL, ""))
        leaders = self.replicas if covers_leaders else 0
        return leaders + len(worker_groups) * (self.group_size - 1)

    @property
    def replaces_waiting_pods(self) -> bool:
        """Whether a template change also replaces pods that have never become Ready."""
        # This is certain only for workers: the leaders' StatefulSet may wait for a Pending leader.
        return self.for_leader is False

    @property
    def rollout_limits(self) -> RolloutLimits:
        """The limits of an update, in groups. maxSurge is rounded up, and maxUnavailable down."""
        rolling = self.spec.rollout_strategy.rolling_update_configuration
        groups = self.replicas
        surge = scaled_value(rolling.max_surge, groups, default=0, round_up=True)
        unavailable = scaled_value(rolling.max_unavailable, groups, default=1, round_up=False)
        return RolloutLimits(min(surge, groups), unavailable)

    @property
    def stops_at_once_with_gate(self) -> int:
        return min(self.rollout_limits.max_unavailable, self.replicas)

    @property
    def partition(self) -> int:
        """The number of groups, from the lowest up, that keep the old revision."""
        return self.spec.rollout_strategy.rolling_update_configuration.partition

    @property
    def replica_limits(self) -> RolloutLimits | None:
        return self.rollout_limits

    def why_old_pods_stay(self, pod: Pod, running: int, available: int) -> str | None:
        """Return "" if maxUnavailable lets no old pod stop until the new `pod` runs; else None."""
        group_index = parse_integer(pod.labels.get(GROUP_INDEX_LABEL, "")) or 0
        is_in_surge_group = group_index >= self.replicas
        return "" if is_in_surge_group and self.needs_spare_capacity else None

    def with_limits(self, max_surge: int, max_unavailable: int) -> Self:
        strategy = self.spec.rollout_strategy
        rolling = GroupRollingUpdate(self.partition, max_unavailable, max_surge)
        return self._with_spec(
            rollout_strategy=replace(strategy, rolling_update_configuration=rolling)
        )

    def ready_pods_kept(self, ready: int, pending_ordinal: int | None) -> int:
        """Return how many pods stay Ready during a rollout."""
        return (self.replicas - self.rollout_limits.max_unavailable) * self.group_size

    @property
    def strategy(self) -> object:
        return self.spec.rollout_strategy

    @property
    def strategy_summary(self) -> str:
        groups = f"{format_count(self.replicas, 'group')} of {self.group_size}"
        limits = self.rollout_limits
        return f"{groups}, surge {limits.max_surge}, unavailable {limits.max_unavailable}"

    @property
    def is_rolling_out(self) -> bool:
        return any((c.type, c.status) == ("UpdateInProgress", "True") for c in self.conditions)

    def may_have_changed_since(self, pod: Pod) -> bool:
        """Return whether the pod template may have changed since this pod was created."""
        # The status names no revision, but it shows whether all groups have the newest one.
        all_updated = self.conditions and not (self.is_rolling_out or self.partition)
        return not all_updated and super().may_have_changed_since(pod)

    @property
    def surge_pods(self) -> int:
        return self.rollout_limits.max_surge * self.group_size

    def validate(self) -> Iterator[InvalidField]:
        size = self.spec.leader_worker_template.size
        if size is not None and size < 1:
            yield InvalidField("spec.leaderWorkerTemplate.size", "must be at least 1")
        if self.replicas and self.rollout_limits == RolloutLimits(0, 0):
            field = "spec.rolloutStrategy.rollingUpdateConfiguration.maxUnavailable"
            yield InvalidField(field, "cannot be 0 if maxSurge is 0")
