"""Pod fields that affect scheduling in later versions but are unknown to kube-scheduler 1.11.

The model of 1.11 ignores a field such as `topologySpreadConstraints`. The answer names each such
field that the pod uses, so that the user knows that it played no part.

Upstream: api/core/v1/types.go (v1.35.4, compared with v1.11.10).
Differences: none.
"""

from collections.abc import Callable, Iterator, Mapping
from typing import Final

from kschedx.model.api.pod import Pod, PodAffinityTerm, PodSpec
from kschedx.model.api.pod_fields import Trait, fields_with

_NEW_FIELDS: Final = fields_with(Trait.NEWER_THAN_1_11)
"""The fields of a pod's spec that were added after Kubernetes 1.11."""
_NEW_NESTED_FIELDS: Final[Mapping[str, Callable[[PodSpec], object]]] = frozendict() | {
    "initContainers[].restartPolicy": lambda spec: any(c.restartable for c in spec.init_containers),
    "volumes[].ephemeral": lambda spec: any(v.ephemeral is not None for v in spec.volumes),
    "tolerations[].operator": lambda spec: any(
        t.operator in ("Lt", "Gt") for t in spec.tolerations
    ),
}
"""Later additions inside of old fields, by path. The function tells whether a spec uses one."""

_NEW_TERM_FIELDS: Final[Mapping[str, Callable[[PodAffinityTerm], object]]] = frozendict() | {
    "namespaceSelector": lambda term: term.namespace_selector is not None,
    "matchLabelKeys": lambda term: term.match_label_keys,
    "mismatchLabelKeys": lambda term: term.mismatch_label_keys,
}
"""Later additions to pod affinity terms, by name. The function tells whether a term uses one."""


def unknown_fields(pod: Pod) -> Iterator[str]:
    """Yield the paths of the pod's fields that 1.11 ignores, such as "spec.schedulingGates"."""
    for field in _NEW_FIELDS:
        if field.has_effect(field.value_in(pod.spec)):
            yield field.path
    for path, is_set in _NEW_NESTED_FIELDS.items():
        if is_set(pod.spec):
            yield f"spec.{path}"

    affinity = pod.spec.affinity
    if affinity is None:
        return
    for kind, rules in (
        ("podAffinity", affinity.pod_affinity),
        ("podAntiAffinity", affinity.pod_anti_affinity),
    ):
        if rules is None:
            continue
        terms = (*rules.required, *(weighted.pod_affinity_term for weighted in rules.preferred))
        for path, is_set_in in _NEW_TERM_FIELDS.items():
            if any(map(is_set_in, terms)):
                yield f"spec.affinity.{kind}[].{path}"
