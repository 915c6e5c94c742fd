"""Rollouts to record where StatefulSets may have several pods unavailable."""

from __future__ import annotations

from typing import Any

from tests.judges.live.rollout_objects import (
    Raw,
    beside,
    containers,
    pod,
    quota,
    set_rolling,
    stateful_set,
)
from tests.judges.live.rollout_scenarios import (
    BAD,
    GOOD,
    NEW,
    PARALLEL,
    THREE,
    TWO,
    Scenario,
    resized,
)

UNDO: Raw = {
    "spec": {
        "template": {
            "metadata": {"annotations": {"kubelet-stand-in/crash": None}},
            "spec": {"containers": [{"name": "c", "image": "app:1"}]},
        }
    }
}


def _partition(index: int, patch: Raw) -> Raw:
    rolling = {"rollingUpdate": {"partition": index}}
    return {"spec": {**patch["spec"], "updateStrategy": {"type": "RollingUpdate", **rolling}}}


def _limit(pods: int | str, **fields: Any) -> Raw:
    """A Parallel set of which this many may be unavailable."""
    return {**PARALLEL, **set_rolling(maxUnavailable=pods, **fields)}


GATED: dict[str, Scenario] = {
    "sts-two-unavailable-parallel": Scenario(
        THREE,
        [stateful_set("web", 3, "3", workload_spec={**PARALLEL, **set_rolling(maxUnavailable=2)})],
        [],
        [NEW],
    ),
    "sts-two-unavailable-ordered": Scenario(
        THREE, [stateful_set("web", 3, "3", workload_spec=set_rolling(maxUnavailable=2))], [], [NEW]
    ),
    "sts-two-unavailable-theft": Scenario(
        THREE,
        [stateful_set("web", 3, "3", workload_spec=set_rolling(maxUnavailable=2))],
        [pod("hungry", "3")],
        [NEW],
    ),
    "sts-two-unavailable-parallel-theft": Scenario(
        THREE,
        [stateful_set("web", 3, "3", workload_spec={**PARALLEL, **set_rolling(maxUnavailable=2)})],
        [pod("hungry", "3")],
        [NEW],
    ),
    "sts-half-unavailable-parallel": Scenario(
        {"n1": "4", "n2": "4", "n3": "4", "n4": "4"},
        [
            stateful_set(
                "web", 4, "3", workload_spec={**PARALLEL, **set_rolling(maxUnavailable="60%")}
            )
        ],
        [],
        [NEW],
    ),
    "sts-gate-broken-then-good-parallel": Scenario(
        TWO,
        [stateful_set("web", 2, "3", workload_spec=PARALLEL)],
        [],
        [BAD, GOOD],
        never_ready=True,
    ),
    "sts-gate-broken-then-good-ordered": Scenario(
        TWO, [stateful_set("web", 2, "3")], [], [BAD, GOOD], never_ready=True
    ),
    "sts-gate-one-broken-parallel": Scenario(
        TWO,
        [stateful_set("web", 1, "3", workload_spec=PARALLEL)],
        [],
        [BAD, GOOD],
        never_ready=True,
    ),
    "sts-limit-last-broken-parallel": Scenario(
        THREE,
        [stateful_set("web", 3, "3", workload_spec=_limit(2))],
        [],
        [_partition(2, BAD), _partition(0, GOOD)],
        never_ready=True,
    ),
    "sts-limit-last-broken-parallel-theft": Scenario(
        THREE,
        [stateful_set("web", 3, "3", workload_spec=_limit(2))],
        [pod("hungry", "3")],
        [_partition(2, BAD), _partition(0, GOOD)],
        never_ready=True,
    ),
    "sts-limit-two-broken-one-held-parallel": Scenario(
        THREE,
        [stateful_set("web", 3, "3", workload_spec=_limit(2))],
        [],
        [BAD, _partition(2, GOOD)],
        never_ready=True,
    ),
    "sts-limit-two-broken-ordered": Scenario(
        THREE,
        [stateful_set("web", 3, "3", workload_spec=set_rolling(maxUnavailable=2))],
        [],
        [BAD, GOOD],
        never_ready=True,
    ),
    "sts-limit-undo-of-broken-parallel": Scenario(
        THREE,
        [stateful_set("web", 3, "3", workload_spec=_limit(2))],
        [],
        [BAD, UNDO],
        never_ready=True,
    ),
    "sts-limit-undo-of-broken-ordered": Scenario(
        THREE,
        [stateful_set("web", 3, "3", workload_spec=set_rolling(maxUnavailable=2))],
        [],
        [BAD, UNDO],
        never_ready=True,
    ),
    "sts-limit-undo-parallel-after-grow": Scenario(
        THREE,
        [stateful_set("web", 3, "3", workload_spec=_limit(2))],
        [],
        [containers("app:2", "5"), containers("app:1", "3")],
    ),
    "sts-limit-scaled-down-while-stuck-parallel": Scenario(
        THREE,
        [stateful_set("web", 3, "3", workload_spec=_limit(2))],
        [pod("hungry", "3"), pod("greedy", "3")],
        [NEW, resized(1)],
    ),
    "sts-limit-partition-and-start": Scenario(
        THREE,
        [
            stateful_set(
                "web", 3, "3", workload_spec={"ordinals": {"start": 4}, **_limit(2, partition=1)}
            )
        ],
        [pod("hungry", "3")],
        [NEW],
    ),
    "sts-limit-min-ready-seconds": Scenario(
        THREE,
        [stateful_set("web", 3, "3", workload_spec={"minReadySeconds": 2, **_limit("67%")})],
        [pod("hungry", "3")],
        [NEW],
    ),
    # Since 1.38, maxUnavailable is about the pods from the partition up.
    "sts-limit-percent-of-partition": Scenario(
        THREE,
        [stateful_set("web", 6, "1", workload_spec=_limit("50%", partition=2))],
        [],
        [BAD],
        never_ready=True,
    ),
    "sts-limit-pending-below-partition": Scenario(
        THREE,
        [
            stateful_set(
                "web", 3, "3", workload_spec=_limit(1, partition=1), **beside("app", "absent")
            )
        ],
        [],
        [
            {"spec": {"template": {"spec": {**NEW["spec"]["template"]["spec"], "affinity": None}}}},
            containers("app:3"),
        ],
    ),
    # Since 1.38, a Parallel set deletes its surplus pods although a quota refuses its new ones.
    "sts-parallel-moves-ordinals-in-quota": Scenario(
        THREE,
        [quota(pods="2"), stateful_set("web", 2, "3", workload_spec=PARALLEL)],
        [],
        [{"spec": {**NEW["spec"], "ordinals": {"start": 2}}}],
    ),
}
"""With MaxUnavailableStatefulSet=true, or from 1.37 on, where it is on."""
