"""Compare Kueue verdicts.

python -m tests.judges.kueue.compare CASES WANT GOT [--show N] [--fields a,b]

WANT is what the oracle printed, GOT is in the same form. Every outcome in GOT has to be one of
WANT's. Files may be .gz.
Fields: state, podSets, message, preempts, evicted, clusterQueues, later. Without `later` only the
first round counts.
"""

import argparse
import collections
import fractions
import gzip
import json
import re

UNITS = {
    "": 1,
    "m": fractions.Fraction(1, 1000),
    "k": 10**3,
    "M": 10**6,
    "G": 10**9,
    "T": 10**12,
    "Ki": 2**10,
    "Mi": 2**20,
    "Gi": 2**30,
    "Ti": 2**40,
}
FIELDS = ("state", "podSets", "message", "preempts", "evicted", "clusterQueues", "later")


def lines(path):
    with (gzip.open if str(path).endswith(".gz") else open)(path, "rt") as f:
        return [json.loads(line) for line in f if line.strip()]


def quantity(q):
    m = re.fullmatch(r"([0-9.]+)([a-zA-Z]*)", str(q))
    return str(fractions.Fraction(m[1]) * UNITS[m[2]]) if m and m[2] in UNITS else q


def pod_sets(answer):
    return [
        {
            "name": p.get("name"),
            "count": p.get("count"),
            "flavors": p.get("flavors") or {},
            "usage": {r: quantity(q) for r, q in (p.get("usage") or {}).items()},
        }
        for p in answer.get("podSets") or []
    ]


def values(d, *keys):
    """An empty value is the same as none."""
    return [d.get(key) or None for key in keys]


def rounds(want, got, fields, where):
    """Yield (field, place, wanted, found) for what differs in one round."""
    wanted, found = want.get("workloads") or {}, got.get("workloads") or {}
    for name in sorted(wanted.keys() | found.keys()):
        a, b = wanted.get(name, {}), found.get(name, {})
        if b.get("message") in a.get("messages", ()):
            a = a | {"message": b["message"]}
        pairs = {
            "state": [values(x, "state", "clusterQueue", "checks") for x in (a, b)],
            "podSets": [pod_sets(x) for x in (a, b)],
            "message": [values(x, "reason", "message") for x in (a, b)],
            "preempts": [x.get("preempts") or {} for x in (a, b)],
        }
        yield from (
            (field, where + name, *pair)
            for field, pair in pairs.items()
            if field in fields and pair[0] != pair[1]
        )
    if "evicted" in fields:
        yield from entries("evicted", where, want, got, "reason", "message")


def entries(field, where, want, got, *keys):
    wanted, found = want.get(field) or {}, got.get(field) or {}
    for name in sorted(wanted.keys() | found.keys()):
        a, b = (values(x[name], *keys) if name in x else None for x in (wanted, found))
        if a != b:
            yield field, where + name, a, b


def outcomes(want, got, fields):
    yield from rounds(want, got, fields, "")
    if "clusterQueues" in fields:
        yield from entries(
            "clusterQueues", "", want, got, "reason", "message", "weightedShare", "waiting"
        )
    if "later" in fields:
        wanted, found = want.get("later") or [], got.get("later") or []
        for n, (a, b) in enumerate(zip(wanted, found, strict=False), 1):
            yield from (
                ("later", f"{place} ({field})", x, y)
                for field, place, x, y in rounds(a, b, fields, f"round {n}: ")
            )
        a, b = [len(wanted), bool(want.get("endless"))], [len(found), bool(got.get("endless"))]
        if a != b:
            yield "later", "rounds, endless", a, b


def differences(want, got, fields):
    """For the first outcome that is wrong: how it differs from the nearest right one."""
    if want.get("error"):
        return [("error", "the oracle has no verdict", want["error"], None)]
    if got.get("error") or not got.get("outcomes"):
        return [("error", "", None, got.get("error") or "no outcome")]
    nearest = (
        min((list(outcomes(w, o, fields)) for w in want["outcomes"]), key=len)
        for o in got["outcomes"]
    )
    return next((diffs for diffs in nearest if diffs), [])


def main():
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    for name in ("cases", "want", "got"):
        parser.add_argument(name)
    parser.add_argument("--show", type=int, default=5)
    parser.add_argument("--fields", type=lambda s: s.split(","), default=FIELDS)
    args = parser.parse_args()
    if unknown := set(args.fields) - set(FIELDS):
        parser.error(f"unknown fields: {', '.join(sorted(unknown))}")
    cases = lines(args.cases)
    want, got = ({v["id"]: v for v in lines(path)} for path in (args.want, args.got))
    counts, failed, missing = collections.Counter(), 0, {"error": "no verdict"}
    for case in cases:
        diffs = differences(
            want.get(case["id"], missing), got.get(case["id"], missing), args.fields
        )
        if not diffs:
            continue
        failed += 1
        counts.update({d[0] for d in diffs})
        if failed <= args.show:
            print(f"--- {case['id']}")
            for field, place, a, b in diffs[:6]:
                print(f"  {field} {place}\n    want {json.dumps(a)}\n    got  {json.dumps(b)}")
    for field, n in counts.most_common():
        print(f"{field}: {n} cases")
    print(f"{len(cases) - failed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    raise SystemExit(main())
