"""The base classes of reports.

A report is the result of a command, from which every output format is rendered. Its fields and
`@published` properties appear in JSON. To "replay" a scheduler is to compute what the real one
would decide. The "work limit" caps the steps that the searches for one question may take, such as
the search for fixes, so a report says which searches it has stopped.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.base.record import Record
from kschedx.base.words import as_sentence, inflect, join_names
from kschedx.base.work import SearchKind
from kschedx.diagnosis.rejections.blockers import ReportedCause
from kschedx.diagnosis.remark import ignored_fields_sentence
from kschedx.diagnosis.topic import Topic, TopicParagraph
from kschedx.model.cluster.wording.references import PodReference
from kschedx.output.markers import NodeNames, published

_SEARCH_NAMES: Final = frozendict() | {
    SearchKind.FIXES: "the search for fixes",
    SearchKind.FURTHER_FIXES: "the search for further fixes",
    SearchKind.BLAME: "the search for the part of the change that is to blame",
    SearchKind.HELM_VALUES: "the search for the chart's values that make a fix",
    SearchKind.COMMANDS_OF_FIX: "the simulation of the commands of a fix",
    SearchKind.MOVES: "the search for pods to move",
    SearchKind.NODE_POOL_CHANGES: "the search for a change of a NodePool",
    SearchKind.ROLLOUT_OF_FIX: "the simulation of a fix's rollout",
    SearchKind.BLOCKING_BUDGETS: "the search for other blocking disruption budgets",
    SearchKind.FIXES_OF_OVERVIEW: "the search for the fixes of some rows",
}
"""The words for each kind of search, in the order in which a note lists them."""


class Report(Record, kw_only=True):
    """The base class of reports whose answer comes from replaying a scheduler."""

    scheduler: str
    """The replayed scheduler, such as "kube-scheduler 1.35.4"."""
    version_assumed: bool = False
    """Whether kschedx assumed a default scheduler version.

    It does so if neither the user nor the snapshot gives a version.
    """
    cut_short: tuple[SearchKind, ...] = ()
    """The searches that have stopped at the work limit. The verdict does not depend on them."""

    @property
    def cut_short_clause(self) -> str:
        """The clause that names the searches in `cut_short`; empty if there are none."""
        if not self.cut_short:
            return ""
        searches = [name for kind, name in _SEARCH_NAMES.items() if kind in self.cut_short]
        return f"the work limit stopped {join_names(searches)}"

    @property
    def scheduler_name(self) -> str:
        return f"{self.scheduler} (assumed)" if self.version_assumed else self.scheduler

    @published
    def message(self) -> str:
        """The verdict, in one or two sentences."""
        raise NotImplementedError

    @property
    def limits(self) -> tuple[str, ...]:
        """The `cut_short_clause` as a sentence for the footer of --details; empty if none."""
        return (as_sentence(self.cut_short_clause),) if self.cut_short else ()


def not_replayed_clause(plugins: Sequence[str]) -> str:
    """Return a phrase such as "Coscheduling is not replayed"."""
    return f"{join_names(plugins)} {inflect(len(plugins), 'is', 'are')} not replayed"


class PodReport(Report, kw_only=True):
    """The base class of reports about the scheduling of one pod.

    If the pod is already on a node, it is treated as if it still had to be scheduled.
    """

    pod: PodReference
    on_node: str = ""
    """The node that the pod is already on; empty if it has none.

    The answer treats a pod that is already on a node as if it were new.
    """
    node_count: int
    winners: NodeNames = ()
    """The nodes with the highest score. The scheduler picks one of them.

    Empty if no node fits the pod.
    """
    held: tuple[ReportedCause, ...] = ()
    """The reasons why the scheduler does not even try to schedule the pod.

    An example is a scheduling gate.
    """
    unchecked: tuple[ReportedCause, ...] = ()
    """The scheduling rules that kschedx could not check, each with the reason why not."""
    not_modelled: tuple[str, ...] = ()
    """Scheduler plugins and features that affect the pod but are not simulated by kschedx."""
    unknown_fields: tuple[str, ...] = ()
    """Fields of the pod that this scheduler does not know and therefore ignores."""
    scheduler_message: str = ""
    """The message that the scheduler would give, if the pod fits no node."""

    def ignored_field_paragraphs(self) -> Iterator[TopicParagraph]:
        if self.unknown_fields:
            yield Topic.IGNORED, ignored_fields_sentence(self.scheduler, self.unknown_fields)

    @property
    def already_scheduled_note(self) -> str:
        """A note that an already scheduled pod is treated as a new one; empty for other pods."""
        if not self.on_node:
            return ""
        return (
            f"{self.pod.key} is already on {self.on_node}, and this answer treats it as a new pod"
        )
