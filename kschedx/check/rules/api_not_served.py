"""The rule api-not-served: a manifest with a removed API version, or with a wrong kind."""

from collections.abc import Iterator
from typing import Final

from kschedx.api.served_kinds import is_stable
from kschedx.check import suspects
from kschedx.check.findings import Finding, Severity, manual_fixes
from kschedx.check.rules.rule import CheckContext, CheckRule
from kschedx.fixes.diffs import field_diff
from kschedx.risks.risk import RiskCode
from kschedx.rows.row import Label, Row

_CHARTS: Final = "if a chart asks for the cluster's versions, give helm template --api-versions"


class ApiNotServed(CheckRule):
    """Reports manifests whose API version or kind the cluster's release does not serve."""

    code = "api-not-served"
    of_several = "have an API version or a kind that is not served"
    severity = Severity.ERROR
    risk = RiskCode.REFUSED
    summary = "An API version or a kind that is not served"
    description = "an [API version](reference/manifests.md#api-versions) or kind that is not served"

    def find(self, context: CheckContext) -> Iterator[Finding]:
        for name, refused in context.unserved(certain=True):
            assert refused.remedy is not None
            manifest = context.applied.delivery.manifests.documents[name.parts]
            ((field, new),) = refused.remedy.values
            old, is_removed = manifest.value[field], not is_stable(manifest.api_version)
            yield Finding(
                self.code,
                name,
                f"the API server would refuse {name}",
                refused.why,
                fixes=manual_fixes(
                    refused.remedy.action,
                    "the API server accepts the manifests"
                    if is_removed
                    else "the object is checked",
                    *([Row(Label.NOTE, _CHARTS)] if is_removed else []),
                    diff=field_diff(f"{manifest.kind} {name.name}", field, old, new)
                    if old and new
                    else None,
                ),
                suspects=suspects.at(field),
                cause=(refused.why,),
            )
