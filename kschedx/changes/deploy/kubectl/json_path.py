"""The simple forms of kubectl's JSONPath, for the fields that a simulation keeps up to date.

Upstream: client-go util/jsonpath (v0.35.4).
Differences: no filters, slices or recursion. A missing label is refused, and not left out.
"""

from collections.abc import Callable, Sequence
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record
from kschedx.changes.deploy.errors import UnreadableError
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.workload import Scalable
from kschedx.model.snapshot.kinds import Kind
from kschedx.replay.apiserver.errors import RefusedError

_MAX_LENGTH: Final = 500
_LABEL: Final = "metadata.labels."
_FIELDS: Final[dict[str, tuple[type[Object], Callable[..., object]]]] = {
    "metadata.name": (Object, lambda item: item.name),
    "metadata.namespace": (Object, lambda item: item.namespace),
    "spec.nodeName": (Pod, lambda pod: pod.spec.node_name or ""),
    "spec.replicas": (Scalable, lambda workload: workload.replicas),
}
"""For each path, the objects that have it and the function that reads it."""
_LABEL_PATH: Final = lazy_compile(r"metadata\.labels\.(?:[\w/-]|\\\.)+")
_RANGE: Final = lazy_compile(r"(?s)\{range \.items\[\*\]\}(.*)\{end\}")
_PIECE: Final = lazy_compile(
    r"""(?x) (?P<plain>[^{]+)
    | \{ "(?P<quoted>(?:[^"\\]|\\[nt])*)" \}
    | \{ (?:\.items\[(?P<index>\*|-?[0-9]{1,6})\])? \.(?P<path>[^{}]+) \}
    | \{"""
)
_HINT: Final = (
    f"it reads {', '.join(_FIELDS)} and {_LABEL}KEY, for a list after .items[*] or .items[0]; "
    "write out other values"
)


class _Field(Record):
    path: str
    index: int | None
    """The place of its object in the list; None for all objects."""

    def objects_in(self, items: Sequence[Object]) -> Sequence[Object]:
        if self.index is None:
            return items
        if not -len(items) <= self.index < len(items):
            raise RefusedError("kubectl get finds too few objects for the index in its JSONPath")
        return [items[self.index]]


class JsonPath(Record):
    """A template of texts and fields."""

    pieces: tuple[str | _Field, ...]
    is_range: bool
    """Whether it is printed once for each object."""

    @property
    def fields(self) -> list[str]:
        return [piece.path for piece in self.pieces if isinstance(piece, _Field)]

    def sample(self, value: str) -> str:
        """Return the output for one object, all of whose fields have this value."""
        return "".join(piece if isinstance(piece, str) else value for piece in self.pieces)

    def text(self, items: Sequence[Object]) -> str:
        """Return the output. Raises RefusedError as kubectl fails, or UnreadableError."""
        groups = [[item] for item in items] if self.is_range else [list(items)]
        return "".join(_printed(piece, group) for group in groups for piece in self.pieces)


def parse_json_path(template: str, kinds: Sequence[Kind], *, is_list: bool) -> JsonPath:
    """Parse a template for one object or a list of them. Raises UnreadableError."""
    error = UnreadableError("kschedx cannot read this JSONPath", _HINT)
    ranged = _RANGE.fullmatch(template) if is_list else None
    needs_items = is_list and not ranged
    if not 0 < len(template) <= _MAX_LENGTH:
        raise error
    pieces: list[str | _Field] = []
    for match in _PIECE.finditer(ranged[1] if ranged else template):
        index = match["index"]
        if match["plain"]:
            pieces.append(match["plain"])
        elif match["quoted"]:
            pieces.append(match["quoted"].replace(r"\n", "\n").replace(r"\t", "\t"))
        elif _is_kept(match["path"] or "", kinds) and bool(index) == needs_items:
            pieces.append(_Field(match["path"], None if index in (None, "*") else int(index)))
        else:
            raise error
    return JsonPath(tuple(pieces), is_range=bool(ranged))


def _is_kept(path: str, kinds: Sequence[Kind]) -> bool:
    if path in _FIELDS:
        holder, _ = _FIELDS[path]
        return all(issubclass(kind.type, holder) for kind in kinds)
    return bool(_LABEL_PATH.fullmatch(path))


def _printed(piece: str | _Field, items: Sequence[Object]) -> str:
    if isinstance(piece, str):
        return piece
    values = (_value(item, piece.path) for item in piece.objects_in(items))
    return " ".join(filter(None, values))


def _value(item: Object, path: str) -> str:
    if path in _FIELDS:
        _, read = _FIELDS[path]
        return str(read(item))
    key = path.removeprefix(_LABEL).replace("\\", "")
    if key not in item.labels:  # a real object may have labels that a simulated one lacks
        hint = "select the objects that have it with -l KEY"
        raise UnreadableError("an object lacks the label that the JSONPath names", hint)
    return item.labels[key]
