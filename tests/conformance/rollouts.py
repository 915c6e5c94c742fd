"""Recorded rollouts, simulated: `python -m tests.conformance.rollouts < rollouts.jsonl`.

Read of a record are its id, workload, patch, before, taken_at and assume; a patch that is a list is
applied one after the other, each after the world stood still. Our own records may also hold "also"
(other workloads patched in the same moment) and "arrives" (a pod that comes when another has
stopped).
"""

import argparse
import copy
import gzip
import json
import sys
from collections import deque
from collections.abc import Iterator, Mapping
from fractions import Fraction
from typing import Any

import msgspec

from kschedx.base.record import replace
from kschedx.changes.scenarios.rollout.change import rollables
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import format_exact, scheduler_amount
from kschedx.model.api.release import parse_release
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.clock import Timing
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.schedulers.kube.cycle import KubeScheduler
from kschedx.replay.simulate.orders import Choices
from kschedx.replay.simulate.rollout import Rollout, SimulatedRollout
from tests.builders import control_plane
from tests.case_files import FIXTURES
from tests.loading import snapshot_from_objects

STAND_IN = Timing(
    stop_seconds=Fraction(3, 10),
    removal_seconds=Fraction(3, 10),
    start_seconds=Fraction(15, 100),
    idle_limit_seconds=8,
)
"""The kubelet stand-in of the recordings, and when they count the world as standing still."""
RECORDED = FIXTURES / "conformance"


def records_in(*names: str) -> list[Mapping[str, Any]]:
    """Return the records of these files in the folder of recordings."""
    files = (gzip.decompress((RECORDED / name).read_bytes()) for name in names)
    return [json.loads(line) for file in files for line in file.splitlines()]


def merged(value: Any, patch: Any) -> Any:
    """A strategic merge patch, as far as the recordings use it: lists of named items by name."""
    if isinstance(patch, Mapping):
        result = dict(value) if isinstance(value, Mapping) else {}
        for key, change in patch.items():
            if change is None:
                result.pop(key, None)
            else:
                result[key] = merged(result.get(key), change)
                if key == "requests":  # as the API server stores them: "4000m" is "4"
                    amounts = result[key].items()
                    result[key] = {
                        name: format_exact(name, scheduler_amount(name, q)) for name, q in amounts
                    }
        return result
    if isinstance(patch, list) and isinstance(value, list) and _named(patch) and _named(value):
        by_name = {item["name"]: item for item in value}
        for item in patch:
            by_name[item["name"]] = merged(by_name.get(item["name"]), item)
        return list(by_name.values())
    return copy.deepcopy(patch)


def _named(items: list[Any]) -> bool:
    return all(isinstance(item, Mapping) and "name" in item for item in items)


def _snapshot(items: list[Any], version: str) -> Snapshot:
    objects = [msgspec.Raw(json.dumps(item).encode()) for item in items]
    return snapshot_from_objects(objects, parse_release(version))


def _raw(record: Mapping[str, Any], workload: str) -> Any:
    kind, _, name = workload.split("/")
    return next(
        item
        for item in record["before"]["items"]
        if item["kind"] == kind and item["metadata"]["name"] == name
    )


def _in_default(pod: Mapping[str, Any]) -> dict[str, Any]:
    metadata = {**pod["metadata"], "namespace": "default"}
    return {"apiVersion": "v1", **pod, "metadata": metadata}


def _workload(raw: Any, version: str) -> Rollable:
    snapshot = _snapshot([raw], version)
    return rollables(snapshot)[0]


def rollout_of(
    record: Mapping[str, Any], version: str, gates: Mapping[str, bool], timing: Timing = STAND_IN
) -> Rollout:
    """What the record says was there, was written and was assumed."""
    snapshot = _snapshot(record["before"]["items"], version)
    snapshot = replace(snapshot, taken_at=record.get("taken_at"))
    raw = _raw(record, record["workload"])
    patches = record["patch"] if isinstance(record["patch"], list) else [record["patch"]]
    steps: list[Rollable] = []
    for patch in patches:
        raw = merged(raw, patch)
        steps.append(_workload(raw, version))
    arrivals = {
        key: next(iter(_snapshot([_in_default(pod)], version).all(Pod).values()))
        for key, pod in record.get("arrives", {}).items()
    }
    return Rollout(
        control_plane(KubeScheduler(parse_release(version, gates))),
        snapshot,
        steps,
        timing,
        never_ready=record.get("assume") == "new-revision-never-ready",
        other_workloads=tuple(
            _workload(merged(_raw(record, other), patch), version)
            for other, patch in record.get("also", {}).items()
        ),
        extra_pods_by_trigger=arrivals,
    )


def simulate(record: Mapping[str, Any], version: str, gates: Mapping[str, bool]) -> dict[str, Any]:
    """How the recorded rollout ends here, in the least favourable order."""
    return end_of(record, rollout_of(record, version, gates).simulate())


def ends(
    record: Mapping[str, Any],
    version: str,
    gates: Mapping[str, bool],
    most: int,
    timing: Timing = STAND_IN,
) -> Iterator[dict[str, Any]]:
    """How it ends in each legal order, the least favourable first; at most so many are played."""
    rollout = rollout_of(record, version, gates, timing)
    for choices in every_order(most):
        yield end_of(record, rollout.simulate(choices))


def every_order(most: int) -> Iterator[Choices]:
    """Choices for one run after the other; each must be used before the next is asked for."""
    queue = deque([Choices(), Choices(takes_last_option=True)])
    seen: set[tuple[int, ...]] = set()
    for _ in range(most):
        if not queue:
            return
        choices = queue.popleft()
        yield choices
        if tuple(choices.made) not in seen:
            seen.add(tuple(choices.made))
            queue.extend(choices.alternatives())


def end_of(record: Mapping[str, Any], played: SimulatedRollout) -> dict[str, Any]:
    _, namespace, _ = record["workload"].split("/")
    prefix = f"{namespace}/"
    return {
        "id": record["id"],
        "all_updated_and_ready": played.complete,
        "deadline_exceeded": _deadline_exceeded(played),
        "pods": [
            {
                "pod": key.removeprefix(prefix),
                "uid": live.uid,
                "node": live.node,
                "image": live.pod.spec.containers[0].image,
                "ready": live.ready,
            }
            for key, live in sorted(played.world.store.pods.items())
        ],
    }


def _deadline_exceeded(played: SimulatedRollout) -> bool:
    """Whether a Deployment says so when the recording ends."""
    missed = played.missed_deadline
    ends_at = played.world.last_change + (STAND_IN.idle_limit_seconds or 0)
    return missed is not None and missed.at < ends_at and not played.complete


def main() -> None:
    """Simulate every line of standard input."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--k8s-version", default="1.35")
    parser.add_argument("--feature-gate", action="append", default=[], help="NAME=true|false")
    arguments = parser.parse_args()
    gates = {
        name: value == "true"
        for name, _, value in (gate.partition("=") for gate in arguments.feature_gate)
    }
    for line in sys.stdin:
        if line.strip():
            print(json.dumps(simulate(json.loads(line), arguments.k8s_version, gates)), flush=True)


if __name__ == "__main__":
    main()
