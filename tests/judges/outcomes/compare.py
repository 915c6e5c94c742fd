"""Compares a fix's outcome and screen with the real end."""

import json
import math
import re
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from tests.judges.live.control_plane import Raw
from tests.judges.outcomes.answers import actions, ask, numbered_fixes, write_files
from tests.lines import fix_sentences

AGREES, DIFFERS, NO_PROMISE, OUTDATED = "agrees", "differs", "no promise", "outdated"
_ALL_EVICTIONS = "evictions in all"


class Verdict(NamedTuple):
    name: str
    differences: Sequence[str] = ()
    unsaid: Sequence[str] = ()
    """The real harm that the sentences do not cover."""


def _key(workload: Raw) -> str:
    return "{namespace}/{name}".format(**workload)


def _evictions(outcome: Raw) -> dict[str, Raw]:
    return {_key(each["workload"]): each for each in outcome["evictions"]}


def figures(outcome: Raw) -> dict[str, int]:
    return {
        "wanted pods": outcome["wanted"],
        "Ready pods": outcome["ready"],
        **{f"evictions of {name}": len(each["pods"]) for name, each in _evictions(outcome).items()},
        **{f"breaking of budget {name}": 1 for name in outcome["brokenBudgets"]},
    }


def _losses(outcome: Raw) -> dict[str, Raw]:
    """The ranges of evictions, by workload."""
    return {_key(each["workload"]): each for each in (outcome["harmRange"] or {}).get("losses", ())}


def _at_risk(outcome: Raw) -> set[str]:
    """The workloads of which the sentences say that they may lose pods, without a number."""
    return set(map(_key, outcome["evictedInstead"])) - _losses(outcome).keys()


def promised_ranges(outcome: Raw) -> dict[str, tuple[float, float]]:
    """The least and the most of each figure. One that is missing is promised to be 0."""
    one, other = figures(outcome), figures(outcome["otherwise"] or outcome)
    pairs = {what: (one.get(what, 0), other.get(what, 0)) for what in one | other}
    ranges = {what: (min(pair), max(pair)) for what, pair in pairs.items()}
    if harm := outcome["harmRange"]:
        moved = {_key(e["workload"]): len(e["pods"]) for e in outcome["evictions"] if e["isMove"]}
        for name, loss in _losses(outcome).items():
            more = moved.get(name, 0)
            ranges[f"evictions of {name}"] = loss["fewest"] + more, loss["most"] + more
        more = sum(moved.values())
        ranges[_ALL_EVICTIONS] = harm["fewest"] + more, harm["most"] + more
        ranges |= {f"breaking of budget {name}": (0, 1) for name in harm["budgetsAtRisk"]}
        ranges |= {f"evictions of {name}": (0, math.inf) for name in _at_risk(outcome)}
    return ranges


def differences(outcome: Raw, end: Raw) -> Iterator[str]:
    """Each real figure must be the promised one, or lie in the promised range."""
    promised = promised_ranges(outcome)
    real = {
        "wanted pods": end["wanted"],
        "Ready pods": end["ready"],
        "pods that are left over": end.get("leftOver", 0),
        **{f"evictions of {name}": count for name, count in end["evictions"].items()},
        **{f"breaking of budget {name}": 1 for name in end["brokenBudgets"]},
    }
    if _ALL_EVICTIONS in promised:
        real[_ALL_EVICTIONS] = sum(end["evictions"].values())
    for what in real | promised:
        least, most = promised.get(what, (0, 0))
        if not least <= real.get(what, 0) <= most:
            said = least if least == most else f"{least} to {most}"
            yield f"{what}: {real.get(what, 0)}, promised {said}"
    if end["lowestReady"] < (lowest := outcome["lowestReady"]):
        yield f"lowest number of Ready pods: {end['lowestReady']}, promised {lowest}"


def unsaid_harm(fix: Raw, end: Raw) -> Iterator[str]:
    """The sentences must name each workload that has lost pods, and each broken budget.

    A budget has the name of its workload. No pod may stay away that was promised to come back.
    """
    text = " ".join(fix.get("shown") or fix_sentences(fix))

    def is_named(key: str) -> bool:
        return bool(re.search(rf"\b{key.partition('/')[2]}\b", text))

    for name in end["evictions"] | end["lost"]:
        if not is_named(name):
            yield f"{name} loses pods"
    for name in end["brokenBudgets"]:
        if not (is_named(name) and re.search(r"(?<!no disruption )(?<!no )budget", text, re.I)):
            yield f"budget {name} breaks"
    if outcome := fix["outcome"]:
        ends = [_evictions(each) for each in (outcome, outcome["otherwise"] or outcome)]
        for name, count in end["lost"].items():
            told = [len(e[name]["pods"]) - (e[name]["returning"] or 0) for e in ends if name in e]
            told += [loss["mostPending"] for loss in filter(None, [_losses(outcome).get(name)])]
            if told and count > max(told):
                yield f"{count} pods of {name} do not come back"
        gone = sum(end["lost"].get(name, 0) for name in _losses(outcome))
        if outcome["harmRange"] and gone > outcome["harmRange"]["mostPending"]:
            yield f"{gone} pods in all do not come back"


def judge(fix: Raw, end: Raw) -> Verdict:
    outcome = fix["outcome"]
    if end.get("decoyRequests"):
        return Verdict(DIFFERS, [f"the other cluster is asked: {end['decoyRequests'][0]}"])
    if "failure" in end:
        return Verdict(DIFFERS if outcome else NO_PROMISE, [end["failure"]])
    harm = list(unsaid_harm(fix, end))
    if not outcome or outcome["notChecked"]:
        return Verdict(NO_PROMISE, [], harm)
    found = list(differences(outcome, end))
    return Verdict(DIFFERS if found else AGREES, found, harm)


def replay(record: Raw) -> Verdict:
    """Asks again from the recorded snapshot, and compares the answer with the recorded end."""
    with tempfile.TemporaryDirectory() as name:
        files = {"snapshot.json": json.dumps(record["snapshot"]), **record.get("files", {})}
        write_files(files, Path(name))
        answer = ask([*record["question"], "-f", "snapshot.json"], Path(name))
    fixes = answer.promise, *numbered_fixes(answer.report)  # it may have become a later one
    fix = next((each for each in fixes if actions(each) == record["actions"]), None)
    return judge(fix, record["end"]) if fix else Verdict(OUTDATED)
