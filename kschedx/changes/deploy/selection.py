"""`Selection`: the objects that a kubectl command names, and how to find them in a cluster.

kubectl takes objects in many forms: `deploy/web`, `deploy web api`, `pods -l app=web`, or manifests
with -f. This module parses them all into a list of `RequestedObject`, each a kind with or without a
name, and the selectors that apply to those without a name.

Upstream: cli-runtime pkg/resource/builder.go (v0.35.4).
"""

from collections.abc import Iterator, Sequence
from functools import cache
from typing import Any, Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.nested_values import value_at
from kschedx.base.record import Record, replace
from kschedx.base.similar import closest_names, did_you_mean
from kschedx.base.words import kind_spellings
from kschedx.changes.deploy.errors import NoObjectError, UnreadableError
from kschedx.changes.deploy.kubectl.flags import KubectlCall, safe_to_show
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.meta import Object
from kschedx.model.api.selectors import EVERYTHING, Selector, parse_selector_text
from kschedx.model.api.served_kinds import served_kinds
from kschedx.model.ecosystem.top_owners import SHORT_NAMES, group_of_owner
from kschedx.model.snapshot.kinds import ALL, LINK_ENDS, Kind, find_kind, is_group_meant
from kschedx.model.snapshot.other_objects import is_custom
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.errors import Objection, RefusedError
from kschedx.replay.apiserver.objects.named import OtherKind, RequestedObject, kind_of_manifest
from kschedx.replay.apiserver.server import Server

_SHORT_NAMES: Final = frozendict() | {
    "crd": "CustomResourceDefinition",
    "csr": "CertificateSigningRequest",
    "ep": "Endpoints",
    "ing": "Ingress",
    "netpol": "NetworkPolicy",
}
"""The short names of the built-in kinds that kschedx has no Python type for."""
_SELECTABLE_FIELDS: Final = ("metadata.name", "metadata.namespace", "spec.nodeName", "status.phase")
"""The paths that kschedx supports in --field-selector."""
_RESOURCE_NAME: Final = lazy_compile(r"[A-Za-z][-A-Za-z0-9.]{0,252}")
_CATEGORIES: Final = frozendict() | {"all": "po rc svc ds deploy rs sts hpa cj jobs"}
"""The words that stand for several kinds, in the order in which kubectl goes through them."""


class Selection(Record):
    """The objects that one command names or selects."""

    requested_objects: tuple[RequestedObject, ...]
    namespace: str
    """The value of --namespace; empty for that of the context."""
    label_selector: Selector = EVERYTHING
    field_selector: tuple[tuple[str, bool, str], ...] = ()
    """For each part of --field-selector: the path, whether it must be equal, and the value."""
    all_namespaces: bool = False
    """Whether the command has --all-namespaces."""

    def namespace_of(self, named: RequestedObject, default: str) -> str:
        """Return the namespace of the manifest, or else that of --namespace, or else `default`."""
        return named.namespace or self.namespace or default

    def find(
        self, named: RequestedObject, kind: Kind, snapshot: Snapshot, default: str
    ) -> list[Object]:
        """Return the stored objects for one of `requested_objects`: one by name, or all matches.

        `default` is the namespace of the context. Raises RefusedError if a name does not exist.
        """
        namespace = self.namespace_of(named, default)
        stored = snapshot.all(kind.type)
        if named.name:
            if (item := stored.get(kind.key(named.name, namespace))) is None:
                raise _not_found_error(kind, named.name, namespace, snapshot)
            return [item]
        if kind.namespaced and not self.all_namespaces:
            stored = snapshot.in_namespace(kind.type, namespace)
        return [stored[key] for key in sorted(stored) if self._matches(stored[key])]

    def _matches(self, item: Object) -> bool:
        if not self.label_selector.matches(item.labels):
            return False
        for path, must_be_equal, value in self.field_selector:
            actual = value_at(as_document(item), path) or ""
            if (actual == value) != must_be_equal:
                return False
        return True


def parse_selection(
    call: KubectlCall,
    words: Sequence[str],
    manifests: Sequence[RequestedObject],
    *,
    needs_all: bool = True,
) -> Selection:
    """Return what the arguments `words`, the manifests and the flags of a command select.

    With `needs_all`, a kind without a name needs --all or a selector, as in `kubectl delete pods`.
    Otherwise it means all its objects, as in `kubectl get pods`. Raises UsageError.
    """
    label_selector = call.flag_text("selector")
    field_selector = call.flag_text("field-selector")
    selects_many = bool(label_selector or field_selector or call.is_set("all"))
    if bool(words) == bool(manifests):  # both are given, or neither
        raise NoObjectError(f"{call.name} needs either objects or files with -f")
    objects = tuple(manifests or _parse_objects(words))
    if selects_many and any(named.name for named in objects):
        raise UnreadableError("a name cannot be used with a selector or --all")
    if needs_all and not selects_many and not all(named.name for named in objects):
        raise NoObjectError(f"{call.name} needs a name, a selector or --all")
    namespace = call.flag_text("namespace")
    if namespace and any(named.namespace not in ("", namespace) for named in objects):
        raise UnreadableError("a manifest has another namespace than --namespace")
    in_all_namespaces = call.is_set("all-namespaces")
    if in_all_namespaces and any(named.name for named in objects):
        raise UnreadableError("a name cannot be used with --all-namespaces")
    labels = parse_selector_text(label_selector) if label_selector else EVERYTHING
    fields = tuple(_parse_field_selector(field_selector))
    return Selection(objects, namespace, labels, fields, in_all_namespaces)


def _parse_objects(words: Sequence[str]) -> Iterator[RequestedObject]:
    """Yield the objects in arguments such as "deploy/a sts/b", "deploy a b" or "deploy,sts"."""
    if any("/" in word for word in words):
        for word in words:
            kind, _, name = word.partition("/")
            if not name or "/" in name:
                raise NoObjectError("write each object as KIND/NAME, and its namespace after -n")
            yield RequestedObject(_kind_or_word(kind), name)
        return
    if not all(words):
        raise NoObjectError("a name is empty")
    names = words[1:] or ("",)  # the empty name stands for all objects of a kind
    for word in words[0].split(","):
        kinds = _CATEGORIES[word].split() if word in _CATEGORIES else [word]
        for kind in kinds:
            for name in names:
                yield RequestedObject(_kind_or_word(kind), name)


def _parse_field_selector(text: str) -> Iterator[tuple[str, bool, str]]:
    """Yield a `Selection.field_selector` entry for each PATH=VALUE, PATH==VALUE or PATH!=VALUE."""
    for part in filter(None, text.split(",")):
        left_side, equals, value = part.partition("=")
        path = left_side.removesuffix("!")
        if not equals or path not in _SELECTABLE_FIELDS:
            raise UnreadableError(
                f"--field-selector is read only for {', '.join(_SELECTABLE_FIELDS)}"
            )
        must_be_equal = not left_side.endswith("!")
        yield path, must_be_equal, value.removeprefix("=")


@cache
def _built_in_kinds() -> dict[str, str]:
    """Return a map from each spelling that kubectl accepts to the built-in kind that it means."""
    kind_by_spelling = dict(_SHORT_NAMES)
    for _, kind in served_kinds():
        kind_by_spelling |= dict.fromkeys(kind_spellings(kind), kind)
    return kind_by_spelling


def _kind_or_word(word: str) -> Kind | OtherKind:
    """Return the kind for a word. `with_served_kind` later finds what only the cluster knows."""
    try:
        return kind_named(word)
    except UnreadableError:
        if not _RESOURCE_NAME.fullmatch(word):
            raise
        return OtherKind(word, is_custom=True)


def _is_mere_word(named: RequestedObject) -> bool:
    """Return whether a kind is named without its group, so that only the cluster may know it."""
    is_custom = isinstance(named.kind, OtherKind) and named.kind.is_custom and not named.manifest
    return is_custom and "." not in named.kind.name.partition(".")[2]


def names_unknown_kind(selection: Selection) -> bool:
    """Return whether a command has a kind that only the cluster may know."""
    return any(map(_is_mere_word, selection.requested_objects))


def with_served_kind(named: RequestedObject, server: Server) -> RequestedObject:
    """Return `named` with the custom kind that its word, such as "cert", means in the cluster.

    Raises RefusedError if the cluster does not serve the kind, or UnreadableError if the word means
    nothing that is known.
    """
    word = named.kind.name
    if named.manifest or not named.kind.is_custom or isinstance(named.kind, Kind):
        return named
    if served := next(server.definitions.kinds_named(word), None):
        return replace(named, kind=kind_of_manifest(served.api_version, served.kind))
    if _is_mere_word(named):
        # The word may be the value of a variable, so only a misspelt kind is shown.
        raise _unknown_kind_error(word, word if _similar_kinds(word) else "a word of the command")
    if server.definitions.lacks_group(word.partition(".")[2]):
        raise RefusedError(
            f"the cluster does not serve {word}", subject=Objection.NOT_SERVED.of(word)
        )
    return named


def kind_named(word: str) -> Kind | OtherKind:
    """Return the kind that a word such as "deploy" or "kafkas.strimzi.io" means to kubectl.

    The result is an `OtherKind` if kschedx has no Python type for it. Raises UnreadableError.
    """
    name, _, group = word.lower().partition(".")
    if kind := find_kind(word):
        return kind
    if name in _built_in_kinds() and not is_custom(f"{group}/v1"):
        return OtherKind(_built_in_kinds()[name], is_custom=False)
    for link_end in LINK_ENDS:
        is_meant = not group or is_group_meant(group, link_end.groups[0])
        if link_end.is_custom and is_meant and name in kind_spellings(link_end.kind):
            return OtherKind(link_end.name, is_custom=True)
    if "." in group:  # the group of a custom resource always has a dot
        return OtherKind(word, is_custom=True)
    if not group:
        # The groups of some well-known custom kinds are in a table.
        long_name = SHORT_NAMES.get(name, name)
        if known_group := group_of_owner(long_name):
            return OtherKind(f"{long_name}.{known_group}", is_custom=True)
    raise _unknown_kind_error(word, safe_to_show(word))


def _similar_kinds(word: str) -> list[str]:
    spellings = [spelling for known in ALL for spelling in (known.plural, *known.short_names)]
    return closest_names(word.lower().partition(".")[0], spellings, 1)


def _unknown_kind_error(word: str, shown: str) -> UnreadableError:
    hint = did_you_mean(_similar_kinds(word))
    hint = hint or "write a custom kind with its group, as in kafkas.strimzi.io"
    return UnreadableError(f"{shown} is not a kind that kschedx knows", hint)


def objects_in_document(value: Any) -> Iterator[RequestedObject]:
    """Yield the object in one YAML document, or each item of a List. Raises UnreadableError."""
    if isinstance(value, dict) and str(value.get("kind")).endswith("List") and "items" in value:
        if isinstance(value["items"], list):
            for item in value["items"]:
                yield from objects_in_document(item)
        return
    paths = ("apiVersion", "kind", "metadata.name")
    version, kind, name = (value_at(value, path) for path in paths)
    if not name and isinstance(prefix := value_at(value, "metadata.generateName"), str):
        name = f"{prefix}new"  # the API server would append a random suffix
    namespace = value_at(value, "metadata.namespace") or ""
    texts = version, kind, name, namespace
    if not (version and kind and name and all(isinstance(text, str) for text in texts)):
        raise UnreadableError(f"a manifest needs {', '.join(paths)} as texts")
    yield RequestedObject(kind_of_manifest(version, kind), name, namespace, value)


def _not_found_error(kind: Kind, name: str, namespace: str, snapshot: Snapshot) -> RefusedError:
    """Return the error for a missing object, with a hint at a similar name in any namespace."""
    items = snapshot.all(kind.type).values()
    # Of several objects with one name, that in the wanted namespace comes last, and so wins.
    in_order = sorted(items, key=lambda item: item.namespace == namespace)
    by_name = {item.name: item for item in in_order}
    suggestions = []
    for similar_name in closest_names(name, by_name, 1):
        similar_namespace = by_name[similar_name].namespace
        if similar_namespace in ("", namespace):
            suggestions.append(similar_name)
        else:
            suggestions.append(f"{similar_name} -n {similar_namespace}")
    hint = did_you_mean(suggestions) if items else f"no {kind.plural} were read"
    return RefusedError(
        f"no {kind.kind} {kind.key(name, namespace)}",
        hint or None,
        code="no-such-object",
        subject=Objection.NOT_FOUND.of(kind.kind, kind.key(name, namespace)),
    )
