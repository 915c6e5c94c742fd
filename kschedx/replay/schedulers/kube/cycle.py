"""The scheduling cycle of kube-scheduler for a single pod.

This answers "where would the scheduler put this pod, or why does it fit nowhere?". The cycle runs
the PreFilter and Filter plugins, and then scores the nodes that fit. If none fits, it tries
preemption in "dry runs", which evict nothing. The result is an `Attempt`, with each node's reasons
and the message that the real scheduler would write. `Scheduler` documents the public methods.

Upstream: pkg/scheduler/schedule_one.go (v1.35.4), schedulePod, findNodesThatFitPod.
Differences: all nodes are checked; if several nodes have the best score, all are reported.
"""

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from typing import Final

from kschedx.base.record import replace
from kschedx.model.api.optional import DEVICE_CLASS
from kschedx.model.api.release import Release
from kschedx.model.cluster.scheduling.accounting import Accounting
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.pod_view import PodView, spec_text
from kschedx.replay.engine.attempt import Attempt, Preemption, top_scorers
from kschedx.replay.engine.causes.cause import FilterResult
from kschedx.replay.engine.causes.never_tried import SchedulerNotServed
from kschedx.replay.engine.causes.placement import ExcludedByPreFilter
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
from kschedx.replay.schedulers.kube.scoring import feasible_nodes_to_find, score_nodes
from kschedx.replay.schedulers.kube.wording import (
    NO_NODES_MESSAGE,
    fit_error,
    scheduler_message,
    scheduler_messages,
)
lazy from kschedx.model.api.devices import ResourceClaim
lazy from kschedx.replay.schedulers.kube.devices.binding import claims_once_bound

_DEVICES_GATE: Final = "DynamicResourceAllocation"
_GATED_DEVICES_PLUGIN: Final = f"{DYNAMIC_RESOURCES} (needs --feature-gate {_DEVICES_GATE}=true)"
"""How DynamicResources is listed among the unmodelled plugins while its feature gate is off."""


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
        if release.unsupported_version:
            self.name += f" in place of {release.unsupported_version} (an untested version)"
            self.doubts = (
                f"Kubernetes {release.unsupported_version} is an untested version, "
                f"and is replayed with the rules of {release.version}",
            )
        elif release.enabled(_DEVICES_GATE) and not release.is_at_least(34):
            # The alpha and beta forms of this feature are replayed with the rules of 1.34.
            self.name += " (untested with device claims)"
        self.accounting = Accounting.of(release)
        profiles = {
            spec.scheduler_name: build_profile(spec, release, configuration.extenders)
            for spec in configuration.profiles
        }
        for other in other_names:
            profiles.setdefault(other.name, assumed_profile(other, release))
        self.profiles: Mapping[str, Profile] = profiles
        # The default scheduler's name comes first. The others keep their order.
        self.scheduler_names = tuple(sorted(profiles, key=lambda name: name != DEFAULT_SCHEDULER))
        self.configured_texts = configuration.strings_to_keep

    def profile_for(self, pod: PodView) -> Profile | None:
        return self.profiles.get(pod.pod.spec.scheduler_name)

    def pre_enqueue_rejection(self, pod: PodView, cluster: ClusterView) -> PluginResult | None:
        """Return why the pod may not enter the scheduling queue, such as a scheduling gate.

        Returns None if it may enter. Upstream: PreEnqueue.
        """
        profile = self.profile_for(pod)
        if profile is None:
            served = tuple(sorted(self.profiles))
            # No plugin gives this verdict, so the plugin's name is empty.
            return PluginResult("", (SchedulerNotServed(pod.pod.spec.scheduler_name, served),))
        for plugin in profile.pre_enqueue:
            causes = tuple(plugin.hold(pod, cluster))
            if causes:
                return PluginResult(plugin.name, causes)
        return None

    def not_modelled(self, pod: PodView) -> tuple[str, ...]:
        profile = self.profile_for(pod)
        plugins = () if profile is None else profile.not_modelled_in_simulation
        return (*plugins, *self._plugins_probably_enabled(pod))

    def _plugins_probably_enabled(self, pod: PodView) -> tuple[str, ...]:
        """Return the plugins that the replay leaves out, although the cluster probably runs them.

        That is DynamicResources if the pod has device claims, and the feature gate is off only by
        default. The API server drops such claims unless the gate is on, so the cluster probably
        sets the gate.
        """
        release = self.release
        is_gate_known = _DEVICES_GATE in release.overrides or release.enabled(_DEVICES_GATE)
        if is_gate_known or not pod.pod.spec.resource_claims:
            return ()
        return (_GATED_DEVICES_PLUGIN,)

    def equivalence_key(self, pod: PodView) -> str:
        profile = self.profile_for(pod)
        metadata = pod.pod.metadata
        labels = sorted(pod.labels.items())
        annotations = sorted(metadata.annotations.items())
        shared_key = repr((pod.namespace, labels, annotations, metadata.controller))
        shared_key += spec_text(pod.pod.spec)
        nominated = pod.pod.status.nominated_node_name
        # In these cases, the pod's result may differ from that of its replicas. `Reads.NAME` means
        # that some plugin may read the whole pod, and not only its namespace and spec.
        if (
            nominated
            or pod.terminating
            or profile is None
            or profile.pod_parts_read(pod) is Reads.NAME
        ):
            return repr((pod.name, metadata.uid, nominated, pod.terminating)) + shared_key
        return shared_key

    def new_decision_cache(self) -> DecisionCache:
        return DecisionCache(self, self.prepare_rules, self.profiles)

    def queue(self, rank: Rank) -> SchedulingQueue:
        return SchedulingQueue(self.release, rank)

    def prepare_rules(self, pod: PodView, cluster: ClusterView) -> Filters:
        profile = self.profiles[pod.pod.spec.scheduler_name]
        return Filters(profile, pod, cluster, self.profiles)

    def hypothetical_rules(self, pod: PodView, cluster: ClusterView) -> HypotheticalRules:
        """Return the filters that would apply to the pod if no PreFilter plugin rejected it.

        Raises KeyError if no profile has the pod's schedulerName.
        """
        return assume_resolved(
            self.profiles[pod.pod.spec.scheduler_name], pod, cluster, self.profiles
        )

    def depends_on_other_nodes(self, pod: PodView, cluster: ClusterView) -> bool:
        profile = self.profile_for(pod)
        if profile is None:
            return True
        return any(plugin.depends_on_other_nodes(pod, cluster) for plugin in profile.filter_plugins)

    def device_claims(
        self, pod: PodView, cluster: ClusterView, node: str
    ) -> Iterable[ResourceClaim]:
        if not pod.pod.spec.resource_claims and not cluster.snapshot.all(DEVICE_CLASS.if_loaded):
            return ()
        view = cluster.nodes[node]
        try:
            rules = self.prepare_rules(pod, cluster)
            if rules.devices is None:  # the pod needs no devices
                return ()
            rules.trace(view, every=False)
        except CycleError:
            # This can happen after a preemption, whose dry run did not get as far as the error.
            return ()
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
        """Try to schedule a pod, and record in the attempt if it is held or the cycle fails.

        `every_rule` asks for all rejections on each node, not only the first. `dry_runs` asks for
        preemption if no node fits. Without `all_nodes`, nodes that surely reject the pod are left
        out of the attempt, which is faster.
        """
        attempt = Attempt(pod, self.name, self.retry, node_count=len(cluster.nodes))
        held = self.pre_enqueue_rejection(pod, cluster)
        if held is not None:
            text = ", ".join(scheduler_messages(held, self.release))
            return replace(attempt, pre_enqueue_rejection=held, message=text)
        profile = self.profiles[pod.pod.spec.scheduler_name]
        left_out_plugins = self._plugins_probably_enabled(pod)
        if profile.unmodelled or left_out_plugins:
            attempt = replace(
                attempt,
                not_modelled=(*profile.not_modelled, *left_out_plugins),
                unmodelled_filters=(*profile.unmodelled_refusers, *left_out_plugins),
            )
        if not cluster.nodes:
            return replace(attempt, message=NO_NODES_MESSAGE)
        try:
            return self._run_cycle(
                attempt, cluster, every_rule=every_rule, dry_runs=dry_runs, all_nodes=all_nodes
            )
        except CycleError as error:
            text = str(error)
            return replace(attempt, error=text, message=text, error_cause=error.cause)

    def _run_cycle(
        self,
        attempt: Attempt,
        cluster: ClusterView,
        *,
        every_rule: bool,
        dry_runs: bool,
        all_nodes: bool,
    ) -> Attempt:
        """Filter, and then score or preempt. Return `attempt` with the results filled in.

        The options are those of `_try`. Raises CycleError if a plugin fails.
        """
        pod = attempt.pod
        filters = self.prepare_rules(pod, cluster)
        attempt = replace(
            attempt,
            prefilter_rejection=filters.prefilter_rejection,
            prefilter_node_names=filters.prefilter_node_names,
            narrowing_plugins=filters.narrowing_plugins,
        )
        if attempt.prefilter_rejection is not None:
            # Preemption is tried on no node here, but the scheduler's message still reports on it.
            futile_preemption = with_unhelpful_nodes(preempt(filters, cluster, {}), cluster)
            return self._finish_unschedulable(attempt, filters, futile_preemption)

        # The nominated node is tried first, even if PreFilters exclude it.
        nominated = cluster.nodes.get(pod.pod.status.nominated_node_name)
        if (
            nominated is not None
            and filters.outcome(filters.states, nominated) is FilterResult.FITS
        ):
            attempt = replace(attempt, best_nodes=(nominated.name,), uses_nominated_node=True)
            return self._with_other_nodes(attempt, filters, cluster, every_rule=every_rule)

        if all_nodes:
            traces = filters.traces(cluster, every=every_rule)
        else:
            traces = filters.traces_for_placing(cluster, may_evict=dry_runs)
        attempt = replace(attempt, traces=traces)
        nominated_trace = filters.trace(nominated, every=False) if nominated is not None else None
        if attempt.feasible_nodes:
            return self._score(attempt, filters.profile, cluster)
        if attempt.outcome is FilterResult.NOT_CHECKED:
            # The pod may fit after all, so neither preemption nor a message is known.
            return attempt

        # No node fits. Preemption can help only where the outcome is UNSCHEDULABLE.
        narrowed_by = attempt.narrowing_plugins
        outcomes = dict.fromkeys(
            traces.nodes_with_outcome(FilterResult.UNSCHEDULABLE), FilterResult.UNSCHEDULABLE
        )
        if nominated_trace is not None:
            traces = Traces.of({nominated_trace.node: nominated_trace, **traces})
            outcomes = {nominated_trace.node: nominated_trace.outcome, **outcomes}
            # The scheduler's message names the plugin that rejects the nominated node together with
            # the PreFilter plugins that have excluded nodes.
            if nominated_trace.reported_verdict is not None:
                narrowed_by = tuple(sorted({*narrowed_by, nominated_trace.reported_verdict.plugin}))
        preemption: Preemption | None = None
        if dry_runs:
            preemption = preempt(filters, cluster, outcomes)
            preemption = with_unhelpful_nodes(preemption, cluster) if all_nodes else preemption
            if filters.devices is not None:
                claims = filters.devices.claims_to_free(pod, traces.values())
                preemption = replace(preemption, claims_to_deallocate=claims)
        per_node = _reasons_per_node(traces, self.release)
        return self._finish_unschedulable(attempt, filters, preemption, per_node, narrowed_by)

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
        feasible = attempt.feasible_nodes
        sought = feasible_nodes_to_find(len(attempt.traces), profile.percentage_of_nodes_to_score)
        if sought < len(feasible):
            # The real scheduler would stop at this many nodes that fit, and score only those.
            attempt = replace(
                attempt, nodes_to_find=sought, nodes_to_find_setting="percentageOfNodesToScore"
            )
        weights = tuple((plugin.name, weight) for plugin, weight in profile.weighted_score_plugins)
        attempt = replace(attempt, score_weights=weights)
        nodes = [cluster.nodes[name] for name in feasible]
        if len(nodes) < 2:  # the scheduler does not score a single node
            return replace(attempt, best_nodes=attempt.best_nodes or feasible)
        scores = score_nodes(profile, attempt.pod, cluster, nodes)
        # With an unmodelled score plugin, any of the nodes may win.
        best_nodes = top_scorers(scores) if profile.is_scoring_modelled else tuple(sorted(scores))
        return replace(attempt, scores=scores, best_nodes=attempt.best_nodes or best_nodes)

    def _finish_unschedulable(
        self,
        attempt: Attempt,
        filters: Filters,
        preemption: Preemption | None,
        per_node: Iterable[Sequence[str]] = (),
        narrowed_by: tuple[str, ...] = (),
    ) -> Attempt:
        """Add the scheduler's message and the preemption result for a pod that fits no node.

        `per_node` has the reasons of each node that was checked. `narrowed_by` has the plugins to
        name for the nodes that PreFilter has excluded.
        """
        if preemption is not None:
            preemption = replace(
                preemption, message=post_filter_message(filters, preemption, attempt.node_count)
            )
            if preemption.failures:
                attempt = replace(
                    attempt, error=preemption.error, error_cause=preemption.failures[0].cause
                )
        rejection = attempt.prefilter_rejection
        # Before 1.32, the message does not mention the nodes that PreFilter has excluded.
        mentions_excluded_nodes = (
            attempt.prefilter_node_names is not None and self.release.is_at_least(32)
        )
        excluded_reason = scheduler_message(ExcludedByPreFilter(narrowed_by), self.release)
        message = fit_error(
            attempt.node_count,
            prefilter=", ".join(scheduler_messages(rejection, self.release))
            if rejection is not None
            else "",
            per_node=per_node,
            absent=[excluded_reason] if mentions_excluded_nodes else [],
            tail=preemption.message if preemption is not None else "",
        )
        return replace(attempt, message=message, preemption=preemption)


def _reasons_per_node(traces: Traces, release: Release) -> list[Sequence[str]]:
    """Return the reasons that the real scheduler gives for each node, in any order."""
    reasons_per_node: list[Sequence[str]] = []
    for group in traces.alike:
        verdict = group.first_trace.reported_verdict
        reasons: Sequence[str] = scheduler_messages(verdict, release) if verdict is not None else ()
        node_count = len(group.causes_by_node)
        reasons_per_node += [reasons] * node_count
    return reasons_per_node
