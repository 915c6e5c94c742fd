"""Finds the edits of a repository's files that change a rendered object in a given way."""

from __future__ import annotations

import difflib
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cached_property, partial
from itertools import chain, islice
from typing import Any, Final

from kschedx.base.record import Record, replace
from kschedx.model.api.json_patch import Operation, escape_key
from kschedx.model.ecosystem.custom_resources import text_at
from kschedx.model.repository.builds import (
    Build,
    Item,
    Name,
    first_mapping,
    mapping_or_empty,
    merge_values,
)
from kschedx.model.repository.chart_keys import likely_keys, offered_field
from kschedx.model.repository.charts import VALUES_FILE
from kschedx.model.repository.clusters import Part
from kschedx.model.repository.helm import HelmBuild
from kschedx.model.repository.kustomize import KustomizeBuild
from kschedx.model.repository.masking import masked, secrets_in
from kschedx.model.repository.origins import Edits, Origins, RenderedObject
from kschedx.model.repository.plain_values import (
    ABSENT,
    NewValue,
    differences,
    format_scalar,
    scalar_addresses,
    value_in,
    with_operations,
    with_part,
)
from kschedx.model.repository.problems import NotRenderedError
from kschedx.model.repository.rendering import Output, Renderer, Rendering, run_changed
from kschedx.model.repository.roots import (
    ChartOptions,
    charts_around,
    find_roots,
    manifest_paths,
)
from kschedx.model.repository.tree import File
from kschedx.model.repository.yaml_edits import Block, NotEditableError, scalar_like, with_value
from kschedx.model.repository.yaml_nodes import documents_of
from kschedx.model.snapshot.custom_resources import list_or_empty
from kschedx.model.snapshot.files.field_path import Address
from kschedx.model.snapshot.files.unrendered import CHART, KUSTOMIZATION

_Try = tuple[str, str, bool]
"""A file, its new text, and whether the change since the base has written what it replaces."""
_Objects = Mapping[tuple[Name, Name], Any]
"""Objects by the name of their build and their own."""
_NESTED_MANIFESTS: Final = (
    (("items",), ()),
    (("patches",), ("patch",)),
    (("spec", "patches"), ("patch",)),
)
"""The lists that hold manifests, each with the key of the manifest in an item."""
_MAX_TRIES: Final = 10
_CONTENT: Final = ("ConfigMap", "Secret")


class Wish(Record):
    """The JSON patches of a fix, and who else needs them."""

    patches: Sequence[tuple[RenderedObject, Sequence[Operation]]]
    users: int = 1
    """The number of clusters that need them."""
    companions: frozenset[tuple[str, str]] = frozenset()
    """The kinds and names of the objects that need the same patch. One key may serve them all."""


class Patcher:
    """Tries edits of the files, and keeps those after which the rendering is as wanted."""

    def __init__(self, origins: Origins, renderer: Renderer) -> None:
        self._origins = origins
        self._renderer = renderer

    def edits_for(self, wish: Wish, edits: Edits) -> Edits | None:
        """Return `edits` with those that fulfil a wish; None if a change has no edit."""
        for subject, operations in wish.patches:
            goal = with_operations(subject.item.value, operations)
            for change in differences(subject.item.value, goal):
                if (more := self._edits_for(subject, change, wish, edits)) is None:
                    return None
                edits = more
        return edits

    def _edits_for(
        self, subject: RenderedObject, change: NewValue, wish: Wish, edits: Edits
    ) -> Edits | None:
        if (now := self._origins.value(subject, (), edits)) is ABSENT:
            return None
        if _is_same(now, with_part(now, *change)):  # it was made for another finding
            return edits
        subject = RenderedObject(subject.part, replace(subject.item, value=now))
        for file, text in islice(self._tries(subject, *change, edits, wish.users), _MAX_TRIES):
            more = {**edits, file: text.encode(errors="surrogateescape")}
            old, new = (self._origins.rendering(subject, each) for each in (edits, more))
            run_changed(new, old, partial(charts_around, new.tree, file))
            if _is_as_wanted(_objects(old), _objects(new), subject, change, wish):
                return more
        return None

    def _tries(
        self, subject: RenderedObject, address: Address, value: Any, edits: Edits, users: int
    ) -> Iterator[tuple[str, str]]:
        """Yield edits that may make one change. Old lines that other clusters use come last."""
        later = []
        build = subject.chain[0]
        for file, text, is_new in chain(
            self._in_place(subject, address, value, edits),
            self._structured(subject, address, value, edits),
        ):
            if is_new or not self._is_shared(file, build, users):
                yield file, text
            else:
                later.append((file, text))
        yield from later

    def _in_place(
        self, subject: RenderedObject, address: Address, value: Any, edits: Edits
    ) -> Iterator[_Try]:
        """Yield the edit of a scalar where it is written, which may be a template or a variable."""
        old = value_in(subject.item.value, address)
        is_scalar = all(list(scalar_addresses(each)) == [()] for each in (old, value))
        if is_scalar and (place := self._origins.place_of(subject, address, edits)):
            text = self._origins.text(place.file, edits)
            quotes = place.before.endswith(("'", '"'))
            start = place.start - quotes
            end = place.end + quotes
            changed = text[:start] + scalar_like(text[start:end], value, text) + text[end:]
            if "\nsops:" not in text:
                yield place.file, changed, self._origins.is_new(place, format_scalar(old))

    def _structured(
        self, subject: RenderedObject, address: Address, value: Any, edits: Edits
    ) -> Iterator[_Try]:
        for file, place, new in self._homes(subject, address, value, edits):
            with suppress(NotEditableError):
                text = self._origins.text(file, edits)
                if (changed := with_value(text, place, new)) != text:
                    yield file, changed, self._has_changed(file, place[:-1])

    def _has_changed(self, file: str, address: Address) -> bool:
        """Return whether the change since the base has touched this part of a file."""
        base = self._origins.repository.base
        old = None
        with suppress(NotRenderedError):
            old = base.file(file) if base else None
        texts = old.content.decode(errors="replace") if old else "", self._origins.text(file, {})
        before, now = (value_in(documents_of(text).value, address) for text in texts)
        return base is not None and before != now

    def _homes(
        self, subject: RenderedObject, address: Address, value: Any, edits: Edits
    ) -> Iterator[tuple[str, Address, Any]]:
        """Yield each file and address at which a value may make the change, with that value."""
        build = subject.chain[0]
        if isinstance(build, HelmBuild):
            yield from self._in_values(subject, build, address, value, edits)
            return
        for file in build.origins:
            text = self._origins.text(file, edits)
            for start, manifest in _manifests_in(text, subject.item):
                place, new = _within(manifest, subject.item.value, address, value)
                yield file, (*start, *place), new
        if isinstance(build, KustomizeBuild) and (file := build.own_file):
            patches = documents_of(self._origins.text(file, edits)).get(0, "patches")
            name = self._name_before(subject.item, edits)
            patch = {
                "target": {"kind": subject.item.name.kind, "name": name},
                "patch": Block([_operation(subject.item.value, address, value)]),
            }
            yield file, (0, "patches", len(patches.parts) if patches else 0), patch

    def _name_before(self, item: Item, edits: Edits) -> str:
        """Return an object's name in its own file, as a patch comes before the prefix is added."""
        text = self._origins.text(item.source.file, edits) if item.source else ""
        names = [text_at(found, "metadata.name") for _, found in _manifests_in(text, item)]
        return max(names, key=len, default=item.name.name)

    def _in_values(
        self, subject: RenderedObject, build: HelmBuild, address: Address, value: Any, edits: Edits
    ) -> Iterator[tuple[str, Address, Any]]:
        if (field := offered_field(address)) is None:
            return
        # A value replaces the defaults and presets of its key, so the whole field is written.
        old = subject.item.value
        new = value_in(with_part(old, address, value), field)
        new = type(value_in(old, field))() if new is ABSENT else new
        with suppress(NotRenderedError):
            for key in self._keys(subject, build, field):
                yield from self._holders(subject, build, key, new, edits)

    def _keys(self, subject: RenderedObject, build: HelmBuild, field: Address) -> list[Address]:
        """Return the keys of the values that may set a field, the most likely first."""
        given = build.given_values()
        item = subject.item
        defaults = _default_values(build.chart.complete(self._renderer.tools.downloads, given))
        about = f"{item.name.name} {item.template}"
        return likely_keys(merge_values((*defaults, given)), item.value, field, about)

    def _holders(
        self, subject: RenderedObject, build: HelmBuild, key: Address, value: Any, edits: Edits
    ) -> Iterator[tuple[str, Address, Any]]:
        """Yield the place for a value in the file of values that ranks highest."""
        declaration = subject.part.rendered.new.declarations.get(build.name)
        if declaration and build.values_field:
            owner = RenderedObject(
                Part(subject.part.rendered, declaration.parent), declaration.item
            )
            yield from self._homes(owner, (*build.values_field, *key), value, edits)
        elif build.values_file:
            yield build.values_file, (0, *key), value

    def _is_shared(self, file: str, build: Build, users: int) -> bool:
        """Return whether a file also decides objects that do not need the change."""
        if isinstance(build, HelmBuild) and any(
            f.origin == file for f in build.chart.files.values()
        ):
            return build.name.kind != CHART or any(each.origin for each in build.values)
        return len(self.users_of(file)) > users

    def users_of(self, file: str) -> list[str]:
        """Return the folders of all outermost kustomizations in the repository that read a file."""
        return [folder for folder, files in self._overlays.items() if file in files]

    @cached_property
    def _overlays(self) -> dict[str, set[str]]:
        tree = self._origins.repository.tree
        tools = self._renderer.tools
        roots = (r for r in find_roots(tree, manifest_paths(tree))[0] if r.tool == KUSTOMIZATION)
        builds = ((r, b) for r in roots for b in r.builds(tree, tree, tools, ChartOptions()))
        return {root.folder: set(build.origins) for root, build in builds}


def _objects(rendering: Rendering) -> _Objects:
    """Return the objects that matter. A declaration does only if its own objects are unknown."""
    known = {name for name in rendering.builds if not rendering.outputs.get(name, Output()).error}
    return {
        (build, item.name): item.value
        for build, output in rendering.outputs.items()
        for item in output.items
        if item.name.kind not in _CONTENT and item.name not in known
    }


def _is_as_wanted(
    old: _Objects, new: _Objects, subject: RenderedObject, change: NewValue, wish: Wish
) -> bool:
    """Return whether the subject has only this change, and no object but its companions any."""
    own = subject.part.name, subject.item.name
    for key in {own, *old, *new}:
        before = old.get(key)
        after = new.get(key)
        (_, name) = key
        may_change = key == own or (name.kind, name.name) in wish.companions
        has_change = may_change and _is_same(with_part(before, *change), after)
        if not (has_change or (key != own and _is_same(before, after))):
            return False
    return True


def _is_same(old: Any, new: Any) -> bool:
    """Return whether two objects differ at most in the checksums of their settings."""
    addresses = (address for address, _ in differences(old, new)) if old != new else ()
    return all("annotations" in address and "sum" in str(address[-1]) for address in addresses)


def _default_values(chart: Mapping[str, File]) -> Iterator[dict[str, Any]]:
    """Yield the values of each dependency below its name, and then those of the chart."""
    for path in sorted(chart, key=len, reverse=True):
        if re.fullmatch(rf"(charts/[^/]+/)*{VALUES_FILE}", path):
            yield with_part({}, tuple(path.split("/")[1::2]), first_mapping(chart[path], path))


def _manifests_in(text: str, item: Item) -> Iterator[tuple[Address, Any]]:
    """Yield the manifests and merge patches in a file that may be for this object."""
    documents = documents_of(text).value if item.name.kind in text else []
    for number in range(len(documents)):
        places: list[Address] = [(number,)]
        for start, last in _NESTED_MANIFESTS:
            count = len(list_or_empty(value_in(documents, (number, *start))))
            places += ((number, *start, index, *last) for index in reversed(range(count)))
        for place in places:
            found = mapping_or_empty(value_in(documents, place))
            name = text_at(found, "metadata.name")
            if found.get("kind") == item.name.kind and name and name in item.name.name:
                yield place, found


def _within(manifest: Any, rendered: Any, address: Address, value: Any) -> NewValue:
    """Translate a change into a manifest or patch, whose containers may be in another order."""
    place: Address = ()
    for depth, step in enumerate(address):
        name = value_in(rendered, (*address[: depth + 1], "name"))
        here = value_in(manifest, place)
        if isinstance(step, int) and isinstance(name, str):
            names = [mapping_or_empty(item).get("name") for item in list_or_empty(here)]
            if name not in names:
                return (*place, len(names)), with_part({"name": name}, address[depth + 1 :], value)
            place += (names.index(name),)
        elif isinstance(step, int) and here is ABSENT:  # a patch replaces such a list
            return place, with_part(value_in(rendered, address[:depth]), address[depth:], value)
        else:
            place += (step,)
    return place, value


def _operation(rendered: Any, address: Address, value: Any) -> dict[str, Any]:
    path = "".join(f"/{escape_key(str(step))}" for step in address)
    if value is ABSENT:
        return {"op": "remove", "path": path}
    while value_in(rendered, address[:-1]) is ABSENT:
        value = with_part(None, address[-1:], value)
        address = address[:-1]
        path = path.rpartition("/")[0]
    operation = "add" if value_in(rendered, address) is ABSENT else "replace"
    return {"op": operation, "path": path, "value": value}


def unified_diff(path: str, old: bytes, new: bytes) -> str | None:
    """Return a patch for `git apply`; None if even its shortest context would show a secret."""
    before, after = (text.decode(errors="surrogateescape") for text in (old, new))
    old_lines, new_lines = (re.findall(r"[^\n]*\n|[^\n]+", text) for text in (before, after))
    secrets = secrets_in(before)
    for context in (3, 1):
        hunks = list(difflib.unified_diff(old_lines, new_lines, n=context))[2:]
        body = "".join(
            h if h.endswith("\n") else f"{h}\n\\ No newline at end of file\n" for h in hunks
        )
        if masked(body, secrets) == body:
            return f"diff --git a/{path} b/{path}\n--- a/{path}\n+++ b/{path}\n{body}"
    return None
