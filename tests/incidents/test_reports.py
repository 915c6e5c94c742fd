"""Public reports of Pending pods, stuck upgrades and drains, each rebuilt as a small cluster.

A case names its source, the truth, and patterns: `first` for the first three lines, `screen` for
the whole answer, `fix` for the numbered fixes, and `never` for what it must not say. `first_fix`
is the approach of fix 1, followed by the codes of its steps. Truths and
patterns are model-labelled. A case without a `url` is invented. `unsolved` marks a known gap.
"""

import json
import re
import tomllib

import pytest

from tests.form import flat, without_reports
from tests.questions import REPORTS, answer_to


def numbered_fixes(screen):
    found = re.search(r"^What to do.*?\n(\s+1\. .*?)(?=^Avoid|\Z)", screen, re.M | re.S)
    return found[1] if found else ""


CASES = {path.stem: tomllib.loads(path.read_text()) for path in sorted(REPORTS.glob("*.toml"))}


def marked(name):
    reason = CASES[name].get("unsolved")
    return (
        pytest.param(name, marks=pytest.mark.xfail(reason=reason, strict=True)) if reason else name
    )


@pytest.mark.parametrize("name", [marked(name) for name in CASES])
def test_answer_names_the_reported_cause(name):
    case = CASES[name]

    code, out, err = answer_to(f"reports/{name}")

    parts = {
        "first": " ".join([line for line in (out or err).splitlines() if line.strip()][:3]),
        "screen": out + err,
        "fix": numbered_fixes(out),
    }
    assert code in ([case["exit"]] if "exit" in case else [0, 1])
    assert [
        (key, pattern)
        for key, part in parts.items()
        for pattern in case.get(key, ())
        if not re.search(pattern, flat(part))
    ] == []
    claims = flat(without_reports(out) + err)
    assert [each for each in case.get("never", ()) if re.search(each, claims)] == []


def kind_of_first_fix(report):
    fixes = next(
        (explanation["fixes"] for explanation in report["explanations"]), report["creationFixes"]
    )
    first = fixes["items"][0]
    return [first["approach"], *(step["code"] for step in first["steps"])]


@pytest.mark.parametrize("name", [name for name in CASES if "first_fix" in CASES[name]])
def test_first_fix_is_of_the_right_kind(name):
    report = json.loads(answer_to(f"reports/{name}", "-o", "json").out)

    assert kind_of_first_fix(report) == CASES[name]["first_fix"]
