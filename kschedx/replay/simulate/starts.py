"""Tells the simulated kubelet whether a new pod can start, and how long its probes wait.

A simulated change, such as `kubectl apply`, can create pods that get a node but never become Ready,
for example because a Secret is missing. Such a reason is a `StartObstacle`. A certain obstacle
stops the pod in the simulation. With an uncertain one, the pod starts, and the obstacle is kept as
a doubt that the answer can mention. An unchanged template is checked too, unless one of its pods
has really started: a refused or Pending pod may hide a missing ConfigMap.

A snapshot's `written_configs` has the Secrets and ConfigMaps that the simulated change writes. Its
`config_makers` are the new Jobs and operators that may create further ones.
"""

from collections.abc import Hashable
from typing import NamedTuple

from kschedx.base.record import replace
from kschedx.model.api.core import ServiceAccount
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.workloads.job import NEXT_RUN_SUFFIX, CronJob, Job
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.startup.pod_starts import PodStart
from kschedx.model.cluster.startup.required_objects import (
    deleted_account_obstacles,
    lacks_requirement,
    requirements_met_by_running,
)
from kschedx.model.cluster.startup.start_obstacles import OS_LABEL, StartObstacle
from kschedx.model.cluster.startup.started_pods import has_started, sources_of
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.cluster.workloads.revisions import without_hash
from kschedx.model.snapshot.admission.start_settings import start_settings_of
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.simulate.initial_state import InitialState
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.store import ObjectStore


class _TemplateHistory(NamedTuple):
    """What the cluster shows of a pod template that the simulated change has not written."""

    source: Object
    """The workload, or its earlier revision, that has the template's probes and references."""
    has_started: bool
    """Whether a real pod of the template has started."""
    lacks_requirement: bool
    """Whether the input shows that a ConfigMap, Secret or key of the template is gone."""


class StartChecks:
    """The start obstacles and probe delays of the new pods in one simulation.

    The results are cached, because all pods of one template have the same ones.
    """

    def __init__(self, initial: InitialState, store: ObjectStore) -> None:
        self._initial = initial
        self._store = store
        self._obstacle_cache: dict[Hashable, tuple[Snapshot, list[StartObstacle]]] = {}
        """For each template, the cluster in which it was last checked, and the obstacles there."""
        self._checks_with_doubts: dict[Owner, PodStart] = {}
        """For each workload in `doubts`, the check that can be repeated to settle the doubt."""
        self._histories: dict[tuple[Owner | None, str], _TemplateHistory] = {}
        """By a pod's controller and revision label, the results of `_history_of`."""
        self.checked: dict[Hashable, tuple[Object, Object | None]] = {}
        """The source of each template that got a new pod, and its workload before the change."""
        self.assumed_configs: set[ObjectName] = set()
        """The ConfigMaps and Secrets that a script's commands have taken to exist."""
        self.created_accounts: set[str] = set()
        """The keys of the ServiceAccounts that the simulated change has written."""
        self.doubts: dict[Owner, StartObstacle] = {}
        """Why the pods of a workload, which start in the simulation, may not start for real."""

    def probe_delay_of(self, live: LivePod) -> int:
        """Return the longest initialDelaySeconds of the pod's startup and readiness probes.

        The probes of sidecars in `initContainers` do not count.
        """
        source = self._source_of_settings(live)
        if (settings := source.metadata.facts.start_settings) is not None:
            return settings.delay_seconds
        delays = self._initial.start_delays
        key = _workload_or_pod(live, self._store)
        if key not in delays:
            settings = start_settings_of(source, self._initial.snapshot)
            delays[key] = settings.delay_seconds if settings else 0
        return delays[key]

    def obstacle_of(self, live: LivePod, node: Node, cluster: Snapshot) -> StartObstacle | None:
        """Return what certainly keeps a pod on `node` from becoming Ready; None if nothing does.

        An uncertain obstacle is added to `doubts`. `cluster` has the objects at this moment of the
        simulation.
        """
        owner = _workload_or_pod(live, self._store)
        source = self._source_of_settings(live)
        original = self._initial.store.workloads.get(owner)
        stored: Object | None = original
        history = None  # stays None if the change has written the pod's template
        if original is not None and source is original:
            known = self._history_of(live, original)
            source = stored = known.source
            if source is not original or self._store.workloads.get(owner) is original:
                history = known
        elif original is None and owner.kind == Job.kind_name:
            stored = self._cron_job_like(source, owner)
        if not self._initial.has_pod_on_node(live):
            self.checked[live.owner or owner, live.revision, history is None] = (source, stored)
        is_proven = history is not None and history.has_started
        # A stored template raises no doubt, unless what it refers to has changed or is gone.
        is_as_before = history is not None and not (
            history.lacks_requirement or self.required_objects_changed(cluster)
        )
        if is_as_before and is_proven:
            return None

        operating_systems = frozenset(filter(None, [node.labels.get(OS_LABEL)]))
        check = PodStart(source, live.pod.spec, stored, cluster, operating_systems)
        images = (container.image for container in live.pod.spec.containers)
        template_key = (
            live.owner or owner,
            live.revision,
            source.metadata.facts.start_settings,
            source.metadata.facts.requirements,
            operating_systems,
            *images,
        )
        for obstacle in self._cached_obstacles(template_key, check):
            if is_proven and stored is not original and not obstacle.need_kind:
                continue  # the pods of that earlier revision run with these settings
            # A CI pipeline may still fill in the image and the references of a draft. Such a
            # placeholder is only a doubt, so that it does not hide what goes wrong afterwards.
            is_placeholder = source.metadata.facts.is_draft and obstacle.may_be_filled_in
            # A rollout removes a surplus pod whether it starts or not, so that leaves no doubt. But
            # the pod must not count as Ready if the change has taken what it needs.
            is_surplus = self._is_being_rolled_away(live)
            is_taken = is_surplus and obstacle.missing_object and not obstacle.predates_change
            if obstacle.is_certain and (is_taken or not is_placeholder):
                return obstacle
            if not (is_as_before or is_surplus):
                self.doubts.setdefault(owner, obstacle)
                self._checks_with_doubts[owner] = check
        return None

    def _is_being_rolled_away(self, live: LivePod) -> bool:
        """Return whether a pod is of an old ReplicaSet, which its Deployment is replacing.

        If one write changes the replicas and the template, the old ReplicaSet is scaled up first.
        """
        workloads = self._store.workloads
        replica_set = workloads.get(live.owner) if live.owner else None
        item = workloads.get(_workload_or_pod(live, self._store))
        if replica_set is None or item is None or not item.drains_old_replica_sets:
            return False
        return without_hash(replica_set.template) != without_hash(item.template)

    def _cron_job_like(self, source: Object, job: Owner) -> CronJob | None:
        """Return a stored CronJob with the needs of a new Job, as after `create job --from`."""
        snapshot = self._initial.snapshot
        cron_jobs = snapshot.in_namespace(CronJob, job.namespace).values()
        if not cron_jobs or job.name.endswith(NEXT_RUN_SUFFIX):
            return None  # the next run of a CronJob is compared with that CronJob only
        needs = requirements_met_by_running(source, snapshot)
        alike = (item for item in cron_jobs if requirements_met_by_running(item, snapshot) == needs)
        return next(alike, None) if needs else None

    def _history_of(self, live: LivePod, workload: Workload) -> _TemplateHistory:
        """Return what the cluster shows of the template of a stored workload's new pod."""
        key = live.owner, live.revision
        if key not in self._histories:
            pods = self._initial.store.pods_of(live.owner) if live.owner else []
            source = sources_of([live.pod], workload, self._initial.snapshot)[0]
            self._histories[key] = _TemplateHistory(
                source,
                any(has_started(old.pod) for old in pods if old.revision == live.revision),
                lacks_requirement(source, self._initial.snapshot),
            )
        return self._histories[key]

    def _cached_obstacles(self, template_key: Hashable, check: PodStart) -> list[StartObstacle]:
        """Return a template's obstacles. Run `check` only if no earlier result still holds."""
        cluster = check.cluster
        if template_key in self._obstacle_cache:
            checked_cluster, obstacles = self._obstacle_cache[template_key]
            if not _required_objects_may_differ(checked_cluster, cluster):
                return obstacles
        account_obstacles = deleted_account_obstacles(
            check.source, self._initial.snapshot, cluster, self.created_accounts
        )
        obstacles = [*account_obstacles, *check.obstacles()]
        self._obstacle_cache[template_key] = (cluster, obstacles)
        return obstacles

    def required_objects_changed(self, cluster: Snapshot) -> bool:
        """Return whether the simulated change has written objects that pods may need to start."""
        if cluster.written_configs:
            return True
        return _required_objects_may_differ(self._initial.snapshot, cluster)

    def drop_settled_doubts(self, cluster: Snapshot) -> None:
        """Forget the doubts that no longer hold in `cluster`, as when a Secret has been created."""
        for owner, check in list(self._checks_with_doubts.items()):
            if not replace(check, cluster=cluster).obstacles():
                del self.doubts[owner]
                del self._checks_with_doubts[owner]

    def _source_of_settings(self, live: LivePod) -> Object:
        """Return the object from which to read the pod's probes and its references to objects.

        A template that the simulated change has written passes them on to its pods, as
        facts. For other pods, the source is the workload as it was before the change.
        """
        facts = live.pod.metadata.facts
        if facts.start_settings is not None or facts.requirements is not None:
            return live.pod
        original = self._initial.store.workloads.get(_workload_or_pod(live, self._store))
        return original or self._store.workload_or_pod_of(live)


def _workload_or_pod(live: LivePod, store: ObjectStore) -> Owner:
    """Return the identity of the pod's topmost workload, or of the pod if it has no controller."""
    return store.workload_of(live) or Owner.of(live.pod)


def _required_objects_may_differ(before: Snapshot, after: Snapshot) -> bool:
    """Return whether two snapshots may differ in their ConfigMaps, Secrets or ServiceAccounts."""
    return (
        before.written_configs != after.written_configs
        or before.config_makers != after.config_makers
        or before.objects.get(ServiceAccount) is not after.objects.get(ServiceAccount)
    )
