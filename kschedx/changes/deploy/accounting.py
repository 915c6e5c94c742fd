"""Accounts for each field that a write changes: what is assumed of it, and what is in doubt."""

from collections.abc import Iterator, Sequence
from typing import Any, Final

from kschedx.base.record import Record, cached_property, replace
from kschedx.base.words import join_few_names
from kschedx.changes.deploy.kind_roles import KindRole, role_of_write
from kschedx.changes.deploy.treatments import Treatment, treatment_at
from kschedx.changes.verdicts.risk import Doubt, DoubtCode
from kschedx.model.api.schema import Schema
from kschedx.model.api.validation import InvalidField, format_path
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.references import ObjectName
from kschedx.model.ecosystem.custom_resources import (
    SECRET_NAMES,
    ResourcePurpose,
    purpose_of,
    text_at,
)
from kschedx.model.snapshot.allow_list import ANNOTATIONS
from kschedx.model.snapshot.custom_resources import value_at
from kschedx.model.snapshot.kinds import BY_NAME
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.differences import FieldChange, differences
from kschedx.replay.apiserver.fields import SchemaCheck
from kschedx.replay.apiserver.named import Named
from kschedx.replay.apiserver.validation import as_invalid
from kschedx.replay.apiserver.write import Write, schema_in

_OF_ROLE: Final = {
    KindRole.SIMULATED: Treatment.SIMULATED,
    KindRole.MAY_CHANGE_PODS: Treatment.UNKNOWN,
}
"""The treatment of the fields that no table lists. For any other role, they are assumed."""
_OF_DELETION: Final = {
    KindRole.ROUTES: (DoubtCode.TRAFFIC, "its traffic"),
    KindRole.GIVES_RIGHTS: (DoubtCode.RIGHTS, "what needs its rights"),
}
_OF_TOOLS: Final = ("meta.helm.sh/", "helm.sh/", "argocd.argoproj.io/", "checksum/")
_READ_BY_ADMISSION: Final = ("Namespace", "ServiceAccount")
"""The kinds whose annotations, such as enforce-mountable-secrets, can refuse or change pods."""
_ORDERS_TO_KUBERNETES: Final = (
    "deprecated.deployment.rollback.to",
    "scheduler.alpha.kubernetes.io/tolerations",
)
"""Former fields, which a controller or the API server still reads from annotations."""
_REMARKS: Final = ("app.kubernetes.io/", "kubectl.kubernetes.io/", "kubernetes.io/description")
_HARMLESS_FINALIZERS: Final = ("kubernetes.io/", "service.kubernetes.io/", "foregroundDeletion")


class WriteAccount(Record, dict=True):
    """The changed fields of one write that is no deletion, by their treatments."""

    write: Write
    cluster: Snapshot

    @cached_property
    def role(self) -> KindRole:
        return role_of_write(self.write, self.cluster)

    def with_treatment(self, treatment: Treatment) -> list[FieldChange]:
        return [each for each, its in self._treated if its is treatment]

    def doubts(self) -> Iterator[Doubt]:
        """Yield one doubt for an object that may make or refuse pods, or for its unknown fields."""
        name = self.write.name
        unknown = self.with_treatment(Treatment.UNKNOWN)
        if self.role is KindRole.MAY_CHANGE_PODS and unknown:
            yield Doubt(
                f"what {short_name(name)} does to pods is not simulated",
                code=_code_of_kind(name),
                objects=(name,),
            )
        elif fields := list(dict.fromkeys(_unknown_field(each) for each in unknown)):
            message = (
                f"the effect of {join_few_names(fields)} in {short_name(name)} is not simulated"
            )
            yield Doubt(message, is_about_outcome=False, code=DoubtCode.FIELD, objects=(name,))

    @cached_property
    def _treated(self) -> Sequence[tuple[FieldChange, Treatment]]:
        return [(each, self._treatment(each)) for each in self.write.changes]

    def _treatment(self, change: FieldChange) -> Treatment:
        of_kind = _OF_ROLE.get(self.role, Treatment.ASSUMED)
        if change.path[-1] in _ORDERS_TO_KUBERNETES and change.new:
            return Treatment.UNKNOWN
        if change.path[:2] == ("metadata", "annotations"):
            return self._of_annotation(change.path[-1])
        found = treatment_at(self._schema, change.path, of_kind)
        is_set = change.new and not _has_only_harmless_finalizers(change)
        is_taken_back = (
            found is Treatment.UNKNOWN and of_kind is not Treatment.UNKNOWN and not is_set
        )
        return Treatment.INERT if is_taken_back else found

    @cached_property
    def _schema(self) -> Schema:
        named = self.write.named
        return named.schema if named and not self.write.after else schema_in(self.write.after or {})

    def _of_annotation(self, key: str) -> Treatment:
        """Annotations configure a route. An operator takes orders in its own domain."""
        if self.role is KindRole.ROUTES and not key.startswith(_OF_TOOLS):
            return Treatment.ASSUMED
        domain, slash, _ = key.partition("/")
        is_of_kubernetes = f".{domain}".endswith(".kubernetes.io") and not key.startswith(_REMARKS)
        if is_of_kubernetes and self.write.name.kind in _READ_BY_ADMISSION:
            return Treatment.UNKNOWN
        group = self.write.named.group if self.write.named else ""
        has_pods = self.role in (KindRole.DEFERRED, KindRole.MAY_CHANGE_PODS)
        is_order = slash and "k8s.io" not in domain and f".{group}".endswith(f".{domain}")
        is_read = self.role is KindRole.DEFERRED and (self.write.old is None or key in ANNOTATIONS)
        return Treatment.UNKNOWN if has_pods and is_order and not is_read else Treatment.INERT


def _has_only_harmless_finalizers(change: FieldChange) -> bool:
    if change.path[-1] != "finalizers" or not isinstance(change.new, list):
        return False
    added = (str(each) for each in change.new if each not in (change.old or ()))
    return all(each.startswith(_HARMLESS_FINALIZERS) for each in added)


def _unknown_field(change: FieldChange) -> str:
    """Return the name of a field of metadata, such as "ownerReferences", or else its path."""
    if change.path[-2:-1] == ("annotations",):
        return f"the annotation {change.path[-1]}"
    return change.path[1] if change.path[0] == "metadata" else format_path(change.path)


def short_name(name: ObjectName) -> ObjectName:
    """Return a name without the API group of its kind."""
    return replace(name, kind=name.kind.partition(".")[0])


def deletion_doubts(write: Write, cluster: Snapshot) -> Iterator[Doubt]:
    """Yield a doubt if pods or their users may depend on an object that no simulation holds."""
    role = role_of_write(write, cluster)
    name = write.name
    which = short_name(name) if name.name else f"{short_name(name).kind} objects"
    if role is KindRole.MAY_CHANGE_PODS:
        message = f"what the deletion of {which} does to pods is not simulated"
        yield Doubt(message, code=_code_of_kind(name), objects=(name,))
    elif role is KindRole.OTHER and _may_own_objects(write):
        message = f"the change deletes {which}, and what goes with it is not simulated"
        yield Doubt(message, is_about_outcome=False, code=_code_of_kind(name), objects=(name,))
    elif role in _OF_DELETION:
        code, what = _OF_DELETION[role]
        message = f"the change deletes {which}, and {what} is not simulated"
        yield Doubt(message, is_about_outcome=False, code=code, objects=(name,))


def _may_own_objects(write: Write) -> bool:
    """Return whether a custom resource makes a Secret, or is not known to make nothing."""
    kind, _, group = write.name.kind.partition(".")
    return bool(group) and purpose_of(group, kind) is not ResourcePurpose.RUNS_NO_PODS


def _code_of_kind(name: ObjectName) -> DoubtCode:
    is_custom = "." in name.kind or (name.kind in BY_NAME and BY_NAME[name.kind].custom)
    return DoubtCode.CUSTOM_RESOURCE if is_custom else DoubtCode.POLICY


def unread_edit(named: Named, verb: str, patch: Any, keys: Sequence[str]) -> Write:
    """Return the write of a label, an annotation or a patch to an object that was not read."""
    problems: tuple[InvalidField, ...] = ()
    if isinstance(patch, dict):
        changes = differences(None, patch, named.schema) or (FieldChange(("spec",), None, ""),)
        problems = tuple(map(as_invalid, SchemaCheck(patch, named.schema).wrong))
    elif isinstance(patch, list):
        paths = (str(value_at(each, "path")).strip("/").split("/") for each in patch)
        changes = tuple(FieldChange(tuple(path), None, new=True) for path in paths)
    elif verb in ("label", "annotate"):
        field = "labels" if verb == "label" else "annotations"
        changes = tuple(FieldChange(("metadata", field, key), None, new=True) for key in keys)
    else:
        changes = (FieldChange(("spec",), None, new=True),)
    return Write(None, None, named, compare=lambda: changes, problems=problems)


def made_secrets(write: Write) -> Iterator[ObjectName]:
    """Yield the Secret that an operator makes for a written resource, such as a Certificate."""
    kind, _, group = write.name.kind.partition(".")
    if write.after and (path := SECRET_NAMES.get((group, kind))):
        name = text_at(write.after, path) or write.name.name
        yield ObjectName("Secret", write.name.namespace, name)


def may_make_objects(write: Write) -> bool:
    """Return whether a written object may lead to ConfigMaps or Secrets that no table tells of."""
    kind, _, group = write.name.kind.partition(".")
    is_custom = write.named is not None and "." in write.named.group.removesuffix(".k8s.io")
    is_job = isinstance(write.new, Workload) and write.new.runs_to_completion
    return is_job or (is_custom and purpose_of(group, kind) is None)
