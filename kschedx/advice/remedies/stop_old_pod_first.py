"""Proposes a strategy with which a rollout stops an old pod before it starts a new one.

The old pods may hold the room, a host port, a volume or the quota that the new pod needs, so that
the rollout blocks itself. For a Deployment, the fix is `maxSurge: 0`. Other kinds of workloads have
other settings, which their `Rollable` classes provide.
"""

from collections.abc import Iterator
from typing import ClassVar, Final

from kschedx.advice.edits.edit import Cost, Edit, FixScope, Step
from kschedx.advice.edits.workloads import SetStrategy
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.remedy_search import Proposal, RemedySearch
from kschedx.changes.verdicts.risk import RiskCode
from kschedx.diagnosis.diagnoses.waiting import RolloutStuck
from kschedx.model.api.json_patch import apply_patch
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.strategy import StrategyChange
from kschedx.model.api.workloads.workload import Templated, Workload
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.references import ObjectIdentity
lazy from kschedx.advice.trials.goal import GoalSearch

_MAX_UNAVAILABLE_TRIED: Final = 2
"""The highest maxUnavailable that is proposed together with maxSurge 0."""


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

    def describe(self, scope: FixScope) -> str:
        return self.change.action

    def drawbacks(self, pod: Pod) -> Iterator[str]:
        return iter(self.change.drawbacks)

    def apply_to_workload[WorkloadT: Templated](self, workload: WorkloadT) -> WorkloadT:
        return apply_patch(workload, self.change.patch)

    def for_workload(self, item: Workload, stored: Workload | None) -> Edit | None:
        """Return the same change for another workload; None if that has no such setting."""
        changes = item.leaner_strategies() if isinstance(item, Rollable) else ()
        for change in changes:
            if change.settings == self.change.settings:
                return ChangeStrategy(ObjectIdentity.of(item), change)
        return None

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        return self.patch_step(self.target, self.change.patch)


def strategies_without_surge(workload: Rollable) -> Iterator[SetStrategy]:
    """Yield strategies with maxSurge 0, the lowest maxUnavailable first.

    Nothing is yielded if the workload's rollout lacks these settings, as with Recreate.
    """
    if workload.replica_limits is None:
        return
    key = f"{workload.namespace}/{workload.name}"
    for max_unavailable in range(1, _MAX_UNAVAILABLE_TRIED + 1):
        yield SetStrategy(key, max_surge=0, max_unavailable=max_unavailable, kind=workload.kind)


def leaner_strategies(workload: Rollable) -> Iterator[SetStrategy | ChangeStrategy]:
    """Yield all changes of a workload's strategy with which its rollout needs less room."""
    for change in workload.leaner_strategies():
        yield ChangeStrategy(ObjectIdentity.of(workload), change)
    yield from strategies_without_surge(workload)


def _propose_for_blocked_rollout(search: RemedySearch) -> Iterator[Proposal]:
    """Yield each leaner strategy, if a rollout is stuck while it keeps its old pods."""
    workload = search.problem.workload
    diagnosis = search.problem.investigation.diagnosis if search.problem.investigation else None
    if isinstance(diagnosis, RolloutStuck) and diagnosis.domains:
        return  # anti-affinity needs more nodes or zones than there are, even without old pods
    if isinstance(workload, Rollable) and search.has_old_pods_in_the_way:
        for edit in leaner_strategies(workload):
            yield (edit,)


def _propose_for_next_rollout(goal: GoalSearch) -> Iterator[Proposal]:
    """Yield each leaner strategy, for a change after which the next rollout would get stuck."""
    workload = goal.workload_after()
    if isinstance(workload, Rollable):
        for edit in leaner_strategies(workload):
            yield (edit,)


REMEDY: Final[Remedy] = Remedy(
    propose=_propose_for_blocked_rollout,
    propose_by_risk={RiskCode.NO_ROLLOUT: _propose_for_next_rollout},
)
