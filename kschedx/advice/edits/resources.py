"""Edits of a pod's resource requests."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Callable, Iterator, Sequence
from functools import lru_cache
from typing import ClassVar, Final, Self

from kschedx.advice.edits.edit import Cost, Edit, PodEdit, Step, Wording
from kschedx.advice.kubectl.diffs import diff_of
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.words import join_all, noun_and_names
from kschedx.base.work import free_of_charge
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.json_patch import json_patch
from kschedx.model.api.pod import Container, Pod, PodSpec, ResourceRequirements
from kschedx.model.api.quantity import (
    CPU,
    EPHEMERAL_STORAGE,
    MEMORY,
    format_exact,
    full_amount,
    scheduler_amount,
)
from kschedx.model.api.vertical_autoscaler import VerticalPodAutoscaler
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.mutations.example import template_made_from
from kschedx.model.cluster.mutations.mutation import containers_of
from kschedx.model.cluster.printed_commands import delete_command, join_commands, kubectl
from kschedx.model.cluster.references import ObjectIdentity
from kschedx.model.cluster.round_amounts import round_amounts, smallest_amount
from kschedx.model.cluster.views import ClusterView

_OVERCOMMITTED: Final = frozenset({CPU, MEMORY, EPHEMERAL_STORAGE})
"""The resources for which a container's limit may be higher than its request."""

_SLIGHT_CUT: Final = 0.25


def kind_of_cut(resource: str, share: float) -> RemedyKind:
    """Return the kind of a fix that takes this share off a request. No device is mere headroom."""
    is_slight = resource in _OVERCOMMITTED and share <= _SLIGHT_CUT
    return RemedyKind.REQUEST_BIT_LOWER if is_slight else RemedyKind.REQUEST_MUCH_LOWER


@lru_cache(maxsize=64)
def lower_requests(resource: str, before: int) -> tuple[int, ...]:
    """Return the amounts that a fix may propose instead of a request, the highest first.

    Half of the request is one of them, because less than that counts as harmful.
    """
    unit = smallest_amount(resource)
    half = -(-before // (2 * unit)) * unit
    with free_of_charge():  # or else the cache would decide what a question costs
        amounts = {*round_amounts(resource, 0, before), half}
    return tuple(sorted((each for each in amounts if 0 < each < before), reverse=True))


class LowerAmount(Edit):
    """Base class of the edits that let a pod take less of one resource."""

    cost: ClassVar[Cost] = Cost.POD_CHANGED

    resource: str
    before: int
    """The current amount, in millicores for cpu and in whole units otherwise."""
    after: int

    @property
    def remedy(self) -> RemedyKind:
        return kind_of_cut(self.resource, self.size)

    @property
    def size(self) -> float:
        return 1 - self.after / self.before

    def milder(self) -> list[Self]:
        amounts = lower_requests(self.resource, self.before)
        return [replace(self, after=each) for each in amounts if each > self.after]

    @property
    def quantity(self) -> str:
        """The new amount, as a manifest has it."""
        return format_exact(self.resource, self.after)

    @property
    def change(self) -> str:
        """Both amounts in words, such as "from 2 to 1500m"."""
        return f"from {format_exact(self.resource, self.before)} to {self.quantity}"

    def equals_limit(self, resources: ResourceRequirements) -> bool:
        """Return whether the request equals its limit, as the QoS class Guaranteed requires."""
        stated = resources.requests.get(self.resource), resources.limits.get(self.resource)
        return all(
            q is not None and scheduler_amount(self.resource, q) == self.before for q in stated
        )


class LowerRequest(LowerAmount, PodEdit):
    """An edit that lowers one container's request for one resource, and a limit that equals it."""

    code: ClassVar[str] = "lower-request"
    container: str
    corrects_unit: bool = False
    """Whether the edit only corrects a probable typo in the unit, and so takes nothing away."""
    as_in: str = ""
    """Evidence that the lower amount is enough, such as "its other pods request"; or empty."""
    followers: tuple[str, ...] = ()
    """The init containers to which the pod's operator copies the container's resources."""
    replaces_default: bool = False
    """Whether the container states no request, and has that of a LimitRange."""
    keeps_limit: bool = False
    """Whether an equal limit stays. Real operators were compared only with patches of requests."""
    is_unused: bool = False
    """Whether the use of the workload's pods shows that it can spare the difference."""

    @property
    def remedy(self) -> RemedyKind:
        is_mistake = self.corrects_unit or self.replaces_default
        return RemedyKind.CORRECT_VALUE if is_mistake else super().remedy

    @property
    def takes_nothing_away(self) -> bool:
        """Whether nobody meant the pod to have the higher amount."""
        return bool(self.corrects_unit or self.as_in or self.replaces_default)

    @property
    def corrects(self) -> bool:
        return self.corrects_unit

    def milder(self) -> list[Self]:
        return [] if self.corrects_unit or self.as_in else super().milder()

    def for_more(self, pods: int) -> Self:
        amounts = lower_requests(self.resource, self.before)
        harmless = (each for each in amounts if each * 2 >= self.before or self.replaces_default)
        is_meant = self.corrects_unit or self.as_in
        return self if is_meant else replace(self, after=min((self.after, *harmless)))

    @property
    def message(self) -> str:
        return f"lower container {self.container}'s {self.resource} request {self.change}"

    def describe(self, wording: Wording) -> str:
        whose = self._whose(wording)
        fields = self._fields(wording)
        if self.corrects_unit:
            return f"correct the {self.resource} {fields} of {whose} {self.change}"
        before, after = wording.amounts(self.resource, self.before, self.after)
        if self.replaces_default:
            return f"give {whose} a {self.resource} request of its own, of up to {after}"
        if self._is_unstated(wording):
            return f"give {whose} a {self.resource} {fields} of {after} instead of {before}"
        return f"lower the {self.resource} {fields} of {whose} from {before} to {after}"

    def describe_with(self, others: Sequence[Self], wording: Wording) -> str:
        cuts = self, *others
        amounts = (wording.amounts(cut.resource, cut.before, cut.after)[1] for cut in cuts)
        targets = [f"{amount} {cut.resource}" for cut, amount in zip(cuts, amounts, strict=True)]
        with_limits = [cut.lowers_limit(wording) for cut in cuts]
        fields = "requests and limits" if all(with_limits) else "requests"
        if any(with_limits) and not all(with_limits):
            fields = "resources"  # the diff shows which limits follow
        if all(cut.container == self.container for cut in others):
            return f"lower the {fields} of {self._whose(wording)} to {join_all(targets)}"
        each = [f"{to} in {cut.container}" for cut, to in zip(cuts, targets, strict=True)]
        return f"lower the {fields} to {join_all(each)}"

    @property
    def proviso(self) -> str:
        return "" if self.takes_nothing_away or self.is_unused else "if the app can do with that"

    def rows(self, wording: Wording) -> Iterator[Row]:
        if self.replaces_default:
            yield Row(Label.NOTE, "that much still fits, but put in what the container needs")
        if self.lowers_limit(wording) != replace(self, keeps_limit=False).lowers_limit(wording):
            yield Row(Label.NOTE, "for the QoS class Guaranteed, lower the equal limit too")
        if self.as_in:
            yield Row(Label.NOTE, f"that is as much as {self.as_in}", is_detail=True)

    def _whose(self, wording: Wording) -> str:
        spec = wording.pod.spec
        for each in spec.init_containers:
            if each.name == self.container:
                return f"{'sidecar' if each.restartable else 'init container'} {each.name}"
        if len(spec.containers) + len(spec.init_containers) > 1:
            return f"container {self.container}"
        return wording.workload

    def _fields(self, wording: Wording) -> str:
        return "request and limit" if self.lowers_limit(wording) else "request"

    def lowers_limit(self, wording: Wording) -> bool:
        """Return whether the edit also changes the limit in the container's manifest."""
        spec = (template_made_from(wording.pod, wording.cluster.snapshot) or wording.pod).spec
        containers = *spec.init_containers, *spec.containers
        return any(self._limit_follows(c) for c in containers if c.name == self.container)

    def _is_unstated(self, wording: Wording) -> bool:
        """Whether the container's manifest has no request to lower, as with a default."""
        template = template_made_from(wording.pod, wording.cluster.snapshot)
        return any(
            each.name == self.container and self.resource not in each.resources.requests
            for each in (template.spec.containers if template else ())
        )

    def apply_to_pod(self, pod: Pod) -> Pod:
        return pod.with_containers(self._lower_request)

    def for_workload(self, item: Workload, stored: Workload | None) -> Edit | None:
        """Return the cut of the same container, or of the only one, in another workload."""
        spec = item.template.spec
        named = (each for each in containers_of(spec) if each.name == self.container)
        container = next(named, None)
        if container is None:
            if len(spec.containers) != 1:
                return None
            container = spec.containers[0]

        before = scheduler_amount(self.resource, container.resources.requests.get(self.resource, 0))
        after = self.after
        if self.as_in and stored is not None:  # the evidence is the other workload's own past
            after = request_of(stored.template.spec, container.name, self.resource)
        if not 0 < after < before:
            return None
        cut = replace(self, container=container.name, before=before, after=after)
        # The rules have judged only this cut, so the other one must not be of a worse kind.
        return cut if cut.remedy <= self.remedy or self.takes_nothing_away else None

    def _lower_request(self, container: Container) -> Container:
        stated = container.resources.requests.get(self.resource)
        elsewhere = stated is not None and scheduler_amount(self.resource, stated) != self.before
        if container.name not in (self.container, *self.followers) or elsewhere:
            return container  # a template whose pods get other requests, such as from a VPA
        current = container.resources
        lowered = {self.resource: self.quantity}
        limits = {**current.limits, **lowered} if self._limit_follows(container) else current.limits
        resources = replace(current, requests={**current.requests, **lowered}, limits=limits)
        return replace(container, resources=resources)

    def _limit_follows(self, container: Container) -> bool:
        if self.resource not in _OVERCOMMITTED:
            return self.resource in container.resources.limits
        stays = self.replaces_default or self.keeps_limit
        return self.equals_limit(container.resources) and not stays

    def command(self, template: Pod, workload: Sequence[str]) -> str:
        for container in template.spec.containers:
            if container.name == self.container:
                amounts = f"{self.resource}={self.quantity}"
                limits = [f"--limits={amounts}"] if self._limit_follows(container) else []
                options = "-c", self.container, f"--requests={amounts}", *limits
                return kubectl("set", "resources", *workload, *options)
        return ""


def largest_request(
    pod: Pod,
    container: Container,
    resource: str,
    excess: Callable[[Pod], int],
    followers: tuple[str, ...] = (),
) -> LowerRequest | None:
    """Return an edit that lowers a container's request to a round amount with which the pod fits.

    `excess` says by how much a pod requests too much. Return None if no positive request fits.
    """
    quantity = container.resources.requests.get(resource)
    if quantity is None:
        return None
    before = scheduler_amount(resource, quantity)

    def lower_request(after: int) -> LowerRequest:
        return LowerRequest(resource, before, after, container.name, followers=followers)

    def fits(after: int) -> bool:
        return excess(lower_request(after).apply_to_pod(pod)) <= 0

    if before <= 0 or not fits(0):
        return None
    amounts = lower_requests(resource, before)
    usual = before - excess(pod)
    is_usual = 0 < usual < before and fits(usual) and not fits(usual + 1)  # it spares the trials
    place = bisect_left(amounts, x=True, key=usual.__ge__ if is_usual else fits)
    return next(map(lower_request, amounts[place:]), None)


class CapRequest(LowerAmount):
    """An edit that limits the request that a VerticalPodAutoscaler may give to a container."""

    code: ClassVar[str] = "cap-request"
    container: str
    namespace: str
    autoscaler: str

    @property
    def message(self) -> str:
        return (
            f"set maxAllowed {self.resource} to {self.quantity} for container "
            f"{self.container} in VerticalPodAutoscaler {self.autoscaler}"
        )

    def describe(self, wording: Wording) -> str:
        _, after = wording.amounts(self.resource, self.before, self.after)
        item = self.stored_in(wording.cluster)
        least = item.policy_for(self.container).min_allowed.get(self.resource, 0) if item else 0
        fields = (
            "minAllowed and maxAllowed"
            if scheduler_amount(self.resource, least) > self.after
            else "maxAllowed"
        )
        then = "" if wording.new else ", and delete the pod"
        return (
            f"cap the {self.resource} of container {self.container} at {after} with {fields} in "
            f"spec.resourcePolicy.containerPolicies{then}"
        )

    @property
    def drawback(self) -> str:
        risk = "run out of memory" if self.resource == MEMORY else "be slow"
        return f"the container gets less than is recommended, and may {risk}"

    def rows(self, wording: Wording) -> Iterator[Row]:
        yield from super().rows(wording)
        if self.stored_in(wording.cluster) is None:
            owner = f"{VerticalPodAutoscaler.kind_name} {self.autoscaler}"
            path = f"spec.resourcePolicy.containerPolicies[{self.container}].maxAllowed"
            yield diff_of(owner, {}, {self.resource: self.quantity}, path).row

    def apply(self, pod: Pod, cluster: ClusterView) -> tuple[Pod, ClusterView]:
        lower = LowerRequest(self.resource, self.before, self.after, self.container)
        return lower.apply(pod, self.apply_to_cluster(cluster))

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        item = self.stored_in(cluster)
        return cluster.with_objects([self._capped(item)]) if item else cluster

    def can_be_made_in(self, cluster: ClusterView) -> bool:
        return self.stored_in(cluster) is not None

    def stored_in(self, cluster: ClusterView) -> VerticalPodAutoscaler | None:
        return cluster.snapshot.get(VerticalPodAutoscaler, f"{self.namespace}/{self.autoscaler}")

    def _capped(self, item: VerticalPodAutoscaler) -> VerticalPodAutoscaler:
        return item.with_maximum(self.container, self.resource, self.quantity)

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        target = ObjectIdentity(VerticalPodAutoscaler.kind_name, pod.namespace, self.autoscaler)
        if (item := self.stored_in(cluster)) is None:
            return Step(self.code, self.message, target)  # a patch might drop its other policies
        step = self.patch_step(target, json_patch(item, self._capped(item)))
        if pod.metadata.controller is None:
            return step
        command = join_commands([step.command, delete_command([pod.key])])
        return replace(step, command=command, deleted_pods=(pod.key,))


class LowerPodRequest(LowerAmount, PodEdit):
    """An edit that lowers the pod-level request for one resource in spec.resources."""

    code: ClassVar[str] = "lower-pod-request"

    @classmethod
    def of(cls, pod: Pod, resource: str, free: int, cluster: ClusterView) -> LowerPodRequest | None:
        """Create an edit that lowers the pod-level request until the pod fits the `free` amount.

        Return None if that is impossible. The API server rejects a pod-level request that is below
        the sum of the containers' requests.
        """
        requests = pod.spec.resources.requests if pod.spec.resources is not None else {}
        if resource not in requests:
            return None
        before = scheduler_amount(resource, requests[resource])
        overhead = scheduler_amount(resource, pod.spec.overhead.get(resource, 0))
        summed = (
            cluster.view(pod.with_spec(resources=None)).spec_requests.get(resource, 0) - overhead
        )
        amounts = (each for each in lower_requests(resource, before) if each <= free - overhead)
        edit = cls(resource, before, max(next(amounts, 0), summed))
        if not max(summed, 1) <= edit.after < before:
            return None
        fits = cluster.view(edit.apply_to_pod(pod)).spec_requests.get(resource, 0) <= free
        return edit if fits else None

    @property
    def message(self) -> str:
        return f"lower the {self.resource} request in spec.resources {self.change}"

    def describe(self, wording: Wording) -> str:
        before, after = wording.amounts(self.resource, self.before, self.after)
        fields = "request and limit" if self._limit_follows(wording.pod) else "request"
        return (
            f"lower the pod-level {self.resource} {fields} of "
            f"{wording.workload} from {before} to {after}"
        )

    def apply_to_pod(self, pod: Pod) -> Pod:
        current = pod.spec.resources
        if current is None or self.resource not in current.requests:
            return pod
        lowered = {self.resource: self.quantity}
        limits = {**current.limits, **lowered} if self._limit_follows(pod) else current.limits
        requests = {**current.requests, **lowered}
        return pod.with_spec(resources=replace(current, requests=requests, limits=limits))

    def _limit_follows(self, pod: Pod) -> bool:
        # The API server rejects a pod-level limit that is below that of a container.
        limits = (each.resources.limits.get(self.resource, 0) for each in pod.spec.containers)
        is_allowed = all(scheduler_amount(self.resource, each) <= self.after for each in limits)
        return is_allowed and bool(pod.spec.resources and self.equals_limit(pod.spec.resources))


class LowerOverhead(LowerAmount):
    """An edit that lowers the overhead that a RuntimeClass adds to every pod that uses it.

    That always does harm, so it has no command.
    """

    code: ClassVar[str] = "lower-overhead"
    gives_up: ClassVar[bool] = True
    runtime_class: str

    @classmethod
    def of(cls, pod: Pod, resource: str, short_by: int) -> LowerOverhead | None:
        """Create an edit that lowers the overhead by `short_by`, the amount that the node lacks.

        Return None unless the pod's overhead is larger than that amount.
        """
        if resource not in pod.spec.overhead or not pod.spec.runtime_class_name:
            return None
        before = scheduler_amount(resource, pod.spec.overhead[resource])
        after = before - short_by
        return cls(resource, before, after, pod.spec.runtime_class_name) if after > 0 else None

    @property
    def message(self) -> str:
        return (
            f"lower the {self.resource} overhead of RuntimeClass {self.runtime_class} "
            f"{self.change}, then recreate the pod"
        )

    def apply(self, pod: Pod, cluster: ClusterView) -> tuple[Pod, ClusterView]:
        overhead = {**pod.spec.overhead, self.resource: self.quantity}
        return pod.with_spec(overhead=overhead), cluster


class InitStepsFirst(PodEdit):
    """An edit that moves a pod's regular init containers in front of its sidecars.

    They then finish before the sidecars start, so their requests are not added to the sidecars'.
    """

    code: ClassVar[str] = "init-steps-first"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.CORRECT_VALUE
    cost: ClassVar[Cost] = Cost.REPAIRED
    needs_diff: ClassVar[bool] = True
    steps: tuple[str, ...]
    """Names of the regular init containers, which run to completion."""
    sidecars: tuple[str, ...]

    @classmethod
    def of(cls, pod: Pod) -> InitStepsFirst | None:
        init_containers = pod.spec.init_containers
        steps = tuple(c.name for c in init_containers if not c.restartable)
        sidecars = tuple(c.name for c in init_containers if c.restartable)
        return cls(steps, sidecars) if steps and sidecars else None

    @property
    def message(self) -> str:
        steps = noun_and_names("init container", self.steps)
        return f"run {steps} before {noun_and_names('sidecar', self.sidecars)}"

    def apply_to_pod(self, pod: Pod) -> Pod:
        containers = sorted(pod.spec.init_containers, key=lambda container: container.restartable)
        return pod.with_spec(init_containers=tuple(containers))


def request_of(spec: PodSpec, container: str, resource: str) -> int:
    """Return what a container requests of a resource; 0 if the spec has no such request."""
    for each in containers_of(spec):
        if each.name == container:
            # The API server copies a limit into a request that is left out.
            stated = each.resources.limits | each.resources.requests
            return full_amount(resource, stated.get(resource, 0))
    return 0
