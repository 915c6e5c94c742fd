"""Secrets in every field of Kueue's objects and settings, and which of them get into a snapshot."""

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import msgspec.inspect as types
from hypothesis import given
from hypothesis import strategies as st

from kschedx.model.api.kueue import KueueSettings
from kschedx.model.api.meta import ObjectMeta
from kschedx.model.api.pod import PodTemplate
from kschedx.model.snapshot.kinds import KUEUE
from tests.case_files import GOLDENS
from tests.cli.secrets import SHAPES, TEXTS, Secrets, saved
from tests.every_field import Objects
from tests.laws import costly_law
from tests.replay.kueue.objects import settings


def filled(info: types.Type, text: Callable[[str], str], field: str = "") -> Any:
    """A value with a text in every field that is read, and in one beside each object's fields."""
    match info:
        case types.StructType(cls=cls) if cls in (ObjectMeta, PodTemplate):
            pod = Objects(text).one("core.v1.Pod")
            return pod["metadata"] if cls is ObjectMeta else pod
        case types.StructType(fields=fields):
            known = {
                described.encode_name: filled(described.type, text, described.name)
                for described in fields
            }
            return {"parameters": text("beside"), **known}
        case types.VarTupleType(item_type=item):
            return [filled(item, text, field)]
        case types.DictType(value_type=item):
            return {text("beside" if field == "feature_gates" else "read"): filled(item, text)}
        case types.UnionType(types=options):
            quantity = any(isinstance(option, types.FloatType) for option in options)
            return 1 if quantity else filled(options[0], text, field)
        case types.StrType():
            return text("beside" if field == "message" else "read")
    return True if isinstance(info, types.BoolType) else 1


@costly_law(examples=6, random_examples=100)
@given(before=SHAPES, after=SHAPES, digits=st.booleans())
def test_objects_and_settings_are_saved_with_only_allowed_texts(
    before: str, after: str, digits: bool, tmp_path: Path
) -> None:
    secrets = Secrets(before, after, digits=digits)
    items = [
        filled(types.type_info(kind.type), secrets.text)
        | {"apiVersion": kind.api_version, "kind": kind.kind}
        for kind in KUEUE
    ]
    configured = settings(json.dumps(filled(types.type_info(KueueSettings), secrets.text)))
    configured["data"]["token"] = secrets.text("beside")
    content = {"kind": "List", "items": [*items, configured]}
    written = saved(content, tmp_path)

    assert len(json.loads(written)["items"]) == len(KUEUE) + 1
    assert "excludeResourcePrefixes" in written
    assert secrets.fields_in(written) <= {*(GOLDENS / TEXTS).read_text().splitlines(), "read"}
    assert secrets.fields_in(saved(content, tmp_path, "--redact")) == set()
