"""Finds the Karpenter NodePools that a pod is meant for, which are called its *own* pools.

If a pod gets no node, the answer should be about those NodePools: a web pod is not Pending because
the GPU pool has a taint. A NodePool is judged by its taints and labels only. Its zones, sizes,
capacity types and limits are ignored, because a fix can adjust them.
"""

from collections.abc import Iterable

from kschedx.model.api.karpenter import NodePool
from kschedx.model.api.node import PREFER_NO_SCHEDULE
from kschedx.model.api.pod import Pod
from kschedx.model.ecosystem.karpenter import ADJUSTABLE_LABELS, PROVIDERS, well_known_labels
from kschedx.replay.autoscalers.karpenter.compatibility import meets_requirements
from kschedx.replay.autoscalers.karpenter.planned import template_requirements
from kschedx.replay.autoscalers.karpenter.requirements import (
    Requirements,
    intersect_requirements,
    requirements_from_labels,
    requirements_from_selector,
)
from kschedx.replay.autoscalers.karpenter.topology_group import untolerated_taints
from kschedx.replay.autoscalers.scale_up import OwnPool


def without_adjustable_labels(requirements: Requirements) -> Requirements:
    """Return the requirements without those on the zone, capacity type and instance size."""
    return {
        key: requirement
        for key, requirement in requirements.items()
        if key not in ADJUSTABLE_LABELS
    }


def node_label_alternatives(pod: Pod) -> list[Requirements]:
    """Return the pod's alternative sets of label requirements; a node must meet one of them.

    Each is one term of the pod's required node affinity, combined with its nodeSelector.
    """
    selector = requirements_from_labels(pod.spec.node_selector)
    affinity = pod.spec.node_affinity
    terms = affinity.required.node_selector_terms if affinity and affinity.required else ()
    if not terms:
        return [selector]
    alternatives = (requirements_from_selector(term.match_expressions) for term in terms)
    return [intersect_requirements(selector, alternative.values()) for alternative in alternatives]


def _is_selected(node_pool: NodePool, pod: Pod) -> bool:
    """Return whether the NodePool's labels may meet the pod's nodeSelector and node affinity."""
    pool_requirements = without_adjustable_labels(template_requirements(node_pool))
    provider = PROVIDERS.get(node_pool.provider)
    # The provider may set labels that kschedx does not know. The prefix "" matches every label.
    unknown_prefixes = provider.unknown_label_prefixes if provider else ("",)
    for term in node_label_alternatives(pod):
        maybe_supported = (key for key in term if key.startswith(unknown_prefixes))
        well_known = well_known_labels(node_pool.provider).union(maybe_supported)
        if meets_requirements(pool_requirements, without_adjustable_labels(term), well_known):
            return True
    return False


def own_pools(node_pools: Iterable[NodePool], pod: Pod) -> tuple[OwnPool, ...]:
    """Return the NodePools that match the pod best.

    Best are those whose labels the pod selects and whose taints it tolerates. Next come those that
    it only selects, then those that it only tolerates, and last all the others.
    """
    pools = [
        OwnPool(
            node_pool.name, _is_selected(node_pool, pod), _untolerated_taint_keys(node_pool, pod)
        )
        for node_pool in node_pools
    ]
    best = max(map(_closeness, pools), default=None)
    return tuple(pool for pool in pools if _closeness(pool) == best)


def _closeness(pool: OwnPool) -> tuple[bool, bool]:
    return pool.is_selected, not pool.untolerated_taint_keys


def _untolerated_taint_keys(node_pool: NodePool, pod: Pod) -> tuple[str, ...]:
    taints = untolerated_taints(node_pool.spec.template.spec.taints, pod.spec.tolerations)
    return tuple(taint.key for taint in taints if taint.effect != PREFER_NO_SCHEDULE)
