"""Secrets in every field that Kubernetes has, and in which of them they get into a snapshot."""

from __future__ import annotations

import json
import random
import re
from collections.abc import Callable
from pathlib import Path
from typing import Any, Final

import pytest
from hypothesis import given
from hypothesis import strategies as st

from kschedx.cli.main import run
from kschedx.snapshot.allow_list import ANNOTATIONS, Text
from tests.conftest import GOLDENS, costly_law
from tests.every_field import Objects, all_kinds, cluster, schema

TEXTS: Final = "snapshot/texts.txt"
LAST_APPLIED: Final = "kubectl.kubernetes.io/last-applied-configuration"


class Secrets:
    """Makes a secret for each field, and finds the fields whose secrets are in a text."""

    def __init__(self, before: str = "", after: str = "", *, digits: bool = False) -> None:
        """`before` and `after` surround each secret; `digits`: it consists of nothing but digits."""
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
    return annotation is Text.NUMBER or schema().get(kind, {}).get(name) == "int-or-string"


def dump(items: list[dict[str, Any]], text: Callable[[str], str]) -> dict[str, Any]:
    """What kubectl writes about these objects, with the annotations that kschedx reads."""
    for item in items:
        notes = item["metadata"].setdefault("annotations", {})
        notes |= {key: text(f"annotation {key}") for key in ANNOTATIONS}
        notes[LAST_APPLIED] = json.dumps(Objects(text).one("core.v1.Service"))
    stated = {
        "kschedx.io/kubernetes-version": f"v1.35.4-{text('stated version')}",
        "kschedx.io/taken-at": text("stated time"),
        "kschedx.io/unread": f"CSINode,{text('stated kind')}",
    }
    return {"apiVersion": "v1", "kind": "List", "metadata": {"annotations": stated}, "items": items}


def one_of_each_kind(text: Callable[[str], str]) -> dict[str, Any]:
    return dump([Objects(text).one(kind) for kind in all_kinds()], text)


def saved(content: dict[str, Any], folder: Path, *options: str) -> str:
    source, file = folder / "all.json", folder / "s.json"
    source.write_text(json.dumps(content))
    assert run(["snapshot", str(file), "-f", str(source), *options]) == 0
    return file.read_text()


def test_fields_with_text_in_a_snapshot_equal_the_golden_list(
    tmp_path: Path, golden: Callable[[str, str], None]
) -> None:
    """Review each line that is new here: may it be in a file that is sent to others?"""
    secrets = Secrets()
    written = saved(one_of_each_kind(secrets.text), tmp_path)

    golden(TEXTS, "".join(f"{field}\n" for field in sorted(secrets.fields_in(written))))


@pytest.mark.parametrize("digits", [False, True])
def test_a_redacted_snapshot_contains_no_text_of_any_field(digits: bool, tmp_path: Path) -> None:
    secrets = Secrets(digits=digits)
    written = saved(one_of_each_kind(secrets.text), tmp_path, "--redact")

    assert secrets.fields_in(written) == set()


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


@costly_law(examples=20, random_examples=500)
@given(before=SHAPES, after=SHAPES, digits=st.booleans(), seed=st.integers(0, 2**32))
def test_snapshot_of_a_connected_cluster_has_only_allowed_texts(
    before: str, after: str, digits: bool, seed: int, tmp_path: Path
) -> None:
    """In clusters whose objects refer to each other, and whose pods the scheduler looks at."""
    draw = random.Random(seed)
    secrets = Secrets(before, after, digits=digits)
    names = [secrets.text("a name") for _ in range(3)]

    def text(field: str) -> str:
        shared = draw.random() < 0.3 and not _is_number(field)
        return draw.choice(names) if shared else secrets.text(field)

    content = dump(cluster(draw, text), text)
    allowed = {*(GOLDENS / TEXTS).read_text().splitlines(), "a name"}
    assert secrets.fields_in(saved(content, tmp_path)) <= allowed
    assert secrets.fields_in(saved(content, tmp_path, "--redact")) == set()
