"""`Trial`: what the simulation of a fix has shown, and what the fix costs.

A search gives each fix a quick trial of its edits. A fix that reaches the card gets a new trial,
from the commands that the user would run.
"""

from __future__ import annotations

import enum
from collections.abc import Collection, Iterator, Sequence
from typing import NamedTuple, Self

from kschedx.advice.repetition import Repetition
from kschedx.base.record import Record, replace
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.replay.simulate.effect import Effect, StopCode, harmed_effects
from kschedx.replay.simulate.outcome import Outcome
from kschedx.rows.dips import dip_rows
from kschedx.rows.naming import Naming
from kschedx.rows.row import Row
lazy from kschedx.changes.verdicts.risk import RiskKey


class Proof(enum.Enum):
    """Whether a fix works."""

    SOLVES = enum.auto()
    """It solves the whole problem, in every order of events that was simulated."""
    UNCERTAIN = enum.auto()
    """It may fall short: in some order of events, or for a reason that no simulation shows."""
    PARTIAL = enum.auto()
    """It leaves some pods waiting, in every order of events."""
    FAILS = enum.auto()
    """The pods had nodes all along, and none is Ready after the fix either."""
    DEPENDS_ON_ORDER = enum.auto()
    """The user's change still has its risk if the events come in another order."""
    DEFEATS_CHANGE = enum.auto()
    """The risk is gone only because the user's change is then refused."""
    FAILS_AS_PRINTED = enum.auto()
    """Its edits work, but one of its commands is refused, or they leave the risk of a change."""
    UNTESTED = enum.auto()
    """It cannot be simulated, as the installation of a driver cannot."""

    @classmethod
    def of(cls, outcome: Outcome) -> Proof:
        # A drain only has to move the pods, even those that keep crashing.
        had_nodes = not (outcome.waiting or outcome.drain)
        stays_unready = outcome.stop is not None and outcome.stop.code is StopCode.NOT_READY
        if had_nodes and stays_unready and not outcome.own_effect.after.min:
            return cls.FAILS
        if outcome.reaches_goal:
            return cls.SOLVES
        may_work = outcome.best_case.not_checked or outcome.best_case.reaches_goal
        return cls.UNCERTAIN if may_work else cls.PARTIAL


class Losses(NamedTuple):
    """The numbers of workloads that a fix harms."""

    short_workload_count: int = 0
    """The number of workloads that end with too few pods, or without their data."""
    down_workload_count: int = 0
    """The number of workloads that have no Ready pod for a time."""


class Price(Record):
    """What a fix costs, apart from the effects on Ready pods that its outcome has."""

    victims: tuple[str, ...] = ()
    """The pods that are evicted in a replay of one pod's scheduling, or of Kueue's admission."""
    dips: tuple[Effect, ...] = ()
    """The temporary drops in the number of Ready pods of the edited workloads."""
    dips_covered_by_risks: frozenset[ObjectName] = frozenset()
    """The workloads whose dips get no row, as that on a worse loss stands for them too."""
    drawbacks: tuple[str, ...] = ()
    """What the edits give up that no simulation shows, as the texts of Harm rows."""
    own_losses: Losses = Losses()
    """The harm to edited pods that get nodes, but leave their data or may stop serving."""
    risks_claims_of_job: bool = False
    """Whether `own_losses` counts the claims of an operator's Job, which only may hold data."""
    displaced_count: int = 0
    """How many other pods or pod groups the fix leaves waiting, which no effect shows."""
    short_anyway: int = 0
    """How many of the harmed workloads would end with just as few pods without the fix."""

    def dip_rows(self, naming: Naming) -> Iterator[Row]:
        shown = (dip for dip in self.dips if dip.workload not in self.dips_covered_by_risks)
        return dip_rows(shown, naming)


class Trial(Record):
    """Whether a fix solves its problem, and at what cost."""

    proof: Proof = Proof.SOLVES
    """By default, a search has replayed the scheduler with the edits, and found a node."""
    outcome: Outcome | None = None
    """How far the whole workload gets with the fix; None if that was not simulated."""
    best_nodes: tuple[str, ...] = ()
    """The node that the pod gets; several if the scheduler may choose any of them."""
    lower_scoring_nodes: tuple[str, ...] | None = None
    """The nodes that the pod also fits, but that score below `best_nodes`; None if unknown."""
    is_estimate: bool = False
    """Whether the number of new nodes only adds up requests, as the pods are too many to replay."""
    still_at_risk: int = 0
    """How many workloads still have the risk that the fix is meant to remove."""
    repetition: Repetition | None = None
    """What happens in the next rollout or drain after the fix; None if that was not tested."""
    risk_keys: tuple[RiskKey, ...] = ()
    """The keys of all risks that the user's script has with the fix."""
    effects_before_change: tuple[Effect, ...] | None = None
    """What the fix's commands do to Ready pods before the user's change; None if not simulated."""
    price: Price = Price()
    is_final: bool = False
    """Whether the fix has been assessed for the card. Otherwise, this is the trial of a search."""

    def with_outcome(self, outcome: Outcome | None) -> Self:
        """Return the trial with the outcome of a simulation, and with the proof that follows.

        `outcome` is None if there is no result, as when the search has reached its work limit.
        """
        if outcome is None:
            return self.marked_uncertain()
        return replace(
            self,
            proof=self.proof if self.proof is Proof.UNTESTED else Proof.of(outcome),
            outcome=outcome,
            best_nodes=self.best_nodes or (outcome.nodes[:1] if outcome.placed else ()),
            is_estimate=self.is_estimate and not outcome.reaches_goal,
        )

    def marked_uncertain(self) -> Self:
        """Return the trial without its promise, as something outside it may defeat the fix."""
        return replace(self, proof=Proof.UNCERTAIN) if self.proof is Proof.SOLVES else self

    def with_baseline_effects(self, without_fix: Sequence[Effect]) -> Self:
        """Return the trial with `price.short_anyway`, from the effects without the fix."""
        ready_without_fix = {
            effect.workload: effect.after.min for effect in harmed_effects(without_fix)
        }
        short_anyway = sum(
            ready_without_fix.get(effect.workload) == effect.after.min
            for effect in harmed_effects(self.effects)
        )
        return replace(self, price=replace(self.price, short_anyway=short_anyway))

    @property
    def is_lasting(self) -> bool | None:
        """Whether the problem stays away if what led to it is repeated; None if not tested."""
        return self.repetition.is_lasting if self.repetition else None

    @property
    def effects(self) -> tuple[Effect, ...]:
        """What happens to the Ready pods of each workload that the fix touches, the worst first."""
        return self.outcome.effects if self.outcome else ()

    @property
    def evicted_pods(self) -> tuple[str, ...]:
        """The pods that are evicted as a result of the fix, as "namespace/name"."""
        # `outcome.queue` is set if the workload waits for Kueue, whose admission is a dry run.
        if self.outcome is None or self.outcome.queue is not None:
            return self.price.victims
        return () if self.proof is Proof.UNTESTED else self.outcome.victims

    @property
    def has_price(self) -> bool:
        """Whether the fix stops others' pods, lowers its own Ready pods, or has a drawback."""
        stops_others = self.evicted_pods or any(effect.is_bystander for effect in self.effects)
        return bool(stops_others or self.price.dips or self.price.drawbacks)

    def count_losses(self, spared: Collection[ObjectName] = ()) -> Losses:
        """Count the workloads that the fix harms, except those in `spared`."""
        effects = [effect for effect in self.effects if effect.workload not in spared]
        # Without simulated effects, each evicted pod counts as one harmed workload.
        short = (
            sum(effect.is_harmed for effect in effects) if self.effects else len(self.evicted_pods)
        )
        if self.outcome:
            # A rollout that the fix starts and that gets stuck counts even for `spared`.
            short += len(self.outcome.other_stuck_rollouts)
        down = sum(effect.has_outage and effect.is_serious for effect in effects)
        price = self.price
        if not down:
            down = sum(not dip.lowest.min for dip in price.dips)
            down = down or price.own_losses.down_workload_count
        return Losses(short + price.displaced_count + price.own_losses.short_workload_count, down)

    @property
    def waiting_count(self) -> int | None:
        """The number of the workload's pods that wait; None unless several were simulated."""
        outcome = self.outcome
        if not outcome or outcome.waiting <= 1:
            return None
        if outcome.not_checked or outcome.drain or outcome.queue:
            return None  # the simulation is incomplete, or is about a drain or Kueue's admission
        return outcome.waiting

    @property
    def placed_count(self) -> int | None:
        """The number of the `waiting_count` pods that get a node."""
        return self.outcome.placed if self.outcome and self.waiting_count else None

    @property
    def other_placed_count(self) -> int:
        """The number of pending pods of other workloads that get a node too."""
        return len(self.outcome.others_placed) if self.outcome else 0
