"""Facts that stand for the fields of a workload which kschedx's typed objects lack.

Typed objects have only the fields that scheduling reads. To predict whether new pods start, a
simulation needs four more things, the *unread fields*: the security *traits* (the Pod Security
rules that the template breaks), the ServiceAccount, the required ConfigMaps and Secrets, and the
start settings, such as probes. This module extracts them from `whole`, the object as plain JSON
values, and keeps them in the facts of `item`, the typed object.

The last functions do the same for *unknown fields*: those of an operator's resource that are not in
the CRD which kschedx knows.
"""

from collections.abc import Iterator
from functools import cache
from typing import Any, Self

from kschedx.base.nested_values import items_at, value_at
from kschedx.base.record import Record, asdict, replace
from kschedx.base.words import join_few_names, printable
from kschedx.model.api.core import ServiceAccount
from kschedx.model.api.facts import UnknownFields
from kschedx.model.api.meta import HasMetadata, Object, with_facts
from kschedx.model.api.release import Release
from kschedx.model.api.saved_facts import RequiredObject, StartSettings
from kschedx.model.api.schema import read_generated_table
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.api.workloads.replicaset import ReplicationController
from kschedx.model.api.workloads.revision import Revision
from kschedx.model.api.workloads.workload import PodOwner, Workload
from kschedx.model.snapshot.admission.pod_security import (
    SecurityLevel,
    Traits,
    stated_traits,
    template_in,
    traits_in,
    traits_of,
)
from kschedx.model.snapshot.admission.requirements import requirements_in, requirements_of
from kschedx.model.snapshot.admission.start_settings import start_settings_in, start_settings_of
from kschedx.model.snapshot.kinds import KINDS_WITH_FULL_TEMPLATE
from kschedx.model.snapshot.snapshot import Snapshot
lazy from kschedx.model.snapshot.admission.references import references_to_save


class UnreadFields(Record):
    """The unread fields of one pod spec, under their names in `ObjectFacts`. None is not known."""

    security_traits: Traits | None = None
    requirements: tuple[RequiredObject, ...] | None = None
    service_account: str | None = None
    start_settings: StartSettings | None = None

    @classmethod
    def of(cls, item: Object, cluster: Snapshot) -> Self:
        """Return the unread fields of the pods that an object creates."""
        return cls(
            traits_of(item, cluster),
            requirements_of(item, cluster),
            service_account_of(item, cluster),
            start_settings_of(item, cluster),
        )

    @property
    def known(self) -> dict[str, Any]:
        """The values that are known, by their names."""
        return {name: value for name, value in asdict(self).items() if value is not None}

    def set_on[M: HasMetadata](self, item: M) -> M:
        """Return an object or a template with the known values. It keeps its other facts."""
        return with_facts(item, **self.known)


def without_unread_fields[T: Object](item: T) -> T:
    """Return the object without the facts that stand for its unread fields."""
    return with_facts(item, **asdict(UnreadFields()))


def service_account_in(item: Object, whole: Any) -> str | None:
    """Return the ServiceAccount of an object's pods; None if it has no pod template."""
    spec = value_at(template_in(item, whole), "spec")
    name = value_at(spec, "serviceAccountName") or value_at(spec, "serviceAccount")
    return None if spec is None else str(name or "default")


def volumes_in(item: Object, part: Any) -> list[str]:
    """Return the names of the volumes in an object's pod template.

    `part` is the object as plain JSON values. It may come from a snapshot file, which has volumes
    but not their mounts.
    """
    volumes = items_at(template_in(item, part), "spec.volumes")
    return [str(volume.get("name")) for volume in volumes]


def with_unread_fields[T: Object](item: T, whole: Any, mounted: list[str] | None = None) -> T:
    """Return the object with facts for the unread fields in `whole`.

    If `whole` has only some of the fields, `mounted` names the volumes that count as mounted
    although `whole` may have no mount for them.
    """
    unread = UnreadFields(
        traits_in(item, whole),
        requirements_in(item, whole, mounted or ()),
        service_account_in(item, whole),
        start_settings_in(item, whole, mounted),
    )
    return unread.set_on(item)


def with_unread_fields_of[T: Object](item: T, source: Object, cluster: Snapshot) -> T:
    """Give `item` the unread fields of `source`, whose pod template it shares."""
    return UnreadFields.of(source, cluster).set_on(item)


def workload_of_next_pods(item: Object | None, cluster: Snapshot) -> Workload | None:
    """Return the workload that creates an object's next pods: for a CronJob, its next Job."""
    if isinstance(item, CronJob):
        return with_unread_fields_of(item.next_run(), item, cluster)
    return item if isinstance(item, Workload) else None


def with_start_in_template[W: PodOwner](item: W, cluster: Snapshot, *, is_draft: bool) -> W:
    """Copy what a workload's pods need to start into the facts of its pod template.

    That way, each revision has its own start settings, requirements and ServiceAccount. With
    `is_draft`, the template is also marked as a draft. A workload that does not make
    all its pods from one template is returned unchanged.
    """
    # Only an operator's workload has `direct_pod_owners` (its StatefulSets, say) or `named_pods`.
    if isinstance(item, Workload) and (
        len(item.templates) != 1 or item.direct_pod_owners or item.named_pods
    ):
        return item
    needs = UnreadFields(
        requirements=requirements_of(item, cluster),
        service_account=service_account_of(item, cluster),
        start_settings=start_settings_of(item, cluster),
    )
    template = needs.set_on(item.template)
    return item.with_template(with_facts(template, is_draft=True) if is_draft else template)


def describe_added_settings(old: Object, new: Object, cluster: Snapshot) -> str:
    """Name the first sort of unread field that `new` has and `old` lacks; empty if there is none.

    `old` is a workload from a snapshot file, and `new` is the same workload after a manifest was
    applied. The result, such as "security settings", tells the user what changes in the template.
    """
    old_required = requirements_of(old, cluster)
    new_required = requirements_of(new, cluster)
    if old_required is not None:
        surely_required = {entry for entry in new_required or () if not entry.may_be_replaced}
        if not surely_required <= set(old_required):
            return "references"
    old_traits = traits_of(old, cluster)
    new_traits = traits_of(new, cluster)
    if old_traits is not None and new_traits is not None:
        # Places are ignored, since a container that a webhook has added may shift the indexes.
        old_codes = {code for code, _ in old_traits}
        if any(code not in old_codes for code, _ in stated_traits(new_traits)):
            return "security settings"
    old_account = service_account_of(old, cluster)
    new_account = service_account_of(new, cluster)
    # "default" is also the result for a manifest that names no account, and so adds nothing.
    if old_account is not None and new_account not in (None, "default", old_account):
        return "serviceAccountName"
    old_settings = start_settings_of(old, cluster)
    new_settings = start_settings_of(new, cluster)
    if (
        old_settings
        and new_settings
        and not new_settings.stated_settings <= old_settings.stated_settings
    ):
        return "start settings"
    return ""


def with_edited_unread_fields[T: Object](item: T, before: Any, after: Any) -> T:
    """Update the facts of a workload from a snapshot file after an edit, such as a patch.

    `before` and `after` are the workload as plain JSON values. They have only the saved fields and
    those that the edit sets, so a fact changes only if the two differ in that respect.
    """
    if (account := service_account_in(item, after)) and account != service_account_in(item, before):
        item = with_facts(item, service_account=account)
    item = _with_edited_traits(item, before, after)

    mounted = volumes_in(item, before)
    old_required = requirements_in(item, before, mounted) or ()
    new_required = requirements_in(item, after, mounted) or ()
    if new_required != old_required:
        # The file does not say which field had each saved reference, so the edit may have
        # overwritten any of them.
        saved = item.metadata.facts.requirements or ()
        doubtful = (
            replace(entry, may_be_replaced=True) for entry in saved if entry not in new_required
        )
        item = with_facts(item, requirements=(*new_required, *doubtful))

    old_settings = start_settings_in(item, before, mounted)
    new_settings = start_settings_in(item, after, mounted)
    if new_settings and new_settings != old_settings:
        item = with_facts(item, start_settings=new_settings)
    return item


def _with_edited_traits[T: Object](item: T, before: Any, after: Any) -> T:
    """Give a saved object the traits that an edit adds, and take away those that it removes."""
    old_traits = traits_in(item, before)
    new_traits = traits_in(item, after)
    if old_traits is None or new_traits is None or old_traits == new_traits:
        return item
    saved = item.metadata.facts.security_traits
    if saved is None:  # its traits are unknown, and stay so
        return item
    removed = old_traits - new_traits
    added = stated_traits(new_traits - old_traits)
    return with_facts(item, security_traits=(saved - removed) | added)


def with_unread_fields_saved(saved: Snapshot, source: Snapshot) -> Snapshot:
    """Give the workloads and ServiceAccounts in `saved` their unread fields.

    `saved` is the reduced snapshot that will be written to a file, and `source` is the snapshot
    that it was made from.
    """
    changed: list[Object] = []
    kinds: tuple[type[Object], ...] = (*KINDS_WITH_FULL_TEMPLATE, ReplicationController)
    for kind in kinds:
        for key, item in source.all(kind).items():
            stored = saved.all(kind)[key]
            if not (isinstance(item, Revision) and item.metadata.controller):
                stored = with_facts(stored, references=references_to_save(item, source))
                changed.append(with_saved_unread_fields(stored, item, source))
            # Most revisions have their workload's template. `with_revisions_saved` does the others.
            elif SecurityLevel.of(item.namespace, source, Release()):
                changed.append(with_facts(stored, security_traits=traits_of(item, source)))
    for key, item in source.all(ServiceAccount).items():
        if required := requirements_of(item, source):
            changed.append(with_facts(saved.all(ServiceAccount)[key], requirements=required))
    return saved.with_objects(changed)


def with_saved_unread_fields[T: Object](stored: T, item: Object, source: Snapshot) -> T:
    """Give `stored`, the form of `item` in a snapshot file, the unread fields that it may have."""
    unread = UnreadFields.of(item, source)
    if unread.start_settings is not None:
        unread = replace(unread, start_settings=unread.start_settings.without_setup)
    return unread.set_on(stored)


def service_account_of(item: Object, snapshot: Snapshot) -> str | None:
    """Return the ServiceAccount of the pods that an object creates; None if it is not known."""
    return item.metadata.facts.service_account or service_account_in(
        item, snapshot.original_document(item)
    )


@cache
def _fields_of_crds() -> dict[str, dict[str, str]]:
    """Return the fields of each type in the known CRDs, as {type: {field: type of the field}}.

    A field's type is empty if the table does not describe what is inside the field.
    """
    fields_by_type: dict[str, dict[str, str]] = {}
    for type_name, text in read_generated_table(__name__, "crd_fields.tsv"):
        # A row looks like "apiVersion kind metadata spec:spec-1 status".
        words = (word.partition(":") for word in text.split())
        fields_by_type[type_name] = {field: field_type for field, _, field_type in words}
    return fields_by_type


def _unknown_fields(type_name: str, path: str, value: Any) -> Iterator[tuple[str, Any]]:
    """Yield the path and the value of each field in `value` that its CRD type does not define."""
    known = _fields_of_crds().get(type_name, {})
    if not known:
        return
    entries = value if isinstance(value, list) else [value]
    for entry in entries:
        if not isinstance(entry, dict):
            continue
        for name, child in entry.items():
            if name in known:
                yield from _unknown_fields(known[name], f"{path}{name}.", child)
            elif child is not None:
                yield f"{path}{name}", child


def with_unknown_fields[T: Object](item: T, whole: Any) -> T:
    """Return an operator's resource with a fact about the fields that no known CRD defines."""
    unknown = sorted(_unknown_fields(item.kind_name, "", whole), key=repr)
    if not unknown:
        return item
    paths = tuple(sorted({path for path, _ in unknown}))
    return with_facts(item, unknown_fields=UnknownFields(paths, hash(repr(unknown))))


def unknown_fields_of(item: Object | None) -> str:
    """Return the paths that `with_unknown_fields` has found, for the user, or else ""."""
    unknown = item.metadata.facts.unknown_fields if item else None
    return printable(join_few_names(unknown.paths)) if unknown else ""
