"""Finds the Kubernetes objects in decoded JSON or YAML, and adds them to a snapshot.

A document may be one object, an array, a List, a typed list such as a PodList, or lists of lists.
This is the slow and lenient way to read it, from plain values (dicts, lists and scalars).
`decode.py` uses it for YAML, and for the JSON that cannot be decoded straight into API types.
"""

from collections.abc import Mapping
from typing import Any, Final

from kschedx.base.errors import KschedxError
from kschedx.base.lazy_regex import lazy_compile
from kschedx.input.files.builder import SnapshotBuilder
from kschedx.input.files.cluster_info import refuse_old_dump
from kschedx.input.files.missing_kinds import infer_type
from kschedx.input.files.sources import Document
from kschedx.model.api.convert import as_kubectl_reads, was_stored
from kschedx.model.snapshot.kinds import kind_of
from kschedx.model.snapshot.snapshot import Source

MAX_NESTED_LISTS: Final = 5
"""The depth up to which Lists inside Lists are read."""
LIST_KIND: Final = "List"
_NO_KIND: Final = ""
"""The kind under which the builder counts a skipped value that is no Kubernetes object."""
_KUBECTL_TOP_ROW: Final = lazy_compile(r" \d{1,9}m +\d{1,9}Mi\b")
"""Matches the CPU and memory columns in a row of `kubectl top pods`."""


def type_from_path(document: Document) -> tuple[str, str]:
    """Return the apiVersion and kind that the file's path in a support bundle implies.

    They are the defaults for the objects in the file. Both are "" if the path implies none.
    """
    place = document.bundle_entry
    return ("", "") if place is None else (place.kind.api_version, place.kind.kind)


class ValueReader:
    """Adds objects to a builder from plain values: one object, a list, or nested lists."""

    def __init__(
        self,
        document: Document,
        builder: SnapshotBuilder,
        start: Source,
        places: Mapping[int, tuple[int, int]] = frozendict(),
        *,
        from_yaml: bool = False,
    ) -> None:
        """Prepare to read values that begin at position `start` in the document.

        `places` maps the id() of a value to its line and column.
        """
        self._discovered = document.is_from_folder_or_archive
        """Whether the file was found in a folder or archive, and not named by the user.

        Content that is no Kubernetes object is then skipped, instead of being an error.
        """
        self._implied_type = type_from_path(document)
        self._builder = builder
        self._start = start
        self._places = places
        self._from_yaml = from_yaml
        self._as_written = from_yaml and builder.reads_dumps
        """Whether unquoted scalars, such as 1.10, may still have their original spelling."""

    def _source(self, value: Any) -> Source:
        """Return the position of a value, or that of the whole document if it is not known."""
        place = self._places.get(id(value))
        return self._start if place is None else Source(self._start.file, *place)

    def read(self, value: Any) -> None:
        """Add the objects of a whole document."""
        if isinstance(value, list):
            self.read_items(value, *self._implied_type)
        elif isinstance(value, dict):
            _, implied_kind = self._implied_type
            # Only a file that is meant to hold objects can be refused for its outdated format.
            if implied_kind or not self._discovered:
                refuse_old_dump(value, self._source(value))
            self._read_object(value, *self._implied_type, depth=0)
        elif self._discovered:
            self._builder.count_skipped(_NO_KIND)
        elif isinstance(value, str) and _KUBECTL_TOP_ROW.search(value):
            raise KschedxError(
                "not-an-object",
                f"{self._source(value)}: this looks like kubectl top pods without its heading",
                hint="keep the heading, which says what the columns are: leave out --no-headers",
            )
        else:
            raise KschedxError(
                "not-an-object", f"{self._source(value)}: this is text, not a Kubernetes object"
            )

    def read_items(
        self, items: list[Any], api_version: str = "", kind: str = "", depth: int = 0
    ) -> None:
        """Add the items of a list. `api_version` and `kind` are the defaults for its items."""
        if depth >= MAX_NESTED_LISTS:
            problem = f"Lists are nested more than {MAX_NESTED_LISTS} levels deep"
            raise KschedxError("nested-too-deep", f"{self._start}: {problem}")
        for item in items:
            if isinstance(item, dict):
                self._read_object(item, api_version if kind else "", kind, depth + 1)
            elif item is None or self._discovered or self._builder.reads_dumps:
                self._builder.count_skipped(_NO_KIND)
            else:
                raise KschedxError(
                    "not-an-object", f"{self._start}: an item of this list is no Kubernetes object"
                )

    def _read_object(self, value: dict[str, Any], api_version: str, kind: str, depth: int) -> None:
        """Add one object, or the items of a List.

        `api_version` and `kind` are the defaults for a value that states none. `depth` is the
        number of lists around the value.
        """
        stated_kind = _string_or_empty(value.get("kind"))
        items = value.get("items")
        if isinstance(items, list) and (stated_kind.endswith(LIST_KIND) or not stated_kind):
            self._builder.read_list_annotations(value.get("metadata"))
            # kubectl writes the kind after the items, and YAML that ends early is still valid.
            if self._from_yaml and list(value) == ["apiVersion", "items"]:
                self._builder.mark_cut_off(self._start, 'no "kind: List" follows its items')
            if stated_kind not in ("", LIST_KIND):  # The items of a PodList are Pods.
                api_version = _string_or_empty(value.get("apiVersion")) or api_version
                kind = stated_kind.removesuffix(LIST_KIND)
            self.read_items(items, api_version, kind, depth)
            return

        api_version = _string_or_empty(value.get("apiVersion")) or api_version
        kind = stated_kind or kind
        if not (kind or api_version) and self._builder.reads_dumps:
            api_version, kind = infer_type(value)
        if self._builder.add_table(api_version, kind, value, self._source(value)):
            return
        known_kind = kind_of(api_version, kind)
        # Another tool's file in a folder may happen to have a `kind` that Kubernetes has too.
        is_foreign = self._discovered and not api_version and "metadata" not in value
        if known_kind is None or is_foreign:
            self._read_unknown(value, api_version, kind, depth)
            return
        source = self._source(value)
        # Only what a program has dumped keeps its spelling: the items of a List, and objects that
        # an API server has stored. A handwritten manifest is read as kubectl would read it.
        is_dumped = self._as_written and (depth > 0 or was_stored(value))
        if self._as_written and not is_dumped:
            value = as_kubectl_reads(value)
        self._builder.add_value(known_kind, value, source, api_version, as_written=is_dumped)

    def _read_unknown(self, value: dict[str, Any], api_version: str, kind: str, depth: int) -> None:
        """Add a value of a kind that kschedx has no type for, or raise if it is no object."""
        if depth == 0 and kind == "Status" and api_version == "v1":
            reason = value.get("message") or value.get("reason") or "no reason given"
            raise KschedxError(
                "refused-by-server",
                f"{self._source(value)}: this is an error of the API server: "
                + " ".join(str(reason).split())[:200],
                hint="run the kubectl command that wrote it again",
            )
        # A dump may have other values among its items, but manifests are applied one and all.
        needs_kind = depth == 0 or not self._builder.reads_dumps
        if needs_kind and not kind and not self._discovered:
            raise KschedxError(
                "no-kind", f"{self._source(value)}: not a Kubernetes object: it has no kind"
            )
        if kind == LIST_KIND and value.get("items") and not self._builder.reads_dumps:
            problem = f"{self._source(value)}: the items of this List are not a list"
            raise KschedxError("not-an-object", problem, hint="begin each item with a dash")
        if not kind.endswith(LIST_KIND):  # a List gets here only if it has no list of items
            self._builder.add_unknown_kind(api_version, kind, value, self._source(value))


def _string_or_empty(value: Any) -> str:
    return value if isinstance(value, str) else ""
