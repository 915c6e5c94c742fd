"""The link from a subject of a RoleBinding or ClusterRoleBinding to the pods that run as it.

A subject names the namespace of its ServiceAccount, which kustomize or a chart's default can change
unnoticed. Or the account gets a new name, and the subject keeps the old one. The pods then keep
running, and the API server refuses their requests.
"""

from collections.abc import Collection, Iterator, Sequence

from kschedx.changes.detection.links.change import ChangedObject, LinkedChange
from kschedx.changes.detection.links.cluster import LinkedCluster, PodSource
from kschedx.changes.detection.links.link import BrokenLink, Link, LinkEnd, LinkState
from kschedx.changes.detection.suspects import in_pod
from kschedx.changes.verdicts.origin import SuspectField
from kschedx.changes.verdicts.repairs import FieldValue, Repair
from kschedx.model.api.bindings import Binding, ClusterRoleBinding, RoleBinding
from kschedx.model.api.core import ServiceAccount
from kschedx.model.api.meta import Object
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.admission.unread_fields import service_account_of
from kschedx.model.snapshot.field_path import Where


def _accounts(binding: Object | None) -> list[ObjectName]:
    """Return the ServiceAccounts among the subjects of a binding; none for any other object."""
    if not isinstance(binding, Binding):
        return []
    return [
        ObjectName(subject.kind, subject.namespace or binding.namespace, subject.name)
        for subject in binding.subjects
        if subject.kind == ServiceAccount.kind_name
    ]


def _may_move_subject(changed: ChangedObject) -> bool:
    # Without its earlier version, a binding may be new, or its kind has yet to be read.
    gained = set(_accounts(changed.new)) - set(_accounts(changed.old))
    lost = set(_accounts(changed.old)) - set(_accounts(changed.new))
    return bool(gained and (lost or changed.old is None))


def touches_role_bindings(changed: ChangedObject) -> bool:
    """Return whether a subject of a RoleBinding may move."""
    return isinstance(changed.new, RoleBinding) and _may_move_subject(changed)


def touches_cluster_role_bindings(changed: ChangedObject) -> bool:
    """Return whether a subject of a ClusterRoleBinding may move."""
    return isinstance(changed.new, ClusterRoleBinding) and _may_move_subject(changed)


def renames_account(changed: ChangedObject) -> bool:
    """Return whether pods leave an account of their own, for another one or for `default`."""
    if not (changed.has_pods and changed.old and changed.new):
        return False
    old, new = (service_account_of(item, changed.cluster) for item in (changed.old, changed.new))
    return old not in (None, "", "default") and new not in (None, old)


def _bindings_in(cluster: LinkedCluster, namespace: str) -> Sequence[Binding]:
    """Return the RoleBindings of a namespace, or the ClusterRoleBindings for an empty one."""
    return cluster.objects(RoleBinding, namespace) if namespace else cluster.all(ClusterRoleBinding)


def _user_of(account: ObjectName, cluster: LinkedCluster) -> PodSource | None:
    """Return pods that run as a ServiceAccount; None if no such pods are known."""
    for source in cluster.pod_sources(account.namespace):
        is_user = service_account_of(source.item, cluster.running) == account.name
        if is_user and not source.is_switched_off:
            return source
    return None


def find_links(cluster: LinkedCluster, namespaces: Collection[str]) -> Iterator[Link]:
    """Yield a link for each ServiceAccount of a binding. It holds if pods run as that account."""
    for namespace in namespaces:
        for binding in _bindings_in(cluster, namespace):
            name = ObjectName.of(binding)
            for account in _accounts(binding):
                field = SuspectField(("subjects", Where(("name",), account.name), "namespace"))
                state = LinkState.HOLDS if _user_of(account, cluster) else LinkState.BROKEN
                source = LinkEnd(name, field, account.namespace)
                yield Link((name, account), source, LinkEnd(account), state)


def find_cluster_links(cluster: LinkedCluster, namespaces: Collection[str]) -> Iterator[Link]:
    """Yield the links of ClusterRoleBindings to the ServiceAccounts of these namespaces."""
    links = find_links(cluster, [""])
    return (link for link in links if link.target and link.target.object.namespace in namespaces)


def explain_renamed_account(old: Link | None, new: Link, change: LinkedChange) -> BrokenLink | None:
    """Explain a subject that no pod uses any more, as its pods move to a new ServiceAccount."""
    assert new.target is not None
    name, account = new.source.object, new.target.object
    earlier = _user_of(account, change.before)
    user = earlier and change.after.pod_source(earlier.key)
    if user is None or user.is_switched_off or account.name == "default":
        return None
    successor = ObjectName(
        account.kind,
        account.namespace,
        service_account_of(user.item, change.after.running) or "default",
    )
    is_fallback = successor.name == "default"
    if successor == account or not (is_fallback or successor in change.written):
        return None
    bindings = (*_bindings_in(change.after, account.namespace), *_bindings_in(change.after, ""))
    candidates = _bindings_in(change.after, name.namespace)
    binding = next(each for each in candidates if each.name == name.name)
    for other in bindings:
        # With a new binding, or one from before, the account has the rights that are meant for it.
        changed = change.changed.get(ObjectName.of(other))
        has_followed = changed is not None and account in _accounts(changed.old)
        is_own = not (has_followed or is_fallback)
        if successor in _accounts(other) and (other.role_ref == binding.role_ref or is_own):
            return None
    role = binding.role_ref
    clause = f"{name} would no longer give {role.kind} {role.name} to the pods of {user.name}"
    target = LinkEnd(user.name, in_pod("serviceAccountName"), successor.name)
    if is_fallback:  # all pods without an account would share rights that `default` gets
        (path,) = in_pod("serviceAccountName").paths_in(user.name.kind)[:1]
        return BrokenLink(
            (Repair((FieldValue(user.name, tuple(map(str, path)), account.name),)),),
            source=LinkEnd(name),
            target=target,
            stayed_behind=target,
            clause=clause,
            cause=f"the change makes them run as the account default, and not as {account.name}",
        )
    subjects = [
        (each.kind, each.namespace or name.namespace, each.name) for each in binding.subjects
    ]
    index = subjects.index((account.kind, account.namespace, account.name))
    source = LinkEnd(name, SuspectField(("subjects", index, "name")), account.name)
    return BrokenLink(
        (Repair((FieldValue(name, ("subjects", f"[{index}]", "name"), successor.name),)),),
        source=source,
        target=target,
        stayed_behind=source,
        clause=clause,
        cause=f"the change makes them run as {successor}, but its subject is still {account.name}",
    )


def explain(old: Link | None, new: Link, change: LinkedChange) -> BrokenLink | None:
    """Explain a subject that moves to another namespace, while its pods stay where they are."""
    name = new.source.object
    changed = change.changed.get(name)
    if old or changed is None or new.target is None:
        return None
    binding = changed.new
    assert isinstance(binding, Binding)
    subject = new.target.object
    # Another binding may give the same role, also in all namespaces.
    rivals = (*_bindings_in(change.after, name.namespace), *_bindings_in(change.after, ""))
    still_bound = {
        account
        for other in rivals
        if other.role_ref == binding.role_ref
        for account in _accounts(other)
    }
    for account in _accounts(changed.old):
        if account.name != subject.name or account in still_bound:
            continue
        if _user_of(account, change.before) and (user := _user_of(account, change.after)):
            index = next(
                index
                for index, each in enumerate(binding.subjects)
                if (each.name, each.namespace or name.namespace)
                == (subject.name, subject.namespace)
            )
            path = "subjects", f"[{index}]", "namespace"
            role = binding.role_ref
            return BrokenLink(
                (
                    Repair(
                        (FieldValue(name, path, account.namespace),), "the namespace of the pods"
                    ),
                ),
                source=new.source,
                target=LinkEnd(account),
                stayed_behind=new.source,
                clause=f"{name} would no longer give {role.kind} {role.name} "
                f"to the pods of {user.name}",
                cause=f"the change moves its subject {account.name} from namespace "
                f"{account.namespace} to {subject.namespace}, but they still run as {account}",
            )
    return None
