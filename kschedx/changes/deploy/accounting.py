"""Finds the parts of a write or a deletion whose effect on pods kschedx cannot simulate.

A change must not be called safe only because kschedx ignores a part of it. So each changed field
gets a `Treatment`: it is simulated, has no effect, is assumed to work, or has an unknown effect. An
unknown effect, such as that of a new finalizer or webhook, becomes a `Doubt`, which the answer
shows as something that was not checked.

The default treatment follows from the `KindRole` of the object's kind: what such objects can do to
pods. `write.requested_object` is the object as the command or the manifest names it, with its API
group.
"""

from collections.abc import Iterator, Sequence
from functools import cached_property
from typing import Any, Final

from kschedx.base.nested_values import text_at, value_at
from kschedx.base.record import Record, replace
from kschedx.base.words import join_few_names
from kschedx.changes.deploy.kind_roles import KindRole, role_of_write
from kschedx.changes.deploy.treatments import Treatment, treatment_at
from kschedx.changes.verdicts.doubt_subject import Uncertainty
from kschedx.changes.verdicts.risk import Doubt, DoubtCode
from kschedx.model.api.release import Release
from kschedx.model.api.schema import Schema
from kschedx.model.api.validation import InvalidField, format_path
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.startup.required_objects import requirements_met_by_running
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.ecosystem.custom_resources import SECRET_NAMES, purpose_of
from kschedx.model.snapshot.admission.filled_keys import keys_of_made_secret
from kschedx.model.snapshot.allow_list import ANNOTATIONS
from kschedx.model.snapshot.coverage import Gap, Unknown
from kschedx.model.snapshot.kinds import BY_NAME
from kschedx.model.snapshot.snapshot import ConfigContents, ConfigMaker, Snapshot
from kschedx.replay.apiserver.merging.differences import FieldChange, differences
from kschedx.replay.apiserver.objects.named import RequestedObject
from kschedx.replay.apiserver.objects.version import NO_VERSION, Version
from kschedx.replay.apiserver.validation.fields import SchemaCheck
from kschedx.replay.apiserver.validation.immutable_fields import fixed_fields_among
from kschedx.replay.apiserver.validation.refusals import as_invalid
from kschedx.replay.apiserver.write import Stored, Validation, Write, schema_in

_DEFAULT_TREATMENT_BY_ROLE: Final = frozendict() | {
    KindRole.SIMULATED: Treatment.SIMULATED,
    KindRole.MAY_CHANGE_PODS: Treatment.UNKNOWN,
}
"""By the role of a kind, the treatment of the fields that `treatments.FIELDS` does not list.

For any other role, such fields are assumed to work.
"""
_TOOL_ANNOTATIONS: Final = ("meta.helm.sh/", "helm.sh/", "argocd.argoproj.io/", "checksum/")
"""The prefixes of the annotations that deploy tools and charts use for their own bookkeeping."""
_KINDS_READ_BY_ADMISSION: Final = ("Namespace", "ServiceAccount")
"""The kinds whose annotations, such as enforce-mountable-secrets, can refuse or change pods."""
_FORMER_FIELD_ANNOTATIONS: Final = (
    "deprecated.deployment.rollback.to",
    "scheduler.alpha.kubernetes.io/tolerations",
)
"""Former fields, which a controller or the API server still reads from annotations."""
_DESCRIPTIVE_ANNOTATIONS: Final = (
    "app.kubernetes.io/",
    "kubectl.kubernetes.io/",
    "kubernetes.io/description",
)
"""The prefixes of the annotations under kubernetes.io that only describe an object."""
_HARMLESS_FINALIZERS: Final = ("kubernetes.io/", "service.kubernetes.io/", "foregroundDeletion")


class FieldTreatments(Record, dict=True):
    """Sorts the changed fields of one write by their treatments. The write is not a deletion."""

    write: Write
    cluster: Snapshot
    is_simulated: bool = False
    """Whether a script simulates this write, although the role of its kind may say otherwise."""

    @cached_property
    def role(self) -> KindRole:
        return KindRole.SIMULATED if self.is_simulated else role_of_write(self.write, self.cluster)

    def changes_with_treatment(self, treatment: Treatment) -> list[FieldChange]:
        """Return the changed fields that get this treatment."""
        return [change for change, actual in self._changes_and_treatments if actual is treatment]

    def doubts(self) -> Iterator[Doubt]:
        """Yield one doubt if the effect of any changed field is unknown.

        For an object that may create or refuse pods, such as a webhook, the doubt is about the
        whole object. For any other object, it names the fields.
        """
        name = self.write.name
        unknown_changes = self.changes_with_treatment(Treatment.UNKNOWN)
        if self.role is KindRole.MAY_CHANGE_PODS and unknown_changes:
            yield Doubt(
                f"what {without_api_group(name)} does to pods is not simulated",
                code=_doubt_code_for(name),
                objects=(name,),
                subject=Uncertainty.EFFECT_OF_OBJECT.of(),
            )
        elif unknown_changes:
            fields = list(dict.fromkeys(_describe_field(change) for change in unknown_changes))
            paths = dict.fromkeys(map(_doubted_path, unknown_changes))
            message = (
                f"the effect of {join_few_names(fields)} in {without_api_group(name)} "
                "is not simulated"
            )
            yield Doubt(
                message,
                is_about_outcome=False,
                code=DoubtCode.FIELD,
                objects=(name,),
                subject=Uncertainty.EFFECT_OF_FIELDS.of(*paths),
            )

    @cached_property
    def _changes_and_treatments(self) -> Sequence[tuple[FieldChange, Treatment]]:
        return [(change, self._treatment_of(change)) for change in self.write.changes]

    def _treatment_of(self, change: FieldChange) -> Treatment:
        default = _DEFAULT_TREATMENT_BY_ROLE.get(self.role, Treatment.ASSUMED)
        if change.path[-1] in _FORMER_FIELD_ANNOTATIONS and change.new:
            return Treatment.UNKNOWN
        if change.path[:2] == ("metadata", "annotations"):
            return self._treatment_of_annotation(change.path[-1])
        treatment = treatment_at(self._schema, change.path, default)
        is_set = change.new and not _has_only_harmless_finalizers(change)
        # In a kind that kschedx understands, such a field is a doubt only if the write sets it.
        if treatment is Treatment.UNKNOWN and default is not Treatment.UNKNOWN and not is_set:
            return Treatment.INERT
        return treatment

    @cached_property
    def _schema(self) -> Schema:
        named = self.write.requested_object
        if named and not self.write.after.document:
            return named.schema
        return schema_in(self.write.after.document)

    def _treatment_of_annotation(self, key: str) -> Treatment:
        """Return the treatment of a changed annotation. Most annotations have no effect."""
        # Ingress controllers and load balancers are configured through annotations.
        if self.role is KindRole.ROUTES and not key.startswith(_TOOL_ANNOTATIONS):
            return Treatment.ASSUMED

        domain, slash, _ = key.partition("/")
        is_of_kubernetes = f".{domain}".endswith(".kubernetes.io") and not key.startswith(
            _DESCRIPTIVE_ANNOTATIONS
        )
        if is_of_kubernetes and self.write.name.kind in _KINDS_READ_BY_ADMISSION:
            return Treatment.UNKNOWN

        # An operator takes instructions from annotations in the domain of its own API group, such
        # as "strimzi.io/..." on a resource of the group kafka.strimzi.io.
        group = self.write.requested_object.group if self.write.requested_object else ""
        may_affect_pods = self.role in (KindRole.DEFERRED, KindRole.MAY_CHANGE_PODS)
        is_instruction = slash and "k8s.io" not in domain and f".{group}".endswith(f".{domain}")
        # DEFERRED kinds get their pods later, as from an operator. Their simulation covers a new
        # object, and the known `ANNOTATIONS`.
        is_simulated = self.role is KindRole.DEFERRED and (
            self.write.before.is_absent or key in ANNOTATIONS
        )
        if may_affect_pods and is_instruction and not is_simulated:
            return Treatment.UNKNOWN
        return Treatment.INERT


def _has_only_harmless_finalizers(change: FieldChange) -> bool:
    """Return whether the field is `finalizers`, and gains none but those of Kubernetes itself."""
    if change.path[-1] != "finalizers" or not isinstance(change.new, list):
        return False
    added = (str(finalizer) for finalizer in change.new if finalizer not in (change.old or ()))
    return all(finalizer.startswith(_HARMLESS_FINALIZERS) for finalizer in added)


def _doubted_path(change: FieldChange) -> str:
    """Return the path of a changed field, cut off below a field such as `ownerReferences`."""
    is_whole = change.path[0] != "metadata" or change.path[-2:-1] == ("annotations",)
    return format_path(change.path if is_whole else change.path[:2])


def _describe_field(change: FieldChange) -> str:
    """Return a changed field as a message names it, such as "ownerReferences" or "spec.podCIDR"."""
    if change.path[-2:-1] == ("annotations",):
        return f"the annotation {change.path[-1]}"
    return change.path[1] if change.path[0] == "metadata" else format_path(change.path)


def without_api_group(name: ObjectName) -> ObjectName:
    """Return a name without the API group of its kind."""
    return replace(name, kind=name.kind.partition(".")[0])


def deletion_doubts(write: Write, cluster: Snapshot) -> Iterator[Doubt]:
    """Yield a doubt if a deleted object that the simulation does not track may affect pods.

    `detection/users/` looks for the other objects that need it.
    """
    role = role_of_write(write, cluster)
    name = write.name
    deleted = without_api_group(name) if name.name else f"{without_api_group(name).kind} objects"
    if role is KindRole.MAY_CHANGE_PODS:
        message = f"what the deletion of {deleted} does to pods is not simulated"
        subject = Uncertainty.EFFECT_OF_DELETION.of(role)
        yield Doubt(message, subject, code=_doubt_code_for(name), objects=(name,))


def _doubt_code_for(name: ObjectName) -> DoubtCode:
    is_custom = "." in name.kind or (name.kind in BY_NAME and BY_NAME[name.kind].is_custom)
    return DoubtCode.CUSTOM_RESOURCE if is_custom else DoubtCode.POLICY


def write_for_unread_object(
    named: RequestedObject, verb: str, patch: Any, keys: Sequence[str], release: Release
) -> Write:
    """Return the write for a kubectl command that edits an object which kschedx has not read.

    Without the old object, the write can only list the fields that the command touches. `patch` is
    the body of `kubectl patch`, and `keys` are those of `kubectl label` or `kubectl annotate`.
    """
    problems: tuple[InvalidField, ...] = ()
    if isinstance(patch, dict):  # a merge patch
        changes = differences(_removed_by(patch), patch, named.schema)
        changes = changes or (FieldChange(("spec",), None, ""),)
        problems = tuple(map(as_invalid, SchemaCheck(patch, named.schema).wrong_types))
    elif isinstance(patch, list):  # a JSON patch
        paths = (str(value_at(operation, "path")).strip("/").split("/") for operation in patch)
        changes = tuple(FieldChange(tuple(path), None, new=True) for path in paths)
    elif verb in ("label", "annotate"):
        field = "labels" if verb == "label" else "annotations"
        changes = tuple(FieldChange(("metadata", field, key), None, new=True) for key in keys)
    else:  # a verb such as `scale`
        changes = (FieldChange(("spec",), None, new=True),)
    problems += tuple(fixed_fields_among(changes, named, release))
    before = Version(unknown=Unknown(named.object_name.kind, Gap.NOT_REQUESTED))
    write = Stored(before, NO_VERSION, named, Validation(problems), compute_changes=lambda: changes)
    return write.unless_refused()


def _removed_by(patch: dict[str, Any]) -> dict[str, Any]:
    """Return an object that has just the fields which a merge patch sets to null."""
    inner = {key: _removed_by(value) for key, value in patch.items() if isinstance(value, dict)}
    removed = {key: True for key, value in patch.items() if value is None}
    return removed | {key: fields for key, fields in inner.items() if fields}


def secrets_made_by_operator(write: Write) -> Iterator[tuple[ObjectName, ConfigContents]]:
    """Yield the Secret that an operator makes for a written resource, such as a Certificate."""
    kind, _, group = write.name.kind.partition(".")
    document = write.after.document
    if not (document and (path := SECRET_NAMES.get((group, kind)))):
        return
    name = ObjectName("Secret", write.name.namespace, text_at(document, path) or write.name.name)
    new_keys = keys_of_made_secret(document)
    if new_keys is None:
        yield name, ConfigContents(assumes_all_keys=True)
    else:
        presence = dict.fromkeys(new_keys, True)
        yield name, ConfigContents(presence_by_key=presence, keeps_other_keys=False)


def config_maker_of(write: Write, cluster: Snapshot) -> ConfigMaker | None:
    """Describe a written object that may create ConfigMaps or Secrets which kschedx cannot name.

    That is so for a Job, and for a custom resource whose purpose is not known; else return None.
    """
    kind, _, group = write.name.kind.partition(".")
    is_custom = (
        write.requested_object is not None
        and "." in write.requested_object.group.removesuffix(".k8s.io")
    )
    namespace = write.name.namespace
    item = write.after.typed_object
    if not (isinstance(item, Workload) and item.runs_to_completion):
        return ConfigMaker(namespace) if is_custom and purpose_of(group, kind) is None else None
    specs = [template.spec for template in item.templates]
    if sum(len(spec.containers) + len(spec.init_containers) for spec in specs) > 1:
        return ConfigMaker(namespace)  # one container may create what another waits for
    required = requirements_met_by_running(item, cluster)
    return ConfigMaker(namespace, frozenset((each.kind, each.name, each.key) for each in required))
