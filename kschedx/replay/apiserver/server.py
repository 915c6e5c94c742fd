"""A simulated API server: what it would store for each request, or why it would refuse it.

Every simulated command, such as `kubectl apply` or `helm upgrade`, writes its objects through a
`Server`. A manifest is checked against its schema, merged into the stored object, validated, and
then stored in the server's snapshot of the cluster. Each request returns a `Write` with the result.

An object has two forms here. A typed object, such as a `Deployment`, has only the fields that
kschedx reads, and exists only for some kinds. A "document" is the object as plain JSON values, and
is "whole" if it has all fields, which a snapshot file does not provide.

`named` is the object that a request names, with its manifest. `named.type` is None if its kind has
no typed form. A snapshot has `assumed_nodes` if there is no real cluster, as with
`check --no-cluster`.
"""

import copy
from collections.abc import Collection, Iterator, Mapping
from functools import cache, partial
from typing import Any, Final, Self

from kschedx.base.errors import KschedxError
from kschedx.base.record import replace
from kschedx.model.api.convert import WrongTypeError
from kschedx.model.api.core import Namespace, Service
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.release import Release, is_older
from kschedx.model.api.reply import Reply
from kschedx.model.api.scheduling import SYSTEM_PRIORITIES, PriorityClass
from kschedx.model.api.schema import Value
from kschedx.model.api.validation import InvalidField, ValidationFault
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import (
    CHANGED_FIELDS_ANNOTATION,
    INVALID_POD_ANNOTATION,
    PodOwner,
    Workload,
)
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import templates_of
from kschedx.model.ecosystem.deploy_tools import KUBECTL
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.admission.field_owners import FieldOwners
from kschedx.model.snapshot.admission.unread_fields import (
    describe_added_settings,
    with_start_in_template,
)
from kschedx.model.snapshot.custom_resources import value_at
from kschedx.model.snapshot.kinds import APPLIED_WORKLOADS, WORKLOADS
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.apiserver.dry_runs.earlier_steps import EarlierSteps
from kschedx.replay.apiserver.dry_runs.questions import (
    dry_run_question_for,
    with_dry_run_answer,
    with_real_pod,
)
from kschedx.replay.apiserver.errors import NoNamespaceError, RefusedError
from kschedx.replay.apiserver.merging.controller_state import with_state_of_stored
from kschedx.replay.apiserver.merging.cron_jobs import with_marked_template
from kschedx.replay.apiserver.merging.differences import WRITABLE_METADATA
from kschedx.replay.apiserver.merging.merge import without_ignored_nulls
from kschedx.replay.apiserver.merging.new_version import StoredObject, propose_version
from kschedx.replay.apiserver.method import ApplyMode, Verb, WriteMethod
from kschedx.replay.apiserver.objects.documents import (
    add_start_settings,
    containers_in,
    pod_spec_in,
    typed_with_defaults,
    with_string_data_encoded,
)
from kschedx.replay.apiserver.objects.known import KnownDocument, KnownObjects
from kschedx.replay.apiserver.objects.named import RequestedObject
from kschedx.replay.apiserver.objects.partial_copies import is_partial_copy, without_copy_mark
from kschedx.replay.apiserver.objects.revisions import Revisions, without_revision_name
from kschedx.replay.apiserver.proposal import Proposal
from kschedx.replay.apiserver.validation.api_versions import refusal_if_not_served
from kschedx.replay.apiserver.validation.fields import SchemaCheck
from kschedx.replay.apiserver.validation.preconditions import (
    dropped_resource_version,
    outdated_fields,
    uid_without_object,
)
from kschedx.replay.apiserver.validation.refusals import as_invalid, is_placeholder, problems_of
from kschedx.replay.apiserver.validation.rules import Segments
from kschedx.replay.apiserver.write import DryRunResult, Write, schema_in

PROTECTED_NAMESPACES: Final = ("default", "kube-public", "kube-system")
"""The namespaces that the API server refuses to delete."""
_VALIDATES_FIELDS: Final = 25
"""The first minor version whose server finds unknown fields.

Before that, kubectl looked for them itself, and skipped those with the value null.
"""


class Server:
    """The objects of a cluster, as the requests so far have left them.

    A write that is refused is returned with its problems, and is not stored.
    """

    def __init__(self, snapshot: Snapshot, release: Release) -> None:
        self.initial = snapshot
        """The cluster before all requests."""
        self.snapshot = snapshot
        """The cluster now. A caller that runs controllers between two requests replaces it."""
        self.release = release
        self.known = KnownObjects(snapshot, release)
        self.revisions = Revisions(snapshot)
        self.leaving: Collection[ObjectName] = ()
        """The objects that the deploy tool may prune before it writes the others."""
        self.touched: set[ObjectName] = set()
        """The objects whose state differs on the real server, which is only sent dry runs."""
        self.deleted: frozenset[ObjectName] = frozenset()
        """The objects that an earlier request has deleted."""
        self._orphaned: dict[ObjectName, tuple[Object, KnownDocument]] = {}
        """The workloads that were deleted without their pods. A successor adopts these pods."""

    def copy(self) -> Self:
        """Return a copy of the server. Writes to the copy do not affect the original."""
        other = copy.copy(self)
        other.known = self.known.copy()
        other.revisions = self.revisions.copy()
        other._orphaned = dict(self._orphaned)
        other.touched = set(self.touched)
        return other

    def stored(self, named: RequestedObject) -> Object | None:
        """Return the typed object; None if it does not exist, or if snapshots lack its kind."""
        return self.snapshot.get(named.type, named.object_name.key) if named.type else None

    def is_whole(self, item: Object) -> bool:
        """Return whether `document(item)` also has the fields that scheduling does not read."""
        return self.known.document_of(item).is_whole

    def document(self, item: Object) -> Value:
        """Return a copy of a stored object as plain values."""
        return _filled_in(item, self.known.document_of(item))

    def require_namespace(self, named: RequestedObject) -> None:
        """Raise RefusedError if the namespace of a new object is known not to exist."""
        name = named.object_name
        namespaces = self.snapshot.all(Namespace)
        # If the input has no Namespace objects at all, it is not known which ones exist.
        if name.namespace and self.initial.all(Namespace) and name.namespace not in namespaces:
            raise NoNamespaceError(
                f"no Namespace {name.namespace} for {name}", code="no-such-object"
            )

    def send(self, named: RequestedObject, method: WriteMethod, last: Value | None = None) -> Write:
        """Check, merge, validate and store a manifest. `last` is the previous one, if known.

        Raises RefusedError if the verb is CREATE and the object exists.
        """
        if method.verb is Verb.CREATE and self._find(named) is not None:
            raise RefusedError(f"{named.object_name} exists already")
        old = self.stored(named)
        try:
            write, manifest = self._check_manifest(Write(old, old, named), method)
            write = self._merge_and_store(write, replace(named, manifest=manifest), method, last)
        except WrongTypeError as error:
            return _with_wrong_type(write, error)
        except RecursionError as error:
            raise KschedxError(
                "nested-too-deep", f"{named.object_name}: nested too deep"
            ) from error
        # The next apply needs the manifest. `kubectl create` records it only with --save-config.
        is_recorded = method.verb is not Verb.CREATE or method.mode is ApplyMode.CLIENT_SIDE
        if is_recorded and not write.refusals:
            self.known.remember_manifest(named.object_name, method.tool, manifest)
        return write

    def put(self, added: Snapshot) -> None:
        """Store objects in place of any with their names, without defaults or validation."""

        def without_replaced(by_object: Mapping[Any, Any]) -> dict[Any, Any]:
            return {key: value for key, value in by_object.items() if key not in added.sources}

        now = self.snapshot
        items = (
            with_state_of_stored(item, now)
            for by_key in added.objects.values()
            for item in by_key.values()
        )
        self.snapshot = replace(
            now.with_objects(items),
            sources={**now.sources, **added.sources},
            unknown=without_replaced(now.unknown) | dict(added.unknown),
            originals=without_replaced(now.originals) | dict(added.originals),
        )

    def update(self, old: Object, document: Any, manager: str = "") -> Write:
        """Store `document`, an edited copy of the object `old`, in the name of a field manager."""
        named = RequestedObject.of(old)
        before = self.document(old)
        schema = schema_in(before)
        check = SchemaCheck(document, schema)
        # Report only the mistakes that the edit adds.
        old_check = SchemaCheck(before, schema)
        wrong = [
            as_invalid(each) for each in check.wrong_types if each not in old_check.wrong_types
        ]
        unknown = (each for each in check.unknown if each not in old_check.unknown)
        ignored = tuple(as_invalid(each, ValidationFault.UNKNOWN_FIELD) for each in unknown)
        name = value_at(document, "metadata.name")
        namespace = value_at(document, "metadata.namespace") or old.namespace
        if name != old.name or namespace != old.namespace:
            wrong.append(InvalidField("", "its name and namespace cannot be changed"))
        write = Write(old, old, named, problems=tuple(wrong), ignored=ignored)
        if wrong:
            return write
        proposal = Proposal(
            named=named,
            after=check.pruned if ignored else document,
            before=before,
            old=old,
            is_whole=self.is_whole(old),
            method=WriteMethod(manager=manager),
        )
        try:
            return self._validate_and_store(write, proposal)
        except WrongTypeError as error:
            return _with_wrong_type(write, error)

    def delete(self, named: RequestedObject, *, orphans: bool = False) -> Write:
        """Remove an object. With `orphans`, the pods that it owns stay.

        Raises RefusedError for a protected namespace or a system PriorityClass.
        """
        old = self.stored(named)
        known = self._find(named)
        name = named.object_name
        is_system = isinstance(old, PriorityClass) and old.name in SYSTEM_PRIORITIES
        if is_system or (isinstance(old, Namespace) and old.name in PROTECTED_NAMESPACES):
            raise RefusedError(f"the API server does not delete {name}")
        if orphans and isinstance(old, Rollable) and known is not None:
            self._orphaned[name] = old, known
        else:
            self.revisions.forget(name)
        self.known.forget(name)
        self.touched.add(name)
        self.deleted |= {name}
        if old is not None:
            self.snapshot = self.snapshot.without_object(type(old), key_of(old))
        return Write(old, None, named, known.document if known else None, orphans=orphans)

    def _find(self, named: RequestedObject) -> KnownDocument | None:
        """Return the stored object as plain values; None if it does not exist or is not known.

        If the manifest has another API version, only the fields of the typed object are returned.
        """
        item = self.stored(named)
        if named.type is None:
            known = self.known.document_of_untyped(named.object_name)
        else:
            known = None if item is None else self.known.document_of(item)
        version = value_at(named.manifest, "apiVersion")
        if known is None or version in (None, known.document.get("apiVersion")):
            return known
        if isinstance(item, APPLIED_WORKLOADS):  # All versions of a workload have the same fields.
            return known
        return None if item is None else self.known.partial_document_of(item)

    def _check_manifest(self, write: Write, method: WriteMethod) -> tuple[Write, Value]:
        """Check a manifest against its schema and against the stored object's identity.

        Return the write with the problems, and the part of the manifest that the server uses.
        """
        assert write.named is not None
        named = write.named
        manifest = dict(named.manifest or {})
        problems: list[InvalidField] = []
        version = str(manifest.get("apiVersion") or "")
        kind = str(manifest.get("kind") or "")
        if refusal := refusal_if_not_served(version, kind, self.release):
            problems.append(refusal)
        # SOPS adds the top-level key "sops" to a manifest that it encrypts.
        is_encrypted = method.may_replace_variables and manifest.pop("sops", None) is not None

        check = SchemaCheck(manifest, schema_in(manifest))
        for violation in check.wrong_types:
            # A variable, as in `replicas: ${COUNT}`, may get the right type before it is sent.
            if not (method.may_replace_variables and is_placeholder(violation.subject)):
                problems.append(as_invalid(violation))
        sent_paths = self._unknown_fields_sent(named, method) if check.unknown else ()
        unknown = tuple(
            as_invalid(violation, ValidationFault.UNKNOWN_FIELD)
            for violation in check.unknown
            if violation.segments in sent_paths
        )
        if check.repeated and method.is_server_side_apply(self._owners(named)):
            problems += map(as_invalid, check.repeated)
        problems += self._failed_preconditions(named, method)

        # Unknown fields are left out by the tool, or refused by the server, or else ignored by it.
        if method.drops_unknown_fields and not check.wrong_types:
            write = replace(write, dropped=unknown)
        elif method.is_strict:
            problems += unknown
        else:
            write = replace(write, ignored=unknown)
        is_malformed = is_encrypted or bool(check.wrong_types)
        write = replace(write, problems=tuple(problems), is_malformed=is_malformed)
        return write, _writable_part(check.pruned, named)

    def _failed_preconditions(
        self, named: RequestedObject, method: WriteMethod
    ) -> Iterator[InvalidField]:
        """Yield the refusals that a uid or a resourceVersion in the manifest causes."""
        # Both values are unknown without a real cluster, and after a simulated write.
        if self.initial.assumed_nodes or self.known.was_written(named.object_name):
            return
        manifest = dict(named.manifest or {})
        known = self._find(named)
        if known is None:
            is_absent = named.type is not None and self.initial.read(named.type, named.namespace)
            if is_absent and method.is_server_side_apply(FieldOwners()):
                yield from uid_without_object(manifest)
            return
        yield from outdated_fields(manifest, known.document)
        if method.may_be_client_side_apply and method.tool in (KUBECTL, None):
            owners = self._owners(named)
            # `owners.by` is set if a deploy tool, such as Argo CD, has made the last apply.
            was_applied_by_kubectl = owners.server_side is False and not owners.by
            if method.tool or was_applied_by_kubectl:
                yield from dropped_resource_version(named, known.document)

    def _unknown_fields_sent(self, named: RequestedObject, method: WriteMethod) -> set[Segments]:
        """Return the paths of a manifest's unknown fields, except the nulls that the tool drops."""
        manifest = dict(named.manifest or {})
        known = self._find(named)
        schema = schema_in(manifest)
        if (
            is_older(self.release.unsupported_version, _VALIDATES_FIELDS)
            and method.mode is ApplyMode.CLIENT_SIDE
        ):
            manifest = without_ignored_nulls(manifest, None, schema)
        elif method.may_be_client_side_apply:
            manifest = without_ignored_nulls(manifest, known and known.document, schema)
        return {violation.segments for violation in SchemaCheck(manifest, schema).unknown}

    def _owners(self, named: RequestedObject) -> FieldOwners:
        if (known := self._find(named)) is None:
            return FieldOwners()
        return self.known.owners(named.object_name, self.stored(named), known)

    def _merge_and_store(
        self, write: Write, named: RequestedObject, method: WriteMethod, last: Value | None
    ) -> Write:
        """Merge a checked manifest into the stored object, then validate and store the result."""
        name = named.object_name
        old = write.old
        known = self._find(named)
        if old is None and is_partial_copy(named.manifest):
            return self._create_partial_copy(write, named, method)
        if old is None and name in self._orphaned:
            return self._recreate_orphaned(write, named, method)
        owners = self._owners(named)
        if known is not None and last is None:
            last = self.known.last_manifest(name, known, method.tool, owners)
        if last is not None:  # the server has not stored its unknown fields either
            last = SchemaCheck(last, schema_in(last)).pruned
        proposal, apply = propose_version(named, method, StoredObject(old, known, owners), last)
        if apply is not None:
            problems = *write.problems, *apply.conflicts()
            write = replace(write, problems=problems, overwrites=apply.overwrites)
        if self._is_stored_object_known(named, old, known):
            return self._validate_and_store(write, proposal)

        # The input does not show the stored object well, so validate against a stand-in for it.
        if last is not None:
            last_item = (
                None if named.type is None else typed_with_defaults(last, named.type, self.release)
            )
            stand_in = StoredObject(last_item, KnownDocument(with_string_data_encoded(last)))
        elif self.snapshot.assumed_nodes:  # There is no real cluster, so the object counts as new.
            stand_in = StoredObject(None, None)
        else:
            stand_in = StoredObject(old, known)
        from_stand_in, _ = propose_version(named, method, stand_in, last)
        from_stand_in = replace(from_stand_in, is_stored=False)
        to_store = from_stand_in if named.type is None else proposal
        return self._validate_and_store(write, to_store, from_stand_in)

    def _is_stored_object_known(
        self, named: RequestedObject, old: Object | None, known: KnownDocument | None
    ) -> bool:
        """Return whether enough is known of the stored object to validate a change against it."""
        if named.type in (*WORKLOADS, Pod) or self.known.was_written(named.object_name):
            return True
        # An old snapshot file has only the selector of a Service.
        is_old_snapshot = isinstance(old, Service) and not old.spec.type
        return known is not None and not (self.snapshot.assumed_nodes or is_old_snapshot)

    def _recreate_orphaned(
        self, write: Write, named: RequestedObject, method: WriteMethod
    ) -> Write:
        """Create a workload again after its deletion with `--cascade=orphan`.

        It adopts the old pods, and replaces them only if its template differs. So it is stored
        like an update of the deleted workload, but validated like a new object.
        """
        deleted = StoredObject(*self._orphaned[named.object_name])
        as_update, _ = propose_version(named, replace(method, verb=Verb.REPLACE), deleted, None)
        if method.verb is Verb.CREATE:  # Its dry run is sent with the manager of `kubectl create`.
            as_update = replace(as_update, method=method)
        as_new, _ = propose_version(named, method, StoredObject(None, None), None)
        write = self._validate_and_store(write, as_update, as_new)
        if not write.refusals:
            del self._orphaned[named.object_name]
        return write

    def _create_partial_copy(
        self, write: Write, named: RequestedObject, method: WriteMethod
    ) -> Write:
        """Create an object from a copy that lacks some fields. It is treated like an edit."""
        name = named.object_name
        after = without_copy_mark(dict(named.manifest or {}))
        edited = replace(named, manifest=None)
        as_new = Proposal(named=edited, after=after, is_whole=False, method=method)
        if name not in self._orphaned:
            return self._validate_and_store(write, as_new)
        old, known = self._orphaned[name]
        as_update = replace(as_new, old=old, before=_filled_in(old, known))
        write = self._validate_and_store(write, as_update, as_new)
        if not write.refusals:
            del self._orphaned[name]
        return write

    def _validate_and_store(
        self, write: Write, proposal: Proposal, to_validate: Proposal | None = None
    ) -> Write:
        """Validate `proposal`, or `to_validate` in its place, and store it unless it is refused."""
        proposal = proposal.with_typed_object(self.snapshot, self.release)
        if to_validate is None:
            to_validate = proposal
        else:
            to_validate = to_validate.with_typed_object(self.snapshot, self.release)
        problems = problems_of(to_validate, self.snapshot, self.release, self.leaving)
        if write.is_malformed:  # The malformed values were pruned, and would seem to be missing.
            problems = [each for each in problems if each.fault is not ValidationFault.VALUE]
        write = replace(
            write,
            new=proposal.new,
            before=proposal.before,
            after=proposal.after,
            compare=cache(proposal.changes),
            is_fully_compared=proposal.is_fully_compared,
            problems=(*write.problems, *problems),
        )
        if write.is_fully_compared and not (write.changes_spec or write.changes):
            write = replace(write, new=write.old)
        # The real server would refuse a partial copy for the fields that it lacks.
        is_partial = proposal.manifest is None and write.old is None
        uses_dry_runs = self.initial.dry_runs is not None and not is_partial
        if uses_dry_runs and not (write.refusals or write.is_unchanged):
            write = self._with_dry_run(write, proposal)
            if not write.refusals:
                self.touched.add(write.name)
        return write if write.refusals else self._store(write, proposal)

    def _with_dry_run(self, write: Write, proposal: Proposal) -> Write:
        """Return the write with the answer of its dry run, or else with the question to send."""
        if (question := dry_run_question_for(write, proposal, self.initial, self.snapshot)) is None:
            return write
        if write.name in self.deleted:  # The real server still has the object.
            question = replace(question, verb="create")
        if (answer := (self.initial.dry_runs or {}).get(question.key)) is None:
            return replace(write, dry_run=DryRunResult(question=question))
        # The server has not seen the edits of a fix, such as a higher maximum of a LimitRange.
        as_asked = self.initial.as_read or self.initial
        admissions = Admission(as_asked, self.release), Admission(self.snapshot, self.release)
        earlier = self._earlier_steps(write, proposal, answer.of_object)
        return with_dry_run_answer(write, question, answer, earlier, admissions)

    def _earlier_steps(self, write: Write, proposal: Proposal, reply: Reply) -> EarlierSteps:
        """Return what the earlier requests have done, which the real server's `reply` ignores."""

        def is_refused_in(cluster: Snapshot) -> bool:
            problems = problems_of(proposal, cluster, self.release, ())
            return any(problem.is_certain for problem in problems)

        name = write.name
        was_updated = name in self.touched and name not in self.deleted
        # Admission, which answers Forbidden, reads other objects. Validation does not.
        ends_refusal = (
            reply.is_forbidden and is_refused_in(self.initial) and not is_refused_in(self.snapshot)
        )
        return EarlierSteps(
            {other for other in self.touched if other != name or write.old is None},
            self.deleted,
            has_changed_object=was_updated and self.known.was_written(name),
            ends_refusal=ends_refusal,
        )

    def _store(self, write: Write, proposal: Proposal) -> Write:
        """Store an accepted write, with the template annotations that the simulation needs."""
        old = proposal.old
        new = write.new
        with_start = partial(
            with_start_in_template, cluster=self.initial, is_draft=proposal.may_replace_variables
        )
        if isinstance(old, APPLIED_WORKLOADS) and isinstance(new, Workload):
            # The template may change in a field that the snapshot file lacks.
            may_hide_change = not proposal.is_whole and new.templates == old.templates
            if may_hide_change and (fields := describe_added_settings(old, new, self.initial)):
                new = new.with_template_annotation(CHANGED_FIELDS_ANNOTATION, fields)
            new = self.revisions.add(old, new, proposal, with_start)
        elif isinstance(new, Workload) and old is None:
            new = with_start(new)
        elif isinstance(new, PodOwner) and new.runs_on_schedule:
            new = with_marked_template(new, proposal, self.initial)
        has_new_template = isinstance(new, Workload) and (
            old is None or templates_of(old) != new.templates
        )
        if isinstance(new, Workload) and has_new_template and write.dry_run.is_accepted:
            new = with_real_pod(new, write.dry_run)
        # The fault OF_PODS means that the server accepts the workload, but refuses its pods.
        pod_problems = (
            each for each in write.problems if each.fault is ValidationFault.OF_PODS and each.path
        )
        if isinstance(new, PodOwner) and (invalid := next(pod_problems, None)):
            new = new.with_template_annotation(INVALID_POD_ANNOTATION, invalid.message)
        after = without_revision_name(proposal.after)
        self.known.store(write.name, KnownDocument(after, proposal.is_whole))
        if new is not None:
            self.snapshot = self.snapshot.with_objects([new])
        return replace(write, new=new)


def _filled_in(item: Object, known: KnownDocument) -> Value:
    """Return a copy of the known document of `item`, with all that kubectl is known to print."""
    document = copy.deepcopy(known.document)
    if hasattr(item, "spec") and not isinstance(document.get("spec"), dict):
        document["spec"] = {}
    for container in containers_in(document):
        container.setdefault("resources", {})  # a server always writes it
    if not known.is_whole:
        add_start_settings(pod_spec_in(document) or {}, item)
    return document


def _writable_part(manifest: Value, named: RequestedObject) -> Value:
    """Return a manifest without the metadata and the status that only the server sets."""
    all_metadata = manifest.get("metadata") or {}
    metadata = {key: all_metadata[key] for key in WRITABLE_METADATA if key in all_metadata}
    metadata["name"] = named.name
    if namespace := named.object_name.namespace:
        metadata["namespace"] = namespace
    writable = manifest | {"metadata": metadata}
    if named.type is not Node:  # A Node is created with its status, which has its capacity.
        writable.pop("status", None)
    return writable


def _with_wrong_type(write: Write, error: WrongTypeError) -> Write:
    """Return the write as refused, because its object cannot be converted to the typed form."""
    refusal = InvalidField("", str(error), fault=ValidationFault.VALUE)
    return replace(write, problems=write.problems or (refusal,), is_malformed=True)
