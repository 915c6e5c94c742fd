"""Which NodePools a pod is meant for, whatever their zones, sizes and limits are now."""

from collections.abc import Iterable

from kschedx.model.api.karpenter import NodePool
from kschedx.model.api.node import PREFER_NO_SCHEDULE
from kschedx.model.api.pod import Pod
from kschedx.model.ecosystem.karpenter import ADJUSTABLE_LABELS, PROVIDERS, well_known_labels
from kschedx.replay.autoscalers.karpenter.compatibility import is_met
from kschedx.replay.autoscalers.karpenter.planned import template_requirements
from kschedx.replay.autoscalers.karpenter.requirements import (
    Requirements,
    intersect_requirements,
    requirements_from_labels,
    requirements_from_selector,
)
from kschedx.replay.autoscalers.karpenter.topology_group import untolerated_taints
from kschedx.replay.autoscalers.scale_up import OwnPool


def without_adjustable(requirements: Requirements) -> Requirements:
    """Return the requirements that say which pods a NodePool is for."""
    return {key: each for key, each in requirements.items() if key not in ADJUSTABLE_LABELS}


def label_terms(pod: Pod) -> list[Requirements]:
    """Return the sets of labels with which a node suits the pod. One is enough."""
    selector = requirements_from_labels(pod.spec.node_selector)
    affinity = pod.spec.node_affinity
    terms = affinity.required.node_selector_terms if affinity and affinity.required else ()
    asked = (requirements_from_selector(term.match_expressions).values() for term in terms)
    return [intersect_requirements(selector, each) for each in asked] or [selector]


def _is_selected(node_pool: NodePool, pod: Pod) -> bool:
    """Return whether the pod may be meant for the NodePool by its labels."""
    offered = without_adjustable(template_requirements(node_pool))
    provider = PROVIDERS.get(node_pool.provider)
    unknown = provider.unknown_labels if provider else ("",)
    return any(
        is_met(
            offered,
            without_adjustable(term),
            well_known_labels(node_pool.provider).union(
                key for key in term if key.startswith(unknown)
            ),
        )
        for term in label_terms(pod)
    )


def own_pools(node_pools: Iterable[NodePool], pod: Pod) -> tuple[OwnPool, ...]:
    """Return the NodePools that suit the pod; else those that it selects, or that it tolerates."""
    found = [
        OwnPool(each.name, _is_selected(each, pod), _untolerated(each, pod)) for each in node_pools
    ]
    best = max(map(_closeness, found), default=None)
    return tuple(pool for pool in found if _closeness(pool) == best)


def _closeness(pool: OwnPool) -> tuple[bool, bool]:
    return pool.is_selected, not pool.untolerated


def _untolerated(node_pool: NodePool, pod: Pod) -> tuple[str, ...]:
    taints = untolerated_taints(node_pool.spec.template.spec.taints, pod.spec.tolerations)
    return tuple(taint.key for taint in taints if taint.effect != PREFER_NO_SCHEDULE)
