"""Decides how a drain or a node upgrade ends, from several simulations of it.

A snapshot leaves some things open, such as the order of events and how long pods take to stop. So a
drain is simulated in several "runs". It is stuck if all of them are, and "at risk" if the worst run
is stuck and another one completes. An outcome has `is_problem` set in both cases.
"""

from collections.abc import Iterator, Sequence
from functools import cached_property
from typing import Final, Self

from kschedx.base.record import Record
from kschedx.base.words import inflect
from kschedx.changes.scenarios.drain.blocked_pods import blocked_summary
from kschedx.changes.scenarios.drain.damage import end_state_beyond_blockers, long_grace_period_rows
from kschedx.changes.scenarios.drain.description import describe_drain
from kschedx.changes.scenarios.drain.kubectl import UnevictedPod
from kschedx.changes.scenarios.drain.maintenance import SimulatedMaintenance
from kschedx.changes.scenarios.drain.report import DrainRun, DrainSummary
from kschedx.changes.scenarios.drain.summary import DrainSummarizer
from kschedx.changes.scenarios.drain.variants import (
    Blockers,
    DecidingRuns,
    deciding_runs,
    find_blockers,
    without_force,
)
from kschedx.changes.scenarios.drain.webhooks import eviction_webhooks
from kschedx.changes.verdicts.risk import ChangeOutcome
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.clock import format_rounded
from kschedx.model.cluster.mutations.addition import describe_additions
from kschedx.model.cluster.nodes.pools import Pool, pools_of
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.simulate.effect import Effect
from kschedx.replay.simulate.outcome import DrainEndState
from kschedx.rows.row import Label, Row, assumption_row

_FEW_NODES: Final = 2
"""Up to this number of nodes, the verdict does not name their pool."""


class DrainAnalysis(Record, dict=True):
    """The analysis of a drain, or of all drains of a script."""

    compared_runs: DecidingRuns
    """The worst run and, if that fails while another succeeds, the best one."""

    @classmethod
    def of(cls, runs: Sequence[SimulatedMaintenance]) -> Self:
        """Analyse a drain that was simulated in these orders of events."""
        seen = deciding_runs(runs)
        # Even if every run succeeds, a Pending pod whose fate is unknown may take needed room.
        if seen.best_run is None and seen.worst_run.succeeds:
            seen.worst_run.doubt_undecided_pods()
        return cls(seen)

    @property
    def worst_run(self) -> SimulatedMaintenance:
        return self.compared_runs.worst_run

    @property
    def best_run(self) -> SimulatedMaintenance:
        """A run that succeeds although the worst one fails, or else the worst run itself."""
        return self.compared_runs.best_run or self.worst_run

    @cached_property
    def run_report(self) -> DrainRun:
        """The report of the worst run."""
        return describe_drain(self.worst_run)

    @cached_property
    def outcome(self) -> ChangeOutcome:
        """The outcome over all runs."""
        # The worst run fails and another succeeds. A run that has not `settled` proves nothing.
        if self.compared_runs.best_run is not None:
            return (
                ChangeOutcome.AT_RISK if self.worst_run.world.settled else ChangeOutcome.NOT_CHECKED
            )
        if self.run_report.outcome is not ChangeOutcome.COMPLETES:
            return self.run_report.outcome
        # The drain completes in the simulation. But a loss may rest only on the assumption that new
        # pods stay not Ready, and a webhook that is not simulated may refuse an eviction.
        if self.worst_run.workloads_needing_recovery(
            self.run_report.workloads_losing_pods
        ) or eviction_webhooks(self.worst_run.world):
            return ChangeOutcome.NOT_CHECKED
        return ChangeOutcome.COMPLETES

    @cached_property
    def blockers(self) -> Blockers | None:
        """Everything that stops the drain, also on later nodes; None if nothing does."""
        if self.outcome is ChangeOutcome.BY_FORCE:
            # The upgrade has removed a node with its pods. Find out why those did not leave.
            unforced = without_force(self.worst_run)
            return find_blockers(unforced) if unforced.blocked_pods else None
        return find_blockers(self.worst_run) if self.outcome.is_problem else None

    @cached_property
    def end_state(self) -> DrainEndState:
        """How the drain ends, including the harm on nodes that a stuck drain does not reach."""
        return end_state_beyond_blockers(self.run_report, self.blockers)

    @cached_property
    def pools(self) -> tuple[Pool, ...]:
        """The node pools that the drained nodes belong to."""
        plan = self.worst_run.maintenance
        return tuple(pools_of(plan.cluster).containing(plan.nodes))

    @property
    def change_text(self) -> str:
        """The change in words, such as "the upgrade of pool general"."""
        plan = self.worst_run.maintenance
        count = len(plan.nodes)
        nodes = inflect(count, plan.nodes[0], f"{count} nodes")
        # A pool that is not labelled has a name that kschedx has made up.
        if count > _FEW_NODES and len(self.pools) == 1 and self.pools[0].is_labelled:
            pool = f"pool {self.pools[0].name}"
            nodes = pool if count == len(self.pools[0].nodes) else f"{nodes} of {pool}"
        return f"the {'upgrade' if plan.replacement else 'drain'} of {nodes}"

    @property
    def first_blocked(self) -> tuple[UnevictedPod, ObjectName] | None:
        """The pod at which the drain stops, with its workload; None if it does not stop."""
        if (blockers := self.blockers) is None or not self.outcome.is_problem:
            return None
        # If a budget would stop the drain even with a missing option such as --force, name that.
        run = (
            blockers.run_with_options if blockers.has_budget_behind_options else blockers.stuck_run
        )
        first = run.blocked_pods[0]
        owner = run.world.store.workload_of(first.pod) or Owner.of(first.pod.pod)
        return first, ObjectName(*owner)

    def summarizer(self, effects: tuple[Effect, ...]) -> DrainSummarizer:
        """Return the object that words the result, given the effects on workloads in all runs."""
        return DrainSummarizer(
            self.worst_run, self.run_report, self.outcome, self.end_state, effects, self.blockers
        )

    def summary(self, effects: tuple[Effect, ...]) -> DrainSummary:
        """Return the explanation of the drain for the user, with its doubts."""
        return self.summarizer(effects).summary().with_rows(*_unsure_rows(self.compared_runs))

    @property
    def prediction(self) -> str:
        """The clause for a drain without a risk: that it completes, and how long it takes."""
        # Give no duration if it is mostly a grace period, which the pod may not use up.
        if not self.run_report.seconds or any(
            long_grace_period_rows(self.worst_run, self.run_report)
        ):
            return f"{self.change_text} would complete"
        return (
            f"{self.change_text} would complete in about {format_rounded(self.run_report.seconds)}"
        )


def _unsure_rows(runs: DecidingRuns) -> Iterator[Row]:
    """Yield the doubts that follow from comparing runs, and one assumption about new pods."""
    for clause in runs.depends_on:
        yield Row(Label.UNSURE, clause)
    if runs.stuck_earlier is not None and runs.stuck_earlier.blocked_pods:
        yield Row(
            Label.UNSURE, f"it may also get stuck{blocked_summary(runs.stuck_earlier).cause_suffix}"
        )
    # For example, a webhook is assumed to add a sidecar to the new pods.
    assumption = next(describe_additions(created_pods(runs.worst_run), assumed=True), None)
    if assumption is not None:
        yield assumption_row(assumption)


def created_pods(simulated: SimulatedMaintenance) -> Iterator[Pod]:
    """Yield the pods that are created during the drain, such as replacements of evicted pods."""
    return (event.pod.pod for event in simulated.world.events if event.code == "created")
