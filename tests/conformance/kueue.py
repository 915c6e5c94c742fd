"""Prints what kschedx's replay of Kueue decides, in the form of the judge in tests/judges/kueue.

python -m tests.conformance.kueue < cases.jsonl > got.jsonl
"""

import json
import sys
from typing import Any

from kschedx.base.record import replace
from kschedx.model.api.optional import KUEUE_CONFIG_MAP
from kschedx.model.api.quantity import format_exact
from kschedx.model.cluster.clock import Calendar
from kschedx.model.snapshot.kueue_settings import KUEUE_FILE
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.kueue.replay import replay_admission
from kschedx.replay.kueue.results import AdmissionRound, AdmissionState, WorkloadVerdict
from tests.conformance import kueue_messages
from tests.loading import read_text

Json = dict[str, Any]
LATER_ROUNDS = 6
"""The number of rounds after the first at which the judge stops."""


def snapshot_of(case: Json) -> Snapshot:
    """Return the objects of a case, with its configuration in Kueue's ConfigMap."""
    settings = {
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {"name": KUEUE_CONFIG_MAP, "namespace": "kueue-system"},
        "data": {KUEUE_FILE: json.dumps(case.get("config") or {})},
    }
    content = json.dumps([*case["objects"], settings]).encode()
    return replace(read_text(content, complete=True), taken_at=case.get("now"))


def outcome_of(snapshot: Snapshot) -> Json:
    result, calendar = replay_admission(snapshot), Calendar.of(snapshot)
    later = [_round(later_round, calendar) for later_round in result.later_rounds(LATER_ROUNDS)]
    queues = {
        name: _condition(*kueue_messages.active_condition(queue))
        | {"weightedShare": queue.weighted_share, "waiting": list(queue.waiting_keys)}
        for name, queue in result.cluster_queues.items()
    }
    endless = bool(later and later[-1]["evicted"])
    return _round(result, calendar) | {"clusterQueues": queues, "later": later, "endless": endless}


def replay(case: Json) -> Json:
    return {"id": case["id"], "outcomes": [outcome_of(snapshot_of(case))]}


def _condition(reason: str, message: str) -> Json:
    return {"reason": reason, "message": message}


def _round(result: AdmissionRound, calendar: Calendar) -> Json:
    verdicts = result.workloads.items()
    return {
        "workloads": {
            key: _workload(verdict, result, calendar)
            for key, verdict in verdicts
            if not verdict.had_quota
        },
        "evicted": {
            key: _condition(
                verdict.eviction.reason, kueue_messages.eviction_message(verdict, result)
            )
            for key, verdict in verdicts
            if verdict.eviction and verdict.state is not AdmissionState.WAITING
        },
    }


def _workload(verdict: WorkloadVerdict, result: AdmissionRound, calendar: Calendar) -> Json:
    evictions = {v.key: result.workloads[v.key].eviction for v in verdict.victims}
    answer = _condition(*kueue_messages.quota_reserved_condition(verdict, result, calendar)) | {
        "state": verdict.state.value,
        "preempts": {
            key: e.preemption
            for key, e in evictions.items()
            if e and e.preemptor_key == verdict.workload.key
        },
    }
    if verdict.state is AdmissionState.WAITING:
        return answer
    pod_sets = [
        {
            "name": pod_set.name,
            "count": pod_set.count,
            "flavors": dict(pod_set.flavors),
            "usage": {name: format_exact(name, pod_set.requests[name]) for name in pod_set.flavors},
        }
        for pod_set in verdict.pod_sets
    ]
    return answer | {
        "clusterQueue": verdict.cluster_queue,
        "podSets": pod_sets,
        "checks": list(verdict.admission_checks),
    }


def main() -> None:
    """Replay every line of standard input."""
    for line in sys.stdin:
        if line.strip():
            print(json.dumps(replay(json.loads(line))))


if __name__ == "__main__":
    main()
