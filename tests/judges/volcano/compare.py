"""Compare a replayed Volcano session with many recorded runs of the real scheduler.

A record has, for each cycle and field, {"v": value} if all runs agreed, and otherwise {"set":
values}. If the runs placed pods differently, "outcomes" lists the binds, evictions and pipelined
pods of each run over all cycles, and the replay must equal one of them. Statuses, events and gauges
were recorded only field by field, so each of them must be among its own recorded values.
"""

from typing import Any, Final

Object = dict[str, Any]

ERRORS: Final = {
    "panic: runtime error: invalid memory address or nil pointer dereference": (
        "the real scheduler crashes: backfill finds no best node"
    ),
}
"""The error that kschedx must report for each recorded error of the real scheduler."""
_PLACEMENT: Final = ("binds", "evictions", "pipelined")


def differences(want: Object, got: Object) -> list[str]:
    """Return the ways in which the replay `got` differs from the record `want`."""
    assert want["id"] == got["id"]
    if "error" in want or "error" in got:
        expected = [ERRORS.get(error, error) for error in want.get("error", ())]
        return [] if got.get("error") in expected else [f"error {got.get('error')}, not {expected}"]
    assert len(want["cycles"]) == len(got["cycles"])
    return [
        *_unreported_chance(want, got),
        *_unrecorded_values(want, got),
        *_unrecorded_outcome(want, got),
    ]


def _unreported_chance(want: Object, got: Object) -> list[str]:
    """Report the first cycle whose placement varied, if the replay calls it certain.

    Everything after the first random choice varies as well, so later cycles do not count.
    """
    reported = False
    for number, (recorded, cycle) in enumerate(zip(want["cycles"], got["cycles"], strict=True)):
        reported = reported or cycle["by_chance"]
        if any("set" in recorded.get(field, {}) for field in (*_PLACEMENT, "phases")):
            return [] if reported else [f"cycle {number}: decided by chance, which is not reported"]
    return []


def _unrecorded_values(want: Object, got: Object) -> list[str]:
    return [
        f"cycle {number}: {field} is {cycle.get(field)}, expected {seen}"
        for number, (recorded, cycle) in enumerate(zip(want["cycles"], got["cycles"], strict=True))
        for field, seen in recorded.items()
        if field not in cycle or cycle[field] not in seen.get("set", [seen.get("v")])
    ]


def _unrecorded_outcome(want: Object, got: Object) -> list[str]:
    varied = any("set" in cycle[field] for cycle in want["cycles"] for field in _PLACEMENT)
    outcome = [{field: cycle[field] for field in _PLACEMENT} for cycle in got["cycles"]]
    if varied and outcome not in want["outcomes"]:
        return [f"no single recorded run has this outcome: {outcome}"]
    return []
