"""Renders fixes as HTML. Each fix shows whom to ask for it, its effect and its commands."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from kschedx.fixes.fix import Fix, Fixes
from kschedx.render.html.markup import Markup, concatenate, tag
from kschedx.render.html.page import section


def fixes_section(
    fixes: Fixes, waiting: str, numbers: Sequence[int] = (), *, level: int = 2
) -> Markup:
    """Render the fixes in the recommended order, followed by the harmful fixes to avoid.

    `waiting` is advice on whether waiting would help. It is shown above the fixes. The fixes are
    numbered from 1, unless `numbers` gives their numbers. `level` is the level of the HTML heading.
    """
    stopped = f"stopped after {fixes.replays} replays; other changes may help too"
    return section(
        fixes.message,
        tag("p", waiting) if waiting else "",
        fix_list(fixes.items, numbers=numbers),
        harmful_fix_list(fixes.avoid),
        tag("p", stopped, class_="quiet") if fixes.limit_hit else "",
        level=level,
    )


def fix_list(fixes: Sequence[Fix], more: Sequence[str] = (), numbers: Sequence[int] = ()) -> Markup:
    """Render the fixes as a numbered HTML list.

    `more` has one piece of extra content to show with each fix. The fixes are numbered from 1,
    unless `numbers` gives their numbers.
    """
    if not fixes:
        return Markup()
    cards = (
        tag(
            "li",
            _card(number, fix),
            more[place] if more else "",
            data_number=str(number),
        )
        for place, (number, fix) in enumerate(
            zip(numbers or range(1, len(fixes) + 1), fixes, strict=True)
        )
    )
    return tag("ol", *cards, class_="fixes")


def _card(number: int, fix: Fix) -> Markup:
    by_hand = dict.fromkeys(step.by_hand for step in fix.steps if step.by_hand)
    return concatenate(
        (
            tag("p", fix.message, class_="do"),
            tag("p", tag("b", "Ask first "), fix.ask) if fix.ask else "",
            tag("p", tag("b", "Then "), fix.result) if fix.result else "",
            *(tag("p", line, class_="quiet") for line in by_hand),
            commands(fix.commands, f"Copy the commands of fix {number}"),
        )
    )


def commands(lines: Sequence[str], name: str) -> Markup:
    """Render shell commands, one per line, with a Copy button.

    The button works only with JavaScript.
    """
    if not lines:
        return Markup()
    button = tag("button", "Copy", type="button", class_="copy", aria_label=name, hidden=True)
    return tag("div", button, tag("pre", tag("code", "\n".join(lines))), class_="commands")


def simulated_section(
    fixes: Sequence[Fix], avoid: Sequence[Fix], more: Sequence[str] = ()
) -> Markup:
    """Render the fixes that would let a rollout or drain complete.

    They are followed by the harmful fixes in `avoid`.
    """
    heading = (
        "What would help (each simulated)"
        if fixes
        else "What would help: nothing that does no harm"
    )
    return section(heading, fix_list(fixes, more), harmful_fix_list(avoid))


def harmful_fix_list(fixes: Iterable[Fix]) -> Markup:
    """Render a list of the fixes that would work but are harmful."""
    items = [tag("li", tag("b", "Don't "), f"{fix.message}: {fix.harm}") for fix in fixes]
    return tag("ul", *items, class_="avoid") if items else Markup()
