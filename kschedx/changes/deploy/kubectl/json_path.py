"""Evaluates the simple forms of kubectl's JSONPath on the objects of a simulated cluster.

A script may feed `kubectl get nodes -o jsonpath='{.items[*].metadata.name}'` into later commands,
so kschedx has to produce the same output. Only the few fields that a simulation keeps up to date
are supported.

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
from kschedx.replay.apiserver.errors import Objection, RefusedError

_MAX_LENGTH: Final = 500
_LABEL_PREFIX: Final = "metadata.labels."
_SUPPORTED_FIELDS: Final[frozendict[str, tuple[type[Object], Callable[..., object]]]] = (
    frozendict()
    | {
        "metadata.name": (Object, lambda item: item.name),
        "metadata.namespace": (Object, lambda item: item.namespace),
        "spec.nodeName": (Pod, lambda pod: pod.spec.node_name or ""),
        "spec.replicas": (Scalable, lambda workload: workload.replicas),
    }
)
"""For each supported path, the type of the objects that have it, and a function that reads it."""
_LABEL_PATH: Final = lazy_compile(r"metadata\.labels\.(?:[\w/-]|\\\.)+")
"""Matches the path of a label. A dot within the label's key is escaped with a backslash."""
_RANGE: Final = lazy_compile(r"(?s)\{range \.items\[\*\]\}(.*)\{end\}")
"""Matches a template that is one loop over all objects, and captures the loop's body."""
_PIECE: Final = lazy_compile(
    r"""(?x) (?P<plain>[^{]+)
    | \{ "(?P<quoted>(?:[^"\\]|\\[nt])*)" \}
    | \{ (?:\.items\[(?P<index>\*|-?[0-9]{1,6})\])? \.(?P<path>[^{}]+) \}
    | \{"""
)
"""Matches one piece of a template: plain text, a quoted string, or a field.

The last alternative, a lone brace, matches the start of anything that is not supported.
"""
_HINT: Final = (
    f"it reads {', '.join(_SUPPORTED_FIELDS)} and {_LABEL_PREFIX}KEY, "
    "for a list after .items[*] or .items[0]; write out other values"
)


class _Field(Record):
    """A field in a template, such as `{.items[0].metadata.name}`."""

    path: str
    index: int | None
    """The position of the field's object in the list; None for all objects."""

    def objects_in(self, items: Sequence[Object]) -> Sequence[Object]:
        if self.index is None:
            return items
        if not -len(items) <= self.index < len(items):
            raise RefusedError(
                "kubectl get finds too few objects for the index in its JSONPath",
                subject=Objection.TOO_FEW_OBJECTS.of(),
            )
        return [items[self.index]]


class JsonPath(Record):
    """A parsed template: a sequence of literal texts and fields."""

    pieces: tuple[str | _Field, ...]
    is_range: bool
    """Whether the whole template is printed once for each object, as in `{range .items[*]}`."""

    @property
    def fields(self) -> list[str]:
        return [piece.path for piece in self.pieces if isinstance(piece, _Field)]

    def sample(self, value: str) -> str:
        """Return the output for one object, all of whose fields have this value."""
        return "".join(piece if isinstance(piece, str) else value for piece in self.pieces)

    def text(self, items: Sequence[Object]) -> str:
        """Return the output for these objects.

        Raises RefusedError if kubectl would fail, and UnreadableError if the output is not known.
        """
        groups = [[item] for item in items] if self.is_range else [list(items)]
        return "".join(_format_piece(piece, group) for group in groups for piece in self.pieces)


def parse_json_path(template: str, kinds: Sequence[Kind], *, is_list: bool) -> JsonPath:
    """Parse a template for objects of these kinds. Raises UnreadableError.

    `is_list` says whether kubectl applies the template to a List, and not to a single object.
    """
    error = UnreadableError("kschedx cannot read this JSONPath", _HINT)
    loop = _RANGE.fullmatch(template) if is_list else None
    # For a List, each field must begin with .items[...], unless a loop has selected the items.
    needs_items = is_list and not loop
    if not 0 < len(template) <= _MAX_LENGTH:
        raise error
    body = loop[1] if loop else template
    pieces: list[str | _Field] = []
    for match in _PIECE.finditer(body):
        index = match["index"]
        if match["plain"]:
            pieces.append(match["plain"])
        elif match["quoted"]:
            pieces.append(match["quoted"].replace(r"\n", "\n").replace(r"\t", "\t"))
        elif _is_supported(match["path"] or "", kinds) and bool(index) == needs_items:
            position = None if index in (None, "*") else int(index)
            pieces.append(_Field(match["path"], position))
        else:
            raise error
    return JsonPath(tuple(pieces), is_range=bool(loop))


def _is_supported(path: str, kinds: Sequence[Kind]) -> bool:
    """Return whether kschedx can read the field at `path` from objects of all these kinds."""
    if path in _SUPPORTED_FIELDS:
        type_with_field, _ = _SUPPORTED_FIELDS[path]
        return all(issubclass(kind.type, type_with_field) for kind in kinds)
    return bool(_LABEL_PATH.fullmatch(path))


def _format_piece(piece: str | _Field, items: Sequence[Object]) -> str:
    if isinstance(piece, str):
        return piece
    values = (_read_field(item, piece.path) for item in piece.objects_in(items))
    return " ".join(filter(None, values))


def _read_field(item: Object, path: str) -> str:
    if path in _SUPPORTED_FIELDS:
        _, read = _SUPPORTED_FIELDS[path]
        return str(read(item))
    key = path.removeprefix(_LABEL_PREFIX).replace("\\", "")
    if key not in item.labels:  # a real object may have labels that a simulated one lacks
        hint = "select the objects that have it with -l KEY"
        raise UnreadableError("an object lacks the label that the JSONPath names", hint)
    return item.labels[key]
