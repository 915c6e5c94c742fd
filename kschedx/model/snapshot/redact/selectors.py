"""Redaction of CEL device selectors, so that they still match the same devices.

Identifiers and string literals are replaced by their pseudonyms. That is enough if the selector
only compares whole strings. A selector that looks inside strings, such as with `startsWith`, needs
more. It is evaluated for every device before redaction, and the result is stored in a new device
attribute. The selector is then changed to read that attribute.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from functools import cache
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import replace
from kschedx.model.api.devices import (
    Device,
    DeviceAttribute,
    DeviceClass,
    ResourceClaim,
    ResourceClaimTemplate,
    ResourceSlice,
)
from kschedx.model.api.release import DEFAULT, NEWEST, parse_release
from kschedx.model.cel.errors import CelError
from kschedx.model.cel.selector import CelSelector, compile_selector, to_selector_device
from kschedx.model.snapshot.allow_list import Rewriter
from kschedx.model.snapshot.redact import public_words
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.model.snapshot.texts import TextCategory

INVALID: Final = "invalid"
"""Replacement for a CEL expression that does not compile."""
ANSWERS: Final = "selector.kschedx.io"
"""Domain of the device attributes that hold the precomputed results of selectors."""
_TOKEN: Final = lazy_compile(
    r"""(?P<text>'[^'\\\n]*'|"[^"\\\n]*")|(?P<name>[A-Za-z_][A-Za-z_0-9]*)(?![A-Za-z_0-9'"])"""
    r"""|(?P<other>[0-9][0-9A-Za-z_.]*|[^A-Za-z_'"\\`+])"""
)
_CALL: Final = lazy_compile(r"([A-Za-z_][A-Za-z_0-9]*)\s*\(")


def redact_expression(
    expression: str, name: Callable[[str], str], text: Callable[[str], str]
) -> str:
    """Redact a CEL expression."""
    if expression == INVALID:
        return expression

    def redact_token(token: re.Match[str]) -> str:
        if token["text"]:
            return f"'{text(token['text'][1:-1])}'"
        return name(token["name"]) if token["name"] else token[0]

    return _TOKEN.sub(redact_token, expression)


def names_and_texts(expression: str) -> Iterator[str]:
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
    minor = parse_release(snapshot.version or f"1.{DEFAULT}").minor
    asked: dict[str, CelSelector] = {}

    @cache
    def change(expression: str) -> str:
        is_kept = _only_compares(expression)  # it then behaves as before in every release
        try:
            selector = compile_selector(expression, NEWEST if is_kept else minor)
        except CelError:
            return INVALID
        if is_kept:
            return expression
        attribute = f"s{len(asked) + 1}"
        asked[f"{ANSWERS}/{attribute}"] = selector
        return f"device.attributes['{ANSWERS}'].{attribute}"

    rewrite = Rewriter({TextCategory.EXPRESSION: change})
    changed = snapshot.with_objects(
        rewrite(item)
        for kind in (DeviceClass, ResourceClaim, ResourceClaimTemplate)
        for item in snapshot.all(kind).values()
    )
    return changed.with_objects(
        _with_answers(item, asked) for item in snapshot.all(ResourceSlice).values() if asked
    )


def _only_compares(expression: str) -> bool:
    """Return whether the CEL expression uses strings only by comparing them as a whole.

    For example, `==` qualifies, but `startsWith` does not.
    """
    rest = _TOKEN.sub("", expression)
    return not rest and public_words.COMPARING_FUNCTIONS.issuperset(_CALL.findall(expression))


def _with_answers(item: ResourceSlice, asked: Mapping[str, CelSelector]) -> ResourceSlice:
    devices = tuple(
        replace(device, attributes={**device.attributes, **dict(_answers(item, device, asked))})
        for device in item.spec.devices
    )
    return replace(item, spec=replace(item.spec, devices=devices))


def _answers(
    item: ResourceSlice, device: Device, asked: Mapping[str, CelSelector]
) -> Iterator[tuple[str, DeviceAttribute]]:
    """Evaluate CEL selectors on a device, and yield each result as a device attribute.

    `asked` maps the name of each new attribute to its selector. Selectors that raise an error are
    skipped.
    """
    seen = to_selector_device(item.spec.driver, device)
    for attribute, selector in asked.items():
        with suppress(CelError):
            yield attribute, DeviceAttribute(bool_value=selector.matches(seen))
