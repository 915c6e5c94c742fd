"""The validation of `matchLabelKeys` and `mismatchLabelKeys`, which depends on feature gates.

Upstream: pkg/apis/core/validation/validation.go, ValidateMatchLabelKeysAndMismatchLabelKeys and
ValidateMatchLabelKeysInTopologySpread (v1.34.3).
Differences: the format of a key is not checked, nor a label that only a controller adds.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.model.api.pod import Pod
from kschedx.model.api.release import OLDEST, Release, is_older
from kschedx.model.api.schema import Value
from kschedx.model.api.validation import InvalidField, ValidationFault, format_path
from kschedx.model.cluster.ownership import templates_of
from kschedx.model.snapshot.custom_resources import value_at
from kschedx.model.snapshot.kinds import BY_TYPE
from kschedx.replay.apiserver.proposal import Proposal
from kschedx.replay.apiserver.rules import Steps, values_at

_MATCH: Final = "matchLabelKeys"
_MISMATCH: Final = "mismatchLabelKeys"
_TEMPLATES: Final = {"Pod": "", "CronJob": "spec.jobTemplate.spec.template."}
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
    old = proposal.old
    new = proposal.new
    if new is None or BY_TYPE[type(new)].custom or is_older(release.instead_of, OLDEST):
        return []
    if isinstance(new, Pod) and old is not None:  # its selectors have the keys already
        return []
    found = list(_of_object(proposal.after, release))
    known = list(_of_object(proposal.before or {}, release))
    if old is not None and templates_of(old) != templates_of(new):
        known = [each for each in known if each.fault is not ValidationFault.OF_PODS]
    return [each for each in found if each not in known]


def _of_object(document: Value, release: Release) -> Iterator[InvalidField]:
    template = _TEMPLATES.get(str(document.get("kind")), "spec.template.")
    labels = value_at(document, f"{template}metadata.labels") or {}
    for path, is_merged in _validated_terms(release):
        for steps, term in values_at(document, f"{template}spec.{path}"):
            if not term:
                continue
            yield from _of_term(term, steps)
            for number, key in enumerate(term.get(_MATCH) or ()):
                # Where the server merges, it refuses a key only once a selector has it twice.
                if key in _selected_keys(term) and (key in labels or not is_merged):
                    fault = (
                        ValidationFault.OF_PODS if is_merged and template else ValidationFault.VALUE
                    )
                    yield _invalid((*steps, _MATCH, number), "is also in labelSelector", fault)


def _validated_terms(release: Release) -> Iterator[tuple[str, bool]]:
    """Yield the paths of terms, and whether the server merges their keys into a pod's selector.

    With a gate off, the server drops the keys. An unknown release may be the oldest.
    """
    if release.enabled("MatchLabelKeysInPodTopologySpread"):
        is_merged = release.enabled("MatchLabelKeysInPodTopologySpreadSelectorMerge")
        yield "topologySpreadConstraints.*", is_merged
    if release.enabled("MatchLabelKeysInPodAffinity") and not release.is_assumed:
        yield from ((path, True) for path in _AFFINITY_TERMS)


def _of_term(term: Value, steps: Steps) -> Iterator[InvalidField]:
    for name in (_MATCH, _MISMATCH):
        if term.get(name) and term.get("labelSelector") is None:
            yield _invalid((*steps, name), "is not allowed unless labelSelector is set")
    for number, key in enumerate(term.get(_MATCH) or ()):
        if key in (term.get(_MISMATCH) or ()):
            yield _invalid((*steps, _MATCH, number), f"is also in {_MISMATCH}")


def _selected_keys(term: Value) -> list[str]:
    keys = (key for _, key in values_at(term, "labelSelector.matchExpressions.*.key"))
    return [*(value_at(term, "labelSelector.matchLabels") or ()), *keys]


def _invalid(
    steps: Steps, why: str, fault: ValidationFault = ValidationFault.VALUE
) -> InvalidField:
    return InvalidField(format_path(steps), why, path=steps, fault=fault)
