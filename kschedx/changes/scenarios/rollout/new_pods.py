"""The search for a pod that would block a rollout if it were created during that rollout.

For example, a StatefulSet deletes `db-0`. If a Deployment scales up at that moment, its new pod can
take the freed capacity, and the new `db-0` stays Pending.

Any pod could be created at any time, so the search is limited in three ways. Each simulation adds
only one new pod, at the moment when a pod of the rollout stops. The new pod is an extra replica of
an existing workload that can still create one. It must fit no node before the rollout, so that it
can only get capacity that the rollout frees.
"""

from collections.abc import Iterator, Mapping, Sequence
from itertools import chain, islice
from typing import Final
from weakref import WeakKeyDictionary

from kschedx.base.record import Record, replace
from kschedx.base.work import extra_work_limit
from kschedx.changes.scenarios.rollout.description import format_requests
from kschedx.changes.scenarios.rollout.report import ArrivalSearch, NewPod
from kschedx.model.api.meta import ObjectMeta
from kschedx.model.api.pod import Pod, PodStatus
from kschedx.model.api.scheduling import PREEMPT_NEVER
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.ownership import ONE_PER_NODE, Owner
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.effect_reader import active_pods_of
from kschedx.replay.simulate.initial_state import InitialState
from kschedx.replay.simulate.kubelet import MAX_FREED_SLOTS
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.rollout import SimulatedRollout

MAX_SIMULATED_CASES: Final = 4
"""Maximum number of new pods that are simulated for one rollout."""

ExtraPods = Mapping[Owner, PodView]
"""One hypothetical extra pod for each workload whose next pod would fit no node."""
_SAMPLE_SIZE: Final = 32
"""Approximate number of nodes in the sample that is used for a quick fit check.

All nodes are checked only if the pod fits no node of the sample. In most clusters, it fits one.
"""
_extra_pods_cache: Final = WeakKeyDictionary[ClusterView, ExtraPods]()
"""Cached results of `extra_pods`, keyed by the cluster's state before any rollout."""


def extra_pods(control_plane: ControlPlane, snapshot: Snapshot) -> ExtraPods:
    """Return one extra pod for each workload whose next pod would fit no node.

    The pods with the highest priority come first, because they are the hardest for a rollout to
    preempt.
    """
    state = control_plane.initial_state(snapshot)
    if state.cluster not in _extra_pods_cache:
        _extra_pods_cache[state.cluster] = _compute_extra_pods(control_plane, state)
    return _extra_pods_cache[state.cluster]


def _compute_extra_pods(control_plane: ControlPlane, state: InitialState) -> ExtraPods:
    extra: dict[Owner, PodView] = {}
    for owner in sorted(state.store.pods.owners()):
        example = state.store.pods[min(state.store.pods.keys_of(owner))]
        # One more pod would have a claim of its own, about which nothing is known.
        has_claim = any(volume.persistent_volume_claim for volume in example.pod.spec.volumes)
        if owner.kind in ONE_PER_NODE or has_claim or _has_all_its_pods(owner, state):
            continue
        # The pods of a ReplicaSet count for the Deployment that controls it.
        workload = state.store.owner_of(owner) or owner
        # A StatefulSet, say, may be owned by an operator's resource. File its pod under the name
        # that its rollout has, or it would be taken for a competitor of its own workload.
        if isinstance(state.store.workloads.get(owner), Rollable):
            workload = state.store.top_owner(owner)
        pod = _make_extra_pod(example, workload, state)
        if not _may_get_node(pod, control_plane, state.cluster):
            extra.setdefault(workload, pod)
    by_priority = sorted(extra, key=lambda workload: (-extra[workload].priority, str(workload)))
    return {workload: extra[workload] for workload in by_priority}


def _has_all_its_pods(owner: Owner, state: InitialState) -> bool:
    """Return whether the owner is a Job that runs only once, and has created all its pods.

    It may still replace a pod that fails, but that pod frees its own room.
    """
    job = state.store.workloads.get(owner)
    if job is None or job.metadata.controller is not None or job.remaining_pods is None:
        return False
    return job.remaining_pods <= len(state.store.active_pods_of(owner))


def _stopped_workloads(simulated: SimulatedRollout) -> set[Owner]:
    """Return the workloads that the change deletes or scales to 0 before the rollout frees room."""
    world = simulated.world
    emptied: set[Owner] = set()
    for event in world.events:
        if event.code == "stopped" and event.workload == simulated.owner:
            break
        if event.code == "deleted" and event.workload is not None:
            workload = world.store.workloads.get(event.workload)
            if event.workload in world.deleted_workloads or (workload and not workload.replicas):
                emptied.add(event.workload)
    return emptied


def _make_extra_pod(live: LivePod, workload: Owner, state: InitialState) -> PodView:
    """Return a pending copy of the pod, under a name that no other pod has."""
    name = f"{workload.name}-new"
    while f"{workload.namespace}/{name}" in state.store.pods:
        name += "-2"
    metadata = ObjectMeta(name=name, namespace=workload.namespace, labels=live.pod.labels)
    return state.cluster.view(_as_pending(replace(live.pod, metadata=metadata)))


def _as_pending(pod: Pod) -> Pod:
    return replace(pod.with_spec(node_name=""), status=PodStatus(phase="Pending"))


def _may_get_node(pod: PodView, control_plane: ControlPlane, cluster: ClusterView) -> bool:
    """Return whether the pod might get a node, directly or by preemption.

    The result is also True for a pod that the scheduler would not try to schedule.
    """
    if control_plane.scheduler.pre_enqueue_rejection(pod, cluster) is not None:
        return True
    rules = control_plane.scheduler.rules_if_tried(pod, cluster)
    stride = 1 + len(cluster.nodes) // _SAMPLE_SIZE
    sample = islice(cluster.nodes.values(), 0, None, stride)
    if rules is not None and any(map(rules.fits, sample)):
        return True
    decision = control_plane.decisions.session([pod], cluster)[pod.key]
    can_preempt = decision.preemption is not None and bool(decision.preemption.nominatable_nodes)
    return bool(decision.best_nodes or decision.unknown_reason) or can_preempt


def search_blocking_pod(
    simulated: SimulatedRollout, extra: ExtraPods
) -> tuple[ArrivalSearch, NewPod | None, SimulatedRollout]:
    """Search for one newly created pod that would make the rollout get stuck.

    `simulated` is the rollout without new pods. It is simulated again with one pod of `extra` at a
    time, the most harmful first. Return what the search has covered, the blocking pod, and the
    rollout that this pod blocks. If no pod blocks, the last two are None and `simulated`.
    """
    rolling_owners = simulated.world.store.with_replica_sets(simulated.owner)
    left_out = {*rolling_owners, *_stopped_workloads(simulated)}
    extra = {owner: pod for owner, pod in extra.items() if owner not in left_out}
    found = _HarmfulPodSearch(simulated).search(extra) if extra else _HarmfulCases([], [])
    harmful_cases = [*found.blocking, *found.less_harmful]
    harmful_cases += _earlier_arrivals(harmful_cases, simulated)
    cases = harmful_cases[:MAX_SIMULATED_CASES]
    for run_count, (workload, stopping_key) in enumerate(cases, 1):
        pod = extra[workload]
        run = replace(simulated.rollout, extra_pods_by_trigger={stopping_key: pod.pod}).simulate()
        if not run.succeeds and run.world.settled and not run.world.not_checked:
            needs = format_requests(pod.requests)
            new_pod = NewPod(pod.key, str(workload), stopping_key, pod.priority, needs, workload)
            search = ArrivalSearch(len(extra), run_count, complete=False, bound=MAX_SIMULATED_CASES)
            return search, new_pod, run
    # The simulation keeps the state of the cluster for only so many stopped pods.
    saw_all_stops = not extra or len(simulated.world.freed) < MAX_FREED_SLOTS
    found_all = saw_all_stops and not found.is_out_of_work
    complete = found_all and len(harmful_cases) <= MAX_SIMULATED_CASES
    may_block_untried = len(found.blocking) > MAX_SIMULATED_CASES or (
        bool(found.blocking) and not saw_all_stops
    )
    search = ArrivalSearch(
        len(extra),
        len(cases),
        complete,
        MAX_SIMULATED_CASES,
        leaves_doubt=may_block_untried or found.is_out_of_work,
        has_quota_rivals=bool(simulated.world.resting.woken - {simulated.owner}),
    )
    return search, None, simulated


def _earlier_arrivals(
    cases: Sequence[tuple[Owner, str]], simulated: SimulatedRollout
) -> list[tuple[Owner, str]]:
    """Return further cases, in which the pods of `cases` come when the first old pod stops.

    A Deployment creates a replacement before the old pod has stopped, so a pod that comes at that
    stop is behind it in the queue. One that came earlier and has waited for room is ahead of it.
    """
    world = simulated.world
    stops = [old.key for old, _ in world.freed if world.store.workload_of(old) == simulated.owner]
    # A replacement with the old pod's name is created only after that pod has stopped.
    reused_keys = {live.key for live in simulated.pods}
    earlier = dict.fromkeys((owner, stops[0]) for owner, key in cases if key not in reused_keys)
    return [case for case in earlier if case not in cases]


class _HarmfulCases(Record):
    """The cases in which a new pod could harm a rollout.

    A case is a pair: the workload that gets a new pod, and the key of the old pod that stops at
    that moment.
    """

    blocking: list[tuple[Owner, str]]
    """The cases that leave no capacity for the old pod's replacement."""
    less_harmful: list[tuple[Owner, str]]
    is_out_of_work: bool = False
    """Whether the work limit has ended the search."""


class _HarmfulPodSearch:
    """Finds hypothetical new pods that could take the nodes which a rollout needs.

    A pod can take a node if it fits there or can preempt there.
    """

    def __init__(self, simulated: SimulatedRollout) -> None:
        world = simulated.world
        self._world = world
        self._pods = simulated.pods
        self._freed = [
            (old, cluster)
            for old, cluster in world.freed
            if world.store.workload_of(old) == simulated.owner
        ]
        """Each stopped pod of the workload, with the state of the cluster once it had stopped."""
        freed_nodes = {old.node for old, _ in self._freed}
        self._moved_to = sorted({live.node for live in self._pods} - freed_nodes - {""})
        """The other nodes on which the workload has pods at the end."""
        self._later_stops: dict[str, LivePod] = {}
        """A stopped pod for each further node, for which the simulation has kept no state."""
        if len(world.freed) >= MAX_FREED_SLOTS:
            kept = {live.uid for live in self._pods}
            for old in active_pods_of(simulated.owner, world.initial.store):
                if old.uid not in kept and old.node not in freed_nodes:
                    self._later_stops.setdefault(old.node, old)

    def search(self, extra: ExtraPods) -> _HarmfulCases:
        """Return the harmful cases, and stop once more of them block than can be simulated."""
        blocking: list[tuple[Owner, str]] = []
        less_harmful: list[tuple[Owner, str]] = []
        is_over_work_limit = extra_work_limit()
        for workload, pod in extra.items():
            for old, cluster in chain(self._freed, self._later_room_for(pod)):
                if len(blocking) > MAX_SIMULATED_CASES:
                    return _HarmfulCases(blocking, [])
                if is_over_work_limit():
                    return _HarmfulCases(blocking, less_harmful, is_out_of_work=True)
                blocks = self._blocks(pod, old, cluster)
                if blocks:
                    blocking.append((workload, old.key))
                elif blocks is not None:  # the pod fits there, but so does the replacement
                    less_harmful.append((workload, old.key))
        return _HarmfulCases(blocking, less_harmful)

    def _later_room_for(self, pod: PodView) -> Iterator[tuple[LivePod, ClusterView]]:
        """Yield each of the later stops that may make room for `pod`, with the cluster after it.

        That cluster is an estimate: the last state that was kept, without the stopped pod.
        """
        if not self._later_stops:
            return
        _, cluster = self._world.freed[-1]
        rules = self._world.scheduler.rules_if_tried(pod, cluster)
        for name, old in self._later_stops.items():
            if rules is None or (node := cluster.nodes.get(name)) is None:
                continue
            victims = _preemptible_pods(pod, node)
            removed = tuple(view for view in node.pods if view.key == old.key or view in victims)
            if rules.fits(node, removed=removed):
                yield old, cluster.without_pods([old.key])

    def _blocks(self, pod: PodView, old: LivePod, cluster: ClusterView) -> bool | None:
        """Return whether `pod` could take the capacity that the replacement of `old` needs.

        `pod` is a hypothetical new pod, and `old` is a pod that the rollout replaces. The check
        covers the node of `old`, and any node to which the rollout moved a pod. Returns None if
        `pod` can use none of these nodes, even by preemption.
        """
        rules = self._world.scheduler.rules_if_tried(pod, cluster)
        names = (old.node, *(name for name in self._moved_to if name != old.node))
        nodes = [cluster.nodes[name] for name in names if name in cluster.nodes]
        if rules is None:
            return None
        fitting = [node for node in nodes if rules.fits(node)]
        if not fitting:
            for node in nodes:
                victims = _preemptible_pods(pod, node)
                if victims and rules.fits(node, removed=victims):
                    return True
            return None
        replacement = self._replacement(old, cluster)
        replacement_rules = self._world.scheduler.rules_if_tried(replacement, cluster)
        if replacement_rules is None:
            return True
        return not all(replacement_rules.fits(node, added=(pod,)) for node in fitting)

    def _replacement(self, old: LivePod, cluster: ClusterView) -> PodView:
        """Return the pod that replaces `old` in the rollout, as a pending pod.

        This is the new pod with the same name, if there is one. Otherwise it is any new pod of the
        workload.
        """
        with_same_name = [live for live in self._pods if live.key == old.key]
        candidates = with_same_name or [*self._pods, old]
        return cluster.view(_as_pending(candidates[0].pod))


def _preemptible_pods(pod: PodView, node: NodeView) -> tuple[PodView, ...]:
    if pod.pod.spec.preemption_policy == PREEMPT_NEVER:
        return ()
    return tuple(other for other in node.pods if other.priority < pod.priority)
