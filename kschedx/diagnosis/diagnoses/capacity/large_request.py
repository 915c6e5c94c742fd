"""The diagnoses for a request that exceeds every node, or that something has raised.

`PodTooLarge` also looks for the amount that was meant: "cpu: 500" is probably a typo for 500m, or
the workload's other pods run with less. `RequestRaised` blames a VerticalPodAutoscaler, a
LimitRange or a webhook. Both read `evidence.shortage`, which says what the pod's nodes lack. Their
`describe_lack` is the clause for the answer's first sentence, and `shared_reason` that for a list
of many pods. Amounts are in millicores for cpu, and in bytes for memory.

A shortage's `short_on_all_nodes` has the resources that all of its nodes lack, and its
`other_rejection_groups` the usable nodes that reject the pod for another cause.
`are_nodes_too_small` is true if every node would lack room even with only its DaemonSets' pods, and
`exceeds_every_node` asks the same about one resource.
"""

from collections.abc import Iterator, Sequence
from functools import partial
from typing import Final, Self

from kschedx.base.record import Record, replace
from kschedx.base.words import inflect, join_names
from kschedx.diagnosis.autoscaling.refusal import refusal_clause
from kschedx.diagnosis.blame import (
    gets_further,
    repair_by_rollback,
    repair_of_raised_request,
)
from kschedx.diagnosis.diagnoses.capacity.lacks_room import (
    LacksRoom,
    describe_nodes_without_room,
    shortage_of,
)
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.remark import CauseIndex, Remark, amount_fact, make_remark
from kschedx.diagnosis.repairs import Repair, repair_by_correction
from kschedx.diagnosis.resources.requests import (
    RequestOrigin,
    earlier_request,
    request_origin,
    resource_request,
)
from kschedx.diagnosis.resources.rows import KUBELET_RESOURCES, room_rows
from kschedx.diagnosis.resources.shortage import Shortage
from kschedx.model.api.pod import Container, Pod, PodSpec
from kschedx.model.api.quantity import (
    CPU,
    MEMORY,
    PODS,
    format_exact,
    scheduler_amount,
    show_amount,
)
from kschedx.model.api.vertical_autoscaler import VpaUpdates
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.operators import init_containers_following
from kschedx.model.cluster.workloads.ownership import (
    pods_of,
    replica_sets_of,
    rollable_owner,
)
from kschedx.replay.engine.causes.room import InsufficientResource
from kschedx.rows.row import Label, Row

_LARGE_SHARE: Final = 4
"""An increase counts as large if it is at least 1/_LARGE_SHARE of a node's allocatable amount."""
_LOW_FREE_SHARE: Final = 0.75
"""If less than this share of a node is free, the answer says so: a lower request must fit that."""
_MIN_FACTOR_FOR_MISTAKE: Final = 4
"""A request is suspected of a wrong unit only if it is this many times the largest node."""


_MIN_NUMBER_FOR_MISTAKE: Final = 100
"""The smallest number in a request that is suspected of having the wrong unit.

For example, 500 cpu may be a typo for 500m, but 64 cpu or 64Gi is probably intended.
"""


class MeantRequest(Record):
    """A container's request that is too large, and the amount that was probably meant."""

    resource: str
    before: int
    """The amount that the container requests now."""
    after: int
    """The amount that was probably meant."""
    container: str
    who_requests_it: str = ""
    """Words on who requests `after`, such as "its other pods request"; empty for a wrong unit."""

    def correct_container(self, evidence: Evidence, container: Container) -> Container:
        """Return a container of the pod as it would be with the amount that was meant."""
        # An operator may copy the container's resources to some init containers.
        followers = init_containers_following(evidence.pod, self.container, evidence.snapshot)
        resources = container.resources
        meant = {self.resource: format_exact(self.resource, self.after)}
        has_wrong_request = _request_of(container, self.resource) == self.before
        if not has_wrong_request or container.name not in (self.container, *followers):
            return container
        # A limit with the same amount has the same mistake.
        if scheduler_amount(self.resource, resources.limits.get(self.resource, 0)) == self.before:
            resources = replace(resources, limits={**resources.limits, **meant})
        return replace(
            container, resources=replace(resources, requests={**resources.requests, **meant})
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
        if shortage is None or not shortage.are_nodes_too_small or shortage.resource == PODS:
            return None
        return cls.of(shortage, shortage.resource)

    @classmethod
    def of(cls, shortage: Shortage, resource: str) -> Self:
        """Return the diagnosis for one of the resources that the nodes lack."""
        usable = shortage.most_usable(resource)
        return cls(
            resource,
            shortage.requested_amount(resource),
            shortage.largest_allocatable(resource),
            usable,
        )

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        yield from _request_remarks(evidence.attempt.pod, evidence.causes)
        workload = evidence.template_owner if evidence.causes.by_node else None
        if workload is not None and workload.paused:
            yield make_remark(
                "deployment-paused",
                f"{workload.kind} {workload.name} is paused: a change of its template reaches no "
                "pod until its rollout is resumed",
                workload,
                deployment=f"{workload.namespace}/{workload.name}",
            )

    def describe_lack(self, evidence: Evidence) -> str:
        shortage = shortage_of(evidence)
        # Name no resource if some nodes have another cause, or are too small for another resource.
        if shortage.other_rejection_groups or not shortage.exceeds_every_node(self.resource):
            return describe_nodes_without_room(
                evidence, "is too small for it", "are too small for it"
            )
        oversized = [
            name
            for name in shortage.short_on_all_nodes
            if name != PODS and shortage.exceeds_every_node(name)
        ]
        nouns = [evidence.display_unit(name).noun_for(1) for name in oversized]
        if self._is_due_to_revision(oversized, evidence):
            resources = join_names([evidence.display_unit(name).noun for name in oversized])
            return (
                f"the new revision requests more {resources} than "
                f"any node{evidence.node_scope_text} can offer"
            )
        # With a clause on the autoscaler as well, the size would make the sentence too long.
        has_one_size_to_name = oversized == [self.resource] and self.requested > self.largest
        if has_one_size_to_name and not refusal_clause(evidence):
            size = evidence.display_unit(self.resource).format_with_noun(self.largest)
            return describe_nodes_without_room(
                evidence,
                f"has {size}, less than it requests",
                f"have at most {size} each, less than it requests",
            )
        request = f"its {join_names(nouns)} {inflect(len(nouns), 'request', 'requests')}"
        return describe_nodes_without_room(
            evidence, f"is too small for {request}", f"are too small for {request}"
        )

    def _is_due_to_revision(self, resources: Sequence[str], evidence: Evidence) -> bool:
        """Return whether the last revision has raised these requests, and undoing it would help."""
        has_grown = all(_growth_of_request(name, evidence) > 0 for name in resources)
        undo = repair_by_rollback(evidence) if has_grown else None
        return undo is not None and gets_further(undo, evidence)

    def shared_reason(self, evidence: Evidence) -> str:
        shortage = shortage_of(evidence)
        if shortage.other_rejection_groups or not shortage.exceeds_every_node(self.resource):
            return "it is too large for the nodes that it can use"
        nodes = evidence.cluster.nodes
        has_larger_excluded_node = any(
            nodes[node].allocatable.get(self.resource, 0) > self.largest
            for group in evidence.funnel.excluded_groups
            for node in group.nodes
        )
        unit = evidence.display_unit(self.resource)
        node = f"the largest {'usable ' if has_larger_excluded_node else ''}node"
        size = unit.format_number(self.largest)
        if self.requested <= self.largest:
            size = f"{unit.format_number(self.usable)} beside its DaemonSets"
        request = unit.format_with_noun(self.requested, needed=True)
        return f"it requests {request}, and {node} has {size}"

    def resource_rows(self, evidence: Evidence) -> Iterator[Row]:
        shortage = shortage_of(evidence)
        yield from room_rows(evidence)
        if shortage.short_on_all_nodes == (self.resource,):
            free = shortage.most_free(self.resource)
            if 0 < free < self.usable * _LOW_FREE_SHARE:
                now = evidence.display_unit(self.resource).format_with_noun(free)
                text = f"at most {now} beside the running pods"
                yield Row(Label.FREE, text, is_from_simulation=True)
        if (proven := self.request_used_before(evidence)) is not None:
            has_several_containers = len(evidence.pod.spec.containers) > 1
            whose = f" for container {proven.container}" if has_several_containers else ""
            text = f"{proven.who_requests_it} {format_exact(self.resource, proven.after)}{whose}"
            # If the previous revision had another request, the Needs row shows that already.
            before = earlier_request(evidence.attempt.pod, self.resource, evidence.cluster)
            yield Row(Label.FOUND, text, is_detail=bool(before))

    def request_used_before(self, evidence: Evidence) -> MeantRequest | None:
        """Return a lower request that the pod's workload has used.

        The amount comes from the workload's running pods or from an older revision. Return None if
        no such amount makes the pod small enough for a node.
        """
        pod = evidence.pod
        snapshot = evidence.snapshot
        workload = rollable_owner(pod, snapshot)
        # Requests that a VerticalPodAutoscaler has set do not show what the author meant.
        if workload is None or VpaUpdates.of(pod).autoscaler or self.requested <= self.usable:
            return None

        # A workload may have several templates, as a LeaderWorkerSet does. Only this pod's counts.
        running = [
            other.spec
            for other in pods_of(snapshot, workload)
            if other.status.phase == "Running"
            and workload.for_pod(other).template_path == workload.template_path
        ]
        for spec in running:
            if meant := self._request_that_fits(spec, pod):
                amounts = {
                    self._requests_by_container(other).get(meant.container) for other in running
                }
                if len(amounts) > 1:
                    return replace(meant, who_requests_it="one of its other pods requests")
                who = inflect(len(running), "its other pod requests", "its other pods request")
                return replace(meant, who_requests_it=who)

        oldest_first = sorted(
            replica_sets_of(snapshot, workload),
            key=lambda replica_set: replica_set.metadata.creation_timestamp or "",
        )
        for replica_set in reversed(oldest_first):
            if replica_set.template.spec == workload.template.spec:
                continue  # this is the newest revision, although `pod` may be of an older one
            if meant := self._request_that_fits(replica_set.template.spec, pod):
                return replace(meant, who_requests_it="an older revision requests")
        return None

    def _request_that_fits(self, other_spec: PodSpec, pod: Pod) -> MeantRequest | None:
        """Return a container's request in `other_spec` with which the pod would fit; or None."""
        current_requests = self._requests_by_container(pod.spec)
        for container, after in self._requests_by_container(other_spec).items():
            before = current_requests.get(container, 0)
            if after and self.requested - before + after <= self.usable:
                return MeantRequest(self.resource, before, after, container)
        return None

    def wrong_units(self, evidence: Evidence) -> list[MeantRequest]:
        """Return the requests with a likely wrong unit, one for each resource that all nodes lack.

        The list is empty unless the request of this diagnosis's own resource is among them.
        """
        if (first := self._find_wrong_unit(evidence)) is None:
            return []
        shortage = shortage_of(evidence)
        requests = [first]
        for resource in shortage.short_on_all_nodes:
            if resource == self.resource:
                continue
            if request := self.of(shortage, resource)._find_wrong_unit(evidence):
                requests.append(request)
        return requests

    def _find_wrong_unit(self, evidence: Evidence) -> MeantRequest | None:
        """Return a request with a likely wrong unit, such as 500 for 500m or 512G for 512M."""
        if self.resource not in (CPU, MEMORY):
            return None
        for container in evidence.pod.spec.containers:
            before = _request_of(container, self.resource)
            if before < _MIN_FACTOR_FOR_MISTAKE * self.largest:
                continue
            # `step` is the factor between the written unit and the next smaller one: 1024 from Gi
            # to Mi, and 1000 from G to M or from cores to millicores.
            is_in_gibibytes = self.resource == MEMORY and before % (1 << 30) == 0
            step = 1024 if is_in_gibibytes else 1000
            written_unit = step if self.resource == CPU else step**3
            number, remainder = divmod(before, written_unit)
            after = before // step
            if not remainder and number >= _MIN_NUMBER_FOR_MISTAKE and after <= self.usable:
                return MeantRequest(self.resource, before, after, container.name)
        return None

    def repair(self, evidence: Evidence) -> Repair | None:
        requests = self.wrong_units(evidence)
        if not requests or self.request_used_before(evidence):
            return super().repair(evidence)

        def correct(pod: Pod) -> Pod:
            for request in requests:
                pod = pod.with_containers(partial(request.correct_container, evidence))
            return pod

        return repair_by_correction(correct)

    def _requests_by_container(self, spec: PodSpec) -> dict[str, int]:
        """Return each container's request of this resource, by the container's name."""
        return {
            container.name: _request_of(container, self.resource) for container in spec.containers
        }


def _request_of(container: Container, resource: str) -> int:
    return scheduler_amount(resource, container.resources.requests.get(resource, 0))


def _growth_of_request(resource: str, evidence: Evidence) -> int:
    """Return by how much the last change of the pod's workload has raised a request."""
    pod = evidence.attempt.pod
    before = earlier_request(pod, resource, evidence.cluster)
    return 0 if before is None else pod.spec_requests.get(resource, 0) - before


def _request_remarks(pod: PodView, causes: CauseIndex) -> Iterator[Remark]:
    """Yield remarks if a VerticalPodAutoscaler or an init container sets a lacking request."""
    lacking = {cause.resource for cause in causes.distinct_causes(InsufficientResource)}
    updates = VpaUpdates.of(pod.pod)
    autoscaler = updates.autoscaler
    container_names = [container.name for container in pod.pod.spec.containers]
    for resource in sorted(lacking):
        if any(updates.has_set_request(pod.pod, name, resource) for name in container_names):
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
        if not request.is_single_container:  # it consists of more than the request of one container
            yield from _init_order_remarks(pod, resource, request.amount)


def _init_order_remarks(pod: PodView, resource: str, amount: int) -> Iterator[Remark]:
    """Yield a remark if running init containers before sidecars would lower the pod's request."""
    # A sidecar keeps running, so its request is added to that of each later init container.
    init_containers = pod.pod.spec.init_containers
    steps = [container for container in init_containers if not container.restartable]
    sidecars = [container for container in init_containers if container.restartable]
    if not (steps and sidecars):
        return
    reordered = pod.pod.with_spec(init_containers=(*steps, *sidecars))
    reordered_amount = PodView.of(reordered, pod.accounting).spec_requests.get(resource, 0)
    if reordered_amount < amount:
        step_names = [step.name for step in steps]
        sidecar_names = [sidecar.name for sidecar in sidecars]
        yield make_remark(
            "init-order",
            f"with {join_names(step_names)} before {join_names(sidecar_names)} "
            f"the pod would request only {show_amount(resource, reordered_amount)} {resource}",
            resource=resource,
            init_steps=step_names,
            sidecars=sidecar_names,
            **amount_fact("request", resource, amount),
            **amount_fact("request_then", resource, reordered_amount),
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
        if shortage is None or shortage.other_rejection_groups or not shortage.short_on_all_nodes:
            return None
        resource = shortage.resource
        if resource not in KUBELET_RESOURCES or not shortage.largest_allocatable(resource):
            return None
        origin = request_origin(evidence.pod, resource, evidence.snapshot)
        if origin is None or resource_request(evidence.attempt.pod, resource).init_container:
            return None
        need = shortage.requested_amount(resource)
        size = shortage.largest_allocatable(resource)
        if shortage.exceeds_every_node(resource):
            is_suspect = need - origin.added_amount <= size
        else:
            # The nodes are only full. A small increase, such as a sidecar's, is not to blame then.
            is_large = origin.added_amount * _LARGE_SHARE >= size
            is_suspect = is_large and need - origin.added_amount <= shortage.most_free(resource)
        if not is_suspect:
            return None
        if _growth_of_request(resource, evidence) > origin.added_amount:
            return None  # the workload's own last change has added more
        diagnosis = cls(resource, need, origin.source.value, origin.name, origin.added_amount)
        return (
            diagnosis
            if gets_further(repair_of_raised_request(origin, resource), evidence)
            else None
        )

    def origin_of_request(self, evidence: Evidence) -> RequestOrigin:
        """Return what has raised the pod's request, and by how much."""
        origin = request_origin(evidence.pod, self.resource, evidence.snapshot)
        assert origin is not None
        return origin

    def describe_lack(self, evidence: Evidence) -> str:
        limit = "size" if shortage_of(evidence).exceeds_every_node(self.resource) else "free room"
        return (
            f"{self.origin_of_request(evidence).source_text} raises its {self.resource} request "
            f"beyond the {limit} of any node{evidence.node_scope_text}"
        )

    def shared_reason(self, evidence: Evidence) -> str:
        origin = self.origin_of_request(evidence)
        return f"{origin.source_text} raises its {self.resource} request too high"
