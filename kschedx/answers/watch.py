"""The `watch` command's answer: the Pending pods, grouped by workload.

It shows their age and what would help them.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from datetime import datetime
from functools import cache, partial
from typing import Final

from kschedx.advice.edits.added_nodes import AddNode
from kschedx.answers.replay import AllReplays, Replay, map_pending, pods_in
from kschedx.answers.setup import Setup
from kschedx.answers.subjects import faulty_workloads
from kschedx.base.parallel import ParallelMap, map_sequentially
from kschedx.base.record import replace
from kschedx.diagnosis.explain.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.forecasts.if_pods_leave import PreemptionSummary, PreemptionVerdict
from kschedx.diagnosis.explain.investigation import investigate
from kschedx.diagnosis.explain.obstacles import Obstacles, obstacles_of
from kschedx.diagnosis.explain.rejections.blockers import Blocker
from kschedx.diagnosis.explain.rejections.funnel import FunnelStage
from kschedx.diagnosis.explain.situation import CAPACITY_CODES, FITS_NO_NODE, Situation
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import CPU
from kschedx.model.cluster.ownership import top_controller_of
from kschedx.model.cluster.placement import ZONE
from kschedx.model.cluster.views import ClusterView
from kschedx.model.ecosystem.taints import TEMPORARY
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.watch import FaultyWorkload, PendingWorkload, WatchReport
from kschedx.replay.engine.causes.cause import FilterResult
from kschedx.replay.engine.causes.placement import NodeCordoned, UntoleratedTaint
from kschedx.replay.engine.plugin import CycleError
from kschedx.replay.engine.scheduler import Ability

_UNKNOWN: Final = (
    Situation.NOT_CHECKED,
    Situation.NO_NODES,
    Situation.SCHEDULER_ERROR,
    Situation.SCHEDULER_NOT_SERVED,
)
"""The situations in which it is unknown what would help a pod."""
_STAGES: Final[Mapping[str, tuple[FunnelStage, ...]]] = {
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
"""The kinds of causes that the diagnoses of each folder are about."""
_AddNode = Callable[[AddNode, ClusterView], ClusterView]
"""Returns the cluster with a new node. It is cached, because most pods try the same ones."""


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
    summarize = partial(_summarize, add_node=cache(AddNode.apply_to_cluster))
    workloads: dict[tuple[str, str, str], PendingWorkload] = {}
    for pod, alike in map_pending(replays, pods, summarize, spread):
        top = top_controller_of(pod, snapshot)
        workload = f"{top.kind}/{top.name}" if top is not None else ""
        key = pod.namespace, workload, alike.cause
        one = replace(alike, workload=workload, seconds=_age(pod, now))
        workloads[key] = _merge(workloads[key], one) if key in workloads else one
    faulty = (
        FaultyWorkload(
            entry.namespace,
            f"{entry.kind}/{entry.name}",
            entry.diagnosis.code,
            entry.missing,
            entry.diagnosis.reason,
        )
        for entry in faulty_workloads(replays, namespace)
    )
    return WatchReport(tuple(workloads[key] for key in sorted(workloads)), tuple(faulty))


def _summarize(replay: Replay, pod: Pod, add_node: _AddNode) -> PendingWorkload:
    """Return the cause of one pod and what would help it, without its workload and age."""
    evidence = replay.evidence(pod, with_drift=False)
    found = investigate(evidence)
    obstacles = obstacles_of(evidence) or Obstacles()
    return PendingWorkload(
        namespace=pod.namespace,
        workload="",
        cause=_cause(evidence, found.diagnosis, obstacles),
        pods=1,
        preemption_helps=_preemption_helps(evidence.situation, obstacles.preemption),
        new_node_helps=_new_node_helps(evidence, obstacles.blockers, replay, add_node),
        seconds=0,
        reason=found.shared_reason or found.diagnosis.state(evidence),
    )


def _merge(some: PendingWorkload, one: PendingWorkload) -> PendingWorkload:
    is_worse = some.preemption_helps == some.pods and not one.preemption_helps
    return replace(
        some,
        reason=one.reason if is_worse else some.reason,
        pods=some.pods + one.pods,
        preemption_helps=_sum(some.preemption_helps, one.preemption_helps),
        new_node_helps=_sum(some.new_node_helps, one.new_node_helps),
        seconds=max(some.seconds, one.seconds),
    )


def _sum(some: int | None, one: int | None) -> int | None:
    return None if some is None or one is None else some + one


def _cause(evidence: Evidence, diagnosis: Diagnosis, obstacles: Obstacles) -> str:
    """Return the code of the main reason why a pod is Pending."""
    if obstacles.rejection is not None:
        return obstacles.rejection.causes[0].code
    if obstacles.blockers and evidence.situation in FITS_NO_NODE:
        stages = _STAGES.get(type(diagnosis).__module__.split(".")[-2], ())
        left = [group for group in evidence.funnel.left if group.stage in stages]
        codes = [group.cause.code for group in sorted(left, key=lambda group: -len(group.nodes))]
        first = obstacles.blockers[0].cause.code  # it may be on nodes that the pod does not want
        return first if first in codes or not codes else codes[0]
    is_vague = evidence.situation in (Situation.ALREADY_PLACED, Situation.FITS_NOW)
    return diagnosis.code if is_vague else evidence.situation


def _age(pod: Pod, now: datetime) -> int:
    """Return the seconds since the pod was created; 0 if that is unknown."""
    try:
        created = datetime.fromisoformat(pod.metadata.creation_timestamp or "")
        return max(0, int((now - created).total_seconds()))
    except (ValueError, TypeError):
        return 0


def _preemption_helps(situation: Situation, preemption: PreemptionSummary | None) -> int | None:
    """Return 1 if preemption would get the pod a node, 0 if not, and None if that is unknown."""
    if situation in _UNKNOWN:
        return None
    if preemption is not None and preemption.verdict is PreemptionVerdict.NOT_CHECKED:
        return None
    return int(preemption is not None and preemption.verdict is PreemptionVerdict.WOULD_EVICT)


def _new_node_helps(
    evidence: Evidence, blockers: Sequence[Blocker], replay: Replay, add_node: _AddNode
) -> int | None:
    """Return 1 if a new node would help the pod, 0 if not, and None if that is unknown.

    A new node helps if the autoscaler would add one, or if a copy of an existing node would fit the
    pod.
    """
    if evidence.scale_up is not None and evidence.scale_up.adds:
        return 1
    if evidence.situation in _UNKNOWN:
        return None
    if evidence.situation not in FITS_NO_NODE:
        return 0
    if Ability.FILTER_NODE not in replay.scheduler.abilities:
        return None
    helps: int | None = 0
    rules = None
    for edit in _new_nodes(blockers, replay.cluster):
        cluster = add_node(edit, replay.cluster)
        try:
            if rules is not None and rules.rejected_by_node_alone(cluster.nodes[edit.name]):
                continue  # such as a node that is too small; this saves preparing the rules again
            rules = replay.scheduler.rules(evidence.attempt.pod, cluster)
            verdicts = rules.verdicts_on(cluster.nodes[edit.name])
        except CycleError:
            return None
        if not verdicts:
            return 1
        if all(verdict.outcome is FilterResult.NOT_CHECKED for verdict in verdicts):
            helps = None
    return helps


def _new_nodes(blockers: Sequence[Blocker], cluster: ClusterView) -> Iterator[AddNode]:
    """Yield hypothetical new nodes on which to try the pod.

    Each is a copy of an existing node, with one copy per combination of size and zone, the
    largest first. A node is skipped if its copy would reject the pod too, such as for a missing
    label.
    """
    unsuitable = {name for b in blockers if _affects_new_node(b) for name in b.nodes}
    for nodes in sorted(cluster.index.by_size, key=lambda same: -same[0].allocatable.get(CPU, 0)):
        by_zone = {n.labels.get(ZONE): n for n in reversed(nodes) if n.name not in unsuitable}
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
