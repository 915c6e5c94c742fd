"""The filters that would apply to a pod if no PreFilter plugin rejected it.

Upstream: none. If a PreFilter rejects a pod, the real scheduler checks no node. So it does not show
which nodes would reject the pod until that rejection is fixed.
"""

from __future__ import annotations

from collections.abc import Collection

from kschedx.api.record import replace
from kschedx.cluster.pod_view import PodView
from kschedx.cluster.views import ClusterView
from kschedx.engine.causes.placement import NodesNotSatisfying
from kschedx.engine.plugin import CycleError
from kschedx.engine.rules import HypotheticalRules, IgnoredRejection, without_claims
from kschedx.engine.verdict import Verdict
from kschedx.schedulers.kube.filtering import Filters
from kschedx.schedulers.kube.profile import Profile


def assume_resolved(
    profile: Profile, pod: PodView, cluster: ClusterView, served: Collection[str]
) -> HypotheticalRules:
    """Return the filters that would apply to the pod if all PreFilter rejections were fixed.

    The rejections are removed one at a time, by ignoring the claims or plugins that cause them. The
    filters are not run on any node.
    """
    resolved: list[IgnoredRejection] = []
    while True:
        try:
            filters = Filters(profile, pod, cluster, served)
        except CycleError as error:
            return HypotheticalRules(tuple(resolved), None, str(error))
        rejection = filters.rejection
        if rejection is None:
            return HypotheticalRules(tuple(resolved), filters)
        claims, without = without_claims(pod, rejection, cluster)
        if without is not None:
            pod = without
            resolved.append(IgnoredRejection(rejection, claims=claims))
        else:
            rules = _rules_of(rejection)
            profile = _without_rules(profile, rules)
            resolved.append(IgnoredRejection(rejection, rules=rules))


def _rules_of(rejection: Verdict) -> tuple[str, ...]:
    """Return the plugins that must be skipped to get past a PreFilter rejection."""
    for cause in rejection.causes:
        if isinstance(cause, NodesNotSatisfying):
            return cause.plugins
    return (rejection.plugin,)


def _without_rules(profile: Profile, names: Collection[str]) -> Profile:
    return replace(
        profile,
        pre_filter=tuple(plugin for plugin in profile.pre_filter if plugin.name not in names),
        filter=tuple(plugin for plugin in profile.filter if plugin.name not in names),
    )
