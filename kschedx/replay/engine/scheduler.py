"""The base class of all scheduler engines, with the optional abilities that they may have.

An *engine* is kschedx's model of one scheduler, such as kube-scheduler or Volcano. Given a pod and
a cluster, it returns an `Attempt`: where the real scheduler would put the pod, or why every node
rejects it. Nothing is changed, so callers can also ask about clusters that they have modified. Not
every engine can answer every question; see `Ability`.
"""

import copy
import enum
from collections.abc import Iterable, Mapping, Sequence
from typing import ClassVar, Self

from kschedx.base.errors import UsageError
from kschedx.base.words import OnProgress, no_progress
from kschedx.model.cluster.scheduling.accounting import Accounting
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.decision import Decision, decision_of
from kschedx.replay.engine.plugin import CycleError
from kschedx.replay.engine.queue import Rank, SimulatedQueue
from kschedx.replay.engine.rules import HypotheticalRules, Rules
from kschedx.replay.engine.traces import PluginResult
lazy from kschedx.model.api.devices import ResourceClaim
lazy from kschedx.replay.engine.batch import Batch, VictimSearch


class Ability(enum.Enum):
    """An optional ability of a scheduler engine, such as preemption or scoring.

    The value, such as "evict pods", is used in error messages: "... cannot evict pods".
    """

    FILTER_NODE = "check a pod against a single node"
    """The engine can filter single nodes with `prepare_rules` and `hypothetical_rules`."""
    PREEMPT = "evict pods"
    """The engine models preemption: it sets `Attempt.preemption` if no node fits."""
    SCORE = "rank nodes"
    """The engine scores nodes: `rank` sets `Attempt.scores` if several nodes fit."""
    SIMULATE = "play what happens over time"
    """The engine can be used in simulations: it implements `queue`."""
    BATCH = "decide about queues and groups of pods"
    """The engine schedules queues and PodGroups with `run_batch_session` and `search_victims`."""


class Scheduler:
    """Base class of the scheduler models, such as kube-scheduler or Volcano.

    An instance holds a configuration, and the results of its methods depend only on their
    arguments. Simulations call `session` with all pods that are ready to be tried. Other callers
    call `attempt` with one pod.
    """

    abilities: ClassVar[frozenset[Ability]] = frozenset()
    name: str
    """The scheduler's name as shown in reports, such as "kube-scheduler 1.35.4"."""
    accounting: Accounting
    """The rules by which this scheduler computes a pod's resource requests."""
    scheduler_names: tuple[str, ...]
    """The values of spec.schedulerName that this scheduler handles, its default first."""
    retry: str = ""
    """When the scheduler retries a pending pod, such as "every second"; empty if unknown."""
    doubts: tuple[str, ...] = ()
    """Reasons why this engine's answers may be wrong, such as an untested version, for display."""
    configured_texts: frozenset[str] = frozenset()
    """All strings that occur in the scheduler's configuration.

    They must be left unchanged when a snapshot is redacted.
    """

    def session(
        self,
        pods: Sequence[PodView],
        cluster: ClusterView,
        *,
        every_rule: bool = True,
        dry_runs: bool = True,
    ) -> Mapping[str, Attempt]:
        """Try to schedule these pods, and return the attempt for each by "namespace/name".

        If `every_rule` is set, report all rejections on each node, not only the first. If
        `dry_runs` is set, simulate preemption for pods that fit no node.
        """
        raise NotImplementedError

    def attempt(
        self,
        pod: PodView,
        cluster: ClusterView,
        *,
        every_rule: bool = True,
        dry_runs: bool = True,
    ) -> Attempt:
        """Try to schedule one pod."""
        return self.session((pod,), cluster, every_rule=every_rule, dry_runs=dry_runs)[pod.key]

    def pre_enqueue_rejection(self, pod: PodView, cluster: ClusterView) -> PluginResult | None:
        """Return the verdict that keeps the pod out of the scheduling queue, if any."""
        return None

    def place(self, pod: PodView, cluster: ClusterView, *, dry_runs: bool = False) -> Attempt:
        """Like `attempt`, for a caller that asks where the pod goes, and not why.

        The attempt may lack the nodes that reject the pod, so its message must not be used.
        """
        return self.attempt(pod, cluster, every_rule=False, dry_runs=dry_runs)

    def rank(self, pod: PodView, cluster: ClusterView) -> Attempt:
        """Like `attempt`, for a caller that asks for the scores of the nodes that the pod fits."""
        return self.attempt(pod, cluster, every_rule=False, dry_runs=False)

    def serves(self, pod: PodView) -> bool:
        """Return whether the pod's `schedulerName` names this scheduler."""
        return pod.pod.spec.scheduler_name in self.scheduler_names

    def not_modelled(self, pod: PodView) -> tuple[str, ...]:
        """Return the plugins and extensions that affect the pod but are not modelled."""
        return ()

    def unknown_fields(self, pod: PodView) -> tuple[str, ...]:
        """Return the pod's fields that this scheduler ignores because it does not know them."""
        return ()

    def equivalence_key(self, pod: PodView) -> str:
        """Return a key that is shared only by pods that the scheduler treats identically.

        Pending pods with equal keys always get the same scheduling result.
        """
        return pod.key

    def new_decision_cache(self) -> Decisions:
        """Return a new cache for this scheduler's decisions.

        Several simulation runs can share the cache.
        """
        return Decisions(self)

    def require(self, ability: Ability) -> None:
        """Raise a UsageError, with a hint for the user, if this engine lacks the ability."""
        if ability not in self.abilities:
            hint = "--scheduler names another one"
            if Ability.BATCH in self.abilities:
                hint = "kschedx why explains its pods, groups and queues"
            raise UsageError(
                "scheduler-cannot",
                f"the replay of {self.name} cannot {ability.value}, so it cannot answer this",
                hint=hint,
            )

    # Methods for engines with Ability.FILTER_NODE

    def prepare_rules(self, pod: PodView, cluster: ClusterView) -> Rules:
        """Prepare the pod's filter rules for this cluster.

        Raise CycleError if the real scheduler would end the cycle with an error, and KeyError if
        the scheduler does not handle the pod's schedulerName.
        """
        raise NotImplementedError

    def rules_if_tried(self, pod: PodView, cluster: ClusterView) -> Rules | None:
        """Prepare the pod's filter rules, or return None if the scheduler would check no nodes.

        It checks none if the pod belongs to another scheduler, or if PreFilter rejects the pod or
        fails with an error.
        """
        if not self.serves(pod):
            return None
        try:
            rules = self.prepare_rules(pod, cluster)
        except CycleError:
            return None
        return rules if rules.prefilter_rejection is None else None

    def hypothetical_rules(self, pod: PodView, cluster: ClusterView) -> HypotheticalRules:
        """Prepare the pod's filter rules as if its cluster-wide problems were fixed.

        Such a problem, for example a missing claim, rejects the pod before any node is evaluated.
        """
        raise NotImplementedError

    def depends_on_other_nodes(self, pod: PodView, cluster: ClusterView) -> bool:
        """Return whether a change on one node can affect whether the pod fits another node."""
        return True

    def bind(self, pod: PodView, cluster: ClusterView, node: str) -> ClusterView:
        """Return the cluster as it would be after binding the pod to `node`.

        The pod's devices are allocated too. The pod must fit the node.
        """
        claims = tuple(self.device_claims(pod, cluster, node))
        if claims:
            cluster = cluster.with_snapshot(cluster.snapshot.with_objects(claims))
        return cluster.with_pod_on(pod, node)

    def device_claims(
        self, pod: PodView, cluster: ClusterView, node: str
    ) -> Iterable[ResourceClaim]:
        """Return the pod's ResourceClaims with the devices that they would be allocated on `node`.

        The pod must fit that node.
        """
        return ()

    # Methods for engines with Ability.BATCH

    def run_batch_session(
        self, cluster: ClusterView, on_progress: OnProgress = no_progress
    ) -> Batch:
        """Run one scheduling session over all queues and PodGroups."""
        raise NotImplementedError

    def search_victims(self, group: str, cluster: ClusterView) -> VictimSearch:
        """Return whom the scheduler may evict for a waiting PodGroup, and what forbids the rest.

        `group` is the PodGroup's "namespace/name".
        """
        raise NotImplementedError

    def with_action(self, action: str) -> Scheduler:
        """Return a scheduler whose sessions end with this further action, such as "preempt"."""
        raise NotImplementedError

    def with_switch_off(self, plugin: str, switch: str) -> Scheduler:
        """Return a scheduler in which a plugin has a switch off, such as "enablePreemptable"."""
        raise NotImplementedError

    # Methods for engines with Ability.SIMULATE

    def queue(self, rank: Rank) -> SimulatedQueue:
        """Return an empty scheduling queue for one simulation run.

        `rank` is a function that overrides the order of the pods: those with a lower rank are tried
        first.
        """
        raise NotImplementedError


class Decisions:
    """The interface through which simulations ask a scheduler where it would place pods.

    Several simulation runs can share an instance. A subclass may cache decisions, but must give the
    same results as `Scheduler.session`, except for what `with_ties` leaves out.
    """

    def __init__(self, scheduler: Scheduler) -> None:
        self.scheduler = scheduler
        self.with_ties = True
        """Whether a preemption must list all nodes that tie for best. Finding one is faster."""

    def without_ties(self) -> Self:
        """Return a copy whose preemptions may name only the first of several equally good nodes."""
        other = copy.copy(self)
        other.with_ties = False
        return other

    def session(self, pods: Sequence[PodView], cluster: ClusterView) -> Mapping[str, Decision]:
        """Try to schedule these pending pods together; return the decisions by pod key."""
        attempts = self.scheduler.session(pods, cluster, every_rule=False)
        return {key: decision_of(attempt) for key, attempt in attempts.items()}

    def decide(self, pod: PodView, cluster: ClusterView) -> Decision:
        return self.session((pod,), cluster)[pod.key]


class PodByPodScheduler(Scheduler):
    """A scheduler that handles one pod at a time, each as if it were next in the queue."""

    def session(
        self,
        pods: Sequence[PodView],
        cluster: ClusterView,
        *,
        every_rule: bool = True,
        dry_runs: bool = True,
    ) -> Mapping[str, Attempt]:
        return {
            pod.key: self._try(pod, cluster, every_rule=every_rule, dry_runs=dry_runs)
            for pod in pods
        }

    def _try(
        self, pod: PodView, cluster: ClusterView, *, every_rule: bool, dry_runs: bool
    ) -> Attempt:
        """Run one scheduling cycle for the pod. The options are those of `Scheduler.session`."""
        raise NotImplementedError
