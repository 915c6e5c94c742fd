"""Starts: what the templates of new pods say about their start, in one simulation."""

from collections.abc import Hashable

from kschedx.base.record import replace
from kschedx.model.api.core import ServiceAccount
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.cluster.ownership import Owner
from kschedx.model.cluster.pod_starts import PodStart
from kschedx.model.cluster.required_objects import lost_account
from kschedx.model.cluster.start_obstacles import OS_LABEL, StartObstacle
from kschedx.model.snapshot.admission.requirements import REQUIRES
from kschedx.model.snapshot.admission.start_settings import START, start_settings_of
from kschedx.model.snapshot.admission.unread_fields import IS_DRAFT
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.simulate.initial_state import InitialState
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.store import ObjectStore


class Starts:
    """The obstacles, doubts and delays of new pods. Each is found once for a template."""

    def __init__(self, initial: InitialState, store: ObjectStore) -> None:
        self._initial = initial
        self._store = store
        self._found: dict[Hashable, tuple[Snapshot, list[StartObstacle]]] = {}
        self._doubted: dict[Owner, PodStart] = {}
        self.created_accounts: set[str] = set()
        self.doubts: dict[Owner, StartObstacle] = {}
        """Why the pods of a workload, which start in the simulation, may not in the cluster."""

    def delay_of(self, live: LivePod) -> int:
        """Return the seconds before a pod's probes begin."""
        source = self._source(live)
        delays = self._initial.start_delays
        key = source.metadata.annotations.get(START) or _owner_of(live, self._store)
        if key not in delays:
            settings = start_settings_of(source, self._initial.snapshot)
            delays[key] = settings.delay_seconds if settings else 0
        return delays[key]

    def obstacle_of(self, live: LivePod, node: Node, cluster: Snapshot) -> StartObstacle | None:
        """Return what certainly keeps a pod from becoming Ready, and note what only may."""
        owner = _owner_of(live, self._store)
        source = self._source(live)
        stored = self._initial.store.workloads.get(owner)
        is_as_stored = source is stored and self._store.workloads.get(owner) is stored
        if is_as_stored and not (cluster.read_keys or self.has_changed(cluster)):
            return None
        systems = frozenset(filter(None, [node.labels.get(OS_LABEL)]))
        start = PodStart(source, live.pod.spec, stored, cluster, systems)
        marks = source.metadata.annotations
        images = (c.image for c in live.pod.spec.containers)
        key = (
            live.owner or owner,
            live.revision,
            marks.get(START),
            marks.get(REQUIRES),
            systems,
            *images,
        )
        if key not in self._found or _differ(self._found[key][0], cluster):
            lost = lost_account(source, self._initial.snapshot, cluster, self.created_accounts)
            self._found[key] = (cluster, [*lost, *start.obstacles()])
        for obstacle in self._found[key][1]:
            # A placeholder must not hide what goes wrong once a pipeline has filled it in.
            if obstacle.is_certain and not (marks.get(IS_DRAFT) and obstacle.may_be_filled_in):
                return obstacle
            self.doubts.setdefault(owner, obstacle)
            self._doubted[owner] = start
        return None

    def has_changed(self, cluster: Snapshot) -> bool:
        """Return whether the change has written objects that pods may need."""
        return bool(cluster.rewritten) or _differ(self._initial.snapshot, cluster)

    def drop_settled_doubts(self, cluster: Snapshot) -> None:
        """Forget the doubts about objects that the change has written since."""
        for owner, start in list(self._doubted.items()):
            found = replace(start, cluster=cluster).obstacles()
            if not found:
                del self.doubts[owner], self._doubted[owner]

    def _source(self, live: LivePod) -> Object:
        """Return the pod if its template was written, and else the workload before the change."""
        if START in (marks := live.pod.metadata.annotations) or REQUIRES in marks:
            return live.pod
        stored = self._initial.store.workloads.get(_owner_of(live, self._store))
        return stored or self._store.source_of(live)


def _owner_of(live: LivePod, store: ObjectStore) -> Owner:
    return store.workload_of(live) or Owner.of(live.pod)


def _differ(one: Snapshot, other: Snapshot) -> bool:
    """Return whether two snapshots may differ in the objects that pods need to start."""
    accounts = (each.objects.get(ServiceAccount) for each in (one, other))
    is_same = one.rewritten == other.rewritten and one.may_gain_objects == other.may_gain_objects
    return not is_same or next(accounts) is not next(accounts)
