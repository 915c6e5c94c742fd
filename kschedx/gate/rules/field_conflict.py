"""The rule field-conflict: a change of a field that somebody else has set."""

from collections.abc import Iterator

from kschedx.api.words import join_names
from kschedx.gate import suspects
from kschedx.gate.findings import Finding, Severity
from kschedx.gate.rules.rule import CheckContext, CheckRule


class FieldConflict(CheckRule):
    """Reports workloads whose server-side apply fails because another manager owns a field."""

    code = "field-conflict"
    severity = Severity.ERROR
    summary = "A change of a field that somebody else has set"
    description = (
        "a field that an autoscaler or a person has set, and that Helm's server-side apply would "
        "change. Disable it if you use `--force-conflicts`"
    )

    def find(self, context: CheckContext) -> Iterator[Finding]:
        for target in context.applied.targets:
            if target.conflicts:
                fields = [f"spec.{field}" for field in target.overwrites]
                yield Finding(
                    self.code,
                    target.shown,
                    f"helm upgrade would fail with a conflict in {target.shown}",
                    (
                        f"somebody else has set {join_names(fields)} since, "
                        "such as an autoscaler or kubectl"
                    ),
                    remedy=(
                        "Leave that out of the manifest, or overwrite it with --force-conflicts."
                    ),
                    suspects=suspects.at(*fields),
                )
