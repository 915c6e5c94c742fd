"""A working copy of the cluster, in which Cluster Autoscaler tries pending pods on new nodes.

To learn how many nodes the pods need, the autoscaler adds imaginary nodes and places pods on them
with the scheduler's filters. Pods come as `EqualPods`: sets of interchangeable pods. They are
*local* if only the node itself decides whether they fit, which is not so with topology spread, for
example. Local pods are cheap to place, because their filter rules are prepared only once.

`charge_work` counts steps towards the limit on how much kschedx computes for one question.

Upstream: simulator/clustersnapshot/predicate (1.37).
Differences: none.
"""

import copy
from collections import deque
from collections.abc import Iterable, Sequence
from functools import cache
from typing import Self

from kschedx.base.work import Units, charge_work
from kschedx.model.api.meta import Object
from kschedx.model.api.quantity import CPU, MEMORY
from kschedx.model.cluster.nodes.new_nodes import copy_driver_objects
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.autoscalers.cluster_autoscaler.pods import EqualPods
from kschedx.replay.autoscalers.cluster_autoscaler.templates import Template
from kschedx.replay.engine.rules import Rules
from kschedx.replay.engine.scheduler import Scheduler


class Packing:
    """A cluster with the nodes that have been added, and the pods that have been placed so far."""

    def __init__(self, cluster: ClusterView, scheduler: Scheduler) -> None:
        self._scheduler = scheduler
        self._cluster = cluster
        self._changed: dict[str, NodeView] = {}
        """New and changed nodes that are not in `_cluster` yet. Reading `cluster` merges them."""
        self.added_nodes: dict[str, Template] = {}
        """The template of each added node, by the node's name."""
        self.placed: dict[str, str] = {}
        """The node of each placed pod, by the pod's key."""
        self.initial_rules = cache(
            lambda replicas: scheduler.rules_if_tried(replicas.pods[0], cluster)
        )
        """Returns the filter rules of `EqualPods` as they are before any node or pod is added."""

    def fork(self) -> Self:
        """Return a copy that can be changed without affecting this packing."""
        other = copy.copy(self)
        other._changed = dict(self._changed)
        other.added_nodes = dict(self.added_nodes)
        other.placed = dict(self.placed)
        charge_work(Units.CLUSTER_CHANGED)
        return other

    @property
    def cluster(self) -> ClusterView:
        """The cluster with all nodes and pods that have been added so far."""
        if self._changed:
            objects: list[Object] = []
            for name, view in self._changed.items():
                if name not in self._cluster.nodes:
                    # A new node also needs the CSINode and ResourceSlices of the node it copies.
                    original = self.added_nodes[name].copied_node.name
                    objects.append(view.node)
                    objects.extend(copy_driver_objects(name, original, self._cluster.snapshot))
            cluster = self._cluster.with_nodes(self._changed.values())
            if objects:
                cluster = cluster.with_snapshot(cluster.snapshot.with_objects(objects))
            self._cluster = cluster
            self._changed = {}
        return self._cluster

    def node(self, name: str) -> NodeView:
        return self._changed.get(name) or self._cluster.nodes[name]

    def add_node(self, template: Template) -> str:
        """Add a new node that is made from `template`, and return its name."""
        number = len(self.added_nodes) + 1
        while (name := f"new-{number}") in self._cluster.nodes or name in self.added_nodes:
            number += 1
        self._changed[name] = template.new_node(name)
        self.added_nodes[name] = template
        return name

    def unplaced_pods(self, replicas: EqualPods) -> list[PodView]:
        """Return the pods of `replicas` that have not been placed yet."""
        return [pod for pod in replicas.pods if pod.key not in self.placed]

    def rules(self, pod: PodView, replicas: EqualPods) -> Rules | None:
        """Return the filter rules for one pod of `replicas`; None if it can get no node at all."""
        if replicas.has_node_local_rules:
            return self.initial_rules(replicas)
        return self._scheduler.rules_if_tried(pod, self.cluster)

    def place(self, pod: PodView, replicas: EqualPods, names: deque[str]) -> bool:
        """Put the pod on the first node in `names` that it fits, and return whether there is one.

        `names` is rotated, so that the search for the next pod begins after the chosen node. Nodes
        that lack the cpu or memory for the pod are removed from it.
        """
        rules = None
        for _ in range(len(names)):
            node = self.node(names.popleft())
            if not has_room(node, pod):
                continue
            names.append(node.name)
            rules = rules or self.rules(pod, replicas)
            if rules is None:
                return False
            if rules.fits(node):
                self._bind(pod, replicas, node)
                return True
        return False

    def place_all(self, replicas: EqualPods, names: Iterable[str]) -> None:
        """Put the unplaced pods of `replicas` on the named nodes, until a pod fits none."""
        candidates = deque(names)
        for pod in self.unplaced_pods(replicas):
            if not self.place(pod, replicas, candidates):
                return

    def schedule(self, pods: Sequence[EqualPods], nodes: dict[EqualPods, list[str]]) -> None:
        """Place as many pods as fit, on the added nodes and on existing ones.

        `nodes` has the names of the existing nodes to try for each set of pods.
        """
        placed_before = -1
        # Placing one pod can let another fit, for example by evening out a topology spread.
        while placed_before < len(self.placed):
            placed_before = len(self.placed)
            for replicas in pods:
                self.place_all(replicas, (*self.added_nodes, *nodes[replicas]))
            # That cannot help local pods, so they are tried only once.
            pods = [replicas for replicas in pods if not replicas.has_node_local_rules]

    def _bind(self, pod: PodView, replicas: EqualPods, node: NodeView) -> None:
        charge_work(Units.POD_DECIDED)
        self.placed[pod.key] = node.name
        if replicas.has_node_local_rules:
            self._changed[node.name] = node.with_pod(pod)
        else:
            self._cluster = self._scheduler.bind(pod, self.cluster, node.name)


def has_room(node: NodeView, pod: PodView) -> bool:
    """Return whether the node has enough free cpu and memory for the pod. Nothing else counts."""
    charge_work(Units.NODE_OR_POD_PASSED)
    requests = pod.requests
    return all(node.free(name) >= requests[name] for name in (CPU, MEMORY) if requests.get(name))
