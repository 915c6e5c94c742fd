"""YAML as Kubernetes reads it. The scalars were checked with go.yaml.in/yaml/v2's own resolver."""

import math
from pathlib import Path
from typing import Any

import pytest

from kschedx.base.errors import KschedxError
from kschedx.input.files.settings_file import read_value
from kschedx.model.api.convert import BOOLEAN_WORDS
from kschedx.model.snapshot.yaml_values import (
    MAX_DEPTH,
    Scalar,
    documents,
    resolve_scalar,
)
from tests.input.files.scalars import SCALARS


def values(text: str) -> list[Any]:
    return [document.value for document in documents(text, "f.yaml")]


@pytest.mark.parametrize(("text", "value"), SCALARS.items(), ids=repr)
def test_scalar_is_resolved_as_in_go(text: str, value: Scalar) -> None:
    assert resolve_scalar(text) == value
    assert type(resolve_scalar(text)) is type(value)


def test_nan_is_a_float() -> None:
    value = resolve_scalar(".nan")

    assert isinstance(value, float)
    assert math.isnan(value)


@pytest.mark.parametrize(
    ("text", "key"),
    {
        "app": "app",
        "on": "true",
        "N": "false",
        "true": "true",
        "1": "1",
        "010": "8",
        "1.5": "1.5",
        "2.0": "2",
        "'on'": "on",
    }.items(),
)
def test_mapping_key_is_resolved_as_in_go(text: str, key: str) -> None:
    assert values(f"{text}: x") == [{key: "x"}]


def test_all_boolean_words_of_yaml_1_1_are_known() -> None:
    assert len(BOOLEAN_WORDS) == 16
    assert BOOLEAN_WORDS["Yes"]
    assert not BOOLEAN_WORDS["OFF"]


VALUES: dict[str, tuple[str, list[Any]]] = {
    "nothing": ("", []),
    "only a comment": ("# nothing here\n", []),
    "several documents": ("a: 1\n---\nb: 2\n---\n", [{"a": 1}, {"b": 2}, None]),
    "a list at the top": ("- a\n- {b: [c]}\n", [["a", {"b": ["c"]}]]),
    "numbers as keys": ("{1: a, 1.5: b, on: c, true: d}", [{"1": "a", "1.5": "b", "true": "d"}]),
    "a quoted number is text": ("a: '1'\nb: \"2\"\n", [{"a": "1", "b": "2"}]),
    "block text": ("a: |\n  x\n  y\n", [{"a": "x\ny\n"}]),
    "an alias": ("a: &x {k: 1}\nb: *x\n", [{"a": {"k": 1}, "b": {"k": 1}}]),
    "an alias as a key": ("a: &x k\n*x : 1\n", [{"a": "k", "k": 1}]),
    "a merge yields to what stands below": ("{<<: {x: 1}, x: 2}", [{"x": 2}]),
    "a merge overrides what stands above": ("{x: 2, <<: {x: 1}}", [{"x": 1}]),
    "of merged maps the first wins": ("{<<: [{x: 1}, {x: 2, z: 3}]}", [{"x": 1, "z": 3}]),
    "a quoted << is a key": ("{'<<': {x: 1}}", [{"<<": {"x": 1}}]),
    "a later key of the same name wins": ("{a: 1, a: 2}", [{"a": 2}]),
    "tags": (
        "{a: !!str 5, b: !!int '5', c: !!bool yes, d: !!float 3, e: !!binary aGk=, f: !x y}",
        [{"a": "5", "b": 5, "c": True, "d": 3, "e": "hi", "f": "y"}],
    ),
    "words keep their text": ("{a: yes, b: on, c: n}", [{"a": "yes", "b": "on", "c": "n"}]),
}


@pytest.mark.parametrize(("text", "expected"), VALUES.values(), ids=VALUES.keys())
def test_documents_are_parsed_to_values(text: str, expected: list[Any]) -> None:
    assert values(text) == expected


REFUSED: dict[str, tuple[str, str]] = {
    "a tab": ("a:\n\tb: 1\n", "line 2: not YAML: found character that cannot start any token"),
    "an open bracket": ("a: [1,\n", "line 2: not YAML: did not find expected node content"),
    "a control character": (
        "a: 1\nb: \x01\n",
        "line 2: not YAML: control characters are not allowed",
    ),
    "an unknown alias": ("a:\n  b: *x\n", "line 2: not YAML: an alias has no anchor"),
    "an anchor of another document": (
        "a: &x 1\n---\nb: *x\n",
        "line 3: not YAML: an alias has no anchor",
    ),
    "an anchor in itself": ("a: &x [*x]\n", "line 1: not YAML: the anchor &x contains itself"),
    "a list as a key": (
        "a: 1\n? [b]\n: 2\n",
        "line 2: not YAML: a key cannot be a mapping or a list",
    ),
    "an alias of a list as a key": (
        "a: &x [b]\n*x : 2\n",
        "line 2: not YAML: a key cannot be a mapping or a list",
    ),
    "null as a key": ("~: 1\n", "line 1: not YAML: a key cannot be null"),
    "not a number": ("a: .nan\n", "line 1: not YAML: .nan is not a valid number in JSON"),
    "a merged text": ("<<: x\n", "line 1: not YAML: << needs a mapping or a list of mappings"),
    "a false tag": ("a: !!int x\n", "line 1: not YAML: the value is not a valid !!int"),
    "binary that is none": (
        "a: !!binary '*'\n",
        "line 1: not YAML: a !!binary value must be text in base64",
    ),
    "text after the end": (
        "  a: 1\nb: 2\n",
        "line 2: not YAML: did not find expected <document start>",
    ),
}


@pytest.mark.parametrize(("text", "message"), REFUSED.values(), ids=REFUSED.keys())
def test_invalid_yaml_is_an_error_with_its_line(text: str, message: str) -> None:
    with pytest.raises(KschedxError) as refused:
        values(text)

    assert refused.value.code == "not-yaml"
    assert refused.value.message == f"f.yaml, {message}"


@pytest.mark.parametrize(
    "text", ["a: 1\nname: {{ .Values.name }}\n", "a: 1\n{{- if .x }}\nb: 2\n{{- end }}\n"]
)
def test_templates_are_recognised(text: str) -> None:
    with pytest.raises(KschedxError) as refused:
        values(text)

    assert refused.value.code == "template-not-rendered"
    assert refused.value.message == "f.yaml, line 2: this is a template, not YAML"


def test_nesting_is_limited() -> None:
    deep = "".join(f"{' ' * level}a:\n" for level in range(MAX_DEPTH + 1))

    with pytest.raises(KschedxError, match=f"line {MAX_DEPTH + 1}: .* more than 200 levels deep"):
        values(deep)


def test_flow_nesting_is_limited() -> None:
    with pytest.raises(KschedxError) as refused:
        values("[" * 100_000)

    assert refused.value.code == "not-yaml"


def test_alias_expansion_is_limited() -> None:
    lines = ["a0: &a0 [x, x, x, x, x, x, x, x, x, x]"]
    lines += [f"a{n}: &a{n} [{', '.join([f'*a{n - 1}'] * 10)}]" for n in range(1, 9)]

    with pytest.raises(KschedxError, match="the aliases expand to more than 1,000,000 values"):
        values("\n".join(lines))


def test_line_of_each_object_is_recorded() -> None:
    text = "kind: Pod\n---\n\nkind: List\nitems:\n- kind: A\n-\n  kind: B\n"
    first, second = documents(text, "f.yaml")

    assert (first.line, second.line) == (1, 4)
    assert [second.object_positions[id(item)] for item in second.value["items"]] == [(6, 3), (8, 3)]


def test_read_value_returns_the_first_document(tmp_path: Path) -> None:
    (tmp_path / "config.yaml").write_text("---\n# nothing\n---\na: [1, x]\n---\nb: 2\n")

    assert read_value(str(tmp_path / "config.yaml")) == {"a": [1, "x"]}


def test_read_value_reads_json(tmp_path: Path) -> None:
    (tmp_path / "config.json").write_text('{"a": {"b": null}}')

    assert read_value(str(tmp_path / "config.json")) == {"a": {"b": None}}


@pytest.mark.parametrize(
    ("content", "code"), [(b"a: [", "not-yaml"), (b"\0GITCRYPT\0", "not-utf-8")]
)
def test_read_value_reports_an_unreadable_file(tmp_path: Path, content: bytes, code: str) -> None:
    (tmp_path / "config.yaml").write_bytes(content)

    with pytest.raises(KschedxError) as raised:
        read_value(str(tmp_path / "config.yaml"))
    assert raised.value.code == code


TWICE = {
    "written twice": ("a: 1\nb: 2\na: 3\n", 3, "a"),
    "quoted and plain": ('"a": 1\na: 2\n', 2, "a"),
    "further in": ("a:\n- b: 1\n  b: 2\n", 3, "b"),
    "JSON": ('{"a": 1, "a": 2}', 1, "a"),
    "merged over": ("a:\n  b: 1\n  <<: {b: 2}\n", 3, "b"),
    "written over a merged one": ("a:\n  <<: {b: 2}\n  b: 1\n", 3, "b"),
    "merged twice": ("a:\n  <<: [{b: 2}, {b: 1}]\n", 2, "b"),
}


@pytest.mark.parametrize(("content", "line", "key"), TWICE.values(), ids=TWICE)
def test_duplicate_key_is_an_error_if_unique_keys_are_required(
    tmp_path: Path, content: str, line: int, key: str
) -> None:
    path = tmp_path / "config.yaml"
    path.write_text(content)

    assert read_value(str(path)) is not None
    with pytest.raises(KschedxError) as raised:
        read_value(str(path), unique_keys=True)
    assert raised.value.code == "duplicate-key"
    assert raised.value.message == f"{path}, line {line}: duplicate key {key!r}"


def test_equal_keys_in_different_mappings_are_allowed(tmp_path: Path) -> None:
    (tmp_path / "config.yaml").write_text("a: &x {b: 1}\nc:\n- b: 2\n- <<: *x\n  d: 3\n")

    value = read_value(str(tmp_path / "config.yaml"), unique_keys=True)
    assert value == {"a": {"b": 1}, "c": [{"b": 2}, {"b": 1, "d": 3}]}
