"""Replays the scheduler for the pods of a snapshot, and explains the results.

To "replay" is to compute what the real scheduler or autoscaler would decide now. A `Replay` does
this for one scheduler: it collects the `Evidence` about a pod, turns that into an `Explanation`,
and searches for fixes. The pods of a cluster may use several schedulers, so commands start from
`AllReplays`, which has the right `Replay` for each pod.
"""

import itertools
from collections.abc import Callable, Iterable, Sequence
from functools import cached_property
from itertools import islice
from typing import Final

from kschedx.advice.fixes import Fixes
from kschedx.advice.pipeline import advise
from kschedx.advice.remedies.autoscaler.pools import pool_fixes, with_pool_fixes
from kschedx.advice.remedies.node_search.manual_deletion import find_manual_deletion
from kschedx.advice.searches.pod import PodSearch
from kschedx.advice.trials.outcomes import OutcomeSimulator, shared_outcomes
from kschedx.answers.pending.explaining import describe
from kschedx.answers.pending.explanation_parts import PodFixes
from kschedx.answers.question.setup import Setup, control_plane
from kschedx.base.parallel import ParallelMap, split_into_parts
from kschedx.base.record import replace
from kschedx.base.words import OnProgress, no_progress
from kschedx.diagnosis.evidence import Evidence, Subject, workload_evidence
from kschedx.diagnosis.forecasts.waiting import WaitingSimulations
from kschedx.diagnosis.investigation import Investigation, investigate, leads_for
from kschedx.diagnosis.leads.lead import Lead
from kschedx.diagnosis.leads.warnings import reported_faults
from kschedx.diagnosis.replay import ReplayHelpers, replay_pod
from kschedx.diagnosis.situation import Situation
from kschedx.model.api.meta import Object, ObjectMeta
from kschedx.model.api.pod import Pod
from kschedx.model.api.release import Release
from kschedx.model.cluster.status.missing_facts import require_namespace_read
from kschedx.model.cluster.status.needs import Need
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.workloads.owners import owners_of
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.explanation import Explanation
from kschedx.replay.autoscalers.autoscaler import AutoscalerSettings
from kschedx.replay.autoscalers.factory import Autoscaling, autoscaling_of
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.scheduler import Ability, Scheduler
lazy from kschedx.answers.pending.unknown_fields import drop_unproven_results
lazy from kschedx.diagnosis.kueue.view import KueueView
lazy from kschedx.replay.autoscalers.autoscaler import Autoscaler

_MAX_REPORTS: Final = 3
"""The most faults from events and conditions that are listed for a job in a queue."""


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
        self._related_evidence: dict[str, Evidence] = {}
        """The cache of `replay_pod`, by pod key."""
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
    ) -> Explanation:
        """Explain the scheduling state of one pod.

        `with_nodes` lists every node in the result. `with_fixes` searches for fixes, and
        `all_fixes` continues that search after the first few.
        """
        investigation = investigate(self.evidence(pod, with_remedies=with_fixes))
        described = describe(investigation, with_nodes=with_nodes)
        without_fixes = described.explanation(described.alone)
        if not with_fixes:
            return without_fixes
        found = self.search_fixes(without_fixes, investigation, all_fixes=all_fixes)
        return described.explanation(described.alone, found)

    def search_fixes(
        self,
        explanation: Explanation,
        investigation: Investigation,
        *,
        all_fixes: bool = False,
        only_shown: bool = False,
    ) -> PodFixes:
        """Search for the fixes of an explained pod.

        The investigation's evidence must have been collected with `with_remedies`.
        """
        if (
            investigation.recovers_by_itself and not all_fixes
        ):  # --all-fixes may show how to save the wait
            return PodFixes(Fixes())
        evidence = investigation.evidence
        search = PodSearch(investigation, self.scheduler, all_fixes, only_shown)
        advised = advise(search)
        fixes = advised if advised.items or advised.replays or search.can_test_edits else None
        scale_up = explanation.scale_up and with_pool_fixes(
            explanation.scale_up, pool_fixes(evidence)
        )
        what_if = None
        if fixes is not None and explanation.situation is Situation.PREEMPTION_WILL_HELP:
            # Which pods to delete by hand is taken from the fixes. The diagnosis does not need it,
            # so the evidence has left it out to save replays.
            by_hand = find_manual_deletion(fixes, evidence.attempt, self.cluster)
            what_if = replace(evidence.what_if, by_hand=by_hand)
        return PodFixes(fixes, scale_up, what_if)

    def evidence(
        self, pod: Pod, *, with_remedies: bool = False, with_drift: bool = True
    ) -> Evidence:
        """Collect the facts to diagnose one pod: its scheduling attempt and what-if scenarios.

        With `with_remedies`, the result also says which change would make the autoscaler add a
        node. `with_drift` checks whether a pod that has a node still fits it.
        """
        autoscaler = self._autoscaler if pod.pending and not pod.spec.node_name else None
        helpers = ReplayHelpers(
            self.replay_pod,
            self.waiting_simulations,
            autoscaler.predict_scale_up if autoscaler else None,
            self._settings.ignored,
        )
        evidence = replay_pod(pod, self.cluster, self.scheduler, helpers, with_drift=with_drift)
        if with_remedies:
            evidence = replace(evidence, is_explained_in_full=True)
            if evidence.replay_autoscaler:  # The autoscaler is replayed for this pod.
                evidence = replace(evidence, autoscaler=autoscaler)
        if not self.snapshot.coverage.has_excerpts:
            return evidence
        # With partial input, such as pasted text, keep only what does not rest on unknown fields.
        return drop_unproven_results(evidence)

    def replay_pod(self, pod: Pod) -> Evidence:
        """Return the evidence about a related pod, such as an agent that other pods wait for.

        The result is cached, because the investigations of many pods lead to the same one.
        """
        if pod.key not in self._related_evidence:
            self._related_evidence[pod.key] = self.replay_for(pod).evidence(pod, with_drift=False)
        return self._related_evidence[pod.key]

    @cached_property
    def _autoscaling(self) -> Autoscaling | None:
        """The model of the cluster's node autoscaler; None if there is none to replay."""

        def on_planned(autoscaler: str, done: int, total: int) -> None:
            self._on_progress(f"pods planned by {autoscaler}", done, total)

        return autoscaling_of(self.snapshot, self.scheduler, self._settings, on_planned)

    @cached_property
    def _autoscaler(self) -> Autoscaler | None:
        return None if self._autoscaling is None else self._autoscaling.model_for(self.cluster)

    @property
    def outcome_simulator(self) -> OutcomeSimulator | None:
        """The simulator for fixes and for waiting in this cluster; None for a batch scheduler."""
        return shared_outcomes(self.waiting_simulations) if self.waiting_simulations else None

    @cached_property
    def waiting_simulations(self) -> WaitingSimulations | None:
        """The simulations of what happens if nobody acts; None if the scheduler allows none."""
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
        """The replay of Kueue's admission; None until `answers.admission` needs and stores it."""

    def for_pod(self, pod: Pod) -> Replay:
        """Return the Replay for the pod's scheduler, creating it on first use."""
        scheduler = self.setup.scheduler_for(pod)
        replay = self._cache.get(id(scheduler))
        if replay is None:
            setup = self.setup
            cluster = setup.view_of(self.snapshot, scheduler)
            replay = Replay(
                cluster, scheduler, setup.server_release, setup.autoscaler, self.on_progress
            )
            replay.replay_for = self.for_pod
            self._cache[id(scheduler)] = replay
        return replay

    @property
    def any_cluster(self) -> ClusterView:
        """The view of any scheduler, for a question that does not depend on which."""
        existing = next(iter(self._cache.values()), None)
        # An empty pod gets the default scheduler.
        return (existing or self.for_pod(Pod())).cluster

    def evidence_of(self, subject: Subject) -> Evidence:
        """Return the evidence about a workload or another object itself, apart from its pods."""
        return workload_evidence(
            subject.item, self.any_cluster, lambda pod: self.for_pod(pod).replay_pod(pod), subject
        )

    def leads_for_queued_job(
        self, items: Sequence[Object], need: Need | None, cluster: ClusterView
    ) -> tuple[Lead, ...]:
        """Return the faults that may explain why a job waits in a queue of Kueue or Volcano.

        `items` are the job's objects, whose reported faults are collected. `need` is what the job
        waits for, if anything; the component that should provide it is checked too.
        """
        snapshot = cluster.snapshot
        # The investigation needs evidence about a pod, so it gets an empty one in the namespace.
        pod = Pod(metadata=ObjectMeta(namespace=items[0].namespace))
        evidence = Evidence(
            Attempt(cluster.view(pod), ""),
            cluster,
            was_replayed=False,
            replay_pod=lambda other: self.for_pod(other).replay_pod(other),
        )
        distinct: dict[int, Object] = {}
        for item in items:
            for related in (item, *owners_of(item, snapshot)):
                distinct[id(related)] = related
        reported = islice(reported_faults(distinct.values(), evidence), _MAX_REPORTS)
        component_leads = leads_for(need, evidence) if need is not None else ()
        # What the objects report is only mentioned. It neither leads the answer nor gets a fix.
        remarks = (replace(lead, is_in_headline=False, facts=None) for lead in reported)
        return *component_leads, *remarks

    @property
    def version_assumed(self) -> bool:
        """Whether the answer relies on a guess of the main scheduler's version."""
        return self.setup.version_assumed and (
            not self._cache or id(self.setup.scheduler) in self._cache
        )

    @property
    def scheduler_names(self) -> str:
        """The names of the schedulers that were replayed, or else that of the main one."""
        names = [replay.scheduler.name for replay in self._cache.values()]
        return ", ".join(names or [self.setup.scheduler.name])


_MIN_PODS_FOR_PARALLEL: Final = 20
"""The work is done in parallel if there are at least this many distinct pods."""


def pods_in(snapshot: Snapshot, namespace: str | None) -> tuple[str | None, list[Pod]]:
    """Return the namespace that a question covers, or None for all, and the pods in it.

    A question about all namespaces covers only one if the pods of the others could not be read.
    """
    require_namespace_read(snapshot, namespace)
    namespace = namespace or snapshot.coverage.sole_namespace
    pods = snapshot.all(Pod).values()
    return namespace, [pod for pod in pods if namespace in (None, pod.namespace)]


def map_pending[T](
    replays: AllReplays, pods: Iterable[Pod], work: Callable[[Replay, Pod], T], spread: ParallelMap
) -> list[tuple[Pod, T]]:
    """Return (pod, result of `work`) for each of the given pods that is Pending.

    If the scheduler treats several pods alike, `work` runs only for the first of them, and they
    share its result. `spread` may distribute the work over several processes.
    """
    pods_with_representative: list[tuple[Pod, Pod]] = []
    representative_by_key: dict[tuple[str, str], Pod] = {}
    for pod in pods:
        if not pod.pending:
            continue
        replay = replays.for_pod(pod)
        # A pod with a node, or with unknown fields, is explained by its own status and events, so
        # it shares no result.
        if pod.spec.node_name or replay.snapshot.unknown_fields_of(pod):
            key = pod.key, ""  # The two slots keep pod keys and equivalence keys apart.
        else:
            key = "", replay.scheduler.equivalence_key(replay.cluster.view(pod))
        representative = representative_by_key.setdefault(key, pod)
        pods_with_representative.append((pod, representative))

    representatives = list(representative_by_key.values())
    total = len(representatives)
    counter = itertools.count()

    def work_on(part: Sequence[Pod], on_progress: OnProgress) -> dict[str, T]:
        results = {}
        for pod in part:
            on_progress("kinds of pods", next(counter), total)
            results[pod.key] = work(replays.for_pod(pod), pod)
        return results

    # The first pod is done before the work is distributed, so that the others share what it caches.
    results = work_on(representatives[:1], no_progress)
    parts = split_into_parts(representatives[1:], _MIN_PODS_FOR_PARALLEL)
    for part_results in spread(work_on, parts, replays.on_progress):
        results |= part_results
    replays.on_progress("kinds of pods", total, total)
    return [(pod, results[representative.key]) for pod, representative in pods_with_representative]
