"""Diagnoses for a pod that runs, has ended or is being deleted.

Users also ask "why is this pod not scheduled?" about pods that do not wait for the scheduler. These
diagnoses say what state such a pod is in. Each `recognize` returns None unless its diagnosis
applies. `state` and `reason` make the headline, as in "Pod web was rejected by n1: the node had too
little free cpu", and `rows` are the labelled facts below it.
"""

from collections.abc import Iterable, Iterator
from typing import Final, Self

from kschedx.base.words import inflect, noun_and_names
from kschedx.diagnosis.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.outlook import Outlook, waiting_outlook
from kschedx.diagnosis.leads.waits import finalizer_needs
from kschedx.diagnosis.reported.placement import is_rejected, rejection_reason
from kschedx.model.api.node import NO_EXECUTE, Node, Taint
from kschedx.model.api.pod import MIRROR_POD_ANNOTATION, Pod
from kschedx.model.cluster.clock import CONTROLLER_SECONDS, format_age
from kschedx.model.cluster.scheduling.placement import tolerates
from kschedx.model.cluster.status.events import ReportedMessage
from kschedx.model.cluster.status.health import fault_of
from kschedx.model.cluster.status.needs import Need
from kschedx.model.cluster.wording.statements import Origin
from kschedx.model.cluster.wording.units import Unit
from kschedx.model.cluster.workloads.ownership import is_one_per_node, template_of, template_owner
from kschedx.model.cluster.workloads.workload_progress import pods_on_dead_nodes
from kschedx.model.ecosystem.kubelet import OUT_OF
from kschedx.rows.row import Label, Row

REASONS_SCHEDULER_CHECKS: Final = (OUT_OF, "NodeAffinity", "NodePorts", "TaintToleration")
"""Prefixes of the kubelet's reasons for rejecting a pod that the scheduler would also check.

A rejection for such a reason suggests that the pod has bypassed the scheduler.
"""


_EVICTING_TAINT: Final = ("node.kubernetes.io/unreachable", NO_EXECUTE)
"""The key and effect of the taint that evicts pods from a node that does not respond."""


class RejectedByKubelet(Diagnosis):
    """The pod has failed, because the kubelet of its node rejected it, for example with OutOfcpu.

    Often spec.nodeName was set by hand, which bypasses the scheduler and the autoscaler.
    """

    code = "rejected-by-kubelet"
    helps = "Use a node affinity instead of spec.nodeName, or repair the node."
    fixed_state = "was rejected by {node}"

    node: str
    error: str
    """The pod's status.reason, such as "OutOfcpu"."""
    resource: str
    """The resource that the node lacked; empty for other reasons."""
    named_by_hand: bool | None
    """Whether the pod's template sets spec.nodeName; null if no template is known."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        pod = evidence.pod
        status = evidence.pod.status
        if not is_rejected(pod):
            return None
        resource = status.reason.removeprefix(OUT_OF) if status.reason.startswith(OUT_OF) else ""
        owner = template_owner(pod, evidence.snapshot)
        by_hand = None if owner is None else bool(template_of(owner).spec.node_name)
        return cls(pod.spec.node_name, status.reason, resource, by_hand)

    def reason(self, evidence: Evidence) -> str:
        return rejection_reason(self.error)

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        if request := evidence.attempt.pod.spec_requests.get(self.resource):
            unit = Unit.of(self.resource, request, ())
            yield Row(Label.NEEDS, unit.format_with_noun(request, needed=True))
        yield _status_row(evidence)
        if self.named_by_hand and self.error.startswith(REASONS_SCHEDULER_CHECKS):
            yield Row(
                Label.WHY,
                "its template sets spec.nodeName, which bypasses the scheduler and any autoscaler",
            )

    def origin(self, evidence: Evidence) -> Origin | None:
        return Origin.of(evidence.pod, "status")


def _status_row(evidence: Evidence) -> Row:
    """Return the row that quotes the pod's status.reason and status.message."""
    status = evidence.pod.status
    origin = Origin.of(evidence.pod, "status")
    report = ReportedMessage.of(status.reason or "Unknown", status.message, origin)
    return Row.of(Label.REPORTED, report.summary(evidence.cluster.calendar))


class Finished(Diagnosis):
    """The pod has succeeded or failed. It is not Pending, and the scheduler ignores it."""

    code = "finished"
    helps = "Ask about its workload to see the pods that replace it."
    fixed_reason = "there is nothing left to schedule"

    phase: str
    node: str
    error: str
    """The pod's status.reason, such as "Evicted"; usually empty."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        pod = evidence.pod
        status = evidence.pod.status
        return cls(status.phase, pod.spec.node_name, status.reason) if pod.terminal else None

    def state(self, evidence: Evidence) -> str:
        return f"has {self.phase.lower()}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        yield Row(
            Label.FOUND, f"it ended on {self.node}" if self.node else "it ended without a node"
        )
        if self.error:
            yield _status_row(evidence)


class BeingDeleted(Diagnosis):
    """The pod is being deleted. The scheduler ignores it, and the kubelet does not start it."""

    code = "being-deleted"
    helps = "Wait. If the pod stays, look at its finalizers and at its node."

    node: str
    deadline: str
    """The pod's deletionTimestamp, which is the end of its grace period."""
    finalizers: tuple[str, ...]

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        meta = evidence.pod.metadata
        if meta.deletion_timestamp is None:
            return None
        return cls(evidence.pod.spec.node_name, meta.deletion_timestamp, meta.finalizers)

    def state(self, evidence: Evidence) -> str:
        return f"is on {self.node}" if self.node else "is Pending"

    def reason(self, evidence: Evidence) -> str:
        return "it is being deleted" + ("" if self.node else ", so the scheduler ignores it")

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        yield Row(Label.FOUND, f"its deletion is due at {self.deadline}")

    def needs(self, evidence: Evidence) -> Iterable[Need]:
        return finalizer_needs(evidence.pod, evidence)

    def outlook(self, evidence: Evidence) -> Outlook | None:
        if self.finalizers:
            names = noun_and_names("finalizer", self.finalizers)
            count = len(self.finalizers)
            return waiting_outlook(f"its {names} {inflect(count, 'is', 'are')} removed")
        is_overdue = (evidence.seconds_since(self.deadline) or 0) > CONTROLLER_SECONDS
        # Promise nothing if a kubelet must confirm the deletion, or if it is already late.
        if self.node or is_overdue:
            return None
        return waiting_outlook("Kubernetes has removed it")


def _placed_state(pod: Pod) -> str:
    """Return "is Running on NODE", or "is on NODE" for a pod in any other phase."""
    phase = "Running " if pod.status.phase == "Running" else ""
    return f"is {phase}on {pod.spec.node_name}"


class OnDeadNode(Diagnosis):
    """The pod has started, and its node no longer responds. Its phase is the last one reported."""

    code = "on-dead-node"
    helps = "Bring the node back. Once it is surely off, taint it as out of service."
    fixed_state = "is on {node}"
    fixed_reason = "that node does not respond"

    node: str

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        pod = evidence.pod
        is_lost = not pod.pending and pods_on_dead_nodes([pod], evidence.snapshot)
        return cls(pod.spec.node_name) if is_lost else None

    @property
    def nodes(self) -> tuple[str, ...]:
        return (self.node,)

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        yield eviction_row(evidence.pod, evidence)


def eviction_row(pod: Pod, evidence: Evidence) -> Row:
    """Return a row on whether and when Kubernetes evicts a pod whose node does not respond."""
    node = evidence.snapshot.all(Node)[pod.spec.node_name]
    if pod.terminating:
        return Row(
            Label.WHY, "the pod is being deleted, and no kubelet confirms that it has stopped"
        )
    taints = [taint for taint in node.spec.taints if (taint.key, taint.effect) == _EVICTING_TAINT]
    if not taints:
        return Row(Label.THEN, "no pod is evicted until the node gets a NoExecute taint")
    seconds = _seconds_until_eviction(pod, taints[0])
    if seconds is None:
        return Row(Label.THEN, f"{pod.name} is not evicted: it tolerates this state without limit")
    return Row(
        Label.THEN, f"{pod.name} is evicted {format_age(seconds)} after the node was tainted"
    )


def _seconds_until_eviction(pod: Pod, taint: Taint) -> int | None:
    """Return how long the pod tolerates a NoExecute taint: 0 if not at all, None if forever."""
    for toleration in pod.spec.tolerations:
        if tolerates(toleration, taint):
            return toleration.toleration_seconds  # Kubernetes uses the first one that matches
    return 0


class HasANode(Diagnosis):
    """The pod has a node and is not Pending, so the scheduler has nothing left to do."""

    code = "has-a-node"
    helps = "If its containers crash or are not ready, read their logs."
    fixed_reason = ""

    node: str

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        pod = evidence.pod
        return cls(pod.spec.node_name) if pod.spec.node_name and not pod.pending else None

    def state(self, evidence: Evidence) -> str:
        return _placed_state(evidence.pod)

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        placement = evidence.placement
        if fault := fault_of(evidence.pod, evidence.cluster):
            subject = f"container {fault.container}" if fault.container else "the pod"
            yield Row.of(Label.REPORTED, fault.clause(subject))
        if MIRROR_POD_ANNOTATION in evidence.pod.metadata.annotations:
            yield Row(Label.FOUND, "a static pod, which the kubelet runs without the scheduler")
        elif placement is not None and placement.node_known and not placement.drift_unknown:
            # The pod could be rechecked against its node. That has found nothing, or else
            # `NoLongerFits`, which is tried first, would have applied.
            text = "it would still fit there if it were scheduled again"
            yield Row(Label.NODES, text, is_detail=fault is not None)


_MAX_CAUSES: Final = 2
"""The maximum number of causes that `NoLongerFits` shows as rows."""


class NoLongerFits(Diagnosis):
    """The pod runs, but it would not fit its node if it were scheduled again."""

    code = "no-longer-fits"
    helps = "Before the pod is replaced, simulate its rollout or the node's drain."
    fixed_reason = "it would no longer fit there if it were scheduled again"

    node: str
    causes: tuple[str, ...]
    """Codes of the causes for which the node would reject the pod."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        placement = evidence.placement
        # `drift` has the causes for which the pod's own node would reject it now.
        if placement is None or not placement.drift or evidence.pod.pending:
            return None
        return cls(placement.node, tuple(dict.fromkeys(cause.code for cause in placement.drift)))

    def state(self, evidence: Evidence) -> str:
        return _placed_state(evidence.pod)

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        drift = evidence.placement.drift if evidence.placement is not None else ()
        for cause in drift[:_MAX_CAUSES]:
            text = f"{self.node} would reject it: {', and '.join(cause.clauses)}"
            yield Row(Label.NODES, text, is_from_simulation=True)
        if is_one_per_node(evidence.pod):
            yield Row(Label.THEN, "its replacement would not run, as it is tied to that node")
