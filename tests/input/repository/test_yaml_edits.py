"""An edit changes only the characters of its value."""

import pytest

from kschedx.base.nested_values import ABSENT
from kschedx.input.repository.yaml_edits import LiteralBlockList, NotEditableError, with_value

EDITS = {
    "comments": ("# a\na:\n  b: 1  # why\n# c\n", "a.b", 2, "# a\na:\n  b: 2  # why\n# c\n"),
    "single quotes": ("a: 'x'\n", "a", "y", "a: 'y'\n"),
    "double quotes": ('a: "x"\n', "a", "y", 'a: "y"\n'),
    "a number as text": ("a: x\n", "a", "1", 'a: "1"\n'),
    "a word for true": ("a: x\n", "a", "yes", 'a: "yes"\n'),
    "no value": ("a: # why\nb: 1\n", "a", 2, "a: 2 # why\nb: 1\n"),
    "a new key": ("a:\n    b: 1\n# d\nd: 1\n", "a.c", 2, "a:\n    b: 1\n    c: 2\n# d\nd: 1\n"),
    "new parents": ("a: 1\n", "b.c.0", 2, "a: 1\nb:\n  c:\n    - 2\n"),
    "an empty mapping": ("a: {} # why\nb: 1\n", "a.c", 2, "a: # why\n  c: 2\nb: 1\n"),
    "an empty file": ("", "a", 1, "a: 1\n"),
    "only comments": ("---\n# a: 0\n", "a", 1, "---\n# a: 0\na: 1\n"),
    "a new item": ("a:\n- b: 1\nc: 1\n", "a.1", {"b": 2}, "a:\n- b: 1\n- b: 2\nc: 1\n"),
    "a key in an item": ("- a: 1\n- a: 2\n", "0.b", 3, "- a: 1\n  b: 3\n- a: 2\n"),
    "a removed key": ("a: 1\nb: 2 # b\n# c\nc: 3\n", "b", ABSENT, "a: 1\n# c\nc: 3\n"),
    "the first key of an item": ("- a: 1\n  b: 2\n", "0.a", ABSENT, "- b: 2\n"),
    "the only key": ("a: # why\n  b: 1\nc: 1\n", "a.b", ABSENT, "a: {} # why\nc: 1\n"),
    "a shorter list": ("a:\n- x\n- y # y\n- z\n", "a", ["y", "z"], "a:\n- y # y\n- z\n"),
    "a whole mapping": (
        "a:\n  b: 1 # b\n  c: 2\n",
        "a",
        {"b": 1, "d": 2},
        "a:\n  b: 1 # b\n  d: 2\n",
    ),
    "CRLF": ("a: 1\r\nb: {}\r\nc: 1\r\n", "b.d", 2, "a: 1\r\nb:\r\n  d: 2\r\nc: 1\r\n"),
    "no final newline": ("a: 1\nb: 1", "b", 2, "a: 1\nb: 2"),
    "a key after no final newline": ("a: 1", "b", 2, "a: 1\nb: 2\n"),
    "flow style": ("a: {b: 1, c: [x]}\n", "a.c.1", "z", "a: {b: 1, c: [x, z]}\n"),
    "a removal in flow style": ("a: {b: 1, c: 2}\n", "a.c", ABSENT, "a: {b: 1}\n"),
    "flow style on lines": ("a: {\n  b: {},\n}\n", "a.b.c", 1, "a: {\n  b: {c: 1},\n}\n"),
    "JSON": ('{ "a": 1 }', "a", "25%", '{ "a": "25%" }'),
    "a key in JSON": ('{\n  "a": 1\n}\n', "b.c", "x", '{\n  "a": 1,\n  "b": {"c": "x"}\n}\n'),
    "not ASCII": ("# größe 😀\n名: {é: 1, b: 1}\n", "名.b", 2, "# größe 😀\n名: {é: 1, b: 2}\n"),
    "a byte order mark": ("\ufeffa: 1\n", "b", 2, "\ufeffa: 1\nb: 2\n"),
    "a value after that mark": ("\ufeffa: 1\n", "a", 2, "\ufeffa: 2\n"),
    "in a literal block": ("a: |\n  b: 1\nd: 1\n", "a.c", 2, "a: |\n  b: 1\n  c: 2\nd: 1\n"),
    "after a literal block": ("a: |\n  text\n\n", "b", 2, "a: |\n  text\nb: 2\n\n"),
    "a new literal block": ("a: 1\n", "b", LiteralBlockList([{"c": 2}]), "a: 1\nb: |-\n  - c: 2\n"),
    "after an alias": ("a: &x 1\nb:\n  c: *x\n", "b.d", 2, "a: &x 1\nb:\n  c: *x\n  d: 2\n"),
}
REFUSED = {
    "an anchor": ("a: &x 1\nb: *x\n", "a"),
    "within an anchor": ("a: &x\n  b: 1\nc: *x\n", "a.b"),
    "an alias": ("a: &x 1\nb: *x\n", "b"),
    "within an alias": ("a: &x {b: 1}\nc: *x\n", "c.b"),
    "an alias in a list": ("a: &x 1\nb: [*x]\n", "b.0"),
    "a variable": ("a: ${SIZE}\n", "a"),
    "a template": ("a: '{{ .Values.size }}'\n", "a"),
    "an encrypted file": ("a: 1\nsops: {mac: x}\n", "a"),
    "no YAML": ("a: [\n", "a"),
    "too deep": ("a: " + "[" * 2000 + "]" * 2000, "b"),
}


def address(path):
    return 0, *(int(step) if step.isdecimal() else step for step in path.split("."))


@pytest.mark.parametrize("name", EDITS)
def test_an_edit_keeps_the_rest(name):
    text, path, value, expected = EDITS[name]

    assert with_value(text, address(path), value) == expected


@pytest.mark.parametrize("name", REFUSED)
def test_an_unsafe_edit_is_refused(name):
    text, path = REFUSED[name]

    with pytest.raises(NotEditableError):
        with_value(text, address(path), 2)


def test_an_address_starts_with_the_document():
    assert with_value("a: 1\n---\na: 1\n", (1, "a"), 2) == "a: 1\n---\na: 2\n"
