"""Collects the scraps of all texts, and adds their objects to a snapshot.

That happens after all files are read: JSON and YAML know more about an object, and so they win.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from datetime import datetime
from functools import lru_cache
from itertools import starmap
from typing import Final

from kschedx.api.credentials import without_credentials
from kschedx.api.errors import KschedxError
from kschedx.api.event import Event, EventSource
from kschedx.api.meta import Object, ObjectMeta
from kschedx.api.node import Node
from kschedx.api.pod import Container, Pod, PodSpec, PodStatus, ResourceRequirements
from kschedx.api.quantity import amount, exact
from kschedx.api.record import replace
from kschedx.api.storage import ObjectReference
from kschedx.api.words import few_names, format_count, join_names, printable, quoted
from kschedx.snapshot import kinds
from kschedx.snapshot import unknown_fields as unknown
from kschedx.snapshot.files.builder import SnapshotBuilder
from kschedx.snapshot.files.convert import WrongTypeError, convert
from kschedx.snapshot.files.sources import Document
from kschedx.snapshot.other_objects import is_custom, reduced
from kschedx.snapshot.pasted import inference, scraps
from kschedx.snapshot.pasted.described import FLAT, GARBLED, Draft, Key
from kschedx.snapshot.pasted.events import EventRow
from kschedx.snapshot.pasted.layouts import GENERIC, LAYOUTS
from kschedx.snapshot.pasted.lines import CUT
from kschedx.snapshot.pasted.scraps import Scrap
from kschedx.snapshot.pasted.sections import before
from kschedx.snapshot.snapshot import Snapshot, Source, key_of

UNNAMED: Final = "unnamed"
"""The name of the pod that a message is about, if nothing names it."""
_NO_TIME: Final = "2000-01-01"
"""The present of a text that has only ages."""
_CONTROLLER: Final = "ReplicationController"
_READ_KINDS: Final = frozenset(
    (*(own.kind for own in LAYOUTS), *GENERIC, Event.kind_name, _CONTROLLER)
)
_FORMS: Final = {scraps.DESCRIBED: "kubectl describe", scraps.TABLE: "kubectl get"}


class Collection:
    """The objects and events of all pasted texts of one command."""

    def __init__(self, builder: SnapshotBuilder, namespace: str) -> None:
        self._builder = builder
        self._namespace = namespace
        self._found: list[tuple[Scrap, Source]] = []
        self._drafts: dict[Key, Draft] = {}
        self._sources: dict[Key, Source] = {}
        self._events: dict[Key, list[EventRow]] = {}
        self._flat: set[str] = set()
        self._damaged: dict[str, list[tuple[str, list[str]]]] = defaultdict(list)
        """For each kind of damage, the objects that have it and the labels of their sections."""
        self._notes: list[str] = []
        self._warnings: list[str] = []
        self._unknown: dict[tuple[type[Object], str], frozenset[str]] = {}

    def read(self, document: Document, read_data: Callable[[Document], None]) -> bool:
        """Take the scraps of a text, and pass on its YAML. Return False if it has none."""
        found = list(scraps.Scanner(document.content.decode(errors="replace")).scraps())
        is_all_data = all(scrap.form == scraps.DATA for scrap in found)
        for scrap in found:
            source = Source(document.name, scrap.line)
            if scrap.form != scraps.DATA:
                self._found.append((scrap, source))
                for draft in (own for own in scrap.drafts if FLAT in own.damage):
                    self._flat.add(source.file)
                    self._damaged[FLAT].append((f"{source}: {draft.key.kind} {draft.key.name}", []))
                continue
            try:
                if any(map(CUT.match, scrap.data.rstrip(". \n").split("\n"))):
                    raise KschedxError("cut-off", f"{source}: lines of this YAML are left out")
                read_data(Document(f"{document.name} from line {scrap.line}", scrap.data.encode()))
            except KschedxError:
                if is_all_data:
                    raise
                self._notes.append(printable(f"{source}: skipped YAML that is cut or not valid"))
        return any(scrap.form != scraps.OTHER for scrap in found)

    def snapshot(self, *, complete: bool) -> Snapshot:
        """Return the snapshot of all files."""
        if not self._found:
            return self._builder.snapshot(complete=complete)
        listed = self._builder.namespaces()
        self._merge_drafts()
        self._assign_events()
        now = self._now()
        inference.complete(self._drafts, self._events)
        self._drafts = {key: own for key, own in self._drafts.items() if not self._is_stored(key)}
        for key, draft in self._drafts.items():
            self._add(draft, self._sources[key], now)
        self._add_node_pods()
        self._add_events(now)
        warnings = map(printable, (*starmap(_damage, self._damaged.items()), *self._warnings))
        read = self._builder.snapshot(complete=complete and not self._flat)
        # A text shows some objects of a kind. Only the nodes can be counted against a message.
        listed |= {Node: frozenset([""])} if read.all(Node) else {}
        listed |= {Event: (read.read_in or {}).get(Event, frozenset())}
        unread = {kind.name for kind in kinds.ALL} - _READ_KINDS - {k.kind_name for k in listed}
        return replace(
            read,
            read_in=listed,
            not_asked=read.not_asked | unread if self._unknown else read.not_asked,
            unknown=self._unknown,
            lacks_pods=not (read.complete or Pod in listed),
            taken_at=read.taken_at or before(now, 0),
            notes=(self._summary(), *self._notes, *read.notes),
            warnings=(*warnings, *read.warnings),
        )

    def _merge_drafts(self) -> None:
        """Keep one draft of each object: a description before a row, and else the last one."""
        placed = [own for scrap, _ in self._found for own in scrap.drafts if own.key.namespace]
        namespaces = {own.key.namespace for own in placed}.union(
            self._builder.namespaces().get(Pod, ())
        )
        if len(namespaces) == 1:
            self._namespace = namespaces.pop()
        described = {own.key.name: own.key.namespace for own in placed}
        owners = {(key.kind, key.name): key.namespace for own in placed for key in own.owners}
        for scrap, source in sorted(self._found, key=lambda own: own[0].form == scraps.DESCRIBED):
            for draft in scrap.drafts:
                if source.file in self._flat and draft.kind != "Pod":
                    continue
                kind, (_, place, name) = kinds.find_kind(draft.kind), draft.key
                if draft.kind == "ReplicaSet" and (_CONTROLLER, name) in owners:  # both look alike
                    draft.spec["selector"] = draft.spec.get("selector", {}).get("matchLabels")
                    draft = replace(draft, kind=_CONTROLLER)
                if kind is None or kind.namespaced:
                    place = place or owners.get((draft.kind, name)) or scrap.namespace
                    draft.metadata["namespace"] = place or described.get(name, self._namespace)
                if earlier := self._drafts.get(key := draft.key):
                    created = earlier.metadata.get("creationTimestamp")
                    draft.metadata.setdefault("creationTimestamp", created)
                self._drafts[key], self._sources[key] = draft, source

    def _is_stored(self, key: Key) -> bool:
        """Return whether a file has the object as an API server has stored it."""
        kind = kinds.find_kind(key.kind)
        item = kind and self._builder.objects(kind.type).get(kind.key(key.name, key.namespace))
        return bool(item and item.metadata.uid)

    def _assign_events(self) -> None:
        """Find the object of each event. A pod that only events mention gets a draft."""
        pods = [draft for draft in self._drafts.values() if draft.kind == "Pod"]
        waiting = {draft.key for draft in pods if not draft.spec.get("nodeName")}
        places = {key.name: key.namespace for key in self._drafts}
        for pod in self._builder.objects(Pod).values():
            places[pod.name] = pod.namespace
            waiting |= {Key("Pod", pod.namespace, pod.name)} if pod.pending else set()
        for number, (scrap, source) in enumerate(self._found):
            alone = scrap.drafts[0].key if scrap.drafts else None
            if alone is None and len(waiting) == 1 and inference.is_about_pod(scrap.events):
                alone = next(iter(waiting))
            for row in scrap.events:
                place = row.namespace or scrap.namespace or places.get(row.name, self._namespace)
                key = _subject(row, place) if row.name else alone
                if key is None and inference.is_about_pod(scrap.events):
                    suffix = f"-{number + 1}" if len(self._found) > 1 else ""
                    key = Key("Pod", place, UNNAMED + suffix)
                key = inference.reporter_of(key or Key("", "", ""), row, self._drafts)
                self._events.setdefault(key, []).append(row)
                self._sources.setdefault(key, source)
        self._add_subjects(has_pods=bool(pods or self._builder.objects(Pod)))

    def _add_subjects(self, *, has_pods: bool) -> None:
        """Make drafts of the pods that only events show, and warn of the other lost events."""
        told = {row.message for key in self._drafts for row in self._events.get(key, ())}
        deleted = inference.deleted_pods(row for rows in self._events.values() for row in rows)
        lost: dict[str, EventRow] = {}
        for key, rows in self._events.items():
            if key in self._drafts or self._is_stored(key) or key.name in deleted:
                continue
            is_unnamed = key.name.startswith(UNNAMED)
            if is_unnamed and told.issuperset(row.message for row in rows):
                continue
            told.update(row.message for row in rows)
            draft = inference.pod_of_events(key, rows) if key.kind == "Pod" else None
            if draft is not None and (is_unnamed or not has_pods):
                self._drafts[key] = draft
            elif key.kind != "Pod":
                about = f"{key.kind} {key.name}" if key.kind else "an object without a name"
                lost |= {f"{row.reason} of {about}": row for row in rows if row.type == "Warning"}
        if lost:
            reports, (first, row) = few_names(list(lost)), next(iter(lost.items()))
            self._warnings.append(f"{first} says {quoted(without_credentials(row.message), 300)}")
            self._warnings.append(f"to explain {reports}, add kubectl describe of the object")

    def _now(self) -> datetime:
        """Return the one present of all ages: the latest time that any input proves."""
        times, objects = [self._builder.taken_at], self._builder.objects
        if not times[0]:
            times += (pod.metadata.creation_timestamp for pod in objects(Pod).values())
            times += (event.seen_at for event in objects(Event).values())
            for key, draft in self._drafts.items():
                times += inference.times_of(draft, self._events.get(key, []))
        with suppress(ValueError):
            latest = max(own for own in times if isinstance(own, str) and "1970" < own < "9000")
            return datetime.fromisoformat(latest[:19])
        return datetime.fromisoformat(_NO_TIME)

    def _add(self, draft: Draft, source: Source, now: datetime) -> None:
        value, metadata = draft.value, draft.metadata
        metadata["uid"] = draft.key.uid
        for name in ("creationTimestamp", "deletionTimestamp"):
            if isinstance(metadata.get(name), int):
                metadata[name] = before(now, metadata[name])
        kind = kinds.find_kind(draft.kind)
        item: Object | None = None
        if kind is not None:
            with suppress(WrongTypeError):
                item = convert(value, kind.type)
        elif is_custom(version := value.get("apiVersion", "")) and "kind" in value:
            item = reduced(version, value["kind"], value)
        else:
            self._builder.skip(value.get("kind", ""))
            return
        damage = {} if FLAT in draft.damage else draft.damage if item else {GARBLED: []}
        for problem, labels in damage.items():
            self._damaged[problem].append((f"{source}: {draft.key.kind} {draft.key.name}", labels))
        if item is not None:
            item = inference.with_manifest(item, self._builder)
            self._builder.add_partial(item, source)
            self._unknown[type(item), key_of(item)] = frozenset(draft.unknown)

    def _add_node_pods(self) -> None:
        tables = _NodeTables(self._builder.objects(Pod), self._unknown)
        hidden = frozenset((*unknown.WHOLE_POD, unknown.PHASE))
        for key, draft in self._drafts.items():
            for pod in tables.pods_on(draft) if draft.kind == "Node" else ():
                self._builder.add_partial(pod, self._sources[key])
                self._unknown.setdefault((Pod, pod.key), hidden)

    def _add_events(self, now: datetime) -> None:
        rows = ((key, row) for key, own in self._events.items() for row in own)
        for number, ((kind, namespace, name), row) in enumerate(rows):
            event = Event(
                metadata=ObjectMeta(f"{name}.{number:09}", namespace or "default"),
                involved_object=ObjectReference(kind, namespace, name),
                type=row.type,
                reason=row.reason,
                message=row.message,
                source=EventSource(inference.source_of(row)),
                count=row.times,
                last_timestamp=None if row.age is None else before(now, row.age),
            )
            self._builder.add_partial(event, Source(""))

    def _summary(self) -> str:
        """Say what was recognized."""
        parts = []
        for form, command in _FORMS.items():
            drafts = (draft for own, _ in self._found if own.form == form for draft in own.drafts)
            if counts := Counter(draft.key.kind for draft in drafts):
                listed = ", ".join(f"{count} {kind[:60]}" for kind, count in counts.items())
                parts.append(f"{command} ({listed})")
        forms = Counter(scrap.form for scrap, _ in self._found)
        if count := sum(len(own.events) for own, _ in self._found) - forms[scraps.MESSAGE]:
            parts.append(format_count(count, "event"))
        if forms[scraps.MESSAGE]:
            parts.append(f"{format_count(forms[scraps.MESSAGE], 'message')} of the scheduler")
        told = [f"read as text: {join_names(parts) or 'nothing'}"]
        if forms[scraps.OTHER]:
            told.append(f"skipped {format_count(forms[scraps.OTHER], 'object')} of other kinds")
        told += (f"some of it {problem}" for problem in self._damaged)
        return printable("; ".join(told))


def _damage(problem: str, objects: list[tuple[str, list[str]]]) -> str:
    """Say in one sentence which objects have this damage, and what is lost."""
    labels = few_names(list(dict.fromkeys(label for _, own in objects for label in own)))
    lost = "more than the pods' states and events" if problem == FLAT else labels or "most of it"
    others = f", like {format_count(len(objects) - 1, 'other object')}" * (len(objects) > 1)
    return f"{objects[0][0]} {problem}{others}, so kschedx did not read {lost}"


def _subject(row: EventRow, namespace: str) -> Key:
    kind = kinds.find_kind(row.kind.partition(".")[0] or "pod")
    if kind is None:
        return Key(row.kind, namespace, row.name)
    return Key(kind.name, namespace if kind.namespaced else "", row.name)


_RUNNING: Final = PodStatus(phase="Running")
Unknown = dict[tuple[type[Object], str], frozenset[str]]


class _NodeTables:
    """Makes each node as full as the table of its pods in `kubectl describe node` says."""

    def __init__(self, known: Mapping[str, Pod], unknown_fields: Unknown) -> None:
        """`known` has the pods that were read from elsewhere."""
        waiting = [pod for pod in known.values() if not pod.spec.node_name]
        self._known = known
        self._unknown = unknown_fields
        # No listed pod has a lower priority than a waiting one, so that no replay evicts it.
        self._priority = max((pod.priority for pod in waiting), default=0)
        self._asked = {name for pod in waiting for name in _requests(pod)} - {"cpu", "memory"}

    def pods_on(self, node: Draft) -> Iterator[Pod]:
        """Yield the pods that are new, or that the table adds something to.

        The table lacks other resources, such as GPUs. One more pod holds what is left of their totals.
        """
        name, totals = node.key.name, node.value.get("allocated", {})
        left = Counter({own: amount(own, totals[own]) for own in self._asked & totals.keys()})
        for namespace, own, cpu, memory in node.value.get(unknown.NODE_PODS, {}).get("rows", ()):
            key, requests = f"{namespace}/{own}", (("cpu", cpu), ("memory", memory))
            if (pod := self._known.get(key)) is None:
                yield self._pod(ObjectMeta(own, namespace, unknown.UID + key), name, requests)
                continue
            left -= _requests(pod)
            lacks = self._unknown.get((Pod, key), ())
            if unknown.CONTAINERS in lacks:
                spec = _spec(self._priority, requests)
                yield pod.with_spec(
                    node_name=name, containers=spec.containers, priority=spec.priority
                )
            elif lacks and pod.spec.resources is None:  # sidecars and overhead are not described
                more = Counter({r: amount(r, listed) for r, listed in requests}) - _requests(pod)
                yield pod.with_spec(overhead={r: exact(r, rest) for r, rest in more.items()})
        if rests := tuple((own, exact(own, rest)) for own, rest in sorted((+left).items())):
            yield self._pod(
                ObjectMeta(f"pods-of-{name}", "unknown", unknown.UID + name), name, rests
            )

    def _pod(self, metadata: ObjectMeta, node: str, requests: tuple[tuple[str, str], ...]) -> Pod:
        spec = replace(_spec(self._priority, requests), node_name=node)
        return Pod(metadata=metadata, spec=spec, status=_RUNNING)


@lru_cache(maxsize=4096)
def _spec(priority: int, requests: tuple[tuple[str, str], ...]) -> PodSpec:
    resources = ResourceRequirements({name: own for name, own in requests if own != "0"})
    return PodSpec(containers=(Container(resources=resources),), priority=priority)


def _requests(pod: Pod) -> Counter[str]:
    """Return what the pod requests, if none of its init containers is a sidecar."""
    total = sum(map(_amounts, pod.spec.containers), Counter[str]())
    for container in pod.spec.init_containers:
        total |= _amounts(container)
    return total


def _amounts(container: Container) -> Counter[str]:
    stated = container.resources.limits | container.resources.requests
    return Counter({name: amount(name, own) for name, own in stated.items()})
