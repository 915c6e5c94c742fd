"""Server: what the API server would store for each request, or why it would refuse it."""

import copy
from collections.abc import Collection, Iterator, Mapping
from functools import cache, partial
from typing import Any, Final, Self

from kschedx.base.errors import KschedxError
from kschedx.base.record import replace
from kschedx.model.api.core import Namespace, Service
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.release import Release, is_older
from kschedx.model.api.reply import Reply
from kschedx.model.api.scheduling import SYSTEM_PRIORITIES, PriorityClass
from kschedx.model.api.schema import Value
from kschedx.model.api.validation import Fault, InvalidField
from kschedx.model.api.workloads.workload import (
    CHANGED_FIELDS,
    INVALID_POD,
    PodOwner,
    Rollable,
    Workload,
)
from kschedx.model.cluster.ownership import templates_of
from kschedx.model.cluster.references import ObjectName
from kschedx.model.ecosystem.deploy_tools import HELM, KUBECTL
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.admission.field_owners import FieldOwners
from kschedx.model.snapshot.admission.start_settings import START, StartSettings
from kschedx.model.snapshot.admission.unread_fields import added_to_saved, with_start_in_template
from kschedx.model.snapshot.custom_resources import value_at
from kschedx.model.snapshot.files.convert import WrongTypeError
from kschedx.model.snapshot.kinds import APPLIED, WORKLOADS
from kschedx.model.snapshot.snapshot import Snapshot, decode_annotation, key_of
from kschedx.replay.apiserver.api_versions import not_served
from kschedx.replay.apiserver.apply import Apply, Method
from kschedx.replay.apiserver.controller_state import with_state_of_stored
from kschedx.replay.apiserver.cron_jobs import with_marked_template
from kschedx.replay.apiserver.differences import WRITABLE
from kschedx.replay.apiserver.documents import (
    as_stated,
    as_stored,
    as_typed,
    containers_in,
    pod_spec_in,
    with_last_applied,
)
from kschedx.replay.apiserver.dry_run import question_for, with_answer, with_real_pod
from kschedx.replay.apiserver.earlier_steps import EarlierSteps
from kschedx.replay.apiserver.errors import NoNamespaceError, RefusedError
from kschedx.replay.apiserver.fields import SchemaCheck
from kschedx.replay.apiserver.known import Known, KnownObjects
from kschedx.replay.apiserver.merge import without_idle_nulls
from kschedx.replay.apiserver.named import Named
from kschedx.replay.apiserver.preconditions import (
    dropped_version,
    outdated_fields,
    uid_without_object,
)
from kschedx.replay.apiserver.proposal import Proposal
from kschedx.replay.apiserver.revisions import Revisions
from kschedx.replay.apiserver.rules import Steps
from kschedx.replay.apiserver.validation import as_invalid, is_placeholder, problems_of
from kschedx.replay.apiserver.workload_updates import as_saved
from kschedx.replay.apiserver.write import DryRunResult, Write, schema_in

PROTECTED_NAMESPACES: Final = ("default", "kube-public", "kube-system")
_VALIDATES_FIELDS: Final = 25
"""The first release that finds unknown fields itself. Before, kubectl did, and skipped nulls."""


class Server:
    """The objects of a cluster, as the requests leave them. A refused write is not stored."""

    def __init__(self, snapshot: Snapshot, release: Release) -> None:
        self.first = snapshot
        """The cluster before all requests."""
        self.snapshot = snapshot
        """The cluster now. Whoever lets controllers act between two requests sets it anew."""
        self.release = release
        self.known = KnownObjects(snapshot, release)
        self.revisions = Revisions(snapshot)
        self.leaving: Collection[ObjectName] = ()
        """The objects that the tool may delete before it writes the others."""
        self.touched: set[ObjectName] = set()
        """The objects that the real server, which is sent only dry runs, has in another state."""
        self.deleted: frozenset[ObjectName] = frozenset()
        """Those of them that an earlier step has deleted."""
        self._orphaned: dict[ObjectName, tuple[Object, Known]] = {}
        """The workloads that were deleted without their pods, which a new one adopts."""

    def copy(self) -> Self:
        """Return a server whose writes do not reach this one."""
        other = copy.copy(self)
        other.known, other.revisions = self.known.copy(), self.revisions.copy()
        other._orphaned, other.touched = dict(self._orphaned), set(self.touched)
        return other

    def stored(self, named: Named) -> Object | None:
        """Return an object in its type; None if it is absent, or if snapshots lack its kind."""
        return self.snapshot.get(named.type, named.address.key) if named.type else None

    def is_whole(self, item: Object) -> bool:
        """Return whether `document` also has the fields that scheduling does not read."""
        return self.known.of_item(item).is_whole

    def document(self, item: Object) -> Value:
        """Return a copy of a stored object as plain values."""
        document = copy.deepcopy(self.known.of_item(item).document)
        if hasattr(item, "spec") and not isinstance(document.get("spec"), dict):
            document["spec"] = {}
        for container in containers_in(document):
            container.setdefault("resources", {})  # a server always writes it
        if (settings := decode_annotation(item, START, StartSettings)) and not self.is_whole(item):
            _add_saved(pod_spec_in(document) or {}, as_document(settings.saved))
        return document

    def require_namespace(self, named: Named) -> None:
        """Raise RefusedError if the namespace of a new object is known not to exist."""
        name, known = named.address, self.snapshot.all(Namespace)
        if name.namespace and self.first.all(Namespace) and name.namespace not in known:
            raise NoNamespaceError(
                f"no Namespace {name.namespace} for {name}", code="no-such-object"
            )

    def create(self, named: Named, method: Method) -> Write:
        """Store a new object. Raises RefusedError if it exists."""
        if self._find(named) is not None:
            raise RefusedError(f"{named.address} exists already")
        creating = replace(method, creates=True)
        return self._write(named, creating, None, is_applied=method.server_side is False)

    def apply(self, named: Named, method: Method, last: Value | None = None) -> Write:
        """Create or update an object from its manifest. `last` is the one before, if known."""
        return self._write(named, method, last, is_applied=True)

    def put(self, added: Snapshot) -> None:
        """Store objects in place of any with their names, without defaults or validation."""

        def of_others(by_object: Mapping[Any, Any]) -> dict[Any, Any]:
            return {key: each for key, each in by_object.items() if key not in added.sources}

        now = self.snapshot
        items = (
            with_state_of_stored(item, now)
            for by_key in added.objects.values()
            for item in by_key.values()
        )
        self.snapshot = replace(
            now.with_objects(items),
            sources={**now.sources, **added.sources},
            unknown=of_others(now.unknown) | dict(added.unknown),
            originals=of_others(now.originals) | dict(added.originals),
        )

    def update(self, old: Object, document: Any, manager: str = "") -> Write:
        """Store an edited copy of an object's `document`, in the name of a field manager."""
        named, before = Named.of(old), self.document(old)
        check, known = (SchemaCheck(each, schema_in(before)) for each in (document, before))
        wrong = [as_invalid(each) for each in check.wrong if each not in known.wrong]
        unknown = (each for each in check.unknown if each not in known.unknown)
        ignored = tuple(as_invalid(each, Fault.UNKNOWN_FIELD) for each in unknown)
        name, namespace = (value_at(document, f"metadata.{key}") for key in ("name", "namespace"))
        if (name, namespace or old.namespace) != (old.name, old.namespace):
            wrong.append(InvalidField("", "its name and namespace cannot be changed"))
        write = Write(old, old, named, problems=tuple(wrong), ignored=ignored)
        after, is_whole = check.pruned if ignored else document, self.is_whole(old)
        proposal = Proposal(named=named, after=after, before=before, old=old, is_whole=is_whole)
        proposal = replace(proposal, method=Method(manager=manager))
        try:
            return write if wrong else self._judged(write, proposal)
        except WrongTypeError as error:
            return _with_wrong_type(write, error)

    def delete(self, named: Named, *, orphans: bool = False) -> Write:
        """Remove an object. Raises RefusedError."""
        old, known, name = self.stored(named), self._find(named), named.address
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

    def _find(self, named: Named) -> Known | None:
        """Return the stored object, as far as it is known in the version of the manifest."""
        item = self.stored(named)
        if named.type is None:
            known = self.known.of_unread(named.address)
        else:
            known = None if item is None else self.known.of_item(item)
        version = value_at(named.manifest, "apiVersion")
        if known is None or version in (None, known.document.get("apiVersion")):
            return known
        if isinstance(item, APPLIED):  # its versions have the same fields
            return known
        return None if item is None else self.known.in_part(item)

    def _write(
        self, named: Named, method: Method, last: Value | None, *, is_applied: bool
    ) -> Write:
        old = self.stored(named)
        try:
            write, manifest = self._read(Write(old, old, named), method)
            write = self._merged(write, replace(named, manifest=manifest), method, last)
        except WrongTypeError as error:
            return _with_wrong_type(write, error)
        except RecursionError as error:
            raise KschedxError("nested-too-deep", f"{named.address}: nested too deep") from error
        if is_applied and not write.refusals:
            self.known.remember(named.address, method.tool, manifest)
        return write

    def _read(self, write: Write, method: Method) -> tuple[Write, Value]:
        """Check a manifest against its schema, and return what the server takes of it."""
        assert write.named is not None
        named, manifest = write.named, dict(write.named.manifest or {})
        version, kind = (str(manifest.get(key) or "") for key in ("apiVersion", "kind"))
        problems = list(filter(None, [not_served(version, kind, self.release)]))
        is_encrypted = method.may_fill_in and manifest.pop("sops", None) is not None
        check = SchemaCheck(manifest, schema_in(manifest))
        wrong = (p for p in check.wrong if not (method.may_fill_in and is_placeholder(p.subject)))
        problems += map(as_invalid, wrong)
        seen = self._seen_fields(named, method) if check.unknown else ()
        unknown = tuple(
            as_invalid(e, Fault.UNKNOWN_FIELD) for e in check.unknown if e.steps in seen
        )
        if check.repeated and method.is_server_side_apply(self._owners(named)):
            problems += map(as_invalid, check.repeated)
        problems += self._failed_preconditions(named, method)
        if method.drops_unknown_fields and not check.wrong:
            write, unknown = replace(write, dropped=unknown), ()
        if method.is_strict:
            problems, unknown = [*problems, *unknown], ()
        write = replace(write, problems=tuple(problems), ignored=unknown)
        stated = check.pruned.get("metadata") or {}
        metadata = {key: stated[key] for key in WRITABLE if key in stated} | {"name": named.name}
        if namespace := named.address.namespace:
            metadata["namespace"] = namespace
        taken = check.pruned | {"metadata": metadata}
        if named.type is not Node:
            taken.pop("status", None)
        return replace(write, is_malformed=is_encrypted or bool(check.wrong)), taken

    def _failed_preconditions(self, named: Named, method: Method) -> Iterator[InvalidField]:
        """Yield what the stored object's identity refuses. An earlier write makes that unknown."""
        if self.first.assumed_nodes or self.known.was_written(named.address):
            return
        manifest, known = dict(named.manifest or {}), self._find(named)
        if known is None:
            is_absent = named.type is not None and self.first.read(named.type, named.namespace)
            if is_absent and method.is_server_side_apply(FieldOwners()):
                yield from uid_without_object(manifest)
            return
        yield from outdated_fields(manifest, known.document)
        if method.is_client_side_apply and method.tool in (KUBECTL, None):
            owners = self._owners(named)
            if method.tool or (owners.server_side is False and not owners.by):
                yield from dropped_version(named, known.document)

    def _seen_fields(self, named: Named, method: Method) -> set[Steps]:
        """Return those of a manifest's unknown fields that reach the validation."""
        manifest, known = dict(named.manifest or {}), self._find(named)
        schema = schema_in(manifest)
        if is_older(self.release.instead_of, _VALIDATES_FIELDS) and method.server_side is False:
            manifest = without_idle_nulls(manifest, None, schema)
        elif method.is_client_side_apply:
            manifest = without_idle_nulls(manifest, known and known.document, schema)
        return {each.steps for each in SchemaCheck(manifest, schema).unknown}

    def _owners(self, named: Named) -> FieldOwners:
        if (known := self._find(named)) is None:
            return FieldOwners()
        return self.known.owners(named.address, self.stored(named), known)

    def _merged(self, write: Write, named: Named, method: Method, last: Value | None) -> Write:
        name, old, known = named.address, write.old, self._find(named)
        if old is None and name in self._orphaned:
            return self._adopting(write, named, method)
        owners = self._owners(named)
        if known is not None and last is None:
            last = self.known.last_manifest(name, known, method.tool, owners)
        if last is not None:  # the server has not stored its unknown fields either
            last = SchemaCheck(last, schema_in(last)).pruned
        proposal, apply = _proposed(named, method, (old, known, owners), last)
        if apply is not None:
            problems = *write.problems, *apply.conflicts()
            write = replace(write, problems=problems, overwrites=apply.overwrites)
        if self._shows_stored(named, old, known):
            return self._judged(write, proposal)
        base = None
        if last is not None:
            base = None if named.type is None else as_typed(last, named.type, self.release)
            known = Known(as_stored(last))
        elif self.snapshot.assumed_nodes:
            known = None
        else:
            base = old
        from_base, _ = _proposed(named, method, (base, known, FieldOwners()), last)
        from_base = replace(from_base, is_stored=False)
        return self._judged(write, from_base if named.type is None else proposal, from_base)

    def _shows_stored(self, named: Named, old: Object | None, known: Known | None) -> bool:
        """Return False if the last manifest shows an object better than the input does."""
        if named.type in (*WORKLOADS, Pod) or self.known.was_written(named.address):
            return True
        is_old_snapshot = isinstance(old, Service) and not old.spec.type  # it has only the selector
        return known is not None and not (self.snapshot.assumed_nodes or is_old_snapshot)

    def _adopting(self, write: Write, named: Named, method: Method) -> Write:
        """Create a workload that adopts pods, and replaces them only if its template differs."""
        old, known = self._orphaned[named.address]
        proposal, _ = _proposed(
            named, replace(method, replaces=True), (old, known, FieldOwners()), None
        )
        as_new, _ = _proposed(named, method, (None, None, FieldOwners()), None)
        write = self._judged(write, proposal, as_new)
        if not write.refusals:
            del self._orphaned[named.address]
        return write

    def _judged(self, write: Write, proposal: Proposal, judged: Proposal | None = None) -> Write:
        """Validate a new version, or another view of it, and store it unless it is refused."""
        proposal = proposal.typed(self.snapshot, self.release)
        judged = proposal if judged is None else judged.typed(self.snapshot, self.release)
        problems = problems_of(judged, self.snapshot, self.release, self.leaving)
        if write.is_malformed:  # the other rules have seen the object without those values
            problems = [each for each in problems if each.fault is not Fault.VALUE]
        write = replace(
            write,
            new=proposal.new,
            before=proposal.before,
            after=proposal.after,
            compare=cache(proposal.changes),
            is_compared=proposal.is_compared,
            problems=(*write.problems, *problems),
        )
        if write.is_compared and not (write.changes_spec or write.changes):
            write = replace(write, new=write.old)
        if not (self.first.dry_runs is None or write.refusals or write.is_unchanged):
            write = self._asked(write, proposal)
            if not write.refusals:
                self.touched.add(write.name)
        return write if write.refusals else self._stored(write, proposal)

    def _asked(self, write: Write, proposal: Proposal) -> Write:
        """Return the write with the real server's answer, or with the question for it."""
        if (question := question_for(write, proposal, self.first, self.snapshot)) is None:
            return write
        question = replace(question, verb="create") if write.name in self.deleted else question
        if (answer := (self.first.dry_runs or {}).get(question.key)) is None:
            return replace(write, dry_run=DryRunResult(question=question))
        # The server has not seen the edits of a fix, such as a higher maximum of a LimitRange.
        as_asked = self.first.as_read or self.first
        admissions = Admission(as_asked, self.release), Admission(self.snapshot, self.release)
        earlier = self._earlier_steps(write, proposal, answer.of_object)
        return with_answer(write, question, answer, earlier, admissions)

    def _earlier_steps(self, write: Write, proposal: Proposal, reply: Reply) -> EarlierSteps:
        def refuses(cluster: Snapshot) -> bool:
            return any(each.is_certain for each in problems_of(proposal, cluster, self.release, ()))

        # Admission, which answers Forbidden, reads other objects. Validation does not.
        name, is_forbidden = write.name, reply.is_forbidden
        return EarlierSteps(
            {each for each in self.touched if each != name or write.old is None},
            self.deleted,
            has_changed_object=name in self.touched - self.deleted and self.known.was_written(name),
            ends_refusal=is_forbidden and refuses(self.first) and not refuses(self.snapshot),
        )

    def _stored(self, write: Write, proposal: Proposal) -> Write:
        old, new = proposal.old, write.new
        with_start = partial(
            with_start_in_template, cluster=self.first, is_draft=proposal.may_fill_in
        )
        if isinstance(old, APPLIED) and isinstance(new, Workload):
            is_hidden = not proposal.is_whole and new.templates == old.templates
            if is_hidden and (fields := added_to_saved(old, new, self.first)):
                new = new.with_template_annotation(CHANGED_FIELDS, fields)
            new = self.revisions.add(old, new, (proposal.before, proposal.after), with_start)
        elif isinstance(new, Workload) and old is None:
            new = with_start(new)
        elif isinstance(new, PodOwner) and new.runs_on_schedule:
            new = with_marked_template(new, proposal, self.first)
        is_rolled_out = isinstance(new, Workload) and (
            old is None or templates_of(old) != new.templates
        )
        if isinstance(new, Workload) and is_rolled_out and write.dry_run.is_accepted:
            new = with_real_pod(new, write.dry_run)
        of_pods = (each for each in write.problems if each.fault is Fault.OF_PODS and each.path)
        if isinstance(new, PodOwner) and (invalid := next(of_pods, None)):
            new = new.with_template_annotation(INVALID_POD, invalid.message)
        self.known.store(write.name, Known(proposal.after, proposal.is_whole))
        if new is not None:
            self.snapshot = self.snapshot.with_objects([new])
        return replace(write, new=new)


def _proposed(
    named: Named,
    method: Method,
    stored: tuple[Object | None, Known | None, FieldOwners],
    last: Value | None,
) -> tuple[Proposal, Apply | None]:
    """Return the version that a manifest makes of an object, and the apply if it is an update."""
    (old, known, owners), manifest = stored, dict(named.manifest or {})
    proposal, apply = Proposal(named=named, after=manifest, method=method, last=last), None
    if known is not None:
        apply = Apply(manifest, known.document, last, owners, method, named.type, known.is_whole)
        proposal = replace(
            proposal,
            after=apply.merged(_comparable(manifest, old, known, last)),
            before=known.document,
            old=old,
            last=last,
            is_whole=known.is_whole,
            knows_owners=apply.knows_owners,
        )
    elif method.is_client_side_apply and method.tool is not HELM:  # Helm creates with the nulls
        proposal = replace(proposal, after=without_idle_nulls(manifest, None, schema_in(manifest)))
    after = as_stored(proposal.after)
    if method.tool is KUBECTL and method.server_side is False:
        after = with_last_applied(after, manifest)
    return replace(proposal, after=after), apply


def _comparable(manifest: Value, old: Object | None, known: Known, last: Value | None) -> Value:
    """Return the part of a manifest that can be merged into what is known of the object."""
    if isinstance(old, Pod) and last is not None and last.get("spec") == manifest.get("spec"):
        return manifest | {"spec": known.document.get("spec")}  # admission has added to it
    if known.is_whole or not isinstance(old, APPLIED):
        return manifest
    spec = as_saved(as_stated(manifest, type(old)), manifest.get("spec") or {}, old)
    return manifest | {"spec": spec}


def _add_saved(spec: Value, saved: Value) -> None:
    """Add the fields that a snapshot has only in an annotation, so that an edit can meet them."""
    for name, part in saved.items():
        if name in ("containers", "initContainers"):
            by_name = {each.get("name"): each for each in part}
            for container in spec.get(name) or ():
                _add_saved(container, by_name.get(container.get("name"), {}))
        elif isinstance(spec.setdefault(name, part), dict):
            spec[name] = part | spec[name]


def _with_wrong_type(write: Write, error: WrongTypeError) -> Write:
    refusal = InvalidField("", str(error), fault=Fault.VALUE)
    return replace(write, problems=write.problems or (refusal,), is_malformed=True)
