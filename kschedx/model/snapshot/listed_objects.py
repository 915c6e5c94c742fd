"""Lists the objects that may name another one, of the kinds that kschedx has no type for.

A live cluster is asked only once a change takes something away. `kschedx snapshot` asks for all of
them, and saves their names and their references.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Final

from kschedx.base.nested_values import Address, split_path
from kschedx.model.api.object_references import GATEWAY_API, with_only_references
from kschedx.model.api.schema import Value
from kschedx.model.ecosystem.custom_resources import SECRET_NAMES, only_reports
from kschedx.model.ecosystem.ingress_controllers import DEFAULT_CLASS_ANNOTATION
from kschedx.model.snapshot.coverage import Gap, Unknown
from kschedx.model.snapshot.served_api import ServedKind, ServedList
from kschedx.model.snapshot.snapshot import Snapshot

INGRESS_CLASS: Final = ServedKind(
    "networking.k8s.io/v1", "IngressClass", "ingressclasses", is_namespaced=False
)
API_SERVICE: Final = ServedKind(
    "apiregistration.k8s.io/v1", "APIService", "apiservices", is_namespaced=False
)
REFERENCE_GRANT: Final = ServedKind(
    f"{GATEWAY_API}/v1", "ReferenceGrant", "referencegrants", is_namespaced=True
)
GATEWAY_KINDS: Final = (
    ServedKind(f"{GATEWAY_API}/v1", "Gateway", "gateways", is_namespaced=True),
    REFERENCE_GRANT,
)
"""The custom kinds that kschedx's roles may list, because routes need them."""


def searched_custom_kinds(cluster: Snapshot) -> Iterator[ServedKind]:
    """Yield the custom kinds of a cluster whose objects may need another object."""
    for kind in cluster.api.custom_kinds():
        if not only_reports(kind.group, kind.kind):
            yield kind


def list_kinds(
    cluster: Snapshot, kinds: Collection[ServedKind]
) -> dict[ServedList, Sequence[Value] | Unknown]:
    """List these kinds in all namespaces, or in those of a user who may read only some."""
    own = cluster.coverage.covered_namespaces
    lists = [
        (kind, namespace)
        for kind in kinds
        for namespace in (own or ("",))
        if kind.is_namespaced or not own
    ]
    return dict(zip(lists, cluster.api.list_objects(lists), strict=True))


def lists_to_save(cluster: Snapshot) -> Mapping[ServedList, Sequence[Value] | None]:
    """Return the lists as a snapshot file has them. A forbidden one is None."""
    if cluster.api.api_versions is None:
        return {}
    kinds = INGRESS_CLASS, API_SERVICE, *searched_custom_kinds(cluster)
    saved: dict[ServedList, Sequence[Value] | None] = {}
    for (kind, namespace), objects in list_kinds(cluster, kinds).items():
        if not isinstance(objects, Unknown):
            fields = _further_fields(kind)
            saved[kind, namespace] = [with_only_references(each, *fields) for each in objects]
        elif objects.reason is Gap.UNREADABLE:
            saved[kind, namespace] = None
    return saved


def _further_fields(kind: ServedKind) -> Sequence[Address]:
    """Return the fields that a file has besides the references."""
    if kind == INGRESS_CLASS:
        return [("spec", "controller"), ("metadata", "annotations", DEFAULT_CLASS_ANNOTATION)]
    made_secret = SECRET_NAMES.get((kind.group, kind.kind))
    return [split_path(made_secret)] if made_secret else []
