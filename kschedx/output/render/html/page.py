"""The HTML document around every report, and the elements that several reports use."""

import base64
import hashlib
from collections.abc import Iterable, Sequence
from functools import cache
from importlib.resources import files

from kschedx.base.words import Paragraph, format_count
from kschedx.output.render.html.card import render_card
from kschedx.output.render.html.markup import Markup, concatenate, tag
from kschedx.output.reports.cards.card import Card


def page(card: Card, *content: str, source: str, title: str = "") -> str:
    """Render a complete HTML document: the card, and below it the `content`.

    `source` says what was read, and `title` what the question was.
    """
    style = _file("page.css")
    script = _file("page.js")
    policy = (
        f"default-src 'none'; style-src '{_hash(style)}'; script-src '{_hash(script)}'; "
        "base-uri 'none'; form-action 'none'"
    )
    head = tag(
        "head",
        tag("meta", charset="utf-8"),
        tag("meta", http_equiv="Content-Security-Policy", content=policy),
        tag("meta", name="viewport", content="width=device-width, initial-scale=1"),
        tag("meta", name="color-scheme", content="light dark"),
        tag("meta", name="referrer", content="no-referrer"),
        tag("title", f"{card.verdict} · kschedx"),
        tag("style", Markup(style)),
    )
    about = tag("p", title or "kschedx", class_="about")
    main = tag("main", about, render_card(card, source=source), *content)
    body = tag("body", main, tag("script", Markup(script)))
    return f"<!doctype html>\n{tag('html', head, body, lang='en')}\n"


def section(heading: str, *content: str, level: int = 2) -> Markup:
    """Render a section with a heading, or nothing if the content is empty."""
    inside = concatenate(content)
    return tag("section", tag(f"h{level}", heading), inside) if inside else Markup()


def render_remainder(count: int, noun: str) -> str:
    """Render a note such as "and 2 more nodes", or nothing if none are left out."""
    return tag("p", f"and {format_count(count, f'more {noun}')}", class_="quiet") if count else ""


def bullets(lines: Iterable[str]) -> str:
    """Render a list, or nothing if it is empty."""
    items = [tag("li", line) for line in lines]
    return tag("ul", *items) if items else ""


def paragraphs(items: Iterable[Paragraph]) -> Markup:
    """Render paragraphs, each with its heading beside it."""
    rows: list[list[str]] = []
    for heading, text in items:
        if rows and heading in ("", rows[-1][0]):
            rows[-1].append(text)
        else:
            rows.append([heading, text])
    written = [
        tag("div", tag("dt", heading), *(tag("dd", text) for text in texts))
        for heading, *texts in rows
    ]
    return tag("dl", *written) if written else Markup()


def table(
    caption: str,
    columns: Sequence[str],
    rows: Iterable[Sequence[str]],
    *,
    numbers: Sequence[str] = (),
) -> Markup:
    """Render a table without its empty columns.

    The first column holds row headers, and the columns in `numbers` are right-aligned.
    """
    rows = list(rows)
    kept = [i for i, _ in enumerate(columns) if i == 0 or any(row[i] for row in rows)]
    columns = [columns[i] for i in kept]
    rows = [[row[i] for i in kept] for row in rows]
    body = [
        tag(
            "tr",
            tag("th", first, scope="row"),
            *(
                tag("td", cell, class_="number" if name in numbers else "")
                for name, cell in zip(columns[1:], cells, strict=True)
            ),
        )
        for first, *cells in rows
    ]
    if not body:
        return Markup()
    head = (
        tag("th", name, scope="col", class_="number" if name in numbers else "")
        if name
        else tag("td")
        for name in columns
    )
    return scrollable(
        caption, tag("table", tag("thead", tag("tr", *head)), tag("tbody", *body), class_="sorts")
    )


def scrollable(name: str, content: str) -> Markup:
    """Wrap wide content in a box that scrolls sideways, also by keyboard."""
    return tag("div", content, class_="wide", role="group", aria_label=name, tabindex="0")


def names(nodes: Sequence[str], shown: str, max_names: int) -> Markup:
    """Render node names. A long list is collapsed under the label `shown`, and cut."""
    if len(nodes) <= _FEW:
        return Markup(" ".join(tag("span", node, class_="name") for node in nodes))
    rest = len(nodes) - max_names
    listed = ", ".join(nodes[:max_names]) + (f", … {rest} more" if rest > 0 else "")
    return tag("details", tag("summary", shown), tag("p", listed, class_="name"))


_FEW = 3


@cache
def _file(name: str) -> str:
    return files(__package__).joinpath(name).read_text(encoding="utf-8")


def _hash(text: str) -> str:
    digest = base64.b64encode(hashlib.sha256(text.encode()).digest()).decode()
    return f"sha256-{digest}"
