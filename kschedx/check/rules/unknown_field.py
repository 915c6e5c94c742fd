"""The rule unknown-field: a field that the API server or the scheduler does not know."""

from collections.abc import Iterator
from typing import Final

from kschedx.api.pod import Pod
from kschedx.api.validation import InvalidField
from kschedx.base.words import agree
from kschedx.check import suspects
from kschedx.check.findings import Finding, Severity
from kschedx.check.rules.rule import CheckContext, CheckRule, RuleScope
from kschedx.cluster.references import ObjectName
from kschedx.explain.remark import ignored_fields_sentence
from kschedx.risks.risk import Risk, RiskCode
from kschedx.rows.row import Label, Row

_TOOLS: Final = "kubectl and a server-side apply refuse it, and other tools drop the field"


class UnknownField(CheckRule):
    """Reports unknown fields that the deploy tool may let pass, and those that 1.11 ignores."""

    code = "unknown-field"
    of_several = "have fields without effect"
    severity = Severity.NOTE
    risk = RiskCode.SIDE_EFFECT
    summary = "A field that the API server or the scheduler does not know"
    description = (
        "an [unknown field](reference/manifests.md#invalid-values), unless the deploy tool is "
        "known to refuse it; with `--scheduler legacy`, also a field that the scheduler ignores"
    )
    scope = RuleScope.PLACEMENT

    def find(self, context: CheckContext) -> Iterator[Finding]:
        applied = context.new_pods.applied
        for name, write in applied.delivery.sync.writes.items():
            yield from (self._in_manifest(name, each) for each in write.ignored)
        scheduler = applied.control_plane.scheduler
        for target in applied.targets:
            pod = Pod(metadata=target.item.metadata, spec=target.template.spec)
            if fields := scheduler.unknown_fields(applied.world.cluster.view(pod)):
                message = ignored_fields_sentence(scheduler.name, fields)
                paths = suspects.at(*(field.removeprefix("spec.") for field in fields))
                yield Finding(
                    self.code,
                    target.shown,
                    f"{target.shown} has {agree(len(fields), 'a field', 'fields')} without effect",
                    message,
                    suspects=tuple(suspects.in_pod(*each.path) for each in paths),
                    cause=(message,),
                )

    def _in_manifest(self, name: ObjectName, unknown: InvalidField) -> Finding:
        headline = f"the API server may refuse {name}"
        return Finding(
            self.code,
            name,
            headline,
            unknown.message,
            (Row(Label.WHY, _TOOLS),),
            suspects=suspects.of_invalid(unknown),
            about=unknown.field,
            risks=(Risk(RiskCode.REFUSED, None, headline, unknown.message, is_certain=False),),
        )
