"""Proposes a higher maxPods for the kubelet of a node that rejects a pod with "Too many pods".

That helps only if the node has IP addresses for more pods.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.edits.edit import Edit
from kschedx.advice.edits.nodes import RaiseMaxPods, round_max_pods
from kschedx.advice.remedies.remedy import Remedy
from kschedx.diagnosis.rejections.closest_nodes import PodAndRejectingNode
from kschedx.model.cluster.nodes.node_kinds import has_addresses_for
from kschedx.replay.engine.causes.room import TooManyPods


def _raise_max_pods(cause: TooManyPods, rejected: PodAndRejectingNode) -> Iterator[Edit]:
    """Yield at most one edit, with a round limit if the node has the addresses for it."""
    needed = cause.pods + 1
    # Each change restarts the kubelet, so a limit with some slots to spare is preferred.
    for max_pods in (round_max_pods(needed), needed):
        if cause.allocatable > 0 and has_addresses_for(max_pods, rejected.node):
            yield RaiseMaxPods(rejected.node.name, cause.allocatable, max_pods)
            return


REMEDY: Final[Remedy] = Remedy(propose_by_rejection={TooManyPods: _raise_max_pods})
