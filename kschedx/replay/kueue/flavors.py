"""Choose the ResourceFlavors for one Kueue Workload, and victims if its quota is in use.

For each pod set and each resource group of the ClusterQueue, the flavors are tried in order. A
flavor gets a "grade": whether the request fits or needs preemption, and how far up the cohort tree
it has to borrow. A "misfit" records why a flavor does not simply fit, for the explanation to the
user, and a "slot" is a pair of a flavor and a resource.

Upstream: kueue pkg/scheduler/flavorassigner, getAssignments in pkg/scheduler (v0.19.2).
"""

from bisect import bisect_left
from collections.abc import Mapping, Sequence
from enum import IntEnum

from kschedx.base.record import Record, field, replace
from kschedx.model.api.kueue import NEVER, TRY_NEXT_FLAVOR, ResourceFlavorSpec
from kschedx.model.api.pod import PodSpec
from kschedx.model.api.quantity import PODS
from kschedx.model.api.selectors import NodeSelectorTerm, NodeTerm
from kschedx.model.cluster.scheduling.placement import untolerated_taints
from kschedx.replay.kueue.preemption import PreemptionTarget, assume_evicted, find_targets
from kschedx.replay.kueue.queues import Applicant, ClusterQueueState, FlavorStarts, usage_of
from kschedx.replay.kueue.quota import slot_of
from kschedx.replay.kueue.requests import resource_order
from kschedx.replay.kueue.results import (
    AboveMaximum,
    AdmissionTry,
    FlavorLabels,
    FlavorTaint,
    InvalidResources,
    Misfit,
    PodSetQuota,
    QueueObstacle,
    QuotaInUse,
    Slot,
    UncoveredResource,
    Usage,
)


class QuotaFit(IntEnum):
    """How a request can get its quota, from worst to best."""

    NO_VICTIMS = 1
    """The request needs evictions, but no allowed evictions free enough."""
    PREEMPT = 2
    """The request fits after evictions, at least one of them in the Workload's own queue."""
    RECLAIM = 3
    """The request fits after evictions in other queues of the cohort only."""
    FITS = 4


_Grade = tuple[QuotaFit, int]
"""How a request gets its quota, and its borrowing level.

The level is 0 without borrowing. Otherwise it is the height of the cohort that provides the quota.
"""
_Assignment = tuple[str, _Grade, int]
"""For one resource: the chosen flavor, its grade, and the index of the flavor to try next."""


class FlavorChoice(Record):
    """The flavors and victims that are proposed for a Workload in one scheduling cycle."""

    result: AdmissionTry
    usage: Usage = field(default_factory=dict)
    """The quota that the Workload would take, by flavor and resource."""
    borrowing_level: int = 0
    """The highest borrowing level among the Workload's requests; 0 if it does not borrow."""
    starts: FlavorStarts = field(default_factory=dict)
    """The flavors at which the next search starts, if this one neither admits nor evicts."""
    targets: tuple[PreemptionTarget, ...] = ()


def nominate(applicant: Applicant, queue: ClusterQueueState, starts: FlavorStarts) -> FlavorChoice:
    """Propose flavors for a Workload, and victims if quota is short, without changing anything.

    `starts` tells at which flavors to start. If not all pods fit and a pod set has a `minCount`,
    the proposal is for fewer pods (partial admission).
    """
    if not applicant.namespace_matches:
        return FlavorChoice(AdmissionTry(QueueObstacle.NAMESPACE))
    if invalid := _find_invalid_resources(applicant):
        return FlavorChoice(
            AdmissionTry(QueueObstacle.INVALID_RESOURCES, invalid_resources=invalid)
        )
    search = _FlavorSearch(applicant, queue, starts)
    with_all_pods = search.assign([wanted.count for wanted in applicant.wanted_pod_sets])
    pod_sets = applicant.workload.spec.pod_sets
    optional_counts = [
        0 if pod_set.min_count is None else max(0, pod_set.count - pod_set.min_count)
        for pod_set in pod_sets
    ]
    max_dropped = sum(optional_counts)
    if _fits_or_preempts(with_all_pods) or not max_dropped:
        return with_all_pods

    def assign_fewer_pods(dropped: int) -> FlavorChoice:
        """Spread the `dropped` pods over the pod sets, in proportion to their optional pods."""
        counts = []
        for pod_set, optional, wanted in zip(
            pod_sets, optional_counts, applicant.wanted_pod_sets, strict=True
        ):
            reduced_count = pod_set.count - optional * dropped // max_dropped
            counts.append(reduced_count if wanted.count else 0)
        return search.assign(counts)

    def is_enough(dropped: int) -> int:
        return int(_fits_or_preempts(assign_fewer_pods(dropped)))

    # A binary search for the fewest pods to drop. It gives max_dropped + 1 if no number is enough.
    dropped = bisect_left(range(max_dropped + 1), 1, key=is_enough)
    return assign_fewer_pods(dropped) if dropped <= max_dropped else with_all_pods


def _find_invalid_resources(applicant: Applicant) -> tuple[InvalidResources, ...]:
    """Return the invalid requests that Kueue reports for a Workload; none if all are valid."""
    problems = [
        replace(problem, pod_set=index)
        for index, demand in enumerate(applicant.demands)
        for problem in demand.invalid_resources
    ]
    # Kueue checks LimitRanges only if no request is above its own limit.
    above_limits = [problem for problem in problems if problem.bound == "limits"]
    return tuple(above_limits or problems)


def _fits_or_preempts(choice: FlavorChoice) -> bool:
    return choice.result.obstacle in (None, QueueObstacle.PREEMPTING)


class _FlavorSearch:
    """The search for the flavors of one Workload in its ClusterQueue."""

    def __init__(
        self, applicant: Applicant, queue: ClusterQueueState, starts: FlavorStarts
    ) -> None:
        self.applicant = applicant
        self.queue = queue
        self.starts = starts
        self.settings = queue.cohort_tree.settings
        self.fungibility = queue.spec.flavor_fungibility
        policy = queue.spec.preemption
        self.preempts_while_borrowing = policy.borrow_within_cohort.policy != NEVER or (
            self.settings.fair_sharing is not None and policy.reclaim_within_cohort != NEVER
        )

    def assign(self, counts: Sequence[int]) -> FlavorChoice:
        """Choose flavors for pod sets of the sizes `counts`, one by one and without going back."""
        pod_sets: list[PodSetQuota] = []
        grades: list[tuple[Slot, _Grade]] = []
        starts: dict[tuple[int, str], int] = {}
        for index, count in enumerate(counts):
            pod_set = self._assign_pod_set(index, count, usage_of(pod_sets), grades, starts)
            pod_sets.append(pod_set)
            if pod_set.requests and not pod_set.flavors:  # it gets no flavor, so the search fails
                break
        usage = usage_of(pod_sets)
        level = max((level for _, (_, level) in grades), default=0)
        obstacle = None
        targets: tuple[PreemptionTarget, ...] = ()
        if not pod_sets or (pod_sets[-1].flavor_rejections and not pod_sets[-1].flavors):
            obstacle = QueueObstacle.NO_FLAVOR
        elif any(pod_set.flavor_rejections for pod_set in pod_sets):
            # A pod set that has both flavors and misfits needs preemption.
            short_slots = frozenset(slot for slot, (fit, _) in grades if fit < QuotaFit.FITS)
            # Kueue leaves the number of pods out of what the victims must make room for.
            needed = {slot: amount for slot, amount in usage.items() if amount and slot[1] != PODS}
            targets = find_targets(self.applicant, self.queue, needed, short_slots)
            obstacle = QueueObstacle.PREEMPTING if targets else QueueObstacle.NO_VICTIMS
        victims = tuple(target.victim.workload for target in targets)
        result = AdmissionTry(obstacle, tuple(pod_sets), victims)
        return FlavorChoice(result, usage, level, starts, targets)

    def _assign_pod_set(
        self,
        index: int,
        count: int,
        earlier_usage: Usage,
        grades: list[tuple[Slot, _Grade]],
        starts: dict[tuple[int, str], int],
    ) -> PodSetQuota:
        """Choose a flavor in each resource group for `count` pods of the pod set at `index`.

        `earlier_usage` is what the Workload's earlier pod sets take. On success, this extends
        `grades` and `starts`. On failure, the result has no flavors.
        """
        name = self.applicant.wanted_pod_sets[index].name
        groups = self.queue.groups
        requests = self.applicant.demands[index].total_requests(count)
        if PODS in groups:  # the queue also limits the number of pods
            requests[PODS] = count
        ignores_undeclared = self.settings.resources.quota_check_strategy == "IgnoreUndeclared"
        chosen: dict[str, _Assignment] = {}
        misfits: list[Misfit] = []
        for resource in sorted(requests, key=resource_order):
            if resource in chosen:  # together with another resource of its group
                continue
            if resource not in groups and (ignores_undeclared or not requests[resource]):
                continue
            assignments, group_misfits = self._choose_flavor(
                index, resource, requests, earlier_usage
            )
            if not assignments:
                return PodSetQuota(name, count, requests, {}, tuple(group_misfits))
            chosen |= assignments
            misfits += group_misfits
        for resource, (flavor, grade, next_start) in chosen.items():
            grades.append((slot_of(flavor, resource), grade))
            if next_start:  # 0, the first flavor, is where a search starts anyway
                starts[index, resource] = next_start
        flavors = {resource: flavor for resource, (flavor, _, _) in chosen.items()}
        return PodSetQuota(name, count, requests, flavors, tuple(misfits))

    def _choose_flavor(
        self, index: int, resource: str, requests: Mapping[str, int], earlier_usage: Usage
    ) -> tuple[dict[str, _Assignment], list[Misfit]]:
        """Choose one flavor for all requested resources in the resource group of `resource`.

        Return the assignment of each of these resources, and the misfits. There are no assignments
        if no flavor is possible, and no misfits if the chosen flavor fits without preemption.
        """
        group = self.queue.groups.get(resource)
        if group is None or not group.flavors:
            return {}, [UncoveredResource(resource)]
        group_requests = {
            name: requests[name] for name in group.covered_resources if name in requests
        }
        pod_spec = self.applicant.demands[index].spec
        misfits: list[Misfit] = []
        best_flavor = ""
        best_grade: _Grade | None = None
        best_by_resource: dict[str, _Grade] = {}
        next_start = 0
        for position in range(self.starts.get((index, resource), 0), len(group.flavors)):
            flavor = group.flavors[position].name
            flavor_spec = self.queue.cohort_tree.flavors.get(flavor)
            if flavor_spec and (mismatch := _find_node_mismatch(flavor, flavor_spec, pod_spec)):
                misfits.append(mismatch)
                continue
            by_resource = self._grade_flavor(flavor, group_requests, earlier_usage, misfits)
            if not by_resource:
                continue
            grade = min(by_resource.values(), key=self._rank)  # that of the worst resource
            is_good_enough = self._is_good_enough(*grade)
            if is_good_enough or best_grade is None or self._rank(grade) > self._rank(best_grade):
                best_flavor = flavor
                best_grade = grade
                best_by_resource = by_resource
            if is_good_enough:
                next_start = (position + 1) % len(group.flavors)
                break
        if best_grade is None:
            return {}, misfits
        assignments = {
            name: (best_flavor, grade, next_start) for name, grade in best_by_resource.items()
        }
        best_fit, _ = best_grade
        return assignments, [] if best_fit is QuotaFit.FITS else misfits

    def _grade_flavor(
        self, flavor: str, requests: Mapping[str, int], earlier_usage: Usage, misfits: list[Misfit]
    ) -> dict[str, _Grade]:
        """Return the grade of each requested resource in a flavor, and extend `misfits`.

        Return {} if the flavor is ruled out, so that not even preemption is considered.
        """
        queue = self.queue
        is_possible = True
        grades: dict[str, _Grade] = {}
        shortages: dict[Slot, tuple[int, int]] = {}
        for resource, request in requests.items():
            slot = slot_of(flavor, resource)
            earlier = earlier_usage.get(slot, 0)
            needed = earlier + request
            maximum = queue.max_quota_by_slot.get(slot, 0)
            if needed > maximum:
                misfits.append(AboveMaximum(flavor, resource, request, earlier, maximum))
                is_possible = False
                continue
            level, fits_below_root = queue.borrowing_level(slot, needed)
            free = max(0, queue.free(slot))
            if needed <= free:
                grades[resource] = QuotaFit.FITS, level
                continue
            misfits.append(QuotaInUse(flavor, resource, request, earlier, free))
            # A Workload may preempt for quota that its queue or its part of the tree owns. For any
            # other quota, the queue's policy must allow preemption while borrowing.
            is_within_nominal = needed <= queue.total.get(slot, 0)
            if not (is_within_nominal or fits_below_root or self.preempts_while_borrowing):
                is_possible = False
            shortages[slot] = (needed, level)
        if not is_possible:
            return {}
        grades.update(self._grade_shortages(shortages))
        return grades

    def _grade_shortages(self, shortages: Mapping[Slot, tuple[int, int]]) -> dict[str, _Grade]:
        """Grade the resources that need preemption, by looking for victims for each on its own.

        `shortages` has the needed amount and the borrowing level of each such slot.
        """
        queue = self.queue
        grades: dict[str, _Grade] = {}
        failed_level = -1  # the highest level at which a resource has no victims
        for slot, (needed, level) in shortages.items():
            _, resource = slot
            targets: tuple[PreemptionTarget, ...] = ()
            # Only the flavor's worst grade counts. Once a resource has no victims, only a resource
            # with a higher level can be worse, so the costly search is skipped for the others.
            if level > failed_level:
                targets = find_targets(self.applicant, queue, {slot: needed}, frozenset((slot,)))
            if not targets:
                grades[resource] = QuotaFit.NO_VICTIMS, level
                failed_level = max(level, failed_level)
                continue
            evicts_in_own_queue = any(target.queue is queue for target in targets)
            fit = QuotaFit.PREEMPT if evicts_in_own_queue else QuotaFit.RECLAIM
            with assume_evicted(targets):
                level_after_evictions, _ = queue.borrowing_level(slot, needed)
            grades[resource] = fit, level_after_evictions
        return grades

    def _rank(self, grade: _Grade) -> tuple[bool, int, int]:
        """Return a key that is higher for a better grade, under the queue's flavorFungibility."""
        fit, level = grade
        if self.fungibility.preference == "PreemptionOverBorrowing":
            return fit > QuotaFit.NO_VICTIMS, -level, fit
        return fit > QuotaFit.NO_VICTIMS, fit, -level

    def _is_good_enough(self, fit: QuotaFit, level: int) -> bool:
        """Return whether the search takes a flavor with this grade, without trying the next one."""
        if fit is QuotaFit.NO_VICTIMS:
            return False
        if fit < QuotaFit.FITS and self.fungibility.when_can_preempt == TRY_NEXT_FLAVOR:
            return False
        return not (level > 0 and self.fungibility.when_can_borrow == TRY_NEXT_FLAVOR)


def _find_node_mismatch(name: str, flavor: ResourceFlavorSpec, pod: PodSpec) -> Misfit | None:
    """Return why a pod cannot run on the nodes of the flavor `name`, or None if it can.

    Kueue ignores the pod's rules about labels that the flavor's nodeLabels do not have.
    """
    if flavor.node_taints:
        tolerations = (*pod.tolerations, *flavor.tolerations)
        taints = untolerated_taints(flavor.node_taints, tolerations, comparing=True)
        if taints:
            return FlavorTaint(name, taints[0])
    labels = flavor.node_labels
    if any(key in labels and labels[key] != value for key, value in pod.node_selector.items()):
        return FlavorLabels(name)
    required = pod.required_node_affinity
    if not required or not required.node_selector_terms:
        return None
    for term in required.node_selector_terms:
        relevant = tuple(
            requirement for requirement in term.match_expressions if requirement.key in labels
        )
        # The terms are alternatives, and a term with nothing left to check matches any flavor.
        if not relevant:
            return None
        node_name = ""  # a flavor has only labels
        if NodeTerm(NodeSelectorTerm(match_expressions=relevant)).matches(node_name, labels):
            return None
    return FlavorLabels(name)
