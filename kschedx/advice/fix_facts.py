"""What is known about a possible fix: its edits, what it achieves, and what it costs.

`FixFacts` is the base class of `Candidate`, which the rules judge and order, and of `Fix`, which
the user sees. An edit is one change to a pod or the cluster, and the outcome is the result of
simulating the edits. JSON reports have the `@published` properties, and the fields that are not
`Hidden`.
"""

from collections.abc import Collection, Sequence
from typing import NamedTuple, Self

from kschedx.advice.commands.run_rows import commands
from kschedx.advice.edits.edit import Cost, Edits, Step, remedy_kind_of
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
from kschedx.replay.simulate.effect import Effect, harmed_effects
from kschedx.replay.simulate.outcome import Outcome, StopCode


class Losses(NamedTuple):
    """The numbers of workloads that a fix harms."""

    short: int
    """The number of workloads that end with too few pods, or without their data."""
    down: int
    """The number of workloads that have no Ready pod for a time."""


class FixFacts(Record):
    """A set of edits, with what their simulation has shown. `order.py` ranks by these facts."""

    edits: Hidden[Edits]
    nodes: NodeNames = ()
    """The node that the pod gets; several if the scheduler may choose any of them."""
    steps: tuple[Step, ...] = ()
    """The steps that make the edits, in order; empty if the fix does harm."""
    source_step: Hidden[ManualStep | None] = None
    """The manual step that the first edits carry out, whose text then describes them; or None."""
    stated_kind: Hidden[RemedyKind | None] = None
    """The kind of the fix, if it depends on the pod or the cluster; None if the edits decide it."""
    other_workload: Hidden[Owner | None] = None
    """The edited workload, if it is part of the user's change but is not the workload at risk."""

    # What the fix is for.
    repairs_cause: Hidden[bool] = False
    """Whether the fix repairs the proved cause, even if no simulation can show that."""
    is_for_second_cause: Hidden[bool] = False
    """Whether the pod needs this fix as well as the one before it."""
    is_for_lesser_risk: Hidden[bool] = False
    """Whether the fix is for a smaller risk than the one that the answer's verdict names."""
    keeps_purpose: Hidden[bool] = False
    """Whether the fix lets a faulty change do what its author meant, instead of undoing it."""

    # What the fix achieves.
    replayed: bool = True
    """Whether a simulation showed that the fix works.

    It is false for a step that cannot be simulated, such as installing a driver.
    """
    outcome: Outcome | None = None
    """How far the whole workload gets with the fix; null if that was not simulated."""
    other_nodes: Hidden[tuple[str, ...] | None] = None
    """The nodes that the pod also fits, but that score lower than `nodes`; None if unknown."""
    is_estimate: bool = False
    """Whether the number of new nodes only adds up requests, as the pods are too many to replay."""
    may_fall_short: Hidden[bool] = False
    """Whether something that no outcome shows may defeat the fix, such as a second cause."""
    still_at_risk: Hidden[int] = 0
    """How many workloads still have the risk that the fix is meant to remove."""
    is_undone_by_helm: Hidden[bool] = False
    """Whether Helm would undo the fix's patch, and no value of the chart is known to make it."""
    gets_change_refused: Hidden[bool] = False
    """Whether the risk is gone only because the user's change is then refused."""
    repetition: Hidden[Repetition | None] = None
    """What happens in the next rollout or drain after the fix; None if that was not tested."""
    is_lasting_alternative: Hidden[bool] = False
    """Whether this is the first fix that lasts, in a list whose first fix is only a stopgap."""

    # What the fix costs.
    harm: str = ""
    """The reason not to make the fix; empty if it does no harm."""
    dry_run_victims: Hidden[tuple[str, ...]] = ()
    """The pods that are evicted in a replay of one pod's scheduling, or of Kueue's admission."""
    dips: tuple[Dip, ...] = ()
    """The temporary drops in the number of Ready pods that the fix causes, by workload."""
    drawbacks: Hidden[tuple[str, ...]] = ()
    """What the edits give up that no simulation shows, as the texts of Harm rows."""
    risks_in_trial: Hidden[tuple[object, ...]] = ()
    """The keys of all risks that the user's script has if it is simulated with these edits."""
    displaced_count: Hidden[int] = 0
    """How many other pods or pod groups the fix leaves waiting, which `effects` does not show."""
    short_anyway: Hidden[int] = 0
    """How many of the harmed workloads would end with just as few pods without the fix."""
    may_stop_serving: Hidden[bool] = False
    """Whether the edited pods may fail to run or be unreachable, although they get nodes."""
    leaves_data: Hidden[bool] = False
    """Whether the edited pods move away from their data."""

    notes: Hidden[tuple[Row, ...]] = ()
    """The rows to print below the fix's action. No rule reads them."""
    rule: str = ""
    """The rule by which only --details shows the fix, such as "no-place"; else empty."""

    @property
    def manual_step(self) -> ManualStep | None:
        """The first edit, if it is a step that cannot be simulated; otherwise None."""
        return self.edits[0] if isinstance(self.edits[0], ManualStep) else None

    @property
    def all_edits(self) -> Edits:
        """The edits, followed by any edits that the manual step stands for."""
        return *self.edits, *(self.manual_step.edits if self.manual_step else ())

    @property
    def asks_for_more_input(self) -> bool:
        """Whether the fix only tells the user to save objects that kschedx has not read."""
        return self.manual_step is not None and self.manual_step.asks_for_more_input

    @property
    def reaches_goal(self) -> bool:
        """Whether the fix counts as a solution: it is `complete`, or it repairs the cause."""
        if self.is_partial and self.remedy_kind is RemedyKind.WAIT:
            return False  # the simulation shows that waiting does not end the problem
        return self.complete or (self.repairs_cause and not self.fails_to_start)

    def losses(self, giving_back: Collection[ObjectName] = ()) -> Losses:
        """Count the workloads that the fix harms.

        The workloads in `giving_back` only return room that they have taken, and are not counted.
        """
        if self.remedy_kind is RemedyKind.WAIT:
            return Losses(0, 0)  # what happens anyway is not charged to a fix
        effects = [effect for effect in self.effects if effect.workload not in giving_back]

        # Without simulated effects, each evicted pod counts as one harmed workload.
        short = sum(effect.is_harmed for effect in effects) or len(self._unknown_victims)
        if not giving_back:  # otherwise, a shrunk workload is taken to be one that gives room back
            short += sum(edit.shrinks_other for edit in self.edits)
        if self.outcome:
            # A rollout that the fix starts and that gets stuck counts even for `giving_back`.
            short += len(self.outcome.stuck_neighbours)

        down = sum(effect.goes_down and effect.is_serious for effect in effects)
        if not down:
            # Fall back on the dips to no Ready pod, and then on what no simulation shows.
            down = sum(not dip.lowest for dip in self.dips) or int(self.may_stop_serving)
        return Losses(short + self.displaced_count + self.leaves_data, down)

    def with_baseline_harm(self, without_fix: Sequence[Effect]) -> Self:
        """Return the fix with `short_anyway` set, from the effects of a simulation without it."""
        ready_without_fix = {
            effect.workload: effect.after.min for effect in harmed_effects(without_fix)
        }
        equally_short = [
            effect
            for effect in harmed_effects(self.effects)
            if ready_without_fix.get(effect.workload) == effect.after.min
        ]
        return replace(self, short_anyway=len(equally_short))

    def with_rows(self, *rows: Row) -> Self:
        return replace(self, notes=(*self.notes, *rows))

    def for_manifests(self) -> Self:
        """Return the fix with diffs instead of patch commands, for a user who edits manifests."""
        steps = (
            replace(step, command="") if step.patch or step.owner else step for step in self.steps
        )
        rows = (
            replace(
                row,
                text=row.without_patch or row.text,
                is_detail=row.is_detail and not _is_diff(row),
            )
            for row in self.notes
            if not row.is_only_for_patch
        )
        return replace(self, steps=tuple(steps), notes=tuple(rows))

    @published
    def remedy_kind(self) -> RemedyKind:
        """What the fix does."""
        return self.stated_kind or remedy_kind_of(self.edits)

    @published
    def approach(self) -> Approach | None:
        """A coarser form of `remedyKind`."""
        return self.remedy_kind.approach

    @property
    def _unknown_victims(self) -> tuple[str, ...]:
        """The evicted pods whose fate was not simulated."""
        return () if self.effects else self.evicts

    def with_outcome(self, outcome: Outcome | None) -> Self:
        """Return the fix with the outcome of its simulation.

        `outcome` is None if there is no result, as when the search has reached its work limit. The
        fix is then marked as one that may fall short.
        """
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
        # `outcome.queue` is set if the workload waits for Kueue, whose admission is a dry run.
        if self.outcome is None or self.outcome.queue is not None:
            return self.dry_run_victims
        return self.outcome.victims if self.replayed else ()

    @published
    def effects(self) -> tuple[Effect, ...]:
        """What happens to the Ready pods of each workload that the fix touches, the worst first."""
        return self.outcome.effects if self.outcome else ()

    @property
    def has_price(self) -> bool:
        """Whether the fix stops others' pods, lowers its own Ready pods, or has a drawback."""
        stops_others = self.evicts or any(effect.is_bystander for effect in self.effects)
        return bool(stops_others or self.dips or self.drawbacks)

    @property
    def needs_consent(self) -> bool:
        """Whether the fix changes or evicts something that the workload's owner does not own."""
        return bool(self.evicts) or any(edit.approver for edit in self.edits)

    def with_harm(self, harm: str) -> Self:
        """Return the fix with `harm` as the reason not to make it; unchanged if `harm` is empty."""
        return replace(self, harm=harm) if harm else self

    def with_other_nodes(self, feasible: Sequence[str], pod: Pod, cluster: ClusterView) -> Self:
        """Return the fix with `other_nodes` set, from the `feasible` nodes of the changed pod.

        Nodes to which the pod's volumes could not be attached are left out.
        """
        excluded = {*self.nodes, *unattachable_nodes(pod, feasible, cluster)}
        return replace(self, other_nodes=tuple(name for name in feasible if name not in excluded))

    @published
    def waiting_count(self) -> int | None:
        """Number of the workload's pods that wait; null unless several were simulated."""
        outcome = self.outcome
        if not outcome or outcome.waiting <= 1:
            return None
        if outcome.not_checked or outcome.drain or outcome.queue:
            return None  # the simulation is incomplete, or is about a drain or Kueue's admission
        return outcome.waiting

    @published
    def placed_count(self) -> int | None:
        """Number of the workload's waiting pods that get a node with this fix."""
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
        if not self.outcome:
            return False
        best = self.outcome.best  # the outcome in the most favourable order of events
        return not (best.not_checked or best.reaches_goal)

    @property
    def codes(self) -> tuple[str, ...]:
        """The code of each edit, which identifies its kind, such as "set-partition"."""
        return tuple(edit.code for edit in self.edits)

    @property
    def commands(self) -> tuple[str, ...]:
        return commands(self.steps)


def _is_diff(row: Row) -> bool:
    """Return whether the row shows the diff of a manifest."""
    return row.label is Label.IN_GIT and bool(row.lines)
