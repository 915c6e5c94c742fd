"""RolloutReport and RolloutList: the answers to `kschedx simulate-upgrade`."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from kschedx.api.published import published
from kschedx.api.record import Record, field
from kschedx.api.words import counted, listed
from kschedx.cluster.clock import clock
from kschedx.cluster.references import ObjectName
from kschedx.fixes.fix import Fix
from kschedx.reports.report import Report
from kschedx.simulate.scenarios.rollout.report import (
    ArrivalSearch,
    FailedEdits,
    NewPod,
    PolicyOutcome,
    RolloutOutcome,
    RolloutRun,
    Search,
    TimelineEntry,
)


class RolloutReport(Report, kw_only=True):
    """How one workload's rollout ends."""

    workload: ObjectName
    change: tuple[str, ...]
    """What changes in the workload."""
    replicas: int
    strategy: str
    outcome: RolloutOutcome
    worst: RolloutRun
    """The worst order of events."""
    best: RolloutRun | None
    """An order of events that does not stop the rollout, if others do; else null."""
    search: Search
    new_pod: NewPod | None = None
    """The new pod that stops the rollout; null if it does not depend on one."""
    new_pods: ArrivalSearch | None = None
    """Null if no new pods were taken into account."""
    policies: tuple[PolicyOutcome, ...] = ()
    """The scheduler today, and two ways to change its queue."""
    fixes: tuple[Fix, ...] = ()
    """What an operator can do, the least effort first."""
    with_fixes: tuple[RolloutRun, ...] = ()
    """How the rollout goes with each of them."""
    avoid: tuple[Fix, ...] = ()
    """What would let it complete as well, but does harm."""
    failed_edits: tuple[FailedEdits, ...] = ()
    assumptions: tuple[str, ...] = ()
    not_checked: tuple[ObjectName, ...] = ()
    """Hooks, new Jobs and custom resources in the manifests, which are not simulated."""

    @property
    def title(self) -> str:
        """The workload and its change."""
        pods = counted(self.replicas, "pod")
        about = f"{pods}, {self.strategy}" if self.strategy else pods
        return f"{self.workload}: {', '.join(self.change) or 'no change'} ({about})"

    @published
    def message(self) -> str:
        """The answer in one sentence."""
        return self._verdict() + _besides(self.not_checked)

    def _verdict(self) -> str:
        run = self.worst
        step = f"step {run.step} of {run.wanted}"
        match self.outcome:
            case RolloutOutcome.DEADLOCK:
                return f"DEADLOCK at {step}: {run.reason}"
            case RolloutOutcome.AT_RISK:
                return f"AT RISK at {step}: {self.condition}, {run.reason}"
            case RolloutOutcome.NOT_CHECKED:
                return f"NOT CHECKED: {run.reason or '; '.join(run.not_checked)}"
            case RolloutOutcome.HELD:
                return f"HELD after {run.updated} of {run.wanted}: {run.reason}"
            case RolloutOutcome.COMPLETES if not self.change and not run.timeline:
                return "COMPLETES: there is nothing to roll out"
            case RolloutOutcome.COMPLETES:
                evicting = f", evicting {listed(run.evicted)}" if run.evicted else ""
                return f"COMPLETES in {clock(run.seconds)}{evicting}"

    @property
    def condition(self) -> str:
        """When a rollout at risk stops."""
        if self.new_pod is None:
            return "in some orders of events"
        return self.new_pod.condition(self.workload.namespace)

    @property
    def ending(self) -> tuple[str, ...]:
        """What the worst order leaves behind."""
        run = self.worst
        lines = [wait.message for wait in run.waits]
        if run.undo is not None and (not run.undo.helps or run.outcome is RolloutOutcome.DEADLOCK):
            lines.append(run.undo.message)
        lines += run.notes
        if run.displaced:
            verb = "is" if len(run.displaced) == 1 else "are"
            lines.append(f"{listed(run.displaced)} {verb} Pending at the end")
        return tuple(lines)

    @property
    def alternative(self) -> str:
        """What the best order of events shows."""
        if self.new_pod is not None:
            return "Nothing stops the rollout without the new pod:"
        return "Another order of events does not stop it:"

    def difference(self) -> Sequence[TimelineEntry]:
        """The best order of events, from where it differs from the worst."""
        if self.best is None:
            return ()
        best, worst = self.best.timeline, self.worst.timeline
        same = next((i for i, (a, b) in enumerate(zip(best, worst, strict=False)) if a != b), 0)
        return best[max(same - 1, 0) :]

    @property
    def simulated(self) -> str:
        """How thorough the search was."""
        if self.best is None:
            return self.search.message
        return f"{self.search.orders}, until both outcomes were found"


class RolloutSummary(Record):
    """One workload of many."""

    workload: ObjectName
    outcome: RolloutOutcome
    proved: bool
    """It completes for certain, without a simulation: every step has room to spare."""
    step: int = 0
    """The step that cannot finish."""
    steps: int = 0
    reason: str = ""
    thieves: tuple[str, ...] = ()
    """Pods that take the room that the rollout frees."""
    missing: str = ""
    """The room that would unblock it, such as "3 cpu"."""

    @published
    def message(self) -> str:
        """Why it ends like this."""
        if self.proved:
            return "every step has room to spare"
        if self.thieves:
            return f"{self.reason}; room taken by {listed(self.thieves)}"
        return self.reason


class RolloutList(Report, kw_only=True):
    """How the rollouts of all workloads end."""

    rollouts: tuple[RolloutSummary, ...]
    """The worst first."""
    room: Mapping[str, int] = field(default_factory=dict)
    """One more node of each size -> how many of the stuck rollouts then complete."""
    assumptions: tuple[str, ...] = ()
    not_checked: tuple[ObjectName, ...] = ()
    """Hooks, new Jobs and custom resources in the manifests, which are not simulated."""

    @published
    def outcome(self) -> RolloutOutcome:
        """The worst of them."""
        outcomes = [rollout.outcome for rollout in self.rollouts]
        return min(outcomes, key=list(RolloutOutcome).index, default=RolloutOutcome.COMPLETES)

    @published
    def message(self) -> str:
        """How many rollouts end how."""
        counts = {o: sum(rollout.outcome is o for rollout in self.rollouts) for o in RolloutOutcome}
        outcomes = ", ".join(f"{count} {outcome}" for outcome, count in counts.items() if count)
        workloads = counted(len(self.rollouts), "workload")
        return (f"{workloads}: {outcomes}" if outcomes else workloads) + _besides(self.not_checked)


def _besides(not_checked: Sequence[ObjectName]) -> str:
    return f"; not checked: {listed(list(map(str, not_checked)))}" if not_checked else ""
