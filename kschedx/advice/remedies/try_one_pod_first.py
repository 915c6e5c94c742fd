"""Hold the rollout of a StatefulSet after its first pod, with a partition.

That only parks the change, so it is on a card only if nothing lets the rollout complete.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, Final

from kschedx.advice.edits.workloads import SetPartition
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.trials.incident import Proposal
from kschedx.changes.verdicts.risk import RiskCode
from kschedx.model.snapshot.snapshot import key_of

if TYPE_CHECKING:
    from kschedx.advice.trials.goal import Goal


def _for_stuck_rollout(goal: Goal) -> Iterator[Proposal]:
    stuck = goal.rollout
    if stuck is None or stuck.worst.doubted_pods or len(stuck.worst.rollout.steps) != 1:
        return
    item = stuck.item
    replaces_in_turn = item.numbers_pods_in_sequence and item.replaces_pods and not item.recreates
    if replaces_in_turn and item.replicas > 1:
        yield (SetPartition(key_of(item), item.replicas - 1),)


REMEDY: Final = Remedy(against_risk={RiskCode.STUCK: _for_stuck_rollout})
