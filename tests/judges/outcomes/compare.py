"""Compares a fix's outcome and sentences with the real end."""

import json
import re
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from tests.judges.live.control_plane import Raw
from tests.judges.outcomes.answers import actions, ask, first_promise

AGREES, DIFFERS, NO_PROMISE, OUTDATED = "agrees", "differs", "no promise", "outdated"


class Verdict(NamedTuple):
    name: str
    differences: Sequence[str] = ()
    unsaid: Sequence[str] = ()
    """The real harm that the sentences do not cover."""


def _evictions(outcome: Raw) -> dict[str, Raw]:
    return {"{namespace}/{name}".format(**each["workload"]): each for each in outcome["evictions"]}


def figures(outcome: Raw) -> dict[str, int]:
    return {
        "wanted pods": outcome["wanted"],
        "Ready pods": outcome["ready"],
        **{f"evictions of {name}": len(each["pods"]) for name, each in _evictions(outcome).items()},
        **{f"breaking of budget {name}": 1 for name in outcome["brokenBudgets"]},
    }


def differences(outcome: Raw, end: Raw) -> Iterator[str]:
    """Each real figure must be the promised one, or lie between those of the two promised ends."""
    ends = [outcome, outcome["otherwise"] or outcome]
    promised = [figures(each) for each in ends]
    real = {
        "wanted pods": end["wanted"],
        "Ready pods": end["ready"],
        **{f"evictions of {name}": count for name, count in end["evictions"].items()},
        **{f"breaking of budget {name}": 1 for name in end["brokenBudgets"]},
    }
    for what in real | promised[0] | promised[1]:
        least, most = sorted(each.get(what, 0) for each in promised)
        if not least <= real.get(what, 0) <= most:
            said = least if least == most else f"{least} to {most}"
            yield f"{what}: {real.get(what, 0)}, promised {said}"
    if end["lowestReady"] < (lowest := min(each["lowestReady"] for each in ends)):
        yield f"lowest number of Ready pods: {end['lowestReady']}, promised {lowest}"


def unsaid_harm(fix: Raw, end: Raw) -> Iterator[str]:
    """The sentences must name each workload that has lost pods, and each broken budget.

    A budget has the name of its workload. No pod may stay away that was promised to come back.
    """
    text = " ".join(fix["sentences"])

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
            told = [each[name] for each in ends if name in each]
            if told and all(count > len(each["pods"]) - (each["returning"] or 0) for each in told):
                yield f"{count} pods of {name} do not come back"


def judge(fix: Raw, end: Raw) -> Verdict:
    outcome = fix["outcome"]
    if "failure" in end:
        return Verdict(DIFFERS if outcome else NO_PROMISE, [end["failure"]])
    harm = list(unsaid_harm(fix, end))
    if not outcome or outcome["notChecked"]:
        return Verdict(NO_PROMISE, [], harm)
    found = list(differences(outcome, end))
    return Verdict(DIFFERS if found else AGREES, found, harm)


def replay(record: Raw) -> Verdict:
    """Asks again from the recorded snapshot, and compares the answer with the recorded end."""
    with tempfile.TemporaryDirectory() as folder:
        (file := Path(folder) / "snapshot.json").write_text(json.dumps(record["snapshot"]))
        fix = first_promise(ask(*record["question"], "-f", str(file)))
    return judge(fix, record["end"]) if actions(fix) == record["actions"] else Verdict(OUTDATED)
