"""Placeholders for the values that a chart generates anew at each rendering, such as passwords.

The same input must give the same answer, so kschedx renders such a chart twice and replaces what
differs. The placeholder is validated like any other value. It is therefore chosen to be valid if
the real value is, and it keeps the text that the chart's author wrote before the generated part.
"""

from base64 import b64encode
from typing import Any, Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.model.api.schema import Schema, is_base64, schema_of

_PLACEHOLDER: Final = "random"
_ENCODED_PLACEHOLDER: Final = b64encode(_PLACEHOLDER.encode()).decode()
_PLACEHOLDER_DIGIT: Final = "1"
"""A number that is valid in every field of a cron schedule, where random numbers are common."""
_WORD: Final = lazy_compile(r"([A-Za-z0-9]+)")


def with_placeholders(first: dict[str, Any], second: dict[str, Any]) -> Any:
    """Return what two renderings of an object have in common, with placeholders for the rest."""
    schema = schema_of(str(first.get("apiVersion")), str(first.get("kind")))
    return _common_value(first, second, schema)


def _common_value(first: Any, second: Any, schema: Schema) -> Any:
    """Merge two renderings of one field, whose API type is `schema`, with placeholders."""
    if first == second:
        return first
    if isinstance(first, dict) and isinstance(second, dict):
        return {
            key: _common_value(first[key], second[key], schema.field_schema(key))
            for key in first
            if key in second
        }
    if isinstance(first, list) and isinstance(second, list):
        return [
            _common_value(*pair, schema.item_schema) for pair in zip(first, second, strict=False)
        ]
    if isinstance(first, str) and isinstance(second, str):
        if schema.type == "byte":
            # The API server refuses a value that is not base64. If the chart has that mistake,
            # the placeholder must have it too.
            return _ENCODED_PLACEHOLDER if is_base64(first) and is_base64(second) else _PLACEHOLDER
        return _common_text(first, second)
    if isinstance(first, str) or isinstance(second, str):
        # Random text without quotes happened to look like a number in one of the renderings.
        return _PLACEHOLDER
    # A random number is kept, because no fixed one is within every range, such as that of node
    # ports or of non-root users.
    return first


def _common_text(first: str, second: str) -> str:
    """Return the text up to the first generated word, followed by a placeholder for the rest.

    A generated number is replaced by a digit, and does not end the text.
    """
    common = []
    for part, other_part in zip(_WORD.split(first), _WORD.split(second), strict=False):
        if part == other_part:
            common.append(part)
        elif part.isdigit() and other_part.isdigit():
            common.append(_PLACEHOLDER_DIGIT)
        else:
            # A longer word could push a name over its limit.
            length = max(len(part), len(other_part))
            return "".join(common) + _PLACEHOLDER[:length]
    return "".join(common)
