"""Redaction of CEL device selectors, so that they still match the same devices.

Identifiers and string literals are replaced by their pseudonyms. That is enough if the selector
only compares whole strings. A selector that looks inside strings, such as with `startsWith`, needs
more. It is evaluated for every device before redaction, and the result is stored in a new device
attribute. The selector is then changed to read that attribute.
"""

import re
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from functools import cache
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import replace
from kschedx.input.redact import public_words
from kschedx.model.api.devices import (
    Device,
    DeviceAttribute,
    DeviceClass,
    ResourceClaim,
    ResourceClaimTemplate,
    ResourceSlice,
)
from kschedx.model.api.release import DEFAULT_MINOR, NEWEST_MINOR, parse_release
from kschedx.model.cel.errors import CelError
from kschedx.model.cel.selector import CelSelector, compile_selector, to_selector_device
from kschedx.model.snapshot.allow_list import Rewriter
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.model.snapshot.texts import TextCategory

INVALID: Final = "invalid"
"""Replacement for a CEL expression that does not compile."""
RESULT_DOMAIN: Final = "selector.kschedx.io"
"""Domain of the device attributes that hold the precomputed results of selectors."""
_TOKEN: Final = lazy_compile(
    r"""(?P<text>'[^'\\\n]*'|"[^"\\\n]*")|(?P<name>[A-Za-z_][A-Za-z_0-9]*)(?![A-Za-z_0-9'"])"""
    r"""|(?P<other>[0-9][0-9A-Za-z_.]*|[^A-Za-z_'"\\`+])"""
)
"""Pattern for one token of a CEL expression: a string literal, an identifier or anything else.

It matches no "+" and no string with an escape or a prefix, so `_only_compares` rejects those.
"""
_CALL: Final = lazy_compile(r"([A-Za-z_][A-Za-z_0-9]*)\s*\(")
"""Pattern for a call in a CEL expression. The group is the function's name."""


def redact_expression(
    expression: str, redact_identifier: Callable[[str], str], redact_literal: Callable[[str], str]
) -> str:
    """Redact a CEL expression, with one function for its identifiers and one for its literals."""
    if expression == INVALID:
        return expression

    def redact_token(token: re.Match[str]) -> str:
        if token["text"]:
            return f"'{redact_literal(token['text'][1:-1])}'"
        return redact_identifier(token["name"]) if token["name"] else token[0]

    return _TOKEN.sub(redact_token, expression)


def identifiers_and_literals(expression: str) -> Iterator[str]:
    """Yield the identifiers and string literals of a CEL expression."""
    for token in _TOKEN.finditer(expression):
        if token["text"]:
            yield token["text"][1:-1]
        elif token["name"]:
            yield token["name"]


def precompute_selectors(snapshot: Snapshot) -> Snapshot:
    """Replace the device selectors that would stop working after redaction.

    These selectors look inside strings, such as with `startsWith`. Each one is evaluated for every
    device, and the result is stored in a new device attribute. The replacement selector reads that
    attribute.
    """
    minor = parse_release(snapshot.version or f"1.{DEFAULT_MINOR}").minor
    selector_by_attribute: dict[str, CelSelector] = {}

    @cache
    def replace_selector(expression: str) -> str:
        is_kept = _only_compares(expression)
        # A selector that is kept behaves as before in every release. One that is replaced must be
        # evaluated as the cluster's own release would.
        try:
            selector = compile_selector(expression, NEWEST_MINOR if is_kept else minor)
        except CelError:
            return INVALID
        if is_kept:
            return expression
        attribute = f"s{len(selector_by_attribute) + 1}"
        selector_by_attribute[f"{RESULT_DOMAIN}/{attribute}"] = selector
        return f"device.attributes['{RESULT_DOMAIN}'].{attribute}"

    rewrite = Rewriter({TextCategory.EXPRESSION: replace_selector})
    changed = snapshot.with_objects(
        rewrite(item)
        for kind in (DeviceClass, ResourceClaim, ResourceClaimTemplate)
        for item in snapshot.all(kind).values()
    )
    return changed.with_objects(
        _with_selector_results(item, selector_by_attribute)
        for item in snapshot.all(ResourceSlice).values()
        if selector_by_attribute
    )


def _only_compares(expression: str) -> bool:
    """Return whether the CEL expression uses strings only by comparing them as a whole.

    For example, `==` qualifies, but `startsWith` does not.
    """
    unmatched = _TOKEN.sub("", expression)
    return not unmatched and public_words.COMPARING_FUNCTIONS.issuperset(_CALL.findall(expression))


def _with_selector_results(
    resource_slice: ResourceSlice, selector_by_attribute: Mapping[str, CelSelector]
) -> ResourceSlice:
    """Return the slice with the result of each selector added to the attributes of each device."""
    devices = tuple(
        replace(
            device,
            attributes={
                **device.attributes,
                **dict(_evaluate_selectors(resource_slice, device, selector_by_attribute)),
            },
        )
        for device in resource_slice.spec.devices
    )
    return replace(resource_slice, spec=replace(resource_slice.spec, devices=devices))


def _evaluate_selectors(
    resource_slice: ResourceSlice, device: Device, selector_by_attribute: Mapping[str, CelSelector]
) -> Iterator[tuple[str, DeviceAttribute]]:
    """Evaluate CEL selectors on a device, and yield each result as (name, device attribute).

    A selector that raises an error yields nothing, so reading its attribute is an error too.
    """
    cel_device = to_selector_device(resource_slice.spec.driver, device)
    for attribute, selector in selector_by_attribute.items():
        with suppress(CelError):
            yield attribute, DeviceAttribute(bool_value=selector.matches(cel_device))
