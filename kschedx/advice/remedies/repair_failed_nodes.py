"""The fixes for pods that do not come back after a simulated failure of nodes or of a zone.

A pod on a dead node can block its replacement, because it keeps its StatefulSet name or its volume.
The taint `node.kubernetes.io/out-of-service` releases both, and that fix is simulated. If the data
is out of reach, no edit helps, and `advice_for_failure` suggests a change of the architecture
instead.
"""

from collections.abc import Iterator, Sequence
from itertools import chain
from typing import ClassVar, Final

from kschedx.advice.edits.edit import Cost, Edit, FixScope
from kschedx.advice.edits.manual import ManualStep, waiting_step
from kschedx.advice.fix import Fix
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trial import Proof
from kschedx.advice.trials.goal import GoalSearch
from kschedx.advice.trials.search import ProposedEdits
from kschedx.base.record import replace
from kschedx.base.words import join_few_names
from kschedx.changes.scenarios.drain.local_data import is_on_node
from kschedx.changes.scenarios.failure import SimulatedFailure
from kschedx.changes.scenarios.missing_pods import describe_unreachable_volume
from kschedx.changes.verdicts.risk import Risk, RiskCode
from kschedx.model.api.node import Node
from kschedx.model.cluster.storage.claims import (
    bound_volumes,
    satisfies_volume_affinity,
    volume_node_affinity,
)
from kschedx.model.cluster.wording.printed_commands import kubectl
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.simulate.change import Settle, Uncordon
from kschedx.replay.simulate.effect import Effect
from kschedx.replay.simulate.effect_reader import active_pods_of, budgets_left_broken
from kschedx.replay.simulate.scenario import Simulated
from kschedx.replay.simulate.stopped_actors import runs_etcd
from kschedx.replay.simulate.world import World
from kschedx.rows.row import Label, Row


def propose_out_of_service_taint(goal: GoalSearch) -> Iterator[ProposedEdits]:
    """Yield a proposal of the same failure, in which the failed nodes get the out-of-service taint.

    That helps if their pods are never evicted, or stay Terminating and block their replacements.
    """
    run = goal.run
    if not isinstance(run, SimulatedFailure):
        return
    world = run.world
    failure = run.scenario
    # `why_no_eviction` has the failed nodes that get no NoExecute taint, so that their pods stay.
    if world.why_no_eviction or goal.owner in map(
        world.store.workload_of, run.pods_blocking_replacements
    ):
        repaired = replace(failure, action=replace(failure.action, out_of_service=True))
        yield ProposedEdits((RepairFailedNodes(),), scenario=repaired)


def has_volume_in_lost_zone(goal: GoalSearch) -> bool:
    """Return whether the workload has a volume that only the nodes of a lost zone can reach."""
    return bool(
        goal.run.world.lost_zones and describe_unreachable_volume(goal.run.world, goal.owner)
    )


def advice_for_failure(risk: Risk, run: Simulated) -> Iterator[Fix]:
    """Yield the advice for a volume that is out of reach, or a control plane that has stopped.

    `run` is the simulation of the change. Most of this advice cannot be simulated.
    """
    world = run.world
    loss = risk.effect if risk.code is RiskCode.LOSS else None
    if loss and not world.failed_nodes:
        yield from _advice_for_volume_on_cordoned_node(loss.owner, run)

    action = ""
    if world.stopped_because:  # the failure has stopped the control plane
        has_etcd_nodes = any(runs_etcd(view.node) for view in world.cluster.nodes.values())
        members = (
            "nodes of etcd and of the control plane" if has_etcd_nodes else "control-plane nodes"
        )
        action = f"Run three {members}, each in another zone"
    elif loss and world.failed_nodes and describe_unreachable_volume(world, loss.owner):
        action = _action_for_lost_volume(loss, world)
    if action:
        yield Fix.of_manual_step(ManualStep(action))


def _action_for_lost_volume(loss: Effect, world: World) -> str:
    """Return how a workload can survive the loss of a volume's nodes; empty if it does already."""
    if loss.before == 1:  # the workload had a single Ready pod
        return f"Keep the data of {loss.owner} on storage that is replicated elsewhere"
    loses_majority = 2 * loss.after.min <= loss.before
    if loses_majority:
        domain = "zone" if world.lost_zones else "node"
        return f"Move a pod of {loss.owner} to another {domain}, with a new volume"
    if budgets_left_broken(world, loss.owner):
        return f"Let the budget of {loss.owner} allow for that loss, if the app does"
    return ""


def _advice_for_volume_on_cordoned_node(owner: Owner, run: Simulated) -> Iterator[Fix]:
    """Yield the two ways out if only cordoned nodes reach a volume: wait, or move the pod.

    A local volume has to be copied. One that outlives its node, such as the disk of a zone, only
    needs another node. Only the workload's first such volume is considered.
    """
    world = run.world
    pods = active_pods_of(owner, world.initial.store)
    volumes = chain.from_iterable(bound_volumes(live.pod, world.snapshot) for live in pods)
    for claim, volume in volumes:
        terms = volume_node_affinity(volume)
        all_nodes = world.snapshot.all(Node).values()
        nodes = [
            node for node in all_nodes if terms and satisfies_volume_affinity(terms, node.labels)
        ]
        if not nodes or not all(node.spec.unschedulable for node in nodes):
            continue
        names = [node.name for node in nodes]
        is_local = volume.spec.local is not None or any(
            is_on_node(volume, node, world.snapshot) for node in nodes
        )
        may_lose_data = Row(Label.HARM, "the data is lost if the node does not come back")
        wait = ManualStep(
            f"Accept that {owner} lacks that pod until you uncordon {join_few_names(names)}",
            (may_lose_data,) if is_local else (),
            command=kubectl("uncordon", *names),
            expected_result="its pod starts there again, with its data",
            remedy=RemedyKind.WAIT,
        )
        fix = Fix.of_manual_step(wait)
        until = waiting_step("make the change", "until the work on the node is done")
        fix = fix.with_steps((until, *fix.steps))
        if recovers_after_uncordon(owner, names, run):
            # The risk itself stays, since the pod is missing until then.
            fix = fix.with_trial(proof=Proof.UNCERTAIN)
        yield fix

        move = _copy_data_step(claim) if is_local else _spare_node_step(claim, names[0])
        yield Fix.of_manual_step(move)
        return


def _copy_data_step(claim: str) -> ManualStep:
    return ManualStep(
        f"First copy the data of claim {claim} to a volume that other nodes can reach",
        (Row(Label.HARM, "the app must stop while you copy, and then use the new claim"),),
        expected_result="its pod can move",
        remedy=RemedyKind.MOVE_POD,
    )


def _spare_node_step(claim: str, model: str) -> ManualStep:
    return ManualStep(
        f"Add a node like {model} that reaches the volume of claim {claim}, and do not drain it",
        expected_result="its pod can move there, with its data",
        remedy=RemedyKind.ADD_MACHINES,
    )


def recovers_after_uncordon(owner: Owner, nodes: Sequence[str], run: Simulated) -> bool:
    """Return whether the workload gets all its pods, if the nodes are uncordoned after `run`."""
    # Further steps change a simulated cluster in place, so the change is simulated anew.
    result = run.scenario.simulate(run.world.choices.repeat()).result
    result = result.continue_with(*map(Uncordon, nodes), Settle())
    pods = list(active_pods_of(owner, result.world.store))
    effect = result.effect_reader.effect_on(owner)
    is_ready = all(live.ready and live.key not in result.world.not_checked for live in pods)
    return bool(pods) and is_ready and not effect.ends_with_fewer_pods


class RepairFailedNodes(Edit):
    """An edit that has a program power off each failed node, and mark it as out of service."""

    code: ClassVar[str] = "repair-failed-nodes"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.RAISE_LIMIT
    cost: ClassVar[Cost] = Cost.NODE_CHANGED

    @property
    def message(self) -> str:
        return "have failed nodes powered off and tainted out-of-service automatically"

    def rows(self, scope: FixScope) -> Iterator[Row]:
        yield Row(
            Label.NOTE, "the node repair of a managed service has the same effect, but takes longer"
        )


REMEDY: Final[Remedy] = Remedy(propose_by_risk={RiskCode.LOSS: propose_out_of_service_taint})
