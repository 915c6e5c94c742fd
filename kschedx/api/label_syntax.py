"""Validation of label keys and values, with the error messages of the API machinery.

Upstream: apimachinery pkg/api/validate/content/kube.go, dns.go, errors.go (v0.35.4).
Differences: these are the messages of 1.35; `reword_for_version` returns those of older versions.
"""

import json
from collections.abc import Sequence
from functools import lru_cache
from typing import Final

from kschedx.api.lazy_regex import lazy_compile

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
_MANY_SLASHES: Final = (
    f"a valid label key {_NAME_RULE} with an optional DNS subdomain prefix and '/' "
    "(e.g. 'example.com/MyName')"
)
_UNTIL_34: Final = (
    ("a valid label key must", "a qualified name must"),
    (f"must be no more than {_MAX_NAME} bytes", f"must be no more than {_MAX_NAME} characters"),
    (
        f"must be no more than {_MAX_SUBDOMAIN} bytes",
        f"must be no more than {_MAX_SUBDOMAIN} characters",
    ),
)


def _too_long(text: str, limit: int) -> list[str]:
    return [f"must be no more than {limit} bytes"] if len(text.encode()) > limit else []


@lru_cache(maxsize=4096)
def label_key_error(key: str) -> str:
    """Return the validation errors of a label key, joined by "; ", or "" if it is valid."""
    parts = key.split("/")
    if len(parts) > 2:  # noqa: PLR2004  # a prefix and a name
        return _MANY_SLASHES
    name = parts[-1]
    complaints = []
    if len(parts) > 1:
        complaints += [f"prefix part {each}" for each in _prefix_errors(parts[0])]
    named = ["must be non-empty"] if not name else _too_long(name, _MAX_NAME)
    if _NAME_SHAPE.fullmatch(name) is None:
        named.append(_NAME_RULE)
    return "; ".join(complaints + [f"name part {each}" for each in named])


def _prefix_errors(prefix: str) -> list[str]:
    if not prefix:
        return ["must be non-empty"]
    complaints = _too_long(prefix, _MAX_SUBDOMAIN)
    if _SUBDOMAIN_SHAPE.fullmatch(prefix) is None:
        complaints.append(_SUBDOMAIN_RULE)
    return complaints


@lru_cache(maxsize=4096)
def label_value_error(value: str) -> str:
    """Return the validation errors of a label value, joined by "; ", or "" if it is valid."""
    complaints = _too_long(value, _MAX_NAME)
    if _VALUE_SHAPE.fullmatch(value) is None:
        complaints.append(_VALUE_RULE)
    return "; ".join(complaints)


def is_label(key: str, value: str) -> bool:
    """Return whether the key and value form a valid label."""
    return not label_key_error(key) and not label_value_error(value)


def invalid_value_error(field: str, bad: str | Sequence[str] | None, detail: str) -> str:
    """Format an "Invalid value" error the way Kubernetes does."""
    if isinstance(bad, str):
        shown = go_quote(bad)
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


def reword_for_version(complaint: str, minor: int) -> str:
    """Return the error message as Kubernetes 1.<minor> words it."""
    if minor <= 34:  # noqa: PLR2004  # the last version with the old messages
        for new, old in _UNTIL_34:
            complaint = complaint.replace(new, old)
    return complaint
