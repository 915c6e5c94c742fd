"""Collects the scraps of all texts, and adds their objects to a snapshot.

That happens after all files are read: JSON and YAML know more about an object, and so they win.

All ages count from the latest time that the input proves.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from datetime import datetime
from itertools import starmap
from typing import Final

from kschedx.base.credentials import without_credentials
from kschedx.base.errors import KschedxError
from kschedx.base.record import replace
from kschedx.base.words import format_count, join_few_names, join_names, printable, quoted
from kschedx.model.api.event import Event, EventSource
from kschedx.model.api.meta import Object, ObjectMeta
from kschedx.model.api.metrics import PodMetrics
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import ObjectReference
from kschedx.model.snapshot import kinds
from kschedx.model.snapshot import unknown_fields as unknown
from kschedx.model.snapshot.files.builder import SnapshotBuilder
from kschedx.model.snapshot.files.convert import WrongTypeError, convert
from kschedx.model.snapshot.files.sources import Document
from kschedx.model.snapshot.other_objects import is_custom, reduced
from kschedx.model.snapshot.pasted import inference, scraps
from kschedx.model.snapshot.pasted.described import FLAT, GARBLED, Draft, Key
from kschedx.model.snapshot.pasted.events import FAILED_SCHEDULING, EventRow
from kschedx.model.snapshot.pasted.joining import CONTROLLER, Joiner
from kschedx.model.snapshot.pasted.layouts import GENERIC, LAYOUTS
from kschedx.model.snapshot.pasted.lines import CUT
from kschedx.model.snapshot.pasted.node_pods import NodeTables, Unknown, most_allocatable
from kschedx.model.snapshot.pasted.scraps import Scrap
from kschedx.model.snapshot.pasted.sections import before, set_field
from kschedx.model.snapshot.pasted.subjects import shows_pending
from kschedx.model.snapshot.pasted.top import UseRow, metrics_of
from kschedx.model.snapshot.snapshot import Snapshot, Source, key_of

_NO_TIME: Final = "2000-01-01"
"""The present of a text that has only ages."""
_READ_KINDS: Final = frozenset(
    (*(layout.kind for layout in LAYOUTS), *GENERIC, Event.kind_name, CONTROLLER)
)
_FORMS: Final = {scraps.DESCRIBED: "kubectl describe", scraps.TABLE: "kubectl get"}


class Collection:
    """The objects and events of all pasted texts of one command."""

    def __init__(self, builder: SnapshotBuilder, namespace: str) -> None:
        self._builder = builder
        self._namespace = namespace
        self._found: list[tuple[Scrap, Source]] = []
        self._use: list[UseRow] = []
        """Kept apart from the scraps: it must not make an excerpt of a whole cluster."""
        self._unmatched: list[str] = []
        self._flat: set[str] = set()
        self._damaged: dict[str, list[tuple[str, list[str]]]] = defaultdict(list)
        """For each kind of damage, the objects that have it and the labels of their sections."""
        self._notes: list[str] = []
        self._passed_lines = 0
        self._unknown: Unknown = {}

    def read(self, document: Document, read_data: Callable[[Document], None]) -> bool:
        """Take the scraps of a text, and pass on its YAML. Return False if it has none."""
        scanner = scraps.Scanner(document.content.decode(errors="replace"))
        found = list(scanner.scraps())
        if all(scrap.form in (scraps.OTHER, scraps.EMPTY) for scrap in found):
            return False
        self._passed_lines += scanner.passed_lines
        self._use += (row for scrap in found for row in scrap.use)
        found = [scrap for scrap in found if scrap.form != scraps.USE]
        is_all_data = all(scrap.form == scraps.DATA for scrap in found)
        for scrap in found:
            source = Source(document.name, scrap.line)
            if scrap.form != scraps.DATA:
                self._found.append((scrap, source))
                for draft in (draft for draft in scrap.drafts if FLAT in draft.damage):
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
        return True

    def snapshot(self, *, complete: bool) -> Snapshot:
        """Return the snapshot of all files."""
        if not self._found:
            self._add_use()
            read = self._builder.snapshot(complete=complete)
            return replace(read, notes=(*self._unmatched, *read.notes))
        self._found = self._without_mentions()
        joined = Joiner(self._found, self._builder, self._namespace)
        for scrap, _ in self._found:
            if scrap.form == scraps.EMPTY and (kind := kinds.find_kind(scrap.command.kind)):
                self._builder.mark_listed(kind, "")
        listed = self._builder.namespaces()
        now = self._now(joined.drafts, joined.events)
        inference.complete(joined.drafts, joined.events)
        drafts = {key: draft for key, draft in joined.drafts.items() if not joined.is_stored(key)}
        for key, draft in sorted(drafts.items(), key=lambda entry: entry[0].kind == "Pod"):
            self._add(draft, joined.sources[key], now)
        self._add_node_pods(drafts, joined.sources)
        self._add_events(joined.events, now)
        self._add_use()
        damage = starmap(_damage, self._damaged.items())
        warnings = map(printable, (*damage, *self._lost_events(joined)))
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
            notes=(self._summary(joined.unplaced), *self._notes, *self._unmatched, *read.notes),
            warnings=(*warnings, *read.warnings),
        )

    def _without_mentions(self) -> list[tuple[Scrap, Source]]:
        """Return the scraps. Beside rows of events, a lone error is only a quotation in prose."""
        has_rows = any(scrap.events for scrap, _ in self._found if scrap.form != scraps.MESSAGE)
        return [
            (scrap, source)
            for scrap, source in self._found
            if not (has_rows and scrap.form == scraps.MESSAGE)
            or scrap.events[0].reason == FAILED_SCHEDULING
        ]

    def _lost_events(self, joined: Joiner) -> Iterator[str]:
        """Yield warnings that quote an event which no answer would show."""
        is_explained = any(pod.pending for pod in self._builder.objects(Pod).values())
        kept = {key for key, draft in joined.drafts.items() if draft.kind or is_explained}
        kept |= set(filter(joined.is_stored, joined.events))
        reported = {row.reason for key in kept for row in joined.events.get(key, ())}
        lost: dict[str, EventRow] = {}
        for key, rows in joined.events.items():
            is_nameless = key.name in (unknown.UNNAMED, unknown.NO_NAME)
            # A list of events has those of pods that are long gone.
            is_over = key.kind == "Pod" and (
                not shows_pending(rows) or (is_explained and not is_nameless)
            )
            for row in () if key in kept or is_over else rows:
                if row.type == "Warning" and not (is_nameless and row.reason in reported):
                    name = "" if is_nameless else f" of {key.kind} {key.name}"
                    lost[f"the event {row.reason}{name}"] = row
        for first, row in list(lost.items())[:1]:
            yield f"{first} says {quoted(without_credentials(row.message), 300)}"
            yield (
                f"to explain {join_few_names(list(lost))}, "
                "add kubectl describe of its object and pods"
            )

    def _now(self, drafts: Mapping[Key, Draft], events: inference.Events) -> datetime:
        """Return the one present of all ages: the latest time that any input proves."""
        times, objects = [self._builder.taken_at], self._builder.objects
        if not times[0]:
            times += (pod.metadata.creation_timestamp for pod in objects(Pod).values())
            times += (event.seen_at for event in objects(Event).values())
            for key, draft in drafts.items():
                times += inference.times_of(draft, events.get(key, []))
        with suppress(ValueError):
            latest = max(time for time in times if isinstance(time, str) and "1970" < time < "9000")
            return datetime.fromisoformat(latest[:19])
        return datetime.fromisoformat(_NO_TIME)

    def _add(self, draft: Draft, source: Source, now: datetime) -> None:
        value = draft.value
        metadata = draft.metadata
        metadata["uid"] = draft.key.uid
        for name in ("creationTimestamp", "deletionTimestamp"):
            if isinstance(metadata.get(name), int):
                metadata[name] = before(now, metadata[name])
        if draft.kind == "Node" and unknown.ALLOCATABLE in draft.unknown:
            set_field(value, unknown.ALLOCATABLE, most_allocatable(draft))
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
            item = inference.with_manifest(item, draft.unknown, self._builder)
            item = inference.with_written_request(item, draft.unknown, self._builder)
            self._builder.add_partial(item, source)
            self._unknown[type(item), key_of(item)] = frozenset(draft.unknown)

    def _add_node_pods(self, drafts: Mapping[Key, Draft], sources: Mapping[Key, Source]) -> None:
        tables = NodeTables(self._builder.objects(Pod), self._unknown)
        hidden = frozenset((*unknown.WHOLE_POD, unknown.PHASE))
        for key, draft in drafts.items():
            for pod in tables.pods_on(draft) if draft.kind == "Node" else ():
                self._builder.add_partial(pod, sources[key])
                self._unknown.setdefault((Pod, pod.key), hidden)

    def _add_use(self) -> None:
        objects = self._builder.objects
        samples = list(metrics_of(self._use, objects(Pod).values(), self._namespace))
        keys = list(map(key_of, samples))
        if keys and objects(Pod) and objects(Pod).keys().isdisjoint(keys):
            text = f"ignored kubectl top: no row matches a pod that was read (first: {keys[0]})"
            self._unmatched.append(printable(text))
        for item in samples:
            if key_of(item) not in objects(PodMetrics):
                self._builder.add_partial(item, Source(""))

    def _add_events(self, events: inference.Events, now: datetime) -> None:
        rows = ((key, row) for key, its_rows in events.items() for row in its_rows)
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

    def _summary(self, unplaced: int) -> str:
        """Say what was recognized."""
        parts = []
        for form, command in _FORMS.items():
            drafts = (
                draft for scrap, _ in self._found if scrap.form == form for draft in scrap.drafts
            )
            if counts := Counter(draft.key.kind for draft in drafts):
                listed = ", ".join(f"{count} {kind[:60]}" for kind, count in counts.items())
                parts.append(f"{command} ({listed})")
        if self._use:
            parts.append(f"{format_count(len(self._use), 'row')} of kubectl top")
        forms = Counter(scrap.form for scrap, _ in self._found)
        if count := sum(len(scrap.events) for scrap, _ in self._found) - forms[scraps.MESSAGE]:
            parts.append(format_count(count, "event"))
        lone = [scrap.events[0].reason for scrap, _ in self._found if scrap.form == scraps.MESSAGE]
        if lone:
            whose = " of the scheduler" if set(lone) == {FAILED_SCHEDULING} else ""
            parts.append(f"{format_count(len(lone), 'message')}{whose}")
        clauses = [f"read as text: {join_names(parts) or 'nothing'}"]
        if forms[scraps.OTHER]:
            clauses.append(f"skipped {format_count(forms[scraps.OTHER], 'object')} of other kinds")
        if unplaced:
            clauses.append(f"skipped {format_count(unplaced, 'piece')} without a name")
        if self._passed_lines:
            clauses.append(f"did not understand {format_count(self._passed_lines, 'other line')}")
        clauses += (f"some of it {problem}" for problem in self._damaged)
        return printable("; ".join(clauses))


def _damage(problem: str, objects: list[tuple[str, list[str]]]) -> str:
    """Say in one sentence which objects have this damage, and what is lost."""
    labels = join_few_names(
        list(dict.fromkeys(label for _, its_labels in objects for label in its_labels))
    )
    lost = "more than the pods' states and events" if problem == FLAT else labels or "most of it"
    others = f", like {format_count(len(objects) - 1, 'other object')}" if len(objects) > 1 else ""
    return f"{objects[0][0]} {problem}{others}, so kschedx did not read {lost}"
