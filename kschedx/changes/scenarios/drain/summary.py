"""Puts the result of a simulated drain or node upgrade into words for the user.

The result is a `DrainSummary` with three parts. The cause says why the drain gets stuck, such as a
PodDisruptionBudget that allows no eviction. The rows are labelled lines with further facts, such as
"Harm: ...". The outlook says how the drain ends, such as "The drain waits forever."
"""

from collections.abc import Iterator
from functools import cached_property
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.base.words import format_count, inflect, join_all, join_few_names, noun_and_names
from kschedx.changes.scenarios.drain import side_effects
from kschedx.changes.scenarios.drain.blocked_pods import (
    blocked_summary,
    name_staying_pods,
    needed_options,
)
from kschedx.changes.scenarios.drain.damage import long_grace_period_rows
from kschedx.changes.scenarios.drain.finishing_pods import waits_for_pods_to_end
from kschedx.changes.scenarios.drain.kubectl import BlockReason
from kschedx.changes.scenarios.drain.maintenance import SimulatedMaintenance
from kschedx.changes.scenarios.drain.report import DrainRun, DrainSummary
from kschedx.changes.scenarios.drain.variants import Blockers
from kschedx.changes.scenarios.drain.webhooks import eviction_webhooks, name_webhooks_and_pods
from kschedx.changes.scenarios.missing_input import SAVE_ALL_PODS
from kschedx.changes.scenarios.summary import ENDLESS_SUMMARY, preemption_rows, undecided_summary
from kschedx.changes.verdicts.doubt_subject import Uncertainty
from kschedx.changes.verdicts.risk import ChangeOutcome
from kschedx.changes.verdicts.risk_subject import Aspect, RiskSubject
from kschedx.model.cluster.clock import format_duration
from kschedx.model.cluster.status.missing_facts import describe_unseen_pods
from kschedx.replay.simulate.effect import BARE_POD, Effect, effects_worse_than
from kschedx.replay.simulate.outcome import DrainEndState
from kschedx.rows.losses import loss_rows, lost_data_rows
from kschedx.rows.naming import Naming
from kschedx.rows.row import Label, Row

_MAX_BUDGETS: Final = 8
"""Maximum number of budgets that are named besides the one that blocks the drain first.

It is generous, because each budget needs a change by its owner.
"""


class DrainSummarizer(Record, dict=True):
    """Summarizes a drain that was simulated in several orders of events, from the worst run."""

    simulated: SimulatedMaintenance
    """The worst run."""
    run: DrainRun
    """The report that was made from `simulated`."""
    outcome: ChangeOutcome
    """The outcome over all orders of events, which can differ from `run.outcome`."""
    end_state: DrainEndState
    """The harm that `run` does, plus the harm on later nodes if a stuck drain were unblocked."""
    effects: tuple[Effect, ...]
    """The effects of the drain, or of its whole script, over all orders of events."""
    blockers: Blockers | None = None
    """What stops the drain; None if nothing does."""

    def summary(self) -> DrainSummary:
        """Return the explanation of the outcome, followed by the rows on harm and doubts."""
        simulated = self.simulated
        run = self.run
        if self.outcome is ChangeOutcome.NOT_CHECKED:
            summary = self.explain_not_checked()
        # `is_problem` means that the drain gets stuck, or may get stuck.
        elif self.blockers and self.outcome.is_problem:
            summary = self._explain_stuck_drain(self.blockers)
        elif self.outcome is ChangeOutcome.BY_FORCE:
            summary = self._explain_forced_upgrade()
        else:
            summary = DrainSummary(outlook=" ".join(self._describe_completion()))
        return summary.with_rows(
            *preemption_rows(run.preemption, self._naming),
            *self._harm_rows(),
            *self._further_rows(),
            *side_effects.operator_rows(simulated),
            *side_effects.doubts_of_any_drain(simulated, run),
        )

    @cached_property
    def _naming(self) -> Naming:
        """The context for naming objects. No namespace is implied, so names include theirs."""
        return Naming(self.simulated.world.initial.cluster, "")

    @property
    def _noun(self) -> str:
        return "drain" if self.simulated.maintenance.replacement is None else "upgrade"

    # One summary for each outcome

    def explain_not_checked(self) -> DrainSummary:
        """Explain why the outcome of the drain is not known."""
        simulated = self.simulated
        world = self.simulated.world
        if not world.settled:
            return DrainSummary.of(ENDLESS_SUMMARY)
        missing_pods_clause = describe_unseen_pods(world.snapshot)
        if missing_pods_clause and (simulated.may_have_no_blocker or not simulated.stuck_node_name):
            return DrainSummary(
                missing_pods_clause, (SAVE_ALL_PODS,), unknown=Uncertainty.UNREAD_PODS.of()
            )
        if simulated.stuck_node_name:
            # The drain stops only because a budget waits for pods that kschedx cannot simulate.
            budget_key = simulated.blocked_pods[0].budgets[0]
            why = Row(
                Label.WHY,
                f"until they are Ready, it keeps {name_staying_pods(simulated)} "
                f"on {self.run.stopped_at}",
            )
            return DrainSummary(
                f"PodDisruptionBudget {budget_key} waits for pods that are not simulated",
                (why,),
                unknown=Uncertainty.WAITING_BUDGET.of(budget_key),
            )
        if world.not_checked:
            return DrainSummary.of(undecided_summary(world))
        return self._explain_doubtful_completion()

    def _explain_doubtful_completion(self) -> DrainSummary:
        """Explain a drain that completes in the simulation, but only under an assumption."""
        if self.run.outcome is not ChangeOutcome.COMPLETES:
            # Objects that could stop the real drain, such as budgets, are missing from the input.
            outlook = f"Nothing else stops the {self._noun}."
            doubt = self.simulated.doubts[0]
            return DrainSummary(doubt.message, doubt.rows, outlook, unknown=doubt.subject)
        recovering = self.simulated.workloads_needing_recovery(self.run.workloads_losing_pods)
        if names := join_few_names(recovering):
            unsure = Row(
                Label.UNSURE,
                "it evicts pods that are not Ready now, and nothing shows that they recover",
            )
            outlook = f"Nothing stops the {self._noun} itself."
            return DrainSummary(
                f"{names} may lose Ready pods",
                (unsure,),
                outlook,
                unknown=Uncertainty.RECOVERY.of(*recovering),
            )
        # The only reason that remains is an admission webhook for evictions.
        webhooks, pods = name_webhooks_and_pods(self.simulated.world)
        why = Row(Label.WHY, f"the API server asks before it evicts {pods}")
        outlook = f"Nothing else stops the {self._noun}."
        return DrainSummary(
            f"{webhooks} may refuse evictions",
            (why,),
            outlook,
            unknown=Uncertainty.EVICTION_WEBHOOKS.of(*eviction_webhooks(self.simulated.world)),
        )

    def _describe_completion(self) -> Iterator[str]:
        """Yield the sentences on a drain that completes: what it evicts, and what delays it."""
        run = self.run
        evicted_count = sum(node.left for node in run.nodes)
        pods = format_count(evicted_count, "pod")
        if evicted_count and any(effect.ends_with_fewer_pods for effect in self.effects):
            yield f"It evicts {pods}."
        elif evicted_count:
            yield f"It evicts {pods}, and no workload ends with fewer Ready pods."
        # `abandoned_pods` are terminating pods that kubectl does not wait for.
        elif not any(node.abandoned_pods for node in self.simulated.node_drains):
            yield "There is no pod to evict."

        if budgets := [use.budget for use in run.budgets]:
            names = noun_and_names("PodDisruptionBudget", budgets)
            yield f"{names} only {inflect(len(budgets), 'delays', 'delay')} it."

    def _explain_stuck_drain(self, blockers: Blockers) -> DrainSummary:
        """Explain a drain that gets stuck, or may get stuck."""
        stuck = blockers.stuck_run
        if blockers.has_budget_behind_options:
            # An option such as --force is easy to add, so the budget is reported as the cause.
            summary = blocked_summary(blockers.run_with_options, certain=True)
            option_rows = [
                Row(Label.THEN, f"the command also needs {option}")
                for option in needed_options(stuck)
            ]
            summary = summary.with_rows(*option_rows)
        else:
            summary = blocked_summary(stuck, certain=self.outcome is ChangeOutcome.STUCK)
        outlook = [self._describe_ending()]
        # `run_without_budgets` is a run without the blocking budgets, if that succeeds.
        if blockers.run_without_budgets is not None:
            outlook.append(f"Nothing else blocks the {len(stuck.maintenance.nodes)} nodes.")
        elif self._all_evicted_pods_find_nodes:
            outlook.append("The pods that it does evict all find a node.")
        return replace(summary, outlook=" ".join(outlook)).with_rows(
            *self._other_budget_rows(blockers)
        )

    @property
    def _all_evicted_pods_find_nodes(self) -> bool:
        """Whether the drain evicts pods, and each is known to be replaced on some node."""
        if any(effect.ends_with_fewer_pods for effect in self.effects) or self.run.preempted:
            return False
        if not any(node.left for node in self.run.nodes):
            return False
        return not any(
            outcome.pending_replacements or outcome.not_checked or outcome.workload.kind == BARE_POD
            for outcome in self.end_state.workloads
        )

    def _describe_ending(self) -> str:
        """Return a sentence on what the stuck command does in the end: refuse, wait or give up."""
        simulated = self.simulated
        plan = self.simulated.maintenance
        stuck_node = next(node for node in simulated.node_drains if not node.is_drained)
        at_node = f" at {stuck_node.node}" if len(plan.nodes) > 1 else ""
        timeout = plan.options.timeout_seconds
        if stuck_node.outcome_code == "refused":
            return (
                f"As it is, the command evicts nothing from {stuck_node.node}, "
                "and leaves it cordoned."
            )
        if stuck_node.outcome_code == "waits":
            if waits_for_pods_to_end(simulated):
                return f"The {self._noun} waits{at_node} at least until the pod has finished."
            has_terminating_pod = any(blocked.pod.terminating for blocked in simulated.blocked_pods)
            if has_terminating_pod or side_effects.describe_who_may_unblock(simulated):
                return f"The {self._noun} waits{at_node} until that changes."
            return f"The {self._noun} waits{at_node} forever."
        # The eviction of a pod with several budgets gives an error that kubectl does not retry.
        is_upgrade_with_timeout = plan.replacement is not None and timeout
        if (
            simulated.blocked_pods[0].block_reason is BlockReason.SEVERAL_BUDGETS
            and not is_upgrade_with_timeout
        ):
            return f"The {self._noun} fails{at_node}, and does not try again."
        return f"After {format_duration(timeout)}, the {self._noun} gives up{at_node}."

    def _other_budget_rows(self, blockers: Blockers) -> Iterator[Row]:
        """Yield a row on the blocking budgets other than those of the first blocked pod."""
        already_named: set[str] = set()
        for simulated in (blockers.stuck_run, blockers.run_with_options):
            if simulated.blocked_pods:
                already_named.update(simulated.blocked_pods[0].budgets)
        other_budgets = sorted(blockers.pod_by_budget.keys() - already_named)
        if not other_budgets:
            return
        names = other_budgets[:_MAX_BUDGETS]
        if len(other_budgets) > _MAX_BUDGETS:
            names.append(f"{len(other_budgets) - _MAX_BUDGETS} more")
        noun = inflect(len(other_budgets), "PodDisruptionBudget", "PodDisruptionBudgets")
        verb = inflect(len(other_budgets), "blocks", "block")
        yield Row(Label.THEN, f"{noun} {join_all(names)} also {verb} the {self._noun}")

    def _explain_forced_upgrade(self) -> DrainSummary:
        """Explain an upgrade that completes only by removing nodes that it could not drain."""
        simulated = self.simulated
        plan = self.simulated.maintenance
        blockers = self.blockers
        undrained = [node.node for node in self.run.nodes if not node.drained]
        is_unsure = self._may_drain_without_force()
        stuck = blocked_summary(blockers.stuck_run if blockers else simulated)
        verb = "may get stuck" if is_unsure else "gets stuck"
        why = Row(Label.WHY, f"the drain of {undrained[0]} {verb}{stuck.cause_suffix}")
        nodes = undrained[0] if len(undrained) == 1 else f"{len(undrained)} nodes"
        cause = f"{nodes} {'may' if is_unsure else 'would'} be removed by force"

        # The rows that explain a Pending pod are shown only with --details.
        rows = [why, *(row.as_detail() if stuck.pending else row for row in stuck.rows)]
        if blockers:
            rows += self._other_budget_rows(blockers)
        timeout = format_duration(plan.options.timeout_seconds)
        return DrainSummary(
            cause,
            tuple(rows),
            f"After {timeout}, a node is removed with its pods, whatever their budgets allow.",
            is_certain=not is_unsure,
            pending=stuck.pending,
        )

    def _may_drain_without_force(self) -> bool:
        """Return whether every blocked pod may leave its node in time in a real upgrade."""
        simulated = self.simulated
        # Without --stop-seconds, a simulated pod takes its whole grace period to stop.
        assumes_slow_stops = simulated.maintenance.timing.stop_seconds is None
        for node in simulated.node_drains:
            if node.out_of_time and assumes_slow_stops:
                continue
            for blocked in node.blocked_pods:
                if not any(
                    simulated.operators.describe_possible_release(key, blocked.pod)
                    for key in blocked.budgets
                ):
                    return False
        return True

    # Harm

    def side_effects(self) -> Iterator[tuple[RiskSubject, str]]:
        """Yield each harm of the drain that is not a loss of Ready pods, with a clause on it."""
        # `run` ends with a stuck drain, while `effects` include the rest of a script. There, an
        # uncordon may give the pod a node again.
        unplaced = {effect.owner for effect in self.run.end_state.effects if effect.unplaced_count}
        reported_or_placed = {
            str(effect.workload)
            for effect in self.effects
            if effect.ends_with_fewer_pods
            or (effect.owner in unplaced and not effect.unplaced_count)
        }
        with_pending_pods = (
            str(outcome.workload) for outcome in self.run.workloads if outcome.pending_replacements
        )
        unreported = [name for name in with_pending_pods if name not in reported_or_placed]
        if names := join_few_names(unreported):
            subject = RiskSubject.of(Aspect.PENDING_PODS, *unreported)
            yield subject, f"an evicted pod of {names} stays Pending"

        # A storage pod that is tied to its node is expected to wait until the node is back.
        waiting_count = sum(
            max(0, effect.before - effect.after.min) for effect in self._routine_effects
        )
        if waiting_count:
            pods = format_count(waiting_count, "pod")
            clusters = sorted(set(self._routine_effects.values()))
            storage_clusters = join_few_names(clusters)
            nodes = inflect(len(self.simulated.maintenance.nodes), "the node", "the nodes")
            yield (
                RiskSubject.of(Aspect.STORAGE_PODS, waiting_count, *clusters),
                f"{pods} of {storage_clusters} would wait for {nodes} to return, which is routine",
            )
        yield from side_effects.remaining_pods(self.simulated)

    @cached_property
    def _routine_effects(self) -> dict[Effect, str]:
        """The name of the storage cluster, such as a CephCluster, for each routine effect.

        An effect on a workload is routine if the storage cluster's own budgets allow that workload
        to be down during a drain.
        """
        simulated = self.simulated
        deletions = (event for event in simulated.world.events if event.code == "deleted")
        storage_cluster_by_workload = {
            event.workload: simulated.operators.storage_cluster_tolerating_loss(event.pod)
            for event in deletions
        }
        return {
            effect: str(storage_cluster_by_workload.get(effect.owner))
            for effect in self.effects
            if effect.is_expected_by_operator
        }

    def _harm_rows(self) -> Iterator[Row]:
        """Yield rows on losses beyond the stuck node, on lost data, and on reduced redundancy."""
        while_stuck = self.run.end_state.effects
        later_effects = (effect for effect in self.end_state.effects if effect not in while_stuck)
        effects_once_unblocked = effects_worse_than(later_effects, self.effects)
        yield from loss_rows(
            effects_once_unblocked, self._naming, "if you only unblock the drain, "
        )

        # In a plain drain, the user has accepted the loss of data with a flag of kubectl.
        is_accepted = self.simulated.maintenance.replacement is None
        for row in lost_data_rows(self.end_state, self._naming):
            yield replace(row, is_detail=is_accepted)

        recovering_clusters = {
            storage_cluster
            for effect, storage_cluster in self._routine_effects.items()
            if effect.lowest.min < effect.after.min
        }
        if names := join_few_names(sorted(recovering_clusters)):
            yield Row(Label.HARM, f"{names} has less redundancy meanwhile, as its budgets allow")

    def _further_rows(self) -> Iterator[Row]:
        """Yield rows on added nodes, on doubts about a drain that completes, and on webhooks."""
        simulated = self.simulated
        world = self.simulated.world
        if added := {event.node for event in world.events if event.code == "node-added"}:
            yield Row(Label.AUTOSCALER, f"adds {format_count(len(added), 'node')} for the new pods")

        completes = self.run.outcome is ChangeOutcome.COMPLETES
        if completes and not self.outcome.is_problem:
            yield from side_effects.doubts_of_complete_drain(simulated, self.run)
            yield from long_grace_period_rows(simulated, self.run)
        webhooks, pods = name_webhooks_and_pods(world)
        # If nothing else is in doubt, the summary has named the webhooks as its cause.
        is_named_as_cause = completes and not simulated.workloads_needing_recovery(
            self.run.workloads_losing_pods
        )
        if webhooks and not is_named_as_cause:
            yield Row(Label.UNSURE, f"{webhooks} may refuse to evict {pods}")
