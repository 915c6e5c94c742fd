"""The `watch` command's answer: the Pending pods, grouped by workload.

It shows their age and what would help them.
"""

from __future__ import annotations

from collections import ChainMap
from collections.abc import Iterator, Sequence
from contextlib import suppress
from datetime import datetime
from typing import Final

from kschedx.answers.replay import AllReplays
from kschedx.answers.setup import Setup
from kschedx.answers.why import MIN_PODS_FOR_PARALLEL, WhyQuestion, why_pending
from kschedx.api.pod import Pod
from kschedx.api.quantity import CPU
from kschedx.api.record import replace
from kschedx.api.spread import ParallelMap, map_sequentially, split_into_parts
from kschedx.api.words import OnProgress, no_progress
from kschedx.cluster.ownership import top_controller_of
from kschedx.cluster.placement import ZONE
from kschedx.cluster.views import ClusterView
from kschedx.ecosystem.taints import TEMPORARY
from kschedx.engine.causes.cause import Outcome
from kschedx.engine.causes.placement import NodeCordoned, UntoleratedTaint
from kschedx.engine.plugin import CycleError
from kschedx.engine.scheduler import Ability
from kschedx.explain.blockers import Blocker
from kschedx.explain.explanation import Explanation
from kschedx.explain.preemption_summary import PreemptionVerdict
from kschedx.explain.situation import CAPACITY_CODES, FITS_NO_NODE, Situation
from kschedx.fixes.edits.nodes import AddNode
from kschedx.reports.watch import PendingWorkload, WatchReport
from kschedx.snapshot.snapshot import Snapshot

_UNKNOWN: Final = (
    Situation.NOT_CHECKED,
    Situation.NO_NODES,
    Situation.SCHEDULER_ERROR,
    Situation.SCHEDULER_NOT_SERVED,
)
"""The situations in which it is unknown what would help a pod."""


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
    workloads: dict[tuple[str, str, str], PendingWorkload] = {}
    question = WhyQuestion(namespace=namespace, with_kueue=False, spread=spread)
    explanations = why_pending(question, replays).explanations

    def try_new_nodes(part: Sequence[Explanation], _: OnProgress) -> dict[str, int | None]:
        return {each.pod.key: _new_node_helps(each, snapshot, replays) for each in part}

    parts = split_into_parts(explanations, MIN_PODS_FOR_PARALLEL)
    new_node_helps = ChainMap(*spread(try_new_nodes, parts, no_progress))
    for explanation in explanations:
        evicts = _preemption_helps(explanation)
        cause, reason = _cause(explanation)
        for reference in explanation.pods:
            pod = snapshot.all(Pod)[reference.key]
            top = top_controller_of(pod, snapshot)
            workload = f"{top.kind}/{top.name}" if top is not None else ""
            key = pod.namespace, workload, cause
            previous = workloads.get(key)
            one = PendingWorkload(
                namespace=pod.namespace,
                workload=workload,
                cause=cause,
                pods=1,
                preemption_helps=evicts,
                new_node_helps=new_node_helps[explanation.pod.key],
                seconds=_age(pod, now),
                reason=reason,
            )
            workloads[key] = one if previous is None else _merge(previous, one)
    return WatchReport(tuple(workloads[key] for key in sorted(workloads)))


def _merge(some: PendingWorkload, one: PendingWorkload) -> PendingWorkload:
    return replace(
        some,
        pods=some.pods + one.pods,
        preemption_helps=_sum(some.preemption_helps, one.preemption_helps),
        new_node_helps=_sum(some.new_node_helps, one.new_node_helps),
        seconds=max(some.seconds, one.seconds),
    )


def _sum(some: int | None, one: int | None) -> int | None:
    return None if some is None or one is None else some + one


def _cause(explanation: Explanation) -> tuple[str, str]:
    """Return the code of the main reason why a pod is Pending, and that reason in words."""
    reason = explanation.diagnosis.shared_reason or explanation.diagnosis.state
    if explanation.rejection:
        return explanation.rejection[0].code, reason
    if explanation.blockers and explanation.situation in FITS_NO_NODE:
        return explanation.blockers[0].cause.code, reason
    if explanation.situation is Situation.ALREADY_PLACED:
        return explanation.diagnosis.code, reason
    return explanation.situation, reason


def _age(pod: Pod, now: datetime) -> int:
    """Return the seconds since the pod was created; 0 if that is unknown."""
    try:
        created = datetime.fromisoformat(pod.metadata.creation_timestamp or "")
        return max(0, int((now - created).total_seconds()))
    except (ValueError, TypeError):
        return 0


def _preemption_helps(explanation: Explanation) -> int | None:
    """Return 1 if preemption would get the pod a node, 0 if not, and None if that is unknown."""
    preemption = explanation.preemption
    if explanation.situation in _UNKNOWN:
        return None
    if preemption is not None and preemption.verdict is PreemptionVerdict.NOT_CHECKED:
        return None
    return int(preemption is not None and preemption.verdict is PreemptionVerdict.WOULD_EVICT)


def _new_node_helps(
    explanation: Explanation, snapshot: Snapshot, replays: AllReplays
) -> int | None:
    """Return 1 if a new node would help the pod, 0 if not, and None if that is unknown.

    A new node helps if the autoscaler would add one, or if a copy of an existing node would fit the
    pod.
    """
    if explanation.scale_up is not None and explanation.scale_up.adds:
        return 1
    if explanation.situation in _UNKNOWN:
        return None
    if explanation.situation not in FITS_NO_NODE:
        return 0
    pod = snapshot.all(Pod)[explanation.pod.key]
    replay = replays.of(pod)
    if Ability.FILTER_NODE not in replay.scheduler.abilities:
        return None
    helps: int | None = 0
    rules = None
    for edit in _new_nodes(explanation, replay.cluster):
        _, cluster = edit.apply(pod, replay.cluster)
        try:
            if rules is not None and rules.rejected_by_node_alone(cluster.nodes[edit.name]):
                continue  # such as a node that is too small; this saves preparing the rules again
            rules = replay.scheduler.rules(cluster.view(pod), cluster)
            verdicts = rules.verdicts_on(cluster.nodes[edit.name])
        except CycleError:
            return None
        if not verdicts:
            return 1
        if all(verdict.outcome is Outcome.NOT_CHECKED for verdict in verdicts):
            helps = None
    return helps


def _new_nodes(explanation: Explanation, cluster: ClusterView) -> Iterator[AddNode]:
    """Yield hypothetical new nodes on which to try the pod.

    Each is a copy of an existing node, with one copy per combination of size and zone, the
    largest first. A node is skipped if its copy would reject the pod too, such as for a missing label.
    """
    unsuitable = {name for b in explanation.blockers if _affects_new_node(b) for name in b.nodes}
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
        and cause.outcome is Outcome.UNRESOLVABLE
    )
