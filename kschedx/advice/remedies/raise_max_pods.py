"""Raise the kubelet's maxPods on a node that has room, but no free slot for a pod."""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.edits.edit import Edit
from kschedx.advice.edits.nodes import RaiseMaxPods, round_max_pods
from kschedx.advice.remedies.remedy import Remedy
from kschedx.diagnosis.explain.rejections.closest_nodes import PodAndRejectingNode
from kschedx.model.cluster.node_kinds import has_addresses_for
from kschedx.replay.engine.causes.room import TooManyPods


def _for_full_node(cause: TooManyPods, on: PodAndRejectingNode) -> Iterator[Edit]:
    needed = cause.pods + 1
    for pods in (round_max_pods(needed), needed):
        if cause.allocatable > 0 and has_addresses_for(pods, on.node):
            yield RaiseMaxPods(on.node.name, cause.allocatable, pods)
            return


REMEDY: Final = Remedy(against_rejection={TooManyPods: _for_full_node})
