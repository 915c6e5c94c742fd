import gzip
import io
import sys
import tarfile
from pathlib import Path

import pytest

from kschedx.base.errors import KschedxError
from kschedx.input.files.limits import DEFAULT_MAX_BYTES
from kschedx.input.files.sources import Document, example_names, load_documents

TEXT = b'{"kind": "Pod"}'


def written(path: Path, content: bytes = TEXT) -> str:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content)
    return str(path)


def refusal(source: str, max_bytes: int = DEFAULT_MAX_BYTES) -> KschedxError:
    with pytest.raises(KschedxError) as refused:
        list(load_documents(source, max_bytes))
    return refused.value


ENCODED = {
    "UTF-8": TEXT,
    "UTF-8 with a mark": b"\xef\xbb\xbf" + TEXT,
    "UTF-16 with a mark": TEXT.decode().encode("utf-16"),
    "UTF-16, little end first": TEXT.decode().encode("utf-16-le"),
    "UTF-16, big end first": TEXT.decode().encode("utf-16-be"),
    "gzip": gzip.compress(TEXT),
    "gzip of UTF-16": gzip.compress(TEXT.decode().encode("utf-16")),
    "gzip in two members": gzip.compress(TEXT[:5]) + gzip.compress(TEXT[5:]),
}


@pytest.mark.parametrize("content", ENCODED.values(), ids=ENCODED.keys())
def test_file_is_converted_to_utf_8(tmp_path: Path, content: bytes) -> None:
    name = written(tmp_path / "f.json", content)

    assert list(load_documents(name)) == [Document(name, TEXT)]


def test_folder_is_read_in_order_without_hidden_files(tmp_path: Path) -> None:
    for name in ("b/x.yaml", "b/.git/y.yaml", "a.json", "notes.txt", "c/z.YML.gz", "b.tar.gz"):
        written(tmp_path / name)

    read = list(load_documents(str(tmp_path)))

    assert [Path(d.name).relative_to(tmp_path).as_posix() for d in read] == [
        "a.json",
        "b/x.yaml",
        "c/z.YML.gz",
    ]
    assert all(document.is_from_folder_or_archive for document in read)


def test_dash_reads_standard_input(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(TEXT)))

    assert list(load_documents("-")) == [Document("standard input", TEXT)]


@pytest.mark.parametrize("name", example_names())
def test_bundled_examples_can_be_read(name: str) -> None:
    (document,) = load_documents(f"example:{name}")

    assert document.name == f"example:{name}"
    assert document.content


def test_an_unknown_example_lists_all_examples() -> None:
    refused = refusal("example:nope")

    assert refused.code == "no-such-example"
    assert refused.hint == "examples: " + ", ".join(example_names())


def test_missing_file_is_an_error(tmp_path: Path) -> None:
    assert (
        refusal(f"{tmp_path}/nope.json").message == f"{tmp_path}/nope.json: no such file or folder"
    )


def test_invalid_file_name_is_an_error() -> None:
    assert refusal("a\0b").code == "no-such-file"


def test_an_empty_file_name_is_not_the_current_folder() -> None:
    assert refusal("").code == "empty-file-name"


def test_folder_without_manifests_is_an_error(tmp_path: Path) -> None:
    written(tmp_path / "notes.txt")

    assert refusal(str(tmp_path)).code == "empty-folder"


def test_broken_link_in_a_folder_is_an_error(tmp_path: Path) -> None:
    (tmp_path / "gone.json").symlink_to(tmp_path / "nowhere")

    assert refusal(str(tmp_path)).code == "no-such-file"


def test_archive_is_read_file_by_file(tmp_path: Path) -> None:
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w:gz") as archive:
        member = tarfile.TarInfo("f.json")
        member.size = len(TEXT)
        archive.addfile(member, io.BytesIO(TEXT))
    name = written(tmp_path / "bundle.tar.gz", packed.getvalue())

    assert list(load_documents(name)) == [
        Document(f"{name}/f.json", TEXT, is_from_folder_or_archive=True)
    ]


BROKEN = {
    "cut off": (gzip.compress(TEXT * 1000)[:-12], "the gzip file is incomplete"),
    "only the magic": (b"\x1f\x8b", "the gzip file is incomplete"),
    "wrong checksum": (
        gzip.compress(TEXT)[:-8] + bytes(8),
        "broken gzip file: CRC check failed",
    ),
    "wrong method": (b"\x1f\x8b\x07" + bytes(20), "broken gzip file: Unknown compression method"),
}


@pytest.mark.parametrize(("content", "problem"), BROKEN.values(), ids=BROKEN.keys())
def test_broken_gzip_is_an_error(tmp_path: Path, content: bytes, problem: str) -> None:
    name = written(tmp_path / "f.json.gz", content)

    refused = refusal(name)

    assert refused.code == "broken-gzip"
    assert refused.message.startswith(f"{name}: {problem}")


def test_gzip_bomb_exceeds_the_size_limit(tmp_path: Path) -> None:
    name = written(tmp_path / "f.json.gz", gzip.compress(bytes(3 << 20)))

    assert refusal(name, 1 << 20).code == "too-large"


def test_file_of_many_tiny_values_exceeds_the_size_limit(tmp_path: Path) -> None:
    name = written(tmp_path / "f.json", b"[" + b"{}," * 50_000 + b"{}]")

    assert refusal(name, 200_000).code == "too-large"
    assert len(list(load_documents(name, 2_000_000))) == 1


def test_the_limit_counts_all_files_of_a_folder(tmp_path: Path) -> None:
    for name in ("a.json", "b.json"):
        written(tmp_path / name)

    assert len(list(load_documents(str(tmp_path), 2 * len(TEXT)))) == 2
    refused = refusal(str(tmp_path), 2 * len(TEXT) - 1)
    assert refused.message == f"{tmp_path}/b.json: too much text, the limit is 29"


@pytest.mark.parametrize("content", [b"caf\xe9", b"\xff\xfec\0a\0f\0\0\xd8"])
def test_invalid_bytes_are_replaced_as_by_kubectl(tmp_path: Path, content: bytes) -> None:
    (document,) = load_documents(written(tmp_path / "f.yaml", content))

    assert document.content.decode() == "caf\ufffd"
