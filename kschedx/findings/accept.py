"""The option --accept, which names the risks and doubts that must not make a command fail.

A risk is a harm that a change would do, a doubt is something that could not be checked, and "issue"
means either. For example, `--accept held` accepts every rollout that a setting holds. A serious
risk must be accepted for each object, as in `--accept loss=Deployment/shop/web`. The value
`loss=priorityclass/NAME` is of another sort: it makes the pods of that class expendable.
"""

from collections.abc import Sequence
from typing import Final, Self

from kschedx.base.errors import KschedxError, UsageError
from kschedx.base.record import Record
from kschedx.base.similar import closest_names, did_you_mean
from kschedx.base.words import kind_spellings
from kschedx.changes.verdicts.assessment import Assessment
from kschedx.changes.verdicts.risk import (
    Doubt,
    DoubtCode,
    Issue,
    Risk,
    RiskCode,
    RiskTopic,
    Verdict,
)
from kschedx.model.api.scheduling import PriorityClass
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.kinds import find_kind

_CODES: Final = (*(code for code in RiskCode if code is not RiskCode.REFUSED), *DoubtCode)
"""The codes that can be accepted."""
_NEED_OBJECT: Final = (RiskCode.STUCK, RiskCode.DATA_LOSS, RiskCode.LOSS)
"""The risks that cannot be accepted without an object, because they can be severe."""
_MAX_NAMED: Final = 3
"""A hint names up to this many objects of mild issues. With more, it suggests only their codes."""


class Acceptance(Record):
    """One value of --accept: the code of a risk or a doubt, for one object or for all."""

    code: str
    object: ObjectName | None = None
    """The object; None for all. Its kind is as the user wrote it, such as "deploy"."""

    @classmethod
    def parse(cls, text: str, place: str, error: type[KschedxError] = UsageError) -> Self:
        """Parse CODE, CODE=KIND/NAMESPACE/NAME, or CODE=KIND/NAME for a cluster-scoped object.

        Raises `error` if the text is invalid. Its message begins with `place`, such as "--accept".
        """
        code, equals, name = text.partition("=")
        if code not in _CODES:
            problem = f"unknown code {code!r}"
            if code == RiskCode.REFUSED:
                problem = "a refusal cannot be accepted"
            hint = did_you_mean(closest_names(code, _CODES, 1)) or f"codes: {', '.join(_CODES)}"
            raise error("no-such-code", f"{place}: {problem}", hint=hint)
        if not equals and code not in _NEED_OBJECT:
            return cls(code)
        parts = name.split("/")
        if len(parts) not in (2, 3) or not all(parts):
            problem = f"{name!r} is no object" if equals else f"{code} needs an object"
            hint = f"write {code}=KIND/NAMESPACE/NAME"
            raise error("no-such-code", f"{place}: {problem}", hint=hint)
        if "*" in name or "?" in name:
            problem = f"{name!r} has a wildcard, which matches nothing"
            hint = f"name each object, as in {code}=KIND/NAMESPACE/NAME"
            raise error("no-such-code", f"{place}: {problem}", hint=hint)
        kind, *namespace, object_name = parts
        return cls(code, ObjectName(kind, namespace[0] if namespace else "", object_name))

    @property
    def expendable_class(self) -> str:
        """The PriorityClass whose pods this value makes expendable; empty if it names none."""
        if self.code != RiskCode.LOSS or self.object is None:
            return ""
        name = self.object.name
        return name if self.matches_object(ObjectName(PriorityClass.kind_name, "", name)) else ""

    def matches_object(self, name: ObjectName) -> bool:
        """Return whether this value names the object. A value without an object names none."""
        accepted = self.object
        if accepted is None or (accepted.namespace, accepted.name) != (name.namespace, name.name):
            return False
        # Either kind may be followed by its API group, as in "deployments.apps".
        written_kind = accepted.kind.lower().partition(".")[0]
        kind = name.kind.partition(".")[0]
        known_kind = find_kind(accepted.kind)
        return written_kind in kind_spellings(kind) or (
            known_kind is not None and known_kind.kind == kind
        )


def is_accepted(issue: Issue, accepted: Sequence[Acceptance]) -> bool:
    """Return whether the values of --accept cover a risk or a doubt.

    A code without an object covers only mild issues: doubts, and risks with the verdict Caution.
    Otherwise, each object that the issue concerns must be named.
    """
    if issue.topic is RiskTopic.NOT_RENDERED:
        return False  # input that was not rendered is an error, and cannot be accepted
    matching = [value for value in accepted if value.code == issue.code]
    if not _needs_object(issue) and any(value.object is None for value in matching):
        return True
    if not issue.objects:
        return False
    return all(any(value.matches_object(name) for value in matching) for name in issue.objects)


def without_accepted(assessment: Assessment, accepted: Sequence[Acceptance]) -> Assessment:
    """Return the assessment without the risks and doubts that are accepted."""
    return Assessment(
        tuple(risk for risk in assessment.risks if not is_accepted(risk, accepted)),
        tuple(doubt for doubt in assessment.doubts if not is_accepted(doubt, accepted)),
    )


def accept_values_for(issues: Sequence[Issue]) -> list[str]:
    """Return the values of --accept that would accept these risks and doubts; none if none would.

    The values name the objects. For mild issues with many objects, they name only the codes.
    """
    if not all(map(_can_be_accepted, issues)):
        return []
    mild = [issue for issue in issues if not _needs_object(issue)]
    # An issue without objects needs the bare code, which covers the code's other mild issues too.
    bare_codes = {issue.code for issue in mild if not issue.objects}
    mild_values = dict.fromkeys(
        value
        for issue in mild
        for value in ([str(issue.code)] if issue.code in bare_codes else _values_by_object(issue))
    )
    if len(mild_values) > _MAX_NAMED:
        mild_values = dict.fromkeys(str(issue.code) for issue in mild)
    serious = (
        value for issue in filter(_needs_object, issues) for value in _values_by_object(issue)
    )
    return list(dict.fromkeys(serious) | mild_values)


def lowest_preempted_class(issues: Sequence[Issue]) -> str:
    """Return the lowest PriorityClass if the preemption of its pods is among the risks; else "".

    Only that class may exist to be preempted, so a hint offers no other.
    """
    effects = (issue.effect for issue in issues if isinstance(issue, Risk) and issue.effect)
    return max((effect.lowest_class for effect in effects if effect.is_bystander), default="")


def _needs_object(issue: Issue) -> bool:
    """Return whether only a value with an object accepts the issue."""
    if isinstance(issue, Doubt):
        return False
    return issue.verdict is not Verdict.CAUTION or issue.code in _NEED_OBJECT


def _can_be_accepted(issue: Issue) -> bool:
    lacks_object = _needs_object(issue) and not issue.objects
    return issue.code in _CODES and issue.topic is not RiskTopic.NOT_RENDERED and not lacks_object


def _values_by_object(issue: Issue) -> list[str]:
    return [f"{issue.code}={'/'.join(filter(None, name.as_tuple))}" for name in issue.objects]
