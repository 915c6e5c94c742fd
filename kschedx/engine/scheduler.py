"""The base class of all scheduler engines, with the optional abilities that they may have."""

from __future__ import annotations

import enum
from collections.abc import Iterable, Mapping, Sequence
from typing import ClassVar

from kschedx.api.devices import ResourceClaim
from kschedx.api.errors import UsageError
from kschedx.api.words import OnProgress, no_progress
from kschedx.cluster.accounting import Accounting
from kschedx.cluster.views import ClusterView, PodView
from kschedx.engine.attempt import Attempt
from kschedx.engine.batch import Batch, BatchVictim
from kschedx.engine.decision import Decision, decision_of
from kschedx.engine.plugin import CycleError
from kschedx.engine.queue import Rank, SimulatedQueue
from kschedx.engine.rules import HypotheticalRules, Rules
from kschedx.engine.verdict import Verdict


class Ability(enum.Enum):
    """An optional ability of a scheduler engine. The value follows "cannot" in an error message."""

    FILTER_NODE = "check a pod against a single node"
    """The engine can filter single nodes: it implements `rules` and `hypothetical_rules`."""
    PREEMPT = "evict pods"
    """The engine models preemption: it sets `Attempt.preemption` if no node fits."""
    SCORE = "rank nodes"
    """The engine scores nodes: it sets `Attempt.scores` if several nodes fit."""
    SIMULATE = "play what happens over time"
    """The engine can be used in simulations: it implements `queue`."""
    BATCH = "decide about queues and groups of pods"
    """The engine schedules queues and PodGroups: it implements `batch` and `victims`."""


class Scheduler:
    """A scheduler engine with its configuration. Results depend only on the arguments.

    Simulations call `session` with all pods that are due. Other callers call `attempt` with one
    pod.
    """

    abilities: ClassVar[frozenset[Ability]] = frozenset()
    name: str
    """The scheduler's name as shown in reports, such as "kube-scheduler 1.35.4"."""
    accounting: Accounting
    """The rules by which this scheduler computes a pod's resource requests."""
    scheduler_names: tuple[str, ...]
    """The values of spec.schedulerName that this scheduler handles, its default first."""
    retry: str = ""
    """A phrase that says when the scheduler retries a pending pod; empty if unknown."""
    configured_texts: frozenset[str] = frozenset()
    """All strings in the scheduler's configuration, which a redacted snapshot has to keep."""

    def session(
        self,
        pods: Sequence[PodView],
        cluster: ClusterView,
        *,
        every_rule: bool = True,
        dry_runs: bool = True,
    ) -> Mapping[str, Attempt]:
        """Try to schedule these pods as the scheduler would now; return attempts by pod key.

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
        """Try to schedule one pod, as a `session` that contains only this pod."""
        return self.session((pod,), cluster, every_rule=every_rule, dry_runs=dry_runs)[pod.key]

    def hold_verdict(self, pod: PodView, cluster: ClusterView) -> Verdict | None:
        """Return the verdict that keeps the pod out of the scheduling queue, if any."""
        return None

    def serves(self, pod: PodView) -> bool:
        """Return whether this scheduler handles the pod's schedulerName."""
        return pod.pod.spec.scheduler_name in self.scheduler_names

    def not_modelled(self, pod: PodView) -> tuple[str, ...]:
        """Return the plugins and extensions that affect the pod but are not modelled."""
        return ()

    def unknown_fields(self, pod: PodView) -> tuple[str, ...]:
        """Return the fields that the pod sets but this scheduler does not know and ignores."""
        return ()

    def equivalence_key(self, pod: PodView) -> str:
        """Return a key that is equal for pending pods that always get the same result."""
        return pod.key

    def decisions(self) -> Decisions:
        """Return a new decision cache, which any number of simulation runs can share."""
        return Decisions(self)

    def require(self, ability: Ability) -> None:
        """Raise UsageError if this scheduler engine lacks the ability."""
        if ability not in self.abilities:
            hint = "--scheduler names another one"
            if Ability.BATCH in self.abilities:
                hint = "kschedx why explains its pods, groups and queues"
            raise UsageError(
                "scheduler-cannot",
                f"the replay of {self.name} cannot {ability.value}, so it cannot answer this",
                hint=hint,
            )

    # FILTER_NODE

    def rules(self, pod: PodView, cluster: ClusterView) -> Rules:
        """Prepare the pod's filter rules for this cluster.

        Raise CycleError if the real scheduler would end the cycle with an error, and KeyError if
        the scheduler does not handle the pod's schedulerName.
        """
        raise NotImplementedError

    def rules_if_tried(self, pod: PodView, cluster: ClusterView) -> Rules | None:
        """Prepare the pod's filter rules, or return None if no node would be evaluated."""
        if not self.serves(pod):
            return None
        try:
            rules = self.rules(pod, cluster)
        except CycleError:
            return None
        return rules if rules.rejection is None else None

    def hypothetical_rules(self, pod: PodView, cluster: ClusterView) -> HypotheticalRules:
        """Prepare the pod's rules, assuming that all problems which reject all nodes are fixed."""
        raise NotImplementedError

    def reads_beyond_node(self, pod: PodView, cluster: ClusterView) -> bool:
        """Return whether a change on one node can affect the pod's filter result on another."""
        return True

    def bind(self, pod: PodView, cluster: ClusterView, node: str) -> ClusterView:
        """Return the cluster with the pod bound to a feasible node and its devices allocated."""
        claims = tuple(self.device_claims(pod, cluster, node))
        if claims:
            cluster = cluster.with_snapshot(cluster.snapshot.with_objects(claims))
        return cluster.with_pod_on(pod, node)

    def device_claims(
        self, pod: PodView, cluster: ClusterView, node: str
    ) -> Iterable[ResourceClaim]:
        """Return the pod's ResourceClaims as they are after it is bound to a feasible node."""
        return ()

    # BATCH

    def batch(self, cluster: ClusterView, on_progress: OnProgress = no_progress) -> Batch:
        """Run one scheduling session over all queues and PodGroups."""
        raise NotImplementedError

    def victims(self, group: str, cluster: ClusterView) -> tuple[BatchVictim, ...]:
        """Return the pods whose eviction could help a pending PodGroup, and what protects each.

        `group` is the PodGroup's "namespace/name".
        """
        raise NotImplementedError

    # SIMULATE

    def queue(self, rank: Rank) -> SimulatedQueue:
        """Return an empty scheduling queue for one simulation run."""
        raise NotImplementedError


class Decisions:
    """The source of one scheduler's decisions for any number of simulation runs.

    A subclass may cache decisions, as long as they stay equal to those of `Scheduler.session`.
    """

    def __init__(self, scheduler: Scheduler) -> None:
        self.scheduler = scheduler
        self.node_evaluations = 0
        """The number of node evaluations so far, which measures work without using a clock."""

    def session(self, pods: Sequence[PodView], cluster: ClusterView) -> Mapping[str, Decision]:
        """Try to schedule these pending pods together; return the decisions by pod key."""
        self.node_evaluations += len(pods) * len(cluster.nodes)
        attempts = self.scheduler.session(pods, cluster, every_rule=False)
        return {key: decision_of(attempt) for key, attempt in attempts.items()}

    def decide(self, pod: PodView, cluster: ClusterView) -> Decision:
        """Return the scheduler's decision for one pending pod."""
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
        """Run one scheduling cycle for the pod."""
        raise NotImplementedError
