"""The report of `kschedx simulate-drain` and `kschedx simulate-upgrade --nodes`."""

from __future__ import annotations

from kschedx.api.published import published
from kschedx.api.words import MAX_NAMES_LISTED, format_count, join_names
from kschedx.cluster.clock import format_duration
from kschedx.cluster.readiness import WorkloadReadiness
from kschedx.fixes.fix import Fix
from kschedx.reports.report import Report
from kschedx.simulate.scenarios.drain.report import DrainOutcome, DrainRun
from kschedx.simulate.scenarios.rollout.report import Search


class DrainReport(Report, kw_only=True):
    """The result of a simulated drain or upgrade of nodes."""

    nodes: tuple[str, ...]
    """The nodes, in the order in which they are drained."""
    upgrade: str
    """The strategy for replacing nodes, such as "1 new node first".

    Empty if the nodes are only drained and not replaced.
    """
    outcome: DrainOutcome
    worst: DrainRun
    """The simulation of the drain in which events happen in the least favourable order."""
    best: DrainRun | None = None
    """A simulation with an order of events in which the drain completes.

    Set only if the outcome depends on the order of events. Null if the drain always completes or
    never does.
    """
    search: Search
    fixes: tuple[Fix, ...] = ()
    """Fixes that let the drain complete, the least effort first."""
    avoid: tuple[Fix, ...] = ()
    """Fixes that would let the drain complete, but are harmful."""
    assumptions: tuple[str, ...] = ()

    @property
    def title(self) -> str:
        """A title that names the simulated drain or upgrade."""
        what = (
            f"Upgrade of {_nodes(self.nodes)}" if self.upgrade else f"Drain of {_nodes(self.nodes)}"
        )
        return f"{what} ({self.upgrade})" if self.upgrade else what

    @published
    def message(self) -> str:
        """The answer in one sentence."""
        run, at = self.worst, self.worst.stopped_at
        match self.outcome:
            case DrainOutcome.STUCK:
                return f"STUCK at {at}: {run.reason}"
            case DrainOutcome.AT_RISK:
                return f"AT RISK at {at}: in some orders of events, {run.reason}"
            case DrainOutcome.NOT_CHECKED:
                why = "; ".join(run.not_checked) or "the simulation never settles"
                return f"NOT CHECKED: {why}"
            case DrainOutcome.BY_FORCE:
                left = [each.node for each in run.nodes if not each.drained]
                are = "is" if len(left) == 1 else "are"
                forced = f"{join_names(left)} {are} removed by force: {run.reason}"
                if run.losing:
                    forced = f"{join_names([_ends(each) for each in run.losing])}, and {forced}"
                return f"COMPLETES in {format_duration(run.seconds)}, but {forced}"
            case DrainOutcome.COMPLETES:
                return f"COMPLETES in {format_duration(run.seconds)}{self._caveat}"

    @property
    def _caveat(self) -> str:
        """Text to append to the verdict "COMPLETES", such as a warning that Ready pods are lost.

        Empty if there is nothing to warn about.
        """
        losing = self.worst.losing
        if losing:
            return f", but {join_names([_ends(each) for each in losing])}"
        if self.worst.unknown:
            names = join_names([each.workload for each in self.worst.unknown])
            return f"; not checked: where new pods of {names} will run"
        if self.worst.came_back:
            return f", but {join_names(self.worst.came_back)} came back to the cordoned node"
        return ""

    @property
    def completes_cleanly(self) -> bool:
        """Whether the drain completes with nothing to warn about, such as a loss of Ready pods."""
        return self.outcome is DrainOutcome.COMPLETES and not self._caveat


def _nodes(names: tuple[str, ...]) -> str:
    return join_names(names) if len(names) <= MAX_NAMES_LISTED else format_count(len(names), "node")


def _ends(workload: WorkloadReadiness) -> str:
    return f"{workload.workload} ends with {workload.after} of {workload.before} Ready pods"
