"""Finds out what an excerpt is about, if the question names nothing, and what else it shows."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from kschedx.advice.edits.manual import reading_step
from kschedx.advice.pipeline import ManualProblem, advise
from kschedx.base.record import replace
from kschedx.base.words import format_count, inflect, join_few_names, noun_and_names
from kschedx.diagnosis.explain.reported.recorded import quoted_reason
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import CPU, MEMORY, PODS
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.cluster.events import events_of
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.owners import owners_of
from kschedx.model.cluster.ownership import controller_chain
from kschedx.model.cluster.printed_commands import kubectl
from kschedx.model.cluster.units import Unit
from kschedx.model.cluster.views import ClusterView
from kschedx.model.cluster.workload import refused_workloads
from kschedx.model.cluster.workload_progress import obstacle_of, waits_for_first_pod
from kschedx.model.snapshot import unknown_fields as unknown
from kschedx.model.snapshot.kinds import APPLIED
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.output.reports.why import WhyReport

_MAX_OBSTACLES: Final = 3
_NEARLY_FULL: Final = 0.1
"""The share of a resource below which what a node has free is shown."""


def only_subject(pods: Sequence[Pod], snapshot: Snapshot, namespace: str | None) -> str | None:
    """Return the one target that an excerpt is about; None if it needs an overview.

    That is a Pending pod, or else a refused workload, any workload or the first unbound claim.
    """
    refused = refused_workloads(snapshot, namespace)
    if pending := [pod for pod in pods if pod.pending]:
        found = _most_shown(pending, snapshot)
        owners = owners_of(found[0], snapshot)
        has_others = any(all(item is not owner for owner in owners) for item in refused)
        return None if has_others else _only(found)
    workloads = (item for kind in APPLIED for item in snapshot.all(kind).values())
    top = [workload for workload in workloads if not controller_chain(workload, snapshot)]
    for items in (refused, top, _unbound_claims(snapshot, namespace)[:1]):
        if found_here := [item for item in items if namespace in (None, item.namespace)]:
            return _only(found_here)
    return None


def _unbound_claims(snapshot: Snapshot, namespace: str | None) -> list[PersistentVolumeClaim]:
    """Return the Pending claims. Those that only wait for a pod come last."""
    claims = snapshot.all(PersistentVolumeClaim).values()
    found = (c for c in claims if c.status.phase == "Pending" and namespace in (None, c.namespace))
    return sorted(found, key=lambda claim: waits_for_first_pod(claim, snapshot))


def with_rest_of_excerpt(
    report: WhyReport, target: str | None, namespace: str | None, cluster: ClusterView
) -> WhyReport:
    """Add what else waits beside `target`. If nothing waits at all, describe the nodes instead."""
    others = _others(target, namespace, cluster.snapshot) if target else ()
    report = replace(report, note_rows=(*report.note_rows, *(Row(Label.NOTE, o) for o in others)))
    if report.finding or report.explanations or report.admissions:
        return report
    command = kubectl("get", "events", "--all-namespaces", "--field-selector=type=Warning")
    step = reading_step(
        "Paste the output of this command too, to learn which pods wait and why",
        command,
        look_for="FailedScheduling and FailedCreate",
    )
    report = replace(report, next_steps=advise(ManualProblem([step])))
    return report if target else _with_nodes(report, cluster)


def _with_nodes(report: WhyReport, cluster: ClusterView) -> WhyReport:
    """Add what keeps pods off the nodes. If none of them is open, the headline does."""
    groups: dict[str, list[str]] = {}
    nodes = cluster.snapshot.all(Node)
    obstacles = {node.name: obstacle_of(node, cluster) for node in nodes.values()}
    for name in sorted(obstacles, key=lambda each: not obstacles[each]):
        states = obstacles[name], _lack_of_room(cluster.nodes[name])
        groups.setdefault(", and ".join(filter(None, states)), []).append(name)
    by_state = [
        (
            f"node {first} {state}",
            *([f"the same is true of {join_few_names(more)}"] if more else ()),
        )
        for state, (first, *more) in groups.items()
        if state
    ]
    clauses = [clause for each in by_state[:_MAX_OBSTACLES] for clause in each]
    first_clause = clauses.pop(0) if nodes and "" not in groups else ""
    return replace(
        report, shown_instead=first_clause, note_rows=tuple(Row(Label.NODES, c) for c in clauses)
    )


def _lack_of_room(node: NodeView) -> str:
    """Return a clause such as "has only 50m cpu free" if the node is nearly full; else ""."""
    if 0 < (slots := node.allocatable.get(PODS, 0)) <= len(node.pods):
        return f"runs its maximum of {format_count(slots, 'pod')}"
    for name in (CPU, MEMORY):
        total = node.allocatable.get(name, 0)
        free = max(node.free(name), 0)
        if total and free < _NEARLY_FULL * total:
            left = f"only {Unit.of(name, free, [total]).amount(free)}" if free else f"no {name}"
            return f"has {left} free"
    return ""


def _others(target: str, namespace: str | None, snapshot: Snapshot) -> Iterator[str]:
    """Yield a clause on the other Pending pods or claims, if the target is one of that kind."""
    pods = (pod for pod in snapshot.all(Pod).values() if namespace in (None, pod.namespace))
    waiting: dict[str, Sequence[Object]] = {
        "pod": [
            p for p in pods if p.pending and unknown.PHASE not in snapshot.unknown_fields_of(p)
        ],
        "claim": _unbound_claims(snapshot, namespace),
    }
    for noun, items in waiting.items():
        names = [item.name for item in items if _only([item]) != target]
        # A pod without a name may be any of the others.
        if 0 < len(names) < len(items) and not target.endswith(f"/{unknown.UNNAMED}"):
            yield f"{noun_and_names(noun, names)} {inflect(len(names), 'is', 'are')} Pending too"


def _most_shown(pods: list[Pod], snapshot: Snapshot) -> list[Pod]:
    """Return the pods of which the input has more than a row, or else all of them.

    A pod without a name may be any of the others, so its Warnings are never shown beside them.
    """
    refused = [pod for pod in pods if quoted_reason(pod)]
    described = [pod for pod in pods if unknown.OWNERS not in snapshot.unknown_fields_of(pod)]
    warned = [pod for pod in pods if any(event.warning for event in events_of(snapshot, pod))]
    shown = {pod.key: pod for pod in (*refused, *warned, *described)}
    nameless = [pod for pod in warned if pod.name == unknown.UNNAMED]
    return nameless if nameless == warned != [] else list(shown.values()) or pods


def _only(items: Iterable[Object]) -> str | None:
    first, *others = items
    return None if others else f"{first.kind_name.lower()}/{key_of(first)}"
