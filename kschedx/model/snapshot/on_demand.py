"""`OnDemand`: the objects of a namespaced kind, of which only those that are used are requested.

It is a mapping like any other in `Snapshot.objects`, so an answer is the same whether or not its
code knows of it. A lookup reads the key's namespace, and an iteration or `len` reads everything.
`in_use` reads only those that have or want pods. Each request costs a round trip, so code that will
look up many keys says so with `expect`.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from itertools import product
from typing import Any, Final, NamedTuple

from kschedx.base.overlay import Overlay, updated_mapping
from kschedx.model.api.meta import Object

_MAX_PARTS_AT_ONCE: Final = 64
_MAX_SINGLE_NAMESPACES: Final = 3
"""After this many lookups have each had to read a namespace, the next one reads everything."""


class Part(NamedTuple):
    """The objects that one request selects. An empty namespace or name stands for any."""

    namespace: str = ""
    name: str = ""
    only_in_use: bool = False
    """Whether objects that neither have nor want pods may be left out."""

    @classmethod
    def of(cls, key: str) -> Part:
        namespace, _, name = key.partition("/")
        return cls(namespace, name)

    def is_within(self, parts: Collection[Part]) -> bool:
        wider = product((self.namespace, ""), (self.name, ""), {self.only_in_use, False})
        return any(part in parts for part in wider)


ALL: Final = Part()
IN_USE: Final = Part(only_in_use=True)
ReadParts = Callable[[Sequence[Part]], Sequence[Mapping[str, Any]]]
"""Returns the objects of each part by key. It raises an error for a part that it cannot read."""


class _Source:
    """The objects that were read so far. What was read once stays as it is, and so does absence."""

    def __init__(self, read: ReadParts) -> None:
        self._read = read
        self.objects: dict[str, Any] = {}
        self._keys_by_part: dict[Part, Collection[str]] = {}
        self._single_namespaces = 0

    def has(self, part: Part) -> bool:
        is_known = f"{part.namespace}/{part.name}" in self.objects
        return is_known or ALL in self._keys_by_part or part.is_within(self._keys_by_part)

    def read(self, parts: Iterable[Part]) -> None:
        """Read those of the parts that have not been read, in one round trip."""
        missing = [part for part in dict.fromkeys(parts) if not self.has(part)]
        if len(missing) > _MAX_PARTS_AT_ONCE:
            missing = [ALL]
        for part, listed in zip(missing, self._read(missing) if missing else (), strict=True):
            # A part with a name is never iterated over.
            prefix = part.namespace and f"{part.namespace}/"
            known = [] if part.name else [key for key in self.objects if key.startswith(prefix)]
            self.objects |= {key: listed[key] for key in listed if not self.has(Part.of(key))}
            in_order = filter(self.objects.__contains__, listed)
            self._keys_by_part[part] = dict.fromkeys((*in_order, *known))

    def require(self, part: Part) -> None:
        """Read the namespace of a part, unless the part has been read."""
        if not self.has(part):
            self._single_namespaces += 1
            is_single = self._single_namespaces <= _MAX_SINGLE_NAMESPACES
            self.read([Part(part.namespace) if is_single else ALL])

    def keys(self, namespace: str) -> Collection[str]:
        """Return the keys in a namespace, or with "" all keys, in the server's order."""
        part = Part(namespace)
        self.require(part)
        if part not in self._keys_by_part:
            prefix = f"{namespace}/"
            return [key for key in self._keys_by_part[ALL] if key.startswith(prefix)]
        return self._keys_by_part[part]

    def keys_in_use(self) -> Collection[str]:
        self.read([IN_USE])
        return self._keys_by_part[IN_USE if IN_USE in self._keys_by_part else ALL]


class OnDemand[T: Object](Mapping[str, T]):
    """The objects of a kind by key. The cluster is known to have some."""

    def __init__(
        self, source: ReadParts | _Source, convert: Callable[[T], T] = lambda x: x
    ) -> None:
        self._source = source if isinstance(source, _Source) else _Source(source)
        self._convert = convert
        self._converted: dict[str, T] = {}
        self._by_namespace: dict[str, Mapping[str, T]] = {}

    def __getitem__(self, key: str) -> T:
        if key not in self._converted:
            part = Part.of(key)
            if part.namespace and part.name:  # no object has an empty one
                self._source.require(part)
            self._converted[key] = self._convert(self._source.objects[key])
        return self._converted[key]

    def __iter__(self) -> Iterator[str]:
        return iter(self._source.keys(""))

    def __len__(self) -> int:
        return len(self._source.keys(""))

    def __bool__(self) -> bool:
        return True

    def in_namespace(self, namespace: str) -> Mapping[str, T]:
        if namespace not in self._by_namespace:
            # A lookup may try the start of a target, such as "deploy/shop", as a namespace.
            keys = self._source.keys(namespace) if namespace and "/" not in namespace else ()
            self._by_namespace[namespace] = {key: self[key] for key in keys}
        return self._by_namespace[namespace]

    def in_use(self) -> Mapping[str, T]:
        """Return the objects that have or want pods, and perhaps others."""
        return {key: self[key] for key in self._source.keys_in_use()}

    def in_use_in(self, namespace: str) -> Mapping[str, T]:
        """Return the same for one namespace. It is read alone, unless all in use have been read."""
        if not self._source.has(IN_USE):
            return self.in_namespace(namespace)
        return self._in_use_by_namespace.get(namespace, {})

    @cached_property
    def _in_use_by_namespace(self) -> Mapping[str, Mapping[str, T]]:
        by_namespace = defaultdict[str, dict[str, T]](dict)
        for key, item in self.in_use().items():
            by_namespace[item.metadata.namespace][key] = item
        return by_namespace

    def expect(self, parts: Iterable[Part]) -> None:
        """Read these parts now, so that their lookups do not each cost a round trip."""
        self._source.read(parts)

    def converted(self, convert: Callable[[T], T]) -> OnDemand[T]:
        """Return the mapping in which each object is replaced with the result of `convert`."""
        return OnDemand(self._source, lambda item: convert(self._convert(item)))

    def read_so_far(self) -> Mapping[str, T]:
        return {key: self[key] for key in self._source.objects}


def read_so_far[T: Object](items: Mapping[str, T]) -> Mapping[str, T]:
    """Return those of a kind's objects that cost no further request."""
    if isinstance(items, Overlay) and isinstance(items.base, OnDemand):
        return updated_mapping(items.base.read_so_far(), items.changed, items.removed)
    return items.read_so_far() if isinstance(items, OnDemand) else items
