"""The diagnoses for a workload whose pod is bound to a node that does not respond."""

from collections.abc import Iterator
from typing import Self

from kschedx.base.words import format_count, inflect, join_few_names
from kschedx.diagnosis.explain.diagnoses.kubelet.not_pending import eviction_row
from kschedx.diagnosis.explain.diagnoses.workloads.states import (
    PodsNotReady,
    WorkloadDiagnosis,
    subject_of,
)
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.forecasts.outlook import Outlook, waiting_outlook
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.workload import PodOwner, Workload
from kschedx.model.cluster.claims import (
    bound_volumes,
    satisfies_volume_affinity,
    volume_node_affinity,
)
from kschedx.model.cluster.dead_nodes import DeadNodes, silence_of
from kschedx.model.cluster.ownership import workload_kind
from kschedx.model.cluster.workload_progress import active_pods, on_dead_nodes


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
        if not isinstance(subject.item, Workload | Node):
            return None
        item = subject.item
        is_missed = isinstance(item, Workload) and subject.state.missing and not item.one_per_node
        held = [
            pod
            for pod in on_dead_nodes(subject.pods, evidence.snapshot)
            if workload_kind(pod.metadata.controller).has_ordinals
            or (is_missed and pod.terminating)
        ]
        node = min((pod.spec.node_name for pod in held), default="")
        return cls(node, tuple(p.key for p in held if p.spec.node_name == node)) if held else None

    @property
    def nodes(self) -> tuple[str, ...]:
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
        names = evidence.names(self.pods)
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
        owners = list(dict.fromkeys(map(evidence.workload_of, self._pods(evidence))))
        creates = (
            f"{join_few_names(owners)} {inflect(len(owners), 'creates', 'create')} no replacement"
        )
        yield Row(Label.WHY, f"{creates} until a kubelet confirms that the pod has stopped")
        others = [node for name, node in evidence.cluster.nodes.items() if name != self.node]
        for pod in self._pods(evidence)[:1]:
            for claim, volume in bound_volumes(pod, evidence.snapshot):
                terms = volume_node_affinity(volume)
                if terms and not any(
                    satisfies_volume_affinity(terms, node.labels) for node in others
                ):
                    volume_name = f"the volume of claim {evidence.name(claim)}"
                    yield Row(
                        Label.THEN, f"a replacement needs a new node that reaches {volume_name}"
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
        dead = DeadNodes.among(active_pods(subject.pods), evidence.snapshot)
        if dead is None or not isinstance(subject.item, PodOwner):
            return None
        # New pods that fail on other nodes hold up a rollout, whatever becomes of this node.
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
        return silence_of(self.nodes)

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        yield Row(Label.FOUND, f"{evidence.names(self.pods)} on {join_few_names(self.nodes)}")
        pods = subject_of(evidence).pods
        ready = sum(pod.ready and pod.key not in self.pods for pod in active_pods(pods))
        yield Row(Label.FOUND, f"{format_count(ready, 'Ready pod')} on other nodes")
        yield eviction_row(evidence.snapshot.all(Pod)[self.pods[0]], evidence)
