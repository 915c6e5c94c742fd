"""The base of a change: which findings it excuses, and which it adds."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from kschedx.api.record import replace
from kschedx.cluster.references import ObjectName
from kschedx.gate.applied import Applied
from kschedx.gate.delivery import Delivery, ManifestChange, deliver
from kschedx.gate.findings import Finding, worse_than
from kschedx.gate.rules.table import RULE, is_error
from kschedx.gate.targets import CHANGED
from kschedx.snapshot.files.manifests import Manifests
from kschedx.snapshot.snapshot import key_of

Find = Callable[..., tuple[list[Finding], Applied]]
"""`findings_of`, with all but the delivery and `with_fixes` bound."""


def against_base(
    findings: Sequence[Finding], change: ManifestChange, delivery: Delivery, find: Find
) -> tuple[list[Finding], list[Finding]]:
    """The findings that are new, and those that are no worse than with the base."""
    if change.base is None:
        return list(findings), []
    base = deliver(ManifestChange(change.base), delivery.before, delivery.applier.server)
    known, with_base = find(base, with_fixes=False)
    new = worse_than(findings, _known(known, base, delivery.manifests))
    excused = [finding for finding in findings if finding not in new]
    return [*new, *_on_top_of_base(change, with_base, [*known, *new], find)], excused


def _known(findings: Sequence[Finding], base: Delivery, manifests: Manifests) -> list[Finding]:
    """The findings of the base that excuse the same ones of the change.

    A hook runs anew with every change, and a change undoes anew what others have set. What could
    not be checked in the base is not known to be the same, unless the manifest is.
    """
    anew = {ObjectName.of(hook.item) for hook in manifests.hooks}
    anew |= {target.shown for target in base.targets if target.overwrites}
    last = base.manifests.written
    changed = {
        ObjectName.of(item)
        for item in manifests.items
        if item != last.get(type(item), key_of(item))
    }
    return [
        finding
        for finding in findings
        if not (finding.object in anew and is_error(finding))
        and not (finding.object in changed and RULE[finding.rule].leaves_unchecked)
    ]


def _on_top_of_base(
    change: ManifestChange,
    with_base: Applied,
    found: Sequence[Finding],
    find: Find,
) -> list[Finding]:
    """Errors in the change of workloads that the base has, and the snapshot does not have yet."""
    stuck = {finding.object for finding in found if RULE[finding.rule].stops_pods}
    lacking = {
        t.shown for t in with_base.targets if t.before is None and t.replaces is None
    } - stuck
    if not lacking:
        return []
    server = with_base.control_plane.server
    delivery = deliver(change, with_base.after, server, removes_in_doubt=True)
    if not any(t.shown in lacking and (t.change == CHANGED or t.refused) for t in delivery.targets):
        return []
    keys, note = (
        {f.key for f in found},
        "the cluster lacks it, so it is created from the base first",
    )
    return [
        replace(finding, details=(*finding.details, note))
        for finding in find(delivery)[0]
        if finding.object in lacking and finding.key not in keys and is_error(finding)
    ]
