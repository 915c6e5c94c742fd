"""Reads a YAML or JSON file that holds one value, such as the settings of `check`."""

from collections.abc import Iterable
from typing import Any

from kschedx.base.errors import KschedxError
from kschedx.input.files.sources import Document, load_documents
from kschedx.model.snapshot.yaml_values import documents


def read_value(source: str, *, unique_keys: bool = False) -> Any:
    """Return the first value in a YAML or JSON file, such as a scheduler configuration.

    With `unique_keys`, a duplicate key is an error. Raises KschedxError with the location of the
    problem.
    """
    for file in load_documents(source):
        for part in documents(file.content.decode(), file.name, unique_keys=unique_keys):
            if part.value is not None:
                return part.value
    return None


def only_value(files: Iterable[Document]) -> Any:
    """Return the value in a YAML or JSON file; None if it is empty.

    Raises KschedxError for a repeated key or a second document, since a part of the file would
    otherwise have no effect.
    """
    value = None
    for file in files:
        for part in documents(file.content.decode(), file.name, unique_keys=True):
            if part.value is None:
                continue
            if value is not None:
                problem = f"{file.name}, line {part.line}: a second document"
                raise KschedxError("wrong-settings", problem, hint="merge it into the first one")
            value = part.value
    return value
