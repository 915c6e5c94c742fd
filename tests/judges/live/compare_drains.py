"""Compare a simulated drain or node upgrade with the recorded one.

Equal must be: whether it completes, and the node at which it stops; what holds it up there; for
every pod whose name is its own (of StatefulSets, without a controller, static) whether it exists,
has a node, is Ready and is being deleted; how many pods each Deployment, ReplicaSet and DaemonSet
has of each.

Free are names of nodes, which of several equal pods was refused, how often, and the order. A record
that ended in more than one way when it was played again says so in "also_seen": any of them is
right.
"""

import json
import re
from collections import Counter
from collections.abc import Mapping, Sequence
from typing import Any

_GENERATED = re.compile(r"-[a-z0-9]{6,10}$")


def differences(record: Mapping[str, Any], got: Mapping[str, Any]) -> list[str]:
    """What is not equal, one line each; empty if the ends are."""
    before, outcome = record["placed_before"], record["outcome"]
    seen = _end(before, outcome, record["after"]["pods"])
    mine = _end(before, got, got["pods"])
    if mine in [json.loads(json.dumps(also)) for also in record.get("also_seen", ())]:
        return []
    return [f"{key}: want {seen[key]}, got {mine[key]}" for key in seen if seen[key] != mine[key]]


def _end(
    before: Sequence[Mapping[str, Any]], outcome: Mapping[str, Any], pods: Sequence[Any]
) -> dict[str, Any]:
    makers = {pod["pod"]: _maker(pod) for pod in (*before, *pods)}
    named: dict[str, Any] = {}
    counted: Counter[tuple[str, tuple[bool, ...]]] = Counter()
    for pod in pods:
        state = bool(pod["node"]), bool(pod["ready"]), bool(pod.get("terminating"))
        if makers[pod["pod"]]:
            counted[makers[pod["pod"]], state] += 1
        else:
            named[pod["pod"]] = state
    blocked = {(makers.get(pod) or pod, why) for pod, why in outcome["blocked"].items()}
    end = {
        "completes": outcome["completes"],
        "stopped_at": outcome["stopped_at"],
        "blocked": sorted(blocked),
        "pods": named,
        "generated": sorted(counted.items()),
    }
    return json.loads(json.dumps(end))  # type: ignore[no-any-return]  # lists like those of a record


def _maker(pod: Mapping[str, Any]) -> str:
    """The workload of a pod with a generated name, else empty."""
    kind, _, name = (pod.get("owner") or "").partition("/")
    if kind == "ReplicaSet":
        return _GENERATED.sub("", name)
    return name if kind in ("DaemonSet", "Job") else ""
