"""Puts a secret into every field of an object, and saves a snapshot of it."""

from __future__ import annotations

import json
import re
from pathlib import Path
from typing import Any, Final

from hypothesis import strategies as st

from kschedx.cli.main import run
from kschedx.model.snapshot.allow_list import ANNOTATIONS
from kschedx.model.snapshot.texts import TextCategory
from tests.every_field import schema, with_readable_namespaces

TEXTS: Final = "snapshot/texts.txt"


class Secrets:
    """Makes a secret for each field, and finds the fields whose secrets are in a text."""

    def __init__(self, before: str = "", after: str = "", *, digits: bool = False) -> None:
        """`before` and `after` surround each secret; `digits`: it has only digits."""
        self._shape = ("{:08}731" if digits else f"{before}qz{{}}zq{after}").format
        self._find = re.compile(r"(\d{8})731" if digits else r"qz(\d+)zq")
        self._digits = digits
        self._fields: list[str] = []

    def text(self, field: str) -> str:
        self._fields.append(field)
        if self._digits and _is_number(field):
            return "50%"
        return self._shape(len(self._fields) - 1)

    def fields_in(self, text: str) -> set[str]:
        return {self._fields[int(number)] for number in self._find.findall(text)}


def _is_number(field: str) -> bool:
    kind, _, name = field.rpartition(".")
    annotation = ANNOTATIONS.get(field.removeprefix("annotation "))
    is_amount = annotation in (TextCategory.NUMBER, TextCategory.QUANTITY)
    return is_amount or schema().get(kind, {}).get(name) == "int-or-string"


def saved(content: dict[str, Any], folder: Path, *options: str) -> str:
    source, file = folder / "all.json", folder / "s.json"
    source.write_text(json.dumps(content | {"items": with_readable_namespaces(content["items"])}))
    assert run(["snapshot", str(file), "-f", str(source), *options]) == 0
    return file.read_text()


SHAPES = st.sampled_from(
    [
        "",
        "a",
        "-",
        "/",
        "__",
        ":",
        "@",
        ",",
        "!",
        "requests.",
        "kubernetes.io/",
        "5%",
        "é",
        '"\\',
        " ",
    ]
)
