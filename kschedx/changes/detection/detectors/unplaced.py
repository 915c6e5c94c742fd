"""Detects the new pods and queued jobs that get no node, or cannot start on it.

Only certain problems are risks, and the detector `unchecked_pods` has the uncertain ones. If the
runs follow the workload's rollout, it gets stuck there, and the detector `stuck` reports that.
"""

from collections.abc import Iterator, Sequence

from kschedx.base.similar import nearest_first
from kschedx.base.words import format_count, join_names
from kschedx.changes.detection import suspects
from kschedx.changes.detection.detectors.stuck import (
    as_seen_in_runs,
    risk_of_stopped_pods,
    unless_helped,
)
from kschedx.changes.detection.facts import WrongNodeName
from kschedx.changes.detection.failed_starts import start_topic
from kschedx.changes.detection.new_pods.facts import NewPods
from kschedx.changes.detection.pod_counts import format_pods_would_not
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.origin import Grounds, RiskOrigin
from kschedx.changes.verdicts.risk import Risk, RiskTopic
from kschedx.model.cluster.wording.names import relative_name
from kschedx.replay.simulate import kubelet
from kschedx.rows.row import Label, Row
lazy from kschedx.changes.detection.new_pods.pending import describe_pending_pods
lazy from kschedx.changes.detection.new_pods.volcano_jobs import VolcanoJobOutcome


def detect(change: ChangeResult) -> Iterator[Risk]:
    """Yield the workloads whose new pods get no node, cannot use a volume, or are not admitted."""
    for risk in _risks(change):
        yield unless_helped(as_seen_in_runs(risk, change), change)


def _risks(change: ChangeResult) -> Iterator[Risk]:
    placed = [pods for pods in change.new_pods if pods.is_read_pod_by_pod]
    kueue = change.kueue
    origins_by_topic = {
        RiskTopic.NO_NODE: (
            *_rejected_pods(placed, for_volumes=False),
            *(kueue.without_nodes if kueue else ()),
            *_too_many_pods(placed),
            *_pods_on_wrong_nodes(placed),
            *_pods_without_volume(placed),
            *_waiting_volcano_jobs(change.volcano_jobs),
        ),
        RiskTopic.UNUSABLE_CLAIM: (
            *_rejected_pods(placed, for_volumes=True),
            *(describe_blocked_volume(pods) for pods in placed if pods.waits_for_volume),
        ),
        RiskTopic.NOT_ADMITTED: kueue.never_admitted if kueue else (),
    }
    for topic, origins in origins_by_topic.items():
        yield from (risk_of_stopped_pods(topic, origin) for origin in origins)
    yield from _unstartable_pods(placed)


def _rejected_pods(placed: Sequence[NewPods], *, for_volumes: bool) -> Iterator[RiskOrigin]:
    """Report the pods that the scheduler rejects, either for their volumes or for another cause."""
    for pods in placed:
        if (pod := pods.rejected_pod) and pod.blocked_by_volumes == for_volumes:
            yield describe_pending_pods(pods, pod, placed)


def _too_many_pods(placed: Sequence[NewPods]) -> Iterator[RiskOrigin]:
    """Report workloads with more pods than the nodes could hold even if they were empty."""
    for pods in placed:
        if excess := pods.excess_count:
            wanted = pods.wanted_count
            yield RiskOrigin(
                pods.name,
                f"at least {excess} of the {wanted} pods of {pods.name} would not get a node",
                f"even empty nodes would hold only {pods.capacity_if_partly_simulated}",
                suspect_fields=suspects.replica_fields(wanted),
                amount=excess,
            )


def _pods_on_wrong_nodes(placed: Sequence[NewPods]) -> Iterator[RiskOrigin]:
    """Report pods that cannot start on the node named in their spec.nodeName."""
    for pods in placed:
        if (live := pods.on_wrong_node) is None:
            continue
        nodes = pods.world.cluster.nodes
        rows: list[Row] = []
        if live.node in nodes and (refusal := kubelet.admission_failure(live, nodes[live.node])):
            _, message = refusal
            why = f"the kubelet of {live.node} refuses it: {message}"
        else:
            why = f"node {live.node} does not exist"
            if nodes:  # the name may be misspelt, so list the most similar names first
                rows.append(Row(Label.FOUND, join_names(nearest_first(live.node, nodes))))
        prefix = "" if pods.target.is_bare_pod else "a pod of "
        yield RiskOrigin(
            pods.name,
            f"{prefix}{pods.name} would not start on the node that it names",
            why,
            tuple(rows),
            facts=WrongNodeName(pods.run, pods.target, live),
            suspect_fields=(suspects.in_pod("nodeName"),),
            # A kubelet judges the whole pod, but a missing node is missing for any pod.
            grounds=Grounds((live.node,), is_complete=live.node not in nodes),
        )


def _pods_without_volume(placed: Sequence[NewPods]) -> Iterator[RiskOrigin]:
    """Report pods that stay Pending because the provisioner of their claim is broken."""
    for pods in placed:
        if obstacle := pods.broken_provisioner:
            prefix = "" if pods.target.is_bare_pod else "a pod of "
            headline = f"{prefix}{pods.name} would stay Pending"
            yield RiskOrigin(pods.name, headline, obstacle.clause, about="provisioner")


def _waiting_volcano_jobs(jobs: Sequence[VolcanoJobOutcome]) -> Iterator[RiskOrigin]:
    """Report the jobs whose PodGroup Volcano would not start."""
    for job in jobs:
        if (group := job.group) and job.waits:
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


def describe_blocked_volume(pods: NewPods) -> RiskOrigin:
    """Report pods that would not start, because a volume is in use on another node."""
    volume = pods.blocked_volumes[0]
    blocked = len(pods.blocked_volumes)
    claim = relative_name(volume.claim, pods.name.namespace)
    rows = [Row(Label.NEEDS, f"the volume of claim {claim}")]
    if volume.pod_count:
        rows.append(Row(Label.USED_BY, f"{format_count(volume.pod_count, 'pod')} on {volume.node}"))
    else:
        rows.append(Row(Label.FOUND, f"it stays attached to {volume.node}"))
    if volume.driver:  # only set if it is unknown whether the driver attaches volumes
        rows.append(Row(Label.UNSURE, f"whether {volume.driver} can attach it to two nodes"))
    else:
        rows.append(Row(Label.WHY, "only one node can use it at a time (Multi-Attach error)"))
    return RiskOrigin(
        pods.name,
        format_pods_would_not(blocked, pods.wanted_count, pods.name, "start"),
        "its volume is attached to another node",
        tuple(rows),
        suspect_fields=tuple(suspects.claim_name_fields(volume.claim)),
        about=f"volume of {volume.claim}",
        amount=blocked,
        grounds=Grounds.only(volume.claim),
    )


def _unstartable_pods(placed: Sequence[NewPods]) -> Iterator[Risk]:
    """Yield the workloads whose new pods get a node, but lack a volume or a network there."""
    for pods in placed:
        if obstacles := pods.node_obstacles:
            verb = "become Ready" if obstacles[0].blocks_only_readiness else "start"
            origin = RiskOrigin(
                pods.name,
                format_pods_would_not(len(obstacles), pods.wanted_count, pods.name, verb),
                obstacles[0].clause,
                about="obstacle",
                amount=len(obstacles),
                blames_other_object=True,
            )
            yield risk_of_stopped_pods(start_topic(obstacles[0]), origin)
