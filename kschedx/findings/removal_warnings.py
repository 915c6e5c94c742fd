"""Words the warnings that hold only if an apply removes what the manifests lack, or only if not.

A renamed Deployment leaves its autoscaler without a workload, but only if the tool prunes. A
renamed budget blocks drains together with the old one, but only if the tool does not. Like an error
of one case (`check.merge_removal_cases`), such a warning is "not-checked", and names its case.
"""

from collections.abc import Iterator, Sequence

from kschedx.base.record import replace
from kschedx.changes.deploy.manifests.removals import UnknownRemovals
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import Doubt, RiskTopic
from kschedx.findings.findings import Finding
from kschedx.findings.rules import finding_of, is_stuck_or_unsafe
from kschedx.rows.row import Label, Row


def with_warnings_of_one_case(
    new: Sequence[Finding],
    keeping: Sequence[Finding],
    removing: Sequence[Finding],
    removals: UnknownRemovals,
) -> Iterator[Finding]:
    """Yield the `new` findings, and the links that only the removals break.

    `keeping` and `removing` have all findings of the two cases, including those of the base.
    """
    if_kept, if_removed = removals.conditions
    only_if_kept = _warnings_of_one_case(keeping, removing, RiskTopic.BROKEN_LINK)
    only_if_kept += _warnings_of_one_case(keeping, removing, RiskTopic.BLOCKS_DRAIN)
    conditional = {finding.key for finding in only_if_kept}
    yield from (finding for finding in new if finding.key not in conditional)

    unless_removed = [finding for finding in new if finding.key in conditional]
    for link in _warnings_of_one_case(removing, keeping, RiskTopic.BROKEN_LINK):
        other = next((each for each in unless_removed if _has_field_of(link, each)), None)
        if other is None:
            yield _as_doubt(link, if_removed, removals)
        else:  # the field is wrong either way, as it names what the manifests no longer have
            unless_removed.remove(other)
            conditioned = replace(link, headline=f"{if_removed}, {link.headline}", cause=())
            yield conditioned.with_rows(Row(Label.NOTE, f"{if_kept}, {other.headline}"))

    # A workload and its budget each get a finding for the same blocked drain.
    distinct: dict[object, Finding] = {}
    for finding in unless_removed:
        is_drain = finding.topic is RiskTopic.BLOCKS_DRAIN
        distinct.setdefault((finding.label, finding.rows) if is_drain else finding.key, finding)
    yield from (_as_doubt(finding, if_kept, removals) for finding in distinct.values())


def _warnings_of_one_case(
    findings: Sequence[Finding], other_case: Sequence[Finding], topic: RiskTopic
) -> list[Finding]:
    other_keys = {finding.key for finding in other_case}
    return [
        finding
        for finding in findings
        if finding.topic is topic
        and finding.key not in other_keys
        and not any(map(is_stuck_or_unsafe, finding.assessment.risks))
    ]


def _has_field_of(link: Finding, other: Finding) -> bool:
    """Return whether the field that stayed behind in a link is also an end of the `other` one."""
    return any(field in other.suspect_fields for field in link.suspect_fields[:1])


def _as_doubt(finding: Finding, condition: str, removals: UnknownRemovals) -> Finding:
    origin = RiskOrigin(
        finding.object,
        f"{condition}, {finding.headline}",
        finding.label,
        (*finding.rows, *removals.rows),
        suspect_fields=finding.suspect_fields,
        about=f"removals {finding.rule} {finding.about}".strip(),
    )
    return replace(finding_of(Doubt.of(origin, is_about_outcome=False)), place=finding.place)
