"""An option whose Run rows `try` can read ends there as its card has promised."""

import json
import re

import pytest

from tests.harms import fixes_of
from tests.questions import QUESTIONS, answer_to, ask, shared_reading

_OF_THE_CLUSTER = ("-f", "--complete", "--feature-gate")
_OF_LATER_PODS = re.compile(r"kubectl patch (cronjob|\w+\.[\w.]+)/")
_AFTER_OTHER_FIX = "assumes that the fix above has worked"
KNOWN_FAULTS = {
    "reports/node-pool-at-cpu-limit": pytest.mark.xfail(
        strict=True, reason="try leaves an Argo Rollout that no command names in its timed pause"
    )
}
ASKED = [
    name for name, words in QUESTIONS.items() if words[0] in ("why", "preempt", "simulate-drain")
]


def cluster_options(words):
    pairs = zip(("", *words), words, strict=False)
    return [word for before, word in pairs if before == "-f" or word.startswith(_OF_THE_CLUSTER)]


def with_the_drain(script, fix, words):
    """Add the drain that a fix is made before, with the flags that it asks for."""
    if words[0] != "simulate-drain" or "kubectl drain" in script:
        return script
    own = [word for word in words[1:] if word not in cluster_options(words)]
    own += re.findall(r"--[\w-]+", fix["action"])
    return f"{script}\nkubectl drain {' '.join(own)}"


def script_of(fix):
    """Return the Run rows of a simulated fix, unless a person has to do a part of it."""
    is_whole = all(step["command"] and not step["byHand"] for step in fix["steps"])
    is_promised = fix["outcome"] and not fix["outcome"]["notChecked"] and not fix["isEstimate"]
    needs_other_fix = any(row["text"] == _AFTER_OTHER_FIX for row in fix["rows"])
    lines = [line for row in fix["rows"] if row["label"] == "Run" for line in row["lines"]]
    return "\n".join(lines) if is_whole and is_promised and not needs_other_fix else ""


def by_workload(effects):
    return {"/".join(each["workload"].values()): each for each in effects}


def broken_promises(fix, report):
    """Yield the counts of Ready pods that no order of events in `try` has as promised."""
    if (
        fix["outcome"]["drain"]
        and fix["outcome"]["reachesGoal"]
        and report["outcome"] in ("stuck", "refused")
    ):
        yield f"the goal was promised, and try says: {report['message']}"
    if _OF_LATER_PODS.search(script_of(fix)):  # `try` tests those pods, but has no table of them
        yield from [report["message"]] if report["outcome"] == "stuck" else []
        return
    promised, found = by_workload(fix["effects"]), by_workload(report["effects"])
    for workload in sorted({*promised, *found}):
        one, other = promised.get(workload), found.get(workload)
        before = (one or other)["before"]
        for moment in ("lowest", "after"):
            same = {"min": before, "max": before}
            first, second = (each[moment] if each else same for each in (one, other))
            is_gain = not one and second["min"] >= before  # a card need not name who else gains
            if (first["max"] < second["min"] or second["max"] < first["min"]) and not is_gain:
                yield f"{workload}, {moment}: {first} was promised, and try has {second}"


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
