"""Builds HTML safely. All text is escaped unless it is already Markup."""

import html
from collections.abc import Iterable

_Value = str | float | bool


class Markup(str):
    """A string of HTML that needs no further escaping."""

    __slots__ = ()


_EMPTY = frozenset({"input", "line", "meta", "rect"})


def tag(name: str, /, *content: str, **attributes: _Value) -> Markup:
    """Build an HTML element, with keyword arguments as its attributes.

    `class_` becomes `class`, and `aria_label` becomes `aria-label`. Attributes that are False or
    empty are left out.
    """
    written = "".join(
        _attribute(key.rstrip("_").replace("_", "-"), value)
        for key, value in attributes.items()
        if value is not False and value != ""
    )
    if name in _EMPTY:
        return Markup(f"<{name}{written}/>")
    return Markup(f"<{name}{written}>{concatenate(content)}</{name}>")


def concatenate(content: Iterable[str]) -> Markup:
    """Concatenate pieces of content, escaping those that are plain text."""
    return Markup("".join(map(_escape, content)))


def _attribute(name: str, value: _Value) -> str:
    if value is True:
        return f" {name}"
    return f' {name}="{html.escape(value if isinstance(value, str) else f"{value:g}")}"'


def _escape(text: str) -> str:
    return text if isinstance(text, Markup) else html.escape(text, quote=False)


def swatch(colour: str) -> Markup:
    """Draw the coloured box of one entry in a legend."""
    box = tag("rect", x=1, y=1, width=12, height=12, class_=colour)
    return tag("svg", box, width=14, height=14, aria_hidden="true")
