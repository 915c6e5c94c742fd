"""The choice of flavors and victims for one Workload, with fewer pods if it allows that.

Upstream: kueue pkg/scheduler/flavorassigner, getAssignments in pkg/scheduler (v0.19.2).
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Mapping, Sequence
from enum import IntEnum

from kschedx.base.record import Record, field, replace
from kschedx.model.api.kueue import NEVER, TRY_NEXT_FLAVOR, ResourceFlavorSpec
from kschedx.model.api.pod import PodSpec
from kschedx.model.api.quantity import PODS
from kschedx.model.api.selectors import NodeSelectorTerm, NodeTerm
from kschedx.model.cluster.placement import untolerated_taints
from kschedx.replay.kueue.preemption import PreemptionTarget, find_targets, without
from kschedx.replay.kueue.queues import Applicant, ClusterQueueState, Starts, usage_of
from kschedx.replay.kueue.quota import slot_of
from kschedx.replay.kueue.requests import resource_order
from kschedx.replay.kueue.results import (
    AboveMaximum,
    AdmissionTry,
    FlavorLabels,
    FlavorTaint,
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
    PREEMPT = 2
    """By evictions, at least one of them in its own queue."""
    RECLAIM = 3
    """By evictions in other queues of the cohort."""
    FITS = 4


_Grade = tuple[QuotaFit, int]
"""How a request gets its quota, and the level in the cohort tree from which it borrows."""


class FlavorChoice(Record):
    """What a cycle proposes for the head of a queue."""

    result: AdmissionTry
    usage: Usage = field(default_factory=dict)
    level: int = 0
    starts: Starts = field(default_factory=dict)
    """Where the next search starts, if this one does not lead to admission or evictions."""
    targets: tuple[PreemptionTarget, ...] = ()


def nominate(applicant: Applicant, queue: ClusterQueueState, starts: Starts) -> FlavorChoice:
    """Find flavors, and victims if quota is short, without changing anything."""
    if not applicant.namespace_matches:
        return FlavorChoice(AdmissionTry(QueueObstacle.NAMESPACE))
    if invalid := [
        replace(i, pod_set=n) for n, d in enumerate(applicant.demands) for i in d.invalid
    ]:
        first = [problem for problem in invalid if problem.bound == "limits"] or invalid
        return FlavorChoice(AdmissionTry(QueueObstacle.INVALID_RESOURCES, invalid=tuple(first)))
    search = _FlavorSearch(applicant, queue, starts)
    whole = search.assign([wanted.count for wanted in applicant.wanted])
    pod_sets = applicant.workload.spec.pod_sets
    spare = [0 if p.min_count is None else max(0, p.count - p.min_count) for p in pod_sets]
    if _works(whole) or not (steps := sum(spare)):
        return whole

    def reduced(step: int) -> FlavorChoice:
        counts = zip(pod_sets, spare, applicant.wanted, strict=True)
        return search.assign([w.count and p.count - s * step // steps for p, s, w in counts])

    step = bisect_left(range(steps + 1), 1, key=lambda step: int(_works(reduced(step))))
    return reduced(step) if step <= steps else whole


def _works(choice: FlavorChoice) -> bool:
    return choice.result.obstacle in (None, QueueObstacle.PREEMPTING)


class _FlavorSearch:
    def __init__(self, applicant: Applicant, queue: ClusterQueueState, starts: Starts) -> None:
        self.applicant = applicant
        self.queue = queue
        self.starts = starts
        self.settings = queue.tree.settings
        self.fungibility = queue.spec.flavor_fungibility
        policy = queue.spec.preemption
        self.preempts_while_borrowing = policy.borrow_within_cohort.policy != NEVER or (
            self.settings.fair_sharing is not None and policy.reclaim_within_cohort != NEVER
        )

    def assign(self, counts: Sequence[int]) -> FlavorChoice:
        """Choose flavors pod set by pod set, without going back."""
        pod_sets: list[PodSetQuota] = []
        grades: list[tuple[Slot, _Grade]] = []
        starts: dict[tuple[int, str], int] = {}
        for index, count in enumerate(counts):
            pod_set = self._assign_pod_set(index, count, usage_of(pod_sets), grades, starts)
            pod_sets.append(pod_set)
            if pod_set.requests and not pod_set.flavors:
                break
        usage = usage_of(pod_sets)
        level = max((level for _, (_, level) in grades), default=0)
        obstacle = None
        targets = tuple[PreemptionTarget, ...]()
        if not pod_sets or (pod_sets[-1].misfits and not pod_sets[-1].flavors):
            obstacle = QueueObstacle.NO_FLAVOR
        elif any(pod_set.misfits for pod_set in pod_sets):
            short = frozenset(slot for slot, (fit, _) in grades if fit < QuotaFit.FITS)
            # Kueue leaves the number of pods out of what the victims must make room for.
            needed = {slot: value for slot, value in usage.items() if value and slot[1] != PODS}
            targets = find_targets(self.applicant, self.queue, needed, short)
            obstacle = QueueObstacle.PREEMPTING if targets else QueueObstacle.NO_VICTIMS
        result = AdmissionTry(obstacle, tuple(pod_sets), tuple(t.victim.workload for t in targets))
        return FlavorChoice(result, usage, level, starts, targets)

    def _assign_pod_set(
        self,
        index: int,
        count: int,
        earlier: Usage,
        grades: list[tuple[Slot, _Grade]],
        starts: dict[tuple[int, str], int],
    ) -> PodSetQuota:
        """Choose a flavor in each resource group. On success, extend `grades` and `starts`."""
        name = self.applicant.wanted[index].name
        groups = self.queue.groups
        requests = self.applicant.demands[index].times(count)
        if PODS in groups:
            requests[PODS] = count
        ignores = self.settings.resources.quota_check_strategy == "IgnoreUndeclared"
        chosen: dict[str, tuple[str, _Grade, int]] = {}
        misfits: list[Misfit] = []
        for resource in sorted(requests, key=resource_order):
            if resource in chosen or (
                resource not in groups and (ignores or not requests[resource])
            ):
                continue
            found, reasons = self._choose_flavor(index, resource, requests, earlier)
            if not found:
                return PodSetQuota(name, count, requests, {}, tuple(reasons))
            chosen |= found
            misfits += reasons
        for resource, (flavor, grade, start) in chosen.items():
            grades.append((slot_of(flavor, resource), grade))
            if start:
                starts[index, resource] = start
        flavors = {resource: flavor for resource, (flavor, _, _) in chosen.items()}
        return PodSetQuota(name, count, requests, flavors, tuple(misfits))

    def _choose_flavor(
        self, index: int, resource: str, requests: Mapping[str, int], earlier: Usage
    ) -> tuple[dict[str, tuple[str, _Grade, int]], list[Misfit]]:
        """Return the flavor, grade and next start for each resource of a group, and the misfits."""
        group = self.queue.groups.get(resource)
        if group is None or not group.flavors:
            return {}, [UncoveredResource(resource)]
        asked = {name: requests[name] for name in group.covered_resources if name in requests}
        misfits: list[Misfit] = []
        best: tuple[str, dict[str, _Grade], _Grade] | None = None
        start = 0
        for place in range(self.starts.get((index, resource), 0), len(group.flavors)):
            flavor = group.flavors[place].name
            spec = self.queue.tree.flavors.get(flavor)
            if spec and (mismatch := _mismatch(flavor, spec, self.applicant.demands[index].spec)):
                misfits.append(mismatch)
                continue
            grades = self._grade(flavor, asked, earlier, misfits)
            if not grades:
                continue
            worst = min(grades.values(), key=self._rank)
            stops = self._stops_at(*worst)
            if stops or best is None or self._rank(worst) > self._rank(best[2]):
                best = flavor, grades, worst
            if stops:
                start = (place + 1) % len(group.flavors)
                break
        if best is None:
            return {}, misfits
        found = {name: (best[0], grade, start) for name, grade in best[1].items()}
        return found, [] if best[2][0] is QuotaFit.FITS else misfits

    def _grade(
        self, flavor: str, asked: Mapping[str, int], earlier: Usage, misfits: list[Misfit]
    ) -> dict[str, _Grade]:
        """Grade each resource in a flavor, and extend `misfits`. Return {} if it is ruled out."""
        queue = self.queue
        possible = True
        grades: dict[str, _Grade] = {}
        short: dict[Slot, tuple[int, int]] = {}
        for resource, request in asked.items():
            slot = slot_of(flavor, resource)
            before = earlier.get(slot, 0)
            value = before + request
            maximum = queue.maxima.get(slot, 0)
            if value > maximum:
                misfits.append(AboveMaximum(flavor, resource, request, before, maximum))
                possible = False
                continue
            level, below_root = queue.level(slot, value)
            if value <= (free := max(0, queue.free(slot))):
                grades[resource] = QuotaFit.FITS, level
                continue
            may = value <= queue.total.get(slot, 0) or below_root or self.preempts_while_borrowing
            misfits.append(QuotaInUse(flavor, resource, request, before, free))
            possible = possible and may
            short[slot] = (value, level)
        if not possible:
            return {}
        failed_level = -1  # the highest level at which a resource has no victims
        for slot, (value, level) in short.items():
            # Beside such a resource, victims for one of no higher level would change nothing.
            only = frozenset((slot,))
            targets = (
                find_targets(self.applicant, queue, {slot: value}, only)
                if level > failed_level
                else ()
            )
            if not targets:
                grades[slot[1]], failed_level = (
                    (QuotaFit.NO_VICTIMS, level),
                    max(level, failed_level),
                )
                continue
            fit = QuotaFit.PREEMPT if any(t.queue is queue for t in targets) else QuotaFit.RECLAIM
            with without(targets):
                grades[slot[1]] = fit, queue.level(slot, value)[0]
        return grades

    def _rank(self, grade: _Grade) -> tuple[bool, int, int]:
        fit, level = grade
        if self.fungibility.preference == "PreemptionOverBorrowing":
            return fit > QuotaFit.NO_VICTIMS, -level, fit
        return fit > QuotaFit.NO_VICTIMS, fit, -level

    def _stops_at(self, fit: QuotaFit, level: int) -> bool:
        return not (
            fit is QuotaFit.NO_VICTIMS
            or (fit < QuotaFit.FITS and self.fungibility.when_can_preempt == TRY_NEXT_FLAVOR)
            or (level > 0 and self.fungibility.when_can_borrow == TRY_NEXT_FLAVOR)
        )


def _mismatch(name: str, flavor: ResourceFlavorSpec, pod: PodSpec) -> Misfit | None:
    """Return why a pod cannot use a flavor, whatever its quota. Only the flavor's keys count."""
    if flavor.node_taints:
        tolerations = (*pod.tolerations, *flavor.tolerations)
        for taint in untolerated_taints(flavor.node_taints, tolerations, comparing=True):
            return FlavorTaint(name, taint)
    labels = flavor.node_labels
    if any(labels.get(key, value) != value for key, value in pod.node_selector.items()):
        return FlavorLabels(name)
    required = pod.required_nodes
    if not required or not required.node_selector_terms:
        return None
    for term in required.node_selector_terms:
        known = tuple(
            requirement for requirement in term.match_expressions if requirement.key in labels
        )
        if not known or NodeTerm(NodeSelectorTerm(match_expressions=known)).matches("", labels):
            return None
    return FlavorLabels(name)
