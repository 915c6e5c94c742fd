"""Compare two verdict files: `python -m tests.judges.karpenter.compare WANT GOT`.

WANT is what the real Karpenter decided: 'outcomes' has every end that a case took in many runs,
because Karpenter chooses between equals by chance. GOT has one outcome, which must be one of them
in every field. Prints each case that differs, against the nearest outcome, and closes with
'N passed, M failed'. Exit status 1 when anything differs.
"""

import re
import sys
from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.model.api.quantity import to_nano
from tests.judges.kube_scheduler.compare import Difference, Object, lines

SETTLED: Final = ("notSynced", "nodePools", "skippedNodePools", "notConsidered", "rejected")
"""What every run of a case has in common."""
HOST: Final = re.compile(r"hostname-placeholder-(\d+)")
HINT: Final = re.compile(r' \(typo of "[^"]*"\?\)')


def differences(want: Object, got: Object) -> Iterator[Difference]:
    """Yield (field, wanted, found) for each field that differs."""
    if want.get("error"):
        return
    if got.get("error"):
        yield "error", None, got["error"]
        return
    for field in SETTLED:
        wanted, found = _settled(want, field), _settled(got, field)
        if wanted != found:
            yield field, wanted, found
    [end] = map(_comparable, got["outcomes"])
    ends = [_comparable(outcome) for outcome in want["outcomes"]]
    if end not in ends:
        nearest = min(
            ends, key=lambda candidate: sum(candidate[field] != end[field] for field in end)
        )
        for field, found in end.items():
            if nearest[field] != found:
                yield field, nearest[field], found


def _settled(verdict: Object, field: str) -> object:
    value = verdict.get(field) or None
    if field == "rejected" and value:
        return {pod: _text(message) for pod, message in value.items()}
    return value


def _comparable(outcome: Object) -> Object:
    """An outcome without what means nothing: how a number is written, in which order nodes come."""
    return {
        "existing": outcome.get("existing") or {},
        "new": sorted(map(_new_node, outcome.get("new") or []), key=lambda node: node["pods"]),
        "errors": {pod: _error(error) for pod, error in (outcome.get("errors") or {}).items()},
        "relaxed": outcome.get("relaxed") or {},
    }


def _new_node(node: Object) -> Object:
    requests = {resource: to_nano(amount) for resource, amount in node["requests"].items()}
    return {**node, "price": round(node["price"], 9), "requests": requests}


def _error(error: Object) -> Object:
    pools = [
        {**pool, "texts": [_text(text) for text in pool["texts"]]}
        for pool in error.get("nodePools") or []
    ]
    return {**error, "text": _text(error["text"]), "nodePools": pools}


def _text(message: str) -> str:
    """A message as any run could have worded it.

    The spelling hint is drawn by chance. Numbers of new nodes depend on how many were tried.
    """
    numbers = sorted(set(HOST.findall(message)))
    message = HOST.sub(lambda found: f"new-node-{numbers.index(found[1])}", message)
    return HINT.sub(" (typo)", message)


def reports(wanted: Sequence[Object], found: Sequence[Object]) -> list[str]:
    """What differs, case by case."""
    by_id = {verdict["id"]: verdict for verdict in found}
    missing = {"error": "no verdict"}
    return [
        "\n".join([f"--- {want['id']}", *differing])
        for want in wanted
        if (
            differing := [
                f"  {field}\n    want {a}\n    got  {b}"
                for field, a, b in differences(want, by_id.get(want["id"], missing))
            ]
        )
    ]


def main(wanted: str, found: str) -> int:
    """Compare the files and print what differs."""
    want = lines(wanted)
    failed = reports(want, lines(found))
    summary = f"{len(want) - len(failed)} passed, {len(failed)} failed"
    sys.stdout.writelines(line + "\n" for line in [*failed, summary])
    return 1 if failed else 0


if __name__ == "__main__":
    raise SystemExit(main(*sys.argv[1:]))
