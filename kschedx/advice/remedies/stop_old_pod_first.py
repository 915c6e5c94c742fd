"""Let a rollout stop an old pod before it starts a new one, if it is in its own way.

The old pods may hold the room, a host port, a volume or the quota that the new pod needs. How a
kind of workload stops them first is known only to `Rollable`.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, ClassVar, Final

from kschedx.advice.edits.edit import Cost, Edit, Step, W, Wording
from kschedx.advice.edits.workloads import SetStrategy
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.incident import Incident, Proposal
from kschedx.changes.verdicts.risk import RiskCode
from kschedx.diagnosis.explain.diagnoses.waiting import RolloutStuck
from kschedx.model.api.json_patch import apply_patch
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.strategy import StrategyChange
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.references import ObjectIdentity
from kschedx.model.cluster.views import ClusterView

if TYPE_CHECKING:
    from kschedx.advice.trials.goal import Goal

_MAX_UNAVAILABLE_TRIED: Final = 2


class ChangeStrategy(Edit):
    """An edit of a workload's update strategy with which its rollout needs less room."""

    code: ClassVar[str] = "change-strategy"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.STRATEGY
    cost: ClassVar[Cost] = Cost.REPAIRED
    changes_strategy: ClassVar[bool] = True
    target: ObjectIdentity
    change: StrategyChange

    @property
    def message(self) -> str:
        target = self.target
        return f"{self.change.action} in {target.kind} {target.namespace}/{target.name}"

    def describe(self, wording: Wording) -> str:
        return self.change.action

    def drawbacks(self, pod: Pod) -> Iterator[str]:
        return iter(self.change.drawbacks)

    def apply_to_workload(self, workload: W) -> W:
        return apply_patch(workload, self.change.patch)

    def for_workload(self, item: Workload, stored: Workload | None) -> Edit | None:
        changes = item.leaner_strategies() if isinstance(item, Rollable) else ()
        for change in changes:
            if change.action == self.change.action:
                return ChangeStrategy(ObjectIdentity.of(item), change)
        return None

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        return self.patch_step(self.target, self.change.patch)


def strategies_without_surge(item: Rollable) -> Iterator[SetStrategy]:
    """Yield strategies with maxSurge 0, the lowest maxUnavailable first."""
    if item.replica_limits is not None:
        for unavailable in range(1, _MAX_UNAVAILABLE_TRIED + 1):
            yield SetStrategy(f"{item.namespace}/{item.name}", 0, unavailable, item.kind)


def leaner_strategies(item: Rollable) -> Iterator[SetStrategy | ChangeStrategy]:
    """Yield all changes of a workload's strategy with which its rollout needs less room."""
    yield from (ChangeStrategy(ObjectIdentity.of(item), each) for each in item.leaner_strategies())
    yield from strategies_without_surge(item)


def _for_blocked_rollout(incident: Incident) -> Iterator[Proposal]:
    item = incident.workload
    diagnosis = incident.investigation.diagnosis if incident.investigation else None
    if isinstance(diagnosis, RolloutStuck) and diagnosis.domains:
        return  # even without old pods, the replicas do not fit
    if isinstance(item, Rollable) and incident.has_old_pods_in_the_way:
        for edit in leaner_strategies(item):
            yield (edit,)


def _for_next_rollout(goal: Goal) -> Iterator[Proposal]:
    if isinstance(item := goal.item(), Rollable):
        for edit in leaner_strategies(item):
            yield (edit,)


REMEDY: Final = Remedy(
    propose=_for_blocked_rollout, against_risk={RiskCode.NO_ROLLOUT: _for_next_rollout}
)
