"""The scheduling cycle of kube-scheduler 1.11 for a single pod.

It answers "where would 1.11 put this pod, and if nowhere, why not?". The cycle filters the nodes
with predicates, and scores the remaining ones with priorities. If no node remains, it tries
preemption. The result is an `Attempt`, which has the real scheduler's message and a "trace" for
each node: the predicates that reject the pod there, with their reasons.

Upstream: pkg/scheduler/core/generic_scheduler.go (v1.11.10), Schedule, PrioritizeNodes, selectHost.
Differences: if several nodes have the best score, all are reported; upstream takes them in turn.
"""

from collections.abc import Mapping, Sequence

from kschedx.base.record import replace
from kschedx.model.cluster.scheduling.accounting import Accounting
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.attempt import Attempt, Preemption, Scores, top_scorers
from kschedx.replay.engine.causes.cause import FilterResult
from kschedx.replay.engine.causes.never_tried import SchedulerNotServed
from kschedx.replay.engine.plugin import CycleError
from kschedx.replay.engine.queue import Rank
from kschedx.replay.engine.rules import HypotheticalRules
from kschedx.replay.engine.scheduler import Ability, PodByPodScheduler
from kschedx.replay.engine.traces import PluginResult
from kschedx.replay.schedulers.kube.wording import NO_NODES_MESSAGE, fit_error
from kschedx.replay.schedulers.legacy.decision_cache import LegacyDecisions
from kschedx.replay.schedulers.legacy.policy import Priorities, ResolvedPolicy
from kschedx.replay.schedulers.legacy.preemption import dry_run, is_worth_preempting_on, preempt
from kschedx.replay.schedulers.legacy.queue import LegacyQueue
from kschedx.replay.schedulers.legacy.rules import PredicateRules, rules_without_claim_errors
from kschedx.replay.schedulers.legacy.unknown_fields import unknown_fields
from kschedx.replay.schedulers.legacy.wording import (
    aggregate_error,
    cycle_error_in,
    is_legacy_reason,
    join_errors,
    texts_of,
)


class LegacyScheduler(PodByPodScheduler):
    """kube-scheduler 1.11 with one Policy. It keeps no state between attempts."""

    abilities = frozenset(Ability) - {Ability.BATCH}
    name = "kube-scheduler 1.11"
    retry = "at once if a pod is deleted or a node changes, otherwise within 90 s"
    accounting = Accounting(like_1_11=True, ports_of_sidecars=False)
    scheduler_names = ("default-scheduler",)

    def __init__(self, policy: ResolvedPolicy | None = None) -> None:
        self.policy = policy or ResolvedPolicy()

    def pre_enqueue_rejection(self, pod: PodView, cluster: ClusterView) -> PluginResult | None:
        """Return why the pod is never tried (another schedulerName), or None if it is tried."""
        if self.serves(pod):
            return None
        name = pod.pod.spec.scheduler_name
        # No predicate gives this verdict, so the plugin's name is empty.
        return PluginResult("", (SchedulerNotServed(name, self.scheduler_names),))

    def not_modelled(self, pod: PodView) -> tuple[str, ...]:
        """Return the names of the extenders that filter, score or preempt. None is called."""
        return tuple(
            extender.name for extender in self.policy.extenders if extender.extension_points
        )

    def unknown_fields(self, pod: PodView) -> tuple[str, ...]:
        return tuple(unknown_fields(pod.pod))

    def new_decision_cache(self) -> LegacyDecisions:
        """Return a new cache for the decisions of this scheduler in a simulation."""
        return LegacyDecisions(self, self.prepare_rules)

    def queue(self, rank: Rank) -> LegacyQueue:
        return LegacyQueue(rank)

    def prepare_rules(self, pod: PodView, cluster: ClusterView) -> PredicateRules:
        return PredicateRules(self.policy, pod, cluster, self.scheduler_names)

    def hypothetical_rules(self, pod: PodView, cluster: ClusterView) -> HypotheticalRules:
        """Return the predicates as they would apply if the errors of the pod's claims were gone."""
        return rules_without_claim_errors(self.policy, pod, cluster, self.scheduler_names)

    def depends_on_other_nodes(self, pod: PodView, cluster: ClusterView) -> bool:
        return any(rule.depends_on_other_nodes(pod, cluster) for rule in self.policy.predicates)

    def _try(
        self, pod: PodView, cluster: ClusterView, *, every_rule: bool, dry_runs: bool
    ) -> Attempt:
        """Run one scheduling cycle for the pod.

        With `every_rule`, the predicates go on after the first one has rejected a node. With
        `dry_runs`, preemption is tried for a pod that fits no node.
        """
        attempt = Attempt(
            pod,
            self.name,
            self.retry,
            node_count=len(cluster.nodes),
            not_modelled=self.not_modelled(pod),
            unknown_fields=self.unknown_fields(pod),
            can_write_reason=is_legacy_reason,
            round_robin=True,
            unmodelled_filters=tuple(
                extender.name for extender in self.policy.extenders if extender.filters_nodes
            ),
        )
        never_tried = self.pre_enqueue_rejection(pod, cluster)
        if never_tried is not None:
            return replace(
                attempt, pre_enqueue_rejection=never_tried, message=", ".join(texts_of(never_tried))
            )
        predicates = self.prepare_rules(pod, cluster)
        if predicates.prefilter_rejection is not None:  # a claim is missing or is being deleted
            return _fail(
                attempt,
                predicates.prefilter_rejection,
                cycle_error_in(predicates.prefilter_rejection),
            )
        if not cluster.nodes:
            return replace(attempt, message=NO_NODES_MESSAGE)

        run_all_predicates = every_rule or self.policy.always_check_all_predicates
        attempt = replace(attempt, traces=predicates.traces(cluster, every=run_all_predicates))
        reported = [predicates.reported_verdicts(trace) for trace in attempt.traces.values()]
        # An error of a predicate on one node fails the whole cycle, even if other nodes fit.
        errors = [
            verdict for verdicts in reported for verdict in verdicts if cycle_error_in(verdict)
        ]
        if errors:
            return _fail(attempt, errors[0], join_errors(map(cycle_error_in, errors)))
        if attempt.feasible_nodes:
            return self._score(attempt, cluster)
        if attempt.outcome is FilterResult.NOT_CHECKED:
            # A node may fit, but kschedx cannot tell. So there is no message and no preemption.
            return attempt

        reasons_per_node = (
            [text for verdict in verdicts for text in texts_of(verdict)] for verdicts in reported
        )
        message = fit_error(attempt.node_count, per_node=reasons_per_node)
        preemption = None
        if dry_runs:
            nodes_to_try = tuple(
                name
                for name, trace in attempt.traces.items()
                if is_worth_preempting_on(predicates, trace)
            )
            preemption = preempt(predicates, cluster, nodes_to_try, dry_run)
        return replace(attempt, message=message, preemption=preemption)

    def _score(self, attempt: Attempt, cluster: ClusterView) -> Attempt:
        """Return the attempt with the scores of the nodes that fit, and with the best nodes."""
        priorities = self.policy.priorities
        feasible = attempt.feasible_nodes
        weights = tuple((entry.name, entry.weight) for entry in priorities)
        attempt = replace(attempt, score_weights=weights)
        if len(feasible) == 1:  # upstream takes the only node without scoring it
            return replace(attempt, best_nodes=feasible)
        nodes = [cluster.nodes[name] for name in feasible]
        try:
            scores = score_nodes(priorities, attempt.pod, cluster, nodes)
        except CycleError as error:
            message = aggregate_error(str(error), len(nodes))
            return replace(attempt, traces={}, score_weights=(), error=str(error), message=message)
        # The scores of an extender are unknown, and could put any node first.
        any_may_win = any(extender.scores_nodes for extender in self.policy.extenders)
        winners = tuple(sorted(scores)) if any_may_win else top_scorers(scores)
        return replace(attempt, scores=scores, best_nodes=winners)


def _fail(attempt: Attempt, rejection: PluginResult, error: str) -> Attempt:
    """End the attempt with an error. After an error, 1.11 does not try preemption."""
    return replace(
        attempt,
        prefilter_rejection=rejection,
        traces={},
        message=error,
        preemption=Preemption(eligible=True, stays_nominated=True),
    )


def score_nodes(
    priorities: Priorities, pod: PodView, cluster: ClusterView, nodes: Sequence[NodeView]
) -> Scores:
    """Score the feasible nodes with the priorities, and return the scores by node name.

    Raises CycleError if a priority fails.
    """
    unweighted: dict[str, Mapping[str, int]] = {}
    weighted: dict[str, dict[str, int]] = {}
    for name, priority, weight in priorities:
        state = priority.prepare_score(pod, cluster, nodes)
        unscaled = {node.name: priority.score(state, node) for node in nodes}
        scores = priority.normalize(state, unscaled)
        unweighted[name] = scores
        weighted[name] = {node: score * weight for node, score in scores.items()}
    return Scores([node.name for node in nodes], weighted, unweighted)
