"""Words options for the user of a chart, who changes values: Helm would undo a patch."""

from collections.abc import Collection, Sequence

from kschedx.base.record import replace
from kschedx.cluster.ownership import Owner
from kschedx.fixes.edits.availability import KeepReplicas
from kschedx.fixes.fix import Description, Fix, for_manifests
from kschedx.rows.row import Label


def for_values(fixes: Sequence[Fix], workloads: Collection[Owner]) -> tuple[Fix, ...]:
    """Return the options without patches of the workloads that Helm writes."""
    return tuple(_for_values(fix, workloads) for fix in fixes)


def _for_values(fix: Fix, workloads: Collection[Owner]) -> Fix:
    if isinstance(edit := fix.edits[0], KeepReplicas):
        # Helm resets a field that leaves the chart, so the number has to be stated.
        action = f"Give {edit.owner} {edit.replicas} replicas in the values"
        rows = (row for row in fix.description.rows if row.label in (Label.RESULT, Label.HARM))
        return replace(fix, description=Description(action, tuple(rows)))
    targets = (step.target for step in fix.steps if step.patch and step.target)
    if not any(Owner(each.kind, each.namespace, each.name) in workloads for each in targets):
        return fix
    return for_manifests(replace(fix, steps=tuple(s for s in fix.steps if s.code != "wait")))
