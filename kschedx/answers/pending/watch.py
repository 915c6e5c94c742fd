"""Computes one report of `kschedx watch`: the Pending pods, grouped by workload and cause.

Each entry says how long its pods have waited, and for how many of them preemption or a new node
would help. `Evidence` holds the results of kschedx's *replay* of the scheduler for one pod. A
*blocker* is one cause with the nodes on which it rejects the pod, and the *diagnosis* is the
overall explanation of the pod.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from datetime import datetime
from functools import cache, partial
from typing import Final

from kschedx.advice.edits.added_nodes import AddNode
from kschedx.answers.pending.replay import AllReplays, Replay, map_pending, pods_in
from kschedx.answers.pending.subjects import held_up_workloads
from kschedx.answers.question.setup import Setup
from kschedx.base.parallel import ParallelMap, map_sequentially
from kschedx.base.record import replace
from kschedx.diagnosis.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.if_pods_leave import PreemptionSummary, PreemptionVerdict
from kschedx.diagnosis.investigation import investigate
from kschedx.diagnosis.rejections.all_nodes import Rejections, rejections_of
from kschedx.diagnosis.rejections.blockers import Blocker
from kschedx.diagnosis.rejections.funnel import FunnelStage
from kschedx.diagnosis.situation import CAPACITY_CODES, FITS_NO_NODE, Situation
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import CPU
from kschedx.model.cluster.scheduling.placement import ZONE
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.workloads.ownership import top_controller_of
from kschedx.model.ecosystem.taints import TEMPORARY
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.watch import FaultyWorkload, PendingWorkload, WatchReport
from kschedx.replay.engine.causes.cause import FilterResult
from kschedx.replay.engine.causes.placement import NodeCordoned, UntoleratedTaint
from kschedx.replay.engine.plugin import CycleError
from kschedx.replay.engine.scheduler import Ability

_UNKNOWN_SITUATIONS: Final = (
    Situation.NOT_CHECKED,
    Situation.NO_NODES,
    Situation.SCHEDULER_ERROR,
    Situation.SCHEDULER_NOT_SERVED,
)
"""The situations in which it is unknown what would help a pod."""
_STAGES_BY_FOLDER: Final[Mapping[str, tuple[FunnelStage, ...]]] = frozendict() | {
    "capacity": (FunnelStage.HARDWARE, FunnelStage.CAPACITY),
    "devices": (FunnelStage.HARDWARE, FunnelStage.CAPACITY),
    "neighbours": (FunnelStage.STATE, FunnelStage.NEIGHBOURS, FunnelStage.CAPACITY),
    "nodes": (
        FunnelStage.PINNED,
        FunnelStage.RESERVED,
        FunnelStage.LABELS,
        FunnelStage.TAINTS,
        FunnelStage.STATE,
    ),
}
"""For each folder of `diagnosis/diagnoses`, the classes of causes that it explains."""
_AddNodeFunction = Callable[[AddNode, ClusterView], ClusterView]
"""A function that adds a node to a cluster. It is cached, because most pods try the same nodes."""


def watch(
    snapshot: Snapshot,
    setup: Setup,
    namespace: str | None,
    now: datetime,
    spread: ParallelMap = map_sequentially,
) -> WatchReport:
    """Summarize the Pending pods by workload and cause.

    `now` is used if the snapshot does not say when it was taken. `spread` may explain the pods in
    parallel.
    """
    replays = AllReplays(snapshot, setup)
    with suppress(ValueError):
        now = datetime.fromisoformat(snapshot.taken_at or "")
    namespace, pods = pods_in(snapshot, namespace)
    summarize = partial(_summarize_pod, add_node=cache(AddNode.apply_to_cluster))
    workloads: dict[tuple[str, str, str], PendingWorkload] = {}
    # Pods that the scheduler treats alike share one summary, so add what differs between them.
    for pod, summary in map_pending(replays, pods, summarize, spread):
        controller = top_controller_of(pod, snapshot)
        workload = f"{controller.kind}/{controller.name}" if controller is not None else ""
        key = pod.namespace, workload, summary.cause
        pod_entry = replace(summary, workload=workload, seconds=_age_in_seconds(pod, now))
        workloads[key] = (
            _merge_entries(workloads[key], pod_entry) if key in workloads else pod_entry
        )
    faulty = (
        FaultyWorkload(
            entry.namespace,
            f"{entry.kind}/{entry.name}",
            entry.diagnosis.code,
            entry.missing,
            entry.diagnosis.reason,
        )
        for entry in held_up_workloads(replays, namespace)
        if entry.is_fault
    )
    return WatchReport(tuple(workloads[key] for key in sorted(workloads)), tuple(faulty))


def _summarize_pod(replay: Replay, pod: Pod, add_node: _AddNodeFunction) -> PendingWorkload:
    """Return the cause of one pod and what would help it, without its workload and age."""
    evidence = replay.evidence(pod, with_drift=False)
    investigation = investigate(evidence)
    rejections = rejections_of(evidence) or Rejections()
    return PendingWorkload(
        namespace=pod.namespace,
        workload="",
        cause=_main_cause_code(evidence, investigation.diagnosis, rejections),
        pods=1,
        preemption_helps=_preemption_helps(evidence.situation, rejections.preemption),
        new_node_helps=_new_node_helps(evidence, rejections.blockers, replay, add_node),
        seconds=0,
        reason=investigation.shared_reason or investigation.diagnosis.state(evidence),
    )


def _merge_entries(entry: PendingWorkload, pod_entry: PendingWorkload) -> PendingWorkload:
    """Return a workload's entry with the entry for one more of its pods added."""
    # Prefer to show the reason of a pod that preemption does not help.
    # `preemption_helps` counts the pods that it helps, and is None if that is unknown.
    helps_all_so_far = entry.preemption_helps == entry.pods
    is_first_not_helped = helps_all_so_far and not pod_entry.preemption_helps
    return replace(
        entry,
        reason=pod_entry.reason if is_first_not_helped else entry.reason,
        pods=entry.pods + pod_entry.pods,
        preemption_helps=_add_if_known(entry.preemption_helps, pod_entry.preemption_helps),
        new_node_helps=_add_if_known(entry.new_node_helps, pod_entry.new_node_helps),
        seconds=max(entry.seconds, pod_entry.seconds),
    )


def _add_if_known(first: int | None, second: int | None) -> int | None:
    return None if first is None or second is None else first + second


def _main_cause_code(evidence: Evidence, diagnosis: Diagnosis, rejections: Rejections) -> str:
    """Return the code of the main reason why a pod is Pending."""
    if rejections.early_rejection is not None:  # The pod is rejected before any node is checked.
        return rejections.early_rejection.causes[0].code
    if rejections.blockers and evidence.situation in FITS_NO_NODE:
        # The first blocker may be about nodes that the pod is not meant for. Use it only if it is
        # among the causes that the diagnosis is about, and else take the most common of those.
        # The folder of the diagnosis's class, such as "capacity", tells which causes those are.
        diagnosis_folder = type(diagnosis).__module__.split(".")[-2]
        stages = _STAGES_BY_FOLDER.get(diagnosis_folder, ())
        node_groups = [group for group in evidence.funnel.remaining_groups if group.stage in stages]
        node_groups.sort(key=lambda group: -len(group.nodes))
        explained_codes = [group.cause.code for group in node_groups]
        first_blocker_code = rejections.blockers[0].cause.code
        return (
            first_blocker_code
            if first_blocker_code in explained_codes or not explained_codes
            else explained_codes[0]
        )
    # These two situations do not say why the pod is still Pending.
    is_vague = evidence.situation in (Situation.ALREADY_PLACED, Situation.FITS_NOW)
    return diagnosis.code if is_vague else evidence.situation


def _age_in_seconds(pod: Pod, now: datetime) -> int:
    """Return the seconds since the pod was created; 0 if that is unknown."""
    try:
        created = datetime.fromisoformat(pod.metadata.creation_timestamp or "")
        return max(0, int((now - created).total_seconds()))
    except ValueError, TypeError:
        return 0


def _preemption_helps(situation: Situation, preemption: PreemptionSummary | None) -> int | None:
    """Return 1 if preemption would get the pod a node, 0 if not, and None if that is unknown."""
    if situation in _UNKNOWN_SITUATIONS:
        return None
    if preemption is not None and preemption.verdict is PreemptionVerdict.NOT_CHECKED:
        return None
    return int(preemption is not None and preemption.verdict is PreemptionVerdict.WOULD_EVICT)


def _new_node_helps(
    evidence: Evidence, blockers: Sequence[Blocker], replay: Replay, add_node: _AddNodeFunction
) -> int | None:
    """Return 1 if a new node would help the pod, 0 if not, and None if that is unknown.

    A new node helps if the autoscaler would add one, or if a copy of an existing node would fit the
    pod.
    """
    if evidence.scale_up is not None and evidence.scale_up.adds:
        return 1
    if evidence.situation in _UNKNOWN_SITUATIONS:
        return None
    if evidence.situation not in FITS_NO_NODE:
        return 0
    if Ability.FILTER_NODE not in replay.scheduler.abilities:
        return None
    helps: int | None = 0
    rules = None
    for new_node in _propose_new_nodes(blockers, replay.cluster):
        cluster = add_node(new_node, replay.cluster)
        try:
            if rules is not None and rules.rejected_by_node_alone(
                cluster.nodes[new_node.first_node_name]
            ):
                # Preparing rules is expensive. Those of the previous node are enough to see that
                # this node is too small, for example.
                continue
            rules = replay.scheduler.prepare_rules(evidence.attempt.pod, cluster)
            verdicts = rules.verdicts_on(cluster.nodes[new_node.first_node_name])
        except CycleError:
            return None
        if not verdicts:  # No rule rejects the pod on the new node.
            return 1
        if all(verdict.outcome is FilterResult.NOT_CHECKED for verdict in verdicts):
            helps = None  # It is unknown for this node, but a later one may still fit.
    return helps


def _propose_new_nodes(blockers: Sequence[Blocker], cluster: ClusterView) -> Iterator[AddNode]:
    """Yield hypothetical new nodes on which to try the pod.

    Each is a copy of an existing node, with one copy per combination of size and zone, the
    largest first. A node is skipped if its copy would reject the pod too, such as for a missing
    label.
    """
    unsuitable: set[str] = set()
    for blocker in blockers:
        if _affects_new_node(blocker):
            unsuitable.update(blocker.nodes)
    size_groups = sorted(
        cluster.node_index.by_size, key=lambda group: -group[0].allocatable.get(CPU, 0)
    )
    for nodes in size_groups:
        # The order is reversed so that the first node of each zone is the one that stays.
        by_zone = {
            node.labels.get(ZONE): node for node in reversed(nodes) if node.name not in unsuitable
        }
        yield from map(AddNode.of, by_zone.values())


def _affects_new_node(blocker: Blocker) -> bool:
    """Return whether this reason for rejecting a pod would also apply to a new, identical node.

    For example, a missing label would apply. Being full or cordoned would not.
    """
    cause = blocker.cause
    is_temporary = cause.code == NodeCordoned.code or (
        cause.code == UntoleratedTaint.code and cause.facts["key"].startswith(TEMPORARY)
    )
    return (
        not is_temporary
        and cause.code not in CAPACITY_CODES
        and cause.outcome is FilterResult.UNRESOLVABLE
    )
