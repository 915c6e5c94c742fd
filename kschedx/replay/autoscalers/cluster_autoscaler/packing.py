"""The cluster in which Cluster Autoscaler tries pods on new nodes, with the scheduler's filters.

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
from kschedx.model.cluster.new_nodes import drivers_objects
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.views import ClusterView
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
        """The nodes that differ from `_cluster`, which is only updated if a pod's rules read it."""
        self.added: dict[str, Template] = {}
        self.placed: dict[str, str] = {}
        """The node of each placed pod, by the pod's key."""
        self.first_rules = cache(lambda equal: scheduler.rules_if_tried(equal.pods[0], cluster))
        """The rules of equal pods before anything is added or placed."""

    def fork(self) -> Self:
        other = copy.copy(self)
        other._changed, other.added = dict(self._changed), dict(self.added)
        other.placed = dict(self.placed)
        charge_work(Units.CLUSTER_CHANGED)
        return other

    @property
    def cluster(self) -> ClusterView:
        if self._changed:
            objects: list[Object] = []
            for name, view in self._changed.items():
                if name not in self._cluster.nodes:
                    like = self.added[name].like.name
                    objects += view.node, *drivers_objects(name, like, self._cluster.snapshot)
            cluster = self._cluster.with_nodes(self._changed.values())
            if objects:
                cluster = cluster.with_snapshot(cluster.snapshot.with_objects(objects))
            self._cluster = cluster
            self._changed = {}
        return self._cluster

    def node(self, name: str) -> NodeView:
        return self._changed.get(name) or self._cluster.nodes[name]

    def add(self, template: Template) -> str:
        """Add an empty node, and return its name."""
        number = len(self.added) + 1
        while (name := f"new-{number}") in self._cluster.nodes or name in self.added:
            number += 1
        self.added[name], self._changed[name] = template, template.new_node(name)
        return name

    def waiting(self, equal: EqualPods) -> list[PodView]:
        return [pod for pod in equal.pods if pod.key not in self.placed]

    def rules(self, pod: PodView, equal: EqualPods) -> Rules | None:
        if equal.is_local:
            return self.first_rules(equal)
        return self._scheduler.rules_if_tried(pod, self.cluster)

    def place(self, pod: PodView, equal: EqualPods, names: deque[str]) -> bool:
        """Put the pod on the first of these nodes that it fits, and return whether there is one.

        The nodes are rotated, so that the next pod begins after that one. Full ones are dropped.
        """
        rules = None
        for _ in range(len(names)):
            node = self.node(names.popleft())
            if not has_room(node, pod):
                continue
            names.append(node.name)
            rules = rules or self.rules(pod, equal)
            if rules is None:
                return False
            if rules.fits(node):
                self._bind(pod, equal, node)
                return True
        return False

    def place_all(self, equal: EqualPods, names: Iterable[str]) -> None:
        """Put equal pods on these nodes, until one of them fits none."""
        left = deque(names)
        for pod in self.waiting(equal):
            if not self.place(pod, equal, left):
                return

    def schedule(self, pods: Sequence[EqualPods], nodes: dict[EqualPods, list[str]]) -> None:
        """Put the pods on the new nodes and on their `nodes`, until no more fit."""
        before = -1
        while before < len(self.placed):  # a placed pod can even out the spread of another
            before = len(self.placed)
            for equal in pods:
                self.place_all(equal, (*self.added, *nodes[equal]))
            pods = [equal for equal in pods if not equal.is_local]

    def _bind(self, pod: PodView, equal: EqualPods, node: NodeView) -> None:
        charge_work(Units.POD_DECIDED)
        self.placed[pod.key] = node.name
        if equal.is_local:
            self._changed[node.name] = node.with_pod(pod)
        else:
            self._cluster = self._scheduler.bind(pod, self.cluster, node.name)


def has_room(node: NodeView, pod: PodView) -> bool:
    """Return whether the node has the cpu and memory. The filters decide about all else."""
    charge_work(Units.NODE_OR_POD_PASSED)
    requests = pod.requests
    return all(node.free(name) >= requests[name] for name in (CPU, MEMORY) if requests.get(name))
