"""An option whose Run rows `try` can read ends there as its card has promised."""

import json
import re

import pytest

from tests.advice.promises import KNOWN_FAULTS, broken_promises, cluster_options, script_of
from tests.harms import fixes_of
from tests.questions import QUESTIONS, answer_to, ask, shared_reading

ASKED = [
    name for name, words in QUESTIONS.items() if words[0] in ("why", "preempt", "simulate-drain")
]


def with_the_drain(script, fix, words):
    """Add the drain that a fix is made before, with the flags that it asks for."""
    if words[0] != "simulate-drain" or "kubectl drain" in script:
        return script
    own = [word for word in words[1:] if word not in cluster_options(words)]
    own += re.findall(r"--[\w-]+", fix["action"])
    return f"{script}\nkubectl drain {' '.join(own)}"


def tried(name):
    """Yield each option of a case that `try` can read and check, with the report of `try`."""
    out = answer_to(name, "-o", "json").out
    for fix in fixes_of(json.loads(out)) if out else ():
        if not (script := script_of(fix)).startswith("kubectl "):
            continue
        # Some fixes beside a drain are for a pod that it has already evicted.
        if bool(fix["outcome"]["drain"]) == (QUESTIONS[name][0] == "simulate-drain"):
            with shared_reading():
                options = *cluster_options(QUESTIONS[name]), "--no-fixes", "-o", "json"
                answer = ask("try", *options, with_the_drain(script, fix, QUESTIONS[name]))
            assert answer.code in (0, 1, 2), (script, answer.err)
            if answer.code != 2 and (report := json.loads(answer.out))["outcome"] != "not-checked":
                yield fix, report


@pytest.mark.law
@pytest.mark.parametrize("name", [pytest.param(n, marks=KNOWN_FAULTS.get(n, ())) for n in ASKED])
def test_option_ends_as_promised(name):
    broken = {fix["action"]: [*broken_promises(fix, report)] for fix, report in tried(name)}

    assert {action: texts for action, texts in broken.items() if texts} == {}


def test_law_notices_a_broken_promise():
    fix, report = next(tried("incidents/quota-refuses-third-pod"))

    assert [*broken_promises(fix, report)] == []
    assert [*broken_promises(fix, report | {"effects": []})] != []
