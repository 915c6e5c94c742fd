"""Finds the routes that their Gateway no longer takes after a change.

A listener takes the routes of its own namespace, of all, or of those with certain labels.
Upstream: gateway-api apis/v1/gateway_types.go, AllowedRoutes (v1.4).
"""

from collections.abc import Iterator, Mapping
from typing import Final

from kschedx.base.nested_values import items_at, mapping_or_empty, text_at, value_at
from kschedx.changes.detection.net_changes import NetChange
from kschedx.changes.detection.users.needs import Need, describe_users
from kschedx.changes.detection.users.objects import Identity, ObjectsAfter
from kschedx.changes.detection.users.taken import labels_of
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.model.api.object_references import GATEWAY_API, references_in
from kschedx.model.api.schema import Value
from kschedx.model.cluster.wording.references import ObjectName

_ALLOWED: Final = "allowedRoutes.namespaces"
_NAME_LABEL: Final = "kubernetes.io/metadata.name"


def may_refuse_routes(change: NetChange) -> bool:
    """Return whether a namespace loses a label, or a Gateway allows other namespaces."""
    old, new = change.before.document, change.after.document
    if not (old and new):
        return False
    if change.name.kind == "Namespace":
        return not _labels_of_namespace(old).items() <= _labels_of_namespace(new).items()
    if change.name.kind != f"Gateway.{GATEWAY_API}":
        return False
    rules = [value_at(listener, _ALLOWED) for listener in items_at(new, "spec.listeners")]
    return any(value_at(each, _ALLOWED) not in rules for each in items_at(old, "spec.listeners"))


def refused_routes(objects: ObjectsAfter) -> Iterator[Need]:
    """Yield a need for each Gateway or namespace whose change detaches routes."""
    refused: dict[tuple[ObjectName, Identity], list[Identity]] = {}
    was_taken = _is_taken(objects.earlier)
    for (route, gateway), is_taken in _is_taken(objects.remaining).items():
        if was_taken.get((route, gateway)) and not is_taken:
            namespace = ObjectName("Namespace", "", route.namespace)
            is_same = objects.earlier[gateway] == objects.remaining[gateway]
            name = ObjectName(f"Gateway.{GATEWAY_API}", gateway.namespace, gateway.name)
            refused.setdefault((namespace if is_same else name, gateway), []).append(route)
    for (changed, gateway), routes in refused.items():
        clause = f"{gateway} would no longer take {describe_users(routes)}"
        cause = f"no listener would allow routes from namespace {routes[0].namespace}"
        yield Need(RiskOrigin(changed, clause, cause, about=f"routes {gateway}"), users=routes)


def _is_taken(documents: Mapping[Identity, Value]) -> dict[tuple[Identity, Identity], bool]:
    """Return for each route and each of its known Gateways whether a listener may allow it."""
    results = {}
    for route, document in documents.items():
        references = references_in(document) if route.group == GATEWAY_API else ()
        for parent in (each for each in references if each.word == "parent"):
            namespace = parent.namespace or route.namespace
            gateway = Identity(GATEWAY_API, parent.kind, namespace, parent.name)
            listeners = items_at(documents.get(gateway, {}), "spec.listeners")
            named = [each for each in listeners if parent.port in ("", *_keys_of(each))]
            if named:
                allowing = (_may_allow(each, route, gateway, documents) for each in named)
                results[route, gateway] = any(allowing)
    return results


def _keys_of(listener: Value) -> tuple[object, object]:
    return listener.get("name"), listener.get("port")


def _may_allow(
    listener: Value, route: Identity, gateway: Identity, documents: Mapping[Identity, Value]
) -> bool:
    source = text_at(listener, f"{_ALLOWED}.from") or "Same"
    if source != "Selector":
        return source == "All" or (source == "Same" and route.namespace == gateway.namespace)
    namespace = documents.get(Identity("", "Namespace", "", route.namespace))
    wanted = mapping_or_empty(value_at(listener, f"{_ALLOWED}.selector.matchLabels"))
    return namespace is None or wanted.items() <= _labels_of_namespace(namespace).items()


def _labels_of_namespace(document: Value) -> Mapping[str, str]:
    return {_NAME_LABEL: text_at(document, "metadata.name"), **labels_of(document)}
