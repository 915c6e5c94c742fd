"""Verdicts in the 1.11 oracle's form: `python -m tests.conformance.legacy < cases.jsonl`.

A case is {"id", "pod": "namespace/name", "objects": [...]}: a complete snapshot of stored objects.
"""

import sys
from collections.abc import Iterable, Mapping
from typing import Any

import msgspec

from kschedx.model.api.release import Release
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.attempt import NodeScore, Preemption
from kschedx.replay.engine.candidates import displaced_nominees
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.room import InsufficientResource, TooManyPods
from kschedx.replay.engine.traces import NodeTrace
from kschedx.replay.schedulers.legacy.cycle import LegacyScheduler, score_nodes
from kschedx.replay.schedulers.legacy.policy import OPTIONAL_PRIORITIES
from kschedx.replay.schedulers.legacy.wording import texts_of
from tests.conformance.replay import Case
from tests.loading import snapshot_from_objects

_DECODER = msgspec.json.Decoder(Case)
_SERVER = Release()
VERSION = "1.11.10"


def replay_line(line: bytes) -> dict[str, Any]:
    """The verdict on one case. Absent where the oracle leaves it out: whatever is empty."""
    case = _DECODER.decode(line)
    scheduler = LegacyScheduler()
    cluster = ClusterView.of(snapshot_from_objects(case.objects, _SERVER), scheduler.accounting)
    pod = cluster.waiting[case.pod]
    attempt = scheduler.attempt(pod, cluster)
    verdict: dict[str, Any] = {"id": case.id, "version": VERSION, "error": attempt.error}
    held = scheduler.prepare_rules(pod, cluster).nominated_pods_by_node
    verdict["nodes"] = {
        name: _node(trace, with_nominated=name in held) for name, trace in attempt.traces.items()
    }
    if attempt.scores:
        nodes = [cluster.nodes[name] for name in attempt.feasible_nodes]
        verdict["weights"] = dict(attempt.score_weights)
        verdict["scores"] = {
            name: {**score, "total": attempt.scores[name].total}
            for name, score in _points(attempt.scores).items()
        }
        verdict["offScores"] = _points(score_nodes(OPTIONAL_PRIORITIES, pod, cluster, nodes))
    verdict["selected"] = sorted(attempt.best_nodes, reverse=True)
    verdict["message"] = attempt.message
    if attempt.preemption is not None:
        verdict |= _preemption(pod, cluster, attempt.preemption)
    return {field: value for field, value in verdict.items() if value not in ("", [], {})}


def _points(scores: Mapping[str, NodeScore]) -> dict[str, dict[str, int]]:
    return {name: dict(score.raw) for name, score in scores.items()}


def _node(trace: NodeTrace, *, with_nominated: bool) -> dict[str, Any]:
    """`with_nominated`: pods are nominated to the node. In 1.11 they never help another pod."""
    first = trace.reported_verdict
    if first is None:
        return {"fits": True}
    verdict: dict[str, Any] = {
        "fits": False,
        "predicate": first.plugin,
        "reasons": texts_of(first),
    }
    if insufficient := list(_amounts(first.causes)):
        verdict["insufficient"] = insufficient
    if with_nominated:
        verdict["withNominated"] = True
    return verdict


def _amounts(causes: Iterable[Cause]) -> Iterable[dict[str, Any]]:
    for cause in causes:
        if isinstance(cause, TooManyPods):
            found = ("pods", 1, cause.pods, cause.allocatable)
        elif isinstance(cause, InsufficientResource):
            found = (cause.resource, cause.requested, cause.used, cause.allocatable)
        else:
            continue
        yield dict(zip(("resource", "requested", "used", "capacity"), found, strict=True))


def _preemption(pod: PodView, cluster: ClusterView, preemption: Preemption) -> dict[str, Any]:
    cleared = {
        node: [other.key for other in displaced_nominees(pod, node, cluster)]
        for node in preemption.best_nodes
    }
    if preemption.eligible and not preemption.stays_nominated:
        cleared[""] = [pod.key]
    return {
        "preemptionEligible": preemption.eligible,
        "potentialNodes": sorted(preemption.tried_nodes),
        "candidates": {
            node: {
                "pods": [victim.key for victim in candidate.victims],
                "pdbViolations": candidate.budget_violation_count,
            }
            for node, candidate in preemption.candidates.items()
        },
        "nominated": list(preemption.best_nodes),
        "clears": {node: pods for node, pods in cleared.items() if pods},
    }


def main() -> None:
    """Replay every line of standard input."""
    for line in sys.stdin.buffer:
        if line.strip():
            sys.stdout.buffer.write(msgspec.json.encode(replay_line(line)) + b"\n")


if __name__ == "__main__":
    main()
