"""The new pods and Volcano jobs that get no node, or cannot start on theirs."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

from kschedx.base.record import replace
from kschedx.base.similar import nearest_first
from kschedx.base.words import join_names
from kschedx.changes.deploy.manifests.simulated import SimulatedApply
from kschedx.changes.detection import suspects
from kschedx.changes.detection.facts import WrongNodeName
from kschedx.changes.detection.failed_starts import start_topic
from kschedx.changes.detection.new_pods.analysis import NewPodAnalysis
from kschedx.changes.detection.new_pods.pending import NewPods, wanted_pods
from kschedx.changes.detection.pod_counts import pods_would_not
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import Obstacle, RiskTopic
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.cluster.needs import NeedKind
from kschedx.replay.simulate import kubelet

if TYPE_CHECKING:
    from kschedx.changes.detection.new_pods.volcano_jobs import JobOutcome


def unplaced_pods(analysis: NewPodAnalysis) -> Iterator[Obstacle]:
    """Yield the workloads whose new pods get no node, or cannot use their volumes there."""
    new_pods = analysis.new_pods
    kueue = analysis.kueue
    rejected = [
        pending
        for pending in new_pods.pending
        if pending.rejected and pending.target.shown not in analysis.without_room_anyway
    ]
    by_volumes = [pending for pending in rejected if pending.first.blocked_by_volumes]
    others = (p for p in rejected if not p.first.blocked_by_volumes)
    for origin in (
        *new_pods.without_nodes(
            p for p in others if p.target.shown not in analysis.placed_by_kueue
        ),
        *(kueue.without_nodes() if kueue else ()),
        *_too_many_pods(new_pods),
        *_pods_with_node_name(new_pods),
        *_pods_without_volume(new_pods.applied),
        *_waiting_jobs(analysis.volcano_jobs),
    ):
        yield RiskTopic.NO_NODE, origin
    attached = (each.origin() for each in new_pods.blocked_volumes if not each.volume.driver)
    for origin in (*new_pods.without_nodes(by_volumes), *attached):
        yield RiskTopic.UNUSABLE_CLAIM, origin
    for origin in kueue.never_admitted() if kueue else ():
        yield RiskTopic.NOT_ADMITTED, origin


def _too_many_pods(new_pods: NewPods) -> Iterator[RiskOrigin]:
    """Report workloads with more pods than the nodes could hold even if they were empty."""
    for workload in new_pods.partly_simulated:
        if (excess := workload.wanted - workload.capacity) > 0:
            name = workload.target.shown
            wanted = workload.wanted
            yield RiskOrigin(
                name,
                f"at least {excess} of the {wanted} pods of {name} would not get a node",
                f"even empty nodes would hold only {workload.capacity}",
                suspects=suspects.replicas(wanted),
                amount=excess,
            )


def _pods_with_node_name(new_pods: NewPods) -> Iterator[RiskOrigin]:
    """Report pods that cannot start on the node named in their spec.nodeName.

    Either the node does not exist, or its kubelet rejects the pod.
    """
    applied = new_pods.applied
    nodes = new_pods.applied.world.cluster.nodes
    for target in applied.new_or_scaled:
        for live in applied.pods(target):
            if not live.node or live.ready or live.terminal:
                continue
            why = f"node {live.node} does not exist"
            rows = list[Row]()
            if live.node in nodes:
                refusal = kubelet.admission_failure(live, nodes[live.node])
                if refusal is None:
                    continue
                why = f"the kubelet of {live.node} refuses it: {refusal[1]}"
            elif nodes:
                rows.append(Row(Label.FOUND, join_names(nearest_first(live.node, nodes))))
            pod = "" if target.is_bare_pod else "a pod of "
            headline = f"{pod}{target.shown} would not start on the node that it names"
            field = suspects.in_pod("nodeName")
            found = RiskOrigin(target.shown, headline, why, tuple(rows), suspects=(field,))
            yield replace(found, facts=WrongNodeName(applied, target, live))
            break


def _pods_without_volume(applied: SimulatedApply) -> Iterator[RiskOrigin]:
    """Report pods that stay Pending because the provisioner of their claim is broken."""
    for target in applied.new_or_scaled:
        lacks = filter(None, (applied.world.cannot_start.get(p.uid) for p in applied.pods(target)))
        if why := next((each.clause for each in lacks if each.need is NeedKind.VOLUME), ""):
            headline = (
                f"{'' if target.is_bare_pod else 'a pod of '}{target.shown} would stay Pending"
            )
            yield RiskOrigin(target.shown, headline, why, about="provisioner")


def _waiting_jobs(jobs: Sequence[JobOutcome]) -> Iterator[RiskOrigin]:
    for job in jobs:
        if (group := job.group) is not None and group.state.finding:
            members = (Row(Label.NODES, f"{pods}: {why}") for pods, why in group.members())
            yield RiskOrigin(
                job.name,
                f"{job.name} would wait",
                group.reason,
                (*group.rows, *map(Row.as_detail, members)),
                suspects=suspects.of_gang(cause.code for cause in group.causes),
                amount=max(group.min_member, 1),
            )


def unstartable_pods(analysis: NewPodAnalysis) -> Iterator[Obstacle]:
    """Yield the pods that lack a volume or a network, unless their template is at fault."""
    in_templates = analysis.applied.start_obstacles
    for target, lacks in analysis.new_pods.never_started:
        if lacks[0] in in_templates.get(target.shown, ()):
            continue
        wanted = wanted_pods(analysis.new_pods.applied, target)
        origin = RiskOrigin(
            target.shown,
            pods_would_not(len(lacks), wanted, target.shown, "start"),
            lacks[0].clause,
            about="obstacle",
            amount=len(lacks),
            blames_other_object=True,
        )
        yield start_topic(lacks[0]), origin
