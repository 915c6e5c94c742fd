"""The scheduling cycle of kube-scheduler for a single pod.

Upstream: pkg/scheduler/schedule_one.go (v1.35.4), schedulePod, findNodesThatFitPod.
Differences: all nodes are checked; if several nodes have the best score, all are reported.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from kschedx.base.record import replace
from kschedx.model.api.optional import DEVICE_CLASS
from kschedx.model.api.release import Release
from kschedx.model.cluster.accounting import Accounting
from kschedx.model.cluster.pod_view import PodView, spec_text
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.engine.attempt import Attempt, Preemption, top_scorers
from kschedx.replay.engine.causes.cause import FilterResult
from kschedx.replay.engine.causes.never_tried import SchedulerNotServed
from kschedx.replay.engine.causes.placement import NodesNotSatisfying
from kschedx.replay.engine.plugin import CycleError, Reads
from kschedx.replay.engine.queue import Rank
from kschedx.replay.engine.rules import HypotheticalRules
from kschedx.replay.engine.scheduler import Ability, PodByPodScheduler
from kschedx.replay.engine.traces import PluginResult, Traces
from kschedx.replay.schedulers.kube.configuration import (
    DEFAULT_SCHEDULER,
    KubeBasedName,
    KubeConfiguration,
)
from kschedx.replay.schedulers.kube.decision_cache import DecisionCache
from kschedx.replay.schedulers.kube.filtering import Filters, assume_resolved
from kschedx.replay.schedulers.kube.preemption import (
    post_filter_message,
    preempt,
    with_unhelpful_nodes,
)
from kschedx.replay.schedulers.kube.profile import (
    DYNAMIC_RESOURCES,
    Profile,
    assumed_profile,
    build_profile,
)
from kschedx.replay.schedulers.kube.queue import SchedulingQueue
from kschedx.replay.schedulers.kube.scoring import nodes_sought, score_nodes
from kschedx.replay.schedulers.kube.wording import NO_NODES, fit_error, text_of, texts_of

if TYPE_CHECKING:
    from kschedx.model.api.devices import ResourceClaim


_DEVICES_GATE: Final = "DynamicResourceAllocation"
_GATED_CLAIMS: Final = f"{DYNAMIC_RESOURCES} (needs --feature-gate {_DEVICES_GATE}=true)"


class KubeScheduler(PodByPodScheduler):
    """kube-scheduler in one release and configuration. It keeps no state between attempts."""

    abilities = frozenset(Ability) - {Ability.BATCH}
    retry = "by default within 10 s of an event that may help the pod, otherwise within 5 minutes"

    def __init__(
        self,
        release: Release,
        configuration: KubeConfiguration | None = None,
        other_names: Iterable[KubeBasedName] = (),
    ) -> None:
        """Build the scheduler's profiles from `configuration`.

        `other_names` lists further `schedulerName` values that also get a profile. A name that
        already has a profile in `configuration` keeps that profile. Raises KschedxError for invalid
        plugin arguments.
        """
        configuration = configuration or KubeConfiguration()
        self.release = release
        self.name = f"kube-scheduler {release.version}"
        if release.instead_of:
            self.name += f" in place of {release.instead_of} (an untested version)"
            rules = f"and is replayed with the rules of {release.version}"
            self.doubts = (f"Kubernetes {release.instead_of} is an untested version, {rules}",)
        elif release.enabled(_DEVICES_GATE) and not release.since(34):
            # Its alpha and beta forms are replayed with the rules of 1.34.
            self.name += " (untested with device claims)"
        self.accounting = Accounting.of(release)
        profiles = {
            spec.scheduler_name: build_profile(spec, release, configuration.extenders)
            for spec in configuration.profiles
        }
        for other in other_names:
            profiles.setdefault(other.name, assumed_profile(other, release))
        self.profiles: Mapping[str, Profile] = profiles
        self.scheduler_names = tuple(sorted(self.profiles, key=lambda n: n != DEFAULT_SCHEDULER))
        self.configured_texts = configuration.texts

    def profile_for(self, pod: PodView) -> Profile | None:
        return self.profiles.get(pod.pod.spec.scheduler_name)

    def hold_verdict(self, pod: PodView, cluster: ClusterView) -> PluginResult | None:
        """Return why the pod may not enter the scheduling queue, such as a scheduling gate.

        Returns None if it may enter. Upstream: PreEnqueue.
        """
        profile = self.profile_for(pod)
        if profile is None:
            served = tuple(sorted(self.profiles))
            return PluginResult("", (SchedulerNotServed(pod.pod.spec.scheduler_name, served),))
        for plugin in profile.pre_enqueue:
            causes = tuple(plugin.hold(pod, cluster))
            if causes:
                return PluginResult(plugin.name, causes)
        return None

    def not_modelled(self, pod: PodView) -> tuple[str, ...]:
        profile = self.profile_for(pod)
        plugins = () if profile is None else profile.not_modelled_in_simulation
        return (*plugins, *self._unseen_plugins(pod))

    def _unseen_plugins(self, pod: PodView) -> tuple[str, ...]:
        """Return DynamicResources if it is off only by default, and the pod has device claims.

        The API server drops such claims unless the gate is on, so the cluster probably sets it.
        """
        is_known = _DEVICES_GATE in self.release.overrides or self.release.enabled(_DEVICES_GATE)
        return () if is_known or not pod.pod.spec.resource_claims else (_GATED_CLAIMS,)

    def equivalence_key(self, pod: PodView) -> str:
        profile = self.profile_for(pod)
        metadata = pod.pod.metadata
        labels = sorted(pod.labels.items())
        annotations = sorted(metadata.annotations.items())
        common = repr((pod.namespace, labels, annotations, metadata.controller))
        common += spec_text(pod.pod.spec)
        nominated = pod.pod.status.nominated_node_name
        if nominated or pod.terminating or profile is None or profile.reads(pod) is Reads.NAME:
            return repr((pod.name, metadata.uid, nominated, pod.terminating)) + common
        return common

    def decisions(self) -> DecisionCache:
        return DecisionCache(self, self.rules, self.profiles)

    def queue(self, rank: Rank) -> SchedulingQueue:
        return SchedulingQueue(self.release, rank)

    def rules(self, pod: PodView, cluster: ClusterView) -> Filters:
        profile = self.profiles[pod.pod.spec.scheduler_name]
        return Filters(profile, pod, cluster, self.profiles)

    def hypothetical_rules(self, pod: PodView, cluster: ClusterView) -> HypotheticalRules:
        """Return the filters that would apply to the pod if no PreFilter plugin rejected it.

        Raises KeyError if no profile has the pod's schedulerName.
        """
        return assume_resolved(
            self.profiles[pod.pod.spec.scheduler_name], pod, cluster, self.profiles
        )

    def reads_beyond_node(self, pod: PodView, cluster: ClusterView) -> bool:
        profile = self.profile_for(pod)
        return profile is None or any(p.reads_beyond_node(pod, cluster) for p in profile.filter)

    def device_claims(
        self, pod: PodView, cluster: ClusterView, node: str
    ) -> Iterable[ResourceClaim]:
        if not pod.pod.spec.resource_claims and not cluster.snapshot.all(DEVICE_CLASS.if_loaded):
            return ()
        view = cluster.nodes[node]
        try:
            rules = self.rules(pod, cluster)
            if rules.devices is None:
                return ()
            rules.trace(view, every=False)
        except CycleError:  # after a preemption, whose dry run did not get as far as the error
            return ()
        from kschedx.replay.schedulers.kube.devices.binding import claims_once_bound

        return claims_once_bound(pod.pod, rules.devices, view)

    def place(self, pod: PodView, cluster: ClusterView, *, dry_runs: bool = False) -> Attempt:
        return self._try(pod, cluster, every_rule=False, dry_runs=dry_runs, all_nodes=False)

    def _try(
        self,
        pod: PodView,
        cluster: ClusterView,
        *,
        every_rule: bool,
        dry_runs: bool,
        all_nodes: bool = True,
    ) -> Attempt:
        attempt = Attempt(pod, self.name, self.retry, node_count=len(cluster.nodes))
        held = self.hold_verdict(pod, cluster)
        if held is not None:
            text = ", ".join(texts_of(held, self.release))
            return replace(attempt, held=held, message=text)
        profile = self.profiles[pod.pod.spec.scheduler_name]
        unseen = self._unseen_plugins(pod)
        if profile.unknown or unseen:
            attempt = replace(
                attempt,
                not_modelled=(*profile.not_modelled, *unseen),
                may_reject=(*profile.may_refuse, *unseen),
            )
        if not cluster.nodes:
            return replace(attempt, message=NO_NODES)
        try:
            return self._cycle(
                attempt, cluster, every_rule=every_rule, dry_runs=dry_runs, all_nodes=all_nodes
            )
        except CycleError as error:
            text = str(error)
            return replace(attempt, error=text, message=text, error_cause=error.cause)

    def _cycle(
        self,
        attempt: Attempt,
        cluster: ClusterView,
        *,
        every_rule: bool,
        dry_runs: bool,
        all_nodes: bool,
    ) -> Attempt:
        pod = attempt.pod
        filters = self.rules(pod, cluster)
        attempt = replace(
            attempt,
            prefilter=filters.rejection,
            narrowed_to=filters.narrowed_to,
            narrowed_by=filters.narrowed_by,
        )
        if attempt.prefilter is not None:
            hopeless = with_unhelpful_nodes(preempt(filters, cluster, {}), cluster)
            return self._finish_unschedulable(attempt, filters, hopeless)
        # The nominated node is tried first, even if PreFilters exclude it.
        nominated = cluster.nodes.get(pod.pod.status.nominated_node_name)
        if (
            nominated is not None
            and filters.outcome(filters.states, nominated) is FilterResult.FITS
        ):
            attempt = replace(attempt, winners=(nominated.name,), by_nomination=True)
            return self._with_other_nodes(attempt, filters, cluster, every_rule=every_rule)
        if all_nodes:
            traces = filters.traces(cluster, every=every_rule)
        else:
            traces = filters.traces_for_placing(cluster, may_evict=dry_runs)
        attempt = replace(attempt, traces=traces)
        nominated_trace = filters.trace(nominated, every=False) if nominated is not None else None
        if attempt.feasible:
            return self._score(attempt, filters.profile, cluster)
        if attempt.outcome is FilterResult.NOT_CHECKED:
            return attempt
        narrowed_by = attempt.narrowed_by
        outcomes = dict.fromkeys(
            traces.with_outcome(FilterResult.UNSCHEDULABLE), FilterResult.UNSCHEDULABLE
        )
        if nominated_trace is not None:
            traces = Traces.of({nominated_trace.node: nominated_trace, **traces})
            outcomes = {nominated_trace.node: nominated_trace.outcome, **outcomes}
            # The message lists its first rejection among the plugins that narrow the nodes down.
            if nominated_trace.first is not None:
                narrowed_by = tuple(sorted({*narrowed_by, nominated_trace.first.plugin}))
        result: Preemption | None = None
        if dry_runs:
            result = preempt(filters, cluster, outcomes)
            result = with_unhelpful_nodes(result, cluster) if all_nodes else result
            if filters.devices is not None:
                given_back = filters.devices.claims_to_free(pod, traces.values())
                result = replace(result, claims_to_deallocate=given_back)
        per_node = _texts(traces, self.release)
        return self._finish_unschedulable(attempt, filters, result, per_node, narrowed_by)

    def _with_other_nodes(
        self, attempt: Attempt, filters: Filters, cluster: ClusterView, *, every_rule: bool
    ) -> Attempt:
        """Filter and score the other nodes too, although the pod fits its nominated node.

        The real scheduler checks no other node in this case. The extra results are only for
        reports, so errors in them are ignored.
        """
        traces = {
            name: filters.trace_or_failure(filters.states, node, every=every_rule)
            for name, node in cluster.nodes.items()
            if filters.evaluates(name)
        }
        attempt = replace(attempt, traces=traces)
        with suppress(CycleError):
            return self._score(attempt, filters.profile, cluster)
        return attempt

    def _score(self, attempt: Attempt, profile: Profile, cluster: ClusterView) -> Attempt:
        """Score the feasible nodes. A nominated node that fits wins regardless of the scores."""
        feasible = attempt.feasible
        sought = nodes_sought(len(attempt.traces), profile.percentage_of_nodes_to_score)
        if sought < len(feasible):
            attempt = replace(
                attempt, nodes_to_find=sought, nodes_to_find_setting="percentageOfNodesToScore"
            )
        weights = tuple((plugin.name, weight) for plugin, weight in profile.score)
        attempt = replace(attempt, weights=weights)
        nodes = [cluster.nodes[name] for name in feasible]
        if len(nodes) < 2:
            return replace(attempt, winners=attempt.winners or feasible)
        scores = score_nodes(profile, attempt.pod, cluster, nodes)
        top = top_scorers(scores) if profile.scores_known else tuple(sorted(scores))
        return replace(attempt, scores=scores, winners=attempt.winners or top)

    def _finish_unschedulable(
        self,
        attempt: Attempt,
        filters: Filters,
        result: Preemption | None,
        per_node: Iterable[Sequence[str]] = (),
        narrowed_by: tuple[str, ...] = (),
    ) -> Attempt:
        """Add the scheduler's message and the preemption result for a pod that fits no node."""
        if result is not None:
            result = replace(
                result, message=post_filter_message(filters, result, attempt.node_count)
            )
            if result.failures:
                attempt = replace(attempt, error=result.error, error_cause=result.failures[0].cause)
        rejection = attempt.prefilter
        # Until 1.31 nodes outside the narrowed set are not mentioned.
        mentioned = attempt.narrowed_to is not None and self.release.since(32)
        absent = text_of(NodesNotSatisfying(narrowed_by), self.release)
        message = fit_error(
            attempt.node_count,
            prefilter=", ".join(texts_of(rejection, self.release)) if rejection is not None else "",
            per_node=per_node,
            absent=[absent] if mentioned else [],
            tail=result.message if result is not None else "",
        )
        return replace(attempt, message=message, preemption=result)


def _texts(traces: Traces, release: Release) -> list[Sequence[str]]:
    """Return the scheduler's reasons for each node, in any order."""
    texts: list[Sequence[str]] = []
    for group in traces.alike:
        first = group.example.first
        texts += [texts_of(first, release) if first is not None else ()] * len(group.causes)
    return texts
