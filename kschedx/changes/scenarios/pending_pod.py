"""Diagnoses a pod that is Pending at the end of a simulation, as `kschedx why` does a real one.

First the scheduler is replayed for the pod in the simulated cluster (`World`). What that finds is
the pod's `Evidence`, to which the autoscaler's answer can be added. `pending_summary` then turns
the evidence into a reason and rows for the user.
"""

from collections.abc import Iterable, Iterator
from typing import Final

from kschedx.base.overlay import changed_keys
from kschedx.base.record import replace
from kschedx.changes.scenarios.summary import Summary
from kschedx.diagnosis.evidence import Evidence, evidence_without_autoscaler
from kschedx.diagnosis.forecasts.if_pods_leave import deadlock_of
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.replay.autoscalers.scale_up import ScaleUp
from kschedx.replay.simulate.autoscaler import current_cluster_view, scale_up
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.world import World
from kschedx.rows.row import Label, Row
lazy from kschedx.diagnosis.diagnoses.capacity.lacks_room import describe_shortage
lazy from kschedx.diagnosis.diagnoses.nodes.unavailable import CordonedNodes
lazy from kschedx.diagnosis.diagnoses.table import diagnose
lazy from kschedx.diagnosis.investigation import Investigation

_MAX_REASON_WORDS: Final = 18
"""A longer reason about a lack of room is shortened, and moves into a row.

The verdict of a simulation must also say where it stops, and which workloads would be down.
"""


def evidence_of(world: World, live: LivePod) -> Evidence:
    """Replay the scheduler for a pod that is Pending at the end of a simulation."""
    cluster = current_cluster_view(world)
    workloads = dict(world.store.workloads)
    if live.owner in workloads and world.initial.has_pod(live):
        # An old pod was not made from the template that the simulation has written.
        del workloads[live.owner]
    # Diagnoses look up the workloads, including the ReplicaSets that the simulation has created.
    cluster = cluster.with_snapshot(cluster.snapshot.with_objects(workloads.values()))
    other_schedulers = {} if world.scheduler.serves(live.view) else world.batch_schedulers
    scheduler = other_schedulers.get(live.pod.spec.scheduler_name, world.scheduler)
    return evidence_without_autoscaler(scheduler, live.view.pod, cluster)


def with_rollout_deadlock(evidence: Evidence, world: World) -> Evidence:
    """Add to the evidence whether only the old pods of its own rollout are in the pod's way.

    Return the evidence unchanged if the pod fits a node, or is not rejected by the nodes.
    """
    attempt = evidence.attempt
    # `pre_enqueue_rejection` and `prefilter_rejection` are rejections before any node is tried.
    # `best_nodes` are nodes that fit.
    is_rejected_by_nodes = (
        attempt.pre_enqueue_rejection is None and attempt.prefilter_rejection is None
    )
    if attempt.best_nodes or not (is_rejected_by_nodes and world.scheduler.serves(attempt.pod)):
        return evidence
    deadlock = deadlock_of(attempt.pod, evidence.cluster, world.scheduler)
    return replace(evidence, what_if=replace(evidence.what_if, deadlock=deadlock))


def evidence_with_autoscaler(world: World, live: LivePod) -> Evidence:
    """Like `evidence_of`, with the reason why the autoscaler adds no node for the pod."""
    evidence = with_autoscaler(evidence_of(world, live), world)
    return replace(evidence, is_from_unapplied_manifest=not world.initial.has_pod(live))


def with_autoscaler(evidence: Evidence, world: World) -> Evidence:
    """Add to the evidence why the autoscaler does not get the pod a node.

    Return the evidence unchanged if the autoscaler has no answer, or adds a node that will work.
    """
    answer = scale_up(world, evidence.pod)
    # `new_node_problem` is a reason why the new node may never run the pod.
    if answer is None or (answer.adds_node and not answer.new_node_problem):
        return evidence

    # A diagnosis may also ask about another pod, such as a changed copy of this one.
    def replay(pod: Pod) -> ScaleUp:
        return answer if pod == evidence.pod else scale_up(world, pod) or answer

    return replace(evidence, replay_autoscaler=replay)


def with_scale_ups(evidence: Evidence, world: World) -> Evidence:
    """Let the evidence ask the autoscaler about any pod, if the cluster has one."""
    if (answer := scale_up(world, evidence.pod)) is None:
        return evidence
    return replace(evidence, replay_autoscaler=lambda pod: scale_up(world, pod) or answer)


def pending_summary(
    evidence: Evidence, name: str, today: ClusterView | None = None, *, lists_obstacles: bool = True
) -> Summary:
    """Return the reason and the rows that `why` would show for the pod, which is called `name`.

    `today` is the cluster before the simulation. If it is given, a row about something that has
    changed since begins with "by then". Without `lists_obstacles`, only the first one is named.
    """
    symptom = f"{name} stays Pending"
    if evidence.attempt.best_nodes:
        return Summary("it fits a node, but nothing makes the scheduler retry it", symptom=symptom)
    # Leads blame a component by events and ages, which a simulated pod does not have.
    investigation = Investigation(
        evidence, diagnose(evidence), needs=(), leads=(), lists_obstacles=lists_obstacles
    )

    rows = [row.as_detail() if row.label is Label.PREEMPTION else row for row in investigation.rows]
    if today is not None:
        later_labels = set(_labels_of_later_state(evidence, today))
        rows = [
            replace(row, text=f"by then, {row.text}") if row.label in later_labels else row
            for row in rows
        ]

    diagnosis = investigation.diagnosis
    if isinstance(diagnosis, CordonedNodes) and diagnosis.is_only_counted(evidence):
        # The change may have cordoned them, and then the user cannot look them up.
        rows.append(Row(Label.NODES, f"{diagnosis.node_names_text} are cordoned"))

    # The reason gets long if some nodes lack room, and `other_rejection_groups` reject the pod for
    # other causes.
    shortage = evidence.shortage
    reason = investigation.reason
    if (
        shortage is not None
        and shortage.other_rejection_groups
        and len(reason.split()) > _MAX_REASON_WORDS
    ):
        short_reason = f"the nodes that it may use have {describe_shortage(shortage, evidence)}"
        rows.append(Row(Label.NODES, reason, is_from_simulation=True))
        return Summary(short_reason, tuple(rows), symptom=symptom)
    shared_cause = investigation.diagnosis.shared_reason(evidence)
    return Summary(reason, tuple(rows), symptom=symptom, shared_cause=shared_cause)


def _labels_of_later_state(evidence: Evidence, today: ClusterView) -> Iterator[Label]:
    """Yield the labels of the rows whose facts hold after the simulation, but not today."""
    nodes = evidence.cluster.nodes
    if _room_has_changed(evidence, today):
        yield Label.FREE
    if len(nodes) > len(today.nodes):
        yield Label.AUTOSCALER
    changed = (
        name for name in changed_keys(today.nodes, nodes) if name in nodes and name in today.nodes
    )
    if any(nodes[name].node.readiness != today.nodes[name].node.readiness for name in changed):
        yield from (Label.FOUND, Label.UNSURE, Label.AUTOSCALER)


def _room_has_changed(evidence: Evidence, today: ClusterView) -> bool:
    """Return whether the nodes that lack room have more or less of it than they have today."""

    def most_free(cluster: ClusterView, resource: str, names: Iterable[str]) -> int:
        nodes = filter(None, map(cluster.nodes.get, names))
        return max((node.free(resource) for node in nodes), default=0)

    if evidence.shortage is None:
        return False
    return any(
        most_free(today, resource, names) != most_free(evidence.cluster, resource, names)
        for resource, names in evidence.shortage.causes_by_resource.items()
    )
