"""Groups the nodes on which preemption does not help, for the report of `kschedx preempt`.

A large cluster can have many such nodes, but few different causes. So the report has one
paragraph for each group of nodes with the same causes, such as a taint.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from kschedx.base.record import Record
from kschedx.base.words import format_count, join_names
from kschedx.diagnosis.rejections.blockers import ReportedCause, causes_of
from kschedx.diagnosis.topic import Topic, TopicParagraph
from kschedx.output.markers import NodeNames
from kschedx.replay.engine.causes.room import NO_DEVICES_CODE
from kschedx.replay.engine.traces import NodeTrace

_MAX_GROUPS: Final = 6


class RejectedNodes(Record):
    """Nodes that reject the pod for the same causes."""

    nodes: NodeNames
    causes: tuple[ReportedCause, ...]
    """The reasons why these nodes reject the pod.

    Details, such as the free amount of a resource, describe only the first of the nodes.
    """

    @property
    def text(self) -> str:
        """The causes as text, such as "needs 3 cpu, 1 of 1 free on n1"."""
        causes = "; ".join(cause.message for cause in self.causes)
        return f"{causes} on {self.nodes[0]}" if len(self.nodes) > 1 else causes


def rejected_node_paragraphs(
    heading: Topic, prefix: str, groups: Sequence[RejectedNodes]
) -> Iterator[TopicParagraph]:
    """Yield a paragraph for each of the first groups, and one that counts the other nodes.

    `prefix` has the words that come before the causes, such as "even then ".
    """
    for group in groups[:_MAX_GROUPS]:
        yield heading, f"{join_names(group.nodes)}: {prefix}{group.text}"
    omitted_count = sum(len(group.nodes) for group in groups[_MAX_GROUPS:])
    if omitted_count:
        yield heading, f"and {format_count(omitted_count, 'more node')}"


def group_nodes_by_causes(traces: Iterable[NodeTrace]) -> tuple[RejectedNodes, ...]:
    """Group the nodes that reject the pod for the same causes, the largest group first.

    A trace has the results of the filter plugins on one node.
    """
    groups: dict[object, tuple[list[str], tuple[ReportedCause, ...]]] = {}
    for trace in traces:
        causes = causes_of(trace.verdicts)
        key = tuple(map(_grouping_key, causes))
        group_nodes, _ = groups.setdefault(key, ([], causes))
        group_nodes.append(trace.node)
    rejected = [RejectedNodes(tuple(nodes), causes) for nodes, causes in groups.values()]
    return tuple(sorted(rejected, key=lambda group: (-len(group.nodes), group.nodes)))


def _grouping_key(cause: ReportedCause) -> tuple[str, ...]:
    """Return a key that is equal for causes that differ only in details, such as amounts."""
    if cause.code == NO_DEVICES_CODE:
        # Different problems with devices share this code, so only the message tells them apart.
        return cause.code, cause.subject, cause.message
    return cause.code, cause.subject
