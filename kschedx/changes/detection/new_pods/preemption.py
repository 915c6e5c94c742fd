"""Finds the new pods, rollouts and Volcano jobs that get their nodes by evicting other pods.

A workload with a high PriorityClass may deploy without trouble, while the scheduler preempts the
pods of other workloads for it. The result is a `RiskOrigin`, which blames the written workload and
names the victims. An `Effect` says how many Ready pods one affected workload keeps.
"""

from collections.abc import Iterable, Iterator, Sequence

from kschedx.base.words import join_few_names, noun_and_names
from kschedx.changes.deploy.manifests.simulated import SimulatedApply
from kschedx.changes.detection import suspects
from kschedx.changes.detection.detectors.availability import (
    caused_by_preemption,
    risks_of_victims,
)
from kschedx.changes.detection.facts import HarmByApply
from kschedx.changes.detection.new_pods.analysis import NewPodAnalysis
from kschedx.changes.detection.new_pods.pending import NewPods
from kschedx.changes.detection.single_rollout import rollout_effects, rollout_rows
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import Risk
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.cluster.wording.names import relative_name
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.replay.simulate.effect import BARE_POD, Effect, harmed_effects
from kschedx.replay.simulate.end_state import read_outcome
from kschedx.replay.simulate.events import SimulationEvent
from kschedx.replay.simulate.outcome import Outcome
from kschedx.rows.evictions import describe_victims
from kschedx.rows.naming import Naming
from kschedx.rows.row import Label, Row


def preempting_pods(analysis: NewPodAnalysis) -> Iterator[RiskOrigin]:
    """Yield each written workload whose new pods evict others."""
    yield from _preemptions_by_new_pods(analysis.new_pods)
    for job in analysis.volcano_jobs:
        # A job whose state is a finding does not start, and is reported for that.
        if job.group is not None and not job.group.state.is_problem and job.group.evicted:
            headline = f"{job.name} would evict {join_few_names(job.group.evicted)}"
            rows = tuple(map(_victim_row, job.group.evicted))
            yield RiskOrigin(job.name, headline, rows=rows, amount=len(rows))


def _preemptions_by_new_pods(new_pods: NewPods) -> Iterator[RiskOrigin]:
    """Yield each new or scaled-up workload whose pods have preempted others in the simulation."""
    applied = new_pods.applied
    new_or_scaled = {target.shown_name for target in applied.new_or_scaled_targets}
    events_by_workload: dict[ObjectName, list[SimulationEvent]] = {}
    for event in applied.world.events:
        target = applied.targets_by_pod.get(event.pod.key) if event.code == "preempts" else None
        if target is not None and target.shown_name in new_or_scaled:
            events_by_workload.setdefault(target.shown_name, []).append(event)

    for name, events in events_by_workload.items():
        target = applied.targets_by_pod[events[0].pod.key]
        node_by_victim = {
            victim: event.node for event in events for victim in event.facts["victims"]
        }
        victim_rows = (
            _victim_row(f"{victim} on {node}") for victim, node in sorted(node_by_victim.items())
        )
        outcome = read_outcome(applied.world, target.owner)
        effects = applied.effects_of(target.owner)
        harmed = harmed_effects(effects)
        if outcome.victims:
            headline = _headline(str(name), outcome, effects, _naming(applied))
        else:  # all victims are new pods too, which the outcome does not list
            headline = f"{name} would evict {join_few_names(sorted(node_by_victim))}"
        risks = risks_of_victims(applied.world, effects)
        is_job = target.workload is not None and target.workload.runs_to_completion
        nodes = join_few_names(sorted(set(node_by_victim.values())))
        yield RiskOrigin(
            name,
            headline,
            f"its pods have a higher priority, and take the room on {nodes}",
            (*_budget_rows(applied, events, name.namespace), *victim_rows),
            "That lasts until its pods have finished." if harmed and is_job else "",
            facts=HarmByApply(applied, risks, [target.owner]),
            suspect_fields=suspects.PRIORITY_CLASS,
            amount=len(node_by_victim),
            effects=effects,
        )


def preempting_rollouts(analysis: NewPodAnalysis) -> Iterator[Risk]:
    """Yield the risks for the victims of rollouts that are not stuck, but preempt other pods."""
    with_victims = [rollout for rollout in analysis.rollouts if rollout.has_victims]
    # Rollouts that are simulated together all see the same victims. Blame those whose own pods
    # preempt, or else the first one.
    to_blame = [rollout for rollout in with_victims if rollout.analysis.preempts]
    if with_victims and not to_blame:
        to_blame = [with_victims[0]]
    for rollout in to_blame:
        name = rollout.target.shown_name
        result = rollout.result
        # `is_problem` means a certain or a possible deadlock.
        if rollout.analysis.outcome.is_problem:
            continue  # it is reported as stuck, together with its victims
        end_state = rollout.analysis.run_report.end_state
        effects = rollout_effects(result)
        naming = _naming(analysis.applied)
        origin = RiskOrigin(
            name,
            _headline(f"the rollout of {name}", end_state, effects, naming),
            "its new pods find no free room, and have a higher priority",
            rollout_rows(result),
            facts=rollout.facts(),
            suspect_fields=suspects.PRIORITY_CLASS,
            amount=len(end_state.victims),
            states_assumptions=True,
            effects=effects,
            is_minor=not harmed_effects(effects),
        )
        yield from caused_by_preemption(origin, result.assessment.risks)


def _naming(applied: SimulatedApply) -> Naming:
    """Return the context for naming victims, in which every name keeps its namespace."""
    return Naming(applied.world.initial.cluster, "")


def _headline(subject: str, outcome: Outcome, effects: Sequence[Effect], naming: Naming) -> str:
    """Return a clause that says which workloads `subject` takes down, or else whom it evicts.

    `outcome` is from one order of events, while `effects` cover all simulated orders.
    """
    harmed = (effect for effect in harmed_effects(effects) if effect.workload.kind != BARE_POD)
    # `after.max` is the most Ready pods that the workload ends with in any order.
    down_in_every_order = [str(effect.workload) for effect in harmed if not effect.after.max]
    if down_in_every_order:
        return f"{subject} would leave {join_few_names(down_in_every_order)} with no Ready pod"
    if not outcome.victims:  # only another order of events has victims
        possible_victims = [str(effect.workload) for effect in effects if effect.is_bystander]
        return f"{subject} may evict pods of {join_few_names(possible_victims)}"
    return f"{subject} would evict {describe_victims(outcome.victims_by_order, naming)}"


def _victim_row(victim: str) -> Row:
    return Row(Label.PREEMPTION, f"evicts {victim}", is_detail=True, is_from_simulation=True)


def _budget_rows(
    applied: SimulatedApply,
    events: Iterable[SimulationEvent],
    namespace: str,
) -> Iterator[Row]:
    """Yield a row on the disruption budgets that the preemptions violate, or that were not read.

    Budgets in `namespace` are named without their namespace.
    """
    if budgets := sorted({key for event in events for key in event.facts.get("budgets", ())}):
        names = [relative_name(key, namespace) for key in budgets]
        yield Row(Label.HARM, f"breaks {noun_and_names('PodDisruptionBudget', names)}")
    if not applied.with_non_workloads.was_read(PodDisruptionBudget):
        yield Row(Label.UNSURE, "disruption budgets were not read")
