"""Finds who loses rights if a change deletes or empties a role, or deletes a binding.

No object shows which rights a program really uses, so the result is the doubt `rights`. A role
that only loses a verb is left alone.
"""

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import cached_property
from itertools import product
from typing import Final, NamedTuple

from kschedx.base.nested_values import items_at, list_or_empty, text_at
from kschedx.base.record import Record
from kschedx.changes.detection.net_changes import NetChange
from kschedx.changes.detection.users.needs import describe_users
from kschedx.changes.detection.users.objects import Identity
from kschedx.changes.detection.users.search import Use, UserSearch
from kschedx.changes.detection.users.taken import labels_of
from kschedx.model.api.schema import Value
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.served_api import ServedKind

_RBAC: Final = "rbac.authorization.k8s.io"
ROLE_KINDS: Final = ("Role", "ClusterRole")
BINDING_KINDS: Final = (
    ServedKind(f"{_RBAC}/v1", "RoleBinding", "rolebindings", is_namespaced=True),
    ServedKind(f"{_RBAC}/v1", "ClusterRoleBinding", "clusterrolebindings", is_namespaced=False),
)
_BINDINGS: Final = tuple(kind.kind for kind in BINDING_KINDS)

_Right = tuple[str, str]
"""An API group and a resource. For a role whose rules are not known, its kind and its name."""


class _Grant(NamedTuple):
    """A role that a binding gives to one subject."""

    binding: Identity
    subject: Identity
    role: Identity


def _rights_in(role: Value) -> set[_Right]:
    rights: set[_Right] = set()
    for rule in items_at(role, "rules"):
        groups = map(str, list_or_empty(rule.get("apiGroups")))
        rights.update(product(groups, map(str, list_or_empty(rule.get("resources")))))
        rights.update(("url", str(url)) for url in list_or_empty(rule.get("nonResourceURLs")))
    return rights


def _lacking(wanted: Collection[_Right], held: Collection[_Right]) -> list[_Right]:
    return [
        right
        for right in wanted
        if all(each not in held for each in product(*((part, "*") for part in right)))
    ]


def _is_emptied(role: NetChange) -> bool:
    document = role.after.document
    is_empty = bool(document) and not (document.get("rules") or document.get("aggregationRule"))
    return is_empty and (bool(role.before.document.get("rules")) or not role.before.document)


def takes_rights(change: NetChange) -> bool:
    """Return whether a role or a binding goes, or loses a resource or a subject for good."""
    kind = change.name.kind
    if kind not in (*ROLE_KINDS, *_BINDINGS):
        return False
    old, new = change.before.document, change.after.document
    if change.is_deleted or not new:
        return change.is_deleted
    if kind in ROLE_KINDS:
        loses_resource = _lacking(_rights_in(old), _rights_in(new)) and not new.get(
            "aggregationRule"
        )
        return _is_emptied(change) or bool(loses_resource)
    # The table of links judges a subject that moves.
    return len(items_at(new, "subjects")) < len(items_at(old, "subjects")) or (
        bool(old) and text_at(old, "roleRef.name") != text_at(new, "roleRef.name")
    )


def _grants_in(documents: Mapping[Identity, Value]) -> Iterator[_Grant]:
    for binding, document in documents.items():
        if binding.kind not in _BINDINGS:
            continue
        role_kind = text_at(document, "roleRef.kind")
        role_namespace = binding.namespace if role_kind == "Role" else ""
        role = Identity(_RBAC, role_kind, role_namespace, text_at(document, "roleRef.name"))
        for each in items_at(document, "subjects"):
            kind = text_at(each, "kind")
            is_account = kind == "ServiceAccount"
            namespace = (text_at(each, "namespace") or binding.namespace) if is_account else ""
            yield _Grant(binding, Identity("", kind, namespace, text_at(each, "name")), role)


class LostRights(Record, dict=True):
    """Compares the rights of each subject before and after a change."""

    search: UserSearch

    @cached_property
    def _earlier_grants(self) -> Mapping[Identity, Sequence[_Grant]]:
        """The grants before the change, by their binding and by their role."""
        grants = defaultdict[Identity, list[_Grant]](list)
        for grant in _grants_in(self.search.objects.earlier):
            grants[grant.binding].append(grant)
            grants[grant.role].append(grant)
        return grants

    @cached_property
    def _remaining_grants(self) -> Mapping[Identity, Sequence[_Grant]]:
        grants = defaultdict[Identity, list[_Grant]](list)
        for grant in _grants_in(self.search.objects.remaining):
            grants[grant.subject].append(grant)
        return grants

    def describe(self, change: NetChange) -> str:
        """Return a clause on who may need what a role or a binding has given; empty if nobody."""
        rights = "its rights" if change.is_deleted else "them"
        objects = self.search.objects
        taken = objects.identity_in(change)
        is_role = taken.kind in ROLE_KINDS
        if not (taken in objects.earlier or is_role) or not taken.name:
            return "it is not known to whom it gives rights"
        # A new version of a program may well need less.
        is_whole = not is_role or change.is_deleted or _is_emptied(change)
        grants = self._earlier_grants.get(taken, ())
        subjects = list(dict.fromkeys(grant.subject for grant in grants if self._is_lost(grant)))
        uses = [use for subject in subjects for use in self.search.uses_of(subject)]
        if users := [use.user for use in uses if is_whole or not self._is_changed(use)]:
            return f"{describe_users(users)} may need {rights}"
        return self._describe_unseen(change, subjects, rights) if is_whole else ""

    def _describe_unseen(self, change: NetChange, subjects: Sequence[Identity], rights: str) -> str:
        """Return a clause on those who lose rights, and whose use of them no object shows."""
        objects = self.search.objects
        taken = objects.identity_in(change)
        if any(subject.kind != "ServiceAccount" for subject in subjects):
            return f"a user or a group may need {rights}"
        if unseen := [subject for subject in subjects if self._may_have_unseen_pods(subject)]:
            return f"pods of {unseen[0]} that were not read may need {rights}"
        if taken.kind not in ROLE_KINDS:
            return ""
        if any("aggregate-to-" in key for key in labels_of(change.before.document)):
            return "other roles include its rules"
        kinds = BINDING_KINDS[:1] if taken.namespace else BINDING_KINDS
        is_unread = any(objects.why_unlisted(kind, taken.namespace) for kind in kinds)
        return "its bindings were not read" if is_unread and not objects.cluster.is_invented else ""

    def _may_have_unseen_pods(self, account: Identity) -> bool:
        objects = self.search.objects
        change = objects.changes.get(account.shown_name)
        if change and change.is_deleted:
            return False
        return objects.cluster.is_invented or not objects.cluster.coverage.covers(account.namespace)

    def _is_changed(self, use: Use) -> bool:
        change = self.search.objects.changes.get(ObjectName.of(use.pods.item)) if use.pods else None
        return change is None if use.pods is None else bool(change and not change.is_unchanged)

    def _is_lost(self, grant: _Grant) -> bool:
        """Return whether no remaining binding gives a subject all that it had by one grant."""
        objects = self.search.objects
        held: set[_Right] = set()
        for other in self._remaining_grants.get(grant.subject, ()):
            if other.binding.namespace in ("", grant.binding.namespace):
                held |= self._rights_after(other.role)
        role = objects.earlier.get(grant.role)
        return bool(
            _lacking(_rights_in(role) if role else {(grant.role.kind, grant.role.name)}, held)
        )

    def _rights_after(self, role: Identity) -> set[_Right]:
        objects = self.search.objects
        if role in objects.remaining:
            return _rights_in(objects.remaining[role])
        return set() if role.shown_name in objects.changes else {(role.kind, role.name)}
