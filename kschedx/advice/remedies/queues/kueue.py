"""Searches for the changes of queues or of a job with which Kueue admits a waiting Workload.

Examples are "use another LocalQueue" and "raise the nominalQuota from 8 to 12 GPUs". Each change is
tested by a replay, which computes what Kueue would decide with the changed objects.
`AdmissionEvidence` is what such a replay has found out about one Workload. Changes of quotas are
built here, since their amounts depend on the replays before them.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from functools import partial
from itertools import islice
from typing import Final

from kschedx.advice.edits.edit import AmountEdit, Edits
from kschedx.advice.remedies.queues.kueue_changes import (
    QueueingChange,
    add_operation,
    flavors_with_paths,
    name_test_operation,
    patch_change,
    propose_policies,
    propose_repairs,
)
from kschedx.advice.remedies.queues.kueue_job_changes import (
    propose_fewer_pods,
    propose_other_flavors,
    propose_other_queues,
)
from kschedx.advice.trials.amounts import minimize_amounts
from kschedx.advice.trials.review import Review
from kschedx.base.record import Record, replace
from kschedx.base.words import join_all
from kschedx.base.work import Allowance, SearchKind, stop_if_out_of_work
from kschedx.diagnosis.kueue.diagnoses import AdmissionNotChecked, diagnose_admission
from kschedx.diagnosis.kueue.diagnosis import AdmissionDiagnosis
from kschedx.diagnosis.kueue.evidence import AdmissionEvidence, missing_amount
from kschedx.diagnosis.kueue.outcome import admission_outcome, newly_evicted
from kschedx.model.api.json_patch import Operation
from kschedx.model.api.kueue import NEVER, ClusterQueue, KueueWorkload
from kschedx.model.api.quantity import format_exact, scheduler_amount
from kschedx.model.cluster.wording.round_amounts import round_up
from kschedx.model.cluster.wording.units import Unit
from kschedx.replay.kueue.results import QueueObstacle, Slot
from kschedx.replay.simulate.outcome import AdmissionStage, Outcome
from kschedx.rows.row import Label, Row

_STEP_CODES: Final = frozendict() | {
    "nominalQuota": "raise-nominal-quota",
    "borrowingLimit": "raise-borrowing-limit",
    "lendingLimit": "raise-lending-limit",
}
"""The code of the step that raises each field of a ClusterQueue's quota."""


class _Quota(AmountEdit):
    """The old and the new amount of one resource in one flavor of a ClusterQueue."""

    flavor: str
    resource: str
    before: int
    after: int


def _higher_quotas(queue: ClusterQueue, field: str, extra: Mapping[Slot, int]) -> Iterator[_Quota]:
    """Yield the amounts, rounded up, that add `extra` to a field such as "nominalQuota".

    `extra` has an amount for each (flavor, resource). A limit that is not set is no limit at all,
    and is left out.
    """
    for _, flavor in flavors_with_paths(queue):
        for quota in flavor.resources:
            limits = {"borrowingLimit": quota.borrowing_limit, "lendingLimit": quota.lending_limit}
            resource = quota.name
            quantity = limits.get(field, quota.nominal_quota)
            if quantity is None or (flavor.name, resource) not in extra:
                continue
            before = scheduler_amount(resource, quantity)
            after = round_up(resource, before + extra[flavor.name, resource])
            if field == "lendingLimit":  # A queue cannot lend more than it has.
                after = min(after, scheduler_amount(resource, quota.nominal_quota))
            if after > before:
                yield _Quota(flavor.name, resource, before, after)


def _quota_change(queue: ClusterQueue, field: str, quotas: tuple[_Quota, ...]) -> QueueingChange:
    """Return the change that sets a field such as "nominalQuota" to these new amounts."""
    paths = {}
    for flavor_path, flavor in flavors_with_paths(queue):
        for index, resource_quota in enumerate(flavor.resources):
            resource_path = f"{flavor_path}/resources/{index}"
            paths[flavor.name, resource_quota.name] = flavor_path, resource_path

    patch: list[Operation] = []
    clauses = []
    for quota in quotas:
        resource = quota.resource
        flavor_path, resource_path = paths[quota.flavor, resource]
        patch += [
            name_test_operation(flavor_path, quota.flavor),
            name_test_operation(resource_path, resource),
        ]
        patch.append(add_operation(f"{resource_path}/{field}", format_exact(resource, quota.after)))
        unit = Unit.of(resource, quota.after, [quota.before])
        after = unit.format_with_noun(quota.after, needed=True)
        clauses.append(
            f"from {unit.format_number(quota.before)} to {after} in flavor {quota.flavor}"
        )
    message = f"raise the {field} of ClusterQueue {queue.name} {clauses[0]}"
    notes = [Row(Label.NOTE, f"also raise it {join_all(clauses[1:])}")] if len(clauses) > 1 else []
    change = patch_change(_STEP_CODES[field], message, queue, patch, *notes)
    return replace(change, amount_edits=quotas, with_amounts=partial(_quota_change, queue, field))


_MAX_TRIES: Final = 5
"""The most changes of one kind that are replayed."""
_MAX_SMALL_STEPS: Final = 3
"""The number of tries after which a quota is raised for all Workloads ahead in line at once."""
_ALTERNATIVES: Final = (
    propose_other_flavors,
    propose_other_queues,
    propose_policies,
    propose_fewer_pods,
)
"""Each function proposes changes of one kind, of which only the best one is kept."""


class TriedChange(Record):
    """A change, and the result of its replay."""

    change: QueueingChange
    after: AdmissionEvidence
    """The evidence about the Workload once the change is made."""
    outcome: Outcome
    evicts: tuple[str, ...]
    """The Workloads that Kueue evicts because of the change."""
    helps: bool
    """Whether the Workload gets quota, or at least loses an obstacle that would never go away."""

    @property
    def raises_nominal_quota(self) -> bool:
        return self.change.instructions.code == _STEP_CODES["nominalQuota"]

    @property
    def progress(self) -> tuple[int, ...]:
        """A key that is higher the further the Workload gets, and the fewer others are evicted."""
        assert self.outcome.queue is not None
        gets_quota = self.outcome.queue.stage is not AdmissionStage.WAITS
        return self.helps, self.outcome.reaches_goal, gets_quota, -len(self.evicts)


class AdmissionSolver:
    """Proposes changes for one Workload, and keeps those that help in a replay."""

    def __init__(self, evidence: AdmissionEvidence, diagnosis: AdmissionDiagnosis) -> None:
        self.evidence = evidence
        self.diagnosis = diagnosis
        self.replays = 0
        self._kept: list[TriedChange] = []
        """The changes that help, as far as the search has got."""

    def run(self, review: Review) -> list[TriedChange]:
        """Return the changes that help, in any order. Record the search's effort in `review`."""
        evidence = self.evidence
        # No change is needed if Kueue admits the Workload anyway, also by evicting others. None
        # can be tested if the job has no Workload.
        is_needless = (
            not evidence.waits_for_quota
            or evidence.verdict.victims
            or not evidence.queued_job.workload
        )
        with Allowance(SearchKind.FIXES) as allowance:
            if not is_needless and not isinstance(self.diagnosis, AdmissionNotChecked):
                for change in propose_repairs(evidence):
                    self._keep_best([self._try(change)])
                for propose in _ALTERNATIVES:
                    self._keep_best(map(self._try, islice(propose(evidence), _MAX_TRIES)))
                    if any(tried.outcome.reaches_goal for tried in self._kept):
                        allowance.limit_further_fixes()
                self._keep_best(self._try_quota_changes())
                self._add_quota_that_preempts()
        review.replays = self.replays
        review.limit_hit = allowance.ran_out
        return self._kept

    def _keep_best(self, tries: Iterable[TriedChange]) -> None:
        """Keep the first alternative that solves the problem, or else the first that helps."""
        helping: list[TriedChange] = []
        for tried in tries:
            if tried.helps:
                helping.append(tried)
                if tried.outcome.reaches_goal:
                    break
        if helping:
            self._keep_mildest(max(helping, key=lambda tried: tried.outcome.reaches_goal))

    def _add_quota_that_preempts(self) -> None:
        """Beside a higher nominalQuota, keep a smaller one with which the Workload evicts others.

        Kueue lets a Workload preempt once it fits into the nominal quota, even if it may not
        preempt while it borrows.
        """
        policy = self.evidence.cluster_queue.spec.preemption
        if policy.within_cluster_queue == NEVER == policy.reclaim_within_cohort or not self._kept:
            return
        tried = self._kept[-1]
        change_with = tried.change.with_amounts
        if change_with is None or not tried.raises_nominal_quota:
            return
        preempting: dict[Edits, TriedChange] = {}

        def is_enough(amounts: Edits) -> bool:
            milder = preempting[amounts] = self._try(change_with(amounts))
            return milder.outcome.reaches_goal

        smallest = preempting.get(minimize_amounts(tried.change.amount_edits, is_enough))
        if smallest is not None and len(smallest.evicts) > len(tried.evicts):
            self._kept.append(smallest)

    def _keep_mildest(self, tried: TriedChange) -> None:
        """Keep a change, with the mildest amounts that get the Workload just as far."""
        # The work limit can end the search at any replay, so the best version so far is kept.
        self._kept.append(tried)
        if (change_with := tried.change.with_amounts) is None:
            return

        def keep_if_enough(amounts: Edits) -> bool:
            milder = self._try(change_with(amounts))
            if is_enough := milder.progress >= tried.progress:
                self._kept[-1] = milder
            return is_enough

        minimize_amounts(tried.change.amount_edits, keep_if_enough)

    def _try(self, change: QueueingChange) -> TriedChange:
        """Replay Kueue with the change, for the cohorts of the Workload's old and new queue."""
        stop_if_out_of_work()
        self.replays += 1
        before = self.evidence
        changed_workloads = {
            item.key: item for item in change.objects if isinstance(item, KueueWorkload)
        }
        workload = changed_workloads.get(before.workload.key, before.workload)
        after = replace(before, queued_job=replace(before.queued_job, workload=workload))
        queues = before.cluster_queue.name, after.local_queue.spec.cluster_queue
        after = replace(after, kueue=before.kueue.restricted_to_queues(queues, change.objects))
        diagnosis = diagnose_admission(after)
        evicts = newly_evicted(before, after)
        outcome = admission_outcome(after, diagnosis, evicts)
        assert outcome.queue is not None
        # A permanent diagnosis stays until somebody acts. Merely waiting for quota is better.
        ends_permanent_fault = self.diagnosis.is_permanent and not diagnosis.is_permanent
        gets_quota = outcome.queue.stage is not AdmissionStage.WAITS
        helps = is_repair(change.instructions.code) or ends_permanent_fault or gets_quota
        return TriedChange(change, after, outcome, evicts, helps)

    def _try_quota_changes(self) -> Iterator[TriedChange]:
        """Try a higher borrowingLimit, another queue's lendingLimit, and then the nominalQuota."""
        evidence = self.evidence
        own_queue = evidence.cluster_queue.name
        # Kueue does not even try a Workload that waits behind the head of its queue.
        if evidence.verdict.obstacle is QueueObstacle.BEHIND_HEAD:
            return
        # No amount helps if the queue has no quota at all for a resource, or if none is too low.
        if evidence.uncovered_requests or not evidence.shortfalls:
            return
        shortfall = evidence.shortfalls[0]
        fields = [(own_queue, "borrowingLimit")]
        # The keepers are the other queues whose lendingLimit holds back unused quota.
        if keepers := evidence.withholding_queues(shortfall):
            fields.append((keepers[0], "lendingLimit"))
        fields.append((own_queue, "nominalQuota"))
        for queue_name, field in fields:
            queue = evidence.snapshot.all(ClusterQueue)[queue_name]
            yield from self._try_higher_amounts(queue, field, shortfall.flavor)

    def _try_higher_amounts(
        self, queue: ClusterQueue, field: str, flavor: str
    ) -> Iterator[TriedChange]:
        """Try ever higher amounts in one field of a queue's quotas.

        One try may not do, since the Workloads ahead in line take their part of the quota first.
        """
        extra = Counter[Slot]()
        waiting = self.evidence
        quotas: tuple[_Quota, ...] = ()
        for tries_so_far in range(_MAX_TRIES):
            for shortfall in waiting.shortfalls_in(flavor) or waiting.shortfalls:
                amount = missing_amount(shortfall)
                if tries_so_far >= _MAX_SMALL_STEPS:
                    amount += _requested_ahead(waiting, shortfall.resource)
                extra[shortfall.flavor, shortfall.resource] += amount
            higher_quotas = tuple(_higher_quotas(queue, field, extra))
            if not higher_quotas or higher_quotas == quotas:
                return
            quotas = higher_quotas
            tried = self._try(_quota_change(queue, field, quotas))
            yield tried

            # The next try adds what the job's last Workload in line still lacks.
            extra = Counter(
                {(quota.flavor, quota.resource): quota.after - quota.before for quota in quotas}
            )
            siblings = (
                tried.after.evidence_about(workload.key) for workload in tried.after.siblings
            )
            waiting = max(
                siblings,
                key=lambda sibling: sibling.verdict.queue_position or 0,
                default=tried.after,
            )


def is_repair(code: str) -> bool:
    """Return whether a step with this code is needed in any case, even if the job still waits."""
    return code.startswith("repair-")


def _requested_ahead(evidence: AdmissionEvidence, resource: str) -> int:
    """Return how much of a resource the Workloads ahead of this one in its line request.

    Workloads that can never be admitted do not count.
    """
    total = 0
    for other in map(evidence.evidence_about, evidence.workloads_ahead):
        if not other.never_fitting_pod_set:
            total += sum(pod_set.requests.get(resource, 0) for pod_set in other.verdict.pod_sets)
    return total
