"""The option --accept, which names the risks and doubts that must not make a command fail.

A risk is a harm that a change would do, a doubt is something that could not be checked, and "issue"
means either. For example, `--accept held` accepts every rollout that a setting holds. A serious
risk must be accepted for each object, as in `--accept loss=Deployment/shop/web`.
"""

from collections.abc import Sequence
from typing import Final, Self

from kschedx.base.errors import KschedxError, UsageError
from kschedx.base.record import Record, replace
from kschedx.base.similar import closest_names, did_you_mean
from kschedx.base.words import kind_spellings
from kschedx.changes.verdicts.assessment import Assessment
from kschedx.changes.verdicts.risk import Doubt, DoubtCode, Issue, RiskCode, RiskTopic, Verdict
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.kinds import find_kind

_CODES: Final = (*(code for code in RiskCode if code is not RiskCode.REFUSED), *DoubtCode)
"""The codes that can be accepted."""
_NEED_OBJECT: Final = (RiskCode.STUCK, RiskCode.DATA_LOSS, RiskCode.LOSS)
"""The risks that cannot be accepted without an object, because they are never mild."""
_MAX_NAMED: Final = 3
"""A hint suggests up to this many values with objects. With more, it suggests only the codes."""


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
        kind, *namespace, object_name = parts
        return cls(code, ObjectName(kind, namespace[0] if namespace else "", object_name))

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
    if issue.code is RiskCode.NO_ENDPOINTS:
        # For compatibility with existing pipelines, the doubt's code `traffic` accepts this risk
        # too, even without an object.
        for value in accepted:
            if value.code == DoubtCode.TRAFFIC:
                matching += (replace(value, object=value.object or name) for name in issue.objects)
    is_mild = isinstance(issue, Doubt) or issue.verdict is Verdict.CAUTION
    if is_mild and any(value.object is None for value in matching):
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
    """Return the values of --accept that would accept these mild risks and doubts, for a hint.

    The values name the objects if there are only a few, and otherwise only the codes.
    """
    # An issue without objects needs the bare code, which covers the code's other issues too.
    bare_codes = {issue.code for issue in issues if not issue.objects}
    values = []
    for issue in issues:
        if issue.code in bare_codes:
            values.append(str(issue.code))
            continue
        for name in issue.objects:
            values.append(f"{issue.code}={'/'.join(filter(None, name.as_tuple))}")
    distinct_values = list(dict.fromkeys(values))
    if len(distinct_values) <= _MAX_NAMED:
        return distinct_values
    return list(dict.fromkeys(str(issue.code) for issue in issues))
