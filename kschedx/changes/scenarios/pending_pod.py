"""The diagnosis of a pod that is Pending at the end of a simulation."""

from collections.abc import Iterable, Iterator
from typing import Final

from kschedx.base.overlay import changed_keys
from kschedx.base.record import replace
from kschedx.changes.scenarios.summary import Summary
from kschedx.diagnosis.explain.evidence import Evidence, evidence_without_autoscaler
from kschedx.diagnosis.explain.forecasts.if_pods_leave import deadlock_of
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.autoscalers.scale_up import ScaleUp
from kschedx.replay.simulate.autoscaler import cluster_now, scale_up
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.world import World

_MAX_REASON_WORDS: Final = 18
"""The verdict of a simulation also says where it stops, and who would be down."""


def evidence_of(world: World, live: LivePod) -> Evidence:
    """Replay the scheduler for a pod that is Pending at the end of a simulation."""
    cluster = cluster_now(world)
    workloads = dict(world.store.workloads)
    if live.owner in workloads and world.initial.has(live):
        del workloads[live.owner]  # the pod was not made from a template that the simulation wrote
    # Diagnoses look up the workloads, including the ReplicaSets that the simulation has created.
    cluster = cluster.with_snapshot(cluster.snapshot.with_objects(workloads.values()))
    others = {} if world.scheduler.serves(live.view) else world.batch_schedulers
    scheduler = others.get(live.pod.spec.scheduler_name, world.scheduler)
    return evidence_without_autoscaler(scheduler, live.view.pod, cluster)


def with_old_pods(evidence: Evidence, world: World) -> Evidence:
    """Return the evidence with the old pods of the pod's rollout, if only they are in its way."""
    attempt = evidence.attempt
    is_rejected_by_nodes = attempt.held is None and attempt.prefilter is None
    if attempt.winners or not (is_rejected_by_nodes and world.scheduler.serves(attempt.pod)):
        return evidence
    deadlock = deadlock_of(attempt.pod, evidence.cluster, world.scheduler)
    return replace(evidence, what_if=replace(evidence.what_if, deadlock=deadlock))


def evidence_with_autoscaler(world: World, live: LivePod) -> Evidence:
    """Like `evidence_of`, with the reason why the autoscaler adds no node for the pod."""
    evidence = with_autoscaler(evidence_of(world, live), world)
    return replace(evidence, planned=not world.initial.has(live))


def with_autoscaler(evidence: Evidence, world: World) -> Evidence:
    """Return the evidence with the reason why the autoscaler adds no node, if there is one."""
    answer = scale_up(world, evidence.pod)
    if answer is None or (answer.adds and not answer.trouble):
        return evidence

    def replay(pod: Pod) -> ScaleUp:
        return answer if pod == evidence.pod else scale_up(world, pod) or answer

    return replace(evidence, replay_autoscaler=replay)


def pending_summary(evidence: Evidence, name: str, today: ClusterView | None = None) -> Summary:
    """Return the reason and the rows that `why` would show for the pod, which is called `name`.

    `today` is the cluster before the simulation.
    """
    from kschedx.diagnosis.explain.diagnoses.capacity.lacks_room import too_little
    from kschedx.diagnosis.explain.diagnoses.table import diagnose
    from kschedx.diagnosis.explain.investigation import Investigation

    symptom = f"{name} stays Pending"
    if evidence.attempt.winners:
        return Summary("it fits a node, but nothing makes the scheduler retry it", symptom=symptom)
    # No leads: they rest on events and ages, which a simulated pod does not have.
    found = Investigation(evidence, diagnose(evidence), needs=(), leads=())
    rows = (row.as_detail() if row.label is Label.PREEMPTION else row for row in found.rows)
    later = set(_about_later_state(evidence, today)) if today is not None else set()
    rows = (replace(r, text=f"by then, {r.text}") if r.label in later else r for r in rows)
    shortage = evidence.shortage
    if shortage is not None and shortage.others and len(found.reason.split()) > _MAX_REASON_WORDS:
        lack = too_little(shortage, evidence)
        every = *rows, Row(Label.NODES, found.reason, is_replayed=True)
        return Summary(f"the nodes that it may use have {lack}", every, symptom=symptom)
    shared = found.diagnosis.shared_reason(evidence)
    return Summary(found.reason, tuple(rows), symptom=symptom, shared_cause=shared)


def _about_later_state(evidence: Evidence, today: ClusterView) -> Iterator[Label]:
    """Yield the labels of the rows that would otherwise seem to describe the cluster as it is."""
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

    short = evidence.shortage.short if evidence.shortage is not None else {}
    return any(
        most_free(today, *lack) != most_free(evidence.cluster, *lack) for lack in short.items()
    )
