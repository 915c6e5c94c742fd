"""SnapshotPods: the pods of a snapshot as simulations first see them."""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from functools import cache
from typing import Final

from kschedx.base.caching import LazyDict
from kschedx.base.record import cached_property
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.clock import Calendar, Seconds
from kschedx.model.cluster.ownership import (
    Owner,
    keys_by_controller,
    labelled_owner,
    labelled_owners,
    owner_of,
)
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.readiness import ready_since
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.simulate.live_pod import LivePod

_LONG_AGO: Final = -(10**9)


class SnapshotPods:
    """Converts a snapshot's pods to LivePods on first use, as a simulation looks at few of them."""

    def __init__(self, cluster: ClusterView, calendar: Calendar, dead: frozenset[str]) -> None:
        self._cluster = cluster
        self._dead = dead
        self._seconds = cache(calendar.seconds)  # the pods of a workload are often created at once
        self._has_labelled_owners = bool(labelled_owners(cluster.snapshot))
        self._views = LazyDict(self._views_on)
        self.objects = cluster.snapshot.all(Pod)
        self.live = LazyDict(self._live_pod)

    @cached_property
    def by_owner(self) -> Mapping[Owner | None, Sequence[str]]:
        if not self._has_labelled_owners:
            return keys_by_controller(self.objects)
        keys = defaultdict(list)
        for key, pod in self.objects.items():
            keys[self._owner_of(pod)].append(key)
        return keys

    @cached_property
    def by_node(self) -> Mapping[str, Sequence[str]]:
        keys = defaultdict(list)
        for key, pod in self.objects.items():
            keys[pod.spec.node_name].append(key)
        return keys

    @cached_property
    def unsettled(self) -> Sequence[str]:
        """The keys of the pods that are not Ready, or are being deleted."""
        return [
            key
            for key, pod in self.objects.items()
            if ready_since(pod) is None
            or pod.metadata.deletion_timestamp is not None
            or pod.spec.node_name in self._dead
        ]

    def _owner_of(self, pod: Pod) -> Owner | None:
        named = labelled_owner(pod, self._cluster.snapshot) if self._has_labelled_owners else None
        return owner_of(pod.metadata) if named is None else Owner.of(named)

    def _views_on(self, name: str) -> Mapping[str, PodView]:
        node = self._cluster.nodes.get(name)
        return self._cluster.waiting if node is None else {view.key: view for view in node.pods}

    def _live_pod(self, key: str) -> LivePod:
        """Convert a pod. Its times are in seconds from the moment of the snapshot."""
        pod = self.objects[key]
        stuck = pod.spec.node_name in self._dead
        since: Seconds | None = None
        if not stuck and (timestamp := ready_since(pod)) is not None:
            stated = self._seconds(timestamp)
            since = min(stated, 0) if stated is not None else _LONG_AGO
        created = self._seconds(pod.metadata.creation_timestamp) or 0
        view = self._views[pod.spec.node_name].get(key) or self._cluster.view(pod)
        return LivePod(view, self._owner_of(pod), min(created, 0), since, stuck)
