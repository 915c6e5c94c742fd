"""The rows of an overview on trouble that leaves no pod Pending, such as a crash or a held drain.

Without a word on it, "No pod is Pending" would read as health.
"""

from collections.abc import Iterator, Mapping, Sequence
from itertools import islice
from typing import Final

from kschedx.answers.replay import AllReplays
from kschedx.base.words import format_count, inflect, join_few_names
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.health import Fault, fault_of
from kschedx.model.cluster.held_nodes import HeldNode, held_nodes
from kschedx.model.cluster.printed_commands import kschedx
from kschedx.model.cluster.workload_progress import unready
from kschedx.model.snapshot.snapshot import Snapshot

_MAX_ROWS: Final = 3


def crashing_pods(pods: Sequence[Pod], replays: AllReplays) -> Iterator[tuple[str, Fault]]:
    """Yield the key and the fault of each started pod that crashes."""
    for pod in unready(pods):
        if (fault := fault_of(pod, replays.any_cluster)) and fault.container:
            yield pod.key, fault


def crash_rows(crashes: Mapping[str, Fault], *, has_others: bool) -> Iterator[Row]:
    """Yield the rows on crashing pods. They are details if the overview `has_others` to list."""
    listed = islice(crashes.items(), _MAX_ROWS)
    rows = [Row.of(Label.FOUND, fault.clause(f"pod {key}")) for key, fault in listed]
    if others := list(crashes)[_MAX_ROWS:]:
        more = f"{format_count(len(others), 'more pod')} {inflect(len(others), 'crashes', 'crash')}"
        rows.append(Row(Label.FOUND, f"{more}: {join_few_names(others)}"))
    for row in rows:
        yield row.as_detail() if has_others else row


def nodes_held_by(pods: Sequence[Pod], snapshot: Snapshot) -> tuple[HeldNode, ...]:
    """Return the cordoned nodes that cannot be drained because of one of these pods."""
    keys = {pod.key for pod in pods}
    return tuple(node for node in held_nodes(snapshot) if not keys.isdisjoint(node.pods))


def held_node_rows(nodes: Sequence[HeldNode], *, has_others: bool) -> Iterator[Row]:
    """Yield what holds each node, and the question that has the fixes for the first one."""
    shown = 1 if has_others else _MAX_ROWS
    for place, node in enumerate(nodes):
        text = f"{node.name} is cordoned, and {node.clause}"
        yield Row(Label.NODES, text, is_detail=place >= shown)
    if nodes:
        command = kschedx("simulate-drain", nodes[0].name, options=["--ignore-daemonsets"])
        yield Row(Label.CHECK, "", (command,), is_detail=has_others)
