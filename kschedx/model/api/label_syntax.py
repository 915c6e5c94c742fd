"""Validation of label keys and values, with the error messages of the API machinery.

Upstream: apimachinery pkg/api/validate/content/kube.go, dns.go, errors.go (v0.35.4).
Differences: the messages are those of 1.35, unless a caller names an older minor version.
"""

import json
from collections.abc import Sequence
from functools import lru_cache
from typing import Final

from kschedx.base.lazy_regex import lazy_compile

WORDING: Final = 35
"""The minor version that has introduced the current wording of the messages."""
_LISTS_AS_JSON: Final = 34
"""The first minor version that shows an invalid list as JSON, and not in Go's syntax."""
_MAX_NAME: Final = 63
_MAX_SUBDOMAIN: Final = 253
_NAME: Final = "([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]"
_VALUE: Final = f"({_NAME})?"
_LABEL: Final = "[a-z0-9]([-a-z0-9]*[a-z0-9])?"
_SUBDOMAIN: Final = rf"{_LABEL}(\.{_LABEL})*"
_NAME_SHAPE: Final = lazy_compile(_NAME)
_VALUE_SHAPE: Final = lazy_compile(_VALUE)
_SUBDOMAIN_SHAPE: Final = lazy_compile(_SUBDOMAIN)
_ALPHANUMERIC: Final = (
    "consist of alphanumeric characters, '-', '_' or '.', "
    "and must start and end with an alphanumeric character"
)
_NAME_RULE: Final = (
    f"must {_ALPHANUMERIC} (e.g. 'MyName',  or 'my.name',  or '123-abc', "
    f"regex used for validation is '{_NAME}')"
)
_VALUE_RULE: Final = (
    f"a valid label must be an empty string or {_ALPHANUMERIC} (e.g. 'MyValue',  or 'my_value',  "
    f"or '12345', regex used for validation is '{_VALUE}')"
)
_SUBDOMAIN_RULE: Final = (
    "a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '-' or "
    "'.', and must start and end with an alphanumeric character (e.g. 'example.com', "
    f"regex used for validation is '{_SUBDOMAIN}')"
)
_PREFIX_RULE: Final = "with an optional DNS subdomain prefix and '/' (e.g. 'example.com/MyName')"


def _too_long(text: str, limit: int, minor: int) -> list[str]:
    unit = "bytes" if minor >= WORDING else "characters"
    return [f"must be no more than {limit} {unit}"] if len(text.encode()) > limit else []


@lru_cache(maxsize=4096)
def label_key_error(key: str, minor: int = WORDING) -> str:
    """Return the validation errors of a label key, joined by "; ", or "" if it is valid."""
    parts = key.split("/")
    if len(parts) > 2:  # noqa: PLR2004  # a prefix and a name
        subject = "a valid label key" if minor >= WORDING else "a qualified name"
        return f"{subject} {_NAME_RULE} {_PREFIX_RULE}"
    name = parts[-1]
    complaints = []
    if len(parts) > 1:
        complaints += [f"prefix part {each}" for each in _prefix_errors(parts[0], minor)]
    named = ["must be non-empty"] if not name else _too_long(name, _MAX_NAME, minor)
    if _NAME_SHAPE.fullmatch(name) is None:
        named.append(_NAME_RULE)
    return "; ".join(complaints + [f"name part {each}" for each in named])


def _prefix_errors(prefix: str, minor: int) -> list[str]:
    if not prefix:
        return ["must be non-empty"]
    complaints = _too_long(prefix, _MAX_SUBDOMAIN, minor)
    if _SUBDOMAIN_SHAPE.fullmatch(prefix) is None:
        complaints.append(_SUBDOMAIN_RULE)
    return complaints


@lru_cache(maxsize=4096)
def label_value_error(value: str, minor: int = WORDING) -> str:
    """Return the validation errors of a label value, joined by "; ", or "" if it is valid."""
    complaints = _too_long(value, _MAX_NAME, minor)
    if not has_value_shape(value):
        complaints.append(_VALUE_RULE)
    return "; ".join(complaints)


def has_value_shape(value: str) -> bool:
    """Return whether a label value is valid, apart from its length."""
    return _VALUE_SHAPE.fullmatch(value) is not None


def is_label(key: str, value: str) -> bool:
    """Return whether the key and value form a valid label."""
    return not label_key_error(key) and not label_value_error(value)


def invalid_value_error(
    field: str, bad: str | Sequence[str] | None, detail: str, minor: int = WORDING
) -> str:
    """Format an "Invalid value" error the way Kubernetes does."""
    if isinstance(bad, str):
        shown = go_quote(bad)
    elif minor < _LISTS_AS_JSON:
        shown = "[]string(nil)" if bad is None else f"[]string{{{', '.join(map(go_quote, bad))}}}"
    else:
        shown = json.dumps(bad, ensure_ascii=False, separators=(",", ":"))
        for character in "<>&\u2028\u2029":
            shown = shown.replace(character, f"\\u{ord(character):04x}")
    return f"{field}: Invalid value: {shown}: {detail}"


_ESCAPES: Final = {
    '"': '\\"',
    "\\": "\\\\",
    "\a": "\\a",
    "\b": "\\b",
    "\f": "\\f",
    "\n": "\\n",
    "\r": "\\r",
    "\t": "\\t",
    "\v": "\\v",
}
_ONE_BYTE: Final = 0x80
_FOUR_DIGITS: Final = 0xFFFF


def go_quote(text: str) -> str:
    """Put a string in double quotes the way Go's %q does."""
    return f'"{"".join(_escape_character(character) for character in text)}"'


def _escape_character(character: str) -> str:
    if character in _ESCAPES:
        return _ESCAPES[character]
    if character.isprintable():
        return character
    code = ord(character)
    if code < _ONE_BYTE:
        return f"\\x{code:02x}"
    return f"\\u{code:04x}" if code <= _FOUR_DIGITS else f"\\U{code:08x}"


def join_errors(complaints: Sequence[str]) -> str:
    """Join error messages into one line, without duplicates. Upstream: errors.Aggregate."""
    different = list(dict.fromkeys(complaints))
    return different[0] if len(different) == 1 else f"[{', '.join(different)}]"
