"""The parts of the input that would create pods, and that cannot be checked."""

from collections.abc import Collection, Iterator, Sequence
from typing import Final

from kschedx.base.record import replace
from kschedx.base.words import capitalized
from kschedx.changes.deploy.manifests.plan import MUST_BE_RENDERED, UncheckedInput
from kschedx.changes.detection.new_pods.unknowns import OF_RESOURCE, not_checked
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import Doubt, DoubtCode, RiskTopic
from kschedx.findings.findings import Finding
from kschedx.findings.rules import finding_of
from kschedx.model.cluster.printed_commands import check_output_of
from kschedx.model.cluster.references import ObjectName
from kschedx.model.snapshot.snapshot import Source

_CREATED_BY_OPERATOR: Final = "only an operator knows the pods of a custom resource"
_NOT_EXPANDED: Final = {"ApplicationSet": "the Applications that it generates are not rendered"}
_RESTORE: Final = "Restore that path, remove its entry, or leave this part out with --exclude"


def unchecked_input(unchecked: UncheckedInput, judged: Collection[ObjectName]) -> Iterator[Finding]:
    """Yield the charts that are not rendered, the skipped files and the unknown resources.

    The resources in `judged` have been checked by the replay of Kueue.
    """
    for item in unchecked.unrendered:
        origin = not_checked(
            ObjectName(item.tool, "", item.folder), item.why or MUST_BE_RENDERED, ""
        )
        finding = _finding(_not_rendered(origin), item.source, item.arguments)
        if item.why.endswith("does not exist"):
            finding = _with_fix(finding, _RESTORE, "the finding goes away")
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
        finding = _finding(_not_rendered(origin), item.source, ())
        yield _with_fix(finding, item.advice_for_base, "the change is compared with it")
    for skipped in unchecked.skipped:
        name = ObjectName(skipped.kind, skipped.namespace, skipped.name)
        doubt = Doubt.of(not_checked(name, skipped.why, "skipped"), DoubtCode.NOT_READ)
        yield _finding(doubt, skipped.source, skipped.arguments)
    for custom in unchecked.custom_resources:
        if (name := ObjectName(custom.kind, custom.namespace, custom.name)) not in judged:
            why = _NOT_EXPANDED.get(custom.kind, _CREATED_BY_OPERATOR)
            origin = not_checked(name, MUST_BE_RENDERED if custom.renderer else why, OF_RESOURCE)
            doubt = Doubt.of(origin, DoubtCode.CUSTOM_RESOURCE)
            yield _finding(doubt, custom.source, custom.renderer)


def _with_fix(finding: Finding, action: str, result: str) -> Finding:
    from kschedx.advice.pipeline import only_fix  # slow, and rarely needed

    return replace(finding, fixes=(only_fix(action, result),))


def _not_rendered(origin: RiskOrigin) -> Doubt:
    return replace(Doubt.of(origin), topic=RiskTopic.NOT_RENDERED)


def _finding(doubt: Doubt, place: Source | None, renderer: Sequence[str]) -> Finding:
    command = check_output_of(renderer) if renderer else ""
    return replace(finding_of(doubt), place=place, command=command, about_input=True)
