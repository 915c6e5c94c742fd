"""Reports a command for which the live cluster says that the user lacks a right."""

from collections.abc import Iterator

from kschedx.base.words import join_few_names
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.doubt_subject import Uncertainty
from kschedx.changes.verdicts.risk import Doubt, DoubtCode, Issue, Risk, RiskCode
from kschedx.changes.verdicts.risk_subject import Aspect, RiskSubject
lazy from kschedx.changes.deploy.needed_rights import rights_needed_by


def detect(change: ChangeResult) -> Iterator[Issue]:
    """Yield a risk for each such command, or a doubt if an earlier one may grant the right."""
    review = change.before.server_review
    if review is None or not review.denied:
        return
    has_changed_rights = False
    for command in change.commands:
        end = command.end
        rights = (each for each in rights_needed_by(end, change.before) if each in review.denied)
        if missing := list(dict.fromkeys(map(str, rights))):
            cause = f"the API server does not let you {join_few_names(missing)}"
            if has_changed_rights:
                message = f"{end.command.name} may fail: without the earlier steps, {cause}"
                subject = Uncertainty.MISSING_RIGHT.of(*missing)
                yield Doubt(
                    message, subject, script_line=command.line, code=DoubtCode.MAY_BE_REFUSED
                )
            else:
                yield Risk(
                    RiskCode.REFUSED,
                    None,
                    f"{end.command.name} would fail",
                    cause,
                    script_line=command.line,
                    subject=RiskSubject.of(Aspect.COMMAND, end.command.name, *missing),
                )
        # Some platforms grant rights in a namespace to the user who creates it.
        has_changed_rights |= any(
            write.name.kind.endswith(("Role", "RoleBinding", "Namespace"))
            and not write.is_unchanged
            for write in end.writes
        )
