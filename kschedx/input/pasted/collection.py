"""Turns the text that a user has pasted, such as `kubectl describe pod`, into a snapshot.

Each text is split into scraps: described objects, tables, events, messages and YAML. The scraps
about one object are joined into a draft, which is the object as far as the text shows it. Drafts
are added to the snapshot only after all files are read, because JSON and YAML know more about an
object, and so take precedence.

A scrap's `form` says what it is. DATA is YAML or JSON, EMPTY is "No resources found", and OTHER is
an object of a kind that kschedx does not read. An object `is_stored` if a YAML or JSON file has it
as it came from an API server.

kubectl prints ages such as "5m". They all count back from the latest time that the input proves.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from datetime import datetime
from typing import Final

from kschedx.base.credentials import without_credentials
from kschedx.base.errors import KschedxError
from kschedx.base.record import replace
from kschedx.base.words import format_count, join_few_names, join_names, printable, quoted
from kschedx.input.files.builder import SnapshotBuilder
from kschedx.input.files.sources import Document
from kschedx.input.pasted import inference, scraps
from kschedx.input.pasted.commands_of_containers import given_to_containers
from kschedx.input.pasted.described import GARBLED, LOST_INDENTATION, Draft, Key
from kschedx.input.pasted.events import FAILED_SCHEDULING, EventRow
from kschedx.input.pasted.joining import REPLICATION_CONTROLLER, Joiner
from kschedx.input.pasted.layouts import GENERIC_LAYOUTS, LAYOUTS
from kschedx.input.pasted.lines import OMISSION_MARK
from kschedx.input.pasted.node_pods import (
    NodeTables,
    UnknownFieldsByObject,
    allocatable_upper_bounds,
)
from kschedx.input.pasted.scraps import Scrap
from kschedx.input.pasted.sections import set_field, timestamp_before
from kschedx.input.pasted.subjects import shows_pending
from kschedx.input.pasted.top import TopRow, metrics_of
from kschedx.model.api.convert import WrongTypeError, convert
from kschedx.model.api.event import Event, EventSource
from kschedx.model.api.meta import Object, ObjectMeta
from kschedx.model.api.metrics import PodMetrics
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import ObjectReference
from kschedx.model.ecosystem.event_phrases import SKIPPED_AS_DELETED
from kschedx.model.snapshot import kinds
from kschedx.model.snapshot import unknown_fields as unknown
from kschedx.model.snapshot.coverage import Omission
from kschedx.model.snapshot.other_objects import is_custom, reduce_to_other_object
from kschedx.model.snapshot.snapshot import Snapshot, Source, key_of

_DEFAULT_NOW: Final = "2000-01-01"
"""The date that stands for "now" if the text has only ages, and no timestamp."""
_READABLE_KINDS: Final = frozenset(
    (
        *(layout.kind for layout in LAYOUTS),
        *GENERIC_LAYOUTS,
        Event.kind_name,
        REPLICATION_CONTROLLER,
    )
)
"""The kinds that kschedx can read from pasted text."""
_COMMAND_BY_FORM: Final = frozendict() | {
    scraps.DESCRIBED: "kubectl describe",
    scraps.TABLE: "kubectl get",
}
"""The command that prints each form of scrap, for the note on what was read."""


class PastedTexts:
    """The objects and events of all pasted texts of one command."""

    def __init__(self, builder: SnapshotBuilder, namespace: str) -> None:
        """Add objects to `builder`. `namespace` is for those whose namespace no text shows."""
        self._builder = builder
        self._namespace = namespace
        self._scraps: list[tuple[Scrap, Source]] = []
        self._top_rows: list[TopRow] = []
        """The rows of `kubectl top`.

        They are kept apart from the scraps, because any scrap marks the snapshot as an excerpt. A
        whole cluster in JSON must stay whole if the user adds `kubectl top`.
        """
        self._top_notes: list[str] = []
        self._files_without_indentation: set[str] = set()
        self._damaged: dict[str, list[tuple[str, list[str]]]] = defaultdict(list)
        """For each kind of damage, the objects that have it and the labels of their sections."""
        self._notes: list[str] = []
        self._unrecognized_lines = 0
        self._unknown_fields: UnknownFieldsByObject = {}

    def read(self, document: Document, read_data: Callable[[Document], None]) -> bool:
        """Collect the scraps of a text. Return False if it has nothing that kschedx can use.

        YAML and JSON inside the text are passed to `read_data` at once.
        """
        text = document.content.decode()
        self._builder.pasted_commands.update(given_to_containers(text))
        scanner = scraps.Scanner(text)
        new_scraps = list(scanner.scraps())
        if all(scrap.form in (scraps.OTHER, scraps.EMPTY) for scrap in new_scraps):
            return False
        self._unrecognized_lines += scanner.unrecognized_lines
        self._top_rows += (row for scrap in new_scraps for row in scrap.top_rows)
        new_scraps = [scrap for scrap in new_scraps if scrap.form != scraps.TOP_TABLE]
        is_all_data = all(scrap.form == scraps.DATA for scrap in new_scraps)
        for scrap in new_scraps:
            source = Source(document.name, scrap.line)
            if scrap.form != scraps.DATA:
                self._scraps.append((scrap, source))
                for draft in scrap.drafts:
                    if LOST_INDENTATION in draft.unreadable_sections:
                        self._files_without_indentation.add(source.file)
                        self._record_damage(LOST_INDENTATION, draft, source, [])
                continue
            try:
                # A last line "..." is YAML's own end of a document, and no sign of a cut.
                if any(map(OMISSION_MARK.match, scrap.data.rstrip(". \n").split("\n"))):
                    raise KschedxError("cut-off", f"{source}: lines of this YAML are left out")
                read_data(Document(f"{document.name} from line {scrap.line}", scrap.data.encode()))
            except KschedxError:
                if is_all_data:  # the text has nothing else to answer from
                    raise
                self._notes.append(printable(f"{source}: skipped YAML that is cut or not valid"))
        return True

    def _record_damage(self, problem: str, draft: Draft, source: Source, labels: list[str]) -> None:
        self._damaged[problem].append((f"{source}: {draft.key.kind} {draft.key.name}", labels))

    def snapshot(self, *, complete: bool) -> Snapshot:
        """Return the snapshot of all files, which the caller may declare to be a whole cluster."""
        if not self._scraps:
            self._add_top_metrics()
            snapshot = self._builder.snapshot(complete=complete)
            return replace(snapshot, notes=(*self._top_notes, *snapshot.notes))
        self._scraps = self._without_quoted_messages()
        joined = Joiner(self._scraps, self._builder, self._namespace)
        for scrap, _ in self._scraps:
            if scrap.form == scraps.EMPTY and (kind := kinds.find_kind(scrap.command.kind)):
                self._builder.mark_listed(kind, namespace="")
        # Take this before the drafts are added: a text shows only some objects of a kind.
        read_in = self._builder.namespaces_by_kind()

        now = self._infer_now(joined.drafts, joined.events)
        inference.complete_drafts(joined.drafts, joined.events)
        drafts = {key: draft for key, draft in joined.drafts.items() if not joined.is_stored(key)}
        # Pods come last, because they take missing fields from their workloads.
        for key, draft in sorted(drafts.items(), key=lambda entry: entry[0].kind == "Pod"):
            self._add_draft(draft, joined.sources[key], now)
        self._add_node_pods(drafts, joined.sources)
        self._add_events(joined.events, now)
        self._add_top_metrics()

        warnings = [
            _describe_damage(problem, objects) for problem, objects in self._damaged.items()
        ]
        warnings += self._warn_of_lost_events(joined)
        snapshot = self._builder.snapshot(complete=complete and not self._files_without_indentation)
        # Nodes do count as listed, because a scheduler's message tells how many there are.
        if snapshot.all(Node):
            read_in[Node.kind_name] = frozenset([""])
        coverage = snapshot.coverage
        read_in[Event.kind_name] = (coverage.namespaces_read or {}).get(
            Event.kind_name, frozenset()
        )
        # If any object comes from text, the kinds that text cannot show count as not asked for.
        unread_kinds = {kind.name for kind in kinds.ALL} - _READABLE_KINDS - read_in.keys()
        coverage = replace(
            coverage,
            namespaces_read=read_in,
            unrequested_kinds=coverage.unrequested_kinds.union(
                unread_kinds if self._unknown_fields else ()
            ),
            unknown_fields=self._unknown_fields,
        )
        lacks_pods = not (coverage.complete or Pod.kind_name in read_in)
        return replace(
            snapshot,
            coverage=coverage.with_omission(Omission.SOME_PODS, applies=lacks_pods),
            taken_at=snapshot.taken_at or timestamp_before(now, 0),
            notes=(
                self._summary(joined.nameless_dropped),
                *self._notes,
                *map(_describe_guess, sorted(joined.guessed_pods)),
                *self._top_notes,
                *snapshot.notes,
            ),
            warnings=(*map(printable, warnings), *snapshot.warnings),
        )

    def _without_quoted_messages(self) -> list[tuple[Scrap, Source]]:
        """Return the scraps without the error messages that the user's prose merely quotes.

        If the text has real rows of events, a message outside any row counts as such a quotation.
        A message of the scheduler or of an autoscaler is always kept.
        """
        has_rows = any(scrap.events for scrap, _ in self._scraps if scrap.form != scraps.MESSAGE)
        if not has_rows:
            return self._scraps
        return [
            (scrap, source)
            for scrap, source in self._scraps
            if scrap.form != scraps.MESSAGE
            or scrap.events[0].reason == FAILED_SCHEDULING
            or scrap.events[0].source
        ]

    def _warn_of_lost_events(self, joined: Joiner) -> Iterator[str]:
        """Yield warnings about Warning events that no answer would show, for lack of their object.

        The first warning quotes one such event, and the second says what else to paste.
        """
        has_pending_pod = any(pod.pending for pod in self._builder.objects(Pod).values())
        # The draft of a custom resource has an empty `kind`. It counts only beside a Pending pod.
        shown_keys = {key for key, draft in joined.drafts.items() if draft.kind or has_pending_pod}
        shown_keys |= set(filter(joined.is_stored, joined.events))
        shown_reasons = {row.reason for key in shown_keys for row in joined.events.get(key, ())}
        lost: dict[str, EventRow] = {}
        for key, rows in joined.events.items():
            is_nameless = key.name in (unknown.UNNAMED, unknown.NO_NAME)
            # A list of events also has those of pods that are long gone.
            is_past_pod = key.kind == "Pod" and (
                not shows_pending(rows) or (has_pending_pod and not is_nameless)
            )
            # The answer itself explains a pod that was deleted while it was Pending.
            was_deleted = any(row.message.startswith(SKIPPED_AS_DELETED) for row in rows)
            if key in shown_keys or is_past_pod or (was_deleted and not is_nameless):
                continue
            for row in rows:
                is_repetition = is_nameless and row.reason in shown_reasons
                if row.type == "Warning" and not is_repetition:
                    of_object = "" if is_nameless else f" of {key.kind} {key.name}"
                    lost[f"the event {row.reason}{of_object}"] = row
        if not lost:
            return
        description, first_row = next(iter(lost.items()))
        yield f"{description} says {quoted(without_credentials(first_row.message), 300)}"
        yield (
            f"to explain {join_few_names(list(lost))}, add kubectl describe of its object and pods"
        )

    def _infer_now(self, drafts: Mapping[Key, Draft], events: inference.Events) -> datetime:
        """Return the time from which all ages count back: the latest that any input proves."""
        builder = self._builder
        times = [builder.taken_at]
        if not builder.taken_at:
            times += (pod.metadata.creation_timestamp for pod in builder.objects(Pod).values())
            times += (event.last_seen_at for event in builder.objects(Event).values())
            for key, draft in drafts.items():
                times += inference.past_timestamps(draft, events.get(key, []))
        with suppress(ValueError):  # there is no plausible time, or it is not a valid timestamp
            latest = max(time for time in times if isinstance(time, str) and "1970" < time < "9000")
            return datetime.fromisoformat(latest[:19])  # up to the seconds, without the zone
        return datetime.fromisoformat(_DEFAULT_NOW)

    def _add_draft(self, draft: Draft, source: Source, now: datetime) -> None:
        """Convert a draft to an object and add it to the snapshot, with its unknown fields."""
        value = draft.value
        metadata = draft.metadata
        metadata["uid"] = draft.key.uid
        for name in ("creationTimestamp", "deletionTimestamp"):
            if isinstance(metadata.get(name), int):  # an age in seconds
                metadata[name] = timestamp_before(now, metadata[name])
        if draft.kind == "Node" and unknown.ALLOCATABLE in draft.unknown_fields:
            set_field(value, unknown.ALLOCATABLE, allocatable_upper_bounds(draft))
        kind = kinds.find_kind(draft.kind)
        item: Object | None = None
        if kind is not None:
            with suppress(WrongTypeError):
                item = convert(value, kind.type)
        elif is_custom(version := value.get("apiVersion", "")) and "kind" in value:
            item = reduce_to_other_object(version, value["kind"], value)
        else:
            self._builder.count_skipped(value.get("kind", ""))
            return
        if (
            LOST_INDENTATION not in draft.unreadable_sections
        ):  # `read` has already recorded lost indentation
            damage = draft.unreadable_sections if item else {GARBLED: []}
            for problem, labels in damage.items():
                self._record_damage(problem, draft, source, labels)
        if item is not None:
            item = inference.with_manifest_fields(item, draft.unknown_fields, self._builder)
            item = inference.with_manifest_claim_request(item, draft.unknown_fields, self._builder)
            self._builder.add_partial(item, source)
            self._unknown_fields[type(item), key_of(item)] = frozenset(draft.unknown_fields)

    def _add_node_pods(self, drafts: Mapping[Key, Draft], sources: Mapping[Key, Source]) -> None:
        """Add the pods that `kubectl describe node` lists under "Non-terminated Pods"."""
        tables = NodeTables(self._builder.objects(Pod), self._unknown_fields)
        unknown_paths = frozenset((*unknown.WHOLE_POD, unknown.PHASE))
        for key, draft in drafts.items():
            if draft.kind != "Node":
                continue
            for pod in tables.pods_on(draft):
                self._builder.add_partial(pod, sources[key])
                self._unknown_fields.setdefault((Pod, pod.key), unknown_paths)

    def _add_top_metrics(self) -> None:
        """Add the rows of `kubectl top` as PodMetrics, unless a file already has those of a pod."""
        pods = self._builder.objects(Pod)
        samples = list(metrics_of(self._top_rows, pods.values(), self._namespace))
        keys = list(map(key_of, samples))
        if keys and pods and pods.keys().isdisjoint(keys):
            text = f"ignored kubectl top: no row matches a pod that was read (first: {keys[0]})"
            self._top_notes.append(printable(text))
        for sample in samples:
            if key_of(sample) not in self._builder.objects(PodMetrics):
                self._builder.add_partial(sample, Source(""))

    def _add_events(self, events: inference.Events, now: datetime) -> None:
        rows = ((key, row) for key, object_rows in events.items() for row in object_rows)
        for number, ((kind, namespace, name), row) in enumerate(rows):
            event = Event(
                metadata=ObjectMeta(f"{name}.{number:09}", namespace or "default"),
                involved_object=ObjectReference(kind, namespace, name),
                type=row.type,
                reason=row.reason,
                message=row.message,
                source=EventSource(inference.source_of(row)),
                count=row.times,
                last_timestamp=None if row.age is None else timestamp_before(now, row.age),
            )
            self._builder.add_partial(event, Source(""))

    def _summary(self, nameless_count: int) -> str:
        """Return the note that tells the user what was recognized, and what was skipped.

        `nameless_count` is the number of drafts that were dropped because nothing in the text names
        their object.
        """
        forms = Counter(scrap.form for scrap, _ in self._scraps)
        clauses = [f"read as text: {join_names(self._describe_contents()) or 'nothing'}"]
        if forms[scraps.OTHER]:
            clauses.append(f"skipped {format_count(forms[scraps.OTHER], 'object')} of other kinds")
        if nameless_count:
            clauses.append(f"skipped {format_count(nameless_count, 'piece')} without a name")
        if self._unrecognized_lines:
            clauses.append(
                f"did not understand {format_count(self._unrecognized_lines, 'other line')}"
            )
        clauses += (f"some of it {problem}" for problem in self._damaged)
        return printable("; ".join(clauses))

    def _describe_contents(self) -> list[str]:
        """Return phrases for what was read, such as "kubectl describe (2 Pod)" or "3 events"."""
        phrases = []
        for form, command in _COMMAND_BY_FORM.items():
            drafts = (
                draft for scrap, _ in self._scraps if scrap.form == form for draft in scrap.drafts
            )
            if counts := Counter(draft.key.kind for draft in drafts):
                listed = ", ".join(f"{count} {kind[:60]}" for kind, count in counts.items())
                phrases.append(f"{command} ({listed})")
        if self._top_rows:
            phrases.append(f"{format_count(len(self._top_rows), 'row')} of kubectl top")
        # A message outside any row is stored as a scrap with one event.
        messages = [scrap.events[0] for scrap, _ in self._scraps if scrap.form == scraps.MESSAGE]
        event_count = sum(len(scrap.events) for scrap, _ in self._scraps) - len(messages)
        if event_count:
            phrases.append(format_count(event_count, "event"))
        if messages:
            senders = {(row.reason, row.source) for row in messages}
            whose = " of the scheduler" if senders == {(FAILED_SCHEDULING, "")} else ""
            phrases.append(f"{format_count(len(messages), 'message')}{whose}")
        return phrases


def _describe_guess(pod: Key) -> str:
    return printable(f"assuming that the text without a name is about the manifest of {pod.name}")


def _describe_damage(problem: str, objects: list[tuple[str, list[str]]]) -> str:
    """Return a sentence on which objects have a problem such as "is cut", and what is lost.

    `objects` has the description of each object, and the labels of its unread sections.
    """
    if problem == LOST_INDENTATION:
        lost = "more than the pods' states and events"
    else:
        labels = dict.fromkeys(label for _, object_labels in objects for label in object_labels)
        lost = join_few_names(list(labels)) or "most of it"
    first_object, _ = objects[0]
    others = f", like {format_count(len(objects) - 1, 'other object')}" if len(objects) > 1 else ""
    return f"{first_object} {problem}{others}, so kschedx did not read {lost}"
