"""What the manifests change about a custom resource, and what its check does not cover."""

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
from kschedx.model.cluster.references import ObjectName
from kschedx.model.ecosystem.owner_kind import REPLICAS
from kschedx.model.snapshot.custom_resources import CustomResource
from kschedx.replay.simulate.controllers.facts import Basis
from kschedx.replay.simulate.named_pods import basis_of

_NO_CONTROLLER: Final = "the way in which its operator replaces running pods is not modelled"


class ResourceChange(Record):
    """What the manifests change about one custom resource, together with its parts."""

    written: tuple[CustomResource, ...]
    """The resource and its parts, as far as the manifests have them. Findings name the first."""
    target: Target | None = None
    """The resource's pods as a workload; None if it has none, or they cannot be derived."""
    sets: Mapping[str, PodSet] = field(default_factory=dict)
    """The set of each pod that is new or changes, by the pod's name."""
    sizes: Mapping[str, int] = field(default_factory=dict)
    """The number of pods of each role, if `target` lacks the running pods that stay."""
    unsimulated: Mapping[str, int] = field(default_factory=dict)
    """The number of new pods beyond `MAX_SET_SIZE`, by the prefix of their set."""
    triggers: tuple[ResourceField, ...] = ()
    """The fields that start a rollout."""
    deleted: tuple[Object, ...] = ()
    """The pods and workloads that the operator removes before it creates any pod."""
    other_pods: tuple[str, ...] = ()
    """The keys of its pods that stay and are no part of `target`, such as those of its Jobs."""
    removed: tuple[str, ...] = ()
    """The names of the pods of whole sets that go. They stay in the simulation."""
    adds_pods: bool = False
    """Whether pods are added without their volume claims."""
    gap: str = ""
    """What kschedx cannot derive or simulate of the change, as a clause."""
    stages: tuple[PlannedStage, ...] = ()
    """The pods of a run such as a Workflow. They are checked apart from `target`, which is None."""
    suspension: str = ""
    """The field that stops some or all pods for now, such as "spec.suspend: true"."""
    without_target: WorkloadDifference = SAME
    refused: InvalidField | None = None
    """The field that the operator's webhook refuses."""

    @property
    def is_new(self) -> bool:
        return bool(self.stages) or (self.target is not None and self.target.change == NEW)

    @property
    def is_rolled_by_source(self) -> bool:
        """Whether an operator that was never compared replaces the pods."""
        item = self.target.item if self.target and self.target.change == CHANGED else None
        return isinstance(item, NamedPods) and basis_of(item) is Basis.SOURCE

    @property
    def shown(self) -> ObjectName:
        return ObjectName.of(self.written[0])

    @property
    def unchecked(self) -> str:
        """The reason why the change is not checked, or only partly."""
        return self.gap or (_NO_CONTROLLER if self.deleted else "")

    @property
    def unchecked_headline(self) -> str:
        """A clause that says how much of the change `unchecked` is about."""
        if self.deleted and not self.gap:
            return f"the rollout of {self.shown} is not checked"
        return f"{self.shown} is {'only partly' if self.stages or self.target else 'not'} checked"

    def peers(self, fine: Collection[str]) -> tuple[int, str]:
        """Return the number of pods in the roles that are not all `fine`, and a noun for them."""
        roles = sorted({pod_set.role for name, pod_set in self.sets.items() if name not in fine})
        roles = roles or sorted(self.sizes)
        noun = f"{join_names(roles)} pod" if len(roles) < len(self.sizes) else "pod"
        return sum(self.sizes[role] for role in roles), noun

    def unsimulated_like(self, names: Iterable[str]) -> int:
        """Return how many further pods the sets of these pods have, which were not simulated."""
        prefixes = {self.sets[name].prefix for name in names if name in self.sets}
        return sum(self.unsimulated.get(prefix, 0) for prefix in prefixes)

    def without_workload(self) -> Iterator[tuple[Object, WorkloadDifference]]:
        """Yield the written resources that have a verdict, but no workload of their own."""
        change = self.target.change if self.target else NEW if self.stages else self.without_target
        for item in (
            self.written[self.target is not None :] if self.stages or not self.unchecked else ()
        ):
            yield item, change

    def translate(
        self, suspects: Iterable[SuspectField], waiting: Iterable[str]
    ) -> tuple[SuspectField, ...]:
        """Return the resource's fields for the fields of a pod.

        `waiting` names pods without a node.
        """
        blamed = [self.sets[name] for name in waiting if name in self.sets] or self.sets.values()
        sets = {id(pods): pods for pods in blamed}.values()
        fields = (
            translated
            for pods in sets
            for each in suspects
            for translated in _translated(each, pods)
        )
        return (*fields, *map(_as_suspect, self.triggers))


def _translated(suspect: SuspectField, pods: PodSet) -> Iterable[SuspectField]:
    if suspect.in_pod:
        return map(_as_suspect, pods.translate(suspect.path))
    return map(_as_suspect, pods.fields(REPLICAS)) if suspect.path[-1] == REPLICAS else (suspect,)


def _as_suspect(resource_field: ResourceField) -> SuspectField:
    steps = (
        step for step in resource_field.path if not (isinstance(step, str) and step.isdecimal())
    )
    return SuspectField(("spec", *steps), object=ObjectName.of(resource_field.resource))


class PlannedStage(Record):
    """A stage of a run, with its pods as a workload."""

    stage: RunStage
    change: ResourceChange
    best_case: ResourceChange | None


def limits(changes: Sequence[ResourceChange], failing: Collection[ObjectName]) -> Iterator[str]:
    """Yield notes on how rollouts are known, and on what the verdicts that pass do not cover."""
    if read := [str(change.shown) for change in changes if change.is_rolled_by_source]:
        yield f"the rollout of {join_names(read)} is known only from the operator's source"
    for change in (each for each in changes if each.removed):
        yield (
            f"the removal of {join_few_names(change.removed)} from {change.shown} is not simulated"
        )
    changes = [change for change in changes if change.shown not in failing]
    for change in (each for each in changes if each.suspension):
        yield (
            f"{change.shown} has {change.suspension}, and the pods that this stops are not checked"
        )
    new = [change for change in changes if change.is_new]
    if new:
        names = join_names([str(change.shown) for change in new])
        yield f"for {names}, volumes and whatever the operator adds to the pods are not checked"
    left_out: dict[str, list[str]] = {}
    for change in new:
        if what := ResourcePart(change.written[0]).rules.left_out:
            left_out.setdefault(what, []).append(str(change.shown))
    for what, owners in left_out.items():
        yield f"also not checked for {join_names(owners)}: {what}"
    if more := [str(change.shown) for change in changes if change.adds_pods and change not in new]:
        yield f"the volumes of the added pods of {join_names(more)} are not checked"
    same = [
        str(change.shown) for change in changes if change.target and change.target.change == SAME
    ]
    if same:
        yield (
            f"for {join_names(same)}, "
            "only images and the fields that affect scheduling are compared"
        )
