"""The report of `kschedx simulate-drain` and `kschedx simulate-upgrade --nodes`."""

from typing import Final

from kschedx.base.published import Hidden
from kschedx.base.words import MAX_NAMES_LISTED, agree, format_count, join_names
from kschedx.cluster.pools import Pool
from kschedx.fixes.fix import Fix, fix_by_number
from kschedx.reports.report import SimulationReport
from kschedx.reports.verdict import Answer, Verdict
from kschedx.scenarios.drain.report import DrainOutcome, DrainRun
from kschedx.scenarios.rollout.report import Search
from kschedx.simulate.controllers.facts import Basis

_FEW_NODES: Final = 2
"""Up to this number of nodes, the verdict does not name their pool."""


class DrainReport(SimulationReport, kw_only=True):
    """The result of a simulated drain or upgrade of nodes."""

    nodes: tuple[str, ...]
    """The nodes, in the order in which they are drained."""
    pools: tuple[Pool, ...] = ()
    """The pools of these nodes, the one with the most of them first."""
    upgrade: str
    """The strategy for replacing nodes, such as "1 new node first".

    Empty if the nodes are only drained and not replaced.
    """
    outcome: DrainOutcome
    worst: DrainRun
    """The simulation of the drain in which events happen in the least favourable order."""
    best: DrainRun | None = None
    """A simulation in which the drain completes, such as with another order of events.

    Set only if the outcome is `at-risk`.
    """
    search: Search
    fixes: tuple[Fix, ...] = ()
    """Fixes that let the drain complete, or give its evicted pods a node; least effort first."""
    avoid: tuple[Fix, ...] = ()
    """Fixes that would let the drain complete, but are harmful."""
    assumptions: tuple[str, ...] = ()
    is_conditional: Hidden[bool] = False
    """Whether `cause` is a condition, which begins with "if"."""
    has_begun: Hidden[bool] = False
    """Whether the node at which it stops, or else each node, is cordoned already."""
    place: Hidden[str] = ""
    """The workload at which it gets stuck, if the verdict names it."""
    blocking_budgets: tuple[str, ...] = ()
    """All PodDisruptionBudgets that stop the drain, also those on nodes that it does not reach."""
    operators: tuple[str, ...] = ()
    """The operators that take part. Their behaviour was written from their source, not compared."""

    @property
    def title(self) -> str:
        is_few = len(self.nodes) <= MAX_NAMES_LISTED
        nodes = join_names(self.nodes) if is_few else format_count(len(self.nodes), "node")
        return f"Upgrade of {nodes} ({self.upgrade})" if self.upgrade else f"Drain of {nodes}"

    @property
    def noun(self) -> str:
        return "upgrade" if self.upgrade else "drain"

    @property
    def is_unsafe(self) -> bool:
        return super().is_unsafe or bool(self.worst.lost_claims)

    @property
    def verdict(self) -> Verdict:
        subject = f"the {self.noun} of {self._nodes_in_words}"
        if self.outcome is DrainOutcome.NOT_CHECKED:
            return Verdict.not_checked(subject, self.reason)
        if not self.outcome.finding:
            return Verdict.completes(subject, self.cause, is_unsafe=self.is_unsafe)
        is_sure = self.outcome is DrainOutcome.STUCK
        answer, verb = (Answer.NO, "would") if is_sure else (Answer.MAYBE_NOT, "may")
        if self.is_conditional:
            return Verdict(answer, f"{subject} {verb} get stuck {self.cause}")
        at = f" at {self.place}" if self.place else ""
        return Verdict(answer, f"{subject} {verb} get stuck{at}", self.cause)

    @property
    def _nodes_in_words(self) -> str:
        count, pool = len(self.nodes), self.pools[0] if len(self.pools) == 1 else None
        if count <= _FEW_NODES or pool is None or not pool.is_labelled:
            return agree(count, self.nodes[0], f"{count} nodes")
        return (
            f"pool {pool.name}"
            if count == len(pool.nodes)
            else f"{count} nodes of pool {pool.name}"
        )

    @property
    def footer(self) -> str:
        """The report's last line, which names the scheduler and the limits of the simulation."""
        limits = (*self.search.caveats, *Basis.SOURCE.caveats(self.operators))
        return " ".join((f"Simulated with {self.scheduler_name}.", *limits))

    def fix(self, number: int) -> Fix:
        """Return the fix with this number. Raises KschedxError if there is none."""
        return fix_by_number(self.fixes, number)
