"""Predicates that are prepared once for a pod and can then be run on any node.

Upstream: pkg/scheduler/core/generic_scheduler.go (v1.11.10), podFitsOnNode, addNominatedPods.
Differences: none, but `assume_resolved` has no counterpart. After an error about a claim, the
scheduler says nothing about the nodes.
"""

from collections.abc import Collection, Iterable

from kschedx.base.record import replace
from kschedx.model.cluster.indexes import PodsByNode
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.engine.causes.cause import Cause, FilterResult, NotModelled
from kschedx.replay.engine.rules import HypotheticalRules, IgnoredRejection, without_claims
from kschedx.replay.engine.traces import NodeTrace, PluginResult
from kschedx.replay.schedulers.legacy.policy import ResolvedPolicy
from kschedx.replay.schedulers.legacy.predicates.claims import Claims, unusable_claim
from kschedx.replay.schedulers.legacy.wording import error_in
from kschedx.replay.schedulers.shared.plugin_rules import PluginRules


class PredicateRules(PluginRules):
    """The predicates of a policy, prepared for one pod and one cluster state."""

    narrowed_to = None
    narrowed_by = ()

    def __init__(
        self, policy: ResolvedPolicy, pod: PodView, cluster: ClusterView, served: Collection[str]
    ) -> None:
        """Prepare the predicates.

        `served` holds the scheduler names that this scheduler handles.
        """
        self.pod = pod
        self.policy = policy
        problem = unusable_claim(pod, cluster.snapshot)
        verdict = PluginResult("", (problem,)) if problem is not None else None
        known = verdict is not None and verdict.outcome > FilterResult.NOT_CHECKED
        self.rejection = verdict if known else None
        self.not_checked = (
            *(PluginResult(e.name, (NotModelled(e.name),)) for e in policy.extenders if e.filters),
            *((verdict,) if verdict is not None and not known else ()),
        )
        predicates = policy.predicates
        prepared = ((predicate, predicate.prepare(pod, cluster)) for predicate in predicates)
        self._use(
            ((predicate, ready.state) for predicate, ready in prepared if not ready.skip),
            adjusting=[predicate.name for predicate in predicates],
        )
        self.configured = tuple(predicate.name for predicate in predicates)
        self._served = tuple(served)
        self.nominated = self._nominated_pods(cluster)

    def _nominated_pods(self, cluster: ClusterView) -> PodsByNode:
        return cluster.nominated.competitors_of(self.pod, self._served, gated=True)

    @property
    def failure(self) -> PluginResult | None:
        """The claim error that would abort the scheduling cycle, or None if there is none."""
        for predicate, state in zip(self.plugins, self.states, strict=True):
            if isinstance(state, Claims):
                verdict = PluginResult(predicate.name, tuple(state.everywhere))
                return self.rejection or (verdict if error_in(verdict) else None)
        return self.rejection

    def reported_verdicts(self, trace: NodeTrace) -> Iterable[PluginResult]:
        """Return the verdicts against a node that the real scheduler would report.

        It reports only the first predicate that fails, unless the policy sets
        alwaysCheckAllPredicates.
        """
        if self.policy.always_check_all_predicates:
            return [v for v in trace.verdicts if v.outcome > FilterResult.NOT_CHECKED]
        return () if trace.first is None else (trace.first,)

    def causes(self, trace: NodeTrace) -> Iterable[Cause]:
        return [cause for verdict in self.reported_verdicts(trace) for cause in verdict.causes]


def assume_resolved(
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
        claims, without = without_claims(pod, failure, cluster)
        if without is not None:
            pod = without
            resolved.append(IgnoredRejection(failure, claims=claims))
        else:
            kept = tuple(rule for rule in policy.predicates if rule.name != failure.plugin)
            policy = replace(policy, predicates=kept)
            resolved.append(IgnoredRejection(failure, rules=(failure.plugin,)))
