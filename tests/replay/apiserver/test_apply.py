"""`kubectl apply` as the real one did it.

tests/judges/live/record_apply.py recorded these cases.
"""

import gzip
import json
from pathlib import Path
from typing import Any, Final

import msgspec
import pytest

from kschedx.base.record import replace
from kschedx.input.files.load import apply_server_defaults
from kschedx.model.api.facts import FACTS_KEY
from kschedx.model.api.quantity import canonical_quantity
from kschedx.model.api.release import Release
from kschedx.model.api.schema import Schema
from kschedx.replay.apiserver.merging.merge import merge_manifest
from kschedx.replay.apiserver.method import WriteMethod
from kschedx.replay.apiserver.objects.named import RequestedObject
from kschedx.replay.apiserver.server import Server
from tests.replay.apiserver.single_objects import only, snapshot_of

FILES: Final = sorted((Path(__file__).parents[2] / "fixtures" / "apply").glob("*.jsonl.gz"))
CASES: Final = [
    json.loads(line) for file in FILES for line in gzip.decompress(file.read_bytes()).splitlines()
]


def spec_of(item: Any) -> Any:
    """Without empty objects, and with the quantities as a server stores them."""
    return json.loads(msgspec.json.encode(item.spec), object_hook=_stored)


def _stored(value: dict[str, Any]) -> dict[str, Any]:
    for name in {"requests", "limits"} & value.keys():
        value[name] = {key: canonical_quantity(quantity) for key, quantity in value[name].items()}
    return {k: part for k, part in value.items() if part != {} and k != FACTS_KEY}


@pytest.mark.parametrize("how", ["apply", "create", "server"])
def test_apply_gives_the_same_object_as_kubectl(how: str) -> None:
    """`create`: without a last-applied configuration; `server`: with --server-side."""
    release = Release()
    different = []
    for case in CASES:
        if case["how"] != how:
            continue
        today = apply_server_defaults(snapshot_of(case["live"]), release)
        before, real = only(today), only(apply_server_defaults(snapshot_of(case["after"]), release))

        named = replace(RequestedObject.of(before), manifest=case["new"])

        after = Server(today, release).send(named, WriteMethod()).after.typed_object

        rolls = case["live"]["spec"]["template"] != case["after"]["spec"]["template"]
        foreseen = after.spec.template != before.spec.template
        if foreseen != rolls or spec_of(after) != spec_of(real):
            different.append(before.name)
    assert not different


@pytest.mark.parametrize(
    ("client_side", "stored"), [(True, {"a": "1"}), (False, {"a": "1", "old": "", "new": ""})]
)
def test_null_in_a_map_is_an_empty_value_for_a_server_side_apply(client_side, stored):
    """As on Kubernetes 1.34.3. Helm leaves such a null for --set nodeSelector.old=null."""
    manifest, live = {"a": "1", "old": None, "new": None}, {"a": "1", "old": "1"}
    assert merge_manifest(manifest, live, Schema("{}string"), client_side=client_side) == stored
