"""Report: what the answers have in common."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from kschedx.api.published import NodeNames, published
from kschedx.api.record import Record
from kschedx.api.words import listed
from kschedx.cluster.references import PodReference
from kschedx.explain.blockers import ReportedCause
from kschedx.explain.remark import ignores
from kschedx.explain.topic import Topic, TopicParagraph


class Report(Record, kw_only=True):
    """An answer that was found by replaying a scheduler."""

    scheduler: str
    """The replayed scheduler, such as "kube-scheduler 1.35.4"."""
    version_assumed: bool = False
    """Neither the user nor the snapshot named a version."""

    @property
    def scheduler_name(self) -> str:
        """The scheduler, and whether its version is a guess."""
        return f"{self.scheduler} (assumed)" if self.version_assumed else self.scheduler

    @published
    def message(self) -> str:
        """The answer in one sentence."""
        raise NotImplementedError


def not_replayed(plugins: Sequence[str]) -> str:
    """ "Coscheduling is not replayed"."""
    return f"{listed(plugins)} {'is' if len(plugins) == 1 else 'are'} not replayed"


class PodReport(Report, kw_only=True):
    """An answer about one pod that has no node, or that is treated as if it had none."""

    pod: PodReference
    on_node: str = ""
    """The node that the pod is already on: the answer treats it as a new pod. Else empty."""
    node_count: int
    winners: NodeNames = ()
    """The nodes with the highest score, one of which is chosen; empty if no node fits."""
    held: tuple[ReportedCause, ...] = ()
    """Why the scheduler does not try the pod at all."""
    unchecked: tuple[ReportedCause, ...] = ()
    """What could not be checked."""
    not_modelled: tuple[str, ...] = ()
    """Plugins and features that affect the pod and are not replayed."""
    unknown_fields: tuple[str, ...] = ()
    """Fields that the pod sets and that the scheduler does not know: it ignores them."""
    scheduler_message: str = ""
    """The scheduler's own message if no node fits."""

    def ignored(self) -> Iterator[TopicParagraph]:
        """What the pod asks for in vain."""
        if self.unknown_fields:
            yield Topic.IGNORED, ignores(self.scheduler, self.unknown_fields)

    @property
    def premise(self) -> str:
        """What the answer assumes about a pod that has a node already; else empty."""
        if not self.on_node:
            return ""
        return f"{self.pod.key} is already on {self.on_node}; this answer treats it as a new pod"
