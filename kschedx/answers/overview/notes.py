"""Notes on trouble that leaves no pod Pending: crashing pods, and drains that are held up.

`kschedx why` without a target prints an overview of the Pending pods. Without these notes, "No pod
is Pending" would read as if the cluster were healthy. A `Row` is one labelled line of the answer,
and a row that is a "detail" is shown only with --details.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import islice
from typing import Final

from kschedx.answers.pending.replay import AllReplays
from kschedx.base.words import format_count, inflect, join_few_names
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.nodes.held_nodes import HeldNode, held_nodes
from kschedx.model.cluster.status.health import Fault, fault_of
from kschedx.model.cluster.wording.printed_commands import kschedx
from kschedx.model.cluster.workloads.workload_progress import started_unready_pods
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.explanation import ExplainedWorkload
from kschedx.rows.row import Label, Row

_MAX_ROWS: Final = 3
"""The most crashing pods, or cordoned nodes, that get a line of their own in the short answer."""


def crashing_pods(pods: Sequence[Pod], replays: AllReplays) -> Iterator[tuple[str, Fault]]:
    """Yield the key and the fault of each started pod that crashes."""
    for pod in started_unready_pods(pods):
        if (fault := fault_of(pod, replays.any_cluster)) and fault.container:
            yield pod.key, fault


def crash_rows(crashes: Mapping[str, Fault], *, has_others: bool) -> Iterator[Row]:
    """Yield the rows on crashing pods. `crashes` has the fault of each, by the pod's key.

    `has_others` says that the overview has other problems to list. The rows are then details.
    """
    listed = islice(crashes.items(), _MAX_ROWS)
    rows = [Row.of(Label.FOUND, fault.clause(f"pod {key}")) for key, fault in listed]
    if unlisted := list(crashes)[_MAX_ROWS:]:
        count = len(unlisted)
        text = (
            f"{format_count(count, 'more pod')} {inflect(count, 'crashes', 'crash')}: "
            f"{join_few_names(unlisted)}"
        )
        rows.append(Row(Label.FOUND, text))
    for row in rows:
        yield row.as_detail() if has_others else row


def nodes_held_by(pods: Sequence[Pod], snapshot: Snapshot) -> tuple[HeldNode, ...]:
    """Return the cordoned nodes that cannot be drained because of one of these pods."""
    keys = {pod.key for pod in pods}
    return tuple(node for node in held_nodes(snapshot) if not keys.isdisjoint(node.pods))


def held_node_rows(nodes: Sequence[HeldNode], *, has_others: bool) -> Iterator[Row]:
    """Yield what blocks the drain of each cordoned node, and a command that finds fixes for one.

    `has_others` says that the overview has other problems to list, so that fewer rows are shown.
    """
    shown_count = 1 if has_others else _MAX_ROWS
    for position, node in enumerate(nodes):
        text = f"{node.name} is cordoned, and {node.clause}"
        yield Row(Label.NODES, text, is_detail=position >= shown_count)
    if nodes:
        command = kschedx("simulate-drain", nodes[0].name, options=["--ignore-daemonsets"])
        yield Row(Label.CHECK, "", (command,), is_detail=has_others)


def recovery_rows(workloads: Iterable[ExplainedWorkload], *, has_others: bool) -> Iterator[Row]:
    """Yield a row on those of the workloads that are held up only for the moment."""
    names = [f"{item.kind} {item.namespace}/{item.name}" for item in workloads if item.recovers]
    if names:
        state = inflect(
            len(names),
            "is held up for now, and recovers by itself",
            "are held up for now, and recover by themselves",
        )
        yield Row(Label.NOTE, f"{join_few_names(names)} {state}", is_detail=has_others)
