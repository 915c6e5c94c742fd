"""Advice for a budget that only its operator can lift, if no simulation shows whether it does."""

from collections.abc import Iterator

from kschedx.advice.edits.drains import cordon
from kschedx.advice.edits.manual import ManualStep, no_fix_step, reading_step
from kschedx.advice.kubectl import checks
from kschedx.advice.kubectl.checks import Check
from kschedx.advice.kubectl.diffs import field_diff
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.changes.scenarios.drain.maintenance import SimulatedMaintenance
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.cluster.operators import Operated, operator_of_pod
from kschedx.model.cluster.printed_commands import kubectl, log_command
from kschedx.model.ecosystem.operator_budgets import UNSIMULATED, UnsimulatedOperator
from kschedx.replay.simulate.live_pod import LivePod


def budget_check(key: str) -> Check:
    """Return the check that shows what a budget allows."""
    namespace, _, name = key.partition("/")
    look_for = "a budget that is gone, or ALLOWED DISRUPTIONS above 0"
    return checks.get("pdb", name, "-n", namespace, look_for=look_for)


def mover_step(simulated: SimulatedMaintenance, blocked: LivePod, mover: LivePod) -> ManualStep:
    """Return the advice if a component has pods moved once their eviction has been tried."""
    plan = simulated.maintenance
    log = log_command(mover.pod)
    look_for = f"what it has done about {blocked.pod.name}"
    if _cordon_of(blocked, simulated) and plan.replacement is None:
        action = "Run the drain: its first attempt to evict the pod tells the operator to move it"
        return ManualStep(
            action,
            confirm=log,
            look_for=look_for,
            result="the drain goes on",
            remedy=RemedyKind.STEP_ASIDE,
        )
    action = f"See whether {mover.key} has the pod moved once its eviction is refused"
    return reading_step(action, log, look_for=look_for)


def unknown_owner_steps(simulated: SimulatedMaintenance) -> Iterator[ManualStep]:
    """Yield the advice for the first blocking budget whose operator is not simulated."""
    for blocked in simulated.blocked[:1]:
        owners = ((key, simulated.operators.unknown_owner(key)) for key in blocked.budgets)
        for key, owner in [(key, owner) for key, owner in owners if owner][:1]:
            known = UNSIMULATED.get(owner.group, UnsimulatedOperator())
            if known.instances and _is_alone(blocked.pod, owner, simulated):
                yield from _for_lone_primary(key, owner, known)
            else:
                yield _first_look(key, owner, known, blocked.pod, simulated)


def _cordon_of(live: LivePod, simulated: SimulatedMaintenance) -> str:
    """Return the command that cordons the pod's node; empty if a drain has done that already."""
    cluster = simulated.world.initial.cluster
    return cordon([live.node] if live.node in cluster.nodes else [], cluster)


def _is_alone(live: LivePod, owner: Operated, simulated: SimulatedMaintenance) -> bool:
    initial = simulated.world.initial
    near = initial.store.pods.in_namespace(live.pod.namespace)
    return sum(p.active and operator_of_pod(p.pod, initial.snapshot) == owner for p in near) == 1


def _for_lone_primary(key: str, owner: Operated, known: UnsimulatedOperator) -> list[ManualStep]:
    name = f"{owner.kind} {key.partition('/')[0]}/{owner.name}"
    copies = Row(Label.NOTE, "the new instance must copy the data first, which takes extra time")
    downtime = Row(Label.HARM, f"{owner} has no Ready pod until it has started on another node")
    return [
        ManualStep(
            f"Set {known.instances}: 2 in {name}",
            (copies,),
            diff=field_diff(name, known.instances, 1, 2),
            result="the operator switches over to the new instance, and the pod can go",
            remedy=RemedyKind.STEP_ASIDE,
        ),
        ManualStep(
            f"Set {known.switch}: false in {name}",
            (downtime,),
            diff=field_diff(name, known.switch, None, after=False),
            result="the operator removes the budget",
            remedy=RemedyKind.LOOSEN_BUDGET,
        ),
    ]


def _first_look(
    key: str,
    owner: Operated,
    known: UnsimulatedOperator,
    live: LivePod,
    simulated: SimulatedMaintenance,
) -> ManualStep:
    """Return a cordon, which harms no pod. If that has not helped, return where to look."""
    if command := _cordon_of(live, simulated):
        return ManualStep(
            f"Cordon {live.node}, and see whether the operator reacts within a few minutes",
            command=command,
            result="the operator may move the pod or lift its budget",
            remedy=RemedyKind.STEP_ASIDE,
        ).with_check(budget_check(key))
    namespace = "-n", key.partition("/")[0]
    action = f"Find out why {owner} keeps its budget despite the cordon"
    if known.resources:
        return no_fix_step(action, checks.get(known.resources, *namespace, look_for=known.look_for))
    command = kubectl("describe", f"{owner.kind.lower()}.{owner.group}", owner.name, *namespace)
    return reading_step(action, command, look_for="conditions and events about the pod or its node")
