"""Describes what the manifests change about a custom resource, and what its check does not cover.

For a changed Kafka, the `ResourceChange` has the brokers as a workload that can be simulated, and
says which fields start the rollout. It also maps a problem of a pod back to the resource's fields.
A "set" is the equal pods that one part of the resource asks for, such as a node pool, and a "run"
is a resource such as an Argo Workflow, whose pods start in stages.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import Final

from kschedx.base.record import Record, field
from kschedx.base.words import join_few_names, join_names
from kschedx.changes.deploy.target import CHANGED, NEW, SAME, Target, WorkloadDifference
from kschedx.changes.verdicts.origin import SuspectField
from kschedx.model.api.meta import Object
from kschedx.model.api.validation import InvalidField
from kschedx.model.api.workloads.named_pods import NamedPods
from kschedx.model.cluster.operated.places import ResourceField, ResourcePart
from kschedx.model.cluster.operated.pod_sets import PodSet
from kschedx.model.cluster.operated.run_pods import RunStage
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.ecosystem.owner_kind import REPLICAS
from kschedx.model.snapshot.custom_resources import CustomResource
from kschedx.replay.simulate.controllers.facts import Basis
from kschedx.replay.simulate.named_pods import basis_of

_NO_CONTROLLER: Final = "the way in which its operator replaces running pods is not modelled"


class ResourceChange(Record):
    """What the manifests change about one custom resource, together with its parts."""

    written_resources: tuple[CustomResource, ...]
    """The manifests of the resource and of its parts. Findings are reported for the first one."""
    target: Target | None = None
    """The resource's pods as a workload; None if it has none, or they cannot be derived."""
    set_by_pod: Mapping[str, PodSet] = field(default_factory=dict)
    """The set of each pod that is new or changes, by the pod's name."""
    pod_counts_by_role: Mapping[str, int] = field(default_factory=dict)
    """The wanted number of pods of each role, such as "mon".

    It is only filled in if `target` has just the new pods, without the running pods that stay.
    """
    unsimulated_pod_counts: Mapping[str, int] = field(default_factory=dict)
    """The number of new pods beyond `MAX_SET_SIZE`, by the prefix of their set."""
    rollout_triggers: tuple[ResourceField, ...] = ()
    """The fields that start a rollout."""
    deleted: tuple[Object, ...] = ()
    """The pods and workloads that the operator removes before it creates any pod."""
    other_pods: tuple[str, ...] = ()
    """The keys of the resource's pods that stay and are not in `target`, such as those of Jobs."""
    removed: tuple[str, ...] = ()
    """The names of the pods whose whole set is removed. The simulation keeps these pods."""
    adds_pods: bool = False
    """Whether pods are added whose volume claims are not simulated."""
    gap: str = ""
    """A clause on what kschedx cannot derive or simulate of the change; usually empty."""
    stages: tuple[PlannedStage, ...] = ()
    """The stages of a run such as a Workflow. Each is checked alone, and `target` is then None."""
    suspension: str = ""
    """The field that stops some or all pods for now, such as "spec.suspend: true"."""
    difference_without_target: WorkloadDifference = SAME
    """Whether to report the resource as new, changed or the same if it has no target or stages."""
    refused_field: InvalidField | None = None
    """The field that the operator's webhook refuses."""

    @property
    def is_new(self) -> bool:
        return bool(self.stages) or (self.target is not None and self.target.difference == NEW)

    @property
    def is_rollout_known_only_from_source(self) -> bool:
        """Whether the pods roll out in a way that is known only from the operator's source code.

        The simulated controller was then never compared with the real operator.
        """
        item = self.target.item if self.target and self.target.difference == CHANGED else None
        return isinstance(item, NamedPods) and basis_of(item) is Basis.SOURCE

    @property
    def shown_name(self) -> ObjectName:
        """The name under which findings about this change are reported."""
        return ObjectName.of(self.written_resources[0])

    @property
    def why_unchecked(self) -> str:
        """Why the change is not checked, or only partly; empty if it is fully checked."""
        if self.gap or self.deleted:
            return self.gap or _NO_CONTROLLER
        if self.removed:  # only the operator knows whether data and quorum survive that
            return f"the removal of {join_few_names(self.removed)} is not simulated"
        return ""

    @property
    def unchecked_headline(self) -> str:
        """A clause that says how much is not checked, for the reason in `why_unchecked`."""
        if self.deleted and not self.gap:
            return f"the rollout of {self.shown_name} is not checked"
        return (
            f"{self.shown_name} is {'only partly' if self.stages or self.target else 'not'} checked"
        )

    def count_peer_pods(self, fine: Collection[str]) -> tuple[int, str]:
        """Return the total and the noun for a phrase such as "1 of 3 mon pods".

        `fine` names the pods without a problem. The total is that of the roles in which some pod
        has a problem, or else that of all roles.
        """
        roles = sorted(
            {pod_set.role for name, pod_set in self.set_by_pod.items() if name not in fine}
        )
        roles = roles or sorted(self.pod_counts_by_role)
        noun = f"{join_names(roles)} pod" if len(roles) < len(self.pod_counts_by_role) else "pod"
        return sum(self.pod_counts_by_role[role] for role in roles), noun

    def count_unsimulated_peers(self, names: Iterable[str]) -> int:
        """Return how many pods were not simulated in the sets to which the named pods belong."""
        prefixes = {self.set_by_pod[name].name_prefix for name in names if name in self.set_by_pod}
        return sum(self.unsimulated_pod_counts.get(prefix, 0) for prefix in prefixes)

    def resources_without_workload(self) -> Iterator[tuple[Object, WorkloadDifference]]:
        """Yield each written resource that is checked but is not `target`, and how it changes."""
        if self.why_unchecked and not self.stages:
            return
        difference: WorkloadDifference
        if self.target:
            difference = self.target.difference
        elif self.stages:
            difference = NEW
        else:
            difference = self.difference_without_target
        # A target stands for the first of the written resources.
        resources = self.written_resources if self.target is None else self.written_resources[1:]
        for resource in resources:
            yield resource, difference

    def to_resource_fields(
        self, suspects: Iterable[SuspectField], waiting: Iterable[str]
    ) -> tuple[SuspectField, ...]:
        """Return the custom resource's fields that correspond to fields of its pods or workload.

        `suspects` are the fields that may cause a problem. `waiting` names the pods without a node;
        if there are any, only their sets count. The fields that start the rollout come last.
        """
        blamed = [
            self.set_by_pod[name] for name in waiting if name in self.set_by_pod
        ] or self.set_by_pod.values()
        distinct_sets = {id(pod_set): pod_set for pod_set in blamed}.values()
        fields: list[SuspectField] = []
        for pod_set in distinct_sets:
            for suspect in suspects:
                fields += _resource_fields_for(suspect, pod_set)
        return (*fields, *map(_as_suspect, self.rollout_triggers))


def _resource_fields_for(suspect: SuspectField, pod_set: PodSet) -> Iterable[SuspectField]:
    """Return the resource's fields that set `suspect` for the pods of one set."""
    if suspect.is_in_pod_spec:
        return map(_as_suspect, pod_set.fields_for_pod_path(suspect.path))
    if suspect.path[-1] == REPLICAS:
        return map(_as_suspect, pod_set.fields_for(REPLICAS))
    return (suspect,)


def _as_suspect(resource_field: ResourceField) -> SuspectField:
    """Return a resource's field as a `SuspectField`, without the list indexes in its path."""
    segments = (
        segment
        for segment in resource_field.path
        if not (isinstance(segment, str) and segment.isdecimal())
    )
    return SuspectField(("spec", *segments), object=ObjectName.of(resource_field.resource))


class PlannedStage(Record):
    """A stage of a run, with its pods as a workload."""

    stage: RunStage
    change: ResourceChange
    best_case: ResourceChange | None
    """The change with the pods of `stage.best_case`; None if the stage has no best case."""


def coverage_notes(
    changes: Sequence[ResourceChange], failing: Collection[ObjectName]
) -> Iterator[str]:
    """Yield notes for the user on what the check of these custom resources does not cover.

    `failing` names the resources that have an error. Most notes qualify a pass, and omit them.
    """
    if from_source := [
        str(change.shown_name) for change in changes if change.is_rollout_known_only_from_source
    ]:
        yield f"the rollout of {join_names(from_source)} is known only from the operator's source"
    yield from _notes_on_passing([change for change in changes if change.shown_name not in failing])


def _notes_on_passing(changes: Sequence[ResourceChange]) -> Iterator[str]:
    """Yield notes on what is not checked of custom resources that have no error."""
    for change in changes:
        if change.suspension:
            yield (
                f"{change.shown_name} has {change.suspension}, "
                "and the pods that this stops are not checked"
            )
    new = [change for change in changes if change.is_new]
    if new:
        names = join_names([str(change.shown_name) for change in new])
        yield f"for {names}, volumes and whatever the operator adds to the pods are not checked"
    resources_by_omission: dict[str, list[str]] = {}
    for change in new:
        if omission := ResourcePart(change.written_resources[0]).pod_rules.omission_text:
            resources_by_omission.setdefault(omission, []).append(str(change.shown_name))
    for omission, resources in resources_by_omission.items():
        yield f"also not checked for {join_names(resources)}: {omission}"
    growing = [
        str(change.shown_name) for change in changes if change.adds_pods and change not in new
    ]
    if growing:
        yield f"the volumes of the added pods of {join_names(growing)} are not checked"
    unchanged = [
        str(change.shown_name)
        for change in changes
        if change.target and change.target.difference == SAME
    ]
    if unchanged:
        yield (
            f"for {join_names(unchanged)}, "
            "only images and the fields that affect scheduling are compared"
        )
