"""Replay: runs one scheduler on the pods of one snapshot, and explains the results."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterable, Sequence
from itertools import islice
from typing import TYPE_CHECKING, Final, TypeVar

from kschedx.advice.pipeline import advise
from kschedx.advice.problems.pod import PodProblem
from kschedx.advice.remedies.autoscaler.pools import pool_fixes, with_pool_fixes
from kschedx.advice.remedies.node_search.search import deletion_among
from kschedx.advice.trials.outcomes import Outcomes, shared_outcomes
from kschedx.answers.setup import Setup, control_plane
from kschedx.answers.unknown_fields import within_known
from kschedx.base.parallel import ParallelMap, split_into_parts
from kschedx.base.record import Record, cached_property, replace
from kschedx.base.words import OnProgress, no_progress
from kschedx.diagnosis.explain.evidence import Evidence, Subject, workload_evidence
from kschedx.diagnosis.explain.forecasts.waiting import WaitingSimulations
from kschedx.diagnosis.explain.investigation import Investigation, investigate, leads_for
from kschedx.diagnosis.explain.leads.lead import Lead
from kschedx.diagnosis.explain.leads.warnings import reported_faults
from kschedx.diagnosis.explain.replay import Helpers, replay_pod
from kschedx.diagnosis.explain.reported.agreement import Replayed
from kschedx.diagnosis.explain.situation import Situation
from kschedx.model.api.meta import Object, ObjectMeta
from kschedx.model.api.pod import Pod
from kschedx.model.api.release import Release
from kschedx.model.cluster.needs import Need
from kschedx.model.cluster.owners import owners_of
from kschedx.model.cluster.views import ClusterView
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.explanation import Explanation, explain
from kschedx.replay.autoscalers.autoscaler import AutoscalerSettings
from kschedx.replay.autoscalers.factory import Autoscaling, autoscaling_of
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.scheduler import Ability, Scheduler

if TYPE_CHECKING:
    from kschedx.diagnosis.explain.kueue.view import KueueView
    from kschedx.replay.autoscalers.autoscaler import Autoscaler

_MAX_REPORTS: Final = 3


class Explained(Record):
    """The explanation of one pod and a summary of its replay.

    The detailed results for each node are left out, because they are large.
    """

    replayed: Replayed
    explanation: Explanation
    is_outline: bool = False
    """Whether the explanation has only what it takes to find the pod's group."""


class Replay:
    """Explains how one scheduler treats the pods of one snapshot."""

    def __init__(
        self,
        cluster: ClusterView,
        scheduler: Scheduler,
        server: Release,
        autoscaler: AutoscalerSettings | None = None,
        on_progress: OnProgress = no_progress,
    ) -> None:
        self.cluster = cluster
        self.snapshot = cluster.snapshot
        self.scheduler = scheduler
        self.server = server
        self._settings = autoscaler or AutoscalerSettings()
        self._on_progress = on_progress
        self._others: dict[str, Evidence] = {}
        self.replay_for: Callable[[Pod], Replay] = lambda _: self
        """The function that chooses the Replay for another pod, whose scheduler may differ."""
        self.is_batch = Ability.BATCH in scheduler.abilities
        """Whether the scheduler is a batch scheduler, such as Volcano."""

    def explain(
        self,
        pod: Pod,
        *,
        with_nodes: bool = False,
        with_fixes: bool = False,
        all_fixes: bool = False,
    ) -> Explained:
        """Explain the scheduling state of one pod.

        `with_nodes` lists every node in the result. `with_fixes` searches for fixes, and
        `all_fixes` continues that search after the first few.
        """
        found = investigate(self.evidence(pod, with_nodes=with_nodes, with_remedies=with_fixes))
        explanation = explain(found, with_nodes=with_nodes)
        if with_fixes:
            explanation = self.with_fixes(explanation, found, all_fixes=all_fixes)
        return Explained(found.evidence.as_replayed, explanation)

    def with_fixes(
        self,
        explanation: Explanation,
        found: Investigation,
        *,
        all_fixes: bool = False,
        only_shown: bool = False,
    ) -> Explanation:
        """Search for the fixes of an explained pod, whose evidence is `with_remedies`."""
        evidence = found.evidence
        problem = PodProblem(found, self.scheduler, all_fixes, only_shown)
        advised = advise(problem)
        fixes = advised if advised.items or advised.replays or problem.is_searched else None
        scale_up = explanation.scale_up and with_pool_fixes(
            explanation.scale_up, pool_fixes(evidence)
        )
        explanation = replace(explanation, fixes=fixes, scale_up=scale_up)
        if fixes is not None and explanation.situation is Situation.PREEMPTION_WILL_HELP:
            # The diagnosis does not need this, so the evidence saves the replays.
            by_hand = deletion_among(fixes, evidence.attempt, self.cluster)
            explanation = replace(explanation, what_if=replace(evidence.what_if, by_hand=by_hand))
        return explanation

    def evidence(
        self,
        pod: Pod,
        *,
        with_nodes: bool = False,
        with_remedies: bool = False,
        with_drift: bool = True,
    ) -> Evidence:
        """Collect the facts to diagnose one pod: its scheduling attempt and what-if scenarios.

        With `with_remedies`, the result also says which change would make the autoscaler add a
        node. `with_drift` checks whether a pod that has a node still fits it.
        """
        autoscaler = self._autoscaler if pod.pending and not pod.spec.node_name else None
        helpers = Helpers(
            self.replay_pod,
            self._waiting,
            autoscaler.answer if autoscaler else None,
            self._settings.ignored,
        )
        found = replay_pod(
            pod, self.cluster, self.scheduler, helpers, with_nodes=with_nodes, with_drift=with_drift
        )
        found = replace(found, is_featured=True) if with_remedies else found
        if with_remedies and found.replay_autoscaler:
            found = replace(found, autoscaler=autoscaler)
        return within_known(found) if self.snapshot.unknown else found

    def replay_pod(self, pod: Pod) -> Evidence:
        """Return the evidence about a pod to which an investigation leads.

        Many lead to the same.
        """
        if pod.key not in self._others:
            self._others[pod.key] = self.replay_for(pod).evidence(pod, with_drift=False)
        return self._others[pod.key]

    @cached_property
    def _autoscaling(self) -> Autoscaling | None:
        def on_planned(autoscaler: str, done: int, total: int) -> None:
            self._on_progress(f"pods planned by {autoscaler}", done, total)

        return autoscaling_of(self.snapshot, self.scheduler, self._settings, on_planned)

    @cached_property
    def _autoscaler(self) -> Autoscaler | None:
        return None if self._autoscaling is None else self._autoscaling.of(self.cluster)

    @property
    def outcomes(self) -> Outcomes | None:
        """What simulates fixes and waiting in this cluster; None for a batch scheduler."""
        return shared_outcomes(self._waiting) if self._waiting else None

    @cached_property
    def _waiting(self) -> WaitingSimulations | None:
        if Ability.SIMULATE not in self.scheduler.abilities:
            return None
        plane = control_plane(self.scheduler, self.server, self.snapshot, self._autoscaling)
        plane.known_cluster = self.cluster
        return WaitingSimulations(plane, self.cluster)


class AllReplays:
    """The Replay objects of one snapshot, one for each scheduler that its pods use."""

    def __init__(
        self, snapshot: Snapshot, setup: Setup, on_progress: OnProgress = no_progress
    ) -> None:
        self.snapshot = snapshot
        self.setup = setup
        self.on_progress = on_progress
        self._cache: dict[int, Replay] = {}
        self.kueue: KueueView | None = None
        """Kueue's replay, once `Admissions` has made it."""

    def of(self, pod: Pod) -> Replay:
        """Return the Replay for the pod's scheduler, creating it on first use."""
        scheduler = self.setup.scheduler_for(pod)
        replay = self._cache.get(id(scheduler))
        if replay is None:
            setup = self.setup
            cluster = setup.view_of(self.snapshot, scheduler)
            replay = Replay(cluster, scheduler, setup.server, setup.autoscaler, self.on_progress)
            replay.replay_for = self.of
            self._cache[id(scheduler)] = replay
        return replay

    @property
    def any_cluster(self) -> ClusterView:
        """The view of any scheduler, for a question that does not depend on which."""
        return (next(iter(self._cache.values()), None) or self.of(Pod())).cluster

    def evidence_of(self, subject: Subject) -> Evidence:
        """Return the evidence about a workload or another object itself, apart from its pods."""
        return workload_evidence(
            subject.item, self.any_cluster, lambda pod: self.of(pod).replay_pod(pod), subject
        )

    def leads_about(
        self, items: Sequence[Object], need: Need | None, cluster: ClusterView
    ) -> tuple[Lead, ...]:
        """Investigate what waits in a queue: who should act, and what its objects report."""
        snapshot = cluster.snapshot
        pod = Pod(metadata=ObjectMeta(namespace=items[0].namespace))
        evidence = Evidence(
            Attempt(cluster.view(pod), ""),
            cluster,
            replayed=False,
            replay_pod=lambda other: self.of(other).replay_pod(other),
        )
        with_owners = (each for item in items for each in (item, *owners_of(item, snapshot)))
        distinct = {id(item): item for item in with_owners}.values()
        reports = islice(reported_faults(distinct, evidence), _MAX_REPORTS)
        actors = leads_for(need, evidence) if need is not None else ()
        return *actors, *(replace(lead, in_headline=False, facts=None) for lead in reports)

    @property
    def version_assumed(self) -> bool:
        """Whether the answer relies on a guess of the main scheduler's version."""
        return self.setup.version_assumed and (
            not self._cache or id(self.setup.scheduler) in self._cache
        )

    @property
    def schedulers(self) -> str:
        names = [replay.scheduler.name for replay in self._cache.values()]
        return ", ".join(names or [self.setup.scheduler.name])


T = TypeVar("T")

_MIN_PODS_FOR_PARALLEL: Final = 20
"""The work is done in parallel if there are at least this many distinct pods."""


def pods_in(snapshot: Snapshot, namespace: str | None) -> tuple[str | None, list[Pod]]:
    """Return the namespace that a question covers, or None for all, and the pods in it.

    A question about all namespaces covers only one if the others' pods could not be read.
    """
    namespace = namespace or snapshot.only_namespace
    pods = snapshot.all(Pod).values()
    return namespace, [pod for pod in pods if namespace in (None, pod.namespace)]


def map_pending(
    replays: AllReplays, pods: Iterable[Pod], work: Callable[[Replay, Pod], T], spread: ParallelMap
) -> list[tuple[Pod, T]]:
    """Return (pod, result of `work`) for each of the given pods that is Pending.

    If the scheduler treats several pods alike, they share the result for the first of them.
    """
    waiting: list[tuple[Pod, Pod]] = []
    pod_by_shape: dict[tuple[str, str], Pod] = {}
    for pod in pods:
        if not pod.pending:
            continue
        replay = replays.of(pod)
        # Its own status and events decide if it has a node, or if some of its fields are unknown.
        if pod.spec.node_name or replay.snapshot.unknown_fields_of(pod):
            shape = pod.key, ""
        else:
            shape = "", replay.scheduler.equivalence_key(replay.cluster.view(pod))
        waiting.append((pod, pod_by_shape.setdefault(shape, pod)))

    pods = list(pod_by_shape.values())
    numbers = itertools.count()

    def work_on(part: Sequence[Pod], on_progress: OnProgress) -> dict[str, T]:
        results = {}
        for pod in part:
            on_progress("kinds of pods", next(numbers), len(pods))
            results[pod.key] = work(replays.of(pod), pod)
        return results

    # The first is done before the work is shared: what it finds out helps the others.
    results = work_on(pods[:1], no_progress)
    parts = split_into_parts(pods[1:], _MIN_PODS_FOR_PARALLEL)
    for more in spread(work_on, parts, replays.on_progress):
        results |= more
    replays.on_progress("kinds of pods", len(pods), len(pods))
    return [(pod, results[first.key]) for pod, first in waiting]
