"""The advice for a drain that a PodDisruptionBudget blocks only until some pods have ended.

CI jobs often have a budget that allows no eviction, because nothing would repeat their work. They
end by themselves, and the API server asks no budget about a pod that has ended. So it is enough to
keep new pods off the nodes, and to wait.
"""

from collections.abc import Collection

from kschedx.advice.edits.drains import cordon
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.kubectl import checks
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.words import inflect
from kschedx.changes.scenarios.drain.finishing_pods import ends_by_itself, waits_for_pods_to_end
from kschedx.changes.scenarios.drain.kubectl import UnevictedPod
from kschedx.changes.scenarios.drain.maintenance import SimulatedMaintenance
from kschedx.rows.row import Label, Row


def finishing_step(
    simulated: SimulatedMaintenance, blocking: Collection[UnevictedPod]
) -> ManualStep | None:
    """Return the advice to let the blocked pods end; None if they are not known to end.

    `blocking` has a pod for each budget that stops the drain, also on its later nodes.
    """
    if not waits_for_pods_to_end(simulated):
        return None
    plan = simulated.maintenance
    first = simulated.blocked_pods[0]
    cluster = simulated.world.initial.cluster
    notes = [Row(Label.UNSURE, "how long the pods still run")]

    nodes = plan.nodes
    # An upgrade by hand needs its other nodes for the evicted pods. A managed one adds new nodes,
    # but gives up at its time limit, so the pods must have ended on all nodes before it starts.
    if plan.replacement is not None and not plan.options.timeout_seconds and len(nodes) > 1:
        nodes = (first.pod.node,)
        notes.append(Row(Label.NOTE, "do the same before the drain of each other node"))
    elif plan.replacement is not None:
        notes.append(
            Row(Label.HARM, "new pods stay Pending meanwhile, unless other nodes suit them")
        )
    is_enough = all(
        ends_by_itself(blocked, simulated)
        for blocked in (*simulated.blocked_pods, *blocking)
        if blocked.budgets
    )
    if not is_enough:
        notes.append(Row(Label.NOTE, "that is not enough, as a budget also keeps other pods"))

    command = cordon([name for name in nodes if name in cluster.nodes], cluster)
    place = inflect(len(nodes), nodes[0], f"the {len(nodes)} nodes")
    pods = f"the pods of PodDisruptionBudget {first.budgets[0]}"
    action = f"Wait for {pods} on {place} to finish"
    if command:
        action = f"Cordon {place}, and wait for {pods} there to finish"
    look_for = f"no pod of the budget that is Running on {place}"
    check = checks.get("pods", "-n", first.pod.pod.namespace, "-o", "wide", look_for=look_for)
    return ManualStep(
        action,
        tuple(notes),
        command,
        expected_result="no budget keeps a pod that has finished",
        remedy=RemedyKind.WAIT,
        is_guess=not is_enough,
        makes_change=bool(command),
    ).with_check(check)
