"""The base classes of workload kinds, such as Deployment and Job.

They provide what can be read from the object without a simulation. Each kind extends `Workload`, or
any of `Scalable`, `Templated` and `Rollable`. The default implementations assume `spec.template`,
`spec.selector` and `spec.replicas`, as in a Deployment, and read other usual fields if the kind
declares them. How a kind behaves over time is in `replay/simulate/controllers/controller.py`.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from typing import Any, ClassVar, Final, NamedTuple, Self, TypeVar

from kschedx.base.record import replace
from kschedx.model.api.meta import Condition, LabelSelector, Object, OwnerReference, Struct
from kschedx.model.api.numbers import Int64
from kschedx.model.api.pod import Pod, PodTemplate
from kschedx.model.api.release import Release
from kschedx.model.api.selectors import SelectorError, parse
from kschedx.model.api.storage import PersistentVolumeClaimTemplate
from kschedx.model.api.validation import InvalidField
from kschedx.model.api.workloads.kruise import IN_PLACE_ONLY, validate_in_place_only
from kschedx.model.api.workloads.named_pod import NamedPod
from kschedx.model.api.workloads.strategy import RolloutLimits, StrategyChange

T = TypeVar("T")
REVISION_LABEL: Final = "controller-revision-hash"
"""The label that names the revision of a StatefulSet's or DaemonSet's pod."""
TEMPLATE_HASH_LABEL: Final = "pod-template-hash"
"""The label that names the ReplicaSet of a Deployment's pod."""
ROLLOUT_HASH_LABEL: Final = "rollouts-pod-template-hash"
"""The label that names the ReplicaSet of an Argo Rollout's pod."""
RESTART_ANNOTATION: Final = "kschedx.io/touched"
"""The pod template annotation that is set to start a rollout. It has no effect on scheduling."""
INVALID_POD: Final = "kschedx.io/invalid-pod"
"""Annotation of a pod template that says why the API server refuses its pods."""
CHANGED_FIELDS: Final = "kschedx.io/changed-fields"
"""Annotation that lists the changed fields of a pod template.

The model drops fields that scheduling ignores, such as `env`. If only those change, this annotation
still makes the new template differ from the old one.
"""


class RunCounts(NamedTuple):
    """The numbers of a Job's pods in each state."""

    active: int = 0
    succeeded: int = 0
    failed: int = 0


class WorkloadCondition(Condition, frozen=True):
    last_transition_time: str | None = None
    observed_generation: Int64 = 0


class ClaimRetentionPolicy(Struct, frozen=True):
    when_deleted: str = ""
    when_scaled: str = ""


class PodOwner(Object, frozen=True, kw_only=True):
    """An object with a pod template: a workload, or a CronJob, whose pods belong to its Jobs."""

    runs_to_completion: ClassVar[bool] = False
    """Whether the pods end by themselves, as those of a Job do."""
    runs_on_schedule: ClassVar[bool] = False
    """Whether it creates a Job for each run, so that a changed template applies to the next one."""

    @property
    def template(self) -> PodTemplate:
        raise NotImplementedError

    def with_template(self, template: PodTemplate) -> Self:
        raise NotImplementedError

    def with_template_annotation(self, key: str, value: str) -> Self:
        metadata = self.template.metadata
        metadata = replace(metadata, annotations={**metadata.annotations, key: value})
        return self.with_template(replace(self.template, metadata=metadata))


class Workload(PodOwner, frozen=True, kw_only=True):
    """An object whose controller creates pods from a template."""

    one_per_node: ClassVar[bool] = False
    """Whether the workload runs one pod on each of its nodes, as a DaemonSet does."""
    has_ordinals: ClassVar[bool] = False
    """Whether the pods are numbered and keep their names, as those of a StatefulSet do."""
    numbers_pods_in_sequence: ClassVar[bool] = False
    """Whether it names its pods NAME-0, NAME-1 and so on, and scales and updates them by number.

    The numbers of a LeaderWorkerSet and of an operator's pods form several sequences.
    """
    recreates_deleted_pods: ClassVar[bool] = False
    """Whether the controller always replaces a deleted pod that it owns directly.

    A Job does not, because the deletion may count as a failure. A Deployment owns no pods directly.
    """
    has_anonymous_pods: ClassVar[bool] = False
    """Whether answers count the pods that it owns directly, since their names mean nothing."""
    uses_replica_sets: ClassVar[bool] = False
    """Whether the pods belong to ReplicaSets of the workload, as those of a Deployment do."""
    holds_one_revision: ClassVar[bool] = False
    """Whether it runs one revision of its controller, if it has one, as a ReplicaSet does."""
    reports_refused_pods: ClassVar[bool] = False
    """Whether a condition says why a pod that it owns directly was refused, not only an event."""
    compares_amounts: ClassVar[bool] = False
    """Whether quantities in pod templates are compared by value, so that 1Ki equals 1024."""
    immutable_fields: ClassVar[tuple[str, ...]] = ()
    """The fields of the spec that an update must not change, besides the selector."""
    name_label: ClassVar[str] = ""
    """The label with the workload's name on its pods, and on the StatefulSets that own them.

    It is empty for a kind whose pods are found by their owner references.
    """
    strategy_resource: ClassVar[str] = ""
    """The kind's name with an API version, if its versions differ in `spec.updateStrategy`."""
    template_paths: ClassVar[tuple[tuple[str, ...], ...]] = (("template",),)
    """The paths below `spec` of all pod templates that a manifest can have."""

    @property
    def _spec(self) -> Any:
        return getattr(self, "spec")  # noqa: B009 - each kind declares its own type

    def _read(self, section: str, name: str, default: T) -> T:
        """Return a field of `spec` or `status`, or the default if the kind does not declare it."""
        return getattr(getattr(self, section, None), name, default)

    def _with_spec(self, **changes: Any) -> Self:
        return replace(self, spec=replace(self._spec, **changes))

    @property
    def kind(self) -> str:
        return self.kind_name

    @property
    def template(self) -> PodTemplate:
        template: PodTemplate | None = self._spec.template
        return PodTemplate() if template is None else template

    def with_template(self, template: PodTemplate) -> Self:
        return self._with_spec(template=template)

    @property
    def main_container(self) -> str:
        """The container that a change means if it names none; empty if the kind has no such one."""
        return ""

    @property
    def templates(self) -> tuple[PodTemplate, ...]:
        """All pod templates. There are several if the pods differ, as an operator's may."""
        return (self.template,)

    def with_each_template(self, change: Callable[[PodTemplate], PodTemplate]) -> Self:
        return self.with_template(change(self.template))

    def with_templates_of(self, other: Self) -> Self:
        """Return a copy with the pod templates of another version, as a rollback leaves it."""
        return self.with_template(other.template)

    def as_before(self, stored: Self) -> Self:
        """Return the stored version of the workload, in a form that compares with this one."""
        return stored

    @property
    def template_path(self) -> tuple[str, ...]:
        """The path of `template` below `spec`."""
        return self.template_paths[0]

    def for_pod(self, pod: Pod) -> Self:
        """Return a copy in which changes apply only to the template that this pod comes from."""
        return self

    @property
    def pod_update_policy(self) -> str:
        """OpenKruise's setting for updates in place, such as InPlaceOnly; empty for other kinds."""
        return ""

    def allowing_recreation(self) -> Self:
        """Return a copy that accepts any new pod template, unlike the policy InPlaceOnly."""
        return self

    @property
    def members(self) -> tuple[OwnerReference, ...]:
        """The direct owners of an operator's pods, such as StatefulSets; empty for other kinds."""
        return ()

    @property
    def named_pods(self) -> tuple[NamedPod, ...]:
        """The pods that each have a template of their own, as an operator's do; else empty."""
        return ()

    @staticmethod
    def member_selector(pod: Pod) -> dict[str, str]:
        """Return the selector of the StatefulSet that a simulation leaves out above the pod."""
        return {}

    @property
    def template_source(self) -> OwnerReference | None:
        """The other workload whose pod template this one uses; None if it has its own."""
        return None

    def with_template_of(self, source: Workload) -> Self:
        """Return a copy that uses the pod template of `source`, which `template_source` names."""
        return self

    @property
    def not_simulated(self) -> str:
        """The reason why this object cannot be simulated, although its kind can; usually empty."""
        return ""

    @property
    def claim_templates(self) -> tuple[PersistentVolumeClaimTemplate, ...]:
        """The templates from which the controller creates PersistentVolumeClaims for each pod."""
        return ()

    @property
    def claim_retention(self) -> ClaimRetentionPolicy | None:
        """The policy on deleting the claims of removed pods; None if the kind has no such one."""
        return None

    @property
    def first_ordinal(self) -> int:
        """The number of the first pod, if the workload numbers its pods in sequence."""
        return 0

    @property
    def selector(self) -> LabelSelector | None:
        """The immutable selector of the workload's pods."""
        selector: LabelSelector | None = self._spec.selector
        return selector

    @property
    def replicas(self) -> int:
        """The number of pods that the spec asks for; 0 for a kind that has no such number."""
        return 0

    @property
    def desired_pods(self) -> int:
        """The number of pods that should exist now, according to the spec and the status."""
        return self.replicas

    @property
    def run_counts(self) -> RunCounts:
        """The status's counts of pods that run to completion; all are 0 for other kinds."""
        return RunCounts()

    @property
    def has_ended(self) -> bool:
        """Whether a workload that runs to completion has completed or failed."""
        return False

    @property
    def is_out_of_retries(self) -> bool:
        """Whether the whole workload fails if one more of its pods fails."""
        return False

    @property
    def has_pods_to_update(self) -> bool:
        """Whether it runs one pod on each node, and some node lacks one of the current template."""
        return False

    @property
    def newest_revision(self) -> str:
        """The `REVISION_LABEL` of up-to-date pods; empty if the status does not tell it exactly."""
        return ""

    @property
    def conditions(self) -> tuple[WorkloadCondition, ...]:
        return self._read("status", "conditions", ())

    @property
    def observed_generation(self) -> int | None:
        """The last generation that the controller has seen; None if the kind reports no number."""
        seen: object = self._read("status", "observed_generation", None)
        return seen if isinstance(seen, int) else None

    @property
    def suspended(self) -> bool:
        """Whether the workload is set to run no pods for now."""
        return self._read("spec", "suspend", default=False)

    def resumed(self) -> Self:
        """Return the workload as it is when it is not suspended."""
        return self._with_spec(suspend=False) if self.suspended else self

    @property
    def paused(self) -> bool:
        """Whether the workload is set not to roll out changes for now."""
        return self._read("spec", "paused", default=False)

    @property
    def update_state(self) -> str:
        """How an unfinished update with steps stands, such as "has been aborted"; else empty."""
        return ""

    @property
    def creates_pods_in_order(self) -> bool:
        """Whether the next pod is created only when the earlier ones are Ready."""
        return False

    @property
    def replaces_pods(self) -> bool:
        """Whether the controller replaces the pods when the template changes."""
        return False

    @property
    def recreates(self) -> bool:
        """Whether all old pods stop before the first new pod is created."""
        return False

    @property
    def replaces_waiting_pods(self) -> bool:
        """Whether a template change also replaces pods that have never become Ready."""
        return self.recreates or (self.replaces_pods and not self.creates_pods_in_order)

    @property
    def replica_limits(self) -> RolloutLimits | None:
        """How far a rolling update may go above and below `replicas`: maxSurge and maxUnavailable.

        The value is None if the workload has no such pair of limits on its number of replicas, like
        a StatefulSet, a DaemonSet, or a Deployment with the Recreate strategy.
        """
        return None

    @property
    def why_none_unavailable(self) -> str:
        """A clause on the setting of a rolling update in which no pod may be unavailable."""
        return "maxUnavailable is 0"

    def why_old_pods_stay(self, pod: Pod, running: int, available: int) -> str | None:
        """Return why no old pod stops before the new `pod` runs; None if one may stop by itself.

        The result is a clause that begins with "as", or empty if the reason is maxUnavailable.
        `running` and `available` count the workload's pods.
        """
        limits = self.replica_limits
        if limits is None or available > self.replicas - limits.max_unavailable:
            return None
        return ""

    def validate(self) -> Iterator[InvalidField]:
        """Yield the fields that the API server would reject. Defaults must be filled in already."""
        yield from ()

    def validate_gates(self, server: Release, before: Object | None) -> Iterator[InvalidField]:
        """Yield the values that need a feature gate that is off. `before` is the stored object."""
        yield from ()

    def validate_update(
        self, before: Self, fields: Collection[str], template_fields: Collection[str]
    ) -> Iterator[InvalidField]:
        """Yield the immutable fields that differ between `before` and this custom workload.

        `fields` names the changed fields of the spec, and `template_fields` those of the pod
        template. Both may include fields that kschedx does not model.
        """
        if before.selector and before.selector != self.selector:
            yield InvalidField.immutable("spec.selector")
        for name in self.immutable_fields:
            if name in fields:
                yield InvalidField.immutable(f"spec.{name}")
        if self.pod_update_policy == IN_PLACE_ONLY:
            yield from validate_in_place_only(before.template, self.template, template_fields)


class Scalable(Workload, frozen=True, kw_only=True):
    """A workload whose number of replicas can be set."""

    @property
    def replicas(self) -> int:
        replicas: int | None = self._spec.replicas
        return 1 if replicas is None else replicas

    def with_replicas(self, replicas: int) -> Self:
        return self._with_spec(replicas=replicas)

    def expected_pods(self, covered: Iterable[Pod]) -> int:
        """Return how many pods a disruption budget over these pods of the workload expects."""
        return self.replicas


class Templated(Workload, frozen=True, kw_only=True):
    """A workload whose pod template can be changed while it runs."""

    generated_terms: ClassVar[Mapping[str, str]] = {}
    """The settings for which the controller adds affinity terms, by the label that they select."""

    def validate(self) -> Iterator[InvalidField]:
        if not self._selects_template():
            yield InvalidField("spec.selector", "does not match the labels of the template")
        if self.template.spec.restart_policy != "Always":
            yield InvalidField("spec.template.spec.restartPolicy", "must be Always")

    @property
    def partition(self) -> int:
        """The number of replicas that keep the old revision, even if their pods are recreated."""
        return 0

    @property
    def group_size(self) -> int:
        """The number of pods in each replica, including its leader."""
        return 1

    def restarts_group(self, *, starting: bool) -> bool:
        """Return whether the loss of a worker restarts its group, which may have Pending pods."""
        return False

    def is_template_current_for(self, pod: Pod) -> bool:
        """Return whether the workload's pod is known to come from the current pod template."""
        return False

    def may_have_changed_since(self, pod: Pod) -> bool:
        if self.metadata.controller is not None:
            return False  # the template of a Deployment's ReplicaSet never changes
        generation = self.metadata.generation
        return generation != 1 and pod.labels.get("pod-template-generation") != str(generation)

    def _selects_template(self) -> bool:
        """Return whether the selector matches the template's labels, or is missing or invalid."""
        try:
            return not self.selector or parse(self.selector).matches(self.template.metadata.labels)
        except SelectorError:
            return True


class Rollable(Templated, frozen=True, kw_only=True):
    """A workload that rolls out a changed pod template."""

    revision_label: ClassVar[str] = REVISION_LABEL
    """The pod label whose value differs between revisions."""
    service_annotation: ClassVar[str] = ""
    """The annotation of the Services whose selectors its controller moves to each new revision."""
    restart_is_rollout: ClassVar[bool] = True
    """Whether a restart changes the pod template, as `kubectl rollout restart` does."""

    @property
    def replaces_pods(self) -> bool:
        return True

    @property
    def deletes_pods_of_members(self) -> bool:
        """Whether an operator deletes the old pods of `members`, in place of their controllers."""
        return False

    @property
    def min_ready_seconds(self) -> int:
        """The time that a pod must be Ready before it counts as available."""
        return self._read("spec", "min_ready_seconds", 0)

    @property
    def strategy(self) -> object:
        """All settings that control the rollout, as one value that can be compared."""
        return None

    @property
    def strategy_summary(self) -> str:
        """The strategy in a few words for a headline, such as "surge 1, unavailable 0"."""
        return ""

    @property
    def revision_names(self) -> tuple[str, str]:
        """The status's `currentRevision` and `updateRevision`; empty if it does not name them."""
        read = self._read
        return read("status", "current_revision", ""), read("status", "update_revision", "")

    @property
    def ready_in_status(self) -> int:
        """The Ready pods that its controller reports; 0 for a kind whose count is not read."""
        return 0

    @property
    def progress_deadline(self) -> int | None:
        """The seconds without progress after which its rollout counts as failed."""
        return None

    @property
    def is_rolling_out(self) -> bool:
        """Whether the status shows that some pods do not have the newest revision yet."""
        current, update = self.revision_names
        return update not in ("", current)

    @property
    def surge_pods(self) -> int:
        """The maximum number of pods beyond `replicas` during a rollout."""
        return 0

    @property
    def needs_spare_capacity(self) -> bool:
        """Whether a new pod must be available before any old pod may stop."""
        limits = self.replica_limits
        return limits is not None and limits.max_unavailable == 0 and self.surge_pods > 0

    @property
    def has_simple_rollout(self) -> bool:
        """Whether a capacity check can prove that the rollout completes, without a simulation.

        The check passes if each new pod fits on its old pod's node, and `surge_pods` extra pods fit
        in the cluster. If the check fails, the rollout is still simulated.
        """
        return False

    def ready_pods_kept(self, ready: int, pending_ordinal: int | None) -> int:
        """Return how many pods the update strategy keeps Ready during a rollout.

        The rollout starts with `ready` Ready pods and one Pending pod. `pending_ordinal` is that
        pod's ordinal, if it has one. The result is not limited to the range from 0 to `ready`.
        """
        return ready

    def with_limits(self, max_surge: int, max_unavailable: int) -> Self:
        """Return a copy with these limits. Each kind that has `replica_limits` implements it."""
        raise NotImplementedError

    def max_unavailable_of(self, pods: int) -> int:
        """Return how many of so many pods may be unavailable during a rolling update."""
        return self.replica_limits.max_unavailable if self.replica_limits else 1

    def with_partition(self, partition: int) -> Self:
        """Return a copy with this partition. Each kind that numbers its pods in sequence has it."""
        raise NotImplementedError

    def leaner_strategies(self) -> Iterator[StrategyChange]:
        """Yield the changes besides a lower maxSurge with which a rollout needs less room."""
        yield from ()

    def one_pod_at_a_time(self) -> Self:
        """Return a copy of this OnDelete workload, changed to replace its pods one at a time.

        This imitates a person who deletes the old pods by hand. Use it if `replaces_pods` is false.
        """
        return self


def as_rollable(item: Object | None) -> Rollable | None:
    """Return the object if it is a workload with rollouts, and otherwise None."""
    return item if isinstance(item, Rollable) else None


def is_suspended(item: Object | None) -> bool:
    """Return whether the object is a workload that is set to run no pods for now."""
    return isinstance(item, Workload) and item.suspended


def runs_on_schedule(item: Object) -> bool:
    """Return whether the object creates a Job for each run, like a CronJob."""
    return isinstance(item, PodOwner) and item.runs_on_schedule


def runs_to_completion(item: Object) -> bool:
    """Return whether the object is a bare Pod, or a workload whose pods finish, like a Job."""
    return item.runs_to_completion if isinstance(item, Workload) else isinstance(item, Pod)


def strategy_of(item: Object | None) -> object:
    """Return the settings that say how a workload replaces its pods."""
    rollable = as_rollable(item)
    return None if rollable is None else rollable.strategy
