"""The input for diagnosing one Workload: Kueue's replay, and the fit of its pods on the nodes."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import islice
from typing import Final

from kschedx.base.record import Record, cached_property, replace
from kschedx.base.words import join_few_names
from kschedx.diagnosis.explain.diagnoses.table import diagnose
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.kueue.owners import Queued, QueuedIndex
from kschedx.model.api.kueue import ClusterQueue, KueueWorkload, LocalQueue, ResourceFlavor
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.release import Release
from kschedx.model.cluster.clock import Calendar, format_duration
from kschedx.model.cluster.device_claims import with_claims
from kschedx.model.cluster.mutations.new_pod import admit_pod
from kschedx.model.cluster.names import relative_name
from kschedx.model.cluster.units import Unit
from kschedx.model.cluster.views import ClusterView
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.autoscalers.scale_up import ReplayAutoscaler
from kschedx.replay.engine.decision import decision_of
from kschedx.replay.engine.scheduler import Ability, Scheduler
from kschedx.replay.kueue.replay import replay_admission
from kschedx.replay.kueue.results import (
    AboveMaximum,
    AdmissionReplay,
    AdmissionState,
    AdmissionTry,
    Inactivity,
    Misfit,
    PodSetQuota,
    QueueObstacle,
    QuotaAccount,
    QuotaInUse,
    Slot,
    UncheckedPart,
    WorkloadVerdict,
)

_MAX_PODS: Final = 2000
"""The number of pods above which their placement is not checked."""


class NodeFit(Record, dict=True):
    """The result of placing all pods of a Workload, one after the other."""

    wanted: int
    placed: int
    unplaced: Evidence | None = None
    """The attempt for the first pod that gets no node."""

    @property
    def preempts(self) -> bool:
        """Whether the scheduler would evict pods for the unplaced pod."""
        preemption = self.unplaced.preemption if self.unplaced else None
        return preemption is not None and bool(preemption.victims)

    @cached_property
    def rescue_clause(self) -> str:
        """What may get the unplaced pod a node anyway, as a clause; empty if nothing does."""
        if self.unplaced is None:
            return ""
        scale_up = self.unplaced.scale_up
        if self.preempts:
            return "the scheduler would evict pods of lower priority"
        if scale_up is not None and scale_up.adds is not False:
            return f"{scale_up.autoscaler} {'would' if scale_up.adds else 'may'} add a node"
        return ""

    @property
    def is_blocked(self) -> bool:
        """Whether a pod gets no node, not even by preemption or an autoscaler."""
        return self.unplaced is not None and not self.rescue_clause

    @property
    def reason(self) -> str:
        """Why a pod gets no node, as a clause; empty if all get one."""
        if self.unplaced is None:
            return ""
        after = f"after {self.placed} of its {self.wanted} pods, " if self.placed else ""
        return after + no_node_reason(self.unplaced)


def no_node_reason(evidence: Evidence) -> str:
    """Return why a pod gets no node, such as "no node has 8 free GPUs"."""
    shortage = evidence.shortage
    if shortage is None or shortage.too_small or shortage.others or not shortage.short_everywhere:
        return diagnose(evidence).reason(evidence)
    unit = evidence.unit(shortage.resource)
    need = shortage.need(shortage.resource)
    which = "" if len(shortage.nodes) == len(evidence.cluster.nodes) else " that it may use"
    return f"no node{which} has {unit.number(need, needed=True)} free {unit.noun_for(need)}"


class NodeCheck(Record):
    """The nodes of a cluster, and the schedulers that place pods on them."""

    cluster: ClusterView
    scheduler_for: Callable[[Pod], Scheduler]
    server: Release
    scale_up: Callable[[ClusterView], ReplayAutoscaler] | None
    """Replays the autoscaler for a pod; None if the cluster has none."""

    def pods_of(
        self, workload: KueueWorkload, quotas: Sequence[PodSetQuota], snapshot: Snapshot
    ) -> Iterator[Pod]:
        """Yield the pods of a Workload as admission leaves them: with what the flavors add."""
        templates = {pod_set.name: pod_set.template for pod_set in workload.spec.pod_sets}
        admission = Admission(snapshot, self.server)
        for quota in (quota for quota in quotas if quota.name in templates):
            template = templates[quota.name]
            selector = template.spec.node_selector
            tolerations = template.spec.tolerations
            for name in dict.fromkeys(quota.flavors.values()):
                spec = (snapshot.get(ResourceFlavor, name) or ResourceFlavor()).spec
                selector = spec.node_labels | selector
                tolerations = (*tolerations, *spec.tolerations)
            for number in range(min(quota.count, _MAX_PODS + 1)):
                name = f"{workload.name}-{quota.name}-{number}"
                metadata = replace(
                    template.metadata,
                    name=name,
                    namespace=workload.namespace,
                    owner_references=workload.metadata.owner_references,
                )
                pod = Pod(metadata=metadata, spec=template.spec).with_spec(
                    node_selector=selector, tolerations=tolerations, scheduling_gates=()
                )
                stored = admit_pod(pod, admission, name)
                yield replace(stored, metadata=replace(stored.metadata, owner_references=()))

    def place(
        self, pods: Sequence[Pod], without: Iterable[Pod] = (), first: Sequence[Pod] = ()
    ) -> NodeFit | None:
        """Place `first` and then `pods` on the nodes. Return None if that cannot be decided."""
        if not pods or not self.cluster.nodes or len(pods) > _MAX_PODS:
            return None
        cluster = self.cluster.without_pods(pod.key for pod in without)
        scheduler = self.scheduler_for(pods[0])
        if Ability.BATCH in scheduler.abilities:
            return None
        decisions = scheduler.decisions()
        for number, planned in enumerate((*first, *pods), -len(first)):
            pod, claims = with_claims(planned, cluster.snapshot)
            cluster = cluster.with_objects(claims) if claims else cluster
            view = cluster.view(pod)
            if winners := decisions.decide(view, cluster).winners:
                cluster = scheduler.bind(view, cluster, winners[0])
            elif number >= 0:
                attempt = scheduler.attempt(view, cluster)
                if attempt.held is not None or decision_of(attempt).unknown_reason:
                    return None
                scale_up = self.scale_up and self.scale_up(cluster.with_waiting(view))
                evidence = Evidence(attempt, cluster, replay_autoscaler=scale_up, planned=True)
                return NodeFit(len(pods), number, evidence)
        return NodeFit(len(pods), len(pods))


Shortfall = AboveMaximum | QuotaInUse

_MAX_ROUNDS: Final = 3
_MAX_EARLIER_PODS: Final = 1000
"""The number of pods of other newly admitted Workloads that are placed before those in question."""


class KueueView:
    """A snapshot with Kueue's replay. It caches what several Workloads share."""

    def __init__(self, snapshot: Snapshot, index: QueuedIndex | None = None) -> None:
        self.snapshot = snapshot
        self.index = index or QueuedIndex(snapshot)
        self.quick = False
        """Whether to use Kueue's last try of each Workload.

        An overview has no time for new ones.
        """
        self.lower: dict[tuple[str, Slot, int], tuple[int, int]] = {}
        """The cache of `AdmissionEvidence.held_by_lower`."""

    @cached_property
    def replay(self) -> AdmissionReplay:
        return replay_admission(self.snapshot)

    @cached_property
    def idle(self) -> AdmissionReplay:
        """A replay in which all quota stays free, because all Workloads are deactivated."""
        waiting = (
            verdict.workload for verdict in self.replay.workloads.values() if verdict.obstacle
        )
        inactive = (
            replace(w, spec=replace(w.spec, active=False), status=replace(w.status, admission=None))
            for w in waiting
        )
        return replay_admission(self._with_only(inactive))

    @cached_property
    def calendar(self) -> Calendar:
        return Calendar.of(self.snapshot)

    @cached_property
    def local_queues(self) -> dict[str, dict[str, LocalQueue]]:
        """The LocalQueues, by namespace and name."""
        found: dict[str, dict[str, LocalQueue]] = {}
        for _, local_queue in sorted(self.snapshot.all(LocalQueue).items()):
            found.setdefault(local_queue.namespace, {})[local_queue.name] = local_queue
        return found

    @cached_property
    def trees(self) -> dict[str, dict[Slot, dict[str, QuotaAccount]]]:
        """For each ClusterQueue, the accounts of all queues that share quota with it, by name."""
        found = {}
        by_root = dict[str, dict[Slot, dict[str, QuotaAccount]]]()
        for name, queue in self.replay.cluster_queues.items():
            tree = found[name] = by_root.setdefault(queue.cohorts[-1], {}) if queue.cohorts else {}
            for quota in queue.quotas:
                tree.setdefault((quota.flavor, quota.resource), {})[name] = quota
        return found

    def around(self, queues: Iterable[str], changed: Iterable[Object] = ()) -> KueueView:
        """Return a view with changed objects, and only the Workloads that these queues affect."""
        trees = [self.trees.get(name) for name in queues]
        names = {n for n, tree in self.trees.items() if any(tree is known for known in trees)}
        verdicts = self.replay.workloads.values()
        near = (
            v for v in verdicts if v.cluster_queue in names or v.cluster_queue not in self.trees
        )
        snapshot = self._with_only(verdict.workload for verdict in near)
        return KueueView(snapshot.with_objects(changed), self.index)

    def _with_only(self, workloads: Iterable[KueueWorkload]) -> Snapshot:
        objects = dict(self.snapshot.objects)
        objects[KueueWorkload] = {workload.key: workload for workload in workloads}
        return replace(self.snapshot, objects=objects, has_what_if_changes=True)


class AdmissionEvidence(Record, dict=True):
    """Everything that is known about one Workload, or about a job that has none."""

    queued: Queued
    kueue: KueueView
    nodes: NodeCheck | None = None
    """None if the nodes are not to be checked, as in an overview."""
    pending: Evidence | None = None
    """The scheduler's attempt for a pod that Kueue has released, and that has no node."""
    alone: bool = False
    """Whether to leave out the pods of other jobs, which end by themselves. `check` does."""

    @property
    def snapshot(self) -> Snapshot:
        return self.kueue.snapshot

    @property
    def namespace(self) -> str:
        return self.queued.owner.namespace

    @property
    def workload(self) -> KueueWorkload:
        return self.queued.workload or KueueWorkload()

    @cached_property
    def verdict(self) -> WorkloadVerdict:
        """The replay's verdict. A job without a running Workload waits for an unknown reason."""
        found = self.queued.workload and self.kueue.replay.workloads.get(self.workload.key)
        unknown = WorkloadVerdict(
            self.workload, AdmissionState.WAITING, had_quota=False, cluster_queue="", pod_sets=()
        )
        return found or unknown

    @property
    def waits(self) -> bool:
        """Whether it has no quota even after the replay."""
        return self.verdict.state is AdmissionState.WAITING

    @property
    def is_real(self) -> bool:
        """Whether the Workload is in a cluster as it was read, so that Kueue can act on it."""
        return bool(self.workload.metadata.uid) and not self.snapshot.has_what_if_changes

    @property
    def decisive_gap(self) -> UncheckedPart | None:
        """The first thing that was not checked, and that could change the verdict."""
        return next((part for part in self.verdict.not_checked if part.decisive), None)

    @property
    def queue(self) -> ClusterQueue:
        return self.snapshot.get(ClusterQueue, self.verdict.cluster_queue) or ClusterQueue()

    @property
    def queue_name(self) -> str:
        return f"ClusterQueue {self.verdict.cluster_queue}"

    @property
    def local_queues(self) -> Mapping[str, LocalQueue]:
        return self.kueue.local_queues.get(self.namespace, {})

    @property
    def local_queue(self) -> LocalQueue:
        return self.local_queues.get(self.workload.spec.queue_name) or LocalQueue()

    @property
    def inactive(self) -> Sequence[Inactivity]:
        """Why its ClusterQueue admits nothing."""
        standing = self.kueue.replay.cluster_queues.get(self.queue.name)
        return standing.inactive if standing else ()

    @property
    def ahead(self) -> Sequence[str]:
        """The keys of the Workloads ahead of it in its line."""
        queues = self.kueue.replay.cluster_queues
        place = self.verdict.place
        return queues[self.queue.name].waiting[: place - 1] if place else ()

    @cached_property
    def siblings(self) -> list[KueueWorkload]:
        """The Workloads of its owner that have no quota. A Deployment has one for each pod."""
        linked = (sibling.workload for sibling in self.kueue.index.by_owner[self.queued.owner])
        verdicts = (
            self.kueue.replay.workloads.get(workload.key) for workload in linked if workload
        )
        return [verdict.workload for verdict in verdicts if verdict and not verdict.had_quota]

    def about(self, key: str) -> AdmissionEvidence:
        """Return the evidence about another Workload."""
        return AdmissionEvidence(self.kueue.index.by_key[key], self.kueue)

    def name(self, key: str) -> str:
        """Return the owner of a Workload, such as "Job train", without the own namespace."""
        kind, namespace, name = self.kueue.index.by_key[key].owner
        return f"{kind} {relative_name(f'{namespace}/{name}', self.namespace)}"

    def names(self, keys: Iterable[str]) -> str:
        return join_few_names(list(dict.fromkeys(map(self.name, keys))))

    def since(self, timestamp: str | None, words: str = " {} ago") -> str:
        """Put the time since a timestamp into `words`; return "" if it is unknown."""
        calendar = self.kueue.calendar
        seconds = calendar.seconds(timestamp) if calendar.known else None
        return words.format(format_duration(-seconds)) if seconds and seconds < 0 else ""

    def ago(self, condition: str) -> str:
        """Return how long ago a condition of the Workload became true, such as " 5m ago"."""
        found = self.workload.status.condition(condition, "True")
        return self.since(found.last_transition_time) if found else ""

    @cached_property
    def current_attempt(self) -> AdmissionTry | None:
        """A try of it as the head of its queue; None if it has quota or no ClusterQueue."""
        verdict = self.verdict
        if not (self.kueue.quick and verdict.obstacle):
            return verdict.obstacle and self.kueue.replay.try_now(self.workload.key)
        if verdict.obstacle is QueueObstacle.TWIN:
            verdict = self.kueue.replay.workloads[verdict.behind]
        if (last := verdict.last_try) is None:
            return self._idle if self._idle and self._idle.obstacle else None

        def update(misfit: Misfit) -> Misfit:
            if isinstance(misfit, QuotaInUse):
                return replace(misfit, free=min(misfit.free, self.account(misfit).free))
            return misfit

        sets = (replace(p, misfits=tuple(map(update, p.misfits))) for p in last.pod_sets)
        return replace(last, pod_sets=tuple(sets))

    @cached_property
    def _idle(self) -> AdmissionTry | None:
        """A try of it while no other Workload holds any quota."""
        return self.kueue.idle.try_now(self.workload.key)

    @cached_property
    def never_fitting(self) -> PodSetQuota | None:
        """The pod set that gets no flavor even if all quota is free, if there is one."""
        idle = (
            self._idle
            if self.current_attempt and self.current_attempt.obstacle is QueueObstacle.NO_FLAVOR
            else None
        )
        return next((quota for quota in idle.pod_sets if quota.misfits), None) if idle else None

    @cached_property
    def stuck(self) -> PodSetQuota | None:
        """The pod set that lacks quota or a flavor, if there is one."""
        tried = self.current_attempt.pod_sets if self.current_attempt else ()
        return self.never_fitting or next((quota for quota in tried if quota.misfits), None)

    @cached_property
    def shortfalls(self) -> tuple[Shortfall, ...]:
        """What it lacks in the flavor that comes closest, the scarcest resource first."""
        misfits = self.stuck.misfits if self.stuck else ()
        flavors = dict.fromkeys(
            misfit.flavor for misfit in misfits if isinstance(misfit, Shortfall)
        )
        return min(
            map(self.shortfalls_in, flavors),
            key=lambda shortfalls: _distance(shortfalls[0]),
            default=(),
        )

    def shortfalls_in(self, flavor: str) -> tuple[Shortfall, ...]:
        """Return what it lacks in one flavor, the scarcest resource first."""
        misfits = self.stuck.misfits if self.stuck else ()
        found = (
            misfit
            for misfit in misfits
            if isinstance(misfit, Shortfall) and misfit.flavor == flavor
        )
        return tuple(sorted(found, key=_distance, reverse=True))

    def accounts(self, shortage: Shortfall) -> Mapping[str, QuotaAccount]:
        """Return the accounts for what is short, of all ClusterQueues that share it."""
        return self.kueue.trees[self.verdict.cluster_queue].get(
            (shortage.flavor, shortage.resource), {}
        )

    def account(self, shortage: Shortfall) -> QuotaAccount:
        """Return the account of its own ClusterQueue for what is short."""
        found = self.accounts(shortage).get(self.verdict.cluster_queue)
        return found or QuotaAccount(
            shortage.flavor, shortage.resource, 0, 0, 0, 0, 0, None, None, {}
        )

    def unit(self, shortage: Shortfall) -> Unit:
        """Return the one unit for all amounts of a resource that is short."""
        account = self.account(shortage)
        amounts = account.nominal, account.free, account.maximum, *account.holders.values()
        return Unit.of(shortage.resource, shortage.earlier + shortage.request, amounts)

    def borrowers(self, shortage: Shortfall) -> dict[str, QuotaAccount]:
        """Return the other ClusterQueues that borrow what is short."""
        accounts = self.accounts(shortage).items()
        return {name: each for name, each in accounts if each.borrowed and name != self.queue.name}

    def holders(self, shortage: Shortfall) -> list[str]:
        """Return the Workloads that hold what is short, here or by borrowing, the largest first."""
        accounts = self.account(shortage), *self.borrowers(shortage).values()
        return [k for _, k in sorted((-n, k) for each in accounts for k, n in each.holders.items())]

    def held_by_lower(self, shortage: QuotaInUse) -> tuple[int, int]:
        """Return how much workloads of lower priority hold in its queue, and borrow in others."""
        priority = self.workload.spec.priority
        verdicts = self.kueue.replay.workloads

        def lower(account: QuotaAccount) -> int:
            held = account.holders.items()
            return sum(n for key, n in held if verdicts[key].workload.spec.priority < priority)

        if (
            key := (self.queue.name, (shortage.flavor, shortage.resource), priority)
        ) not in self.kueue.lower:
            borrowed = sum(
                min(lower(each), each.borrowed) for each in self.borrowers(shortage).values()
            )
            self.kueue.lower[key] = lower(self.account(shortage)), borrowed
        return self.kueue.lower[key]

    def must_borrow(self, shortage: QuotaInUse) -> bool:
        """Return whether it borrows even after evictions in its queue, unless sharing is fair."""
        left = self.account(shortage).used - self.held_by_lower(shortage)[0]
        borrows = left + shortage.earlier + shortage.request > self.account(shortage).nominal
        return borrows and self.kueue.replay.settings.fair_sharing is None

    def keepers(self, shortage: Shortfall) -> list[str]:
        """Return the other ClusterQueues whose lendingLimit keeps unused quota from this one."""
        return [
            name
            for name, each in self.accounts(shortage).items()
            if name != self.queue.name and each.lending_limit is not None
            if (0 if self.never_fitting else each.used) < each.nominal - each.lending_limit
        ]

    @cached_property
    def uncovered(self) -> Mapping[str, int]:
        """Its requests for the resources that its ClusterQueue does not list."""
        strategy = self.never_fitting and self.kueue.replay.settings.resources.quota_check_strategy
        groups = (group for group in self.queue.spec.resource_groups if group.flavors)
        covered = {name for group in groups for name in group.covered_resources}
        found = Counter[str]()
        for quota in self.verdict.pod_sets if strategy not in (None, "IgnoreUndeclared") else ():
            found.update(
                {n: more for n, more in sorted(quota.requests.items()) if n not in covered}
            )
        return +found

    @property
    def admitted_later(self) -> bool:
        """Whether it evicts others, and has quota once they have given theirs back."""
        if not self.verdict.victims:
            return False
        replay = self.kueue.around([self.queue.name]).replay
        ends = (replay.later(most)[-1:] for most in (1, _MAX_ROUNDS))
        return any(
            admission_round.workloads[self.workload.key].obstacle is None
            for end in ends
            for admission_round in end
        )

    @cached_property
    def assignment(self) -> Sequence[PodSetQuota]:
        """Its pod sets with the flavors that they have or would get; empty if that is unknown."""
        if not self.waits:
            return self.verdict.pod_sets
        for found in (
            (self.current_attempt, self._idle)
            if self.current_attempt and not self.kueue.quick
            else ()
        ):
            if found and found.obstacle in (
                None,
                QueueObstacle.PREEMPTING,
                QueueObstacle.NO_VICTIMS,
            ):
                return found.pod_sets
        if self.shortfalls and self.stuck and len(self.verdict.pod_sets) == 1:
            closest = self.shortfalls[0]
            return (replace(self.stuck, flavors={closest.resource: closest.flavor}),)
        return ()

    @property
    def flavors(self) -> list[ResourceFlavor]:
        names = dict.fromkeys(name for quota in self.assignment for name in quota.flavors.values())
        return [flavor for name in names if (flavor := self.snapshot.get(ResourceFlavor, name))]

    @cached_property
    def fit_now(self) -> NodeFit | None:
        """The fit of its pods once its victims have left, behind those admitted before it."""
        nodes = self.nodes
        now = self.verdict
        replay = self.kueue.replay
        if nodes is None or not self.assignment:
            return None
        place = now.workload.spec.priority, now.workload.metadata.creation_timestamp or ""
        earlier = (
            pod
            for other in replay.workloads.values()
            if other.state is AdmissionState.ADMITTED and not other.had_quota and other is not now
            if (place[0], other.workload.metadata.creation_timestamp or "")
            <= (other.workload.spec.priority, place[1])
            for pod in nodes.pods_of(other.workload, other.pod_sets, self.snapshot)
        )
        gone = self._pods(victim.key for victim in now.victims)
        return nodes.place(self._planned, gone, list(islice(earlier, _MAX_EARLIER_PODS)))

    @cached_property
    def fit(self) -> NodeFit | None:
        """The fit of its pods by the time it gets quota.

        If it has to wait for quota, the pods of all Workloads that hold any may have left by then.
        """
        now = self.fit_now
        waits = self.alone or (self.waits and not self.verdict.victims)
        if not (self.nodes and now and now.unplaced and waits):
            return now
        holders = (key for key, other in self.kueue.replay.workloads.items() if other.had_quota)
        return self.nodes.place(self._planned, self._pods(holders))

    @cached_property
    def _planned(self) -> list[Pod]:
        assert self.nodes is not None
        return list(self.nodes.pods_of(self.workload, self.assignment, self.snapshot))

    def _pods(self, keys: Iterable[str]) -> list[Pod]:
        return [pod for key in keys for pod in self.kueue.index.by_key[key].pods]


def _distance(shortage: Shortfall) -> tuple[bool, float]:
    return isinstance(shortage, AboveMaximum), missing(shortage) / max(
        1, shortage.earlier + shortage.request
    )


def missing(shortfall: Shortfall) -> int:
    """Return by how much a request exceeds the free quota, or the most that the queue can get."""
    return (
        shortfall.missing
        if isinstance(shortfall, QuotaInUse)
        else shortfall.earlier + shortfall.request - shortfall.maximum
    )
