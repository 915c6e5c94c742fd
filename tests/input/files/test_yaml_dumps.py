"""The fast parser of kubectl's Lists gives what the YAML parser gives, or nothing."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
import yaml
from hypothesis import assume, given
from hypothesis import strategies as st

from kschedx.base.errors import KschedxError
from kschedx.input.files import decode
from kschedx.input.files.load import read_files
from kschedx.input.files.yaml_dumps import parse_dump
from kschedx.model.api.pod import Pod
from kschedx.model.snapshot import yaml_values
from kschedx.model.snapshot.yaml_values import MAX_DEPTH, YamlDocument, documents
from tests.input.files.scalars import SCALARS
from tests.laws import conditional_law

HEAD = "apiVersion: v1\nitems:\n"
TAIL = 'kind: List\nmetadata:\n  resourceVersion: ""\n'


def outcome(document: YamlDocument) -> tuple[str, int, list[tuple[int, int]]]:
    """Return what a reader sees of a List. Its repr tells 1 from True, and has the keys' order."""
    places = [document.object_positions[id(item)] for item in document.value["items"]]
    return repr(document.value), document.line, places


def assert_same(text: str) -> None:
    fast = parse_dump(text.encode())
    assert fast is not None
    assert [outcome(fast)] == [
        outcome(document) for document in documents(text, "f", as_written=True)
    ]


class _Dumper(yaml.SafeDumper):
    """A writer without aliases, which writes lines as a block like kubectl."""

    def ignore_aliases(self, data: Any) -> bool:
        return True

    def represent_text(self, text: str) -> yaml.Node:
        return self.represent_scalar("tag:yaml.org,2002:str", text, "|" if "\n" in text else None)


_Dumper.add_representer(str, _Dumper.represent_text)

PIECES = (*"ab1 0.:-#'\"\\\n\t|>{}[],?&*!%é_e", ": ", "- ", "\n  ", "\n- ", "<<", "---", "...")
texts = st.sampled_from(sorted(SCALARS)) | st.lists(st.sampled_from(PIECES)).map("".join)
keys = st.sampled_from(("a", "b", "a.b/c", "k" * 130)) | texts.filter(lambda key: key != "<<")
values = st.recursive(
    texts | st.integers() | st.booleans() | st.none() | st.floats(-1e30, 1e30),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(keys, inner, max_size=3),
    max_leaves=12,
)


@st.composite
def dumps(draw: st.DrawFn) -> str:
    items = [
        {"kind": "Pod", "spec": spec} for spec in draw(st.lists(values, min_size=1, max_size=3))
    ]
    width = draw(st.sampled_from((20, 80)))
    return HEAD + yaml.dump(items, Dumper=_Dumper, width=width, allow_unicode=True) + TAIL


@given(dumps(), st.sampled_from(("\n", "\r\n")))
def test_any_list_in_the_style_of_kubectl_is_parsed_equally(text: str, line_break: str) -> None:
    assert_same(text.replace("\n", line_break))


INSERTED = st.sampled_from((*PIECES, "", "\r", "\x85", "\u2028", "\0", "\ufeff"))


def edited(text: str, data: st.DataObject) -> str:
    for _ in range(data.draw(st.integers(1, 3))):
        at = data.draw(st.integers(len(HEAD), len(text)))
        text = text[:at] + data.draw(INSERTED) + text[at + data.draw(st.integers(0, 2)) :]
    return text


@conditional_law(examples=300)
@given(dumps(), st.data())
def test_an_edited_list_is_parsed_equally_or_not_at_all(text: str, data: st.DataObject) -> None:
    tries = (edited(text, data) for _ in range(8))  # most edits are left to the YAML parser
    parsed = next(
        (candidate for candidate in tries if parse_dump(candidate.encode()) is not None), ""
    )
    assume(parsed)
    assert_same(parsed)


@conditional_law(examples=300)
@given(texts | st.text("0123456789_+-.exob", max_size=24), st.sampled_from(("", "'", '"')))
def test_any_scalar_is_parsed_equally_or_not_at_all(scalar: str, quote: str) -> None:
    written = f"{quote}{scalar}{quote}"
    text = f"{HEAD}- a: {written}\n  b:\n  - {written}\n{TAIL}"
    assume(parse_dump(text.encode()) is not None)
    assert_same(text)


@pytest.mark.parametrize("key", ["y", "on", "True", "1.10", "010", "<<", '"a b"'])
def test_unusual_keys_are_parsed_equally(key: str) -> None:
    assert_same(f"{HEAD}- a: 1\n  {key}:\n    a: 2\n{TAIL}")


LEFT_TO_THE_PARSER = {
    "an item inside quotes": '- a: "x\n- b: y"\n',
    "a key inside brackets": "- a: {x: 1,\n  b: 2}\n",
    "an alias": "- a: [&x 1, *x]\n",
    "a key that is null": "- null: 1\n",
    "infinity": "- a: .inf\n",
    "a second document": "- a: 1\n---\n- a: 2\n",
    "the end of the document": "- a: 1\n...\n",
    "a key between the items": "- a: 1\nb: 2\n- a: 3\n",
    "wrong indentation": "- a:\n      b: 1\n    c: 2\n",
    "a line break of Unicode": "- a: 'x\u2028y'\n",
    "deep brackets": f"- a: {'[' * (MAX_DEPTH - 2)}{']' * (MAX_DEPTH - 2)}\n",
    "deep blocks": "- a:\n" + "".join(f"{' ' * n}a:\n" for n in range(3, MAX_DEPTH + 3)),
    "an item that is no mapping": "- a\n",
}


@pytest.mark.parametrize("items", LEFT_TO_THE_PARSER.values(), ids=LEFT_TO_THE_PARSER.keys())
def test_doubtful_text_is_left_to_the_yaml_parser(items: str) -> None:
    assert parse_dump(f"{HEAD}{items}{TAIL}".encode()) is None


def pods_file(folder: Path, last_priority: str) -> str:
    pod = "- apiVersion: v1\n  kind: Pod\n  metadata:\n    name: {}\n  spec:\n    priority: {}\n"
    path = folder / "pods.yaml"
    path.write_text(HEAD + pod.format("1.10", 1) + pod.format("b", last_priority) + TAIL)
    return str(path)


def test_a_long_dump_gives_the_same_snapshot_without_a_whole_parse(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, replace_in_kschedx
) -> None:
    path = pods_file(tmp_path, "010")
    expected = read_files([path])
    monkeypatch.setattr(decode, "_LONG_YAML_BYTES", 0)
    replace_in_kschedx(yaml_values, "documents", None)

    read = read_files([path])

    assert list(read.all(Pod)) == ["default/1.10", "default/b"]
    assert (read.objects, read.sources) == (expected.objects, expected.sources)


@pytest.mark.parametrize(("priority", "line"), [("high", 9), ("a: b", 14)])
def test_errors_in_a_long_dump_name_their_line(
    priority: str, line: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(decode, "_LONG_YAML_BYTES", 0)

    with pytest.raises(KschedxError, match=rf"pods\.yaml, line {line}\b"):
        read_files([pods_file(tmp_path, priority)])


@pytest.mark.parametrize("long_bytes", [0, 10_000])
@pytest.mark.parametrize(("tail", "count"), [("", 1), (TAIL, 0)])
def test_a_list_without_its_end_gets_a_note(tail, count, long_bytes, tmp_path, monkeypatch):
    monkeypatch.setattr(decode, "_LONG_YAML_BYTES", long_bytes)
    path = tmp_path / "cluster.yaml"
    path.write_text(f"{HEAD}- apiVersion: v1\n  kind: Node\n  metadata:\n    name: n1\n{tail}")

    for added_to in (None, "prod"):  # as -f and --with read it
        notes = read_files([str(path)], added_to=added_to, takes_cut_off=True).notes
        assert sum(note.startswith(f"{path} seems to be cut off") for note in notes) == count
