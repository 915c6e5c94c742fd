"""Finds the edits of a repository's files that change a rendered object in a given way.

A fix such as "lower this CPU request" is a JSON patch of the rendered Deployment, but the user must
edit a values file, a manifest or a kustomization. This module tries likely edits in memory, renders
each, and keeps the first that makes the wanted change and no other.

The `subject` is the rendered object to change, and an `address` holds the keys and indexes that
lead to a field. A *build* is one run of kustomize or Helm, or a set of plain manifests. A
*declaration* is an object of Flux or Argo CD that stands for a build, such as a HelmRelease. The
*base* is the git revision of --base-ref.
"""

import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cached_property, partial
from itertools import chain, islice
from typing import Any, Final

from kschedx.base.nested_values import (
    ABSENT,
    Address,
    list_or_empty,
    mapping_or_empty,
    pointer_to,
    text_at,
    value_at,
    with_value_at,
)
from kschedx.base.record import Record, replace
from kschedx.input.files.unrendered import CHART, KUSTOMIZATION
from kschedx.input.repository.builds import Build, Item, Name, first_mapping, merge_values
from kschedx.input.repository.chart_keys import configurable_field, likely_keys
from kschedx.input.repository.charts import VALUES_FILE
from kschedx.input.repository.clusters import Part
from kschedx.input.repository.helm import HelmBuild
from kschedx.input.repository.kustomize import KustomizeBuild
from kschedx.input.repository.origins import FieldTracer, FileEdits, RenderedObject
from kschedx.input.repository.plain_values import (
    NewValue,
    differences,
    format_scalar,
    scalar_addresses,
    with_json_patch,
)
from kschedx.input.repository.problems import NotRenderedError
from kschedx.input.repository.rendering import BuildOutput, Renderer, Rendering, run_changed_builds
from kschedx.input.repository.roots import (
    ChartOptions,
    charts_around,
    find_roots,
    manifest_paths,
)
from kschedx.input.repository.tree import File
from kschedx.input.repository.yaml_edits import (
    LiteralBlockList,
    NotEditableError,
    format_with_same_quotes,
    with_value,
)
from kschedx.input.repository.yaml_nodes import documents_of
from kschedx.model.api.json_patch import Operation

_CandidateEdit = tuple[str, str, bool]
"""A file, its new text, and whether the text that is replaced is new since the base."""
_Assignment = tuple[str, Address, Any]
"""A file, an address in it that begins with the number of a document, and the value to write."""
_Objects = Mapping[tuple[Name, Name, int], Any]
"""Rendered manifests. The key is that of a `RenderedObject`."""
_NESTED_MANIFESTS: Final = (
    (("items",), ()),
    (("patches",), ("patch",)),
    (("spec", "patches"), ("patch",)),
)
"""Where a document can hold further manifests: in a List, and in inline patches.

Each pair is the address of a list, and the address of the manifest within an item of that list.
"""
_MAX_TRIES: Final = 10
"""The most candidate edits that are rendered for one changed field."""
_IGNORED_KINDS: Final = ("ConfigMap", "Secret")
"""The kinds that are left out when the renderings before and after an edit are compared."""


class WantedChanges(Record):
    """The changes that one fix asks for in the rendered objects."""

    patches: Sequence[tuple[RenderedObject, Sequence[Operation]]]
    """Each object to change, with its JSON patch."""
    cluster_count: int = 1
    """The number of clusters that need these patches."""
    companions: frozenset[tuple[str, str]] = frozenset()
    """The kinds and names of the objects that need the same patch.

    An edit may change these objects too, as when two workloads read one key of a chart's values.
    """

    def changes_of(self, part: Name, name: Name, later_namesakes: int) -> list[NewValue]:
        """Return the changes that are wanted in the object `name` of the build `part`."""
        changes: list[NewValue] = []
        for subject, operations in self.patches:
            if subject.key == (part, name, later_namesakes):
                goal = with_json_patch(subject.item.value, operations)
                changes += differences(subject.item.value, goal)
        return changes


class Patcher:
    """Tries edits of the files, and keeps those after which the rendering is as wanted."""

    def __init__(self, origins: FieldTracer, renderer: Renderer) -> None:
        self._origins = origins
        self._renderer = renderer

    def edits_for(self, wish: WantedChanges, edits: FileEdits) -> FileEdits | None:
        """Return `edits` plus the file edits that make all the changes of `wish`.

        Return None if no edit is found for one of the changed fields.
        """
        stages = self.edits_by_object(wish, edits)
        return None if stages is None else [edits, *stages][-1]

    def edits_by_object(self, wish: WantedChanges, edits: FileEdits) -> list[FileEdits] | None:
        """Return the file edits as they are after each object of `wish`; None as in `edits_for`."""
        stages = []
        for subject, _ in wish.patches:
            for change in wish.changes_of(*subject.key):
                extended_edits = self._add_edit_for(subject, change, wish, edits)
                if extended_edits is None:
                    return None
                edits = extended_edits
            stages.append(edits)
        return stages

    def _add_edit_for(
        self, subject: RenderedObject, change: NewValue, wish: WantedChanges, edits: FileEdits
    ) -> FileEdits | None:
        """Return `edits` plus an edit that changes one field; None if no candidate works."""
        whole_object: Address = ()
        manifest = self._origins.rendered_value(subject, whole_object, edits)
        if manifest is ABSENT:  # after the earlier edits, the object is no longer rendered
            return None
        change = _with_earlier_insertions(change, subject, manifest)
        is_already_changed = _is_same(manifest, with_value_at(manifest, *change))
        if is_already_changed:
            return edits
        subject = replace(subject, item=replace(subject.item, value=manifest))
        candidates = self._candidate_edits(subject, *change, edits, wish.cluster_count)
        for file, text in islice(candidates, _MAX_TRIES):
            extended_edits = {**edits, file: text.encode(errors="surrogateescape")}
            old = self._origins.start_rendering(subject, edits)
            new = self._origins.start_rendering(subject, extended_edits)
            run_changed_builds(new, old, partial(charts_around, new.tree, file))
            old_objects = _objects_to_compare(old, subject)
            new_objects = _objects_to_compare(new, subject)
            if _is_as_wanted(old_objects, new_objects, subject, change, wish):
                return extended_edits
        return None

    def _candidate_edits(
        self, subject: RenderedObject, address: Address, value: Any, edits: FileEdits, users: int
    ) -> Iterator[tuple[str, str]]:
        """Yield each file with a new text that may set the field at `address` to `value`.

        `users` is the number of clusters that need the change. An edit of a file that other
        clusters share comes last, unless it corrects a line that is new since the base.
        """
        in_shared_files = []
        build = subject.build_chain[0]
        for file, text, is_new in chain(
            self._replace_scalar_in_place(subject, address, value, edits),
            self._edit_yaml_structure(subject, address, value, edits),
        ):
            if is_new or not self._is_shared(file, build, users):
                yield file, text
            else:
                in_shared_files.append((file, text))
        yield from in_shared_files

    def _replace_scalar_in_place(
        self, subject: RenderedObject, address: Address, value: Any, edits: FileEdits
    ) -> Iterator[_CandidateEdit]:
        """Yield the edit that replaces a scalar's text in the line that sets it, if one is found.

        The file is not parsed, so this also works in a Helm template or in a variable's default.
        """
        old_value = value_at(subject.item.value, address, ABSENT)
        if not (_is_scalar(old_value) and _is_scalar(value)):
            return
        place = self._origins.place_of(subject, address, edits)
        if place is None:
            return
        text = self._origins.file_text(place.file, edits)
        quote_length = 1 if place.line_prefix.endswith(("'", '"')) else 0
        start = place.start_offset - quote_length
        end = place.end + quote_length
        changed = text[:start] + format_with_same_quotes(text[start:end], value, text) + text[end:]
        if "\nsops:" not in text:  # the checksum of a SOPS file covers all its values
            yield place.file, changed, self._origins.is_new_line(place, format_scalar(old_value))

    def _edit_yaml_structure(
        self, subject: RenderedObject, address: Address, value: Any, edits: FileEdits
    ) -> Iterator[_CandidateEdit]:
        """Yield the edits that set, add or remove an entry in a YAML file."""
        for file, file_address, file_value in self._assignments(subject, address, value, edits):
            with suppress(NotEditableError):
                text = self._origins.file_text(file, edits)
                changed = with_value(text, file_address, file_value)
                if changed != text:
                    yield file, changed, self._differs_from_base(file, file_address[:-1])

    def _differs_from_base(self, file: str, address: Address) -> bool:
        """Return whether the part of a file at `address` has changed; False without a base."""
        base = self._origins.repository.base
        old_file = None
        with suppress(NotRenderedError):
            old_file = base.file(file) if base else None
        old_text = old_file.content.decode(errors="replace") if old_file else ""
        new_text = self._origins.file_text(file, edits={})
        old_value = value_at(documents_of(old_text).value, address, ABSENT)
        new_value = value_at(documents_of(new_text).value, address, ABSENT)
        return base is not None and old_value != new_value

    def _assignments(
        self, subject: RenderedObject, address: Address, value: Any, edits: FileEdits
    ) -> Iterator[_Assignment]:
        """Yield what could be written where, so that the field at `address` becomes `value`."""
        build = subject.build_chain[0]
        if isinstance(build, HelmBuild):
            yield from self._assignments_in_helm_values(subject, build, address, value, edits)
            return
        for file in build.input_paths:
            text = self._origins.file_text(file, edits)
            for manifest_address, manifest in _manifests_in(text, subject.item):
                field, field_value = _translate_change(manifest, subject.item.value, address, value)
                yield file, (*manifest_address, *field), field_value
        # The last resort is a new JSON patch at the end of the kustomization's `patches`.
        if isinstance(build, KustomizeBuild) and (file := build.kustomization_path):
            patches = documents_of(self._origins.file_text(file, edits)).get(0, "patches")
            name = self._name_in_source_file(subject.item, edits)
            patch = {
                "target": {"kind": subject.item.name.kind, "name": name},
                "patch": LiteralBlockList(
                    [_json_patch_operation(subject.item.value, address, value)]
                ),
            }
            patch_count = len(patches.children) if patches else 0
            yield file, (0, "patches", patch_count), patch

    def _name_in_source_file(self, item: Item, edits: FileEdits) -> str:
        """Return the name that an object has in the manifest that it comes from.

        A patch must target that name, as kustomize applies patches before it adds `namePrefix`.
        """
        text = self._origins.file_text(item.source.file, edits) if item.source else ""
        names = [text_at(manifest, "metadata.name") for _, manifest in _manifests_in(text, item)]
        return max(names, key=len, default=item.name.name)

    def _assignments_in_helm_values(
        self,
        subject: RenderedObject,
        build: HelmBuild,
        address: Address,
        value: Any,
        edits: FileEdits,
    ) -> Iterator[_Assignment]:
        """Yield an assignment for each key of a chart's values that may set the field."""
        # Charts offer some fields as a whole, such as `resources` or `tolerations`.
        field = configurable_field(address)
        if field is None:
            return
        # A value replaces the defaults and presets of its key, so the whole field is written.
        manifest = subject.item.value
        field_value = value_at(with_value_at(manifest, address, value), field, ABSENT)
        if field_value is ABSENT:  # a removal is written as an empty value, such as {} or []
            field_value = type(value_at(manifest, field, ABSENT))()
        with suppress(NotRenderedError):
            for key in self._likely_value_keys(subject, build, field):
                yield from self._assignments_of_key(subject, build, key, field_value, edits)

    def _likely_value_keys(
        self, subject: RenderedObject, build: HelmBuild, field: Address
    ) -> list[Address]:
        """Return the keys of the values that may set a field, the most likely first."""
        given_values = build.merged_values()
        item = subject.item
        defaults = _default_values(
            build.chart.files_with_dependencies(self._renderer.tools.downloads, given_values)
        )
        description = f"{item.name.name} {item.template}"
        return likely_keys(merge_values((*defaults, given_values)), item.value, field, description)

    def _assignments_of_key(
        self, subject: RenderedObject, build: HelmBuild, key: Address, value: Any, edits: FileEdits
    ) -> Iterator[_Assignment]:
        """Yield the assignments that set a key in the chart's values of the highest precedence."""
        declaration = subject.part.rendered_root.new.declarations.get(build.name)
        if declaration and build.values_field:
            # The values are a field of a declaration, which is a rendered object itself.
            declaring_part = Part(subject.part.rendered_root, declaration.parent_build)
            declaring_object = RenderedObject(declaring_part, declaration.item)
            yield from self._assignments(
                declaring_object, (*build.values_field, *key), value, edits
            )
        elif build.values_file:
            yield build.values_file, (0, *key), value

    def _is_shared(self, file: str, build: Build, users: int) -> bool:
        """Return whether a file may affect more than the `users` clusters that need the change."""
        if isinstance(build, HelmBuild):
            is_chart_file = any(each.repository_path == file for each in build.chart.files.values())
            if is_chart_file:
                # A release that is declared, or has a values file, has a place for its own values.
                # So the chart's files count as shared. Only a chart by itself has the kind CHART.
                is_declared = build.name.kind != CHART
                return is_declared or any(
                    values_file.repository_path for values_file in build.values_files
                )
        return len(self.overlays_reading(file)) > users

    def overlays_reading(self, file: str) -> list[str]:
        """Return the folders of all outermost kustomizations in the repository that read a file."""
        return [folder for folder, files in self._files_by_overlay.items() if file in files]

    @cached_property
    def _files_by_overlay(self) -> dict[str, set[str]]:
        """The files that each outermost kustomization reads, by the kustomization's folder."""
        tree = self._origins.repository.tree
        tools = self._renderer.tools
        roots, _ = find_roots(tree, manifest_paths(tree))
        files_by_folder: dict[str, set[str]] = {}
        for root in roots:
            if root.tool == KUSTOMIZATION:
                for build in root.builds(tree, tree, tools, ChartOptions()):
                    files_by_folder[root.folder] = set(build.input_paths)
        return files_by_folder


def _with_earlier_insertions(change: NewValue, subject: RenderedObject, edited: Any) -> NewValue:
    """Return a change of a list that keeps the items which other fixes have added in `edited`.

    Each fix was made for the unedited list. Only the base tells the order of all their items.
    """
    address, wanted = change
    original = value_at(subject.item.value, address, ABSENT)
    current = value_at(edited, address, ABSENT)
    if current == original or not all(isinstance(each, list) for each in (wanted, current)):
        return change
    added = [item for item in current if item not in (*list_or_empty(original), *wanted)]
    in_base = (
        list_or_empty(value_at(subject.in_base.value, address, ABSENT)) if subject.in_base else []
    )
    items = list(wanted)
    for item in added:
        successors = in_base[in_base.index(item) :] if item in in_base else ()
        position = next((items.index(each) for each in successors if each in items), len(items))
        items.insert(position, item)
    return address, items


def _is_scalar(value: Any) -> bool:
    """Return whether a value is a number, a boolean or a string that is not empty."""
    return list(scalar_addresses(value)) == [()]  # the empty address is that of `value` itself


def _objects_to_compare(rendering: Rendering, subject: RenderedObject) -> _Objects:
    """Return the objects of a rendering by which an edit of `subject` is judged.

    A declaration is left out unless its build fails, because an edit of a HelmRelease's values,
    for example, is judged by the objects of the release.
    """
    working_builds = {
        name for name in rendering.builds if not rendering.outputs.get(name, BuildOutput()).error
    }
    objects: dict[tuple[Name, Name, int], Any] = {}
    for build, output in rendering.outputs.items():
        later_namesakes = Counter[Name]()
        for item in reversed(output.items):
            is_ignored = item.name.kind in _IGNORED_KINDS and item.name != subject.item.name
            if item.name not in working_builds and not is_ignored:
                objects[build, item.name, later_namesakes[item.name]] = item.value
                later_namesakes[item.name] += 1
    return objects


def _is_as_wanted(
    old: _Objects, new: _Objects, subject: RenderedObject, change: NewValue, wish: WantedChanges
) -> bool:
    """Return whether an edit has made `change` in `subject`, and no unwanted change.

    The objects in `wish.companions` may have the same change. And one line may set several
    fields, so the edit may also make other changes of the wish.
    """
    subject_key = subject.key
    for key in {subject_key, *old, *new}:
        before = old.get(key)
        after = new.get(key)
        part, name, later_namesakes = key
        # Take the other wanted changes for granted, as far as the edit has made them.
        for address, value in wish.changes_of(part, name, later_namesakes):
            if value_at(after, address, ABSENT) == value:
                before = with_value_at(before, address, value)
        may_change = key == subject_key or (name.kind, name.name) in wish.companions
        if may_change and _is_same(with_value_at(before, *change), after):
            continue
        if key == subject_key or not _is_same(before, after):
            return False
    return True


def _is_same(old: Any, new: Any) -> bool:
    """Return whether two objects are equal, apart from annotations such as `checksum/config`."""
    if old == new:
        return True
    addresses = (address for address, _ in differences(old, new))
    return all("annotations" in address and "sum" in str(address[-1]) for address in addresses)


def _default_values(chart: Mapping[str, File]) -> Iterator[dict[str, Any]]:
    """Yield the default values of each subchart, nested under its name, and then the chart's."""
    for path in sorted(chart, key=len, reverse=True):
        if re.fullmatch(rf"(charts/[^/]+/)*{VALUES_FILE}", path):
            subcharts = tuple(path.split("/")[1::2])  # ("db",) for charts/db/values.yaml
            yield with_value_at({}, subcharts, first_mapping(chart[path], path))


def _manifests_in(text: str, item: Item) -> Iterator[tuple[Address, Any]]:
    """Yield each manifest or merge patch in `text` that may be for `item`, after its address."""
    documents = documents_of(text).value if item.name.kind in text else []
    for number in range(len(documents)):
        addresses: list[Address] = [(number,)]
        for list_address, within_item in _NESTED_MANIFESTS:
            count = len(list_or_empty(value_at(documents, (number, *list_address), ABSENT)))
            for index in reversed(range(count)):  # a later patch overrides an earlier one
                addresses.append((number, *list_address, index, *within_item))
        for address in addresses:
            manifest = mapping_or_empty(value_at(documents, address, ABSENT))
            name = text_at(manifest, "metadata.name")
            # kustomize may have added a prefix or a suffix to the rendered name.
            if manifest.get("kind") == item.name.kind and name and name in item.name.name:
                yield address, manifest


def _translate_change(manifest: Any, rendered: Any, address: Address, value: Any) -> NewValue:
    """Return the address and value in `manifest` that set `address` in the `rendered` object.

    `manifest` is a source manifest or a merge patch. It may list the containers in another order
    or lack some of them, so the items of a list are matched by their `name`.
    """
    translated: Address = ()
    for depth, step in enumerate(address):
        item_name = value_at(rendered, (*address[: depth + 1], "name"), ABSENT)
        written = value_at(manifest, translated, ABSENT)
        if isinstance(step, int) and isinstance(item_name, str):
            names = [mapping_or_empty(item).get("name") for item in list_or_empty(written)]
            if item_name not in names:
                new_item = with_value_at({"name": item_name}, address[depth + 1 :], value)
                return (*translated, len(names)), new_item
            translated += (names.index(item_name),)
        elif isinstance(step, int) and written is ABSENT:
            # A merge patch replaces a list of unnamed items, so it must have the whole list.
            rendered_list = value_at(rendered, address[:depth], ABSENT)
            return translated, with_value_at(rendered_list, address[depth:], value)
        else:
            translated += (step,)
    return translated, value


def _json_patch_operation(rendered: Any, address: Address, value: Any) -> dict[str, Any]:
    """Return the operation that sets a field of `rendered`, or removes it if `value` is ABSENT."""
    path = pointer_to(address)
    if value is ABSENT:
        return {"op": "remove", "path": path}
    # A JSON patch cannot add below a missing parent, so the parents become part of the value.
    while value_at(rendered, address[:-1], ABSENT) is ABSENT:
        value = with_value_at(None, address[-1:], value)
        address = address[:-1]
        path = path.rpartition("/")[0]
    operation = "add" if value_at(rendered, address, ABSENT) is ABSENT else "replace"
    return {"op": operation, "path": path, "value": value}
