"""Server: what the API server would store for the objects that the commands of one script write."""

import copy
import json
from collections import ChainMap
from collections.abc import Iterator, Mapping
from typing import Any, Final

from kschedx.api.core import Namespace
from kschedx.api.json_patch import as_document
from kschedx.api.meta import Object
from kschedx.api.node import Node
from kschedx.api.release import Release
from kschedx.api.storage import PersistentVolumeClaim
from kschedx.api.validation import InvalidField
from kschedx.api.workloads.deployment import Deployment
from kschedx.api.workloads.revision import Revision
from kschedx.api.workloads.workload import CHANGED_FIELDS, Rollable, Workload
from kschedx.apiserver.invalid_values import (
    creation_problems,
    is_protected,
    problems_of,
    template_problems,
)
from kschedx.base.record import Record, replace
from kschedx.base.similar import closest_names, did_you_mean
from kschedx.cluster.ownership import pods_of
from kschedx.cluster.references import ObjectName
from kschedx.cluster.revisions import revision_number, revisions_of, template_of_revision
from kschedx.cluster.workload import has_failure_on_record
from kschedx.deploy.errors import RefusedError
from kschedx.scenarios.claim_sizes import SIZE, refused_sizes
from kschedx.snapshot.admission.admit import Admission
from kschedx.snapshot.admission.apply import as_saved, has_all_fields, replaced
from kschedx.snapshot.admission.defaults import apply_defaults
from kschedx.snapshot.admission.field_owners import LAST_APPLIED, field_owners
from kschedx.snapshot.admission.merge import (
    Fields,
    Value,
    fields_of,
    merge_manifest,
    overwritten_fields,
    remove_dropped_fields,
    union,
)
from kschedx.snapshot.admission.requirements import REQUIRES, requirements_in, requirements_of
from kschedx.snapshot.admission.schema import SchemaCheck
from kschedx.snapshot.admission.stored_template import changed_fields
from kschedx.snapshot.admission.unread_fields import ACCOUNT, account_in, with_unread_fields
from kschedx.snapshot.admission.update_rules import kind_with_group, served_kinds, update_rules
from kschedx.snapshot.admission.validation import (
    gated_fields,
    immutable_in_workload,
    refused_by_kueue,
)
from kschedx.snapshot.allow_list import apply_allow_list
from kschedx.snapshot.custom_resources import value_at
from kschedx.snapshot.events import short_workloads
from kschedx.snapshot.files.convert import WrongTypeError, convert
from kschedx.snapshot.kinds import APPLIED, BY_TYPE, WORKLOADS_BY_NAME, Kind, kind_of
from kschedx.snapshot.other_objects import is_custom
from kschedx.snapshot.snapshot import Snapshot, decode_annotation, key_of, with_annotation

_WRITABLE: Final = ("labels", "annotations", "finalizers")
"""The fields of an existing object's metadata that a command can change."""


class Write(Record):
    """An object before and after a command; None where it does not exist."""

    old: Object | None
    new: Object | None
    ignored: tuple[str, ...] = ()
    """The paths of the unknown fields that the server drops."""
    orphans: bool = False
    """Whether a deletion leaves what the object owns."""
    doubt: str = ""
    """Why the server may refuse it after all."""

    @property
    def starts_rollout(self) -> bool:
        old, new = self.old, self.new
        return (
            isinstance(old, Workload)
            and isinstance(new, Workload)
            and old.templates != new.templates
        )

    @property
    def changes_spec(self) -> bool:
        if self.old is None or self.new is None:
            return True
        return replace(self.new, metadata=self.old.metadata) != self.old

    @property
    def item(self) -> Object:
        item = self.new or self.old
        assert item is not None
        return item

    @property
    def matters(self) -> bool:
        """Whether it changes anything that scheduling reads."""
        if self.old is None or self.new is None or self.changes_spec:
            return True
        return apply_allow_list(self.old).metadata != apply_allow_list(self.new).metadata


class _Version(Record):
    """A pod template that a workload has had during the script."""

    template: Value
    item: Workload


class Server:
    """The objects of a cluster with all the fields that are known, as the script leaves them."""

    def __init__(self, snapshot: Snapshot, release: Release) -> None:
        self.snapshot = snapshot
        """The cluster now. Whoever lets controllers act between two commands sets it anew."""
        self.release = release
        self.releases: dict[object, Any] = {}
        """The history of each Helm release that a command has used."""
        self.edited: set[ObjectName] = set()
        """The objects of which kubectl now owns some fields."""
        self.written: set[tuple[str, str]] = set()
        """The kind and the name in each write, also of unread kinds. A selector has no name."""
        self._first = snapshot
        self._documents: dict[ObjectName, Value] = {}
        self._versions: dict[ObjectName, list[_Version]] = {}
        self._orphaned: dict[ObjectName, Object] = {}

    def copy(self) -> "Server":
        """Return a server whose writes do not reach this one."""
        other = Server(self._first, self.release)
        other.snapshot, other._documents = self.snapshot, dict(self._documents)
        other._versions = {name: list(versions) for name, versions in self._versions.items()}
        return other

    def with_documents(self) -> Snapshot:
        """Return the cluster, with the originals of workloads as the script has left them."""
        for name, document in self._documents.items():
            item = self.snapshot.get(WORKLOADS_BY_NAME[name.kind], name.key)
            if item is not None and self.is_whole(item):
                self._keep_original(item, document)
        return self.snapshot

    def is_whole(self, item: Object) -> bool:
        """Return whether `document` also has the fields that scheduling does not read."""
        return type(item) in APPLIED and has_all_fields(item, self.snapshot)

    def document(self, item: Object) -> Value:
        """Return a copy of a stored object as plain values."""
        known = self._documents.get(ObjectName.of(item))
        whole = self.snapshot.original(item) if self.is_whole(item) else None
        document: Value = copy.deepcopy(known or whole or {}) or as_document(item)
        if hasattr(item, "spec") and not isinstance(document.get("spec"), dict):
            document["spec"] = {}
        for container in containers_in(document):
            container.setdefault("resources", {})  # a server always writes it
        return document

    def create(self, kind: Kind, manifest: Mapping[str, Any], name: str, namespace: str) -> Write:
        """Store a new object. Raises RefusedError."""
        shown = f"{kind.kind} {kind.key(name, namespace)}"
        if kind.key(name, namespace) in self.snapshot.all(kind.type):
            raise RefusedError(f"{shown} exists already")
        known = self.snapshot.all(Namespace)
        if kind.namespaced and self._first.all(Namespace) and namespace not in known:
            raise RefusedError(f"no Namespace {namespace} for {shown}", code="no-such-object")
        if (former := self._orphaned.get(ObjectName(kind.name, namespace, name))) is not None:
            # It adopts the pods, and replaces them only if its template differs.
            write = self.update(former, self.comparable(former, manifest), dict(manifest))
            del self._orphaned[ObjectName.of(former)]
            return replace(write, old=None)
        stated = manifest["metadata"]
        metadata = {key: stated[key] for key in _WRITABLE if key in stated} | {"name": name}
        document = {**manifest, "metadata": metadata}
        metadata |= {"namespace": namespace} if kind.namespaced else {}
        if kind.type is not Node:
            document.pop("status", None)
        item = apply_defaults(_converted(document, kind.type, shown), self.release)
        problems = [each.message for each in gated_fields(item, self.release, None)]
        problems += creation_problems(item, self.snapshot)
        problems += (each.message for each in self._refused_sizes(None, item))
        problems += template_problems(item, pod_spec_in(document))
        self._refuse(shown, item, iter(problems))
        item = with_unread_fields(item, document)
        if type(item) in APPLIED:
            self._keep_original(item, document)
        return self._stored(None, item, document)

    def update(self, old: Object, document: Any, manifest: Value | None = None) -> Write:
        """Store a new version of an object, from a manifest or an edit. Raises RefusedError."""
        shown, before = str(ObjectName.of(old)), self.document(old)
        document, ignored = self._pruned(old, before, document)
        stated = _converted(document, type(old), shown)
        if (stated.name, stated.namespace or old.namespace) != (old.name, old.namespace):
            raise _refusal(shown, "its name and namespace cannot be changed")
        writable = {key: getattr(stated.metadata, key) for key in _WRITABLE}
        if type(old) in APPLIED:
            update = replaced(old, before["spec"], document.get("spec") or {}, self.release)
            new, fixed = update.item, list(immutable_in_workload(old, update, self.release))
            if ObjectName.of(old) in self._orphaned:
                fixed.clear()
            fixed += refused_by_kueue(old, new, self.snapshot)
            problems = [each.message for each in (*fixed, *gated_fields(new, self.release, old))]
        else:
            status = {"status": old.status} if hasattr(old, "status") else {}
            new = apply_defaults(replace(stated, **status), self.release)
            problems = list(self._immutable(old, new))
        new = replace(new, metadata=replace(old.metadata, **writable))
        sizes = self._refused_sizes(old, new)
        problems += (each.message for each in sizes if each.is_certain)
        doubt = next((each.message for each in sizes), "")
        known = set(problems_of(old))
        if self.is_whole(old):
            problems += template_problems(new, pod_spec_in(document))
            known.update(template_problems(old, pod_spec_in(before)))
        self._refuse(shown, new, iter(problems), known)
        if isinstance(old, Workload) and isinstance(new, Workload) and type(old) in APPLIED:
            new = self._as_version(_Version(_template(before), old), _template(document), new)
        if self.is_whole(old) and changed_fields(_template(before), _template(document)):
            new = with_unread_fields(new, document)
        elif manifest is not None and not self.is_whole(old):
            new = with_unread_fields(new, manifest)
        elif not self.is_whole(old):
            new = _with_edited_references(new, before, document)
        return replace(self._stored(old, new, document), ignored=ignored, doubt=doubt)

    def delete(self, old: Object, *, orphans: bool = False) -> Write:
        """Remove an object. Raises RefusedError."""
        if is_protected(old):
            raise RefusedError(f"the API server does not delete {ObjectName.of(old)}")
        if orphans and isinstance(old, Rollable):
            self._orphaned[ObjectName.of(old)] = old
        else:
            self._versions.pop(ObjectName.of(old), None)
            self._documents.pop(ObjectName.of(old), None)
        self.snapshot = self.snapshot.without_object(type(old), key_of(old))
        return Write(old, None, orphans=orphans)

    def validate(self, manifest: Mapping[str, Any], name: str, *, is_strict: bool) -> None:
        """Raise RefusedError for a manifest of a built-in kind that its schema does not allow."""
        version, kind = manifest.get("apiVersion"), manifest.get("kind", "")
        if version is None or is_custom(version):
            return
        served, known = served_kinds(self.release.minor), kind_of(version, kind)
        if served and (version, kind) not in served and not (known and known.custom):
            problem = f"Kubernetes 1.{self.release.minor} does not serve {kind} in {version}"
            similar = closest_names(kind, {each for _, each in served} - {kind}, 1)
            raise RefusedError(problem, None if known else did_you_mean(similar) or None)
        check = SchemaCheck(manifest, version, kind)
        unknown = (f"{path} is an unknown field" for path in check.unknown if is_strict)
        for problem in (*check.wrong, *unknown):
            raise _refusal(f"{kind} {name}", problem)

    def has_read(self, kind: type[Object]) -> bool:
        """Return whether the input has objects of a kind that every cluster has."""
        return bool(self._first.all(kind))

    def may_have_written(self, name: ObjectName) -> bool:
        """Return whether an object may no longer be as the live cluster has it."""
        ways = (name.kind, name.name), (name.kind, ""), (Namespace.kind_name, name.namespace)
        return not self.written.isdisjoint(ways)

    def is_known_to_exist(self, kind: str, namespace: str, name: str) -> bool:
        """Return whether an unread object was written by the script, or lets pods run now."""
        if (contents := self.snapshot.contents_of(kind, namespace, name)) is not None:
            return contents.exists
        first = self._first
        if kind == "ConfigMap" and f"{namespace}/{name}" in first.other_config_maps:
            return True
        for item in (w for each in APPLIED for w in first.in_namespace(each, namespace).values()):
            needed = (each for each in requirements_of(item, first) or () if not each.is_for_images)
            if any((each.kind, each.name) == (kind, name) for each in needed):
                pods = pods_of(first, item)
                if pods and all(pod.ready for pod in pods):
                    return True
        return False

    def _pruned(self, old: Object, before: Value, document: Any) -> tuple[Any, tuple[str, ...]]:
        """Return a new version without its unknown fields, and their paths. Raises RefusedError."""
        kind = BY_TYPE[type(old)]
        check = SchemaCheck(document, kind.api_version, kind.kind)
        if not (check.wrong or check.unknown):
            return document, ()
        known = SchemaCheck(before, kind.api_version, kind.kind)
        for problem in (each for each in check.wrong if each not in known.wrong):
            raise _refusal(str(ObjectName.of(old)), problem)
        ignored = tuple(path for path in check.unknown if path not in known.unknown)
        return check.pruned if ignored else document, ignored

    def comparable(self, old: Object, manifest: Mapping[str, Any]) -> Value:
        """Return a manifest without the fields that a saved workload lacks anyway."""
        if type(old) not in APPLIED or self.is_whole(old):
            return dict(manifest)
        stated = _converted(manifest, type(old), str(ObjectName.of(old)))
        return {**manifest, "spec": as_saved(stated, manifest.get("spec") or {}, old)}

    def applied(self, old: Object, manifest: Mapping[str, Any]) -> Value:
        """Return an object after a client-side `kubectl apply`."""
        live, owners = self.document(old), field_owners(old, self.snapshot)
        new, owned = self.comparable(old, manifest), Fields()
        if (last := decode_annotation(old, LAST_APPLIED, dict)) is not None:
            owned = union([fields_of(last)])
        elif owners.server_side is False and owners.own and not owners.with_defaults:
            owned = {"f:spec": owners.own}
        kept = remove_dropped_fields(live, owned, {}, new)
        return with_last_applied(merge_manifest(new, kept, client_side=True), manifest)

    def applied_on_server(
        self, old: Object, manifest: Mapping[str, Any]
    ) -> tuple[Value, list[str]]:
        """Return an object after a server-side apply, and the fields that others may own."""
        live, owners = self.document(old), field_owners(old, self.snapshot)
        new, spec = self.comparable(old, manifest), live.get("spec") or {}
        is_own = bool(owners.server_side and not owners.by)
        # kubectl takes over the fields of a client-side apply, and keeps its annotation up to date.
        last = decode_annotation(old, LAST_APPLIED, dict)
        owned = union([{"f:spec": owners.own or {}} if is_own else {}, fields_of(last)])
        kept = remove_dropped_fields(live, owned, {"f:spec": owners.others}, new)
        foreign = owners.others if is_own or last is not None else fields_of(spec)
        conflicts = list(overwritten_fields(foreign, spec, new.get("spec") or {}))
        merged = merge_manifest(new, kept, client_side=False)
        return merged if last is None else with_last_applied(merged, manifest), conflicts

    def revisions(self, item: Workload) -> dict[int, Value]:
        """Return the templates that `kubectl rollout undo` can choose from, by revision."""
        first = self._first.get(type(item), key_of(item))
        stored = revisions_of(first, self._first) if first else []
        found = {
            revision_number(each) or place: self._template_of(each)
            for place, each in enumerate(reversed(stored), 1)
        }
        versions = self._versions.get(ObjectName.of(item), [])
        for version in versions[1:] if found else versions:
            number = max(found, default=0) + 1
            found = {n: old for n, old in found.items() if changed_fields(old, version.template)}
            found[number] = version.template
        return found

    def _template_of(self, revision: Revision) -> Value:
        """Return a revision's template, with all its fields if they are known."""
        place = "spec.template" if revision.owns_pods else "data.spec.template"
        known = as_document(template_of_revision(revision))
        whole = value_at(self._first.original(revision), place)
        return known | {"spec": whole["spec"]} if value_at(whole, "spec") else dict(known)

    def _as_version(self, before: _Version, template: Value, new: Workload) -> Workload:
        """Let the template equal an earlier one only if it does so in all fields."""
        versions = self._versions.setdefault(ObjectName.of(new), [before])
        if not changed_fields(before.template, template):
            return new
        if same := [each for each in versions if not changed_fields(each.template, template)]:
            new = new.with_templates_of(same[0].item)
        elif any(each.item.templates == new.templates for each in versions):
            new = new.with_template_annotation(CHANGED_FIELDS, f"version {len(versions) + 1}")
        versions.append(_Version(template, new))
        return new

    def _immutable(self, old: Object, new: Object) -> Iterator[str]:
        kind = BY_TYPE[type(old)]
        rules = update_rules(kind_with_group(kind.api_version, kind.kind), self.release.minor)
        was, now = (as_document(replace(each, metadata=old.metadata)) for each in (old, new))
        for change in rules.refused_changes(rules.as_stored(was), rules.as_stored(now)):
            if (field := ".".join(change.path).replace(".[", "[")) != SIZE:
                yield f"{field} cannot be changed"

    def _refused_sizes(self, old: Object | None, new: Object) -> list[InvalidField]:
        if not isinstance(new, PersistentVolumeClaim):
            return []
        before = old if isinstance(old, PersistentVolumeClaim) else None
        return list(refused_sizes(before, new, Admission(self.snapshot, self.release)))

    def _refuse(
        self, shown: str, item: Object, more: Iterator[str], known: set[str] | None = None
    ) -> None:
        """Raise RefusedError for the first problem that a stored object does not have already."""
        for problem in (*more, *problems_of(item)):
            if problem not in (known or ()):
                raise _refusal(shown, problem)

    def _keep_original(self, item: Object, document: Value) -> None:
        kept = ChainMap({(type(item), key_of(item)): document}, self.snapshot.originals)  # type: ignore[arg-type]
        self.snapshot = replace(self.snapshot, originals=kept)

    def _stored(self, old: Object | None, new: Object, document: Value) -> Write:
        if type(new) in APPLIED:  # the controllers of a simulation change the other kinds
            self._documents[ObjectName.of(new)] = document
        self.snapshot = self.snapshot.with_objects([new])
        return Write(old, new)


def lacking_pods(snapshot: Snapshot) -> list[Workload]:
    """Return the workloads whose controllers have not created all their pods."""
    parents = snapshot.all(Deployment).values()
    return [*short_workloads(snapshot), *(d for d in parents if has_failure_on_record(snapshot, d))]


def with_last_applied(document: Mapping[str, Any], manifest: Mapping[str, Any]) -> Value:
    """Return an object with the annotation from which the next apply learns what was dropped."""
    note = {"metadata": {"annotations": {LAST_APPLIED: json.dumps(manifest, default=str)}}}
    merged: Value = merge_manifest(note, document, client_side=True)
    return merged


def pod_spec_in(document: Value) -> Value | None:
    """Return the pod spec of a pod, a workload or a CronJob; None for other objects."""
    paths = "spec.jobTemplate.spec.template.spec", "spec.template.spec", "spec"
    specs = (value_at(document, path) for path in paths)
    return next((spec for spec in specs if isinstance(spec, dict) and "containers" in spec), None)


def containers_in(document: Value, *, with_init: bool = True) -> list[Value]:
    """Return the containers of an object, which the caller may change."""
    spec = pod_spec_in(document) or {}
    lists = spec.get("initContainers") if with_init else None, spec.get("containers")
    return [each for items in lists for each in items or () if isinstance(each, dict)]


def _with_edited_references(item: Object, before: Value, after: Value) -> Object:
    """Follow an edit of the fields that a snapshot has only as annotations."""
    if (account := account_in(item, after)) and account != account_in(item, before):
        item = with_annotation(item, ACCOUNT, account)
    if requirements_in(item, after) != requirements_in(item, before):
        item = with_annotation(item, REQUIRES, "")  # it may have replaced any of the saved ones
    return item


def _template(document: Value) -> Value:
    return value_at(document, "spec.template") or {}


def _converted(document: Any, kind: type[Object], shown: str) -> Object:
    try:
        return convert(document, kind)
    except WrongTypeError as error:
        raise _refusal(shown, str(error), error.hint) from None


def _refusal(shown: str, problem: str, hint: str | None = None) -> RefusedError:
    return RefusedError(f"the API server refuses {shown}: {problem}", hint)
