"""Outcomes in the form of the real Volcano: `python -m tests.conformance.volcano < cases.jsonl`.

A case is {"id", "conf": text, "cycles": number, "objects": [...]}: a complete snapshot of stored
objects. Between two cycles, pods that were bound run and evicted ones leave.
"""

import copy
import sys
from collections.abc import Iterator
from typing import Any

import msgspec

from kschedx.base.errors import KschedxError
from kschedx.base.record import replace
from kschedx.model.api.quantity import MEMORY, PODS, canonical_quantity
from kschedx.model.cluster.scheduling.accounting import Accounting
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.replay.engine.causes.queues import ClusterOvercommitted, QueueFull
from kschedx.replay.engine.plugin import CycleError
from kschedx.replay.schedulers.volcano.closing import WrittenStatuses, without_times
from kschedx.replay.schedulers.volcano.configuration import KUBERNETES_RELEASE, parse_text
from kschedx.replay.schedulers.volcano.jobs import ALLOCATED_STATUSES, TaskStatus
from kschedx.replay.schedulers.volcano.plugins.queues import QueueAccount
from kschedx.replay.schedulers.volcano.resources import Resources
from kschedx.replay.schedulers.volcano.scheduler import run_actions
from kschedx.replay.schedulers.volcano.session import Session
from tests.loading import snapshot_from_objects

NOW = "2026-09-01T00:00:00Z"
"""About when the outcomes were recorded."""
CUT = ". Origin reason is"
"""After these words the real scheduler names any one of the pods that fit nowhere."""

Object = dict[str, Any]


def replay(case: dict[str, Any]) -> dict[str, Any]:
    """The outcome of every cycle."""
    objects = copy.deepcopy(case["objects"])
    cycles = []
    try:
        configuration = parse_text(case["conf"])
        for cycle in range(case["cycles"]):
            session = Session(cluster_of(objects), configuration)
            opened = gauges(session, cycle)
            closing = run_actions(session)
            cycles.append({**outcome(session, closing, objects), "queue_open": opened})
            objects = after(session, closing, objects)
    except (KschedxError, CycleError) as error:
        return {"id": case["id"], "error": str(error)}
    return {"id": case["id"], "cycles": cycles}


def cluster_of(objects: list[Object]) -> ClusterView:
    raw = [msgspec.json.encode(item) for item in objects]
    snapshot = replace(snapshot_from_objects(raw, KUBERNETES_RELEASE), taken_at=NOW)
    return ClusterView.of(snapshot, Accounting.of(KUBERNETES_RELEASE))


def gauges(session: Session, cycle: int) -> dict[str, dict[str, float]]:
    """What the scheduler measures of its queues once the session is open."""
    proportion, capacity = session.plugin("proportion"), session.plugin("capacity")
    accounts: dict[str, QueueAccount] = getattr(capacity or proportion, "accounts", {})
    found = {}
    for name, account in accounts.items():
        sums = {
            "allocated": account.allocated,
            "request": account.request,
            "inqueue": account.inqueue,
        }
        if capacity:
            sums["real_capacity"] = account.hard_limit
        if capacity or account.has_jobs:
            sums["deserved"] = account.deserved
        found[name] = {
            f"{what}_{unit}": round(value, 2)
            for what, amounts in sums.items()
            for unit, value in (("milli_cpu", amounts.cpu), ("memory", amounts.memory))
        }
        if account.has_jobs:
            found[name]["share"] = round(account.share, 6)
        if "deserved" in sums:
            if capacity and cycle:  # the gauge exists since the first cycle's end
                found[name]["deserved_pods"] = 0.0
            found[name] |= {
                f"deserved_{n}": round(v, 2) for n, v in account.deserved.scalars.items()
            }
    return found


def quantity(name: str, value: float) -> str:
    whole = name in (MEMORY, PODS)
    text = canonical_quantity(round(value) if whole else f"{round(value)}m")
    if name == MEMORY:
        for suffix, shift in (("Gi", 30), ("Mi", 20), ("Ki", 10)):
            if value and round(value) % (1 << shift) == 0:
                return f"{round(value) >> shift}{suffix}"
        return str(round(value))
    return text


def quantities(resources: Resources) -> dict[str, str]:
    return {name: quantity(name, value) for name, value in resources.items()}


def held_by_queues(session: Session) -> dict[str, Resources]:
    """What the scheduler writes to the status of each queue."""
    held = {name: Resources() for name in session.queues}
    for job in session.jobs.values():
        for holding in ALLOCATED_STATUSES:
            for task in job.by_status[holding].values():
                held[job.queue].add(task.request)
    return held


def cut(text: str) -> str:
    return text.partition(CUT)[0]


def refusal_events(session: Session) -> Iterator[str]:
    for key, cause in session.enqueue_refusals.items():
        start = f"PodGroup {key} Normal Unschedulable"
        if isinstance(cause, ClusterOvercommitted):
            names = ", ".join(f"overused {shortage.resource}" for shortage in cause.shortages)
            yield f"{start} resource in cluster is overused: {names}"
        elif isinstance(cause, QueueFull):
            names = ", ".join(f"insufficient {shortage.resource}" for shortage in cause.shortages)
            yield f"{start} queue resource quota insufficient: {names}"


def events(session: Session, closing: WrittenStatuses) -> Iterator[str]:
    """The events of a session, each as its object, type, reason and message."""
    yield from refusal_events(session)
    for key, node in session.binds.items():
        yield f"Pod {key} Normal Scheduled Successfully assigned {key} to {node}"
    for task, reason, _ in session.evictions:
        if task.job is not None:
            yield f"PodGroup {task.job.key} Normal Evict {reason}"
    for key, job in session.jobs.items():
        if closing.groups[key].phase in ("Unknown", "Pending", "Inqueue"):
            waiting = f"{len(job.pending_tasks())}/{len(job.tasks)} tasks in gang unschedulable"
            yield f"PodGroup {key} Warning Unschedulable {waiting}: {closing.messages[key]}"
        elif closing.groups[key] != without_times(job.group.status):
            yield f"PodGroup {key} Normal Scheduled pod group is ready"
    for key, condition in closing.pods.items():
        yield f"Pod {key} Warning FailedScheduling {condition.message}"


def outcome(session: Session, closing: WrittenStatuses, objects: list[Object]) -> dict[str, Any]:
    """One cycle in the verdicts' form."""
    with_status = {
        status: {t.key: t.node for t in session.tasks.values() if t.status is status}
        for status in (TaskStatus.PIPELINED, TaskStatus.ALLOCATED)
    }
    groups = {
        key: {
            "phase": status.phase,
            "running": status.running,
            "succeeded": status.succeeded,
            "failed": status.failed,
            "conditions": [
                {
                    "type": condition.type,
                    "status": condition.status,
                    "reason": condition.reason,
                    "message": cut(condition.message),
                }
                for condition in status.conditions
            ],
        }
        for key, status in closing.groups.items()
    }
    fit: dict[str, dict[str, Any]] = {}
    for key, message in closing.messages.items():
        fit[key] = {"job": cut(message)}
        errors = session.fit_errors.get(key)
        if errors:
            job = session.jobs[key]
            fit[key]["tasks"] = {job.tasks[uid].key: error.text() for uid, error in errors.items()}

    def nominated(key: str) -> str:
        return session.tasks[key].view.pod.status.nominated_node_name

    before = {o["metadata"]["name"]: o for o in objects if o["kind"] == "Queue"}
    queues = {name: quantities(held) for name, held in held_by_queues(session).items()}
    return {
        "by_chance": session.depends_on_chance,
        "binds": session.binds,
        "evictions": sorted(task.key for task, _, _ in session.evictions),
        "evict_reasons": {task.key: reason for task, reason, _ in session.evictions},
        "pipelined": with_status[TaskStatus.PIPELINED],
        "allocated": with_status[TaskStatus.ALLOCATED],
        "podgroups_core": groups,
        "phases": {key: group["phase"] for key, group in groups.items()},
        "pods_core": {
            key: {
                "reason": verdict.reason,
                "message": cut(verdict.message),
                **({"nominated": node} if (node := verdict.nominated or nominated(key)) else {}),
            }
            for key, verdict in closing.pods.items()
        },
        "fit_core": fit,
        "queues": {
            name: queue
            for name, queue in queues.items()
            if before[name].get("status", {}).get("allocated") != queue
        },
        "events_core": sorted(map(cut, events(session, closing))),
    }


def after(session: Session, closing: WrittenStatuses, objects: list[Object]) -> list[Object]:
    """The objects as the next cycle finds them."""
    evicted = {task.key for task, _, _ in session.evictions}
    left = []
    for item in objects:
        meta, status = item["metadata"], item.setdefault("status", {})
        key = f"{meta.get('namespace', '')}/{meta['name']}"
        if item["kind"] == "Pod":
            if "deletionTimestamp" in meta:
                continue
            _update_pod(item, key, session, closing, evicted)
        elif item["kind"] == "PodGroup" and key in closing.groups:
            item["status"] = msgspec.to_builtins(closing.groups[key])
        elif item["kind"] == "Queue":
            status["allocated"] = quantities(held_by_queues(session)[meta["name"]])
        left.append(item)
    return left


def _update_pod(
    item: Object, key: str, session: Session, closing: WrittenStatuses, evicted: set[str]
) -> None:
    status = item["status"]
    conditions = {condition["type"]: condition for condition in status.get("conditions", ())}
    report = closing.pods.get(key)
    if report is not None:
        conditions["PodScheduled"] = {
            "type": "PodScheduled",
            "status": "False",
            "reason": report.reason,
            "message": report.message,
        }
        if report.nominated:
            status["nominatedNodeName"] = report.nominated
    if key in session.binds:
        item["spec"]["nodeName"] = session.binds[key]
        status["phase"] = "Running"
        status.pop("nominatedNodeName", None)
        conditions["PodScheduled"] = {"type": "PodScheduled", "status": "True"}
    if key in evicted:
        item["metadata"]["deletionTimestamp"] = NOW
        conditions["DisruptionTarget"] = {
            "type": "DisruptionTarget",
            "status": "True",
            "reason": "PreemptionByScheduler",
        }
    status["conditions"] = list(conditions.values())


def main() -> None:
    """Replay every line of standard input."""
    for line in sys.stdin.buffer:
        if line.strip():
            case = msgspec.json.decode(line)
            sys.stdout.buffer.write(msgspec.json.encode(replay(case)) + b"\n")


if __name__ == "__main__":
    main()
