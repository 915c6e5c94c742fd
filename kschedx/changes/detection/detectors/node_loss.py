"""Detects written workloads whose pods would fit on no other node if their node were lost.

This is the test of `check --node-loss`. Starting from the cluster after the change, it simulates
the failure of each node in turn, and counts the replacement pods that stay Pending.
"""

from collections.abc import Iterator, Mapping

from kschedx.base.record import Record
from kschedx.base.words import inflect
from kschedx.changes.deploy.target import Target
from kschedx.changes.detection.pod_counts import format_part_of_total
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import Risk, RiskCode, RiskTopic
from kschedx.model.cluster.status.missing_facts import require_whole_cluster
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.replay.simulate.change import Change, Settle
from kschedx.replay.simulate.effect_reader import active_pods_of
from kschedx.replay.simulate.failure import FailNodes
from kschedx.replay.simulate.run import run
from kschedx.rows.row import Label, Row


class _Loss(Record):
    """The effect that the loss of one node has on one workload."""

    node: str
    pods: int
    """The number of the workload's pods that are lost with the node."""
    unplaced: int
    """The number of lost pods whose replacement gets no node."""


def detect(change: ChangeResult) -> Iterator[Risk]:
    """Yield a risk for each workload that cannot lose a node. The risk names the worst node."""
    if not change.options.tests_node_loss:
        return
    require_whole_cluster(change.before)
    target_by_pod = {
        live.key: target for target in change.targets for live in target.pods_in(change.world)
    }
    losses_by_workload: dict[ObjectName, list[_Loss]] = {}
    for node in sorted(change.world.cluster.nodes):
        for name, loss in _simulate_node_loss(change, node, target_by_pod):
            if loss.unplaced > 0:
                losses_by_workload.setdefault(name, []).append(loss)
    for name, losses in losses_by_workload.items():
        worst = max(losses, key=lambda loss: loss.unplaced)
        pods = format_part_of_total(worst.unplaced, worst.pods, "pod")
        verb = inflect(worst.unplaced, "fits", "fit")
        nodes_row = Row(Label.NODES, f"the loss of any of {len(losses)} nodes leaves pods Pending")
        origin = RiskOrigin(
            name,
            f"{name} could not replace its pods if {worst.node} were lost",
            f"{pods} there {verb} no other node",
            (nodes_row,) if len(losses) > 1 else (),
            amount=worst.unplaced,
        )
        yield Risk.of(RiskCode.SIDE_EFFECT, RiskTopic.NODE_LOSS, origin)


def _simulate_node_loss(
    change: ChangeResult, node: str, target_by_pod: Mapping[str, Target]
) -> Iterator[tuple[ObjectName, _Loss]]:
    """Simulate the loss of the node, and yield its effect on each workload of the manifests.

    `target_by_pod` maps the key of a pod to its workload in the manifests. Bare pods and
    DaemonSets are left out, because their pods do not move to another node.
    """
    targets = (target_by_pod.get(pod.key) for pod in change.world.cluster.nodes[node].pods)
    targets_on_node = {
        target.shown_name: target
        for target in filter(None, targets)
        if target.workload and not (target.workload.one_per_node or target.why_not_simulated)
    }
    if not targets_on_node:
        return
    # The taint out-of-service removes the pods and frees their disks, so they can move.
    failure = FailNodes((node,), out_of_service=True)
    result = run(
        change.control_plane, change.worst_run.result.snapshot, Change((failure, Settle()))
    )
    world = result.world
    for name, target in targets_on_node.items():
        effect = result.effect_reader.effect_on(target.owner)
        waiting = (live for live in active_pods_of(target.owner, world.store) if not live.node)
        # Pods of a scheduler that is not simulated stay Pending here, but may fit in reality.
        undecided = sum(not world.scheduler.serves(live.view) for live in waiting)
        lost = effect.evicted.max
        yield name, _Loss(node, lost, min(effect.unplaced_count - undecided, lost))
