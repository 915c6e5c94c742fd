"""Finds the new pods and Volcano jobs of the manifests that get no node, or cannot start on it.

Only certain problems are reported here; the module `unknowns` has the uncertain ones. Each result
is an `Obstacle`: a pair of a `RiskTopic`, which is the kind of problem, and a `RiskOrigin`, which
has the workload and the words for the user.
"""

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
from kschedx.changes.detection.new_pods.pending import NewPods, count_wanted_pods
from kschedx.changes.detection.pod_counts import format_pods_would_not
from kschedx.changes.verdicts.origin import Grounds, RiskOrigin
from kschedx.changes.verdicts.risk import Obstacle, RiskTopic
from kschedx.model.cluster.status.needs import NeedKind
from kschedx.replay.simulate import kubelet
from kschedx.rows.row import Label, Row

if TYPE_CHECKING:
    from kschedx.changes.detection.new_pods.volcano_jobs import VolcanoJobOutcome


def unplaced_pods(analysis: NewPodAnalysis) -> Iterator[Obstacle]:
    """Yield the workloads whose new pods get no node, cannot use a volume, or are not admitted."""
    new_pods = analysis.new_pods
    kueue = analysis.kueue
    # Leave out the CronJobs whose next run had no room before the change either.
    rejected = [
        pending
        for pending in new_pods.pending
        if pending.is_rejected and pending.target.shown_name not in analysis.without_room_anyway
    ]
    rejected_for_volumes = [pending for pending in rejected if pending.first_pod.blocked_by_volumes]
    # For a job in a queue, the replay of Kueue decides, as it knows what the flavor adds to pods.
    rejected_otherwise = (
        pending
        for pending in rejected
        if not pending.first_pod.blocked_by_volumes
        and pending.target.shown_name not in analysis.decided_by_kueue
    )

    without_node = list(new_pods.explain_pending(rejected_otherwise))
    if kueue:
        without_node += kueue.without_nodes()
    without_node += _too_many_pods(new_pods)
    without_node += _pods_with_node_name(new_pods)
    without_node += _pods_without_volume(new_pods.applied)
    without_node += _waiting_volcano_jobs(analysis.volcano_jobs)
    for origin in without_node:
        yield RiskTopic.NO_NODE, origin

    # `driver` is set if the volume may allow a second node, which makes it only a doubt.
    attached_elsewhere = (
        blocked.risk_origin() for blocked in new_pods.blocked_volumes if not blocked.volume.driver
    )
    for origin in (*new_pods.explain_pending(rejected_for_volumes), *attached_elsewhere):
        yield RiskTopic.UNUSABLE_CLAIM, origin

    if kueue:
        for origin in kueue.never_admitted():
            yield RiskTopic.NOT_ADMITTED, origin


def _too_many_pods(new_pods: NewPods) -> Iterator[RiskOrigin]:
    """Report workloads with more pods than the nodes could hold even if they were empty."""
    for workload in new_pods.partly_simulated:
        if (excess := workload.wanted_pod_count - workload.pod_capacity) > 0:
            name = workload.target.shown_name
            wanted = workload.wanted_pod_count
            yield RiskOrigin(
                name,
                f"at least {excess} of the {wanted} pods of {name} would not get a node",
                f"even empty nodes would hold only {workload.pod_capacity}",
                suspect_fields=suspects.replica_fields(wanted),
                amount=excess,
            )


def _pods_with_node_name(new_pods: NewPods) -> Iterator[RiskOrigin]:
    """Report pods that cannot start on the node named in their spec.nodeName.

    Either the node does not exist, or its kubelet rejects the pod.
    """
    applied = new_pods.applied
    if applied.before.has_unread_nodes:
        return
    nodes = new_pods.applied.world.cluster.nodes
    for target in applied.new_or_scaled_targets:
        for live in applied.pods(target):
            if not live.node or live.ready or live.terminal:
                continue
            rows: list[Row] = []
            if live.node in nodes:
                refusal = kubelet.admission_failure(live, nodes[live.node])
                if refusal is None:
                    continue
                _, message = refusal
                why = f"the kubelet of {live.node} refuses it: {message}"
            else:
                why = f"node {live.node} does not exist"
                if nodes:  # the name may be misspelt, so list the most similar names first
                    rows.append(Row(Label.FOUND, join_names(nearest_first(live.node, nodes))))
            prefix = "" if target.is_bare_pod else "a pod of "
            headline = f"{prefix}{target.shown_name} would not start on the node that it names"
            field = suspects.in_pod("nodeName")
            # A kubelet judges the whole pod, but a missing node is missing for any pod.
            grounds = Grounds((live.node,), is_complete=live.node not in nodes)
            origin = RiskOrigin(
                target.shown_name,
                headline,
                why,
                tuple(rows),
                suspect_fields=(field,),
                grounds=grounds,
            )
            yield replace(origin, facts=WrongNodeName(applied, target, live))
            break  # one pod stands for its workload


def _pods_without_volume(applied: SimulatedApply) -> Iterator[RiskOrigin]:
    """Report pods that stay Pending because the provisioner of their claim is broken."""
    for target in applied.new_or_scaled_targets:
        obstacles = (applied.world.cannot_start.get(live.uid) for live in applied.pods(target))
        reasons = (
            obstacle.clause
            for obstacle in obstacles
            if obstacle and obstacle.need_kind is NeedKind.VOLUME
        )
        if why := next(reasons, ""):
            prefix = "" if target.is_bare_pod else "a pod of "
            headline = f"{prefix}{target.shown_name} would stay Pending"
            yield RiskOrigin(target.shown_name, headline, why, about="provisioner")


def _waiting_volcano_jobs(jobs: Sequence[VolcanoJobOutcome]) -> Iterator[RiskOrigin]:
    """Report the jobs whose PodGroup Volcano would not start."""
    for job in jobs:
        # A job that could not be replayed has no group. A state `is_problem` if the job waits.
        if (group := job.group) is not None and group.state.is_problem:
            member_rows = (
                Row(Label.NODES, f"{pods}: {why}") for pods, why in group.members_by_reason()
            )
            yield RiskOrigin(
                job.name,
                f"{job.name} would wait",
                group.reason,
                (*group.rows, *map(Row.as_detail, member_rows)),
                suspect_fields=suspects.fields_for_gang(cause.code for cause in group.causes),
                amount=max(group.min_member, 1),
            )


def unstartable_pods(analysis: NewPodAnalysis) -> Iterator[Obstacle]:
    """Yield the workloads whose new pods get a node, but lack a volume or a network there."""
    obstacles_in_templates = analysis.applied.start_obstacles
    for target, obstacles in analysis.new_pods.never_started:
        first = obstacles[0]
        if first in obstacles_in_templates.get(target.shown_name, ()):
            continue  # a fault of the template, such as a missing Secret, is reported separately
        wanted = count_wanted_pods(analysis.new_pods.applied, target)
        blocked_pods = len(obstacles)
        origin = RiskOrigin(
            target.shown_name,
            format_pods_would_not(blocked_pods, wanted, target.shown_name, "start"),
            first.clause,
            about="obstacle",
            amount=blocked_pods,
            blames_other_object=True,
        )
        yield start_topic(first), origin
