"""Blames a stuck rollout on a request that the change has raised.

Say a pull request turns `cpu: 500m` into `cpu: 5`, and a quota refuses the new pod. The finding
should point at that line, although it is the quota that refuses. A request is blamed only if the
rollout completes in a simulation with a lower one.
"""

from collections.abc import Iterator

from kschedx.advice.edits.resources import LowerRequest, request_of
from kschedx.base.record import replace
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.detection.suspects import container_resource_fields
from kschedx.findings.findings import Finding
from kschedx.model.api.quantity import format_exact
from kschedx.model.snapshot.snapshot import key_of
from kschedx.rows.row import Label, Row


def with_raised_request_blamed(finding: Finding, result: ChangeResult) -> Finding:
    """Return the finding with the raised request among its suspects, and first if it is a typo."""
    for cut, earlier in _cuts_of_raised_requests(finding, result):
        fields = tuple(container_resource_fields(cut.container, cut.resource, "requests"))
        if not cut.undoes_typo:
            return replace(finding, suspect_fields=(*finding.suspect_fields, *fields))
        finding = replace(finding, suspect_fields=(*fields, *finding.suspect_fields))
        # For a pod without a node, the row on its needs has the earlier amount already.
        is_refused = bool(result.worst_rollout.run_report.refusals)
        names_mistake = finding.search is not None and finding.search.corrected is not None
        if not is_refused or names_mistake:
            return finding
        old, new = (format_exact(cut.resource, amount) for amount in (earlier, cut.before))
        request = f"the {cut.resource} request of container {cut.container}"
        cause = f"the change raises {request} from {old} to {new}"
        return finding.with_rows(Row(Label.CAUSE, cause, is_from_simulation=True))
    return finding


def _cuts_of_raised_requests(
    finding: Finding, result: ChangeResult
) -> Iterator[tuple[LowerRequest, int]]:
    """Yield each edit of a working fix that lowers a raised request, with the earlier amount."""
    workload = result.worst_rollout.worst_run.item
    stored = result.before.get(type(workload), key_of(workload))
    if stored is None:
        return
    for fix in finding.fixes:
        cuts = [edit for edit in fix.edits if isinstance(edit, LowerRequest)]
        if not fix.solves_problem or len(cuts) < len(fix.edits):
            continue
        for cut in cuts:
            earlier = request_of(stored.template.spec, cut.container, cut.resource)
            now = request_of(workload.template.spec, cut.container, cut.resource)
            # The fix may be for another workload, whose container has the same name.
            if 0 < earlier < now == cut.before:
                yield cut, earlier
