"""A pending pod as Karpenter sees it, and the dropping of its preferences one by one.

Karpenter first treats a pod's preferences, such as a preferred zone, as if they were required. If
the pod then gets no node, Karpenter *relaxes* it: it drops one preference and tries again. Several
terms of a required node affinity are handled alike: only the first is tried, until it is dropped.

Upstream: sigs.k8s.io/karpenter pkg/controllers/provisioning/scheduling/preferences.go (v1.15.0).
"""

from collections.abc import Hashable, Mapping
from functools import cached_property
from typing import Final

from kschedx.base.caching import cached_by_identity
from kschedx.base.record import Record, replace
from kschedx.model.api.node import PREFER_NO_SCHEDULE
from kschedx.model.api.pod import Affinity, Pod, PodAffinity, PodSpec, Toleration
from kschedx.model.cluster.views.pod_view import replica_key, spec_text
from kschedx.replay.autoscalers.karpenter.requirements import Requirements, requirements_of_pod
from kschedx.replay.autoscalers.karpenter.room import ResourceAmounts


class PodToProvision(Record, dict=True):
    """A pending pod with its resource requests and its requirements on node labels.

    Some of its preferences may already have been dropped to make it fit.
    """

    pod: Pod
    requests: ResourceAmounts
    """The pod's resource requests, in thousandths."""
    requirements: Requirements
    """The pod's requirements on node labels, including its highest-weighted preference."""
    strict_requirements: Requirements
    """The pod's requirements on node labels, without its preferences.

    Topology rules use these to decide which domains, such as zones, the pod can run in.
    """
    volumes: Mapping[str, frozenset[str]]
    """The pod's PersistentVolumeClaims ("namespace/name"), by CSI driver."""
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
        """A key that is equal for interchangeable pods, including their labels.

        Unlike with `equivalence_key`, the same spread and affinity rules then apply to them.
        """
        return replica_key(self.pod)

    def with_relaxed_pod(self, pod: Pod, *, preferences: bool) -> PodToProvision:
        """Return a copy that holds `pod`, a version of the same pod with fewer preferences.

        The requirements on node labels are computed again. If `preferences` is set, they include
        the preferred node affinity term with the highest weight.
        """
        requirements = requirements_of_pod(pod, preferences=preferences)
        strict = requirements_of_pod(pod, preferences=False)
        return replace(self, pod=pod, requirements=requirements, strict_requirements=strict)


TOLERATE_PREFER_NO_SCHEDULE: Final = Toleration(operator="Exists", effect=PREFER_NO_SCHEDULE)
"""A toleration for every PreferNoSchedule taint."""


def relax(pod: Pod, *, tolerate_preferences: bool) -> Pod | None:
    """Return a copy of the pod with one preference removed; None if it has none left.

    Set `tolerate_preferences` if some NodePool has a PreferNoSchedule taint. Once all preferences
    are gone, the function then adds a toleration for such taints.
    """
    if (relaxed := _cached_relaxed_spec(pod.spec)) is not None:
        return replace(pod, spec=relaxed)
    if tolerate_preferences and TOLERATE_PREFER_NO_SCHEDULE not in pod.spec.tolerations:
        return pod.with_spec(tolerations=(*pod.spec.tolerations, TOLERATE_PREFER_NO_SCHEDULE))
    return None


def _relaxed_spec(spec: PodSpec) -> PodSpec | None:
    """Return the spec without an affinity term or a soft spread rule; None if all must stay."""
    relaxed = _relax_affinity(spec.affinity) if spec.affinity is not None else None
    if relaxed is not None:
        return replace(spec, affinity=relaxed)
    spreads = spec.topology_spread_constraints
    for index, constraint in enumerate(spreads):
        if constraint.when_unsatisfiable == "ScheduleAnyway":
            # Karpenter moves the last constraint into the gap, which affects what is dropped next.
            remaining = list(spreads)
            remaining[index] = remaining[-1]
            remaining.pop()
            return replace(spec, topology_spread_constraints=tuple(remaining))
    return None


_cached_relaxed_spec: Final = cached_by_identity(_relaxed_spec, 4096)
"""Gives each pass the same object, so that the caches that are keyed by a spec keep working."""


def without_topology(pod: Pod) -> Pod:
    """Return the pod without its topology spread, pod affinity and pod anti-affinity."""
    affinity = Affinity(node_affinity=pod.spec.node_affinity)
    return pod.with_spec(affinity=affinity, topology_spread_constraints=())


def without_first_term(pod: Pod) -> Pod | None:
    """Return the pod without the first term of its required node affinity.

    Return None if it has fewer than two terms.
    """
    affinity = pod.spec.affinity
    relaxed = _drop_first_required_term(affinity) if affinity is not None else None
    return pod.with_spec(affinity=relaxed) if relaxed is not None else None


def _drop_first_required_term(affinity: Affinity) -> Affinity | None:
    """Return the affinity without its first required node term; None unless there are several."""
    node_affinity = affinity.node_affinity
    if (
        node_affinity is None
        or node_affinity.required is None
        or len(node_affinity.required.node_selector_terms) < 2
    ):
        return None
    terms = node_affinity.required.node_selector_terms[1:]
    required = replace(node_affinity.required, node_selector_terms=terms)
    return replace(affinity, node_affinity=replace(node_affinity, required=required))


def _relax_affinity(affinity: Affinity) -> Affinity | None:
    """Return the affinity with one term dropped, in Karpenter's order; None if none can be."""
    relaxed = _drop_first_required_term(affinity)
    if relaxed is not None:
        return relaxed
    pod_affinity = affinity.pod_affinity
    anti_affinity = affinity.pod_anti_affinity
    node_affinity = affinity.node_affinity
    if pod_affinity is not None and pod_affinity.preferred:
        return replace(affinity, pod_affinity=_without_heaviest(pod_affinity))
    if anti_affinity is not None and anti_affinity.preferred:
        return replace(affinity, pod_anti_affinity=_without_heaviest(anti_affinity))
    if node_affinity is not None and node_affinity.preferred:
        remaining = sorted(node_affinity.preferred, key=lambda term: -term.weight)[1:]
        return replace(affinity, node_affinity=replace(node_affinity, preferred=tuple(remaining)))
    return None


def _without_heaviest(affinity: PodAffinity) -> PodAffinity:
    """Return a pod affinity or anti-affinity without its preferred term of the highest weight."""
    remaining = sorted(affinity.preferred, key=lambda term: -term.weight)[1:]
    return replace(affinity, preferred=tuple(remaining))
