"""The base class of workload diagnoses, and the diagnoses that involve no refused pod.

A user may ask about a workload that has no Pending pod, for example a Deployment whose new pods
crash, or a suspended Job. The object in question is the *subject*. It may also be a node, a claim
or a PodDisruptionBudget. Each diagnosis class recognizes one condition of the subject, and words
the headline from its `state` ("is stuck in its rollout") and its `reason` ("2 new pods keep
crashing"). table.py has the order in which the classes are tried. The subject has a `state` too,
which counts its pods: `wanted`, `existing`, `missing` and `pending`. A pod's `Fault` names a
`container` if that container crashes.
"""

from collections.abc import Iterator
from typing import Final, Self

from kschedx.base.words import format_count, inflect
from kschedx.diagnosis.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.evidence import Evidence, Subject
from kschedx.diagnosis.forecasts.outlook import Outlook, waiting_outlook
from kschedx.diagnosis.forecasts.preemption_rows import name_pods
from kschedx.diagnosis.leads.waits import is_set_by_a_product
from kschedx.diagnosis.reported.placement import is_rejected, rejected_pods
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.other_object import OtherObject
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.workloads.job import CronJob, Job
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.api.workloads.workload import Scalable, Workload, is_suspended
from kschedx.model.cluster.admission.pod_creation import NotCreated
from kschedx.model.cluster.clock import CONTROLLER_SECONDS, age_of
from kschedx.model.cluster.nodes.held_nodes import held_nodes
from kschedx.model.cluster.status.health import Fault, FaultKind, fault_of
from kschedx.model.cluster.status.needs import Need, NeedKind
from kschedx.model.cluster.workloads import workload_progress as progress
from kschedx.model.cluster.workloads.budgets import format_budget_limit
from kschedx.model.cluster.workloads.ownership import Owner, ordinal_of, pods_by_owner
from kschedx.model.snapshot.unknown_fields import REPLICAS
from kschedx.rows.row import Label, Row
from kschedx.rows.workloads import rows_on_what_was_read

_PROGRESS_DEADLINE_SECONDS: Final = 600
"""The default of progressDeadlineSeconds: a pod has that long to become Ready."""


def subject_of(evidence: Evidence) -> Subject:
    """Return the workload or other object to explain. The evidence must have a subject."""
    assert evidence.subject is not None
    return evidence.subject


def not_created_cause(evidence: Evidence, code: str) -> NotCreated | None:
    """Return the reason with this code why the subject's pods are not created, or None."""
    causes = subject_of(evidence).state.not_created
    return next((cause for cause in causes if cause.code == code), None)


def _has_own_pods(item: Object) -> bool:
    """Return whether the object is of a kind that creates pods, unlike a node or a claim."""
    return isinstance(item, Workload | CronJob | OtherObject)


def count_unseen_pods(evidence: Evidence) -> int:
    """Return how many pods the workload's status counts beyond those in the input.

    The result is 0 unless the input is known to have only some of the cluster's pods.
    """
    subject = subject_of(evidence)
    status = getattr(subject.item, "status", None)
    # A DaemonSet has currentNumberScheduled instead of replicas.
    counted: int = getattr(status, "replicas", 0) or getattr(status, "current_number_scheduled", 0)
    unseen = max(0, counted - subject.state.existing)
    return unseen if evidence.snapshot.coverage.lacks_pods else 0


def _is_past_deadline(pod: Pod, evidence: Evidence) -> bool:
    """Return whether the pod has had enough time to become Ready. True if its age is unknown."""
    age = age_of(pod.metadata.creation_timestamp, evidence.cluster.calendar)
    return age is None or age > _PROGRESS_DEADLINE_SECONDS


class WorkloadDiagnosis(Diagnosis):
    """Base class of the diagnoses of a workload or another object.

    Their evidence has a `subject`.
    """

    def is_finding(self, evidence: Evidence) -> bool:
        """Return whether this is a problem to report, rather than an intended or passing state."""
        return self.is_fault

    def blocks_only_rollout(self, evidence: Evidence) -> bool:
        """Return whether the fault blocks only the additional pods of a rollout.

        The workload then still has as many pods as its spec asks for.
        """
        item = subject_of(evidence).item
        existing = subject_of(evidence).state.existing + count_unseen_pods(evidence)
        has_all_replicas = isinstance(item, Rollable) and 0 < item.desired_pods <= existing
        return self.is_fault and has_all_replicas

    def lacks(self, missing: int, wanted: int) -> str:
        """Return the `state` of a workload with too few pods, such as "lacks 2 of its 5 pods"."""
        return f"lacks {inflect(wanted, 'its only pod', f'{missing} of its {wanted} pods')}"

    def outlook(self, evidence: Evidence) -> Outlook | None:
        return None

    def state(self, evidence: Evidence) -> str:
        item = subject_of(evidence).item
        counts = subject_of(evidence).state
        if REPLICAS in evidence.snapshot.unknown_fields_of(item):
            return "cannot create pods" if self.is_fault else "was not checked"
        if self.blocks_only_rollout(evidence):
            return "is stuck in its rollout"
        missing = counts.missing - count_unseen_pods(evidence)
        if missing > 0:
            # `wanted` includes the surge pods of a rollout. Leave them out of both numbers, unless
            # nothing else is missing.
            surge = counts.wanted - item.desired_pods if isinstance(item, Rollable) else 0
            if 0 < surge < missing:
                return self.lacks(missing - surge, counts.wanted - surge)
            return self.lacks(missing, counts.wanted)
        if counts.missing:  # the pods exist, but are not in the input
            return f"has {format_count(count_unseen_pods(evidence), 'unchecked pod')}"
        if counts.pending:
            return f"has {format_count(counts.pending, 'Pending pod')}"
        return "has no Pending pod" if counts.existing else "has no pods"


class Suspended(WorkloadDiagnosis):
    """A Job or a CronJob is suspended, or a workload is paused and so creates no new pods."""

    code = "suspended"
    helps = "Resume it, unless a queue or an operator is meant to do that."

    field: str
    """The field of the spec that is true: "suspend" or "paused"."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        item = subject_of(evidence).item
        if is_suspended(item) or (isinstance(item, CronJob) and item.spec.suspend):
            return cls("suspend")
        is_paused = not_created_cause(evidence, "paused") or (
            isinstance(item, Workload) and item.paused
        )
        return cls("paused") if is_paused else None

    def reason(self, evidence: Evidence) -> str:
        paused = not_created_cause(evidence, "paused")
        kind = subject_of(evidence).state.kind
        state = "paused" if self.field == "paused" else "suspended"
        return paused.message if paused else f"the {kind} is {state}"


class ControllerSilent(WorkloadDiagnosis):
    """The workload's controller has not seen it, or not its latest change."""

    code = "controller-silent"
    helps = "Check that kube-controller-manager or the operator runs, and read its log."

    controller: str
    seconds: int | None
    """Seconds since the change; null if nothing records when it was made."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        item = subject_of(evidence).item
        snapshot = evidence.snapshot
        if not progress.is_controller_behind(item, subject_of(evidence).pods, snapshot):
            return None
        age = age_of(progress.changed_at(item, snapshot), evidence.cluster.calendar)
        return cls(progress.controller_of(item), age)

    def is_finding(self, evidence: Evidence) -> bool:
        return progress.is_overdue(subject_of(evidence).item, evidence.cluster)

    def reason(self, evidence: Evidence) -> str:
        is_change = progress.has_unseen_change(subject_of(evidence).item)
        return f"its controller has not seen {'its latest change' if is_change else 'it'}"

    def needs(self, evidence: Evidence) -> Iterator[Need]:
        yield Need(NeedKind.PODS, self.controller, waited_seconds=self.seconds)

    def outlook(self, evidence: Evidence) -> Outlook | None:
        return waiting_outlook("the controller has seen it, which normally takes seconds")


class JobsPileUp(WorkloadDiagnosis):
    """The Jobs of a CronJob do not start and pile up, or one Job keeps later runs from starting."""

    code = "jobs-unfinished"
    helps = "Correct the CronJob's template, and delete the Jobs that wait."

    jobs: tuple[str, ...]
    skips_runs: bool

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        item = subject_of(evidence).item
        if not isinstance(item, CronJob):
            return None
        skips_runs = item.spec.concurrency_policy == "Forbid"
        stuck_jobs = set()
        for pod in progress.active_pods(subject_of(evidence).pods):
            is_permanent = not pod.spec.node_name or _is_past_deadline(pod, evidence)
            # With Forbid, even a Job that runs keeps the later runs from starting.
            if pod.metadata.controller and is_permanent and (pod.pending or skips_runs):
                stuck_jobs.add(pod.metadata.controller.name)
        # Without Forbid, a single waiting Job is no pile yet.
        min_jobs = 1 if skips_runs else 2
        if len(stuck_jobs) < min_jobs:
            return None
        return cls(tuple(sorted(stuck_jobs)), skips_runs)

    def reason(self, evidence: Evidence) -> str:
        if self.skips_runs:
            return f"its concurrencyPolicy Forbid skips later runs until Job {self.jobs[0]} ends"
        return f"its Jobs pile up, as {len(self.jobs)} wait and each run adds one"


class PodsNotReady(WorkloadDiagnosis):
    """Pods of the workload run, but crash or are not Ready. A rollout waits for them."""

    code = "pods-not-ready"
    helps = "Read their logs. If a rollout has brought the fault, undo it."

    pods: tuple[str, ...]
    in_rollout: bool
    """Whether these are the new pods of a rollout."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        item = subject_of(evidence).item
        pods = subject_of(evidence).pods
        if not _has_own_pods(item):
            return None
        unready_keys = [pod.key for pod in progress.started_unready_pods(pods)]
        if not unready_keys:
            return None
        # While pods of an old revision exist, a rollout is under way. Report its new pods first.
        old_keys = progress.outdated_pod_keys(item, pods, evidence.snapshot)
        new_keys = [key for key in unready_keys if key not in old_keys]
        if old_keys and new_keys:
            return cls(tuple(new_keys), in_rollout=True)
        return cls(tuple(unready_keys), in_rollout=False)

    def faults(self, evidence: Evidence) -> Iterator[tuple[Pod, Fault]]:
        """Yield each of the pods that has a known fault, such as crashes, with that fault."""
        pods = (evidence.snapshot.all(Pod)[key] for key in self.pods)
        return ((pod, fault) for pod in pods if (fault := fault_of(pod, evidence.cluster)))

    def fault_persists(self, evidence: Evidence) -> bool:
        """Return whether a pod crashes, or has a fault and is too old to be merely starting."""
        faults = self.faults(evidence)
        return any(fault.container or _is_past_deadline(pod, evidence) for pod, fault in faults)

    def is_finding(self, evidence: Evidence) -> bool:
        holds_up_workload = self.in_rollout or subject_of(evidence).state.missing > 0
        return holds_up_workload and self.fault_persists(evidence)

    def state(self, evidence: Evidence) -> str:
        if not self.in_rollout:
            return super().state(evidence)
        return "is stuck in its rollout" if self.fault_persists(evidence) else "is rolling out"

    def reason(self, evidence: Evidence) -> str:
        count = len(self.pods)
        pods = format_count(count, "new pod" if self.in_rollout else "pod")
        all_keep_crashing = all(
            fault.container and fault.kind is not FaultKind.CRASHED_ONCE
            for _, fault in self.faults(evidence)
        )
        if all_keep_crashing:
            return f"{pods} {inflect(count, 'keeps crashing', 'keep crashing')}"
        return f"{pods} {inflect(count, 'is not Ready', 'are not Ready')}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        first_fault = next(self.faults(evidence), None)
        if first_fault is not None:
            pod, fault = first_fault
            yield Row.of(Label.FOUND, fault.clause(f"pod {pod.name}"))


class WaitsForOldPod(PodsNotReady):
    """A StatefulSet has a new template, but waits for a pod of an old revision that is not Ready.

    With OrderedReady, it replaces no pod until all are Ready, not even the broken one.
    """

    code = "old-pod-not-ready"
    helps = "Delete that pod. It is recreated with the current template."

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        item = subject_of(evidence).item
        pods = subject_of(evidence).pods
        if not (isinstance(item, Rollable) and item.creates_pods_in_order and item.replaces_pods):
            return None
        unready = progress.started_unready_pods(pods)
        old_keys = progress.outdated_pod_keys(item, unready, evidence.snapshot)
        if not old_keys:
            return None
        for pod in unready:
            # Deleting would not help a pod that has the new template, or one below the partition,
            # which is recreated at the old revision.
            if pod.key not in old_keys or (ordinal_of(pod) or 0) < item.partition:
                return None
        diagnosis = cls(tuple(sorted(old_keys)), in_rollout=False)
        return diagnosis if diagnosis.fault_persists(evidence) else None

    def is_finding(self, evidence: Evidence) -> bool:
        return True

    def state(self, evidence: Evidence) -> str:
        return "is stuck in its rollout"

    def reason(self, evidence: Evidence) -> str:
        have = inflect(len(self.pods), "has", "have")
        be = inflect(len(self.pods), "is", "are")
        pods = name_pods(self.pods, evidence)
        return f"it waits for {pods}, which {have} an old revision and {be} not Ready"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        yield from super().rows(evidence)
        yield Row(Label.STRATEGY, "with OrderedReady, no pod is replaced until all are Ready")

    def outlook(self, evidence: Evidence) -> Outlook | None:
        be = inflect(len(self.pods), "is", "are")
        return waiting_outlook(f"{name_pods(self.pods, evidence)} {be} Ready or deleted")


class WaitsInOrder(PodsNotReady):
    """A StatefulSet creates its next pod only when the earlier ones are Ready."""

    code = "ordered-ready"
    helps = "Find out why the earlier pod is not Ready."

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        if not_created_cause(evidence, cls.code) is None:
            return None
        # The base class finds only pods that have started. The earlier pod may be Pending instead.
        return super().recognize(evidence) or cls((), in_rollout=False)

    def reason(self, evidence: Evidence) -> str:
        cause = not_created_cause(evidence, self.code)
        return cause.message if cause else ""


class PodNameTaken(WorkloadDiagnosis):
    """A StatefulSet cannot create a pod, because a pod of an earlier one still has that name."""

    code = "pod-name-taken"
    helps = "Let that pod finish terminating, or delete it."
    is_fault = True

    pod: str
    """The other pod, as "namespace/name"."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        item = subject_of(evidence).item
        state = subject_of(evidence).state
        if not isinstance(item, StatefulSet) or not state.missing or not item.metadata.uid:
            return None
        wanted_ordinals = range(item.first_ordinal, item.first_ordinal + item.desired_pods)
        for pod in pods_by_owner(evidence.snapshot).get(Owner.of(item), ()):
            owner = pod.metadata.controller
            ordinal = ordinal_of(pod)
            # The owner has this StatefulSet's name, so another uid means an earlier StatefulSet.
            has_earlier_owner = owner is not None and owner.uid not in ("", item.metadata.uid)
            if has_earlier_owner and ordinal is not None and ordinal in wanted_ordinals:
                return cls(pod.key)
        return None

    def reason(self, evidence: Evidence) -> str:
        other = evidence.snapshot.all(Pod)[self.pod]
        state = "is still terminating" if other.terminating else "still exists"
        return f"pod {other.name} of an earlier StatefulSet with that name {state}"

    def outlook(self, evidence: Evidence) -> Outlook | None:
        return waiting_outlook(f"pod {evidence.relative_name(self.pod)} is gone")


class RolloutHeld(WorkloadDiagnosis):
    """Some pods keep an old revision, because the strategy is OnDelete or has a partition."""

    code = "rollout-held"
    helps = "Delete the old pods one at a time, or lower the partition."

    old_pods: int
    partition: int

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        item = subject_of(evidence).item
        pods = subject_of(evidence).pods
        if not isinstance(item, Rollable) or (item.replaces_pods and not item.partition):
            return None
        old_pods = len(progress.outdated_pod_keys(item, pods, evidence.snapshot))
        return cls(old_pods, item.partition) if old_pods else None

    def reason(self, evidence: Evidence) -> str:
        setting = f"its partition {self.partition}" if self.partition else "its strategy OnDelete"
        return f"{setting} keeps {format_count(self.old_pods, 'pod')} at an old revision"


class PodsMissing(WorkloadDiagnosis):
    """The workload lacks pods, and no refusal is recorded. Earlier pods may fail or still stop."""

    code = "pods-missing"
    helps = "Read its events. If you use -f, include them in the file."
    names_only_symptom = True

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        return cls() if subject_of(evidence).state.missing else None

    def is_finding(self, evidence: Evidence) -> bool:
        item = subject_of(evidence).item
        pods = subject_of(evidence).pods
        idle_seconds = progress.idle_seconds(item, pods, evidence.cluster)
        return (
            idle_seconds is None or idle_seconds > CONTROLLER_SECONDS or any(map(is_rejected, pods))
        )

    def reason(self, evidence: Evidence) -> str:
        item = subject_of(evidence).item
        pods = subject_of(evidence).pods
        for group in rejected_pods(pods, evidence.snapshot):
            if not group.leftover:  # leftover pods have been replaced, and no longer matter
                return f"a kubelet rejected them, as {group.message}"
        return progress.why_not_replaced(item, pods, evidence.snapshot)

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        if not any(map(is_rejected, subject_of(evidence).pods)):
            yield from rows_on_what_was_read(subject_of(evidence).item, evidence.snapshot)

    def needs(self, evidence: Evidence) -> Iterator[Need]:
        yield Need(NeedKind.PODS, progress.controller_of(subject_of(evidence).item))


class WantsNoPods(WorkloadDiagnosis):
    """The workload is scaled to zero, or a CronJob or an operator's resource has no pods now."""

    code = "wants-no-pods"
    helps = "Scale it up, or correct what it or its owner reports."
    names_only_symptom = True

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        item = subject_of(evidence).item
        state = subject_of(evidence).state
        is_empty = _has_own_pods(item) and not state.existing
        return cls() if is_empty and not isinstance(item, Job) else None

    def reason(self, evidence: Evidence) -> str:
        item = subject_of(evidence).item
        if isinstance(item, CronJob):
            return "none of its Jobs runs now"
        if isinstance(item, Scalable):
            return "it is scaled to 0 replicas"
        return "its controller has created none"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        item = subject_of(evidence).item
        if isinstance(item, OtherObject) and not fault_of(item, evidence.cluster):
            yield from rows_on_what_was_read(item, evidence.snapshot)

    def needs(self, evidence: Evidence) -> Iterator[Need]:
        item = subject_of(evidence).item
        if not isinstance(item, Workload):
            yield Need(NeedKind.PODS, progress.controller_of(item))


class HasPendingPods(WorkloadDiagnosis):
    """Nothing is the matter with the object itself, but some of its pods are Pending."""

    code = "has-pending-pods"
    helps = "See the diagnoses of these pods, in `explanations`."
    fixed_reason = "none is missing"

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        return cls() if subject_of(evidence).state.pending else None


class NoPendingPod(WorkloadDiagnosis):
    """The workload has its pods or has ended, or the claim, node or budget keeps no pod Pending."""

    code = "no-pending-pod"
    helps = "To learn what a change would do, simulate its rollout or a drain."

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self:
        return cls()

    def state(self, evidence: Evidence) -> str:
        state, _ = self._state_and_reason(evidence)
        return state

    def reason(self, evidence: Evidence) -> str:
        _, reason = self._state_and_reason(evidence)
        return reason

    def _state_and_reason(self, evidence: Evidence) -> tuple[str, str]:
        """Return the state and the reason for the headline.

        For a node or a PodDisruptionBudget, they say what it allows, as that is what people ask.
        """
        item = subject_of(evidence).item
        pods = subject_of(evidence).pods
        summary = progress.describe_object_state(item, pods, evidence.cluster)
        if evidence.snapshot.coverage.lacks_pods:
            return "has no Pending pod in the input", summary
        if isinstance(item, PodDisruptionBudget):
            allowed = item.status.disruptions_allowed
            evictions = format_count(allowed, "eviction") if allowed else "no eviction"
            covered = progress.describe_covered_pods(pods)
            limit = format_budget_limit(item.spec)
            return f"allows {evictions} now", f"it has {limit}, and covers {covered}"
        if not isinstance(item, Node):
            return "has no Pending pod", summary
        for held_node in held_nodes(evidence.snapshot):
            if held_node.name == item.name:
                return "cannot be drained now", f"it is cordoned, and {held_node.clause}"
        if progress.describe_node_obstacle(item, evidence.cluster):
            return "is closed to ordinary pods", summary
        return "has no Pending pod", summary

    def needs(self, evidence: Evidence) -> Iterator[Need]:
        """For a node, yield what agents should do there: set up the network, or remove a taint."""
        node = subject_of(evidence).item
        if not isinstance(node, Node):
            return
        if node.lacks_network:
            yield Need(NeedKind.NETWORK, "", (node.name,))
        for taint in node.spec.taints:
            if is_set_by_a_product(taint.key):
                yield Need(NeedKind.TAINT, taint.key, (node.name,), is_expected_on_nodes=False)
