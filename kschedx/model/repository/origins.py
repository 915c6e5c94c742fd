"""Finds the line of a repository that sets a field of a rendered object.

Neither kustomize nor Helm tells. So each place where the value is written gets another value, and
the next rendering shows which of them arrives in the field.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Any, Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record
from kschedx.model.repository.builds import Build, Item, Name
from kschedx.model.repository.clusters import ClusterBuilds, Part
from kschedx.model.repository.plain_values import format_scalar, value_in
from kschedx.model.repository.problems import NotRenderedError
from kschedx.model.repository.rendering import Output, Renderer, Rendering
from kschedx.model.repository.repository import Repository
from kschedx.model.snapshot.files.field_path import Address

Edits = Mapping[str, bytes]
"""The new content of each changed file."""
_MAX_PLACES: Final = 200
_MAX_SINGLE_TRIES: Final = 3
_KEY_BEFORE: Final = lazy_compile(r"""([\w./-]{1,253})["']?(?:: +|:?=|:-)["']?$""")
_BEFORE_VALUE: Final = r"""(?<=[\s"'=\[,])"""
_AFTER_VALUE: Final = r"""(?=["']?(?:[ \t]*(?:[,\]}\r\n]|$)|[ \t]+#))"""
_LAST_NUMBER: Final = lazy_compile(r"(.*?)(\d{1,18})(\D{0,2})")


class FilePlace(Record):
    """The characters of a file in which a value is written."""

    file: str
    start: int
    end: int
    line: int
    before: str
    """The line up to the value."""

    @property
    def key(self) -> str:
        """The name to the left of the value; empty for the item of a list."""
        return match[1] if (match := _KEY_BEFORE.search(self.before[-300:])) else ""


class RenderedObject(Record):
    """A rendered object, and the build that gives it."""

    part: Part
    item: Item

    @property
    def chain(self) -> list[Build]:
        """The builds that decide the object, the nearest first."""
        rendering = self.part.rendered.new
        return [rendering.builds[name] for name in rendering.chain(self.part.name)]

    @property
    def in_base(self) -> Item | None:
        old = self.part.rendered.old
        items = old.outputs.get(self.part.name, Output()).items if old else ()
        return next((item for item in items if item.name == self.item.name), None)


def find_subject(cluster: ClusterBuilds, name: Name) -> RenderedObject | None:
    """Return the object with this name, which may lack the namespace or a generated suffix."""
    for part in reversed(cluster.parts):
        for item in reversed(part.rendered.new.outputs.get(part.name, Output()).items):
            own = item.name
            is_generated = "name" not in item.value["metadata"]
            has_name = name.name.startswith(own.name) if is_generated else name.name == own.name
            if own.kind == name.kind and has_name and own.namespace in (name.namespace, ""):
                return RenderedObject(part, item)
    return None


class Origins:
    """Renders a repository with some files changed, to learn what each line does."""

    def __init__(self, repository: Repository, renderer: Renderer) -> None:
        self.repository = repository
        self._renderer = renderer

    def text(self, file: str, edits: Edits) -> str:
        found = self.repository.edited(edits).file(file)
        return found.content.decode(errors="surrogateescape") if found else ""

    def rendering(self, subject: RenderedObject, edits: Edits) -> Rendering:
        """Return the subject's root after these edits, in which only the necessary builds ran."""
        tree = self.repository.edited(edits)
        return self.repository.start(self._renderer, subject.part.rendered.root, tree)

    def value(self, subject: RenderedObject, address: Address, edits: Edits) -> Any:
        """Return a field of the subject after these edits; ABSENT if its build then fails."""
        rendering = self.rendering(subject, edits) if edits else subject.part.rendered.new
        wanted = {build.name for build in subject.chain}
        while due := [build for build in rendering.pending if build.name in wanted]:
            rendering.run(due)
        items = rendering.outputs.get(subject.part.name, Output()).items
        same = (item.value for item in items if item.name == subject.item.name)
        return value_in(next(same, None), address)

    def place_of(self, subject: RenderedObject, address: Address, edits: Edits) -> FilePlace | None:
        """Return where a scalar field is set; None if no line of the repository has its value."""
        value = format_scalar(self.value(subject, address, edits))
        places = list(self._places(subject, value, edits))
        named = [place for place in places if place.key == address[-1]]
        for group in (named, [place for place in places if place.key != address[-1]]):
            probes = {_other(value, n): p for n, p in enumerate(group[:_MAX_PLACES], start=1)}
            found = self._probe(subject, address, probes, edits) if probes else value
            if found in probes:
                return probes[found]
            # The values together may have broken the rendering, or a template maps them.
            for other, place in list(probes.items())[:_MAX_SINGLE_TRIES] if found != value else ():
                alone = self._probe(subject, address, {other: place}, edits)
                if alone == other or (alone != value and group is named):
                    return place
        return None

    def _probe(
        self,
        subject: RenderedObject,
        address: Address,
        probes: Mapping[str, FilePlace],
        edits: Edits,
    ) -> str:
        texts = {place.file: self.text(place.file, edits) for place in probes.values()}
        for other, place in sorted(probes.items(), key=lambda pair: -pair[1].start):
            text = texts[place.file]
            texts[place.file] = text[: place.start] + other + text[place.end :]
        changed = {file: text.encode(errors="surrogateescape") for file, text in texts.items()}
        return format_scalar(self.value(subject, address, {**edits, **changed}))

    def _places(self, subject: RenderedObject, value: str, edits: Edits) -> Iterator[FilePlace]:
        """Yield the places where a value is written, those that the change has touched first."""
        pattern = re.compile(_BEFORE_VALUE + re.escape(value) + _AFTER_VALUE)
        places = []
        for file in dict.fromkeys(path for build in subject.chain for path in build.origins):
            text = "" if file.endswith((".md", ".txt")) else self.text(file, edits)
            for match in pattern.finditer(text) if value in text else ():
                before = text[text.rfind("\n", 0, match.start()) + 1 : match.start()]
                if not before.lstrip().startswith("#"):
                    line = text.count("\n", 0, match.start()) + 1
                    places.append(FilePlace(file, match.start(), match.end(), line, before))
        yield from sorted(places, key=lambda place: not self.is_new(place, value))

    def is_new(self, place: FilePlace, value: str) -> bool:
        """Return whether the change since the base has written this line."""
        base = self.repository.base
        start = (place.before + value).encode(errors="surrogateescape")
        line = re.compile(re.escape(start) + _AFTER_VALUE.encode())
        with suppress(NotRenderedError):
            old, new = (tree and tree.file(place.file) for tree in (base, self.repository.tree))
            if base is not None and new:
                return len(line.findall(old.content if old else b"")) < len(
                    line.findall(new.content)
                )
        return False


def _other(value: str, number: int) -> str:
    """Return a value of the same type that is different for each number."""
    if value in ("true", "false"):
        return "false" if value == "true" else "true"
    if match := _LAST_NUMBER.fullmatch(value):
        return f"{match[1]}{int(match[2]) + number}{match[3]}"
    return f"{value}x{number}"
