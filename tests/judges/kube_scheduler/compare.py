#!/usr/bin/env python3
"""Compare two verdict files: compare.py CASES WANT GOT [--show N] [--fields A,B,...].

CASES, WANT and GOT are JSON lines (plain or .gz). WANT is what the real kube-scheduler said.
Prints every kind of difference with its count, the first N differing cases in full, and closes
with 'N passed, M failed'. Exit status 1 when anything differs.

What must be equal: preEnqueue, preFilter and preFilterNodes, every node's code, plugin and
reasons (as a sorted list), every plugin's weighted score and the total, the whole message,
preemption eligibility and its reason, every candidate node with its victims and its count of
violated disruption budgets, and the nominated node; --fields narrows that to the fields named.
Where the scheduler itself draws between equals, GOT names exactly the equals: 'selected' is the
set of top scorers (or the one node that was taken unscored), 'nominated' the set of nodes that
tie, 'equals' the pods that may be evicted instead of a candidate's victims because they have the
same priority and start time: then these pods, and less important ones, may differ. The node that a
1.37 message names after a successful dry run may be any of the nominated.

schedulerError means that the cycle was aborted: then only the message counts. Where it depends on
the order in which nodes are tried, WANT lists every message seen in 'messages' and GOT has one of
them. 'released' are the device claims that may be given back after a failure. 'allocations' are the
devices chosen on each fitting node; they count with --allocations, for 1.36 and newer: until then
the scheduler takes any that fit.

No case is skipped. If the judge has an 'error' instead of a verdict, for example for an invalid
configuration, GOT must have an 'error' too.
"""

import argparse
import collections
import gzip
import json
import re
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

Object = dict[str, Any]
Difference = tuple[str, object, object]

NOMINATING = re.compile(r"found a potential placement for pod on node (\S+), preempting")


def lines(path: str) -> list[Object]:
    """Read JSON lines."""
    with gzip.open(path, "rt") if path.endswith(".gz") else Path(path).open() as file:
        return [json.loads(line) for line in file if line.strip()]


def differences(
    case: Object, want: Object, got: Object, *, allocations: bool = False
) -> Iterator[Difference]:
    """Yield (field, wanted, found) for each field that differs."""
    error = want.get("error", "")
    if error.startswith("running "):  # how early recordings state a schedulerError
        want = {"schedulerError": True, "message": error}
    judged = want.get("message") or want.get("nodes")
    refused = "" if judged else error
    if refused or got.get("error"):
        if not (refused and got.get("error")):
            yield "error", refused, got.get("error") or got.get("message")
        return
    if bool(want.get("schedulerError")) != bool(got.get("schedulerError")):
        yield "schedulerError", want.get("message"), got.get("message")
        return
    if want.get("schedulerError"):
        messages = want.get("messages") or [want["message"]]
        if got.get("message") not in messages:
            yield "message", messages, got.get("message")
        return
    yield from _in_filters(want, got)
    yield from _in_scores(want, got)
    yield from _in_selected(want, got)
    yield from _in_message(want, got)
    yield from _in_preemption(case, want, got)
    if allocations:
        yield from _in_allocations(want, got)


def _in_filters(want: Object, got: Object) -> Iterator[Difference]:
    for field in ("preEnqueue", "preFilter"):
        a, b = _verdict(want.get(field)), _verdict(got.get(field))
        if a != b:
            yield field, a, b
    if sorted(want.get("preFilterNodes") or []) != sorted(got.get("preFilterNodes") or []):
        yield "preFilterNodes", want.get("preFilterNodes"), got.get("preFilterNodes")
    wanted, found = want.get("nodes") or {}, got.get("nodes") or {}
    for name in sorted(set(wanted) | set(found)):
        a, b = _verdict(wanted.get(name)), _verdict(found.get(name))
        if a != b:
            yield "nodes", (name, a), (name, b)


def _verdict(verdict: Object | None) -> tuple[object, ...] | None:
    if verdict is None:
        return None
    reasons = tuple(sorted(verdict.get("reasons") or []))
    return verdict.get("code"), verdict.get("plugin") or "", reasons


def _in_scores(want: Object, got: Object) -> Iterator[Difference]:
    wanted, found = want.get("scores") or {}, got.get("scores") or {}
    for name in sorted(set(wanted) | set(found)):
        a = {k: v for k, v in (wanted.get(name) or {}).items() if v}
        b = {k: v for k, v in (found.get(name) or {}).items() if v}
        if a != b:
            keys = [k for k in sorted(set(a) | set(b)) if a.get(k) != b.get(k)]
            yield "scores", (name, {k: a.get(k) for k in keys}), (name, {k: b.get(k) for k in keys})


def _in_selected(want: Object, got: Object) -> Iterator[Difference]:
    allowed, found = set(want.get("selected") or []), set(got.get("selected") or [])
    scores = want.get("scores") or {}
    if scores and allowed:
        best = max(score["total"] for score in scores.values())
        top = {name for name, score in scores.items() if score["total"] == best}
        if allowed <= top and found != allowed:
            allowed = top
    if found != allowed:
        yield "selected", sorted(allowed), sorted(found)


def _in_message(want: Object, got: Object) -> Iterator[Difference]:
    nominated = set(want.get("nominated") or []) | set(got.get("nominated") or [])

    def text(message: str | None) -> str | None:
        match = NOMINATING.search(message or "")
        if message and match and match.group(1) in nominated:
            return message.replace(match.group(1), "NOMINATED", 1)
        return message or None

    if text(want.get("message")) != text(got.get("message")):
        yield "message", want.get("message"), got.get("message")


def _in_preemption(case: Object, want: Object, got: Object) -> Iterator[Difference]:
    for field in ("preemptionEligible", "preemptionEligibleReason", "released"):
        if (want.get(field) or None) != (got.get(field) or None):
            yield field, want.get(field), got.get(field)
    importance = _importance(case)
    candidates = want.get("candidates") or {}, got.get("candidates") or {}
    for name in sorted(set(candidates[0]) | set(candidates[1])):
        a, b = candidates[0].get(name), candidates[1].get(name)
        if not _same_victims(importance, a, b):
            yield "candidates", (name, a), (name, b)
    wanted, found = set(want.get("nominated") or []), set(got.get("nominated") or [])
    if wanted != found and not (len(wanted) > 1 and wanted <= found):
        yield "nominated", want.get("nominated"), got.get("nominated")


def _in_allocations(want: Object, got: Object) -> Iterator[Difference]:
    found = got.get("allocations") or {}
    for name, devices in (want.get("allocations") or {}).items():
        if devices != found.get(name):
            yield "allocations", (name, devices), (name, found.get(name))


def _importance(case: Object) -> dict[str, tuple[int, str]]:
    """Each pod's priority and start time: the smallest is the most important."""
    return {
        f"{each['metadata'].get('namespace', 'default')}/{each['metadata']['name']}": (
            -each["spec"].get("priority", 0),
            each.get("status", {}).get("startTime") or "not started",
        )
        for each in case["objects"]
        if each["kind"] == "Pod"
    }


def _same_victims(
    importance: dict[str, tuple[int, str]], want: Object | None, got: Object | None
) -> bool:
    if want is None or got is None:
        return False
    equals = [importance[pod] for pod in got.get("equals") or []]
    if not equals:
        return (want["pdbViolations"], set(want["pods"])) == (
            got["pdbViolations"],
            set(got["pods"]),
        )
    certain = [
        {pod for pod in each["pods"] if importance[pod] < min(equals)} for each in (want, got)
    ]
    return certain[0] == certain[1]


def main(argv: Sequence[str]) -> int:
    """Compare the files and print what differs."""
    parser = argparse.ArgumentParser(prog="compare.py", description="Compare two verdict files.")
    for name in ("cases", "want", "got"):
        parser.add_argument(name, type=lines)
    parser.add_argument("--show", type=int, default=5)
    parser.add_argument("--fields", type=lambda text: set(text.split(",")) | {"error"})
    parser.add_argument("--allocations", action="store_true")
    given = parser.parse_args(argv)
    # A version's verdicts may cover only the first cases of a family.
    cases = given.cases[: len(given.want)]
    by_id = {verdict["id"]: verdict for verdict in given.got}
    counts: collections.Counter[str] = collections.Counter()
    failed = 0
    out = []
    for case, want in zip(cases, given.want, strict=True):
        got = by_id.get(case["id"], {"error": "no verdict"})
        found = differences(case, want, got, allocations=given.allocations)
        shown = [each for each in found if given.fields is None or each[0] in given.fields]
        if not shown:
            continue
        failed += 1
        counts.update({field for field, _, _ in shown})
        if failed <= given.show:
            out.append(f"--- {case['id']}")
            out += [f"  {field}\n    want {a}\n    got  {b}" for field, a, b in shown[:6]]
    out += [f"{field}: {count} cases" for field, count in counts.most_common()]
    out.append(f"{len(cases) - failed} passed, {failed} failed")
    sys.stdout.writelines(line + "\n" for line in out)
    return 1 if failed else 0


if __name__ == "__main__":
    raise SystemExit(main(sys.argv[1:]))
