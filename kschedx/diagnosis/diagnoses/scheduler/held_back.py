"""Diagnoses for a pod that the scheduler holds back, because of a gate or of its gang.

Such a pod can stay Pending although nodes have room. A *gate* is an entry of
`spec.schedulingGates`. A *gang* is a group of pods that kube-scheduler starts together or not at
all. `evidence` holds the result of replaying the scheduler for the pod, and each `recognize`
returns None unless its diagnosis applies.
"""

from collections.abc import Iterable, Iterator
from typing import Self

from kschedx.base.words import (
    inflect,
    join_few_names,
    join_names,
    noun_and_names,
)
from kschedx.diagnosis.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.diagnoses.scheduler.decision import (
    describe_fitting_nodes,
    early_causes,
    rows_if_tried,
)
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.outlook import STAYS, Outlook, waiting_outlook
from kschedx.diagnosis.remark import Remark, make_remark
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.scheduling.kube_gangs import count_members, gang_of
from kschedx.model.cluster.status.events import ReportedMessage
from kschedx.model.cluster.status.needs import Need, NeedKind
from kschedx.model.cluster.workloads.ownership import workload_kind
from kschedx.model.ecosystem.gates import Gate, known_gate
from kschedx.replay.engine.causes.never_tried import SchedulingGated
from kschedx.rows.row import Label, Row


class Gated(Diagnosis):
    """The pod has a scheduling gate, so the scheduler does not try it.

    The controller that set the gate, such as Kueue, removes it when the pod may run. kschedx names
    that controller, but does not simulate it.
    """

    code = "scheduling-gated"
    shows_if_tried = True
    helps = (
        "Find out what the gate's controller waits for. Removing the gate by hand bypasses its "
        "quota or its checks."
    )

    gates: tuple[str, ...]
    holders: tuple[str, ...]
    """The controllers that remove the gates; for an unknown gate, the domain of its name."""
    queue: str = ""
    """The queue that the pod's labels name, such as a Kueue LocalQueue; empty if there is none."""
    missing_label: str = ""
    """The name of the queue label, if the gate's controller needs one and the pod has none.

    Otherwise it is empty. Kueue, for example, needs such a label to choose a LocalQueue.
    """

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        gates = _blocking_gates(evidence)
        if not gates:
            return None
        pod = evidence.pod
        holders = tuple(dict.fromkeys(map(_holder_of, gates)))
        known = _first_known_gate(gates)
        queue_label = known.queue_label if known else ""
        queue = pod.labels.get(queue_label, "")
        # The label is not missing on a manifest (no UID), which may still get a default queue.
        # Nor is it missing on the pod of a Job, which is queued through that Job.
        is_job_pod = workload_kind(pod.metadata.controller).runs_to_completion
        lacks_label = not queue and pod.metadata.uid and not is_job_pod
        return cls(gates, holders, queue, queue_label if lacks_label else "")

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        if gates := _blocking_gates(evidence):
            owners = list(dict.fromkeys(map(_domain_of, gates)))
            yield make_remark(
                "gates-by-owner",
                "the scheduler does not remove scheduling gates; "
                f"the controllers that set them have to, here {join_names(owners)}",
                gates=list(gates),
                owners=owners,
            )

    @property
    def first_known_gate(self) -> Gate | None:
        """What kschedx knows about the pod's first well-known gate; None if it has none."""
        return _first_known_gate(self.gates)

    @property
    def _gates_phrase(self) -> str:
        return f"scheduling {noun_and_names('gate', self.gates)}"

    def reason(self, evidence: Evidence) -> str:
        gate = self.first_known_gate
        if gate is None:
            return f"it waits for the {self._gates_phrase}"
        suffix = ", but names no queue" if self.missing_label else ""
        return f"it waits for {gate.controller_name} to {gate.action}{suffix}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        if gate := self.first_known_gate:
            yield Row(Label.FOUND, f"it has the {self._gates_phrase}")
            yield from self._queue_rows(gate, evidence.pod)
        yield from rows_if_tried(
            evidence, f"without the {inflect(len(self.gates), 'gate', 'gates')}"
        )

    def needs(self, evidence: Evidence) -> Iterable[Need]:
        return (Need(NeedKind.GATE, gate) for gate in self.gates)

    def _queue_rows(self, gate: Gate, pod: Pod) -> Iterator[Row]:
        if self.missing_label:
            yield Row(Label.NEEDS, f"the label {self.missing_label}, which names its queue")
        elif self.queue:
            group = pod.labels.get(gate.group_label)
            suffix = f", with the other pods of group {group}" if group else ""
            yield Row(Label.FOUND, f"it waits in queue {self.queue}{suffix}")

    def outlook(self, evidence: Evidence) -> Outlook | None:
        if self.missing_label:
            return STAYS
        verb = inflect(len(self.holders), "releases", "release")
        return waiting_outlook(f"{join_few_names(self.holders)} {verb} it")


def _blocking_gates(evidence: Evidence) -> tuple[str, ...]:
    """Return the scheduling gates that hold the pod back; none if the pod is being deleted."""
    if evidence.pod.terminating:
        return ()
    for cause in early_causes(evidence):
        if isinstance(cause, SchedulingGated):
            return cause.gates
    return ()


def _first_known_gate(names: Iterable[str]) -> Gate | None:
    return next(filter(None, map(known_gate, names)), None)


def _holder_of(gate_name: str) -> str:
    """Return the controller that removes a gate, or the domain of the name of an unknown gate."""
    gate = known_gate(gate_name)
    return gate.controller_name if gate else _domain_of(gate_name)


def _domain_of(gate: str) -> str:
    """Return "example.com" for the gate "example.com/wait", or the whole name without a domain."""
    return gate.rpartition("/")[0] or gate


class GangIncomplete(Diagnosis):
    """kube-scheduler holds the pod back, because its gang's group is missing or has too few pods.

    The pod names its group in `schedulingGroup`, or in `workloadRef` in Kubernetes 1.35. While it
    is held back, it gets no event and no condition.
    """

    code = "gang-incomplete"
    helps = "Create the group or the missing pods, or lower the group's `minCount`."

    group: str
    min_count: int
    """The number of pods that must start together; 0 if the group does not exist."""
    pod_count: int

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        pod = evidence.pod
        gang = gang_of(pod, evidence.snapshot)
        if gang is None or gang.exists is None:
            return None  # the pod has no gang, or it is not known whether its group exists
        if not pod.metadata.uid or pod.spec.node_name or pod.terminating or pod.terminal:
            return None  # the pod is not waiting for the scheduler
        if evidence.attempt.batch is not None:
            return None  # the pod belongs to a batch scheduler, such as Volcano
        count = count_members(pod, evidence.snapshot)
        if gang.exists and (count >= gang.min_count or not evidence.snapshot.was_read(Pod)):
            return None  # the gang is complete, or the missing pods may just not have been read
        return cls(gang.name, gang.min_count, count)

    def reason(self, evidence: Evidence) -> str:
        if not self.min_count:
            return f"its {self.group} does not exist"
        verb = inflect(self.pod_count, "exists", "exist")
        return f"its gang needs {self.min_count} pods, and only {self.pod_count} {verb}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        if self.min_count:
            yield Row(Label.NEEDS, f"{self.min_count} pods, the minCount of {self.group}")

    def outlook(self, evidence: Evidence) -> Outlook | None:
        return waiting_outlook("its gang is complete" if self.min_count else "that group exists")


class GangNotChecked(Diagnosis):
    """The pod fits on its own, but it is part of a gang, and kschedx does not check the whole gang.

    kube-scheduler places the gang only if enough of its pods fit at the same time.
    """

    code = "gang-not-checked"
    helps = "Read the group's condition, and make room for all of its pods."
    fixed_shared_reason = "it fits alone, but its gang was not checked"

    group: str
    min_count: int
    """The number of pods that must start together; 0 if the group was not read."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        gang = gang_of(evidence.pod, evidence.snapshot) if evidence.attempt.best_nodes else None
        return None if gang is None else cls(gang.name, gang.min_count)

    def reason(self, evidence: Evidence) -> str:
        return f"alone it fits {describe_fitting_nodes(evidence)}, but its gang was not checked"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        gang = gang_of(evidence.pod, evidence.snapshot)
        if self.min_count:
            yield Row(Label.NEEDS, f"room for {self.min_count} pods of {self.group} at once")
        else:
            yield Row(Label.UNSURE, f"{self.group} was not read, and may need other pods to fit")
        if gang is not None and gang.unschedulable_message:
            quote = ReportedMessage.of(reason="", message=gang.unschedulable_message).quote
            yield Row(Label.REPORTED, f'"{quote}"')
