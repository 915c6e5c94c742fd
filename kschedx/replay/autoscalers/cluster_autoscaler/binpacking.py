"""How many nodes of one group the waiting pods need, and how much of these nodes they waste.

Upstream: estimator/binpacking_estimator.go, decreasing_pod_orderer.go; expander/waste (1.37).
Differences: a node that no pod fits is taken out at once, and not kept for the next pods.
"""

from collections import deque
from collections.abc import Iterable
from fractions import Fraction

from kschedx.base.record import Record
from kschedx.model.api.quantity import CPU, MEMORY, scheduler_amount
from kschedx.model.cluster.placement import HOSTNAME
from kschedx.model.cluster.pod_view import PodView
from kschedx.replay.autoscalers.cluster_autoscaler.packing import Packing
from kschedx.replay.autoscalers.cluster_autoscaler.pods import EqualPods
from kschedx.replay.autoscalers.cluster_autoscaler.templates import Template


class Option(Record):
    """A scale-up of one group that helps some of the pods. Upstream: expander.Option."""

    template: Template
    count: int
    pods: tuple[PodView, ...]
    packing: Packing
    """The cluster with these nodes and pods."""

    @property
    def waste(self) -> Fraction:
        """The sum of the unrequested shares of the nodes' cpu and memory."""
        status = self.template.like.node.status
        waste = Fraction(0)
        for name in (CPU, MEMORY):
            size = scheduler_amount(name, (status.capacity or status.allocatable).get(name, 0))
            requested = sum(pod.requests.get(name, 0) for pod in self.pods)
            waste += 1 - Fraction(requested, size * self.count or 1)
        return waste


def estimate(
    start: Packing, template: Template, pods: Iterable[EqualPods], limit: int
) -> Option | None:
    """Pack the pods, the largest first, on up to `limit` new nodes. Return None if none fits."""
    packing, nodes, helped = start.fork(), list[str](), list[PodView]()
    for equal in sorted(pods, key=lambda each: -_share(each.pods[0], template)):
        waiting = packing.waiting(equal)
        packing.place_all(equal, nodes)
        for pod in packing.waiting(equal):
            if packing.place(pod, equal, deque(_nodes_to_try(pod, nodes))):
                continue
            larger = packing.fork()
            if len(nodes) == limit or not larger.place(pod, equal, deque([larger.add(template)])):
                break
            packing = larger
            nodes.append(packing.placed[pod.key])
        helped += (pod for pod in waiting if pod.key in packing.placed)
    return Option(template, len(nodes), tuple(helped), packing) if nodes else None


def _share(pod: PodView, template: Template) -> float:
    sizes = template.like.allocatable
    return sum(pod.requests.get(name, 0) / sizes[name] for name in (CPU, MEMORY) if sizes.get(name))


def _nodes_to_try(pod: PodView, nodes: list[str]) -> list[str]:
    """Return the newest node, and for a pod that spreads over nodes also the earlier ones."""
    constraints = pod.pod.spec.topology_spread_constraints
    return nodes[::-1] if any(each.topology_key == HOSTNAME for each in constraints) else nodes[-1:]
