"""Diagnoses for a pod of which kschedx cannot say whether it fits a node.

kschedx *replays* the scheduler: it computes what the real one would decide (`evidence.attempt`).
That replay has no result if it needs objects that were not read, such as the pod's claims, if the
scheduler fails with an error, or if a plugin is not modelled. Such a pod is reported as "not
checked" or as an error, and never as fitting. Each `recognize` returns None unless its diagnosis
applies.
"""

from collections.abc import Collection, Iterable, Iterator
from typing import Final, Self

from kschedx.base.words import inflect, join_few_names, join_names, quoted
from kschedx.diagnosis.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.diagnoses.scheduler.decision import (
    describe_fitting_nodes,
    early_causes,
    recorded_rows,
    scheduler_event_rows,
)
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.outlook import STAYS, Outlook
from kschedx.diagnosis.remark import Remark, ignored_fields_sentence, make_remark
from kschedx.diagnosis.situation import Situation
from kschedx.model.api.optional import (
    DEVICE_CLASS,
    POD_GROUP,
    QUEUE,
    RESOURCE_CLAIM,
    RESOURCE_CLAIM_TEMPLATE,
    RESOURCE_SLICE,
)
from kschedx.model.snapshot.kinds import ALL
from kschedx.replay.engine.causes.cause import NOT_CHECKED, Cause, NotModelled, SnapshotLacks
from kschedx.rows.row import Label, Row

_READ_TOGETHER: Final = tuple(
    frozenset(kind.name for kind in kinds)
    for kinds in (
        (RESOURCE_CLAIM, RESOURCE_CLAIM_TEMPLATE, RESOURCE_SLICE, DEVICE_CLASS),
        (POD_GROUP, QUEUE),
    )
)
"""Sets of kinds that refer to each other. If one is missing, the user is told to fetch them all."""
_STORAGE_KINDS: Final = frozenset(("PersistentVolumeClaim", "PersistentVolume", "StorageClass"))
"""The storage kinds. They are fetched together, as a replay stops at the first that is missing."""


class KindsNotRead(Diagnosis):
    """The result depends on objects that kschedx has not read, such as the pod's volume claims.

    These objects may well exist in the cluster, so kschedx does not assume that they are missing.
    """

    code = "kinds-not-read"
    helps = (
        "Save the missing objects and read them with another `-f`. If the files have all objects "
        "of the cluster, pass `--complete`."
    )

    kinds: tuple[str, ...]
    forbidden: bool
    """Whether the cluster refused to list one of the kinds."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        # `pre_enqueue_rejection` is the verdict of a check that comes before the scheduler even
        # tries the pod.
        may_be_held = (
            evidence.attempt.pre_enqueue_rejection is not None
            and evidence.attempt.outcome is NOT_CHECKED
        )
        if evidence.situation is not Situation.NOT_CHECKED and not may_be_held:
            return None
        kinds = sorted({cause.kind for cause in _causes_of_unread_objects(evidence)})
        if not kinds or evidence.attempt.best_nodes:
            return None  # nothing is missing, or the pod gets a node all the same
        return cls(tuple(kinds), forbidden=evidence.snapshot.coverage.is_unreadable(*kinds))

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        missing = with_related_kinds(cause.kind for cause in evidence.causes.all(SnapshotLacks))
        if resources := ",".join(kind.resource for kind in ALL if kind.name in missing):
            yield make_remark(
                "kinds-not-read",
                f"to add what is missing, run kubectl get {resources} -A -o json > FILE, and read "
                "it with another -f FILE",
                kinds=sorted(missing),
            )

    def reason(self, evidence: Evidence) -> str:
        kinds = join_names(self.kinds, "and no")
        return f"it was not checked, because no {kinds} objects were read"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        missing_objects = (
            cause.what for cause in _causes_of_unread_objects(evidence) if cause.is_named
        )
        if needed := join_few_names(list(dict.fromkeys(missing_objects))):
            yield Row(Label.UNSURE, f"the answer depends on {needed}, which kschedx has not read")
        yield from recorded_rows(evidence)

    def outlook(self, evidence: Evidence) -> Outlook | None:
        return None


def _causes_of_unread_objects(evidence: Evidence) -> list[SnapshotLacks]:
    """Return the causes that say that objects were not read.

    If the replay met such a cause before it checked any node, those on the nodes are left out.
    """
    early = [cause for cause in early_causes(evidence) if isinstance(cause, SnapshotLacks)]
    return early or evidence.causes.all(SnapshotLacks)


def with_related_kinds(kinds: Iterable[str]) -> set[str]:
    """Return the kinds, together with the other kinds that have to be read along with them."""
    result = set(kinds)
    for related_kinds in _READ_TOGETHER:
        if result & related_kinds:
            result |= related_kinds
    return result


def resources_to_save(missing: Collection[str]) -> str:
    """Return what `kubectl get` must list if these kinds are missing, such as "pvc,pv,sc"."""
    # To keep the command on one line, use short names, and list ResourceClaimTemplates only if
    # they are what is missing.
    kinds = with_related_kinds(missing)
    if RESOURCE_CLAIM_TEMPLATE.name not in missing:
        kinds.discard(RESOURCE_CLAIM_TEMPLATE.name)
    if kinds & _STORAGE_KINDS:
        kinds |= _STORAGE_KINDS
    return ",".join(
        kind.short_names[0] if kind.short_names and not kind.is_custom else kind.resource
        for kind in ALL
        if kind.name in kinds
    )


_MAX_QUOTE_LENGTH: Final = 300


class SchedulerError(Diagnosis):
    """The scheduler fails with an error for this pod, and gives up even if some nodes fit.

    The cause is usually an invalid field in the pod, or in an object that it refers to.
    """

    code = "scheduler-error"
    helps = "Correct the field or object that the error names."

    error: str
    """The scheduler's own message."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        is_error = evidence.situation is Situation.SCHEDULER_ERROR
        return cls(evidence.attempt.error) if is_error else None

    def reason(self, evidence: Evidence) -> str:
        return _describe_error_cause(evidence) or "the scheduler fails with an error for it"

    def shared_reason(self, evidence: Evidence) -> str:
        return (
            _describe_error_cause(evidence)
            or f"the scheduler fails with {quoted_error(self.error)}"
        )

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        error = Row(Label.WHY, f"the error is {quoted_error(self.error)}")
        # If the headline names the cause in plain words, the raw error is only a detail.
        yield error.as_detail() if _describe_error_cause(evidence) else error

    def outlook(self, evidence: Evidence) -> Outlook | None:
        return STAYS


def quoted_error(error: str) -> str:
    """Return the first line of the scheduler's error in quotes, shortened if it is long."""
    return quoted(error.partition("\n")[0], _MAX_QUOTE_LENGTH)


def _describe_error_cause(evidence: Evidence) -> str:
    """Return the cause of the error without its details; empty if the cause is unknown."""
    cause = evidence.attempt.error_cause
    return "" if cause is None else cause.clauses()[0]


class RuleNotReplayed(Diagnosis):
    """The pod passes all rules that kschedx checks, but one that it does not model may reject it.

    Examples are an extender, a plugin of a third-party scheduler, and a Volcano plugin.
    """

    code = "rule-not-replayed"
    helps = "Read the pod's events. The scheduler names there the rule that refuses."

    rules: tuple[str, ...]

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        if evidence.situation is not Situation.NOT_CHECKED:
            return None
        if evidence.attempt.best_nodes:  # the pod gets a node, unless a plugin not modelled objects
            return cls(evidence.attempt.unmodelled_filters)
        rules = []
        for cause in (*early_causes(evidence), *evidence.causes.all(Cause)):
            if cause.outcome is NOT_CHECKED:
                rules.append(cause.what if isinstance(cause, NotModelled) else cause.sentence())
        return cls(tuple(dict.fromkeys(rules)))

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        attempt = evidence.attempt
        if attempt.unknown_fields and not evidence.pod.terminating:
            yield make_remark(
                "unknown-fields",
                ignored_fields_sentence(attempt.scheduler, attempt.unknown_fields),
                fields=list(attempt.unknown_fields),
            )

    def reason(self, evidence: Evidence) -> str:
        rules = join_few_names(self.rules)
        if evidence.attempt.best_nodes:
            return f"it fits {describe_fitting_nodes(evidence)}, but {rules} may reject it"
        verb = inflect(len(self.rules), "is", "are")
        return f"it was not checked, because {rules} {verb} not modelled"

    def shared_reason(self, evidence: Evidence) -> str:
        return f"{join_few_names(self.rules)} may reject it, which was not checked"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        if evidence.attempt.best_nodes:
            rules = inflect(len(self.rules), "that rule", "these rules")
            yield Row(Label.UNSURE, f"kschedx does not replay {rules}")
        yield from scheduler_event_rows(evidence)
        yield from recorded_rows(evidence)
