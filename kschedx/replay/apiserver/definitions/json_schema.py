"""Tests a custom resource against the part of its definition that is JSON Schema.

The library jsonschema has the keywords. This module adds Go's regular expressions and Kubernetes'
formats, and words each violation without quoting a value, which may be secret.

Upstream: kube-openapi pkg/validation/{validate,strfmt}.
"""

import ipaddress
import json
import re
from collections.abc import Callable, Iterator
from typing import Any, Final

from jsonschema import Draft4Validator, ValidationError, validators

from kschedx.base.nested_values import Address
from kschedx.base.similar import likely_intended_name
from kschedx.base.words import format_count, join_all
from kschedx.model.api.schema import Value, is_base64
from kschedx.model.cel import regex
from kschedx.model.cel.errors import NotEvaluatedError
from kschedx.model.cel.times import parse_timestamp
from kschedx.replay.apiserver.validation.formats import DNS_LABEL, DNS_SUBDOMAIN
from kschedx.replay.apiserver.validation.rules import RuleViolation, join_with_or

UNTESTED: Final = "cannot be tested"
"""The `why` of a violation that stands for a pattern or a format which kschedx cannot test."""
_MAX_CHOICES: Final = 8
_MAX_QUOTED: Final = 80
"""The length of the longest pattern that a message quotes."""


def _matches(pattern: str) -> Callable[[str], object]:
    return lambda text: re.fullmatch(pattern, text)


def _parses(parse: Callable[[str], object], needs: str = "") -> Callable[[str], object]:
    def test(text: str) -> bool:
        try:
            # Kubernetes accepts leading zeros in the parts of an IPv4 address.
            parse(re.sub(r"(?<![0-9a-fA-F:])0+(?=\d)", "", text))
        except ValueError:
            return False
        return needs in text

    return test


_UUID: Final = r"(?i)[0-9a-f]{8}(-?[0-9a-f]{4}){3}-?[0-9a-f]{12}"
_FORMATS: Final[frozendict[str, tuple[str, Callable[[str], object]]]] = frozendict() | {
    "byte": ("encoded in base64", is_base64),
    "cidr": ("a network", _parses(lambda text: ipaddress.ip_network(text, strict=False), "/")),
    "date": (
        "a date such as 2026-03-01",
        lambda text: parse_timestamp(f"{text}T00:00:00Z") is not None,
    ),
    "datetime": (
        "a time such as 2026-03-01T12:00:00Z",
        lambda text: parse_timestamp(text.upper()) is not None,
    ),
    "duration": (
        "a duration such as 30s",
        _matches(r"[-+]?0|.*\d\.?\s*([nuµμ]|[mM]?[smhdwSMHDW]).*"),
    ),
    "email": ("an email address", _matches(r".+@.+")),
    "hostname": ("a host name", _matches(r"[^\s_/:@.-]([^\s_/:@]{0,253}[^\s_/:@.-])?")),
    "ipv4": ("an IPv4 address", _parses(ipaddress.ip_address, ".")),
    "ipv6": ("an IPv6 address", _parses(ipaddress.ip_address, ":")),
    "k8slongname": (DNS_SUBDOMAIN.description, DNS_SUBDOMAIN.accepts),
    "k8sshortname": (DNS_LABEL.description, DNS_LABEL.accepts),
    "uri": (
        "a URL, or a path that begins with /",
        _matches(r"\*|(/|[a-zA-Z][-+.\w]*:)[^\x00-\x1f]*"),
    ),
    "uuid": ("a UUID", _matches(_UUID)),
}
"""The words and the test for each format of strings. Kubernetes ignores a "-" in its name."""
_UNTESTED_FORMATS: Final = _matches(
    r"bsonobjectid|creditcard|hexcolor|isbn\d*|mac|rgbcolor|ssn|uuid[345]"
)
"""The other formats that Kubernetes tests. It ignores all that it does not know."""


def _test_pattern(_: Any, pattern: Any, value: Any, _schema: Value) -> Iterator[ValidationError]:
    try:
        if isinstance(value, str) and regex.find(str(pattern), value) is None:
            shown = pattern if len(pattern) <= _MAX_QUOTED else "of its definition"
            yield ValidationError(f"must match the pattern {shown}")
    except regex.PatternError, NotEvaluatedError:
        yield ValidationError(UNTESTED)


def _test_format(_: Any, name: Any, value: Any, _schema: Value) -> Iterator[ValidationError]:
    name = str(name).replace("-", "")
    if name == "int32" and type(value) is int and not -(2**31) <= value < 2**31:
        yield ValidationError("must fit into 32 bits")
    elif isinstance(value, str) and name in _FORMATS:
        description, accepts = _FORMATS[name]
        yield from () if accepts(value) else [ValidationError(f"must be {description}")]
    elif isinstance(value, str) and _UNTESTED_FORMATS(name):
        yield ValidationError(UNTESTED)


def _test_required(_: Any, names: Any, value: Any, _schema: Value) -> Iterator[ValidationError]:
    if isinstance(value, dict):
        yield from (ValidationError(str(name)) for name in names if name not in value)


def _ignore(*_: Any) -> Iterator[ValidationError]:
    return iter(())


_Validator: Final = validators.extend(  # type: ignore[no-untyped-call]
    Draft4Validator,
    {
        "pattern": _test_pattern,
        "format": _test_format,
        "required": _test_required,
        # A reference is that to the metadata of an object, and must never be fetched.
        "$ref": _ignore,
        # `SchemaCheck` has tested the types.
        "type": lambda validator, name, value, schema: (
            [ValidationError("must not be null")]
            if value is None
            else Draft4Validator.VALIDATORS["type"](
                validator, name, int(value) if _is_whole(value) else value, schema
            )
        ),
    },
)


def _is_whole(value: Any) -> bool:
    return isinstance(value, float) and value.is_integer()


def schema_violations(value: Value, schema: Value) -> Iterator[tuple[Address, RuleViolation]]:
    """Yield each violation, with the path of the value whose schema has the keyword."""
    for error in _Validator(schema).iter_errors(value):
        node = error.schema if isinstance(error.schema, dict) else {}
        if error.instance is None and node.get("nullable") and error.validator != "enum":
            continue
        path = tuple(error.absolute_path)
        if error.validator == "required":
            yield path, RuleViolation((*path, error.message), "is required", is_missing_field=True)
        else:
            yield path, RuleViolation(path, _describe(error, node), error.instance)


_BOUNDS: Final = frozendict() | {"min": "at least", "max": "at most"}
_COUNTED: Final = frozendict() | {"Length": "character", "Items": "item", "Properties": "field"}


def _describe(error: ValidationError, node: Value) -> str:
    """Return the rest of a sentence that begins with the field."""
    keyword = str(error.validator)
    stated: Any = error.validator_value
    if keyword in ("minimum", "maximum"):
        is_exclusive = node.get(f"exclusive{keyword.capitalize()}")
        bound = {"min": "above", "max": "below"} if is_exclusive else _BOUNDS
        return f"must be {bound[keyword[:3]]} {stated}"
    if keyword[3:] in _COUNTED:
        return f"must have {_BOUNDS[keyword[:3]]} {format_count(stated, _COUNTED[keyword[3:]])}"
    if keyword == "enum":
        return _describe_choices(error.instance, stated)
    if keyword in ("anyOf", "oneOf", "not"):
        return _describe_forms(error)
    if keyword == "multipleOf":
        return f"must be a multiple of {stated}"
    is_own_text = keyword in ("pattern", "format") or error.instance is None
    return error.message if is_own_text else f"breaks the rule {keyword} of its definition"


def _describe_choices(value: Any, choices: list[Any]) -> str:
    words = [each if isinstance(each, str) and each else json.dumps(each) for each in choices]
    meant = likely_intended_name(value, words) if isinstance(value, str) else ""
    if len(words) <= _MAX_CHOICES:
        return f"must be {join_with_or(words)}"
    why = f"must be one of {len(words)} values"
    return f"{why}, and {meant} was probably meant" if meant else f"{why}, such as {words[0]}"


def _describe_forms(error: ValidationError) -> str:
    """Describe a value that has none or several of the forms that its schema allows."""
    if any(cause.message == UNTESTED for cause in error.context or ()):
        return UNTESTED
    forms: Any = error.validator_value
    alternatives = forms if isinstance(forms, list) else []
    names = [name for form in alternatives if len(form) == 1 for name in form.get("required", ())]
    if names and len(names) == len(alternatives):
        amount = "exactly" if error.validator == "oneOf" else "at least"
        return f"must have {amount} one of {join_all(names)}"
    return "does not have a form that its definition allows"
