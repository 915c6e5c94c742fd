"""The diagnoses for a request that exceeds every node, or that something has raised."""

from collections.abc import Iterator, Sequence
from functools import partial
from typing import Final, Self

from kschedx.base.record import Record, replace
from kschedx.base.words import inflect, join_names
from kschedx.diagnosis.explain.autoscaling.refusal import refusal_clause
from kschedx.diagnosis.explain.blame import gets_further, with_previous_revision, without_raise
from kschedx.diagnosis.explain.diagnoses.capacity.lacks_room import (
    LacksRoom,
    describe_nodes_without_room,
    shortage_of,
)
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.remark import Causes, Remark, amount_fact, make_remark
from kschedx.diagnosis.explain.resources.requests import (
    RequestOrigin,
    earlier_request,
    request_origin,
    resource_request,
)
from kschedx.diagnosis.explain.resources.rows import KUBELET_RESOURCES, room_rows
from kschedx.diagnosis.explain.resources.shortage import Shortage
from kschedx.diagnosis.explain.second_cause import Repair, repair_by
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.pod import Container, Pod, PodSpec
from kschedx.model.api.quantity import CPU, MEMORY, PODS, format_exact, scheduler_amount, show
from kschedx.model.api.vertical_autoscaler import VpaUpdates
from kschedx.model.cluster.operators import followers_of
from kschedx.model.cluster.ownership import (
    pods_of,
    replica_sets_of,
    rollable_owner,
)
from kschedx.model.cluster.pod_view import PodView
from kschedx.replay.engine.causes.room import InsufficientResource

_LARGE_SHARE: Final = 4
"""A request counts as large if it is at least 1/_LARGE_SHARE of a node's allocatable amount."""
_CLEARLY_LESS: Final = 0.75
"""The share of a node below which its free room is shown, as it limits a lowered request."""
_MIN_FACTOR_FOR_MISTAKE: Final = 4


_MIN_NUMBER_FOR_MISTAKE: Final = 100
"""The smallest number in a request that is suspected of having the wrong unit.

For example, 500 cpu may be a typo for 500m, but 64 cpu or 64Gi is probably intended.
"""


class MeantRequest(Record):
    """A container's request that is too large, and the amount that was probably meant."""

    resource: str
    before: int
    after: int
    container: str
    as_in: str = ""
    """Who has that amount, such as "its other pods request"; empty if only the unit differs."""

    def corrected(self, evidence: Evidence, container: Container) -> Container:
        """Return a container of the pod as it would be with the amount that was meant."""
        followers = followers_of(evidence.pod, self.container, evidence.snapshot)
        current = container.resources
        meant = {self.resource: format_exact(self.resource, self.after)}
        is_wrong = (
            scheduler_amount(self.resource, current.requests.get(self.resource, 0)) == self.before
        )
        if not is_wrong or container.name not in (self.container, *followers):
            return container
        if scheduler_amount(self.resource, current.limits.get(self.resource, 0)) == self.before:
            current = replace(current, limits={**current.limits, **meant})
        return replace(
            container, resources=replace(current, requests={**current.requests, **meant})
        )


class PodTooLarge(LacksRoom):
    """The pod is too large for every node that it may use, even with only DaemonSet pods there."""

    code = "pod-too-large"
    helps = "Check the request and its unit. Lower it, or add a larger node."

    requested: int
    largest: int
    """The allocatable amount of the largest node."""
    usable: int
    """The largest amount that any node has after subtracting its DaemonSet and static pods."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        shortage = evidence.shortage
        if shortage is None or not shortage.too_small or shortage.resource == PODS:
            return None
        return cls.of(shortage, shortage.resource)

    @classmethod
    def of(cls, shortage: Shortage, resource: str) -> Self:
        usable = shortage.most_usable(resource)
        return cls(resource, shortage.need(resource), shortage.allocatable(resource), usable)

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        yield from _requests(evidence.attempt.pod, evidence.causes)
        workload = evidence.template_owner if evidence.causes.by_node else None
        if workload is not None and workload.paused:
            yield make_remark(
                "deployment-paused",
                f"{workload.kind} {workload.name} is paused: a change of its template reaches no "
                "pod until its rollout is resumed",
                workload,
                deployment=f"{workload.namespace}/{workload.name}",
            )

    def lack(self, evidence: Evidence) -> str:
        shortage = shortage_of(evidence)
        if shortage.others or not shortage.exceeds_all(self.resource):
            return describe_nodes_without_room(
                evidence, "is too small for it", "are too small for it"
            )
        names = [
            name
            for name in shortage.short_everywhere
            if name != PODS and shortage.exceeds_all(name)
        ]
        nouns = [evidence.unit(name).noun_for(1) for name in names]
        if self._is_due_to_revision(names, evidence):
            more = join_names([evidence.unit(name).noun for name in names])
            return (
                f"the new revision requests more {more} than "
                f"any node{evidence.node_scope_text} can offer"
            )
        is_one_amount = names == [self.resource] and self.requested > self.largest
        if is_one_amount and not refusal_clause(evidence):  # with that, the verdict is too long
            size = evidence.unit(self.resource).amount(self.largest)
            less = "less than it requests"
            return describe_nodes_without_room(
                evidence, f"has {size}, {less}", f"have at most {size} each, {less}"
            )
        request = f"its {join_names(nouns)} {inflect(len(nouns), 'request', 'requests')}"
        return describe_nodes_without_room(
            evidence, f"is too small for {request}", f"are too small for {request}"
        )

    def _is_due_to_revision(self, resources: Sequence[str], evidence: Evidence) -> bool:
        has_grown = all(_growth(name, evidence) > 0 for name in resources)
        undo = with_previous_revision(evidence) if has_grown else None
        return undo is not None and gets_further(undo, evidence)

    def shared_reason(self, evidence: Evidence) -> str:
        shortage = shortage_of(evidence)
        if shortage.others or not shortage.exceeds_all(self.resource):
            return "it is too large for the nodes that it can use"
        nodes = evidence.cluster.nodes
        larger = any(
            nodes[node].allocatable.get(self.resource, 0) > self.largest
            for group in evidence.funnel.excluded
            for node in group.nodes
        )
        unit = evidence.unit(self.resource)
        node = f"the largest {'usable ' if larger else ''}node"
        has = unit.number(self.largest)
        if self.requested <= self.largest:
            has = f"{unit.number(self.usable)} beside its DaemonSets"
        return f"it requests {unit.amount(self.requested, needed=True)}, and {node} has {has}"

    def resource_rows(self, evidence: Evidence) -> Iterator[Row]:
        shortage = shortage_of(evidence)
        yield from room_rows(evidence)
        if shortage.short_everywhere == (self.resource,):
            free = shortage.most_free(self.resource)
            if 0 < free < self.usable * _CLEARLY_LESS:
                now = evidence.unit(self.resource).amount(free)
                text = f"at most {now} beside the running pods"
                yield Row(Label.FREE, text, is_replayed=True)
        if (proven := self.proven_request(evidence)) is not None:
            whose = f" for container {proven.container}" if evidence.pod.spec.containers[1:] else ""
            text = f"{proven.as_in} {format_exact(self.resource, proven.after)}{whose}"
            before = earlier_request(evidence.attempt.pod, self.resource, evidence.cluster)
            yield Row(Label.FOUND, text, is_detail=bool(before))  # Needs has the earlier request

    def proven_request(self, evidence: Evidence) -> MeantRequest | None:
        """Return a lower request that the pod's workload has used.

        The amount comes from the workload's running pods or from an older revision. Return None if
        no such amount makes the pod small enough for a node.
        """
        pod = evidence.pod
        snapshot = evidence.snapshot
        workload = rollable_owner(pod, snapshot)
        if workload is None or VpaUpdates.of(pod).autoscaler or self.requested <= self.usable:
            return None
        running = [
            other
            for other in pods_of(snapshot, workload)
            if other.status.phase == "Running"
            and workload.for_pod(other).template_path == workload.template_path
        ]
        sets = sorted(
            replica_sets_of(snapshot, workload), key=lambda s: s.metadata.creation_timestamp or ""
        )
        others = inflect(len(running), "its other pod requests", "its other pods request")
        specs = [(sibling.spec, others) for sibling in running]
        specs += [(old.template.spec, "an older revision requests") for old in reversed(sets)]
        by_container = self._by_container(pod.spec)
        for number, (spec, who) in enumerate(specs):
            for name, after in self._by_container(spec).items():
                before = by_container.get(name, 0)
                if after and self.requested - before + after <= self.usable:
                    mixed = number < len(running) and any(
                        self._by_container(p.spec).get(name) != after for p in running
                    )
                    clause = "one of its other pods requests" if mixed else who
                    return MeantRequest(self.resource, before, after, name, clause)
        return None

    def wrong_units(self, evidence: Evidence) -> list[MeantRequest]:
        """Return the requests with a likely wrong unit, if that of this resource is one."""
        if (first := self._wrong_unit(evidence)) is None:
            return []
        shortage = shortage_of(evidence)
        others = (
            self.of(shortage, other)
            for other in shortage.short_everywhere
            if other != self.resource
        )
        return [first, *filter(None, (other._wrong_unit(evidence) for other in others))]

    def _wrong_unit(self, evidence: Evidence) -> MeantRequest | None:
        """Return a request with a likely wrong unit, such as 500 for 500m or 512G for 512M."""
        if self.resource not in (CPU, MEMORY):
            return None
        for container in evidence.pod.spec.containers:
            before = scheduler_amount(
                self.resource, container.resources.requests.get(self.resource, 0)
            )
            if before < _MIN_FACTOR_FOR_MISTAKE * self.largest:
                continue
            step = 1024 if self.resource == MEMORY and before % (1 << 30) == 0 else 1000
            number, rest = divmod(before, step if self.resource == CPU else step**3)
            if not rest and number >= _MIN_NUMBER_FOR_MISTAKE and before // step <= self.usable:
                return MeantRequest(self.resource, before, before // step, container.name)
        return None

    def repair(self, evidence: Evidence) -> Repair | None:
        requests = self.wrong_units(evidence)
        if not requests or self.proven_request(evidence):
            return super().repair(evidence)

        def correct(pod: Pod) -> Pod:
            for request in requests:
                pod = pod.with_containers(partial(request.corrected, evidence))
            return pod

        return repair_by(correct)

    def _by_container(self, spec: PodSpec) -> dict[str, int]:
        return {
            each.name: scheduler_amount(
                self.resource, each.resources.requests.get(self.resource, 0)
            )
            for each in spec.containers
        }


def _growth(resource: str, evidence: Evidence) -> int:
    """Return by how much the last change of the pod's workload has raised a request."""
    pod = evidence.attempt.pod
    before = earlier_request(pod, resource, evidence.cluster)
    return 0 if before is None else pod.spec_requests.get(resource, 0) - before


def _requests(pod: PodView, causes: Causes) -> Iterator[Remark]:
    short = {cause.resource for cause in causes.examples(InsufficientResource)}
    updates = VpaUpdates.of(pod.pod)
    autoscaler = updates.autoscaler
    names = [each.name for each in pod.pod.spec.containers]
    for resource in sorted(short):
        if any(updates.has_set(pod.pod, name, resource) for name in names):
            yield make_remark(
                "set-by-autoscaler",
                f"maxAllowed in VerticalPodAutoscaler {autoscaler} limits what its pods request",
                autoscaler=autoscaler,
                resource=resource,
            )
        request = resource_request(pod, resource)
        if request.init_container:
            yield make_remark(
                "init-step-decides",
                f"init container {request.init_container} decides the {resource} request: it needs "
                "more than the containers that run after it",
                resource=resource,
                init_container=request.init_container,
                **amount_fact("request", resource, request.amount),
            )
        if not request.plain:
            yield from _init_order(pod, resource, request.amount)


def _init_order(pod: PodView, resource: str, amount: int) -> Iterator[Remark]:
    """Yield a remark if running init containers before sidecars would lower the pod's request."""
    steps = [each for each in pod.pod.spec.init_containers if not each.restartable]
    sidecars = [each for each in pod.pod.spec.init_containers if each.restartable]
    if not (steps and sidecars):
        return
    reordered = pod.pod.with_spec(init_containers=(*steps, *sidecars))
    less = PodView.of(reordered, pod.accounting).spec_requests.get(resource, 0)
    if less < amount:
        first = [step.name for step in steps]
        then = [sidecar.name for sidecar in sidecars]
        yield make_remark(
            "init-order",
            f"with {join_names(first)} before {join_names(then)} the pod would request only "
            f"{show(resource, less)} {resource}",
            resource=resource,
            init_steps=first,
            sidecars=then,
            **amount_fact("request", resource, amount),
            **amount_fact("request_then", resource, less),
        )


class RequestRaised(LacksRoom):
    """The pod requests much more than its template says, and would fit with the template's request.

    A VerticalPodAutoscaler, a LimitRange, an injected sidecar or another webhook has raised the
    request.
    """

    code = "request-raised"
    helps = (
        "Change it at its source, such as maxAllowed of the VerticalPodAutoscaler, and recreate "
        "the pod. A lower request in the template may be raised again."
    )

    requested: int
    source: str
    """Its source: "vpa", "limit-range", "injected-container", "autopilot" or "admission"."""
    name: str
    """The name of the VerticalPodAutoscaler, LimitRange or injected container; may be empty."""
    added: int

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        shortage = evidence.shortage
        if shortage is None or shortage.others or not shortage.short_everywhere:
            return None
        resource = shortage.resource
        if resource not in KUBELET_RESOURCES or not shortage.allocatable(resource):
            return None
        origin = request_origin(evidence.pod, resource, evidence.snapshot)
        if origin is None or resource_request(evidence.attempt.pod, resource).init_container:
            return None
        need = shortage.need(resource)
        size = shortage.allocatable(resource)
        if shortage.exceeds_all(resource):
            is_suspect = need - origin.added <= size
        else:
            is_large = origin.added * _LARGE_SHARE >= size
            is_suspect = is_large and need - origin.added <= shortage.most_free(resource)
        if not is_suspect or _growth(resource, evidence) > origin.added:
            return None
        found = cls(resource, need, origin.source.value, origin.name, origin.added)
        return found if gets_further(without_raise(origin, resource), evidence) else None

    def origin_of_request(self, evidence: Evidence) -> RequestOrigin:
        origin = request_origin(evidence.pod, self.resource, evidence.snapshot)
        assert origin is not None
        return origin

    def lack(self, evidence: Evidence) -> str:
        limit = "size" if shortage_of(evidence).exceeds_all(self.resource) else "free room"
        raises = f"{self.origin_of_request(evidence).actor} raises its {self.resource} request"
        return f"{raises} beyond the {limit} of any node{evidence.node_scope_text}"

    def shared_reason(self, evidence: Evidence) -> str:
        return (
            f"{self.origin_of_request(evidence).actor} raises its {self.resource} request too high"
        )
