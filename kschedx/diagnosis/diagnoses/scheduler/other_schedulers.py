"""Diagnoses for a pod whose `schedulerName` names no scheduler that kschedx can simulate.

kschedx usually explains a pod by *replaying* its scheduler: it computes what that scheduler would
decide. These pods belong to EKS Fargate, to another scheduler such as YuniKorn, or to a name that
nothing answers to. The answer then rests on the pod's spec, and on what that scheduler has recorded
on the pod. Each `recognize` returns None unless its diagnosis applies. A pod without a UID does not
exist yet: it comes from a manifest or a simulation.
"""

from collections.abc import Collection, Iterator
from typing import Self

from kschedx.base.record import replace
from kschedx.base.words import inflect, join_few_names, join_names
from kschedx.diagnosis.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.diagnoses.foreign_rules import ForeignRule
from kschedx.diagnosis.diagnoses.scheduler.decision import (
    early_causes,
    recorded_rows,
    rows_if_tried,
    scheduler_event_rows,
    scheduler_need,
)
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.outlook import STAYS, Outlook, waiting_outlook
from kschedx.diagnosis.meant_values import MeantValue
from kschedx.diagnosis.remark import Remark, make_remark
from kschedx.diagnosis.reported.recorded import quoted_reason
from kschedx.diagnosis.situation import Situation
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import CPU, MEMORY
from kschedx.model.api.storage import PersistentVolumeClaim, StorageClass
from kschedx.model.cluster.scheduling.scheduler_names import has_placed_pods, intended_scheduler
from kschedx.model.cluster.status.events import ReportedMessage, latest_event
from kschedx.model.cluster.status.needs import Need
from kschedx.model.cluster.storage.claims import claim_name, storage_class_name, volume_of
from kschedx.model.cluster.workloads.ownership import is_one_per_node
from kschedx.model.ecosystem.node_kinds import (
    EFS_DRIVER,
    FARGATE_RESTRICTIONS,
    FARGATE_SCHEDULER,
    RESTRICTION_BY_MEANING,
)
from kschedx.model.ecosystem.schedulers import (
    DEFAULT_NAME,
    GANG_KEYS,
    QUEUE_KEYS,
    SCHEDULERS,
    Independent,
)
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.engine.causes.never_tried import SchedulerNotServed
from kschedx.rows.row import Label, Row


class FargateRefuses(Diagnosis):
    """The pod was sent to EKS Fargate, which cannot run it.

    Fargate has no EBS volumes, DaemonSets, GPUs, privileged containers, host ports or hostNetwork.
    """

    code = "fargate-refuses"
    helps = (
        "Run the pod on EC2 nodes, outside of the Fargate profiles. For storage, Fargate has EFS."
    )

    restrictions: tuple[str, ...]
    """The codes of what Fargate refuses, such as "ebs" or "host-network"."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        if evidence.situation is not Situation.SCHEDULER_NOT_SERVED:
            return None
        if evidence.pod.spec.scheduler_name != FARGATE_SCHEDULER:  # the name of Fargate's scheduler
            return None
        restrictions = list(unsupported_by_fargate(evidence))
        if refusal := _fargate_refusal(evidence):
            restrictions += _restrictions_in_message(refusal, restrictions)
            if not restrictions:
                restrictions = ["other"]  # Fargate has refused it, for no reason that is known here
        return cls(tuple(dict.fromkeys(restrictions))) if restrictions else None

    def reason(self, evidence: Evidence) -> str:
        return FARGATE_RESTRICTIONS[self.restrictions[0]].cause

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        if "profile" in self.restrictions or not evidence.pod_exists:
            yield Row(Label.NEEDS, f"Fargate, as its schedulerName is {FARGATE_SCHEDULER}")
        else:
            yield Row(Label.NEEDS, "Fargate and no other node, as a Fargate profile matched it")
        if "size" in self.restrictions:
            requests = evidence.attempt.pod.spec_requests
            amounts = [
                evidence.display_unit(resource).format_with_noun(requests[resource])
                for resource in (CPU, MEMORY)
                if requests.get(resource)
            ]
            if amounts:
                yield Row(Label.NEEDS, join_names(amounts))
        # The headline has the first restriction. Show up to two more.
        for code in self.restrictions[1:3]:
            yield Row(Label.THEN, FARGATE_RESTRICTIONS[code].cause)
        refusal = _fargate_refusal(evidence)
        if refusal is not None and refusal.is_verbatim:
            yield Row.of(Label.REPORTED, refusal.summary(evidence.cluster.calendar))

    def outlook(self, evidence: Evidence) -> Outlook | None:
        return None if self.restrictions == ("other",) else STAYS

    def foreign_rule(self, evidence: Evidence) -> ForeignRule | None:
        return None  # the webhook that sets the scheduler and the priority is part of EKS


def _restrictions_in_message(refusal: ReportedMessage, found_in_spec: Collection[str]) -> list[str]:
    """Return the codes of the restrictions that Fargate's own message names.

    Of several codes for the same problem with a volume, only the most specific one is wanted. So a
    vague code is left out if the message or `found_in_spec` has a better one.
    """
    codes = [
        RESTRICTION_BY_MEANING[phrase.meaning]
        for phrase in refusal.known_phrases
        if phrase.meaning in RESTRICTION_BY_MEANING
    ]
    if "ebs" in found_in_spec or "storage" in found_in_spec:
        return [code for code in codes if code not in ("unbound-claim", "volume")]
    if "unbound-claim" in codes:
        return [code for code in codes if code != "volume"]
    return codes


def unsupported_by_fargate(evidence: Evidence) -> Iterator[str]:
    """Yield the codes of Fargate's restrictions that the pod's own spec and claims violate.

    The codes are keys of `FARGATE_RESTRICTIONS`.
    """
    pod = evidence.pod
    if is_one_per_node(pod):
        yield "daemon-set"
    requests = evidence.attempt.pod.requests
    if any(resource.endswith("/gpu") and amount for resource, amount in requests.items()):
        yield "gpu"
    if pod.spec.host_network:
        yield "host-network"
    elif any(port.host_port for container in pod.spec.containers for port in container.ports):
        yield "host-port"
    for volume in pod.spec.volumes:
        driver = _storage_driver(f"{pod.namespace}/{claim_name(pod, volume)}", evidence.snapshot)
        # A class with no provisioner has volumes that someone creates by hand. They may be EFS.
        if driver not in ("", EFS_DRIVER) and not driver.endswith("/no-provisioner"):
            yield "ebs" if "ebs" in driver else "storage"


def _storage_driver(claim_key: str, snapshot: Snapshot) -> str:
    """Return the CSI driver of a claim's volume, or else its class's provisioner; "" if unknown."""
    volume = volume_of(claim_key, snapshot)
    if volume is not None:
        return volume.spec.csi.driver if volume.spec.csi is not None else ""
    claim = snapshot.get(PersistentVolumeClaim, claim_key)
    if claim is None:
        return ""
    storage_class = snapshot.get(StorageClass, storage_class_name(claim))
    return storage_class.provisioner if storage_class is not None else ""


def _fargate_refusal(evidence: Evidence) -> ReportedMessage | None:
    """Return the event or condition with which Fargate has refused the pod; or else None."""
    if event := latest_event(evidence.snapshot, evidence.pod, "FailedScheduling"):
        return event
    condition = evidence.pod.condition("PodScheduled")
    if condition is None or condition.status != "False" or not condition.message:
        return None
    return ReportedMessage.of_condition(evidence.pod, condition)


class OtherScheduler(Diagnosis):
    """The pod belongs to a scheduler that kschedx does not simulate, such as YuniKorn.

    The answer quotes that scheduler's message, and says what kube-scheduler would do.
    """

    code = "other-scheduler"
    shows_if_tried = True
    helps = (
        "Follow that scheduler's message. If it is a kube-scheduler, pass its configuration with "
        "`--scheduler-config`."
    )

    scheduler_name: str
    queue: str
    """The queue that the pod's labels name; empty if there is none."""
    gang: str = ""
    """The gang that the pod's labels or annotations name; empty if there is none."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        pod = evidence.pod
        if evidence.situation is not Situation.SCHEDULER_NOT_SERVED:
            return None
        # A pod from a manifest (no UID) cannot have been refused yet, so a known name is enough.
        # Any other pod that its scheduler has not refused is left to `UnknownScheduler`.
        is_manifest_for_known = pod.spec.scheduler_name in SCHEDULERS and not pod.metadata.uid
        if not _was_refused(evidence) and not is_manifest_for_known:
            return None
        return cls(pod.spec.scheduler_name, _queue_of(pod), label_or_annotation(pod, *GANG_KEYS))

    def state(self, evidence: Evidence) -> str:
        return "is Pending" if evidence.pod.metadata.uid else "may be Pending"

    def reason(self, evidence: Evidence) -> str:
        if not _was_refused(evidence):
            return f"its scheduler {self.scheduler_name} is not replayed"
        if self.queue:
            return f"it waits in queue {self.queue} of its scheduler {self.scheduler_name}"
        return f"its scheduler {self.scheduler_name} has refused it"

    def needs(self, evidence: Evidence) -> Iterator[Need]:
        yield scheduler_need(evidence)

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        yield from scheduler_event_rows(evidence)
        yield from recorded_rows(evidence)
        if self.gang:
            yield Row(Label.NEEDS, f"room for all pods of gang {self.gang} at once")
        if ahead := self.ahead_in_queue(evidence):
            verb = inflect(len(ahead), "waits", "wait")
            yield Row(Label.FOUND, f"the older {join_few_names(ahead)} {verb} too")
        yield from rows_if_tried(evidence, "with kube-scheduler")
        if _was_refused(evidence):
            yield Row(Label.UNSURE, f"kschedx does not replay {self.scheduler_name}")

    def ahead_in_queue(self, evidence: Evidence) -> list[str]:
        """Return the gangs and workloads that have waited longer in the same queue, oldest first.

        The list is empty for a pod that names neither a queue nor a gang.
        """
        if not self.gang and not self.queue:
            return []
        pod = evidence.pod
        created = pod.metadata.creation_timestamp or ""
        older = []
        for view in evidence.cluster.waiting.values():
            other = view.pod
            other_created = other.metadata.creation_timestamp
            if other.spec.scheduler_name != self.scheduler_name:
                continue
            if not other_created or other_created >= created:
                continue
            if other.terminating or other.spec.scheduling_gates or _queue_of(other) != self.queue:
                continue
            older.append((other_created, other.key, _gang_or_workload_of(other, evidence)))
        own_name = _gang_or_workload_of(pod, evidence)
        return list(dict.fromkeys(name for _, _, name in sorted(older) if name != own_name))


def _was_refused(evidence: Evidence) -> bool:
    """Return whether the scheduler has recorded a reason, even if its text is redacted."""
    condition = evidence.pod.condition("PodScheduled")
    if evidence.snapshot.redacted and condition is not None:
        return condition.status == "False" and condition.reason != "SchedulingGated"
    return bool(quoted_reason(evidence.pod))


def label_or_annotation(pod: Pod, *keys: str) -> str:
    """Return the value of the first of `keys` that the pod has as a label or annotation, or ""."""
    values = (pod.labels.get(key) or pod.metadata.annotations.get(key) for key in keys)
    return next(filter(None, values), "")


def _queue_of(pod: Pod) -> str:
    """Return the queue that the pod's labels or annotations name; "" if there is none."""
    scheduler = SCHEDULERS.get(pod.spec.scheduler_name)
    queue_label = scheduler.queue_label if isinstance(scheduler, Independent) else ""
    return label_or_annotation(pod, queue_label, *QUEUE_KEYS)


def _gang_or_workload_of(pod: Pod, evidence: Evidence) -> str:
    """Return the pod's gang, such as "gang train", or else its workload."""
    gang = label_or_annotation(pod, *GANG_KEYS)
    if not gang:
        return evidence.workload_of(pod)
    name = evidence.relative_name(f"{pod.namespace}/{gang}")
    return f"gang {name}"


class UnknownScheduler(Diagnosis):
    """The pod's `schedulerName` names a scheduler that has not tried the pod.

    The name is misspelled, or that scheduler is not installed or not working. Kubernetes accepts
    any name, and reports nothing.
    """

    code = "unknown-scheduler"
    shows_if_tried = True
    helps = "Correct or remove `schedulerName`, or start that scheduler."

    scheduler_name: str
    similar: str
    """The name that was probably meant; empty if there is none."""
    in_use: bool
    """Whether that scheduler has placed other pods."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        causes = () if evidence.pod.terminating else early_causes(evidence)
        cause = next(
            (candidate for candidate in causes if isinstance(candidate, SchedulerNotServed)), None
        )
        if cause is None:
            return None
        name = cause.scheduler_name
        if has_placed_pods(name, evidence.snapshot):
            return cls(name, "", in_use=True)
        return cls(name, intended_scheduler(name, cause.served, evidence.snapshot), in_use=False)

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        diagnosis = cls.recognize(evidence)
        pod = evidence.pod
        if diagnosis is None:
            return
        if diagnosis.similar:
            yield make_remark(
                "similar-scheduler-name",
                f"did you mean schedulerName {diagnosis.similar}?",
                scheduler_name=diagnosis.scheduler_name,
                similar=diagnosis.similar,
            )
        if _is_untried(pod):
            yield make_remark(
                "nobody-has-tried",
                "no scheduler has tried the pod yet: it has no PodScheduled condition",
                pod,
                scheduler_name=diagnosis.scheduler_name,
            )

    def state(self, evidence: Evidence) -> str:
        return "is Pending" if evidence.pod.metadata.uid else "may be Pending"

    def reason(self, evidence: Evidence) -> str:
        name = self.scheduler_name
        if self.similar:
            return f"its schedulerName is {name}, not {self.similar}"
        if _is_untried(evidence.pod):
            return f"its scheduler {name} has not tried it"
        return f"its scheduler {name} is not replayed"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        name = self.scheduler_name
        # The name is accounted for if it is a typo, or if a workload seems to be that scheduler.
        is_found = self.similar or evidence.find_actor(scheduler_need(evidence)).program is not None
        if not (self.in_use or is_found):
            yield Row(Label.FOUND, f"{name} has placed no pod in the input")
        if self.similar in ("", DEFAULT_NAME):  # unless the pod was meant for yet another scheduler
            yield from rows_if_tried(evidence, "with the default scheduler")

    def outlook(self, evidence: Evidence) -> Outlook | None:
        if self.similar:
            return STAYS
        return waiting_outlook("that scheduler tries it") if _is_untried(evidence.pod) else None

    def needs(self, evidence: Evidence) -> Iterator[Need]:
        if not self.similar:
            need = scheduler_need(evidence)
            # Blame the scheduler for being overdue only if it was found in the cluster.
            yield replace(need, is_expected_on_nodes=evidence.find_actor(need).program is not None)

    def meant_values(self, evidence: Evidence) -> Iterator[MeantValue]:
        if self.similar == DEFAULT_NAME:
            yield MeantValue("schedulerName", self.scheduler_name, DEFAULT_NAME)


def _is_untried(pod: Pod) -> bool:
    """Return whether the pod is in the cluster, and no scheduler has recorded an attempt for it."""
    return bool(pod.metadata.uid) and pod.condition("PodScheduled") is None
