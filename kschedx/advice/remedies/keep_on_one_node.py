"""Proposes to keep all pods of a workload on one node, because they share a volume.

A ReadWriteOnce volume attaches to only one node. If a rollout's new pod lands on another node than
the old pod, it waits for the volume forever. A pod affinity to the workload's own pods prevents
that. This is a remedy: it only yields sets of edits, which the caller simulates.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.edits.placement import KeepOnOneNode
from kschedx.advice.edits.workloads import SetStrategy
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.remedies.stop_old_pod_first import strategies_without_surge
from kschedx.advice.trials.remedy_search import Proposal, RemedySearch
from kschedx.model.api.workloads.rollable import Rollable


def _for_attached_volume(search: RemedySearch) -> Iterator[Proposal]:
    workload = search.problem.workload
    if not (isinstance(workload, Rollable) and workload.selector and search.waits_for_volume):
        return
    affinity_edit = KeepOnOneNode(tuple(sorted(workload.selector.match_labels.items())))
    yield (affinity_edit,)
    # The node may have no room for the new pod beside the old one. So also try the affinity with
    # each strategy that stops an old pod first, unless a fix with such a strategy works already.
    if not search.has_fix(SetStrategy.code):
        for strategy in strategies_without_surge(workload):
            yield strategy, affinity_edit


REMEDY: Final[Remedy] = Remedy(propose=_for_attached_volume)
