"""The predicates that would apply to a pod once the errors about its claims were fixed.

Upstream: none. After such an error the scheduler says nothing about the nodes.
"""

from __future__ import annotations

from collections.abc import Collection

from kschedx.api.record import replace
from kschedx.cluster.pod_view import PodView
from kschedx.cluster.views import ClusterView
from kschedx.engine.rules import HypotheticalRules, IgnoredRejection, without_claims
from kschedx.schedulers.legacy.policy import ResolvedPolicy
from kschedx.schedulers.legacy.rules import PredicateRules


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
