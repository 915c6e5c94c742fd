"""Resolves the links of a cluster before and after a change, and finds those that it breaks.

A link counts if it held before and does not now, or if it is new and its other end disagrees. One
that was broken already is not the fault of the change. `table.py` lists the kinds of links.
"""

from collections.abc import Hashable, Iterator, Mapping, Sequence
from typing import NamedTuple

from kschedx.base.record import replace
from kschedx.base.words import join_few_names
from kschedx.changes.detection.links.change import LinkedChange
from kschedx.changes.detection.links.cluster import LinkedCluster
from kschedx.changes.detection.links.link import (
    BrokenLink,
    FindLinks,
    Link,
    LinkFinding,
    LinkKind,
    LinkState,
    Moment,
)
from kschedx.changes.detection.links.table import LINK_KINDS
from kschedx.model.api.meta import Object
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.ecosystem.version_labels import VERSION_LABELS


class Breakage(NamedTuple):
    """A link that a change breaks, with its row and with what that row says about it."""

    kind: LinkKind
    link: Link
    explanation: LinkFinding


class NeededKind(NamedTuple):
    """A kind whose objects may have a link that the change of `subject` breaks."""

    subject: ObjectName
    kind: type[Object]
    namespace: str | None
    """The namespace in which the kind must be read; None for all."""


def needed_kinds(change: LinkedChange) -> Iterator[NeededKind]:
    """Yield the kinds that must have been read to know whether a change breaks a link."""
    changes = [replace(each, ignored_labels=VERSION_LABELS) for each in change.changed.values()]
    for kind in _kinds_for(change):
        for changed in filter(kind.is_touched_by, changes):
            namespace = None if kind.crosses_namespaces else changed.name.namespace
            for needed in kind.reads:
                yield NeededKind(changed.name, needed, namespace)


def links_broken_by(change: LinkedChange) -> Iterator[Breakage]:
    """Yield the links that a change breaks, in the order of the table, and each slip once."""
    # The refusal is the finding. The manifest of that end may well agree with the other.
    refused = change.refused
    by_slip: dict[Hashable, list[Breakage]] = {}
    for position, breakage in enumerate(_breakages(change)):
        broken = breakage.explanation
        if not isinstance(broken, BrokenLink):
            by_slip[position] = [breakage]
        elif not any(end and end.object in refused for end in (broken.source, broken.target)):
            by_slip.setdefault(_slip_of(broken) or position, []).append(breakage)
    return map(_joined, by_slip.values())


def _slip_of(broken: BrokenLink) -> tuple[Hashable, ...] | None:
    """Return what links share if one edit mends them for several clients; None if none can."""
    if not (broken.client and broken.repairs):
        return None
    end = broken.stayed_behind
    return end.object, end.field, broken.clause.replace(broken.client, ""), repr(broken.repairs[0])


def _joined(breakages: Sequence[Breakage]) -> Breakage:
    """Return the first link of one slip, with all clients, and the repairs that help them all."""
    links = [each.explanation for each in breakages if isinstance(each.explanation, BrokenLink)]
    if len(links) <= 1:
        return breakages[0]
    first = links[0]
    clients = join_few_names(list(dict.fromkeys(link.client for link in links)))
    repairs = (each for each in first.repairs if all(each in link.repairs for link in links))
    joined = replace(
        first, clause=first.clause.replace(first.client, clients), repairs=tuple(repairs)
    )
    return breakages[0]._replace(explanation=joined)


def _breakages(change: LinkedChange) -> Iterator[Breakage]:
    resolved: dict[tuple[FindLinks, int, frozenset[str]], Mapping[Hashable, Link]] = {}

    def resolve(
        kind: LinkKind, cluster: LinkedCluster, namespaces: frozenset[str]
    ) -> Mapping[Hashable, Link]:
        key = kind.find, id(cluster), namespaces
        if key not in resolved:
            resolved[key] = {link.key: link for link in kind.find(cluster, sorted(namespaces))}
        return resolved[key]

    for kind in _kinds_for(change):
        touching = filter(kind.is_touched_by, change.changed.values())
        namespaces = frozenset(changed.name.namespace for changed in touching)
        if not namespaces:
            continue
        for link in resolve(kind, _state_at(kind.moment, change), namespaces).values():
            explain = kind.explain if link.state is LinkState.BROKEN else kind.explain_unknown
            if link.state is LinkState.HOLDS or explain is None:
                continue
            old = resolve(kind, change.before, namespaces).get(link.key)
            if old is not None and old.state is LinkState.BROKEN:
                continue
            if explanation := explain(old, link, change):
                yield Breakage(kind, link, explanation)


def _state_at(moment: Moment, change: LinkedChange) -> LinkedCluster:
    match moment:
        case Moment.AFTER:
            return change.after
        case Moment.DURING:
            return change.during
        case Moment.SIMULATED:
            return change.simulated
        case Moment.UNBLOCKED:
            return change.unblocked


def links_broken_in(cluster: LinkedCluster) -> Iterator[tuple[LinkKind, Link]]:
    """Yield the links of one cluster that an audit reports, whatever came before."""
    objects = cluster.snapshot.objects.values()
    namespaces = sorted({item.namespace for items in objects for item in items.values()})
    for kind in LINK_KINDS:
        if kind.is_audited:
            for link in kind.find(cluster, namespaces):
                if link.state is LinkState.BROKEN:
                    yield kind, link


def _kinds_for(change: LinkedChange) -> list[LinkKind]:
    """Return the rows that can be decided with what is known of the state before a change."""
    return [kind for kind in LINK_KINDS if kind.is_certain or change.result.knows_earlier_state]
