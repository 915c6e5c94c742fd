"""Estimates how many new nodes of one node group the pending pods need.

Cluster Autoscaler makes this estimate for each group, and then grows the group whose new nodes
would waste the least cpu and memory. A `Template` describes the node that a group would get. A
`Packing` is a working copy of the cluster, to which nodes and pods are added on trial.

Upstream: estimator/binpacking_estimator.go, decreasing_pod_orderer.go; expander/waste (1.37).
Differences: a node that no pod fits is taken out at once, and not kept for the next pods.
"""

from collections import deque
from collections.abc import Iterable
from fractions import Fraction

from kschedx.base.record import Record
from kschedx.model.api.quantity import CPU, MEMORY, scheduler_amount
from kschedx.model.cluster.scheduling.placement import HOSTNAME
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.autoscalers.cluster_autoscaler.packing import Packing
from kschedx.replay.autoscalers.cluster_autoscaler.pods import EqualPods
from kschedx.replay.autoscalers.cluster_autoscaler.templates import Template


class ScaleUpOption(Record):
    """A possible scale-up of one node group. Upstream: expander.Option."""

    template: Template
    count: int
    """The number of new nodes."""
    pods: tuple[PodView, ...]
    """The pending pods that the new nodes take."""
    packing: Packing
    """The cluster after the new nodes are added and `pods` are placed on them."""

    @property
    def waste(self) -> Fraction:
        """The unrequested fraction of the new nodes' cpu, plus that of their memory."""
        status = self.template.copied_node.node.status
        waste = Fraction(0)
        for name in (CPU, MEMORY):
            size = scheduler_amount(name, (status.capacity or status.allocatable).get(name, 0))
            requested = sum(pod.requests.get(name, 0) for pod in self.pods)
            waste += 1 - Fraction(requested, size * self.count or 1)
        return waste


def estimate_scale_up(
    start: Packing, template: Template, pods: Iterable[EqualPods], limit: int
) -> ScaleUpOption | None:
    """Pack the pods, the largest first, on up to `limit` new nodes made from `template`.

    `start` is not modified. Return None if no pod fits a new node.
    """
    packing = start.fork()
    new_nodes: list[str] = []
    helped_pods: list[PodView] = []
    for replicas in sorted(pods, key=lambda equal: -_share_of_node(equal.pods[0], template)):
        waiting_before = packing.unplaced_pods(replicas)
        # Fill the nodes that were added for earlier pods before adding more.
        packing.place_all(replicas, new_nodes)
        for pod in packing.unplaced_pods(replicas):
            if packing.place(pod, replicas, deque(_nodes_to_try(pod, new_nodes))):
                continue
            # The next node is added to a copy, which is dropped if the pod does not fit the node.
            larger = packing.fork()
            if len(new_nodes) == limit:
                break
            new_node = larger.add_node(template)
            if not larger.place(pod, replicas, deque([new_node])):
                break
            packing = larger
            new_nodes.append(packing.placed[pod.key])
        helped_pods += (pod for pod in waiting_before if pod.key in packing.placed)
    if not new_nodes:
        return None
    return ScaleUpOption(template, len(new_nodes), tuple(helped_pods), packing)


def _share_of_node(pod: PodView, template: Template) -> float:
    """Return the fraction of a new node's cpu that the pod requests, plus that of its memory."""
    sizes = template.copied_node.allocatable
    return sum(pod.requests.get(name, 0) / sizes[name] for name in (CPU, MEMORY) if sizes.get(name))


def _nodes_to_try(pod: PodView, new_nodes: list[str]) -> list[str]:
    """Return the nodes on which to try the pod before another node is added, newest first."""
    constraints = pod.pod.spec.topology_spread_constraints
    if any(constraint.topology_key == HOSTNAME for constraint in constraints):
        # An earlier node that rejected a replica for its skew may accept one now.
        return new_nodes[::-1]
    return new_nodes[-1:]
