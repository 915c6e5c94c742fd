"""Selection: the objects that a kubectl command names, and how to find them in a cluster.

Upstream: cli-runtime pkg/resource/builder.go (v0.35.4).
"""

from collections.abc import Iterator, Sequence
from functools import cache
from typing import Any, Final

from kschedx.base.record import Record
from kschedx.base.similar import closest_names, did_you_mean
from kschedx.base.words import kind_spellings
from kschedx.changes.deploy.errors import NoObjectError, UnreadableError
from kschedx.changes.deploy.kubectl.flags import KubectlCall, shown
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.meta import Object
from kschedx.model.api.selectors import EVERYTHING, Selector, parse_selector_text
from kschedx.model.api.served_kinds import served_kinds
from kschedx.model.ecosystem.top_owners import SHORT_NAMES, group_of_owner
from kschedx.model.snapshot.custom_resources import value_at
from kschedx.model.snapshot.kinds import ALL, Kind, find_kind
from kschedx.model.snapshot.other_objects import is_custom
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.errors import RefusedError
from kschedx.replay.apiserver.named import Named, OtherKind, kind_in

_SHORT_NAMES: Final = {
    "crd": "CustomResourceDefinition",
    "csr": "CertificateSigningRequest",
    "ep": "Endpoints",
    "ing": "Ingress",
    "netpol": "NetworkPolicy",
}
_FIELDS: Final = ("metadata.name", "metadata.namespace", "spec.nodeName", "status.phase")
_CATEGORIES: Final = {"all": "po rc svc ds deploy rs sts hpa cj jobs"}
"""The words that stand for several kinds, in the order in which kubectl goes through them."""


class Selection(Record):
    """The objects of one command."""

    named: tuple[Named, ...]
    namespace: str
    """The value of --namespace; empty for that of the context."""
    labels: Selector = EVERYTHING
    fields: tuple[tuple[str, bool, str], ...] = ()
    """For each part of --field-selector: the path, whether it must be equal, and the value."""
    everywhere: bool = False

    def namespace_of(self, named: Named, default: str) -> str:
        return named.namespace or self.namespace or default

    def find(self, named: Named, kind: Kind, snapshot: Snapshot, default: str) -> list[Object]:
        """Return the objects for one of `named`. Raises RefusedError if a name does not exist."""
        namespace = self.namespace_of(named, default)
        stored = snapshot.all(kind.type)
        if named.name:
            if (item := stored.get(kind.key(named.name, namespace))) is None:
                raise _not_found(kind, named.name, namespace, snapshot)
            return [item]
        if kind.namespaced and not self.everywhere:
            stored = snapshot.in_namespace(kind.type, namespace)
        return [stored[key] for key in sorted(stored) if self._matches(stored[key])]

    def _matches(self, item: Object) -> bool:
        return self.labels.matches(item.labels) and all(
            ((value_at(as_document(item), path) or "") == value) == equal
            for path, equal, value in self.fields
        )


def selection_of(
    call: KubectlCall, words: Sequence[str], manifests: Sequence[Named], *, needs_all: bool = True
) -> Selection:
    """Return what the arguments `words`, the manifests and the flags of a command select.

    Unless it `needs_all`, a kind alone means all its objects. Raises UsageError.
    """
    selector = call.text("selector")
    fields = call.text("field-selector")
    is_many = bool(selector or fields or call.is_set("all"))
    if bool(words) == bool(manifests):
        raise NoObjectError(f"{call.name} needs either objects or files with -f")
    named = tuple(manifests or _named(words))
    if is_many and any(each.name for each in named):
        raise UnreadableError("a name cannot be used with a selector or --all")
    if needs_all and not is_many and not all(each.name for each in named):
        raise NoObjectError(f"{call.name} needs a name, a selector or --all")
    namespace = call.text("namespace")
    if namespace and any(each.namespace not in ("", namespace) for each in named):
        raise UnreadableError("a manifest has another namespace than --namespace")
    everywhere = call.is_set("all-namespaces")
    if everywhere and any(each.name for each in named):
        raise UnreadableError("a name cannot be used with --all-namespaces")
    labels = parse_selector_text(selector) if selector else EVERYTHING
    return Selection(named, namespace, labels, tuple(_fields(fields)), everywhere)


def _named(words: Sequence[str]) -> Iterator[Named]:
    """Read "deploy/a sts/b", "deploy a b" or "deploy,sts"."""
    if any("/" in word for word in words):
        for word in words:
            kind, _, name = word.partition("/")
            if not name or "/" in name:
                raise NoObjectError("write each object as KIND/NAME, and its namespace after -n")
            yield Named(kind_named(kind), name)
        return
    if not all(words):
        raise NoObjectError("a name is empty")
    for word in words[0].split(","):
        for kind in _CATEGORIES[word].split() if word in _CATEGORIES else [word]:
            yield from (Named(kind_named(kind), name) for name in words[1:] or ("",))


def _fields(text: str) -> Iterator[tuple[str, bool, str]]:
    for part in filter(None, text.split(",")):
        path, equals, value = part.partition("=")
        if not equals or path.removesuffix("!") not in _FIELDS:
            raise UnreadableError(f"--field-selector is read only for {', '.join(_FIELDS)}")
        yield path.removesuffix("!"), not path.endswith("!"), value.removeprefix("=")


@cache
def _built_in_kinds() -> dict[str, str]:
    """Return Kubernetes' own kinds by each word that kubectl takes for them."""
    words = dict(_SHORT_NAMES)
    for _, kind in served_kinds():
        words |= dict.fromkeys(kind_spellings(kind), kind)
    return words


def kind_named(word: str) -> Kind | OtherKind:
    """Return the kind that kubectl takes a word for. Raises UnreadableError."""
    name, _, group = word.lower().partition(".")
    if kind := find_kind(word):
        return kind
    if name in _built_in_kinds() and not is_custom(f"{group}/v1"):
        return OtherKind(_built_in_kinds()[name], is_custom=False)
    if "." in group:
        return OtherKind(word, is_custom=True)
    if not group and (group := group_of_owner(full := SHORT_NAMES.get(name, name))):
        return OtherKind(f"{full}.{group}", is_custom=True)
    similar = closest_names(name, [w for each in ALL for w in (each.plural, *each.short)], 1)
    hint = did_you_mean(similar) or "write a custom kind with its group, as in kafkas.strimzi.io"
    raise UnreadableError(f"{shown(word)} is not a kind that kschedx knows", hint)


def named_in(value: Any) -> Iterator[Named]:
    """Yield the objects in one document of a manifest. Raises UnreadableError."""
    if isinstance(value, dict) and str(value.get("kind")).endswith("List") and "items" in value:
        for item in value["items"] if isinstance(value["items"], list) else ():
            yield from named_in(item)
        return
    paths = ("apiVersion", "kind", "metadata.name")
    version, kind, name = (value_at(value, path) for path in paths)
    if not name and isinstance(prefix := value_at(value, "metadata.generateName"), str):
        name = f"{prefix}new"
    namespace = value_at(value, "metadata.namespace") or ""
    texts = version, kind, name, namespace
    if not (version and kind and name and all(isinstance(each, str) for each in texts)):
        raise UnreadableError(f"a manifest needs {', '.join(paths)} as texts")
    yield Named(kind_in(version, kind), name, namespace, value)


def _not_found(kind: Kind, name: str, namespace: str, snapshot: Snapshot) -> RefusedError:
    items = snapshot.all(kind.type).values()
    by_name = {item.name: item for item in sorted(items, key=lambda i: i.namespace == namespace)}
    similar = [
        each
        if by_name[each].namespace in ("", namespace)
        else f"{each} -n {by_name[each].namespace}"
        for each in closest_names(name, by_name, 1)
    ]
    hint = did_you_mean(similar) if items else f"no {kind.plural} were read"
    return RefusedError(
        f"no {kind.kind} {kind.key(name, namespace)}", hint or None, code="no-such-object"
    )
