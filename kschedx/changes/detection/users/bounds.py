"""The bounds of the search for users: which kinds it lists, and what it cannot look at.

Without bounds, every deletion would be a doubt. The search covers Kubernetes' own kinds that can
name the object, the manifests, and the custom kinds that the user may list.
"""

from collections.abc import Iterable, Iterator
from typing import Final

from kschedx.base.nested_values import value_at
from kschedx.changes.deploy.kind_roles import KindRole, role_of_write
from kschedx.changes.detection.net_changes import NetChange
from kschedx.changes.detection.users.needs import describe_users
from kschedx.changes.detection.users.objects import Identity
from kschedx.changes.detection.users.rights import BINDING_KINDS, ROLE_KINDS
from kschedx.changes.detection.users.search import UserSearch
from kschedx.changes.verdicts.risk import DoubtCode
from kschedx.model.api.core import Service
from kschedx.model.api.object_references import GATEWAY_API, references_in
from kschedx.model.ecosystem.custom_resources import (
    ResourcePurpose,
    purpose_of,
    stands_for_cloud_resource,
)
from kschedx.model.snapshot.admission.requirements import CONFIG_KINDS
from kschedx.model.snapshot.coverage import Gap
from kschedx.model.snapshot.kinds import LINK_END_BY_NAME
from kschedx.model.snapshot.listed_objects import API_SERVICE, searched_custom_kinds
from kschedx.model.snapshot.served_api import ServedKind
from kschedx.model.snapshot.snapshot import Snapshot

_INGRESS: Final = ServedKind("networking.k8s.io/v1", "Ingress", "ingresses", is_namespaced=True)
_ROLE: Final = ServedKind("rbac.authorization.k8s.io/v1", "Role", "roles", is_namespaced=True)
_NAMED_BY: Final = frozendict() | {
    "IngressClass": (_INGRESS,),
    "Secret": (_INGRESS,),
    "Role": BINDING_KINDS,
    "ClusterRole": BINDING_KINDS,
}
"""The built-in kinds that can name an object of a kind, and that are listed only on demand."""


def kinds_to_list(changes: Iterable[NetChange], cluster: Snapshot) -> list[ServedKind]:
    """Return the kinds in which to look for the users of what these changes take away."""
    kinds: list[ServedKind] = []
    names = {change.name.kind for change in changes}
    for name in sorted(names):
        kinds += BINDING_KINDS if name.endswith("RoleBinding") else _NAMED_BY.get(name, ())
        if "." in name:  # an Ingress can name an Issuer, or any kind as its backend
            kinds.append(_INGRESS)
    if not names.isdisjoint(CONFIG_KINDS):
        kinds.append(_ROLE)
    if Service.kind_name in names:
        kinds.append(API_SERVICE)
    if names:  # a custom resource may also run its pods as an account that loses rights
        kinds += searched_custom_kinds(cluster)
    if names == {Service.kind_name}:  # the table of links reads the routes and monitors itself
        kinds = [kind for kind in kinds if f"{kind.kind}.{kind.group}" not in LINK_END_BY_NAME]
    return list(dict.fromkeys(kinds))


def unseen_users(change: NetChange, search: UserSearch) -> Iterator[tuple[DoubtCode, str]]:
    """Yield a code and a clause for each reason why a deleted object may have further users."""
    objects = search.objects
    target = objects.identity_in(change)
    role = role_of_write(change.writes[-1], objects.cluster)
    if role is KindRole.ROUTES and _may_carry_traffic(change, target, search):
        yield DoubtCode.TRAFFIC, "its traffic is not simulated"
    if role is KindRole.OTHER and target.is_custom and (clause := _what_goes_along(target, search)):
        yield DoubtCode.CUSTOM_RESOURCE, clause
    if objects.cluster.is_invented or target.kind in ROLE_KINDS:
        return
    code = DoubtCode.CUSTOM_RESOURCE if target.is_custom else DoubtCode.NOT_READ
    for kind in _NAMED_BY.get(target.kind, ()):
        if objects.why_unlisted(kind, target.namespace):
            yield code, f"no {kind.plural} were read, which may name it"
    if target.is_custom and objects.cluster.api.api_versions is None and not objects.is_whole_dump:
        yield code, "the input may lack the objects that name it"
    for kind in objects.listed_kinds:
        gap = objects.why_unlisted(kind, target.namespace)
        is_sibling = target.is_custom and kind.group == target.group
        if gap is Gap.FAILED or (
            gap and is_sibling and (kind.is_namespaced or not target.namespace)
        ):
            yield code, f"no {kind.plural}.{kind.group} were read, which may name it"


def _may_carry_traffic(change: NetChange, route: Identity, search: UserSearch) -> bool:
    """Return False if a route leads only to Services that are gone. No object shows its clients."""
    if (route.group, route.kind) == (GATEWAY_API, "Gateway"):
        return False  # its routes are its users
    if isinstance(change.before.typed_object, Service):
        return False  # `detectors/traffic.py` looks at its pods
    backends = [
        (each.namespace or route.namespace, each.name)
        for each in references_in(search.objects.earlier.get(route, {}))
        if Service.kind_name in search.kinds_of(route, each)
    ]
    changes = (
        search.objects.changes.get(Identity("", "Service", *each).shown_name) for each in backends
    )
    return not (backends and all(each and each.is_deleted for each in changes))


def _what_goes_along(target: Identity, search: UserSearch) -> str:
    """Return a clause on what else may go with a custom resource; empty if nothing is seen to."""
    document = search.objects.earlier.get(target)
    purpose = purpose_of(target.group, target.kind)
    if purpose is ResourcePurpose.RUNS_NO_PODS:
        return ""
    if not document:
        return "what goes with it is not simulated"
    if stands_for_cloud_resource(target.group):  # a manifest does not show the finalizer
        return "what its controller deletes with it is not simulated"
    if value_at(document, "metadata.finalizers") and purpose is None:
        return "what its controller does for its finalizer is not simulated"
    dependents = search.objects.dependents.get((target.kind, target.name), ())
    owned = [each for each in dependents if target.namespace in ("", each.namespace)]
    return f"{describe_users(owned)} would go with it" if owned and purpose is None else ""
