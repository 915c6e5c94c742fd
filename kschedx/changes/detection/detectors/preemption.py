"""Detects the new pods and Volcano jobs that get their nodes by evicting other pods.

A workload with a high PriorityClass may deploy without trouble, while the scheduler preempts the
pods of other workloads for it. Each risk is that of a victim, and its origin blames the written
workload. The victims of a rollout in the runs are among the change's effects, which the detector
`availability` judges. To evict only expendable pods is no risk.
"""

from collections.abc import Iterable, Iterator, Sequence

from kschedx.base.words import join_few_names, noun_and_names
from kschedx.changes.detection import suspects
from kschedx.changes.detection.detectors.availability import workload_risks
from kschedx.changes.detection.facts import HarmByApply
from kschedx.changes.detection.new_pods.facts import NewPods
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.assessment import Assessment
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import Risk, RiskCode, RiskTopic
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.cluster.wording.names import relative_name
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.expendable import is_expendable
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.simulate.effect import BARE_POD, Effect, harmed_effects
from kschedx.replay.simulate.effect_reader import workload_of_event
from kschedx.replay.simulate.end_state import read_outcome
from kschedx.replay.simulate.events import Disruption, SimulationEvent
from kschedx.replay.simulate.orders import Choices
from kschedx.replay.simulate.outcome import Outcome
from kschedx.replay.simulate.sampling import sample_effects
from kschedx.replay.simulate.world import World
from kschedx.rows.evictions import describe_victims
from kschedx.rows.naming import Naming
from kschedx.rows.row import Label, Row


def detect(change: ChangeResult) -> Iterator[Risk]:
    """Yield the risks for the victims of each written workload whose new pods evict others."""
    pods_by_key = {live.key: pods for pods in change.placed_pods for live in pods.live}
    events_by_workload: dict[ObjectName, list[SimulationEvent]] = {}
    for event in change.placement_result.world.events if pods_by_key else ():
        if event.code == "preempts" and (pods := pods_by_key.get(event.pod.key)):
            events_by_workload.setdefault(pods.name, []).append(event)
    for events in events_by_workload.values():
        yield from _risks_of_victims(pods_by_key[events[0].pod.key], events)
    for job in change.volcano_jobs:
        if job.group is None or job.waits:
            continue
        if not _are_expendable(job.group.evicted, change.before):
            headline = f"{job.name} would evict {join_few_names(job.group.evicted)}"
            rows = tuple(map(_victim_row, job.group.evicted))
            origin = RiskOrigin(job.name, headline, rows=rows, amount=len(rows))
            yield from caused_by_preemption(origin, ())


def _are_expendable(keys: Iterable[str], before: Snapshot) -> bool:
    """Return whether all these pods exist before the change, and are expendable."""
    pods = (before.get(Pod, key) for key in keys)
    return all(pod is not None and is_expendable(pod, before) for pod in pods)


def _risks_of_victims(pods: NewPods, events: Sequence[SimulationEvent]) -> list[Risk]:
    """Return the risks of the workloads that these preemptions by new pods hit, the worst first."""
    world = pods.world
    target = pods.target
    node_by_victim = {victim: event.node for event in events for victim in event.facts["victims"]}
    victim_rows = (
        _victim_row(f"{victim} on {node}") for victim, node in sorted(node_by_victim.items())
    )
    outcome = read_outcome(world, target.owner)

    def effects_in_order(choices: Choices) -> tuple[Effect, ...] | None:
        other_world = pods.run.scenario.simulate(choices).world
        return read_outcome(other_world, target.owner).effects if other_world.settled else None

    effects = sample_effects([outcome.effects], effects_in_order, pods.run.result).effects
    giving_way = {effect.owner for effect in effects if effect.gives_way}
    preempted = (event for event in world.events if event.disruption is Disruption.PREEMPTED)
    hit = {workload_of_event(event) for event in preempted if event.pod.key in node_by_victim}
    if hit and hit <= giving_way and not any(effect.is_bystander for effect in effects):
        return []
    if outcome.victims:
        headline = describe_preemption(str(pods.name), outcome, effects, world)
    else:  # all victims are new pods too, which the outcome does not list
        headline = f"{pods.name} would evict {join_few_names(sorted(node_by_victim))}"
    victim_effects = (effect for effect in effects if effect.is_bystander)
    risks = Assessment.of(workload_risks(world, victim_effects)).risks
    is_job = target.workload is not None and target.workload.runs_to_completion
    nodes = join_few_names(sorted(set(node_by_victim.values())))
    origin = RiskOrigin(
        pods.name,
        headline,
        f"its pods have a higher priority, and take the room on {nodes}",
        (*_budget_rows(pods, events), *victim_rows),
        "That lasts until its pods have finished." if harmed_effects(effects) and is_job else "",
        facts=HarmByApply(pods.run, risks, [target.owner]),
        suspect_fields=suspects.PRIORITY_CLASS,
        amount=len(node_by_victim),
        effects=effects,
    )
    return caused_by_preemption(origin, risks)


def caused_by_preemption(origin: RiskOrigin, risks: Sequence[Risk]) -> list[Risk]:
    """Return the victims' `risks`, with the preempting workload `origin` as their cause.

    Victims that are new pods themselves have no risks. Then one risk for the preemption is
    returned.
    """
    victim_risks = [risk.with_topic_and_origin(RiskTopic.PREEMPTS, origin) for risk in risks]
    return victim_risks or [Risk.of(RiskCode.PREEMPTION, RiskTopic.PREEMPTS, origin)]


def describe_preemption(
    subject: str, outcome: Outcome, effects: Sequence[Effect], world: World
) -> str:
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
    naming = Naming(world.initial.cluster, "")  # every name keeps its namespace
    return f"{subject} would evict {describe_victims(outcome.preemptions.victims_by_order, naming)}"


def _victim_row(victim: str) -> Row:
    return Row(Label.PREEMPTION, f"evicts {victim}", is_detail=True, is_from_simulation=True)


def _budget_rows(pods: NewPods, events: Iterable[SimulationEvent]) -> Iterator[Row]:
    """Yield a row on the disruption budgets that the preemptions violate, or that were not read."""
    if budgets := sorted({key for event in events for key in event.facts.get("budgets", ())}):
        names = [relative_name(key, pods.name.namespace) for key in budgets]
        yield Row(Label.HARM, f"breaks {noun_and_names('PodDisruptionBudget', names)}")
    if not pods.run.scenario.snapshot.was_read(PodDisruptionBudget):
        yield Row(Label.UNSURE, "disruption budgets were not read")
