"""A pending pod with the requests and requirements that are computed once per provisioning pass."""

from __future__ import annotations

from collections.abc import Mapping
from functools import cached_property

from kschedx.api.pod import Pod
from kschedx.api.record import Record
from kschedx.autoscalers.karpenter.requirements import Requirements, of_pod
from kschedx.autoscalers.karpenter.room import ResourceAmounts


class PodToProvision(Record, dict=True):
    """A pending pod with its computed requests and requirements, possibly after relaxation."""

    pod: Pod
    needs: ResourceAmounts
    requirements: Requirements
    """The pod's requirements on node labels, including its highest-weighted preference."""
    strict: Requirements
    """The pod's requirements on node labels, without its preferences.

    Topology rules use these to decide which domains, such as zones, the pod can run in.
    """
    volumes: Mapping[str, frozenset[str]]
    volume_requirements: tuple[Requirements, ...]
    """The alternative node requirements of the pod's volumes; a node has to meet one.

    The tuple is never empty.
    """

    @cached_property
    def equivalence_key(self) -> str:
        """A key that is equal for pods that every node treats alike, topology rules aside."""
        return f"{self.pod.namespace} {self.pod.spec!r}"

    def with_relaxed_pod(self, pod: Pod, *, preferences: bool) -> PodToProvision:
        """Return a copy for `pod`, which is the same pod with fewer preferences.

        The requirements are computed again. `preferences` says whether they include a preferred
        node affinity term.
        """
        return PodToProvision(
            pod,
            self.needs,
            of_pod(pod, preferences=preferences),
            of_pod(pod, preferences=False),
            self.volumes,
            self.volume_requirements,
        )
