"""The summary of a simulated drain or node upgrade: its cause, its harm, and how it ends."""

from collections.abc import Iterator
from typing import Final

from kschedx.base.record import Record, cached_property, replace
from kschedx.base.words import format_count, inflect, join_all, join_few_names, noun_and_names
from kschedx.changes.scenarios.drain import side_effects
from kschedx.changes.scenarios.drain.blocked_pods import (
    blocked_summary,
    needed_options,
    staying_pods,
)
from kschedx.changes.scenarios.drain.damage import long_grace_period
from kschedx.changes.scenarios.drain.kubectl import BlockReason
from kschedx.changes.scenarios.drain.maintenance import SimulatedMaintenance
from kschedx.changes.scenarios.drain.report import DrainOutcome, DrainRun, DrainSummary
from kschedx.changes.scenarios.drain.variants import Blockers
from kschedx.changes.scenarios.drain.webhooks import webhook_names
from kschedx.changes.scenarios.missing_input import SAVE_ALL_PODS
from kschedx.changes.scenarios.summary import ENDLESS, preemption_rows, undecided_summary
from kschedx.diagnosis.rows.losses import loss_rows, lost_data_rows
from kschedx.diagnosis.rows.naming import Naming
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.cluster.clock import format_duration
from kschedx.model.cluster.missing_facts import unseen_pods
from kschedx.replay.simulate.effect import BARE_POD, Effect, worse_than
from kschedx.replay.simulate.outcome import DrainEndState

_MAX_BUDGETS: Final = 8
"""Maximum number of further blocking budgets that are named. Each needs a change by its owner."""


class DrainSummarizer(Record, dict=True):
    """Summarizes the worst of a drain's simulations."""

    simulated: SimulatedMaintenance
    run: DrainRun
    outcome: DrainOutcome
    """The verdict over all orders of events."""
    end_state: DrainEndState
    """The harm of `run`, and what the drain does beyond the node where it stops."""
    effects: tuple[Effect, ...]
    """The effects up to that node, over all orders of events."""
    blockers: Blockers | None = None
    """What stops the drain; None if nothing does."""

    def summary(self) -> DrainSummary:
        simulated = self.simulated
        run = self.run
        if self.outcome is DrainOutcome.NOT_CHECKED:
            summary = self.not_checked()
        elif self.blockers and self.outcome.finding:
            summary = self._stuck(self.blockers)
        elif self.outcome is DrainOutcome.BY_FORCE:
            summary = self._by_force()
        else:
            summary = DrainSummary(outlook=" ".join(self._progress()))
        return summary.with_rows(
            *preemption_rows(run.preemption, self._words),
            *self._usual_harm(),
            *self._further_rows(),
            *side_effects.operator_rows(simulated),
            *side_effects.doubts_of_any_drain(simulated, run),
        )

    @cached_property
    def _words(self) -> Naming:
        return Naming(self.simulated.world.initial.cluster, "")

    @property
    def _noun(self) -> str:
        return "drain" if self.simulated.maintenance.replacement is None else "upgrade"

    # Outcomes

    def not_checked(self) -> DrainSummary:
        simulated = self.simulated
        world = self.simulated.world
        if not world.settled:
            return DrainSummary.of(ENDLESS)
        unseen = unseen_pods(world.snapshot)
        if unseen and (simulated.may_have_no_blocker or not simulated.stopped_at):
            return DrainSummary(unseen, (SAVE_ALL_PODS,))
        if simulated.stopped_at:
            budget = f"PodDisruptionBudget {simulated.blocked[0].budgets[0]}"
            keeps = (
                f"until they are Ready, it keeps {staying_pods(simulated)} on {self.run.stopped_at}"
            )
            return DrainSummary(
                f"{budget} waits for pods that are not simulated", (Row(Label.WHY, keeps),)
            )
        if world.not_checked:
            return DrainSummary.of(undecided_summary(world))
        return self._with_open_question()

    def _with_open_question(self) -> DrainSummary:
        """Explain a drain that completes in the simulation, but only under an assumption."""
        if self.run.outcome is not DrainOutcome.COMPLETES:
            outlook = f"Nothing else stops the {self._noun}."
            first = self.simulated.doubts[0]
            return DrainSummary(first.message, first.rows, outlook)
        if names := join_few_names(self.simulated.needing_recovery(self.run.losing)):
            doubt = "it evicts pods that are not Ready now, and nothing shows that they recover"
            outlook = f"Nothing stops the {self._noun} itself."
            return DrainSummary(
                f"{names} may lose Ready pods", (Row(Label.UNSURE, doubt),), outlook
            )
        webhooks, pods = webhook_names(self.simulated.world)
        asked = Row(Label.WHY, f"the API server asks before it evicts {pods}")
        outlook = f"Nothing else stops the {self._noun}."
        return DrainSummary(f"{webhooks} may refuse evictions", (asked,), outlook)

    def _progress(self) -> Iterator[str]:
        run = self.run
        moved = sum(node.left for node in run.nodes)
        evicts = f"It evicts {format_count(moved, 'pod')}"
        if moved and any(each.is_short for each in self.effects):
            yield f"{evicts}."
        elif moved:
            yield f"{evicts}, and no workload ends with fewer Ready pods."
        elif not any(node.abandoned for node in self.simulated.drained):
            yield "There is no pod to evict."

        if budgets := [each.budget for each in run.budgets]:
            names = noun_and_names("PodDisruptionBudget", budgets)
            yield f"{names} only {inflect(len(budgets), 'delays', 'delay')} it."

    def _stuck(self, blockers: Blockers) -> DrainSummary:
        stuck = blockers.stuck
        further = blockers.with_options
        if blockers.has_budget_behind_options:  # anybody can add an option, so the budget decides
            summary = blocked_summary(further, certain=True)
            options = (f"the command also needs {text}" for text in needed_options(stuck))
            summary = summary.with_rows(*(Row(Label.THEN, text) for text in options))
        else:
            summary = blocked_summary(stuck, certain=self.outcome is DrainOutcome.STUCK)
        outlook = [self._ending()]
        if blockers.unblocked is not None:
            outlook.append(f"Nothing else blocks the {len(stuck.maintenance.nodes)} nodes.")
        elif self._all_come_back:
            outlook.append("The pods that it does evict all find a node.")
        return replace(summary, outlook=" ".join(outlook)).with_rows(*self._other_budgets(blockers))

    @property
    def _all_come_back(self) -> bool:
        """Whether the drain evicts pods, and each is known to be replaced on some node."""
        run = self.run
        outcomes = self.end_state.workloads
        if (
            any(e.is_short for e in self.effects)
            or run.preempted
            or not any(node.left for node in run.nodes)
        ):
            return False
        return not any(e.pending or e.not_checked or e.workload.kind == BARE_POD for e in outcomes)

    def _ending(self) -> str:
        simulated = self.simulated
        plan = self.simulated.maintenance
        node = next(each for each in simulated.drained if not each.drained)
        at = f" at {node.node}" if plan.nodes[1:] else ""
        seconds = plan.options.timeout_seconds
        if node.ending == "refused":
            return f"As it is, the command evicts nothing from {node.node}, and leaves it cordoned."
        if node.ending == "waits":
            is_leaving = any(each.pod.terminating for each in simulated.blocked)
            how = (
                "until that changes"
                if is_leaving or side_effects.describe_who_may_unblock(simulated)
                else "forever"
            )
            return f"The {self._noun} waits{at} {how}."
        has_time_limit = plan.replacement is not None and seconds
        if simulated.blocked[0].why is BlockReason.SEVERAL_BUDGETS and not has_time_limit:
            return f"The {self._noun} fails{at}, and does not try again."
        return f"After {format_duration(seconds)}, the {self._noun} gives up{at}."

    def _other_budgets(self, blockers: Blockers) -> Iterator[Row]:
        """Yield the blocking budgets that the verdict does not name."""
        named = {
            k
            for run in (blockers.stuck, blockers.with_options)
            for b in run.blocked[:1]
            for k in b.budgets
        }
        if others := sorted(blockers.pods.keys() - named):
            names = others[:_MAX_BUDGETS]
            if rest := others[_MAX_BUDGETS:]:
                names.append(f"{len(rest)} more")
            noun = inflect(len(others), "PodDisruptionBudget", "PodDisruptionBudgets")
            verb = inflect(len(others), "blocks", "block")
            yield Row(Label.THEN, f"{noun} {join_all(names)} also {verb} the {self._noun}")

    def _by_force(self) -> DrainSummary:
        simulated = self.simulated
        plan = self.simulated.maintenance
        blockers = self.blockers
        left = [each.node for each in self.run.nodes if not each.drained]
        is_unsure = all(
            (node.out_of_time and plan.timing.stop_seconds is None)
            or any(simulated.operators.may_lift(key, each.pod) for key in each.budgets)
            for node in simulated.drained
            for each in node.blocked
        )
        stuck = blocked_summary(blockers.stuck if blockers else simulated)
        gets = "may get stuck" if is_unsure else "gets stuck"
        why = Row(Label.WHY, f"the drain of {left[0]} {gets}{stuck.ending}")
        nodes = left[0] if len(left) == 1 else f"{len(left)} nodes"
        forced = f"{nodes} {'may' if is_unsure else 'would'} be removed by force"

        rows = (row.as_detail() if stuck.pending else row for row in stuck.rows)
        timeout = format_duration(plan.options.timeout_seconds)
        return DrainSummary(
            forced,
            (why, *rows, *(self._other_budgets(blockers) if blockers else ())),
            f"After {timeout}, a node is removed with its pods, whatever their budgets allow.",
            is_certain=not is_unsure,
            pending=stuck.pending,
        )

    # Harm

    def side_effects(self) -> Iterator[str]:
        """Yield clauses on what the drain leaves behind, and no workload's effect shows."""
        known = {str(each.workload) for each in self.effects if each.is_short}
        waiting = (each.workload for each in self.run.workloads if each.pending)
        if names := join_few_names([name for name in waiting if name not in known]):
            yield f"an evicted pod of {names} stays Pending"
        if count := sum(max(0, each.before - each.after.min) for each in self._spared):
            pods = (
                f"{format_count(count, 'pod')} of "
                f"{join_few_names(sorted({*self._spared.values()}))}"
            )
            nodes = inflect(len(self.simulated.maintenance.nodes), "the node", "the nodes")
            yield f"{pods} would wait for {nodes} to return, which is routine"
        yield from (row.text for row in side_effects.left_behind(self.simulated))

    @cached_property
    def _spared(self) -> dict[Effect, str]:
        """The workloads that a storage cluster's own budgets allow to be down, with its name."""
        simulated = self.simulated
        deleted = (event for event in simulated.world.events if event.code == "deleted")
        owners = {event.workload: simulated.operators.sparing(event.pod) for event in deleted}
        return {each: str(owners.get(each.owner)) for each in self.effects if each.is_routine}

    def _usual_harm(self) -> Iterator[Row]:
        later = worse_than(self.end_state.effects, self.effects)
        yield from loss_rows(later, self._words, "even with a fix, ")
        is_accepted = self.simulated.maintenance.replacement is None  # by kubectl's flag
        for row in lost_data_rows(self.end_state, self._words):
            yield replace(row, is_detail=is_accepted)
        back = (each for each in self._spared if each.lowest.min < each.after.min)
        if names := join_few_names(sorted({self._spared[each] for each in back})):
            yield Row(Label.HARM, f"{names} has less redundancy meanwhile, as its budgets allow")

    def _further_rows(self) -> Iterator[Row]:
        simulated = self.simulated
        world = self.simulated.world
        if added := {event.node for event in world.events if event.code == "node-added"}:
            yield Row(Label.AUTOSCALER, f"adds {format_count(len(added), 'node')} for the new pods")

        if self.run.outcome is DrainOutcome.COMPLETES and not self.outcome.finding:
            yield from side_effects.doubts_of_complete_drain(simulated, self.run)
            yield from long_grace_period(simulated, self.run)
        webhooks, pods = webhook_names(world)
        is_cause = self.run.outcome is DrainOutcome.COMPLETES and not simulated.needing_recovery(
            self.run.losing
        )
        if webhooks and not is_cause:
            yield Row(Label.UNSURE, f"{webhooks} may refuse to evict {pods}")
