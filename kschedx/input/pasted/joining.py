"""Finds out which parts of the pasted texts are about the same object, and joins them.

A user may paste a row of `kubectl get pods`, half of `kubectl describe pod` and a few events, all
about one pod, and not all with its name or namespace. Each such part is a `Scrap`. The result is
one `Draft` per object, with the fields that any scrap shows, and the events of each object.

An object that the text does not name gets a placeholder: UNNAMED for a pod, and otherwise NO_NAME.
A scrap's `command` is the kubectl command that has printed it, as far as the text shows that. A
draft's `phase` is empty if the text shows none, so such a pod or claim may be Pending.
"""

import re
from collections.abc import Hashable, Iterator, Sequence
from typing import Final

from kschedx.base.record import replace
from kschedx.input.files.builder import SnapshotBuilder
from kschedx.input.pasted import scraps, subjects
from kschedx.input.pasted.described import LOST_INDENTATION, Draft, Key
from kschedx.input.pasted.events import EventRow
from kschedx.input.pasted.layouts import CLAIM
from kschedx.input.pasted.manifest_pods import contradicts
from kschedx.input.pasted.scraps import Scrap
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.ecosystem.event_phrases import SKIPPED_AS_DELETED
from kschedx.model.snapshot import kinds
from kschedx.model.snapshot import unknown_fields as unknown
from kschedx.model.snapshot.events import FAILED_CREATE
from kschedx.model.snapshot.snapshot import Source
from kschedx.model.snapshot.unknown_fields import NO_NAME, UNNAMED

REPLICATION_CONTROLLER: Final = "ReplicationController"
_POD_DELETED: Final = re.compile(rf"(?:Deleted pod: |{SKIPPED_AS_DELETED} \S+/)(\S+)")
"""Pattern of the messages of events which say that a pod is deleted. The group is its name."""
_SYSTEM_NAMESPACE: Final = "kube-system"
"""The namespace that users often list in addition to the one with their problem."""


class Joiner:
    """Joins scraps into one draft per object, and assigns each event to its object.

    The constructor does all the work. The results are in `drafts`, `sources` and `events`.
    """

    def __init__(
        self, all_scraps: Sequence[tuple[Scrap, Source]], builder: SnapshotBuilder, namespace: str
    ) -> None:
        """Join the scraps. `builder` has the objects from files in YAML or JSON.

        `namespace` is for the objects whose namespace nothing in the texts suggests.
        """
        self.drafts: dict[Key, Draft] = {}
        self.sources: dict[Key, Source] = {}
        self.events: dict[Key, list[EventRow]] = {}
        self.nameless_dropped = 0
        """The number of nameless drafts that were dropped, because nothing shows their object."""
        self.guessed_pods: set[Key] = set()
        """The pods that a nameless scrap was given to only because the input has their manifest."""
        self._builder = builder
        self._described: set[Key] = set()
        """The objects that come from `kubectl describe`, and not only from a table or events."""
        self._scraps = all_scraps
        self._subject_cache: dict[Hashable, Key] = {}
        self._namespace_by_name = dict(self._stated_namespaces())
        self._default_namespace = self._guess_namespace() or namespace
        builder.assign_missing_namespaces(self._namespace_of)
        self._add_drafts()
        for scrap, source in all_scraps:
            self._add_events(scrap, source)
        self._add_drafts_from_events()

    def _guess_namespace(self) -> str:
        """Return the only namespace that the texts are about; empty for several or none."""
        in_commands = {scrap.command.namespace for scrap, _ in self._scraps}
        in_drafts = {draft.key.namespace for scrap, _ in self._scraps for draft in scrap.drafts}
        namespaces = {*in_drafts, *in_commands, *self._namespace_by_name.values()} - {""}
        # A list of the pods in kube-system says nothing about the namespace of other objects. So
        # kube-system counts only if it is the only namespace, and no command has asked for it.
        namespaces = (namespaces - {_SYSTEM_NAMESPACE}) or (namespaces - in_commands)
        return namespaces.pop() if len(namespaces) == 1 else ""

    def _namespace_of(self, name: str) -> str:
        return self._namespace_by_name.get(name, self._default_namespace)

    def is_stored(self, key: Key) -> bool:
        """Return whether a file has the object as an API server stores it, with a UID."""
        kind = kinds.find_kind(key.kind)
        item = kind and self._builder.objects(kind.type).get(kind.key(key.name, key.namespace))
        return bool(item and item.metadata.uid)

    def _stated_namespaces(self) -> Iterator[tuple[str, str]]:
        """Yield (name, namespace) wherever the input shows both, the most reliable pairs last."""
        for scrap, _ in self._scraps:
            for name, namespace in _names_in_scrap(scrap):
                if name and namespace and name != UNNAMED:
                    yield name, namespace
        for draft in (draft for scrap, _ in self._scraps for draft in scrap.drafts):
            for key in (*draft.owners, draft.key):
                if key.namespace and key.name != UNNAMED:
                    yield key.name, key.namespace
        for pod in self._builder.objects(Pod).values():
            if self._builder.has_stated_namespace(pod):  # its file states the namespace
                yield pod.name, pod.namespace

    def _make_key(self, kind: str, namespace: str, name: str) -> Key:
        """Return an object's key, with the kind's proper name, and a namespace if it needs one."""
        known_kind = kinds.find_kind(kind.partition(".")[0])
        if name == UNNAMED and kind != "Pod":
            name = NO_NAME
        if known_kind is not None and not known_kind.namespaced:
            return Key(known_kind.name, "", name)
        kind_name = known_kind.name if known_kind else kind
        return Key(kind_name, namespace or self._namespace_of(name), name)

    def _add_drafts(self) -> None:
        """Make one draft of each object.

        A description takes precedence over a table's row, and otherwise the last draft does.
        """
        entries = [
            (draft, scrap, source) for scrap, source in self._scraps for draft in scrap.drafts
        ]
        # In a text that has lost its indentation, only the pods are read.
        flat_files = {
            source.file
            for draft, _, source in entries
            if LOST_INDENTATION in draft.unreadable_sections
        }
        owners = {(key.kind, key.name) for draft, _, _ in entries for key in draft.owners}

        def order(entry: tuple[Draft, Scrap, Source]) -> tuple[bool, bool, bool]:
            # Nameless drafts come last, when the objects that they may belong to are known. Of
            # these the first takes precedence, so one without a node must not follow one with it.
            draft, scrap, _ = entry
            is_nameless = draft.key.name == UNNAMED
            has_node = is_nameless and bool(draft.get(unknown.NODE_NAME))
            return is_nameless, has_node, scrap.form == scraps.DESCRIBED

        for draft, scrap, source in sorted(entries, key=order):
            if source.file in flat_files and draft.kind != "Pod":
                continue
            kind = draft.kind
            _, namespace, name = draft.key
            # kubectl describes a ReplicationController like a ReplicaSet. Only its pods tell which.
            if kind == "ReplicaSet" and (REPLICATION_CONTROLLER, name) in owners:
                draft.spec["selector"] = draft.spec.get("selector", {}).get("matchLabels")
                kind = REPLICATION_CONTROLLER
            namespace = namespace or scrap.command.namespace
            key = self._make_key(kind, namespace, name)
            # `kubectl describe namespace` prints LimitRanges without their names.
            if name == UNNAMED and kind != "LimitRange":
                key = self._find_subject(kind, scrap, scrap.events, namespace)
            draft.metadata.update(namespace=key.namespace, name=key.name)
            if name == UNNAMED and not self._is_worth_keeping(key, draft, scrap):
                self.nameless_dropped += 1
                continue
            self._merge_draft(replace(draft, kind=kind), source, is_guess=name == UNNAMED)
            if scrap.form == scraps.DESCRIBED:
                self._described.add(key)

    def _is_worth_keeping(self, key: Key, draft: Draft, scrap: Scrap) -> bool:
        """Return whether a nameless draft belongs to a known object, or shows enough to be one.

        `key` is the object that the draft was matched with, or else has a placeholder as its name.
        """
        if key.name not in (UNNAMED, NO_NAME) or key in self.drafts:
            return True
        if key.kind == "Pod":
            may_have_node = unknown.NODE_NAME in draft.unknown_fields or draft.get(
                unknown.NODE_NAME
            )
            is_pending = draft.phase == "Pending" or not (draft.phase or may_have_node)
            return bool(scrap.events) or is_pending
        has_warning = any(row.type == "Warning" for row in scrap.events)
        may_explain_a_pod = key.kind in ("Node", CLAIM, "LimitRange") or has_warning
        # The draft could be a part of any other object of its kind, which would then count twice.
        has_others = any(
            other.kind == key.kind and other.namespace == key.namespace for other in self.drafts
        )
        return may_explain_a_pod and not has_others and not self._files_have_cluster

    def _merge_draft(self, draft: Draft, source: Source, *, is_guess: bool = False) -> None:
        """Store a draft, merged with any earlier draft of the same object.

        The new draft takes precedence, unless it is only a guess that both are one object.
        """
        key = draft.key
        if earlier := self.drafts.get(key):
            preferred, fallback = (earlier, draft) if is_guess else (draft, earlier)
            preferred.fill_gaps_from(fallback, is_certain=not is_guess)
            draft = preferred
        self.drafts[key] = draft
        self.sources[key] = source

    @property
    def _files_have_cluster(self) -> bool:
        """Whether YAML or JSON files have a cluster's nodes or pods, and not only manifests.

        The pasted text then serves mainly to add events to those objects.
        """
        pods = self._builder.objects(Pod).values()
        return bool(self._builder.objects(Node)) or any(pod.metadata.uid for pod in pods)

    def _find_subject(
        self, kind: str, scrap: Scrap, rows: Sequence[EventRow], namespace: str = ""
    ) -> Key:
        """Return the object of this kind that a nameless scrap with the events `rows` is about.

        That is the object that the messages name, or else the only one that fits. Failing that, the
        key has the name from the scrap's command, or a placeholder.
        """
        command = scrap.command
        named = subjects.object_named_in(kind, rows)
        namespace = namespace or command.namespace
        if named is not None:
            return self._make_key(kind, named.namespace or namespace, named.name)
        is_on_node = bool(subjects.node_of(rows)) if rows else None
        name = command.name if command.kind == kind else ""
        # A scrap right before a named description is the end of another object in the same output.
        is_end_of_another = scrap.precedes_description and not name
        cache_key = kind, namespace, name, is_on_node, is_end_of_another
        if cache_key not in self._subject_cache:
            matches = []
            for key in self._candidates(kind, is_on_node=is_on_node):
                fits_namespace = namespace in ("", key.namespace) or not key.namespace
                fits_name = key.name.startswith(name)  # kubectl describe accepts a prefix of a name
                is_ruled_out = (is_end_of_another and key in self._described) or (
                    not name and self._is_unrelated_manifest(key, rows)
                )
                if fits_namespace and fits_name and not is_ruled_out:
                    matches.append(key)
            only_match = matches[0] if len(matches) == 1 else None
            if only_match and not name and self._manifest_of(only_match):
                self.guessed_pods.add(only_match)
            self._subject_cache[cache_key] = only_match or self._make_key(
                kind, namespace, name or UNNAMED
            )
        return self._subject_cache[cache_key]

    def _manifest_of(self, key: Key) -> Pod | None:
        """Return the pod with this key if the input has nothing but its manifest; else None."""
        if key.kind != "Pod" or key in self.drafts or self.is_stored(key):
            return None
        return self._builder.objects(Pod).get(f"{key.namespace}/{key.name}")

    def _is_unrelated_manifest(self, key: Key, rows: Sequence[EventRow]) -> bool:
        """Return whether `key` is only a pod's manifest, which the nameless events do not fit."""
        manifest = self._manifest_of(key)
        if manifest is None:
            return False
        # A static pod is listed under the name in its manifest, followed by that of its node.
        is_running = any(
            other.kind == "Pod" and other.name.startswith(f"{key.name}-")
            for other, draft in self.drafts.items()
            if other.namespace == key.namespace and draft.phase == "Running"
        )
        return is_running or contradicts(manifest.spec, rows)

    def _candidates(self, kind: str, *, is_on_node: bool | None) -> list[Key]:
        """Return the objects that a nameless scrap may be about. Pending ones hide the others.

        `is_on_node` is whether the scrap's events show a pod on a node; None if it has no events.
        """
        drafts = [draft for draft in self.drafts.values() if draft.kind == kind]
        if kind not in ("Pod", CLAIM):
            return [draft.key for draft in drafts]
        pending = [draft for draft in drafts if draft.phase in ("", "Pending")]
        if kind == "Pod" and is_on_node is not None:
            fitting = [draft for draft in pending if _fits_placement(draft, is_on_node=is_on_node)]
            # A pod that has a node by now may still have events from the time before.
            if fitting or is_on_node:
                pending = fitting
        keys = dict.fromkeys(
            (*(draft.key for draft in pending), *self._pending_without_draft(kind))
        )
        described = [key for key in keys if key in self._described]
        cut_before_events = [
            draft.key for draft in drafts if unknown.EVENTS in draft.unknown_fields
        ]
        # Prefer described objects, then any Pending ones, then pods whose events were cut off.
        return described or list(keys) or cut_before_events

    def _pending_without_draft(self, kind: str) -> Iterator[Key]:
        """Yield the pods or the claims that may be Pending, apart from those that drafts show.

        For "Pod", these are the Pending pods in YAML or JSON files. Otherwise they are the claims
        that have no draft, and are mounted by a pasted pod that is not Running.
        """
        if kind == "Pod":
            pods = self._builder.objects(Pod).values()
            yield from (Key(kind, pod.namespace, pod.name) for pod in pods if pod.pending)
            return
        for pod in (draft for draft in self.drafts.values() if draft.kind == "Pod"):
            keys = (Key(kind, pod.key.namespace, name) for name in pod.claim_names)
            yield from (key for key in keys if key not in self.drafts and pod.phase != "Running")

    def _add_events(self, scrap: Scrap, source: Source) -> None:
        """Assign each event of a scrap to its object.

        A row that names no object is usually about the scrap's own. But its reason may show that it
        comes from other output, such as a claim's event that is pasted below those of a pod.
        """
        draft = scrap.drafts[0] if scrap.drafts else None
        kind = draft.kind if draft else subjects.kind_of_events(scrap.events) or scrap.command.kind
        nameless_by_kind: dict[str, list[EventRow]] = {}
        for row in scrap.events:
            if row.name:
                namespace = row.namespace or scrap.command.namespace
                self._store_events(self._make_key(row.kind, namespace, row.name), [row], source)
                continue
            # The events of a custom resource, whose draft has no kind, may have any reason.
            if draft is None or draft.kind:
                kind = subjects.kind_of_event(row) or kind
            nameless_by_kind.setdefault(kind, []).append(row)
        for kind, rows in nameless_by_kind.items():
            if draft is not None and draft.kind == kind:
                # What seemed to be a ReplicaSet may have been stored as a ReplicationController.
                controller_key = draft.key._replace(kind=REPLICATION_CONTROLLER)
                key = controller_key if controller_key in self.drafts else draft.key
            else:
                key = self._find_subject(kind, scrap, rows)
            self._store_events(key, rows, source)

    def _store_events(self, key: Key, rows: Sequence[EventRow], source: Source) -> None:
        """Store events under their object.

        The FailedCreate of a ReplicaSet goes to its Deployment, if the text has only the latter.
        """
        deployment = Key("Deployment", key.namespace, key.name.rpartition("-")[0])
        has_only_deployment = key not in self.drafts and deployment in self.drafts
        for row in rows:
            is_refusal = key.kind == "ReplicaSet" and row.reason == FAILED_CREATE
            target = deployment if is_refusal and has_only_deployment else key
            self.events.setdefault(target, []).append(row)
            self.sources.setdefault(target, source)

    def _add_drafts_from_events(self) -> None:
        """Make drafts of the objects that only events show.

        Events outlive their objects. So an object that is missing from a pasted table of its kind,
        or from the files of a cluster, is usually taken to be gone.
        """
        all_rows = [row for rows in self.events.values() for row in rows]
        deleted_names = {match[1] for row in all_rows if (match := _POD_DELETED.match(row.message))}
        kinds_in_tables = {key.kind for key in self.drafts if key not in self._described}
        has_pods = self._files_have_cluster or any(key.kind == "Pod" for key in self.drafts)
        mounted_claims = set(self._pending_without_draft(CLAIM))
        for key, rows in sorted(self.events.items(), key=lambda pair: pair[0].name == UNNAMED):
            if key in self.drafts or self.is_stored(key) or key.name in deleted_names:
                continue
            # A named pod without a manifest gets a draft only if the input has no pods otherwise.
            if key.kind != "Pod":
                may_exist = key.kind not in kinds_in_tables or key in mounted_claims
                needs_draft = may_exist and not self._files_have_cluster
            elif key.name == UNNAMED:
                needs_draft = True
            elif f"{key.namespace}/{key.name}" in self._builder.objects(Pod):  # it has a manifest
                needs_draft = not self._files_have_cluster
            else:
                needs_draft = not has_pods
            if needs_draft and (draft := subjects.draft_of_events(key, rows)):
                self.drafts[key] = draft
        self._drop_nameless_pods()

    def _drop_nameless_pods(self) -> None:
        """Drop a nameless pod if there are other pods, because it may be any one of them.

        It is kept if it is the only pod whose events show that it cannot start.
        """
        pods = [key for key in {*self.drafts, *self.events} if key.kind == "Pod"]
        pending = {key for key, draft in self.drafts.items() if draft.phase in ("", "Pending")}
        pods = [key for key in pods if key in pending or self.is_stored(key)]
        stuck = {key for key in pods if subjects.shows_pending(self.events.get(key, ()))}
        for key in sorted(pod_key for pod_key in pods if pod_key.name == UNNAMED):
            if len(pods) > 1 and stuck != {key}:
                del self.drafts[key]
                stuck.discard(key)
                pods.remove(key)


def _names_in_scrap(scrap: Scrap) -> Iterator[tuple[str, str]]:
    """Yield (name, namespace) for each object that a scrap mentions. Either may be empty."""
    command = scrap.command
    yield command.name, command.namespace
    for draft in scrap.drafts:
        yield draft.key.name, command.namespace
    for row in scrap.events:
        if row.name:
            yield row.name, row.namespace or command.namespace or _namespace_in_message(row)
    if named := subjects.object_named_in(subjects.kind_of_events(scrap.events), scrap.events):
        yield named.name, named.namespace


def _namespace_in_message(row: EventRow) -> str:
    """Return the namespace of an event's object if the message states it; otherwise ""."""
    named = subjects.object_named_in(subjects.kind_of_event(row), [row])
    return named.namespace if named else ""


def _fits_placement(pod: Draft, *, is_on_node: bool) -> bool:
    """Return whether a pod's draft is consistent with events that show it on a node, or on none."""
    node = pod.spec.get("nodeName")
    return bool(node) == is_on_node or (not node and unknown.NODE_NAME in pod.unknown_fields)
