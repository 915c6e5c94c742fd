"""A pending pod with its requests and requirements, and the dropping of its preferences one by one.

Upstream: sigs.k8s.io/karpenter pkg/controllers/provisioning/scheduling/preferences.go (v1.15.0).
"""

from __future__ import annotations

from collections.abc import Hashable, Mapping
from typing import Final

from kschedx.base.record import Record, cached_property, replace
from kschedx.model.api.node import PREFER_NO_SCHEDULE
from kschedx.model.api.pod import Affinity, Pod, PodAffinity, Toleration
from kschedx.model.cluster.pod_view import replica_key, spec_text
from kschedx.replay.autoscalers.karpenter.requirements import Requirements, of_pod
from kschedx.replay.autoscalers.karpenter.room import ResourceAmounts


class PodToProvision(Record, dict=True):
    """A pending pod with its resource requests and its requirements on node labels.

    Some of its preferences may already have been dropped to make it fit.
    """

    pod: Pod
    needs: ResourceAmounts
    requirements: Requirements
    """The pod's requirements on node labels, including its highest-weighted preference."""
    strict: Requirements
    """The pod's requirements on node labels, without its preferences.

    Topology rules use these to decide which domains, such as zones, the pod can run in.
    """
    volumes: Mapping[str, frozenset[str]]
    volume_requirements: tuple[Requirements, ...]
    """The node labels that the pod's volumes require, as a tuple of options.

    Each option is a set of label requirements. A node has to meet at least one option. The tuple is
    never empty.
    """

    @cached_property
    def equivalence_key(self) -> str:
        """A key that is equal for pods that fit the same nodes.

        It ignores topology spread, pod affinity and pod anti-affinity.
        """
        return f"{self.pod.namespace} {spec_text(self.pod.spec)}"

    @cached_property
    def replica_key(self) -> Hashable:
        """A key that is equal for pods to which the same rules about other pods apply too."""
        return replica_key(self.pod)

    def with_relaxed_pod(self, pod: Pod, *, preferences: bool) -> PodToProvision:
        """Return a copy that holds `pod`, a version of the same pod with fewer preferences.

        The requirements on node labels are computed again. If `preferences` is set, they include
        the preferred node affinity term with the highest weight.
        """
        requirements = of_pod(pod, preferences=preferences)
        strict = of_pod(pod, preferences=False)
        return replace(self, pod=pod, requirements=requirements, strict=strict)


ANY_PREFERENCE: Final = Toleration(operator="Exists", effect=PREFER_NO_SCHEDULE)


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
        if constraint.when_unsatisfiable == "ScheduleAnyway":
            left = list(spreads)
            left[place] = left[-1]
            return pod.with_spec(topology_spread_constraints=tuple(left[:-1]))
    if tolerate_preferences and ANY_PREFERENCE not in pod.spec.tolerations:
        return pod.with_spec(tolerations=(*pod.spec.tolerations, ANY_PREFERENCE))
    return None


def without_topology(pod: Pod) -> Pod:
    """Return the pod without its topology spread, pod affinity and pod anti-affinity."""
    affinity = Affinity(node_affinity=pod.spec.node_affinity)
    return pod.with_spec(affinity=affinity, topology_spread_constraints=())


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
    near = affinity.pod_affinity
    apart = affinity.pod_anti_affinity
    nodes = affinity.node_affinity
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
