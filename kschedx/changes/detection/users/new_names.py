"""Finds the new and the changed references that name an object which does not exist.

A live cluster is asked only for the target of a changed reference, and never for a ConfigMap or a
Secret: the author of a change must not learn which of those exist.
"""

from collections.abc import Iterator
from typing import Final, NamedTuple

from kschedx.base.nested_values import mapping_or_empty, value_at
from kschedx.base.similar import likely_intended_name
from kschedx.changes.detection.net_changes import NetChange
from kschedx.changes.detection.users.needs import Need, describe_field, is_judged_otherwise
from kschedx.changes.detection.users.objects import Identity, ObjectsAfter
from kschedx.changes.detection.users.search import UserSearch, needs_in
from kschedx.changes.verdicts.origin import RiskOrigin, SuspectField
from kschedx.changes.verdicts.repairs import FieldValue, Repair, Repairable
from kschedx.changes.verdicts.risk import Doubt, DoubtCode
from kschedx.model.api.object_references import ObjectReference
from kschedx.model.api.release import NEWEST_MINOR
from kschedx.model.api.served_kinds import best_version
from kschedx.model.snapshot.admission.requirements import CONFIG_KINDS
from kschedx.model.snapshot.coverage import ABSENT
from kschedx.model.snapshot.kinds import kind_of
from kschedx.model.snapshot.served_api import ServedKind, built_in_kind

_ISSUES_CERTIFICATES: Final = frozenset(
    {"cert-manager.io/cluster-issuer", "cert-manager.io/issuer", "kubernetes.io/tls-acme"}
)
"""The annotations with which an Ingress or a Gateway gets the Secrets that it names."""


class NewName(NamedTuple):
    """A reference that an object did not have before."""

    change: NetChange
    reference: ObjectReference
    replaced: ObjectReference | None
    """The reference that the same field has had; None if the field is new."""


def _target_key(reference: ObjectReference) -> tuple[str, ...]:
    return describe_field(reference.path), reference.kind, reference.namespace, reference.name


def new_names_in(change: NetChange, user: Identity) -> Iterator[NewName]:
    """Yield the required references that a change gives to an object which is no workload."""
    old, new = (
        {_target_key(each): each for each in needs_in(user, version.document) if each.name}
        for version in (change.before, change.after)
    )
    dropped = {key[0]: old[key] for key in old if key not in new}
    for key, reference in new.items():
        if key not in old and not (reference.is_optional or reference.is_setting):
            yield NewName(change, reference, dropped.get(key[0]))


def missing_target(new: NewName, search: UserSearch, *, may_be_made: bool) -> Need | Doubt | None:
    """Return the need for an object that a new reference names in vain, or a doubt about it.

    `may_be_made` says that a part of the change which was not read may make the object.
    """
    objects = search.objects
    user = objects.identity_in(new.change)
    target = _target_of(new.reference, user, search)
    if target is None or _is_there(target, new, search):
        return None
    if is_judged_otherwise(user, new.reference, target.kind) and target.kind != "Role":
        return None
    meant = new.replaced and _target_of(new.replaced, user, search)
    is_slip = bool(
        meant
        and meant in objects.remaining
        and (meant.name == target.name or likely_intended_name(target.name, [meant.name]))
    )
    exists = _exists(target, search, may_ask=new.replaced is not None)
    # A controller often makes the ConfigMap or Secret of a new object.
    is_expected = may_be_made or (target.kind in CONFIG_KINDS and not new.replaced)
    field = SuspectField(new.reference.path)
    about = f"names {target}"
    if is_slip and not exists:
        lack = "does not exist" if exists is False else "is not in the input"
        repair = _repair(new, meant)
        clause = f"{user} would name {target}, which {lack}"
        cause = f"it has named {meant} so far"
        return Need(
            RiskOrigin(
                new.change.name, clause, cause, facts=repair, suspect_fields=(field,), about=about
            )
        )
    if exists or is_expected:
        return None
    if exists is False:
        clause = f"{user} would name {target}, which does not exist"
        facts = _repair(new, meant)
        return Need(
            RiskOrigin(new.change.name, clause, facts=facts, suspect_fields=(field,), about=about)
        )
    if new.replaced is None or objects.cluster.is_invented:
        return None
    clause = f"{user} would name {target}, and it is not known whether that exists"
    origin = RiskOrigin(new.change.name, clause, suspect_fields=(field,), about=about)
    return Doubt.of(origin, DoubtCode.REFERENCE, is_about_outcome=False)


def _target_of(reference: ObjectReference, user: Identity, search: UserSearch) -> Identity | None:
    """Return the one object that a reference means; None if its kind or its place is not clear."""
    kinds = search.kinds_of(user, reference)
    if len(kinds) != 1 or "values" in reference.path:  # a chart gives its own meaning to values
        return None
    (kind,) = kinds
    groups = {group for group, each in search.known_kinds if each == kind}
    if reference.group is not None:
        groups = {"" if reference.group == "core" else reference.group}
    group = next((each for each in (user.group, "") if each in groups), min(groups, default=None))
    if group is None:
        return None
    if not search.objects.is_namespaced(group, kind):
        return Identity(group, kind, "", reference.name)
    namespace = reference.namespace or user.namespace
    return Identity(group, kind, namespace, reference.name) if namespace else None


def _is_there(target: Identity, new: NewName, search: UserSearch) -> bool:
    """Return whether the known objects have `target`, or make it."""
    annotations = mapping_or_empty(value_at(new.change.after.document, "metadata.annotations"))
    is_issued = target.kind == "Secret" and not _ISSUES_CERTIFICATES.isdisjoint(annotations)
    is_written = target.shown_name in search.objects.changes  # if it is deleted, that is reported
    return (
        is_issued
        or is_written
        or target in search.objects.remaining
        or target in search.made_secrets
    )


def _exists(target: Identity, search: UserSearch, *, may_ask: bool) -> bool | None:
    """Return whether the cluster has an object that no known document is; None if unknown."""
    cluster = search.objects.cluster
    if cluster.is_invented:
        return None
    if target.kind in CONFIG_KINDS:
        return False if cluster.find_untyped(*target.shown_name.as_tuple) is ABSENT else None
    typed = kind_of(f"{target.group}/v1" if target.group else "v1", target.kind)
    if typed and cluster.was_read(typed.type, target.namespace or None):
        return cluster.get(typed.type, target.shown_name.key) is not None
    if cluster.api.is_live and not may_ask:
        return None
    kind = _served_kind(target, search)
    if cluster.api.is_live:
        found = ObjectsAfter(cluster, {}, [kind])
        return target in found.earlier if found.was_listed(kind, target.namespace) else None
    return False if search.objects.was_listed(kind, target.namespace) else None


def _served_kind(target: Identity, search: UserSearch) -> ServedKind:
    if not target.is_custom:
        found = built_in_kind(best_version(target.kind, NEWEST_MINOR), target.kind)
    else:
        found = next(search.objects.cluster.api.kinds_named(f"{target.kind}.{target.group}"), None)
    return found or ServedKind(
        f"{target.group}/v1", target.kind, f"{target.kind.lower()}s", bool(target.namespace)
    )


def _repair(new: NewName, meant: Identity | None) -> Repairable | None:
    """Return the repair that names the earlier object again; None if there is no such object."""
    old = new.replaced
    if meant is None or old is None or old.kind != new.reference.kind:
        return None
    path = tuple(f"[{step}]" if isinstance(step, int) else step for step in new.reference.path)
    if path[0] == "metadata":
        return None
    values = []
    if old.name != new.reference.name:
        values.append(FieldValue(new.change.name, path, old.name))
    if old.namespace != new.reference.namespace:
        values.append(FieldValue(new.change.name, (*path[:-1], "namespace"), meant.namespace))
    return Repairable((Repair(tuple(values)),))
