"""Finds the fields with which an object of any kind names another object.

kschedx cannot know every kind, but most follow Kubernetes' conventions: `issuerRef` has a name, and
perhaps a kind and a namespace, and `secretName` is the name of a Secret. `_KIND_BY_FIELD` has the
fields whose names do not tell. Only names are read, and never a value.

Upstream: kubernetes/community, contributors/devel/sig-architecture/api-conventions.md.
"""

from collections.abc import Iterator
from typing import Any, Final, NamedTuple

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.nested_values import (
    Address,
    items_at,
    list_or_empty,
    mapping_or_empty,
    text_at,
    value_at,
)
from kschedx.model.api.schema import Value

GATEWAY_API: Final = "gateway.networking.k8s.io"
_ISTIO: Final = "networking.istio.io"
_NAME: Final = lazy_compile(r"[a-z0-9][A-Za-z0-9:._-]{0,252}")
"""Matches the name of an object, and no text with a variable or a template."""
_REFERENCE_FIELD: Final = lazy_compile(r"(.*?)(?:Key)?(?:Ref|Reference)s?")
_KIND_FIELD: Final = lazy_compile(
    r"(?i)(.*(?:secret|configmap|service|serviceaccount|class|claimtemplate))s?(?:Names?)?"
)
"""Matches a field that is called after a kind, such as `secret` and `ingressClassName`."""
_SERVICE_HOST: Final = lazy_compile(r"([a-z0-9-]+)(?:\.([a-z0-9-]+)\.svc(?:\.cluster\.local)?)?")
_SELECTOR_FIELD: Final = lazy_compile(r"(.+?)Selectors?")
_KIND_BY_FIELD: Final = frozendict() | {
    ("", "claimName"): "PersistentVolumeClaim",
    ("", "existingClaim"): "PersistentVolumeClaim",
    ("", "existingSecret"): "Secret",
    ("", "dataSource"): "",
    ("", "parameters"): "",
    ("admissionregistration.k8s.io", "paramRef"): "ConfigMap",
    ("admissionregistration.k8s.io", "policyName"): "ValidatingAdmissionPolicy",
    ("flowcontrol.apiserver.k8s.io", "priorityLevelConfiguration"): "PriorityLevelConfiguration",
    (GATEWAY_API, "backendRef"): "Service",
    (GATEWAY_API, "backendRefs"): "Service",
    (GATEWAY_API, "certificateRefs"): "Secret",
    (GATEWAY_API, "parentRefs"): "Gateway",
    ("helm.toolkit.fluxcd.io", "dependsOn"): "HelmRelease",
    ("helm.toolkit.fluxcd.io", "valuesFrom"): "",
    ("kustomize.toolkit.fluxcd.io", "dependsOn"): "Kustomization",
    ("kustomize.toolkit.fluxcd.io", "substituteFrom"): "",
    (_ISTIO, "credentialName"): "Secret",
    (_ISTIO, "gateways"): "Gateway",
    ("networking.k8s.io", "resource"): "",
    ("route.openshift.io", "to"): "Service",
    ("traefik.io", "middlewares"): "Middleware",
    ("traefik.io", "options"): "TLSOption",
}
"""The kind that a field names, by API group ("" for any). If it is empty, the field states it."""
_KIND_BY_ANNOTATION: Final = frozendict() | {
    "cert-manager.io/cluster-issuer": "ClusterIssuer",
    "cert-manager.io/inject-ca-from": "Certificate",
    "cert-manager.io/inject-ca-from-secret": "Secret",
    "cert-manager.io/issuer": "Issuer",
    "nginx.ingress.kubernetes.io/auth-secret": "Secret",
    "nginx.ingress.kubernetes.io/auth-tls-secret": "Secret",
}
"""The annotations whose value is NAME or NAMESPACE/NAME."""
_UNSEARCHED_FIELDS: Final = ("claimRef", "openAPIV3Schema", "ownerReferences")
"""The fields that point back at an owner, or only describe other objects."""
_FIELDS_BESIDE_NAME: Final = frozenset(
    {"apiGroup", "apiVersion", "group", "kind", "name", "namespace"}
    | {"key", "optional", "port", "sectionName"}
)
_KEY_SELECTOR: Final = frozenset({"key", "name"})
"""The fields that select a key of a ConfigMap or Secret, whatever their parent is called."""
_NAMES_OR_VALUES: Final = ("configMap", "configMaps", "secret", "secrets")
"""The fields whose text may be the name of an object, but also a value that must not be stored."""
_SETTING: Final = lazy_compile(r"(?:(\$\(\w+\)|[a-z0-9-]+)/)?([a-z0-9][a-z0-9.-]*)")
_SETTING_NAME: Final = lazy_compile(r"(configmap|secret|service)(?:name)?$")


class ObjectReference(NamedTuple):
    """A field that names an object, or that selects some by their labels."""

    path: Address
    """The path of the field with the name."""
    name: str
    namespace: str = ""
    """The namespace that the field states; empty for that of its own object."""
    kind: str = ""
    """The kind, if the field states it or it is known for the field; else empty."""
    group: str | None = None
    """The API group that the field states; None if it states none."""
    word: str = ""
    """What the field is called after, in lower case, such as "issuer" for `issuerRef`."""
    key: str = ""
    port: int | str = ""
    """The port of a Service, or the listener of a Gateway."""
    is_optional: bool = False
    may_be_any_kind: bool = False
    """Whether the field surely names an object, even if `word` is no kind."""
    is_setting: bool = False
    """Whether only a program knows what `name` means, as for an option. It may be a secret."""
    labels: tuple[tuple[str, str], ...] = ()
    """The labels that a selector asks for. A selector has no `name`."""


def group_of(document: Value) -> str:
    """Return the API group of an object; empty for the core group."""
    return text_at(document, "apiVersion").rpartition("/")[0]


def references_in(document: Value) -> Iterator[ObjectReference]:
    """Yield the references of an object, apart from those to its owners and in its status."""
    for key, text in mapping_or_empty(value_at(document, "metadata.annotations")).items():
        if kind := _KIND_BY_ANNOTATION.get(key):
            namespace, _, name = str(text).rpartition("/")
            yield ObjectReference(("metadata", "annotations", key), name, namespace, kind)
    if document.get("kind") == "ConfigMap":
        for key, text in mapping_or_empty(document.get("data")).items():
            if reference := _reference_in_setting(("data", key), str(key), str(text)):
                yield reference
    if document.get("kind") in ("ConfigMap", "Secret"):
        return
    if document.get("kind") == "Role":
        yield from _objects_read_by(document)
    group = group_of(document)
    for field, value in document.items():
        if field not in ("metadata", "status"):
            yield from _references_at((field,), str(field), value, group)


def _objects_read_by(role: Value) -> Iterator[ObjectReference]:
    """Yield the ConfigMaps and Secrets that a Role lets a program read by name, and not write."""
    for rule in items_at(role, "rules"):
        verbs = set(map(str, list_or_empty(rule.get("verbs"))))
        for kind in ("ConfigMap", "Secret") if verbs <= {"get", "list", "watch"} else ():
            if f"{kind.lower()}s" in list_or_empty(rule.get("resources")):
                names = map(str, list_or_empty(rule.get("resourceNames")))
                path = "rules", "resourceNames"
                yield from (
                    ObjectReference(path, name, kind=kind, is_setting=True) for name in names
                )


def _references_at(path: Address, field: str, value: Any, group: str) -> Iterator[ObjectReference]:
    """Yield the references at or below `path`. `field` is the last key of that path."""
    if isinstance(value, list):
        for index, item in enumerate(value):
            yield from _references_at((*path, index), field, item, group)
    elif isinstance(value, str):
        if reference := _reference_in_text(path, field, value, group):
            yield reference
    elif isinstance(value, dict) and field not in _UNSEARCHED_FIELDS:
        if reference := _reference_in_mapping(path, field, value, group):
            yield reference
        for key, child in value.items():
            yield from _references_at((*path, key), str(key), child, group)


def _listed_kind(field: str, group: str) -> str | None:
    return _KIND_BY_FIELD.get((group, field), _KIND_BY_FIELD.get(("", field)))


def _reference_in_text(path: Address, field: str, text: str, group: str) -> ObjectReference | None:
    if field in ("args", "command"):
        option, _, value = text.partition("=")
        return _reference_in_setting(path, option, value) if option.startswith("-") else None
    if group == _ISTIO and path[-2:] == ("destination", "host"):
        host = _SERVICE_HOST.fullmatch(text)
        return ObjectReference(path, host[1], host[2] or "", "Service") if host else None
    namespace, _, name = text.rpartition("/")
    if (kind := _listed_kind(field, group)) and _NAME.fullmatch(name):
        is_reserved = (group, text) == (_ISTIO, "mesh")
        return None if is_reserved else ObjectReference(path, name, namespace, kind)
    if not _NAME.fullmatch(text):
        return None
    if field in _NAMES_OR_VALUES:
        return ObjectReference(path, text, word=field.lower().removesuffix("s"), is_setting=True)
    # A field such as `clientSecret` has a secret, and not the name of a Secret.
    is_name = field.endswith(("Name", "Names")) and (group, field) != ("apps", "serviceName")
    match = _KIND_FIELD.fullmatch(field) if is_name else _REFERENCE_FIELD.fullmatch(field)
    return ObjectReference(path, text, word=match[1].lower()) if match and match[1] else None


def _reference_in_setting(path: Address, setting: str, value: str) -> ObjectReference | None:
    """Return the reference in an option such as --configmap=NAME, or --certificate=SPACE/NAME."""
    match = _SETTING.fullmatch(value)
    if match is None:
        return None
    kind = _SETTING_NAME.search(setting.lower().replace("-", "").replace("_", ""))
    if (kind and kind[1] == "service") or not (kind or match[1]):
        return None
    namespace = "" if not match[1] or match[1].startswith("$") else match[1]
    word = kind[1] if kind else ""
    return ObjectReference(
        path, match[2], namespace, word=word, may_be_any_kind=True, is_setting=True
    )


def _reference_in_mapping(
    path: Address, field: str, value: Value, group: str
) -> ObjectReference | None:
    if field == "env":
        return _reference_in_setting(path, text_at(value, "name"), text_at(value, "value"))
    if (selector := _SELECTOR_FIELD.fullmatch(field)) and value.get("matchLabels"):
        labels = mapping_or_empty(value["matchLabels"]).items()
        texts = tuple((str(key), str(text)) for key, text in labels)
        return ObjectReference(path, "", word=selector[1].lower(), labels=texts)
    name = value.get("name")
    if not (isinstance(name, str) and _NAME.fullmatch(name)):
        return None
    listed = _listed_kind(field, group)
    by_convention = _REFERENCE_FIELD.fullmatch(field)
    match = by_convention or _KIND_FIELD.fullmatch(field)
    kind = text_at(value, "kind") or listed or ""
    is_known = bool(match or (listed is not None and kind))
    if not is_known and value.keys() - {"namespace", "optional"} != _KEY_SELECTOR:
        return None
    api_version = text_at(value, "apiVersion")
    stated_group = value.get("group", value.get("apiGroup"))
    port = value.get("sectionName", value.get("port"))
    return ObjectReference(
        (*path, "name"),
        name,
        text_at(value, "namespace"),
        kind,
        stated_group if isinstance(stated_group, str) else group_of(value) if api_version else None,
        word=match[1].lower() if match else "",
        key=text_at(value, "key"),
        port=port if isinstance(port, int | str) else "",
        is_optional=value.get("optional") is True,
        may_be_any_kind=by_convention is not None or not is_known,
        is_setting=not is_known,
    )


def with_only_references(document: Value, *more: Address) -> Value:
    """Return an object without any field but its name, its references, and the texts at `more`."""
    paths: list[Address] = [
        ("apiVersion",),
        ("kind",),
        *(("metadata", field) for field in ("name", "namespace", "finalizers", "ownerReferences")),
        *more,
    ]
    key_selectors = []
    for reference in references_in(document):
        if reference.is_setting and reference.path[-1] == "name":
            key_selectors.append(reference.path[:-1])
            paths += ((*reference.path[:-1], field) for field in ("name", "namespace", "optional"))
        elif reference.labels:
            paths.append((*reference.path, "matchLabels"))
        elif reference.path[-1] == "name":
            paths += ((*reference.path[:-1], field) for field in sorted(_FIELDS_BESIDE_NAME))
        elif not reference.is_setting:
            paths.append(reference.path)
    reduced: Value = {}
    for path in paths:
        if value_at(document, path) is not None:
            _copy_field(document, reduced, path)
    for path in key_selectors:  # what only looks like the name of a key may be an API key
        value_at(reduced, path)["key"] = ""
    return reduced


def _copy_field(source: Any, target: Any, path: Address) -> None:
    step, *rest = path
    if isinstance(step, int):
        target += [None] * (step + 1 - len(target))
    if not rest:
        target[step] = source[step]
        return
    if (target[step] if isinstance(step, int) else target.get(step)) is None:
        target[step] = [] if isinstance(source[step], list) else {}
    _copy_field(source[step], target[step], tuple(rest))
