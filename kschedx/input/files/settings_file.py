"""Reads a YAML or JSON file that holds one value, such as the settings of `check`."""

from typing import Any

from kschedx.base.errors import KschedxError
from kschedx.input.files.sources import load_documents
from kschedx.model.snapshot.yaml_values import documents


def read_value(source: str, *, unique_keys: bool = False) -> Any:
    """Return the first value in a YAML or JSON file, such as a scheduler configuration.

    With `unique_keys`, a duplicate key is an error. Raises KschedxError with the location of the
    problem.
    """
    for document in load_documents(source):
        try:
            text = document.content.decode()
        except UnicodeDecodeError as error:
            raise KschedxError(
                "not-utf-8", f"{document.name}: not UTF-8", hint="save the file as UTF-8"
            ) from error
        for part in documents(text, document.name, unique_keys=unique_keys):
            if part.value is not None:
                return part.value
    return None
