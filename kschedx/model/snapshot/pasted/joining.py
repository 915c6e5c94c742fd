"""Finds out which scraps are about the same object, and joins them."""

import re
from collections.abc import Hashable, Iterator, Sequence
from typing import Final

from kschedx.base.record import replace
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.snapshot import kinds
from kschedx.model.snapshot import unknown_fields as unknown
from kschedx.model.snapshot.events import FAILED_CREATE
from kschedx.model.snapshot.files.builder import SnapshotBuilder
from kschedx.model.snapshot.pasted import scraps, subjects
from kschedx.model.snapshot.pasted.described import FLAT, Draft, Key
from kschedx.model.snapshot.pasted.events import EventRow
from kschedx.model.snapshot.pasted.layouts import CLAIM
from kschedx.model.snapshot.pasted.scraps import Scrap
from kschedx.model.snapshot.snapshot import Source
from kschedx.model.snapshot.unknown_fields import NO_NAME, UNNAMED

CONTROLLER: Final = "ReplicationController"
_DELETED: Final = re.compile(r"(?:Deleted pod: |skip schedule deleting pod: \S+/)(\S+)")
_SYSTEM: Final = "kube-system"
"""The namespace that people list beside their own."""


class Joiner:
    """Has one draft of each object in the scraps, and the events of each object."""

    def __init__(
        self, found: Sequence[tuple[Scrap, Source]], builder: SnapshotBuilder, namespace: str
    ) -> None:
        """`namespace` is that of the objects whose namespace nothing in the texts shows."""
        self.drafts: dict[Key, Draft] = {}
        self.sources: dict[Key, Source] = {}
        self.events: dict[Key, list[EventRow]] = {}
        self.unplaced = 0
        """The number of pieces that were left out, because nothing shows their object."""
        self._builder = builder
        self._described: set[Key] = set()
        self._found = found
        self._answers: dict[Hashable, Key] = {}
        self._places = dict(self._stated_places())
        commands = {scrap.command.namespace for scrap, _ in found} - {_SYSTEM}
        stated = (draft.key.namespace for scrap, _ in found for draft in scrap.drafts)
        places = {*stated, *commands, *self._places.values()} - {""}
        # A list of the system's pods says nothing about the namespace of the others.
        places = places - {_SYSTEM} or places - {scrap.command.namespace for scrap, _ in found}
        self._namespace = places.pop() if len(places) == 1 else namespace
        builder.place_manifests(lambda name: self._places.get(name, self._namespace))
        self._add_drafts()
        for scrap, source in found:
            self._add_events(scrap, source)
        self._add_subjects()

    def is_stored(self, key: Key) -> bool:
        """Return whether a file has the object as an API server has stored it."""
        kind = kinds.find_kind(key.kind)
        item = kind and self._builder.objects(kind.type).get(kind.key(key.name, key.namespace))
        return bool(item and item.metadata.uid)

    def _stated_places(self) -> Iterator[tuple[str, str]]:
        """Yield names with their namespaces, the most reliable last."""
        for scrap, _ in self._found:
            named = subjects.named_in(subjects.kind_of_events(scrap.events), scrap.events)
            names = (scrap.command.name, *(draft.key.name for draft in scrap.drafts))
            pairs = [(name, scrap.command.namespace) for name in names]
            for row in (event for event in scrap.events if event.name):
                pairs.append(
                    (row.name, row.namespace or scrap.command.namespace or _namespace_in(row))
                )
            pairs += [(named.name, named.namespace)] if named else []
            yield from (pair for pair in pairs if all(pair) and pair[0] != UNNAMED)
        for draft in (draft for scrap, _ in self._found for draft in scrap.drafts):
            keys = (*draft.owners, draft.key)
            yield from ((k.name, k.namespace) for k in keys if k.namespace and k.name != UNNAMED)
        for pod in self._builder.objects(Pod).values():
            yield from [(pod.name, pod.namespace)] if self._builder.was_placed(pod) else ()

    def _key(self, kind: str, namespace: str, name: str) -> Key:
        known = kinds.find_kind(kind.partition(".")[0])
        name = NO_NAME if name == UNNAMED and kind != "Pod" else name
        if known is not None and not known.namespaced:
            return Key(known.name, "", name)
        place = namespace or self._places.get(name, self._namespace)
        return Key(known.name if known else kind, place, name)

    def _add_drafts(self) -> None:
        """Keep one draft of each object: a description before a row, and else the last one."""
        drafts = [(draft, *pair) for pair in self._found for draft in pair[0].drafts]
        flat = {source.file for draft, _, source in drafts if FLAT in draft.damage}
        owners = {(key.kind, key.name) for draft, _, _ in drafts for key in draft.owners}
        drafts.sort(
            key=lambda entry: (entry[0].key.name == UNNAMED, entry[1].form == scraps.DESCRIBED)
        )
        for draft, scrap, source in drafts:
            if source.file in flat and draft.kind != "Pod":
                continue
            kind = draft.kind
            (_, place, name) = draft.key
            if kind == "ReplicaSet" and (CONTROLLER, name) in owners:  # both look alike
                draft.spec["selector"] = draft.spec.get("selector", {}).get("matchLabels")
                kind = CONTROLLER
            place = place or scrap.command.namespace
            key = self._key(kind, place, name)
            if name == UNNAMED and kind != "LimitRange":
                key = self._subject(kind, scrap, scrap.events, place)
            draft.metadata.update(namespace=key.namespace, name=key.name)
            if name == UNNAMED and not self._can_stand(key, draft, scrap):
                self.unplaced += 1
                continue
            self._add(replace(draft, kind=kind), source, is_guess=name == UNNAMED)
            if scrap.form == scraps.DESCRIBED:
                self._described.add(key)

    def _can_stand(self, key: Key, draft: Draft, scrap: Scrap) -> bool:
        """Return whether a piece without a name has an object, or shows enough to be one."""
        if key.name not in (UNNAMED, NO_NAME) or key in self.drafts:
            return True
        if key.kind == "Pod":
            return bool(scrap.events) or draft.phase == "Pending"
        others = [other for other in self.drafts if other[:2] == key[:2]]
        is_part = key.kind in ("Node", CLAIM, "LimitRange") or any(
            row.type == "Warning" for row in scrap.events
        )
        return is_part and not others and not self._has_objects

    def _add(self, draft: Draft, source: Source, *, is_guess: bool = False) -> None:
        key = draft.key
        if earlier := self.drafts.get(key):
            first, second = (earlier, draft) if is_guess else (draft, earlier)
            first.complete_with(second, is_certain=not is_guess)
            draft = first
        self.drafts[key], self.sources[key] = draft, source

    @property
    def _has_objects(self) -> bool:
        """Whether the files have objects of a cluster, beside which text adds only events."""
        pods = self._builder.objects(Pod).values()
        return bool(self._builder.objects(Node)) or any(pod.metadata.uid for pod in pods)

    def _subject(self, kind: str, scrap: Scrap, rows: Sequence[EventRow], place: str = "") -> Key:
        """Return the object of a kind that a piece without a name is about."""
        command = scrap.command
        named = subjects.named_in(kind, rows)
        place = place or command.namespace
        if named is not None:
            return self._key(kind, named.namespace or place, named.name)
        is_placed = bool(subjects.node_of(rows)) if rows else None
        name = command.name if command.kind == kind else ""
        ends_other = scrap.is_followed and not name  # it ends the object before a described one
        question = kind, place, name, is_placed, ends_other
        if question not in self._answers:
            found = [
                key
                for key in self._candidates(kind, is_placed=is_placed)
                if (place in ("", key.namespace) or not key.namespace)
                and key.name.startswith(name)  # describe takes the start of a name
                and not (ends_other and key in self._described)
            ]
            only = found[0] if len(found) == 1 else None
            self._answers[question] = only or self._key(kind, place, name or UNNAMED)
        return self._answers[question]

    def _candidates(self, kind: str, *, is_placed: bool | None) -> list[Key]:
        """Return the objects that a piece may be about. Those that are stuck hide the others.

        `is_placed` is whether its events show a pod on a node; None if it has no events.
        """
        drafts = [draft for draft in self.drafts.values() if draft.kind == kind]
        if kind not in ("Pod", CLAIM):
            return [draft.key for draft in drafts]
        waiting = [draft for draft in drafts if draft.phase in ("", "Pending")]
        if kind == "Pod" and is_placed is not None:
            fitting = [draft for draft in waiting if _may_be(draft, is_placed=is_placed)]
            waiting = fitting if fitting or is_placed else waiting
        keys = dict.fromkeys((*(draft.key for draft in waiting), *self._waiting_in_files(kind)))
        cut = [draft.key for draft in drafts if unknown.EVENTS in draft.unknown]
        return [key for key in keys if key in self._described] or list(keys) or cut

    def _waiting_in_files(self, kind: str) -> Iterator[Key]:
        """Yield the Pending pods of the files, or the claims that described Pending pods mount."""
        if kind == "Pod":
            pods = self._builder.objects(Pod).values()
            yield from (Key(kind, pod.namespace, pod.name) for pod in pods if pod.pending)
            return
        for pod in (draft for draft in self.drafts.values() if draft.kind == "Pod"):
            keys = (Key(kind, pod.key.namespace, name) for name in pod.claims)
            yield from (key for key in keys if key not in self.drafts and pod.phase != "Running")

    def _add_events(self, scrap: Scrap, source: Source) -> None:
        """Find the object of each event. A reason shows if a row is from other output."""
        first = scrap.drafts[0] if scrap.drafts else None
        kind = first.kind if first else subjects.kind_of_events(scrap.events) or scrap.command.kind
        nameless: dict[str, list[EventRow]] = {}
        for row in scrap.events:
            if row.name:
                place = row.namespace or scrap.command.namespace
                self._keep(self._key(row.kind, place, row.name), [row], source)
                continue
            if first is None or first.kind:  # a custom resource may have any reason
                kind = subjects.kind_of_event(row) or kind
            nameless.setdefault(kind, []).append(row)
        for kind, rows in nameless.items():
            if first is not None and first.kind == kind:
                key = first.key._replace(kind=CONTROLLER)
                self._keep(key if key in self.drafts else first.key, rows, source)
            else:
                self._keep(self._subject(kind, scrap, rows), rows, source)

    def _keep(self, key: Key, rows: Sequence[EventRow], source: Source) -> None:
        """Keep events with their object. A Deployment stands in for its absent ReplicaSet."""
        above = Key("Deployment", key.namespace, key.name.rpartition("-")[0])
        for row in rows:
            is_refusal = (key.kind, row.reason) == ("ReplicaSet", FAILED_CREATE)
            target = (
                above if is_refusal and key not in self.drafts and above in self.drafts else key
            )
            self.events.setdefault(target, []).append(row)
            self.sources.setdefault(target, source)

    def _add_subjects(self) -> None:
        """Make drafts of the objects that only events show."""
        rows = [row for its_rows in self.events.values() for row in its_rows]
        deleted = {match[1] for row in rows if (match := _DELETED.match(row.message))}
        listed = {key.kind for key in self.drafts if key not in self._described}
        has_pods = self._has_objects or any(key.kind == "Pod" for key in self.drafts)
        mounted = set(self._waiting_in_files(CLAIM))
        for key, its_rows in sorted(self.events.items(), key=lambda pair: pair[0].name == UNNAMED):
            if key in self.drafts or self.is_stored(key) or key.name in deleted:
                continue
            if key.kind != "Pod":
                is_new = not self._has_objects and (key.kind not in listed or key in mounted)
            elif key.name == UNNAMED:
                is_new = True
            else:
                is_written = f"{key.namespace}/{key.name}" in self._builder.objects(Pod)
                is_new = not (self._has_objects if is_written else has_pods)
            if is_new and (draft := subjects.draft_of_events(key, its_rows)):
                self.drafts[key] = draft
        self._drop_namesakes()

    def _drop_namesakes(self) -> None:
        """Leave out a pod without a name, which may be any other, unless only it is stuck."""
        pods = [key for key in {*self.drafts, *self.events} if key.kind == "Pod"]
        waiting = {key for key, draft in self.drafts.items() if draft.phase in ("", "Pending")}
        pods = [key for key in pods if key in waiting or self.is_stored(key)]
        stuck = {key for key in pods if subjects.shows_pending(self.events.get(key, ()))}
        for key in sorted(pod_key for pod_key in pods if pod_key.name == UNNAMED):
            if pods[1:] and stuck != {key}:
                del self.drafts[key]
                stuck.discard(key)
                pods.remove(key)


def _namespace_in(row: EventRow) -> str:
    """Return the namespace of an event's object if its message has it; else an empty text."""
    named = subjects.named_in(subjects.kind_of_event(row), [row])
    return named.namespace if named else ""


def _may_be(pod: Draft, *, is_placed: bool) -> bool:
    """Return whether the draft allows that the pod has a node, or that it has none."""
    node = pod.spec.get("nodeName")
    return bool(node) == is_placed or (not node and unknown.NODE_NAME in pod.unknown)
