"""The opening sentences of `kschedx why` about one pod, such as "Pod shop/web is Pending: ...".

They need no simulation, so a terminal shows them before the rest of the answer is known.
"""

from kschedx.base.record import Record
from kschedx.base.words import format_count
from kschedx.diagnosis.situation import Situation
from kschedx.model.cluster.wording.references import ObjectName, PodReference
from kschedx.model.cluster.workloads.ownership import workload_kind
from kschedx.model.snapshot.unknown_fields import UNNAMED


class PodVerdict(Record, kw_only=True):
    """The state of one pod and its cause, without the facts that prove it."""

    pod: PodReference
    workload: ObjectName
    situation: Situation
    code: str
    """The code of the diagnosis, such as "volume-in-zone"."""
    state: str
    """The pod's state as a phrase, such as "is Pending"."""
    reason: str
    """A short clause on the cause; empty if all is well."""
    down_workload: ObjectName | None
    """The pod's workload, if that should serve and has no Ready pod; otherwise None."""
    lacks_status: bool
    """Whether the input has no status for the pod, so that it may well be running."""
    is_stuck_on_node: bool
    workload_pod_count: int = 0
    """The number of the workload's Pending pods, if all of them wait like this one; else 0."""

    @property
    def message(self) -> str:
        """The verdict, which is about the workload if all its Pending pods wait alike."""
        if self.workload_pod_count:
            subject = verdict_subject(str(self.workload), self.down_workload)
            pods = self.describe_pending_pods(self.workload_pod_count)
            return self.with_reason(f"{subject} has {pods}", self.reason)
        return (
            f"{self.pod_sentence} {self.down_workload} is down."
            if self.down_workload
            else self.pod_sentence
        )

    @property
    def pod_sentence(self) -> str:
        """The pod's state and its cause, in one sentence."""
        reason = f": {self.reason}" if self.reason else ""
        name = "The pod" if self.pod.name == UNNAMED else f"Pod {self.pod.key}"
        return f"{name} {self.state}{reason}."

    def describe_pending_pods(self, count: int) -> str:
        """Return words such as "3 Pending pods", or "1 Pending pod, db-0" for a StatefulSet."""
        pods = format_count(count, "pod" if self.lacks_status else "Pending pod")
        # A name with an ordinal is worth mentioning, because the pod's replacement gets it too.
        if count == 1 and workload_kind(self.workload.kind).has_ordinals:
            return f"{pods}, {self.pod.name}"
        return pods

    def with_reason(self, has_pods: str, reason: str) -> str:
        """End a clause such as "Deployment shop/web has 3 Pending pods" with the reason."""
        if self.lacks_status:
            return f"{has_pods} whose state is not known: the input has no status."
        return f"{has_pods}: {reason}."


def verdict_subject(name: str, down: ObjectName | None) -> str:
    """Return the words before the verb of a verdict, such as "Deployment shop/web is down and".

    `down` is the workload that has no Ready pod, if there is one.
    """
    return f"{name} is down and" if down and str(down) == name else name
