"""The lists in docs/reference/fix-rules.md are those of the code.

To write them anew: `python -m tests.advice.test_fixes_page`.
"""

import inspect
import re
from pathlib import Path

from kschedx.advice.order import PREFERENCES
from kschedx.advice.remedy_kinds import RemedyKind, Side
from kschedx.advice.rules import FIX_RULES

PAGE = Path(__file__).parents[2] / "docs" / "reference" / "fix-rules.md"
GENERATED = re.compile(r"(<!-- generated: (\w+) -->\n).*?(<!-- end -->)", re.S)
SIDES = {Side.WORKLOAD: "workload", Side.CLUSTER: "cluster", Side.NEIGHBOURS: "other pods"}


def rule_table(*, keeps_detail):
    rows = (
        f"| `{r.name}` | {r.reason} |" for r in FIX_RULES if r.keeps_fix_in_details == keeps_detail
    )
    return ["| rule | why the fix is left out |", "|---|---|", *rows]


def preference_list():
    texts = (" ".join(inspect.getdoc(each).split()) for each in PREFERENCES)
    return [f"{number}. {text}" for number, text in enumerate(texts, 1)]


def remedy_table():
    rows = (f"| `{k.name.lower().replace('_', '-')}` | {SIDES[k.side]} |" for k in RemedyKind)
    return ["| `remedyKind` | changes |", "|---|---|", *rows]


def with_current_lists(page):
    lists = {
        "details": rule_table(keeps_detail=True),
        "dropped": rule_table(keeps_detail=False),
        "preferences": preference_list(),
        "remedies": remedy_table(),
    }
    assert {name for _, name, _ in GENERATED.findall(page)} == set(lists)
    return GENERATED.sub(lambda m: m[1] + "\n".join([*lists[m[2]], m[3]]), page)


def test_lists_on_the_page_are_current():
    page = PAGE.read_text(encoding="utf-8")

    assert page == with_current_lists(page), "run `make generated`"


if __name__ == "__main__":
    PAGE.write_text(with_current_lists(PAGE.read_text(encoding="utf-8")), encoding="utf-8")
