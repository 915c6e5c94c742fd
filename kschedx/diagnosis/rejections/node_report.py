"""Answers "why does this pod not run on that node?" for one pod and one node.

The report has the result of each of the scheduler's filter plugins, the node's resources, and
whether preemption would help there. Unlike the real scheduler, it does not stop at the first plugin
that rejects the pod.
"""

import enum
from collections.abc import Iterable, Iterator
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.base.words import join_names
from kschedx.diagnosis.forecasts.if_pods_leave import Victim, victims_of
from kschedx.diagnosis.rejections.also_blocked import describe_as_fixed
from kschedx.diagnosis.rejections.blockers import ReportedCause, causes_of
from kschedx.diagnosis.resources.room import NodeRoom, node_usage
from kschedx.diagnosis.topic import Topic, TopicParagraph
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.attempt import Preemption
from kschedx.replay.engine.causes.cause import Cause, FilterResult
from kschedx.replay.engine.plugin import CycleError
from kschedx.replay.engine.rules import HypotheticalRules
from kschedx.replay.engine.traces import PluginResult


class RuleResult(enum.StrEnum):
    """The result of one filter rule for the pod on the node."""

    PASSES = "passes"
    REJECTS = "rejects"
    NOT_CHECKED = "not-checked"
    NOT_NEEDED = "not-needed"
    """The rule does not affect this pod."""


class NodeRule(Record):
    """The result of one filter plugin for the pod on the node, with its causes."""

    plugin: str
    result: RuleResult
    causes: tuple[ReportedCause, ...] = ()


class PodOnNode(Record):
    """The scheduler's result for the pod on one node, rule by rule."""

    node: str
    fits: bool
    room: tuple[NodeRoom, ...]
    rules: tuple[NodeRule, ...]
    """The result of each filter plugin, in the scheduler's order."""
    left_out: bool = False
    """Whether the scheduler skips this node because a rule restricts the pod to other nodes."""
    fits_without_nominated: bool = False
    """Whether the pod would fit if no capacity were reserved for nominated pods."""
    eviction: str = ""
    """A sentence on whether evicting pods helps on this node; empty if that was not tried."""
    victims: tuple[Victim, ...] = ()
    supposes: tuple[str, ...] = ()
    """Assumptions made so that the rules can be checked, such as "claim default/data is bound"."""
    error: str = ""
    """The scheduler's error message if it fails, in which case no rule is checked."""

    @property
    def message(self) -> str:
        """One sentence that says whether the pod fits the node."""
        if self.error:
            return f"{self.node}: undecided: the scheduler fails with an internal error"
        if self.fits:
            return f"{self.node}: the pod {'would fit' if self.supposes else 'fits'}"
        return f"{self.node}: the pod does not fit"

    def paragraphs(self) -> Iterator[TopicParagraph]:
        """Yield paragraphs on errors, assumptions and preemption, shown beside the rules."""
        if self.error:
            yield Topic.ERROR, self.error
        if self.supposes:
            yield Topic.ASSUMED, join_names(self.supposes)
        if self.left_out:
            yield Topic.SKIPPED, "the scheduler does not check this node: the pod is tied to others"
        if self.fits_without_nominated:
            yield Topic.RESERVED, "the pod would fit if no room were reserved for nominated pods"
        if self.eviction:
            yield Topic.PREEMPTION, self.eviction
        for victim in self.victims:
            yield Topic.VICTIM, victim.text


def node_report(
    pod: PodView, node: NodeView, cluster: ClusterView, hypothetical: HypotheticalRules
) -> PodOnNode:
    """Check the pod against every filter rule on one node, and return the report.

    Causes that reject the pod before any node is checked, such as an unbound claim, are assumed to
    be fixed.
    """
    assumed_fixed = hypothetical.ignored_rejections
    rejections = tuple(problem.rejection for problem in assumed_fixed)
    report = PodOnNode(
        node=node.name,
        fits=False,
        room=node_usage(pod, node, cluster),
        rules=(),
        supposes=tuple(text for problem in assumed_fixed for text in describe_as_fixed(problem)),
        error=hypothetical.error,
    )
    rules = hypothetical.rules
    if rules is None:  # the scheduler would end in an error, so no rule can be checked
        return report
    try:
        trace = rules.trace(node)
    except CycleError as error:
        return replace(report, error=str(error))
    return replace(
        report,
        fits=not rejections and not trace.verdicts,
        rules=_results_by_plugin(
            [*rejections, *trace.verdicts], rules.configured_plugins, rules.applicable_plugins
        ),
        left_out=not rules.evaluates(node.name),
        fits_without_nominated=trace.fits_without_nominated,
    )


def _results_by_plugin(
    verdicts: Iterable[PluginResult], configured: Iterable[str], applicable: Iterable[str]
) -> tuple[NodeRule, ...]:
    """Return the result of each filter plugin in `configured`, in that order.

    `applicable` names the plugins that apply to the pod. Any other plugin is marked as not needed,
    unless `verdicts` has a cause for it.
    """
    causes: dict[str, tuple[Cause, ...]] = {}
    for verdict in verdicts:
        causes[verdict.plugin] = (*causes.get(verdict.plugin, ()), *verdict.causes)
    needed = set(applicable)
    rules = []
    for plugin in dict.fromkeys([*configured, *causes]):
        verdict = PluginResult(plugin, causes.get(plugin, ()))
        result = _RESULTS.get(verdict.outcome, RuleResult.REJECTS)
        if not verdict.causes and plugin not in needed:
            result = RuleResult.NOT_NEEDED
        rules.append(NodeRule(plugin, result, causes_of([verdict])))
    return tuple(rules)


_RESULTS: Final = {
    FilterResult.FITS: RuleResult.PASSES,
    FilterResult.NOT_CHECKED: RuleResult.NOT_CHECKED,
}
"""The `RuleResult` for each filter result that is no rejection."""


def evictions_on(node: str, preemption: Preemption | None) -> tuple[str, tuple[Victim, ...]]:
    """Return a sentence on whether preemption helps on this node, and the pods to evict.

    Both are empty if the scheduler did not consider preemption for the pod on this node.
    """
    if preemption is None or not preemption.eligible:
        return "", ()
    if (candidate := preemption.candidates.get(node)) is not None:
        sentence = "evicting pods of lower priority makes room; "
        if node not in preemption.best_nodes:
            sentence += f"the scheduler would choose {preemption.best_nodes[0]} instead"
        else:
            sentence += preemption.unknown_reason or "the scheduler would choose this node"
        return sentence, victims_of(candidate)
    if node in preemption.nodes_without_victims:
        return "no pods of lower priority on this node", ()
    if (trace := preemption.still_rejecting_nodes.get(node)) is not None:
        causes = "; ".join(cause.sentence() for cause in trace.causes)
        return f"does not fit even without all pods of lower priority: {causes}", ()
    if node in preemption.unresolvable_nodes:
        return "evicting pods does not help on this node", ()
    return "", ()
