"""The report of `kschedx score`, which answers "which node would this pod get, and why?".

The scheduler's plugins score each node that fits the pod. The "winners" are the nodes with the
highest total, and the report shows which plugins put them ahead of the runner-up. The fields and
`@published` properties appear in JSON, except for the `Hidden` fields.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Self

from kschedx.base.record import field, replace
from kschedx.base.words import Paragraph, format_count, join_names
from kschedx.diagnosis.rejections.blockers import (
    ReportedCause,
    causes_of,
    unchecked_causes,
    unchecked_nodes,
)
from kschedx.model.cluster.wording.references import PodReference
from kschedx.output.markers import Hidden, NodeNames, published
from kschedx.output.reports.report import PodReport, not_replayed_clause
from kschedx.replay.engine.attempt import Attempt, NodeScore
from kschedx.replay.engine.causes.queues import RoomNotFreeYet


class ScoreReport(PodReport, kw_only=True):
    """A report on which node the scheduler would choose for a pod, and why."""

    feasible: NodeNames
    """The nodes that fit the pod."""
    nodes: tuple[NodeScore, ...] = ()
    """The scores of the nodes, the best first.

    Empty if fewer than two nodes fit, because the scheduler then skips scoring.
    """
    weights: Mapping[str, int] = field(default_factory=dict)
    """The weight of each plugin that scored the nodes, by plugin name."""
    same: Mapping[str, int] = field(default_factory=dict)
    """The scores of the plugins that rate all nodes equally, by plugin name.

    Each score is already multiplied by the plugin's weight.
    """
    runner_up: str = ""
    """The node with the next best score after the winners. Empty if all nodes tie."""
    margins: Mapping[str, int] = field(default_factory=dict)
    """The points by which the winning node leads the runner-up, by plugin name.

    A value is negative if that plugin prefers the runner-up. If several nodes win, the first of
    `winners` is compared.
    """
    by_nomination: Hidden[bool] = False
    """Whether the winner is the pod's nominated node, so that the scores do not matter."""
    takes_turns: Hidden[bool] = False
    """Whether the scheduler breaks ties round-robin instead of at random."""
    sought: int | None = None
    """Maximum number of fitting nodes that the real scheduler scores; null if it scores all."""
    sought_by: str = ""
    """The scheduler's setting that limits the number of scored nodes."""
    rejection: tuple[ReportedCause, ...] = ()
    """The reasons why the scheduler rejects the pod before it checks any node."""
    not_bound: tuple[ReportedCause, ...] = ()
    """The reasons why the pod is not bound to the winner now, such as a gang that cannot start."""
    placed_before: tuple[str, ...] = ()
    """The Pending pods that Volcano places before this one. The scores count them."""
    is_skipped: Hidden[bool] = False
    """Whether a batch scheduler ends its session without checking any node for the pod."""
    default_config_reason: str = ""
    """Why Volcano's default configuration is assumed; empty if the real one is known."""
    unchecked_nodes: NodeNames = ()
    """The nodes for which it is unknown whether the pod fits.

    kschedx could not check one of the scheduling rules on them.
    """

    @property
    def decided(self) -> bool:
        """Whether there is a winning node and the result is certain."""
        return bool(self.winners) and not self.not_modelled and not self.not_bound

    @published
    def message(self) -> str:
        """The answer in one sentence."""
        if not self.winners:
            return self._message_without_winner()
        if not self.not_bound:
            return self._message_with_winner()
        causes = "; ".join(cause.message for cause in self.not_bound)
        return f"{self._message_with_winner()}. It is not bound now: {causes}"

    def _message_with_winner(self) -> str:
        """Return the sentence that names the best nodes."""
        key = self.pod.key
        winners = join_names(self.winners, "or")
        if self.not_modelled:  # plugins that kschedx does not replay could change the winner
            not_replayed = not_replayed_clause(self.not_modelled)
            return f"{key}: undecided: {winners} would win, but {not_replayed}"
        if self.by_nomination:
            return f"{key} would get {winners}, its nominated node, so scores do not matter"
        if not self.nodes:
            return f"{key} would get {winners}, the only one of {self.node_count} nodes that fits"
        fitting = f"the {len(self.feasible)} of {format_count(self.node_count, 'node')} that fit"
        if len(self.winners) > 1:
            return f"{key}: {join_names(self.winners)} tie for the highest score among {fitting}"
        return f"{key}: {winners} has the highest score among {fitting}"

    def _message_without_winner(self) -> str:
        """Return the sentence that says why the pod gets no node."""
        key = self.pod.key
        if self.held:  # the scheduler does not even try the pod
            return f"{key} is not scheduled: {'; '.join(cause.message for cause in self.held)}"
        if self.rejection:
            causes = "; ".join(cause.message for cause in self.rejection)
            if self.rejection[0].code == RoomNotFreeYet.code:  # Volcano has chosen a node for it.
                return f"{key} {causes}, so there is nothing to score"
            return f"{key} is rejected before any node is checked: {causes}"
        if self.unchecked_nodes:
            return f"{key}: undecided: some rules could not be checked"
        if not self.node_count:
            return f"{key}: the cluster has no nodes"
        if self.is_skipped:
            return f"{key}: no action of the scheduler looks for a node for it"
        return f"{key} fits no node, so there is nothing to score"

    def paragraphs(self) -> Iterator[Paragraph]:
        """Yield the (heading, text) pairs that follow the table of scores."""
        if self.runner_up:
            margins = ", ".join(f"{plugin} {points:+}" for plugin, points in self.margins.items())
            lead = sum(self.margins.values()) or "less than 1"  # scores can be rounded
            comparison = f"{self.winners[0]} leads {self.runner_up} by {lead}"
            yield "Lead", f"{comparison}: {margins}" if margins else comparison
        if self.same:
            yield "Same", f"on every node: {_format_by_plugin(self.same)}"
        if self.weights:
            yield "Weights", _format_by_plugin(self.weights)
        yield from self._caveats()

    def _caveats(self) -> Iterator[Paragraph]:
        """Yield the paragraphs on what else decides the winner, and on what is not known."""
        if self.placed_before:
            pods = join_names(self.placed_before)
            yield "Order", f"the scheduler first finds nodes for {pods}, and counts them there"
        if len(self.winners) > 1 and self.nodes:
            yield "Tie", self._describe_tie_break()
        if self.sought is not None and not self.by_nomination:
            yield (
                "Sample",
                f"the scheduler stops after finding {format_count(self.sought, 'node')} that fit "
                f"and scores only those ({self.sought_by}), so another node may win",
            )
        if self.default_config_reason:
            yield "Assumed", f"the scheduler's default configuration: {self.default_config_reason}"
        if self.unchecked_nodes:
            causes = "; ".join(cause.message for cause in self.unchecked)
            yield "Not checked", f"{join_names(self.unchecked_nodes)}: {causes}"
        if self.scheduler_message:
            yield "Scheduler", self.scheduler_message
        yield from self.ignored_field_paragraphs()
        if self.not_modelled:
            yield "Not replayed", ", ".join(self.not_modelled)

    def _describe_tie_break(self) -> str:
        if not self.takes_turns:
            return "the scheduler picks one of the winners at random"
        turns = ", then ".join(sorted(self.winners, reverse=True))
        return f"the scheduler takes them in turn: {turns}; the API does not show who is next"

    def with_best_nodes(self, count: int) -> Self:
        """Return a copy of the report with the scores of only the best `count` nodes."""
        return replace(self, nodes=self.nodes[:count])


def _format_by_plugin(values: Mapping[str, int]) -> str:
    return ", ".join(f"{name} {value}" for name, value in values.items())


def _common_scores(scores: Sequence[NodeScore], plugins: Iterable[str]) -> dict[str, int]:
    """Return the weighted score of each plugin that gives the same score to all nodes."""
    common = {}
    for plugin in plugins:
        distinct_points = {score.weighted[plugin] for score in scores}
        if len(distinct_points) == 1:
            common[plugin] = scores[0].weighted[plugin]
    return common


def _margins(winner: NodeScore, runner_up: NodeScore, plugins: Iterable[str]) -> dict[str, int]:
    """Return the winner's lead by plugin, the largest first, without plugins that see a tie."""
    leads = {plugin: winner.weighted[plugin] - runner_up.weighted[plugin] for plugin in plugins}
    largest_first = sorted(leads.items(), key=lambda item: (-item[1], item[0]))
    return {plugin: points for plugin, points in largest_first if points}


def score_report(attempt: Attempt, *, on_node: str, version_assumed: bool) -> ScoreReport:
    """Build the report that compares the node scores of a scheduling attempt.

    `on_node` is the node that the pod is on already; empty if it has none.
    """
    # Rounding can make totals equal, so the attempt says who wins.
    winners = set() if attempt.uses_nominated_node else set(attempt.best_nodes)
    nodes = sorted(
        attempt.scores.values(),
        key=lambda score: (score.node not in winners, -score.total, score.node),
    )
    # Keep only the weights of the plugins that have scored the nodes.
    weights = {
        name: weight for name, weight in attempt.score_weights if nodes and name in nodes[0].raw
    }
    runner_up = next((score for score in nodes if score.node not in winners), None)
    if attempt.uses_nominated_node:  # the nominated node wins whatever the scores
        runner_up = None
    return ScoreReport(
        scheduler=attempt.scheduler,
        version_assumed=version_assumed,
        pod=PodReference.of(attempt.pod.pod),
        on_node=on_node,
        node_count=attempt.node_count,
        feasible=attempt.feasible_nodes,
        winners=attempt.best_nodes,
        nodes=tuple(nodes),
        weights=weights,
        same=_common_scores(nodes, weights),
        runner_up=runner_up.node if runner_up is not None else "",
        margins=_margins(nodes[0], runner_up, weights) if runner_up is not None else {},
        by_nomination=attempt.uses_nominated_node,
        takes_turns=attempt.round_robin,
        sought=attempt.nodes_to_find,
        sought_by=attempt.nodes_to_find_setting,
        held=causes_of([attempt.pre_enqueue_rejection])
        if attempt.pre_enqueue_rejection is not None
        else (),
        rejection=causes_of([attempt.prefilter_rejection])
        if attempt.prefilter_rejection is not None
        else (),
        not_bound=causes_of([attempt.not_bound]) if attempt.not_bound is not None else (),
        placed_before=attempt.placed_before,
        is_skipped=attempt.batch is not None and not attempt.traces,
        default_config_reason=attempt.batch.default_config_reason if attempt.batch else "",
        unchecked_nodes=unchecked_nodes(attempt),
        unchecked=unchecked_causes(attempt),
        not_modelled=attempt.not_modelled,
        unknown_fields=attempt.unknown_fields,
        scheduler_message=attempt.message,
    )
