"""The reports of `kschedx simulate-upgrade`, for one workload and for all workloads."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from kschedx.api.published import published
from kschedx.api.record import Record, field
from kschedx.api.words import format_count, join_names
from kschedx.cluster.clock import format_time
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
    """The result of one workload's simulated rollout."""

    workload: ObjectName
    change: tuple[str, ...]
    """Descriptions of the changes to the workload."""
    replicas: int
    strategy: str
    outcome: RolloutOutcome
    worst: RolloutRun
    """The simulation of the rollout in which events happen in the least favourable order."""
    best: RolloutRun | None
    """A simulation with an order of events in which the rollout is not blocked.

    Set only if the outcome depends on the order of events. Null if the rollout is always blocked or
    never is.
    """
    search: Search
    new_pod: NewPod | None = None
    """A hypothetical pod that would block the rollout if someone created it mid-rollout.

    Null if the outcome does not depend on such a pod.
    """
    new_pods: ArrivalSearch | None = None
    """The result of a search for pods that could block the rollout by being created during it.

    Null if no such search was run.
    """
    policies: tuple[PolicyOutcome, ...] = ()
    """The rollout's outcome with the real scheduler, and with two hypothetical variants of it.

    The variant "hold" schedules upgraded pods first. The variant "reserve" keeps an old pod's
    capacity free for its replacement.
    """
    fixes: tuple[Fix, ...] = ()
    """Fixes that let the rollout complete, the least effort first."""
    with_fixes: tuple[RolloutRun, ...] = ()
    """One simulated rollout for each entry of `fixes`, with that fix applied.

    The order is the same as in `fixes`.
    """
    avoid: tuple[Fix, ...] = ()
    """Fixes that would let the rollout complete, but are harmful."""
    failed_edits: tuple[FailedEdits, ...] = ()
    assumptions: tuple[str, ...] = ()
    not_checked: tuple[ObjectName, ...] = ()
    """The objects in the manifests that are not simulated.

    These are hooks (such as Helm hooks), new Jobs and custom resources.
    """

    @property
    def title(self) -> str:
        """A title that names the workload and its change."""
        pods = format_count(self.replicas, "pod")
        about = f"{pods}, {self.strategy}" if self.strategy else pods
        return f"{self.workload}: {', '.join(self.change) or 'no change'} ({about})"

    @published
    def message(self) -> str:
        """The answer in one sentence."""
        return self._verdict() + _not_checked_suffix(self.not_checked)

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
                evicting = f", evicting {join_names(run.evicted)}" if run.evicted else ""
                return f"COMPLETES in {format_time(run.seconds)}{evicting}"

    @property
    def condition(self) -> str:
        """A phrase that says when the rollout gets stuck, such as "in some orders of events".

        It is used for rollouts that may or may not complete.
        """
        if self.new_pod is None:
            return "in some orders of events"
        return self.new_pod.condition(self.workload.namespace)

    @property
    def ending(self) -> tuple[str, ...]:
        """Sentences that describe how the rollout ends if events happen in the worst order."""
        run = self.worst
        lines = [wait.message for wait in run.waits]
        if run.undo is not None and (not run.undo.helps or run.outcome is RolloutOutcome.DEADLOCK):
            lines.append(run.undo.message)
        lines += run.notes
        if run.displaced:
            verb = "is" if len(run.displaced) == 1 else "are"
            lines.append(f"{join_names(run.displaced)} {verb} Pending at the end")
        return tuple(lines)

    @property
    def alternative(self) -> str:
        """The heading for the timeline in which the rollout is not blocked."""
        if self.new_pod is not None:
            return "Nothing stops the rollout without the new pod:"
        return "Another order of events does not stop it:"

    def difference(self) -> Sequence[TimelineEntry]:
        """Return the part of the best-case timeline that differs from the worst-case timeline.

        The list of events starts just before the first difference.
        """
        if self.best is None:
            return ()
        best, worst = self.best.timeline, self.worst.timeline
        same = next((i for i, (a, b) in enumerate(zip(best, worst, strict=False)) if a != b), 0)
        return best[max(same - 1, 0) :]

    @property
    def search_summary(self) -> str:
        """A phrase that says how many orders of events were simulated."""
        if self.best is None:
            return self.search.message
        return f"{self.search.orders}, until both outcomes were found"


class RolloutSummary(Record):
    """The result of one workload's rollout, in a list of several."""

    workload: ObjectName
    outcome: RolloutOutcome
    proved: bool
    """Whether the rollout was shown to complete without simulating it.

    That is possible if there is spare capacity at every step of the rollout.
    """
    step: int = 0
    """The number of the step at which the rollout gets stuck."""
    steps: int = 0
    reason: str = ""
    thieves: tuple[str, ...] = ()
    """Other pods that take up the node capacity freed by the rollout's old pods."""
    missing: str = ""
    """The additional capacity that would unblock the rollout, such as "3 cpu"."""

    @published
    def message(self) -> str:
        """The reason for the rollout's outcome."""
        if self.proved:
            return "every step has room to spare"
        if self.thieves:
            return f"{self.reason}; room taken by {join_names(self.thieves)}"
        return self.reason


class RolloutList(Report, kw_only=True):
    """The results of the simulated rollouts of several workloads."""

    rollouts: tuple[RolloutSummary, ...]
    """The result for each workload, the worst first."""
    room: Mapping[str, int] = field(default_factory=dict)
    """The number of stuck rollouts that would complete if one node were added.

    There is one entry for each size of node that could be added.
    """
    assumptions: tuple[str, ...] = ()
    not_checked: tuple[ObjectName, ...] = ()
    """The objects in the manifests that are not simulated.

    These are hooks (such as Helm hooks), new Jobs and custom resources.
    """

    @published
    def outcome(self) -> RolloutOutcome:
        """The worst outcome among the rollouts."""
        outcomes = [rollout.outcome for rollout in self.rollouts]
        return min(outcomes, key=list(RolloutOutcome).index, default=RolloutOutcome.COMPLETES)

    @published
    def message(self) -> str:
        """One sentence with the number of rollouts for each outcome."""
        counts = {o: sum(rollout.outcome is o for rollout in self.rollouts) for o in RolloutOutcome}
        outcomes = ", ".join(f"{count} {outcome}" for outcome, count in counts.items() if count)
        workloads = format_count(len(self.rollouts), "workload")
        return (f"{workloads}: {outcomes}" if outcomes else workloads) + _not_checked_suffix(
            self.not_checked
        )


def _not_checked_suffix(not_checked: Sequence[ObjectName]) -> str:
    return f"; not checked: {join_names(list(map(str, not_checked)))}" if not_checked else ""
