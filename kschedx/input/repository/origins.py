"""Finds the line of a repository that sets a field of a rendered object.

If `check` objects to `replicas: 3` in Helm's output, the user wants to know which line to edit, but
neither kustomize nor Helm reports that. So each "3" in the files is replaced in memory by a
different probe value (4, 5, 6, ...), and the files are rendered again. The probe that arrives in
the field identifies the line.

A *build* is one run of kustomize or Helm, or a set of plain manifests. The *base* is the git
revision of --base-ref, with which the user's change is compared.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any, Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.nested_values import ABSENT, Address, value_at
from kschedx.base.record import Record
from kschedx.input.repository.builds import Build, Item, Name
from kschedx.input.repository.clusters import ClusterBuilds, Part
from kschedx.input.repository.plain_values import format_scalar
from kschedx.input.repository.problems import NotRenderedError
from kschedx.input.repository.rendering import BuildOutput, Renderer, Rendering
from kschedx.input.repository.repository import Repository

FileEdits = Mapping[str, bytes]
"""The new content of each edited file, by its path. Edits are never written to the disk here."""
_MAX_PLACES: Final = 200
"""The most places that are probed in one rendering."""
_MAX_SINGLE_TRIES: Final = 3
"""The most places that are probed one by one, after probing them together gave no answer."""
_KEY_BEFORE: Final = lazy_compile(r"""([\w./-]{1,253})["']?(?:: +|:?=|:-)["']?$""")
"""Pattern of a key at the end of a text, as in `key: `, `key=`, `${key:=` or `${key:-`."""
_BEFORE_VALUE: Final = r"""(?<=[\s"'=\[,])"""
_AFTER_VALUE: Final = r"""(?=["']?(?:[ \t]*(?:[,\]}\r\n]|$)|[ \t]+#))"""
"""Together with `_BEFORE_VALUE`, this makes a pattern match only a whole value, not a part."""
_LAST_NUMBER: Final = lazy_compile(r"(.*?)(\d{1,18})(\D{0,2})")
"""Pattern of a value that ends in a number and a short unit, such as "512Mi"."""


class FilePlace(Record):
    """The characters of a file in which a value is written."""

    file: str
    start_offset: int
    end: int
    line: int
    line_prefix: str
    """The text of the line, up to the value."""

    @property
    def key(self) -> str:
        """The name to the left of the value; empty for the item of a list."""
        match = _KEY_BEFORE.search(self.line_prefix[-300:])
        return match[1] if match else ""


class RenderedObject(Record):
    """A rendered object (`item`), and the build that produces it (`part`)."""

    part: Part
    item: Item
    later_namesakes: int = 0
    """The number of objects with the same name that follow it in the build, such as hooks."""

    @property
    def key(self) -> tuple[Name, Name, int]:
        """The name of the build, that of the object, and `later_namesakes`."""
        return self.part.build_name, self.item.name, self.later_namesakes

    def counterpart_in(self, items: Sequence[Item]) -> Item | None:
        """Return this object in another output of its build; None if that lacks it."""
        last_first = [item for item in reversed(items) if item.name == self.item.name]
        return last_first[self.later_namesakes] if self.later_namesakes < len(last_first) else None

    @property
    def build_chain(self) -> list[Build]:
        """The object's own build, followed by the builds that it depends on, the nearest first."""
        rendering = self.part.rendered_root.new
        return [rendering.builds[name] for name in rendering.dependency_chain(self.part.build_name)]

    @property
    def in_base(self) -> Item | None:
        """The same object as rendered from the base; None if there is none."""
        old = self.part.rendered_root.old
        items = old.outputs.get(self.part.build_name, BuildOutput()).items if old else ()
        return self.counterpart_in(items)


def find_rendered_object(
    cluster: ClusterBuilds, name: Name, later_namesakes: int = 0
) -> RenderedObject | None:
    """Return the last rendered object of a cluster that has this name; None if there is none.

    An object also matches if its manifest has no namespace, or if `name` begins with its
    `generateName`. The last `later_namesakes` matches in a build are passed over.
    """
    for part in reversed(cluster.parts):
        passed: list[Name] = []
        for item in reversed(
            part.rendered_root.new.outputs.get(part.build_name, BuildOutput()).items
        ):
            written = item.name
            is_generated = "name" not in item.value["metadata"]
            if is_generated:
                has_name = name.name.startswith(written.name)
            else:
                has_name = name.name == written.name
            if written.kind == name.kind and has_name and written.namespace in (name.namespace, ""):
                if len(passed) == later_namesakes:
                    return RenderedObject(part, item, passed.count(written))
                passed.append(written)
    return None


class FieldTracer:
    """Renders a repository with some files edited, to learn which line sets which field.

    In the methods, `subject` is the object whose field is traced, and `address` holds the keys and
    indexes that lead to the field.
    """

    def __init__(self, repository: Repository, renderer: Renderer) -> None:
        self.repository = repository
        self._renderer = renderer

    def file_text(self, file: str, edits: FileEdits) -> str:
        """Return the text of a file after `edits`; empty if the file does not exist."""
        edited_file = self.repository.edited_tree(edits).file(file)
        return edited_file.content.decode(errors="surrogateescape") if edited_file else ""

    def start_rendering(self, subject: RenderedObject, edits: FileEdits) -> Rendering:
        """Start to render again, with `edits`, the outermost folder that produces `subject`.

        Only the builds that are needed to discover other builds have run in the result.
        """
        tree = self.repository.edited_tree(edits)
        return self.repository.start_rendering(
            self._renderer, subject.part.rendered_root.root, tree
        )

    def rendered_value(self, subject: RenderedObject, address: Address, edits: FileEdits) -> Any:
        """Return a field of `subject` after `edits`; ABSENT if it is gone or the build fails."""
        rendering = (
            self.start_rendering(subject, edits) if edits else subject.part.rendered_root.new
        )
        needed_names = {build.name for build in subject.build_chain}
        while builds := [build for build in rendering.pending if build.name in needed_names]:
            rendering.run(builds)
        items = rendering.outputs.get(subject.part.build_name, BuildOutput()).items
        item = subject.counterpart_in(items)
        return value_at(item.value if item else None, address, ABSENT)

    def place_of(
        self, subject: RenderedObject, address: Address, edits: FileEdits
    ) -> FilePlace | None:
        """Return where a scalar field is set; None if no line of the repository is found."""
        value = format_scalar(self.rendered_value(subject, address, edits))
        places = list(self._places_with_value(subject, value, edits))
        # A place whose key is the name of the field is the most likely, so it is probed first.
        # The names of objects come last, as a probe in that of `subject` makes it disappear.
        names = [place for place in places if self._is_name_of_object(place, edits)]
        names = [] if address[0] == "metadata" else names
        places = [place for place in places if place not in names]
        with_same_key = [place for place in places if place.key == address[-1]]
        with_other_key = [place for place in places if place.key != address[-1]]
        for group in (with_same_key, with_other_key, names):
            if not group:
                continue
            probes = {
                _probe_value(value, number): place
                for number, place in enumerate(group[:_MAX_PLACES], start=1)
            }
            result = self._render_with_probes(subject, address, probes, edits)
            if result in probes:
                return probes[result]
            if result == value:  # none of these places affects the field
                continue
            # The field has changed, but holds no probe. Either the probes together have broken
            # the rendering, or a template turns the probe into another value.
            for probe, place in list(probes.items())[:_MAX_SINGLE_TRIES]:
                result = self._render_with_probes(subject, address, {probe: place}, edits)
                # If the key is the field's own name, any change of the field is proof enough.
                if result == probe or (result != value and group is with_same_key):
                    return place
        return None

    def _is_name_of_object(self, place: FilePlace, edits: FileEdits) -> bool:
        """Return whether a place is a `name` below the top-level key `metadata`."""
        if place.key != "name":
            return False
        above = self.file_text(place.file, edits)[: place.start_offset]
        _, found, below = f"\n{above}".rpartition("\nmetadata:")
        return bool(found) and not re.search(r"\n[^\s#]", below)

    def _render_with_probes(
        self,
        subject: RenderedObject,
        address: Address,
        probes: Mapping[str, FilePlace],
        edits: FileEdits,
    ) -> str:
        """Write each probe value at its place, and return the field as it is then rendered."""
        texts = {place.file: self.file_text(place.file, edits) for place in probes.values()}
        # From the end of a file to its start, so that the remaining offsets stay valid.
        for probe, place in sorted(probes.items(), key=lambda pair: -pair[1].start_offset):
            text = texts[place.file]
            texts[place.file] = text[: place.start_offset] + probe + text[place.end :]
        changed = {file: text.encode(errors="surrogateescape") for file, text in texts.items()}
        return format_scalar(self.rendered_value(subject, address, {**edits, **changed}))

    def _places_with_value(
        self, subject: RenderedObject, value: str, edits: FileEdits
    ) -> Iterator[FilePlace]:
        """Yield the places where `value` is written in the files that `subject` is built from.

        The lines that are new since the base come first. Comment lines are skipped.
        """
        pattern = re.compile(_BEFORE_VALUE + re.escape(value) + _AFTER_VALUE)
        places = []
        for file in dict.fromkeys(
            path for build in subject.build_chain for path in build.input_paths
        ):
            if file.endswith((".md", ".txt")):
                continue
            text = self.file_text(file, edits)
            if value not in text:  # faster than the pattern
                continue
            for match in pattern.finditer(text):
                line_start = text.rfind("\n", 0, match.start()) + 1
                before = text[line_start : match.start()]
                if not before.lstrip().startswith("#"):
                    line = text.count("\n", 0, match.start()) + 1
                    places.append(FilePlace(file, match.start(), match.end(), line, before))
        yield from sorted(places, key=lambda place: not self.is_new_line(place, value))

    def is_new_line(self, place: FilePlace, value: str) -> bool:
        """Return whether the line at `place` is new since the base; False if there is no base.

        A line counts as new if its file now has it more often than in the base.
        """
        base = self.repository.base
        line_text = (place.line_prefix + value).encode(errors="surrogateescape")
        pattern = re.compile(re.escape(line_text) + _AFTER_VALUE.encode())
        with suppress(NotRenderedError):
            old_file = base.file(place.file) if base else None
            new_file = self.repository.tree.file(place.file)
            if base is not None and new_file:
                old_count = len(pattern.findall(old_file.content if old_file else b""))
                new_count = len(pattern.findall(new_file.content))
                return old_count < new_count
        return False


def _probe_value(value: str, number: int) -> str:
    """Return another value of the same type as `value`, such as "514Mi" for "512Mi" and 2.

    Each `number` gives a different result, except for a boolean, which has only its opposite.
    """
    if value in ("true", "false"):
        return "false" if value == "true" else "true"
    if match := _LAST_NUMBER.fullmatch(value):
        return f"{match[1]}{int(match[2]) + number}{match[3]}"
    return f"{value}x{number}"
