"""The answers to "why does Kueue not admit my job?", and the order in which they are tried.

Each class recognizes one situation in the `AdmissionEvidence` about a job. Its `verdict` is what
Kueue would decide now, as computed by kschedx, and `had_quota` there says whether the real Kueue
has granted quota already. A class then words the answer: a `reason` for the headline, labelled
`rows`, and an `outlook` on what happens if nobody acts. `ADMISSION_DIAGNOSES` is at the end of the
file.

In the evidence, `waits_for_quota` means that the Workload has no quota even after kschedx's
computation. `pending_pod_evidence` is about a pod that Kueue has released and that has no node, and
`shortfalls` is the quota that the Workload lacks. The verdict's `blocking_workload_key` is the key
of the Workload that it waits behind.
"""

from collections.abc import Iterable, Iterator
from typing import ClassVar, Final, Self

from kschedx.base.words import inflect, join_few_names, noun_and_names
from kschedx.diagnosis.forecasts.outlook import STAYS, Outlook, waiting_outlook
from kschedx.diagnosis.kueue import clauses, never_admitted
from kschedx.diagnosis.kueue.diagnosis import AdmissionDiagnosis
from kschedx.diagnosis.kueue.evidence import AdmissionEvidence, missing_amount
from kschedx.diagnosis.kueue.node_fit import no_node_reason
from kschedx.diagnosis.kueue.rows import (
    admission_check_rows,
    flavor_rows,
    place_in_line_rows,
    quota_rows,
)
from kschedx.model.api.kueue import NEVER
from kschedx.model.api.optional import QUEUE_LABEL
from kschedx.model.cluster.wording.units import Unit
from kschedx.replay.kueue.results import AdmissionState, QueueObstacle, QuotaInUse
from kschedx.rows.row import Label, Row


class AdmissionCheckOpen(AdmissionDiagnosis):
    """Kueue has reserved quota, and waits for an admission check, such as a ProvisioningRequest."""

    code = "admission-check-open"
    helps = "Ask the check's controller. More quota does not help."

    checks: tuple[str, ...]

    @classmethod
    def recognize(cls, evidence: AdmissionEvidence) -> Self | None:
        verdict = evidence.verdict
        if verdict.had_quota and verdict.state is AdmissionState.RESERVED and not verdict.eviction:
            states = evidence.workload.status.admission_checks
            return cls(tuple(check.name for check in states if check.state != "Ready"))
        return None

    def reason(self, evidence: AdmissionEvidence) -> str:
        return f"it has quota, and waits for the admission check {join_few_names(self.checks)}"

    def rows(self, evidence: AdmissionEvidence) -> Iterator[Row]:
        return admission_check_rows(evidence)

    def outlook(self, evidence: AdmissionEvidence) -> Outlook | None:
        return waiting_outlook(inflect(len(self.checks), "that check passes", "those checks pass"))


class AdmittedWithoutNodes(AdmissionDiagnosis):
    """Kueue has admitted the workload, but its pods get no node: Kueue counts quota, not nodes."""

    code = "admitted-without-nodes"
    helps = "What helps any Pending pod. Keep the quota within what the nodes have."
    state: ClassVar[str] = "has quota, but"
    reason_continues_state = True

    @classmethod
    def recognize(cls, evidence: AdmissionEvidence) -> Self | None:
        verdict = evidence.verdict
        return (
            cls()
            if evidence.pending_pod_evidence and verdict.had_quota and not verdict.eviction
            else None
        )

    def reason(self, evidence: AdmissionEvidence) -> str:
        assert evidence.pending_pod_evidence is not None
        return no_node_reason(evidence.pending_pod_evidence)

    def rows(self, evidence: AdmissionEvidence) -> Iterator[Row]:
        yield Row(
            Label.QUOTA,
            f"admitted{evidence.format_condition_age('Admitted')}{clauses.in_flavors(evidence)}",
        )


class AdmittedButSuspended(AdmissionDiagnosis):
    """Kueue has admitted the Workload, but has not resumed its Job or removed its pods' gate."""

    code = "admitted-but-suspended"
    helps = "If it stays so for more than a moment, read the log of Kueue's controller."
    fixed_shared_reason = "it has quota, but Kueue has not started it"
    awaits_kueue = True
    state: ClassVar[str] = "has quota, but"
    reason_continues_state = True

    @classmethod
    def recognize(cls, evidence: AdmissionEvidence) -> Self | None:
        return (
            cls() if evidence.queued_job.is_not_resumed and not evidence.verdict.eviction else None
        )

    def reason(self, evidence: AdmissionEvidence) -> str:
        return (
            "it still has Kueue's gate" if evidence.queued_job.is_gated else "it is still suspended"
        )

    def rows(self, evidence: AdmissionEvidence) -> Iterator[Row]:
        action = "removes the gate" if evidence.queued_job.is_gated else "resumes a Job"
        age = evidence.format_condition_age("Admitted")
        text = f"admitted{age}, and Kueue normally {action} within seconds"
        yield Row(Label.QUOTA, text)


class Admitted(AdmissionDiagnosis):
    """The workload has its quota, is giving it back, or has finished. It waits in no queue."""

    code = "admitted"
    helps = "Nothing is needed."
    state: ClassVar[str] = "does not wait for quota"

    @classmethod
    def recognize(cls, evidence: AdmissionEvidence) -> Self | None:
        has_quota = evidence.verdict.had_quota and not evidence.waits_for_quota
        return cls() if has_quota or evidence.workload.finished else None

    def reason(self, evidence: AdmissionEvidence) -> str:
        if evidence.workload.finished:
            return "it has finished"
        if eviction := evidence.verdict.eviction:
            verb = "is evicting" if eviction.is_in_status else "would evict"
            why = (
                f"for {evidence.describe_workload(eviction.preemptor_key)}"
                if eviction.preemptor_key
                else f"({eviction.reason})"
            )
            return f"Kueue {verb} it {why}"
        return f"Kueue has admitted it to {evidence.queue_name}"


class AdmissionNotChecked(AdmissionDiagnosis):
    """The admission depends on something that was not read, or that kschedx does not replay."""

    code = "admission-not-checked"
    helps = "Read the Workload's status, which may be outdated."
    fixed_reason = "{cause}"
    fixed_shared_reason = "it waits for Kueue, and why is not checked: {cause}"
    state: ClassVar[str] = "waits for Kueue, and why is not checked"

    cause: str

    @classmethod
    def recognize(cls, evidence: AdmissionEvidence) -> Self | None:
        if evidence.queued_job.workload is None:
            return cls("none of Kueue's Workloads was read")
        if part := evidence.decisive_unchecked_part:
            return cls(clauses.describe_gap(part, evidence))
        # A Workload that can never fit gets here only if never_admitted.py could not tell why.
        if evidence.never_fitting_pod_set or evidence.verdict.obstacle is QueueObstacle.NOT_READ:
            return cls("not all of Kueue's queues were read")
        return None

    def rows(self, evidence: AdmissionEvidence) -> Iterator[Row]:
        """Yield what the quota alone would decide, if that can be computed."""
        queues_were_read = evidence.verdict.obstacle is not QueueObstacle.NOT_READ
        if evidence.queued_job.workload and queues_were_read and not evidence.never_fitting_pod_set:
            quota_diagnosis = diagnose_admission(evidence, _QUOTA_DIAGNOSES)
            if not isinstance(quota_diagnosis, AdmissionNotChecked):
                yield Row(Label.QUOTA, f"leaving that aside, {quota_diagnosis.reason(evidence)}")

    def outlook(self, evidence: AdmissionEvidence) -> Outlook | None:
        if evidence.queued_job.workload:
            return None
        queue = evidence.queued_job.metadata.labels.get(QUEUE_LABEL)
        return waiting_outlook(f"LocalQueue {queue} admits it")


class AdmissibleNow(AdmissionDiagnosis):
    """The quota is there, and Kueue would admit the workload. Its pods may still lack nodes."""

    code = "admissible-now"
    helps = "If it stays so for more than a moment, check Kueue's controller."
    fixed_shared_reason = "it would get quota now"
    awaits_kueue = True
    state: ClassVar[str] = "is not admitted yet"

    @classmethod
    def recognize(cls, evidence: AdmissionEvidence) -> Self | None:
        return None if evidence.waits_for_quota else cls()

    def reason(self, evidence: AdmissionEvidence) -> str:
        node_fit = evidence.node_fit
        if node_fit and node_fit.is_blocked:
            return f"it would get quota now, but {node_fit.reason}"
        return "it would get quota now"

    def rows(self, evidence: AdmissionEvidence) -> Iterator[Row]:
        verdict = evidence.verdict
        wanted = evidence.queued_job.pod_count
        count = sum(quota.count for quota in verdict.pod_sets)
        # With partial admission, Kueue admits fewer pods than the job asks for.
        admitted_pods = f"{count} of its {wanted} pods" if count < wanted else "it"
        text = f"{evidence.queue_name} has room for {admitted_pods}{clauses.in_flavors(evidence)}"
        yield Row(Label.QUOTA, text, is_from_simulation=True)
        if verdict.admission_checks:
            checks = noun_and_names("admission check", verdict.admission_checks)
            yield Row(Label.UNSURE, f"it must then pass {checks}, which is not simulated")

    def outlook(self, evidence: AdmissionEvidence) -> Outlook | None:
        if not evidence.exists_in_real_cluster:
            return None
        return waiting_outlook("Kueue acts, which normally takes seconds")


class VictimsNotLeaving(AdmissionDiagnosis):
    """Kueue has evicted other workloads for this one, and they still hold their quota."""

    code = "victims-not-leaving"
    helps = "Find out why the pods of the evicted workload do not end."

    victims: tuple[str, ...]

    @classmethod
    def recognize(cls, evidence: AdmissionEvidence) -> Self | None:
        victims = evidence.verdict.victims
        evictions = (evidence.kueue.replay.workloads[workload.key].eviction for workload in victims)
        # A recorded eviction is in the victim's status. Any other is only predicted.
        if victims and all(eviction and eviction.is_in_status for eviction in evictions):
            return cls(tuple(workload.key for workload in victims))
        return None

    def reason(self, evidence: AdmissionEvidence) -> str:
        are = inflect(len(self.victims), "is", "are")
        hold = inflect(len(self.victims), "holds", "hold")
        return (
            f"{evidence.describe_workloads(self.victims)} {are} evicted, but still {hold} the quota"
        )

    def rows(self, evidence: AdmissionEvidence) -> Iterator[Row]:
        victim = evidence.evidence_about(self.victims[0])
        name = evidence.describe_workload(self.victims[0])
        yield Row(
            Label.USED_BY, f"{name}, which Kueue evicted{victim.format_condition_age('Evicted')}"
        )
        if not victim.queued_job.pods:
            return
        pod = victim.queued_job.pods[0]
        state = "is still Terminating" if pod.terminating else "has not been deleted"
        text = f"its pod {pod.name} {state}"
        if pod.metadata.finalizers:
            text += f", with the finalizer {join_few_names(pod.metadata.finalizers)}"
        yield Row(Label.WHY, text)

    def outlook(self, evidence: AdmissionEvidence) -> Outlook | None:
        return waiting_outlook(f"the pods of {evidence.describe_workloads(self.victims)} are gone")


class EvictsOthers(AdmissionDiagnosis):
    """The quota is in use, and Kueue would evict other workloads to free it."""

    code = "evicts-others"
    helps = "Wait. The evicted workloads go back to their queues."
    awaits_kueue = True
    state: ClassVar[str] = "is not admitted yet"

    victims: tuple[str, ...]

    @classmethod
    def recognize(cls, evidence: AdmissionEvidence) -> Self | None:
        victims = evidence.verdict.victims
        return cls(tuple(workload.key for workload in victims)) if victims else None

    def reason(self, evidence: AdmissionEvidence) -> str:
        return f"Kueue would first evict {evidence.describe_workloads(self.victims)}"

    def rows(self, evidence: AdmissionEvidence) -> Iterator[Row]:
        if evidence.shortfalls:
            yield from quota_rows(evidence)
        yield Row(Label.PREEMPTION, "an evicted workload loses its pods, and goes back in line")
        # `is_admitted_after_evictions` says whether this Workload gets the freed quota. It costs
        # further replays, for which an overview of all jobs (`reuses_attempts`) has no time.
        if not (evidence.kueue.reuses_attempts or evidence.is_admitted_after_evictions):
            yield Row(
                Label.THEN, "another workload takes the freed quota first", is_from_simulation=True
            )

    def outlook(self, evidence: AdmissionEvidence) -> Outlook | None:
        is_next = not evidence.kueue.reuses_attempts and evidence.is_admitted_after_evictions
        return waiting_outlook("the evicted pods are gone") if is_next else None


class BehindTheHead(AdmissionDiagnosis):
    """Another Workload goes first and does not step aside, as the head of a StrictFIFO queue."""

    code = "behind-the-head"
    helps = "Solve the problem of the head, or use BestEffortFIFO or another queue."

    head: str

    @classmethod
    def recognize(cls, evidence: AdmissionEvidence) -> Self | None:
        verdict = evidence.verdict
        attempt = evidence.current_attempt
        would_fit = attempt is not None and attempt.obstacle in (None, QueueObstacle.PREEMPTING)
        if not verdict.blocking_workload_key:
            return None
        # Kueue skips a Workload if an equal one did not fit. If this one would not fit either, the
        # lack of quota is the better answer.
        if verdict.obstacle is QueueObstacle.TWIN and not would_fit:
            return None
        return cls(verdict.blocking_workload_key)

    def reason(self, evidence: AdmissionEvidence) -> str:
        if evidence.current_attempt and evidence.stuck_pod_set is None:
            return f"it would fit, but waits behind {evidence.describe_workload(self.head)}"
        return f"it waits behind {evidence.describe_workload(self.head)}"

    def shared_reason(self, evidence: AdmissionEvidence) -> str:
        return f"it waits behind {evidence.kueue.index.by_key[self.head].owner}"

    def rows(self, evidence: AdmissionEvidence) -> Iterator[Row]:
        head = evidence.evidence_about(self.head)
        name = evidence.describe_workload(self.head)
        if head.cluster_queue is not evidence.cluster_queue:
            text = f"{name}, the head of {head.queue_name}, has first claim on the cohort's quota"
            yield Row(Label.QUOTA, text)
        elif evidence.cluster_queue.spec.queueing_strategy == "StrictFIFO":
            text = f"{evidence.queue_name} is StrictFIFO, so Kueue tries nothing behind its head"
            yield Row(Label.STRATEGY, text)
        # Explain the head too, unless it in turn waits behind this Workload.
        if head.verdict.blocking_workload_key != evidence.workload.key:
            diagnosis = diagnose_admission(head)
            why = (
                clauses.describe_shortfall(head)
                if isinstance(diagnosis, QuotaUsed)
                else diagnosis.reason(head)
            )
            yield Row(Label.WHY, f"{name} is not admitted: {why}")
        yield from place_in_line_rows(evidence)
        if evidence.shortfalls:
            yield Row(Label.THEN, f"it lacks quota too: {clauses.describe_shortfall(evidence)}")

    def outlook(self, evidence: AdmissionEvidence) -> Outlook | None:
        if diagnose_admission(evidence.evidence_about(self.head)).is_permanent:
            return STAYS
        return waiting_outlook(f"{evidence.describe_workload(self.head)} is admitted")


class QuotaUsed(AdmissionDiagnosis):
    """Other workloads hold the quota: in the same ClusterQueue, or in queues that borrow it."""

    code = "quota-in-use"
    helps = "Wait, use another queue, run fewer pods at once, or raise the quota."

    flavor: str
    resource: str
    missing: int

    @classmethod
    def recognize(cls, evidence: AdmissionEvidence) -> Self | None:
        shortfall = next(iter(evidence.shortfalls), None)
        return (
            cls(shortfall.flavor, shortfall.resource, missing_amount(shortfall))
            if shortfall
            else None
        )

    def reason(self, evidence: AdmissionEvidence) -> str:
        unit = Unit(self.resource)
        quantity = "few" if unit.is_gpu else "little"
        return f"{evidence.queue_name} has too {quantity} free {unit.noun} in flavor {self.flavor}"

    def shared_reason(self, evidence: AdmissionEvidence) -> str:
        return f"it waits for {Unit(self.resource).noun} in {evidence.queue_name}"

    def rows(self, evidence: AdmissionEvidence) -> Iterator[Row]:
        yield from quota_rows(evidence)
        yield from flavor_rows(evidence, self.flavor)
        # Users ask about preemption only if workloads of lower priority hold some of the quota.
        in_use = (
            shortfall for shortfall in evidence.shortfalls if isinstance(shortfall, QuotaInUse)
        )
        outranks_holders = any(sum(evidence.held_by_lower(shortfall)) for shortfall in in_use)
        text = f"cannot help: {self.why_no_preemption(evidence)}"
        yield Row(Label.PREEMPTION, text, is_detail=not outranks_holders)
        yield from place_in_line_rows(evidence)

    def why_no_preemption(self, evidence: AdmissionEvidence) -> str:
        return "the queue's policy does not let it evict enough"

    def outlook(self, evidence: AdmissionEvidence) -> Outlook | None:
        amount = evidence.display_unit(evidence.shortfalls[0]).format_with_noun(
            self.missing, needed=True
        )
        return waiting_outlook(f"others give back at least {amount}")


class PreemptionNotAllowed(QuotaUsed):
    """Workloads of lower priority hold the quota, and the queue's policy forbids evicting them."""

    code = "preemption-not-allowed"
    helps = "Change the queue's preemption policy. By default it evicts nothing."

    setting: str = ""
    """The field of the queue's spec.preemption that is Never."""

    @classmethod
    def recognize(cls, evidence: AdmissionEvidence) -> Self | None:
        shortfalls = [
            shortfall for shortfall in evidence.shortfalls if isinstance(shortfall, QuotaInUse)
        ]
        if not shortfalls:
            return None
        setting = _forbidding_setting(shortfalls, evidence)
        if not setting:
            return None
        scarcest = shortfalls[0]
        return cls(scarcest.flavor, scarcest.resource, scarcest.missing, setting)

    def reason(self, evidence: AdmissionEvidence) -> str:
        return (
            "workloads of lower priority hold the quota, "
            f"and {evidence.queue_name} does not let it evict them"
        )

    def shared_reason(self, evidence: AdmissionEvidence) -> str:
        return f"it may not evict workloads of lower priority in {evidence.queue_name}"

    def why_no_preemption(self, evidence: AdmissionEvidence) -> str:
        priority = evidence.workload.spec.priority
        text = f"{self.setting} is Never, so its priority of {priority} evicts nobody"
        if self.setting == "borrowWithinCohort":
            return f"it would have to borrow, and {text}"
        return text


def _forbidding_setting(shortfalls: list[QuotaInUse], evidence: AdmissionEvidence) -> str:
    """Return the field of the queue's spec.preemption that keeps the Workload from its quota.

    Return "" if no such field is Never, or if evicting all workloads of lower priority would not
    free enough.
    """
    own_queue_suffices = True
    others_borrow = False
    for shortfall in shortfalls:
        held_in_queue, borrowed_by_others = evidence.held_by_lower(shortfall)
        if held_in_queue + borrowed_by_others < shortfall.missing:
            return ""
        if held_in_queue < shortfall.missing:
            own_queue_suffices = False
        if borrowed_by_others:
            others_borrow = True

    policy = evidence.cluster_queue.spec.preemption
    if policy.within_cluster_queue == NEVER and own_queue_suffices:
        return "withinClusterQueue"
    if policy.borrow_within_cohort.policy == NEVER and any(map(evidence.must_borrow, shortfalls)):
        return "borrowWithinCohort"
    if policy.reclaim_within_cohort == NEVER and others_borrow:
        return "reclaimWithinCohort"
    return ""


_QUOTA_DIAGNOSES: Final = (
    AdmissibleNow,
    VictimsNotLeaving,
    EvictsOthers,
    BehindTheHead,
    PreemptionNotAllowed,
    QuotaUsed,
)
"""The diagnoses that depend only on who holds the quota, and on the order of the queue."""
ADMISSION_DIAGNOSES: Final[tuple[type[AdmissionDiagnosis], ...]] = (
    never_admitted.NoWorkload,
    AdmissionCheckOpen,
    AdmittedWithoutNodes,
    AdmittedButSuspended,
    Admitted,
    never_admitted.LocalQueueMissing,
    never_admitted.QueueInactive,
    never_admitted.WorkloadHeld,
    never_admitted.InvalidRequests,
    never_admitted.ResourceNotCovered,
    never_admitted.LargerThanQuota,
    never_admitted.NoSuitableFlavor,
    AdmissionNotChecked,
    *_QUOTA_DIAGNOSES,
)
"""All diagnoses. The first that applies wins."""


def diagnose_admission(
    evidence: AdmissionEvidence, kinds: Iterable[type[AdmissionDiagnosis]] = ADMISSION_DIAGNOSES
) -> AdmissionDiagnosis:
    """Return the first diagnosis of `kinds` that applies, or else `AdmissionNotChecked`."""
    for kind in kinds:
        if (diagnosis := kind.recognize(evidence)) is not None:
            return diagnosis
    return AdmissionNotChecked("a new try could end otherwise than Kueue's last one")
