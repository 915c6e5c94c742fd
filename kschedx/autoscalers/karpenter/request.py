"""A pod that waits, with all that a pass works out about it once."""

from __future__ import annotations

from collections.abc import Mapping
from functools import cached_property

from kschedx.api.pod import Pod
from kschedx.api.record import Record
from kschedx.autoscalers.karpenter.requirements import Requirements, of_pod
from kschedx.autoscalers.karpenter.room import Room


class Request(Record, dict=True):
    """A pod in the form in which it is tried: it may have given up preferences."""

    pod: Pod
    needs: Room
    requirements: Requirements
    """What it asks of its node's labels, a preference included."""
    strict: Requirements
    """The same without preferences: only these restrict the domains that it can spread over."""
    volumes: Mapping[str, frozenset[str]]
    places: tuple[Requirements, ...]
    """Where its volumes can be used: one of these; never empty."""

    @cached_property
    def shape(self) -> str:
        """Equal for pods that every node treats alike, unless topology rules concern them."""
        return f"{self.pod.namespace} {self.pod.spec!r}"

    def relaxed(self, pod: Pod, *, preferences: bool) -> Request:
        """The same request after the pod has given something up."""
        return Request(
            pod,
            self.needs,
            of_pod(pod, preferences=preferences),
            of_pod(pod, preferences=False),
            self.volumes,
            self.places,
        )
