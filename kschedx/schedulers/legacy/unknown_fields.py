"""Pod fields that affect scheduling in later versions but are unknown to 1.11.

Upstream: api/core/v1/types.go (v1.35.4, compared with v1.11.10).
Differences: none.
"""

from collections.abc import Callable, Iterator, Mapping
from typing import Final

from kschedx.api.pod import Pod, PodAffinityTerm, PodSpec
from kschedx.api.scheduling import PREEMPT_NEVER

_OF_SPEC: Final[Mapping[str, Callable[[PodSpec], object]]] = {
    "schedulingGates": lambda spec: spec.scheduling_gates,
    "topologySpreadConstraints": lambda spec: spec.topology_spread_constraints,
    "preemptionPolicy": lambda spec: spec.preemption_policy == PREEMPT_NEVER,
    "overhead": lambda spec: spec.overhead,
    "resources": lambda spec: spec.resources is not None and spec.resources.requests,
    "resourceClaims": lambda spec: spec.resource_claims,
    "initContainers[].restartPolicy": lambda spec: any(c.restartable for c in spec.init_containers),
    "volumes[].ephemeral": lambda spec: any(v.ephemeral is not None for v in spec.volumes),
    "tolerations[].operator": lambda spec: any(
        t.operator in ("Lt", "Gt") for t in spec.tolerations
    ),
}
"""The PodSpec fields that Kubernetes 1.11 does not know, each with a test function.

The function tells whether a pod uses the field in a way that affects scheduling in later versions.
"""

_OF_TERM: Final[Mapping[str, Callable[[PodAffinityTerm], object]]] = {
    "namespaceSelector": lambda term: term.namespace_selector is not None,
    "matchLabelKeys": lambda term: term.match_label_keys,
    "mismatchLabelKeys": lambda term: term.mismatch_label_keys,
}
"""The pod affinity term fields that Kubernetes 1.11 does not know, each with a test."""


def unknown_fields(pod: Pod) -> Iterator[str]:
    """Yield the paths of the pod's fields that 1.11 ignores, such as "spec.schedulingGates"."""
    for path, is_set in _OF_SPEC.items():
        if is_set(pod.spec):
            yield f"spec.{path}"
    affinity = pod.spec.affinity
    for side, terms in (
        ("podAffinity", affinity.pod_affinity if affinity is not None else None),
        ("podAntiAffinity", affinity.pod_anti_affinity if affinity is not None else None),
    ):
        if terms is not None:
            every = (*terms.required, *(weighted.pod_affinity_term for weighted in terms.preferred))
            for path, is_set_in in _OF_TERM.items():
                if any(map(is_set_in, every)):
                    yield f"spec.affinity.{side}[].{path}"
