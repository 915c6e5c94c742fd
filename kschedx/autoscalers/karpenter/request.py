"""A pending pod with the requests and requirements that are computed once per provisioning pass."""

from __future__ import annotations

from collections.abc import Mapping
from functools import cached_property

from kschedx.api.pod import Pod
from kschedx.api.record import Record
from kschedx.autoscalers.karpenter.requirements import Requirements, of_pod
from kschedx.autoscalers.karpenter.room import Room


class Request(Record, dict=True):
    """A pending pod with its computed requests and requirements, possibly after relaxation."""

    pod: Pod
    needs: Room
    requirements: Requirements
    """The pod's requirements on node labels, including its highest-weighted preference."""
    strict: Requirements
    """The pod's requirements without preferences; only these limit its topology domains."""
    volumes: Mapping[str, frozenset[str]]
    places: tuple[Requirements, ...]
    """The alternative node requirements of the pod's volumes; a node has to meet one.

    The tuple is never empty.
    """

    @cached_property
    def shape(self) -> str:
        """A key that is equal for pods that every node treats alike, topology rules aside."""
        return f"{self.pod.namespace} {self.pod.spec!r}"

    def relaxed(self, pod: Pod, *, preferences: bool) -> Request:
        """Return this request for the relaxed pod, with its requirements recomputed."""
        return Request(
            pod,
            self.needs,
            of_pod(pod, preferences=preferences),
            of_pod(pod, preferences=False),
            self.volumes,
            self.places,
        )
