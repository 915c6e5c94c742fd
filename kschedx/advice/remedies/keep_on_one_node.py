"""Keep all pods of a workload on one node, if they share a volume that attaches to only one."""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.edits.placement import KeepOnOneNode
from kschedx.advice.edits.workloads import SetStrategy
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.remedies.stop_old_pod_first import strategies_without_surge
from kschedx.advice.trials.incident import Incident, Proposal
from kschedx.model.api.workloads.rollable import Rollable


def _for_attached_volume(incident: Incident) -> Iterator[Proposal]:
    item = incident.workload
    if not (isinstance(item, Rollable) and item.selector and incident.waits_for_volume):
        return
    together = KeepOnOneNode(tuple(sorted(item.selector.match_labels.items())))
    yield (together,)
    if not incident.has_fix(SetStrategy.code):
        for strategy in strategies_without_surge(item):
            yield strategy, together


REMEDY: Final = Remedy(propose=_for_attached_volume)
