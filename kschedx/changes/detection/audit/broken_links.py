"""Finds the links of a cluster that are broken for certain, such as a route to a missing port.

The table of links explains what a change breaks, and passes over an autoscaler that was broken
before. So the cluster is presented to it as the change that has just created the autoscalers.
"""

from collections.abc import Iterator

from kschedx.base.record import replace
from kschedx.changes.detection.audit.scope import AuditScope
from kschedx.changes.detection.links.change import ChangedObject, LinkedChange
from kschedx.changes.detection.links.link import BrokenLink, Link, LinkKind
from kschedx.changes.detection.links.resolver import links_broken_in
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.risk import Doubt
from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.kinds import BY_NAME


def broken_links(
    audit: ChangeResult, scope: AuditScope
) -> Iterator[tuple[BrokenLink | Doubt, LinkKind, Link]]:
    """Yield each broken link whose field is in an object of the scope, or the doubt about it."""
    cluster = audit.before
    scalers = cluster.all(HorizontalPodAutoscaler)
    created = {ObjectName.of(each): ChangedObject(None, each, cluster) for each in scalers.values()}
    earlier = cluster.without_object(HorizontalPodAutoscaler, *scalers) if scalers else cluster
    change = LinkedChange(audit, created, earlier)
    for kind, link in links_broken_in(change.after):
        if not (scope.covers(link.source.object) and _was_target_read(link, change)):
            continue
        broken = kind.explain(None, link, change)
        if isinstance(broken, BrokenLink) and broken.is_certain:
            yield replace(broken, outlook=""), kind, link  # an outlook is about a change
        elif isinstance(broken, Doubt) and kind.has_audited_doubts:
            yield broken, kind, link


def _was_target_read(link: Link, change: LinkedChange) -> bool:
    """Return whether the other end of a link is in the input, or is known not to exist."""
    assert link.target is not None
    name = link.target.object
    kind = BY_NAME[name.kind].type
    cluster = change.after
    return bool(cluster.get(kind, name.namespace, name.name)) or cluster.has_all(
        kind, name.namespace
    )
