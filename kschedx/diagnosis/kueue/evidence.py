"""Collects the facts for the answer to "why does Kueue not admit my job?".

They come from the *replay*, in which kschedx computes what Kueue would decide, and from a check of
whether the job's pods would get nodes. A *misfit* is a reason why a pod set does not get a
ResourceFlavor, and a *shortfall* is a misfit for lack of quota. An *account* is the quota of one
ClusterQueue for one flavor and resource. A Workload's key is "namespace/name".

A verdict's `had_quota` says whether the real Kueue has granted quota already. An `obstacle` of None
means that nothing stops the admission. A shortfall's `earlier_pod_sets_request` is what the
Workload's earlier pod sets take of the same quota. `kueue.reuses_attempts` is set in an overview of
all jobs, which has no time for further replays.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from itertools import islice
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.base.words import join_few_names
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.kueue.node_fit import NodeCheck, NodeFit
from kschedx.diagnosis.kueue.owners import QueuedJob
from kschedx.diagnosis.kueue.view import KueueView
from kschedx.model.api.kueue import ClusterQueue, KueueWorkload, LocalQueue, ResourceFlavor
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.clock import format_duration
from kschedx.model.cluster.wording.names import relative_name
from kschedx.model.cluster.wording.units import Unit
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.kueue.results import (
    AboveMaximum,
    AdmissionState,
    AdmissionTry,
    Inactivity,
    Misfit,
    PodSetQuota,
    QueueObstacle,
    QuotaAccount,
    QuotaInUse,
    UncheckedPart,
    WorkloadVerdict,
)

Shortfall = AboveMaximum | QuotaInUse
"""A lack of quota: the request is above what the queue can ever get, or above what is free."""

_MAX_ROUNDS: Final = 3
"""The most rounds of evictions that are replayed to see whether a Workload gets its quota."""
_MAX_EARLIER_PODS: Final = 1000
"""The most pods of other newly admitted Workloads that are placed before a Workload's own."""


class AdmissionEvidence(Record, dict=True):
    """Everything that is known about one Workload, or about a job that has none."""

    queued_job: QueuedJob
    """The job, with its Workload and its pods."""
    kueue: KueueView
    node_check: NodeCheck | None = None
    """The means to place the job's pods; None if the nodes are not checked, as in an overview."""
    pending_pod_evidence: Evidence | None = None
    """The evidence about a pod that Kueue has released and that has no node; None without one."""
    ignores_other_jobs: bool = False
    """Whether `node_fit` may assume that other jobs have ended. The command `check` sets this."""

    @property
    def snapshot(self) -> Snapshot:
        return self.kueue.snapshot

    @property
    def namespace(self) -> str:
        return self.queued_job.owner.namespace

    @property
    def workload(self) -> KueueWorkload:
        """The job's Workload, or an empty one if it has none."""
        return self.queued_job.workload or KueueWorkload()

    @cached_property
    def verdict(self) -> WorkloadVerdict:
        """What Kueue would decide about the Workload.

        If the Workload is missing or finished, this is a placeholder that waits for no known
        reason.
        """
        verdict = self.queued_job.workload and self.kueue.replay.workloads.get(self.workload.key)
        placeholder = WorkloadVerdict(
            self.workload, AdmissionState.WAITING, had_quota=False, cluster_queue="", pod_sets=()
        )
        return verdict or placeholder

    @property
    def waits_for_quota(self) -> bool:
        """Whether the Workload has no quota even after the replay."""
        return self.verdict.state is AdmissionState.WAITING

    @property
    def exists_in_real_cluster(self) -> bool:
        """Whether the Workload exists in a cluster without what-if edits, where Kueue can act."""
        return bool(self.workload.metadata.uid) and not self.snapshot.has_what_if_changes

    @property
    def decisive_unchecked_part(self) -> UncheckedPart | None:
        """The first thing that was not checked and could change the verdict; None without one."""
        return next(
            (part for part in self.verdict.not_checked if part.makes_verdict_uncertain), None
        )

    @property
    def cluster_queue(self) -> ClusterQueue:
        """The Workload's ClusterQueue, or an empty one if that is unknown."""
        return self.snapshot.get(ClusterQueue, self.verdict.cluster_queue) or ClusterQueue()

    @property
    def queue_name(self) -> str:
        return f"ClusterQueue {self.verdict.cluster_queue}"

    @property
    def local_queues(self) -> Mapping[str, LocalQueue]:
        """The LocalQueues of the job's namespace, by name."""
        return self.kueue.local_queues.get(self.namespace, {})

    @property
    def local_queue(self) -> LocalQueue:
        return self.local_queues.get(self.workload.spec.queue_name) or LocalQueue()

    @property
    def inactivity_reasons(self) -> Sequence[Inactivity]:
        """The reasons why the Workload's ClusterQueue admits nothing; empty if it is active."""
        standing = self.kueue.replay.cluster_queues.get(self.cluster_queue.name)
        return standing.inactive_reasons if standing else ()

    @property
    def workloads_ahead(self) -> Sequence[str]:
        """The keys of the Workloads that are ahead of this one in its ClusterQueue."""
        queues = self.kueue.replay.cluster_queues
        position = self.verdict.queue_position
        return queues[self.cluster_queue.name].waiting_keys[: position - 1] if position else ()

    @cached_property
    def siblings(self) -> list[KueueWorkload]:
        """All Workloads of the same owner that have no quota yet, possibly including this one.

        A Deployment, for example, has one Workload for each pod.
        """
        linked = (sibling.workload for sibling in self.kueue.index.by_owner[self.queued_job.owner])
        verdicts = (
            self.kueue.replay.workloads.get(workload.key) for workload in linked if workload
        )
        return [verdict.workload for verdict in verdicts if verdict and not verdict.had_quota]

    def evidence_about(self, key: str) -> AdmissionEvidence:
        """Return the evidence about another Workload."""
        return AdmissionEvidence(self.kueue.index.by_key[key], self.kueue)

    def describe_workload(self, key: str) -> str:
        """Name a Workload by its owner, such as "Job train". The job's own namespace is omitted."""
        kind, namespace, name = self.kueue.index.by_key[key].owner
        return f"{kind} {relative_name(f'{namespace}/{name}', self.namespace)}"

    def describe_workloads(self, keys: Iterable[str]) -> str:
        return join_few_names(list(dict.fromkeys(map(self.describe_workload, keys))))

    def format_time_since(self, timestamp: str | None, words: str = " {} ago") -> str:
        """Put the time since a timestamp into the template `words`; return "" if it is unknown."""
        calendar = self.kueue.calendar
        seconds = calendar.seconds_from_start(timestamp) if calendar.has_known_start else None
        return words.format(format_duration(-seconds)) if seconds and seconds < 0 else ""

    def format_condition_age(self, condition: str) -> str:
        """Return how long ago a condition of the Workload became true, such as " 5m ago"."""
        true_condition = self.workload.status.condition(condition, "True")
        return self.format_time_since(true_condition.last_transition_time) if true_condition else ""

    @cached_property
    def current_attempt(self) -> AdmissionTry | None:
        """The result of trying to admit the Workload now, as if it were the head of its queue.

        It is None if the Workload has quota, or has no ClusterQueue.
        """
        if self.verdict.obstacle is None:
            return None
        if self.kueue.reuses_attempts:
            return self._estimate_current_attempt()
        return self.kueue.replay.try_now(self.workload.key)

    def _estimate_current_attempt(self) -> AdmissionTry | None:
        """Return the replay's last attempt, with the free quota lowered to what is left by now."""
        verdict = self.verdict
        if verdict.obstacle is QueueObstacle.TWIN:
            # Kueue has skipped this Workload because an equal one did not fit. Use that attempt.
            verdict = self.kueue.replay.workloads[verdict.blocking_workload_key]
        last_try = verdict.last_try
        if last_try is None:
            return (
                self._idle_attempt if self._idle_attempt and self._idle_attempt.obstacle else None
            )

        def with_current_quota(misfit: Misfit) -> Misfit:
            if isinstance(misfit, QuotaInUse):
                return replace(misfit, free=min(misfit.free, self.account(misfit).free))
            return misfit

        pod_sets = tuple(
            replace(
                pod_set, flavor_rejections=tuple(map(with_current_quota, pod_set.flavor_rejections))
            )
            for pod_set in last_try.pod_sets
        )
        return replace(last_try, pod_sets=pod_sets)

    @cached_property
    def _idle_attempt(self) -> AdmissionTry | None:
        """The result of trying to admit the Workload while no other one holds any quota."""
        return self.kueue.idle_replay.try_now(self.workload.key)

    @cached_property
    def never_fitting_pod_set(self) -> PodSetQuota | None:
        """The first pod set that gets no flavor even if all quota is free; None without one."""
        attempt = self.current_attempt
        if attempt is None or attempt.obstacle is not QueueObstacle.NO_FLAVOR:
            return None
        if self._idle_attempt is None:
            return None
        return next(
            (pod_set for pod_set in self._idle_attempt.pod_sets if pod_set.flavor_rejections), None
        )

    @cached_property
    def stuck_pod_set(self) -> PodSetQuota | None:
        """The pod set that lacks quota or a flavor; None if there is none."""
        pod_sets = self.current_attempt.pod_sets if self.current_attempt else ()
        return self.never_fitting_pod_set or next(
            (pod_set for pod_set in pod_sets if pod_set.flavor_rejections), None
        )

    @cached_property
    def shortfalls(self) -> tuple[Shortfall, ...]:
        """The quota that the Workload lacks in the closest flavor, the scarcest resource first."""
        misfits = self.stuck_pod_set.flavor_rejections if self.stuck_pod_set else ()
        flavors = dict.fromkeys(
            misfit.flavor for misfit in misfits if isinstance(misfit, Shortfall)
        )
        return min(
            map(self.shortfalls_in, flavors),
            key=lambda shortfalls: _distance_from_fitting(shortfalls[0]),
            default=(),
        )

    def shortfalls_in(self, flavor: str) -> tuple[Shortfall, ...]:
        """Return the quota that the Workload lacks in one flavor, the scarcest resource first."""
        misfits = self.stuck_pod_set.flavor_rejections if self.stuck_pod_set else ()
        shortfalls = (
            misfit
            for misfit in misfits
            if isinstance(misfit, Shortfall) and misfit.flavor == flavor
        )
        return tuple(sorted(shortfalls, key=_distance_from_fitting, reverse=True))

    def accounts(self, shortfall: Shortfall) -> Mapping[str, QuotaAccount]:
        """Return the accounts of all ClusterQueues that share the lacking quota, by queue name."""
        cohort_tree = self.kueue.cohort_trees[self.verdict.cluster_queue]
        return cohort_tree.get((shortfall.flavor, shortfall.resource), {})

    def account(self, shortfall: Shortfall) -> QuotaAccount:
        """Return the account of the Workload's own ClusterQueue; an empty one if it has none."""
        if account := self.accounts(shortfall).get(self.verdict.cluster_queue):
            return account
        return QuotaAccount(
            shortfall.flavor,
            shortfall.resource,
            nominal=0,
            used=0,
            free=0,
            maximum=0,
            lent=0,
            borrowing_limit=None,
            lending_limit=None,
            usage_by_workload={},
        )

    def display_unit(self, shortfall: Shortfall) -> Unit:
        """Return the unit, such as Gi, in which to show all amounts of the lacking resource."""
        account = self.account(shortfall)
        amounts = (
            account.nominal,
            account.free,
            account.maximum,
            *account.usage_by_workload.values(),
        )
        return Unit.of(
            shortfall.resource, shortfall.earlier_pod_sets_request + shortfall.request, amounts
        )

    def borrowers(self, shortfall: Shortfall) -> dict[str, QuotaAccount]:
        """Return the accounts of the other ClusterQueues that borrow the lacking quota, by name."""
        return {
            name: account
            for name, account in self.accounts(shortfall).items()
            if account.borrowed and name != self.cluster_queue.name
        }

    def quota_holder_keys(self, shortfall: Shortfall) -> list[str]:
        """Return the keys of the Workloads that hold the lacking quota, the largest first.

        They are in this Workload's own ClusterQueue, or in one that borrows.
        """
        accounts = self.account(shortfall), *self.borrowers(shortfall).values()
        ranked = [
            (-amount, key)
            for account in accounts
            for key, amount in account.usage_by_workload.items()
        ]
        return [key for _, key in sorted(ranked)]

    def held_by_lower(self, shortfall: QuotaInUse) -> tuple[int, int]:
        """Return how much of the lacking quota is held by Workloads of lower priority.

        The first amount is held in this Workload's own ClusterQueue. The second is held in other
        queues, as far as those have borrowed it.
        """
        priority = self.workload.spec.priority
        verdicts = self.kueue.replay.workloads

        def sum_lower_priority(account: QuotaAccount) -> int:
            return sum(
                amount
                for key, amount in account.usage_by_workload.items()
                if verdicts[key].workload.spec.priority < priority
            )

        cache_key = (self.cluster_queue.name, (shortfall.flavor, shortfall.resource), priority)
        if cache_key not in self.kueue.held_by_lower_cache:
            borrowed = sum(
                min(sum_lower_priority(account), account.borrowed)
                for account in self.borrowers(shortfall).values()
            )
            self.kueue.held_by_lower_cache[cache_key] = (
                sum_lower_priority(self.account(shortfall)),
                borrowed,
            )
        return self.kueue.held_by_lower_cache[cache_key]

    def must_borrow(self, shortfall: QuotaInUse) -> bool:
        """Return whether the Workload would have to borrow, even after evictions in its own queue.

        Return False with fair sharing, where Kueue does not apply borrowWithinCohort.
        """
        account = self.account(shortfall)
        evictable, _ = self.held_by_lower(shortfall)
        usage = account.used - evictable + shortfall.earlier_pod_sets_request + shortfall.request
        return usage > account.nominal and self.kueue.replay.settings.fair_sharing is None

    def withholding_queues(self, shortfall: Shortfall) -> list[str]:
        """Return the other ClusterQueues whose lendingLimit keeps unused quota from this one."""
        names = []
        for name, account in self.accounts(shortfall).items():
            if name == self.cluster_queue.name or account.lending_limit is None:
                continue
            # A Workload that can never fit is judged as if all quota were free.
            used = 0 if self.never_fitting_pod_set else account.used
            reserved = account.nominal - account.lending_limit
            if used < reserved:
                names.append(name)
        return names

    @cached_property
    def uncovered_requests(self) -> Mapping[str, int]:
        """The Workload's requests for the resources that its ClusterQueue does not list.

        It is empty if the Workload could fit, or if Kueue is set to ignore such resources.
        """
        requests = Counter[str]()
        if self.never_fitting_pod_set is None:
            return requests
        if self.kueue.replay.settings.resources.quota_check_strategy == "IgnoreUndeclared":
            return requests
        groups = (group for group in self.cluster_queue.spec.resource_groups if group.flavors)
        covered = {resource for group in groups for resource in group.covered_resources}
        for pod_set in self.verdict.pod_sets:
            for resource, amount in sorted(pod_set.requests.items()):
                if resource not in covered:
                    requests[resource] += amount
        return +requests  # the unary plus drops the requests of zero

    @property
    def is_admitted_after_evictions(self) -> bool:
        """Whether the Workload evicts others, and gets quota once they have given theirs back."""
        if not self.verdict.victims:
            return False
        replay = self.kueue.restricted_to_queues([self.cluster_queue.name]).replay
        # Each round takes as long as a whole replay, so try a single one first.
        for max_rounds in (1, _MAX_ROUNDS):
            rounds = replay.later_rounds(max_rounds)
            if rounds and rounds[-1].workloads[self.workload.key].obstacle is None:
                return True
        return False

    @cached_property
    def assignment(self) -> Sequence[PodSetQuota]:
        """The pod sets with the flavors that they have or would get; empty if that is unknown."""
        if not self.waits_for_quota:
            return self.verdict.pod_sets
        if self.current_attempt and not self.kueue.reuses_attempts:
            # An attempt that needs preemption has chosen its flavors too.
            obstacles_with_flavors = (None, QueueObstacle.PREEMPTING, QueueObstacle.NO_VICTIMS)
            for attempt in (self.current_attempt, self._idle_attempt):
                if attempt and attempt.obstacle in obstacles_with_flavors:
                    return attempt.pod_sets
        # For a single pod set, guess the flavor that comes closest to having enough quota.
        if self.shortfalls and self.stuck_pod_set and len(self.verdict.pod_sets) == 1:
            closest = self.shortfalls[0]
            return (replace(self.stuck_pod_set, flavors={closest.resource: closest.flavor}),)
        return ()

    @property
    def flavors(self) -> list[ResourceFlavor]:
        """The ResourceFlavors in `assignment`."""
        names = dict.fromkeys(name for quota in self.assignment for name in quota.flavors.values())
        return [flavor for name in names if (flavor := self.snapshot.get(ResourceFlavor, name))]

    @cached_property
    def fit_now(self) -> NodeFit | None:
        """How the Workload's pods fit the nodes now; None if that is not checked.

        This assumes that its victims are gone, and that Workloads admitted before it go first.
        """
        nodes = self.node_check
        if nodes is None or not self.assignment:
            return None
        victim_pods = self._pods_of_workloads(victim.key for victim in self.verdict.victims)
        own_pods = self._planned_pods
        earlier_pods = list(islice(self._pods_admitted_earlier(nodes), _MAX_EARLIER_PODS))
        return nodes.place(own_pods, without=victim_pods, first=earlier_pods)

    def _pods_admitted_earlier(self, nodes: NodeCheck) -> Iterator[Pod]:
        """Yield the future pods of the Workloads that the replay admits ahead of this one."""
        own_order = _queue_order(self.verdict.workload)
        for other in self.kueue.replay.workloads.values():
            is_newly_admitted = other.state is AdmissionState.ADMITTED and not other.had_quota
            if not is_newly_admitted or other is self.verdict:
                continue
            if _queue_order(other.workload) <= own_order:
                yield from nodes.pods_of(other.workload, other.pod_sets, self.snapshot)

    @cached_property
    def node_fit(self) -> NodeFit | None:
        """How the pods fit the nodes by the time the Workload gets quota; None if not checked.

        If it has to wait for quota, the pods of all Workloads that hold any may have left by then.
        """
        fit_now = self.fit_now
        others_may_end = self.ignores_other_jobs or (
            self.waits_for_quota and not self.verdict.victims
        )
        if not (self.node_check and fit_now and fit_now.unplaced_evidence and others_may_end):
            return fit_now
        holders = (key for key, other in self.kueue.replay.workloads.items() if other.had_quota)
        return self.node_check.place(self._planned_pods, without=self._pods_of_workloads(holders))

    @cached_property
    def _planned_pods(self) -> list[Pod]:
        """The pods that the Workload would have once it is admitted."""
        assert self.node_check is not None
        return list(self.node_check.pods_of(self.workload, self.assignment, self.snapshot))

    def _pods_of_workloads(self, keys: Iterable[str]) -> list[Pod]:
        return [pod for key in keys for pod in self.kueue.index.by_key[key].pods]


def _queue_order(workload: KueueWorkload) -> tuple[int, str]:
    """Return a sort key that puts a higher priority first, and then the older Workload."""
    return -workload.spec.priority, workload.metadata.creation_timestamp or ""


def _distance_from_fitting(shortfall: Shortfall) -> tuple[bool, float]:
    """Return a sort key for how far a request is from fitting.

    A request that can never fit is the farthest. Otherwise, the missing share decides.
    """
    needed = max(1, shortfall.earlier_pod_sets_request + shortfall.request)
    return isinstance(shortfall, AboveMaximum), missing_amount(shortfall) / needed


def missing_amount(shortfall: Shortfall) -> int:
    """Return by how much a request exceeds the free quota, or the most that the queue can get."""
    if isinstance(shortfall, QuotaInUse):
        return shortfall.missing
    return shortfall.earlier_pod_sets_request + shortfall.request - shortfall.maximum
