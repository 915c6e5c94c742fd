"""`DefinitionFiles`: finds the CustomResourceDefinition of one kind among many files.

The definitions of a few operators fill megabytes of YAML, and a change writes only a few kinds. So
only the documents whose text names the kind are parsed.
"""

import re
from collections.abc import Iterable, Iterator
from functools import cached_property
from typing import Any, Final

import msgspec

from kschedx.base.errors import KschedxError
from kschedx.base.nested_values import mappings_in_list, text_at, value_at
from kschedx.model.api.schema import Value
lazy from kschedx.model.snapshot.yaml_values import documents

DEFINITION: Final = "CustomResourceDefinition"
_SEPARATOR: Final = rb"\n---(?=\s)"
_DESCRIPTION: Final = rb"(?m)^( +)description: [^\n]*\n(?:(?:\1 [^\n]*)?\n)*"
"""Matches a description in block YAML, with the lines that continue it."""


def defined_kind(definition: Value) -> tuple[str, str]:
    """Return the API group and the kind that a CustomResourceDefinition defines."""
    return text_at(definition, "spec.group"), text_at(definition, "spec.names.kind")


class DefinitionFiles:
    """Files with CustomResourceDefinitions, each as its name and its content."""

    def __init__(self, files: Iterable[tuple[str, bytes]] = (), *, are_named: bool = False) -> None:
        """With `are_named`, the user has named the files, so a broken one is an error."""
        self._files = files
        self._are_named = are_named
        self._found: dict[tuple[str, str], Value | None] = {}

    @cached_property
    def texts(self) -> list[tuple[str, bytes]]:
        """The YAML documents that may be definitions, each with the name of its file."""
        mark = DEFINITION.encode()
        return [
            (name, text)
            for name, content in self._files
            if mark in content
            for text in re.split(_SEPARATOR, content)
            if mark in text
        ]

    def find(self, group: str, kind: str) -> Value | None:
        """Return the definition of a kind; None if the files have none, or several that differ."""
        if (group, kind) not in self._found:
            found = list(self._candidates(group, kind))
            agree = all(other["spec"] == found[0]["spec"] for other in found)
            self._found[group, kind] = found[0] if found and agree else None
        return self._found[group, kind]

    def _candidates(self, group: str, kind: str) -> Iterator[Value]:
        names_kind = re.compile(rb"kind[\"']?: *[\"']?%s\b" % re.escape(kind.encode()))
        for name, text in self.texts:
            if group.encode() not in text or not names_kind.search(text):
                continue
            for value in self._parse(name, text):
                for item in mappings_in_list(value_at(value, "items") or [value]):
                    # A patch of a definition has no schema.
                    versions = mappings_in_list(value_at(item, "spec.versions"))
                    is_whole = item.get("kind") == DEFINITION and any(
                        "schema" in version for version in versions
                    )
                    if is_whole and defined_kind(item) == (group, kind):
                        yield item

    def _parse(self, name: str, text: bytes) -> list[Any]:
        try:
            if name.endswith(".json"):
                return [msgspec.json.decode(text)]
            # Descriptions are most of the text.
            short = re.sub(_DESCRIPTION, rb'\1description: ""\n', text).decode(errors="replace")
            return [document.value for document in documents(short, name, boolean_words=True)]
        except (KschedxError, msgspec.DecodeError, RecursionError) as error:
            if not self._are_named:
                return []  # such as the template of a chart
            problem = f"{name}: a {DEFINITION} in this file is not valid YAML or JSON"
            raise KschedxError("invalid-definitions", problem) from error


NO_DEFINITION_FILES: Final = DefinitionFiles()
