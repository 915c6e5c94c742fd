"""The advice for a drain that is blocked by a PodDisruptionBudget which an operator controls.

Some operators, such as Longhorn, keep a budget that allows no eviction, and lift it only once they
have made a pod safe to move. If kschedx does not simulate the operator, it cannot tell whether that
happens, and advises how to trigger it or where to look. `simulated` is the final state of the
simulated drain, and a budget's `key` is its "namespace/name".
"""

from collections.abc import Iterator

from kschedx.advice.edits.drains import cordon
from kschedx.advice.edits.manual import NO_FIX, ManualStep, no_fix_step, reading_step
from kschedx.advice.kubectl import checks
from kschedx.advice.kubectl.checks import Check
from kschedx.advice.kubectl.diffs import field_diff
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.changes.scenarios.drain.maintenance import SimulatedMaintenance
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.wording.command_line import (
    CommandLine,
    join_commands,
)
from kschedx.model.cluster.wording.printed_commands import compact_json, kubectl, log_command
from kschedx.model.cluster.workloads.operators import OperatorResource, operator_of_pod
from kschedx.model.ecosystem.operator_budgets import (
    UNSIMULATED_OPERATORS,
    DrainSetting,
    UnsimulatedOperator,
)
from kschedx.model.ecosystem.owner_kind import REPLICAS
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.rows.row import Label, Row
lazy from kschedx.advice.commands.resource_patch import ResourceFields


def budget_check(key: str) -> Check:
    """Return the check that shows what a budget allows."""
    namespace, _, name = key.partition("/")
    look_for = "a budget that is gone, or ALLOWED DISRUPTIONS above 0"
    return checks.get("pdb", name, "-n", namespace, look_for=look_for)


def owner_without_replica_field(pod: Pod, snapshot: Snapshot) -> str:
    """Return the pod's custom resource if no field of it is known for the replicas; else ""."""
    operated = operator_of_pod(pod, snapshot)
    if operated is None:
        return ""
    field_names, _ = ResourceFields.of(operated, pod, snapshot).describe([REPLICAS], {}, {})
    return "" if field_names else str(operated)


def mover_step(simulated: SimulatedMaintenance, blocked: LivePod, mover: LivePod) -> ManualStep:
    """Return the advice if a component has the operator move a pod whose eviction is refused.

    `mover` is a pod of that component, such as Strimzi's Drain Cleaner.
    """
    log = log_command(mover.pod)
    look_for = f"what it has done about {blocked.pod.name}"
    is_uncordoned = bool(_cordon_command(blocked, simulated))  # so no real drain has begun yet
    is_plain_drain = simulated.maintenance.replacement is None  # not part of a node upgrade
    if is_uncordoned and is_plain_drain:
        action = "Run the drain: its first attempt to evict the pod tells the operator to move it"
        return ManualStep(
            action,
            confirm_command=log,
            look_for=look_for,
            expected_result="the drain goes on",
            remedy=RemedyKind.STEP_ASIDE,
        )
    action = f"See whether {mover.key} has the pod moved once its eviction is refused"
    return reading_step(action, log, look_for=look_for)


def unsimulated_operator_steps(simulated: SimulatedMaintenance) -> Iterator[ManualStep]:
    """Yield the advice for the first blocking budget whose operator is not simulated."""
    if not simulated.blocked_pods:
        return
    blocked = simulated.blocked_pods[0]
    for key in blocked.budgets:
        owner = simulated.operators.unknown_owner(key)  # the custom resource that owns the budget
        if not owner:
            continue
        operator = UNSIMULATED_OPERATORS.get(owner.group, UnsimulatedOperator())
        # `instances` names the field that sets the number of instances; empty if none is known.
        if operator.instances and _has_single_pod(blocked.pod, owner, simulated):
            yield from _single_instance_steps(key, owner, operator)
            return
        step = _cordon_or_inspect_step(key, owner, operator, blocked.pod, simulated)
        has_other_node = len(simulated.world.cluster.nodes) > 1
        if operator.drain_setting and has_other_node:
            yield _setting_step(key, operator.drain_setting, blocked.pod, simulated)
            # A fix is known now, and it comes before the search for the cause.
            notes = tuple(row for row in step.notes if row != NO_FIX)
            step = replace(step, notes=notes, remedy=RemedyKind.STEP_ASIDE)
        yield step
        return


def _setting_step(
    key: str, setting: DrainSetting, blocked: LivePod, simulated: SimulatedMaintenance
) -> ManualStep:
    """Return the advice to let the operator move the data for which it keeps the budget `key`."""
    in_namespace = "-n", key.partition("/")[0]
    patch = "--type=merge", "-p", compact_json({"value": setting.value})
    commands = [kubectl("patch", setting.resource, setting.name, *in_namespace, *patch)]
    # With an early cordon, the time for the copy does not count against the drain's timeout.
    if cordon_command := _cordon_command(blocked, simulated):
        commands.append(cordon_command)
    return ManualStep(
        setting.action,
        (Row(Label.NOTE, setting.note),),
        join_commands(commands),
        expected_result="the operator lifts its budget once the data is copied",
        remedy=RemedyKind.STEP_ASIDE,
    ).with_check(budget_check(key))


def _cordon_command(live: LivePod, simulated: SimulatedMaintenance) -> CommandLine:
    """Return the command that cordons the pod's node; "" if the real node needs no cordon.

    That is so if it is cordoned already, or exists only in the simulation.
    """
    cluster = simulated.world.initial.cluster
    return cordon([live.node] if live.node in cluster.nodes else [], cluster)


def _has_single_pod(
    live: LivePod, owner: OperatorResource, simulated: SimulatedMaintenance
) -> bool:
    """Return whether the custom resource `owner` has just one active pod before the drain."""
    initial = simulated.world.initial
    pods = initial.store.pods.in_namespace(live.pod.namespace)
    return sum(p.active and operator_of_pod(p.pod, initial.snapshot) == owner for p in pods) == 1


def _single_instance_steps(
    key: str, owner: OperatorResource, operator: UnsimulatedOperator
) -> list[ManualStep]:
    """Return the two ways to move a database that has no replica to switch over to.

    `operator.instances` and `operator.switch` name the fields of the custom resource that set the
    number of instances, and that turn the budgets off.
    """
    name = f"{owner.kind} {key.partition('/')[0]}/{owner.name}"
    copy_note = Row(Label.NOTE, "the new instance must copy the data first, which takes extra time")
    downtime = Row(Label.HARM, f"{owner} has no Ready pod until it has started on another node")
    return [
        ManualStep(
            f"Set {operator.instances}: 2 in {name}",
            (copy_note,),
            diff=field_diff(name, operator.instances, 1, 2),
            expected_result="the operator switches over to the new instance, and the pod can go",
            remedy=RemedyKind.STEP_ASIDE,
        ),
        ManualStep(
            f"Set {operator.switch}: false in {name}",
            (downtime,),
            diff=field_diff(name, operator.switch, None, after=False),
            expected_result="the operator removes the budget",
            remedy=RemedyKind.LOOSEN_BUDGET,
        ),
    ]


def _cordon_or_inspect_step(
    key: str,
    owner: OperatorResource,
    operator: UnsimulatedOperator,
    blocked: LivePod,
    simulated: SimulatedMaintenance,
) -> ManualStep:
    """Return the advice to cordon the pod's node, which harms no pod and may prompt the operator.

    If the node is cordoned already, that has not helped, so return where to look instead.
    """
    if command := _cordon_command(blocked, simulated):
        return ManualStep(
            f"Cordon {blocked.node}, and see whether the operator reacts within a few minutes",
            command=command,
            expected_result="the operator may move the pod or lift its budget",
            remedy=RemedyKind.STEP_ASIDE,
        ).with_check(budget_check(key))
    in_namespace = "-n", key.partition("/")[0]
    action = f"Find out why {owner} keeps its budget despite the cordon"
    if operator.resources:  # the operator's resources that are known to show why a budget stays
        return no_fix_step(
            action, checks.get(operator.resources, *in_namespace, look_for=operator.look_for)
        )
    command = kubectl("describe", f"{owner.kind.lower()}.{owner.group}", owner.name, *in_namespace)
    return reading_step(action, command, look_for="conditions and events about the pod or its node")
