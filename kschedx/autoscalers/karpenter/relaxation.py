"""Karpenter's way of dropping a pod's preferences one by one until the pod fits.

Upstream: sigs.k8s.io/karpenter pkg/controllers/provisioning/scheduling/preferences.go (v1.15.0).
"""

from typing import Final

from kschedx.api.node import PREFER_NO_SCHEDULE
from kschedx.api.pod import Affinity, Pod, PodAffinity, Toleration
from kschedx.api.record import replace
from kschedx.autoscalers.karpenter.topology import SCHEDULE_ANYWAY

_ANY_PREFERENCE: Final = Toleration(operator="Exists", effect=PREFER_NO_SCHEDULE)


def relax(pod: Pod, *, tolerate_preferences: bool) -> Pod | None:
    """Return a copy of the pod with one preference removed; None if it has none left.

    Set `tolerate_preferences` if some NodePool has a PreferNoSchedule taint. Once all preferences
    are gone, the function then adds a toleration for such taints.
    """
    affinity = pod.spec.affinity
    relaxed = _relax_affinity(affinity) if affinity is not None else None
    if relaxed is not None:
        return pod.with_spec(affinity=relaxed)
    spreads = pod.spec.topology_spread_constraints
    for place, constraint in enumerate(spreads):
        if constraint.when_unsatisfiable == SCHEDULE_ANYWAY:
            left = list(spreads)
            left[place] = left[-1]
            return pod.with_spec(topology_spread_constraints=tuple(left[:-1]))
    if tolerate_preferences and _ANY_PREFERENCE not in pod.spec.tolerations:
        return pod.with_spec(tolerations=(*pod.spec.tolerations, _ANY_PREFERENCE))
    return None


def without_first_term(pod: Pod) -> Pod | None:
    """Return the pod without the first term of its required node affinity.

    Return None if it has fewer than two terms.
    """
    affinity = pod.spec.affinity
    relaxed = _next_term(affinity) if affinity is not None else None
    return pod.with_spec(affinity=relaxed) if relaxed is not None else None


def _next_term(affinity: Affinity) -> Affinity | None:
    nodes = affinity.node_affinity
    if nodes is None or nodes.required is None or len(nodes.required.node_selector_terms) < 2:
        return None
    terms = nodes.required.node_selector_terms[1:]
    required = replace(nodes.required, node_selector_terms=terms)
    return replace(affinity, node_affinity=replace(nodes, required=required))


def _relax_affinity(affinity: Affinity) -> Affinity | None:
    relaxed = _next_term(affinity)
    if relaxed is not None:
        return relaxed
    near, apart, nodes = affinity.pod_affinity, affinity.pod_anti_affinity, affinity.node_affinity
    if near is not None and near.preferred:
        return replace(affinity, pod_affinity=_without_heaviest(near))
    if apart is not None and apart.preferred:
        return replace(affinity, pod_anti_affinity=_without_heaviest(apart))
    if nodes is not None and nodes.preferred:
        left = sorted(nodes.preferred, key=lambda term: -term.weight)[1:]
        return replace(affinity, node_affinity=replace(nodes, preferred=tuple(left)))
    return None


def _without_heaviest(side: PodAffinity) -> PodAffinity:
    left = sorted(side.preferred, key=lambda term: -term.weight)[1:]
    return replace(side, preferred=tuple(left))
