"""The diagnoses for a workload whose pods are on a node that does not respond.

Such pods are not Pending, but they are down, and they may keep their replacements from being
created. The *subject* is the object that the user asks about: a workload, or the node itself. Each
diagnosis class recognizes one problem of the subject, and words the answer. `subject.state.missing`
is the number of pods that the workload lacks. A diagnosis `is_finding` if it is a problem to
report, and not an intended or passing state.
"""

from collections.abc import Iterator
from typing import Self

from kschedx.base.words import format_count, inflect, join_few_names
from kschedx.diagnosis.diagnoses.kubelet.not_pending import eviction_row
from kschedx.diagnosis.diagnoses.workloads.states import (
    PodsNotReady,
    WorkloadDiagnosis,
    subject_of,
)
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.outlook import Outlook, waiting_outlook
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.workload import PodOwner, Workload
from kschedx.model.cluster.nodes.dead_nodes import DeadNodes, describe_unresponsive_nodes
from kschedx.model.cluster.storage.claims import (
    bound_volumes,
    satisfies_volume_affinity,
    volume_node_affinity,
)
from kschedx.model.cluster.workloads.ownership import workload_kind
from kschedx.model.cluster.workloads.workload_progress import active_pods, pods_on_dead_nodes
from kschedx.rows.row import Label, Row


class HeldByDeadNode(WorkloadDiagnosis):
    """A pod is on a node that does not respond, and its workload replaces it only once it is gone.

    Only the node's kubelet can confirm that a pod has stopped. A StatefulSet waits for that, so
    that no two pods have the same identity.
    """

    code = "held-by-dead-node"
    helps = (
        "Bring the node back. Once it is surely off, taint it as out of service, or delete it. "
        "Do not force the pod's deletion while the node may still run it."
    )
    is_fault = True

    node: str
    pods: tuple[str, ...]
    """The pods on that node that are not replaced, as "namespace/name"."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        subject = subject_of(evidence)
        item = subject.item
        if not isinstance(item, Workload | Node):
            return None
        lacks_replicas = (
            isinstance(item, Workload) and subject.state.missing and not item.one_per_node
        )
        stuck_pods = []
        for pod in pods_on_dead_nodes(subject.pods, evidence.snapshot):
            # A StatefulSet always waits until the old pod is gone. Another workload seems to wait
            # only if it lacks replicas while the old pod is terminating.
            has_identity = workload_kind(pod.metadata.controller).has_ordinals
            if has_identity or (lacks_replicas and pod.terminating):
                stuck_pods.append(pod)
        if not stuck_pods:
            return None
        node = min(pod.spec.node_name for pod in stuck_pods)
        return cls(node, tuple(pod.key for pod in stuck_pods if pod.spec.node_name == node))

    @property
    def nodes(self) -> tuple[str, ...]:
        """The dead node as a tuple, in the same form as `PodsOnDeadNode.nodes`."""
        return (self.node,)

    def _pods(self, evidence: Evidence) -> list[Pod]:
        return [evidence.snapshot.all(Pod)[key] for key in self.pods]

    def state(self, evidence: Evidence) -> str:
        subject = subject_of(evidence)
        if isinstance(subject.item, Node):
            return f"keeps {format_count(len(self.pods), 'pod')} from being replaced"
        if subject.state.missing:
            return super().state(evidence)
        return f"has {format_count(len(self.pods), 'pod')} down"

    def reason(self, evidence: Evidence) -> str:
        names = evidence.join_short_names(self.pods)
        if isinstance(subject_of(evidence).item, Node):
            return f"it does not respond, so {names} cannot stop"
        if all(pod.terminating for pod in self._pods(evidence)):
            return (
                f"{names} cannot stop, because {inflect(len(self.pods), 'its', 'their')} "
                f"node {self.node} does not respond"
            )
        return (
            f"{names} {inflect(len(self.pods), 'is', 'are')} on {self.node}, which does not respond"
        )

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        pods = self._pods(evidence)
        workloads = list(dict.fromkeys(map(evidence.workload_of, pods)))
        verb = inflect(len(workloads), "creates", "create")
        yield Row(
            Label.WHY,
            f"{join_few_names(workloads)} {verb} no replacement "
            "until a kubelet confirms that the pod has stopped",
        )
        if not pods:
            return
        # Warn if the first pod's replacement would fit no other node because of a volume.
        other_nodes = [node for name, node in evidence.cluster.nodes.items() if name != self.node]
        for claim, volume in bound_volumes(pods[0], evidence.snapshot):
            terms = volume_node_affinity(volume)
            if terms and not any(
                satisfies_volume_affinity(terms, node.labels) for node in other_nodes
            ):
                yield Row(
                    Label.THEN,
                    "a replacement needs a new node that reaches "
                    f"the volume of claim {evidence.relative_name(claim)}",
                )
                return

    def outlook(self, evidence: Evidence) -> Outlook | None:
        return waiting_outlook(f"{self.node} responds again")


class PodsOnDeadNode(WorkloadDiagnosis):
    """Pods of the workload are on a node that does not respond, and are not yet evicted."""

    code = "pods-on-dead-node"
    helps = "Bring the node back. Once it is surely off, taint it as out of service."

    nodes: tuple[str, ...]
    pods: tuple[str, ...]

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        subject = subject_of(evidence)
        dead = DeadNodes.hosting(active_pods(subject.pods), evidence.snapshot)
        if dead is None or not isinstance(subject.item, PodOwner):
            return None
        # Pods that fail on healthy nodes hold up the workload, whatever becomes of the dead node.
        # `PodsNotReady` is the better diagnosis then.
        unready = PodsNotReady.recognize(evidence)
        if unready and unready.is_finding(evidence) and set(unready.pods) - set(dead.pods):
            return None
        return cls(dead.nodes, dead.pods)

    def is_finding(self, evidence: Evidence) -> bool:
        unready = PodsNotReady.recognize(evidence)
        return unready is not None and unready.is_finding(evidence)

    def state(self, evidence: Evidence) -> str:
        return f"has {format_count(len(self.pods), 'pod')} down"

    def reason(self, evidence: Evidence) -> str:
        return describe_unresponsive_nodes(self.nodes)

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        yield Row(
            Label.FOUND, f"{evidence.join_short_names(self.pods)} on {join_few_names(self.nodes)}"
        )
        pods = subject_of(evidence).pods
        ready_count = sum(pod.ready and pod.key not in self.pods for pod in active_pods(pods))
        yield Row(Label.FOUND, f"{format_count(ready_count, 'Ready pod')} on other nodes")
        yield eviction_row(evidence.snapshot.all(Pod)[self.pods[0]], evidence)
