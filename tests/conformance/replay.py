"""Verdicts in the oracle's form: `python -m tests.conformance.replay < cases.jsonl`.

A case is {"id", "pod": "namespace/name", "objects": [...], "config": {...}}: a complete snapshot
of stored objects. The scheduler is the one that the command line asks.
"""

import argparse
import contextlib
import sys
from typing import Any

import msgspec

from kschedx.base.errors import KschedxError
from kschedx.model.api.release import Release, parse_release
from kschedx.model.cluster.scheduling.accounting import Accounting
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.causes.cause import FilterFailed, FilterResult
from kschedx.replay.engine.plugin import CycleError
from kschedx.replay.engine.traces import PluginResult
from kschedx.replay.schedulers.kube.configuration import KubeConfiguration, parse_configuration
from kschedx.replay.schedulers.kube.cycle import KubeScheduler
from kschedx.replay.schedulers.kube.devices.holdings import ChosenDevice
from kschedx.replay.schedulers.kube.wording import scheduler_messages
from tests.loading import snapshot_from_objects


class Case(msgspec.Struct):
    """One line of a case file."""

    id: str
    pod: str
    objects: list[msgspec.Raw]
    config: Any = None
    gates: str = ""


_DECODER = msgspec.json.Decoder(Case)


def replay_line(line: bytes, k8s_version: str) -> dict[str, Any]:
    """The verdict on one case."""
    case = _DECODER.decode(line)
    try:
        release = parse_release(k8s_version, _gates(case.gates))
        snapshot = snapshot_from_objects(case.objects, release)
        cluster = ClusterView.of(snapshot, Accounting.of(release))
        pod = cluster.find_pod(case.pod)
        if pod is None:
            raise KschedxError("no-such-pod", f"pod not found: {case.pod}")
        configuration = (
            KubeConfiguration() if case.config is None else parse_configuration(case.config)
        )
        scheduler = KubeScheduler(release, configuration)
        attempt = scheduler.attempt(pod, cluster)
    except KschedxError as error:
        return {"id": case.id, "error": error.message}
    chosen = _allocations(attempt, scheduler, cluster)
    return (
        {"id": case.id} | _verdict(attempt, release) | ({"allocations": chosen} if chosen else {})
    )


def _gates(text: str) -> dict[str, bool]:
    """ "A=true,B=false" as the scheduler's --feature-gates."""
    pairs = (each.split("=") for each in text.split(",") if each)
    return {name: value == "true" for name, value in pairs}


def _allocations(
    attempt: Attempt, scheduler: KubeScheduler, cluster: ClusterView
) -> dict[str, list[list[str]]]:
    """The devices that each claim would get on each node that is looked at."""
    found: dict[str, list[list[str]]] = {}
    if not attempt.traces:
        return found
    rules = scheduler.prepare_rules(attempt.pod, cluster)
    devices = rules.devices
    if devices is None:
        return found
    for name, node in cluster.nodes.items():
        with contextlib.suppress(CycleError):
            first = rules.trace(node, every=False).reported_verdict
            if first is None and rules.evaluates(name) and (chosen := devices.allocation(node)):
                found[name] = [[_device(device) for device in claim] for claim in chosen]
    return found


def _device(chosen: ChosenDevice) -> str:
    """The text "request=driver/pool/device", followed by any capacity that is consumed."""
    admin = " admin" if chosen.request.admin_access else ""
    consumed = ",".join(f"{name}:{chosen.consumed[name].text}" for name in sorted(chosen.consumed))
    return f"{chosen.request.full_name}={chosen.device}{admin}" + (consumed and f" {consumed}")


_CODES = {
    FilterResult.FITS: "Success",
    FilterResult.UNSCHEDULABLE: "Unschedulable",
    FilterResult.UNRESOLVABLE: "UnschedulableAndUnresolvable",
    FilterResult.NOT_CHECKED: "NotChecked",
}


def _rejection(verdict: PluginResult, release: Release) -> dict[str, Any]:
    return {
        "code": "Error" if isinstance(verdict.causes[0], FilterFailed) else _CODES[verdict.outcome],
        "plugin": verdict.plugin,
        "reasons": scheduler_messages(verdict, release),
    }


def _verdict(attempt: Attempt, release: Release) -> dict[str, Any]:
    if attempt.error and attempt.preemption is None:
        return {"schedulerError": True, "message": attempt.error}
    verdict: dict[str, Any] = {"message": attempt.message}
    if attempt.pre_enqueue_rejection is not None:
        if not attempt.pre_enqueue_rejection.plugin:
            return {"error": attempt.message}
        return verdict | {"preEnqueue": _rejection(attempt.pre_enqueue_rejection, release)}
    if attempt.prefilter_rejection is not None:
        verdict["preFilter"] = _rejection(attempt.prefilter_rejection, release)
    elif attempt.prefilter_node_names is not None:
        verdict["preFilterNodes"] = sorted(attempt.prefilter_node_names)
    verdict["nodes"] = {
        node: {"code": "Success"}
        if (first := trace.reported_verdict) is None
        else _rejection(first, release)
        for node, trace in attempt.traces.items()
    }
    verdict["scores"] = {
        node: {**score.weighted, "total": score.total} for node, score in attempt.scores.items()
    }
    verdict["selected"] = list(attempt.best_nodes)
    if attempt.preemption is not None:
        verdict["preemptionEligible"] = attempt.preemption.eligible
        verdict["preemptionEligibleReason"] = attempt.preemption.ineligible_reason
        verdict["candidates"] = {
            node: {
                "pods": [victim.key for victim in candidate.victims],
                "pdbViolations": candidate.budget_violation_count,
                "equals": [other.key for other in candidate.alternative_victims],
            }
            for node, candidate in attempt.preemption.candidates.items()
        }
        verdict["nominated"] = list(attempt.preemption.best_nodes)
        verdict["released"] = list(attempt.preemption.claims_to_deallocate)
    return verdict


def main() -> None:
    """Replay every line of standard input."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--k8s-version", default="1.35")
    version = parser.parse_args().k8s_version
    for line in sys.stdin.buffer:
        if line.strip():
            sys.stdout.buffer.write(msgspec.json.encode(replay_line(line, version)) + b"\n")


if __name__ == "__main__":
    main()
