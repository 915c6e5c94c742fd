"""The rule invalid-manifest: a manifest that the API server would refuse in any cluster."""

from collections.abc import Iterator

from kschedx.check import suspects
from kschedx.check.findings import Finding, Severity
from kschedx.check.refusals import invalid_fields
from kschedx.check.rules.rule import CheckContext, CheckRule
from kschedx.risks.risk import RiskCode


class InvalidManifest(CheckRule):
    """Reports each field with a wrong type or format, and each missing one."""

    code = "invalid-manifest"
    of_several = "are invalid"
    severity = Severity.ERROR
    risk = RiskCode.REFUSED
    summary = "A manifest that the API server would refuse"
    description = (
        "an [invalid value](reference/manifests.md#invalid-values), such as `protocol: tcp`, a "
        "probe without a handler or a mount without a volume"
    )

    def find(self, context: CheckContext) -> Iterator[Finding]:
        for name, invalid in invalid_fields(context.applied.delivery):
            yield Finding(
                self.code,
                name,
                f"the API server would refuse {name}",
                invalid.message,
                suspects=suspects.of_invalid(invalid),
                about=invalid.field,
            )
