"""The predicates of kube-scheduler 1.11, prepared once for a pod and then run on any node.

Predicates are the filters of 1.11. Running them on a node gives a "trace", which has one "verdict"
for each predicate that does not accept the node. A verdict lists its "causes", such as insufficient
cpu. Some problems with a pod's claims are errors instead, which end the scheduling cycle for all
nodes.

Upstream: pkg/scheduler/core/generic_scheduler.go (v1.11.10), podFitsOnNode, addNominatedPods.
Differences: none, but `rules_without_claim_errors` has no counterpart. After an error about a
claim, the scheduler says nothing about the nodes.
"""

from collections.abc import Collection, Iterable

from kschedx.base.record import replace
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.indexes import PodsByNode
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.causes.cause import Cause, FilterResult, NotModelled
from kschedx.replay.engine.rules import HypotheticalRules, IgnoredRejection, without_claims
from kschedx.replay.engine.traces import NodeTrace, PluginResult
from kschedx.replay.schedulers.legacy.policy import ResolvedPolicy
from kschedx.replay.schedulers.legacy.predicates.claims import (
    ClaimRequirements,
    find_unusable_claim,
)
from kschedx.replay.schedulers.legacy.wording import cycle_error_in
from kschedx.replay.schedulers.shared.plugin_rules import PluginRules


class PredicateRules(PluginRules):
    """The predicates of a policy, prepared for one pod and one cluster state."""

    # 1.11 has no PreFilter step that could limit the search to certain nodes.
    prefilter_node_names = None
    narrowing_plugins = ()

    def __init__(
        self, policy: ResolvedPolicy, pod: PodView, cluster: ClusterView, served: Collection[str]
    ) -> None:
        """Prepare the predicates.

        `served` holds the scheduler names that this scheduler handles.
        """
        self.pod = pod
        self.policy = policy
        self.prefilter_rejection = None
        # kschedx calls no extender, so it cannot tell which nodes an extender would reject.
        self.not_checked = tuple(
            PluginResult(extender.name, (NotModelled(extender.name),))
            for extender in policy.extenders
            if extender.filters_nodes
        )
        claim_problem = find_unusable_claim(pod, cluster.snapshot)
        if claim_problem is not None:
            # This check comes before the predicates, so its verdict has no predicate's name.
            verdict = PluginResult("", (claim_problem,))
            if verdict.outcome > FilterResult.NOT_CHECKED:
                self.prefilter_rejection = verdict
            else:  # the snapshot does not include the claims
                self.not_checked += (verdict,)

        predicates = policy.predicates
        prepared = ((predicate, predicate.prepare(pod, cluster)) for predicate in predicates)
        self._use(
            ((predicate, result.state) for predicate, result in prepared if not result.skip),
            adjusting=[predicate.name for predicate in predicates],
        )
        self.configured_plugins = tuple(predicate.name for predicate in predicates)
        self._served = tuple(served)
        self.nominated_pods_by_node = self.nominated_pods_for(pod, cluster)

    def nominated_pods_for(self, pod: PodView, cluster: ClusterView) -> PodsByNode:
        """Return the nominated pods whose room `pod` must leave free, by node name."""
        # 1.11 does not know scheduling gates, so gated pods count too.
        return cluster.nominated_pods.competitors_of(pod, self._served, gated=True)

    @property
    def failure(self) -> PluginResult | None:
        """The claim error that would abort the scheduling cycle, or None if there is none."""
        for predicate, state in zip(self.plugins, self.states, strict=True):
            if isinstance(state, ClaimRequirements):  # the predicate is CheckVolumeBinding
                verdict = PluginResult(predicate.name, tuple(state.problems_on_all_nodes))
                return self.prefilter_rejection or (verdict if cycle_error_in(verdict) else None)
        return self.prefilter_rejection

    def reported_verdicts(self, trace: NodeTrace) -> Iterable[PluginResult]:
        """Return the verdicts against a node that the real scheduler would report.

        It reports only the first predicate that fails, unless the policy sets
        alwaysCheckAllPredicates.
        """
        if self.policy.always_check_all_predicates:
            return [v for v in trace.verdicts if v.outcome > FilterResult.NOT_CHECKED]
        return () if trace.reported_verdict is None else (trace.reported_verdict,)

    def causes(self, trace: NodeTrace) -> Iterable[Cause]:
        """Return the reasons against a node that the real scheduler would report."""
        return [cause for verdict in self.reported_verdicts(trace) for cause in verdict.causes]


def rules_without_claim_errors(
    policy: ResolvedPolicy, pod: PodView, cluster: ClusterView, served: Collection[str]
) -> HypotheticalRules:
    """Return the predicates that would apply to the pod if its claim errors were fixed.

    Errors such as a missing PersistentVolumeClaim are set aside one at a time, and are listed in
    the result. No node is evaluated.
    """
    resolved: list[IgnoredRejection] = []
    while True:
        predicates = PredicateRules(policy, pod, cluster, served)
        failure = predicates.failure
        if failure is None:
            return HypotheticalRules(tuple(resolved), predicates)
        claims, pod_without_claims = without_claims(pod, failure, cluster)
        if pod_without_claims is not None:
            pod = pod_without_claims
            resolved.append(IgnoredRejection(failure, claims=claims))
        else:
            # Removing claims from the pod does not end this error, so skip the whole predicate.
            remaining = tuple(rule for rule in policy.predicates if rule.name != failure.plugin)
            policy = replace(policy, predicates=remaining)
            resolved.append(IgnoredRejection(failure, skipped_plugins=(failure.plugin,)))
