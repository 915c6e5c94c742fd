"""Evaluates the rules in CEL that a definition has under `x-kubernetes-validations`.

Upstream: apiextensions-apiserver pkg/apiserver/schema/cel (v0.35.4).
Differences: `messageExpression` is not evaluated, since it may quote a secret value.
"""

import re
from base64 import b64decode
from collections.abc import Iterator
from typing import Any, Final

from kschedx.base.nested_values import mappings_in_list, text_at
from kschedx.model.api.schema import Value, is_base64
from kschedx.model.cel.errors import EvaluationError, NotEvaluatedError
from kschedx.model.cel.expressions import compile_expression
from kschedx.model.cel.parser import RESERVED_WORDS
from kschedx.model.cel.times import parse_duration, parse_timestamp
from kschedx.model.cel.values import Optional
from kschedx.replay.apiserver.definitions.json_schema import UNTESTED
from kschedx.replay.apiserver.definitions.structure import (
    NO_VALUE,
    Place,
    identity_in_list,
    part_of,
    properties_of,
)
from kschedx.replay.apiserver.validation.rules import RuleViolation

NEEDS_STORED: Final = "has a rule that compares it with the stored object, which was not read"
_ESCAPES: Final = frozendict() | {
    "__": "__underscores__",
    ".": "__dot__",
    "-": "__dash__",
    "/": "__slash__",
}
_ESCAPED_WORDS: Final = RESERVED_WORDS | {"false", "in", "null", "true"}
"""The names of fields that a rule writes as `__NAME__`."""
_MAX_MESSAGE_LENGTH: Final = 200


def broken_cel_rules(place: Place, *, is_old_unknown: bool) -> Iterator[RuleViolation]:
    """Yield the violations of the rules at one place. `is_old_unknown` says that it may exist."""
    rules = mappings_in_list(place.node.get("x-kubernetes-validations"))
    for rule in rules if place.value is not None else ():
        try:
            why = _why_broken(rule, place, is_old_unknown=is_old_unknown)
        except NotEvaluatedError:
            why = "" if place.is_unchanged else UNTESTED
        if why:
            below = re.findall(r"\.([^.\[]+)|\['([^']*)'\]", text_at(rule, "fieldPath"))
            path = *place.path, *(dotted or quoted for dotted, quoted in below)
            yield RuleViolation(path, why, place.value)


def _why_broken(rule: Value, place: Place, *, is_old_unknown: bool) -> str:
    """Return the rest of a sentence on the field; empty if the rule holds or does not apply."""
    text = text_at(rule, "rule")
    expression = compile_expression(text, ("self", "oldSelf"))
    compares = "oldSelf" in expression.names
    if place.is_unchanged and not compares:
        return ""
    variables = {"self": _cel_value(place.value, place.node, sorts=compares)}
    if compares:
        if is_old_unknown:
            return NEEDS_STORED
        has_old = place.old is not NO_VALUE and place.old is not None
        old = (_cel_value(place.old, place.node, sorts=True),) if has_old else ()
        if rule.get("optionalOldSelf"):
            variables["oldSelf"] = Optional(old)
        elif old:
            (variables["oldSelf"],) = old
        else:
            return ""
    try:
        if expression.value(variables) is True:
            return ""
    except EvaluationError:
        pass  # the server refuses the object, as for a rule that reads a missing field
    message = " ".join((text_at(rule, "message") or text).split())[:_MAX_MESSAGE_LENGTH]
    return f'breaks a rule of its definition: "{message}"'


def _cel_value(value: Any, node: Value, *, sorts: bool) -> object:
    """Return a value as a rule sees it.

    With `sorts`, the lists whose order does not matter get one, so that `==` can compare them.
    """
    if isinstance(value, dict):
        members = {}
        for key, member in value.items():
            converted = _cel_value(member, part_of(node, str(key)), sorts=sorts)
            if key not in properties_of(node):
                members[key] = converted
            elif member is not None:
                members[re.sub(r"__|[-./]", lambda match: _ESCAPES[match[0]], key)] = converted
                members |= {f"__{key}__": converted} if key in _ESCAPED_WORDS else {}
        return members
    if isinstance(value, list):
        if sorts:
            value = sorted(value, key=lambda item: str(identity_in_list(item, node)))
        return [_cel_value(item, part_of(node, 0), sorts=sorts) for item in value]
    if isinstance(value, str):
        return _cel_string(value, node.get("format"))
    if type(value) in (int, float) and node.get("type") in ("integer", "number"):
        return float(value) if node["type"] == "number" else int(value)
    return value


def _cel_string(text: str, format_name: object) -> object:
    """Return the value that a string of this format stands for, or the string if there is none."""
    value: object = None
    match format_name:
        case "duration":
            value = parse_duration(text)
        case "date-time":
            value = parse_timestamp(text.upper())
        case "date":
            value = parse_timestamp(f"{text}T00:00:00Z")
        case "byte" if is_base64(text):
            value = b64decode(text)
    return text if value is None else value
