"""NoDiskConflict: some inline disks can be used by only one pod per node.

Upstream: pkg/scheduler/algorithm/predicates/predicates.go (v1.11.10), NoDiskConflict.
Differences: all disks in use are reported; upstream stops at the first.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import ClassVar

from kschedx.api.pod import Volume
from kschedx.cluster.node_view import NodeView
from kschedx.cluster.pod_view import PodView
from kschedx.cluster.views import ClusterView
from kschedx.engine.causes.cause import Cause
from kschedx.engine.plugin import NodeFilter, Prepared
from kschedx.schedulers.shared.disks import disks_in_use, exclusive_disks


class NoDiskConflict(NodeFilter):
    """The predicate that rejects nodes where another pod uses one of the pod's exclusive disks."""

    name: ClassVar[str] = "NoDiskConflict"

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        disks = exclusive_disks(pod)
        return Prepared(disks, skip=not disks)

    def filter(self, state: tuple[Volume, ...], node: NodeView) -> Iterator[Cause]:
        return disks_in_use(state, node)
