"""The facts about an object go into the annotations of a snapshot file, and come back."""

import json
import re
from pathlib import Path

import pytest

import kschedx
from kschedx.base.errors import KschedxError
from kschedx.input.files.load import read_files
from kschedx.input.files.saved_annotations import SAVED_FACTS, facts_to_annotations
from kschedx.model.api.facts import NO_FACTS
from kschedx.model.api.meta import with_facts
from kschedx.model.api.workloads.deployment import Deployment

GROWTH = {"kschedx.io/growth": '{"before":3,"at":"2026-03-10T09:00:00Z"}'}


def read(folder, annotations, **options):
    metadata = {"name": "web", "namespace": "shop", "annotations": annotations}
    path = folder / "s.json"
    path.write_text(
        json.dumps({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata})
    )
    return read_files([str(path)], **options).all(Deployment)["shop/web"]


def test_annotation_becomes_a_fact_and_is_written_as_it_was(tmp_path):
    item = read(tmp_path, {"team": "a", **GROWTH})

    assert item.metadata.annotations == {"team": "a"}
    assert item.metadata.facts.growth.before == 3
    written = facts_to_annotations(with_facts(item, is_draft=True)).metadata
    assert written.annotations == {"team": "a", **GROWTH}
    assert written.facts is NO_FACTS


@pytest.mark.parametrize(
    ("name", "text", "field", "value"),
    [
        ("kind-names", "certificates,cert", "kind_names", ("certificates", "cert")),
        ("requires", "[]", "requirements", ()),
        ("security", "", "security_traits", set()),
        (
            "security",
            "privileged=/containers/0",
            "security_traits",
            {("privileged", "/containers/0")},
        ),
        ("written-by", "a.io=x,b.io=y", "writers", (("a.io", "x"), ("b.io", "y"))),
    ],
)
def test_list_is_read_and_written_again_even_if_it_is_empty(name, text, field, value, tmp_path):
    annotations = {f"kschedx.io/{name}": text}
    item = read(tmp_path, annotations)

    assert getattr(item.metadata.facts, field) == value
    assert facts_to_annotations(item).metadata.annotations == annotations


def test_manifest_cannot_set_a_fact(tmp_path):
    assert read(tmp_path, GROWTH, added_to="shop").metadata.facts is NO_FACTS


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("template", ""),
        ("template", "[]"),
        ("template", '{"changes": 1}'),
        pytest.param("field-owners", '{"own":{"a":' + "[" * 100_000, id="too deep"),
        ("growth", "{}"),
        ("requires", '[{"kind":"Secret"}]'),
        ("security", "privileged"),
        ("security", "privileged=/volumes/0"),
        ("start", "null"),
        ("written-by", "example.com"),
    ],
)
def test_wrong_value_is_an_error_that_names_the_object_and_the_key(name, text, tmp_path):
    with pytest.raises(KschedxError) as raised:
        read(tmp_path, {f"kschedx.io/{name}": text})

    assert raised.value.message.endswith(
        f"s.json, line 1: Deployment shop/web: the annotation kschedx.io/{name} "
        "is not as kschedx snapshot writes it"
    )


def test_only_the_table_names_the_keys():
    quoted_key = re.compile("|".join(f'"{re.escape(key)}"' for key in SAVED_FACTS))
    files = Path(kschedx.__file__).parent.rglob("*.py")

    naming = [path.name for path in files if quoted_key.search(path.read_text(encoding="utf-8"))]

    assert naming == ["saved_annotations.py"]
