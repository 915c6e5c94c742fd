"""The diagnosis for a request that was raised when the pod was admitted."""

from __future__ import annotations

from collections.abc import Iterator
from typing import ClassVar, Self

from kschedx.ecosystem.raised_requests import REQUEST_ANNOTATIONS
from kschedx.explain.diagnoses.capacity.lacks_room import LacksRoom, shortage_of
from kschedx.explain.diagnoses.capacity.sentences import (
    KUBELET_RESOURCES,
    LARGE_SHARE,
    tell_holder,
)
from kschedx.explain.evidence import Evidence
from kschedx.explain.outlook import (
    wait_steps,
)
from kschedx.explain.request_origin import RequestOrigin, Source, request_origin
from kschedx.explain.requests import resource_request
from kschedx.explain.shortage import Shortage
from kschedx.fixes.edits.edit import Edits
from kschedx.fixes.edits.manual import ManualStep
from kschedx.fixes.edits.resources import LowerRequest


class RequestRaised(LacksRoom):
    """The pod requests much more than its template says, and would fit with the template's request.

    A VerticalPodAutoscaler, a LimitRange, an injected sidecar or another webhook has raised the
    request.
    """

    code: ClassVar[str] = "request-raised"
    helps: ClassVar[str] = (
        "Change it at its source, such as maxAllowed of the VerticalPodAutoscaler, and recreate "
        "the pod. A lower request in the template may be raised again."
    )

    requested: int
    source: str
    """What raised the request: "vpa", "limit-range", "injected-container", "autopilot" or "admission"."""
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
        need = shortage.need(resource)
        if shortage.exceeds_all(resource):
            decides = need - origin.added <= shortage.allocatable(resource)
        else:
            large = origin.added * LARGE_SHARE >= shortage.allocatable(resource)
            decides = large and need - origin.added <= shortage.most_free(resource)
        return (
            cls(resource, need, origin.source.value, origin.name, origin.added) if decides else None
        )

    def _origin(self, evidence: Evidence) -> RequestOrigin:
        origin = request_origin(evidence.pod, self.resource, evidence.snapshot)
        assert origin is not None
        return origin

    def lack(self, evidence: Evidence) -> str:
        total = evidence.unit(self.resource).number(self.requested, needed=True)
        node = "any node that it may use" if evidence.funnel.excluded else "any node"
        free = "" if shortage_of(evidence).exceeds_all(self.resource) else " free"
        actor = self._origin(evidence).actor
        return f"{actor} raises its {self.resource} request to {total}, more than {node} has{free}"

    def shared_reason(self, evidence: Evidence) -> str:
        return f"{self._origin(evidence).actor} raises its {self.resource} request too high"

    def sentences(self, shortage: Shortage, evidence: Evidence) -> Iterator[str]:
        origin, unit = self._origin(evidence), evidence.unit(self.resource)
        if origin.source is Source.LIMIT_RANGE:
            yield f"Container {origin.container} sets no request, so it gets the namespace's default."
        elif origin.source is Source.INJECTED_CONTAINER:
            yield f"That container is not in the template, and requests {unit.number(origin.after)}."
        elif origin.before is not None:
            before = f"only {unit.number(origin.before)}" if origin.before else "none"
            yield f"In the template, container {origin.container} requests {before}."
        if shortage.exceeds_all(self.resource):
            usable = shortage.usable(shortage.roomiest(self.resource), self.resource)
            yield f"The largest node has {unit.number(usable)} for such a pod."
        else:
            free = unit.number(shortage.most_free(self.resource))
            yield f"The closest node, {shortage.closest}, has {free} free."
            yield from tell_holder(shortage, evidence)

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        yield from wait_steps(evidence)
        if self.source != Source.INJECTED_CONTAINER:
            return
        if annotation := REQUEST_ANNOTATIONS.get(self.name, {}).get(self.resource):
            action = f"Lower the request of {self.name} with the pod annotation {annotation}."
            yield ManualStep(action, in_template=True)
        else:
            yield ManualStep(f"Lower the request of {self.name} in the webhook that injects it.")

    def allows(self, edits: Edits) -> bool:
        """Veto fixes that lower the request of an injected container.

        The user cannot make that edit, because the container is not in the pod template.
        """
        injected = self.name if self.source == Source.INJECTED_CONTAINER else None
        return not any(isinstance(e, LowerRequest) and e.container == injected for e in edits)
