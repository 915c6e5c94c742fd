"""Pod fields that affect scheduling in later versions but are unknown to 1.11.

Upstream: api/core/v1/types.go (v1.35.4, compared with v1.11.10).
Differences: none.
"""

from collections.abc import Callable, Iterator, Mapping
from typing import Final

from kschedx.model.api.pod import Pod, PodAffinityTerm, PodSpec
from kschedx.model.api.pod_fields import Trait, fields_with

_NEW_FIELDS: Final = fields_with(Trait.NEWER_THAN_1_11)
_NEW_PARTS: Final[Mapping[str, Callable[[PodSpec], object]]] = {
    "initContainers[].restartPolicy": lambda spec: any(c.restartable for c in spec.init_containers),
    "volumes[].ephemeral": lambda spec: any(v.ephemeral is not None for v in spec.volumes),
    "tolerations[].operator": lambda spec: any(
        t.operator in ("Lt", "Gt") for t in spec.tolerations
    ),
}
"""The parts of older fields that Kubernetes 1.11 does not know, each with a test of their use."""

_OF_TERM: Final[Mapping[str, Callable[[PodAffinityTerm], object]]] = {
    "namespaceSelector": lambda term: term.namespace_selector is not None,
    "matchLabelKeys": lambda term: term.match_label_keys,
    "mismatchLabelKeys": lambda term: term.mismatch_label_keys,
}
"""The pod affinity term fields that Kubernetes 1.11 does not know, each with a test."""


def unknown_fields(pod: Pod) -> Iterator[str]:
    """Yield the paths of the pod's fields that 1.11 ignores, such as "spec.schedulingGates"."""
    yield from (field.path for field in _NEW_FIELDS if field.has_effect(field.value_in(pod.spec)))
    for path, is_set in _NEW_PARTS.items():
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
