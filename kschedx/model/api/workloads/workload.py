"""The base classes of workload kinds, such as Deployment and Job.

Other code asks these classes about a workload, such as "are its pods numbered?", instead of testing
for its kind. Most members here are only a default, which the kinds that differ override. The
defaults assume `spec.template`, `spec.selector` and `spec.replicas`, as in a Deployment, and read
other usual fields if the kind declares them. The pods of an operator's custom resource, such as a
Kafka, also form a workload: see `NamedPods`.

Each kind extends `Workload`, or any of `Scalable`, `Templated` and `Rollable` (in `rollable.py`).
These classes provide what can be read from the object itself. How a kind behaves over time is in
`replay/simulate/controllers/controller.py`.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from typing import Any, ClassVar, Final, NamedTuple, Self

from kschedx.base.record import replace
from kschedx.model.api.meta import Condition, LabelSelector, Object, OwnerReference, with_facts
from kschedx.model.api.numbers import Int64
from kschedx.model.api.pod import Pod, PodTemplate
from kschedx.model.api.release import Release
from kschedx.model.api.selectors import SelectorError, parse_label_selector
from kschedx.model.api.storage import PersistentVolumeClaimTemplate
from kschedx.model.api.struct import Struct
from kschedx.model.api.validation import InvalidField
from kschedx.model.api.workloads.kruise import IN_PLACE_ONLY, validate_in_place_only
from kschedx.model.api.workloads.named_pod import NamedPod
from kschedx.model.api.workloads.strategy import RolloutLimits

REVISION_LABEL: Final = "controller-revision-hash"
"""The label that names the revision of a StatefulSet's or DaemonSet's pod."""
TEMPLATE_HASH_LABEL: Final = "pod-template-hash"
"""The label that names the ReplicaSet of a Deployment's pod."""
ROLLOUT_HASH_LABEL: Final = "rollouts-pod-template-hash"
"""The label that names the ReplicaSet of an Argo Rollout's pod."""
RESTARTED_AT: Final = "kubectl.kubernetes.io/restartedAt"
"""The annotation of a pod template that `kubectl rollout restart` sets."""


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
    """Whether the object creates a Job for each run, so that a change applies to the next run."""

    @property
    def template(self) -> PodTemplate:
        raise NotImplementedError

    def with_template(self, template: PodTemplate) -> Self:
        raise NotImplementedError

    def with_template_facts(self, **changes: Any) -> Self:
        return self.with_template(with_facts(self.template, **changes))


class Workload(PodOwner, frozen=True, kw_only=True):
    """An object whose controller creates pods from a template."""

    one_per_node: ClassVar[bool] = False
    """Whether the workload runs one pod on each of its nodes, as a DaemonSet does."""
    has_ordinals: ClassVar[bool] = False
    """Whether the pods are numbered and keep their names, as those of a StatefulSet do."""
    numbers_pods_in_sequence: ClassVar[bool] = False
    """Whether the pods are named NAME-0, NAME-1 and so on, and are scaled and updated by number.

    This is False for a LeaderWorkerSet and for an operator's pods, whose numbers form several
    sequences.
    """
    recreates_deleted_pods: ClassVar[bool] = False
    """Whether the controller always replaces a deleted pod that it owns directly.

    A Job does not, because the deletion may count as a failure. A Deployment owns no pods directly.
    """
    has_anonymous_pods: ClassVar[bool] = False
    """Whether the pods that the workload owns directly have random names, as a ReplicaSet's do.

    Such names mean nothing to the user, so the output counts the pods instead of naming them.
    """
    uses_replica_sets: ClassVar[bool] = False
    """Whether the pods belong to ReplicaSets of the workload, as those of a Deployment do."""
    holds_one_revision: ClassVar[bool] = False
    """Whether the workload is one revision of its owner, as a ReplicaSet is of its Deployment."""
    reports_refused_pods: ClassVar[bool] = False
    """Whether a status condition says why the API server has refused the workload's own pods.

    For other kinds, only an event says that.
    """
    compares_amounts: ClassVar[bool] = False
    """Whether quantities in pod templates are compared by value, so that 1Ki equals 1024."""
    immutable_fields: ClassVar[tuple[str, ...]] = ()
    """The fields of the spec that an update must not change, besides the selector."""
    name_label: ClassVar[str] = ""
    """The label that holds the workload's name, on its pods and on their StatefulSets.

    It is empty for a kind whose pods are found by their owner references.
    """
    strategy_resource: ClassVar[str] = ""
    """The resource name, with an API version, for a `kubectl patch` of `spec.updateStrategy`.

    It is set only for a kind whose API versions differ in that field.
    """
    template_paths: ClassVar[tuple[tuple[str, ...], ...]] = (("template",),)
    """The paths below `spec` of all pod templates that a manifest can have."""

    @property
    def _spec(self) -> Any:
        return getattr(self, "spec")  # noqa: B009 - each kind declares its own type

    def _read[T](self, section: str, name: str, default: T) -> T:
        """Return the field `name` of "spec" or "status", or `default` if the kind lacks it."""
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
        """The container to change if the user names none; empty if the kind has no default."""
        return ""

    @property
    def templates(self) -> tuple[PodTemplate, ...]:
        """All pod templates. There are several if the pods differ, as an operator's may."""
        return (self.template,)

    def with_each_template(self, change: Callable[[PodTemplate], PodTemplate]) -> Self:
        """Return a copy with `change` applied to each of the `templates`."""
        return self.with_template(change(self.template))

    def with_templates_of(self, other: Self) -> Self:
        """Return a copy with the pod templates of another version, as a rollback leaves it."""
        return self.with_template(other.template)

    def comparable_stored_version(self, stored: Self) -> Self:
        """Return `stored`, the version from before a change, ready to be compared with this one.

        A kind in which a change applies to only some pods selects the same pods in `stored`.
        """
        return stored

    @property
    def template_path(self) -> tuple[str, ...]:
        """The path of `template` below `spec`."""
        return self.template_paths[0]

    def for_pod(self, pod: Pod) -> Self:
        """Return a copy in which changes apply only to the template that this pod comes from.

        This matters for a kind with several templates, such as a LeaderWorkerSet.
        """
        return self

    @property
    def pod_update_policy(self) -> str:
        """OpenKruise's setting for updates in place, such as InPlaceOnly; empty for other kinds."""
        return ""

    @property
    def service_name(self) -> str:
        """The Service under which the pods have DNS names of their own; empty if there is none."""
        return ""

    def may_recreate_old_revision(self, ordinal: int, wanted_revision: str) -> bool:
        """Return whether the deleted pod with this ordinal may come back with an old template.

        `wanted_revision` is the revision that a rollback restores; empty for any other template.
        """
        return False

    def allowing_recreation(self) -> Self:
        """Return a copy without the policy InPlaceOnly, which forbids most template changes."""
        return self

    @property
    def name_labels(self) -> dict[str, str]:
        """The labels with the workload's name that its pods get, although no manifest has them."""
        return {}

    @property
    def direct_pod_owners(self) -> tuple[OwnerReference, ...]:
        """The direct owners of an operator's pods, such as StatefulSets; empty for other kinds."""
        return ()

    @property
    def named_pods(self) -> tuple[NamedPod, ...]:
        """The pods that each have a template of their own, as an operator's do; else empty."""
        return ()

    @staticmethod
    def member_selector(pod: Pod) -> dict[str, str]:
        """Return the selector of the StatefulSet that lies between the workload and this pod.

        A simulation leaves out such StatefulSets, but the scheduler's default spread constraints
        depend on their selectors. The result is empty for a kind that has none.
        """
        return {}

    @property
    def template_source(self) -> OwnerReference | None:
        """The other workload whose pod template this one uses; None if it has its own."""
        return None

    def with_template_of(self, source: Workload) -> Self:
        """Return a copy that uses the pod template of `source`, which `template_source` names."""
        return self

    @property
    def not_simulated_reason(self) -> str:
        """The reason why this object cannot be simulated, although its kind can; usually empty."""
        return ""

    @property
    def claim_templates(self) -> tuple[PersistentVolumeClaimTemplate, ...]:
        """The templates from which the controller creates PersistentVolumeClaims for each pod."""
        return ()

    @property
    def claim_retention(self) -> ClaimRetentionPolicy | None:
        """The policy on deleting the claims of removed pods; None if the kind has no policy."""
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
    def remaining_pods(self) -> int | None:
        """The number of pods that have yet to succeed; None if the workload keeps running."""
        return None

    @property
    def desired_pods(self) -> int:
        """The number of pods that should exist now, according to the spec and the status."""
        return self.replicas

    @property
    def run_counts(self) -> RunCounts:
        """The active, succeeded and failed pods in a Job's status; all 0 for other kinds."""
        return RunCounts()

    @property
    def has_ended(self) -> bool:
        """Whether a workload that runs to completion has completed or failed."""
        return False

    def as_succeeded(self) -> Self:
        """Return a workload that runs to completion as it is once its pods have succeeded."""
        return self

    @property
    def is_out_of_retries(self) -> bool:
        """Whether the whole workload fails if one more of its pods fails."""
        return False

    @property
    def has_pods_to_update(self) -> bool:
        """Whether some node lacks an up-to-date pod of a DaemonSet; False for other kinds."""
        return False

    @property
    def newest_revision(self) -> str:
        """The `REVISION_LABEL` of up-to-date pods; empty if the status lacks the exact value."""
        return ""

    @property
    def conditions(self) -> tuple[WorkloadCondition, ...]:
        return self._read("status", "conditions", ())

    @property
    def observed_generation(self) -> int | None:
        """The last generation that the controller has seen; None if the kind reports no number."""
        generation: object = self._read("status", "observed_generation", None)
        return generation if isinstance(generation, int) else None

    @property
    def suspended(self) -> bool:
        """Whether the workload is set to run no pods for now."""
        return self._read("spec", "suspend", default=False)

    def resumed(self) -> Self:
        """Return a copy that is not suspended."""
        return self._with_spec(suspend=False) if self.suspended else self

    @property
    def paused(self) -> bool:
        """Whether the workload is set not to roll out changes for now."""
        return self._read("spec", "paused", default=False)

    @property
    def unfinished_update_text(self) -> str:
        """A phrase on an Argo Rollout's unfinished update, such as "has been aborted", or ""."""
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
    def drains_old_replica_sets(self) -> bool:
        """Whether a ReplicaSet with an earlier template is scaled to zero without anyone's help."""
        return False

    @property
    def replica_limits(self) -> RolloutLimits | None:
        """How far a rolling update may go above and below `replicas`: maxSurge and maxUnavailable.

        The value is None if the workload has no such pair of limits on its number of replicas, like
        a StatefulSet, a DaemonSet, or a Deployment with the Recreate strategy.
        """
        return None

    @property
    def why_no_pod_may_be_unavailable(self) -> str:
        """A clause that says which setting allows no unavailable pod in a rolling update."""
        return "maxUnavailable is 0"

    def why_old_pods_stay(self, pod: Pod, running: int, available: int) -> str | None:
        """Return why the rollout stops no old pod until the new, Pending `pod` runs.

        The result is a clause that begins with "as", or "" if the reason is maxUnavailable. None
        means that the rollout may still stop an old pod, which would free room. `running` and
        `available` are the numbers of the workload's pods in these states.
        """
        limits = self.replica_limits
        if limits is None or available > self.replicas - limits.max_unavailable:
            return None  # no limit applies, or more pods are available than the rollout must keep
        return ""  # maxUnavailable is used up, and the caller words that reason

    def validate(self) -> Iterator[InvalidField]:
        """Yield the fields that the API server would reject. Defaults must be filled in already."""
        yield from ()

    def validate_gates(self, server: Release, before: Object | None) -> Iterator[InvalidField]:
        """Yield the values that need a feature gate that is off. `before` is the stored object."""
        yield from ()

    def validate_update(
        self, before: Self, fields: Collection[str], template_fields: Collection[str]
    ) -> Iterator[InvalidField]:
        """Yield the immutable fields of a custom resource that have changed since `before`.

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
        """Return how many pods a disruption budget expects if it selects the `covered` pods."""
        return self.replicas


class Templated(Workload, frozen=True, kw_only=True):
    """A workload whose pod template can be changed while it runs."""

    generated_terms: ClassVar[Mapping[str, str]] = {}
    """The pod affinity terms that the controller adds to its pods.

    Each key is the label that such a term selects. The value names, for messages, the setting that
    causes the term.
    """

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
        """The number of pods in each replica. Only a LeaderWorkerSet has more than one."""
        return 1

    def restarts_group(self, *, starting: bool) -> bool:
        """Return whether the loss of a worker pod restarts all pods of its replica.

        `starting` says whether that group of pods is still starting, so that some are Pending.
        """
        return False

    def is_template_current_for(self, pod: Pod) -> bool:
        """Return whether the workload's pod is known to come from the current pod template."""
        return False

    def may_have_changed_since(self, pod: Pod) -> bool:
        """Return whether the pod template may have changed since this pod was created."""
        if self.metadata.controller is not None:
            return False  # the template of a Deployment's ReplicaSet never changes
        # Generation 1 has never been changed. A DaemonSet labels its pods with its generation.
        generation = self.metadata.generation
        return generation != 1 and pod.labels.get("pod-template-generation") != str(generation)

    def _selects_template(self) -> bool:
        """Return whether the selector matches the template's labels, or is missing or invalid."""
        try:
            return not self.selector or parse_label_selector(self.selector).matches(
                self.template.metadata.labels
            )
        except SelectorError:
            return True


def is_suspended(item: Object | None) -> bool:
    """Return whether the object is a workload that is set to run no pods for now."""
    return isinstance(item, Workload) and item.suspended


def runs_on_schedule(item: Object) -> bool:
    """Return whether the object creates a Job for each run, like a CronJob."""
    return isinstance(item, PodOwner) and item.runs_on_schedule


def runs_to_completion(item: Object) -> bool:
    """Return whether the object is a bare Pod, or a workload whose pods finish, like a Job."""
    return item.runs_to_completion if isinstance(item, Workload) else isinstance(item, Pod)
