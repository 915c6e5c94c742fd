"""Validation of label keys and values, with the error messages of the API machinery.

When a selector is invalid, kschedx quotes the error that Kubernetes itself would give, so the
messages here match upstream exactly, including its double spaces. Their wording has changed between
releases. A parameter `minor` selects the release, such as 34 for Kubernetes 1.34.

Upstream: apimachinery pkg/api/validate/content/kube.go, dns.go, errors.go (v0.35.4).
Differences: the messages are those of 1.35, unless a caller names an older minor version.
"""

import json
from collections.abc import Sequence
from functools import lru_cache
from typing import Final

from kschedx.base.lazy_regex import lazy_compile

CURRENT_WORDING_MINOR: Final = 35
"""The minor version that has introduced the current wording of the messages."""
_LISTS_AS_JSON_SINCE: Final = 34
"""The first minor version that shows an invalid list as JSON, and not in Go's syntax."""
_MAX_NAME_LENGTH: Final = 63
_MAX_SUBDOMAIN_LENGTH: Final = 253
_NAME_PATTERN: Final = "([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]"
_VALUE_PATTERN: Final = f"({_NAME_PATTERN})?"
_DNS_LABEL_PATTERN: Final = "[a-z0-9]([-a-z0-9]*[a-z0-9])?"
_SUBDOMAIN_PATTERN: Final = rf"{_DNS_LABEL_PATTERN}(\.{_DNS_LABEL_PATTERN})*"
_NAME_REGEX: Final = lazy_compile(_NAME_PATTERN)
_VALUE_REGEX: Final = lazy_compile(_VALUE_PATTERN)
_SUBDOMAIN_REGEX: Final = lazy_compile(_SUBDOMAIN_PATTERN)

# The rules as the error messages state them.
_ALPHANUMERIC_RULE: Final = (
    "consist of alphanumeric characters, '-', '_' or '.', "
    "and must start and end with an alphanumeric character"
)
_NAME_RULE: Final = (
    f"must {_ALPHANUMERIC_RULE} (e.g. 'MyName',  or 'my.name',  or '123-abc', "
    f"regex used for validation is '{_NAME_PATTERN}')"
)
_VALUE_RULE: Final = (
    f"a valid label must be an empty string or {_ALPHANUMERIC_RULE} "
    "(e.g. 'MyValue',  or 'my_value',  or '12345', "
    f"regex used for validation is '{_VALUE_PATTERN}')"
)
_SUBDOMAIN_RULE: Final = (
    "a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '-' or "
    "'.', and must start and end with an alphanumeric character (e.g. 'example.com', "
    f"regex used for validation is '{_SUBDOMAIN_PATTERN}')"
)
_PREFIX_RULE: Final = "with an optional DNS subdomain prefix and '/' (e.g. 'example.com/MyName')"


def _length_errors(text: str, limit: int, minor: int) -> list[str]:
    """Return a list with one error if the text has more than `limit` bytes, else an empty list."""
    unit = "bytes" if minor >= CURRENT_WORDING_MINOR else "characters"
    return [f"must be no more than {limit} {unit}"] if len(text.encode()) > limit else []


@lru_cache(maxsize=4096)
def label_key_error(key: str, minor: int = CURRENT_WORDING_MINOR) -> str:
    """Return the validation errors of a label key, joined by "; ", or "" if it is valid."""
    parts = key.split("/")
    if len(parts) > 2:  # noqa: PLR2004  # a prefix and a name
        subject = "a valid label key" if minor >= CURRENT_WORDING_MINOR else "a qualified name"
        return f"{subject} {_NAME_RULE} {_PREFIX_RULE}"
    errors = []
    if len(parts) > 1:
        errors += [f"prefix part {error}" for error in _prefix_errors(parts[0], minor)]
    errors += [f"name part {error}" for error in _name_errors(parts[-1], minor)]
    return "; ".join(errors)


def _name_errors(name: str, minor: int) -> list[str]:
    errors = _length_errors(name, _MAX_NAME_LENGTH, minor) if name else ["must be non-empty"]
    if _NAME_REGEX.fullmatch(name) is None:
        errors.append(_NAME_RULE)
    return errors


def _prefix_errors(prefix: str, minor: int) -> list[str]:
    if not prefix:
        return ["must be non-empty"]
    errors = _length_errors(prefix, _MAX_SUBDOMAIN_LENGTH, minor)
    if _SUBDOMAIN_REGEX.fullmatch(prefix) is None:
        errors.append(_SUBDOMAIN_RULE)
    return errors


@lru_cache(maxsize=4096)
def label_value_error(value: str, minor: int = CURRENT_WORDING_MINOR) -> str:
    """Return the validation errors of a label value, joined by "; ", or "" if it is valid."""
    errors = _length_errors(value, _MAX_NAME_LENGTH, minor)
    if not has_label_value_syntax(value):
        errors.append(_VALUE_RULE)
    return "; ".join(errors)


def has_label_value_syntax(value: str) -> bool:
    """Return whether a label value is valid, apart from its length."""
    return _VALUE_REGEX.fullmatch(value) is not None


def is_valid_label(key: str, value: str) -> bool:
    """Return whether the key and value form a valid label."""
    return not label_key_error(key) and not label_value_error(value)


def invalid_value_error(
    field: str, bad: str | Sequence[str] | None, detail: str, minor: int = CURRENT_WORDING_MINOR
) -> str:
    """Format an "Invalid value" error the way Kubernetes does.

    `bad` is the invalid string or list, where None stands for Go's nil slice. `detail` says what is
    wrong with it.
    """
    if isinstance(bad, str):
        shown = go_quote(bad)
    elif minor < _LISTS_AS_JSON_SINCE:
        shown = "[]string(nil)" if bad is None else f"[]string{{{', '.join(map(go_quote, bad))}}}"
    else:
        shown = json.dumps(bad, ensure_ascii=False, separators=(",", ":"))
        # Go's JSON encoder escapes these characters, and Python's does not.
        for character in "<>&\u2028\u2029":
            shown = shown.replace(character, f"\\u{ord(character):04x}")
    return f"{field}: Invalid value: {shown}: {detail}"


_ESCAPES: Final = frozendict() | {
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
_FIRST_NON_ASCII: Final = 0x80
_MAX_FOUR_HEX_DIGITS: Final = 0xFFFF


def go_quote(text: str) -> str:
    """Put a string in double quotes the way Go's %q does."""
    escaped = "".join(_escape_character(character) for character in text)
    return f'"{escaped}"'


def _escape_character(character: str) -> str:
    if character in _ESCAPES:
        return _ESCAPES[character]
    if character.isprintable():
        return character
    code = ord(character)
    if code < _FIRST_NON_ASCII:
        return f"\\x{code:02x}"
    return f"\\u{code:04x}" if code <= _MAX_FOUR_HEX_DIGITS else f"\\U{code:08x}"


def join_errors(errors: Sequence[str]) -> str:
    """Join error messages into one line, without duplicates. Upstream: errors.Aggregate."""
    distinct = list(dict.fromkeys(errors))
    return distinct[0] if len(distinct) == 1 else f"[{', '.join(distinct)}]"
