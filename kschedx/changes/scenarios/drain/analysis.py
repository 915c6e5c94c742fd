"""DrainAnalysis: how a drain or a node upgrade ends, over all that a snapshot leaves open."""

from collections.abc import Iterator, Sequence
from itertools import islice
from typing import Final, Self

from kschedx.base.record import Record, cached_property
from kschedx.base.words import inflect
from kschedx.changes.scenarios.drain.blocked_pods import blocked_summary
from kschedx.changes.scenarios.drain.damage import end_state_beyond_blockers, long_grace_period
from kschedx.changes.scenarios.drain.description import describe
from kschedx.changes.scenarios.drain.kubectl import UnevictedPod
from kschedx.changes.scenarios.drain.maintenance import SimulatedMaintenance
from kschedx.changes.scenarios.drain.report import DrainOutcome, DrainRun, DrainSummary
from kschedx.changes.scenarios.drain.summary import DrainSummarizer
from kschedx.changes.scenarios.drain.variants import (
    Blockers,
    DecidingRuns,
    deciding_runs,
    find_blockers,
    without_force,
)
from kschedx.changes.scenarios.drain.webhooks import eviction_webhooks
from kschedx.changes.scenarios.summary import assumption_row
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.clock import format_rounded
from kschedx.model.cluster.mutations.addition import assumptions_on
from kschedx.model.cluster.ownership import Owner
from kschedx.model.cluster.pools import Pool, pools_of
from kschedx.model.cluster.references import ObjectName
from kschedx.replay.simulate.effect import Effect
from kschedx.replay.simulate.outcome import DrainEndState

_FEW_NODES: Final = 2
"""Up to this number of nodes, the verdict does not name their pool."""


class DrainAnalysis(Record, dict=True):
    """The analysis of a drain, or of all drains of a script."""

    seen: DecidingRuns

    @classmethod
    def of(cls, runs: Sequence[SimulatedMaintenance]) -> Self:
        """Analyse a drain that was simulated in these orders of events."""
        seen = deciding_runs(runs)
        if seen.best is None and seen.worst.succeeds:
            seen.worst.doubt_undecided_pods()
        return cls(seen)

    @property
    def worst(self) -> SimulatedMaintenance:
        return self.seen.worst

    @property
    def best(self) -> SimulatedMaintenance:
        return self.seen.best or self.worst

    @cached_property
    def run(self) -> DrainRun:
        """The report of the worst run."""
        return describe(self.worst)

    @cached_property
    def outcome(self) -> DrainOutcome:
        if self.seen.best is not None:
            return DrainOutcome.AT_RISK if self.worst.world.settled else DrainOutcome.NOT_CHECKED
        if self.run.outcome is DrainOutcome.COMPLETES and (
            self.worst.needing_recovery(self.run.losing) or eviction_webhooks(self.worst.world)
        ):
            return DrainOutcome.NOT_CHECKED
        return self.run.outcome

    @cached_property
    def blockers(self) -> Blockers | None:
        """All that stops the drain; None if nothing does."""
        if self.outcome is DrainOutcome.BY_FORCE:
            patient = without_force(self.worst)
            return find_blockers(patient) if patient.blocked else None
        return find_blockers(self.worst) if self.outcome.finding else None

    @cached_property
    def end_state(self) -> DrainEndState:
        return end_state_beyond_blockers(self.run, self.blockers)

    @cached_property
    def pools(self) -> tuple[Pool, ...]:
        plan = self.worst.maintenance
        return tuple(pools_of(plan.cluster).containing(plan.nodes))

    @property
    def subject(self) -> str:
        """The change in words, such as "the upgrade of pool general"."""
        plan = self.worst.maintenance
        count = len(plan.nodes)
        nodes = inflect(count, plan.nodes[0], f"{count} nodes")
        if count > _FEW_NODES and len(self.pools) == 1 and self.pools[0].is_labelled:
            pool = f"pool {self.pools[0].name}"
            nodes = pool if count == len(self.pools[0].nodes) else f"{nodes} of {pool}"
        return f"the {'upgrade' if plan.replacement else 'drain'} of {nodes}"

    @property
    def first_blocked(self) -> tuple[UnevictedPod, ObjectName] | None:
        """The pod at which the drain stops, with its workload; None if it does not stop."""
        if (blockers := self.blockers) is None or not self.outcome.finding:
            return None
        run = blockers.with_options if blockers.has_budget_behind_options else blockers.stuck
        first = run.blocked[0]
        return first, ObjectName(
            *(run.world.store.workload_of(first.pod) or Owner.of(first.pod.pod))
        )

    def summarizer(self, effects: tuple[Effect, ...]) -> DrainSummarizer:
        return DrainSummarizer(
            self.worst, self.run, self.outcome, self.end_state, effects, self.blockers
        )

    def summary(self, effects: tuple[Effect, ...]) -> DrainSummary:
        return self.summarizer(effects).summary().with_rows(*_unsure_rows(self.seen))

    @property
    def prediction(self) -> str:
        """What the drain does if it has no risk."""
        if not self.run.seconds or any(long_grace_period(self.worst, self.run)):
            return f"{self.subject} would complete"
        return f"{self.subject} would complete in about {format_rounded(self.run.seconds)}"


def _unsure_rows(seen: DecidingRuns) -> Iterator[Row]:
    """Yield the doubts that follow from several runs, or from assumptions."""
    yield from (Row(Label.UNSURE, clause) for clause in seen.depends_on)
    if seen.earlier is not None and seen.earlier.blocked:
        yield Row(Label.UNSURE, f"it may also get stuck{blocked_summary(seen.earlier).ending}")
    yield from map(
        assumption_row, islice(assumptions_on(created_pods(seen.worst), assumed=True), 1)
    )


def created_pods(simulated: SimulatedMaintenance) -> Iterator[Pod]:
    """Yield the pods that replace the evicted ones."""
    return (event.pod.pod for event in simulated.world.events if event.code == "created")
