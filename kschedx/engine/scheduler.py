"""Scheduler: what every engine offers, and what only some of them can do."""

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
from kschedx.engine.batch import Batch, Victim
from kschedx.engine.decision import Decision, decision_of
from kschedx.engine.plugin import CycleError
from kschedx.engine.queue import Queue, Rank
from kschedx.engine.rules import Rules, Supposition
from kschedx.engine.verdict import Verdict


class Ability(enum.Enum):
    """What an engine may be unable to do; the value completes "cannot ..."."""

    JUDGE_NODES = "check a pod against a single node"
    """`rules`, `suppose_resolved`"""
    PREEMPT = "evict pods"
    """Its attempts have `preemption` where no node fits."""
    SCORE = "rank nodes"
    """Its attempts have `scores` where several nodes fit."""
    PLAY = "play what happens over time"
    """`queue`"""
    BATCH = "decide about queues and groups of pods"
    """`batch`, `victims`"""


class Scheduler:
    """One scheduler with its configuration. Its answers depend on nothing but the arguments.

    Simulations ask for a `session` of all pods that are due; everything else asks about one pod
    with `attempt`.
    """

    abilities: ClassVar[frozenset[Ability]] = frozenset()
    name: str
    """As reports show it, such as "kube-scheduler 1.35.4"."""
    accounting: Accounting
    """How it counts what a pod takes."""
    scheduler_names: tuple[str, ...]
    """The values of spec.schedulerName that it serves, its default first."""
    retry: str = ""
    """When it tries a waiting pod again by itself; empty if that is not known."""
    configured_texts: frozenset[str] = frozenset()
    """Every text in its configuration: names and labels that a redacted snapshot has to keep."""

    def session(
        self,
        pods: Sequence[PodView],
        cluster: ClusterView,
        *,
        every_rule: bool = True,
        dry_runs: bool = True,
    ) -> Mapping[str, Attempt]:
        """Decide about these pods, as the scheduler would now; by pod key.

        `every_rule`: report all rejections on every node, not only the first. `dry_runs`: play
        preemption where a pod fits no node.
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
        """The session of one pod."""
        return self.session((pod,), cluster, every_rule=every_rule, dry_runs=dry_runs)[pod.key]

    def held(self, pod: PodView, cluster: ClusterView) -> Verdict | None:
        """Why the scheduler does not even try the pod."""
        return None

    def serves(self, pod: PodView) -> bool:
        """Whether the pod's schedulerName calls for this scheduler."""
        return pod.pod.spec.scheduler_name in self.scheduler_names

    def not_modelled(self, pod: PodView) -> tuple[str, ...]:
        """Plugins and extensions that affect the pod and are not replayed."""
        return ()

    def unknown_fields(self, pod: PodView) -> tuple[str, ...]:
        """Fields that the pod sets, that this scheduler does not know, and therefore ignores."""
        return ()

    def shape(self, pod: PodView) -> str:
        """Equal for waiting pods that always get the same answer."""
        return pod.key

    def decisions(self) -> Decisions:
        """A new memory for any number of simulated runs."""
        return Decisions(self)

    def require(self, ability: Ability) -> None:
        """Raises KschedxError (wrong usage) for something that this engine cannot do."""
        if ability not in self.abilities:
            hint = "--scheduler names another one"
            if Ability.BATCH in self.abilities:
                hint = "kschedx why explains its pods, groups and queues"
            raise UsageError(
                "scheduler-cannot",
                f"the replay of {self.name} cannot {ability.value}, so it cannot answer this",
                hint=hint,
            )

    # JUDGE_NODES

    def rules(self, pod: PodView, cluster: ClusterView) -> Rules:
        """The pod's rules, prepared against the cluster.

        Raises CycleError where the real scheduler would end the cycle with an error, and KeyError
        where the scheduler does not serve the pod.
        """
        raise NotImplementedError

    def rules_if_tried(self, pod: PodView, cluster: ClusterView) -> Rules | None:
        """As `rules`; None where the scheduler would look at no node."""
        if not self.serves(pod):
            return None
        try:
            rules = self.rules(pod, cluster)
        except CycleError:
            return None
        return rules if rules.rejection is None else None

    def suppose_resolved(self, pod: PodView, cluster: ClusterView) -> Supposition:
        """The rules as if everything that rejects the pod on all nodes at once were resolved."""
        raise NotImplementedError

    def looks_elsewhere(self, pod: PodView, cluster: ClusterView) -> bool:
        """Whether a change on one node can alter what the rules say of another."""
        return True

    def bound(self, pod: PodView, cluster: ClusterView, node: str) -> ClusterView:
        """The cluster once the pod is bound to a node that fits, with the devices of its claims."""
        claims = tuple(self.device_claims(pod, cluster, node))
        if claims:
            cluster = cluster.with_snapshot(cluster.snapshot.with_objects(claims))
        return cluster.with_pod_on(pod, node)

    def device_claims(
        self, pod: PodView, cluster: ClusterView, node: str
    ) -> Iterable[ResourceClaim]:
        """The pod's device claims as they are once it is bound to a node that fits."""
        return ()

    # BATCH

    def batch(self, cluster: ClusterView, on_progress: OnProgress = no_progress) -> Batch:
        """One session over all queues and groups."""
        raise NotImplementedError

    def victims(self, group: str, cluster: ClusterView) -> tuple[Victim, ...]:
        """The pods that could make room for a waiting group, and what protects the others.

        `group`: "namespace/name".
        """
        raise NotImplementedError

    # PLAY

    def queue(self, rank: Rank) -> Queue:
        """An empty queue for one simulated run."""
        raise NotImplementedError


class Decisions:
    """One scheduler's decisions during any number of runs.

    An engine may remember what it decided, as long as the answers stay those of its `session`.
    """

    def __init__(self, scheduler: Scheduler) -> None:
        self.scheduler = scheduler
        self.looked_at = 0
        """Nodes looked at so far: a measure of work that does not depend on a clock."""

    def session(self, pods: Sequence[PodView], cluster: ClusterView) -> Mapping[str, Decision]:
        """Decide about these waiting pods together; by pod key."""
        self.looked_at += len(pods) * len(cluster.nodes)
        attempts = self.scheduler.session(pods, cluster, every_rule=False)
        return {key: decision_of(attempt) for key, attempt in attempts.items()}

    def about(self, pod: PodView, cluster: ClusterView) -> Decision:
        """The session of one pod."""
        return self.session((pod,), cluster)[pod.key]


class PodByPodScheduler(Scheduler):
    """Decides about one pod at a time: each is treated as if it came next."""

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
        """The decision about one pod."""
        raise NotImplementedError
