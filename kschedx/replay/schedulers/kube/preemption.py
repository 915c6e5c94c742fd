"""Find the lower-priority pods that kube-scheduler would evict for a pod that fits no node.

`preempt` is the entry point. It does a "dry run" on each node where evictions could help: remove
all pods of lower priority, then put back as many as possible, the most important first. The pods
that cannot be put back are the victims, and the node is a "candidate". The best candidate wins.
The last part of the module builds the text that preemption adds to the scheduler's message.

A filter's outcomes are ordered FITS < NOT_CHECKED < UNSCHEDULABLE < UNRESOLVABLE. The last two are
rejections, and evictions can help only against UNSCHEDULABLE.

Upstream: framework/plugins/defaultpreemption/default_preemption.go, framework/preemption/
preemption.go, pkg/scheduler/util/utils.go (v1.35.4; framework/preemption/util.go of v1.37.2).
Differences: every potential node is tried; upstream stops at a random sample in large clusters.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from itertools import filterfalse
from typing import Final

from kschedx.base.record import replace
from kschedx.base.work import Units, charge_work
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.release import Release
from kschedx.model.api.scheduling import PREEMPT_NEVER
from kschedx.model.cluster.clock import start_time_in_seconds
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.budgets import index_budgets_by_namespace
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.engine.attempt import Preemption, PreemptionCandidate
from kschedx.replay.engine.candidates import (
    COMMON_CRITERIA,
    best_candidates,
    unchecked_rules,
    with_rank,
)
from kschedx.replay.engine.causes.cause import UNSCHEDULABLE, FilterFailed, FilterResult
from kschedx.replay.engine.traces import NodeTrace
from kschedx.replay.schedulers.kube.filtering import Filters
from kschedx.replay.schedulers.kube.profile import DYNAMIC_RESOURCES, PREEMPTION, Profile
from kschedx.replay.schedulers.kube.tied_victims import lacks_room, possible_victims
from kschedx.replay.schedulers.kube.wording import fit_error, scheduler_messages
from kschedx.replay.schedulers.shared.plugin_rules import States

# Parts of the real scheduler's messages. The first two say why a pod is not eligible to preempt.
POLICY_NEVER_TEXT: Final = "preemptionPolicy=Never"
TERMINATING_VICTIM_TEXT: Final = "a terminating pod on the nominated node"
NOT_HELPFUL: Final = "Preemption is not helpful for scheduling"
NO_VICTIMS: Final = "No preemption victims found for incoming pod"


def _importance(pod: PodView) -> tuple[int, float]:
    """Return a sort key that puts higher priority first, and then earlier start time."""
    return -pod.priority, start_time_in_seconds(pod.pod.status.start_time)


def by_importance(pods: Iterable[PodView], release: Release) -> list[PodView]:
    """Sort pods by importance: higher priority first, then earlier start time.

    From Kubernetes 1.38 on, ties are broken by UID. Before 1.38, the real order of tied pods
    depends on the scheduler's history, so this function sorts them by name.
    Upstream: MoreImportantPod.
    """
    by_uid = release.is_at_least(38)
    return sorted(
        pods, key=lambda pod: (_importance(pod), pod.pod.metadata.uid if by_uid else pod.key)
    )


def _pods_as_important_as(
    victims: Iterable[PodView], spared: Iterable[PodView]
) -> tuple[PodView, ...]:
    """Return the pods in `spared` that have the same priority and start time as a victim."""
    victim_keys = set(map(_importance, victims))
    return tuple(pod for pod in spared if _importance(pod) in victim_keys)


class DryRunBudgets:
    """PodDisruptionBudgets, counted the way a preemption dry run counts them."""

    def __init__(self, snapshot: Snapshot, release: Release) -> None:
        self.first_violation_only = release.is_at_least(37)
        """Whether a victim that violates one PodDisruptionBudget is not counted against others.

        This matters only for a pod that several budgets cover. It is true from Kubernetes 1.37 on.
        """
        self.labels_needed = not release.is_at_least(38)
        """Whether empty selectors and pods without labels are ignored for PodDisruptionBudgets.

        Preemption works this way before Kubernetes 1.38. A budget with an empty selector then
        covers no pod, and a pod without labels has no budget.
        """
        self._by_namespace = index_budgets_by_namespace(snapshot.all(PodDisruptionBudget))

    def violations(self, pods: Sequence[PodView]) -> dict[str, tuple[str, ...]]:
        """Return the budgets that each pod's eviction would violate, by pod key.

        The pods are evicted in the given order, and each one uses up an allowed disruption.
        Upstream: filterPodsWithPDBViolation.
        """
        disruptions_left: dict[str, int] = {}
        violated: dict[str, tuple[str, ...]] = {}
        for pod in pods:
            budgets = self._by_namespace[pod.namespace]
            if budgets is None or (self.labels_needed and not pod.labels):
                continue
            violated_keys: list[str] = []
            for key, budget, selector in budgets.candidates(pod.labels):
                if selector.empty and self.labels_needed:
                    continue
                # The API server has already counted the pods that are in `disruptedPods`.
                if not selector.matches(pod.labels) or pod.name in budget.status.disrupted_pods:
                    continue
                disruptions_left[key] = (
                    disruptions_left.get(key, budget.status.disruptions_allowed) - 1
                )
                if disruptions_left[key] < 0:
                    violated_keys.append(key)
                    if self.first_violation_only:
                        break
            if violated_keys:
                violated[pod.key] = tuple(violated_keys)
        return violated


def _is_terminating_by_preemption(pod: PodView) -> bool:
    target = pod.pod.condition("DisruptionTarget")
    return (
        pod.terminating
        and target is not None
        and target.status == "True"
        and target.reason == "PreemptionByScheduler"
    )


def ineligible_cause(
    pod: PodView, cluster: ClusterView, outcomes: Mapping[str, FilterResult]
) -> str:
    """Return what keeps the pod from preempting others, in upstream's words, or "".

    `outcomes` is as for `preempt`. Upstream: PodEligibleToPreemptOthers.
    """
    if pod.pod.spec.preemption_policy == PREEMPT_NEVER:
        return POLICY_NEVER_TEXT
    nominated = pod.pod.status.nominated_node_name
    # If no eviction can make the pod fit its nominated node, it may preempt elsewhere at once.
    if outcomes.get(nominated, FilterResult.UNRESOLVABLE) is FilterResult.UNRESOLVABLE:
        return ""
    node = cluster.nodes.get(nominated)
    if node is None:
        return ""
    # Otherwise it waits for the victims of an earlier preemption to stop.
    for other in node.pods:
        if other.priority < pod.priority and _is_terminating_by_preemption(other):
            return TERMINATING_VICTIM_TEXT
    return ""


def dry_run(
    filters: Filters, node: NodeView, budgets: DryRunBudgets
) -> PreemptionCandidate | NodeTrace | None:
    """Find the pods to evict from one node so that the pending pod, `filters.pod`, fits there.

    Returns a PreemptionCandidate if eviction helps, and the node's filter results if it does not.
    Returns None if the node has no pods of lower priority.
    Upstream: SelectVictimsOnNode.
    """
    if node.lowest_priority >= filters.pod.priority:
        return None

    # Remove all pods of lower priority. An outcome above NOT_CHECKED is a rejection.
    emptied_node, lower_pods = node.without_lower_priority(filters.pod.priority)
    charge_work(Units.POD_REMOVED_IN_DRY_RUN * len(lower_pods))
    emptied_states = filters.states_after(filters.states, node, removed=lower_pods)
    trace = filters.trace_or_failure(emptied_states, emptied_node, every=True)
    if trace.outcome > FilterResult.NOT_CHECKED:
        return trace

    # Put the pods back while the pending pod still fits, first those that a budget protects.
    current_node = emptied_node
    states = emptied_states
    outcome = filters.outcome(states, current_node)
    ordered = by_importance(lower_pods, filters.profile.release)
    violated = budgets.violations(ordered)
    victims: list[PodView] = []
    spared: list[PodView] = []
    victims_by_filter: list[PodView] = []  # those that did not simply leave too little room
    for other in sorted(ordered, key=lambda pod: pod.key not in violated):
        if filters.lacks_room_beside(other, current_node):
            victims.append(other)
            continue
        fuller_node = current_node.with_pod(other)
        fuller_states = filters.states_after(states, node, added=(other,))
        fuller_outcome = filters.outcome(fuller_states, fuller_node)
        if fuller_outcome <= FilterResult.NOT_CHECKED:
            current_node = fuller_node
            states = fuller_states
            outcome = fuller_outcome
            spared.append(other)
        else:
            victims.append(other)
            victims_by_filter.append(other)
    if not victims:  # the pod fits beside all of them, and a node without victims is no candidate
        return NodeTrace(node.name)

    # Without a violated budget, the victims are already in this order.
    victims = by_importance(victims, filters.profile.release) if violated else victims
    broken = {victim.key: violated[victim.key] for victim in victims if victim.key in violated}
    candidate = PreemptionCandidate(node.name, tuple(victims), len(broken), tuple(spared), broken)
    # Before 1.38, the real scheduler may evict an equally important pod in place of a victim.
    if not filters.profile.release.is_at_least(38) and (
        tied := _pods_as_important_as(victims, spared)
    ):
        # But a pod that conflicts on its own, as for a host port, is a victim in any order.
        certain_keys = {
            victim.key
            for victim in victims
            if victim in victims_by_filter or _may_conflict(filters.pod, victim)
            if _conflicts(filters, emptied_states, emptied_node, victim)
        }
        replaceable = (victim for victim in victims if victim.key not in certain_keys)
        tied = _pods_as_important_as(replaceable, tied)
        contenders = [pod for pod in ordered if pod.key not in certain_keys]
        if tied and _only_room_decides(filters, current_node, contenders, spared):
            tiers = _tiers(contenders, violated, budgets)
            tied = _only_at_risk(tied, tiers, filters.room_left(emptied_node))
        candidate = replace(candidate, alternative_victims=tied)
    if outcome is FilterResult.NOT_CHECKED:
        final_trace = filters.trace_with_states(states, current_node, every=True)
        candidate = replace(candidate, unchecked_rules=unchecked_rules(final_trace))
    return with_rank(candidate, CRITERIA)


def _only_at_risk(
    tied: Sequence[PodView],
    tiers: Sequence[Sequence[PodView]] | None,
    room: Mapping[str, int],
) -> tuple[PodView, ...]:
    """Return those of `tied` that find no room in some order; all if the tiers are not known."""
    if tiers is None:
        return tuple(tied)
    at_risk = possible_victims(tiers, {pod.key for pod in tied}, room)
    return tuple(pod for pod in tied if pod.key in at_risk)


def _only_room_decides(
    filters: Filters, node: NodeView, pods: Iterable[PodView], spared: Iterable[PodView]
) -> bool:
    """Return whether requests explain why only `spared` of `pods` have stayed on `node`."""
    constraints = filters.pod.pod.spec.topology_spread_constraints
    if any(constraint.when_unsatisfiable == "DoNotSchedule" for constraint in constraints):
        return False  # in another order, the rule may count too many pods
    room = filters.room_left(node)
    spared_keys = {pod.key for pod in spared}
    return all(pod.key in spared_keys or lacks_room(pod, room) for pod in pods)


def _tiers(
    pods: Sequence[PodView], violated: Mapping[str, object], budgets: DryRunBudgets
) -> list[list[PodView]] | None:
    """Return the groups of tied pods, in the order in which a dry run puts them back.

    `violated` has the keys of the pods that a budget protects. The result is None if that depends
    on the order of tied pods too, as the first of them use up the allowed disruptions.
    """
    tiers: dict[tuple[bool, tuple[int, float]], list[PodView]] = {}
    for pod in pods:
        tiers.setdefault((pod.key not in violated, _importance(pod)), []).append(pod)
    for is_unprotected, importance in tiers:
        if is_unprotected and (False, importance) in tiers:
            # A pod that violates a budget even as the only victim does so in any order.
            protected = tiers[False, importance]
            if not all(budgets.violations([pod]) for pod in protected):
                return None
    return [tiers[rank] for rank in sorted(tiers)]


def _may_conflict(first: PodView, second: PodView) -> bool:
    """Return whether one pod has anti-affinity or both have host ports, which is cheap to tell."""
    repels = first.has_required_anti_affinity or second.has_required_anti_affinity
    return repels or bool(first.host_ports and second.host_ports)


def _conflicts(filters: Filters, states: States, node: NodeView, other: PodView) -> bool:
    """Return whether the node rejects the pending pod once `other` is on the node."""
    states_with_other = filters.states_after(states, node, added=(other,))
    return filters.outcome(states_with_other, node.with_pod(other)) > FilterResult.NOT_CHECKED


DryRun = Callable[[Filters, NodeView, DryRunBudgets], PreemptionCandidate | NodeTrace | None]
"""A function like `dry_run`, such as one that caches its results."""


def _latest_start(candidate: PreemptionCandidate) -> float:
    """Return when the first of the highest-priority victims on a candidate node started.

    Preemption prefers the node for which this time is latest.
    """
    highest_priority = max(victim.priority for victim in candidate.victims)
    return min(
        start_time_in_seconds(victim.pod.status.start_time)
        for victim in candidate.victims
        if victim.priority == highest_priority
    )


CRITERIA: Final = (*COMMON_CRITERIA, ("latest start of its most important victims", _latest_start))
"""The criteria for choosing a node for preemption, in order. Upstream: pickOneNodeForPreemption."""


def _may_outrank(
    best: PreemptionCandidate, best_start: float, filters: Filters, node: NodeView
) -> bool:
    """Return False if a dry run on the node certainly gives no better candidate than `best`.

    This is much cheaper than a dry run. `best_start` is the `_latest_start` of `best`.
    """
    best_priority = best.victims[0].priority
    victim_count = len(best.victims)
    if best.budget_violation_count or node.lowest_priority < best_priority:
        return True
    # To win, the node needs fewer victims of that priority, or as many that started later.
    # `least_important` has the node's pods of its lowest priority.
    pods = node.least_important if node.lowest_priority == best_priority else ()
    if len(pods) >= victim_count and node.least_important_starts[-victim_count] > best_start:
        return True
    charge_work(Units.NODE_OR_POD_PASSED * len(pods))
    # Fewer victims cannot be enough if even the largest pods free too little of some resource.
    for resource, missing in filters.shortfalls(node, {}):
        requests = sorted([pod.requests.get(resource, 0) for pod in pods], reverse=True)
        if sum(requests[: victim_count - 1]) < missing:
            return False
    return True


def preempt(
    filters: Filters,
    cluster: ClusterView,
    outcomes: Mapping[str, FilterResult],
    run_on_node: DryRun = dry_run,
    *,
    with_ties: bool = True,
) -> Preemption:
    """Do a preemption dry run on every node where eviction could help, and pick the best.

    `outcomes` holds the filter outcome of each node; a missing one counts as UNRESOLVABLE.

    Without `with_ties`, nodes that cannot beat an earlier node are skipped. The first of the best
    nodes is then still the same, but the rest of the result may be incomplete.
    """
    pod = filters.pod
    profile = filters.profile
    if cause := ineligible_cause(pod, cluster, outcomes):
        return Preemption(
            eligible=False,
            ineligible_reason=f"not eligible due to {cause}.",
            ineligible_cause=cause,
            enabled=PREEMPTION in profile.post_filter,
            unchecked_rules=profile.unmodelled_post_filters,
        )
    budgets = DryRunBudgets(cluster.snapshot, profile.release)
    potential = cluster.sort_node_names(
        [name for name in outcomes if outcomes[name] is UNSCHEDULABLE]
    )
    candidates: dict[str, PreemptionCandidate] = {}
    still_rejected: dict[str, NodeTrace] = {}
    no_victims: list[str] = []
    best: PreemptionCandidate | None = None  # tracked only in order to skip nodes
    best_start = 0.0
    # Tied nodes are listed by name, so in that order a later tie can be skipped.
    names_to_try = potential if with_ties else sorted(potential)
    for name in names_to_try:
        node = cluster.nodes[name]
        if not with_ties and best and not _may_outrank(best, best_start, filters, node):
            continue
        has_lower_pods = node.lowest_priority < pod.priority
        result = run_on_node(filters, node, budgets) if has_lower_pods else None
        if result is None:
            no_victims.append(name)
        elif isinstance(result, PreemptionCandidate):
            candidates[name] = result
            if not with_ties and (best is None or result.rank > best.rank):
                best = result
                best_start = _latest_start(result)
        else:
            still_rejected[name] = result

    best_nodes, decided_by = best_candidates(candidates, CRITERIA)
    unchecked = {rule for candidate in candidates.values() for rule in candidate.unchecked_rules}
    unmodelled = (
        profile.unmodelled_preemption_plugins if candidates else profile.unmodelled_post_filters
    )
    sample_size = candidates_sought(profile, len(potential))
    enabled = PREEMPTION in profile.post_filter
    # The scheduler ignores the errors in its dry runs if it has found any candidate.
    failures = _filter_failures(still_rejected.values()) if enabled and not candidates else ()
    return Preemption(
        eligible=True,
        tried_nodes=tuple(potential),
        candidates=candidates,
        still_rejecting_nodes=still_rejected,
        nodes_without_victims=tuple(no_victims),
        best_nodes=best_nodes,
        deciding_criterion=decided_by,
        enabled=enabled,
        max_candidates=sample_size if sample_size < len(candidates) else None,
        unchecked_rules=(*unmodelled, *sorted(unchecked.difference(unmodelled))),
        stays_nominated=bool(failures),
        failures=failures,
    )


def _filter_failures(traces: Iterable[NodeTrace]) -> tuple[FilterFailed, ...]:
    causes = (cause for trace in traces for cause in trace.causes)
    return tuple(cause for cause in causes if isinstance(cause, FilterFailed))


def with_unhelpful_nodes(result: Preemption, cluster: ClusterView) -> Preemption:
    """Add the nodes on which preemption was not tried, because it cannot help there.

    This is a separate step because only explanations need these nodes, and simulations do not.
    """
    untried_nodes = filterfalse(set(result.tried_nodes).__contains__, cluster.nodes)
    return replace(result, unresolvable_nodes=tuple(untried_nodes)) if result.eligible else result


def candidates_sought(profile: Profile, potential: int) -> int:
    """Return how many candidate nodes for preemption the real scheduler looks for.

    `potential` is the number of nodes on which eviction could help.
    Upstream: plugins/defaultpreemption/default_preemption.go (v1.35.4), calculateNumCandidates.
    """
    args = profile.preemption_args
    by_percentage = potential * args.min_candidate_nodes_percentage // 100
    return min(max(by_percentage, args.min_candidate_nodes_absolute), potential)


def _devices_text(filters: Filters, claims_to_free: Sequence[str], release: Release) -> str:
    """Return the message of the DynamicResources plugin in the PostFilter phase.

    An example is "deallocation of ResourceClaim completed". `claims_to_free` has the keys of the
    claims that the scheduler may free.
    """
    devices = filters.devices
    if devices is not None and claims_to_free:
        allocated_keys = {claim.key for claim in devices.allocated_claims}
        action = "deallocation" if claims_to_free[0] in allocated_keys else "deletion"
        return f"{action} of ResourceClaim completed"
    if release.is_at_least(37):
        return ""
    return "no new claims to deallocate" if devices is None else "still not schedulable"


def _preemption_text(preemption: Preemption, node_count: int, release: Release) -> str:
    """Return the message of the DefaultPreemption plugin; empty if it has none."""
    if not preemption.eligible:
        return f"preemption: {preemption.ineligible_reason}"
    if preemption.best_nodes:
        if not release.is_at_least(37):
            return ""
        chosen = preemption.candidates[preemption.best_nodes[0]]
        return (
            f"preemption: found a potential placement for pod on node {chosen.node}, "
            f"preempting {len(chosen.victims)} victims"
        )
    per_node: list[Sequence[str]] = [[NO_VICTIMS]] * len(preemption.nodes_without_victims)
    for trace in preemption.still_rejecting_nodes.values():
        verdict = trace.reported_verdict
        per_node.append(scheduler_messages(verdict, release) if verdict is not None else [])
    return f"preemption: {fit_error(node_count, per_node=per_node, absent=[NOT_HELPFUL])}"


def post_filter_message(filters: Filters, preemption: Preemption, node_count: int) -> str:
    """Return the text that PostFilter plugins append to the scheduler's message.

    Upstream: RunPostFilterPlugins.
    """
    release = filters.profile.release
    reasons: list[str] = []
    for plugin in filters.profile.post_filter:
        if plugin == DYNAMIC_RESOURCES:
            # A profile can name the plugin although its feature gate is off.
            if not release.enabled("DynamicResourceAllocation"):
                reasons.append("plugin disabled")
                continue
            # The plugin's PostFilter fails with this text if its PreFilter has left no state.
            if not filters.devices_prepared:
                return "not found"
            text = _devices_text(filters, preemption.claims_to_deallocate, release)
            if text:
                reasons.append(text)
        elif plugin == PREEMPTION:
            if preemption.error:
                return f"preemption: {preemption.error}"
            text = _preemption_text(preemption, node_count, release)
            if preemption.eligible and preemption.best_nodes:
                return text
            reasons.append(text)
    return ", ".join(reasons)
