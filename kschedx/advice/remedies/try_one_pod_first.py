"""Proposes a partition that holds a StatefulSet's rollout after its first pod.

If a change would get the rollout of 5 replicas stuck, `partition: 4` updates only the pod with the
highest ordinal. That only postpones the rest of the change. So the fix is shown by default only if
no other fix lets the rollout complete.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.edits.workloads import SetPartition
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.trials.remedy_search import Proposal
from kschedx.changes.verdicts.risk import RiskCode
from kschedx.model.snapshot.snapshot import key_of
lazy from kschedx.advice.trials.goal import GoalSearch


def _set_partition(goal: GoalSearch) -> Iterator[Proposal]:
    analysis = goal.rollout
    # With `pods_assumed_not_to_recover`, the rollout is stuck only on the assumption that they
    # never recover.
    if (
        analysis is None
        or analysis.worst_run.pods_assumed_not_to_recover
        or len(analysis.worst_run.rollout.versions) != 1
    ):
        return
    workload = analysis.first_version
    if workload.takes_partition and workload.replicas > 1:
        yield (SetPartition(key_of(workload), workload.replicas - 1),)


REMEDY: Final[Remedy] = Remedy(propose_by_risk={RiskCode.STUCK: _set_partition})
