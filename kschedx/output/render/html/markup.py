"""Builds HTML safely. All text is escaped unless it is already Markup.

For example, `tag("p", "a < b", class_="quiet")` gives `<p class="quiet">a &lt; b</p>`. Names and
messages from a cluster are untrusted, so never wrap them in `Markup` directly.
"""

import html
from collections.abc import Iterable

_AttributeValue = str | float | bool


class Markup(str):
    """A string of HTML that needs no further escaping."""

    __slots__ = ()


_SELF_CLOSING = frozenset({"input", "line", "meta", "rect"})
"""The elements that are written without content and without a closing tag."""


def tag(name: str, /, *content: str, **attributes: _AttributeValue) -> Markup:
    """Build an HTML element, with keyword arguments as its attributes.

    `class_` becomes `class`, and `aria_label` becomes `aria-label`. Attributes that are False or
    empty are left out.
    """
    attribute_text = "".join(
        _attribute(key.rstrip("_").replace("_", "-"), value)
        for key, value in attributes.items()
        if value is not False and value != ""
    )
    if name in _SELF_CLOSING:
        return Markup(f"<{name}{attribute_text}/>")
    return Markup(f"<{name}{attribute_text}>{concatenate(content)}</{name}>")


def paragraph(text: str, css_class: str = "") -> Markup:
    """Build a paragraph; nothing if the text is empty."""
    return tag("p", text, class_=css_class) if text else Markup()


def concatenate(content: Iterable[str]) -> Markup:
    """Concatenate pieces of content, escaping those that are plain text."""
    return Markup("".join(map(_escape, content)))


def _attribute(name: str, value: _AttributeValue) -> str:
    """Return an attribute with a leading space. True gives a bare name, such as `hidden`."""
    if value is True:
        return f" {name}"
    text = value if isinstance(value, str) else f"{value:g}"
    return f' {name}="{html.escape(text)}"'


def _escape(text: str) -> str:
    return text if isinstance(text, Markup) else html.escape(text, quote=False)


def swatch(colour: str) -> Markup:
    """Draw the coloured box of one entry in a legend. `colour` is a CSS class of page.css."""
    box = tag("rect", x=1, y=1, width=12, height=12, class_=colour)
    return tag("svg", box, width=14, height=14, aria_hidden="true")
