"""The report of `kschedx simulate-drain` and `kschedx simulate-upgrade --nodes`.

It answers "will the drain of these nodes complete, and what does it do to their pods?". An upgrade
is a drain in which new nodes replace the drained ones. Simultaneous events can happen in several
orders, so the drain may be simulated more than once, and the report keeps the worst run.
"""

from typing import Annotated

from kschedx.advice.fix import Fix
from kschedx.advice.fixes import fix_by_number
from kschedx.base.words import MAX_NAMES_LISTED, format_count, join_names
from kschedx.changes.scenarios.drain.report import DrainRun
from kschedx.changes.scenarios.rollout.report import Search
from kschedx.changes.verdicts.risk import ChangeOutcome
from kschedx.model.cluster.nodes.pools import Pool
from kschedx.output.markers import Hidden
from kschedx.output.reports.outcome_words import DrainOutcome
from kschedx.output.reports.simulation import SimulationReport
from kschedx.replay.simulate.controllers.facts import Basis


class DrainReport(SimulationReport, kw_only=True):
    """The result of a simulated drain or upgrade of nodes."""

    nodes: tuple[str, ...]
    """The nodes, in the order in which they are drained."""
    pools: tuple[Pool, ...] = ()
    """The node pools of the drained nodes. The pool with the most drained nodes comes first."""
    upgrade: str
    """The strategy for replacing nodes, such as "1 new node first".

    Empty if the nodes are only drained and not replaced.
    """
    outcome: Annotated[ChangeOutcome, DrainOutcome]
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
    has_begun: Hidden[bool] = False
    """Whether the real drain has begun.

    It has if the node at which the simulation stops is cordoned already. If the simulation stops at
    no node, all of `nodes` must be cordoned.
    """
    place: Hidden[str] = ""
    """The workload at which the drain gets stuck, if the verdict names it; otherwise empty."""
    blocking_budgets: tuple[str, ...] = ()
    """All PodDisruptionBudgets that stop the drain, also those on nodes that it does not reach."""
    operators: tuple[str, ...] = ()
    """The operators that take part in the drain.

    Their behaviour was written from their source code, and not compared with the real operators.
    """

    @property
    def title(self) -> str:
        is_few = len(self.nodes) <= MAX_NAMES_LISTED
        nodes = join_names(self.nodes) if is_few else format_count(len(self.nodes), "node")
        return f"Upgrade of {nodes} ({self.upgrade})" if self.upgrade else f"Drain of {nodes}"

    @property
    def noun(self) -> str:
        """The word for what is simulated, for use in sentences."""
        return "upgrade" if self.upgrade else "drain"

    @property
    def footer(self) -> str:
        """The report's last line, which names the scheduler and the limits of the simulation."""
        limits = (*self.search.caveats, *Basis.SOURCE.caveats(self.operators))
        return " ".join((f"Simulated with {self.scheduler_name}.", *limits))

    def fix(self, number: int) -> Fix:
        """Return the fix with this number. Raises KschedxError if there is none."""
        return fix_by_number(self.fixes, number)
