"""Answers "why does this pod not run on that node?" for one pod and one node.

The report has the result of each of the scheduler's filter plugins, the node's resources, and
whether preemption would help there. Unlike the real scheduler, it does not stop at the first plugin
that rejects the pod.
"""

from collections.abc import Iterable
from functools import partial
from typing import Final

from kschedx.diagnosis.forecasts.if_pods_leave import Victim, victims_of
from kschedx.diagnosis.rejections.blockers import causes_of
from kschedx.diagnosis.replay import as_new_pod, as_schedulable
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.output.reports.also_blocked import describe_as_fixed
from kschedx.output.reports.node_results import NodeRule, PodOnNode, RuleResult, node_usage
from kschedx.replay.engine.attempt import Preemption
from kschedx.replay.engine.causes.cause import Cause, FilterResult
from kschedx.replay.engine.plugin import CycleError
from kschedx.replay.engine.scheduler import Ability, Scheduler
from kschedx.replay.engine.traces import PluginResult


def replay_on_node(
    pod: Pod, node: NodeView, cluster: ClusterView, scheduler: Scheduler
) -> PodOnNode:
    """Evaluate each scheduling rule for one pod on one node, as if it were not scheduled yet.

    Causes that reject the pod before any node is checked, such as an unbound claim, are assumed to
    be fixed.
    """
    scheduler.require(Ability.FILTER_NODE)
    view, cluster_without_pod = as_new_pod(as_schedulable(pod, scheduler), cluster)
    node = cluster_without_pod.nodes[node.name]
    hypothetical = scheduler.hypothetical_rules(view, cluster_without_pod)
    assumed_fixed = hypothetical.ignored_rejections
    supposes = tuple(text for problem in assumed_fixed for text in describe_as_fixed(problem))
    if scheduler.pre_enqueue_rejection(cluster.view(pod), cluster) is not None:
        supposes = ("the scheduler tries the pod", *supposes)
    room = node_usage(view, node, cluster_without_pod)
    report = partial(PodOnNode, node=node.name, room=room, supposes=supposes)

    rules = hypothetical.rules
    if rules is None:  # the scheduler would end in an error, so no rule can be checked
        return report(fits=False, rules=(), error=hypothetical.error)
    try:
        trace = rules.trace(node)
    except CycleError as error:
        return report(fits=False, rules=(), error=str(error))
    verdicts = [*(problem.rejection for problem in assumed_fixed), *trace.verdicts]
    preemption = scheduler.attempt(view, cluster_without_pod).preemption
    eviction, victims = _evictions_on(node.name, preemption)
    return report(
        fits=not verdicts,
        rules=_results_by_plugin(verdicts, rules.configured_plugins, rules.applicable_plugins),
        left_out=not rules.evaluates(node.name),
        fits_without_nominated=trace.fits_without_nominated,
        eviction=eviction,
        victims=victims,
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


_RESULTS: Final = frozendict() | {
    FilterResult.FITS: RuleResult.PASSES,
    FilterResult.NOT_CHECKED: RuleResult.NOT_CHECKED,
}
"""The `RuleResult` for each filter result that is no rejection."""


def _evictions_on(node: str, preemption: Preemption | None) -> tuple[str, tuple[Victim, ...]]:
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
