"""Which changes of a pod template can cause what is wrong with a pod."""

import re
from collections.abc import Iterable, Iterator, Mapping
from typing import Final

from kschedx.base.published import HIDDEN
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.model.api.pod_fields import RuleKind, Trait, fields_with, paths_of_rules
from kschedx.model.cluster.revisions import TemplateFieldChange
from kschedx.model.cluster.template_differences import NODE_RULES
from kschedx.model.ecosystem.kubelet import IMAGE_ERRORS, SANDBOX_EVENTS, VOLUME_EVENTS
from kschedx.replay.engine.causes import claims, neighbours, placement, room
from kschedx.replay.engine.causes.cause import Cause

_NODE_RULES: Final = paths_of_rules(*NODE_RULES, RuleKind.RUNTIME_CLASS)
_REJECTIONS: Final[Mapping[type[Cause], str]] = {
    placement.NodeAffinityMismatch: _NODE_RULES,
    placement.UntoleratedTaint: paths_of_rules(RuleKind.TOLERATION),
    neighbours.NoPodToBeNear: paths_of_rules(RuleKind.POD_AFFINITY),
    neighbours.PodToBeApartFrom: paths_of_rules(RuleKind.ANTI_AFFINITY),
    neighbours.SkewTooLarge: paths_of_rules(RuleKind.SPREAD),
    neighbours.SpreadLabelMissing: paths_of_rules(RuleKind.SPREAD),
    room.HostPortTaken: paths_of_rules(RuleKind.HOST_PORT),
    room.InsufficientResource: paths_of_rules(RuleKind.PRIORITY_CLASS, RuleKind.RUNTIME_CLASS),
    claims.ClaimCause: paths_of_rules(RuleKind.CLAIM),
}
"""For a cause on a node, the paths of the fields that lead to it, apart from the requests."""
_ERRORS: Final = {
    tuple(IMAGE_ERRORS): r"\.image$|imagePull|^serviceAccount",
    VOLUME_EVENTS: "^volumes|fsGroup|^serviceAccount",
    SANDBOX_EVENTS: r"^host|hostPort|securityContext|^annotations|^dns|limits\.|resourceClaims",
}
"""For the reasons of an error on the pod's node, the paths of the fields that lead to it."""
_FOR_THE_SCHEDULER: Final = "|".join(field.name for field in fields_with(Trait.ONLY_FOR_SCHEDULER))
_NOT_FOR_THE_SCHEDULER: Final = f"^(?!{_FOR_THE_SCHEDULER})"


def suspects(
    changes: Iterable[TemplateFieldChange], evidence: Evidence, text: str
) -> list[TemplateFieldChange]:
    """Return the changes that can cause the symptom. Those that `text` names come first."""
    is_placed = evidence.pod.spec.node_name or evidence.subject is not None
    kept = (c for c in changes if can_cause(c, evidence) or (is_placed and is_named(c, text)))
    return sorted(
        kept,
        key=lambda change: (
            not is_named(change, text),
            not change.path.endswith(".image"),
            HIDDEN in (change.before, change.after),
        ),
    )


def is_named(change: TemplateFieldChange, text: str) -> bool:
    """Return whether the text has the new value, or the resource whose request has changed."""
    value = change.path.rpartition("requests.")[2] if "requests." in change.path else change.after
    word = rf"(?<![\w.-]){re.escape(value)}(?![\w-])"
    return change.after not in ("", HIDDEN) and bool(re.search(word, text))


def can_cause(change: TemplateFieldChange, evidence: Evidence) -> bool:
    """Return whether the changed field has a part in the step at which the pod fails."""
    return any(re.search(pattern, change.path) for pattern in _deciding_fields(evidence))


def _deciding_fields(evidence: Evidence) -> Iterator[str]:
    if evidence.subject is not None:
        # A Pending pod has a diagnosis of its own, and a refusal names its reason.
        if evidence.subject.state.pending or evidence.subject.state.not_created:
            return
        yield _NOT_FOR_THE_SCHEDULER
    elif not evidence.pod.spec.node_name:
        yield from (paths for kind, paths in _REJECTIONS.items() if evidence.causes.all(kind))
        for cause in evidence.causes.examples(room.InsufficientResource):
            yield rf"\bresources\.\w+\.{re.escape(cause.resource)}$"
    elif evidence.progress is not None or not evidence.pod.pending:
        symptom = evidence.progress.symptom if evidence.progress is not None else None
        known = (
            paths for reasons, paths in _ERRORS.items() if symptom and symptom.reason in reasons
        )
        yield from (next(known, _NOT_FOR_THE_SCHEDULER), _NODE_RULES)
