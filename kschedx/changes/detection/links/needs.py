"""Works out which kinds must have been read to know whether a change breaks a link.

The kinds of `kinds.LINK_ENDS` are listed only on demand, so that a new image costs no request for
them. What is needed and still unread in the end becomes a doubt.

A written Ingress may be just like the stored one, which only a request could show. But if its links
hold, the stored one does not matter. That is not so for a NetworkPolicy: what its old version has
allowed, another policy may deny.
"""

from collections.abc import Collection, Hashable, Iterator
from typing import Final

from kschedx.base.record import replace
from kschedx.changes.deploy.target import SAME
from kschedx.changes.detection.links.addresses import removes_service_or_port
from kschedx.changes.detection.links.change import ChangedObject, LinkedChange
from kschedx.changes.detection.links.cluster import LinkedCluster
from kschedx.changes.detection.links.link import Link, LinkKind, LinkState
from kschedx.changes.detection.links.resolver import NeededKind, needed_kinds
from kschedx.changes.detection.links.table import LINK_KINDS
from kschedx.changes.detection.result import ChangeResult
from kschedx.model.api.core import Service
from kschedx.model.api.network_policies import NetworkPolicy
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import wants_pods
from kschedx.model.snapshot.admission.pod_links import pod_links_of
from kschedx.model.snapshot.kinds import LINK_END_BY_NAME
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.write import Deleted, Refused

_ACT_TOGETHER: Final = (NetworkPolicy,)
"""The kinds whose objects decide about a link together, so that any change of one can break it."""


def kinds_that_may_hide_a_risk(result: ChangeResult) -> Iterator[NeededKind]:
    """Yield the kinds that were not read, and whose objects may have a link that breaks."""
    needs = _needs(LinkedChange.of(result), is_live=False)
    cluster = result.before
    # For a workload with new pods, the doubt `room` covers what lies outside the own namespaces.
    with_room_doubt = {
        target.shown_name
        for target in result.targets
        if target.difference != SAME
        and wants_pods(target.item)
        and cluster.coverage.covered_namespaces
    }
    for need in needs:
        is_covered = need.subject in with_room_doubt and need.kind.kind_name in LINK_END_BY_NAME
        parts = _readable_parts(need, cluster) if is_covered else [need]
        if not all(_was_read(part, cluster) for part in parts):
            yield need


def is_unread_only_outside(need: NeededKind, cluster: Snapshot) -> bool:
    """Return whether a kind that is needed everywhere was read in all of the user's namespaces."""
    is_of_links = need.kind.kind_name in LINK_END_BY_NAME
    if need.namespace or not (is_of_links and cluster.coverage.covers(need.subject.namespace)):
        return False
    return all(_was_read(part, cluster) for part in _readable_parts(need, cluster))


def kinds_to_list(result: ChangeResult) -> Iterator[NeededKind]:
    """Yield the kinds of `kinds.LINK_ENDS` that a live cluster should still be asked for."""
    cluster = result.before
    change = LinkedChange.of(result)
    for need in (*_needs(change, is_live=True), *_needs_of_fixes(change)):
        name = need.kind.kind_name
        if name in LINK_END_BY_NAME and cluster.coverage.is_unasked(name):
            parts = _readable_parts(need, cluster)
            yield from (part for part in parts if not _was_read(part, cluster))


def config_maps_to_read(result: ChangeResult) -> Iterator[ObjectName]:
    """Yield the ConfigMaps that give variables to pods beside a Service which loses a port."""
    change = LinkedChange.of(result)
    touched = filter(removes_service_or_port, change.changed.values())
    for namespace in sorted({changed.name.namespace for changed in touched}):
        for source in change.before.pod_sources(namespace):
            links = pod_links_of(source.item, result.before) if source.pods else None
            for each in links.variable_sources if links else ():
                yield ObjectName("ConfigMap", namespace, each.config_map)


def _readable_parts(need: NeededKind, cluster: Snapshot) -> list[NeededKind]:
    """Return the need, or its parts in the user's own namespaces if no others may be read."""
    if (
        cluster.coverage.covers(need.namespace)
        or not LINK_END_BY_NAME[need.kind.kind_name].namespaced
    ):
        return [need]
    own = () if need.namespace else cluster.coverage.covered_namespaces
    return [need._replace(namespace=namespace) for namespace in own]


def _needs(change: LinkedChange, *, is_live: bool) -> Iterator[NeededKind]:
    """Yield the needed kinds; if `is_live`, also those that are worth a request but no doubt."""
    cluster = change.result.before
    unseen = {name: each for name, each in change.changed.items() if _is_unseen(each, cluster)}
    known = {name: each for name, each in change.changed.items() if name not in unseen}
    for need in needed_kinds(replace(change, changed=known)):
        # The list of its own kind only shows whether an object's link was broken already.
        is_own_kind = need.kind.kind_name == need.subject.kind
        if is_live or not is_own_kind or issubclass(need.kind, _ACT_TOGETHER):
            yield need._replace(namespace=need.namespace or None)
    yield from _needs_of_unseen(unseen.values(), change, is_live=is_live)
    yield from _needs_of_commands(change)


def _own_kind(changed: ChangedObject) -> NeededKind:
    return NeededKind(changed.name, type(changed.item), changed.name.namespace or None)


def _is_unseen(changed: ChangedObject, cluster: Snapshot) -> bool:
    """Return whether a written end of a link may have an earlier version that is not known."""
    kind = LINK_END_BY_NAME.get(changed.name.kind)
    if kind is None or not kind.is_read_from_cluster or changed.old is not None:
        return False
    return not _was_read(_own_kind(changed), cluster)


def _needs_of_unseen(
    unseen: Collection[ChangedObject], change: LinkedChange, *, is_live: bool
) -> Iterator[NeededKind]:
    """Yield what the written objects need whose earlier versions are not known."""
    yield from (_own_kind(each) for each in unseen if isinstance(each.item, _ACT_TOGETHER))
    alone = [each for each in unseen if not isinstance(each.item, _ACT_TOGETHER)]
    for row in LINK_KINDS:
        touching = [_own_kind(each) for each in alone if row.is_touched_by(each)]
        others = [kind for kind in row.reads if kind.kind_name not in LINK_END_BY_NAME]
        if is_live:  # a policy may deny a new route, which is too rare to doubt each written one
            others += (kind for kind in row.reads if kind in _ACT_TOGETHER)
        yield from (need._replace(kind=kind) for need in touching for kind in others)
        # A link that is broken for certain is reported even if the old object stays unknown.
        if touching and (is_live or not row.is_certain):
            namespaces = sorted({need.subject.namespace for need in touching})
            links = _broken_links(row, change.after, namespaces).values()
            broken = {end.object for link in links for end in (link.source, link.target) if end}
            yield from (need for need in touching if need.subject in broken)


def _needs_of_commands(change: LinkedChange) -> Iterator[NeededKind]:
    """Yield the kinds of the objects that a script edits or deletes without a manifest."""
    for command in change.result.commands:
        request = command.end.request
        in_all_namespaces = command.end.command.selection.all_namespaces
        for write in (*request.untracked_writes, *request.untracked_deletions):
            kind = LINK_END_BY_NAME.get(write.name.kind)
            if kind is None or not kind.is_read_from_cluster or isinstance(write, Refused):
                continue
            if isinstance(write, Deleted):  # the links of any other object go with it
                may_break = issubclass(kind.type, _ACT_TOGETHER)
            else:
                edits_spec = any(field.path[0] != "metadata" for field in write.changes)
                may_break = edits_spec and not write.after.document
            if may_break and write.name not in change.changed:
                namespace = None if in_all_namespaces else write.name.namespace or None
                yield NeededKind(write.name, kind.type, namespace)


def _needs_of_fixes(change: LinkedChange) -> Iterator[NeededKind]:
    """Yield the kinds that the test of a fix needs. It may change either end of a broken link.

    Only the links to Services lead on to others, as from a targetPort to the routes of its Service.
    """
    ends: dict[str, ObjectName] = {}
    for row in LINK_KINDS:
        touching = (
            filter(row.is_touched_by, change.changed.values()) if Service in row.reads else ()
        )
        namespaces = sorted({changed.name.namespace for changed in touching})
        if namespaces and (broken := _broken_links(row, change.after, namespaces)):
            were_broken = _broken_links(row, change.before, namespaces)
            for link in (broken[key] for key in broken.keys() - were_broken.keys()):
                names = (end.object for end in (link.source, link.target) if end)
                ends.update((name.namespace, name) for name in names)
    for namespace, name in sorted(ends.items()):
        for row in (row for row in LINK_KINDS if Service in row.reads):
            scope = None if row.crosses_namespaces else namespace or None
            yield from (NeededKind(name, kind, scope) for kind in row.reads)


def _broken_links(
    row: LinkKind, cluster: LinkedCluster, namespaces: Collection[str]
) -> dict[Hashable, Link]:
    links = row.find(cluster, namespaces)
    return {link.key: link for link in links if link.state is LinkState.BROKEN}


def _was_read(need: NeededKind, cluster: Snapshot) -> bool:
    """Return whether the cluster has no further objects of a kind where they are needed."""
    as_read = cluster.before_changes or cluster
    if as_read.lacks_namespace(need.namespace or ""):
        return True  # the change creates the namespace
    return as_read.coverage.gap_in(need.kind.kind_name, need.namespace) is None
