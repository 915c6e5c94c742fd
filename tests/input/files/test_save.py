"""Saved snapshots: their content, reading them back, and failures while writing."""

from __future__ import annotations

import gzip
import json
import os
import stat
from collections.abc import Iterator
from pathlib import Path

import pytest

from kschedx.base.errors import KschedxError
from kschedx.base.record import replace
from kschedx.input.files.load import read_files
from kschedx.input.files.save import encode_snapshot, trim_snapshot, write_snapshot_file
from kschedx.model.api.pod import Pod
from kschedx.model.snapshot.coverage import Omission
from kschedx.model.snapshot.kinds import ADD_ONS, LISTED_LINK_ENDS
from kschedx.model.snapshot.snapshot import Snapshot
from tests.builders import budget, node, pod, snapshot, with_coverage


def taken() -> Snapshot:
    return replace(
        snapshot(node(), pod(node="n1", labels={"a": "b"}), budget()),
        version="v1.35.4",
        taken_at="2026-03-01T00:00:00Z",
    ).with_unreadable("CSINode", "ResourceClaim")


def test_a_saved_snapshot_is_read_back_unchanged(tmp_path: Path) -> None:
    path = tmp_path / "s.json"
    write_snapshot_file(encode_snapshot(taken()), path)

    trimmed = with_coverage(taken(), omissions={Omission.UNSAVED_FIELDS})
    from_file = replace(trimmed, saved_on="2026-03-01 at 00:00 UTC")
    assert replace(read_files([str(path)]), sources={}) == from_file


def test_the_file_is_a_list(tmp_path: Path) -> None:
    written = json.loads(b"".join(encode_snapshot(taken())))

    assert (written["apiVersion"], written["kind"]) == ("v1", "List")
    assert written["metadata"]["annotations"] == {
        "kschedx.io/kubernetes-version": "v1.35.4",
        "kschedx.io/taken-at": "2026-03-01T00:00:00Z",
        "kschedx.io/complete": "true",
        "kschedx.io/unread": "CSINode,ResourceClaim",
        "kschedx.io/asked": ",".join(sorted(kind.name for kind in (*ADD_ONS, *LISTED_LINK_ENDS))),
        "kschedx.io/switches": "true",
        "kschedx.io/history": "true",
    }
    assert [(item["apiVersion"], item["kind"]) for item in written["items"]] == [
        ("v1", "Pod"),
        ("v1", "Node"),
        ("policy/v1", "PodDisruptionBudget"),
    ]


def test_an_empty_snapshot_is_a_list_too() -> None:
    assert json.loads(b"".join(encode_snapshot(Snapshot())))["items"] == []


def test_only_relevant_annotations_are_kept() -> None:
    kept = {"controller.kubernetes.io/pod-deletion-cost": "5"}
    claim = {"metadata": {"annotations": {"secret": "x"}}, "spec": {}}
    volumes = [{"name": "v", "ephemeral": {"volumeClaimTemplate": claim}}]
    seen = pod(metadata={"annotations": {**kept, "secret": "x"}}, spec={"volumes": volumes})

    (left,) = trim_snapshot(snapshot(seen)).all(Pod).values()

    assert left.metadata.annotations == kept
    assert b"secret" not in b"".join(encode_snapshot(trim_snapshot(snapshot(seen))))


def test_gz_suffix_gives_a_reproducible_gzip_file(tmp_path: Path) -> None:
    one, two = tmp_path / "a.json.gz", tmp_path / "b.json.gz"
    write_snapshot_file(encode_snapshot(taken()), one)
    write_snapshot_file(encode_snapshot(taken()), two)

    assert one.read_bytes() == two.read_bytes()
    assert gzip.decompress(one.read_bytes()) == b"".join(encode_snapshot(taken()))


def test_write_returns_the_compressed_size(tmp_path: Path) -> None:
    path = tmp_path / "s.json.gz"

    assert write_snapshot_file(encode_snapshot(taken()), path) == path.stat().st_size


def breaking() -> Iterator[bytes]:
    yield b"half"
    raise RuntimeError


@pytest.mark.parametrize("before", [None, b"whole"])
def test_a_failure_leaves_no_partial_file(tmp_path: Path, before: bytes | None) -> None:
    path = tmp_path / "s.json"
    if before is not None:
        path.write_bytes(before)

    with pytest.raises(RuntimeError):
        write_snapshot_file(breaking(), path)

    assert [file.name for file in tmp_path.iterdir()] == ([] if before is None else ["s.json"])
    assert before is None or path.read_bytes() == before


def test_links_and_file_modes_are_kept(tmp_path: Path) -> None:
    target, link = tmp_path / "target.json", tmp_path / "link.json"
    target.write_text("old")
    target.chmod(0o600)
    link.symlink_to(target)

    write_snapshot_file([b"new"], link)

    assert (link.is_symlink(), target.read_text()) == (True, "new")
    assert stat.S_IMODE(target.stat().st_mode) == 0o600


def test_snapshot_can_be_written_to_a_pipe(tmp_path: Path) -> None:
    pipe = tmp_path / "pipe"
    os.mkfifo(pipe)
    reader = os.open(pipe, os.O_RDONLY | os.O_NONBLOCK)
    try:
        assert write_snapshot_file([b"a", b"b"], pipe) == 2
        assert os.read(reader, 10) == b"ab"
    finally:
        os.close(reader)


@pytest.mark.parametrize("name", [".", "no/such/folder/s.json"])
def test_unwritable_file_is_an_error(tmp_path: Path, name: str) -> None:
    with pytest.raises(KschedxError) as caught:
        write_snapshot_file([b""], tmp_path / name)

    assert (caught.value.code, caught.value.exit_code) == ("not-written", 3)
