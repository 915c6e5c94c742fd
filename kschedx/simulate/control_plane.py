"""ControlPlane: a scheduler and perhaps an autoscaler beside an API server, for any number of runs."""

from __future__ import annotations

import copy
from collections import Counter
from collections.abc import Callable, Mapping
from functools import cached_property
from types import MappingProxyType
from typing import Final

from kschedx.api.node import Node
from kschedx.api.numbers import parse_integer
from kschedx.api.pod import Pod
from kschedx.api.policy import PodDisruptionBudget
from kschedx.api.record import Record
from kschedx.api.release import Release
from kschedx.autoscalers.autoscaler import Autoscaler
from kschedx.cluster.accounting import Accounting
from kschedx.cluster.attachments import Attached, attached
from kschedx.cluster.budgets import BudgetIndex
from kschedx.cluster.clock import Calendar, Seconds
from kschedx.cluster.ownership import Owner, owner_of
from kschedx.cluster.views import ClusterView, PodView
from kschedx.engine.scheduler import Ability, Scheduler
from kschedx.simulate.live_pod import LivePod
from kschedx.simulate.shared_views import SharedViews
from kschedx.simulate.store import ObjectStore
from kschedx.snapshot.kinds import WORKLOADS
from kschedx.snapshot.snapshot import Snapshot

SIMULATED: Final = "simulated-"
"""How the uid of an object begins that a run has created."""
_LONG_AGO: Final = -(10**9)


class Autoscaling(Record):
    """Which autoscaler a cluster has."""

    of: Callable[[ClusterView], Autoscaler]
    node_start_seconds: Seconds
    """From the decision until the new node is ready."""


class ControlPlane:
    """A scheduler and an API server. What one run finds out makes the next one faster."""

    def __init__(
        self,
        scheduler: Scheduler,
        server: Release,
        others: Mapping[str, Scheduler] = MappingProxyType({}),
        autoscaling: Autoscaling | None = None,
    ) -> None:
        """`server`: the release of the API server and its controllers.

        `others`: schedulerName -> the scheduler that pods with this name call for.

        Raises KschedxError for a scheduler that cannot simulate what happens over time.
        """
        scheduler.require(Ability.PLAY)
        self.scheduler = scheduler
        self.server = server
        self.autoscaling = autoscaling
        self.others = others
        self.decisions = scheduler.decisions()
        self.views = SharedViews(scheduler.accounting)
        self._initial_states: dict[int, InitialState] = {}

    def with_own_decisions(self) -> ControlPlane:
        """The same, but what runs find out of the scheduler stays apart."""
        other = copy.copy(self)
        other.decisions = self.scheduler.decisions()
        other.views = SharedViews(self.scheduler.accounting)
        return other

    def scheduler_for(self, pod: Pod) -> Scheduler:
        """The scheduler that decides about this pod."""
        return self.others.get(pod.spec.scheduler_name, self.scheduler)

    def initial_state(self, snapshot: Snapshot) -> InitialState:
        """How runs on this snapshot begin."""
        state = self._initial_states.get(id(snapshot))
        if state is None:
            first = next(iter(self._initial_states.values()), None)
            state = InitialState.of(snapshot, self.scheduler.accounting, first)
            self._initial_states[id(snapshot)] = state
        return state


class InitialState(Record, dict=True):
    """The cluster at second 0, which all simulations of one snapshot share."""

    snapshot: Snapshot
    cluster: ClusterView
    calendar: Calendar
    store: ObjectStore
    """The pods and workloads at the start. Each simulation changes its own copy."""
    active: Mapping[Owner, int]
    """How many active pods a controller has."""
    dead_nodes: frozenset[str]
    """Nodes that are missing, unreachable or not Ready: their kubelets do nothing."""

    @cached_property
    def last_serial(self) -> int:
        """The snapshot may come from another run: its generated names and uids are taken."""
        uids = (live.uid for live in self.store.pods.values() if live.uid.startswith(SIMULATED))
        return max((parse_integer(uid.removeprefix(SIMULATED)) or 0 for uid in uids), default=0)

    @cached_property
    def unsettled(self) -> tuple[LivePod, ...]:
        """Pods that a kubelet may be starting or stopping."""
        return tuple(
            live
            for live in self.store.pods.values()
            if live.node and not live.stuck and (live.terminating or not live.ready)
        )

    @cached_property
    def attached(self) -> Mapping[str, Attached]:
        """Where volumes are attached that only one node can use."""
        return attached(self.snapshot, self.snapshot.all(Pod).values())

    @cached_property
    def budgets(self) -> BudgetIndex:
        """The disruption budgets and the pods that they cover."""
        return BudgetIndex(self.snapshot.all(PodDisruptionBudget), self.snapshot.all(Pod).values())

    @classmethod
    def of(
        cls, snapshot: Snapshot, accounting: Accounting, like: InitialState | None = None
    ) -> InitialState:
        """O(pods + nodes). What is the same in `like` is taken from there.

        That saves time, and decisions are remembered by view.
        """
        cluster = ClusterView.of(snapshot, accounting, like.cluster if like is not None else None)
        calendar = Calendar.of(snapshot)
        known = like.store.pods if like is not None and like.calendar == calendar else {}
        views = cluster.pod_views()
        dead = {name for name, node in snapshot.all(Node).items() if _is_dead(node)}
        pods: dict[str, LivePod] = {}
        active: Counter[Owner] = Counter()
        for key, pod in snapshot.all(Pod).items():
            if pod.spec.node_name and pod.spec.node_name not in cluster.nodes:
                dead.add(pod.spec.node_name)
            view = views.get(key) or cluster.view(pod)
            live, stuck = known.get(key), pod.spec.node_name in dead
            if live is None or live.view is not view or live.stuck != stuck:
                live = _live_pod(view, calendar, stuck=stuck)
            pods[key] = live
            if live.owner is not None:
                active[live.owner] += live.active
        workloads = (item for kind in WORKLOADS for item in snapshot.all(kind).values())
        store = ObjectStore(pods, workloads)
        return cls(snapshot, cluster, calendar, store, active, frozenset(dead))


def _is_dead(node: Node) -> bool:
    return any(t.key == "node.kubernetes.io/unreachable" for t in node.spec.taints) or any(
        c.type == "Ready" and c.status != "True" for c in node.status.conditions
    )


def _live_pod(view: PodView, calendar: Calendar, *, stuck: bool) -> LivePod:
    """A pod of the snapshot."""
    pod = view.pod
    condition = pod.condition("Ready")
    ready = condition is not None and condition.status == "True"
    unreported = not pod.status.conditions and pod.status.phase in ("", "Running")
    since: Seconds | None = None
    if pod.spec.node_name and not pod.terminal and (ready or unreported) and not stuck:
        stated = calendar.seconds(condition.last_transition_time) if condition else None
        since = min(stated, 0) if stated is not None else _LONG_AGO
    created = calendar.seconds(pod.metadata.creation_timestamp) or 0
    return LivePod(view, owner_of(pod.metadata), min(created, 0), since, stuck)
