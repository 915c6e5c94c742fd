"""Edits that let a pod request less of a resource, so that it fits a node or a quota.

An edit is one change that a fix proposes, such as "lower the cpu request from 2 to 1500m"; `Edit`
in `edit.py` documents the methods that the classes override. The lowering of a request is called a
cut. Amounts are integers: millicores for cpu, and whole units (such as bytes) otherwise.
"""

from bisect import bisect_left
from collections.abc import Callable, Iterator, Sequence
from functools import lru_cache
from itertools import compress
from typing import ClassVar, Final, Self

from kschedx.advice.edits.edit import Cost, Edit, FixScope, PodEdit
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.words import join_all, noun_and_names
from kschedx.base.work import free_of_charge
from kschedx.model.api.pod import Container, Pod, PodSpec, ResourceRequirements
from kschedx.model.api.quantity import (
    CPU,
    EPHEMERAL_STORAGE,
    MEMORY,
    format_exact,
    scheduler_amount,
    unbounded_amount,
)
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.mutations.example import template_made_from
from kschedx.model.cluster.mutations.mutation import containers_of
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
    CommandLine,
)
from kschedx.model.cluster.wording.printed_commands import kubectl
from kschedx.model.cluster.wording.round_amounts import round_amounts, smallest_amount
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.rows.row import Label, Row

_OVERCOMMITTABLE: Final = frozenset({CPU, MEMORY, EPHEMERAL_STORAGE})
"""The resources for which a container's limit may be higher than its request."""

_SLIGHT_CUT: Final = 0.25
"""The largest share of a request that a cut may take and still count as slight."""


def kind_of_cut(resource: str, share: float) -> RemedyKind:
    """Return the kind of a fix that takes `share` (0 to 1) off a request: slight or large.

    A cut of devices, such as GPUs, is never slight, because a pod does not request them as
    headroom.
    """
    is_slight = resource in _OVERCOMMITTABLE and share <= _SLIGHT_CUT
    return RemedyKind.REQUEST_BIT_LOWER if is_slight else RemedyKind.REQUEST_MUCH_LOWER


_FACTOR_OF_MISTAKE: Final = 10
"""A request that has grown this many times is taken for a typo, of which no part is wanted."""


@lru_cache(maxsize=64)
def lower_request_amounts(resource: str, before: int) -> tuple[int, ...]:
    """Return the amounts that a fix may propose instead of the request `before`, highest first.

    They are round amounts, and half of the request, because less than half counts as harmful.
    """
    unit = smallest_amount(resource)
    half = -(-before // (2 * unit)) * unit  # rounded up to a multiple of the unit
    # Searches have a limit on their work. If this step counted towards it, an answer could depend
    # on what happens to be in the cache.
    with free_of_charge():
        amounts = {*round_amounts(resource, 0, before), half}
    return tuple(sorted((amount for amount in amounts if 0 < amount < before), reverse=True))


class LowerAmount(Edit):
    """Base class of the edits that let a pod take less of one resource."""

    cost: ClassVar[Cost] = Cost.POD_CHANGED

    resource: str
    before: int
    """The current amount, in millicores for cpu and in whole units otherwise."""
    after: int

    @property
    def remedy(self) -> RemedyKind:
        return kind_of_cut(self.resource, self.change_size)

    @property
    def change_size(self) -> float:
        """The share of the amount that the edit takes away, from 0 to 1."""
        return 1 - self.after / self.before

    def milder_versions(self) -> list[Self]:
        amounts = lower_request_amounts(self.resource, self.before)
        return [replace(self, after=amount) for amount in amounts if amount > self.after]

    @property
    def quantity(self) -> str:
        """The new amount, as a manifest has it."""
        return format_exact(self.resource, self.after)

    @property
    def from_to_text(self) -> str:
        """Both amounts in words, such as "from 2 to 1500m"."""
        return f"from {format_exact(self.resource, self.before)} to {self.quantity}"

    def equals_limit(self, resources: ResourceRequirements) -> bool:
        """Return whether request and limit both equal `before`, as in the QoS class Guaranteed."""
        quantities = resources.requests.get(self.resource), resources.limits.get(self.resource)
        return all(
            quantity is not None and scheduler_amount(self.resource, quantity) == self.before
            for quantity in quantities
        )


class LowerRequest(LowerAmount, PodEdit):
    """An edit that lowers one container's request for one resource, and a limit that equals it.

    Four fields tell why the lower amount is acceptable. If none is set, the app may need more.

    - `corrects_unit` and `replaces_default`: nobody chose the higher amount, so it is a mistake.
    - `corrects_unit` and `precedent_clause`: the right amount is known, so no other is tried.
    - `is_backed_by_usage`: the metrics show that the lower amount is enough.
    """

    code: ClassVar[str] = "lower-request"
    container: str
    corrects_unit: bool = False
    """Whether the edit only corrects a probable typo in the unit, and so takes nothing away."""
    precedent_clause: str = ""
    """Evidence that the lower amount is enough; empty if there is none.

    It completes "that is as much as ...", such as "its running pods request".
    """
    copying_init_containers: tuple[str, ...] = ()
    """The init containers to which the pod's operator copies the container's resources."""
    replaces_default: bool = False
    """Whether the container states no request, and gets the default of a LimitRange."""
    keeps_limit: bool = False
    """Whether an equal limit stays: for an operator's pods, only new requests are verified."""
    is_backed_by_usage: bool = False
    """Whether the measured usage of the workload's pods shows that they need no more."""
    lowers_pod_request: bool = False
    """Whether the pod-level request follows, as the API server sums it from the containers."""
    request_before_increase: int = 0
    """The request before the workload's change raised it; 0 if that is not known."""
    had_same_limit: bool = False
    """Whether the container had the same limit before that change, so that the limit can stay."""

    @property
    def undoes_typo(self) -> bool:
        """Whether the edit goes back to a known amount, from one too high to be meant."""
        return bool(self.precedent_clause) and self.before >= _FACTOR_OF_MISTAKE * self.after

    @property
    def keeps_part_of_increase(self) -> bool:
        """Whether the pods are known to get more than they had before the workload's change."""
        return 0 < self.request_before_increase < self.after

    @property
    def remedy(self) -> RemedyKind:
        is_mistake = self.corrects_unit or self.replaces_default
        return RemedyKind.CORRECT_VALUE if is_mistake else super().remedy

    @property
    def takes_nothing_away(self) -> bool:
        """Whether the higher amount is a typo or a default, or the pods have run without it."""
        is_mistake = self.corrects_unit or self.replaces_default
        return (
            is_mistake
            or bool(self.precedent_clause)
            or 0 < self.request_before_increase == self.after
        )

    @property
    def corrects_misspelling(self) -> bool:
        return self.corrects_unit

    def milder_versions(self) -> list[Self]:
        return [] if self.corrects_unit or self.precedent_clause else super().milder_versions()

    def for_more_pods(self, pods: int) -> Self:
        """Return the deepest cut that does no harm, which leaves the most room for more pods."""
        if self.corrects_unit or self.precedent_clause:
            return self  # the right amount is known
        amounts = lower_request_amounts(self.resource, self.before)
        harmless = (after for after in amounts if after * 2 >= self.before or self.replaces_default)
        return replace(self, after=min((self.after, *harmless)))

    @property
    def message(self) -> str:
        return f"lower container {self.container}'s {self.resource} request {self.from_to_text}"

    def describe(self, scope: FixScope) -> str:
        target = self._name_target(scope)
        fields = self._fields(scope)
        if self.corrects_unit:
            return f"correct the {self.resource} {fields} of {target} {self.from_to_text}"
        before, after = scope.format_amounts(self.resource, self.before, self.after)
        if self.replaces_default:
            return f"give {target} a {self.resource} request of its own, of up to {after}"
        if self._is_unstated(scope):
            return f"give {target} a {self.resource} {fields} of {after} instead of {before}"
        return f"lower the {self.resource} {fields} of {target} from {before} to {after}"

    def describe_together(self, others: Sequence[Self], scope: FixScope) -> str:
        cuts = self, *others
        amounts = (scope.format_amounts(cut.resource, cut.before, cut.after)[1] for cut in cuts)
        targets = [f"{amount} {cut.resource}" for cut, amount in zip(cuts, amounts, strict=True)]
        with_limits = [cut.lowers_limit(scope) for cut in cuts]
        fields = "requests and limits" if all(with_limits) else "requests"
        limited = list(dict.fromkeys(cut.resource for cut in compress(cuts, with_limits)))
        some_limits = limited and not all(with_limits)
        suffix = f" (and the {join_all(limited)} limit with it)" if some_limits else ""
        if all(cut.container == self.container for cut in others):
            return (
                f"lower the {fields} of {self._name_target(scope)} to {join_all(targets)}{suffix}"
            )
        targets_with_containers = [
            f"{target} in {cut.container}" for cut, target in zip(cuts, targets, strict=True)
        ]
        return f"lower the {fields} to {join_all(targets_with_containers)}{suffix}"

    @property
    def proviso(self) -> str:
        return (
            ""
            if self.takes_nothing_away or self.is_backed_by_usage
            else "if the app can do with that"
        )

    def proviso_in_note(self, scope: FixScope) -> str:
        return "if the app can do with the lower request" if self.proviso else ""

    def rows(self, scope: FixScope) -> Iterator[Row]:
        if self.replaces_default:
            yield Row(Label.NOTE, "that much still fits, but put in what the container needs")
        lowers_limit = self.lowers_limit(scope)
        would_lower_limit = replace(self, keeps_limit=False).lowers_limit(scope)
        if lowers_limit != would_lower_limit:  # only `keeps_limit` holds the equal limit back
            yield Row(Label.NOTE, "for the QoS class Guaranteed, lower the equal limit too")
        if self.precedent_clause:
            yield Row(Label.NOTE, f"that is as much as {self.precedent_clause}", is_detail=True)

    def _name_target(self, scope: FixScope) -> str:
        """Name the container for the user, or the workload if the pod has only one container."""
        spec = scope.pod.spec
        for container in spec.init_containers:
            if container.name == self.container:
                kind = "sidecar" if container.restartable else "init container"
                return f"{kind} {container.name}"
        if len(spec.containers) + len(spec.init_containers) > 1:
            return f"container {self.container}"
        return scope.workload_text

    def _fields(self, scope: FixScope) -> str:
        return "request and limit" if self.lowers_limit(scope) else "request"

    def lowers_limit(self, scope: FixScope) -> bool:
        """Return whether the edit also changes the limit in the container's manifest."""
        spec = (template_made_from(scope.pod, scope.cluster.snapshot) or scope.pod).spec
        containers = *spec.init_containers, *spec.containers
        return any(self._limit_follows(c) for c in containers if c.name == self.container)

    def _is_unstated(self, scope: FixScope) -> bool:
        """Return whether the container's manifest lacks the request, as when it is a default."""
        template = template_made_from(scope.pod, scope.cluster.snapshot)
        if not template:
            return False
        return any(
            container.name == self.container and self.resource not in container.resources.requests
            for container in template.spec.containers
        )

    def apply_to_pod(self, pod: Pod) -> Pod:
        if self.lowers_pod_request:
            pod = without_pod_request(pod, self.resource)
        return pod.with_containers(self._lower_request)

    def for_workload(self, item: Workload, stored: Workload | None) -> Edit | None:
        """Return the same cut for another workload; None if it does not apply there.

        The cut is of the container with the same name, or else of the workload's only container.
        `item` is the workload as the user's change leaves it, and `stored` as the cluster has it.
        """
        spec = item.template.spec
        named = (candidate for candidate in containers_of(spec) if candidate.name == self.container)
        container = next(named, None)
        if container is None:
            if len(spec.containers) != 1:
                return None
            container = spec.containers[0]

        before = scheduler_amount(self.resource, container.resources.requests.get(self.resource, 0))
        after = self.after
        if self.precedent_clause and stored is not None:
            # The evidence does not carry over, so the other workload gets its own earlier request.
            after = request_of(stored.template.spec, container.name, self.resource)
        if not 0 < after < before:
            return None
        cut = replace(
            self, container=container.name, before=before, after=after, request_before_increase=0
        )
        cut = replace(cut, had_same_limit=False)
        # Only `self` has been checked for harm, so the new cut must not be of a worse kind.
        return cut if cut.remedy <= self.remedy or self.takes_nothing_away else None

    def _lower_request(self, container: Container) -> Container:
        """Return the container with the lower request; unchanged if the edit is not about it."""
        stated = container.resources.requests.get(self.resource)
        # A template may state another request than its pods have, as when a VPA sets theirs.
        differs = stated is not None and scheduler_amount(self.resource, stated) != self.before
        if container.name not in (self.container, *self.copying_init_containers) or differs:
            return container
        current = container.resources
        lowered = {self.resource: self.quantity}
        limits = {**current.limits, **lowered} if self._limit_follows(container) else current.limits
        resources = replace(current, requests={**current.requests, **lowered}, limits=limits)
        return replace(container, resources=resources)

    def _limit_follows(self, container: Container) -> bool:
        """Return whether the container's limit is lowered together with its request."""
        if self.resource not in _OVERCOMMITTABLE:
            # For devices and huge pages, the API server requires the limit to equal the request.
            return self.resource in container.resources.limits
        limit_stays = self.replaces_default or self.keeps_limit or self.had_same_limit
        return self.equals_limit(container.resources) and not limit_stays

    def command(self, template: Pod, workload: Sequence[str]) -> CommandLine:
        for container in template.spec.containers:
            if container.name == self.container:
                amounts = f"{self.resource}={self.quantity}"
                limits = [f"--limits={amounts}"] if self._limit_follows(container) else []
                options = "-c", self.container, f"--requests={amounts}", *limits
                return kubectl("set", "resources", *workload, *options)
        return NO_COMMAND  # an init container is changed with a patch instead


def is_pod_request_summed(pod: Pod, resource: str, snapshot: Snapshot) -> bool:
    """Return whether the pod has a pod-level request that its template lacks.

    If a template has pod-level limits, the API server fills in the sum of the containers' requests.
    """
    if pod.spec.resources is None or resource not in pod.spec.resources.requests:
        return False
    template = template_made_from(pod, snapshot)
    stated = template.spec.resources if template else None
    return stated is not None and resource not in stated.requests


def without_pod_request(pod: Pod, resource: str) -> Pod:
    """Return the pod without its pod-level request for the resource, so its containers count."""
    resources = pod.spec.resources
    if resources is None or resource not in resources.requests:
        return pod
    requests = {name: amount for name, amount in resources.requests.items() if name != resource}
    return pod.with_spec(resources=replace(resources, requests=requests))


def mildest_fitting_cut(
    pod: Pod,
    container: Container,
    resource: str,
    excess: Callable[[Pod], int],
    followers: tuple[str, ...] = (),
) -> LowerRequest | None:
    """Return the mildest cut of a container's request to a round amount with which the pod fits.

    `excess` says by how much a pod requests too much. `followers` are the init containers that get
    the same request. Return None if no positive request fits.
    """
    quantity = container.resources.requests.get(resource)
    if quantity is None:
        return None
    before = scheduler_amount(resource, quantity)

    def lower_request(after: int) -> LowerRequest:
        return LowerRequest(
            resource, before, after, container.name, copying_init_containers=followers
        )

    def fits(after: int) -> bool:
        return excess(lower_request(after).apply_to_pod(pod)) <= 0

    if before <= 0 or not fits(0):
        return None
    amounts = lower_request_amounts(resource, before)
    # Usually the request must drop by exactly the excess. If two calls of `fits` confirm that,
    # the binary search only has to compare numbers.
    estimate = before - excess(pod)
    is_exact = 0 < estimate < before and fits(estimate) and not fits(estimate + 1)

    def is_low_enough(amount: int) -> bool:
        return amount <= estimate if is_exact else fits(amount)

    # The amounts descend, so those that are low enough are at the end.
    first_fitting = bisect_left(amounts, x=True, key=is_low_enough)
    if first_fitting == len(amounts):
        return None
    return lower_request(amounts[first_fitting])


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
        without_pod_level = cluster.view(pod.with_spec(resources=None))
        containers_total = without_pod_level.spec_requests.get(resource, 0) - overhead
        amounts = lower_request_amounts(resource, before)
        highest_fitting = next((amount for amount in amounts if amount <= free - overhead), 0)
        edit = cls(resource, before, max(highest_fitting, containers_total))
        if not max(containers_total, 1) <= edit.after < before:
            return None
        fits = cluster.view(edit.apply_to_pod(pod)).spec_requests.get(resource, 0) <= free
        return edit if fits else None

    @property
    def message(self) -> str:
        return f"lower the {self.resource} request in spec.resources {self.from_to_text}"

    def describe(self, scope: FixScope) -> str:
        before, after = scope.format_amounts(self.resource, self.before, self.after)
        fields = "request and limit" if self._limit_follows(scope.pod) else "request"
        return (
            f"lower the pod-level {self.resource} {fields} of "
            f"{scope.workload_text} from {before} to {after}"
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
        """Return whether the pod-level limit is lowered together with the request."""
        # The API server rejects a pod-level limit that is below that of a container.
        for container in pod.spec.containers:
            limit = container.resources.limits.get(self.resource, 0)
            if scheduler_amount(self.resource, limit) > self.after:
                return False
        return bool(pod.spec.resources and self.equals_limit(pod.spec.resources))


class LowerOverhead(LowerAmount):
    """An edit that lowers the overhead that a RuntimeClass adds to every pod that uses it.

    That always does harm, so it has no command.
    """

    code: ClassVar[str] = "lower-overhead"
    removes_placement_rule: ClassVar[bool] = True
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
            f"{self.from_to_text}, then recreate the pod"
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
        """Create the edit; None unless the pod has both sidecars and regular init containers."""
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
    for candidate in containers_of(spec):
        if candidate.name == container:
            # The API server copies a limit into a request that is left out.
            stated = candidate.resources.limits | candidate.resources.requests
            return unbounded_amount(resource, stated.get(resource, 0))
    return 0
