"""The values of --accept: the risks and doubts that do not make a command fail."""

from collections.abc import Sequence
from typing import Final, Self

from kschedx.base.errors import KschedxError, UsageError
from kschedx.base.record import Record, replace
from kschedx.base.similar import closest_names, did_you_mean
from kschedx.base.words import kind_spellings
from kschedx.changes.verdicts.assessment import Assessment
from kschedx.changes.verdicts.risk import Doubt, DoubtCode, Issue, RiskCode, RiskTopic, Verdict
from kschedx.model.cluster.references import ObjectName
from kschedx.model.snapshot.kinds import find_kind

_CODES: Final = (*(each for each in RiskCode if each is not RiskCode.REFUSED), *DoubtCode)
_NEED_OBJECT: Final = (RiskCode.STUCK, RiskCode.DATA_LOSS, RiskCode.LOSS)
"""The risks that are never of the level Caution."""
_MAX_NAMED: Final = 3


class Acceptance(Record):
    """A code, alone or for one object."""

    code: str
    object: ObjectName | None = None
    """Its kind is any word that kubectl takes for it."""

    @classmethod
    def parse(cls, text: str, place: str, error: type[KschedxError] = UsageError) -> Self:
        """Read CODE or CODE=KIND/NAMESPACE/NAME. Raises `error`."""
        code, equals, name = text.partition("=")
        if code not in _CODES:
            problem = "a refusal cannot be accepted" if code == RiskCode.REFUSED else ""
            hint = did_you_mean(closest_names(code, _CODES, 1)) or f"codes: {', '.join(_CODES)}"
            raise error(
                "no-such-code", f"{place}: {problem or f'unknown code {code!r}'}", hint=hint
            )
        if not equals and code not in _NEED_OBJECT:
            return cls(code)
        parts = name.split("/")
        if len(parts) not in (2, 3) or not all(parts):
            problem = f"{name!r} is no object" if equals else f"{code} needs an object"
            hint = f"write {code}=KIND/NAMESPACE/NAME"
            raise error("no-such-code", f"{place}: {problem}", hint=hint)
        return cls(code, ObjectName(parts[0], "".join(parts[1:-1]), parts[-1]))

    def names(self, name: ObjectName) -> bool:
        if (own := self.object) is None or (own.namespace, own.name) != (name.namespace, name.name):
            return False
        word = own.kind.lower().partition(".")[0]
        kind = name.kind.partition(".")[0]
        known = find_kind(own.kind)
        return word in kind_spellings(kind) or (known is not None and known.kind == kind)


def is_accepted(issue: Issue, accepted: Sequence[Acceptance]) -> bool:
    """Return whether its code is accepted and it is mild, or each of its objects is named."""
    own = [each for each in accepted if each.code == issue.code]
    if issue.code is RiskCode.NO_ENDPOINTS:  # gates accept it by the doubt that it once was
        for each in (each for each in accepted if each.code == DoubtCode.TRAFFIC):
            own += (replace(each, object=each.object or name) for name in issue.objects)
    if issue.topic is RiskTopic.NOT_RENDERED:  # unusable input is an error, as a refusal is
        return False
    is_mild = isinstance(issue, Doubt) or issue.verdict is Verdict.CAUTION
    if is_mild and any(each.object is None for each in own):
        return True
    named = (any(each.names(name) for each in own) for name in issue.objects)
    return bool(issue.objects) and all(named)


def not_accepted(assessment: Assessment, accepted: Sequence[Acceptance]) -> Assessment:
    """Return the assessment without what is accepted."""
    return Assessment(
        tuple(each for each in assessment.risks if not is_accepted(each, accepted)),
        tuple(each for each in assessment.doubts if not is_accepted(each, accepted)),
    )


def values_for(issues: Sequence[Issue]) -> list[str]:
    """Return the values of --accept for mild risks and doubts. A few are named by object."""
    as_whole = {each.code for each in issues if not each.objects}  # that covers its objects too
    named = {
        f"{each.code}={'/'.join(filter(None, name.parts))}" if name else str(each.code): None
        for each in issues
        for name in ((None,) if each.code in as_whole else each.objects)
    }
    codes = dict.fromkeys(str(each.code) for each in issues)
    return list(named if len(named) <= _MAX_NAMED else codes)
