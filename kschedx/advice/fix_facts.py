"""FixFacts: what is known about a set of edits, both as a candidate and once it is a fix."""

from collections.abc import Collection, Sequence
from typing import NamedTuple, Self

from kschedx.advice.commands.run_rows import commands
from kschedx.advice.edits.edit import Cost, Edits, Step, kind_of
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.remedy_kinds import Approach, RemedyKind
from kschedx.advice.repetition import Repetition
from kschedx.base.published import Hidden, NodeNames, published
from kschedx.base.record import Record, replace
from kschedx.diagnosis.rows.outcomes import Dip
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.attachments import unattachable_nodes
from kschedx.model.cluster.ownership import Owner
from kschedx.model.cluster.references import ObjectName
from kschedx.model.cluster.statements import StatementKind
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.simulate.effect import Effect, harmed_in
from kschedx.replay.simulate.outcome import Outcome, StopCode


class Losses(NamedTuple):
    """The numbers of workloads that a fix harms."""

    short: int
    """Those that it leaves short of pods, or without their data."""
    down: int
    """Those that have no Ready pod for a time."""


class FixFacts(Record):
    """A set of edits, with what their simulation has shown. Nothing in it says where it ranks."""

    edits: Hidden[Edits]
    nodes: NodeNames = ()
    """The node that the pod gets; several if the scheduler may choose any of them."""
    steps: tuple[Step, ...] = ()
    """The steps that make the edits, in order; empty if the fix does harm."""
    advice: Hidden[ManualStep | None] = None
    """The step of the diagnosis that has proposed the first edits."""
    stated_kind: Hidden[RemedyKind | None] = None
    """Its kind, if that depends on the pod or the cluster, and not only on its edits."""
    other_workload: Hidden[Owner | None] = None
    """The workload that it edits, if the user's change writes that, and another is at risk."""

    # What it is for.
    repairs_cause: Hidden[bool] = False
    """Whether it repairs the proved cause, also if no simulation can show that."""
    is_for_second_cause: Hidden[bool] = False
    """Whether the pod needs this fix as well as the one before it."""
    is_for_lesser_risk: Hidden[bool] = False
    keeps_purpose: Hidden[bool] = False
    """Whether it lets a faulty change do what its author has meant."""

    # What it achieves.
    replayed: bool = True
    """Whether a simulation showed that the fix works.

    It is false for a step that cannot be simulated, such as installing a driver.
    """
    outcome: Outcome | None = None
    """How far the whole workload gets with the fix; null if that was not simulated."""
    other_nodes: Hidden[tuple[str, ...] | None] = None
    """The nodes that the pod then fits too, but that score lower than `nodes`; None if unknown."""
    is_estimate: bool = False
    """Whether the number of new nodes only adds up requests, as the pods are too many to replay."""
    may_fall_short: Hidden[bool] = False
    """Whether something that no outcome shows may defeat the fix, such as a second cause."""
    still_at_risk: Hidden[int] = 0
    """How many workloads keep the risk that it is for."""
    is_undone_by_helm: Hidden[bool] = False
    gets_change_refused: Hidden[bool] = False
    repetition: Hidden[Repetition | None] = None
    is_for_good: Hidden[bool] = False
    """Whether it is the first fix that lasts, on a card that begins with one that does not."""

    # What it costs.
    harm: str = ""
    """The reason not to make the fix; empty if it does no harm."""
    dry_run_victims: Hidden[tuple[str, ...]] = ()
    """The pods that a replay of one pod, or of Kueue, evicts."""
    dips: tuple[Dip, ...] = ()
    """The temporary drops in the number of Ready pods that the fix causes, by workload."""
    drawbacks: Hidden[tuple[str, ...]] = ()
    """What its edits give up, which no simulation shows."""
    risks_in_trial: Hidden[tuple[object, ...]] = ()
    """The keys of the risks that a script still has, or only has, with these edits."""
    displaced_count: Hidden[int] = 0
    """How many pods or groups it leaves waiting, although no effect shows a loss."""
    short_anyway: Hidden[int] = 0
    """How many of the workloads that it leaves short are as short without it."""
    may_stop_serving: Hidden[bool] = False
    """Whether its pods may not run or be reached afterwards, although they get nodes."""
    leaves_data: Hidden[bool] = False
    """Whether its pods move away from their data."""

    notes: Hidden[tuple[Row, ...]] = ()
    """Rows for its card. No rule reads them."""
    rule: str = ""
    """The rule by which only --details shows the fix, such as "no-place"; else empty."""

    @property
    def manual_step(self) -> ManualStep | None:
        return self.edits[0] if isinstance(self.edits[0], ManualStep) else None

    @property
    def all_edits(self) -> Edits:
        """Its edits, with those that a manual step stands for."""
        return *self.edits, *(self.manual_step.edits if self.manual_step else ())

    @property
    def saves_input(self) -> bool:
        return self.manual_step is not None and self.manual_step.saves_input

    @property
    def reaches_goal(self) -> bool:
        if self.is_partial and self.remedy_kind is RemedyKind.WAIT:
            return False  # the simulation shows that time does not end it
        return self.complete or (self.repairs_cause and not self.fails_to_start)

    def losses(self, giving_back: Collection[ObjectName] = ()) -> Losses:
        """Return whom it harms. The workloads `giving_back` what they have taken lose nothing."""
        if self.remedy_kind is RemedyKind.WAIT:
            return Losses(0, 0)  # what happens anyway is not charged to a fix
        effects = [each for each in self.effects if each.workload not in giving_back]
        short = sum(each.is_harmed for each in effects) or len(self._unknown_victims)
        if not giving_back:
            short += sum(edit.shrinks_other for edit in self.edits)
        if self.outcome:  # a stuck rollout is more than giving back
            short += len(self.outcome.stuck_neighbours)
        down = sum(each.goes_down and each.is_serious for each in effects)
        down = down or sum(not dip.lowest for dip in self.dips) or int(self.may_stop_serving)
        return Losses(short + self.displaced_count + self.leaves_data, down)

    def beside_harm(self, without_fix: Sequence[Effect]) -> Self:
        """Return it with the number of workloads that are as short without it."""
        anyway = {each.workload: each.after.min for each in harmed_in(without_fix)}
        still = [e for e in harmed_in(self.effects) if anyway.get(e.workload) == e.after.min]
        return replace(self, short_anyway=len(still))

    def with_rows(self, *rows: Row) -> Self:
        return replace(self, notes=(*self.notes, *rows))

    def for_manifests(self) -> Self:
        """Return it with diffs instead of patch commands, because the user edits the manifests."""
        made = (replace(e, command="") if e.patch or e.owner else e for e in self.steps)
        rows = (
            replace(r, text=r.without_patch or r.text, is_detail=r.is_detail and not _is_diff(r))
            for r in self.notes
        )
        return replace(self, steps=tuple(made), notes=tuple(rows))

    @published
    def remedy_kind(self) -> RemedyKind:
        """What the fix does."""
        return self.stated_kind or kind_of(self.edits)

    @published
    def approach(self) -> Approach | None:
        """A coarser form of `remedyKind`."""
        return self.remedy_kind.approach

    @property
    def _unknown_victims(self) -> tuple[str, ...]:
        """The evicted pods whose fate was not simulated."""
        return () if self.effects else self.evicts

    def with_outcome(self, outcome: Outcome | None) -> Self:
        """Return the fix with its outcome. Without one, as at the work limit, it may fall short."""
        if outcome is None:
            return replace(self, may_fall_short=True)
        return replace(
            self,
            outcome=outcome,
            nodes=self.nodes or (outcome.nodes[:1] if outcome.placed else ()),
            may_fall_short=False,
            is_estimate=self.is_estimate and not outcome.reaches_goal,
        )

    @published
    def complete(self) -> bool:
        """Whether the fix is known to solve the whole problem.

        It is false if the fix helps only in part or could not be fully checked.
        """
        reaches_goal = self.outcome is None or self.outcome.reaches_goal
        return self.replayed and reaches_goal and not (self.may_fall_short or self.fails_to_start)

    @property
    def fails_to_start(self) -> bool:
        """Whether the pods had nodes all along, and none is Ready after the fix either."""
        outcome = self.outcome
        # A drain only has to move the pods, even those that keep crashing.
        if outcome is None or outcome.stop is None or outcome.waiting or outcome.drain:
            return False
        return outcome.stop.code is StopCode.NOT_READY and not outcome.ready_after

    @published
    def lasts(self) -> bool | None:
        """Whether the problem stays away if what led to it is repeated; null if not tested.

        That is the next rollout, the next node's drain, or the end of a temporary step.
        """
        return self.repetition.lasts if self.repetition else None

    @published
    def evicts(self) -> tuple[str, ...]:
        """Pods that are evicted as a result of the fix, as "namespace/name"."""
        if self.outcome is None or self.outcome.queue is not None:
            return self.dry_run_victims
        return self.outcome.victims if self.replayed else ()

    @published
    def effects(self) -> tuple[Effect, ...]:
        """What happens to the Ready pods of each workload that the fix touches, the worst first."""
        return self.outcome.effects if self.outcome else ()

    @property
    def has_price(self) -> bool:
        """Whether it stops pods of others, lowers its own Ready pods, or gives something up."""
        others = self.evicts or any(each.is_bystander for each in self.effects)
        return bool(others or self.dips or self.drawbacks)

    @property
    def needs_consent(self) -> bool:
        """Whether it changes or evicts what belongs to others than the workload's owner."""
        return bool(self.evicts) or any(edit.ask for edit in self.edits)

    def with_harm(self, harm: str) -> Self:
        """Return the fix with this reason not to make it, unless that is empty."""
        return replace(self, harm=harm) if harm else self

    def with_other_nodes(self, feasible: Sequence[str], pod: Pod, cluster: ClusterView) -> Self:
        """Return the fix with the other nodes on which the changed pod could start."""
        closed = {*self.nodes, *unattachable_nodes(pod, feasible, cluster)}
        return replace(self, other_nodes=tuple(name for name in feasible if name not in closed))

    @published
    def waiting_count(self) -> int | None:
        """Number of the workload's pods that wait; null unless several were simulated."""
        outcome = self.outcome
        is_counted = (
            outcome
            and outcome.waiting > 1
            and not (outcome.not_checked or outcome.drain or outcome.queue)
        )
        return outcome.waiting if outcome and is_counted else None

    @published
    def placed_count(self) -> int | None:
        """Number of those that get a node with this fix."""
        return self.outcome.placed if self.outcome and self.waiting_count else None

    @published
    def other_placed_count(self) -> int:
        """Number of pending pods of other workloads that the fix gets a node too."""
        return len(self.outcome.others_placed) if self.outcome else 0

    @published
    def kind(self) -> StatementKind:
        """What the fix rests on: "replayed", or "to-check" if no simulation has tested it."""
        return StatementKind.REPLAYED if self.replayed else StatementKind.TO_CHECK

    @published
    def cost(self) -> Cost:
        """The highest cost among the fix's edits."""
        return max((edit.cost for edit in self.edits), default=Cost.REPAIRED)

    @published
    def message(self) -> str:
        """The edits in words, such as "uncordon n1"."""
        return " and ".join(edit.message for edit in self.edits)

    @property
    def is_partial(self) -> bool:
        """Whether a complete simulation has shown that the fix cannot reach the goal."""
        best = self.outcome.best if self.outcome else None
        return not (best is None or best.not_checked or best.reaches_goal)

    @property
    def codes(self) -> tuple[str, ...]:
        return tuple(edit.code for edit in self.edits)

    @property
    def commands(self) -> tuple[str, ...]:
        return commands(self.steps)


def _is_diff(row: Row) -> bool:
    return row.label is Label.IN_GIT and bool(row.lines)
