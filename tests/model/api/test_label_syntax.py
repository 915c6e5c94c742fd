import pytest

from kschedx.model.api.label_syntax import (
    go_quote,
    invalid_value_error,
    join_errors,
    label_key_error,
    label_value_error,
)

NAME = "([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]"
NAME_RULE = (
    "must consist of alphanumeric characters, '-', '_' or '.', and must start and end with an "
    "alphanumeric character (e.g. 'MyName',  or 'my.name',  or '123-abc', regex used for "
    f"validation is '{NAME}')"
)
PREFIX_RULE = (
    "a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '-' or "
    "'.', and must start and end with an alphanumeric character (e.g. 'example.com', regex used "
    "for validation is '[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*')"
)

KEYS = {
    "a name": ("app", ""),
    "a prefix": ("example.com/App_1.x", ""),
    "the longest name": ("n" * 63, ""),
    "empty": ("", f"name part must be non-empty; name part {NAME_RULE}"),
    "a blank": ("a b", f"name part {NAME_RULE}"),
    "too long": ("n" * 64, "name part must be no more than 63 bytes"),
    "too long, counted in bytes": (
        "é" * 32,
        f"name part must be no more than 63 bytes; name part {NAME_RULE}",
    ),
    "no prefix": ("/app", "prefix part must be non-empty"),
    "a bad prefix and no name": (
        "A_b/",
        f"prefix part {PREFIX_RULE}; name part must be non-empty; name part {NAME_RULE}",
    ),
    "a long prefix": ("p" * 254 + "/n", "prefix part must be no more than 253 bytes"),
    "two slashes": (
        "a/b/c",
        f"a valid label key {NAME_RULE} with an optional DNS subdomain prefix and '/' "
        "(e.g. 'example.com/MyName')",
    ),
    "a line's end": ("app\n", f"name part {NAME_RULE}"),
}


@pytest.mark.parametrize("name", KEYS)
def test_invalid_label_key_gets_the_upstream_error(name: str) -> None:
    key, complaint = KEYS[name]

    assert label_key_error(key) == complaint


VALUE_RULE = (
    "a valid label must be an empty string or consist of alphanumeric characters, '-', '_' or "
    "'.', and must start and end with an alphanumeric character (e.g. 'MyValue',  or 'my_value',  "
    f"or '12345', regex used for validation is '({NAME})?')"
)

VALUES = {
    "empty": ("", ""),
    "a value": ("v1.2_x", ""),
    "a dash at the end": ("v-", VALUE_RULE),
    "too long and odd": ("-" * 64, f"must be no more than 63 bytes; {VALUE_RULE}"),
}


@pytest.mark.parametrize("name", VALUES)
def test_invalid_label_value_gets_the_upstream_error(name: str) -> None:
    value, complaint = VALUES[name]

    assert label_value_error(value) == complaint


QUOTED = {
    "plain": ("app", '"app"'),
    "quotes and backslashes": ('a"\\', '"a\\"\\\\"'),
    "control characters": ("\a\n\t\x00\x7f", '"\\a\\n\\t\\x00\\x7f"'),
    "letters beyond ASCII": ("é日", '"é日"'),
    "what cannot be printed": ("\u200b\U000e0001", '"\\u200b\\U000e0001"'),
}


@pytest.mark.parametrize("name", QUOTED)
def test_text_is_quoted_as_in_go(name: str) -> None:
    text, expected = QUOTED[name]

    assert go_quote(text) == expected


INVALID = {
    "a string": ("a\n", 'key: Invalid value: "a\\n": bad'),
    "a list": (("a<b", "é"), 'key: Invalid value: ["a\\u003cb","é"]: bad'),
    "nothing": (None, "key: Invalid value: null: bad"),
}


@pytest.mark.parametrize("name", INVALID)
def test_field_error_quotes_the_invalid_value(name: str) -> None:
    bad, expected = INVALID[name]

    assert invalid_value_error("key", bad, "bad") == expected


def test_several_errors_are_joined_without_duplicates() -> None:
    assert join_errors(["a"]) == "a"
    assert join_errors(["a", "b", "a"]) == "[a, b]"
    assert join_errors(["a", "a"]) == "a"


def test_label_errors_use_the_wording_of_the_version() -> None:
    slashes, long = "a/b/c", "n" * 64

    assert label_key_error(slashes, 35).startswith("a valid label key must consist of")
    assert label_key_error(long, 35) == "name part must be no more than 63 bytes"
    assert label_key_error(slashes, 34).startswith("a qualified name must consist of")
    assert label_key_error(long, 34) == "name part must be no more than 63 characters"
