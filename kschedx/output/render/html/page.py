"""The HTML document around every report, and the elements that several reports use.

A page is a single file that needs no network: page.css and page.js are embedded in it. It begins
with the report's "card", which is the short answer that a terminal shows. The helpers for sections,
paragraphs and tables return nothing for empty content, so that callers need not check for it.
"""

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

    `source` names the input for the footer, such as "context prod". `title` is a line above the
    card that says what the question was.
    """
    style = _read_asset("page.css")
    script = _read_asset("page.js")
    # The page shows untrusted text from the cluster. In case any of it is not escaped, the browser
    # may use only this style sheet and this script, and may load nothing.
    policy = (
        f"default-src 'none'; style-src '{_csp_hash(style)}'; script-src '{_csp_hash(script)}'; "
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
    title_line = tag("p", title or "kschedx", class_="about")
    main = tag("main", title_line, render_card(card, source=source), *content)
    body = tag("body", main, tag("script", Markup(script)))
    return f"<!doctype html>\n{tag('html', head, body, lang='en')}\n"


def section(heading: str, *content: str, level: int = 2) -> Markup:
    """Render a section with a heading, or nothing if the content is empty."""
    body = concatenate(content)
    return tag("section", tag(f"h{level}", heading), body) if body else Markup()


def render_omitted_count(count: int, noun: str) -> str:
    """Render a note such as "and 2 more nodes", or nothing if none are left out."""
    return tag("p", f"and {format_count(count, f'more {noun}')}", class_="quiet") if count else ""


def paragraphs(items: Iterable[Paragraph]) -> Markup:
    """Render (heading, text) pairs, each with its heading beside it; nothing if there are none.

    A text whose heading is empty, or is the same as the previous one, goes under that heading.
    """
    groups: list[tuple[str, list[str]]] = []
    for heading, text in items:
        if groups:
            previous_heading, previous_texts = groups[-1]
            if heading in ("", previous_heading):
                previous_texts.append(text)
                continue
        groups.append((heading, [text]))
    elements = [
        tag("div", tag("dt", heading), *(tag("dd", text) for text in texts))
        for heading, texts in groups
    ]
    return tag("dl", *elements) if elements else Markup()


def table(
    caption: str,
    columns: Sequence[str],
    rows: Iterable[Sequence[str]],
    *,
    numbers: Sequence[str] = (),
) -> Markup:
    """Render a table without its empty columns; nothing if there are no rows.

    The first column holds row headers, and the columns named in `numbers` are right-aligned.
    `caption` is the table's name for screen readers.
    """
    all_rows = list(rows)
    if not all_rows:
        return Markup()
    kept_indexes = [index for index in range(len(columns)) if any(row[index] for row in all_rows)]

    def css_class(index: int) -> str:
        return "number" if columns[index] in numbers else ""

    header_cells = []
    for index in kept_indexes:
        if columns[index]:
            header_cells.append(tag("th", columns[index], scope="col", class_=css_class(index)))
        else:
            header_cells.append(tag("td"))
    body_rows = []
    for row in all_rows:
        cells = [tag("td", row[index], class_=css_class(index)) for index in kept_indexes]
        if header := row[kept_indexes[0]]:
            cells[0] = tag("th", header, scope="row", class_=css_class(kept_indexes[0]))
        body_rows.append(tag("tr", *cells))
    head = tag("thead", tag("tr", *header_cells))
    # page.js lets the reader sort each table that has the class "sorts".
    return scrollable(caption, tag("table", head, tag("tbody", *body_rows), class_="sorts"))


def scrollable(name: str, content: str) -> Markup:
    """Wrap wide content in a box that scrolls sideways. `name` labels it for screen readers."""
    return tag("div", content, class_="wide", role="group", aria_label=name, tabindex="0")


def name_list(nodes: Sequence[str], summary: str, max_names: int) -> Markup:
    """Render the names of nodes or pods.

    A long list is collapsed under the text `summary`, and is cut after `max_names` names.
    """
    if len(nodes) <= _MAX_UNCOLLAPSED_NAMES:
        return Markup(" ".join(tag("span", node, class_="name") for node in nodes))
    omitted = len(nodes) - max_names
    text = ", ".join(nodes[:max_names])
    if omitted > 0:
        text += f", … {omitted} more"
    return tag("details", tag("summary", summary), tag("p", text, class_="name"))


_MAX_UNCOLLAPSED_NAMES = 3


@cache
def _read_asset(name: str) -> str:
    return files(__package__).joinpath(name).read_text(encoding="utf-8")


def _csp_hash(text: str) -> str:
    """Return the hash with which a Content-Security-Policy allows an inline script or style."""
    digest = base64.b64encode(hashlib.sha256(text.encode()).digest()).decode()
    return f"sha256-{digest}"
