"""A long List read in parts holds the same objects as one that is read in one piece."""

import gzip
import json
import os
import re
from pathlib import Path
from typing import Any

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from kschedx.base.errors import KschedxError
from kschedx.input.files import decode, parts
from kschedx.input.files.builder import SnapshotBuilder
from kschedx.input.files.bundles import BundleEntry
from kschedx.input.files.load import read_files
from kschedx.input.files.save import encode_snapshot
from kschedx.input.files.sources import Document
from kschedx.model.api.pod import Pod
from kschedx.model.snapshot import kinds
from kschedx.model.snapshot.coverage import InputCoverage
from kschedx.model.snapshot.snapshot import Snapshot
from tests.laws import share_of

PLACE = re.compile(r", line \d+(, column \d+)?")
OTHER_LIST = {"items": [{"metadata": {"name": "no item of this one"}}], "kind": "Odd"}


def pod(number: int, **spec: Any) -> dict[str, Any]:
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": f"p{number}", "annotations": {"note": '},{"apiVersion":"v1"'}},
        "spec": {"containers": [{"name": "c"}], **spec},
    }


ITEMS: list[dict[str, Any]] = [
    *map(pod, range(20)),
    pod(20, tolerations=None),
    {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "s"}, "data": {"a": "b"}},
    {"apiVersion": "v1", "kind": "List", "items": [pod(21), pod(22)]},
    {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "n"}},
    {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": "d"},
        "spec": {"template": {"spec": {"containers": [{"name": "c", "command": ["run"]}]}}},
    },
]
KUBECTL = {"apiVersion": "v1", "items": ITEMS, "kind": "List", "metadata": {"resourceVersion": ""}}
IN_PARTS = {
    "kubectl get -o json": json.dumps(KUBECTL, indent=4),
    "without spaces": json.dumps(KUBECTL, separators=(",", ":")),
    "one object per line, as kschedx writes it": b"".join(
        encode_snapshot(Snapshot(coverage=InputCoverage(complete=True)))
    )
    .decode()
    .replace("\n]}", ",\n".join(map(json.dumps, ITEMS)) + "\n]}"),
}
IN_ONE_PIECE = {
    "an array": json.dumps(ITEMS),
    "several documents": json.dumps(KUBECTL) + json.dumps(pod(30)),
    "items before the items": json.dumps({"kind": "List", "metadata": OTHER_LIST, "items": ITEMS}),
    "items after the items": json.dumps({**KUBECTL, "metadata": OTHER_LIST}),
    "a list of one kind": json.dumps({**KUBECTL, "kind": "PodList"}),
}


@pytest.fixture(autouse=True)
def _small_parts(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(parts, "PART_BYTES", 1300)
    monkeypatch.setattr(parts, "_MAX_ITEM_BYTES", 4000)
    monkeypatch.setattr(decode, "PART_BYTES", 1150)  # the first block holds the List's header
    monkeypatch.setattr(decode, "_LONG_LIST_BYTES", 0)


def without_lines(read: Snapshot) -> tuple[object, ...]:
    notes = [PLACE.sub("", note) for note in read.notes]
    return read.objects, notes, read.version, read.coverage.complete, read.original_documents.keys()


@pytest.mark.parametrize("text", [*IN_PARTS.values(), *IN_ONE_PIECE.values()])
def test_the_size_of_a_file_changes_no_object(
    text: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    path = tmp_path / "cluster.json"
    path.write_text(text)
    results = []
    for most in (1 << 20, 0):
        monkeypatch.setattr(decode, "_LONG_LIST_BYTES", most)
        results.append(without_lines(read_files([str(path)])))
    assert results[0] == results[1]
    assert decode.read_long_file(str(path), 1 << 20, SnapshotBuilder()) is (
        text in IN_PARTS.values()
    )


def outcome(path: Path, long_from: int) -> tuple[object, ...]:
    """What reading gives if a file of this size is long; objects of long files have no line."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(decode, "_LONG_LIST_BYTES", long_from)
        try:
            return without_lines(read_files([str(path)]))
        except KschedxError as error:
            message = error.message
            if error.code != "not-json":
                message = PLACE.sub("", message)
            return error.code, message, error.hint


@settings(
    deadline=None,
    max_examples=share_of(100),
    suppress_health_check=[HealthCheck.function_scoped_fixture],
)
@given(
    text=st.sampled_from([*IN_PARTS.values()]),
    place=st.floats(0, 1, exclude_max=True),
    length=st.integers(0, 2),
    new=st.text('{}[]":,-0\\u \n\t\0é', max_size=2).map(str.encode) | st.just(b"\xff"),
)
def test_a_damaged_list_gives_the_same_error_whatever_its_size(
    tmp_path: Path, text: str, place: float, length: int, new: bytes
) -> None:
    content, at = text.encode(), int(len(text) * place)
    path = tmp_path / "cluster.json"
    path.write_bytes(content[:at] + new + content[at + length :])
    assert outcome(path, 0) == outcome(path, 1 << 20)


def test_managed_fields_are_not_taken_for_list_items(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(decode, "PART_BYTES", 1000)
    manager = {"apiVersion": "v1", "fieldsType": "FieldsV1", "manager": "kubelet"}
    items = [pod(number) for number in range(50)]
    for item in items:
        item["metadata"]["managedFields"] = [manager] * 30
    path = tmp_path / "cluster.json"
    path.write_text(json.dumps({**KUBECTL, "items": items}, separators=(",", ":")))
    assert decode.read_long_file(str(path), 1 << 20, SnapshotBuilder())


def test_compressed_file_is_read_in_parts_within_the_size_limit(tmp_path: Path) -> None:
    path = tmp_path / "cluster.json.gz"
    packed = gzip.compress(json.dumps(KUBECTL).encode())
    path.write_bytes(packed)
    builder = SnapshotBuilder()
    assert not decode.read_long_file(str(path), 1000, builder)  # for Limit to refuse
    assert decode.read_long_file(str(path), 1 << 20, builder)
    assert len(builder.snapshot().sources) == 25
    path.write_bytes(packed[:-20])
    with pytest.raises(KschedxError, match="the gzip file is incomplete"):
        read_files([str(path)])


@pytest.mark.parametrize("cut", [300, 2500, -3])
def test_a_truncated_file_is_named_with_its_place(
    cut: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    path = tmp_path / "cluster.json"
    path.write_text(IN_PARTS["without spaces"][:cut])
    messages = []
    for most in (1 << 20, 0):
        monkeypatch.setattr(decode, "_LONG_LIST_BYTES", most)
        with pytest.raises(KschedxError, match="the text ends too early") as refused:
            read_files([str(path)])
        messages.append(refused.value.message)
    assert messages[0] == messages[1]


@pytest.mark.parametrize("kind", ["Secret", "Deployment"])
@pytest.mark.parametrize("number", ["1", "1e999"])
def test_byte_that_is_not_utf_8_is_read_as_the_replacement_character(
    kind: str, number: str, tmp_path: Path
) -> None:
    last = {**ITEMS[-1], "kind": kind, "data": {"a": "?", "b": "number"}}
    text = json.dumps({**KUBECTL, "items": [*ITEMS, last]}).replace('"number"', number)
    path = tmp_path / "cluster.json"
    path.write_bytes(text.encode().replace(b"?", b"\xe9"))
    with_invalid_byte = read_files([str(path)])
    path.write_bytes(text.replace("?", "\ufffd").encode())
    assert with_invalid_byte.objects == read_files([str(path)]).objects


def test_items_without_a_kind_get_it_from_the_support_bundle() -> None:
    pods = [{"metadata": {"name": f"p{number}"}} for number in range(20)]
    text = json.dumps({"kind": "List", "items": pods}).encode()
    builder = SnapshotBuilder()
    place = BundleEntry(kinds.BY_TYPE[Pod], "default")
    decode.read_document(Document("pods/default.json", text, bundle_entry=place), builder)
    assert len(builder.snapshot().all(Pod)) == 20


def test_pipe_is_not_read_in_parts(tmp_path: Path) -> None:
    os.mkfifo(tmp_path / "pipe")
    assert not decode.read_long_file(str(tmp_path / "pipe"), 1 << 20, SnapshotBuilder())
