"""Reports the parts of the input that would create pods, but that `kschedx check` cannot check.

Examples are a Helm chart that was not rendered, and a custom resource whose operator is unknown.
Each becomes a finding, so that a check never passes in silence over something that it has not seen.
The base is the version of the manifests that was applied last (--base).
"""

from collections.abc import Collection, Iterator, Sequence
from typing import Final

from kschedx.base.record import replace
from kschedx.base.words import capitalized
from kschedx.changes.deploy.manifests.plan import MUST_BE_RENDERED, UncheckedInput
from kschedx.changes.detection.detectors.unchecked_pods import (
    ABOUT_CUSTOM_RESOURCE,
    not_checked_origin,
)
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import Doubt, DoubtCode, RiskTopic
from kschedx.findings.findings import Finding
from kschedx.findings.rules import finding_of
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
)
from kschedx.model.cluster.wording.printed_commands import pipe_into_check_command
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.snapshot import Source
from kschedx.rows.row import Label, Row
lazy from kschedx.advice.pipeline import single_manual_fix

_CREATED_BY_OPERATOR: Final = "only an operator knows the pods of a custom resource"
_REASON_BY_KIND: Final = frozendict() | {
    "ApplicationSet": "the Applications that it generates are not rendered"
}
"""The reason to give instead of `_CREATED_BY_OPERATOR`, by the kind of the custom resource."""
_CHECK_ITS_WORKLOADS: Final = "once it is deployed, check its pods with kschedx why"
_REMEDY_BY_KIND: Final = frozendict() | {
    "ApplicationSet": "name its file or folder, so that it is rendered"
}
"""The remedy to give instead of `_CHECK_ITS_WORKLOADS`, by the kind of the custom resource."""
_FIX_FOR_MISSING_PATH: Final = (
    "Restore that path, remove its entry, or leave this part out with --exclude"
)


def unchecked_input(unchecked: UncheckedInput, judged: Collection[ObjectName]) -> Iterator[Finding]:
    """Yield a finding for each unrendered chart, skipped file and unknown custom resource.

    `judged` names the custom resources that need no finding, because their pods were checked as
    jobs of Kueue.
    """
    for item in unchecked.unrendered:
        name = ObjectName(item.tool, "", item.folder)
        origin = not_checked_origin(name, item.failure_reason or MUST_BE_RENDERED, "")
        finding = _finding_on_input(_not_rendered_doubt(origin), item.source, item.render_command)
        if item.lacks_path:
            finding = _with_fix(finding, _FIX_FOR_MISSING_PATH, "the finding goes away")
        elif item.hint:
            finding = _with_fix(finding, capitalized(item.hint), "it is rendered with them")
        yield finding

    for item in unchecked.unrendered_base:
        name = ObjectName(item.tool, "", item.folder)
        origin = RiskOrigin(
            name,
            f"the change is not compared with {name}",
            "the base must be rendered first",
        )
        finding = _finding_on_input(_not_rendered_doubt(origin), item.source, ())
        yield _with_fix(finding, item.advice_for_base, "the change is compared with it")

    for skipped in unchecked.skipped:
        name = ObjectName(skipped.kind, skipped.namespace, skipped.name)
        doubt = Doubt.of(not_checked_origin(name, skipped.why, "skipped"), DoubtCode.NOT_READ)
        finding = _finding_on_input(doubt, skipped.source, skipped.render_command)
        yield _with_remedy(finding, skipped.remedy)

    for resource in unchecked.custom_resources:
        name = ObjectName(resource.kind, resource.namespace, resource.name)
        if name in judged:
            continue
        if resource.render_command:
            why = MUST_BE_RENDERED
        else:
            why = _REASON_BY_KIND.get(resource.kind, _CREATED_BY_OPERATOR)
        doubt = Doubt.of(
            not_checked_origin(name, why, ABOUT_CUSTOM_RESOURCE), DoubtCode.CUSTOM_RESOURCE
        )
        finding = _finding_on_input(doubt, resource.source, resource.render_command)
        yield _with_remedy(finding, _REMEDY_BY_KIND.get(resource.kind, _CHECK_ITS_WORKLOADS))


def _with_remedy(finding: Finding, remedy: str) -> Finding:
    """Return the finding with a row on what gets it checked, unless it has a command for that."""
    return finding if finding.command else finding.with_rows(Row(Label.FIX, remedy))


def _with_fix(finding: Finding, action: str, result: str) -> Finding:
    """Return the finding with one manual fix: what to do, and what that achieves."""
    return replace(finding, fixes=(single_manual_fix(action, result),))


def _not_rendered_doubt(origin: RiskOrigin) -> Doubt:
    """Return a doubt that is reported under the rule "not-rendered", which is an error."""
    return replace(Doubt.of(origin), topic=RiskTopic.NOT_RENDERED)


def _finding_on_input(doubt: Doubt, place: Source | None, renderer: Sequence[str]) -> Finding:
    """Return the finding for a doubt about the input at `place`.

    `renderer` is the command that would render that input, such as `helm template`; empty if there
    is none. The finding then suggests piping its output into `kschedx check`.
    """
    command = pipe_into_check_command(renderer) if renderer else NO_COMMAND
    return replace(finding_of(doubt), place=place, command=command, is_about_unchecked_input=True)
