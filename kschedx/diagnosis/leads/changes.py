"""Decides which changes of a pod template can explain why a new pod is stuck.

A rollout often changes several fields at once. If the new pod cannot pull its image, a new `image`
is a suspect, while a new toleration is not. The tables here map each symptom to a regular
expression for field paths such as "containers[web].image".
"""

import re
from collections.abc import Iterable, Iterator, Mapping
from typing import Final

from kschedx.diagnosis.evidence import Evidence
from kschedx.model.api.pod_fields import RuleKind, Trait, fields_with, rule_path_pattern
from kschedx.model.api.saved_facts import HIDDEN_VALUE, TemplateFieldChange
from kschedx.model.cluster.workloads.template_differences import NODE_RULES
from kschedx.model.ecosystem.kubelet import IMAGE_ERRORS, SANDBOX_EVENTS, VOLUME_EVENTS
from kschedx.replay.engine.causes import claims, neighbours, placement, room
from kschedx.replay.engine.causes.cause import Cause

_NODE_RULE_PATHS: Final = rule_path_pattern(*NODE_RULES, RuleKind.RUNTIME_CLASS)
"""A pattern for the fields that decide which nodes a pod may use."""
_PATHS_BY_REJECTION: Final[Mapping[type[Cause], str]] = frozendict() | {
    placement.NodeAffinityMismatch: _NODE_RULE_PATHS,
    placement.UntoleratedTaint: rule_path_pattern(RuleKind.TOLERATION),
    neighbours.PodAffinityNotMet: rule_path_pattern(RuleKind.POD_AFFINITY),
    neighbours.PodAntiAffinityConflict: rule_path_pattern(RuleKind.ANTI_AFFINITY),
    neighbours.SkewTooLarge: rule_path_pattern(RuleKind.SPREAD),
    neighbours.SpreadLabelMissing: rule_path_pattern(RuleKind.SPREAD),
    room.HostPortTaken: rule_path_pattern(RuleKind.HOST_PORT),
    room.InsufficientResource: rule_path_pattern(RuleKind.PRIORITY_CLASS, RuleKind.RUNTIME_CLASS),
    claims.ClaimCause: rule_path_pattern(RuleKind.CLAIM),
}
"""For each reason why a node rejects a pod, a pattern for the fields that can cause it.

Resource requests are not listed, because their paths depend on the resource that is short.
"""
_PATHS_BY_ERROR: Final = frozendict() | {
    tuple(IMAGE_ERRORS): r"\.image$|imagePull|^serviceAccount",
    VOLUME_EVENTS: "^volumes|fsGroup|^serviceAccount",
    SANDBOX_EVENTS: r"^host|hostPort|securityContext|^annotations|^dns|limits\.|resourceClaims",
}
"""For the reasons of each kind of error on a node, a pattern for the fields that can cause it."""
_SCHEDULER_ONLY_FIELDS: Final = "|".join(
    field.name for field in fields_with(Trait.ONLY_FOR_SCHEDULER)
)
_RUNTIME_PATHS: Final = f"^(?!{_SCHEDULER_ONLY_FIELDS})"
"""A pattern for all fields except those that only the scheduler reads."""


def suspect_changes(
    changes: Iterable[TemplateFieldChange], evidence: Evidence, error_text: str
) -> list[TemplateFieldChange]:
    """Return the changes that can cause the pod's problem, the most likely first.

    Those that `error_text` mentions come first, then new images. Among equals, changes with hidden
    values come last.
    """
    # For a pod that has no node, a mere mention is not enough: the rejections of the nodes show
    # which fields matter.
    mention_counts = evidence.pod.spec.node_name or evidence.subject is not None
    possible_causes = [
        change
        for change in changes
        if can_cause(change, evidence) or (mention_counts and is_mentioned_in(change, error_text))
    ]
    return sorted(
        possible_causes,
        key=lambda change: (
            not is_mentioned_in(change, error_text),
            not change.path.endswith(".image"),
            HIDDEN_VALUE in (change.before, change.after),
        ),
    )


def is_mentioned_in(change: TemplateFieldChange, text: str) -> bool:
    """Return whether `text` mentions a change: its new value, or for a request, the resource."""
    value = change.path.rpartition("requests.")[2] if "requests." in change.path else change.after
    whole_word = rf"(?<![\w.-]){re.escape(value)}(?![\w-])"
    return change.after not in ("", HIDDEN_VALUE) and bool(re.search(whole_word, text))


def can_cause(change: TemplateFieldChange, evidence: Evidence) -> bool:
    """Return whether the changed field has a part in the step at which the pod fails."""
    return any(re.search(pattern, change.path) for pattern in _deciding_fields(evidence))


def _deciding_fields(evidence: Evidence) -> Iterator[str]:
    """Yield patterns for the paths of the fields that matter at the step where the pod fails."""
    if evidence.subject is not None:  # the question is about a whole workload
        # A Pending pod has a diagnosis of its own, and a refusal names its reason.
        if evidence.subject.state.pending or evidence.subject.state.not_created:
            return
        yield _RUNTIME_PATHS
    elif not evidence.pod.spec.node_name:
        yield from (
            paths for kind, paths in _PATHS_BY_REJECTION.items() if evidence.causes.all(kind)
        )
        for cause in evidence.causes.distinct_causes(room.InsufficientResource):
            yield rf"\bresources\.\w+\.{re.escape(cause.resource)}$"
    elif evidence.start_progress is not None or not evidence.pod.pending:
        symptom = evidence.start_progress.symptom if evidence.start_progress is not None else None
        patterns = (
            paths
            for reasons, paths in _PATHS_BY_ERROR.items()
            if symptom and symptom.reason in reasons
        )
        yield next(patterns, _RUNTIME_PATHS)
        # A changed rule may have sent the pod to a node on which it cannot start.
        yield _NODE_RULE_PATHS
