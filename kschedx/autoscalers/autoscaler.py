"""The contract between autoscalers and the layers that ask them."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import count
from typing import Protocol

from kschedx.api.karpenter import InstanceType
from kschedx.api.node import Node
from kschedx.api.pod import Pod
from kschedx.api.record import Record
from kschedx.cluster.clock import Seconds
from kschedx.cluster.views import ClusterView
from kschedx.explain.scale_up import ScaleUp


class AutoscalerSettings(Record):
    """What is assumed of the autoscaler that the snapshot shows."""

    ignored: bool = False
    """No node is ever added."""
    instance_types: tuple[InstanceType, ...] = ()
    """Those that Karpenter can choose from; empty for what is known of them."""
    node_start_seconds: Seconds = 60
    """From its decision until the new node is ready."""


class OrderedNode(Record):
    """A new node of the autoscaler."""

    node: Node
    like: Node
    """An existing node with the same static pods, or else the node itself."""
    pods: tuple[str, ...]
    """The keys of the pods that it is for."""


def new_names(cluster: ClusterView) -> Iterator[str]:
    """Names that no node has: "new-1", "new-2" and so on."""
    names = (f"new-{number}" for number in count(1))
    return (name for name in names if name not in cluster.nodes)


class Autoscaler(Protocol):
    """Adds nodes to one cluster for pods that fit none."""

    def answer(self, pod: Pod, *, with_fixes: bool = True) -> ScaleUp:
        """What it does for one pod. `with_fixes`: and what would help."""

    def plan(self, pods: Sequence[Pod]) -> Sequence[OrderedNode]:
        """The nodes that it adds for these pods."""
