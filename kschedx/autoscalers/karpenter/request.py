"""A pending pod with its resource requests and its requirements on node labels.

These are computed once for each provisioning pass of Karpenter.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import cached_property

from kschedx.api.pod import Pod
from kschedx.api.record import Record
from kschedx.autoscalers.karpenter.requirements import Requirements, of_pod
from kschedx.autoscalers.karpenter.room import ResourceAmounts


class PodToProvision(Record, dict=True):
    """A pending pod with its resource requests and its requirements on node labels.

    Some of its preferences may already have been dropped to make it fit.
    """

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
    """The node labels that the pod's volumes require, as a tuple of options.

    Each option is a set of label requirements. A node has to meet at least one option. The tuple is
    never empty.
    """

    @cached_property
    def equivalence_key(self) -> str:
        """A key that is equal for pods that fit the same nodes.

        It ignores topology spread, pod affinity and pod anti-affinity.
        """
        return f"{self.pod.namespace} {self.pod.spec!r}"

    def with_relaxed_pod(self, pod: Pod, *, preferences: bool) -> PodToProvision:
        """Return a copy that holds `pod`, a version of the same pod with fewer preferences.

        The requirements on node labels are computed again. If `preferences` is set, they include
        the preferred node affinity term with the highest weight.
        """
        return PodToProvision(
            pod,
            self.needs,
            of_pod(pod, preferences=preferences),
            of_pod(pod, preferences=False),
            self.volumes,
            self.volume_requirements,
        )
