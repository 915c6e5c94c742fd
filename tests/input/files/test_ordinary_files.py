"""Files in the forms in which people pass them on, and the limits that they meet."""

import io
import json
import tarfile

import pytest

from kschedx.base.errors import KschedxError
from kschedx.input.files.load import read_files
from kschedx.input.files.manifests import parse_manifests
from kschedx.input.files.sources import Document
from kschedx.model.api.pod import Pod

POD = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "web"}}
SNAPSHOT = '{"apiVersion":"v1","kind":"List","items":[\n' + json.dumps(POD) + "\n]}\n"
MANIFEST = "kind: Pod\nmetadata: {{name: {}}}\nspec:\n  containers: [{{name: c, image: a}}]\n"


def packed_with_xz():
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w:xz") as archive:
        member = tarfile.TarInfo("dump/pods.json")
        member.size = len(SNAPSHOT)
        archive.addfile(member, io.BytesIO(SNAPSHOT.encode()))
    return packed.getvalue()


def test_tar_xz_is_read(tmp_path):
    (file := tmp_path / "dump").write_bytes(packed_with_xz())

    assert list(read_files([str(file)]).all(Pod)) == ["default/web"]


@pytest.mark.parametrize("end", [b"", b"no xz at all" * 9])
def test_broken_tar_xz_is_an_error(tmp_path, end):
    (file := tmp_path / "dump.tar.xz").write_bytes(packed_with_xz()[:40] + end)

    with pytest.raises(KschedxError, match="broken archive"):
        read_files([str(file)])


@pytest.mark.parametrize("form", ["```json\n{}```\n", "~~~\n{}", "Look:\n\n```\n{}```\nThanks.\n"])
def test_snapshot_in_a_fence_is_read(form):
    read = read_files([Document("chat", form.format(SNAPSHOT).encode())])

    assert (list(read.all(Pod)), read.coverage.unknown_fields) == (["default/web"], {})


def test_manifests_in_fences_keep_their_lines():
    text = f"See:\n```yaml\n{MANIFEST.format('a')}```\nand\n```\n{MANIFEST.format('b')}```\n"

    sources = parse_manifests(text).all_objects.sources

    assert {key: source.line for (_, key), source in sources.items()} == {
        "default/a": 3,
        "default/b": 10,
    }


@pytest.mark.parametrize(
    ("content", "limit", "enough"),
    [
        ("Name: a\nEvents:\n" + "x" * 40_000, "for pasted text is 4Ki", "1Mi"),
        ("Name: a\nEvents:" + "\n" * 200, "for pasted text is 128 lines", "256Ki"),
        ("[" + "1," * 20_000, "is 4,096 values", "512Ki"),
        ("x" * 3_000_000, "is 64Ki", "4Mi"),
    ],
    ids=["text", "lines", "values", "bytes"],
)
def test_error_has_the_limit_that_applied_and_a_size_that_suffices(
    tmp_path, content, limit, enough
):
    (file := tmp_path / "input").write_text(content)

    with pytest.raises(KschedxError) as raised:
        read_files([str(file)], max_bytes=64 << 10)

    assert raised.value.message.endswith(f"too much text, the limit {limit}")
    assert raised.value.hint == f"--max-size {enough} allows more"
