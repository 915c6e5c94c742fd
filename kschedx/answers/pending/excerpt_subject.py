"""Guesses what `kschedx why` is meant to explain when it gets pasted text and no target.

An "excerpt" is partial input, such as the pasted output of `kubectl describe pod`. It is often
about one object, which the user then need not name. This module finds that object, and writes
notes on what else the text shows, such as other Pending pods or cordoned nodes.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from kschedx.advice.edits.manual import reading_step
from kschedx.advice.pipeline import KnownFixes, advise
from kschedx.answers.pending.why_parts import RestOfExcerpt, WhyParts
from kschedx.base.words import format_count, inflect, join_few_names, noun_and_names
from kschedx.diagnosis.reported.recorded import quoted_reason
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import CPU, MEMORY, PODS
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.cluster.status.events import events_of
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.wording.printed_commands import kubectl
from kschedx.model.cluster.wording.units import Unit
from kschedx.model.cluster.workloads.owners import owners_of
from kschedx.model.cluster.workloads.ownership import controller_chain
from kschedx.model.cluster.workloads.pod_counts import refused_workloads
from kschedx.model.cluster.workloads.workload_progress import (
    describe_node_obstacle,
    waits_for_first_pod,
)
from kschedx.model.snapshot import unknown_fields as unknown
from kschedx.model.snapshot.kinds import APPLIED_WORKLOADS
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.rows.row import Label, Row

_MAX_OBSTACLES: Final = 3
"""The most groups of nodes, each with the same obstacles, that an answer describes."""
_NEARLY_FULL: Final = 0.1
"""A node is nearly full if less than this share of its CPU or memory is free."""


def guess_target(pods: Sequence[Pod], snapshot: Snapshot, namespace: str | None) -> str | None:
    """Return the one object that an excerpt is about, such as "pod/shop/web-1".

    In order of preference, that is a Pending pod, a workload whose pods cannot be created, any
    top-level workload, or the first unbound claim. Return None if there are several candidates
    or none, so that the answer has to be an overview.
    """
    refused = refused_workloads(snapshot, namespace)
    if pending := [pod for pod in pods if pod.pending]:
        candidates = _pods_with_details(pending, snapshot)
        owners = owners_of(candidates[0], snapshot)
        # A refused workload that does not own the pod is a second problem.
        has_other_problem = any(not _is_among(workload, owners) for workload in refused)
        return None if has_other_problem else _target_if_single(candidates)
    workloads = (item for kind in APPLIED_WORKLOADS for item in snapshot.all(kind).values())
    top_level = [workload for workload in workloads if not controller_chain(workload, snapshot)]
    first_claim = _unbound_claims(snapshot, namespace)[:1]
    for items in (refused, top_level, first_claim):
        if in_namespace := [item for item in items if namespace in (None, item.namespace)]:
            return _target_if_single(in_namespace)
    return None


def _is_among(item: Object, objects: Iterable[Object]) -> bool:
    return any(item is other for other in objects)


def _unbound_claims(snapshot: Snapshot, namespace: str | None) -> list[PersistentVolumeClaim]:
    """Return the Pending claims. Those that only wait for their first consumer come last."""
    pending = (
        claim
        for claim in snapshot.all(PersistentVolumeClaim).values()
        if claim.status.phase == "Pending" and namespace in (None, claim.namespace)
    )
    return sorted(pending, key=lambda claim: waits_for_first_pod(claim, snapshot))


def rest_of_excerpt(
    parts: WhyParts, target: str | None, namespace: str | None, cluster: ClusterView
) -> RestOfExcerpt:
    """Return notes on what else is Pending beside `target`, the result of `guess_target`.

    If `parts` has nothing that waits, suggest what to paste next, and without a target describe the
    state of the nodes.
    """
    clauses = _describe_other_pending(target, namespace, cluster.snapshot) if target else ()
    notes = (*parts.notes, *(Row(Label.NOTE, clause) for clause in clauses))
    if parts.has_faulty_workload or parts.explanations or parts.kueue.admissions:
        return RestOfExcerpt(notes)
    command = kubectl("get", "events", "--all-namespaces", "--field-selector=type=Warning")
    step = reading_step(
        "Paste the output of this command too, to learn which pods wait and why",
        command,
        look_for="FailedScheduling and FailedCreate",
    )
    next_steps = advise(KnownFixes([step]))
    if target:
        return RestOfExcerpt(notes, next_steps)
    headline, node_rows = _describe_node_states(cluster)
    return RestOfExcerpt(node_rows, next_steps, headline)


def _describe_node_states(cluster: ClusterView) -> tuple[str, tuple[Row, ...]]:
    """Return a clause for the verdict, and rows, on what keeps pods off the nodes, such as a taint.

    The clause is empty unless every node has such a problem.
    """
    nodes = cluster.snapshot.all(Node)
    obstacles = {node.name: describe_node_obstacle(node, cluster) for node in nodes.values()}
    # Faulty, cordoned and tainted nodes come before those that are merely full.
    nodes_by_state: dict[str, list[str]] = {}  # The state "" has the nodes without a problem.
    for name in sorted(obstacles, key=lambda node_name: not obstacles[node_name]):
        problems = obstacles[name], _lack_of_room(cluster.nodes[name])
        state = ", and ".join(filter(None, problems))
        nodes_by_state.setdefault(state, []).append(name)

    bad_states = [state for state in nodes_by_state if state]
    clauses = []
    for state in bad_states[:_MAX_OBSTACLES]:
        first_node, *other_nodes = nodes_by_state[state]
        clauses.append(f"node {first_node} {state}")
        if other_nodes:
            clauses.append(f"the same is true of {join_few_names(other_nodes)}")
    has_usable_node = "" in nodes_by_state
    headline = clauses.pop(0) if nodes and not has_usable_node else ""
    rows = tuple(Row(Label.NODES, clause) for clause in clauses)
    return headline, rows


def _lack_of_room(node: NodeView) -> str:
    """Return a clause such as "has only 50m cpu free" if the node is nearly full; else ""."""
    max_pods = node.allocatable.get(PODS, 0)
    if 0 < max_pods <= len(node.pods):
        return f"runs its maximum of {format_count(max_pods, 'pod')}"
    for resource in (CPU, MEMORY):
        total = node.allocatable.get(resource, 0)
        free = max(node.free(resource), 0)
        if total and free < _NEARLY_FULL * total:
            if not free:
                return f"has no {resource} free"
            return f"has only {Unit.of(resource, free, [total]).format_with_noun(free)} free"
    return ""


def _describe_other_pending(
    target: str, namespace: str | None, snapshot: Snapshot
) -> Iterator[str]:
    """Yield a clause on the other Pending pods if `target` is one, and likewise for claims."""
    pods = (pod for pod in snapshot.all(Pod).values() if namespace in (None, pod.namespace))
    # A pod whose phase the excerpt does not show is not known to be Pending.
    pending_pods = [
        pod for pod in pods if pod.pending and unknown.PHASE not in snapshot.unknown_fields_of(pod)
    ]
    pending_by_noun: dict[str, Sequence[Object]] = {
        "pod": pending_pods,
        "claim": _unbound_claims(snapshot, namespace),
    }
    for noun, items in pending_by_noun.items():
        names = [item.name for item in items if _target_of(item) != target]
        includes_target = len(names) < len(items)
        # A pod whose name the excerpt does not show may be any of the others.
        is_target_unnamed = target.endswith(f"/{unknown.UNNAMED}")
        if names and includes_target and not is_target_unnamed:
            yield f"{noun_and_names(noun, names)} {inflect(len(names), 'is', 'are')} Pending too"


def _pods_with_details(pods: list[Pod], snapshot: Snapshot) -> list[Pod]:
    """Return the pods of which the excerpt has more than a table row; all pods if there is none."""
    with_reason = [pod for pod in pods if quoted_reason(pod)]
    # A table row does not show a pod's owners, so a pod with known owners was shown in more detail.
    described = [pod for pod in pods if unknown.OWNERS not in snapshot.unknown_fields_of(pod)]
    warned = [pod for pod in pods if _has_warning(pod, snapshot)]
    # A pod whose name is not shown may be any of the others. If only such pods have Warnings, they
    # are returned alone, so that one pod is not counted as two.
    if warned and all(pod.name == unknown.UNNAMED for pod in warned):
        return warned
    with_details = {pod.key: pod for pod in (*with_reason, *warned, *described)}
    return list(with_details.values()) or pods


def _has_warning(pod: Pod, snapshot: Snapshot) -> bool:
    return any(event.is_warning for event in events_of(snapshot, pod))


def _target_if_single(items: Iterable[Object]) -> str | None:
    """Return the target that names the only item; None if there are several items."""
    first, *others = items
    return None if others else _target_of(first)


def _target_of(item: Object) -> str:
    """Return the argument of `kschedx why` that names the object."""
    return f"{item.kind_name.lower()}/{key_of(item)}"
