"""Reduces an object of one of the kinds in `kinds.LINK_ENDS` to the fields of its links.

The object may be from a dump, or be what a simulated request has stored.
"""

from typing import Any

from kschedx.base.nested_values import mappings_in_list, value_at
from kschedx.base.record import replace
from kschedx.model.api.convert import WrongTypeError, convert
from kschedx.model.api.meta import Object
from kschedx.model.snapshot.kinds import Kind


def as_link_end(kind: Kind, document: dict[str, Any], namespace: str) -> Object | None:
    """Return the typed form of a document; None if a value has the wrong type.

    That is no error, since the value may be a variable that a deploy tool replaces. `namespace` is
    the default for a document without one.
    """
    if kind.name == "Ingress" and str(document.get("apiVersion")).endswith("/v1beta1"):
        document = document | {"spec": _convert_old_ingress(document.get("spec"))}
    try:
        item = convert(document, kind.type)
    except WrongTypeError:
        return None
    namespace = (item.namespace or namespace) if kind.namespaced else ""
    return replace(item, metadata=replace(item.metadata, namespace=namespace))


def _convert_old_ingress(spec: Any) -> dict[str, Any]:
    """Convert the spec of an Ingress from v1beta1, which Kubernetes served up to 1.21."""
    rules = []
    for rule in mappings_in_list(value_at(spec, "rules")):
        paths = mappings_in_list(value_at(rule, "http.paths"))
        backends = (_convert_old_backend(path.get("backend")) for path in paths)
        rules.append({"http": {"paths": [{"backend": backend} for backend in backends]}})
    return {
        "ingressClassName": value_at(spec, "ingressClassName"),
        "defaultBackend": _convert_old_backend(value_at(spec, "backend")),
        "rules": rules,
        "tls": value_at(spec, "tls"),
    }


def _convert_old_backend(backend: Any) -> Any:
    name = value_at(backend, "serviceName")
    if name is None:
        return backend
    port = value_at(backend, "servicePort")
    field = "name" if isinstance(port, str) else "number"
    return {"service": {"name": name, "port": {field: port}}}
