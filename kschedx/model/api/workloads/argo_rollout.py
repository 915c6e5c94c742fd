"""The Rollout of Argo Rollouts: a Deployment-like workload with canary or blue-green updates.

A canary update follows `steps`, each of which may raise the "weight", the share of the traffic that
new pods get. A blue-green update starts the new pods beside the old ones, and then switches the
traffic. The API types come first. `ArgoRollout`, at the end, says how many extra pods an update
needs, and which changes of the strategy would need fewer. Its overridden members are documented in
the base classes `Workload` and `Rollable`.

Upstream: argo-rollouts pkg/apis/rollouts/v1alpha1/types.go, validation/validation.go (v1.10.2).
"""

import math
import re
from collections.abc import Collection, Iterator, Mapping
from typing import ClassVar, Final, Self

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import field, replace
from kschedx.model.api.json_patch import Operation
from kschedx.model.api.meta import IntOrString, LabelSelector, ObjectMeta, OwnerReference
from kschedx.model.api.numbers import Int32, parse_integer, scaled_value
from kschedx.model.api.pod import Affinity, Pod, PodAffinity, PodAffinityTerm, PodTemplate
from kschedx.model.api.struct import Struct
from kschedx.model.api.validation import InvalidField
from kschedx.model.api.workloads.revision import Revision
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.strategy import RolloutLimits, StrategyChange, int_or_percent
from kschedx.model.api.workloads.workload import (
    ROLLOUT_HASH_LABEL,
    Scalable,
    Workload,
    WorkloadCondition,
)

SCALE_DOWN_DEADLINE: Final = "scale-down-deadline"
"""The annotation with the time at which a Rollout's old ReplicaSet is scaled down."""
_DURATION_PART: Final = lazy_compile(r"(\d{1,12}(?:\.\d*)?|\.\d+)(h|ms|m|s|us|µs|ns)", re.ASCII)
_SECONDS_PER_UNIT: Final = frozendict() | {
    "h": 3600,
    "m": 60,
    "s": 1,
    "ms": 1e-3,
    "us": 1e-6,
    "µs": 1e-6,
    "ns": 1e-9,
}
_REQUIRED: Final = "requiredDuringSchedulingIgnoredDuringExecution"
_PREFERRED: Final = "preferredDuringSchedulingIgnoredDuringExecution"
_CANARY_PATH: Final = "/spec/strategy/canary"
_SMALLER_STEP_PERCENTS: Final = (25, 10, 5)
"""The step sizes, in percent of the traffic, that are proposed in place of larger steps."""


class Present(Struct, frozen=True):
    """A section of a Rollout that matters only by being present, such as an analysis."""


class RolloutPause(Struct, frozen=True):
    duration: IntOrString | None = None

    @property
    def seconds(self) -> int | None:
        """The length of the pause; None if it waits for a person, and -1 if it is invalid."""
        duration = self.duration
        if not isinstance(duration, str):
            return duration
        if (seconds := parse_integer(duration)) is not None:
            return seconds
        # What remains must be a Go duration, such as "1m30s".
        unparsed = _DURATION_PART.sub("", duration)
        if not duration or unparsed:
            return -1
        parts = _DURATION_PART.findall(duration)
        return int(sum(float(number) * _SECONDS_PER_UNIT[unit] for number, unit in parts))


class SetCanaryScale(Struct, frozen=True):
    weight: Int32 | None = None
    replicas: Int32 | None = None
    match_traffic_weight: bool = False


class CanaryStep(Struct, frozen=True):
    set_weight: Int32 | None = None
    pause: RolloutPause | None = None
    set_canary_scale: SetCanaryScale | None = None
    analysis: Present | None = None
    experiment: Present | None = None
    plugin: Present | None = None

    @property
    def changes_scale(self) -> bool:
        """Whether the step can change the number of canary pods."""
        return self.set_weight is not None or self.set_canary_scale is not None

    @property
    def waits_for_result(self) -> bool:
        """Whether the step waits for a result that kschedx cannot know, such as an analysis."""
        return (self.analysis, self.experiment, self.plugin) != (None, None, None)

    def __str__(self) -> str:
        if self.set_weight is not None:
            return f"setWeight {self.set_weight}"
        if self.set_canary_scale is not None:
            return "setCanaryScale"
        for name in ("pause", "analysis", "experiment", "plugin"):
            if getattr(self, name) is not None:
                return name
        return "route"  # setHeaderRoute or setMirrorRoute, which are not read


class PreferredApart(Struct, frozen=True):
    """The preferred form of the anti-affinity between new and stable pods."""

    weight: Int32 = 0


class RolloutAntiAffinity(Struct, frozen=True):
    required: Present | None = field(name=_REQUIRED, default=None)
    preferred: PreferredApart | None = field(name=_PREFERRED, default=None)


class TrafficRouting(Struct, frozen=True):
    max_traffic_weight: Int32 | None = None


class ReplicaProgressThreshold(Struct, frozen=True):
    type: str = ""
    value: Int32 = 0


class UpdateSettings(Struct, frozen=True):
    """The settings that the canary and blue-green strategies share."""

    max_unavailable: IntOrString | None = None
    anti_affinity: RolloutAntiAffinity | None = None
    scale_down_delay_seconds: Int32 | None = None
    scale_down_delay_revision_limit: Int32 | None = None
    abort_scale_down_delay_seconds: Int32 | None = None


class CanaryStrategy(UpdateSettings, frozen=True):
    steps: tuple[CanaryStep, ...] = ()
    max_surge: IntOrString | None = None
    traffic_routing: TrafficRouting | None = None
    dynamic_stable_scale: bool = False
    min_pods_per_replica_set: Int32 | None = None
    replica_progress_threshold: ReplicaProgressThreshold | None = None
    analysis: Present | None = None
    canary_metadata: ObjectMeta | None = None
    stable_metadata: ObjectMeta | None = None

    @property
    def has_traffic_routing(self) -> bool:
        """Whether a router splits the traffic, so that the pod counts do not have to."""
        return self.traffic_routing is not None

    @property
    def max_weight(self) -> int:
        """The weight that stands for all traffic."""
        configured = self.traffic_routing and self.traffic_routing.max_traffic_weight
        return configured if configured and configured > 0 else 100


class BlueGreenStrategy(UpdateSettings, frozen=True):
    preview_replica_count: Int32 | None = None
    auto_promotion_enabled: bool | None = None
    auto_promotion_seconds: Int32 = 0
    pre_promotion_analysis: Present | None = None
    post_promotion_analysis: Present | None = None
    preview_metadata: ObjectMeta | None = None
    active_metadata: ObjectMeta | None = None


class ArgoStrategy(Struct, frozen=True):
    canary: CanaryStrategy | None = None
    blue_green: BlueGreenStrategy | None = None


class WorkloadRef(Struct, frozen=True):
    kind: str = ""
    name: str = ""
    scale_down: str = ""


class RollbackWindow(Struct, frozen=True):
    revisions: Int32 = 0


class ArgoRolloutSpec(Struct, frozen=True):
    replicas: Int32 | None = None
    selector: LabelSelector | None = None
    template: PodTemplate | None = None
    workload_ref: WorkloadRef | None = None
    strategy: ArgoStrategy = ArgoStrategy()
    min_ready_seconds: Int32 = 0
    paused: bool = False
    progress_deadline_seconds: Int32 | None = None
    progress_deadline_abort: bool = False
    restart_at: str | None = None
    rollback_window: RollbackWindow | None = None


class PauseCondition(Struct, frozen=True):
    start_time: str | None = None


class WeightDestination(Struct, frozen=True):
    weight: Int32 = 0
    pod_template_hash: str = ""


class TrafficWeights(Struct, frozen=True):
    canary: WeightDestination = WeightDestination()
    stable: WeightDestination = WeightDestination()


class CanaryStatus(Struct, frozen=True):
    weights: TrafficWeights | None = None


class BlueGreenStatus(Struct, frozen=True):
    active_selector: str = ""
    scale_up_preview_check_point: bool = False


class ArgoRolloutStatus(Struct, frozen=True):
    stable_rs: str = field(name="stableRS", default="")
    current_pod_hash: str = ""
    current_step_index: Int32 | None = None
    abort: bool = False
    promote_full: bool = False
    controller_pause: bool = False
    pause_conditions: tuple[PauseCondition, ...] = ()
    canary: CanaryStatus = CanaryStatus()
    blue_green: BlueGreenStatus = BlueGreenStatus()
    restarted_at: str | None = None
    observed_generation: IntOrString | None = None
    conditions: tuple[WorkloadCondition, ...] = ()


class ReferencedTemplate(Struct, frozen=True):
    """The pod template and selector of the workload that a Rollout's `workloadRef` names."""

    template: PodTemplate = PodTemplate()
    selector: LabelSelector | None = None


class ArgoRollout(Scalable, Rollable, frozen=True, kw_only=True):
    """The kind Rollout. Its "stable" pods are those of the last fully promoted template."""

    spec: ArgoRolloutSpec = ArgoRolloutSpec()
    status: ArgoRolloutStatus = ArgoRolloutStatus()
    referenced: ReferencedTemplate | None = None
    """The template and selector that `workloadRef` points to. kschedx fills this field in."""

    kind_name: ClassVar[str] = "Rollout"
    uses_replica_sets: ClassVar[bool] = True
    revision_label: ClassVar[str] = ROLLOUT_HASH_LABEL
    service_annotation: ClassVar[str] = "argo-rollouts.argoproj.io/managed-by-rollouts"
    restart_is_rollout: ClassVar[bool] = False
    generated_terms: ClassVar[Mapping[str, str]] = {ROLLOUT_HASH_LABEL: "setting antiAffinity"}

    @property
    def canary(self) -> CanaryStrategy:
        """The canary strategy; one without steps if the Rollout is blue-green."""
        return self.spec.strategy.canary or CanaryStrategy()

    @property
    def strategy_settings(self) -> UpdateSettings:
        """The strategy in use, blue-green or canary, for reading the settings that both have."""
        return self.spec.strategy.blue_green or self.canary

    @property
    def is_basic_canary(self) -> bool:
        """Whether this is a canary without traffic routing. Only then does maxSurge apply."""
        return self.spec.strategy.blue_green is None and not self.canary.has_traffic_routing

    @property
    def template(self) -> PodTemplate:
        """The Rollout's own pod template, or that of the workload that `workloadRef` names."""
        if self.spec.workload_ref is None:
            return super().template
        return (self.referenced or ReferencedTemplate()).template

    def with_template(self, template: PodTemplate) -> Self:
        if self.spec.workload_ref is None:
            return super().with_template(template)
        referenced = self.referenced and replace(self.referenced, template=template)
        return replace(self, referenced=referenced)

    @property
    def selector(self) -> LabelSelector | None:
        return self.spec.selector or (self.referenced.selector if self.referenced else None)

    @property
    def template_source(self) -> OwnerReference | None:
        source = self.spec.workload_ref
        return None if source is None else OwnerReference(source.kind, source.name)

    @property
    def role_metadata(self) -> tuple[ObjectMeta, ObjectMeta]:
        """The extra labels and annotations of new pods, and those of stable pods."""
        new = self.canary.canary_metadata
        stable = self.canary.stable_metadata
        if (blue_green := self.spec.strategy.blue_green) is not None:
            new = blue_green.preview_metadata
            stable = blue_green.active_metadata
        return new or ObjectMeta(), stable or ObjectMeta()

    def without_controller_additions(self, template: PodTemplate) -> PodTemplate:
        """Return a ReplicaSet's template without the metadata and anti-affinity that Argo adds."""
        added = {ROLLOUT_HASH_LABEL}
        for role_metadata in self.role_metadata:
            added.update(role_metadata.labels, role_metadata.annotations)
        metadata = ObjectMeta(
            labels={k: v for k, v in template.metadata.labels.items() if k not in added},
            annotations={k: v for k, v in template.metadata.annotations.items() if k not in added},
            facts=template.metadata.facts,
        )
        affinity = template.spec.affinity or Affinity()
        terms = affinity.pod_anti_affinity or PodAffinity()
        required = (term for term in terms.required if not _is_added_by_argo(term))
        preferred = (one for one in terms.preferred if not _is_added_by_argo(one.pod_affinity_term))
        terms = PodAffinity(tuple(required), tuple(preferred))
        affinity = replace(affinity, pod_anti_affinity=None if terms == PodAffinity() else terms)
        spec = replace(template.spec, affinity=None if affinity == Affinity() else affinity)
        return PodTemplate(metadata=metadata, spec=spec)

    def with_templates_in(self, revision: Revision) -> Self:
        return self.with_template(self.without_controller_additions(revision.template))

    def with_template_of(self, source: Workload) -> Self:
        return replace(self, referenced=ReferencedTemplate(source.template, source.selector))

    @property
    def rollout_limits(self) -> RolloutLimits:
        """The values of maxSurge and maxUnavailable, as numbers of pods."""
        replicas = self.replicas
        max_unavailable = self.strategy_settings.max_unavailable
        unavailable = scaled_value(max_unavailable, replicas, default="25%", round_up=False)
        if self.spec.strategy.blue_green is not None:
            return RolloutLimits(0, min(unavailable, replicas))
        surge = scaled_value(self.canary.max_surge, replicas, default="25%", round_up=True)
        if surge == 0 and unavailable == 0:
            unavailable = 1  # otherwise the update could never replace a pod
        return RolloutLimits(surge, min(unavailable, replicas))

    @property
    def replica_limits(self) -> RolloutLimits | None:
        return self.rollout_limits if self.is_basic_canary else None

    def with_limits(self, max_surge: int, max_unavailable: int) -> Self:
        canary = replace(self.canary, max_surge=max_surge, max_unavailable=max_unavailable)
        return self._with_spec(strategy=ArgoStrategy(canary))

    def ready_pods_kept(self, ready: int, pending_ordinal: int | None) -> int:
        """Return how many pods stay Ready during an update: all, except in a basic canary."""
        return self.replicas - (self.rollout_limits.max_unavailable if self.is_basic_canary else 0)

    @property
    def strategy(self) -> object:
        return self.spec.strategy, self.spec.paused

    @property
    def strategy_summary(self) -> str:
        if self.spec.strategy.blue_green is not None:
            return "blue-green"
        if self.canary.has_traffic_routing:
            return "canary with traffic routing"
        limits = self.rollout_limits
        return f"canary, surge {limits.max_surge}, unavailable {limits.max_unavailable}"

    @property
    def is_rolling_out(self) -> bool:
        return self.status.current_pod_hash != self.status.stable_rs and not self.status.abort

    @property
    def unfinished_update_text(self) -> str:
        """A phrase on an unfinished update, such as "has been aborted"; empty if there is none."""
        status = self.status
        if status.abort:
            return "has been aborted"
        if not (status.stable_rs and status.current_pod_hash and self.is_rolling_out):
            return ""
        state = "is paused" if status.pause_conditions or self.paused else "is under way"
        return f"{state} at {self._current_step}" if self._current_step else state

    @property
    def _current_step(self) -> str:
        """The canary's step, such as "step 1 of 3 (setWeight 10)"; empty if it is at none."""
        steps = self.canary.steps
        index = self.status.current_step_index or 0
        if not 0 <= index < len(steps):
            return ""
        return f"step {index + 1} of {len(steps)} ({steps[index]})"

    @property
    def surge_pods(self) -> int:
        """The most extra pods during an update: a full second set, except in a basic canary."""
        return self.rollout_limits.max_surge if self.is_basic_canary else self.replicas

    @property
    def needs_spare_capacity(self) -> bool:
        return self.surge_pods > 0 and self.replicas > 0

    def why_old_pods_stay(self, pod: Pod, running: int, available: int) -> str | None:
        """Return a clause on why no old pod stops until the new `pod` runs.

        The result is "" if the reason is maxUnavailable, and None if an old pod may still stop.
        """
        is_new = pod.labels.get(ROLLOUT_HASH_LABEL) != self.status.stable_rs
        if not is_new or self.status.abort or available < running:
            return None
        if self.spec.strategy.blue_green is not None:
            return "as blue-green switches only when all new pods run"
        if self._current_step:
            return f"as {self._current_step} requires"
        if self.canary.has_traffic_routing:
            return "as traffic moves only to running pods"
        return ""

    @property
    def not_simulated_reason(self) -> str:
        """The reason why kschedx cannot simulate this Rollout; empty if it can."""
        source = self.spec.workload_ref
        if source is not None and self.referenced is None:
            return f"its template is in {source.kind} {source.name}, which was not found"
        problem = next(self._problems(), "")
        return f"Argo Rollouts rejects {problem}" if problem else ""

    def _problems(self) -> Iterator[str]:
        """Yield the settings for which the controller reports InvalidSpec and does nothing."""
        canary = self.canary
        strategy = self.spec.strategy
        if (strategy.canary is None) == (strategy.blue_green is None):
            yield "a strategy that is not either canary or blueGreen"
        if not self.template.spec.containers:
            yield "a template without containers"
        limits = (canary.max_surge, canary.max_unavailable)
        both_are_set_to_zero = None not in limits and not any(map(int_or_percent, limits))
        if both_are_set_to_zero:
            yield "maxSurge 0 together with maxUnavailable 0"
        preview_replicas = (strategy.blue_green or BlueGreenStrategy()).preview_replica_count or 0
        if min(*map(int_or_percent, limits), self.replicas, preview_replicas) < 0:
            yield "a negative number of pods"
        yield from self._canary_problems()

    def _canary_problems(self) -> Iterator[str]:
        canary = self.canary
        if not canary.has_traffic_routing:
            if canary.dynamic_stable_scale:
                yield "dynamicStableScale without trafficRouting"
            if canary.scale_down_delay_seconds is not None:
                yield "scaleDownDelaySeconds without trafficRouting"
            if any(step.set_canary_scale is not None for step in canary.steps):
                yield "setCanaryScale without trafficRouting"
        if canary.dynamic_stable_scale and canary.scale_down_delay_seconds is not None:
            yield "dynamicStableScale together with scaleDownDelaySeconds"
        for number, step in enumerate(canary.steps, 1):
            if not 0 <= (step.set_weight or 0) <= canary.max_weight:
                yield f"the weight of step {number}"
            if step.pause is not None and (step.pause.seconds or 0) < 0:  # negative or unparsable
                yield f"the duration of step {number}"

    def validate(self) -> Iterator[InvalidField]:
        yield from ()  # the API server stores even a Rollout that its controller rejects

    def validate_update(
        self, before: Self, fields: Collection[str], template_fields: Collection[str]
    ) -> Iterator[InvalidField]:
        yield from ()  # the API server also accepts a change of any field

    def leaner_strategies(self) -> Iterator[StrategyChange]:
        """Yield changes of the strategy with which an update needs less room in the cluster."""
        anti_affinity = self.strategy_settings.anti_affinity
        if anti_affinity is not None and anti_affinity.required is not None:
            yield from self._anti_affinity_changes()
        if self.canary.has_traffic_routing:
            yield from self._dynamic_scaling_changes()

    def _anti_affinity_changes(self) -> Iterator[StrategyChange]:
        """Yield changes that let new pods run on the same nodes as stable pods."""
        section = "canary" if self.spec.strategy.blue_green is None else "blueGreen"
        make_preferred: Operation = {
            "op": "replace",
            "path": f"/spec/strategy/{section}/antiAffinity",
            "value": {_PREFERRED: {"weight": 100}},
        }
        action = "make the antiAffinity preferred instead of required"
        drawbacks = ["new pods may share a node with stable ones"]
        yield StrategyChange.of(["antiAffinity"], action, drawbacks, (make_preferred,))
        has_own_template = not self.template_source  # otherwise a patch cannot add a pod label
        if self.is_rolling_out and has_own_template:
            # An existing ReplicaSet keeps its rule, and only a new template gets another one.
            label_path = "/spec/template/metadata/labels/anti-affinity"
            yield StrategyChange.of(
                ["antiAffinity", "labels"],
                f"{action}, and add a pod label to restart the update",
                drawbacks,
                (make_preferred, {"op": "add", "path": label_path, "value": "preferred"}),
            )

    def _dynamic_scaling_changes(self) -> Iterator[StrategyChange]:
        """Yield changes that stop stable pods as traffic leaves them, in ever smaller steps.

        The first change sets dynamicStableScale, unless it is set already. Each later change also
        adds canary steps, because a smaller step needs fewer extra pods.
        """
        canary = self.canary
        patch: list[Operation] = []
        settings: list[str] = []
        action = ""
        drawbacks = ["each new step moves traffic without a pause"]
        if not canary.dynamic_stable_scale:
            patch.append({"op": "add", "path": f"{_CANARY_PATH}/dynamicStableScale", "value": True})
            settings.append("dynamicStableScale")
            action = "set dynamicStableScale"
            drawbacks = ["stable pods stop as traffic leaves them, so an abort takes longer"]
            if canary.scale_down_delay_seconds is not None:
                patch.append({"op": "remove", "path": f"{_CANARY_PATH}/scaleDownDelaySeconds"})
                settings.append("scaleDownDelaySeconds")
                action += " instead of scaleDownDelaySeconds"
            yield StrategyChange.of(settings, action, drawbacks, tuple(patch))
            action += " and "
        if self.is_rolling_out:
            drawbacks.append("the update starts again at its first step")
        for percent in _SMALLER_STEP_PERCENTS:
            increase = max(canary.max_weight * percent // 100, 1)
            if added_steps := tuple(self._add_intermediate_steps(increase)):
                yield StrategyChange.of(
                    [*settings, "steps", increase],
                    f"{action}add steps that raise the weight by at most {increase}",
                    drawbacks,
                    (*patch, *added_steps),
                )
            if math.ceil(self.replicas * percent / 100) <= 1:
                return  # a step cannot add less than one pod

    def _add_intermediate_steps(self, increase: int) -> Iterator[Operation]:
        """Yield operations that add steps wherever the weight rises by more than `increase`."""
        steps = self.canary.steps
        index = 0  # the position in the patched list, which grows with each added step
        previous_weight = 0
        if not steps:
            yield {"op": "add", "path": f"{_CANARY_PATH}/steps", "value": []}
        # After the last step, the weight rises to its maximum.
        final_step = CanaryStep(set_weight=self.canary.max_weight)
        for step in (*steps, final_step):
            if step.set_weight is not None:
                for weight in range(previous_weight + increase, step.set_weight, increase):
                    path = f"{_CANARY_PATH}/steps/{index}"
                    yield {"op": "add", "path": path, "value": {"setWeight": weight}}
                    index += 1
                previous_weight = step.set_weight
            index += 1


def _is_added_by_argo(term: PodAffinityTerm) -> bool:
    """Return whether this is the anti-affinity term that Argo Rollouts adds against stable pods."""
    rules = term.label_selector.match_expressions if term.label_selector is not None else ()
    return any(rule.key == ROLLOUT_HASH_LABEL and rule.operator == "In" for rule in rules)
