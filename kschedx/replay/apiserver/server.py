"""A simulated API server: what it would store for each request, or why it would refuse it.

Every simulated command, such as `kubectl apply` or `helm upgrade`, writes its objects through a
`Server`. A manifest is checked against its schema, merged into the stored object, validated, and
then stored in the server's snapshot of the cluster.

`named` is the object that a request names, with its manifest. `named.type` is None if its kind has
no typed form. A snapshot has `is_invented` if there is no real cluster, as with
`check --no-cluster`.
"""

import copy
from collections.abc import Collection, Iterable, Iterator, Mapping
from functools import cache, partial
from typing import Any, Final, Self

from kschedx.base.errors import KschedxError
from kschedx.base.nested_values import text_at, value_at
from kschedx.base.record import replace
from kschedx.input.files.gitops_objects import GITOPS_KINDS
from kschedx.model.api.convert import WrongTypeError
from kschedx.model.api.core import Namespace, Service
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import ResourceQuota
from kschedx.model.api.release import Release
from kschedx.model.api.reply import Reply
from kschedx.model.api.saved_facts import FieldOwners
from kschedx.model.api.scheduling import SYSTEM_PRIORITIES, PriorityClass
from kschedx.model.api.schema import ANY, Value, gitops_schema_of
from kschedx.model.api.validation import InvalidField, ValidationFault
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import (
    PodOwner,
    Workload,
)
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import templates_of
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.admission.requirements import CONFIG_KINDS
from kschedx.model.snapshot.admission.unread_fields import (
    describe_added_settings,
    with_start_in_template,
)
from kschedx.model.snapshot.coverage import Found, Unknown
from kschedx.model.snapshot.kinds import APPLIED_WORKLOADS, WORKLOADS
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.apiserver.definitions.lookup import Definitions, KindLookup
from kschedx.replay.apiserver.dry_runs.earlier_steps import EarlierSteps
from kschedx.replay.apiserver.dry_runs.questions import (
    DryRunQuestion,
    dry_run_question_for,
    question_for_patch,
    with_dry_run_answer,
    with_real_pod,
)
from kschedx.replay.apiserver.errors import NoNamespaceError, Objection, RefusedError
from kschedx.replay.apiserver.merging.controller_state import with_state_of_stored
from kschedx.replay.apiserver.merging.cron_jobs import with_marked_template
from kschedx.replay.apiserver.merging.new_version import propose_version
from kschedx.replay.apiserver.method import NO_INTENT, ApplyMode, RolloutIntent, Verb, WriteMethod
from kschedx.replay.apiserver.objects.documents import (
    typed_with_defaults,
    with_string_data_encoded,
)
from kschedx.replay.apiserver.objects.fetching import fetch_written_objects, served_kind_of
from kschedx.replay.apiserver.objects.known import KnownObjects, filled_in
from kschedx.replay.apiserver.objects.named import RequestedObject
from kschedx.replay.apiserver.objects.partial_copies import is_partial_copy
from kschedx.replay.apiserver.objects.revisions import Revisions
from kschedx.replay.apiserver.objects.version import NO_VERSION, Knowledge, Version
from kschedx.replay.apiserver.proposal import Proposal
from kschedx.replay.apiserver.validation.fields import SchemaCheck
from kschedx.replay.apiserver.validation.manifests import ManifestCheck, minor_for_fields
from kschedx.replay.apiserver.validation.object_counts import over_count_quota
from kschedx.replay.apiserver.validation.refusals import (
    as_invalid,
    other_type_of_secret,
    problems_of,
)
from kschedx.replay.apiserver.write import (
    Deleted,
    DryRunResult,
    Refused,
    Stored,
    Validation,
    Write,
    schema_in,
)
lazy from kschedx.replay.apiserver.definitions.validation import validate_by_definition
lazy from kschedx.replay.apiserver.validation.gitops_validation import validate_by_own_rules

PROTECTED_NAMESPACES: Final = ("default", "kube-public", "kube-system")
"""The namespaces that the API server refuses to delete."""


class Server:
    """The objects of a cluster, as the requests so far have left them."""

    def __init__(self, snapshot: Snapshot, release: Release) -> None:
        self.initial = snapshot
        """The cluster before all requests."""
        self.snapshot = snapshot
        """The cluster now. A caller that runs controllers between two requests replaces it."""
        self.release = release
        self.known = KnownObjects(snapshot, release)
        self.revisions = Revisions(snapshot)
        self.definitions = Definitions(snapshot)
        self.leaving: Collection[ObjectName] = ()
        """The objects that the deploy tool may prune before it writes the others."""
        self.leaves_gitops_objects = False
        """Whether the caller validates the objects of Argo CD and Flux, as `check` does."""
        self.touched: set[ObjectName] = set()
        """The objects whose state differs on the real server, which is only sent dry runs."""
        self.deleted: frozenset[ObjectName] = frozenset()
        """The objects that an earlier request has deleted."""
        self._orphaned: dict[ObjectName, Version] = {}
        """The workloads that were deleted without their pods. A successor adopts these pods."""

    def copy(self) -> Self:
        """Return a copy of the server. Writes to the copy do not affect the original."""
        other = copy.copy(self)
        other.known = self.known.copy()
        other.revisions = self.revisions.copy()
        other.definitions = self.definitions.copy()
        other._orphaned = dict(self._orphaned)
        other.touched = set(self.touched)
        return other

    def find_stored(self, named: RequestedObject) -> Object | None:
        """Return the typed object; None if it does not exist, or if snapshots lack its kind."""
        return self.snapshot.get(named.type, named.object_name.key) if named.type else None

    def why_unknown(self, named: RequestedObject) -> Unknown | None:
        """Return why an object may exist although the server lacks it; None if that is known."""
        name = named.object_name
        if self.known.was_written(name) or self.find_stored(named) is not None:
            return None
        found: Found[object]
        if named.type is not None and name.kind not in CONFIG_KINDS:
            found = self.initial.find(named.type, str(name.key))
        else:
            found = self.known.find_untyped(name)
        return found if isinstance(found, Unknown) else None

    def fetch(self, objects: Iterable[RequestedObject]) -> None:
        """Ask a live cluster for the stored versions and the schemas of objects to be written."""
        if self.initial.api.is_live:
            fetch_written_objects(list(objects), self.initial, self.definitions, self.known)

    def known_fields_of(self, item: Object) -> Knowledge:
        """Return which fields `document(item)` has."""
        return self.known.version_of(item).known_fields

    def document(self, item: Object) -> Value:
        """Return a copy of a stored object as plain values."""
        return filled_in(self.known.version_of(item)).document

    def require_namespace(self, named: RequestedObject) -> None:
        """Raise RefusedError if the namespace of a new object is known not to exist."""
        name = named.object_name
        # If the input has no Namespace objects at all, it is not known which ones exist.
        is_known = self.initial.all(Namespace) and self.initial.coverage.covers(name.namespace)
        if name.namespace and is_known and not self.snapshot.get(Namespace, name.namespace):
            raise NoNamespaceError(name)

    def send(
        self, named: RequestedObject, method: WriteMethod, last: Value | None = None
    ) -> Stored | Refused:
        """Check, merge, validate and store a manifest. `last` is the previous one, if known.

        Raises RefusedError if the verb is CREATE and the object exists.
        """
        if method.verb is Verb.CREATE and self._find(named).document:
            raise RefusedError(
                f"{named.object_name} exists already",
                subject=Objection.EXISTS.of(named.object_name),
            )
        old = self.find_stored(named)
        unknown = self.why_unknown(named)
        try:
            validation, manifest = self._check_manifest(named, method).run()
            write = self._merge_and_store(named, validation, manifest, method, last)
        except WrongTypeError as error:
            write = _with_wrong_type(old, named, validation, error)
        except RecursionError as error:
            raise KschedxError(
                "nested-too-deep", f"{named.object_name}: nested too deep"
            ) from error
        # The next apply needs the manifest. `kubectl create` records it only with --save-config.
        is_recorded = method.verb is not Verb.CREATE or method.mode is ApplyMode.CLIENT_SIDE
        if is_recorded and isinstance(write, Stored):
            self.known.remember_manifest(named.object_name, method.tool, manifest)
        if unknown is None or write.before.is_stored:
            return write
        return replace(write, before=Version(unknown=unknown))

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
            coverage=now.coverage.with_objects_from(added.coverage, added.sources),
            original_documents=without_replaced(now.original_documents)
            | dict(added.original_documents),
        )

    def update(
        self, old: Object, document: Any, manager: str = "", intent: RolloutIntent = NO_INTENT
    ) -> Stored | Refused:
        """Store `document`, an edited copy of the object `old`, in the name of a field manager."""
        before = filled_in(self.known.version_of(old))
        return self.update_version(RequestedObject.of(old), before, document, manager, intent)

    def update_version(
        self,
        named: RequestedObject,
        before: Version,
        document: Any,
        manager: str,
        intent: RolloutIntent = NO_INTENT,
    ) -> Stored | Refused:
        """Do as `update` does, for a stored object that need not have a typed form."""
        old = before.typed_object
        definition = self._look_up(before.document).definition
        schema = definition.schema if definition else schema_in(before.document)
        minor = minor_for_fields(self.release)
        check = SchemaCheck(document, schema, minor)
        # Report only the mistakes that the edit adds.
        old_check = SchemaCheck(before.document, schema, minor)
        wrong = [
            as_invalid(each) for each in check.wrong_types if each not in old_check.wrong_types
        ]
        unknown = (each for each in check.unknown if each not in old_check.unknown)
        ignored = tuple(as_invalid(each, ValidationFault.UNKNOWN_FIELD) for each in unknown)
        name = value_at(document, "metadata.name")
        namespace = value_at(document, "metadata.namespace") or named.namespace
        if name != named.name or namespace != named.namespace:
            wrong.append(InvalidField("", "its name and namespace cannot be changed"))
        validation = Validation(problems=tuple(wrong), ignored_by_server=ignored)
        if wrong:
            return Refused(Version(old), Version(old), named, validation)
        after = Version(None, check.pruned if ignored else document, before.known_fields)
        method = WriteMethod(manager=manager)
        proposal = Proposal(
            requested_object=named, before=before, after=after, method=method, intent=intent
        )
        try:
            return self._validate_and_store(named, validation, proposal)
        except WrongTypeError as error:
            return _with_wrong_type(old, named, validation, error)

    def delete(self, named: RequestedObject, *, orphans: bool = False) -> Deleted:
        """Remove an object. With `orphans`, the pods that it owns stay.

        Raises RefusedError for a protected namespace or a system PriorityClass.
        """
        known = self._find(named)
        if not known.is_stored:
            known = Version(unknown=self.why_unknown(named))
        old = known.typed_object
        name = named.object_name
        is_system = isinstance(old, PriorityClass) and old.name in SYSTEM_PRIORITIES
        if is_system or (isinstance(old, Namespace) and old.name in PROTECTED_NAMESPACES):
            raise RefusedError(
                f"the API server does not delete {name}", subject=Objection.PROTECTED.of(name)
            )
        if orphans and isinstance(old, Rollable):
            self._orphaned[name] = known
        else:
            self.revisions.forget(name)
        self.known.forget(name)
        self.touched.add(name)
        self.deleted |= {name}
        if old is not None:
            self.snapshot = self.snapshot.without_object(type(old), key_of(old))
        return Deleted(known, requested_object=named, orphans_dependents=orphans)

    def _find(self, named: RequestedObject) -> Version:
        """Return the stored object; NO_VERSION if it does not exist or is not known.

        If the manifest has another API version, only the fields of the typed object are returned.
        """
        item = self.find_stored(named)
        if named.type is None:
            known = self.known.version_of_untyped(named.object_name)
        else:
            known = NO_VERSION if item is None else self.known.version_of(item)
        if value_at(named.manifest, "apiVersion") in (None, known.document.get("apiVersion")):
            return known
        if isinstance(item, APPLIED_WORKLOADS):  # All versions of a workload have the same fields.
            return known
        return NO_VERSION if item is None else self.known.snapshot_version_of(item)

    def _check_manifest(self, named: RequestedObject, method: WriteMethod) -> ManifestCheck:
        stored = self._find(named)
        was_read = named.type is not None and self.initial.was_read(named.type, named.namespace)
        # The uid and the version are unknown without a real cluster, and after a simulated write.
        is_real = not (self.initial.is_invented or self.known.was_written(named.object_name))
        return ManifestCheck(
            named,
            method,
            self.release,
            self._look_up(dict(named.manifest or {})),
            stored,
            self._owners(named),
            has_real_identity=is_real and (was_read or bool(stored.document)),
        )

    def _look_up(self, document: Value) -> KindLookup:
        api_version, kind = text_at(document, "apiVersion"), text_at(document, "kind")
        found = self.definitions.look_up(api_version, kind)
        if self.leaves_gitops_objects and (api_version.rpartition("/")[0], kind) in GITOPS_KINDS:
            is_known = found.definition or gitops_schema_of(api_version, kind) is not ANY
            return KindLookup(is_validated_elsewhere=bool(is_known or found.refusal))
        return found

    def _owners(self, named: RequestedObject) -> FieldOwners:
        known = self._find(named)
        return (
            self.known.field_owners(named.object_name, known) if known.document else FieldOwners()
        )

    def _merge_and_store(
        self,
        named: RequestedObject,
        validation: Validation,
        manifest: Value,
        method: WriteMethod,
        last: Value | None,
    ) -> Stored | Refused:
        """Merge a checked `manifest` into the stored object, then validate and store the result."""
        name = named.object_name
        checked = replace(named, manifest=manifest)
        stored = self._find(checked)
        if stored.typed_object is None and (is_partial_copy(named) or name in self._orphaned):
            return self._create_copy_or_successor(named, validation, manifest, method)
        owners = self._owners(checked)
        if stored.document and last is None:
            last = self.known.last_manifest(name, stored, method.tool, owners)
        if last is not None:  # the server has not stored its unknown fields either
            definition = self._look_up(last).definition
            last = SchemaCheck(last, definition.schema if definition else schema_in(last)).pruned
        proposal, apply = propose_version(checked, method, stored, last, owners)
        if apply is not None:
            validation = validation.with_problems(apply.conflicts())
            validation = replace(validation, overwritten_fields=apply.overwrites)
        if self._can_validate_against(named, stored):
            return self._validate_and_store(named, validation, proposal)
        stand_in = self._stand_in_for(named, stored, last)
        from_stand_in, _ = propose_version(checked, method, stand_in, last)
        to_store = from_stand_in if named.type is None else proposal
        return self._validate_and_store(named, validation, to_store, from_stand_in)

    def _can_validate_against(self, named: RequestedObject, stored: Version) -> bool:
        """Return whether enough is known of the stored object to validate a change against it."""
        if named.type in (*WORKLOADS, Pod) or self.known.was_written(named.object_name):
            return True
        # An old snapshot file has only the selector of a Service.
        is_old_snapshot = (
            isinstance(stored.typed_object, Service) and not stored.typed_object.spec.type
        )
        return bool(stored.document) and not (self.snapshot.is_invented or is_old_snapshot)

    def _stand_in_for(self, named: RequestedObject, stored: Version, last: Value | None) -> Version:
        """Return the version to validate against if the input does not show `stored` well."""
        if last is not None:
            typed = typed_with_defaults(last, named.type, self.release) if named.type else None
            return Version(typed, with_string_data_encoded(last), Knowledge.MANIFEST_ONLY)
        # Without a real cluster, the object counts as new.
        if self.snapshot.is_invented or not stored.document:
            return NO_VERSION
        # Like a manifest, the Service of an old snapshot file lacks what the cluster has filled in.
        return replace(stored, known_fields=Knowledge.MANIFEST_ONLY)

    def _create_copy_or_successor(
        self, named: RequestedObject, validation: Validation, manifest: Value, method: WriteMethod
    ) -> Stored | Refused:
        """Create an object from a partial copy, or again after a deletion with `--cascade=orphan`.

        A copy that lacks some fields is treated like an edit. The successor of a deleted workload
        adopts the old pods, and replaces them only if its template differs. So it is stored like an
        update of the deleted workload, but validated like a new object.
        """
        deleted = self._orphaned.get(named.object_name)
        if is_partial_copy(named):
            after = Version(None, dict(manifest), Knowledge.SNAPSHOT_ONLY)
            as_new = Proposal(
                requested_object=replace(named, manifest=None), after=after, method=method
            )
            if deleted is None:
                return self._validate_and_store(named, validation, as_new)
            as_update = replace(
                as_new, before=replace(filled_in(deleted), known_fields=after.known_fields)
            )
        else:
            assert deleted is not None
            checked = replace(named, manifest=manifest)
            as_update, _ = propose_version(checked, replace(method, verb=Verb.REPLACE), deleted)
            if method.verb is Verb.CREATE:  # Its dry run has the manager of `kubectl create`.
                as_update = replace(as_update, method=method)
            as_new, _ = propose_version(checked, method, NO_VERSION)
        write = self._validate_and_store(named, validation, as_update, as_new, is_successor=True)
        if isinstance(write, Stored):
            del self._orphaned[named.object_name]
        return write

    def _validate_and_store(
        self,
        named: RequestedObject,
        validation: Validation,
        proposal: Proposal,
        to_validate: Proposal | None = None,
        *,
        is_successor: bool = False,
    ) -> Stored | Refused:
        """Validate `proposal`, or `to_validate` in its place, and store it unless it is refused.

        `validation` has what was found so far. With `is_successor`, the proposal updates a deleted
        workload, so the write is a creation.
        """
        proposal = proposal.with_typed_object(self.snapshot, self.release)
        if to_validate is None:
            to_validate = proposal
        else:
            to_validate = to_validate.with_typed_object(self.snapshot, self.release)
        problems = problems_of(to_validate, self.snapshot, self.release, self.leaving)
        problems += self._over_count_quota(named, to_validate)
        if named.object_name not in self.touched:
            problems += other_type_of_secret(to_validate, self.initial)
        if not validation.refusals:
            by_definition = self._validate_custom_resource(to_validate)
            problems += by_definition.problems
            validation = replace(
                validation,
                has_definition=by_definition.has_definition,
                why_untested=validation.why_untested or by_definition.why_untested,
            )
        if validation.is_malformed:  # The malformed values were pruned, and would seem missing.
            problems = [each for each in problems if each.fault is not ValidationFault.VALUE]
        before = replace(proposal.before, typed_object=None) if is_successor else proposal.before
        write = Stored(
            before,
            proposal.after,
            named,
            validation.with_problems(problems),
            compute_changes=cache(proposal.changes),
            is_fully_compared=proposal.is_fully_compared,
            last_applied=proposal.last_applied,
        )
        if write.is_fully_compared and not (write.changes_spec or write.changes):
            write = replace(write, after=replace(write.after, typed_object=before.typed_object))
        # The real server would refuse a partial copy for the fields that it lacks.
        is_partial = proposal.manifest is None and before.typed_object is None and named.type
        uses_dry_runs = self.initial.dry_run_answers is not None and not is_partial
        if uses_dry_runs and not (write.validation.refusals or write.is_unchanged):
            if question := dry_run_question_for(write, proposal, self.initial, self.snapshot):
                if write.name in self.deleted:  # The real server still has the object.
                    question = replace(question, verb="create")
                write = self._with_dry_run(write, question, proposal)
            if not write.validation.refusals:
                self.touched.add(write.name)
        result = write.unless_refused()
        return self._store(result, proposal) if isinstance(result, Stored) else result

    def _over_count_quota(self, named: RequestedObject, new: Proposal) -> Iterator[InvalidField]:
        name = named.object_name
        is_counted = (
            named.type is None and name.kind not in CONFIG_KINDS and not new.before.document
        )
        if is_counted and self.snapshot.in_namespace(ResourceQuota, name.namespace):
            has_deleted = any(each.as_tuple[:2] == name.as_tuple[:2] for each in self.deleted)
            is_certain = not has_deleted and self.why_unknown(named) is None
            added = self.known.count_created(name.kind, name.namespace)
            yield from over_count_quota(named, self.snapshot, added, is_certain=is_certain)

    def _validate_custom_resource(self, proposal: Proposal) -> Validation:
        """Return what a custom kind's definition finds, or else the rules for Flux and Argo CD."""
        named = proposal.requested_object
        found = self._look_up(proposal.after.document)
        if definition := found.definition:
            is_unknown = not proposal.before.document and self.why_unknown(named) is not None
            return validate_by_definition(proposal, definition, is_old_unknown=is_unknown)
        is_of_gitops = (named.group, named.kind.name.partition(".")[0]) in GITOPS_KINDS
        if is_of_gitops and self.leaves_gitops_objects:
            return Validation(has_definition=found.is_validated_elsewhere)
        if not (is_of_gitops or named.kind.name == "AppProject.argoproj.io"):
            return Validation()
        return validate_by_own_rules(proposal)

    def try_patch(self, write: Stored, patch: tuple[str, Any], manager: str) -> Stored | Refused:
        """Return the patch of an object that was not read, with the result of its dry run."""
        named = write.requested_object
        kind = named and named.name and served_kind_of(named, self.definitions)
        if self.initial.dry_run_answers is None or not kind:
            return write
        question = question_for_patch(kind, write.name, patch, manager)
        return self._with_dry_run(write, question, None).unless_refused()

    def _with_dry_run(
        self, write: Stored, question: DryRunQuestion, proposal: Proposal | None
    ) -> Stored:
        """Return the write with the answer of its dry run, or else with the question to send."""
        if (answer := (self.initial.dry_run_answers or {}).get(question.key)) is None:
            return replace(write, dry_run=DryRunResult(unsent_question=question))
        # The server has not seen the edits of a fix, such as a higher maximum of a LimitRange.
        as_asked = self.initial.before_changes or self.initial
        admissions = Admission(as_asked, self.release), Admission(self.snapshot, self.release)
        earlier = self._earlier_steps(write, proposal, answer.of_object)
        return with_dry_run_answer(write, question, answer, earlier, admissions)

    def _earlier_steps(self, write: Write, proposal: Proposal | None, reply: Reply) -> EarlierSteps:
        """Return what the earlier requests have done, which the real server's `reply` ignores."""

        def is_refused_in(cluster: Snapshot) -> bool:
            problems = problems_of(proposal, cluster, self.release, ()) if proposal else ()
            return any(problem.is_certain for problem in problems)

        name = write.name
        was_updated = name in self.touched and name not in self.deleted
        # Admission, which answers Forbidden, reads other objects. Validation does not.
        ends_refusal = (
            reply.is_forbidden and is_refused_in(self.initial) and not is_refused_in(self.snapshot)
        )
        return EarlierSteps(
            {other for other in self.touched if other != name or write.before.typed_object is None},
            self.deleted,
            has_changed_object=was_updated and self.known.was_written(name),
            resolves_refusal=ends_refusal,
        )

    def _store(self, write: Stored, proposal: Proposal) -> Stored:
        """Store an accepted write, with the facts about its template that the simulation needs."""
        old = proposal.before.typed_object
        new = write.after.typed_object
        with_start = partial(
            with_start_in_template, cluster=self.initial, is_draft=proposal.may_replace_variables
        )
        if isinstance(old, APPLIED_WORKLOADS) and isinstance(new, Workload):
            # The template may change in a field that the snapshot file lacks.
            may_hide_change = (
                proposal.known_fields is Knowledge.SNAPSHOT_ONLY and new.templates == old.templates
            )
            if may_hide_change and (fields := describe_added_settings(old, new, self.initial)):
                new = new.with_template_facts(changed_fields=(fields,))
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
            each
            for each in write.validation.problems
            if each.fault is ValidationFault.OF_PODS and each.path
        )
        if isinstance(new, PodOwner) and (invalid := next(pod_problems, None)):
            new = new.with_template_facts(pod_refusal=invalid.message)
        # Later requests meet this version as the stored object, also if it began as a manifest.
        knowledge = proposal.known_fields
        if knowledge is Knowledge.MANIFEST_ONLY:
            knowledge = Knowledge.WHOLE
        self.known.store(write.name, Version(None, proposal.after.document, knowledge))
        self.definitions.note_write(proposal.after.document)
        if new is not None:
            self.snapshot = self.snapshot.with_objects([new])
        return replace(write, after=replace(write.after, typed_object=new))


def _with_wrong_type(
    old: Object | None, named: RequestedObject, validation: Validation, error: WrongTypeError
) -> Stored | Refused:
    """Return the result of a request whose object cannot be converted to the typed form."""
    refusal = InvalidField("", str(error), fault=ValidationFault.VALUE)
    validation = replace(validation, problems=validation.problems or (refusal,), is_malformed=True)
    return Stored(Version(old), Version(old), named, validation).unless_refused()
