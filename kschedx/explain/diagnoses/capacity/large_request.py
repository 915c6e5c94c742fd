"""The diagnoses for a request that exceeds every node, or that something has raised."""

from collections.abc import Iterator, Sequence
from functools import partial
from typing import Final, Self

from kschedx.api.pod import Pod, PodSpec
from kschedx.api.quantity import CPU, MEMORY, PODS, amount, exact, show
from kschedx.api.vertical_autoscaler import VpaUpdates, has_startup_boost
from kschedx.base.record import replace
from kschedx.base.words import agree, join_names
from kschedx.cluster.operators import followers_of
from kschedx.cluster.ownership import (
    pods_of,
    replica_sets_of,
    rollable_owner,
)
from kschedx.cluster.pod_view import PodView
from kschedx.ecosystem.injectors import amount_annotation
from kschedx.engine.causes.room import InsufficientResource
from kschedx.explain.autoscaling.refusal import refusal_clause
from kschedx.explain.culprits import gets_further, with_previous_revision, without_raise
from kschedx.explain.diagnoses.capacity.lacks_room import (
    LacksRoom,
    about_nodes,
    shortage_of,
)
from kschedx.explain.diagnoses.own_spec import metadata_diff, with_lower_requests
from kschedx.explain.evidence import Evidence
from kschedx.explain.remark import Causes, Remark, amount_fact, remark
from kschedx.explain.resources.requests import (
    RequestOrigin,
    Source,
    earlier_request,
    request_origin,
    resource_request,
)
from kschedx.explain.resources.rows import KUBELET_RESOURCES, room_rows
from kschedx.explain.resources.shortage import Shortage
from kschedx.fixes import checks
from kschedx.fixes.diffs import field_diff
from kschedx.fixes.edits.edit import Approach, Edits
from kschedx.fixes.edits.manual import ManualStep
from kschedx.fixes.edits.resources import (
    CapRequest,
    InitStepsFirst,
    LowerPodRequest,
    LowerRequest,
    largest_request,
)
from kschedx.fixes.harm import refusal_of_memory
from kschedx.rows.row import Label, Row

_MIN_FACTOR_FOR_MISTAKE: Final = 4
_MIN_NUMBER_FOR_MISTAKE: Final = 100
"""The smallest number in a request that is suspected of having the wrong unit.

For example, 500 cpu may be a typo for 500m, but 64 cpu or 64Gi is probably intended.
"""

_LARGE_SHARE: Final = 4
"""A request counts as large if it is at least 1/_LARGE_SHARE of a node's allocatable amount."""
_CLEARLY_LESS: Final = 0.75
"""The share of a node below which its free room is shown, as it limits a lowered request."""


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
        return cls._of(shortage, shortage.resource)

    @classmethod
    def _of(cls, shortage: Shortage, resource: str) -> Self:
        usable = shortage.most_usable(resource)
        return cls(resource, shortage.need(resource), shortage.allocatable(resource), usable)

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        yield from _requests(evidence.attempt.pod, evidence.causes)
        workload = evidence.template_owner if evidence.causes.by_node else None
        if workload is not None and workload.paused:
            yield remark(
                "deployment-paused",
                f"{workload.kind} {workload.name} is paused: a change of its template reaches no "
                "pod until its rollout is resumed",
                workload,
                deployment=f"{workload.namespace}/{workload.name}",
            )

    def lack(self, evidence: Evidence) -> str:
        shortage = shortage_of(evidence)
        if shortage.others or not shortage.exceeds_all(self.resource):
            return about_nodes(evidence, "is too small for it", "are too small for it")
        names = [name for name in shortage.common if name != PODS and shortage.exceeds_all(name)]
        nouns = [evidence.unit(name).noun_for(1) for name in names]
        if self._is_due_to_revision(names, evidence):
            more = join_names([evidence.unit(name).noun for name in names])
            return f"the new revision requests more {more} than any node{evidence.scope} can offer"
        is_one_amount = names == [self.resource] and self.requested > self.largest
        if is_one_amount and not refusal_clause(evidence):  # with that, the verdict is too long
            size, less = evidence.unit(self.resource).amount(self.largest), "less than it requests"
            return about_nodes(evidence, f"has {size}, {less}", f"have at most {size} each, {less}")
        request = f"its {join_names(nouns)} {agree(len(nouns), 'request', 'requests')}"
        return about_nodes(evidence, f"is too small for {request}", f"are too small for {request}")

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
        unit, node = evidence.unit(self.resource), f"the largest {'usable ' if larger else ''}node"
        has = unit.number(self.largest)
        if self.requested <= self.largest:
            has = f"{unit.number(self.usable)} beside its DaemonSets"
        return f"it requests {unit.amount(self.requested, needed=True)}, and {node} has {has}"

    def resource_rows(self, evidence: Evidence) -> Iterator[Row]:
        shortage = shortage_of(evidence)
        yield from room_rows(evidence)
        if shortage.common == (self.resource,):
            free = shortage.most_free(self.resource)
            if 0 < free < self.usable * _CLEARLY_LESS:
                now = evidence.unit(self.resource).amount(free)
                text = f"at most {now} beside the running pods"
                yield Row(Label.FREE, text, is_replayed=True)
        if (edit := self._proven_request(evidence)) is not None:
            whose = f" for container {edit.container}" if evidence.pod.spec.containers[1:] else ""
            text = f"{edit.as_in} {exact(self.resource, edit.after)}{whose}"
            before = earlier_request(evidence.attempt.pod, self.resource, evidence.cluster)
            yield Row(Label.FOUND, text, is_detail=bool(before))  # Needs has the earlier request

    def _mistake(self, evidence: Evidence) -> LowerRequest | None:
        """Return an edit that corrects a likely wrong unit, such as 500 to 500m or 512G to 512M."""
        if self.resource not in (CPU, MEMORY):
            return None
        for container in evidence.pod.spec.containers:
            before = amount(self.resource, container.resources.requests.get(self.resource, 0))
            if before < _MIN_FACTOR_FOR_MISTAKE * self.largest:
                continue
            step = 1024 if self.resource == MEMORY and before % (1 << 30) == 0 else 1000
            number, rest = divmod(before, step if self.resource == CPU else step**3)
            if not rest and number >= _MIN_NUMBER_FOR_MISTAKE and before // step <= self.usable:
                lower = self._lower(evidence, container.name, before, before // step)
                return replace(lower, corrects_unit=True)
        return None

    def _proven_request(self, evidence: Evidence) -> LowerRequest | None:
        """Return an edit that lowers the pod's request to an amount that its workload has used.

        The amount comes from the workload's running pods or from an older revision. Return None if
        no such amount makes the pod small enough for a node.
        """
        pod, snapshot = evidence.pod, evidence.snapshot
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
        others = agree(len(running), "its other pod requests", "its other pods request")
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
                    return replace(self._lower(evidence, name, before, after), as_in=clause)
        return None

    def _lower(self, evidence: Evidence, container: str, before: int, after: int) -> LowerRequest:
        followers = followers_of(evidence.pod, container, evidence.snapshot)
        return LowerRequest(self.resource, before, after, container, followers=followers)

    def _by_container(self, spec: PodSpec) -> dict[str, int]:
        return {
            each.name: amount(self.resource, each.resources.requests.get(self.resource, 0))
            for each in spec.containers
        }

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        if (edit := self._proven_request(evidence)) is not None:
            # A request that nearly fits was meant, and an autoscaler may have a node for it.
            if self.requested > 2 * self.usable or evidence.replay_autoscaler is None:
                yield (edit,)
        elif (edit := self._mistake(evidence)) is not None:
            shortage = shortage_of(evidence)
            others = (
                self._of(shortage, other) for other in shortage.common if other != self.resource
            )
            yield edit, *filter(None, (too_large._mistake(evidence) for too_large in others))

    def last_steps(self, evidence: Evidence, offered: Edits) -> Iterator[ManualStep]:
        """Advise lowering the pod's requests, unless one of the offered fixes already does so."""
        shortage = shortage_of(evidence)
        lowering = LowerRequest | LowerPodRequest | CapRequest | InitStepsFirst
        most = {
            name: usable
            for name in shortage.common
            if name != PODS and shortage.exceeds_all(name)
            if (usable := shortage.most_usable(name))
        }
        limits = [evidence.unit(name).amount(usable) for name, usable in most.items()]
        needless = evidence.what_if.outdated or evidence.gets_new_node
        if needless or not limits or any(isinstance(edit, lowering) for edit in offered):
            yield from super().last_steps(evidence, offered)
            return
        notes = [Row(Label.HARM, "the app may run slowly or fail with less")]
        memory = shortage.most_usable(MEMORY) if MEMORY in shortage.common else 0
        if refusal := refusal_of_memory({MEMORY: memory}, evidence.pod, evidence.cluster):
            notes.append(Row(Label.NOTE, f"{refusal}, so lower that too"))
        step = ManualStep(
            f"Lower the pod's requests to at most {join_names(limits)}, if that is enough for it",
            tuple(notes),
            result="the pod fits a node once that has no other workloads",
            # If the amount that has worked before was not enough, a tested fix is the better bet.
            approach=Approach.GIVE_UP if self._proven_request(evidence) else Approach.CORRECT,
            in_template=True,
        )
        yield with_lower_requests(step, most, evidence)


def _growth(resource: str, evidence: Evidence) -> int:
    """Return by how much the last change of the pod's workload has raised a request."""
    pod = evidence.attempt.pod
    before = earlier_request(pod, resource, evidence.cluster)
    return 0 if before is None else pod.spec_requests.get(resource, 0) - before


def _requests(pod: PodView, causes: Causes) -> Iterator[Remark]:
    short = {cause.resource for cause in causes.examples(InsufficientResource)}
    updates = VpaUpdates.of(pod.pod)
    autoscaler, names = updates.autoscaler, [each.name for each in pod.pod.spec.containers]
    for resource in sorted(short):
        if any(updates.has_set(pod.pod, name, resource) for name in names):
            yield remark(
                "set-by-autoscaler",
                f"maxAllowed in VerticalPodAutoscaler {autoscaler} limits what its pods request",
                autoscaler=autoscaler,
                resource=resource,
            )
        request = resource_request(pod, resource)
        if request.init_container:
            yield remark(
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
    edit = InitStepsFirst.of(pod.pod)
    if edit is None:
        return
    less = PodView.of(edit.apply_to_pod(pod.pod), pod.accounting).spec_requests.get(resource, 0)
    if less < amount:
        first, then = list(edit.steps), list(edit.sidecars)
        yield remark(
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
        if shortage is None or shortage.others or not shortage.common:
            return None
        resource = shortage.resource
        if resource not in KUBELET_RESOURCES or not shortage.allocatable(resource):
            return None
        origin = request_origin(evidence.pod, resource, evidence.snapshot)
        if origin is None or resource_request(evidence.attempt.pod, resource).init_container:
            return None
        need, size = shortage.need(resource), shortage.allocatable(resource)
        if shortage.exceeds_all(resource):
            is_suspect = need - origin.added <= size
        else:
            is_large = origin.added * _LARGE_SHARE >= size
            is_suspect = is_large and need - origin.added <= shortage.most_free(resource)
        if not is_suspect or _growth(resource, evidence) > origin.added:
            return None
        found = cls(resource, need, origin.source.value, origin.name, origin.added)
        return found if gets_further(without_raise(origin, resource), evidence) else None

    def _origin(self, evidence: Evidence) -> RequestOrigin:
        origin = request_origin(evidence.pod, self.resource, evidence.snapshot)
        assert origin is not None
        return origin

    def lack(self, evidence: Evidence) -> str:
        limit = "size" if shortage_of(evidence).exceeds_all(self.resource) else "free room"
        raises = f"{self._origin(evidence).actor} raises its {self.resource} request"
        return f"{raises} beyond the {limit} of any node{evidence.scope}"

    def shared_reason(self, evidence: Evidence) -> str:
        return f"{self._origin(evidence).actor} raises its {self.resource} request too high"

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        """Propose a request of its own for a container that has the default of a LimitRange."""
        spec, name = evidence.pod.spec, self._origin(evidence).container
        free = shortage_of(evidence).most_free(self.resource)

        def excess(pod: Pod) -> int:
            return evidence.cluster.view(pod).spec_requests.get(self.resource, 0) - free

        for container in (*spec.containers, *spec.init_containers):
            if self.source == Source.LIMIT_RANGE and container.name == name:
                edit = largest_request(evidence.pod, container, self.resource, excess)
                yield from [(replace(edit, replaces_default=True),)] if edit else []

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        step = partial(ManualStep, result="a new pod requests less", approach=Approach.CORRECT)
        if self.source == Source.VPA and self.resource == CPU and has_startup_boost(evidence.pod):
            action = f"Lower startupBoost in VerticalPodAutoscaler {self.name}, and delete the pod"
            key = f"{evidence.pod.namespace}/{self.name}"
            boost = {"type": "Factor", "factor": "LOWER_FACTOR"}
            owner = f"VerticalPodAutoscaler {self.name}"
            diff = field_diff(owner, "spec.startupBoost.cpu", None, boost)
            check = checks.manifest("vpa", key, "startupBoost, also in containerPolicies")
            yield step(action, diff=diff).with_check(check)
        if self.source != Source.INJECTED_CONTAINER:
            return
        if annotation := amount_annotation(self.name, self.resource):
            action = f"Lower the request of {self.name} with the pod annotation {annotation}"
            diff = metadata_diff(
                evidence, "annotations", annotation, self._fitting_amount(evidence)
            )
            yield step(action, in_template=True, diff=diff)
        else:
            action = f"Lower the request of {self.name} in the webhook that injects it"
            yield step(action).with_check(
                checks.get("mutatingwebhookconfigurations", look_for="the injector")
            )

    def _fitting_amount(self, evidence: Evidence) -> str:
        """Return the largest request of the injected container with which the pod fits."""
        shortage = shortage_of(evidence)
        lacks = shortage.need(self.resource) - shortage.most_free(self.resource)
        own = (c.resources.requests for c in evidence.pod.spec.containers if c.name == self.name)
        left = amount(self.resource, next(own, {}).get(self.resource, 0)) - lacks
        return exact(self.resource, left) if left > 0 else "AMOUNT"
