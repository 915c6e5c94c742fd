"""Converts the pods of a snapshot into the form in which a simulation uses them.

A snapshot holds the objects that were read from a cluster. A simulation, such as that of a drain,
starts at the moment of the snapshot, which is its second 0. It keeps each pod as a `LivePod`: the
pod object, its controller, and the seconds at which it was created and became Ready.
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from functools import cache, cached_property
from typing import Final

from kschedx.base.caching import LazyDict
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.clock import Calendar, Seconds
from kschedx.model.cluster.status.readiness import ready_since
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.ownership import (
    Owner,
    keys_by_controller,
    owner_of,
    workload_named_by_label,
    workloads_with_name_label,
)
from kschedx.replay.simulate.live_pod import LivePod

_LONG_AGO: Final = -(10**9)
"""The second at which a pod is taken to have become Ready if its status gives no usable time."""


class SnapshotPods:
    """The pods of a snapshot, with indexes by owner and by node.

    A pod is converted to a `LivePod` on first use, because a simulation looks at few of the pods.
    The key of a pod is "namespace/name".
    """

    def __init__(
        self, cluster: ClusterView, calendar: Calendar, dead_nodes: frozenset[str]
    ) -> None:
        """Wrap the pods of `cluster`. `dead_nodes` names the nodes whose kubelets do nothing."""
        self._cluster = cluster
        self._dead_nodes = dead_nodes
        # Cached, because the pods of a workload are often created in the same second.
        self._to_seconds = cache(calendar.seconds_from_start)
        self._has_labelled_owners = bool(workloads_with_name_label(cluster.snapshot))
        self._views_by_node = LazyDict(self._pod_views_on_node)
        self.objects = cluster.snapshot.all(Pod)
        """The `Pod` objects, by key."""
        self.live = LazyDict(self._convert_pod)
        """The `LivePod` of each pod, by key."""

    @cached_property
    def by_owner(self) -> Mapping[Owner | None, Sequence[str]]:
        """The keys of the pods of each controller. Pods without a controller are under None."""
        if not self._has_labelled_owners:
            return keys_by_controller(self.objects)
        keys = defaultdict(list)
        for key, pod in self.objects.items():
            keys[self._owner_of(pod)].append(key)
        return keys

    @cached_property
    def by_node(self) -> Mapping[str, Sequence[str]]:
        """The keys of the pods on each node. Pods without a node are under the empty name."""
        keys = defaultdict(list)
        for key, pod in self.objects.items():
            keys[pod.spec.node_name].append(key)
        return keys

    @cached_property
    def unsettled(self) -> Sequence[str]:
        """The keys of the pods that are not Ready, are being deleted, or are on a dead node."""
        return [
            key
            for key, pod in self.objects.items()
            if ready_since(pod) is None
            or pod.metadata.deletion_timestamp is not None
            or pod.spec.node_name in self._dead_nodes
        ]

    def _owner_of(self, pod: Pod) -> Owner | None:
        """Return the workload that a label of the pod names, or else the pod's controller.

        A few kinds of workloads, such as LeaderWorkerSet, mark their pods with such a label.
        """
        if self._has_labelled_owners:
            workload = workload_named_by_label(pod, self._cluster.snapshot)
            if workload is not None:
                return Owner.of(workload)
        return owner_of(pod.metadata)

    def _pod_views_on_node(self, node_name: str) -> Mapping[str, PodView]:
        """Return the views of a node's pods by key; the waiting pods' if there is no such node."""
        node = self._cluster.nodes.get(node_name)
        return self._cluster.waiting if node is None else {view.key: view for view in node.pods}

    def _convert_pod(self, key: str) -> LivePod:
        """Convert a pod. Its times count from the moment of the snapshot, and are at most 0."""
        pod = self.objects[key]
        is_on_dead_node = pod.spec.node_name in self._dead_nodes
        ready_at: Seconds | None = None
        # The status of a pod on a dead node may still say Ready, since no kubelet updates it.
        if not is_on_dead_node and (timestamp := ready_since(pod)) is not None:
            reported_at = self._to_seconds(timestamp)
            ready_at = min(reported_at, 0) if reported_at is not None else _LONG_AGO
        created_at = self._to_seconds(pod.metadata.creation_timestamp) or 0
        view = self._views_by_node[pod.spec.node_name].get(key) or self._cluster.view(pod)
        return LivePod(view, self._owner_of(pod), min(created_at, 0), ready_at, is_on_dead_node)
