"""Compares what a fix promises with what `try` says of its commands, both as JSON."""

import re

import pytest

_OF_THE_CLUSTER = ("-f", "--complete", "--feature-gate")
_OF_LATER_PODS = re.compile(r"kubectl patch (cronjob|\w+\.[\w.]+)/")
_AFTER_OTHER_FIX = "assumes that the fix above has worked"
KNOWN_FAULTS = {
    "reports/node-pool-at-cpu-limit": pytest.mark.xfail(
        strict=True, reason="try leaves an Argo Rollout that no command names in its timed pause"
    )
}


def cluster_options(words):
    pairs = zip(("", *words), words, strict=False)
    return [word for before, word in pairs if before == "-f" or word.startswith(_OF_THE_CLUSTER)]


def script_of(fix):
    """Return the Run rows of a simulated fix, unless a person has to do a part of it."""
    is_whole = all(step["command"] and not step["byHand"] for step in fix["steps"])
    is_promised = fix["outcome"] and not fix["outcome"]["notChecked"] and not fix["isEstimate"]
    needs_other_fix = any(row["text"] == _AFTER_OTHER_FIX for row in fix["rows"])
    lines = [line for row in fix["rows"] if row["label"] == "Run" for line in row["lines"]]
    return "\n".join(lines) if is_whole and is_promised and not needs_other_fix else ""


def script_to_try(fix):
    """Return the commands of a fix that stands alone and needs only kubectl; else ""."""
    script = script_of(fix)
    programs = set(re.findall(r"(?m)^([a-z][\w-]*) ", script))
    has_placeholder = re.search(r"\b([A-Z]+_[A-Z_]+|SIZE|VALUE)\b", script)
    is_kubectl = "kubectl" in programs and programs <= {"kubectl", "printf", "sleep"}
    return script if is_kubectl and not has_placeholder else ""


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
