"""Simulates recorded drains and upgrades: `python -m tests.conformance.drains < drains.jsonl`.

Read of a record are its id, before, taken_at and action.
"""

import argparse
import gzip
import json
import math
import sys
from collections.abc import Mapping, Sequence
from fractions import Fraction
from pathlib import Path
from typing import Any

import msgspec

from kschedx.base.record import replace
from kschedx.changes.scenarios.drain.kubectl import BlockReason, DrainOptions, UnevictedPod
from kschedx.changes.scenarios.drain.maintenance import Maintenance, SimulatedMaintenance
from kschedx.changes.scenarios.drain.node_replacement import NodeReplacement, NodeReturn
from kschedx.cli.arguments.options import parse_duration_option
from kschedx.model.api.node import Node
from kschedx.model.api.release import parse_release
from kschedx.model.api.selectors import EVERYTHING, parse_selector_text
from kschedx.model.cluster.clock import Timing
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.schedulers.kube.cycle import KubeScheduler
from kschedx.replay.simulate.live_pod import LivePod
from tests.builders import control_plane
from tests.loading import snapshot_from_objects

STAND_IN = Timing(
    stop_seconds=Fraction(4, 10),
    removal_seconds=Fraction(3, 10),
    start_seconds=Fraction(1, 10),
    idle_limit_seconds=2,
)
"""The kubelet stand-in of the recordings, and how long nothing happens between their steps."""


def maintenance_of(record: Mapping[str, Any], version: str) -> Maintenance:
    """What the record says was there and was done."""
    release = parse_release(version)
    objects = [msgspec.Raw(json.dumps(item).encode()) for item in record["before"]["items"]]
    snapshot = replace(snapshot_from_objects(objects, release), taken_at=record["taken_at"])
    action = record["action"]
    flags = _flags(action["flags"])
    grace, stop = int(flags.get("grace-period", -1)), flags.get("stop-seconds")
    return Maintenance(
        control_plane(KubeScheduler(release)),
        snapshot,
        tuple(action["nodes"]) or _selected(snapshot, flags["selector"]),
        DrainOptions(
            ignore_daemonsets="ignore-daemonsets" in flags,
            delete_emptydir_data="delete-emptydir-data" in flags,
            force="force" in flags,
            disable_eviction="disable-eviction" in flags,
            grace_period_seconds=grace if grace >= 0 else None,
            timeout_seconds=math.ceil(parse_duration_option(flags.get("timeout", "0")) or 0),
            skip_wait_seconds=max(int(flags.get("skip-wait-for-delete-timeout", 0)), 0),
            pod_selector=parse_selector_text(flags["pod-selector"])
            if "pod-selector" in flags
            else EVERYTHING,
        ),
        None
        if action["kind"] == "drain"
        else NodeReplacement(
            surge=action["surge"],
            parallel_drain_count=action["at_once"],
            cordon_first=action["cordon_first"],
            node_return=NodeReturn(action["comes_back"]),
            replaces_by_force=action["on_failure"] == "force",
            nodes_to_copy=tuple(msgspec.convert(node, Node) for node in action["fresh"]),
        ),
        STAND_IN if stop is None else replace(STAND_IN, stop_seconds=Fraction(stop)),
    )


def _flags(words: Sequence[str]) -> dict[str, str]:
    """Return each value of kubectl's flags, written with "=" or as two words, unless false."""
    flags, name = {}, ""
    for word in words:
        if word.startswith("-"):
            name, _, word = word.lstrip("-").partition("=")
        flags["selector" if name == "l" else name] = word
    return {name: value for name, value in flags.items() if value != "false"}


def _selected(snapshot: Snapshot, selector: str) -> tuple[str, ...]:
    chosen = parse_selector_text(selector)
    return tuple(name for name, node in snapshot.all(Node).items() if chosen.matches(node.labels))


def simulate(record: Mapping[str, Any], version: str) -> dict[str, Any]:
    """How the recorded drain or upgrade ends here."""
    return end_of(record, maintenance_of(record, version).simulate())


def end_of(record: Mapping[str, Any], played: SimulatedMaintenance) -> dict[str, Any]:
    """As the comparison reads it."""
    return {
        "id": record["id"],
        "completes": not played.stuck_node_name,
        "stopped_at": played.stuck_node_name,
        "blocked": {
            blocked.pod.pod.name: _why(blocked)
            for node in played.node_drains
            for blocked in node.blocked_pods
        },
        "pods": [
            {
                "pod": live.pod.name,
                "node": live.node,
                "ready": live.ready or _was_ready(live),
                "terminating": live.terminating,
                "owner": f"{live.owner.kind}/{live.owner.name}" if live.owner is not None else "",
            }
            for _, live in sorted(played.world.store.pods.items())
        ],
    }


def _was_ready(live: LivePod) -> bool:
    """The stand-in does not touch the conditions of a pod that it stops."""
    condition = live.pod.condition("Ready")
    return live.terminal and condition is not None and condition.status == "True"


def _why(blocked: UnevictedPod) -> str:
    if blocked.block_reason in (BlockReason.BUDGET, BlockReason.NOT_COUNTED):
        return f"budget {blocked.budgets[0].partition('/')[2]}"
    return str(blocked.block_reason.value)


def main() -> None:
    """Simulate every line of standard input."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--k8s-version", default="1.35")
    version = parser.parse_args().k8s_version
    for line in sys.stdin:
        if line.strip():
            print(json.dumps(simulate(json.loads(line), version)), flush=True)


if __name__ == "__main__":
    main()


RECORDED = Path(__file__).parents[1] / "fixtures" / "conformance"


def records(name: str) -> list[Mapping[str, Any]]:
    with gzip.open(RECORDED / name, "rt") as lines:
        return [json.loads(line) for line in lines]
