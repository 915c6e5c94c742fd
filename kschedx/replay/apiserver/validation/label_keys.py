"""The validation of `matchLabelKeys` and `mismatchLabelKeys`, which depends on feature gates.

These fields are in a "term": a topology spread constraint, or a term of pod affinity. The API
server refuses a key that the term's `labelSelector` has too. Where the server merges the keys into
the selector of each new pod, it accepts such a workload, and then refuses its pods.

Upstream: pkg/apis/core/validation/validation.go, ValidateMatchLabelKeysAndMismatchLabelKeys and
ValidateMatchLabelKeysInTopologySpread (v1.34.3).
Differences: the format of a key is not checked, nor a label that only a controller adds.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.base.nested_values import Address, value_at
from kschedx.model.api.pod import Pod
from kschedx.model.api.release import OLDEST_MINOR, Release, is_older
from kschedx.model.api.schema import Value
from kschedx.model.api.validation import InvalidField, ValidationFault, format_path
from kschedx.model.cluster.workloads.ownership import templates_of
from kschedx.model.snapshot.kinds import BY_TYPE
from kschedx.replay.apiserver.proposal import Proposal
from kschedx.replay.apiserver.validation.rules import values_at

_MATCH: Final = "matchLabelKeys"
_MISMATCH: Final = "mismatchLabelKeys"
_TEMPLATE_PREFIXES: Final = frozendict() | {"Pod": "", "CronJob": "spec.jobTemplate.spec.template."}
"""The path to the pod's metadata and spec, for the kinds in which it is not "spec.template."."""
_AFFINITY_TERMS: Final = tuple(
    f"affinity.{side}.{term}"
    for side in ("podAffinity", "podAntiAffinity")
    for term in (
        "requiredDuringSchedulingIgnoredDuringExecution.*",
        "preferredDuringSchedulingIgnoredDuringExecution.*.podAffinityTerm",
    )
)


def invalid_label_keys(proposal: Proposal, release: Release) -> list[InvalidField]:
    """Return the label keys for which the server refuses an object, or its new pods."""
    old = proposal.before.typed_object
    new = proposal.after.typed_object
    if (
        new is None
        or BY_TYPE[type(new)].is_custom
        or is_older(release.unsupported_version, OLDEST_MINOR)
    ):
        return []
    if isinstance(new, Pod) and old is not None:  # The server has merged its keys already.
        return []
    problems = list(_invalid_keys_in_object(proposal.after.document, release))
    # A problem that the stored object has too is not reported, unless it affects new pods and the
    # changed template makes the workload create some.
    old_problems = list(_invalid_keys_in_object(proposal.before.document, release))
    if old is not None and templates_of(old) != templates_of(new):
        old_problems = [each for each in old_problems if each.fault is not ValidationFault.OF_PODS]
    return [problem for problem in problems if problem not in old_problems]


def _invalid_keys_in_object(document: Value, release: Release) -> Iterator[InvalidField]:
    prefix = _TEMPLATE_PREFIXES.get(str(document.get("kind")), "spec.template.")
    is_template = bool(prefix)
    pod_labels = value_at(document, f"{prefix}metadata.labels") or {}
    for path, is_merged in _validated_terms(release):
        # The server merges only when it creates a pod, so it accepts the workload itself.
        fault = ValidationFault.OF_PODS if is_merged and is_template else ValidationFault.VALUE
        for segments, term in values_at(document, f"{prefix}spec.{path}"):
            if not term:
                continue
            yield from _invalid_keys_in_term(term, segments)
            for index, key in enumerate(term.get(_MATCH) or ()):
                # Where the server merges, it refuses a key only once the selector has it twice.
                # That needs a label with this key on the pod.
                if key in _selected_keys(term) and (key in pod_labels or not is_merged):
                    yield _invalid((*segments, _MATCH, index), "is also in labelSelector", fault)


def _validated_terms(release: Release) -> Iterator[tuple[str, bool]]:
    """Yield the paths of terms, and whether the server merges their keys into a pod's selector.

    If a feature gate is off, the server drops the keys without validating them. Affinity terms are
    skipped if the release is only assumed, because the oldest release has their gate off.
    """
    if release.enabled("MatchLabelKeysInPodTopologySpread"):
        is_merged = release.enabled("MatchLabelKeysInPodTopologySpreadSelectorMerge")
        yield "topologySpreadConstraints.*", is_merged
    if release.enabled("MatchLabelKeysInPodAffinity") and not release.is_assumed:
        yield from ((path, True) for path in _AFFINITY_TERMS)


def _invalid_keys_in_term(term: Value, segments: Address) -> Iterator[InvalidField]:
    """Yield the refusals of keys without a labelSelector, and of keys that are in both lists."""
    for name in (_MATCH, _MISMATCH):
        if term.get(name) and term.get("labelSelector") is None:
            yield _invalid((*segments, name), "is not allowed unless labelSelector is set")
    for index, key in enumerate(term.get(_MATCH) or ()):
        if key in (term.get(_MISMATCH) or ()):
            yield _invalid((*segments, _MATCH, index), f"is also in {_MISMATCH}")


def _selected_keys(term: Value) -> list[str]:
    """Return the label keys that a term's labelSelector uses."""
    keys = (key for _, key in values_at(term, "labelSelector.matchExpressions.*.key"))
    return [*(value_at(term, "labelSelector.matchLabels") or ()), *keys]


def _invalid(
    segments: Address, why: str, fault: ValidationFault = ValidationFault.VALUE
) -> InvalidField:
    return InvalidField(format_path(segments), why, path=segments, fault=fault)
