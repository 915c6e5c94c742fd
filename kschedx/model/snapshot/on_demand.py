"""`OnDemand`: the objects of a namespaced kind, of which only those that are used are requested.

It is a mapping like any other in `Snapshot.objects`, so an answer is the same whether or not its
code knows of it. A lookup reads the key's namespace, and an iteration or `len` reads everything.
Each request costs a round trip, so code that will look up many keys says so with `expect`.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from itertools import product
from typing import Any, Final, NamedTuple

from kschedx.model.api.meta import Object

_MAX_PARTS_AT_ONCE: Final = 64
_MAX_SINGLE_NAMESPACES: Final = 3
"""After this many lookups have each had to read a namespace, the next one reads everything."""


class Part(NamedTuple):
    """The objects that one request selects. An empty namespace or name stands for any."""

    namespace: str = ""
    name: str = ""

    @classmethod
    def of(cls, key: str) -> Part:
        namespace, _, name = key.partition("/")
        return cls(namespace, name)

    def is_within(self, parts: Collection[Part]) -> bool:
        wider = product((self.namespace, ""), (self.name, ""))
        return any(part in parts for part in wider)


ALL: Final = Part()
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
        return ALL in self._keys_by_part or part.is_within(self._keys_by_part)

    def read(self, parts: Iterable[Part]) -> None:
        """Read those of the parts that have not been read, in one round trip."""
        missing = [part for part in dict.fromkeys(parts) if not self.has(part)]
        if len(missing) > _MAX_PARTS_AT_ONCE:
            missing = [ALL]
        for part, listed in zip(missing, self._read(missing) if missing else (), strict=True):
            # Only a whole namespace, or everything, is ever iterated over.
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
            if all(part := Part.of(key)):  # no object has an empty namespace or name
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
            keys = self._source.keys(namespace) if namespace else ()
            self._by_namespace[namespace] = {key: self[key] for key in keys}
        return self._by_namespace[namespace]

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
    return items.read_so_far() if isinstance(items, OnDemand) else items
