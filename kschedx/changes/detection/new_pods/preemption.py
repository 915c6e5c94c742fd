"""The new pods, rollouts and Volcano jobs that get their nodes by evicting other pods."""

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
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import Risk
from kschedx.diagnosis.rows.evictions import describe_victims
from kschedx.diagnosis.rows.naming import Naming
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.cluster.names import relative_name
from kschedx.model.cluster.references import ObjectName
from kschedx.replay.simulate.effect import BARE_POD, Effect, harmed_effects
from kschedx.replay.simulate.end_state import read_outcome
from kschedx.replay.simulate.events import SimulationEvent
from kschedx.replay.simulate.outcome import Outcome


def preempting_pods(analysis: NewPodAnalysis) -> Iterator[RiskOrigin]:
    """Yield each written workload whose new pods evict others."""
    yield from _of_new_pods(analysis.new_pods)
    for job in analysis.volcano_jobs:
        if job.group is not None and not job.group.state.finding and job.group.evicted:
            headline = f"{job.name} would evict {join_few_names(job.group.evicted)}"
            rows = tuple(map(_victim_row, job.group.evicted))
            yield RiskOrigin(job.name, headline, rows=rows, amount=len(rows))


def _of_new_pods(new_pods: NewPods) -> Iterator[RiskOrigin]:
    applied = new_pods.applied
    new = {target.shown for target in applied.new_or_scaled}
    preemptions: dict[ObjectName, list[SimulationEvent]] = {}
    for event in applied.world.events:
        target = applied.by_pod.get(event.pod.key) if event.code == "preempts" else None
        if target is not None and target.shown in new:
            preemptions.setdefault(target.shown, []).append(event)
    for name, events in preemptions.items():
        target = applied.by_pod[events[0].pod.key]
        nodes = {victim: e.node for e in events for victim in e.facts["victims"]}
        victims = (_victim_row(f"{victim} on {node}") for victim, node in sorted(nodes.items()))
        outcome = read_outcome(applied.world, target.owner)
        effects = applied.effects_of(target.owner)
        harmed = harmed_effects(effects)
        words = _wording(applied)
        headline = f"{name} would evict {join_few_names(sorted(nodes))}"
        if outcome.victims:  # otherwise they are new pods too
            headline = _headline(str(name), outcome, effects, words)
        risks = risks_of_victims(applied.world, effects)
        is_job = target.workload is not None and target.workload.runs_to_completion
        yield RiskOrigin(
            name,
            headline,
            (
                "its pods have a higher priority, "
                f"and take the room on {join_few_names(sorted(set(nodes.values())))}"
            ),
            (*_harm_rows(applied, events, name.namespace), *victims),
            "That lasts until its pods have finished." if harmed and is_job else "",
            facts=HarmByApply(applied, risks, [target.owner]),
            suspects=suspects.PRIORITY_CLASS,
            amount=len(nodes),
            effects=effects,
        )


def preempting_rollouts(analysis: NewPodAnalysis) -> Iterator[Risk]:
    """Report the rollouts that are not stuck, but preempt."""
    harmful = [each for each in analysis.rollouts if each.is_preempting]
    # Rollouts that are simulated together all see the same harm.
    for problem in [each for each in harmful if each.result.preempts] or harmful[:1]:
        name = problem.target.shown
        result = problem.result
        if not result.outcome.finding:
            end_state = result.worst.end_state
            words = _wording(analysis.applied)
            origin = RiskOrigin(
                name,
                _headline(f"the rollout of {name}", end_state, result.effects, words),
                "its new pods find no free room, and have a higher priority",
                result.rows,
                facts=problem.facts(),
                suspects=suspects.PRIORITY_CLASS,
                amount=len(end_state.victims),
                has_assumptions=True,
                effects=result.effects,
                is_minor=not harmed_effects(result.effects),
            )
            yield from caused_by_preemption(origin, result.result.assessment.risks)


def _wording(applied: SimulatedApply) -> Naming:
    return Naming(applied.world.initial.cluster, "")


def _headline(who: str, outcome: Outcome, effects: Sequence[Effect], naming: Naming) -> str:
    """Name the workloads that go down, or else the victims. Chance decides between equal pods."""
    owned = (each for each in harmed_effects(effects) if each.workload.kind != BARE_POD)
    if down := [str(each.workload) for each in owned if not each.after.max]:
        return f"{who} would leave {join_few_names(down)} with no Ready pod"
    if not outcome.victims:
        return (
            f"{who} may evict pods of "
            f"{join_few_names([str(e.workload) for e in effects if e.is_bystander])}"
        )
    return f"{who} would evict {describe_victims(outcome.harm, naming)}"


def _victim_row(victim: str) -> Row:
    return Row(Label.PREEMPTION, f"evicts {victim}", is_detail=True, is_replayed=True)


def _harm_rows(
    applied: SimulatedApply,
    events: Iterable[SimulationEvent],
    namespace: str,
) -> Iterator[Row]:
    """Yield the budgets that break."""
    if budgets := sorted({key for event in events for key in event.facts.get("budgets", ())}):
        names = [relative_name(key, namespace) for key in budgets]
        yield Row(Label.HARM, f"breaks {noun_and_names('PodDisruptionBudget', names)}")
    if not applied.with_non_workloads.read(PodDisruptionBudget):
        yield Row(Label.UNSURE, "disruption budgets were not read")
