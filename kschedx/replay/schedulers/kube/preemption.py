"""Preemption: the lower-priority pods to evict on each node, and the choice of the best node.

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
from kschedx.model.cluster.budgets import by_namespace
from kschedx.model.cluster.clock import start_seconds
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.views import ClusterView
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
from kschedx.replay.schedulers.kube.wording import fit_error, texts_of
from kschedx.replay.schedulers.shared.plugin_rules import States

NEVER: Final = "preemptionPolicy=Never"
TERMINATING: Final = "a terminating pod on the nominated node"
NOT_HELPFUL: Final = "Preemption is not helpful for scheduling"
NO_VICTIMS: Final = "No preemption victims found for incoming pod"


def _importance(pod: PodView) -> tuple[int, float]:
    return -pod.priority, start_seconds(pod.pod.status.start_time)


def by_importance(pods: Iterable[PodView], release: Release) -> list[PodView]:
    """Sort pods by importance: higher priority first, then earlier start time.

    From Kubernetes 1.38 on, ties are broken by UID. Before 1.38, the real order of tied pods
    depends on the scheduler's history, so this function sorts them by name.
    Upstream: MoreImportantPod.
    """
    by_uid = release.since(38)
    return sorted(
        pods, key=lambda pod: (_importance(pod), pod.pod.metadata.uid if by_uid else pod.key)
    )


def _equally_important(
    victims: Iterable[PodView], spared: Iterable[PodView]
) -> tuple[PodView, ...]:
    """Return the pods in `spared` that have the same priority and start time as a victim."""
    evicted = set(map(_importance, victims))
    return tuple(pod for pod in spared if _importance(pod) in evicted)


class DryRunBudgets:
    """PodDisruptionBudgets, counted the way a preemption dry run counts them."""

    def __init__(self, snapshot: Snapshot, release: Release) -> None:
        self.first_violation_only = release.since(37)
        """Whether a victim stops counting against further PodDisruptionBudgets after one.

        This matters only for a pod that several budgets cover. It is true from Kubernetes 1.37 on.
        """
        self.labels_needed = not release.since(38)
        """Whether empty selectors and pods without labels are ignored for PodDisruptionBudgets.

        Preemption works this way before Kubernetes 1.38. A budget with an empty selector then
        covers no pod, and a pod without labels has no budget.
        """
        self._by_namespace = by_namespace(snapshot.all(PodDisruptionBudget))

    def violations(self, pods: Sequence[PodView]) -> dict[str, tuple[str, ...]]:
        """Return the budgets that each pod's eviction would violate, by pod key.

        The pods are evicted in the given order, and each one uses up an allowed disruption.
        Upstream: filterPodsWithPDBViolation.
        """
        left: dict[str, int] = {}
        violated: dict[str, tuple[str, ...]] = {}
        for pod in pods:
            budgets = self._by_namespace[pod.namespace]
            if budgets is None or (self.labels_needed and not pod.labels):
                continue
            broken: list[str] = []
            for key, budget, selector in budgets.candidates(pod.labels):
                if selector.empty and self.labels_needed:
                    continue
                if not selector.matches(pod.labels) or pod.name in budget.status.disrupted_pods:
                    continue
                left[key] = left.get(key, budget.status.disruptions_allowed) - 1
                if left[key] < 0:
                    broken.append(key)
                    if self.first_violation_only:
                        break
            if broken:
                violated[pod.key] = tuple(broken)
        return violated


def _terminating_by_preemption(pod: PodView) -> bool:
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
        return NEVER
    nominated = pod.pod.status.nominated_node_name
    if outcomes.get(nominated, FilterResult.UNRESOLVABLE) is FilterResult.UNRESOLVABLE:
        return ""
    node = cluster.nodes.get(nominated)
    for other in node.pods if node is not None else ():
        if other.priority < pod.priority and _terminating_by_preemption(other):
            return TERMINATING
    return ""


def dry_run(
    filters: Filters, node: NodeView, budgets: DryRunBudgets
) -> PreemptionCandidate | NodeTrace | None:
    """Find the pods to evict from one node so that the pending pod fits there.

    Returns a Candidate if eviction helps, and the node's filter results if it does not. Returns
    None if the node has no pods of lower priority.
    Upstream: SelectVictimsOnNode.
    """
    if node.lowest_priority >= filters.pod.priority:
        return None
    view, lower = node.without_lower(filters.pod.priority)
    charge_work(Units.POD_REMOVED_IN_DRY_RUN * len(lower))
    states = filters.after(filters.states, node, removed=lower)
    trace = filters.trace_or_failure(states, view, every=True)
    if trace.outcome > FilterResult.NOT_CHECKED:
        return trace
    outcome = filters.outcome(states, view)
    ordered = by_importance(lower, filters.profile.release)
    violated = budgets.violations(ordered)
    victims: list[PodView] = []
    spared: list[PodView] = []
    by_rule: list[PodView] = []
    emptied = view
    emptied_states = states
    # Those whose eviction breaks a budget are put back first.
    for other in sorted(ordered, key=lambda candidate: candidate.key not in violated):
        if filters.lacks_room_beside(other, view):
            victims.append(other)
            continue
        fuller = view.with_pod(other)
        fuller_states = filters.after(states, node, added=(other,))
        fuller_outcome = filters.outcome(fuller_states, fuller)
        if fuller_outcome <= FilterResult.NOT_CHECKED:
            view = fuller
            states = fuller_states
            outcome = fuller_outcome
            spared.append(other)
        else:
            victims.append(other)
            by_rule.append(other)
    if not victims:
        return NodeTrace(node.name)
    if violated:  # else they are in order
        victims = by_importance(victims, filters.profile.release)
    broken = {v.key: violated[v.key] for v in victims if v.key in violated}
    found = PreemptionCandidate(node.name, tuple(victims), len(broken), tuple(spared), broken)
    if not filters.profile.release.since(38) and (equals := _equally_important(victims, spared)):
        # A pod that conflicts all alone, as for a host port, is a victim in any order.
        certain = {v.key for v in by_rule if _conflicts(filters, emptied_states, emptied, v)}
        by_order = (each for each in victims if each.key not in certain)
        found = replace(found, equivalent_pods=_equally_important(by_order, equals))
    if outcome is FilterResult.NOT_CHECKED:
        found = replace(
            found, not_checked=unchecked_rules(filters.trace_with(states, view, every=True))
        )
    return with_rank(found, CRITERIA)


def _conflicts(filters: Filters, states: States, node: NodeView, other: PodView) -> bool:
    """Return whether the node rejects the pod once `other` is on it."""
    after = filters.after(states, node, added=(other,))
    return filters.outcome(after, node.with_pod(other)) > FilterResult.NOT_CHECKED


DryRun = Callable[[Filters, NodeView, DryRunBudgets], PreemptionCandidate | NodeTrace | None]


def _latest_start(candidate: PreemptionCandidate) -> float:
    """Return when the first of the highest-priority victims on a candidate node started.

    Preemption prefers the node for which this time is latest.
    """
    highest = max(victim.priority for victim in candidate.victims)
    return min(
        start_seconds(v.pod.status.start_time) for v in candidate.victims if v.priority == highest
    )


CRITERIA: Final = (*COMMON_CRITERIA, ("latest start of its most important victims", _latest_start))
"""The criteria for choosing a node for preemption, in order. Upstream: pickOneNodeForPreemption."""


def _may_outrank(best: PreemptionCandidate, start: float, filters: Filters, node: NodeView) -> bool:
    """Return False if a dry run on the node certainly gives no better rank than `best` has.

    `start` is the `_latest_start` of `best`.
    """
    highest = best.victims[0].priority
    count = len(best.victims)
    if best.violations or node.lowest_priority < highest:
        return True
    # To outrank it, the node needs fewer victims of that priority, or as many that started later.
    pods = node.least_important if node.lowest_priority == highest else ()
    if len(pods) >= count and node.least_important_starts[-count] > start:
        return True
    charge_work(Units.NODE_OR_POD_PASSED * len(pods))
    for name, lack in filters.shortfalls(node, {}):
        sizes = sorted([pod.requests.get(name, 0) for pod in pods], reverse=True)
        if sum(sizes[: count - 1]) < lack:
            return False
    return True


def preempt(
    filters: Filters,
    cluster: ClusterView,
    outcomes: Mapping[str, FilterResult],
    make: DryRun = dry_run,
    *,
    with_ties: bool = True,
) -> Preemption:
    """Run a preemption dry run on every node where eviction could help, and pick the best.

    `outcomes` holds the filter outcome of each node; a missing one counts as UNRESOLVABLE. `make`
    is the function that does a dry run. Unless `with_ties` is set, nodes that cannot beat an
    earlier one are skipped. Of the result, only the first of the best nodes is then sure to be the
    same.
    """
    pod = filters.pod
    profile = filters.profile
    if cause := ineligible_cause(pod, cluster, outcomes):
        return Preemption(
            eligible=False,
            ineligible_reason=f"not eligible due to {cause}.",
            ineligible_cause=cause,
            enabled=PREEMPTION in profile.post_filter,
            undecided_by=profile.unmodelled_post_filters,
        )
    budgets = DryRunBudgets(cluster.snapshot, profile.release)
    potential = cluster.in_order([name for name in outcomes if outcomes[name] is UNSCHEDULABLE])
    candidates: dict[str, PreemptionCandidate] = {}
    still_rejected: dict[str, NodeTrace] = {}
    no_victims: list[str] = []
    best: PreemptionCandidate | None = None
    start = 0.0
    for name in potential if with_ties else sorted(potential):
        node = cluster.nodes[name]
        if not with_ties and best and not _may_outrank(best, start, filters, node):
            continue
        result = make(filters, node, budgets) if node.lowest_priority < pod.priority else None
        if result is None:
            no_victims.append(name)
        elif isinstance(result, PreemptionCandidate):
            candidates[name] = result
            if not with_ties and (best is None or result.rank > best.rank):
                best = result
                start = _latest_start(result)
        else:
            still_rejected[name] = result
    best_nodes, decided_by = best_candidates(candidates, CRITERIA)
    unchecked = {rule for candidate in candidates.values() for rule in candidate.not_checked}
    plugins = (
        profile.unmodelled_preemption_plugins if candidates else profile.unmodelled_post_filters
    )
    sample = candidates_sought(profile, len(potential))
    enabled = PREEMPTION in profile.post_filter
    rejected = still_rejected.values() if enabled and not candidates else ()
    failures = tuple(c for trace in rejected for c in trace.causes if isinstance(c, FilterFailed))
    return Preemption(
        eligible=True,
        tried_nodes=tuple(potential),
        candidates=candidates,
        still_rejected=still_rejected,
        no_victims=tuple(no_victims),
        best=best_nodes,
        decided_by=decided_by,
        enabled=enabled,
        max_candidates=sample if sample < len(candidates) else None,
        undecided_by=(*plugins, *sorted(unchecked.difference(plugins))),
        stays_nominated=bool(failures),
        failures=failures,
    )


def with_unhelpful_nodes(result: Preemption, cluster: ClusterView) -> Preemption:
    """Add the nodes that were not tried. Only explanations need them."""
    others = filterfalse(set(result.tried_nodes).__contains__, cluster.nodes)
    return replace(result, not_helpful=tuple(others)) if result.eligible else result


def candidates_sought(profile: Profile, potential: int) -> int:
    """Return how many candidate nodes for preemption the real scheduler looks for.

    `potential` is the number of nodes on which eviction could help.
    Upstream: plugins/defaultpreemption/default_preemption.go (v1.35.4), calculateNumCandidates.
    """
    args = profile.preemption_args
    by_share = potential * args.min_candidate_nodes_percentage // 100
    return min(max(by_share, args.min_candidate_nodes_absolute), potential)


def _devices_text(filters: Filters, given_back: Sequence[str], release: Release) -> str:
    """Return the message of the DynamicResources plugin in the PostFilter phase.

    An example is "deallocation of ResourceClaim completed". `given_back` has the keys of the claims
    that the scheduler may free.
    """
    devices = filters.devices
    if devices is not None and given_back:
        kept = {placed.key for placed in devices.placed}
        what = "deallocation" if given_back[0] in kept else "deletion"
        return f"{what} of ResourceClaim completed"
    if release.since(37):
        return ""
    return "no new claims to deallocate" if devices is None else "still not schedulable"


def _preemption_text(preemption: Preemption, node_count: int, release: Release) -> str:
    if not preemption.eligible:
        return f"preemption: {preemption.ineligible_reason}"
    if preemption.best:
        if not release.since(37):
            return ""
        chosen = preemption.candidates[preemption.best[0]]
        return (
            f"preemption: found a potential placement for pod on node {chosen.node}, "
            f"preempting {len(chosen.victims)} victims"
        )
    per_node: list[Sequence[str]] = [[NO_VICTIMS]] * len(preemption.no_victims)
    for trace in preemption.still_rejected.values():
        first = trace.first
        per_node.append(texts_of(first, release) if first is not None else [])
    return f"preemption: {fit_error(node_count, per_node=per_node, absent=[NOT_HELPFUL])}"


def post_filter_message(filters: Filters, preemption: Preemption, node_count: int) -> str:
    """Return the text that PostFilter plugins append to the scheduler's message.

    Upstream: RunPostFilterPlugins.
    """
    release = filters.profile.release
    reasons: list[str] = []
    for plugin in filters.profile.post_filter:
        if plugin == DYNAMIC_RESOURCES:
            if not release.enabled("DynamicResourceAllocation"):  # but the profile names the plugin
                reasons.append("plugin disabled")
                continue
            # Without the state that its PreFilter leaves, its PostFilter fails with this text.
            if not filters.devices_prepared:
                return "not found"
            text = _devices_text(filters, preemption.claims_to_deallocate, release)
            reasons += [text] if text else []
        elif plugin == PREEMPTION:
            if preemption.error:
                return f"preemption: {preemption.error}"
            text = _preemption_text(preemption, node_count, release)
            if preemption.eligible and preemption.best:
                return text
            reasons.append(text)
    return ", ".join(reasons)
